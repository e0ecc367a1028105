/* The pages, with the HTTP layer replaced by a recorder. */
#include <criterion/criterion.h>

#include <stdio.h>

#include "base/mem.h"
#include "server/pages/endpoints.h"
#include "tests/unit/support/leak_check.h"

TestSuite(endpoints, .fini = leak_check);

static struct answer {
    int count, status;
    char type[128], headers[256], body[4096];
} answer;

void http_reply(struct http_request *r, int status, const char *content_type, const char *headers, struct bytes body)
{
    (void)r;
    answer.count++;
    answer.status = status;
    snprintf(answer.type, sizeof answer.type, "%s", content_type);
    snprintf(answer.headers, sizeof answer.headers, "%s", headers);
    snprintf(answer.body, sizeof answer.body, "%.*s", (int)body.len, (const char *)body.data);
}

/* Enough of a query parser: a=b&c, nothing encoded. */
struct bytes http_query_next(struct arena *const arena, struct bytes *const query, const char *const name,
                             bool *const found)
{
    const char *p = (const char *)query->data, *end = p + query->len;

    (void)arena;
    *found = false;
    while (p < end) {
        const char *stop = memchr(p, '&', (size_t)(end - p)), *equals;

        if (stop == NULL)
            stop = end;
        equals = memchr(p, '=', (size_t)(stop - p));
        if (equals == NULL)
            equals = stop;
        if ((size_t)(equals - p) == strlen(name) && memcmp(p, name, strlen(name)) == 0) {
            *query = stop == end ? bytes_of(end, 0) : bytes_of(stop + 1, (size_t)(end - stop - 1));
            *found = true;
            return equals == stop ? bytes_of("", 0) : bytes_of(equals + 1, (size_t)(stop - equals - 1));
        }
        p = stop + 1;
    }
    return (struct bytes){0};
}

/* --- a member that is what the test says --- */

static struct member_state {
    unsigned alarms;
    bool no_leader, learner, slow;
    const char *serializable_error, *linearizable_error;
    const char *cluster, *storage;
    struct endpoint_read *waiting[4];
    size_t waiting_count;
    int reads[2]; /* linearizable, serializable */
} state;

static unsigned get_alarms(void *ctx)
{
    (void)ctx;
    return state.alarms;
}

static bool get_leader(void *ctx)
{
    (void)ctx;
    return !state.no_leader;
}

static bool get_learner(void *ctx)
{
    (void)ctx;
    return state.learner;
}

static void get_revision(void *ctx, struct http_request *r)
{
    (void)ctx;
    http_reply(r, 200, "application/json", "", BYTES_LIT("{}"));
}

static const char *get_cluster(void *ctx)
{
    (void)ctx;
    return state.cluster;
}

static const char *get_storage(void *ctx)
{
    (void)ctx;
    return state.storage;
}

static void do_read(void *ctx, bool serializable, struct endpoint_read *r)
{
    (void)ctx;
    state.reads[serializable]++;
    if (state.slow)
        state.waiting[state.waiting_count++] = r;
    else
        endpoint_read_done(r, serializable ? state.serializable_error : state.linearizable_error);
}

static void get_raft(void *ctx, struct buf *out)
{
    (void)ctx;
    buf_append_str(out, "{\"term\":2}");
}

static void get_metrics(void *ctx, bool client, struct buf *out)
{
    (void)ctx;
    (void)client;
    buf_append_str(out, "some 1\n");
}

static struct metrics *metrics;
static struct endpoints *endpoints;

static void say_gateway(void *ctx, struct http_request *r)
{
    (void)ctx;
    http_reply(r, 200, "", "", BYTES_LIT("gateway"));
}

static bool admit_all(void *ctx, bool client, const struct http_route *route, struct http_request *r)
{
    (void)ctx, (void)client, (void)route, (void)r;
    return true;
}

static void set_up(void)
{
    state = (struct member_state){.cluster = "3.7.0", .storage = "3.7.0"};
    answer = (struct answer){0};
    metrics = metrics_new();
    endpoints = endpoints_new(
        &(struct endpoint_options){.facts = {get_alarms, get_leader, get_learner, get_cluster, get_storage, do_read,
                                             get_raft, get_revision, get_metrics, admit_all, NULL, NULL, NULL},
                                   .metrics = metrics,
                                   .gateway = say_gateway});
}

static void tear_down(void)
{
    endpoints_free(endpoints);
    metrics_free(metrics);
}

static struct http_request request;

static void ask(struct http_options how, const char *method, const char *path, const char *query)
{
    answer = (struct answer){0};
    request = (struct http_request){.method = bytes_str(method), .path = bytes_str(path), .query = bytes_str(query)};
    how.handle(how.ctx, &request);
}

