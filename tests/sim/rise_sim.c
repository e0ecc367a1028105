/* rise_sim -- three restored members, whose leader raises the revision to the clock (server/node/node_rise.c).
 *
 * The members are the real ones, on disks in memory. Messages are small, so the rise is committed in many parts. Members
 * lose power at any time, and leaders often in the middle of their rise. Clients write to every member that is ready.
 *
 *   1. A member that is ready has a revision above all that an earlier restore of the same data can have used.
 *   2. Once any member has been ready, only writes change the revision.
 *   3. No revision passes the clock.
 *
 * The command line is that of seeds.h. */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "base/revision_raise.h"
#include "base/version.h"
#include "server/builder/first_state.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/sim/small_sim.h"
#include "tests/sim/ttl_member.h"

enum { MEMBERS = 3, PACKETS_MAX = 1024, ASKS_MAX = 64, TICK_MS = 20, HEAL_MS = 60000, WRITES_MAX = 20 };
enum { SEGMENT_BYTES = 64 << 10 };
enum { COVER_CUT_RISE, COVER_CUT_SERVING, COVER_WRITE };
static const char *const cover[] = {"leaders that lost power in their rise", "ready members that lost power", "writes"};

static const uint64_t epoch_ms = ((uint64_t)ORLOP_RELEASE_UNIX_S + 3600) * 1000;

struct member {
    struct ttl_member real;
    struct sim *sim;
    uint64_t asks[ASKS_MAX]; /* all of them fail */
    size_t ask_count;
    struct node_request write;
    bool is_writing;
};

struct sim {
    struct tape *tape;
    struct seeds_totals *totals;
    uint64_t now_ms, writes;
    int64_t restored;     /* the revision that all members begin with */
    int64_t first_served; /* 0: no member has been ready */
    struct member members[MEMBERS];
    struct raft_message packets[PACKETS_MAX];
    size_t packet_count;
};

#define EACH_MEMBER(m, s) for (struct member *m = (s)->members; m < (s)->members + MEMBERS; m++)

static uint32_t draw(struct sim *s, uint32_t bound)
{
    return tape_draw(s->tape, TAPE_FAULT, bound);
}

/* --- the node's host -------------------------------------------------------------------------- */

static struct member *member_of(void *ctx)
{
    return LIST_ENTRY(ctx, struct member, real);
}

static void send_messages(void *ctx, struct raft_messages *messages)
{
    struct sim *s = member_of(ctx)->sim;

    for (const struct raft_message *m = messages->items; m < messages->items + messages->count; m++) {
        CHECK(s, s->packet_count < PACKETS_MAX, "too many messages");
        s->packets[s->packet_count] = *m;
        s->packets[s->packet_count++].entries = raft_entries_share(m->entries.items, m->entries.count);
    }
    raft_messages_deinit(messages);
}

static void ask(void *ctx, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                uint64_t timeout_ms)
{
    struct member *m = member_of(ctx);

    (void)to, (void)kind, (void)body, (void)timeout_ms;
    CHECK(m->sim, m->ask_count < ASKS_MAX, "too many questions");
    m->asks[m->ask_count++] = ask_id;
}

static struct member *running_member(struct sim *s, uint64_t id)
{
    EACH_MEMBER(m, s)
        if (m->real.node != NULL && m->real.booted.member_id == id)
            return m;
    return NULL;
}

static uint64_t connected_ms(void *ctx, uint64_t peer)
{
    return running_member(member_of(ctx)->sim, peer) != NULL;
}

static uint64_t wall_ms(void *ctx)
{
    return epoch_ms + member_of(ctx)->sim->now_ms;
}

/* --- a member --------------------------------------------------------------------------------- */

static void write_first_wal(struct member *m, const struct bootstrap *b)
{
    struct raft_log_snapshot at = bootstrap_restored(b);
    struct raft_log_write first = {
        .snapshot = &at, .restore = true, .state = {at.term, 0, at.index}, .number = 1, .sync = true};
    const struct raft_log_options o = {.disk = m->real.disk,
                                       .dir = "member/wal",
                                       .segment_bytes = SEGMENT_BYTES,
                                       .member_id = b->member_id,
                                       .cluster_id = b->cluster_id,
                                       .first = &first};
    struct raft_log *log;

    CHECK(m->sim, raft_log_create(&o, &log) == OK, "the WAL cannot be created");
    raft_log_close(log);
}

