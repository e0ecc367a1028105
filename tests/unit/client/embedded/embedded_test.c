/* Members inside this process, by orlop.h alone. What their calls answer is tests/etcd/conformance'
 * subject. */
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/prng.h"
#include "client/orlop.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"

/* It loses its way in the thread-local memory of libraries that were opened late, as the server's
 * part of liborlop is. */
const char *__lsan_default_options(void)
{
    return "use_tls=0";
}

/* What libcrypto, the C library and its loader keep there themselves. */
const char *__lsan_default_suppressions(void)
{
    return "leak:CRYPTO_zalloc\nleak:__cxa_thread_atexit_impl\nleak:ld-linux\n";
}

static char folder[] = "/tmp/orlop-embedded-XXXXXX";

static void make_folder(void)
{
    signal(SIGPIPE, SIG_DFL); /* it would end the test */
    temp_dir_make(folder);
    setenv("TMPDIR", folder, 1);
}

static void remove_folder(void)
{
    temp_dir_remove(folder);
    leak_check();
}

TestSuite(embedded, .init = make_folder, .fini = remove_folder, .timeout = 240);

static void quiet(void *ctx, enum orlop_level level, const char *line)
{
    (void)ctx;
    if (level >= ORLOP_ERROR)
        fprintf(stderr, "%s\n", line);
}

static struct orlop_server *start(const char *data_dir, const char *const *flags)
{
    char why[1024] = "";
    struct orlop_server_options o = {ORLOP_SERVER_OPTIONS, .data_dir = data_dir, .flags = flags, .log = quiet};
    struct orlop_server *s = orlop_server_start(&o, why, sizeof why);

    cr_assert_not_null(s, "%s", why);
    return s;
}

static int64_t put(struct orlop_client *c, const char *key, const char *value)
{
    struct orlop_reply *r = orlop_call(orlop_put(c, orlop_str(key), orlop_str(value)));
    int64_t revision = orlop_number(r, ORLOP_HEADER_REVISION);

    cr_expect_eq(orlop_code(r), ORLOP_OK, "%s", orlop_text(r));
    orlop_reply_free(r);
    return revision;
}

static void expect_value(struct orlop_client *c, const char *key, const char *value)
{
    struct orlop_reply *r = orlop_call(orlop_get(c, orlop_str(key)));
    size_t count;
    const struct orlop_kv *kv = orlop_kvs(r, &count);

    cr_expect_eq(orlop_code(r), ORLOP_OK, "%s", orlop_text(r));
    cr_assert_eq(count, value == NULL ? 0 : 1, "%s: %zu pairs", key, count);
    if (value != NULL)
        cr_expect(kv->value.len == strlen(value) && memcmp(kv->value.data, value, kv->value.len) == 0);
    orlop_reply_free(r);
}

Test(embedded, what_is_put_is_there_and_stays)
{
    char dir[64];
    struct orlop_server *s;
    struct orlop_client *c;

    snprintf(dir, sizeof dir, "%s/data", folder);
    s = start(dir, NULL);
    c = orlop_server_client(s);
    expect_value(c, "k", NULL);
    cr_expect_eq(put(c, "k", "v"), 2);
    expect_value(c, "k", "v");
    orlop_client_free(c);
    orlop_server_stop(s);

    s = start(dir, NULL);
    c = orlop_server_client(s);
    expect_value(c, "k", "v");
    orlop_client_free(c);
    orlop_server_stop(s);
}

static void done(struct orlop_request *request)
{
    struct orlop_reply *r = orlop_call(request);

    cr_expect_eq(orlop_code(r), ORLOP_OK, "%s", orlop_text(r));
    orlop_reply_free(r);
}

static void refused(struct orlop_request *request, const char *why)
{
    struct orlop_reply *r = orlop_call(request);

    cr_expect(strstr(orlop_text(r), why) != NULL, "%s", orlop_text(r));
    orlop_reply_free(r);
}

Test(embedded, strings_go_in_and_out)
{
    struct orlop_server *s = start(NULL, NULL);
    struct orlop_client *c = orlop_server_client(s);
    char *value;

    cr_expect_eq(orlop_get_str(c, "greeting", &value), ORLOP_NOT_FOUND);
    cr_expect_null(value);
    cr_expect_eq(orlop_put_str(c, "greeting", "hello"), ORLOP_OK);
    cr_expect_eq(orlop_get_str(c, "greeting", &value), ORLOP_OK);
    cr_expect_str_eq(value, "hello");
    orlop_str_free(value);
    done(orlop_put(c, orlop_str("greeting"), (struct orlop_bytes){"a\0b", 3}));
    cr_expect_eq(orlop_get_str(c, "greeting", &value), ORLOP_FAILED_PRECONDITION, "it would be cut");
    orlop_client_free(c);
    orlop_server_stop(s);
}

