#include "server/builder/etcd/etcd_v2_state.h"

#include <inttypes.h>

#include "base/mem.h"
#include "server/dir/layout.h"
#include "server/etcd/etcd_db_peek.h"
#include "storage/disk/dir_files.h"
#include "storage/wal/raft_log_walk.h"

enum { SNAP_FILE_BYTES_MAX = 1 << 30 }; /* the file holds the whole v2 store */

/* The entries that concern the membership. They are applied at the end, because a later WAL record may replace them. */
struct changes {
    struct arena arena;
    struct raft_log_entry *items;
    size_t count;
};

static err_t load_snap_file(struct task *task, const struct etcd_v2_source *from, struct v2_store *store)
{
    char path[DIR_PATH_MAX];
    struct buf file = {0};
    err_t err;

    snprintf(path, sizeof path, "%s/" DIR_SNAP_PATH "/%016" PRIx64 "-%016" PRIx64 ".snap", from->dir,
             from->snapshot->term, from->snapshot->index);
    err = dir_file_read(from->disk, path, SNAP_FILE_BYTES_MAX, &file);
    if (err == OK)
        err = v2_store_load(store, buf_bytes(&file), &from->snapshot->conf);
    buf_deinit(&file);
    if (err == OK)
        return OK;
    return task_fail(
        task, err,
        "cannot read the cluster membership, which etcd 3.5 keeps in %s: %s. Restore that file, or start a "
        "new cluster from a snapshot with `orloputl snapshot restore`",
        path, err == ERR_CORRUPT ? "the file is corrupt or does not match the WAL" : err_text(err));
}

static void note_entry(struct changes *all, const struct etcd_v2_source *from, const struct raft_log_entry *e)
{
    while (all->count > 0 && all->items[all->count - 1].index >= e->index)
        all->count--;
    if (e->index > from->applied_index || e->term < from->snapshot->term || !v2_store_concerns(e))
        return;
    all->items = mem_realloc_array(all->items, all->count + 1, sizeof *all->items);
    all->items[all->count] = *e;
    all->items[all->count++].data = arena_copy(&all->arena, e->data);
}

static err_t read_wal(struct task *task, const struct etcd_v2_source *from, struct v2_store *store, struct changes *all)
{
    struct raft_log_walk *w;
    struct raft_log_item i;
    err_t err = raft_log_walk_new(from->disk, from->wal, &w);

    if (err != OK)
        return task_fail(task, err, "cannot read the WAL in %s: %s", from->wal, err_text(err));
    while ((err = raft_log_walk_next(w, &i)) == OK) {
        if (i.kind == LOG_ITEM_ENTRY && i.entry.index > from->snapshot->index) {
            note_entry(all, from, &i.entry);
            v2_store_note_client_write(store, &i.entry);
        }
    }
    err = err == ERR_NOT_FOUND ? OK : task_fail(task, err, "cannot read the WAL: %s", raft_log_walk_report(w));
    raft_log_walk_free(w);
    return err;
}

static bool is_listed(void *ctx, uint64_t id)
{
    const struct etcd_v2_source *from = ctx;

    return etcd_db_lists_member(from->disk, from->db, id);
}

err_t etcd_v2_state_read(struct task *task, const struct etcd_v2_source *from, struct v2_store *out)
{
    struct etcd_v2_source source = *from;
    struct changes all = {0};
    err_t err = from->snapshot->index > 0 ? load_snap_file(task, from, out) : OK;

    if (err == OK)
        err = read_wal(task, from, out, &all);
    for (size_t i = 0; err == OK && i < all.count; i++) {
        err = v2_store_apply(out, &all.items[i], is_listed, &source);
        if (err != OK)
            (void)task_fail(task, err,
                            "the WAL in %s is corrupt: the membership change in entry %" PRIu64 " cannot be decoded",
                            from->wal, all.items[i].index);
    }
    mem_free(all.items);
    arena_deinit(&all.arena);
    return err;
}
