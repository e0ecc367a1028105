/* tour -- calls every function of orlop.h once. liborlop(3) takes its examples from here.
 *
 *     tour        runs everything on a temporary embedded server */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <orlop.h>

/* Most requests here are run for their effect. */
static enum orlop_code attempt(struct orlop_request *r)
{
    struct orlop_reply *reply = orlop_call(r);
    enum orlop_code code = orlop_code(reply);

    if (code != ORLOP_OK)
        printf("%s: %s [%s]\n", orlop_code_name(code), orlop_text(reply), orlop_reason(orlop_text(reply)));
    if (orlop_error_kind(code, orlop_text(reply)) == ORLOP_KIND_TIMEOUT &&
        orlop_may_be_applied(code, orlop_text(reply)))
        puts("read the key before you repeat the write");
    orlop_reply_free(reply);
    return code;
}

static void run(struct orlop_request *r)
{
    if (attempt(r) != ORLOP_OK)
        exit(1);
}

static void print(struct orlop_bytes b)
{
    printf("%.*s\n", (int)b.len, (const char *)b.data);
}

static void keys(struct orlop_client *c)
{
    struct orlop_kv pairs[] = {{.key = orlop_str("n/1")}, {.key = orlop_str("n/2")}};
    struct orlop_reply *r;
    const struct orlop_kv *kvs;
    char *value = NULL;
    size_t count;

    if (orlop_put_str(c, "greeting", "hello") == ORLOP_OK && orlop_get_str(c, "greeting", &value) == ORLOP_OK)
        puts(value);
    orlop_str_free(value);
    run(orlop_put(c, orlop_str("k"), orlop_str("v")));
    run(orlop_put_all(c, pairs, 2));
    r = orlop_call(orlop_with(orlop_get(c, orlop_str("n/")), ORLOP_PREFIX, 1));
    kvs = orlop_kvs(r, &count);
    for (size_t i = 0; i < count; i++)
        print(kvs[i].key);
    if (orlop_find(r, orlop_str("n/3")) == NULL && !orlop_more(r))
        printf("%d keys, none of them n/3\n", (int)orlop_count(r));
    run(orlop_compact(c, orlop_number(r, ORLOP_HEADER_REVISION)));
    printf("%zu bytes as they came\n", orlop_message(r).len);
    orlop_reply_free(r);
    run(orlop_until(orlop_delete(c, orlop_str("n/1")), orlop_str("n/2")));
    run(orlop_revision(c));
    orlop_request_free(orlop_get(c, orlop_str("never asked")));
    run(orlop_raw(c, "/etcdserverpb.Maintenance/Status", (struct orlop_bytes){0}));
}

static void transactions(struct orlop_client *c)
{
    struct orlop_bytes key = orlop_str("k"), one_key = {0};
    struct orlop_request *txn = orlop_txn(c);
    struct orlop_reply *r;
    size_t count;

    orlop_txn_if(txn, key, one_key, ORLOP_VERSION_OF, ORLOP_GREATER, 0);
    orlop_txn_if_value(txn, key, one_key, ORLOP_EQUAL, orlop_str("v"));
    orlop_txn_then(txn, orlop_put(c, key, orlop_str("w")));
    orlop_txn_else(txn, orlop_get(c, key));
    r = orlop_call(txn);
    if (!orlop_succeeded(r))
        print(orlop_kvs(orlop_answer(r, 0), &count)->value);
    orlop_reply_free(r);

    run(orlop_with(orlop_create(c, orlop_str("order"), orlop_str("new")), ORLOP_PUT_TTL, 60));
    run(orlop_with(orlop_replace(c, orlop_str("order"), orlop_str("new"), orlop_str("paid")), ORLOP_IGNORE_LEASE, 1));
    r = orlop_call(orlop_with(orlop_add(c, orlop_str("requests"), 1), ORLOP_PUT_TTL, 60));
    printf("%d requests in this minute\n", (int)orlop_number(r, ORLOP_SUM));
    orlop_reply_free(r);
}

