/* A member inside the process under everything at once: writers and readers that share clients,
 * watches that come and go, a reader that is slow, clients that are freed meanwhile, users that
 * change. Every reader must find what was acknowledged before it began, to whomever, also in the
 * keys that are followed. */
#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "client/orlop.h"
#include "tests/lib/c/until.h"

enum { WRITERS = 4, READERS = 2, LOOKERS = 2, WATCHERS = 2, ROUNDS = 60 };
enum { LARGE_VALUES = 4, LARGE_VALUE_BYTES = 150000 }; /* a list takes several slices */
enum { WORKERS = WRITERS + READERS + LOOKERS + WATCHERS };

static atomic_bool stop;
static atomic_int acknowledged[WRITERS]; /* puts of each */
static _Atomic int64_t revision;         /* of one of them */
static struct orlop_stream *followed;

struct worker {
    struct orlop_client *client;
    struct orlop_server *server;
    int number;
    atomic_int rounds;
    pthread_t thread;
};

/* Says why, if the answer is an error. */
static struct orlop_reply *answer_to(struct orlop_request *request)
{
    struct orlop_reply *r = orlop_call(request);

    if (orlop_code(r) != ORLOP_OK) {
        fprintf(stderr, "%s\n", orlop_text(r));
        abort();
    }
    return r;
}

static void *write_and_read(void *arg)
{
    struct worker *w = arg;
    char key[16];

    snprintf(key, sizeof key, "k%d", w->number);
    for (int i = 0; !atomic_load(&stop); i++, w->rounds++) {
        struct orlop_reply *r = answer_to(orlop_put(w->client, orlop_str(key), (struct orlop_bytes){&i, sizeof i}));
        const struct orlop_kv *kv;
        size_t count;

        atomic_store(&revision, orlop_number(r, ORLOP_HEADER_REVISION));
        orlop_reply_free(r);
        atomic_store(&acknowledged[w->number], i + 1);
        r = answer_to(orlop_get(w->client, orlop_str(key)));
        kv = orlop_kvs(r, &count);
        assert(count == 1 && kv->value.len == sizeof i && memcmp(kv->value.data, &i, sizeof i) == 0);
        orlop_reply_free(r);
    }
    return NULL;
}

/* Only puts are written, so the newest pair of one state has that state's revision. */
static void list_all(struct orlop_client *c)
{
    const int64_t least = atomic_load(&revision);
    struct orlop_reply *r = answer_to(orlop_with(orlop_get(c, orlop_str("")), ORLOP_PREFIX, 1));
    size_t count;
    const struct orlop_kv *kvs = orlop_kvs(r, &count);
    int64_t newest = 0;

    for (size_t n = 0; n < count; n++)
        newest = kvs[n].mod_revision > newest ? kvs[n].mod_revision : newest;
    assert(count >= LARGE_VALUES && newest >= least && newest == orlop_number(r, ORLOP_HEADER_REVISION));
    orlop_reply_free(r);
}

static void put_large_values(struct orlop_client *c)
{
    static const char value[LARGE_VALUE_BYTES];

    for (int i = 0; i < LARGE_VALUES; i++)
        orlop_reply_free(answer_to(
            orlop_put(c, (struct orlop_bytes){(char[]){'a', (char)i}, 2}, (struct orlop_bytes){value, sizeof value})));
}

static void *read_others(void *arg)
{
    struct worker *w = arg;

    for (int i = 0; !atomic_load(&stop); i++, w->rounds++) {
        int least = atomic_load(&acknowledged[i % WRITERS]), found = -1;
        char key[16];
        const struct orlop_kv *kv;
        struct orlop_reply *r;
        size_t count;

        snprintf(key, sizeof key, "k%d", i % WRITERS);
        r = answer_to(orlop_get(w->client, orlop_str(key)));
        kv = orlop_kvs(r, &count);
        if (count == 1)
            memcpy(&found, kv->value.data, sizeof found);
        assert(found + 1 >= least);
        assert(count == 0 || kv->mod_revision <= orlop_number(r, ORLOP_HEADER_REVISION));
        orlop_reply_free(r);
        list_all(w->client);
    }
    return NULL;
}