Test(embedded, a_program_sees_the_many_pairs_that_it_wrote)
{
    enum { PAIRS = 3000, KEYS = 1000 };
    static char keys[PAIRS][16], values[PAIRS][16];
    static struct orlop_kv pairs[PAIRS];
    struct orlop_server *s = start(NULL, NULL);
    struct orlop_client *c = orlop_server_client(s);
    struct orlop_stream *all = orlop_open(orlop_with(orlop_follow(c, orlop_str("n/")), ORLOP_PREFIX, 1), NULL, NULL);
    struct orlop_reply *r, *view;

    for (int i = 0; i < PAIRS; i++) {
        snprintf(keys[i], sizeof keys[i], "n/%d", i % KEYS);
        snprintf(values[i], sizeof values[i], "%d", i / KEYS);
        pairs[i] = (struct orlop_kv){.key = orlop_str(keys[i]), .value = orlop_str(values[i])};
    }
    r = orlop_call(orlop_put_all(c, pairs, PAIRS));
    cr_expect_eq(orlop_code(r), ORLOP_OK, "%s", orlop_text(r));
    cr_expect_eq(orlop_count(r), PAIRS);
    view = orlop_view(all, orlop_number(r, ORLOP_HEADER_REVISION), 20000);
    cr_expect_eq(orlop_count(view), KEYS);
    for (int i = 0; i < KEYS; i++) {
        const struct orlop_kv *kv = orlop_find(view, orlop_str(keys[i]));
        cr_assert(kv != NULL && kv->version == PAIRS / KEYS && *(const char *)kv->value.data == '2', "%s", keys[i]);
    }
    orlop_reply_free(view);
    orlop_reply_free(r);
    put(c, "elsewhere", "");
    view = orlop_view(all, PAIRS + 2, 20000);
    cr_expect_eq(orlop_code(view), ORLOP_OK, "%s", orlop_text(view));
    orlop_reply_free(view);
    orlop_close(all);
    orlop_client_free(c);
    orlop_server_stop(s);
}

/* Also when the program ends at once. */
Test(embedded, a_session_takes_its_keys_with_it)
{
    struct orlop_server *s = start(NULL, NULL);
    struct orlop_client *c = orlop_server_client(s), *other = orlop_server_client(s);
    struct orlop_stream *session = orlop_open(orlop_session(c, 600), NULL, NULL);
    struct orlop_reply *r = orlop_next(session, 20000);
    int64_t lease = orlop_number(r, ORLOP_LEASE_ID);

    cr_expect_gt(lease, 0);
    done(orlop_with(orlop_put(c, orlop_str("here"), orlop_str("")), ORLOP_LEASE, lease));
    expect_value(other, "here", "");
    orlop_reply_free(r);
    orlop_close(session);
    orlop_client_free(c);
    expect_value(other, "here", NULL);
    orlop_client_free(other);
    orlop_server_stop(s);
}

static struct orlop_client *client_as(struct orlop_server *s, const char *user, const char *password)
{
    return orlop_server_client_as(s, &(struct orlop_options){ORLOP_OPTIONS, .user = user, .password = password});
}

/* Whoever holds the member is its master; a client that is somebody may do what he may, also by the
 * quick way of a get. */
