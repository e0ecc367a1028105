/* Transports on loopback, several in one thread on one runtime; the tests turn the loop by hand. */
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/prng.h"
#include "raft/raft_codec.h"
#include "server/net/tls/tls_peer.h"
#include "server/peers/peers_private.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/c/test_certs.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"

TestSuite(peers, .fini = leak_check, .timeout = 120);

enum { CLUSTER = 0xc1, MEMBERS_MAX = 3, ASK_MS = 30000 };

struct server {
    struct world *w;
    struct peers *p;
    uint64_t id;
    char url[96];
    struct raft_messages got;
    size_t unreachable, down, removed;
    bool recovered;
    uint64_t refuse_incarnation;
    struct peer_request *held, *all_held[8];
    size_t held_count;
    char handled[256];
};

struct world {
    struct runtime *r;
    struct logger logger;
    struct buf log;
    struct server members[MEMBERS_MAX + 1]; /* by id */
    const char *scheme;
    char dir[64];
    uint32_t timeout_ms;
    uint64_t ask_ms; /* for an answer; 0: ASK_MS */
    /* of random traffic: the next index expected, per sender and kind */
    size_t order[MEMBERS_MAX + 1][2];
    bool check_order;
};

/* --- the world --------------------------------------------------------------------------------------------------------- */

static bool stage_run(void *ctx, struct list *items, struct list *done)
{
    (void)ctx, (void)items, (void)done;
    return false;
}

static void stage_done(void *ctx, struct list *done)
{
    (void)ctx, (void)done;
}

static void write_log(struct logger *l, enum log_level level, const char *caller, const char *msg,
                      const struct log_field *fields, size_t count)
{
    struct world *w = LIST_ENTRY(l, struct world, logger);

    (void)level, (void)caller;
    buf_append_str(&w->log, msg);
    for (size_t i = 0; i < count; i++) {
        if (fields[i].kind == LOG_STR)
            buf_printf(&w->log, " %s=%s", fields[i].key, fields[i].str);
    }
    buf_append_str(&w->log, "\n");
}

static bool log_has(struct world *w, const char *text)
{
    *buf_reserve(&w->log, 1) = '\0';
    return strstr((const char *)w->log.data, text) != NULL;
}

static bool receive(void *ctx, struct raft_message *m)
{
    struct server *me = ctx;

    if (me->w->check_order) {
        size_t *next = &me->w->order[m->from][m->type == RAFT_MSG_APP];
        cr_assert_eq(m->commit, *next, "from %d", (int)m->from);
        (*next)++;
    }
    if ((me->got.count & (me->got.count - 1)) == 0) /* doubles: a sanitizer copies at each call */
        me->got.items = mem_realloc_array(me->got.items, 2 * me->got.count + 1, sizeof *me->got.items);
    me->got.items[me->got.count++] = *m;
    m->entries = (struct raft_entries){0};
    return true;
}

static void peer_unreachable(void *ctx, uint64_t id)
{
    struct server *me = ctx;

    (void)id;
    me->unreachable++;
}

static void down(void *ctx, uint64_t id)
{
    (void)id;
    ((struct server *)ctx)->down++;
}

static void removed(void *ctx, bool recovered)
{
    ((struct server *)ctx)->recovered = recovered;
    ((struct server *)ctx)->removed++;
}

static bool identity(void *ctx, uint64_t id, uint64_t incarnation, uint64_t expected)
{
    struct server *me = ctx;

    (void)id, (void)expected;
    return incarnation == 0 || incarnation != me->refuse_incarnation;
}

/* /hold and /wait wait; /big answers a mebibyte. */
static void handle(void *ctx, struct peer_request *r)
{
    struct server *me = ctx;

    snprintf(me->handled, sizeof me->handled, "%.*s %.*s?%.*s from=%d auth=%.*s body=%.*s", (int)r->method.len,
             r->method.data, (int)r->path.len, r->path.data, (int)r->query.len, r->query.data, (int)r->from,
             (int)r->authorization.len, r->authorization.data, r->body.len > 60 ? 60 : (int)r->body.len, r->body.data);
    if (bytes_eq(r->path, BYTES_LIT("/hold"))) {
        me->held = r;
    } else if (bytes_eq(r->path, BYTES_LIT("/wait"))) {
        cr_assert_lt(me->held_count, ARRAY_LEN(me->all_held));
        me->all_held[me->held_count++] = r;
    } else if (bytes_eq(r->path, BYTES_LIT("/big"))) {
        uint8_t *big = mem_zalloc(1 << 20);
        peer_request_reply(r, 200, "application/octet-stream", "", bytes_of(big, 1 << 20));
        mem_free(big);
    } else {
        peer_request_reply(r, 200, "application/json", "", bytes_str(me->handled));
    }
}

static struct world *world_new(const char *scheme)
{
    struct world *w = mem_zalloc(sizeof *w);
    struct runtime_options o = {.logger = &w->logger, .worker = {.run = stage_run, .done = stage_done}};

    w->scheme = scheme;
    w->timeout_ms = UNTIL_MS; /* all members stand still together, and would take that for the others' silence */
    w->logger = (struct logger){.level = LOG_DEBUG, .write = write_log};
    snprintf(w->dir, sizeof w->dir, "/tmp/orlop-peers-XXXXXX");
    temp_dir_make(w->dir);
    cr_assert_eq(runtime_new(&o, &w->r), OK);
    return w;
}

static const char *path_in(struct world *w, const char *name)
{
    static char paths[8][128];
    static int at;

    at = (at + 1) % 8;
    snprintf(paths[at], sizeof paths[at], "%s/%s", w->dir, name);
    return paths[at];
}

static void open_member(struct world *w, uint64_t id, const struct tls_options *tls)
{
    struct server *m = &w->members[id];
    const char *urls[] = {m->url};
    struct peers_options o = {
        .runtime = w->r,
        .logger = &w->logger,
        .listen_urls = urls,
        .listen_count = 1,
        .advertised_urls = urls,
        .advertised_count = 1,
        .tls = tls,
        .version = "3.7.1",
        .cluster_version = "3.0.0",
        .election_ms = 1000,
        .on = {.receive = receive,
               .peer_unreachable = peer_unreachable,
               .down = down,
               .removed = removed,
               .identity = identity,
               .handle = handle},
        .ctx = m,
    };
    char report[256] = "";
    bool again = m->url[0] != '\0';
    err_t err = ERR_IO;

    m->w = w;
    m->id = id;
    o.read_timeout_ms = o.write_timeout_ms = w->timeout_ms;
    for (int i = 0; i < 100 && err != OK; i++) {
        if (!again)
            snprintf(m->url, sizeof m->url, "%s://127.0.0.1:%d", w->scheme,
                     24000 + (int)((getpid() * 7 + i * 3 + (int)id) % 400));
        err = peers_open(&o, report, sizeof report, &m->p);
    }
    cr_assert_eq(err, OK, "%s", report);
}

static void start_member(struct world *w, uint64_t id)
{
    peers_start(w->members[id].p, id, CLUSTER, id + 100, "snapshot-pull");
}

static void introduce(struct world *w, uint64_t to, uint64_t id)
{
    const char *urls[] = {w->members[id].url};

    cr_assert_eq(peers_set(w->members[to].p, id, urls, 1), OK);
}

static struct world *cluster_of(uint64_t count, const struct tls_options *tls)
{
    struct world *w = world_new(tls == NULL ? "http" : "https");

    for (uint64_t id = 1; id <= count; id++)
        open_member(w, id, tls);
    for (uint64_t id = 1; id <= count; id++) {
        start_member(w, id);
        for (uint64_t other = 1; other <= count; other++)
            introduce(w, id, other); /* itself too: ignored */
    }
    return w;
}

static void turn(struct world *w)
{
    struct runtime_timer *t = runtime_timer_new(w->r, (void (*)(void *))(void (*)(void))mem_free, NULL);

    runtime_timer_set(t, runtime_now_ms(w->r) + 5); /* so that the loop never sleeps for long */
    uv_run(&w->r->loop, UV_RUN_ONCE);
    runtime_timer_free(t);
}