/* By many threads at once, each of which has its own view. */
static void *look_up(void *arg)
{
    struct worker *w = arg;

    for (; !atomic_load(&stop); w->rounds++) {
        int64_t least = atomic_load(&revision);
        struct orlop_reply *r = orlop_view(followed, least, -1);
        const struct orlop_kv *kvs;
        int64_t newest = 0;
        size_t count;

        assert(orlop_code(r) == ORLOP_OK && orlop_number(r, ORLOP_HEADER_REVISION) >= least);
        kvs = orlop_kvs(r, &count);
        for (size_t n = 0; n < count; n++) {
            assert(orlop_find(r, kvs[n].key)->mod_revision == kvs[n].mod_revision);
            newest = kvs[n].mod_revision > newest ? kvs[n].mod_revision : newest;
        }
        assert(newest >= least && newest <= orlop_number(r, ORLOP_HEADER_REVISION));
        orlop_reply_free(r);
    }
    return NULL;
}

static void slow(void *ctx, struct orlop_reply *r)
{
    (void)ctx;
    let_pass_ms(1);
    orlop_reply_free(r);
}

/* Each with a client of its own, freed with the watch still open every other time. */
static void *watch(void *arg)
{
    struct worker *w = arg;

    for (int i = 0; !atomic_load(&stop); i++, w->rounds++) {
        struct orlop_client *c = orlop_server_client(w->server);
        struct orlop_request *r = orlop_with(orlop_watch(c, orlop_str("k")), ORLOP_PREFIX, 1);
        struct orlop_stream *s = orlop_open(orlop_with(r, ORLOP_REVISION, 1 + w->number), slow, NULL);

        let_pass_ms(50);
        if (i % 2 == 0)
            orlop_close(s);
        orlop_client_free(c);
    }
    return NULL;
}

/* The member asks nobody for his name: whoever a call belongs to, it is done. */
static void *change_users(void *arg)
{
    struct orlop_client *const *clients = arg;

    for (int i = 0; !atomic_load(&stop); i++) {
        orlop_client_set_user(clients[i % 2], i % 4 < 2 ? "somebody" : NULL, "password");
        let_pass_ms(5);
    }
    return NULL;
}

int main(void)
{
    /* The time of a request grows with the second one: under ThreadSanitizer, on a busy machine, it may take long. */
    static const char *const flags[] = {"--log-level=error", "--election-timeout=50000", "--heartbeat-interval=5000",
                                        NULL};
    struct worker workers[WORKERS];
    char why[512];
    struct orlop_server *server =
        orlop_server_start(&(struct orlop_server_options){ORLOP_SERVER_OPTIONS, .flags = flags}, why, sizeof why);
    struct orlop_client *clients[2];
    pthread_t users;

    if (server == NULL) {
        fprintf(stderr, "%s\n", why);
        return 1;
    }
    for (int i = 0; i < 2; i++)
        clients[i] = orlop_server_client(server);
    put_large_values(clients[0]);
    followed = orlop_open(orlop_with(orlop_follow(clients[0], orlop_str("k")), ORLOP_PREFIX, 1), NULL, NULL);
    for (int i = 0; i < WORKERS; i++) {
        void *(*work)(void *) = i < WRITERS                       ? write_and_read
                                : i < WRITERS + READERS           ? read_others
                                : i < WRITERS + READERS + LOOKERS ? look_up
                                                                  : watch;
        workers[i] = (struct worker){.client = clients[i % 2], .server = server, .number = i};
        if (pthread_create(&workers[i].thread, NULL, work, &workers[i]) != 0)
            abort();
    }
    if (pthread_create(&users, NULL, change_users, clients) != 0)
        abort();
    for (int i = 0; i < WORKERS; i++)
        UNTIL(atomic_load(&workers[i].rounds) >= ROUNDS);
    atomic_store(&stop, true);
    for (int i = 0; i < WORKERS; i++)
        pthread_join(workers[i].thread, NULL);
    pthread_join(users, NULL);
    orlop_close(followed);
    for (int i = 0; i < 2; i++)
        orlop_client_free(clients[i]);
    orlop_server_stop(server);
    return 0;
}
