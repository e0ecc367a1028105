#include "server/drivers/io_loops.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/os/thread.h"
#include "server/auth/jwt.h"
#include "server/net/listener.h"
#include "server/net/relay/relay.h"

enum { LISTENERS_MAX = 64 };

struct io_loop {
    struct io_loops *all;
    struct runtime *r;
    struct relay *relay;
    struct rpc_server *rpc;
    struct jwt *jwt;
    struct runtime_timer *timer;
    pthread_t thread;
    bool running;
    struct listener *io_listeners[LISTENERS_MAX];
    size_t io_listener_count, closing;
    struct runtime_task close, stop, closed, wake;
    atomic_bool wake_posted; /* `wake` is queued and has not run yet */
};

struct io_loops {
    struct io_loops_options o;
    uint64_t grace_ms;
    void (*closed)(void *ctx);
    void *closed_ctx;
    size_t open; /* I/O loops that are not closed yet; used by the main loop only */
    struct io_loop loops[];
};

/* --- one loop ----------------------------------------------------------------------------------------------------- */

static void *run(void *ctx)
{
    struct io_loop *l = ctx;

    (void)runtime_run(l->r);
    return NULL;
}

static void turn(void *ctx)
{
    struct io_loop *l = ctx;

    if (rpc_server_step(l->rpc))
        runtime_wake(l->r);
    runtime_timer_set(l->timer, rpc_server_deadline_ms(l->rpc));
}

static void turn_again(void *ctx)
{
    (void)ctx; /* the timer only has to cause a loop iteration */
}

/* The loop iteration that runs this task also picks up the newest read_state. */
static void woken(struct runtime_task *t)
{
    atomic_store(&LIST_ENTRY(t, struct io_loop, wake)->wake_posted, false);
}

static void stop(struct runtime_task *t)
{
    runtime_stop(LIST_ENTRY(t, struct io_loop, stop)->r, 0);
}

static void io_listener_closed(void *ctx)
{
    struct io_loop *l = ctx;

    if (--l->closing == 0)
        runtime_post(l->all->o.main_loop, &l->closed);
}

static void close_io_listeners(struct runtime_task *t)
{
    struct io_loop *l = LIST_ENTRY(t, struct io_loop, close);

    l->closing = l->io_listener_count;
    for (size_t i = 0; i < l->io_listener_count; i++)
        listener_close(l->io_listeners[i], l->all->grace_ms, io_listener_closed, l);
}

/* On the main loop. */
static void loop_closed(struct runtime_task *t)
{
    struct io_loops *s = LIST_ENTRY(t, struct io_loop, closed)->all;

    if (--s->open == 0)
        s->closed(s->closed_ctx);
}

static err_t open_loop(struct io_loops *s, struct io_loop *l)
{
    const struct runtime_options runtime = {.logger = s->o.logger,
                                            .turn = turn,
                                            .turn_ctx = l,
                                            .pool = s->o.pool,
                                            .loops = s->o.count + 1,
                                            .memory = s->o.memory};
    struct rpc_options rpc = s->o.rpc;
    char report[256];
    err_t err = runtime_new(&runtime, &l->r);

    l->all = s;
    l->close.run = close_io_listeners;
    l->stop.run = stop;
    l->closed.run = loop_closed;
    l->wake.run = woken;
    if (err != OK)
        return err;
    l->timer = runtime_timer_new(l->r, turn_again, NULL);
    if (s->o.jwt != NULL) /* no logger: the main loop has logged any warning */
        err = jwt_open(s->o.jwt, NULL, report, sizeof report, &l->jwt);
    if (err != OK)
        return err;
    rpc.jwt = l->jwt;
    rpc.runtime = l->r;
    rpc.publisher = s->o.publisher;
    l->rpc = rpc_server_new(&rpc);
    l->relay = relay_new(&(struct relay_options){.io_loop = l->r,
                                                 .main_loop = s->o.main_loop,
                                                 .grpc = s->o.grpc,
                                                 .http = s->o.http,
                                                 .answer = rpc_answer_on_io_loop,
                                                 .open = rpc_open_on_io_loop,
                                                 .ctx = l->rpc});
    rpc_server_attach_relay(l->rpc, l->relay);
    return OK;
}

/* --- all loops ---------------------------------------------------------------------------------------------------- */

err_t io_loops_new(const struct io_loops_options *o, struct io_loops **out)
{
    struct io_loops *s;
    err_t err = OK;

    *out = NULL;
    if (o->count == 0)
        return OK;
    s = mem_zalloc(sizeof *s + o->count * sizeof *s->loops);
    s->o = *o;
    for (size_t i = 0; i < o->count && err == OK; i++)
        err = open_loop(s, &s->loops[i]);
    *out = s; /* even on error: the main loop's runtime refers to the relays */
    return err;
}