static void expect_page(const char *path, const char *query, int status, const char *body)
{
    ask(endpoints_client(endpoints), "GET", path, query);
    cr_expect_eq(answer.count, 1, "%s?%s", path, query);
    cr_expect_eq(answer.status, status, "%s?%s: %d", path, query, answer.status);
    cr_expect_str_eq(answer.body, body, "%s?%s: %s", path, query, answer.body);
}

Test(endpoints, a_healthy_member_answers_word_for_word, .init = set_up)
{
    expect_page("/version", "", 200, "{\"etcdserver\":\"3.7.5\",\"etcdcluster\":\"3.7.0\",\"storage\":\"3.7.0\"}");
    cr_expect_str_eq(answer.type, "application/json");
    expect_page("/health", "", 200, "{\"health\":\"true\",\"reason\":\"\"}");
    cr_expect_str_eq(answer.type, "text/plain; charset=utf-8");
    cr_expect_str_eq(answer.headers, "");
    expect_page("/livez", "", 200, "ok\n");
    cr_expect_str_eq(answer.headers, "X-Content-Type-Options: nosniff\r\n");
    expect_page("/livez", "verbose", 200, "[+]serializable_read ok\nok\n");
    expect_page("/readyz", "verbose=false", 200,
                "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\nok\n");
    expect_page("/readyz/linearizable_read", "verbose", 200, "[+]linearizable_read ok\nok\n");
    expect_page("/readyz", "exclude=linearizable_read&exclude=nonsense&exclude=non_learner&verbose", 200,
                "[+]data_corruption ok\n[+]serializable_read ok\nok\n");
    expect_page("/metrics", "", 200, "some 1\n");
    cr_expect_str_eq(answer.type, "text/plain; version=0.0.4; charset=utf-8; escaping=underscores");
    expect_page("/debug/vars", "", 200, answer.body);
    cr_expect_not_null(strstr(answer.body, "\"cmdline\": [\""));
    cr_expect_not_null(strstr(answer.body, "\"raft.status\": {\"term\":2}"));
    tear_down();
}

Test(endpoints, version_says_what_is_not_known_yet, .init = set_up)
{
    state.cluster = state.storage = NULL;
    expect_page("/version", "", 200,
                "{\"etcdserver\":\"3.7.5\",\"etcdcluster\":\"not_decided\",\"storage\":\"unknown\"}");
    tear_down();
}

Test(endpoints, health_names_the_first_trouble, .init = set_up)
{
    state.alarms = ENDPOINT_ALARM_NOSPACE | ENDPOINT_ALARM_CORRUPT;
    expect_page("/health", "", 503, "{\"health\":\"false\",\"reason\":\"ALARM NOSPACE\"}\n");
    expect_page("/health", "exclude=NOSPACE", 503, "{\"health\":\"false\",\"reason\":\"ALARM CORRUPT\"}\n");
    expect_page("/health", "exclude=CORRUPT&exclude=NOSPACE", 200, "{\"health\":\"true\",\"reason\":\"\"}");
    state.no_leader = true;
    state.linearizable_error = "etcdserver: request timed out";
    expect_page("/health", "serializable=true", 200, "{\"health\":\"true\",\"reason\":\"\"}");
    state.alarms = 0;
    expect_page("/health", "", 503, "{\"health\":\"false\",\"reason\":\"RAFT NO LEADER\"}\n");
    cr_expect_eq(state.reads[0], 1);
    cr_expect_eq(state.reads[1], 1);
    state.no_leader = false;
    expect_page("/health", "", 503,
                "{\"health\":\"false\",\"reason\":\"RANGE ERROR:etcdserver: request timed out\"}\n");
    cr_expect_str_eq(answer.headers, "X-Content-Type-Options: nosniff\r\n");
    tear_down();
}

Test(endpoints, a_full_disk_is_no_health, .init = set_up)
{
    state.alarms = ENDPOINT_DISK_FULL;
    expect_page("/health", "", 503,
                "{\"health\":\"false\",\"reason\":\"DISK NOSPACE: no space left on the disk of this member\"}\n");
    expect_page("/health", "exclude=NOSPACE", 200, "{\"health\":\"true\",\"reason\":\"\"}");
    expect_page("/readyz", "", 200, "ok\n");
    tear_down();
}

Test(endpoints, a_failed_check_is_named_beside_the_good_ones, .init = set_up)
{
    state.alarms = ENDPOINT_ALARM_CORRUPT | ENDPOINT_ALARM_NOSPACE;
    state.learner = true;
    state.linearizable_error = "etcdserver: request timed out";
    expect_page("/readyz", "", 503,
                "[-]data_corruption failed: alarm activated: CORRUPT\n[+]serializable_read ok\n"
                "[-]linearizable_read failed: etcdserver: request timed out\n"
                "[-]non_learner failed: not supported for learner\n\n");
    expect_page("/livez", "", 200, "ok\n");
    expect_page("/readyz/non_learner", "", 503, "[-]non_learner failed: not supported for learner\n\n");
    tear_down();
}

