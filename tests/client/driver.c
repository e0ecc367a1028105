/* driver -- uses liborlop while somebody else breaks the cluster, and says what it saw.
 *
 *     driver watch ENDPOINTS                writes and watches; every event must come once, in order, to every watcher
 *     driver lock ENDPOINTS NAME FOLDER     some threads take turns at a lock; the holder makes and removes FOLDER/held,
 *                                           which only one can
 *     driver read ENDPOINTS                 reads must not fail while a quorum is up
 *     driver follow ENDPOINTS N             writes many pairs at a time and compares a followed prefix with what is there; every Nth
 *                                           time it compacts
 *     driver user ENDPOINTS NAME PASSWORD   writes, watches and holds a lock as a user, with pauses in which tokens expire; says when
 *                                           the password is refused, and takes a new one from standard input
 *
 * Each runs until its standard input is closed.
 *
 * The last line says what happened; the exit status is 0 only when nothing was wrong. */
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "orlop.h"

enum { EVENTS_MAX = 1 << 20, LOCKERS = 4, LEASE_SECONDS = 10, PATIENCE_MS = 30000 };
enum { LEAST = 5 }; /* of what was done: fewer test nothing, and a busy machine does few */

static const char *endpoints;
static atomic_bool input_closed;

static void *await_end_of_input(void *unused)
{
    while (getchar() != EOF)
        continue;
    input_closed = true;
    return unused;
}

/* A load goes on until the test closes standard input, and then for LEAST more rounds, counted in `last_rounds`. */
static bool goes_on(atomic_int *last_rounds)
{
    return !input_closed || (*last_rounds)++ < LEAST;
}

static struct orlop_client *connect_client(void)
{
    return orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = endpoints, .connect_timeout_ms = 1000});
}

static int64_t now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* --- watch ------------------------------------------------------------------------------------ */

struct seen { /* what a watcher was told: the revision and the value, which is a number, of each event */
    int64_t revisions[EVENTS_MAX];
    long values[EVENTS_MAX];
    size_t count;
    atomic_bool complete; /* it has seen the last write */
    bool failed;
};

static void note(struct seen *w, const struct orlop_reply *r)
{
    size_t n;
    const struct orlop_event *events = orlop_events(r, &n);

    if (orlop_code(r) != ORLOP_OK && orlop_code(r) != ORLOP_CANCELLED) {
        printf("a watch ended: %d %s\n", orlop_code(r), orlop_text(r));
        w->failed = true;
        w->complete = true;
    }
    for (size_t i = 0; i < n; i++) {
        char value[32];
        size_t len = events[i].kv.value.len < sizeof value ? events[i].kv.value.len : sizeof value - 1;
        if (w->complete || w->count == EVENTS_MAX)
            return;
        memcpy(value, events[i].kv.value.data, len);
        value[len] = 0;
        w->revisions[w->count] = events[i].kv.mod_revision;
        w->values[w->count++] = atol(value);
        w->complete = atol(value) == -1;
    }
}

static void note_each(void *ctx, struct orlop_reply *r)
{
    note(ctx, r);
    orlop_reply_free(r);
}

static struct orlop_request *watch_from(struct orlop_client *c, int64_t revision)
{
    struct orlop_request *r = orlop_with(orlop_watch(c, orlop_str("w/")), ORLOP_PREFIX, 1);

    return orlop_with(r, ORLOP_REVISION, revision);
}

static enum orlop_code put_number(struct orlop_client *c, long n)
{
    char key[32], value[32];
    struct orlop_reply *r;
    enum orlop_code code;

    snprintf(key, sizeof key, "w/%ld", n < 0 ? n : n % 100);
    snprintf(value, sizeof value, "%ld", n);
    r = orlop_call(orlop_with(orlop_put(c, orlop_str(key), orlop_str(value)), ORLOP_TIMEOUT_MS, 3000));
    code = orlop_code(r);
    orlop_reply_free(r);
    return code;
}

static void read_until_complete(struct orlop_stream *s, struct seen *w)
{
    int64_t end = now_ms() + PATIENCE_MS;

    while (!w->complete && now_ms() < end) {
        struct orlop_reply *r = orlop_next(s, 1000);
        if (r != NULL)
            note_each(w, r);
    }
}

static int64_t current_revision(struct orlop_client *c)
{
    struct orlop_reply *r = orlop_call(orlop_with(orlop_get(c, orlop_str("w/")), ORLOP_TIMEOUT_MS, PATIENCE_MS));
    int64_t revision = orlop_number(r, ORLOP_HEADER_REVISION);

    orlop_reply_free(r);
    return revision;
}

