#include "storage/disk/disk_space.h"

static bool free_bytes(const struct disk_space *s, uint64_t *bytes)
{
    return s->disk->ops->free_bytes(s->disk, bytes) == OK;
}

static uint64_t min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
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

bool disk_space_is_short(const struct disk_space *s)
{
    uint64_t bytes;

    return free_bytes(s, &bytes) && bytes < s->low_bytes;
}

void disk_space_look(struct disk_space *s)
{
    if (!s->full && disk_space_is_short(s))
        disk_space_hit(s);
}

/* Not synced: after a power loss the file may be back, which is as well. */
void disk_space_hit(struct disk_space *s)
{
    if (s->full)
        return;
    s->full = true;
    s->given_up = 0;
    if (s->held == 0 || s->disk->ops->unlink(s->disk, s->path) != OK)
        return;
    s->given_up = s->held;
    s->held = 0;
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

void disk_space_tend(struct disk_space *s)
{
    uint64_t bytes, want, wanted = reserve_wanted(s);

    disk_space_look(s);
    if (!free_bytes(s, &bytes) || (s->full && bytes < s->low_bytes + s->given_up))
        return;
    s->full = false;
    s->given_up = 0;
    want = min_u64(wanted, bytes / 8 + s->held / 8);
    if ((is_small(s, want, wanted) && bytes >= s->low_bytes + want) || s->held > wanted + wanted / 2)
        make_reserve(s, wanted < s->held ? wanted : want);
}
