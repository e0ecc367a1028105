/* ttl_sim -- an embedded sole member that keeps TTLs (server/node/node_checkpoint.h), over stops, kills and boots.
 *
 * The member is the real one, on a disk in memory. Clients grant leases, put the keys of per-key leases early or late, and
 * renew, also behind long writes. A boot may have no wall clock, or one that is behind until it is set. The data may also
 * move to a machine that has been up for days. Other keys are put with a TTL in one request (server/node/node_put_ttl.h),
 * while a rival grants the IDs that the member is about to choose. Such a key must get a lease of its own.
 *
 * The model has the earliest and the latest end of each lease, in true time. Every start checks:
 *
 *   1. No lease ends before its earliest end, unless a wrong clock has dated it.
 *   2. No lease ends after its latest end. Only a kill after a renewal, or a boot with a wrong clock, moves that.
 *   3. The member is not ready while it has a lease that expired before the start.
 *
 * The command line is that of seeds.h. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/apply/applier_private.h"
#include "server/node/boot.h"
#include "server/node/node_checkpoint.h"
#include "server/node/node_put_ttl.h"
#include "server/node/stage_private.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/sim/seeds.h"

enum { LEASES = 6, RIVAL_TTL_S = 1000, HOUR_MS = 3600000, DAY_MS = 24 * HOUR_MS };

static const uint64_t epoch_ms = 1800000000000;

enum {
    COVER_STOP,
    COVER_KILL,
    COVER_BOOT,
    COVER_MOVE,
    COVER_KEPT,
    COVER_EXPIRED,
    COVER_SHORT_RENEWAL,
    COVER_PUT_TTL,
    COVER_DECLINED
};
static const char *const cover[] = {"stop",
                                    "kill",
                                    "boot",
                                    "move to another machine",
                                    "lease kept",
                                    "lease expired",
                                    "renewal behind a long write",
                                    "put with a TTL",
                                    "put with a TTL declined"};

struct lease {
    struct sim *sim;
    enum { FREE, GRANTING, AWAITS_KEY, PUTTING, LIVE } state;
    int64_t id, ttl_s; /* ID 0: the member chooses it */
    int64_t key;
    struct node_request request;
    struct lease_call renewal;
    bool is_renewing;
    uint64_t asked_ms; /* of the request or the renewal in flight */
    uint64_t earliest_ms, latest_ms;
    uint64_t settled_earliest_ms; /* holds once the log is durable */
    bool was_renewed;             /* since the last stop */
    bool saw_boot, saw_wrong_clock;
};

struct sim {
    struct tape tape;
    struct seeds_totals *totals;
    jmp_buf failed;
    const char *failure, *reason;
    uint64_t now_ms, boot, boot_ms;
    enum { WALL_RIGHT, WALL_UNKNOWN, WALL_BEHIND } wall;
    struct disk *disk;
    struct kv_place place;
    struct booted booted;
    struct node *node;
    struct list posted, finished;
    bool is_ready, is_busy; /* busy: with a long write */
    struct lease leases[LEASES];
    int64_t lease_count;
    int64_t chosen_id; /* by the member, for the last put with a TTL */
    struct node_request rival;
    bool rival_waits;
};

#define EACH_LEASE(l, s) for (struct lease *l = (s)->leases; l < (s)->leases + LEASES; l++)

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
    return tape_draw(&s->tape, TAPE_LOAD, bound);
}

/* --- the member ------------------------------------------------------------------------------- */

static void post(void *ctx, struct stage_work *w)
{
    list_add_tail(&((struct sim *)ctx)->posted, &w->link);
}

static void on_ready(void *ctx)
{
    ((struct sim *)ctx)->is_ready = true;
}

static void on_end(void *ctx, const struct node_end *end)
{
    CHECK(ctx, end == NULL, "the member has failed");
}

static uint64_t fresh_ms(void *ctx)
{
    return ((struct sim *)ctx)->now_ms;
}

static struct clock_reading read_clocks(void *ctx)
{
    const struct sim *s = ctx;
    const uint64_t unix_ms = epoch_ms + s->now_ms - (s->wall == WALL_BEHIND ? HOUR_MS : 0);

    return (struct clock_reading){s->boot, s->now_ms - s->boot_ms, s->wall == WALL_UNKNOWN ? 0 : unix_ms};
}

static err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t report_size,
                         struct kv_backend **out)
{
    struct sim *s = ctx;
    char dir[64];

    snprintf(dir, sizeof dir, "member/%s", name);
    return memory_backend_open(s->disk, dir, s->now_ms, read_only, report, report_size, out);
}

