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
#include <setjmp.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "base/revision_raise.h"
#include "base/version.h"
#include "server/builder/first_state.h"
#include "server/node/boot.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/sim/seeds.h"

enum { MEMBERS = 3, PACKETS_MAX = 1024, ASKS_MAX = 64, TICK_MS = 20, HEAL_MS = 60000, WRITES_MAX = 20 };
enum { COVER_CUT_RISE, COVER_CUT_SERVING, COVER_WRITE };
static const char *const cover[] = {"leaders that lost power in their rise", "ready members that lost power", "writes"};

static const uint64_t epoch_ms = ((uint64_t)ORLOP_RELEASE_UNIX_S + 3600) * 1000;
static const char *const urls[MEMBERS] = {"http://a:2380", "http://b:2380", "http://c:2380"};
static const struct initial_member listed[MEMBERS] = {{"a", urls, 1}, {"b", urls + 1, 1}, {"c", urls + 2, 1}};
static const struct initial_cluster initial = {listed, MEMBERS, "restored", NULL};

struct member {
    struct sim *sim;
    const struct initial_member *self;
    struct disk *disk;
    struct kv_place place;
    struct booted booted;
    struct node *node; /* NULL: it is down */
    struct list posted;
    uint64_t asks[ASKS_MAX]; /* all of them fail */
    size_t ask_count;
    struct node_request write;
    bool is_writing;
};

struct sim {
    struct tape tape;
    struct seeds_totals *totals;
    jmp_buf failed;
    const char *failure, *reason;
    uint64_t now_ms, writes;
    int64_t restored;     /* the revision that all members begin with */
    int64_t first_served; /* 0: no member has been ready */
    struct member members[MEMBERS];
    struct raft_message packets[PACKETS_MAX];
    size_t packet_count;
};

#define EACH_MEMBER(m, s) for (struct member *m = (s)->members; m < (s)->members + MEMBERS; m++)

__attribute__((noreturn)) static void fail(void *run, const char *check, const char *why)
{
    struct sim *s = run;

    s->failure = check;
    s->reason = why;
    longjmp(s->failed, 1);
}

#define CHECK(s, condition, why) ((condition) ? (void)0 : fail(s, #condition, why))

static uint32_t draw(struct sim *s, uint32_t bound)
{
    return tape_draw(&s->tape, TAPE_FAULT, bound);
}

/* --- the node's host -------------------------------------------------------------------------- */

static void post(void *ctx, struct stage_work *w)
{
    list_add_tail(&((struct member *)ctx)->posted, &w->link);
}

static void send_messages(void *ctx, struct raft_messages *messages)
{
    struct sim *s = ((struct member *)ctx)->sim;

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
    struct member *m = ctx;

    (void)to, (void)kind, (void)body, (void)timeout_ms;
    CHECK(m->sim, m->ask_count < ASKS_MAX, "too many questions");
    m->asks[m->ask_count++] = ask_id;
}

static struct member *running_member(struct sim *s, uint64_t id)
{
    EACH_MEMBER(m, s)
        if (m->node != NULL && m->booted.member_id == id)
            return m;
    return NULL;
}

static uint64_t connected_ms(void *ctx, uint64_t peer)
{
    return running_member(((struct member *)ctx)->sim, peer) != NULL;
}

static uint64_t fresh_ms(void *ctx)
{
    return ((struct member *)ctx)->sim->now_ms;
}

static uint64_t wall_ms(void *ctx)
{
    return epoch_ms + fresh_ms(ctx);
}

static void on_ready(void *ctx)
{
    struct member *m = ctx;
    const int64_t revision = kv_view_revision(node_view(m->node));

    CHECK(m->sim, revision >= revision_of_time(epoch_ms, 0), "a member serves below the time of its restore");
    if (m->sim->first_served == 0)
        m->sim->first_served = revision;
}

static void on_end(void *ctx, const struct node_end *end)
{
    CHECK(((struct member *)ctx)->sim, end == NULL, "a member has failed");
}

static err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t report_size,
                         struct kv_backend **out)
{
    const struct member *m = ctx;
    char dir[64];

    snprintf(dir, sizeof dir, "member/%s", name);
    return memory_backend_open(m->disk, dir, m->sim->now_ms, read_only, report, report_size, out);
}

/* --- a member --------------------------------------------------------------------------------- */

static void write_first_wal(struct member *m, const struct bootstrap *b)
{
    struct raft_log_snapshot at = bootstrap_restored(b);
    struct raft_log_write first = {
        .snapshot = &at, .restore = true, .state = {at.term, 0, at.index}, .number = 1, .sync = true};
    const struct raft_log_options o = {.disk = m->disk,
                                       .dir = "member/wal",
                                       .segment_bytes = 64 << 10,
                                       .member_id = b->member_id,
                                       .cluster_id = b->cluster_id,
                                       .first = &first};
    struct raft_log *log;

    CHECK(m->sim, raft_log_create(&o, &log) == OK, "the WAL cannot be created");
    raft_log_close(log);
}

