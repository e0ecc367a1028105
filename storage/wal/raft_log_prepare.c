/* Keeps one zeroed segment ready, off the write path. A trimmed segment is zeroed again and reused;
 * without one, a new file is filled.
 *
 *   none --begin--> zeroing.tmp --every byte zeroed and synced, renamed, directory synced--> zeroed.tmp = ready
 *   ready --append takes it (raft_log.c)--> none
 *
 * A new file is begun only while the disk has room for two: speed must not be what fills it.
 *
 * The next one is begun when the current one is half full, or is not a zeroed one; a small one
 * earlier. While appends are large none is begun, and the segments grow instead.
 *
 * Each step syncs what it wrote, so that the sync of an append beside it never waits for 64 MiB of
 * zeros. */
#include <assert.h>

#include "base/mem.h"
#include "base/min.h"
#include "storage/wal/raft_log_private.h"

enum {
    SEGMENT_MS = 2000,     /* a segment lasts long enough for the next one to be zeroed in time */
    SEGMENTS_USUAL = 16,   /* a longer log gets larger segments instead of many more */
    SEGMENTS_FREE_MIN = 4, /* with less free space than so many of the largest, trimmed segments are deleted at once */
};

void raft_log_retire(struct raft_log *l, struct segment s)
{
    struct spare *p = &l->spare;
    const bool has_room = raft_log_free_bytes(l) / SEGMENTS_FREE_MIN >= l->segment_bytes;

    pthread_mutex_lock(&p->lock);
    p->retired_kept = has_room ? 1 : 0;
    if (p->retired_count == p->retired_cap) {
        p->retired_cap = p->retired_cap == 0 ? 8 : p->retired_cap * 2;
        p->retired = mem_realloc_array(p->retired, p->retired_cap, sizeof *p->retired);
    }
    p->retired[p->retired_count++] = s;
    pthread_mutex_unlock(&p->lock);
}

/* Renames the oldest retired segment to `to`, or deletes it if that is NULL. After an error it stays in the list. */
static err_t remove_retired(struct raft_log *l, const char *to)
{
    struct spare *p = &l->spare;
    char path[LOG_PATH_MAX];
    err_t err;

    pthread_mutex_lock(&p->lock);
    assert(p->retired_count > 0);
    err = raft_log_segment_path(l, p->retired[0], path);
    pthread_mutex_unlock(&p->lock);
    if (err == OK)
        err = to == NULL ? l->disk->ops->unlink(l->disk, path) : l->disk->ops->rename(l->disk, path, to);
    if (err != OK)
        return err;
    pthread_mutex_lock(&p->lock);
    p->retired_count--;
    memmove(p->retired, p->retired + 1, p->retired_count * sizeof *p->retired);
    pthread_mutex_unlock(&p->lock);
    return OK;
}

static bool has_retired(struct spare *p)
{
    bool any;

    pthread_mutex_lock(&p->lock);
    any = p->retired_count > 0;
    pthread_mutex_unlock(&p->lock);
    return any;
}

err_t raft_log_delete_trimmed(struct raft_log *l)
{
    err_t err = OK;

    while (err == OK && has_retired(&l->spare))
        err = remove_retired(l, NULL);
    return err;
}

static err_t check_room(struct raft_log *l, uint64_t wanted)
{
    uint64_t bytes;
    err_t err = l->disk->ops->free_bytes(l->disk, &bytes);

    if (err == OK && bytes / 2 < wanted)
        err = ERR_NO_SPACE;
    return err;
}

/* What is appended in SEGMENT_MS at the rate since the last call. */
static uint64_t measure_rate(struct raft_log *l)
{
    struct spare *p = &l->spare;
    const uint64_t now_ns = l->now_ns == NULL ? 0 : l->now_ns();
    const uint64_t written = atomic_load_explicit(&l->bytes_written, memory_order_relaxed);
    const uint64_t ms = (now_ns - p->begun_ns) / 1000000, bytes = written - p->begun_written;

    p->begun_ns = now_ns;
    p->begun_written = written;
    return ms == 0 ? UINT64_MAX : bytes * SEGMENT_MS / ms;
}

/* Small segments save space, because the log is trimmed by whole segments and up to two lie ahead of its end. */
static uint64_t next_bytes(struct raft_log *l)
{
    const uint64_t live = atomic_load_explicit(&l->live_bytes, memory_order_relaxed);
    const uint64_t wanted = min_u64(measure_rate(l), live / 2);
    unsigned i = l->halvings;

    while (i > 0 && (raft_log_zeroed_bytes(l, i) < wanted || raft_log_zeroed_bytes(l, i) < live / SEGMENTS_USUAL))
        i--;
    return raft_log_zeroed_bytes(l, i);
}