static const struct {
    const char *method, *path;
    int status;
    const char *body, *headers;
} others[] = {
    {"GET", "/", 404, "404 page not found\n", "X-Content-Type-Options: nosniff\r\n"},
    {"GET", "/readyz/nope", 404, "404 page not found\n", "X-Content-Type-Options: nosniff\r\n"},
    {"GET", "/livez/non_learner", 404, "404 page not found\n", "X-Content-Type-Options: nosniff\r\n"},
    {"GET", "/livezz", 404, "404 page not found\n", "X-Content-Type-Options: nosniff\r\n"},
    {"GET", "/versionx", 404, "404 page not found\n", "X-Content-Type-Options: nosniff\r\n"},
    {"POST", "/version", 405, "Method Not Allowed\n", "Allow: GET\r\nX-Content-Type-Options: nosniff\r\n"},
    {"HEAD", "/health", 405, "Method Not Allowed\n", "Allow: GET\r\nX-Content-Type-Options: nosniff\r\n"},
    {"PUT", "/readyz", 405, "Method Not Allowed\n", "Allow: GET\r\nX-Content-Type-Options: nosniff\r\n"},
    {"POST", "/metrics", 200, "some 1\n", ""},
    {"POST", "/v3/kv/range", 200, "gateway", ""},
    {"POST", "/v3beta/", 200, "gateway", ""},
    {"POST", "/v3alpha/kv/range", 404, "404 page not found\n", "X-Content-Type-Options: nosniff\r\n"},
};

Test(endpoints, other_paths_and_methods_are_refused_as_go_does, .init = set_up)
{
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        ask(endpoints_client(endpoints), others[i].method, others[i].path, "");
        cr_expect_eq(answer.status, others[i].status, "%s %s", others[i].method, others[i].path);
        cr_expect_str_eq(answer.body, others[i].body, "%s %s", others[i].method, others[i].path);
        cr_expect_str_eq(answer.headers, others[i].headers, "%s %s", others[i].method, others[i].path);
    }
    tear_down();
}

Test(endpoints, the_metrics_listener_has_only_its_own_pages, .init = set_up)
{
    static const struct {
        const char *path;
        int status;
    } rows[] = {{"/metrics", 200}, {"/health", 200},     {"/livez", 200},      {"/readyz/non_learner", 200},
                {"/version", 404}, {"/debug/vars", 404}, {"/v3/kv/range", 404}};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        ask(endpoints_metrics(endpoints, false), "GET", rows[i].path, "");
        cr_expect_eq(answer.status, rows[i].status, "%s", rows[i].path);
    }
    tear_down();
}

Test(endpoints, an_answer_waits_for_all_reads, .init = set_up)
{
    state.slow = true;
    ask(endpoints_client(endpoints), "GET", "/readyz", "");
    cr_assert_eq(state.waiting_count, 2);
    endpoint_read_done(state.waiting[1], NULL);
    cr_expect_eq(answer.count, 0);
    endpoint_read_done(state.waiting[0], NULL);
    cr_expect_eq(answer.count, 1);
    cr_expect_eq(answer.status, 200);
    tear_down();
}

Test(endpoints, a_client_that_goes_away_gets_no_answer, .init = set_up)
{
    state.slow = true;
    ask(endpoints_client(endpoints), "GET", "/health", "");
    cr_assert_not_null(request.gone);
    request.gone(&request);
    endpoint_read_done(state.waiting[0], NULL);
    cr_expect_eq(answer.count, 0);
    tear_down();
}

Test(endpoints, results_are_counted, .init = set_up)
{
    struct buf b = {0};

    state.linearizable_error = "slow";
    ask(endpoints_client(endpoints), "GET", "/health", "");
    ask(endpoints_client(endpoints), "GET", "/health", "serializable=true");
    ask(endpoints_client(endpoints), "GET", "/readyz", "");
    metrics_render(metrics, NULL, &b);
    buf_append_byte(&b, 0);
    cr_expect_not_null(strstr((char *)b.data, "etcd_server_health_failures 1\n"));
    cr_expect_not_null(strstr((char *)b.data, "etcd_server_health_success 1\n"));
    cr_expect_not_null(
        strstr((char *)b.data, "etcd_server_healthcheck{name=\"linearizable_read\",type=\"readyz\"} 0\n"));
    cr_expect_not_null(
        strstr((char *)b.data,
               "etcd_server_healthchecks_total{name=\"serializable_read\",status=\"success\",type=\"readyz\"} 1\n"));
    buf_deinit(&b);
    tear_down();
}

Test(endpoints, the_revision_page_takes_only_get, .init = set_up)
{
    ask(endpoints_client(endpoints), "GET", "/orlop/revision", "time=5");
    cr_expect_eq(answer.status, 200);
    ask(endpoints_client(endpoints), "POST", "/orlop/revision", "time=5");
    cr_expect_eq(answer.status, 405);
    tear_down();
}