static void open_member(struct sim *s)
{
    static const char *const urls[] = {"http://localhost:2380"};
    static const struct initial_member self = {"default", urls, 1};
    static const struct initial_cluster initial = {&self, 1, "etcd-cluster", NULL};
    const struct boot_options o = {.disk = s->disk,
                                   .place = &s->place,
                                   .wal_dir = "member/wal",
                                   .snap_dir = "member/snap",
                                   .segment_bytes = 16 * 1024,
                                   .name = "default",
                                   .initial = &initial,
                                   .raft = {.seed = 1, .heartbeat_ms = 100, .election_ms = 1000},
                                   .quota_bytes = INT64_MAX,
                                   .limits = {.snapshot_count = 50, .flush_entries = 1 + draw(s, 60)}};
    struct node_options n = {.name = "default",
                             .client_urls = urls,
                             .client_url_count = 1,
                             .seed = s->now_ms << 16,
                             .now_ms = s->now_ms,
                             .request_bytes_max = 1 << 20,
                             .inflight_bytes_max = 1 << 20,
                             .quota_bytes = INT64_MAX,
                             .request_timeout_ms = HOUR_MS,
                             .compaction_batch = 20,
                             .is_embedded = true,
                             .post = post,
                             .fresh_ms = fresh_ms,
                             .read_clocks = read_clocks,
                             .ready = on_ready,
                             .ended = on_end,
                             .ctx = s};
    char report[512];

    CHECK(s, boot_open(&o, report, sizeof report, &s->booted) == OK, "the data does not open");
    n.member_id = s->booted.member_id;
    n.cluster_id = s->booted.cluster_id;
    n.raft = s->booted.raft;
    n.stage = s->booted.stage;
    CHECK(s, node_new(&n, s->booted.first, &s->node) == OK, "the node does not start");
    s->booted.first = NULL;
    s->booted.raft.entries = (struct raft_entries){0};
}

static void free_works(struct list *works)
{
    LIST_EACH_SAFE(it, next, works) {
        list_remove(it);
        stage_work_free(LIST_ENTRY(it, struct stage_work, link));
    }
}

static void close_member(struct sim *s, bool flushes)
{
    EACH_LEASE(l, s)
    {
        if (l->state == GRANTING || l->state == PUTTING)
            node_forget(s->node, &l->request);
        if (l->is_renewing)
            node_lease_forget(&l->renewal);
        l->state = l->state == LIVE ? LIVE : FREE;
        l->is_renewing = false;
        l->settled_earliest_ms = 0;
    }
    if (s->rival_waits)
        node_forget(s->node, &s->rival);
    s->rival_waits = false;
    free_works(&s->posted);
    node_free(s->node);
    boot_close(&s->booted, flushes);
    s->node = NULL;
    s->is_ready = s->is_busy = false;
}

/* Completes the work that was posted so far. A long write ends with that. */
static void run_stage(struct sim *s)
{
    struct list batch;

    s->is_busy = false;
    s->booted.stage->o.applier->applying = 0;
    list_init(&batch);
    list_move_all(&batch, &s->posted);
    while (!list_empty(&batch) && stage_run(s->booted.stage, &batch, &s->finished))
        continue;
    LIST_EACH_SAFE(it, next, &s->finished) {
        list_remove(it);
        node_done(s->node, s->now_ms, LIST_ENTRY(it, struct stage_work, link));
    }
}

static void settle(struct sim *s)
{
    for (node_turn(s->node, s->now_ms); !list_empty(&s->posted); node_turn(s->node, s->now_ms))
        run_stage(s);
    EACH_LEASE(l, s)
    l->earliest_ms = max_u64(l->earliest_ms, l->settled_earliest_ms);
}

static void pass_time(struct sim *s, uint64_t ms)
{
    s->now_ms += ms;
    if (node_deadline_ms(s->node) <= s->now_ms)
        node_timeout(s->node, s->now_ms);
    node_turn(s->node, s->now_ms);
}

/* --- clients ---------------------------------------------------------------------------------- */

/* A checkpoint has a millisecond less than the full TTL. */
static uint64_t end_after(uint64_t start_ms, int64_t ttl_s)
{
    return start_ms + (uint64_t)ttl_s * 1000 - 1;
}

static struct bytes key_of(const struct lease *l)
{
    return bytes_of(&l->key, sizeof l->key);
}

