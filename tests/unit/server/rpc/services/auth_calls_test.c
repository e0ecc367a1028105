/* Every RPC of the table, by every kind of caller, with authentication disabled and enabled: each caller may do exactly
 * what the rule allows. A token that is no longer valid is rejected, even if its connection and every loop have cached
 * it. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "client/grpc/client.h"
#include "proto/pb.h"
#include "server/auth/jwt.h"
#include "server/config/config.h"
#include "server/rpc/rpc_private.h"
#include "server/rpc/rpc_table.h"
#include "server/start/start.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"

TestSuite(auth_calls, .fini = leak_check, .timeout = 120);

/* --- the table ------------------------------------------------------------------------------------------------------ */

struct row {
    const char *service, *name;
    enum auth_rule rule;
};

static const struct row rows[] = {
#define ROW(service, name, kind, auth, learner, handler) {service, name, AUTH_##auth},
    RPC_LIST(ROW)
#undef ROW
#define ROW(service, name, auth, start, message, half_close, writable, closed) {service, name, AUTH_##auth},
        RPC_BIDI_LIST(ROW)
#undef ROW
};

/* Requests that access the key k or its lease 9, and a user that can be added. All other RPCs send an empty message. */
static const struct {
    const char *name;
    struct bytes message;
} messages[] = {
    {"Range", BYTES_LIT("\x0a\1k")},
    {"RangeStream", BYTES_LIT("\x0a\1k")},
    {"Put", BYTES_LIT("\x0a\1k")},
    {"DeleteRange", BYTES_LIT("\x0a\1k")},
    {"Txn", BYTES_LIT("\x0a\3\x1a\1k")},
    {"LeaseRevoke", BYTES_LIT("\x08\x09")},
    {"LeaseTimeToLive", BYTES_LIT("\x08\x09\x10\1")},
    {"LeaseKeepAlive", BYTES_LIT("\x08\x09")},
    {"Watch", BYTES_LIT("\x0a\3\x0a\1k")},
    {"Lock", BYTES_LIT("\x0a\1k\x10\x63")},
    {"Unlock", BYTES_LIT("\x0a\3k/x")},
    {"Campaign", BYTES_LIT("\x0a\1k\x10\x63")},
    {"Proclaim", BYTES_LIT("\x0a\7\x12\3k/x\x20\x63")},
    {"Leader", BYTES_LIT("\x0a\1k")},
    {"Observe", BYTES_LIT("\x0a\1k")},
    {"Resign", BYTES_LIT("\x0a\5\x12\3k/x")},
    {"UserAdd", BYTES_LIT("\x0a\1n")},
};

static struct bytes message_of(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(messages); i++)
        if (strcmp(messages[i].name, name) == 0)
            return messages[i].message;
    return (struct bytes){0};
}

enum who { NOBODY, BAD_TOKEN, WITHOUT_RIGHTS, WITH_RIGHTS, ROOT, WHO_COUNT };

static const char empty[] = "user name is empty", bad[] = "invalid auth token", denied[] = "permission denied",
                  old[] = "revision of auth store is old";

/* The expected error; NULL: the call is allowed. */
static const char *wanted(enum auth_rule rule, enum who who)
{
    bool rights = rule == AUTH_KEYS || rule == AUTH_SELF || rule == AUTH_ROOT;

    if (rule == AUTH_NONE || who == ROOT)
        return NULL;
    if (who == BAD_TOKEN)
        return bad;
    if (who == NOBODY)
        return rule == AUTH_TOKEN ? NULL : empty;
    return rights && !(who == WITH_RIGHTS && rule == AUTH_KEYS) ? denied : NULL;
}

/* --- a member, and calls to it ---------------------------------------------------------------------------------------- */

enum {
    CONNECTIONS = 8, /* the main loop keeps four of them, if there is another loop */
    PATIENCE_MS = 30000
};

struct member {
    char dir[32], url[64];
    struct config *config;
    struct start *server;
    sem_t ready;
    pthread_t thread;
    struct client_loop *loop;
    struct client *clients[CONNECTIONS], *client; /* the one in use */
    uint64_t patience_ms;                         /* for a response */
};

static void *run(void *server)
{
    cr_expect_eq(start_run(server), START_STOPPED, "%s", start_why(server));
    return NULL;
}

static void ready(void *semaphore)
{
    sem_post(semaphore);
}

