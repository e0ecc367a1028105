#include "server/dir/unwritten.h"

#include "server/apply/request.h"
#include "storage/disk/dir_files.h"
#include "storage/kv/kv_store.h"
#include "storage/wal/raft_log_walk.h"

enum { MEMORY_BYTES = 1 << 20 };

/* What a member writes by itself at a start, and the requests that only read. */
static bool is_harmless(const Internalpb__InternalRaftRequest *q)
{
    static const enum request_kind harmless[] = {REQUEST_MEMBER_ATTR_SET, REQUEST_CLUSTER_VERSION_SET,
                                                 REQUEST_ALARM,           REQUEST_AUTH_STATUS,
                                                 REQUEST_AUTH_USER_LIST,  REQUEST_AUTH_ROLE_LIST};

    for (size_t i = 0; q != NULL && i < ARRAY_LEN(harmless); i++)
        if (request_kind_of(q) == harmless[i])
            return true;
    return false;
}

/* The WAL of a member that is joining also begins with a single member, but with another one. */
static bool changes_nothing(const struct raft_log_entry *e, uint64_t member_id)
{
    struct arena arena = {0};
    const Raftpb__ConfChange *first;
    bool nothing;

    if (e->index == 1) {
        first = (const void *)pb_decode(&raftpb__conf_change__descriptor, &arena, e->data);
        nothing = e->type == RAFT_ENTRY_CONF_CHANGE && first != NULL && first->node_id == member_id;
    } else {
        nothing =
            e->type == RAFT_ENTRY_NORMAL &&
            (e->data.len == 0 ||
             is_harmless((const void *)pb_decode(&internalpb__internal_raft_request__descriptor, &arena, e->data)));
    }
    arena_deinit(&arena);
    return nothing;
}

bool unwritten_store(struct disk *d, const char *wal, uint64_t *cluster_id)
{
    struct raft_log_walk *w = NULL;
    struct raft_log_item i;
    uint64_t last = 0, member_id;
    err_t err = raft_log_walk_new(d, wal, &w);

    while (err == OK && (err = raft_log_walk_next(w, &i)) == OK) {
        raft_log_walk_ids(w, &member_id, cluster_id);
        if (i.kind == LOG_ITEM_SNAPSHOT && i.snapshot.index > last)
            err = ERR_EXISTS;
        else if (i.kind == LOG_ITEM_ENTRY && (i.entry.index != ++last || !changes_nothing(&i.entry, member_id)))
            err = ERR_EXISTS;
    }
    raft_log_walk_free(w);
    return err == ERR_NOT_FOUND && last > 0 && !unwritten_database_is_past(d, last);
}

bool unwritten_database_is_past(struct disk *d, uint64_t index)
{
    char report[256];
    const struct rocksdb_backend_options o = {.disk = d,
                                              .path = "member/kv",
                                              .cache_bytes = MEMORY_BYTES,
                                              .write_buffer_bytes = MEMORY_BYTES,
                                              .read_only = true};
    struct kv_backend *database;
    struct buf names = {0};
    const err_t listed = d->ops->list(d, "member/kv", &names);
    const bool has_rows = names.len > 0 && memmem(names.data, names.len, ".sst", sizeof ".sst") != NULL;
    bool is_past;

    buf_deinit(&names);
    if (!has_rows)
        return listed != OK && listed != ERR_NOT_FOUND;
    if (rocksdb_backend_open(&o, report, sizeof report, &database) != OK)
        return true;
    is_past = kv_store_last_applied(database) > index;
    database->ops->close(database);
    return is_past;
}
