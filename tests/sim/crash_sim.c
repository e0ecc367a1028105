/* crash_sim -- a member that loses power, over and over, on one thread and from one seed.
 *
 * The member is the real one: node, raft, stage, log, applier, store; only the disk and the tables
 * are in memory (they lose what was not synced, tear what was being written, fail a sync, run
 * full). A life is a random mixture of proposals, turns of the loop, stage batches of any size,
 * steps of zeroing ahead, time, and in the end a crash. Each later life begins with the checks:
 *
 *   1. the member starts;
 *   2. every acknowledged write is there, at its revision, whole (both keys of a transaction, or none);
 *   3. nothing is there twice, revisions are never reused, what was once seen after a start stays;
 *   4. acknowledged leases are there, revoked ones are not.
 *
 * In half of the seeds writes to half of the keys are relaxed (server/apply/relaxed.h): of them the
 * newest may be lost with the power, but none that anything else was acknowledged behind, and none
 * when only the process dies. What is lost stays lost.
 *
 * Each life draws a --storage-format. After every crash, a directory whose file says format 1 must hold no reference.
 *
 * Usage: crash_sim [--seeds N] [--seed ONE] [--verbose] [--no-sync] [--all-relaxed]. Prints the seed
 * of a failure; that seed alone shows it again. --no-sync runs a member that acknowledges without a
 * sync, --all-relaxed one that takes every key for relaxed: the checks must catch both. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/mem.h"
#include "base/prng.h"
#include "server/apply/txn_check.h"
#include "server/node/boot.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/lib/fake/old_release.h"

enum { KEYS = 12, RELAXED_KEYS = 6, OPS_MAX = 4000, LEASES_MAX = 200, LIVES = 4, STEPS = 250, INFLIGHT_MAX = 40 };

enum op_kind { OP_PUT, OP_PAIR, OP_DELETE, OP_GRANT, OP_REVOKE, OP_COMPACT };

struct sim;
struct op {
    struct node_request request; /* first */
    struct sim *sim;
    enum op_kind kind;
    int key, id;
    int64_t lease;
    bool in_flight, acked;
    bool relaxed, found, lost; /* found: after a start */
    int64_t rev;               /* acknowledged, or seen after a start; 0: unknown */
    int64_t floor;             /* newest revision acknowledged before it was proposed */
};

struct sim {
    struct prng random;
    uint64_t seed;
    bool verbose, no_sync, all_relaxed;
    bool relaxes;
    unsigned storage_format; /* of this life; 0: auto */
    bool powerless;          /* the last life ended with the power, not with the process alone */
    struct disk *disk;
    struct kv_place place;
    struct disk_space space;
    struct booted booted;
    struct node *node;
    struct list posted, finished;
    uint64_t now_ms;
    bool ready, fatal, sync_failed;
    struct op ops[OPS_MAX];
    int op_count, in_flight;
    int64_t acked_rev; /* newest */
    int64_t sure_rev;  /* ditto, but not by a relaxed write */
    int64_t compact_rev;
    struct {
        int64_t id;
        bool granted, revoked, revoke_asked;
    } leases[LEASES_MAX];
    int lease_count;
};

struct totals {
    uint64_t acked, seen, lost, lives, failed_syncs, full_disks;
    uint64_t format_2_lives;
};

#define CHECK(s, condition, ...)                                                                                       \
    do {                                                                                                               \
        if (!(condition)) {                                                                                            \
            printf("seed %llu: FAILED: %s: ", (unsigned long long)(s)->seed, #condition);                              \
            printf(__VA_ARGS__);                                                                                       \
            printf("\n");                                                                                              \
            exit(1);                                                                                                   \
        }                                                                                                              \
    } while (0)

static bool chance(struct sim *s, unsigned percent)
{
    return prng_below(&s->random, 100) < percent;
}

/* --- the member ---------------------------------------------------------------------------------------------------- */

static void post(void *ctx, struct stage_work *w)
{
    struct sim *s = ctx;
    list_add_tail(&s->posted, &w->link);
}

static void on_ready(void *ctx)
{
    struct sim *s = ctx;
    s->ready = true;
}

static void on_end(void *ctx, const struct node_end *end)
{
    struct sim *s = ctx;
    CHECK(s, end->kind == NODE_FAILED && s->sync_failed, "the member stopped without a failed sync: %s (%s)",
          end->report ?: "", err_text(end->cause));
    s->fatal = true;
}

static err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t report_size,
                         struct kv_backend **out)
{
    struct sim *s = ctx;
    char dir[64];

