/* closing URL: frees servers, clients and streams in every order, and shuts them down under threads that use them. */
#include <assert.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>

#include <orlop.h>

enum { THREADS = 3, CALLS_BEFORE = 30 };

static enum orlop_code code_of(struct orlop_reply *r)
{
    enum orlop_code code = orlop_code(r);

    orlop_reply_free(r);
    return code;
}

static struct orlop_server *start(void)
{
    const char *const flags[] = {"--log-level=error", NULL};

    return orlop_server_start(&(struct orlop_server_options){ORLOP_SERVER_OPTIONS, .flags = flags}, NULL, 0);
}

static void free_in_order(const char *order)
{
    struct orlop_server *server = start();
    struct orlop_client *c = orlop_server_client(server);
    struct orlop_stream *watch = orlop_retain(orlop_open(orlop_watch(c, orlop_str("k")), NULL, NULL));

    orlop_open(orlop_session(c, 600), NULL, NULL); /* freed with the client */
    assert(code_of(orlop_next(orlop_open(orlop_hold_lock(c, orlop_str("l"), 600), NULL, NULL), -1)) == ORLOP_OK);
    orlop_open(orlop_hold_leadership(c, orlop_str("l"), 600, orlop_str("waits")), NULL, NULL);
    assert(code_of(orlop_call(orlop_hold_lock(c, orlop_str("other"), 600))) == ORLOP_INVALID_ARGUMENT);
    assert(orlop_server_endpoint(server, NULL, 0) != NULL);
    for (; *order != 0; order++) {
        if (*order == 's')
            orlop_server_stop(server);
        else if (*order == 'c')
            orlop_client_free(c);
        else
            orlop_close(watch);
        if (*order != 'w' && strchr(order, 'w') != NULL)
            assert(code_of(orlop_read(watch, -1)) == ORLOP_CANCELLED);
        if (*order == 's' && strchr(order, 'c') != NULL)
            assert(code_of(orlop_call(orlop_get(c, orlop_str("k")))) == ORLOP_CANCELLED);
    }
}

static atomic_int calls;

static void *use_until_closed(void *c)
{
    enum orlop_code code;

    do {
        struct orlop_stream *watch = orlop_open(orlop_watch(c, orlop_str("k")), NULL, NULL);
        struct orlop_stream *lock =
            orlop_open(orlop_with(orlop_hold_lock(c, orlop_str("l"), 600), ORLOP_NO_WAIT, calls % 2), NULL, NULL);

        orlop_wait_ready(watch, -1);
        orlop_put_str(c, "k", "v");
        orlop_reply_free(orlop_read(watch, -1));
        orlop_close(watch);
        orlop_close(lock);
        code = code_of(orlop_call(orlop_get(c, orlop_str("k"))));
        calls++;
    } while (code == ORLOP_OK);
    assert(code == ORLOP_CANCELLED);
    return NULL;
}

static void *shut_down_client(void *c)
{
    orlop_client_shutdown(c);
    return NULL;
}

static void shut_down_under_threads(struct orlop_server *server, struct orlop_client *c)
{
    pthread_t threads[THREADS + 1];

    calls = 0;
    for (int i = 0; i < THREADS; i++)
        pthread_create(&threads[i], NULL, use_until_closed, c);
    while (calls < CALLS_BEFORE)
        sched_yield();
    pthread_create(&threads[THREADS], NULL, shut_down_client, c);
    orlop_server_stop(server);
    orlop_client_shutdown(c);
    for (int i = 0; i <= THREADS; i++)
        pthread_join(threads[i], NULL);
    orlop_client_free(c);
}

int main(int argc, char **argv)
{
    static const char *const orders[] = {"wcs", "wsc", "cws", "csw", "swc", "scw"};
    struct orlop_server *server = start();

    assert(argc == 2);
    shut_down_under_threads(server, orlop_server_client(server));
    shut_down_under_threads(NULL, orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = argv[1]}));
    for (size_t i = 0; i < sizeof orders / sizeof *orders; i++)
        free_in_order(orders[i]);
    return 0;
}