#define TURN_UNTIL(w, condition)                                                                                       \
    do {                                                                                                               \
        const bool held_ = EVENTUALLY_BY(turn(w), condition);                                                          \
        *buf_reserve(&(w)->log, 1) = '\0';                                                                             \
        cr_assert(held_, "%s: %s", #condition, (const char *)(w)->log.data);                                           \
    } while (0)

static void turn_for(struct world *w, uint64_t ms)
{
    uint64_t end = monotonic_ms() + ms;

    while (monotonic_ms() < end)
        turn(w);
}

static void close_member(struct world *w, uint64_t id)
{
    struct server *m = &w->members[id];

    if (m->held != NULL)
        peer_request_reply(m->held, 503, NULL, "", (struct bytes){0});
    m->held = NULL;
    peers_close(m->p);
    m->p = NULL;
    while (m->held_count > 0) /* after the transport is gone */
        peer_request_reply(m->all_held[--m->held_count], 200, NULL, "", (struct bytes){0});
    raft_messages_deinit(&m->got);
    turn_for(w, 20); /* its listener closes in the next turn */
}

static void world_end(struct world *w)
{
    for (size_t id = 1; id <= MEMBERS_MAX; id++) {
        if (w->members[id].p != NULL)
            close_member(w, id);
    }
    runtime_free(w->r);
    temp_dir_remove(w->dir);
    buf_deinit(&w->log);
    mem_free(w);
}

static struct peer_stats stats(struct world *w, uint64_t id, uint64_t of)
{
    struct peer_stats s = {0};

    (void)peers_stats_of(w->members[id].p, of, &s);
    return s;
}

static bool connected(struct world *w, uint64_t id, uint64_t of)
{
    struct peer_stats s = stats(w, id, of);

    return s.active && s.writable_append && s.writable_message;
}

/* --- messages ------------------------------------------------------------------------------------------------------------ */

static struct raft_message heartbeat(uint64_t from, uint64_t to, uint64_t commit)
{
    return (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = from, .to = to, .term = 3, .commit = commit};
}

static struct raft_message append(uint64_t from, uint64_t to, uint64_t index, size_t count, size_t bytes)
{
    struct raft_message m = {
        .type = RAFT_MSG_APP, .from = from, .to = to, .term = 3, .log_term = 3, .index = index, .commit = index};

    m.entries.items = mem_zalloc((count + 1) * sizeof *m.entries.items);
    for (size_t i = 0; i < count; i++) {
        struct raft_entry *e = &m.entries.items[m.entries.count++];
        *e = (struct raft_entry){.term = 3, .index = index + i + 1};
        if (bytes == 0)
            continue;
        e->block = raft_block_new(bytes);
        memset(e->block->data, (int)(index + i), bytes);
        e->data = bytes_of(e->block->data, bytes);
    }
    return m;
}

static void send_one(struct world *w, struct raft_message m)
{
    struct raft_messages ms = {.items = mem_alloc(sizeof m), .count = 1};

    ms.items[0] = m;
    peers_send(w->members[m.from].p, &ms);
    cr_assert_eq(ms.count, 0u);
}

Test(peers, streams_are_opened_both_ways_and_carry_messages)
{
    struct world *w = cluster_of(2, NULL);
    struct server *b = &w->members[2];
    uint64_t index = 0;

    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
    cr_expect_eq(stats(w, 1, 2).incarnation, 102u);
    cr_expect_str_eq(stats(w, 1, 2).capabilities, "snapshot-pull");
    for (size_t i = 0; i < 50; i++) {
        size_t count = i % 4;
        send_one(w, append(1, 2, index, count, i == 30 ? 3 << 20 : i * 300));
        index += count;
        send_one(w, heartbeat(1, 2, i));
    }
    TURN_UNTIL(w, b->got.count == 100);
    index = 0;
    for (size_t i = 0, n = 0; i < 100; i++) {
        const struct raft_message *m = &b->got.items[i];
        if (m->type != RAFT_MSG_APP)
            continue;
        cr_assert(m->index == index && m->term == 3 && m->log_term == 3 && m->commit == index && m->from == 1 &&
                  m->to == 2);
        cr_assert_eq(m->entries.count, n % 4);
        for (size_t k = 0; k < m->entries.count; k++) {
            const struct raft_entry *e = &m->entries.items[k];
            cr_assert_eq(e->data.len, n == 30 ? 3u << 20 : n * 300);
            cr_assert_eq(e->index, index + k + 1);
            if (e->data.len > 0)
                cr_assert(e->data.data[0] == (uint8_t)(index + k) &&
                          e->data.data[e->data.len - 1] == (uint8_t)(index + k));
        }
        index += m->entries.count;
        n++;
    }
    cr_expect_eq(w->members[1].unreachable, 0u);
    cr_expect_gt(stats(w, 1, 2).sent_bytes, 6u << 20);
    cr_expect_gt(stats(w, 2, 1).received_bytes, 6u << 20);
    world_end(w);
}

static void expect_old_votes_dropped(uint64_t by, uint64_t replaced)
{
    struct world *w = cluster_of(2, NULL);
    const struct raft_messages *got = &w->members[2].got;

    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
    peers_find(w->members[by].p, replaced)->admission.record.voted_term = 3;
    for (uint64_t term = 3; term <= 4; term++)
        send_one(w, (struct raft_message){.type = RAFT_MSG_VOTE_RESP, .from = 1, .to = 2, .term = term});
    TURN_UNTIL(w, got->count > 0);
    cr_assert_eq(got->items[0].term, 4u);
    world_end(w);
}

Test(peers, a_replacement_gets_no_vote_in_its_predecessors_term)
{
    expect_old_votes_dropped(1, 2);
}

Test(peers, a_replacement_gives_no_vote_in_its_predecessors_term)
{
    expect_old_votes_dropped(2, 1);
}

static size_t got_by_all(const struct world *w)
{
    size_t count = 0;

    for (size_t id = 1; id <= MEMBERS_MAX; id++)
        count += w->members[id].got.count;
    return count;
}

static void random_traffic(struct world *w, size_t rounds)
{
    static size_t sent[MEMBERS_MAX + 1][2];
    struct prng r;

    prng_init(&r, 5);
    memset(sent, 0, sizeof sent);
    w->check_order = true;
    for (size_t i = 0; i < rounds; i++) {
        uint64_t from = 1 + prng_below(&r, 3);
        bool app = prng_below(&r, 2);
        /* Always to the same one, so that the order is one count. */
        uint64_t to = from % 3 + 1;
        struct raft_message m =
            app ? append(from, to, i, prng_below(&r, 3), prng_below(&r, 9000)) : heartbeat(from, to, 0);
        m.commit = sent[from][app]++;
        send_one(w, m);
        if (prng_below(&r, 20) == 0)
            turn(w);
    }
    TURN_UNTIL(w, got_by_all(w) == rounds);
}

Test(peers, three_members_exchange_everything_in_order)
{
    struct world *w = cluster_of(3, NULL);

    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 3) && connected(w, 3, 1) && connected(w, 1, 3) &&
                      connected(w, 2, 1) && connected(w, 3, 2));
    cr_expect_eq(peers_active(w->members[1].p), 2u);
    random_traffic(w, 5000);
    world_end(w);
}

Test(peers, members_of_one_machine_may_meet_at_paths)
{
    struct world *w = world_new("unix");

    for (uint64_t id = 1; id <= 2; id++) {
        snprintf(w->members[id].url, sizeof w->members[id].url, "unix://%s/%d", w->dir, (int)id);
        open_member(w, id, NULL);
        start_member(w, id);
    }
    introduce(w, 1, 2);
    introduce(w, 2, 1);
    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
    send_one(w, append(1, 2, 0, 3, 100000));
    TURN_UNTIL(w, w->members[2].got.count == 1);
    world_end(w);
}