static void print_changes(void *ctx, struct orlop_reply *r)
{
    size_t count;
    const struct orlop_event *events = orlop_events(r, &count);

    for (size_t i = 0; i < count; i++)
        print(events[i].kv.key);
    orlop_reply_free(r);
    (void)ctx;
}

static void wake_reader(void *ctx)
{
    (void)ctx; /* wake the task that reads the stream with a timeout of 0 */
}

static void streams(struct orlop_client *c)
{
    struct orlop_stream *called = orlop_open(orlop_watch(c, orlop_str("k")), print_changes, NULL);
    struct orlop_stream *watch = orlop_open(orlop_watch(c, orlop_str("k")), NULL, NULL);
    struct orlop_stream *all = orlop_open(orlop_with(orlop_follow(c, orlop_str("")), ORLOP_PREFIX, 1), NULL, NULL);
    struct orlop_stream *backup = orlop_open(orlop_snapshot(c), NULL, NULL);
    struct pollfd changed = {.events = POLLIN};
    struct orlop_reply *r;
    size_t bytes = 0;

    orlop_wait_ready(watch, -1); /* it reports every later write */
    orlop_pause(called, true);
    orlop_notify(all, wake_reader, NULL);
    changed.fd = orlop_stream_fd(watch);
    orlop_progress(watch);
    poll(&changed, 1, 1000);
    orlop_reply_free(orlop_next(watch, -1)); /* the progress notification */
    r = orlop_view(all, 0, -1);
    printf("%d keys in memory\n", (int)orlop_count(r));
    orlop_reply_free(orlop_view_prefix(r, orlop_str("n/")));
    orlop_reply_free(orlop_view_range(r, orlop_str("a"), orlop_str("m")));
    orlop_reply_free(r);
    while ((r = orlop_next(backup, -1)) != NULL) {
        bytes += orlop_chunk(r).len; /* write it to a file */
        orlop_reply_free(r);
    }
    printf("%s\n", bytes > 0 ? "a backup" : "no backup");
    orlop_cancel(watch);                     /* from any thread */
    orlop_reply_free(orlop_read(watch, -1)); /* ORLOP_CANCELLED, every time */
    orlop_close(backup);
    orlop_close(all);
    orlop_close(watch);
    orlop_close(called);
}

static void leases(struct orlop_client *c)
{
    struct orlop_stream *session = orlop_open(orlop_session(c, 60), NULL, NULL);
    struct orlop_reply *r = orlop_next(session, -1);
    int64_t lease = orlop_number(r, ORLOP_LEASE_ID);

    run(orlop_lock(c, orlop_str("lock"), lease));
    run(orlop_campaign(c, orlop_str("post"), lease, orlop_str("me")));
    run(orlop_leader(c, orlop_str("post")));
    orlop_reply_free(r);
    orlop_close(session);

    run(orlop_lease_grant(c, 60, 7));
    run(orlop_lease_keep(c, 7)); /* as a stream: until it is closed */
    run(orlop_with(orlop_lease_ttl(c, 7), ORLOP_KEYS, 1));
    run(orlop_leases(c));
    run(orlop_lease_revoke(c, 7));
}

static void leadership(struct orlop_client *c)
{
    struct orlop_stream *lock = orlop_open(orlop_hold_lock(c, orlop_str("job"), 60), NULL, NULL);
    struct orlop_stream *post =
        orlop_open(orlop_hold_leadership(c, orlop_str("boss"), 60, orlop_str("me")), NULL, NULL);
    struct orlop_reply *won = orlop_next(post, -1);
    size_t count;
    const struct orlop_kv *own = orlop_kvs(won, &count);

    if (orlop_code(won) != ORLOP_OK)
        exit(1);
    run(orlop_proclaim(c, own->key, own->create_revision, orlop_str("still me")));
    run(orlop_release(c, own->key, own->create_revision));
    orlop_reply_free(won);
    orlop_close(post);
    orlop_close(lock);
}

