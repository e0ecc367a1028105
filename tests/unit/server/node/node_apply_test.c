/* node_apply: a follower batches entries only while no request waits for them; when a compaction gets its response;
 * which requests count as brief for the storage thread, and which lease a request ends. */
#include <criterion/criterion.h>

#include "server/apply/request.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_apply, .fini = leak_check);

enum { NOW = RIG_START_MS };

struct follower { /* without clients */
    struct rig *rig;
    struct node *n;
    struct node_request writer;
    struct node_read reader;
    size_t posts, entries;
    uint8_t first_byte; /* of each request */
    uint64_t last_index;
};

static void follower_init(struct follower *f)
{
    *f = (struct follower){.rig = rig_new(3), .first_byte = REQUEST_TXN << 3 | 2};
    f->n = f->rig->n;
    f->n->life = LIFE_READY;
    cr_assert_eq(f->n->status.role, RAFT_FOLLOWER);
    cr_assert(!node_watch_raft_told(f->n));
    cr_assert(list_empty(&f->rig->posted));
}

static void follower_deinit(struct follower *f)
{
    rig_free(f->rig);
}

/* Counts what was posted since the last call. */
static void look(struct follower *f)
{
    LIST_EACH(it, &f->rig->posted) {
        const struct stage_work *w = LIST_ENTRY(it, struct stage_work, link);
        f->posts++;
        for (size_t i = 0; i < w->apply.count; i++)
            cr_expect_eq(w->apply.items[i].index, ++f->last_index, "in order, each once");
        f->entries += w->apply.count;
    }
    rig_drop_works(&f->rig->posted);
}

static void commit(struct follower *f, uint64_t first, size_t count, size_t bytes, enum raft_entry_type type, bool now)
{
    struct raft_entries e = {mem_zalloc(count * sizeof *e.items), count};

    for (size_t i = 0; i < count; i++) {
        struct raft_block *block = raft_block_new(bytes);
        memset(block->data, f->first_byte, bytes);
        e.items[i] = (struct raft_entry){
            .term = 1, .index = first + i, .type = type, .data = bytes_of(block->data, bytes), .block = block};
    }
    node_apply(f->n, &e, now);
    cr_expect_eq(e.count, 0, "taken");
    look(f);
}

Test(node_apply, entries_gather_for_a_moment)
{
    struct follower f;

    follower_init(&f);
    commit(&f, 1, 1, 10, RAFT_ENTRY_NORMAL, false);
    cr_expect_eq(node_apply_part.deadline_ms(f.n), NOW + 10);
    f.n->now_ms = NOW + 9;
    commit(&f, 2, 2, 10, RAFT_ENTRY_NORMAL, false);
    cr_expect_eq(f.posts, 0);
    cr_expect_eq(node_apply_part.deadline_ms(f.n), NOW + 10, "the first one's");
    f.n->now_ms = NOW + 10;
    node_apply_part.timeout(f.n);
    look(&f);
    cr_expect(f.posts == 1 && f.entries == 3);
    cr_expect_eq(node_apply_part.deadline_ms(f.n), UINT64_MAX);
    follower_deinit(&f);
}

static void nothing(struct follower *f)
{
    (void)f;
}

static void leads(struct follower *f)
{
    f->n->status.role = RAFT_LEADER;
}

static void starts(struct follower *f)
{
    f->n->life = LIFE_STARTING;
}

static void send_event(void *ctx, struct bytes response)
{
    (void)ctx, (void)response;
}

static bool never_full(void *ctx)
{
    (void)ctx;
    return false;
}

static void is_watched(struct follower *f)
{
    struct watch_stream *s =
        watch_stream_open(node_watch_hub(f->n), &(struct watch_sink){.send = send_event, .full = never_full}, NOW);

    watch_stream_create(s, &(struct watch_create){.key = BYTES_LIT("k")});
    node_watch_part.turn(f->n);
    watch_stream_close(s);
}

static void writer_done(struct node_request *r, enum status status, struct bytes reply)
{
    (void)r, (void)reply;
    cr_expect_eq(status, STATUS_STOPPED);
}

static void has_a_writer(struct follower *f)
{
    f->writer.done = writer_done;
    cr_assert_eq(node_propose(f->n, &f->writer, REQUEST_PUT, BYTES_LIT("x"), 0, false), STATUS_OK);
}