Test(embedded, users_have_their_rights_and_the_program_has_all)
{
    struct orlop_server *s = start(NULL, (const char *const[]){"--bcrypt-cost=4", NULL});
    struct orlop_client *master = orlop_server_client(s), *me = client_as(s, "me", "pw"),
                        *nobody = client_as(s, "x", "y");
    struct orlop_stream *watch;
    struct orlop_reply *r;

    put(master, "mine", "1");
    put(master, "other", "1");
    expect_value(me, "other", "1"); /* nobody is asked yet */
    done(orlop_user_add(master, "root", NULL));
    done(orlop_user_grant(master, "root", "root"));
    done(orlop_role_add(master, "role"));
    done(orlop_role_grant(master, "role", ORLOP_READ_WRITE, orlop_str("mine")));
    done(orlop_user_add(master, "me", "pw"));
    done(orlop_user_grant(master, "me", "role"));
    done(orlop_auth_enable(master));

    expect_value(me, "mine", "1");
    put(me, "mine", "2");
    refused(orlop_get(me, orlop_str("other")), "etcdserver: permission denied");
    refused(orlop_put(me, orlop_str("other"), orlop_str("")), "etcdserver: permission denied");
    refused(orlop_users(me), "etcdserver: permission denied");
    refused(orlop_get(nobody, orlop_str("mine")), "etcdserver: authentication failed");

    watch = orlop_open(orlop_with(orlop_watch(master, orlop_str("other")), ORLOP_REVISION, 1), NULL, NULL);
    put(master, "other", "2");
    expect_value(master, "other", "2");
    done(orlop_user_password(master, "me", "new")); /* his token is over */
    refused(orlop_get(me, orlop_str("mine")), "etcdserver: authentication failed");
    orlop_client_set_user(me, "me", "new");
    expect_value(me, "mine", "2");
    orlop_client_set_user(me, NULL, NULL); /* logging out gives no root access */
    refused(orlop_get(me, orlop_str("other")), "etcdserver: user name is empty");
    refused(orlop_delete(me, orlop_str("other")), "etcdserver: user name is empty");
    r = orlop_next(watch, 60000);
    cr_expect(r != NULL && orlop_code(r) == ORLOP_OK);
    orlop_reply_free(r);
    orlop_close(watch);
    done(orlop_auth_disable(master));
    expect_value(nobody, "other", "2");

    orlop_client_free(nobody);
    orlop_client_free(me);
    orlop_client_free(master);
    orlop_server_stop(s);
}

Test(embedded, options_that_make_no_sense_inside_are_refused)
{
    static const struct {
        const char *why;
        struct orlop_options o;
    } rows[] = {
        {"ORLOP_OPTIONS", {.user = "me"}},
        {"no endpoints", {ORLOP_OPTIONS, .user = "me", .endpoints = "127.0.0.1:1"}},
        {"neither `user` nor `token`", {ORLOP_OPTIONS}},
        {"line break", {ORLOP_OPTIONS, .token = "a\n"}},
    };
    struct orlop_server *s = start(NULL, NULL);

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct orlop_client *c = orlop_server_client_as(s, &rows[i].o);
        refused(orlop_get(c, orlop_str("k")), rows[i].why);
        orlop_client_free(c);
    }
    orlop_server_stop(s);
}

/* The member's thread has the answer, and the program sleeps on the descriptor. */
Test(embedded, a_client_with_a_loop_of_its_own_hears_of_answers)
{
    struct orlop_server *s = start(NULL, NULL);
    struct orlop_options o = {ORLOP_OPTIONS, .user = "me", .own_loop = true};
    struct orlop_client *c = orlop_server_client_as(s, &o);
    struct orlop_stream *put = orlop_open(orlop_put(c, orlop_str("k"), orlop_str("v")), NULL, NULL);
    struct pollfd fd = {orlop_client_fd(c), POLLIN, 0};
    struct orlop_reply *r = NULL;

    for (int i = 0; i < 10 && r == NULL; i++) {
        cr_assert_eq(poll(&fd, 1, 20000), 1);
        orlop_client_step(c);
        r = orlop_next(put, 0);
    }
    cr_expect(r != NULL && orlop_code(r) == ORLOP_OK);
    orlop_reply_free(r);
    orlop_close(put);
    orlop_client_free(c);
    orlop_server_stop(s);
}

/* A get does not go the way of other calls. Its message must not tell. */
Test(embedded, a_get_is_answered_as_by_the_handlers)
{
    static const struct {
        enum orlop_option option;
        const char *message; /* the same request, encoded */
        size_t len;
    } cases[] = {
        {ORLOP_LIMIT, "\x0a\x01k", 3},
        {ORLOP_KEYS_ONLY, "\x0a\x01k\x40\x01", 5},
        {ORLOP_COUNT_ONLY, "\x0a\x01k\x48\x01", 5},
        {ORLOP_LIMIT, "\x0a\x01n", 3}, /* is not there */
    };
    struct orlop_server *s = start(NULL, NULL);
    struct orlop_client *c = orlop_server_client(s);

    put(c, "k", "v");
    for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) { /* the second time from memory */
        size_t n = i % (sizeof cases / sizeof *cases);
        struct orlop_bytes key = {cases[n].message + 2, 1};
        struct orlop_reply *got = orlop_call(orlop_with(orlop_get(c, key), cases[n].option, 1));
        struct orlop_reply *raw =
            orlop_call(orlop_raw(c, "/etcdserverpb.KV/Range", (struct orlop_bytes){cases[n].message, cases[n].len}));
        struct orlop_bytes a = orlop_message(got), b = orlop_message(raw);

        cr_expect(a.len == b.len && a.len > 0 && memcmp(a.data, b.data, a.len) == 0, "case %zu", i);
        cr_expect_eq(orlop_number(got, ORLOP_LEADER_ID), orlop_number(got, ORLOP_MEMBER_ID), "case %zu", i);
        orlop_reply_free(got);
        orlop_reply_free(raw);
    }
    orlop_client_free(c);
    orlop_server_stop(s);
}