    snprintf(dir, sizeof dir, "member/%s", name);
    return memory_backend_open(s->disk, dir, prng_next(&s->random), read_only, report, report_size, out);
}

static void check_rollback(struct sim *s)
{
    struct format_file file = {.version = KV_FORMAT_INLINE};
    struct kv_backend *tables;
    char report[512] = "";
    err_t err = format_file_read(s->disk, "", report, sizeof report, &file);

    CHECK(s, err == OK || err == ERR_NOT_FOUND, "format file: %s", report);
    if (file.version > KV_FORMAT_INLINE)
        return;
    CHECK(s, open_tables(s, "kv", false, report, sizeof report, &tables) == OK, "tables: %s", report);
    CHECK(s, old_release_opens(tables) && old_release_misreads(tables) == 0, "format 2 in a directory of format 1");
    tables->ops->close(tables);
}

static void boot(struct sim *s)
{
    static const char *const urls[] = {"http://localhost:2380"};
    static const struct initial_member self = {"default", urls, 1};
    static const struct initial_cluster initial = {&self, 1, "etcd-cluster", NULL};
    static const char *const relaxed[] = {"k00", "k01", "k02", "k03", "k04", "k05"}, *const all[] = {"k"};
    struct boot_options o = {
        .disk = s->disk,
        .place = &s->place,
        .heads_bytes_max = 4000, /* a few keys */
        .wal_dir = "member/wal",
        .snap_dir = "member/snap",
        .segment_bytes = 16 * 1024,
        .unsafe_no_sync = s->no_sync,
        .storage_format = s->storage_format,
        .name = "default",
        .initial = &initial,
        .raft = {.seed = s->seed, .heartbeat_ms = 100, .election_ms = 1000},
        .quota_bytes = INT64_MAX,
        .run_bytes_max = prng_below(&s->random, 2) * prng_below(&s->random, 5000),
        .limits = {.snapshot_count = 1 + prng_below(&s->random, 60),
                   .catchup_entries = prng_below(&s->random, 30),
                   .flush_entries = 1 + prng_below(&s->random, 80),
                   .relaxed = {s->all_relaxed ? all : relaxed, s->all_relaxed ? ARRAY_LEN(all)
                                                               : s->relaxes   ? ARRAY_LEN(relaxed)
                                                                              : 0}},
        .space = &s->space,
    };
    struct node_options n = {
        .name = "default",
        .client_urls = urls,
        .client_url_count = 1,
        .unix_ms = 1700000000000 + s->now_ms,
        .seed = prng_next(&s->random),
        .now_ms = s->now_ms,
        .request_bytes_max = 1 << 20,
        .inflight_bytes_max = 1 << 20,
        .quota_bytes = INT64_MAX,
        .request_timeout_ms = 1000000,
        .compaction_batch = 20,
        .compaction_pause_ms = s->seed % 2 * 10, /* 0: the pacer decides */
        .post = post,
        .ready = on_ready,
        .ended = on_end,
        .ctx = s,
    };
    char report[512];
    err_t err = disk_space_init(&s->space, s->disk, "member/orlop.reserve", 1000, 8000);

    if (err == OK)
        err = boot_open(&o, report, sizeof report, &s->booted);
    CHECK(s, err == OK, "start: %s (%s)", report, err_text(err));
    n.member_id = s->booted.member_id;
    n.cluster_id = s->booted.cluster_id;
    n.raft = s->booted.raft;
    n.stage = s->booted.stage;
    err = node_new(&n, s->booted.first, &s->node);
    CHECK(s, err == OK, "node: %s", err_text(err));
    s->booted.first = NULL;
    s->booted.raft.entries = (struct raft_entries){0};
    s->ready = s->fatal = s->sync_failed = false;
}

static void free_works(struct list *works)
{
    LIST_EACH_SAFE(it, next, works) {
        list_remove(it);
        stage_work_free(LIST_ENTRY(it, struct stage_work, link));
    }
}

static void run_stage(struct sim *s, size_t works)
{
    struct list batch;

    list_init(&batch);
    while (works-- > 0 && !list_empty(&s->posted)) {
        struct list *it = s->posted.next;
        list_remove(it);
        list_add_tail(&batch, it);
    }
    if (!list_empty(&batch))
        while (stage_run(s->booted.stage, &batch, &s->finished))
            continue;
}

