#include "cmd/orlopctl/changes/change_index.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>

#include "base/min.h"

enum {
    AGE_CLASSES = 256,
    FORGOTTEN_PART = 4, /* a full index forgets at least a quarter, so that it is seldom full */
};

/* Every process has the memory at the same address, so a record can point into itself. */
struct change_index *change_index_new(size_t bytes_max)
{
    struct change_index *x =
        mmap(NULL, sizeof *x + bytes_max, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    if (x == MAP_FAILED)
        return NULL;
    x->bytes_max = bytes_max;
    x->lock_fd = memfd_create("locks", MFD_CLOEXEC);
    x->errors_fd = memfd_create("errors", MFD_CLOEXEC);
    return x->lock_fd < 0 || x->errors_fd < 0 ? NULL : x;
}

/* --- locks --- */

bool change_index_lock(struct change_index *x, enum change_lock lock, bool waits)
{
    return fcntl(x->lock_fd, waits ? F_SETLKW : F_SETLK,
                 &(struct flock){.l_type = F_WRLCK, .l_start = lock, .l_len = 1}) == 0;
}

void change_index_unlock(struct change_index *x, enum change_lock lock)
{
    fcntl(x->lock_fd, F_SETLK, &(struct flock){.l_type = F_UNLCK, .l_start = lock, .l_len = 1});
}

bool change_index_is_read(const struct change_index *x)
{
    struct flock readers = {.l_type = F_WRLCK, .l_start = CHANGE_LOCK_READER, .l_len = CHANGE_LOCK_DATA};

    return fcntl(x->lock_fd, F_GETLK, &readers) == 0 && readers.l_type != F_UNLCK;
}

/* --- records --- */

static size_t size_of(const struct change *c)
{
    const size_t unit = alignof(struct change);

    return sizeof *c + (c->key.len + c->details.len + unit - 1) / unit * unit;
}

/* `c` may have its bytes at or behind that place. Returns the end. */
static size_t put(struct change_index *x, size_t at, struct change c)
{
    uint8_t *key = x->records + at + sizeof c;

    c.key.data = memmove(key, c.key.data, c.key.len);
    c.details.data = memmove(key + c.key.len, c.details.data, c.details.len);
    memcpy(x->records + at, &c, sizeof c);
    return at + size_of(&c);
}

const struct change *change_index_next(const struct change_index *x, const struct change *previous)
{
    const uint8_t *next = previous == NULL ? x->records : (const uint8_t *)previous + size_of(previous);

    return next < x->records + x->used_bytes ? (const void *)next : NULL;
}

bool change_index_is_complete(const struct change_index *x, const struct change *c)
{
    return c->unix_ms >= x->from_ms && c->revision <= x->last_revision;
}

/* The index is empty while its records move, so a reader that is killed leaves no broken one. */
static void keep(struct change_index *x, uint64_t from_ms, int64_t last_revision)
{
    const size_t end = x->used_bytes;
    const uint64_t to_ms = x->to_ms;
    size_t kept = 0;

    change_index_lock(x, CHANGE_LOCK_DATA, true);
    x->to_ms = x->used_bytes = 0;
    for (size_t at = 0; at < end;) {
        const struct change c = *(const struct change *)(const void *)(x->records + at);

        at += size_of(&c);
        if (c.unix_ms >= from_ms && c.revision <= last_revision)
            kept = put(x, kept, c);
    }
    x->used_bytes = kept;
    x->from_ms = max_u64(x->from_ms, from_ms);
    x->to_ms = to_ms;
    change_index_unlock(x, CHANGE_LOCK_DATA);
}

void change_index_drop_incomplete(struct change_index *x)
{
    keep(x, x->from_ms, x->to_ms == 0 ? 0 : x->last_revision);
}

static void forget_oldest(struct change_index *x)
{
    uint64_t oldest = UINT64_MAX, newest = 0, width;
    size_t bytes[AGE_CLASSES] = {}, count = 0;

    for (const struct change *c = NULL; (c = change_index_next(x, c)) != NULL;) {
        oldest = min_u64(oldest, c->unix_ms);
        newest = max_u64(newest, c->unix_ms);
    }
    width = (newest - oldest) / AGE_CLASSES + 1;
    for (const struct change *c = NULL; (c = change_index_next(x, c)) != NULL;)
        bytes[(c->unix_ms - oldest) / width] += size_of(c);
    for (size_t sum = 0; sum < x->used_bytes / FORGOTTEN_PART; count++)
        sum += bytes[count];
    x->floor_ms = oldest + count * width;
    keep(x, x->floor_ms, INT64_MAX);
}

void change_index_add(struct change_index *x, struct change c)
{
    while (c.unix_ms >= x->floor_ms && x->used_bytes + size_of(&c) > x->bytes_max) {
        if (x->used_bytes > 0)
            forget_oldest(x);
        else /* it can never fit */
            x->floor_ms = c.unix_ms + 1;
    }
    if (c.unix_ms >= x->floor_ms)
        x->used_bytes = put(x, x->used_bytes, c);
}