static void learn_id(struct lease *l)
{
    struct sim *s = l->sim;
    struct arena arena = {0};
    struct kv_pair pair;
    const err_t err = kv_view_get(node_view(s->node), key_of(l), 0, &arena, &pair);
    int64_t ttl, left_ms;

    arena_deinit(&arena);
    CHECK(s, err == OK && lease_id_is_per_key(pair.lease), "a put with a TTL has no per-key lease");
    CHECK(s, lessor_get(node_lessor(s->node), pair.lease, 0, &ttl, &left_ms) && ttl == l->ttl_s,
          "a put with a TTL has the lease of another client");
    l->id = s->chosen_id = pair.lease;
    s->totals->cover[COVER_PUT_TTL]++;
}

static void request_done(struct node_request *request, enum status status, struct bytes reply)
{
    struct lease *l = LIST_ENTRY(request, struct lease, request);
    const bool was_put = l->state == PUTTING;

    (void)reply;
    CHECK(l->sim, status == STATUS_OK || (was_put && status == STATUS_LEASE_NOT_FOUND), status_text(status));
    l->state = status != STATUS_OK ? FREE : was_put || !lease_id_is_per_key(l->id) ? LIVE : AWAITS_KEY;
    if (l->state != LIVE)
        return;
    if (l->id == 0)
        learn_id(l);
    l->earliest_ms = end_after(l->asked_ms, l->ttl_s) - (was_put ? LEASE_DATE_LAG_MS : 0);
    l->settled_earliest_ms = end_after(l->sim->now_ms, l->ttl_s) - LEASE_DATE_LAG_MS;
    l->latest_ms = end_after(l->sim->now_ms, l->ttl_s) + 1;
}

static void propose(struct lease *l, enum request_kind kind, const ProtobufCMessage *message)
{
    struct buf body = {0};

    pb_encode(message, &body);
    l->asked_ms = l->sim->now_ms;
    l->request = (struct node_request){.done = request_done};
    CHECK(l->sim, node_propose(l->sim->node, &l->request, kind, buf_bytes(&body), 0, false) == STATUS_OK, "refused");
    buf_deinit(&body);
}

static void grant(struct sim *s, struct lease *l)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    q.id = ++s->lease_count + (draw(s, 2) == 1 ? (int64_t)PER_KEY_LEASE_PREFIX << PER_KEY_LEASE_SHIFT : 0);
    q.ttl = 2 + draw(s, 20);
    *l = (struct lease){.sim = s,
                        .state = GRANTING,
                        .id = q.id,
                        .ttl_s = q.ttl,
                        .key = s->lease_count,
                        .saw_wrong_clock = s->wall != WALL_RIGHT};
    propose(l, REQUEST_LEASE_GRANT, &q.base);
}

static void put_key(struct lease *l)
{
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;

    q.key = pb_binary(key_of(l));
    q.lease = l->id;
    l->state = PUTTING;
    propose(l, REQUEST_PUT, &q.base);
}

static void put_with_ttl(struct sim *s, struct lease *l)
{
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct buf body = {0};
    enum status status;

    *l = (struct lease){.sim = s,
                        .ttl_s = 2 + draw(s, 20),
                        .key = ++s->lease_count,
                        .request.done = request_done,
                        .asked_ms = s->now_ms,
                        .saw_wrong_clock = s->wall != WALL_RIGHT};
    q.key = pb_binary(key_of(l));
    pb_encode(&q.base, &body);
    status = node_propose_put_ttl(s->node, &l->request, buf_bytes(&body), l->ttl_s, 0);
    buf_deinit(&body);
    CHECK(s, status == STATUS_OK || status == STATUS_LEASE_NOT_FOUND, status_text(status));
    l->state = status == STATUS_OK ? PUTTING : FREE;
    s->totals->cover[COVER_DECLINED] += status != STATUS_OK;
}

static void rival_done(struct node_request *request, enum status status, struct bytes reply)
{
    struct sim *s = LIST_ENTRY(request, struct sim, rival);

    (void)reply;
    CHECK(s, status == STATUS_OK || status == STATUS_LEASE_EXISTS, status_text(status));
    s->rival_waits = false;
}

static void grant_as_rival(struct sim *s)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    struct buf body = {0};

    if (s->rival_waits || s->chosen_id == 0)
        return;
    q.id = s->chosen_id + 1 + draw(s, 2);
    q.ttl = RIVAL_TTL_S;
    pb_encode(&q.base, &body);
    s->rival = (struct node_request){.done = rival_done};
    s->rival_waits = true;
    CHECK(s, node_propose(s->node, &s->rival, REQUEST_LEASE_GRANT, buf_bytes(&body), 0, false) == STATUS_OK, "refused");
    buf_deinit(&body);
}