static void restore(struct member *m)
{
    const struct initial_cluster initial = ttl_member_cluster(MEMBERS);
    const char *const name = initial.members[m - m->sim->members].name;
    struct arena arena = {0};
    struct bootstrap b;
    struct first_state state = {.cluster = &b, .source_cluster = 1, .bump = m->sim->restored - 1, .leader_rises = true};
    struct kv_backend *tables = NULL;
    struct kv_store *store = NULL;
    char report[512];
    err_t err = bootstrap_new(&arena, &initial, name, report, sizeof report, &b);

    err = err ?: m->real.place.open(m->real.place.ctx, "kv", false, report, sizeof report, &tables);
    err = err ?: kv_store_open(&(struct kv_store_options){.backend = tables}, report, sizeof report, &store);
    err = err ?: first_state_write(store, &state);
    CHECK(m->sim, err == OK, "the restore fails");
    kv_store_close(store);
    tables->ops->close(tables);
    write_first_wal(m, &b);
    arena_deinit(&arena);
}

static void start(struct member *m)
{
    struct sim *s = m->sim;
    const size_t number = (size_t)(m - s->members);
    const uint64_t seed = (uint64_t)draw(s, UINT32_MAX) << 32 | s->now_ms << 2 | number;
    const struct boot_options b = {.segment_bytes = SEGMENT_BYTES,
                                   .raft = {.seed = seed,
                                            .heartbeat_ms = 100,
                                            .election_ms = 500,
                                            .pre_vote = true,
                                            .append_bytes_max = 4096,
                                            .inflight_max = 1},
                                   .limits = {.snapshot_count = 1000000, .flush_entries = 1 + draw(s, 5000)}};
    const struct node_options o = {.request_timeout_ms = 3000,
                                   .send = send_messages,
                                   .ask = ask,
                                   .connected_ms = connected_ms,
                                   .wall_ms = wall_ms};

    ttl_member_open_with(&m->real, number, MEMBERS, b, o);
}

static void cut_power(struct member *m)
{
    if (m->is_writing)
        node_forget(m->real.node, &m->write);
    ttl_member_close(&m->real, false);
    disk_memory_crash(m->real.disk);
    m->is_writing = false;
    m->ask_count = 0;
}

static void written(struct node_request *request, enum status status, struct bytes reply)
{
    struct member *m = LIST_ENTRY(request, struct member, write);

    (void)reply;
    m->is_writing = false;
    m->sim->totals->cover[COVER_WRITE] += status == STATUS_OK;
}

static void write_key(struct member *m)
{
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;

    q.key = pb_binary(BYTES_LIT("k"));
    m->write = (struct node_request){.done = written};
    m->is_writing = ttl_member_propose(&m->real, &m->write, REQUEST_PUT, &q.base) == STATUS_OK;
    m->sim->writes++;
}

static void check_readiness(const struct member *m)
{
    struct sim *s = m->sim;

    if (!m->real.is_ready)
        return;
    CHECK(s, m->real.ready_revision >= revision_of_time(epoch_ms, 0), "a member serves below the time of its restore");
    if (s->first_served == 0)
        s->first_served = m->real.ready_revision;
}

static void run_member(struct member *m)
{
    struct sim *s = m->sim;
    int64_t revision;

    for (size_t count = m->ask_count; count > 0; count--)
        node_answered(m->real.node, m->asks[--m->ask_count], 0, (struct bytes){0});
    if (draw(s, 4) != 1)
        ttl_member_run_stage(&m->real);
    ttl_member_tick(&m->real);
    if (node_is_ready(m->real.node) && !m->is_writing && s->writes < WRITES_MAX && draw(s, 16) == 1)
        write_key(m);
    node_turn(m->real.node, s->now_ms);
    node_check(m->real.node);
    CHECK(s, !m->real.has_failed, "a member has failed");
    check_readiness(m);
    revision = kv_view_revision(node_view(m->real.node));
    CHECK(s, revision <= revision_of_time(wall_ms(&m->real), 0), "the revision has passed the clock");
    CHECK(s, s->first_served == 0 || revision <= s->first_served + (int64_t)s->writes,
          "the revision rises after a member has served");
    s->totals->work++;
}