enum { LISTED_KEYS = 9000, LISTED_KEY_BYTES = 6 };

static struct orlop_bytes listed_key(char text[16], uint64_t number)
{
    snprintf(text, 16, "k%05u", (unsigned)number);
    return orlop_str(text);
}

/* Values from empty to larger than a slice, and more deleted keys in a row than a slice passes. */
static void fill_for_lists(struct orlop_client *c, struct prng *prng)
{
    static uint8_t value[300000];
    char key[16], end[16];

    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (uint8_t)prng_below(prng, 256);
    for (unsigned i = 0; i < LISTED_KEYS;) {
        struct orlop_request *txn = orlop_txn(c);

        do {
            const size_t len = i % 1000 == 999 ? sizeof value : prng_below(prng, i % 50 == 0 ? 5000 : 100);

            orlop_txn_then(txn,
                           orlop_put(c, listed_key(key, i), (struct orlop_bytes){value + sizeof value - len, len}));
        } while (++i % 100 != 0);
        orlop_reply_free(orlop_call(txn));
    }
    orlop_reply_free(orlop_call(orlop_until(orlop_delete(c, listed_key(key, 3000)), listed_key(end, 5500))));
}

struct listed {
    uint64_t first, end, limit;
    bool keys_only;
};

static struct orlop_request *request_of(struct orlop_client *c, const struct listed *l)
{
    char key[16], end[16];
    struct orlop_request *r = orlop_until(orlop_get(c, listed_key(key, l->first)), listed_key(end, l->end));

    return orlop_with(orlop_with(r, ORLOP_LIMIT, (int64_t)l->limit), ORLOP_KEYS_ONLY, l->keys_only);
}

static void expect_scan(struct orlop_request *request, const struct orlop_reply *whole)
{
    struct orlop_stream *s = orlop_open(request, NULL, NULL);
    size_t left, count;
    const struct orlop_kv *expected = orlop_kvs(whole, &left);

    for (struct orlop_reply *page; (page = orlop_next(s, -1)) != NULL; orlop_reply_free(page)) {
        const struct orlop_kv *kv = orlop_kvs(page, &count);

        cr_assert(orlop_code(page) == ORLOP_OK && count <= left && orlop_count(page) == orlop_count(whole));
        cr_assert_eq(orlop_more(page), count < left);
        for (left -= count; count > 0; count--, kv++, expected++)
            if (memcmp(kv->key.data, expected->key.data, LISTED_KEY_BYTES) != 0 || kv->value.len != expected->value.len)
                cr_assert_fail("%.6s is not as listed", (const char *)kv->key.data);
    }
    cr_assert_eq(left, 0);
    orlop_close(s);
}

/* A transaction's get always goes to the member. */
Test(embedded, a_range_of_any_size_is_answered_as_by_the_handlers)
{
    struct orlop_server *s = start(NULL, NULL);
    struct orlop_client *c = orlop_server_client(s);
    struct prng prng;

    prng_init(&prng, 1);
    fill_for_lists(c, &prng);
    for (unsigned i = 0; i < 100; i++) {
        const uint64_t first = prng_below(&prng, LISTED_KEYS);
        const struct listed l = {first, first + prng_below(&prng, 2U << i % 14),
                                 i % 3 == 0 ? 1 + prng_below(&prng, 1U << i % 13) : 0, i % 5 == 0};
        struct orlop_reply *got = orlop_call(request_of(c, &l));
        struct orlop_reply *txn = orlop_call(orlop_txn_then(orlop_txn(c), request_of(c, &l)));
        const struct orlop_reply *expected = orlop_answer(txn, 0);
        size_t count, expected_count;
        const struct orlop_kv *a = orlop_kvs(got, &count), *b = orlop_kvs(expected, &expected_count);

        cr_assert(count == expected_count && orlop_count(got) == orlop_count(expected), "round %u", i);
        cr_assert_eq(orlop_more(got), orlop_more(expected), "round %u", i);
        for (; count > 0; count--, a++, b++)
            if (memcmp(a->key.data, b->key.data, LISTED_KEY_BYTES) != 0 || a->mod_revision != b->mod_revision ||
                a->value.len != b->value.len ||
                (a->value.len > 0 && memcmp(a->value.data, b->value.data, a->value.len) != 0))
                cr_assert_fail("round %u: %.6s differs", i, (const char *)a->key.data);
        expect_scan(request_of(c, &l), got);
        orlop_reply_free(got);
        orlop_reply_free(txn);
    }
    orlop_client_free(c);
    orlop_server_stop(s);
}