Test(peers, who_has_no_stream_to_us_hears_by_post_and_can_be_answered)
{
    struct world *w = world_new("http");
    const uint64_t began_ns = runtime_fresh_ns();
    struct server *a, *b;

    open_member(w, 1, NULL);
    open_member(w, 2, NULL);
    start_member(w, 1);
    start_member(w, 2);
    a = &w->members[1], b = &w->members[2];
    introduce(w, 1, 2); /* 2 does not know 1 */
    send_one(w, heartbeat(1, 2, 7));
    send_one(w, append(1, 2, 5, 2, 100000));
    TURN_UNTIL(w, b->got.count == 2);
    send_one(w, heartbeat(2, 1, 8));
    TURN_UNTIL(w, a->got.count == 1);
    cr_expect_eq(a->got.items[0].commit, 8u);
    TURN_UNTIL(w, log_has(w, "the peer rejected the request with status 404"));
    cr_expect_geq(runtime_fresh_ns() - began_ns, 1900 * 1000000ull, "a brief refusal is not logged");
    cr_expect_eq(peers_stats(b->p, NULL, 0), 0u, "a sender that nobody added is not a member");
    world_end(w);
}

Test(peers, a_member_that_dies_is_unreachable_and_found_again)
{
    struct world *w = cluster_of(2, NULL);
    uint64_t since;

    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
    since = stats(w, 1, 2).active_since_ms;
    close_member(w, 2);
    TURN_UNTIL(w, !stats(w, 1, 2).active);
    cr_expect_eq(stats(w, 1, 2).active_since_ms, 0u);
    send_one(w, heartbeat(1, 2, 1));
    TURN_UNTIL(w, w->members[1].unreachable > 0);
    turn_for(w, 50);
    open_member(w, 2, NULL);
    start_member(w, 2);
    introduce(w, 2, 1);
    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
    cr_expect_gt(stats(w, 1, 2).active_since_ms, since);
    cr_expect_eq(stats(w, 1, 2).disconnects, 1u);
    send_one(w, heartbeat(1, 2, 9));
    TURN_UNTIL(w, w->members[2].got.count == 1);
    world_end(w);
}

Test(peers, a_member_that_exits_is_reported_down_once_per_outage)
{
    struct world *w = cluster_of(2, NULL);

    for (size_t outage = 1; outage <= 2; outage++) {
        TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
        cr_expect_eq(w->members[1].down, outage - 1);
        close_member(w, 2);
        TURN_UNTIL(w, w->members[1].down == outage);
        open_member(w, 2, NULL);
        start_member(w, 2);
        introduce(w, 2, 1);
    }
    world_end(w);
}

Test(peers, probes_measure_the_round_trip_and_the_clocks)
{
    struct world *w = cluster_of(2, NULL);
    struct peer_stats s;

    TURN_UNTIL(w, stats(w, 1, 2).round_trip_ns > 0);
    s = stats(w, 1, 2);
    cr_expect_lt(s.round_trip_ns, 10000000000u);
    cr_expect(s.clock_difference_ns > -5000000000 && s.clock_difference_ns < 5000000000, "%lld",
              (long long)s.clock_difference_ns);
    cr_expect_not(log_has(w, "clock drift"));
    world_end(w);
}

static _Atomic time_t suspended_seconds;

/* A suspend moves the wall clock and the uptime, and not the monotonic clock. */
int clock_gettime(clockid_t clock, struct timespec *t)
{
    __typeof__(&clock_gettime) real = (__typeof__(&clock_gettime))dlsym(RTLD_NEXT, "clock_gettime");
    const int status = real(clock, t);

    if (clock == CLOCK_REALTIME || clock == CLOCK_BOOTTIME)
        t->tv_sec += suspended_seconds;
    return status;
}

static bool has_probed_after_suspend(struct world *w)
{
    suspended_seconds += 3600;
    return stats(w, 1, 2).round_trip_ns > 0;
}

Test(peers, a_probe_that_spans_a_suspend_measures_no_clock)
{
    struct world *w = cluster_of(2, NULL);

    TURN_UNTIL(w, has_probed_after_suspend(w));
    cr_expect_eq(stats(w, 1, 2).clock.uptime_ms, 0);
    cr_expect_not(log_has(w, "clock drift"));
    TURN_UNTIL(w, stats(w, 1, 2).clock.uptime_ms != 0);
    world_end(w);
}

/* --- requests ---------------------------------------------------------------------------------------------------------------- */

struct heard {
    int count, status;
    char text[300];
    size_t len;
    uint64_t cluster;
};

static void on_response(void *ctx, const struct peers_response *r)
{
    struct heard *h = ctx;

    h->count++;
    h->status = r->status;
    h->len = r->body.len;
    h->cluster = r->cluster_id;
    snprintf(h->text, sizeof h->text, "%.*s%s", r->body.len > 200 ? 200 : (int)r->body.len, (const char *)r->body.data,
             r->error);
}

static struct heard *ask(struct world *w, struct heard *h, uint64_t peer, const char *url, const char *path, size_t max)
{
    struct peers_request q = {.peer = peer,
                              .url = url,
                              .method = "POST",
                              .path = path,
                              .headers = "Authorization: token\r\n",
                              .body = BYTES_LIT("the body"),
                              .timeout_ms = w->ask_ms == 0 ? ASK_MS : w->ask_ms,
                              .response_bytes_max = max,
                              .done = on_response,
                              .ctx = h};

    *h = (struct heard){0};
    peers_request(w->members[1].p, &q);
    cr_assert_eq(h->count, 0);
    return h;
}

Test(peers, requests_reach_the_handler_and_its_answer_comes_back)
{
    struct world *w = world_new("http");
    struct heard h, many[20];

    open_member(w, 1, NULL);
    open_member(w, 2, NULL);
    start_member(w, 2);
    ask(w, &h, 0, w->members[2].url, "/members?x=1", 0); /* before we are anybody */
    TURN_UNTIL(w, h.count == 1);
    cr_expect_eq(h.status, 200);
    cr_expect_str_eq(h.text, "POST /members?x=1 from=0 auth=token body=the body");
    cr_expect_eq(h.cluster, (uint64_t)CLUSTER);
    start_member(w, 1);
    introduce(w, 1, 2);
    for (size_t i = 0; i < ARRAY_LEN(many); i++)
        ask(w, &many[i], 2, NULL, "/again", 0);
    for (size_t i = 0; i < ARRAY_LEN(many); i++) {
        TURN_UNTIL(w, many[i].count == 1);
        cr_expect_str_eq(many[i].text, "POST /again? from=1 auth=token body=the body");
    }
    ask(w, &h, 2, NULL, "/big", 0);
    TURN_UNTIL(w, h.count == 1);
    cr_expect_eq(h.len, 1u << 20);
    ask(w, &h, 2, NULL, "/big", 1000);
    TURN_UNTIL(w, h.count == 1);
    cr_expect(h.status == 0 && strstr(h.text, "exceeds the size limit") != NULL, "%s", h.text);
    world_end(w);
}

/* There is no /etc/hosts, and no name server: only addresses resolve. */
int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out)
{
    __typeof__(&getaddrinfo) real = (__typeof__(&getaddrinfo))dlsym(RTLD_NEXT, "getaddrinfo");
    struct addrinfo numeric = hints != NULL ? *hints : (struct addrinfo){0};

    numeric.ai_flags |= AI_NUMERICHOST;
    return real(host, port, &numeric, out);
}

Test(peers, names_are_resolved_and_a_slow_resolver_is_not_asked_too_often)
{
    struct world *w = world_new("http");
    struct heard h, many[8];
    char url[64];

    open_member(w, 1, NULL);
    open_member(w, 2, NULL);
    start_member(w, 2);
    snprintf(url, sizeof url, "http://localhost:%s", strrchr(w->members[2].url, ':') + 1);
    ask(w, &h, 0, url, "/x", 0);
    w->ask_ms = 2000; /* a name server may be silent */
    for (size_t i = 0; i < ARRAY_LEN(many); i++) {
        char name[64];
        snprintf(name, sizeof name, "http://nowhere%zu.invalid:1", i);
        ask(w, &many[i], 0, name, "/x", 0);
        cr_expect_leq(w->members[1].p->links.lookup_count, 2u);
    }
    TURN_UNTIL(w, h.count == 1);
    cr_expect_eq(h.status, 200, "%s", h.text);
    for (size_t i = 0; i < ARRAY_LEN(many); i++) {
        TURN_UNTIL(w, many[i].count == 1);
        cr_expect_eq(many[i].status, 0);
    }
    ask(w, &many[0], 0, "http://somewhere.invalid:1", "/x", 0);
    close_member(w, 1); /* while it is being looked up */
    cr_expect_eq(many[0].count, 1);
    world_end(w);
}

