#include "storage/disk/disk_space.h"

#include "base/min.h"

/* No margin is that large, so it is not measured. */
static const uint64_t ample_bytes = 2ull << 30;

static void read_free_bytes(struct disk_space *s)
{
    if (s->disk->ops->free_bytes(s->disk, &s->free_bytes) != OK)
        s->free_bytes = UINT64_MAX;
}

static err_t find_reserve(struct disk_space *s)
{
    struct disk_file *f;
    err_t err = s->disk->ops->open(s->disk, s->path, DISK_READ_ONLY, &f);

    if (err == ERR_NOT_FOUND)
        return OK;
    if (err != OK)
        return err;
    err = s->disk->ops->size(s->disk, f, &s->held);
    s->disk->ops->close(s->disk, f);
    return err;
}

err_t disk_space_init(struct disk_space *s, struct disk *disk, const char *path, uint64_t low_bytes,
                      uint64_t reserve_max)
{
    err_t err;

    *s = (struct disk_space){.disk = disk, .path = path, .low_bytes = low_bytes, .reserve_max = reserve_max};
    err = find_reserve(s);
    if (err == OK)
        disk_space_look(s);
    return err;
}

uint64_t disk_space_usable(const struct disk_space *s)
{
    return sub_or_zero(s->free_bytes, s->low_bytes);
}

uint64_t disk_space_room(const struct disk_space *s)
{
    return s->level == DISK_SPACE_OK ? sub_or_zero(disk_space_usable(s), s->margin) : 0;
}

/* The extra quarter keeps the level from changing with every file. The deleted reserve is no new space for puts. */
uint64_t disk_space_shortfall(const struct disk_space *s)
{
    const uint64_t needed = s->low_bytes + max_u64(s->margin + s->low_bytes / 4, s->given_up);

    return s->level == DISK_SPACE_OK ? 0 : sub_or_zero(needed, s->free_bytes);
}

static void raise_level(struct disk_space *s)
{
    if (s->free_bytes < s->low_bytes)
        disk_space_hit(s);
    else if (s->level == DISK_SPACE_OK && s->free_bytes < s->low_bytes + s->margin)
        s->level = DISK_SPACE_FULL;
}

void disk_space_measure(struct disk_space *s)
{
    read_free_bytes(s);
    s->margin = 0;
    if (s->margin_bytes != NULL && s->free_bytes < ample_bytes) {
        s->margin = s->margin_bytes(s->ctx);
        read_free_bytes(s); /* a compaction may have ended meanwhile */
    }
    raise_level(s);
}

/* A flush or a compaction turns margin into files, so an old margin must not be what makes the disk full. */
void disk_space_look(struct disk_space *s)
{
    read_free_bytes(s);
    if (s->level == DISK_SPACE_OK && s->free_bytes < s->low_bytes + s->margin)
        disk_space_measure(s);
    else
        raise_level(s);
}

/* Not synced: after a power loss the file may be back, which is as well. */
void disk_space_hit(struct disk_space *s)
{
    if (s->level == DISK_SPACE_EXHAUSTED)
        return;
    s->level = DISK_SPACE_EXHAUSTED;
    if (s->held > 0 && s->disk->ops->unlink(s->disk, s->path) == OK) {
        s->given_up = s->held;
        s->held = 0;
    }
    read_free_bytes(s);
}

static void make_reserve(struct disk_space *s, uint64_t bytes)
{
    struct disk_file *f;
    err_t err;

    if (s->disk->ops->open(s->disk, s->path, DISK_CREATE, &f) != OK)
        return;
    err = bytes < s->held ? s->disk->ops->truncate(s->disk, f, bytes) : s->disk->ops->allocate(s->disk, f, bytes);
    s->disk->ops->close(s->disk, f);
    s->held = err == OK ? bytes : 0;
    if (err != OK)
        (void)!s->disk->ops->unlink(s->disk, s->path);
}

/* Whatever the disk has. */
static uint64_t reserve_wanted(const struct disk_space *s)
{
    enum { START_BYTES = 3 << 19 }; /* what a start asks for, and a few small files */

    return s->data_bytes == NULL ? s->reserve_max : min_u64(s->reserve_max, START_BYTES + s->data_bytes(s->ctx));
}

/* Made again when it is smaller than the data asks for, or much smaller than the disk allows: what
 * is free changes with every file. */
static bool is_small(const struct disk_space *s, uint64_t want, uint64_t wanted)
{
    return s->held < want / 2 || (want == wanted && s->held < wanted - wanted / 8);
}

/* Deletes may use the space of the deleted reserve, because they may be the only way to free any. */
static void lower_level(struct disk_space *s)
{
    if (s->level == DISK_SPACE_EXHAUSTED && s->free_bytes >= s->low_bytes)
        s->level = DISK_SPACE_FULL;
    if (s->level == DISK_SPACE_FULL && disk_space_shortfall(s) == 0) {
        s->level = DISK_SPACE_OK;
        s->given_up = 0;
    }
}

void disk_space_tend(struct disk_space *s)
{
    const uint64_t wanted = reserve_wanted(s);
    uint64_t want;

    disk_space_measure(s);
    lower_level(s);
    if (s->free_bytes == UINT64_MAX)
        return;
    want = min_u64(wanted, s->free_bytes / 8 + s->held / 8);
    if ((is_small(s, want, wanted) && disk_space_room(s) >= want) || s->held > wanted + wanted / 2)
        make_reserve(s, wanted < s->held ? wanted : want);
}