static int compare(const char *who, const struct seen *w, const struct seen *truth)
{
    if (w->failed || !w->complete || w->count != truth->count ||
        memcmp(w->revisions, truth->revisions, w->count * sizeof w->revisions[0]) != 0 ||
        memcmp(w->values, truth->values, w->count * sizeof w->values[0]) != 0) {
        printf("%s saw %zu events%s, the history has %zu\n", who, w->count, w->complete ? "" : " and not the last",
               truth->count);
        return 1;
    }
    return 0;
}

static int watch(void)
{
    struct orlop_client *c = connect_client(), *writer = connect_client(), *fresh;
    /* by a function, by orlop_next(), and the history afterwards */
    struct seen *all = calloc(3, sizeof *all);
    int64_t first = current_revision(c) + 1, end;
    atomic_int last_rounds = 0;
    struct orlop_stream *called = orlop_open(watch_from(c, first), note_each, &all[0]),
                        *read = orlop_open(watch_from(c, first), NULL, NULL), *history;
    long written = 0, unknown = 0;
    int wrong;

    for (long n = 1; goes_on(&last_rounds) || written < LEAST; n++) {
        if (put_number(writer, n) == ORLOP_OK)
            written++;
        else
            unknown++;
    }
    for (end = now_ms() + PATIENCE_MS; put_number(writer, -1) != ORLOP_OK && now_ms() < end;)
        usleep(100000);
    read_until_complete(read, &all[1]);
    for (end = now_ms() + PATIENCE_MS; !all[0].complete && now_ms() < end;)
        usleep(10000);
    fresh = connect_client();
    history = orlop_open(watch_from(fresh, first), NULL, NULL);
    read_until_complete(history, &all[2]);
    orlop_close(called);
    wrong = compare("the function", &all[0], &all[2]) + compare("the reader", &all[1], &all[2]) +
            ((long)all[2].count < written);
    printf("%ld written, %ld unknown, %zu events\n", written, unknown, all[2].count);
    orlop_client_free(c);
    orlop_client_free(writer);
    orlop_client_free(fresh);
    free(all);
    return wrong > 0 || written < LEAST;
}

/* --- lock ------------------------------------------------------------------------------------- */

struct lockers {
    const char *name;
    char held[512];
    atomic_int turns, broken, errors;
};

static void have_turn(struct lockers *l, struct orlop_client *c, const struct orlop_reply *lock)
{
    size_t n;
    struct orlop_bytes key = orlop_kvs(lock, &n)->key;

    if (mkdir(l->held, 0700) != 0)
        l->broken++;
    usleep(2000);
    rmdir(l->held);
    l->turns++;
    orlop_reply_free(orlop_call(orlop_with(orlop_delete(c, key), ORLOP_TIMEOUT_MS, PATIENCE_MS)));
}

static bool wants_turn(const struct lockers *l)
{
    return !input_closed || l->turns < LEAST;
}

static void *take_turns(void *arg)
{
    struct lockers *l = arg;
    struct orlop_client *c = connect_client();

    while (wants_turn(l)) {
        struct orlop_reply *r =
            orlop_call(orlop_with(orlop_lease_grant(c, LEASE_SECONDS, 0), ORLOP_TIMEOUT_MS, PATIENCE_MS));
        int64_t lease = orlop_number(r, ORLOP_LEASE_ID);
        struct orlop_stream *alive = orlop_open(orlop_lease_keep(c, lease), NULL, NULL);
        bool ok = lease != 0;
        orlop_reply_free(r);
        while (ok && wants_turn(l)) {
            r = orlop_call(orlop_with(orlop_lock(c, orlop_str(l->name), lease), ORLOP_TIMEOUT_MS, PATIENCE_MS));
            ok = orlop_code(r) == ORLOP_OK;
            if (ok)
                have_turn(l, c, r);
            else
                printf("no lock: %d %s\n", orlop_code(r), orlop_text(r));
            orlop_reply_free(r);
        }
        l->errors += !ok;
        orlop_close(alive);
        orlop_reply_free(orlop_call(orlop_with(orlop_lease_revoke(c, lease), ORLOP_TIMEOUT_MS, PATIENCE_MS)));
    }
    orlop_client_free(c);
    return NULL;
}