Test(peers, a_request_that_cannot_be_answered_says_why)
{
    struct world *w = world_new("http");
    struct heard h;

    open_member(w, 1, NULL);
    open_member(w, 2, NULL);
    start_member(w, 2);
    ask(w, &h, 77, NULL, "/x", 0);
    TURN_UNTIL(w, h.count == 1);
    cr_expect_str_eq(h.text, "no such peer");
    ask(w, &h, 0, "http://127.0.0.1:1", "/x", 0);
    TURN_UNTIL(w, h.count == 1);
    cr_expect_str_eq(h.text, "Connection refused");
    ask(w, &h, 0, "ftp://127.0.0.1:1", "/x", 0);
    TURN_UNTIL(w, h.count == 1);
    ask(w, &h, 0, "https://127.0.0.1:1", "/x", 0);
    TURN_UNTIL(w, h.count == 1);
    cr_expect(strstr(h.text, "without peer TLS") != NULL, "%s", h.text);
    w->ask_ms = 1000;
    ask(w, &h, 0, w->members[2].url, "/hold", 0);
    TURN_UNTIL(w, w->members[2].held != NULL);
    TURN_UNTIL(w, h.count == 1);
    cr_expect_str_eq(h.text, "request timed out");
    peer_request_reply(w->members[2].held, 200, NULL, "", (struct bytes){0}); /* into the void */
    w->members[2].held = NULL;
    w->ask_ms = 0;
    ask(w, &h, 0, w->members[2].url, "/hold", 0);
    TURN_UNTIL(w, w->members[2].held != NULL);
    close_member(w, 1); /* with a request under way */
    cr_expect_eq(h.count, 1);
    cr_expect_eq(h.status, 0);
    world_end(w);
}

Test(peers, a_connection_that_the_other_side_closed_meanwhile_is_no_failure)
{
    struct world *w = world_new("http");
    struct heard h;

    w->timeout_ms = 700; /* the listener closes idle connections sooner than we do */
    open_member(w, 1, NULL);
    open_member(w, 2, NULL);
    start_member(w, 1);
    start_member(w, 2);
    for (int i = 0; i < 3; i++) {
        ask(w, &h, 0, w->members[2].url, "/x", 0);
        TURN_UNTIL(w, h.count == 1);
        cr_expect_eq(h.status, 200, "%s", h.text);
        let_pass_ms(i == 0 ? 0 : 1500); /* nothing runs: both ends wake with the close pending */
    }
    world_end(w);
}

/* --- the checks of a listener, by raw sockets ------------------------------------------------------------------------------------ */

static int dial_raw(struct world *w, uint64_t id)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    a.sin_port = htons((uint16_t)atoi(strrchr(w->members[id].url, ':') + 1));
    cr_assert_eq(connect(fd, (const struct sockaddr *)&a, sizeof a), 0);
    fcntl(fd, F_SETFL, O_NONBLOCK);
    return fd;
}

/* Reads while the loop turns, until `until` is there or the other side closes. */
static void read_raw(struct world *w, int fd, const char *until, struct buf *in)
{
    uint64_t end = monotonic_ms() + UNTIL_MS;

    while (monotonic_ms() < end) {
        ssize_t n = recv(fd, buf_reserve(in, 65537), 65536, 0);
        if (n > 0)
            in->len += (size_t)n;
        in->data[in->len] = '\0';
        if (n == 0 || memmem(in->data, in->len, until, strlen(until)) != NULL)
            return;
        turn(w);
    }
}

static const struct {
    const char *name, *line, *headers, *body;
    int status;
    const char *want; /* in the answer */
} checks[] = {
#define OWN      "X-Server-From: 1\r\nX-Server-Version: 3.7.1\r\nX-Min-Cluster-Version: 3.0.0\r\n"
#define STRANGER "X-Server-From: 9\r\nX-Server-Version: 3.7.1\r\nX-Min-Cluster-Version: 3.0.0\r\n"
#define GONE     "X-Server-From: 66\r\nX-Server-Version: 3.7.1\r\nX-Min-Cluster-Version: 3.0.0\r\n"
#define IN_C1    "X-Etcd-Cluster-ID: c1\r\n"
    {"stream by POST", "POST /raft/stream/message/1", OWN IN_C1, NULL, 405, "Method Not Allowed"},
    {"no version", "GET /raft/stream/message/1", IN_C1, NULL, 412, "incompatible version\n"},
    {"an old version", "GET /raft/stream/message/1",
     "X-Server-Version: 2.3.8\r\nX-Min-Cluster-Version: 2.3.0\r\n" IN_C1, NULL, 412, "incompatible version\n"},
    {"a version that is none", "GET /raft/stream/message/1", "X-Server-Version: three\r\n" IN_C1, NULL, 412,
     "incompatible version\n"},
    {"one that needs a later us", "GET /raft/stream/message/1",
     "X-Server-Version: 3.9.0\r\nX-Min-Cluster-Version: 3.8.0\r\n" IN_C1, NULL, 412, "incompatible version\n"},
    {"another cluster", "GET /raft/stream/message/1", OWN "X-Etcd-Cluster-ID: c2\r\n", NULL, 412,
     "cluster ID mismatch\n"},
    {"version before cluster", "GET /raft/stream/message/1", "X-Etcd-Cluster-ID: c2\r\n", NULL, 412,
     "incompatible version\n"},
    {"no cluster", "GET /raft/stream/message/1", OWN, NULL, 412, "cluster ID mismatch\n"},
    {"an unknown stream", "GET /raft/stream/other/1", OWN IN_C1, NULL, 404, ""},
    {"an id that is none", "GET /raft/stream/message/xyz", OWN IN_C1, NULL, 404, ""},
    {"a removed member", "GET /raft/stream/message/42", GONE IN_C1 "X-Raft-To: 2\r\n", NULL, 410, ""},
    {"a stranger", "GET /raft/stream/message/9", STRANGER IN_C1 "X-Raft-To: 2\r\n", NULL, 404, ""},
    {"for somebody else", "GET /raft/stream/message/1", OWN IN_C1 "X-Raft-To: 3\r\n", NULL, 412, "to field mismatch\n"},
    {"for nobody", "GET /raft/stream/msgapp/1", OWN IN_C1, NULL, 412, "to field mismatch\n"},
    {"a stranger before for somebody else", "GET /raft/stream/message/9", STRANGER IN_C1 "X-Raft-To: 3\r\n", NULL, 404,
     ""},
    {"another incarnation", "GET /raft/stream/message/1", OWN IN_C1 "X-Raft-To: 2\r\nX-Orlop-Incarnation: bad\r\n",
     NULL, 412, "incarnation mismatch\n"},
    {"a message by GET", "GET /raft", OWN IN_C1, NULL, 405, "Method Not Allowed"},
    {"a message without version", "POST /raft", IN_C1, "", 412, "incompatible version\n"},
    {"a message of another cluster", "POST /raft", OWN "X-Etcd-Cluster-ID: c2\r\n", "", 412, "cluster ID mismatch\n"},
    {"a message of a removed member", "POST /raft",
     "X-Server-From: 42\r\nX-Server-Version: 3.7.1\r\n"
     "X-Min-Cluster-Version: 3.0.0\r\n" IN_C1,
     "\x08\x08\x10\x02\x18\x42", 403, "{\"message\":"},
    {"a message for another", "POST /raft", OWN IN_C1, "\x08\x08\x10\x03\x18\x01", 500,
     "error processing raft message\n"},
    {"a message that is none", "POST /raft", OWN IN_C1, "\xff\xff", 400, "unmarshalling"},
    {"a message from nobody", "POST /raft", OWN IN_C1, "\x08\x08\x10\x02", 400, "missing sender ID"},
    {"a local message", "POST /raft", OWN IN_C1, "\x08\x0a\x10\x02\x18\x01", 400, "unmarshalling"},
    {"a message", "POST /raft", OWN IN_C1, "\x08\x08\x10\x02\x18\x01", 204, "X-Etcd-Cluster-ID: c1\r\n"},
    {"a message of a stranger", "POST /raft", STRANGER IN_C1, "\x08\x08\x10\x02\x18\x09", 204, ""},
    {"a probe", "GET /raft/probing", "", NULL, 200, "{\"OK\":true,\"Now\":\"2"},
    {"something else", "GET /version", "", NULL, 200, "GET /version?"},
    {"a method that nobody knows", "BREW /raft", OWN IN_C1, NULL, 405, "Allow: POST\r\n"},
    {"no HTTP", "nonsense", "", NULL, 400, ""},
};