static void start(struct member *m, const char *tokens, const char *threads)
{
    char data[64], urls[96], report[512] = "";
    const char *argv[] = {"orlop",           data,   urls,    "--advertise-client-urls=http://127.0.0.1:1",
                          "--bcrypt-cost=4", tokens, threads, NULL};
    char *no_environment[] = {NULL};
    struct config_exit exit;

    signal(SIGPIPE, SIG_IGN);
    strcpy(m->dir, "/tmp/orlop-auth-XXXXXX");
    temp_dir_make(m->dir);
    snprintf(m->url, sizeof m->url, "unix://%s/socket", m->dir);
    snprintf(data, sizeof data, "--data-dir=%s/data", m->dir);
    snprintf(urls, sizeof urls, "--listen-client-urls=%s", m->url);
    cr_assert_eq(config_load(7, (char **)(uintptr_t)argv, no_environment, &m->config, &exit), CONFIG_OK);
    cr_assert_eq(config_close_listeners(m->config, report, sizeof report), OK, "%s", report);
    sem_init(&m->ready, 0, 0);
    m->server = start_new(&(struct start_options){.host = {.config = m->config, .ready = ready, .ctx = &m->ready}});
    cr_assert_eq(pthread_create(&m->thread, NULL, run, m->server), 0);
    sem_wait(&m->ready);
    m->loop = client_loop_new();
    for (size_t i = 0; i < CONNECTIONS; i++)
        cr_assert_eq(
            client_connect(m->loop, &(struct client_options){.url = m->url}, report, sizeof report, &m->clients[i]), OK,
            "%s", report);
    m->client = m->clients[0];
    m->patience_ms = PATIENCE_MS;
}

static void stop(struct member *m)
{
    client_loop_free(m->loop);
    start_stop(m->server);
    pthread_join(m->thread, NULL);
    start_free(m->server);
    config_free(m->config);
    temp_dir_remove(m->dir);
}

struct answer {
    bool over, streams;
    uint32_t code;
    char text[256];
    struct buf message;
};

static void take_message(void *ctx, struct client_call *call, struct bytes message)
{
    struct answer *a = ctx;

    (void)call;
    buf_clear(&a->message);
    buf_append_bytes(&a->message, message);
    a->over = a->streams; /* the first message is enough */
}

static void take_end(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct answer *a = ctx;

    (void)call;
    a->over = true;
    a->code = status->code;
    snprintf(a->text, sizeof a->text, "%.*s", (int)status->text.len, (const char *)status->text.data);
}

static bool is_stream(const char *name)
{
    static const char *const streams[] = {"Watch", "LeaseKeepAlive", "Snapshot", "RangeStream", "Observe"};

    for (size_t i = 0; i < ARRAY_LEN(streams); i++)
        if (strcmp(name, streams[i]) == 0)
            return true;
    return false;
}

/* The caller frees the response's message. */
static struct answer ask(struct member *m, const char *service, const char *name, struct bytes message,
                         const char *token)
{
    struct answer a = {.streams = is_stream(name)};
    struct client_header header = {"token", token};
    char path[128];
    struct client_call_options o = {.path = path,
                                    .timeout_ms = m->patience_ms,
                                    .headers = &header,
                                    .header_count = token != NULL,
                                    .message = take_message,
                                    .closed = take_end,
                                    .ctx = &a};
    struct client_call *call;

    snprintf(path, sizeof path, "/%s/%s", service, name);
    call = client_call_start(m->client, &o);
    client_call_send(call, message, true);
    while (!a.over)
        client_loop_step(m->loop, -1);
    if (a.streams && a.text[0] == '\0')
        client_call_cancel(call);
    return a;
}

static void do_it(struct member *m, const char *service, const char *name, struct bytes message, const char *token)
{
    struct answer a = ask(m, service, name, message, token);

    cr_assert_eq(a.code, 0, "%s: %s", name, a.text);
    buf_deinit(&a.message);
}

#define AUTH(name, bytes) do_it(m, "etcdserverpb.Auth", name, BYTES_LIT(bytes), NULL)

static char *login(struct member *m, struct bytes name_and_password)
{
    struct answer a = ask(m, "etcdserverpb.Auth", "Authenticate", name_and_password, NULL);
    struct arena arena = {0};
    Etcdserverpb__AuthenticateResponse *r = (Etcdserverpb__AuthenticateResponse *)pb_decode(
        &etcdserverpb__authenticate_response__descriptor, &arena, buf_bytes(&a.message));
    char *token;

    cr_assert_eq(a.code, 0, "%s", a.text);
    token = mem_strdup(r->token);
    arena_deinit(&arena);
    buf_deinit(&a.message);
    return token;
}

/* --- the test ------------------------------------------------------------------------------------------------------------ */

/* The auth error; NULL: the call was allowed, whatever its result. A watch reports the error in its first message. */
static const char *refusal(const struct answer *a)
{
    static const char *const all[] = {empty, bad, denied, old};

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        if (strstr(a->text, all[i]) != NULL ||
            (a->message.len > 0 && memmem(a->message.data, a->message.len, all[i], strlen(all[i])) != NULL))
            return all[i];
    return NULL;
}