static int lock(const char *name, const char *folder)
{
    struct lockers l = {.name = name};
    pthread_t threads[LOCKERS];

    snprintf(l.held, sizeof l.held, "%s/held", folder);
    for (int i = 0; i < LOCKERS; i++)
        pthread_create(&threads[i], NULL, take_turns, &l);
    for (int i = 0; i < LOCKERS; i++)
        pthread_join(threads[i], NULL);
    printf("%d turns, %d errors, %d times two at once\n", l.turns, l.errors, l.broken);
    return l.broken > 0 || l.turns < LEAST;
}

/* --- read ------------------------------------------------------------------------------------- */

static int read_all_the_time(void)
{
    struct orlop_client *c = connect_client();
    int64_t longest = 0;
    atomic_int last_rounds = 0;
    int reads = 0, failed = 0;

    while (goes_on(&last_rounds)) {
        int64_t began = now_ms();
        struct orlop_reply *r = orlop_call(orlop_with(orlop_get(c, orlop_str("w/1")), ORLOP_TIMEOUT_MS, PATIENCE_MS));
        if (orlop_code(r) != ORLOP_OK) {
            printf("a read failed: %d %s\n", orlop_code(r), orlop_text(r));
            failed++;
        }
        orlop_reply_free(r);
        longest = now_ms() - began > longest ? now_ms() - began : longest;
        if (reads++ == 0)
            puts("reading");
        usleep(1000);
    }
    printf("%d reads, %d failed, the longest took %" PRId64 " ms\n", reads, failed, longest);
    orlop_client_free(c);
    return failed > 0 || reads < LEAST;
}

/* --- follow ----------------------------------------------------------------------------------- */

enum { FOLLOWED = 100, PUT_TIMEOUT_MS = 3000 };

/* Writes pairs until all are there; the revision of the last one. A put that may have happened is
 * written again. */
static int64_t write_all(struct orlop_client *c, long round, long *again)
{
    char keys[FOLLOWED][16], value[24];
    struct orlop_kv pairs[FOLLOWED];
    struct orlop_reply *r;
    int64_t revision = 0;
    size_t left = FOLLOWED;

    snprintf(value, sizeof value, "%ld", round);
    for (int i = 0; i < FOLLOWED; i++) {
        snprintf(keys[i], sizeof keys[i], "f/%ld", (round * 50 + i) % (2 * FOLLOWED));
        pairs[i] = (struct orlop_kv){.key = orlop_str(keys[i]), .value = orlop_str(value)};
    }
    r = orlop_call(orlop_with(orlop_put_all(c, pairs, FOLLOWED), ORLOP_TIMEOUT_MS, PATIENCE_MS));
    while (orlop_kvs(r, &left), left > 0) {
        struct orlop_request *rest = orlop_put_all(c, orlop_kvs(r, &left), left);
        *again += (long)left;
        orlop_reply_free(r);
        r = orlop_call(orlop_with(rest, ORLOP_TIMEOUT_MS, PATIENCE_MS));
    }
    revision = orlop_number(r, ORLOP_HEADER_REVISION);
    orlop_reply_free(r);
    return revision;
}

/* Does a followed prefix show what was there at its revision? */
static bool is_true(struct orlop_client *c, const struct orlop_reply *view)
{
    struct orlop_request *get = orlop_with(orlop_get(c, orlop_str("f/")), ORLOP_PREFIX, 1);
    struct orlop_reply *r = orlop_call(orlop_with(
        orlop_with(get, ORLOP_REVISION, orlop_number(view, ORLOP_HEADER_REVISION)), ORLOP_TIMEOUT_MS, PATIENCE_MS));
    size_t count, shown;
    const struct orlop_kv *truth = orlop_kvs(r, &count), *kvs = orlop_kvs(view, &shown);
    bool same = orlop_code(r) == ORLOP_OK && shown == count;

    for (size_t i = 0; same && i < count; i++)
        same = truth[i].mod_revision == kvs[i].mod_revision && truth[i].key.len == kvs[i].key.len &&
               memcmp(truth[i].key.data, kvs[i].key.data, kvs[i].key.len) == 0;
    if (!same)
        printf("at revision %" PRId64 " there are %zu pairs, shown are %zu: %s\n",
               orlop_number(view, ORLOP_HEADER_REVISION), count, shown, orlop_text(r));
    orlop_reply_free(r);
    return same;
}