Test(peers, the_listener_checks_in_etcds_order)
{
    struct world *w = cluster_of(2, NULL);

    w->members[2].refuse_incarnation = 0xbad;
    peers_remove(w->members[2].p, 0x42);
    for (size_t i = 0; i < ARRAY_LEN(checks); i++) {
        int fd = dial_raw(w, 2);
        struct buf out = {0}, in = {0};
        char status[32];

        buf_printf(&out, "%s HTTP/1.1\r\nHost: x\r\n%s", checks[i].line, checks[i].headers);
        if (checks[i].body != NULL)
            buf_printf(&out, "Content-Length: %zu\r\n", strlen(checks[i].body));
        buf_printf(&out, "Connection: close\r\n\r\n%s", checks[i].body == NULL ? "" : checks[i].body);
        cr_assert_eq(send(fd, out.data, out.len, 0), (ssize_t)out.len);
        read_raw(w, fd, "no such text", &in);
        snprintf(status, sizeof status, "HTTP/1.1 %d ", checks[i].status);
        cr_expect(strncmp((char *)in.data, status, strlen(status)) == 0, "%s: %s", checks[i].name, (char *)in.data);
        cr_expect_not_null(strstr((char *)in.data, checks[i].want), "%s: %s", checks[i].name, (char *)in.data);
        cr_expect_eq(strstr((char *)in.data, "X-Etcd-Cluster-ID: c1\r\n") != NULL,
                     checks[i].status != 405 && strstr(checks[i].line, "/version") == NULL &&
                         strstr(checks[i].line, "/probing") == NULL && checks[i].line[0] != 'n',
                     "%s: %s", checks[i].name, (char *)in.data);
        buf_deinit(&out);
        buf_deinit(&in);
        close(fd);
    }
    world_end(w);
}

#define MANY(s) s s s s s s s s s s

static const struct {
    const char *name, *request, *status, *end; /* of the answer */
} manners[] = {
    {"HEAD has no body", "HEAD /version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", "200 OK", "\r\n\r\n"},
    {"HEAD of a probe neither", "HEAD /raft/probing HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", "200 OK",
     "\r\n\r\n"},
    {"who waits with a body is told to go on",
     "POST /members HTTP/1.1\r\nHost: x\r\nExpect: 100-Continue\r\nContent-Length: 1\r\n\r\n", "100 Continue",
     "\r\n\r\n"},
    {"and who expects something else is refused at once",
     "POST /members HTTP/1.1\r\nHost: x\r\nExpect: tea\r\nContent-Length: 1\r\n\r\n", "417 Expectation Failed",
     "only Expect: 100-continue is supported\n"},
    {"no Host", "GET /version HTTP/1.1\r\n\r\n", "400 Bad Request", "exactly one valid Host header is required\n"},
    {"a blank before the colon", "GET /version HTTP/1.1\r\nHost : x\r\n\r\n", "400 Bad Request", ""},
    {"more headers than most send",
     "GET /version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n" MANY(MANY("a: b\r\n")) "\r\n", "200 OK", ""},
    {"no Host in HTTP/1.0", "GET /version HTTP/1.0\r\n\r\n", "200 OK", ""},
    {"OPTIONS of the server", "OPTIONS * HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", "200 OK", "\r\n\r\n"},
    {"a target with scheme and host", "GET http://x/members?a HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n",
     "200 OK", "GET /members?a from=0 auth= body="},
};

Test(peers, the_listener_speaks_http_as_it_is_written)
{
    struct world *w = cluster_of(2, NULL);

    for (size_t i = 0; i < ARRAY_LEN(manners); i++) {
        int fd = dial_raw(w, 2);
        struct buf in = {0};
        size_t end = strlen(manners[i].end);

        cr_assert_eq(send(fd, manners[i].request, strlen(manners[i].request), 0), (ssize_t)strlen(manners[i].request));
        read_raw(w, fd, "100 Continue\r\n\r\n", &in);
        cr_assert_geq(in.len, 9 + end, "%s", manners[i].name);
        cr_expect(strncmp((char *)in.data + 9, manners[i].status, strlen(manners[i].status)) == 0, "%s: %s",
                  manners[i].name, (char *)in.data);
        cr_expect_str_eq((char *)in.data + strlen((char *)in.data) - end, manners[i].end, "%s", manners[i].name);
        buf_deinit(&in);
        close(fd);
    }
    world_end(w);
}

Test(peers, a_connection_serves_request_after_request)
{
    struct world *w = cluster_of(2, NULL);
    int fd = dial_raw(w, 2);
    struct buf in = {0};
    static const char two[] = "GET /first HTTP/1.1\r\nHost: x\r\n\r\nPOST /raft HTTP/1.1\r\nHost: x\r\n" OWN IN_C1
                              "Content-Length: 6\r\n\r\n\x08\x08\x10\x02\x18\x01GET /last HTTP/1.1\r\nHost: x\r\n\r\n";

    for (size_t i = 0; i < sizeof two - 1; i += 7) { /* in small pieces */
        size_t n = sizeof two - 1 - i < 7 ? sizeof two - 1 - i : 7;
        cr_assert_eq(send(fd, two + i, n, 0), (ssize_t)n);
        turn(w);
    }
    read_raw(w, fd, "/last?", &in);
    cr_expect_not_null(strstr((char *)in.data, "/first?"));
    cr_expect_not_null(strstr((char *)in.data, "HTTP/1.1 204 No Content"));
    cr_expect_not_null(strstr((char *)in.data, "/last?"));
    cr_expect_eq(w->members[2].got.count, 1u);
    buf_deinit(&in);
    close(fd);
    world_end(w);
}

Test(peers, a_request_too_large_is_refused)
{
    struct world *w = cluster_of(2, NULL);
    int fd = dial_raw(w, 2);
    struct buf in = {0};
    static char head[] = "POST /x HTTP/1.1\r\nHost: x\r\nContent-Length: 5000000\r\n\r\n";
    static char body[5000000];
    size_t sent = 0;

    cr_assert_eq(send(fd, head, sizeof head - 1, 0), (ssize_t)(sizeof head - 1));
    for (int i = 0; i < 3000 && sent < sizeof body; i++) {
        ssize_t n = send(fd, body + sent, sizeof body - sent, MSG_NOSIGNAL);
        if (n < 0 && errno != EAGAIN)
            break;
        sent += n > 0 ? (size_t)n : 0;
        turn(w);
    }
    read_raw(w, fd, "Too Large", &in);
    cr_expect(strncmp((char *)in.data, "HTTP/1.1 413 ", 13) == 0, "%s", (char *)in.data);
    cr_expect_str_empty(w->members[2].handled);
    buf_deinit(&in);
    close(fd);
    world_end(w);
}

Test(peers, a_reader_that_does_not_read_costs_a_bounded_queue)
{
    struct world *w = world_new("http");
    const char *urls[] = {"http://127.0.0.1:1"};
    static const char get[] =
        "GET /raft/stream/msgapp/7 HTTP/1.1\r\nHost: x\r\nX-Server-From: 7\r\nX-Server-Version: 3.7.1\r\n"
        "X-Min-Cluster-Version: 3.0.0\r\n" IN_C1 "X-Raft-To: 1\r\n\r\n";
    struct server *a = &w->members[1];
    int fd;

    w->timeout_ms = 0; /* the transport's own */
    open_member(w, 1, NULL);
    start_member(w, 1);
    cr_assert_eq(peers_set(a->p, 7, urls, 1), OK);
    fd = dial_raw(w, 1);
    cr_assert_eq(send(fd, get, sizeof get - 1, 0), (ssize_t)(sizeof get - 1));
    TURN_UNTIL(w, stats(w, 1, 7).writable_append);
    for (uint64_t i = 0; i < 200; i++)
        send_one(w, append(1, 7, i, 1, 1 << 20));
    TURN_UNTIL(w, a->unreachable > 0);
    cr_expect_leq(peers_find(a->p, 7)->out[PEER_STREAM_APPEND]->l->out.bytes, (size_t)PEER_QUEUE_BYTES_MAX + (2 << 20));
    /* five seconds without a read: the connection is given up */
    TURN_UNTIL(w, !stats(w, 1, 7).writable_append);
    close(fd);
    for (size_t i = 0; i < 3; i++)
        turn(w);
    world_end(w);
}