Test(embedded, a_temporary_directory_goes_with_its_server)
{
    char command[96];
    struct orlop_server *s = start(NULL, NULL);

    snprintf(command, sizeof command, "test -d %s/orlop-*/member", folder);
    cr_expect_eq(system(command), 0);
    orlop_server_stop(s);
    snprintf(command, sizeof command, "test -z \"$(ls %s)\"", folder);
    cr_expect_eq(system(command), 0);
}

Test(embedded, a_start_that_cannot_work_says_why)
{
    char dir[64];
    const struct {
        const char *name, *data_dir, *flags[3], *why;
    } cases[] = {
        {"directory in use", dir, {NULL}, "is in use by another"},
        {"no such flag", NULL, {"--no-such-flag"}, "flag provided but not defined: -no-such-flag"},
        {"bad value", NULL, {"--max-txn-ops=many"}, "invalid value \"many\" for flag -max-txn-ops"},
        {"help", NULL, {"--help"}, "has no use here"},
        {"cluster without peer URLs",
         NULL,
         {"--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2", "--name=a"},
         "needs --listen-peer-urls"},
        {"a cluster to be found without peer URLs", NULL, {"--discovery-srv=etcd.test"}, "needs --listen-peer-urls"},
        {"no such directory", "/proc/none/there", {NULL}, "/proc/none/there"},
        {"two directories", "/proc/none/there", {"--data-dir=elsewhere"}, "/proc/none/there"},
    };
    struct orlop_server *first;

    snprintf(dir, sizeof dir, "%s/data", folder);
    first = start(dir, NULL);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char why[1024] = "";
        struct orlop_server_options o = {ORLOP_SERVER_OPTIONS, .data_dir = cases[i].data_dir, .flags = cases[i].flags,
                                         .log = quiet};

        cr_expect_null(orlop_server_start(&o, why, sizeof why), "%s", cases[i].name);
        cr_expect_not_null(strstr(why, cases[i].why), "%s: %s", cases[i].name, why);
        cr_expect_eq(strcmp(orlop_reason(why), "INVALID_OPTION") == 0, cases[i].data_dir == NULL, "%s", why);
    }
    orlop_server_stop(first);
}