static void call_all(struct member *m, enum who who, const char *token, bool on)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *want = on ? wanted(rows[i].rule, who) : NULL, *got;
        struct answer a;
        if (strcmp(rows[i].name, "AuthDisable") == 0 && want == NULL)
            continue; /* at the end */
        if (strcmp(rows[i].name, "Observe") == 0 && want == NULL)
            m->patience_ms = 100; /* there is no leader, so nothing is sent */
        a = ask(m, rows[i].service, rows[i].name, message_of(rows[i].name), token);
        m->patience_ms = PATIENCE_MS;
        got = refusal(&a);
        cr_expect_eq(got, want, "%s by %d, %s: \"%s\" instead of \"%s\" (%s)", rows[i].name, who, on ? "on" : "off",
                     got == NULL ? "yes" : got, want == NULL ? "yes" : want, a.text);
        buf_deinit(&a.message);
    }
}

static void make_users(struct member *m)
{
    do_it(m, "etcdserverpb.Lease", "LeaseGrant", BYTES_LIT("\x08\x64\x10\x09"), NULL);
    do_it(m, "etcdserverpb.KV", "Put", BYTES_LIT("\x0a\1k\x18\x09"), NULL);
    AUTH("RoleAdd", "\x0a\1r");
    AUTH("RoleGrantPermission", "\x0a\1r\x12\x08\x08\2\x12\1k\x1a\1l");
    AUTH("UserAdd", "\x0a\4with\x12\1p");
    AUTH("UserAdd", "\x0a\7without\x12\1p");
    AUTH("UserAdd", "\x0a\4root\x12\1p");
    AUTH("UserGrantRole", "\x0a\4with\x12\1r");
    AUTH("UserGrantRole", "\x0a\4root\x12\4root");
    AUTH("AuthEnable", "");
}

Test(auth_calls, everybody_may_do_what_the_table_says)
{
    struct member member, *m = &member;
    char *tokens[WHO_COUNT] = {[BAD_TOKEN] = (char *)"bad"};

    start(m, "--auth-token=simple", "--io-threads=1");
    call_all(m, NOBODY, NULL, false);
    call_all(m, BAD_TOKEN, "bad", false);
    make_users(m);
    tokens[WITHOUT_RIGHTS] = login(m, BYTES_LIT("\x0a\7without\x12\1p"));
    tokens[WITH_RIGHTS] = login(m, BYTES_LIT("\x0a\4with\x12\1p"));
    tokens[ROOT] = login(m, BYTES_LIT("\x0a\4root\x12\1p"));
    for (enum who who = NOBODY; who < WHO_COUNT; who++)
        call_all(m, who, tokens[who], true);
    do_it(m, "etcdserverpb.Auth", "AuthDisable", (struct bytes){0}, tokens[ROOT]);
    for (enum who who = WITHOUT_RIGHTS; who < WHO_COUNT; who++)
        mem_free(tokens[who]);
    stop(m);
}

/* --- tokens that become invalid ----------------------------------------------------------------------------------- */

static const char *get_refusal(struct member *m, const char *token)
{
    struct answer a = ask(m, "etcdserverpb.KV", "Range", BYTES_LIT("\x0a\1k"), token);
    const char *why = refusal(&a);

    buf_deinit(&a.message);
    return why;
}

/* On every connection, more than once, because the first result is cached. */
static void expect_gets(struct member *m, const char *token, const char *want, const char *when)
{
    for (size_t i = 0; i < 3 * CONNECTIONS; i++) {
        const char *got;

        m->client = m->clients[i % CONNECTIONS];
        got = get_refusal(m, token);
        cr_expect_eq(got, want, "%s, connection %zu: \"%s\" instead of \"%s\"", when, i % CONNECTIONS,
                     got == NULL ? "yes" : got, want == NULL ? "yes" : want);
    }
    m->client = m->clients[0]; /* so that the other connections send no other token meanwhile */
}

static void do_as_root(struct member *m, const char *name, struct bytes message)
{
    char *root = login(m, BYTES_LIT("\x0a\4root\x12\1p"));

    do_it(m, "etcdserverpb.Auth", name, message, root);
    mem_free(root);
}

static void expect_end(struct member *m, const char *change, struct bytes message, const char *want)
{
    char *token = login(m, BYTES_LIT("\x0a\4with\x12\1p"));

    expect_gets(m, token, NULL, "before");
    do_as_root(m, change, message);
    if (strcmp(change, "AuthDisable") == 0) {
        expect_gets(m, token, NULL, "while nobody is asked");
        AUTH("AuthEnable", "");
    }
    expect_gets(m, token, want, change);
    mem_free(token);
}