Test(peers, many_small_messages_are_bounded_too)
{
    struct world *w = cluster_of(2, NULL);

    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
    for (uint64_t i = 0; i < PEER_MESSAGES_MAX + 100; i++)
        send_one(w, heartbeat(1, 2, i));
    TURN_UNTIL(w, w->members[2].got.count >= PEER_MESSAGES_MAX - 10 && w->members[1].unreachable == 1);
    cr_expect_leq(w->members[2].got.count, (size_t)PEER_MESSAGES_MAX);
    world_end(w);
}

/* --- peers that do wrong -------------------------------------------------------------------------------------------------------------- */

struct false_peer {
    int listener, fd;
    char url[64];
};

static struct false_peer false_peer_new(void)
{
    struct false_peer f = {.listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), .fd = -1};
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof a;

    cr_assert(bind(f.listener, (const struct sockaddr *)&a, len) == 0 && listen(f.listener, 16) == 0 &&
              getsockname(f.listener, (struct sockaddr *)&a, &len) == 0);
    snprintf(f.url, sizeof f.url, "http://127.0.0.1:%d", ntohs(a.sin_port));
    return f;
}

/* Waits for a GET of the given stream; others are closed. */
static void false_peer_accept(struct world *w, struct false_peer *f, const char *stream, struct buf *request)
{
    uint64_t end = monotonic_ms() + UNTIL_MS;

    if (f->fd >= 0)
        close(f->fd);
    while (monotonic_ms() < end) {
        int fd = accept(f->listener, NULL, NULL);
        turn(w);
        if (fd < 0)
            continue;
        fcntl(fd, F_SETFL, O_NONBLOCK);
        buf_clear(request);
        read_raw(w, fd, "\r\n\r\n", request);
        if (strstr((char *)request->data, stream) != NULL) {
            f->fd = fd;
            return;
        }
        close(fd);
    }
    cr_assert_fail("nobody asked for %s", stream);
}

#define ACCEPTED                                                                                                       \
    "HTTP/1.1 200 OK\r\nX-Etcd-Cluster-ID: c1\r\nX-Server-Version: 3.7.1\r\nTransfer-Encoding: chunked\r\n\r\n"

static const struct {
    const char *name, *stream, *bytes;
    size_t len;
    const char *log;
} wrongs[] = {
#define WRONG(name, stream, bytes, log) {name, stream, bytes, sizeof(bytes) - 1, log}
    WRONG("not HTTP", "/raft/stream/message/", "garbage\r\n\r\n", "the response is not HTTP"),
    WRONG("no version", "/raft/stream/message/", "HTTP/1.1 200 OK\r\nX-Etcd-Cluster-ID: c1\r\n\r\n",
          "version is not supported"),
    WRONG("another cluster", "/raft/stream/message/",
          "HTTP/1.1 200 OK\r\nX-Server-Version: 3.7.1\r\nX-Etcd-Cluster-ID: c2\r\n\r\n", "cluster ID mismatch"),
    WRONG("a broken version", "/raft/stream/message/", "HTTP/1.1 200 OK\r\nX-Server-Version: 3.7\r\n\r\n",
          "version is not supported"),
    WRONG("a refusal", "/raft/stream/message/", "HTTP/1.1 412 x\r\nContent-Length: 21\r\n\r\nincompatible version\n",
          "the peer rejected the request with status 412: incompatible version\n"),
    WRONG("too long", "/raft/stream/message/", ACCEPTED "8\r\n\1\0\0\0\0\0\0\0\r\n", "longer than 64 MiB"),
    WRONG("a message for another", "/raft/stream/message/",
          ACCEPTED "e\r\n\0\0\0\0\0\0\0\6\x08\x08\x10\x03\x18\x07\r\n", "addressed to another member"),
    WRONG("in another's name", "/raft/stream/message/", ACCEPTED "e\r\n\0\0\0\0\0\0\0\6\x08\x08\x10\x01\x18\x05\r\n",
          "another member's ID as its sender"),
    WRONG("an unknown frame", "/raft/stream/msgapp/", ACCEPTED "1\r\n\x09\r\n", "unknown frame type"),
    WRONG("its end", "/raft/stream/msgapp/", ACCEPTED "0\r\n\r\n", "the peer closed the stream"),
};

Test(peers, a_stream_that_breaks_the_rules_is_dropped_and_dialled_again)
{
    struct world *w = cluster_of(1, NULL);
    struct false_peer f = false_peer_new();
    const char *urls[] = {f.url};
    struct buf request = {0};

    cr_assert_eq(peers_set(w->members[1].p, 7, urls, 1), OK);
    for (size_t i = 0; i < ARRAY_LEN(wrongs); i++) {
        false_peer_accept(w, &f, wrongs[i].stream, &request);
        cr_expect_not_null(strstr((char *)request.data, "X-Raft-To: 7\r\n"));
        cr_expect_not_null(strstr((char *)request.data, "X-Orlop-Incarnation: 65\r\n"));
        cr_assert_eq(send(f.fd, wrongs[i].bytes, wrongs[i].len, MSG_NOSIGNAL), (ssize_t)wrongs[i].len);
        cr_assert(EVENTUALLY_BY(turn(w), log_has(w, wrongs[i].log)), "%s: %s", wrongs[i].name,
                  (const char *)w->log.data);
        buf_clear(&w->log);
    }
    cr_expect_eq(w->members[1].got.count, 0u);
    false_peer_accept(w, &f, "/raft/stream/message/", &request);
    cr_assert_gt(send(f.fd, ACCEPTED "e\r\n\0\0\0\0\0\0\0\6\x08\x08\x10\x01\x18\x07\r\n", sizeof ACCEPTED + 18, 0), 0);
    TURN_UNTIL(w, w->members[1].got.count == 1);
    buf_deinit(&request);
    close(f.fd);
    close(f.listener);
    world_end(w);
}

/* Reads the next POST on the connection. Responds to it, or closes the connection as a proxy might. */
static void false_peer_take_post(struct world *w, struct false_peer *f, bool respond)
{
    static const char response[] = "HTTP/1.1 204 No Content\r\n\r\n";
    struct buf request = {0};

    if (respond) {
        false_peer_accept(w, f, "POST /raft ", &request);
        cr_assert_gt(send(f->fd, response, sizeof response - 1, MSG_NOSIGNAL), 0);
    } else {
        read_raw(w, f->fd, "POST /raft ", &request);
        shutdown(f->fd, SHUT_RDWR);
    }
    buf_deinit(&request);
}

Test(peers, a_posted_proposal_is_not_sent_again_when_its_connection_breaks)
{
    struct world *w = cluster_of(1, NULL);
    struct false_peer f = false_peer_new();
    const char *urls[] = {f.url};
    uint64_t sent;

    cr_assert_eq(peers_set(w->members[1].p, 7, urls, 1), OK);
    send_one(w, heartbeat(1, 7, 1));
    false_peer_take_post(w, &f, true);
    turn(w);
    sent = stats(w, 1, 7).sent_bytes;
    send_one(w, (struct raft_message){.type = RAFT_MSG_PROP, .from = 1, .to = 7});
    cr_assert_gt(stats(w, 1, 7).sent_bytes, sent, "it goes out on the idle connection");
    sent = stats(w, 1, 7).sent_bytes;
    false_peer_take_post(w, &f, false);
    TURN_UNTIL(w, w->members[1].unreachable > 0);
    cr_expect_eq(stats(w, 1, 7).sent_bytes, sent);
    close(f.fd);
    close(f.listener);
    world_end(w);
}