/* By a program that forgot the macro, or was built with a version to come. */
Test(embedded, options_without_their_size_start_nothing)
{
    const struct {
        struct orlop_server_options known;
        const char *unknown, *why;
    } cases[] = {
        {{.data_dir = folder}, NULL, "ORLOP_SERVER_OPTIONS"},
        {{.struct_size = sizeof(struct orlop_server_options) + sizeof(char *), .data_dir = folder},
         "set",
         "does not know"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char why[1024] = "";
        cr_expect_null(orlop_server_start(&cases[i].known, why, sizeof why));
        cr_expect_not_null(strstr(why, cases[i].why), "row %zu: %s", i, why);
    }
    cr_expect_null(orlop_server_start(NULL, NULL, 0));
}

/* Up to 0.3.0 the struct ended with `ctx`. */
Test(embedded, memory_after_the_options_of_an_older_program_is_ignored)
{
    const size_t released_size = 7 * sizeof(void *);
    const struct orlop_server_options known = {
        .struct_size = released_size, .data_dir = folder, .flags = (const char *const[]){"--log-level=error", NULL}};
    struct orlop_server_options given;
    struct orlop_server *s;
    char why[1024] = "";

    cr_assert_eq(offsetof(struct orlop_server_options, name), released_size);
    memset(&given, 0xa5, sizeof given);
    memcpy(&given, &known, released_size);
    s = orlop_server_start(&given, why, sizeof why);
    cr_assert_not_null(s, "%s", why);
    orlop_server_stop(s);
}

Test(embedded, events_of_two_clients_meet)
{
    struct orlop_server *s = start(NULL, NULL);
    struct orlop_client *a = orlop_server_client(s), *b = orlop_server_client(s);
    struct orlop_stream *watch = orlop_open(orlop_with(orlop_watch(a, orlop_str("k")), ORLOP_PREFIX, 1), NULL, NULL);
    size_t seen = 0;

    put(b, "k0", "first");
    /* The watch may begin behind the first put; from then on it misses nothing. */
    for (int i = 1; i <= 100; i++) {
        char key[16];
        snprintf(key, sizeof key, "k%d", i);
        put(b, key, "v");
    }
    while (seen < 100) {
        struct orlop_reply *r = orlop_next(watch, 60000);
        const struct orlop_event *events;
        size_t count;

        cr_assert_not_null(r, "no event within a minute, %zu seen", seen);
        cr_assert_eq(orlop_code(r), ORLOP_OK, "%s", orlop_text(r));
        events = orlop_events(r, &count);
        seen += count;
        if (count > 0 && memcmp(events[count - 1].kv.key.data, "k100", 4) == 0 && events[count - 1].kv.key.len == 4)
            seen = 100;
        orlop_reply_free(r);
    }
    orlop_close(watch);
    orlop_client_free(a);
    orlop_client_free(b);
    orlop_server_stop(s);
}

/* --- a cluster in this process ---------------------------------------------------------------- */

/* Of a hundred that are this process's own, and that the system gives to nobody: tests/lib/python/testlib/ports.py. */
static int first_port(void)
{
    enum { FIRST = 29000, BLOCKS = 37, SIZE = 100 };
    int claim = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0); /* as long as the process lives */
    int port = FIRST, rc = -1;

    for (; rc != 0; port += SIZE) {
        struct sockaddr_un name = {.sun_family = AF_UNIX};
        int len = snprintf(name.sun_path + 1, sizeof name.sun_path - 1, "orlop-test-ports-%d", port);
        size_t size = offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len;
        cr_assert_lt(port, FIRST + BLOCKS * SIZE, "all ports for tests are taken");
        rc = bind(claim, (struct sockaddr *)&name, (socklen_t)size);
    }
    return port - SIZE;
}

static int free_port(void)
{
    static int next;
    struct sockaddr_in any = {.sin_family = AF_INET};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1, rc;

    if (next == 0)
        next = first_port();
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    do
        any.sin_port = htons((uint16_t)next++);
    while ((rc = bind(fd, (struct sockaddr *)&any, sizeof any)) != 0 && errno == EADDRINUSE);
    cr_assert_eq(rc, 0);
    close(fd);
    return next - 1;
}

struct failure {
    atomic_bool happened;
    char why[256];
};

static void failed(void *ctx, const char *why)
{
    struct failure *f = ctx;

    snprintf(f->why, sizeof f->why, "%s", why);
    atomic_store(&f->happened, true);
}

static struct orlop_server *start_member(const int ports[3], int i, struct failure *failure)
{
    char name[24], listen[64], advertise[64], cluster[160], why[1024] = "";
    const char *const flags[] = {name, listen, advertise, cluster, "--election-timeout=500", NULL};
    struct orlop_server_options o = {ORLOP_SERVER_OPTIONS, .flags = flags, .failed = failed, .ctx = failure};
    struct orlop_server *s;

    snprintf(name, sizeof name, "--name=m%d", i);
    snprintf(listen, sizeof listen, "--listen-peer-urls=http://127.0.0.1:%d", ports[i]);
    snprintf(advertise, sizeof advertise, "--initial-advertise-peer-urls=http://127.0.0.1:%d", ports[i]);
    snprintf(cluster, sizeof cluster,
             "--initial-cluster=m0=http://127.0.0.1:%d,m1=http://127.0.0.1:%d,m2=http://127.0.0.1:%d", ports[0],
             ports[1], ports[2]);
    s = orlop_server_start(&o, why, sizeof why);
    cr_assert_not_null(s, "%s", why);
    return s;
}

static bool try_remove_member(struct orlop_client *c, uint64_t id)
{
    struct orlop_reply *r = orlop_call(orlop_member_remove(c, id));
    const bool removed = orlop_code(r) == ORLOP_OK;

    orlop_reply_free(r);
    return removed;
}

/* Refused until the members have known each other for a while. */
static void remove_member(struct orlop_client *c, uint64_t id)
{
    UNTIL_BY(let_pass_ms(100), try_remove_member(c, id));
}