static void reader_done(struct node_read *r, enum status status)
{
    (void)r;
    cr_expect_eq(status, STATUS_STOPPED);
}

/* Its ReadIndex round is confirmed, but that index is not applied yet. */
static void has_a_reader(struct follower *f)
{
    struct raft_message heartbeat = {
        .type = RAFT_MSG_HEARTBEAT, .from = id_2, .to = f->n->o.member_id, .term = f->n->status.term + 1};
    struct id_source ids;

    node_receive(f->n, NOW, &heartbeat);
    ids = f->n->ids;
    f->reader.done = reader_done;
    node_read(f->n, &f->reader);
    node_reads_part.turn(f->n);
    node_read_ready(f->n, &(struct raft_read){id_source_next(&ids), 1000}, 1);
    cr_assert(node_read_waits_for_apply(f->n));
    rig_drop_works(&f->rig->posted); /* the term is written */
}

static void was_read(struct follower *f)
{
    f->n->now_ms = NOW - 999;
    node_count_range(f->n);
    f->n->now_ms = NOW;
}

static void was_compacted(struct follower *f)
{
    f->first_byte = REQUEST_COMPACTION << 3 | 2;
}

Test(node_apply, whoever_waits_does_not_wait_longer)
{
    static const struct {
        const char *name;
        void (*prepare)(struct follower *f);
        size_t count, bytes;
        enum raft_entry_type type;
        bool now, gathers;
    } rows[] = {
        {"nobody", nothing, 1, 10, RAFT_ENTRY_NORMAL, false, true},
        {"a leader", leads, 1, 10, RAFT_ENTRY_NORMAL, false, false},
        {"a member that starts", starts, 1, 10, RAFT_ENTRY_NORMAL, false, false},
        {"a watcher", is_watched, 1, 10, RAFT_ENTRY_NORMAL, false, false},
        {"a writer", has_a_writer, 1, 10, RAFT_ENTRY_NORMAL, false, false},
        {"a reader", has_a_reader, 1, 10, RAFT_ENTRY_NORMAL, false, false},
        {"one who read lately", was_read, 1, 10, RAFT_ENTRY_NORMAL, false, false},
        {"a compaction", was_compacted, 1, 10, RAFT_ENTRY_NORMAL, false, false},
        {"raft", nothing, 1, 10, RAFT_ENTRY_CONF_CHANGE, false, false},
        {"a snapshot", nothing, 1, 10, RAFT_ENTRY_NORMAL, true, false},
        {"many", nothing, 127, 10, RAFT_ENTRY_NORMAL, false, true},
        {"too many", nothing, 128, 10, RAFT_ENTRY_NORMAL, false, false},
        {"too much", nothing, 2, 512 << 10, RAFT_ENTRY_NORMAL, false, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct follower f;

        follower_init(&f);
        rows[i].prepare(&f);
        commit(&f, 1, rows[i].count, rows[i].bytes, rows[i].type, rows[i].now);
        cr_expect_eq(f.posts, rows[i].gathers ? 0 : 1, "%s", rows[i].name);
        follower_deinit(&f);
    }
}

/* --- the response to a compaction ------------------------------------------------------------- */

static void count_answer(struct node_request *r, enum status status, struct bytes reply)
{
    cr_expect_eq(status, STATUS_OK);
    cr_expect_eq(reply.len, 2u);
    r->id++;
}

/* The latest time of the response, with the removal done at NOW + 20. */
Test(node_apply, a_compaction_is_answered_when_the_others_have_it_and_what_was_asked_is_removed)
{
    static const struct {
        const char *name;
        bool alone, physical, holds;
        uint64_t answered_ms;
    } rows[] = {
        {"alone", true, false, false, 0},
        {"alone, removed", true, true, true, NOW + 20},
        {"in a cluster", false, false, true, NOW + 10},
        {"in a cluster, removed", false, true, true, NOW + 20},
    };
    const struct node_part *part = &node_compaction_part;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct applied_run run = {.compacted_to = 5};
        const struct applied_result result = {.status = STATUS_OK, .wait_compaction = rows[i].physical};
        struct node_request r = {.done = count_answer};
        struct follower f;
        struct node *n;

        follower_init(&f);
        n = f.n;
        n->alone = rows[i].alone;
        cr_expect_eq(node_compact_holds(n, &run, &result), rows[i].holds, "%s", rows[i].name);
        if (rows[i].holds)
            node_compact_wait(n, &r, &result, bytes_str("ok"));
        part->applied(n, &run); /* its first step is under way at the next timeout */
        for (; rows[i].holds && n->now_ms <= rows[i].answered_ms; n->now_ms++) {
            cr_expect_eq(r.id, 0u, "%s: at %d", rows[i].name, (int)(n->now_ms - NOW));
            if (n->now_ms == NOW + 20)
                node_compact_done(n, &(struct stage_work){.kind = STAGE_COMPACT, .compact_done = true});
            if (n->now_ms >= part->deadline_ms(n))
                part->timeout(n);
        }
        cr_expect_eq(r.id, rows[i].holds ? 1u : 0u, "%s", rows[i].name);
        follower_deinit(&f);
    }
}