Test(peers, a_silent_stream_is_given_up)
{
    struct world *w = world_new("http");
    struct false_peer f = false_peer_new();
    const char *urls[] = {f.url};
    struct buf request = {0};

    w->timeout_ms = 1000;
    open_member(w, 1, NULL);
    start_member(w, 1);
    cr_assert_eq(peers_set(w->members[1].p, 7, urls, 1), OK);
    false_peer_accept(w, &f, "/raft/stream/message/", &request);
    cr_assert_gt(send(f.fd, ACCEPTED, sizeof ACCEPTED - 1, 0), 0);
    TURN_UNTIL(w, stats(w, 1, 7).active);
    TURN_UNTIL(w, !stats(w, 1, 7).active);
    cr_expect(log_has(w, "read timed out"));
    buf_deinit(&request);
    close(f.fd);
    close(f.listener);
    world_end(w);
}

Test(peers, keep_alives_keep_an_idle_pair_together)
{
    struct world *w = world_new("http");

    w->timeout_ms = 5000;
    for (uint64_t id = 1; id <= 2; id++)
        open_member(w, id, NULL);
    for (uint64_t id = 1; id <= 2; id++) {
        start_member(w, id);
        introduce(w, id, 3 - id);
    }
    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
    turn_for(w, 7000);
    cr_expect(connected(w, 1, 2) && stats(w, 1, 2).disconnects == 0);
    cr_expect_eq(w->members[1].got.count, 0u);
    world_end(w);
}

static uint64_t keep_alive_bytes_after_heartbeat(struct world *w)
{
    const size_t count = w->members[2].got.count;

    turn_for(w, 50);
    send_one(w, heartbeat(1, 2, 0));
    TURN_UNTIL(w, w->members[2].got.count > count);
    return stats(w, 2, 1).received_bytes - stats(w, 1, 2).sent_bytes;
}

/* A keep-alive has 1 byte on the append stream, and 10 on the message stream. After a pause, both streams get one. */
Test(peers, a_stream_with_heartbeats_gets_no_keep_alives)
{
    enum { BOTH_BYTES = 11 };
    struct world *w = cluster_of(2, NULL);

    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
    TURN_UNTIL(w, keep_alive_bytes_after_heartbeat(w) % BOTH_BYTES == 2);
    world_end(w);
}

Test(peers, a_timeout_does_not_wait_for_the_next_tick)
{
    struct world *w = world_new("http");
    struct heard h;
    struct peers *p;
    uint64_t deadline_ms;

    open_member(w, 1, NULL);
    open_member(w, 2, NULL); /* not started, so it does not respond */
    p = w->members[1].p;
    for (w->ask_ms = TICK_MS / 10; w->ask_ms < 2 * TICK_MS; w->ask_ms += TICK_MS) {
        deadline_ms = peers_now(p) + w->ask_ms;
        for (ask(w, &h, 0, w->members[2].url, "/x", 0); h.count == 0; turn(w))
            cr_assert(peers_now(p) >= deadline_ms || p->timer.entry.key <= deadline_ms);
        cr_expect_str_eq(h.text, "request timed out");
    }
    world_end(w);
}

Test(peers, a_removed_member_hears_so_by_its_stream_and_by_its_messages)
{
    struct world *w = cluster_of(3, NULL);

    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
    peers_remove(w->members[1].p, 2);
    TURN_UNTIL(w, w->members[2].removed == 1);
    turn_for(w, 300);
    cr_expect_eq(w->members[2].removed, 1u, "once");
    cr_expect_eq(w->members[1].removed, 0u);
    /* By POST alone: 3 is cut off from 1's answer to its GETs because 1 dials nobody it has
     * removed. */
    peers_set_recovered(w->members[1].p, true);
    peers_remove(w->members[1].p, 3);
    send_one(w, heartbeat(3, 1, 1));
    TURN_UNTIL(w, w->members[3].removed == 1);
    cr_expect(!w->members[2].recovered && w->members[3].recovered);
    world_end(w);
}

Test(peers, an_incarnation_that_is_refused_gets_no_stream)
{
    struct world *w = world_new("http");

    open_member(w, 1, NULL);
    open_member(w, 2, NULL);
    w->members[1].refuse_incarnation = 102;
    start_member(w, 1);
    start_member(w, 2);
    introduce(w, 1, 2);
    introduce(w, 2, 1);
    TURN_UNTIL(w, log_has(w, "the peer rejected the request with status 412: incarnation mismatch"));
    TURN_UNTIL(w, log_has(w, "error=incarnation mismatch"));
    /* now and then into a stream that is just being refused */
    UNTIL_BY((send_one(w, heartbeat(2, 1, 1)), turn(w)), w->members[2].unreachable > 0);
    cr_expect(!stats(w, 1, 2).active && !stats(w, 2, 1).active);
    cr_expect_eq(w->members[1].got.count, 0u);
    world_end(w);
}

Test(peers, a_url_that_cannot_be_dialled_does_not_hide_the_others)
{
    struct world *const w = cluster_of(1, NULL);
    const char *const urls[] = {"https://127.0.0.1:1", w->members[1].url};

    cr_expect_eq(peers_set(w->members[1].p, 5, urls, 2), OK);
    cr_expect_eq(peers_stats(w->members[1].p, NULL, 0), 1u);
    world_end(w);
}

Test(peers, bad_urls_change_nothing)
{
    static const char *const bad[] = {"",
                                      "127.0.0.1:1",
                                      "http://",
                                      "http://host",
                                      "http://host:0",
                                      "http://host:65536",
                                      "http://ho st:1",
                                      "http://host:1/path",
                                      "unix://",
                                      "http://a\r\nb:1",
                                      "https://h:1"};
    struct world *w = cluster_of(1, NULL);

    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        cr_expect_eq(peers_set(w->members[1].p, 5, &bad[i], 1), ERR_CONFIG, "%s", bad[i]);
    cr_expect_eq(peers_set(w->members[1].p, 5, bad, 0), ERR_CONFIG);
    cr_expect_eq(peers_stats(w->members[1].p, NULL, 0), 0u);
    world_end(w);
}

/* --- TLS ------------------------------------------------------------------------------------------------------------------------------------ */

static struct tls_options certified(struct world *w, const struct test_ca *ca, const char *name)
{
    char cert[40], key[40];

    snprintf(cert, sizeof cert, "%s.crt", name);
    snprintf(key, sizeof key, "%s.key", name);
    test_ca_write(ca, path_in(w, "ca.crt"));
    test_cert_write(ca, name, 5, path_in(w, cert), path_in(w, key));
    return (struct tls_options){.cert_file = path_in(w, cert),
                                .key_file = path_in(w, key),
                                .trusted_ca_file = path_in(w, "ca.crt"),
                                .client_cert_auth = true};
}

static void pair(struct world *w, const struct tls_options *one, const struct tls_options *two)
{
    open_member(w, 1, one);
    open_member(w, 2, two);
    for (uint64_t id = 1; id <= 2; id++) {
        start_member(w, id);
        introduce(w, id, 3 - id);
    }
}

Test(peers, members_with_certificates_of_one_ca_talk)
{
    struct world *w = world_new("https");
    struct test_ca ca = test_ca_new("the ca");
    struct tls_options one = certified(w, &ca, "member"), two = one;
    const char *names[] = {"other", "member"};
    struct heard h;

    one.allowed_cns = names;
    one.allowed_cn_count = 2;
    pair(w, &one, &two);
    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
    for (uint64_t i = 0; i < 40; i++)
        send_one(w, append(1, 2, i, 1, 300000));
    TURN_UNTIL(w, w->members[2].got.count == 40);
    for (uint64_t i = 0; i < 40; i++)
        cr_assert_eq(w->members[2].got.items[i].entries.items[0].data.data[299999], (uint8_t)i);
    ask(w, &h, 0, w->members[2].url, "/big", 0);
    TURN_UNTIL(w, h.count == 1);
    cr_expect_eq(h.len, 1u << 20);
    world_end(w);
    test_ca_free(&ca);
}