static void deliver(struct sim *s, size_t works)
{
    while (works-- > 0 && !list_empty(&s->finished)) {
        struct list *it = s->finished.next;
        list_remove(it);
        node_done(s->node, s->now_ms, LIST_ENTRY(it, struct stage_work, link));
    }
}

static void pass_time(struct sim *s, uint64_t ms)
{
    s->now_ms += ms;
    if (node_deadline_ms(s->node) > s->now_ms)
        return;
    node_timeout(s->node, s->now_ms);
    CHECK(s, s->fatal || node_deadline_ms(s->node) > s->now_ms, "woken, and wants to be woken at once");
}

static void until_ready(struct sim *s)
{
    for (int i = 0; i < 200 && !s->ready; i++) {
        pass_time(s, 10);
        node_turn(s->node, s->now_ms);
        run_stage(s, 100);
        deliver(s, 100);
    }
    CHECK(s, s->ready, "not ready after a start");
}

/* --- operations ---------------------------------------------------------------------------------------------------- */

static int64_t revision_of(struct sim *s, const struct op *op, struct bytes reply)
{
    /* Every response has its header in field 1, whatever else follows. */
    struct arena arena = {0};
    Etcdserverpb__PutResponse *r =
        (Etcdserverpb__PutResponse *)pb_decode(&etcdserverpb__compaction_response__descriptor, &arena, reply);
    int64_t rev;

    CHECK(s, r != NULL && r->header != NULL, "op %d: no header in the answer", op->id);
    rev = r->header->revision;
    arena_deinit(&arena);
    return rev;
}

static void acknowledged(struct sim *s, struct op *op, int64_t rev)
{
    op->acked = true;
    if (!op->relaxed && rev > s->sure_rev)
        s->sure_rev = rev;
    if (op->kind == OP_PUT || op->kind == OP_PAIR) {
        CHECK(s, rev > op->floor, "op %d: revision %lld after %lld was acknowledged", op->id, (long long)rev,
              (long long)op->floor);
        op->rev = rev;
        s->acked_rev = rev > s->acked_rev ? rev : s->acked_rev;
    } else if (op->kind == OP_GRANT) {
        s->leases[op->key].granted = true;
    } else if (op->kind == OP_REVOKE) {
        s->leases[op->key].revoked = true;
    }
}

static void op_done(struct node_request *request, enum status status, struct bytes reply)
{
    struct op *op = (struct op *)request;
    struct sim *s = op->sim;

    CHECK(s, !s->fatal || status == STATUS_STOPPED, "op %d: answered after the member stopped", op->id);
    op->in_flight = false;
    s->in_flight--;
    if (status == STATUS_OK)
        acknowledged(s, op, revision_of(s, op, reply));
}

static ProtobufCBinaryData key_name(struct arena *a, int key, const char *suffix)
{
    char *text = arena_alloc(a, 32);
    return (ProtobufCBinaryData){.len = (size_t)snprintf(text, 32, "k%02d%s", key, suffix), .data = (uint8_t *)text};
}

/* The value is the op's number and some ballast, so that frames have all sizes. */
static ProtobufCBinaryData value_of(struct sim *s, struct arena *a, const struct op *op)
{
    size_t len = 8 + prng_below(&s->random, 10) * prng_below(&s->random, 400);
    uint8_t *value = arena_alloc(a, len);

    memset(value, (uint8_t)op->id, len);
    be64_encode(value, (uint64_t)op->id);
    return (ProtobufCBinaryData){.len = len, .data = value};
}

static int64_t some_lease(struct sim *s)
{
    int i = s->lease_count == 0 ? 0 : (int)prng_below(&s->random, (uint64_t)s->lease_count);
    return s->lease_count > 0 && s->leases[i].granted && !s->leases[i].revoke_asked && chance(s, 30) ? s->leases[i].id
                                                                                                     : 0;
}

static struct bytes put_body(struct sim *s, struct arena *a, struct op *op)
{
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;

    q.key = key_name(a, op->key, "");
    q.value = value_of(s, a, op);
    q.lease = some_lease(s);
    return pb_encode_arena(&q.base, a);
}