/* --- brief requests --------------------------------------------------------------------------- */

static bool is_brief(enum request_kind kind, const ProtobufCMessage *message)
{
    struct arena arena = {0};
    struct raft_block *block =
        request_encode(&(struct request_header){.id = 1}, kind, pb_encode_arena(message, &arena));
    bool brief = request_is_brief(bytes_of(block->data, block->len), &arena);

    raft_block_unref(block);
    arena_deinit(&arena);
    return brief;
}

Test(node_apply, brief_is_what_touches_no_more_keys_than_it_names)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest gone = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    Etcdserverpb__CompactionRequest compaction = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT, *ops[] = {&op};
    struct arena arena = {0};

    put.key = gone.key = range.key = compare.key = pb_binary(bytes_str("k"));
    cr_expect(is_brief(REQUEST_PUT, &put.base));
    cr_expect(!is_brief(REQUEST_DELETE_RANGE, &gone.base));
    cr_expect(!is_brief(REQUEST_LEASE_REVOKE, &revoke.base));
    cr_expect(is_brief(REQUEST_COMPACTION, &compaction.base));

    txn.n_success = txn.n_compare = 1;
    txn.success = ops;
    txn.compare = compares;
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op.request_put = &put;
    cr_expect(is_brief(REQUEST_TXN, &txn.base));
    compare.range_end = pb_binary(bytes_str("l"));
    cr_expect(!is_brief(REQUEST_TXN, &txn.base), "compares a range");
    compare.range_end = (ProtobufCBinaryData){0};

    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op.request_delete_range = &gone;
    cr_expect(is_brief(REQUEST_TXN, &txn.base));
    gone.range_end = pb_binary(bytes_str("l"));
    cr_expect(!is_brief(REQUEST_TXN, &txn.base), "deletes a range");
    txn.n_success = 0;
    txn.n_failure = 1;
    txn.failure = ops;
    cr_expect(!is_brief(REQUEST_TXN, &txn.base), "may delete a range");

    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op.request_range = &range;
    cr_expect(is_brief(REQUEST_TXN, &txn.base));
    range.range_end = pb_binary(bytes_str("l"));
    cr_expect(!is_brief(REQUEST_TXN, &txn.base), "reads a range");
    cr_expect(!request_is_brief(bytes_str("\xff\xff"), &arena), "no request at all");
    arena_deinit(&arena);
}

Test(node_apply, a_revocation_names_its_lease_and_nothing_else_does)
{
    const struct request_header header = {.id = 7, .by = auth_member};
    const struct {
        enum request_kind kind;
        struct bytes body;
        int64_t lease;
    } rows[] = {
        {REQUEST_LEASE_REVOKE, BYTES_LIT("\x08\x2a"), 42},
        {REQUEST_LEASE_REVOKE, BYTES_LIT("\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"), -1},
        {REQUEST_LEASE_REVOKE, BYTES_LIT(""), 0},
        {REQUEST_LEASE_REVOKE, BYTES_LIT("\x08"), 0},
        {REQUEST_LEASE_GRANT, BYTES_LIT("\x08\x2a"), 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct raft_block *block = request_encode(&header, rows[i].kind, rows[i].body);
        cr_expect_eq(request_ended_lease(bytes_of(block->data, block->len)), rows[i].lease, "row %zu", i);
        raft_block_unref(block);
    }
    cr_expect_eq(request_ended_lease((struct bytes){0}), 0);
}