Test(peers, certificates_that_do_not_fit_are_refused_on_both_sides)
{
    struct world *w = world_new("https");
    struct test_ca ca = test_ca_new("the ca"), other = test_ca_new("another ca");
    struct tls_options good = certified(w, &ca, "member"), bad = good;
    const char *names[] = {"somebody"};

    bad.allowed_cns = names;
    bad.allowed_cn_count = 1;
    pair(w, &bad, &good);
    TURN_UNTIL(w, log_has(w, "rejected connection on peer endpoint"));
    TURN_UNTIL(w, log_has(w, "client certificate authentication failed"));
    cr_expect(!stats(w, 1, 2).active && !stats(w, 2, 1).active);
    world_end(w);

    w = world_new("https");
    good = certified(w, &ca, "member");
    test_ca_write(&other, path_in(w, "other.crt"));
    bad = good;
    bad.trusted_ca_file = path_in(w, "other.crt");
    pair(w, &good, &bad);
    TURN_UNTIL(w, log_has(w, "failed to verify certificate"));
    turn_for(w, 300);
    cr_expect(!stats(w, 1, 2).active && !stats(w, 2, 1).active);
    world_end(w);
    test_ca_free(&ca);
    test_ca_free(&other);
}

Test(peers, cleartext_gets_nothing_on_a_tls_port)
{
    struct world *w = world_new("https");
    struct test_ca ca = test_ca_new("the ca");
    struct tls_options o = certified(w, &ca, "member");
    struct buf in = {0};
    int fd;

    pair(w, &o, &o);
    fd = dial_raw(w, 1);
    cr_assert_gt(send(fd, "GET /version HTTP/1.1\r\nHost: x\r\n\r\n", 35, 0), 0);
    read_raw(w, fd, "HTTP", &in);
    cr_expect_null(memmem(in.data, in.len, "HTTP", 4));
    cr_expect(log_has(w, "rejected connection on peer endpoint"));
    buf_deinit(&in);
    close(fd);
    world_end(w);
    test_ca_free(&ca);
}

static const struct {
    const char *host; /* in the certificate that comes from 127.0.0.1 */
    bool skip, fits;
} addresses[] = {
    {"127.0.0.1", false, true},        {"localhost", false, true},      {"10.9.8.7", false, false},
    {"nowhere.invalid", false, false}, {"nowhere.invalid", true, true},
};

Test(peers, a_certificate_must_belong_to_the_address_it_comes_from)
{
    for (size_t i = 0; i < ARRAY_LEN(addresses); i++) {
        struct world *w = world_new("https");
        char report[256] = "", *cert, *key;
        struct tls_options o;

        cr_assert_eq(tls_self_signed(path_in(w, "own"), &addresses[i].host, 1, 1, report, sizeof report, &cert, &key),
                     OK);
        o = (struct tls_options){.cert_file = cert,
                                 .key_file = key,
                                 .trusted_ca_file = cert,
                                 .client_cert_auth = true,
                                 .skip_verify = true,
                                 .skip_address_check = addresses[i].skip};
        pair(w, &o, &o);
        if (addresses[i].fits)
            TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
        else
            TURN_UNTIL(w, log_has(w, "the peer's certificate is not valid for its address"));
        cr_expect_eq(stats(w, 1, 2).active, addresses[i].fits, "%s", addresses[i].host);
        world_end(w);
        mem_free(cert);
        mem_free(key);
    }
}

Test(peers, long_requests_leave_a_connection_for_raft)
{
    struct world *w = world_new("http");
    struct heard h[6];

    open_member(w, 1, NULL);
    open_member(w, 2, NULL);
    start_member(w, 1);
    start_member(w, 2);
    introduce(w, 1, 2); /* 2 opens no streams to 1: messages go by POST */
    for (size_t i = 0; i < ARRAY_LEN(h); i++)
        ask(w, &h[i], 2, NULL, "/wait", 0);
    TURN_UNTIL(w, w->members[2].held_count >= (size_t)PEER_PARALLEL_MAX - 1);
    turn_for(w, 100);
    cr_expect_eq(w->members[2].held_count, (size_t)PEER_PARALLEL_MAX - 1);
    send_one(w, heartbeat(1, 2, 1));
    TURN_UNTIL(w, w->members[2].got.count == 1);
    world_end(w);
}

Test(peers, members_can_make_their_own_certificates)
{
    struct world *w = world_new("https");
    const char *hosts[] = {"127.0.0.1:2380", "[::1]:2380", "localhost"};
    char report[256] = "", *cert[2], *key[2], *again_cert, *again_key;
    struct tls_options o[2] = {0};
    struct stat before, after;

    for (size_t i = 0; i < 2; i++) {
        cr_assert_eq(tls_self_signed(path_in(w, i ? "two/peer" : "one/peer"), hosts, 3, 1, report, sizeof report,
                                     &cert[i], &key[i]),
                     OK, "%s", report);
        o[i] = (struct tls_options){.cert_file = cert[i], .key_file = key[i], .skip_verify = true};
    }
    cr_assert_eq(stat(key[0], &before), 0);
    cr_expect_eq(before.st_mode & 0777, 0600u);
    cr_assert_eq(tls_self_signed(path_in(w, "one/peer"), hosts, 3, 1, report, sizeof report, &again_cert, &again_key),
                 OK);
    cr_assert_eq(stat(again_key, &after), 0);
    cr_expect_eq(before.st_ino, after.st_ino, "what is there is used");
    cr_expect_eq(tls_self_signed("/proc/no", hosts, 3, 1, report, sizeof report, &again_cert, &again_key), ERR_IO);
    pair(w, &o[0], &o[1]);
    TURN_UNTIL(w, connected(w, 1, 2) && connected(w, 2, 1));
    send_one(w, heartbeat(1, 2, 4));
    TURN_UNTIL(w, w->members[2].got.count == 1);
    world_end(w);
    for (size_t i = 0; i < 2; i++) {
        mem_free(cert[i]);
        mem_free(key[i]);
    }
    mem_free(again_cert);
    mem_free(again_key);
}

/* --- a host with several addresses ---------------------------------------------------------------------------------------- */

/* As a name server would say it. */
static struct addrinfo *addresses_of(size_t count)
{
    struct addrinfo *list = NULL, **end = &list;
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};

    for (size_t i = 0; i < count; i++, end = &(*end)->ai_next) {
        char text[32];
        snprintf(text, sizeof text, "10.0.0.%zu", i);
        cr_assert_eq(getaddrinfo(text, "1", &hints, end), 0);
    }
    return list;
}

/* "012": the order in which the addresses of `host` are tried; then the one at `good` works, or
 * (-1) the first one does not. */
static const char *tried(struct peer_hosts *hosts, const char *host, size_t count, int good)
{
    static char order[16];
    struct peer_addresses a;
    const struct addrinfo *one;
    size_t at = 0;

    peer_addresses_init(&a, addresses_of(count), hosts, host);
    while ((one = peer_addresses_next(&a)) != NULL) {
        const struct sockaddr_in *in = (const struct sockaddr_in *)one->ai_addr;
        order[at] = (char)('0' + (ntohl(in->sin_addr.s_addr) & 0xff));
        if (good < 0 && at == 0)
            peer_addresses_remember(&a, hosts, host, false);
        if (order[at++] == '0' + good)
            peer_addresses_remember(&a, hosts, host, true);
    }
    order[at] = '\0';
    peer_addresses_deinit(&a);
    return order;
}

Test(peers, each_address_of_a_host_is_tried_and_the_one_that_worked_comes_first)
{
    struct peer_hosts *hosts = mem_zalloc(sizeof *hosts);
    char name[32];

    cr_expect_str_eq(tried(hosts, "a", 3, 1), "012");
    cr_expect_str_eq(tried(hosts, "a", 3, 1), "120");
    cr_expect_str_eq(tried(hosts, "b", 3, 2), "012", "another host");
    cr_expect_str_eq(tried(hosts, "a", 3, -1), "120");
    cr_expect_str_eq(tried(hosts, "a", 3, -1), "201", "somebody else was there: the next one begins");
    cr_expect_str_eq(tried(hosts, "a", 1, 0), "0", "the others are gone");
    for (size_t i = 0; i < 2 * PEER_HOSTS_MAX; i++) {
        snprintf(name, sizeof name, "c%zu", i);
        cr_expect_str_eq(tried(hosts, name, 2, 1), "01");
    }
    cr_expect_str_eq(tried(hosts, name, 2, 1), "10");
    cr_expect_str_eq(tried(hosts, "b", 3, 2), "012", "forgotten");
    mem_free(hosts);
}