static void cluster(struct orlop_client *c)
{
    struct orlop_reply *r = orlop_call(orlop_members(c));
    size_t count;
    uint64_t me = orlop_member_list(r, &count)->id;

    orlop_reply_free(r);
    run(orlop_status(c));
    run(orlop_move_leader(c, me));
    run(orlop_member_update(c, me, "http://127.0.0.1:2380"));
    /* This member has no peer port, so these requests fail. */
    attempt(orlop_with(orlop_member_add(c, "http://127.0.0.1:2390"), ORLOP_LEARNER, 1));
    attempt(orlop_member_promote(c, 7));
    attempt(orlop_member_remove(c, 7));
}

static void maintenance(struct orlop_client *c)
{
    struct orlop_stream *snapshot = orlop_open(orlop_snapshot(c), NULL, NULL);
    struct orlop_reply *r = orlop_snapshot_save(snapshot, "tour-snapshot.db");
    const struct orlop_alarm *alarms;
    size_t count;

    printf("saved %d bytes\n", (int)orlop_count(r));
    orlop_reply_free(r);
    orlop_close(snapshot);
    remove("tour-snapshot.db");

    r = orlop_call(orlop_alarms(c));
    alarms = orlop_alarm_list(r, &count);
    for (size_t i = 0; i < count; i++) {
        run(orlop_alarm_disarm(c, alarms[i].member_id, alarms[i].type));
    }
    orlop_reply_free(r);
}

static void users(struct orlop_client *c)
{
    struct orlop_reply *r;
    size_t count;

    run(orlop_user_add(c, "root", "top"));
    run(orlop_user_grant(c, "root", "root"));
    run(orlop_role_add(c, "reader"));
    run(orlop_with(orlop_role_grant(c, "reader", ORLOP_READ, orlop_str("n/")), ORLOP_PREFIX, 1));
    run(orlop_user_add(c, "me", "old"));
    run(orlop_user_grant(c, "me", "reader"));
    run(orlop_auth_enable(c));
    run(orlop_user_password(c, "me", "new"));
    run(orlop_auth_status(c));

    r = orlop_call(orlop_user_get(c, "me"));
    printf("me is a %s\n", orlop_names(r, &count)[0]);
    orlop_reply_free(r);
    r = orlop_call(orlop_role_get(c, "reader"));
    print(orlop_permissions(r, &count)->key);
    orlop_reply_free(r);

    run(orlop_auth_disable(c));
    run(orlop_with(orlop_role_revoke(c, "reader", orlop_str("n/")), ORLOP_PREFIX, 1));
    run(orlop_user_revoke(c, "me", "reader"));
    run(orlop_user_delete(c, "me"));
    run(orlop_role_delete(c, "reader"));
    run(orlop_users(c));
    run(orlop_roles(c));
}

/* Uses no library thread, and a user with fewer permissions than the embedding program. */
static void own_loop(struct orlop_server *s)
{
    struct orlop_options options = {ORLOP_OPTIONS, .user = "me", .password = "pw", .own_loop = true};
    struct orlop_client *c = orlop_server_client_as(s, &options);
    struct orlop_stream *get = orlop_open(orlop_get(c, orlop_str("k")), NULL, NULL);
    struct orlop_reply *r;

    orlop_client_set_user(c, "me", "another password");
    while ((r = orlop_next(get, 0)) == NULL) {
        struct pollfd fd = {orlop_client_fd(c), POLLIN, 0};
        poll(&fd, 1, orlop_client_timeout_ms(c));
        orlop_client_step(c);
    }
    orlop_reply_free(r);
    orlop_close(get);
    orlop_client_free(c);
}