static void restore(struct member *m)
{
    struct arena arena = {0};
    struct bootstrap b;
    struct first_state state = {.cluster = &b, .source_cluster = 1, .bump = m->sim->restored - 1, .leader_rises = true};
    struct kv_backend *tables = NULL;
    struct kv_store *store = NULL;
    char report[512];
    err_t err = bootstrap_new(&arena, &initial, m->self->name, report, sizeof report, &b);

    err = err ?: m->disk->ops->mkdir(m->disk, "member");
    err = err ?: m->disk->ops->sync_dir(m->disk, ".");
    err = err ?: open_tables(m, "kv", false, report, sizeof report, &tables);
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
    const uint64_t seed = (uint64_t)draw(s, UINT32_MAX) << 32 | s->now_ms << 2 | (uint64_t)(m - s->members);
    const struct boot_options o = {.disk = m->disk,
                                   .place = &m->place,
                                   .wal_dir = "member/wal",
                                   .snap_dir = "member/snap",
                                   .segment_bytes = 64 << 10,
                                   .name = m->self->name,
                                   .raft = {.seed = seed,
                                            .heartbeat_ms = 100,
                                            .election_ms = 500,
                                            .pre_vote = true,
                                            .append_bytes_max = 4096,
                                            .inflight_max = 1},
                                   .quota_bytes = INT64_MAX,
                                   .limits = {.snapshot_count = 1000000, .flush_entries = 1 + draw(s, 5000)}};
    struct node_options n = {.name = m->self->name,
                             .client_urls = m->self->urls,
                             .client_url_count = 1,
                             .seed = seed,
                             .now_ms = s->now_ms,
                             .request_bytes_max = 1 << 20,
                             .inflight_bytes_max = 1 << 20,
                             .quota_bytes = INT64_MAX,
                             .request_timeout_ms = 3000,
                             .compaction_batch = 100,
                             .post = post,
                             .send = send_messages,
                             .ask = ask,
                             .connected_ms = connected_ms,
                             .fresh_ms = fresh_ms,
                             .wall_ms = wall_ms,
                             .ready = on_ready,
                             .ended = on_end,
                             .ctx = m};
    char report[512];

    CHECK(s, boot_open(&o, report, sizeof report, &m->booted) == OK, "the data does not open");
    n.member_id = m->booted.member_id;
    n.cluster_id = m->booted.cluster_id;
    n.raft = m->booted.raft;
    n.stage = m->booted.stage;
    CHECK(s, node_new(&n, m->booted.first, &m->node) == OK, "the node does not start");
    m->booted.first = NULL;
    m->booted.raft.entries = (struct raft_entries){0};
}

static void cut_power(struct member *m)
{
    if (m->is_writing)
        node_forget(m->node, &m->write);
    LIST_EACH_SAFE(it, next, &m->posted) {
        list_remove(it);
        stage_work_free(LIST_ENTRY(it, struct stage_work, link));
    }
    node_free(m->node);
    boot_close(&m->booted, false);
    disk_memory_crash(m->disk);
    m->node = NULL;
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
    struct buf body = {0};

    q.key = pb_binary(BYTES_LIT("k"));
    pb_encode(&q.base, &body);
    m->write = (struct node_request){.done = written};
    m->is_writing = node_propose(m->node, &m->write, REQUEST_PUT, buf_bytes(&body), 0, false) == STATUS_OK;
    m->sim->writes++;
    buf_deinit(&body);
}

static void run_stage(struct member *m)
{
    struct list batch, finished;

    list_init(&batch);
    list_init(&finished);
    list_move_all(&batch, &m->posted);
    while (!list_empty(&batch) && stage_run(m->booted.stage, &batch, &finished))
        continue;
    LIST_EACH_SAFE(it, next, &finished) {
        list_remove(it);
        node_done(m->node, m->sim->now_ms, LIST_ENTRY(it, struct stage_work, link));
    }
}

static void run_member(struct member *m)
{
    struct sim *s = m->sim;
    int64_t revision;

    for (size_t count = m->ask_count; count > 0; count--)
        node_answered(m->node, m->asks[--m->ask_count], 0, (struct bytes){0});
    if (draw(s, 4) != 1)
        run_stage(m);
    if (node_deadline_ms(m->node) <= s->now_ms)
        node_timeout(m->node, s->now_ms);
    if (node_is_ready(m->node) && !m->is_writing && s->writes < WRITES_MAX && draw(s, 16) == 1)
        write_key(m);
    node_turn(m->node, s->now_ms);
    node_check(m->node);
    revision = kv_view_revision(node_view(m->node));
    CHECK(s, revision <= revision_of_time(wall_ms(m), 0), "the revision has passed the clock");
    CHECK(s, s->first_served == 0 || revision <= s->first_served + (int64_t)s->writes,
          "the revision rises after a member has served");
    s->totals->work++;
}

