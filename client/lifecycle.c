/* lifecycle -- a client from its creation to its last reference.
 *
 *   open --shutdown--> closed --the last reference is dropped--> freed
 *
 * A shutdown ends every stream and releases the thread, the connections and the descriptors. The
 * memory of the client and of its streams stays, so that later calls get an error. The language
 * packages therefore shut down in close(), and free in their destructors and finalizers.
 *
 * Invariants:
 *   1. Once `closed` is set, every stream of the user is halted, and new ones are born halted.
 *   2. Nothing is released while another thread waits inside the library. */
#include <sys/random.h>

#include "base/mem.h"
#include "client/grpc/client_private.h"
#include "client/orlop_private.h"

enum { FAREWELL_MS = 500 }; /* how long a shutdown waits for its locks and leases to be released */

/* --- creation --------------------------------------------------------------------------------- */

static char *copy(const char *s)
{
    return s == NULL ? NULL : mem_strdup(s);
}

/* Without a transport yet: the one over sockets needs the loop. */
static struct orlop_client *handle_new(const struct orlop_options *o)
{
    struct orlop_allocator allocator = o->allocator != NULL ? *o->allocator : (struct orlop_allocator){0};
    struct orlop_allocator before __attribute__((unused, cleanup(mem_use_back))) = mem_use(allocator);
    struct orlop_client *c = mem_zalloc(sizeof *c);
    uint64_t seed = client_now_ms();

    (void)!getrandom(&seed, sizeof seed, GRND_NONBLOCK); /* without, the time is good enough */
    prng_init(&c->prng, seed);
    c->allocator = allocator;
    c->forks = forks_count();
    atomic_init(&c->refs, 1);
    pthread_mutex_init(&c->lock, NULL);
    pthread_mutex_init(&c->door, NULL);
    pthread_mutex_init(&c->shutdown_lock, NULL);
    list_init(&c->sleepers);
    list_init(&c->streams);
    list_init(&c->owed);
    list_init(&c->starting);
    list_init(&c->waits_for_token);
    list_init(&c->counters.idle);
    c->loop = client_loop_new();
    client_loop_share(c->loop, &c->lock);
    c->own_loop = o->own_loop;
    c->call_timeout_ms = handle_limit_ms(o->call_timeout_ms);
    c->start_wait_ms = o->start_wait_ms;
    c->token = copy(o->token);
    c->user = o->token == NULL ? copy(o->user) : NULL;
    c->password = copy(o->password != NULL ? o->password : "");
    c->is_master = c->user == NULL && c->token == NULL;
    atomic_init(&c->by_master, c->is_master);
    c->log = o->log;
    c->log_ctx = o->log_ctx;
    return c;
}

struct orlop_client *handle_over(struct transport *t, const struct orlop_options *o)
{
    struct orlop_client *c = handle_new(o);

    c->transport = t;
    return c;
}

struct orlop_client *handle_over_socket(const struct shared_store *store, const struct orlop_options *o)
{
    struct orlop_client *c = handle_new(o);
    MEMORY_OF(c);

    c->transport = remote_new(c, &(struct orlop_options){.endpoints = store->url}, store);
    return c;
}

struct orlop_client *orlop_connect(const struct orlop_options *options)
{
    struct orlop_options o = {0};
    struct buf wrong = {0};
    struct orlop_client *c;

    options_read(&o, sizeof o, options, "ORLOP_OPTIONS", &wrong);
    if (wrong.len == 0)
        options_check(&o, &wrong);
    o.connect_timeout_ms = handle_limit_ms(o.connect_timeout_ms);
    o.keepalive_ms = handle_limit_ms(o.keepalive_ms);
    o.keepalive_timeout_ms = handle_limit_ms(o.keepalive_timeout_ms);
    c = handle_new(&o);
    MEMORY_OF(c);
    options_refuse(c, &wrong);
    c->transport = remote_new(c, &o, NULL);
    return c;
}

/* --- shutdown --------------------------------------------------------------------------------- */

/* Streams with a sink are the library's own. A part is stopped by the stream that it belongs to. */
static void abort_streams(struct orlop_client *c)
{
    LIST_EACH(it, &c->streams) {
        struct orlop_stream *s = LIST_ENTRY(it, struct orlop_stream, link);

        if (s->sink == NULL)
            run_abort(s, ORLOP_CANCELLED, c->closed);
    }
}

static void wait_for_threads(struct orlop_client *c)
{
    handle_wake_sleepers(c, NULL);
    client_loop_wake(c->loop);
    if (c->has_thread) {
        pthread_mutex_unlock(&c->lock);
        pthread_join(c->thread, NULL);
        handle_lock(c);
    }
    while (c->waiters > 0)
        handle_sleep(c);
}

/* What is left after the wait is a login, or a farewell that no member answers. */
static void finish_farewells(struct orlop_client *c)
{
    client_loop_flush(c->loop);
    for (uint64_t now = client_now_ms(), end = now + FAREWELL_MS; c->farewells > 0 && now < end; now = client_now_ms())
        handle_step(c, (int)(end - now));
    for (struct list *it = c->streams.next; it != &c->streams;) {
        struct orlop_stream *s = LIST_ENTRY(it, struct orlop_stream, link);

        it = it->next;
        if (s->sink == NULL)
            continue;
        run_stop(s);
        it = c->streams.next; /* its parts went with it */
    }
    c->login = NULL;
}

/* With `calls_back`, every `each` has had its last answer when this returns. */
static void shut_down(struct orlop_client *c, const char *why, bool calls_back)
{
    pthread_mutex_lock(&c->shutdown_lock);
    handle_lock(c);
    if (c->closed == NULL) {
        c->closed = why;
        abort_streams(c);
        wait_for_threads(c);
        finish_farewells(c);
        c->transport->stop(c->transport);
        if (c->own_loop) { /* the user may still poll its descriptor */
            client_loop_wake(c->loop);
        } else {
            client_loop_free(c->loop);
            c->loop = NULL;
        }
    }
    if (calls_back)
        handle_pay(c);
    pthread_mutex_unlock(&c->lock);
    pthread_mutex_unlock(&c->shutdown_lock);
}

void orlop_client_shutdown(struct orlop_client *c)
{
    if (c == NULL || handle_is_inherited(c))
        return;
    MEMORY_OF(c);
    shut_down(c, "the client was closed", true);
}

void handle_orphan(struct orlop_client *c)
{
    MEMORY_OF(c);

    shut_down(c, TEXT_SERVER_STOPPED, !c->own_loop); /* else its next step calls back */
}

/* --- references ------------------------------------------------------------------------------- */

void handle_ref(struct orlop_client *c)
{
    atomic_fetch_add(&c->refs, 1);
}

void handle_unref(struct orlop_client *c)
{
    MEMORY_OF(c);

    if (atomic_fetch_sub(&c->refs, 1) != 1)
        return;
    while (!list_empty(&c->streams))
        run_stop(LIST_ENTRY(c->streams.next, struct orlop_stream, link));
    add_free_counters(c);
    client_loop_free(c->loop);
    if (c->transport->free != NULL)
        c->transport->free(c->transport);
    pthread_mutex_destroy(&c->shutdown_lock);
    pthread_mutex_destroy(&c->door);
    pthread_mutex_destroy(&c->lock);
    buf_deinit(&c->wrong);
    mem_free(c->user);
    mem_free(c->password);
    mem_free(c->token);
    mem_free(c);
}

void orlop_client_free(struct orlop_client *c)
{
    if (c == NULL || handle_is_inherited(c))
        return;
    orlop_client_shutdown(c);
    handle_unref(c);
}