/* --- a run ------------------------------------------------------------------------------------ */

static void tick(struct sim *s)
{
    const size_t count = s->packet_count;

    s->now_ms += TICK_MS;
    EACH_MEMBER(m, s)
        m->real.now_ms = s->now_ms;
    for (struct raft_message *p = s->packets; p < s->packets + count; p++) {
        const struct member *to = running_member(s, p->to);

        if (to != NULL)
            node_receive(to->real.node, s->now_ms, p);
        else
            raft_message_deinit(p);
    }
    s->packet_count -= count;
    memmove(s->packets, s->packets + count, s->packet_count * sizeof *s->packets);
    EACH_MEMBER(m, s)
        if (m->real.node != NULL)
            run_member(m);
}

static bool leads_in_rise(const struct member *m)
{
    const int64_t revision = kv_view_revision(node_view(m->real.node));
    struct raft_status status;

    node_raft_status(m->real.node, &status);
    return status.role == RAFT_LEADER && revision > m->sim->restored && revision < revision_of_time(epoch_ms, 0);
}

static void inject_fault(struct member *m)
{
    struct sim *s = m->sim;

    if (m->real.node == NULL) {
        if (draw(s, 20) == 0)
            start(m);
    } else if (draw(s, leads_in_rise(m) ? 40 : 400) == 1) {
        s->totals->cover[COVER_CUT_RISE] += leads_in_rise(m);
        s->totals->cover[COVER_CUT_SERVING] += node_is_ready(m->real.node);
        cut_power(m);
    }
}

static void simulate(struct sim *s, uint64_t seconds)
{
    uint64_t deadline_ms;

    /* The first rise of a store takes thousands of entries, and a later one may take a single one. */
    s->restored = draw(s, 4) == 1 ? revision_of_time(epoch_ms, 0) - 1 - draw(s, UINT32_MAX) : REVISION_BUMP_OF_RESTORE;
    EACH_MEMBER(m, s)
        restore(m);
    while (s->now_ms < seconds * 1000) {
        EACH_MEMBER(m, s)
            inject_fault(m);
        tick(s);
    }
    EACH_MEMBER(m, s)
        if (m->real.node == NULL)
            start(m);
    deadline_ms = s->now_ms + HEAL_MS;
    EACH_MEMBER(m, s)
        for (; !node_is_ready(m->real.node); tick(s))
            CHECK(s, s->now_ms < deadline_ms, "a member does not become ready without faults");
    s->totals->seeds++;
    s->totals->virtual_us += s->now_ms * 1000;
}

/* --- the program ------------------------------------------------------------------------------ */

static struct sim *open_run(const struct seeds_attempt *a, struct tape *tape, struct seeds_totals *totals)
{
    struct sim *s = mem_zalloc(sizeof *s);

    s->totals = totals;
    s->now_ms = TICK_MS;
    s->tape = tape;
    EACH_MEMBER(m, s) {
        m->sim = s;
        m->real.now_ms = s->now_ms;
        ttl_member_init(&m->real, a->seed);
    }
    return s;
}

static uint64_t hash(const struct sim *s)
{
    return s->now_ms << 32 ^ (uint64_t)s->first_served;
}

static void print_options(const struct sim *s)
{
    printf("restored to revision %" PRId64 ", at %" PRIu64 " ms\n", s->restored, s->now_ms);
}

static void close_run(struct sim *s, bool ok)
{
    for (size_t i = 0; ok && i < s->packet_count; i++)
        raft_message_deinit(&s->packets[i]);
    for (struct member *m = s->members; ok && m < s->members + MEMBERS; m++) {
        cut_power(m);
        ttl_member_deinit(&m->real);
    }
    mem_free(s);
}

static const struct seeds_mutant mutants[] = {RISE_MUTANTS(SEEDS_MUTANT)};

const struct small_sim small_sim = {.name = "rise_sim",
                                    .work = "turns",
                                    .seconds = 10,
                                    .cover = cover,
                                    .cover_count = ARRAY_LEN(cover),
                                    .mutants = mutants,
                                    .mutant_count = ARRAY_LEN(mutants),
                                    .open = open_run,
                                    .simulate = simulate,
                                    .hash = hash,
                                    .print_options = print_options,
                                    .close = close_run};