static void renewed(struct lease_call *c, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct lease *l = LIST_ENTRY(c, struct lease, renewal);

    CHECK(l->sim, status == STATUS_OK, status_text(status));
    l->is_renewing = false;
    if (reply->ttl > 0)
        l->earliest_ms = max_u64(l->earliest_ms, end_after(l->asked_ms, reply->ttl));
    l->sim->totals->cover[COVER_SHORT_RENEWAL] += reply->ttl > 0 && reply->ttl < l->ttl_s;
}

static void renew(struct lease *l)
{
    l->is_renewing = l->was_renewed = true;
    l->asked_ms = l->sim->now_ms;
    l->renewal = (struct lease_call){.kind = ASK_LEASE_RENEW, .id = l->id, .done = renewed};
    node_lease_call(l->sim->node, &l->renewal);
}

/* 0: it is gone. */
static uint64_t end_of(const struct lease *l)
{
    int64_t ttl, left_ms;

    return lessor_get(node_lessor(l->sim->node), l->id, 0, &ttl, &left_ms) ? (uint64_t)left_ms : 0;
}

/* Only every other lease is ever renewed. */
static void use_lease(struct sim *s)
{
    const uint32_t index = draw(s, LEASES);
    struct lease *l = &s->leases[index];

    s->totals->work++;
    if (draw(s, 8) == 1)
        grant_as_rival(s);
    if (l->state == FREE && draw(s, 2) == 1)
        put_with_ttl(s, l);
    else if (l->state == FREE)
        grant(s, l);
    else if (l->state == AWAITS_KEY)
        put_key(l);
    else if (l->state == LIVE && !l->is_renewing && index % 2 == 1)
        renew(l);
}

static void check_expiries(struct sim *s)
{
    EACH_LEASE(l, s)
    {
        if (l->state != LIVE || l->is_renewing || end_of(l) != 0)
            continue;
        CHECK(s, s->now_ms >= l->earliest_ms, "a lease has expired early");
        s->totals->cover[COVER_EXPIRED]++;
        l->state = FREE;
    }
}

/* --- runs ------------------------------------------------------------------------------------- */

static void set_wall_clock(struct sim *s)
{
    s->wall = WALL_RIGHT;
    node_timeout(s->node, s->now_ms);
    settle(s);
}

static void step(struct sim *s)
{
    const uint32_t roll = draw(s, 100);

    if (roll < 40) {
        use_lease(s);
    } else if (roll < 65) {
        pass_time(s, draw(s, draw(s, 2) == 1 ? 1500 : 50));
    } else if (roll < 97 && s->is_busy && draw(s, 8) != 0) {
        pass_time(s, draw(s, 600));
    } else if (roll < 85) {
        run_stage(s);
    } else if (roll < 97) {
        settle(s);
    } else if (roll < 99) {
        s->is_busy = true;
        s->booted.stage->o.applier->applying = 1;
    } else {
        set_wall_clock(s);
    }
    node_check(s->node);
    check_expiries(s);
}

static void check_start(struct sim *s, struct lease *l, uint64_t started_ms)
{
    const uint64_t end_ms = end_of(l), ttl_ms = (uint64_t)l->ttl_s * 1000;

    if (l->was_renewed)
        l->latest_ms = s->now_ms + ttl_ms;
    if (l->saw_boot && l->saw_wrong_clock)
        l->latest_ms = max_u64(l->latest_ms, s->boot_ms + ttl_ms);
    CHECK(s, end_ms >= l->earliest_ms, "a start has shortened a lease");
    CHECK(s, end_ms <= l->latest_ms, "a start has extended a lease");
    CHECK(s, end_ms > started_ms, "the member serves an expired lease");
    s->totals->cover[COVER_KEPT]++;
}

static void start(struct sim *s)
{
    const uint64_t started_ms = ++s->now_ms;

    open_member(s);
    for (int turn = 0; !s->is_ready; turn++) {
        CHECK(s, turn < 100, "the member does not become ready");
        pass_time(s, 1);
        run_stage(s);
    }
    check_expiries(s);
    EACH_LEASE(l, s)
    if (l->state == LIVE)
        check_start(s, l, started_ms);
}

static void stop(struct sim *s)
{
    settle(s);
    node_checkpoint_ttls(s->node);
    settle(s);
    EACH_LEASE(l, s)
    {
        if (l->state == LIVE && l->was_renewed)
            l->latest_ms = end_of(l);
        l->was_renewed = false;
    }
    close_member(s, true);
}