static void expect_ends(struct member *m, bool dated)
{
    make_users(m);
    expect_end(m, "UserChangePassword", BYTES_LIT("\x0a\4with\x12\1p"), dated ? old : bad);
    expect_end(m, "AuthDisable", (struct bytes){0}, dated ? old : bad);
    expect_end(m, "RoleRevokePermission", BYTES_LIT("\x0a\1r\x12\1k\x1a\1l"), dated ? old : denied);
    do_as_root(m, "RoleGrantPermission", BYTES_LIT("\x0a\1r\x12\x08\x08\2\x12\1k\x1a\1l"));
    expect_end(m, "UserDelete", BYTES_LIT("\x0a\4with"), dated ? old : bad);
}

Test(auth_calls, a_known_token_ends_with_what_it_stands_for)
{
    struct member m;

    start(&m, "--auth-token=simple", "--io-threads=2");
    expect_ends(&m, false);
    stop(&m);
}

/* Uses the token briefly. Returns whether that happened within its TTL. */
static bool use_in_time(struct member *m, const char *token, uint64_t since_ms)
{
    bool good = get_refusal(m, token) == NULL && get_refusal(m, token) == NULL;
    bool in_time = monotonic_ms() - since_ms < 1000;

    cr_expect(good || !in_time);
    return good && in_time;
}

Test(auth_calls, a_known_token_ends_a_while_after_its_last_use)
{
    struct member m;
    char *token = NULL;
    uint64_t since_ms;

    start(&m, "--auth-token-ttl=1", "--io-threads=1");
    make_users(&m);
    do { /* repeats if the machine stalls for a second */
        mem_free(token);
        since_ms = monotonic_ms();
        token = login(&m, BYTES_LIT("\x0a\4with\x12\1p"));
    } while (!use_in_time(&m, token, since_ms));
    let_pass_ms(1001); /* the TTL */
    cr_expect_eq(get_refusal(&m, token), bad);
    mem_free(token);
    stop(&m);
}

static void write_secret(const char *file, const char *secret)
{
    FILE *f = fopen(file, "w");

    cr_assert_not_null(f);
    fputs(secret, f);
    fclose(f);
}

/* A token for the user `with`, at a future auth revision. */
static char *sign(const char *flag, int64_t ends_s)
{
    char report[256];
    struct buf token = {0};
    struct jwt_signer by;
    struct jwt *j;

    cr_assert_eq(jwt_open(strchr(flag, ','), NULL, report, sizeof report, &j), OK, "%s", report);
    by = jwt_signer(j);
    cr_assert_eq(jwt_sign(&by, "with", 1000000, ends_s - by.ttl_s, &token), OK);
    buf_append_byte(&token, '\0');
    jwt_key_unref(by.key);
    jwt_free(j);
    return (char *)token.data;
}

static void expect_end_of_life(struct member *m, const char *flag)
{
    int64_t ends_s = time(NULL) + 2;
    char *token = sign(flag, ends_s);

    for (size_t i = 0, ended = 0; ended < CONNECTIONS; i++) {
        int64_t before_s = time(NULL);
        const char *got;

        m->client = m->clients[i % CONNECTIONS];
        got = get_refusal(m, token);
        if (time(NULL) < ends_s)
            cr_expect_eq(got, NULL, "%s", got);
        if (before_s >= ends_s)
            cr_expect_eq(got, bad);
        ended += before_s >= ends_s;
        let_pass_ms(ended > 0 ? 0 : 10);
    }
    mem_free(token);
}

/* The key file is checked once a second. */
static void expect_end_of_key(struct member *m, const char *flag, const char *file)
{
    char *token = sign(flag, time(NULL) + 1000);

    expect_gets(m, token, NULL, "by the first key");
    write_secret(file, "another one");
    for (size_t i = 0; i < CONNECTIONS; i++) {
        m->client = m->clients[i];
        UNTIL(get_refusal(m, token) != NULL);
    }
    expect_gets(m, token, bad, "by the next key");
    mem_free(token);
}

Test(auth_calls, a_known_signed_token_ends_with_its_time_its_key_and_what_it_stands_for)
{
    char file[] = "/tmp/orlop-secret-XXXXXX", flag[128];
    struct member m;

    cr_assert_eq(close(mkstemp(file)), 0);
    write_secret(file, "one");
    snprintf(flag, sizeof flag, "--auth-token=jwt,sign-method=HS256,ttl=10m,priv-key=%s", file);
    start(&m, flag, "--io-threads=2");
    expect_ends(&m, true);
    do_as_root(&m, "UserAdd", BYTES_LIT("\x0a\4with\x12\1p"));
    do_as_root(&m, "UserGrantRole", BYTES_LIT("\x0a\4with\x12\1r"));
    expect_end_of_life(&m, flag);
    expect_end_of_key(&m, flag, file);
    stop(&m);
    unlink(file);
}