/* --- a run ------------------------------------------------------------------------------------ */

static void tick(struct sim *s)
{
    const size_t count = s->packet_count;

    s->now_ms += TICK_MS;
    for (struct raft_message *p = s->packets; p < s->packets + count; p++) {
        const struct member *to = running_member(s, p->to);

        if (to != NULL)
            node_receive(to->node, s->now_ms, p);
        else
            raft_message_deinit(p);
    }
    s->packet_count -= count;
    memmove(s->packets, s->packets + count, s->packet_count * sizeof *s->packets);
    EACH_MEMBER(m, s)
        if (m->node != NULL)
            run_member(m);
}

static bool leads_in_rise(const struct member *m)
{
    const int64_t revision = kv_view_revision(node_view(m->node));
    struct raft_status status;

    node_raft_status(m->node, &status);
    return status.role == RAFT_LEADER && revision > m->sim->restored && revision < revision_of_time(epoch_ms, 0);
}

static void inject_fault(struct member *m)
{
    struct sim *s = m->sim;

    if (m->node == NULL) {
        if (draw(s, 20) == 0)
            start(m);
    } else if (draw(s, leads_in_rise(m) ? 40 : 400) == 1) {
        s->totals->cover[COVER_CUT_RISE] += leads_in_rise(m);
        s->totals->cover[COVER_CUT_SERVING] += node_is_ready(m->node);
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
        if (m->node == NULL)
            start(m);
    deadline_ms = s->now_ms + HEAL_MS;
    EACH_MEMBER(m, s)
        for (; !node_is_ready(m->node); tick(s))
            CHECK(s, s->now_ms < deadline_ms, "a member does not become ready without faults");
    s->totals->seeds++;
    s->totals->virtual_us += s->now_ms * 1000;
}

/* --- the program ------------------------------------------------------------------------------ */

static void *open_run(const struct seeds_attempt *a, struct seeds_totals *totals)
{
    struct sim *s = mem_zalloc(sizeof *s);

    s->totals = totals;
    s->now_ms = TICK_MS;
    tape_init(&s->tape, a->seed, a->replay, a->recording);
    EACH_MEMBER(m, s) {
        *m = (struct member){.sim = s, .self = &listed[m - s->members], .disk = disk_memory_new(a->seed)};
        m->place = (struct kv_place){.disk = m->disk, .dir = "member", .open = open_tables, .ctx = m};
        list_init(&m->posted);
    }
    return s;
}

static bool run(void *run, uint64_t seconds)
{
    if (setjmp(((struct sim *)run)->failed) != 0)
        return false;
    simulate(run, seconds);
    return true;
}

static void end(void *run, struct seeds_end *out)
{
    const struct sim *s = run;

    *out = (struct seeds_end){s->failure, s->reason, s->now_ms << 32 ^ (uint64_t)s->first_served, &s->tape, NULL, 0, 1};
}

static void print_options(const void *run)
{
    const struct sim *s = run;

    printf("restored to revision %" PRId64 ", at %" PRIu64 " ms\n", s->restored, s->now_ms);
}

static void close_run(void *run, bool ok)
{
    struct sim *s = run;

    for (size_t i = 0; ok && i < s->packet_count; i++)
        raft_message_deinit(&s->packets[i]);
    for (struct member *m = s->members; ok && m < s->members + MEMBERS; m++) {
        cut_power(m);
        disk_destroy(m->disk);
    }
    tape_deinit(&s->tape);
    mem_free(s);
}

enum mutant mutant_on;

#define ROW(name, text)    {#name, text, false, false, SEEDS_NO_IMAGES, 0},
#define NUMBER(name, text) MUTANT_##name,
static const struct seeds_mutant mutants[] = {{"NONE", "the rise as it is", false, false, SEEDS_NO_IMAGES, 0},
                                              RISE_MUTANTS(ROW)};

static void switch_on(size_t mutant)
{
    static const enum mutant numbers[] = {MUTANT_NONE, RISE_MUTANTS(NUMBER)};

    mutant_on = numbers[mutant];
}

int main(int argc, char **argv)
{
    return seeds_main(&(struct seeds_simulator){.name = "rise_sim",
                                                .work = "turns",
                                                .seconds = 10,
                                                .hang_seconds = 60,
                                                .cover = cover,
                                                .cover_count = ARRAY_LEN(cover),
                                                .mutants = mutants,
                                                .mutant_count = ARRAY_LEN(mutants),
                                                .switch_on = switch_on,
                                                .open = open_run,
                                                .run = run,
                                                .fail = fail,
                                                .end = end,
                                                .print_options = print_options,
                                                .close = close_run},
                      argc, argv);
}