static struct bytes pair_body(struct sim *s, struct arena *a, struct op *op)
{
    Etcdserverpb__TxnRequest q = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__RequestOp ops[2] = {ETCDSERVERPB__REQUEST_OP__INIT, ETCDSERVERPB__REQUEST_OP__INIT};
    Etcdserverpb__RequestOp *list[2] = {&ops[0], &ops[1]};
    Etcdserverpb__PutRequest puts[2] = {ETCDSERVERPB__PUT_REQUEST__INIT, ETCDSERVERPB__PUT_REQUEST__INIT};

    for (int i = 0; i < 2; i++) {
        puts[i].key = key_name(a, op->key, i == 0 ? "/left" : "/right");
        puts[i].value = value_of(s, a, op);
        ops[i].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        ops[i].request_put = &puts[i];
    }
    q.n_success = 2;
    q.success = list;
    return pb_encode_arena(&q.base, a);
}

static struct bytes delete_body(struct arena *a, struct op *op)
{
    Etcdserverpb__DeleteRangeRequest q = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;

    q.key = key_name(a, op->key, "");
    return pb_encode_arena(&q.base, a);
}

static struct bytes grant_body(struct sim *s, struct arena *a, struct op *op)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    op->key = s->lease_count++;
    s->leases[op->key].id = q.id = node_next_lease_id(s->node);
    q.ttl = 100000000;
    return pb_encode_arena(&q.base, a);
}

static struct bytes revoke_body(struct sim *s, struct arena *a, struct op *op)
{
    Etcdserverpb__LeaseRevokeRequest q = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;

    op->key = (int)prng_below(&s->random, (uint64_t)s->lease_count);
    s->leases[op->key].revoke_asked = true;
    q.id = s->leases[op->key].id;
    return pb_encode_arena(&q.base, a);
}

static struct bytes compact_body(struct sim *s, struct arena *a)
{
    Etcdserverpb__CompactionRequest q = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    int64_t current = kv_view_revision(node_view(s->node));

    q.revision = current - (int64_t)prng_below(&s->random, 30);
    if (q.revision > s->compact_rev)
        s->compact_rev = q.revision; /* may become so from now on */
    return pb_encode_arena(&q.base, a);
}

static enum request_kind encode_op(struct sim *s, struct arena *a, struct op *op, struct bytes *body)
{
    switch (op->kind) {
    case OP_PUT:
        *body = put_body(s, a, op);
        return REQUEST_PUT;
    case OP_PAIR:
        *body = pair_body(s, a, op);
        return REQUEST_TXN;
    case OP_DELETE:
        *body = delete_body(a, op);
        return REQUEST_DELETE_RANGE;
    case OP_GRANT:
        *body = grant_body(s, a, op);
        return REQUEST_LEASE_GRANT;
    case OP_REVOKE:
        *body = revoke_body(s, a, op);
        return REQUEST_LEASE_REVOKE;
    default:
        *body = compact_body(s, a);
        return REQUEST_COMPACTION;
    }
}

static enum op_kind draw_kind(struct sim *s)
{
    uint64_t roll = prng_below(&s->random, 100);

    if (roll >= 97)
        return OP_COMPACT;
    if (roll >= 92 && s->lease_count < LEASES_MAX)
        return OP_GRANT;
    if (roll >= 88 && s->lease_count > 0)
        return OP_REVOKE;
    return roll < 50 ? OP_PUT : roll < 75 ? OP_PAIR : OP_DELETE;
}

static void propose(struct sim *s)
{
    struct op *op = &s->ops[s->op_count];
    struct arena a = {0};
    struct bytes body;
    enum request_kind kind;

    if (s->op_count == OPS_MAX || s->in_flight == INFLIGHT_MAX)
        return;
    *op = (struct op){.sim = s, .id = s->op_count, .floor = s->acked_rev};
    op->request.done = op_done;
    op->kind = draw_kind(s);
    op->key = (int)prng_below(&s->random, s->relaxes && chance(s, 80) ? RELAXED_KEYS : KEYS);
    op->relaxed = s->relaxes && op->kind <= OP_DELETE && op->key < RELAXED_KEYS;
    kind = encode_op(s, &a, op, &body);
    s->op_count++;
    if (node_propose(s->node, &op->request, kind, body, 0, false) == STATUS_OK) {
        op->in_flight = true;
        s->in_flight++;
    }
    arena_deinit(&a);
}