static int follow(int compact_every)
{
    struct orlop_client *c = connect_client(),
                        *writer = orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = endpoints,
                                                                        .call_timeout_ms = PUT_TIMEOUT_MS});
    struct orlop_request *r = orlop_with(orlop_follow(c, orlop_str("f/")), ORLOP_PREFIX, 1);
    struct orlop_stream *s = orlop_open(orlop_with(r, ORLOP_TIMEOUT_MS, PATIENCE_MS), NULL, NULL);
    atomic_int last_rounds = 0;
    long rounds = 0, again = 0;
    int wrong = 0;

    for (; goes_on(&last_rounds) && wrong == 0; rounds++) {
        int64_t revision = write_all(writer, rounds, &again);
        struct orlop_reply *view = orlop_view(s, revision, PATIENCE_MS);
        if (orlop_code(view) != ORLOP_OK)
            printf("the view of revision %" PRId64 ": %s\n", revision, orlop_text(view));
        wrong = orlop_code(view) != ORLOP_OK || !is_true(writer, view);
        orlop_reply_free(view);
        orlop_reply_free(orlop_call(orlop_with(orlop_delete(writer, orlop_str("f/1")), ORLOP_PREFIX, 1)));
        if (rounds % compact_every == 0)
            orlop_reply_free(orlop_call(orlop_compact(writer, revision)));
    }
    orlop_close(s);
    orlop_client_free(c);
    orlop_client_free(writer);
    printf("%ld times %d pairs written and seen, %ld pairs written again\n", rounds, FOLLOWED, again);
    return wrong > 0 || rounds == 0;
}

/* --- user ------------------------------------------------------------------------------------- */

enum { WRITERS = 3, BUSY_MS = 1500, PAUSE_MS = 2500 };

struct user {
    struct orlop_client *c;
    const char *name;
};

struct writer {
    struct user *user;
    pthread_t thread;
    char key[16];
    long done, unknown, refused, wrong;
};

/* Each writes one key: its version says how many writes there were. */
static void *write_as_user(void *arg)
{
    struct writer *w = arg;

    for (atomic_int last_rounds = 0; goes_on(&last_rounds);) {
        struct orlop_reply *r = orlop_call(
            orlop_with(orlop_put(w->user->c, orlop_str(w->key), orlop_str("x")), ORLOP_TIMEOUT_MS, PATIENCE_MS));
        if (orlop_code(r) == ORLOP_OK) {
            w->done++;
        } else if (strstr(orlop_text(r), "authentication failed") != NULL) {
            if (w->refused++ == 0)
                puts("refused");
        } else if (orlop_code(r) == ORLOP_UNAVAILABLE) {
            w->unknown += strncmp(orlop_text(r), "not sent", 8) != 0;
        } else if (strstr(orlop_text(r), "too many requests") == NULL) { /* etcd's, on a busy machine: not done */
            printf("a write failed: %d %s\n", orlop_code(r), orlop_text(r));
            w->wrong++;
        }
        orlop_reply_free(r);
        usleep(now_ms() % (BUSY_MS + PAUSE_MS) < BUSY_MS ? 5000 : PAUSE_MS * 1000);
    }
    return NULL;
}

static void *hear_password(void *arg)
{
    struct user *u = arg;
    char line[100];

    if (fgets(line, sizeof line, stdin) != NULL) {
        line[strcspn(line, "\n")] = 0;
        orlop_client_set_user(u->c, u->name, line);
    }
    return await_end_of_input(NULL);
}

/* The events of a writer's key must be its versions from 1 on. */
static int check_history(struct orlop_stream *watch, const struct writer *w, int64_t versions)
{
    int64_t seen = 0;

    for (int64_t end = now_ms() + PATIENCE_MS; seen < versions && now_ms() < end;) {
        struct orlop_reply *r = orlop_next(watch, 1000);
        size_t n;
        const struct orlop_event *events = r == NULL ? NULL : orlop_events(r, &n);
        if (r != NULL && orlop_code(r) != ORLOP_OK)
            printf("the watch of %s ended: %s\n", w->key, orlop_text(r));
        for (size_t i = 0; r != NULL && i < n; i++)
            seen = events[i].kv.version == seen + 1 ? seen + 1 : INT64_MAX;
        orlop_reply_free(r);
    }
    if (seen == versions && versions >= w->done && versions <= w->done + w->unknown)
        return 0;
    printf("%s: %ld written, %ld unknown, version %" PRId64 ", %" PRId64 " seen\n", w->key, w->done, w->unknown,
           versions, seen);
    return 1;
}

