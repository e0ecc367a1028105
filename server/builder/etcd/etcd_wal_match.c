#include "server/builder/etcd/etcd_wal_match.h"

#include <inttypes.h>

#include "server/etcd/etcd_db_peek.h"
#include "storage/kv/kv_row.h"
#include "storage/wal/raft_log_walk.h"

struct last_put {
    int64_t revision; /* 0: there was none, or it may have been compacted */
    struct bytes key, value;
};

/* What the applied entries of the WAL contain. */
struct scan {
    const struct last_put *wanted;
    bool found;
    uint64_t first_put; /* the index of the first put since the last gap in the WAL; 0: none */
    uint64_t last_index, last_term;
};

/* --- the database --- */

static err_t read_put(const struct kv_backend_ops *ops, struct kv_iter *row, struct arena *arena, struct last_put *out)
{
    struct kv_version version;
    int64_t revision;
    uint32_t sub;
    bool tombstone;
    err_t err = kv_revision_decode(ops->iter_key(row), &revision, &sub, &tombstone);

    if (err != OK || tombstone || ops->iter_value(row).len == 0) /* --bump-revision leaves an empty record */
        return err;
    out->revision = revision;
    return kv_record_decode(arena_copy(arena, ops->iter_value(row)), &out->key, &version, &out->value);
}

static err_t find_last_put(const struct etcd_wal_match *m, struct arena *arena, struct last_put *out)
{
    const struct kv_backend_ops *ops = m->tables->ops;
    const int64_t oldest = m->summary->compact_rev > 0 ? m->summary->compact_rev : 0;
    uint8_t lower[KV_TOMBSTONE_REVISION_BYTES];
    struct kv_iter *row =
        ops->iter_once(m->tables, NULL, KV_HISTORY, kv_revision_encode(oldest, 0, false, lower), (struct bytes){0});
    err_t err = OK;

    for (ops->iter_seek_last(row); err == OK && out->revision == 0 && ops->iter_valid(row); ops->iter_prev(row))
        err = read_put(ops, row, arena, out);
    if (err == OK)
        err = ops->iter_error(row);
    ops->iter_free(row);
    return err;
}

/* --- the WAL --- */

static void scan_put(struct scan *s, const Etcdserverpb__PutRequest *put)
{
    if (s->first_put == 0)
        s->first_put = s->last_index;
    s->found |= bytes_eq(pb_bytes(put->key), s->wanted->key) &&
                (put->ignore_value || bytes_eq(pb_bytes(put->value), s->wanted->value));
}

static void scan_txn(struct scan *s, const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op = i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];

        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            scan_put(s, op->request_put);
        else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            scan_txn(s, op->request_txn);
    }
}

static void scan_request(struct scan *s, struct bytes data)
{
    struct arena arena = {0};
    const Internalpb__InternalRaftRequest *request = (const Internalpb__InternalRaftRequest *)pb_decode_in_place(
        &internalpb__internal_raft_request__descriptor, &arena, data);

    if (request != NULL && request->put != NULL)
        scan_put(s, request->put);
    if (request != NULL && request->txn != NULL)
        scan_txn(s, request->txn);
    arena_deinit(&arena);
}

static void scan_item(struct scan *s, const struct raft_log_item *i, uint64_t applied)
{
    const bool is_received_snapshot = i->kind == LOG_ITEM_SNAPSHOT && i->snapshot.index <= applied &&
                                      (i->snapshot.index > s->last_index || i->snapshot.term > s->last_term);

    if (is_received_snapshot || (i->kind == LOG_ITEM_ENTRY && i->entry.index <= s->first_put))
        s->first_put = 0; /* the puts so far are before a gap, or were replaced */
    if (i->kind != LOG_ITEM_ENTRY)
        return;
    s->last_index = i->entry.index;
    s->last_term = i->entry.term;
    if (i->entry.index <= applied && i->entry.type == RAFT_ENTRY_NORMAL)
        scan_request(s, i->entry.data);
}

static err_t scan_wal(struct task *task, const struct etcd_wal_match *m, struct scan *s)
{
    struct raft_log_walk *w;
    struct raft_log_item i;
    err_t err = raft_log_walk_new(m->disk, m->wal, &w);

    if (err != OK)
        return task_fail(task, err, "cannot read the WAL in %s: %s", m->wal, err_text(err));
    while (!s->found && (err = raft_log_walk_next(w, &i)) == OK)
        scan_item(s, &i, m->summary->at.index);
    err = s->found || err == ERR_NOT_FOUND ? OK
                                           : task_fail(task, err, "cannot read the WAL: %s", raft_log_walk_report(w));
    raft_log_walk_free(w);
    return err;
}

/* --- both --- */

static bool lists_a_voter(const struct etcd_wal_match *m)
{
    const struct raft_conf *conf = &m->snapshot->conf;

    for (uint32_t i = 0; i < conf->voter_count; i++)
        if (etcd_db_lists_member(m->disk, m->db, conf->voters[i]))
            return true;
    return conf->voter_count == 0;
}

static err_t refuse(struct task *task, const struct etcd_wal_match *m, const char *evidence)
{
    return task_fail(
        task, ERR_CONFIG,
        "the WAL in %s does not match the database %s: %s. Pass the WAL directory that etcd used with this "
        "database to `orloputl import` as --from-wal-dir. If etcd did use this one, the database is corrupt",
        m->wal, m->db, evidence);
}

/* The WAL does not say whether a put succeeded. If all failed, the database's last put may be older than the WAL. */
static err_t doubt(struct task *task, const struct etcd_wal_match *m, const char *evidence)
{
    return task_fail(task, ERR_CONFIG,
                     "the WAL in %s may belong to another database than %s: %s. Check --from-wal-dir. It is the right "
                     "one only if every put has failed since the member was created or received a snapshot; then copy "
                     "it to member/wal in etcd's data directory, and import without that flag",
                     m->wal, m->db, evidence);
}

static err_t check_last_put(struct task *task, const struct etcd_wal_match *m, const struct last_put *put)
{
    const bool is_provable = m->snapshot->index == 0 && put->revision != 0; /* the WAL has every entry */
    struct scan s = {.wanted = put};
    char evidence[128] = "the WAL has puts, and the database has never had a key";
    const err_t err = is_provable || m->is_named ? scan_wal(task, m, &s) : OK;

    if (err != OK || s.found)
        return err;
    if (put->revision != 0)
        snprintf(evidence, sizeof evidence, "the database's last put, at revision %" PRId64 ", is not in the WAL",
                 put->revision);
    return is_provable ? refuse(task, m, evidence) : s.first_put != 0 ? doubt(task, m, evidence) : OK;
}

err_t etcd_wal_match_check(struct task *task, const struct etcd_wal_match *m)
{
    struct arena arena = {0};
    struct last_put put = {0};
    err_t err;

    if (m->trusts_members && !lists_a_voter(m))
        return refuse(task, m, "they have no member in common");
    err = find_last_put(m, &arena, &put);
    if (err != OK)
        (void)task_fail(task, err, "cannot read the new database: %s", err_text(err));
    else if (put.revision != 0 || m->summary->revision == 1)
        err = check_last_put(task, m, &put);
    arena_deinit(&arena);
    return err;
}