/* --- what must be there ------------------------------------------------------------------------------------------------ */

static struct op *op_of_value(struct sim *s, struct bytes value, int64_t rev)
{
    uint64_t id = value.len < 8 ? UINT64_MAX : be64_decode(value.data);

    CHECK(s, id < (uint64_t)s->op_count, "revision %lld holds a value nobody wrote", (long long)rev);
    return &s->ops[id];
}

/* One stored put: whose, and is it where it was acknowledged or seen before? */
static void check_put(struct sim *s, const struct kv_change *c, struct bytes value)
{
    struct op *op = op_of_value(s, value, c->main);

    CHECK(s, op->kind == OP_PUT || op->kind == OP_PAIR, "op %d wrote nothing", op->id);
    CHECK(s, op->rev == 0 || op->rev == c->main, "op %d: seen at %lld and at %lld", op->id, (long long)op->rev,
          (long long)c->main);
    CHECK(s, c->sub == 0 || op->kind == OP_PAIR, "op %d: sub %lld", op->id, (long long)c->sub);
    CHECK(s, !op->lost, "op %d was lost, and is there again", op->id);
    op->found = true;
    op->rev = c->main;
}

static void check_history(struct sim *s)
{
    struct kv_view *v = node_view(s->node);
    int64_t from = kv_view_compact_rev(v) > 2 ? kv_view_compact_rev(v) : 2;
    struct kv_history *h;
    struct kv_change c;
    struct arena a = {0};
    err_t err;

    CHECK(s, kv_history_open(v, from, &h) == OK, "history from %lld", (long long)from);
    while ((err = kv_history_next(h, &c)) == OK) {
        Mvccpb__KeyValue *kv;
        if (c.tombstone)
            continue;
        kv = (Mvccpb__KeyValue *)pb_decode(&mvccpb__key_value__descriptor, &a, c.record);
        CHECK(s, kv != NULL, "record at %lld", (long long)c.main);
        check_put(s, &c, pb_bytes(kv->value));
        arena_reset(&a);
    }
    CHECK(s, err == ERR_NOT_FOUND, "history: %s", err_text(err));
    kv_history_close(h);
    arena_deinit(&a);
}

static void check_key_at(struct sim *s, const struct op *op, const char *suffix, struct arena *a)
{
    struct kv_pair p;
    err_t err = kv_view_get(node_view(s->node), pb_bytes(key_name(a, op->key, suffix)), op->rev, a, &p);

    CHECK(s, err == OK, "op %d at revision %lld, key %d%s: %s", op->id, (long long)op->rev, op->key, suffix,
          err_text(err));
    CHECK(s, p.mod_rev == op->rev && p.value.len >= 8 && be64_decode(p.value.data) == (uint64_t)op->id,
          "op %d at revision %lld: another value", op->id, (long long)op->rev);
}

static void check_acknowledged(struct sim *s)
{
    int64_t compact_rev = kv_view_compact_rev(node_view(s->node));
    struct arena a = {0};

    CHECK(s, kv_view_revision(node_view(s->node)) >= s->acked_rev, "revision %lld is below the acknowledged %lld",
          (long long)kv_view_revision(node_view(s->node)), (long long)s->acked_rev);
    CHECK(s, compact_rev <= s->compact_rev, "compacted to %lld without being asked", (long long)compact_rev);
    for (int i = 0; i < s->op_count; i++) {
        const struct op *op = &s->ops[i];
        if (op->rev == 0 || op->rev < compact_rev)
            continue;
        check_key_at(s, op, op->kind == OP_PAIR ? "/left" : "", &a);
        if (op->kind == OP_PAIR)
            check_key_at(s, op, "/right", &a);
        arena_reset(&a);
    }
    arena_deinit(&a);
}

static void check_leases(struct sim *s)
{
    for (int i = 0; i < s->lease_count; i++) {
        int64_t ttl, remaining;
        bool there = lessor_get(node_lessor(s->node), s->leases[i].id, s->now_ms, &ttl, &remaining);
        CHECK(s, !s->leases[i].revoked || !there, "lease %d was revoked", i);
        CHECK(s, !s->leases[i].granted || s->leases[i].revoke_asked || there, "lease %d is lost", i);
        if (there)
            s->leases[i].granted = true; /* seen once, there for good */
    }
}