err_t io_loops_listen(struct io_loops *s, struct listener *l, const struct listener_options *o, char *report,
                      size_t report_size)
{
    err_t err = OK;

    for (size_t i = 0; s != NULL && i < s->o.count && err == OK; i++) {
        struct io_loop *loop = &s->loops[i];
        struct listener_options own = *o;

        assert(loop->io_listener_count < LISTENERS_MAX);
        own.grpc = relay_grpc(loop->relay);
        own.http = relay_http(loop->relay);
        err = listener_add_io_listener(l, loop->r, &own, report, report_size,
                                       &loop->io_listeners[loop->io_listener_count]);
        loop->io_listener_count += err == OK;
    }
    return err;
}

err_t io_loops_start(struct io_loops *s, struct node *node)
{
    for (size_t i = 0; s != NULL && i < s->o.count; i++) {
        struct io_loop *l = &s->loops[i];
        char name[24];
        err_t err;

        rpc_server_attach(l->rpc, node);
        err = thread_start(&l->thread, run, l);
        if (err != OK)
            return err;
        l->running = true;
        snprintf(name, sizeof name, "io%zu", i + 1);
        pthread_setname_np(l->thread, name);
    }
    return OK;
}

void io_loops_close(struct io_loops *s, uint64_t grace_ms, void (*closed)(void *ctx), void *ctx)
{
    if (s == NULL) {
        closed(ctx);
        return;
    }
    s->grace_ms = grace_ms;
    s->closed = closed;
    s->closed_ctx = ctx;
    s->open = s->o.count;
    for (size_t i = 0; i < s->o.count; i++)
        runtime_post(s->loops[i].r, &s->loops[i].close);
}

void io_loops_stop(struct io_loops *s)
{
    if (s == NULL)
        return;
    for (size_t i = 0; i < s->o.count; i++) {
        if (s->loops[i].running)
            runtime_post(s->loops[i].r, &s->loops[i].stop);
    }
    for (size_t i = 0; i < s->o.count; i++) {
        if (s->loops[i].running)
            pthread_join(s->loops[i].thread, NULL);
        if (s->loops[i].relay != NULL)
            relay_stop(s->loops[i].relay);
        if (s->loops[i].rpc != NULL)
            rpc_server_detach(s->loops[i].rpc);
    }
}

void io_loops_drain(struct io_loops *s)
{
    for (size_t i = 0; s != NULL && i < s->o.count; i++)
        runtime_drain(s->loops[i].r);
}

void io_loops_free(struct io_loops *s)
{
    for (size_t i = 0; s != NULL && i < s->o.count; i++) {
        runtime_timer_free(s->loops[i].timer);
        runtime_free(s->loops[i].r);
        relay_free(s->loops[i].relay);
        rpc_server_free(s->loops[i].rpc);
        jwt_free(s->loops[i].jwt);
    }
    mem_free(s);
}

/* --- called by the main loop -------------------------------------------------------------------------------------- */

void io_loops_wake_watchers(struct io_loops *s)
{
    for (size_t i = 0; s != NULL && i < s->o.count; i++) {
        struct io_loop *l = &s->loops[i];

        if (rpc_server_has_watchers(l->rpc) && !atomic_exchange(&l->wake_posted, true))
            runtime_post(l->r, &l->wake);
    }
}

void io_loops_count_reads(struct io_loops *s, struct rpc_server *main_loop)
{
    for (size_t i = 0; s != NULL && i < s->o.count; i++)
        rpc_server_count_io_loop_reads(main_loop, s->loops[i].rpc);
}

/* --- statistics --------------------------------------------------------------------------------------------------- */

void io_loops_add_rpc_stats(const struct io_loops *s, struct rpc_stats *sum)
{
    for (size_t i = 0; s != NULL && i < s->o.count; i++)
        rpc_server_add_stats(s->loops[i].rpc, sum);
}

void io_loops_net_stats(const struct io_loops *s, const struct runtime *main_loop, struct net_stats *out)
{
    runtime_net_stats(main_loop, out);
    for (size_t i = 0; s != NULL && i < s->o.count; i++) {
        struct net_stats one;

        runtime_net_stats(s->loops[i].r, &one);
        out->client_received_bytes += one.client_received_bytes;
        out->client_sent_bytes += one.client_sent_bytes;
        out->connections += one.connections;
    }
}

void io_loops_grpc_stats(const struct io_loops *s, const struct runtime *main_loop, struct grpc_method_stats *sum)
{
    runtime_add_grpc_stats(main_loop, sum);
    for (size_t i = 0; s != NULL && i < s->o.count; i++)
        runtime_add_grpc_stats(s->loops[i].r, sum);
}