static void boot_machine(struct sim *s, bool is_another)
{
    const bool was_behind = s->wall == WALL_BEHIND;

    s->totals->cover[is_another ? COVER_MOVE : COVER_BOOT]++;
    disk_memory_crash(s->disk);
    s->boot++;
    s->boot_ms = is_another ? s->now_ms - DAY_MS : s->now_ms;
    s->wall = is_another || draw(s, 2) == 0 ? WALL_RIGHT : draw(s, 2) == 0 ? WALL_UNKNOWN : WALL_BEHIND;
    EACH_LEASE(l, s)
    {
        if (was_behind || (is_another && l->saw_wrong_clock))
            l->earliest_ms = 0;
        l->saw_boot = true;
        l->saw_wrong_clock |= s->wall != WALL_RIGHT;
    }
}

static void live_one_run(struct sim *s)
{
    const bool stops = draw(s, 3) == 0;

    start(s);
    for (uint32_t steps = draw(s, draw(s, 2) == 1 ? 120 : 10); steps > 0; steps--)
        step(s);
    s->totals->cover[stops ? COVER_STOP : COVER_KILL]++;
    if (stops)
        stop(s);
    else
        close_member(s, false);
    s->now_ms += 1 + draw(s, draw(s, 2) == 1 ? 8000 : 20);
    if (draw(s, 3) == 1)
        boot_machine(s, draw(s, 4) == 1);
    s->now_ms += 1 + draw(s, draw(s, 2) == 1 ? 4000 : 20);
}

static void make_directories(struct sim *s)
{
    static const char *const paths[] = {"member", "member/wal", "member/snap"};

    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        CHECK(s, s->disk->ops->mkdir(s->disk, paths[i]) == OK, paths[i]);
    CHECK(s, format_file_write(s->disk, (struct format_file){KV_FORMAT_INLINE, FORMAT_FILE_AUTO_UPGRADE}) == OK, "");
    CHECK(s, s->disk->ops->sync_dir(s->disk, "member") == OK && s->disk->ops->sync_dir(s->disk, ".") == OK, "");
}

/* --- the program ------------------------------------------------------------------------------ */

static void *open_run(const struct seeds_attempt *a, struct seeds_totals *totals)
{
    struct sim *s = mem_zalloc(sizeof *s);

    s->totals = totals;
    s->now_ms = s->boot_ms = 2 * (uint64_t)DAY_MS;
    s->boot = 1;
    s->disk = disk_memory_new(a->seed);
    s->place = (struct kv_place){.disk = s->disk, .dir = "member", .open = open_tables, .ctx = s};
    list_init(&s->posted);
    list_init(&s->finished);
    tape_init(&s->tape, a->seed, a->replay, a->recording);
    return s;
}

static void simulate(struct sim *s, uint64_t seconds)
{
    const uint64_t began_ms = s->now_ms;

    make_directories(s);
    while (s->now_ms < began_ms + seconds * 1000)
        live_one_run(s);
    s->totals->seeds++;
    s->totals->virtual_us += (s->now_ms - began_ms) * 1000;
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

    *out = (struct seeds_end){s->failure, s->reason, s->now_ms << 16 ^ (uint64_t)s->lease_count, &s->tape, NULL, 0, 1};
}

static void print_options(const void *run)
{
    const struct sim *s = run;

    printf("boot %" PRIu64 ", wall clock %d, at %" PRIu64 " ms\n", s->boot, (int)s->wall, s->now_ms);
}

static void close_run(void *run, bool ok)
{
    struct sim *s = run;

    if (ok)
        disk_destroy(s->disk);
    tape_deinit(&s->tape);
    mem_free(s);
}

enum mutant mutant_on;

#define ROW(name, text)    {#name, text, false, false, SEEDS_NO_IMAGES, 0},
#define NUMBER(name, text) MUTANT_##name,
static const struct seeds_mutant mutants[] = {{"NONE", "TTLs as they are", false, false, SEEDS_NO_IMAGES, 0},
                                              TTL_MUTANTS(ROW)};

static void switch_on(size_t mutant)
{
    static const enum mutant numbers[] = {MUTANT_NONE, TTL_MUTANTS(NUMBER)};

    mutant_on = numbers[mutant];
}

int main(int argc, char **argv)
{
    return seeds_main(&(struct seeds_simulator){.name = "ttl_sim",
                                                .work = "requests",
                                                .seconds = 120,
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