/* Relaxed writes behind the end. */
static void forget_lost(struct sim *s)
{
    int64_t end = kv_view_revision(node_view(s->node));

    CHECK(s, end >= s->sure_rev, "revision %lld is below %lld, which was acknowledged for good", (long long)end,
          (long long)s->sure_rev);
    for (int i = 0; i < s->op_count; i++) {
        struct op *op = &s->ops[i];
        if (op->rev <= end)
            continue;
        CHECK(s, op->relaxed && !op->found && s->powerless, "op %d at revision %lld is lost", op->id,
              (long long)op->rev);
        op->lost = true;
        op->rev = 0;
    }
    if (s->acked_rev > end)
        s->acked_rev = end;
}

/* Every live key has its value, whatever was compacted. */
static void check_list(struct sim *s)
{
    struct kv_view *v = node_view(s->node);
    struct kv_scan *scan;
    struct kv_pair p;
    err_t err = kv_scan_open(v, (struct kv_range){BYTES_LIT("k"), BYTES_LIT("l")}, 0, true, &scan);

    CHECK(s, err == OK, "list: %s", err_text(err));
    while ((err = kv_scan_next(scan, &p)) == OK) {
        const struct op *op = op_of_value(s, p.value, p.mod_rev);

        CHECK(s, op->rev == 0 || op->rev == p.mod_rev, "a list has op %d at revision %lld", op->id,
              (long long)p.mod_rev);
    }
    CHECK(s, err == ERR_NOT_FOUND, "list: %s", err_text(err));
    kv_scan_close(scan);
}

static void check_state(struct sim *s)
{
    forget_lost(s);
    check_history(s);
    check_acknowledged(s);
    check_list(s);
    check_leases(s);
    kv_store_check(s->booted.store);
}

/* --- lives -------------------------------------------------------------------------------------------------------------- */

static void prepare(struct sim *s)
{
    bool more;
    err_t err = raft_log_prepare(stage_log(s->booted.stage), 4096, &more);

    if (err == ERR_IO && s->sync_failed)
        s->fatal = true; /* as the server: the member stops */
    else
        CHECK(s, err == OK || err_passes(err), "zeroing ahead: %s", err_text(err));
}

static void draw_disk_trouble(struct sim *s, struct totals *t)
{
    struct disk_memory_faults *faults = disk_memory_faults(s->disk);

    if (chance(s, 1) && chance(s, 20)) {
        faults->fail_sync = s->sync_failed = true;
        t->failed_syncs++;
    }
    if (chance(s, 1) && chance(s, 30)) {
        faults->capacity_bytes = 1;
        t->full_disks++;
    } else if (faults->capacity_bytes != 0 && chance(s, 20)) {
        faults->capacity_bytes = 0;
    }
    if (chance(s, faults->shortage == OK ? 3 : 30))
        faults->shortage = faults->shortage != OK ? OK : chance(s, 30) ? ERR_NO_SPACE : ERR_TOO_MANY_FILES;
}

/* RocksDB writes its memory to files when it likes. */
static void flush_tables(struct sim *s)
{
    struct kv_backend *tables = s->booted.tables;
    err_t err = tables->ops->flush(tables);

    CHECK(s, err == OK || err_passes(err) || s->sync_failed, "flush: %s", err_text(err));
}

static void step(struct sim *s, struct totals *t)
{
    uint64_t roll = prng_below(&s->random, 100);

    if (roll < 35)
        propose(s);
    else if (roll < 50)
        node_turn(s->node, s->now_ms);
    else if (roll < 70)
        run_stage(s, 1 + prng_below(&s->random, 6));
    else if (roll < 88)
        deliver(s, 1 + prng_below(&s->random, 6));
    else if (roll < 94)
        pass_time(s, prng_below(&s->random, 600));
    else if (roll < 98)
        prepare(s);
    else if (s->relaxes && chance(s, 50))
        flush_tables(s);
    else
        draw_disk_trouble(s, t);
    node_check(s->node);
}

static void crash(struct sim *s)
{
    if (s->relaxes && chance(s, 30))
        flush_tables(s);
    for (int i = 0; i < s->op_count; i++) {
        if (s->ops[i].in_flight)
            node_forget(s->node, &s->ops[i].request);
        s->ops[i].in_flight = false;
    }
    s->in_flight = 0;
    free_works(&s->posted);
    free_works(&s->finished);
    node_free(s->node);
    boot_close(&s->booted, false);
    *disk_memory_faults(s->disk) = (struct disk_memory_faults){0};
    s->powerless = !s->relaxes || s->sync_failed || chance(s, 75);
    if (s->powerless)
        disk_memory_crash(s->disk);
    check_rollback(s);
    s->now_ms += prng_below(&s->random, 10000);
}