/* What a package for another language needs: short waits, and closing in any order. */
static void close_in_any_order(struct orlop_server *s, struct orlop_client *c)
{
    struct orlop_stream *watch = orlop_retain(orlop_open(orlop_watch(c, orlop_str("k")), NULL, NULL));
    struct orlop_stream *pending = NULL;
    struct orlop_reply *r = orlop_try_call(orlop_status(c), 100, &pending);

    while (r == NULL)
        r = orlop_read(pending, 100);
    orlop_reply_free(r);
    orlop_close(pending);
    orlop_server_shutdown(s);
    orlop_client_shutdown(c);
    orlop_server_stop(s);
    orlop_client_free(c);
    orlop_close(watch);
}

/* Such a package reads the log on a thread of its own. These few warnings fit into the socket. */
static void forward_the_log(void)
{
    const char *const flags[] = {"--log-level=warn", NULL};
    struct orlop_server_options options = {ORLOP_SERVER_OPTIONS, .flags = flags};
    char packet[1024];
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends) != 0)
        exit(1);
    options.log = orlop_forward_log;
    options.failed = orlop_forward_failure;
    options.ctx = (void *)(intptr_t)ends[1];
    orlop_server_stop(orlop_server_start(&options, NULL, 0));
    close(ends[1]);
    for (ssize_t len; (len = read(ends[0], packet, sizeof packet)) > 0;)
        printf("%c %.*s\n", packet[0], (int)len - 1, packet + 1);
    close(ends[0]);
}

/* A job that must not report success unless its backup has its result. */
static void close_and_check_the_backup(void)
{
    const char *const flags[] = {"--log-level=error", NULL};
    struct orlop_server *s =
        orlop_server_start(&(struct orlop_server_options){ORLOP_SERVER_OPTIONS, .flags = flags}, NULL, 0);
    char why[1024];
    const enum orlop_code code = orlop_server_close(s, why, sizeof why);

    if (code != ORLOP_OK)
        fprintf(stderr, "%s\n", why);
    orlop_server_stop(s);
}

static void print_problems(struct orlop_server *s)
{
    size_t count;
    struct orlop_problem *problems = orlop_server_problems(s, &count);

    for (size_t i = 0; i < count; i++)
        printf("%s %s: %s. %s\n", orlop_problem_level(&problems[i]) == ORLOP_PROBLEM_BAD ? "bad" : "warn",
               problems[i].code, problems[i].text, problems[i].advice);
    orlop_problems_free(problems);
}

int main(void)
{
    const char *const flags[] = {"--log-level=error", NULL};
    struct orlop_client *remote = orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = "127.0.0.1:2379"});
    char why[512];
    struct orlop_server *s =
        orlop_server_start(&(struct orlop_server_options){ORLOP_SERVER_OPTIONS, .flags = flags}, why, sizeof why);
    struct orlop_client *c;
    const char *endpoint;

    if (s == NULL)
        return fprintf(stderr, "%s\n", why), 1;
    if (orlop_server_wait(s, 60000, why, sizeof why) != ORLOP_OK)
        return fprintf(stderr, "%s\n", why), 1;
    printf("liborlop %s\n", orlop_version());
    orlop_client_set_token(remote, "made elsewhere"); /* without a request it never connects */
    orlop_client_free(remote);
    endpoint = orlop_server_listen_url(s);
    if (endpoint == NULL)
        endpoint = orlop_server_endpoint(s, why, sizeof why);
    puts(endpoint != NULL ? endpoint : why);
    c = orlop_server_client(s);
    keys(c);
    orlop_client_free(c);
    c = orlop_server_client_with(s, &(struct orlop_options){ORLOP_OPTIONS, .call_timeout_ms = 60000});
    transactions(c);
    streams(c);
    leases(c);
    leadership(c);
    cluster(c);
    maintenance(c);
    users(c);
    own_loop(s);
    print_problems(s);
    close_in_any_order(s, c);
    forward_the_log();
    close_and_check_the_backup();
    return 0;
}