/* The value of one series of /metrics. */
static long metric(int port, const char *name)
{
    static const char request[] = "GET /metrics HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    static char page[1 << 20];
    size_t len = 0;
    ssize_t n;
    char line[128];
    const char *at;

    cr_assert_eq(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    cr_assert_eq(write(fd, request, sizeof request - 1), (ssize_t)sizeof request - 1);
    while ((n = read(fd, page + len, sizeof page - 1 - len)) > 0)
        len += (size_t)n;
    close(fd);
    page[len] = 0;
    snprintf(line, sizeof line, "\n%s ", name);
    at = strstr(page, line);
    cr_assert_not_null(at, "no %s in /metrics", name);
    return atol(at + strlen(line));
}

Test(embedded, gets_are_counted_as_etcd_counts_them)
{
    char metrics[64];
    const char *const flags[] = {metrics, NULL};
    int port = free_port();
    struct orlop_server *s;
    struct orlop_client *c;
    long before;

    snprintf(metrics, sizeof metrics, "--listen-metrics-urls=http://127.0.0.1:%d", port);
    s = start(NULL, flags);
    c = orlop_server_client(s);
    put(c, "k", "v");
    before = metric(port, "etcd_mvcc_range_total");
    for (int i = 0; i < 100; i++) {
        expect_value(c, "k", "v");
        expect_value(c, "not there", NULL);
    }
    cr_expect_eq(metric(port, "etcd_mvcc_range_total"), before + 200);
    cr_expect_eq(metric(port, "etcd_server_range_duration_seconds_count{success=\"true\"}"), 200);
    cr_expect_eq(metric(port, "etcd_server_request_duration_seconds_count{success=\"true\",type=\"Range\"}"), 200);
    orlop_client_free(c);
    orlop_server_stop(s);
}

Test(embedded, a_long_list_is_read_once_and_not_by_the_member)
{
    static const char started[] =
        "grpc_server_started_total{grpc_method=\"Range\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"}";
    char metrics[64];
    const char *const flags[] = {metrics, NULL};
    const int port = free_port();
    struct orlop_server *s;
    struct orlop_client *c;
    struct orlop_reply *r;
    struct prng prng;
    long calls, reads;

    snprintf(metrics, sizeof metrics, "--listen-metrics-urls=http://127.0.0.1:%d", port);
    s = start(NULL, flags);
    c = orlop_server_client(s);
    prng_init(&prng, 1);
    fill_for_lists(c, &prng);
    calls = metric(port, started);
    reads = metric(port, "etcd_mvcc_range_total");
    r = orlop_call(request_of(c, &(struct listed){.end = LISTED_KEYS}));
    cr_expect_eq(orlop_count(r), 6500);
    cr_expect_eq(metric(port, "etcd_mvcc_range_total"), reads + 1);
    cr_expect_eq(metric(port, started), calls);
    orlop_reply_free(r);
    orlop_client_free(c);
    orlop_server_stop(s);
}

Test(embedded, time_runs_also_while_a_member_waits_for_the_others)
{
    const int ports[] = {free_port(), free_port(), free_port()};
    struct failure failure = {0};
    struct orlop_server *s = start_member(ports, 0, &failure);
    struct orlop_client *c = orlop_server_client(s);
    struct orlop_reply *r = orlop_call(orlop_with(orlop_put(c, orlop_str("k"), orlop_str("v")), ORLOP_TIMEOUT_MS, 300));

    cr_expect_eq(orlop_code(r), ORLOP_UNAVAILABLE);
    cr_expect_str_eq(orlop_text(r), "not sent: context deadline exceeded");
    orlop_reply_free(r);
    orlop_client_free(c);
    orlop_server_stop(s);
}

Test(embedded, three_members_in_one_process_and_one_is_removed)
{
    const int ports[] = {free_port(), free_port(), free_port()};
    struct failure failures[3] = {0};
    struct orlop_server *s[3];
    struct orlop_client *c[3];
    struct orlop_reply *r;

    for (int i = 0; i < 3; i++)
        s[i] = start_member(ports, i, &failures[i]);
    for (int i = 0; i < 3; i++)
        c[i] = orlop_server_client(s[i]);
    put(c[0], "k", "v");
    expect_value(c[1], "k", "v");
    put(c[2], "k", "w");
    expect_value(c[0], "k", "w");

    r = orlop_call(orlop_status(c[2]));
    cr_assert_eq(orlop_code(r), ORLOP_OK, "%s", orlop_text(r));
    remove_member(c[0], (uint64_t)orlop_number(r, ORLOP_MEMBER_ID));
    orlop_reply_free(r);
    cr_expect(EVENTUALLY(atomic_load(&failures[2].happened)), "nobody heard of the removal");
    cr_expect_str_eq(failures[2].why, "the member was removed from its cluster");
    r = orlop_call(orlop_put(c[2], orlop_str("k"), orlop_str("x")));
    cr_expect_eq(orlop_code(r), ORLOP_UNAVAILABLE, "%s", orlop_text(r));
    orlop_reply_free(r);
    put(c[1], "k", "y");
    expect_value(c[0], "k", "y");
    for (int i = 0; i < 3; i++) {
        orlop_client_free(c[i]);
        orlop_server_stop(s[i]);
    }
    cr_expect(!atomic_load(&failures[0].happened) && !atomic_load(&failures[1].happened));
}