/* The followed keys must say the same. */
static int64_t version_of(struct orlop_client *c, struct orlop_stream *followed, struct orlop_bytes key)
{
    struct orlop_reply *r = orlop_call(orlop_with(orlop_get(c, key), ORLOP_TIMEOUT_MS, PATIENCE_MS));
    struct orlop_reply *view = orlop_view(followed, orlop_number(r, ORLOP_HEADER_REVISION), PATIENCE_MS);
    const struct orlop_kv *shown = orlop_find(view, key);
    size_t n;
    const struct orlop_kv *kv = orlop_kvs(r, &n);
    int64_t version = n == 1 ? kv->version : 0;

    if (orlop_code(r) != ORLOP_OK)
        printf("a read failed: %s\n", orlop_text(r));
    if (version != (shown == NULL ? 0 : shown->version)) {
        printf("%.*s is not followed: %s\n", (int)key.len, (const char *)key.data, orlop_text(view));
        version = -1;
    }
    orlop_reply_free(view);
    orlop_reply_free(r);
    return version;
}

static int be_user(const char *name, const char *password)
{
    struct orlop_client *c = orlop_connect(
        &(struct orlop_options){ORLOP_OPTIONS, .endpoints = endpoints, .user = name, .password = password});
    struct orlop_reply *granted = orlop_call(orlop_lease_grant(c, LEASE_SECONDS, 0)), *lock;
    int64_t lease = orlop_number(granted, ORLOP_LEASE_ID);
    struct orlop_stream *alive = orlop_open(orlop_lease_keep(c, lease), NULL, NULL), *watches[WRITERS];
    struct orlop_stream *followed =
        orlop_open(orlop_with(orlop_follow(c, orlop_str("u/")), ORLOP_PREFIX, 1), NULL, NULL);
    struct user u = {c, name};
    struct writer w[WRITERS];
    pthread_t hears;
    long done = 0, refused = 0;
    int wrong = 0;
    size_t n;

    lock = orlop_call(orlop_lock(c, orlop_str("u/lock"), lease));
    for (int i = 0; i < WRITERS; i++) {
        w[i] = (struct writer){.user = &u};
        snprintf(w[i].key, sizeof w[i].key, "u/%d", i);
        watches[i] = orlop_open(orlop_watch(c, orlop_str(w[i].key)), NULL, NULL);
        orlop_progress(watches[i]);
        orlop_reply_free(orlop_next(watches[i], PATIENCE_MS)); /* it stands */
    }
    pthread_create(&hears, NULL, hear_password, &u);
    for (int i = 0; i < WRITERS; i++)
        pthread_create(&w[i].thread, NULL, write_as_user, &w[i]);
    for (int i = 0; i < WRITERS; i++)
        pthread_join(w[i].thread, NULL);
    for (int i = 0; i < WRITERS; i++) {
        wrong += check_history(watches[i], &w[i], version_of(c, followed, orlop_str(w[i].key))) + (w[i].wrong > 0);
        done += w[i].done;
        refused += w[i].refused;
        orlop_close(watches[i]);
    }
    if (orlop_code(lock) != ORLOP_OK || version_of(c, followed, orlop_kvs(lock, &n)->key) != 1) {
        printf("the lock is lost: %s\n", orlop_text(lock));
        wrong++;
    }
    orlop_reply_free(granted);
    orlop_reply_free(lock);
    orlop_close(alive);
    orlop_close(followed);
    pthread_join(hears, NULL);
    orlop_client_free(c);
    printf("%ld written, %ld refused\n", done, refused);
    return wrong > 0 || done < LEAST;
}

int main(int argc, char **argv)
{
    pthread_t listener;

    setvbuf(stdout, NULL, _IOLBF, 0);
    endpoints = argc > 2 ? argv[2] : NULL;
    if (argc == 5 && strcmp(argv[1], "user") == 0)
        return be_user(argv[3], argv[4]);
    pthread_create(&listener, NULL, await_end_of_input, NULL);
    pthread_detach(listener);
    if (argc == 3 && strcmp(argv[1], "watch") == 0)
        return watch();
    if (argc == 5 && strcmp(argv[1], "lock") == 0)
        return lock(argv[3], argv[4]);
    if (argc == 3 && strcmp(argv[1], "read") == 0)
        return read_all_the_time();
    if (argc == 4 && strcmp(argv[1], "follow") == 0)
        return follow(atoi(argv[3]));
    fprintf(stderr, "usage: see the top of driver.c\n");
    return 2;
}