static err_t begin(struct raft_log *l)
{
    struct spare *p = &l->spare;
    char path[LOG_PATH_MAX];
    uint64_t size, wanted = next_bytes(l);
    err_t err = raft_log_path(l, ZEROING_NAME, path);

    if (err == OK)
        err = has_retired(p) ? remove_retired(l, path) : check_room(l, wanted);
    /* A segment that still has its name after a power loss must still have its frames. The rename may be that of an
     * earlier attempt. */
    if (err == OK)
        err = l->disk->ops->sync_dir(l->disk, l->dir);
    if (err == OK)
        err = l->disk->ops->open(l->disk, path, DISK_CREATE, &p->file);
    if (err == OK)
        err = l->disk->ops->size(l->disk, p->file, &size);
    if (err == OK && size > wanted)
        err = l->disk->ops->truncate(l->disk, p->file, wanted);
    if (err != OK)
        return err;
    p->bytes = wanted;
    p->zeroed_to = 0;
    return OK;
}

static err_t zero_some(struct raft_log *l, size_t bytes_max)
{
    struct spare *p = &l->spare;
    uint64_t left = p->bytes - p->zeroed_to, step = bytes_max < left ? bytes_max : left;
    err_t err = raft_log_write_zeros(l->disk, p->file, p->zeroed_to, p->zeroed_to + step);

    /* Synced also under unsafe_no_sync: it is what keeps a power loss readable, and nobody waits
     * for it. */
    if (err == OK)
        err = raft_log_sync_zeros(l->disk, p->file);
    if (err == OK)
        p->zeroed_to += step;
    return err;
}

static err_t finish(struct raft_log *l)
{
    struct spare *p = &l->spare;
    char from[LOG_PATH_MAX], to[LOG_PATH_MAX];
    err_t err = raft_log_path(l, ZEROING_NAME, from);

    l->disk->ops->close(l->disk, p->file);
    p->file = NULL;
    if (err == OK)
        err = raft_log_path(l, ZEROED_NAME, to);
    if (err == OK)
        err = l->disk->ops->rename(l->disk, from, to);
    if (err == OK)
        err = l->disk->ops->sync_dir(l->disk, l->dir);
    return err;
}

static void set_state(struct spare *p, int state)
{
    pthread_mutex_lock(&p->lock);
    p->state = state;
    pthread_mutex_unlock(&p->lock);
}

/* A partly zeroed file is of no use, and on a full disk it is in the way. The next call begins
 * anew. */
static void give_up(struct raft_log *l)
{
    struct spare *p = &l->spare;
    char path[LOG_PATH_MAX];

    if (p->file != NULL) {
        l->disk->ops->close(l->disk, p->file);
        p->file = NULL;
    }
    if (raft_log_path(l, ZEROING_NAME, path) == OK)
        (void)!l->disk->ops->unlink(l->disk, path);
    set_state(p, SPARE_NONE);
}

/* Needs the lock. */
static bool has_work(const struct spare *p)
{
    if (p->state == SPARE_READY)
        return p->retired_count > 0;
    return p->state == SPARE_ZEROING || !p->early || p->retired_count > p->retired_kept;
}

bool raft_log_needs_prepare(struct raft_log *l)
{
    bool needs;

    pthread_mutex_lock(&l->spare.lock);
    needs = has_work(&l->spare);
    pthread_mutex_unlock(&l->spare.lock);
    return needs;
}

err_t raft_log_prepare(struct raft_log *l, size_t bytes_max, bool *more)
{
    struct spare *p = &l->spare;
    int state;
    bool can_wait;
    err_t err = OK;

    assert(bytes_max > 0);
    pthread_mutex_lock(&p->lock);
    state = p->state;
    can_wait = state == SPARE_NONE && p->early;
    *more = has_work(p);
    pthread_mutex_unlock(&p->lock);

    if (!*more)
        return OK;
    if (state == SPARE_READY || can_wait) {
        if (has_retired(p))
            err = remove_retired(l, NULL);
    } else {
        if (state == SPARE_NONE) {
            err = begin(l);
            if (err == OK)
                set_state(p, SPARE_ZEROING);
        }
        if (err == OK)
            err = zero_some(l, bytes_max);
        if (err == OK && p->zeroed_to == p->bytes) {
            err = finish(l);
            if (err == OK)
                set_state(p, SPARE_READY);
        }
        if (err != OK)
            give_up(l);
        if (err == ERR_NO_SPACE_LATE) /* the file is gone, and nothing was in it */
            err = ERR_NO_SPACE;
    }
    if (err != OK)
        return err;
    pthread_mutex_lock(&p->lock);
    *more = has_work(p);
    pthread_mutex_unlock(&p->lock);
    return OK;
}