/* --- load ------------------------------------------------------------------------------------- */

struct load {
    struct orlop_client *client;
    atomic_bool *stop;
    int64_t acknowledged; /* number of the last put */
    int wrong;            /* reads that did not find it */
    atomic_int writes;    /* acknowledged so far */
    int number;
    pthread_t thread;
};

/* Or gets no answer, because the server stops. */
static bool reads(struct orlop_client *c, const char *key, const char *value)
{
    struct orlop_reply *r = orlop_call(orlop_get(c, orlop_str(key)));
    size_t count;
    const struct orlop_kv *kv = orlop_kvs(r, &count);
    bool right = orlop_code(r) != ORLOP_OK ||
                 (count == 1 && kv->value.len == strlen(value) && memcmp(kv->value.data, value, kv->value.len) == 0);

    orlop_reply_free(r);
    return right;
}

static void *write_and_read(void *arg)
{
    struct load *l = arg;
    char key[16], value[24];

    snprintf(key, sizeof key, "w%d", l->number);
    for (int64_t i = 1; !atomic_load(l->stop); i++) {
        struct orlop_reply *r;

        snprintf(value, sizeof value, "%lld", (long long)i);
        r = orlop_call(orlop_put(l->client, orlop_str(key), orlop_str(value)));
        if (orlop_code(r) == ORLOP_OK) {
            l->acknowledged = i;
            atomic_fetch_add(&l->writes, 1);
            l->wrong += !reads(l->client, key, value);
        }
        orlop_reply_free(r);
    }
    return NULL;
}

Test(embedded, stopped_under_load_it_keeps_what_it_acknowledged)
{
    enum { THREADS = 4, WRITES = 20 };
    char dir[64], url[96];
    const char *const flags[] = {url, "--advertise-client-urls=http://127.0.0.1:1", NULL};
    struct load loads[THREADS] = {0};
    atomic_bool stop_inside = false, stop_outside = false;
    struct orlop_client *inside, *outside;
    struct orlop_server *s;

    snprintf(dir, sizeof dir, "%s/data", folder);
    snprintf(url, sizeof url, "--listen-client-urls=unix://%s/socket", folder);
    s = start(dir, flags);
    inside = orlop_server_client(s);
    outside = orlop_connect(
        &(struct orlop_options){ORLOP_OPTIONS, .endpoints = strchr(url, '=') + 1, .call_timeout_ms = 3000});
    for (int i = 0; i < THREADS; i++) {
        loads[i] = (struct load){
            .client = i % 2 ? inside : outside, .stop = i % 2 ? &stop_inside : &stop_outside, .number = i};
        cr_assert_eq(pthread_create(&loads[i].thread, NULL, write_and_read, &loads[i]), 0);
    }
    for (int i = 0; i < THREADS; i++)
        UNTIL(atomic_load(&loads[i].writes) >= WRITES);
    atomic_store(&stop_inside, true); /* they must go first; the others find out */
    for (int i = 1; i < THREADS; i += 2)
        pthread_join(loads[i].thread, NULL);
    orlop_client_free(inside);
    orlop_server_stop(s);
    atomic_store(&stop_outside, true);
    for (int i = 0; i < THREADS; i += 2)
        pthread_join(loads[i].thread, NULL);
    orlop_client_free(outside);

    s = start(dir, NULL);
    inside = orlop_server_client(s);
    for (int i = 0; i < THREADS; i++) {
        struct orlop_reply *r;
        char key[16], value[24] = "";
        const struct orlop_kv *kv;
        size_t count;

        snprintf(key, sizeof key, "w%d", i);
        r = orlop_call(orlop_get(inside, orlop_str(key)));
        kv = orlop_kvs(r, &count);
        cr_assert_eq(count, 1);
        memcpy(value, kv->value.data, kv->value.len);
        cr_expect_geq(atoll(value), loads[i].acknowledged);
        cr_expect_gt(loads[i].acknowledged, 0);
        cr_expect_eq(loads[i].wrong, 0);
        orlop_reply_free(r);
    }
    orlop_client_free(inside);
    orlop_server_stop(s);
}