static void live(struct sim *s, struct totals *t)
{
    uint64_t steps = prng_below(&s->random, 2 * STEPS);

    s->storage_format = (unsigned)prng_below(&s->random, KV_FORMAT_NEWEST + 1);
    boot(s);
    until_ready(s);
    check_state(s);
    for (uint64_t i = 0; i < steps && !s->fatal; i++)
        step(s, t);
    t->lives++;
    t->format_2_lives += kv_view_format(node_view(s->node)) == KV_FORMAT_REFERENCES;
    if (s->verbose)
        printf("seed %llu: revision %lld acknowledged, %d ops, %d in flight%s\n", (unsigned long long)s->seed,
               (long long)s->acked_rev, s->op_count, s->in_flight, s->fatal ? ", stopped by a failed sync" : "");
    crash(s);
}

static void make_directories(struct sim *s)
{
    static const char *const paths[] = {"member", "member/wal", "member/snap"};

    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        CHECK(s, s->disk->ops->mkdir(s->disk, paths[i]) == OK, "mkdir %s", paths[i]);
    CHECK(s, format_file_write(s->disk, (struct format_file){KV_FORMAT_INLINE, FORMAT_FILE_AUTO_UPGRADE}) == OK,
          "format file");
    CHECK(s, s->disk->ops->sync_dir(s->disk, "member") == OK, "sync");
    CHECK(s, s->disk->ops->sync_dir(s->disk, ".") == OK, "sync");
}

static void run_seed(uint64_t seed, const struct sim *how, struct totals *t)
{
    struct sim *s = mem_zalloc(sizeof *s);

    *s = *how;
    s->seed = seed;
    s->relaxes = how->all_relaxed || seed % 2 == 0;
    s->compact_rev = -1;
    prng_init(&s->random, seed);
    s->disk = disk_memory_new(seed);
    s->place = (struct kv_place){s->disk, "member", open_tables, s};
    list_init(&s->posted);
    list_init(&s->finished);
    make_directories(s);
    for (int life = 0; life < LIVES; life++)
        live(s, t);
    boot(s);
    until_ready(s);
    check_state(s);
    for (int i = 0; i < s->op_count; i++) {
        t->acked += s->ops[i].acked;
        t->seen += s->ops[i].rev != 0;
        t->lost += s->ops[i].lost;
    }
    crash(s);
    disk_destroy(s->disk);
    mem_free(s);
}

int main(int argc, char **argv)
{
    uint64_t first = 1, seeds = 300;
    static struct sim how;
    struct totals t = {0};
    clock_t start = clock();

    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--verbose") == 0)
            how.verbose = true;
        else if (strcmp(argv[i], "--no-sync") == 0)
            how.no_sync = true;
        else if (strcmp(argv[i], "--all-relaxed") == 0)
            how.all_relaxed = true;
        else if (strcmp(argv[i], "--seeds") == 0 && i + 1 < argc)
            seeds = strtoull(argv[++i], NULL, 10);
        else if (strcmp(argv[i], "--seed") == 0 && i + 1 < argc) {
            first = strtoull(argv[++i], NULL, 10);
            seeds = 1;
        } else {
            fprintf(stderr, "usage: crash_sim [--seeds N] [--seed ONE] [--verbose] [--no-sync] [--all-relaxed]\n");
            return 2;
        }
    }
    for (uint64_t i = 0; i < seeds; i++)
        run_seed(first + i, &how, &t);
    printf("%llu seeds, %llu lives, %llu acknowledged, %llu writes found, %llu relaxed ones lost, %llu failed syncs, "
           "%llu full disks, %llu lives in format 2, %.1f s\n",
           (unsigned long long)seeds, (unsigned long long)t.lives, (unsigned long long)t.acked,
           (unsigned long long)t.seen, (unsigned long long)t.lost, (unsigned long long)t.failed_syncs,
           (unsigned long long)t.full_disks, (unsigned long long)t.format_2_lives,
           (double)(clock() - start) / CLOCKS_PER_SEC);
    return t.acked > 0 ? 0 : 1;
}
