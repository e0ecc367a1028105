/* Simulated I/O loops (server/drivers/io_loops.h), on which clients also read and watch. They run the server's own publisher.h, io_loop.h
 * and io_loop_watch.h. Threads and mailboxes are replaced by events, and the seed decides how late each loop runs. */
#include "server/net/relay/relay.h"
#include "server/rpc/rpc_private.h"
#include "server/rpc/services/watch_rights.h"
#include "tests/sim/cluster_sim.h"

struct relay {            /* tasks between one I/O loop and the main loop */
    struct list asked;    /* on their way to the main loop */
    struct list there;    /* running on the main loop */
    struct list answered; /* finished in this iteration of the main loop */
    struct list back;     /* on their way back */
};

struct cs_loop {
    struct cs_member *member;
    struct relay relay;
    struct rpc_server rpc;
    struct cs_event turn, mailbox; /* mailbox: the main loop reads its tasks */
};

struct cs_loops {
    struct publisher publisher;
    uint32_t count;
    struct cs_loop loops[];
};

/* --- time --------------------------------------------------------------------------------------------------------- */

static void come_round(struct cs_loop *l, struct cs_event *e, uint64_t delay_us)
{
    struct cs *s = l->member->sim;

    if (e->at.place != 0 && e->at.key <= s->now_us + delay_us)
        return;
    e->life = l->member->life;
    heap_set(&s->events, &e->at, s->now_us + delay_us);
}

/* A loop has other work, some of which takes long. */
static void come_round_late(struct cs_loop *l, struct cs_event *e)
{
    struct cs *s = l->member->sim;
    uint64_t delay_us = tape_exponential(&s->tape, TAPE_LOOPS, s->options.loop_us);

    if (tape_chance(&s->tape, TAPE_LOOPS, s->options.loop_late)) {
        delay_us += tape_between(&s->tape, TAPE_LOOPS, 10, 3000) * 1000;
        cs_cover(s, CS_COVER_LOOPS_LATE);
    }
    come_round(l, e, delay_us);
}

void cs_loop_wake(struct cs_loop *l)
{
    come_round_late(l, &l->turn);
}

/* --- what the server's code needs of a loop ------------------------------------------------------------------------- */

static struct cs_loop *of_rpc(const struct rpc_server *s)
{
    return (struct cs_loop *)(uintptr_t)LIST_ENTRY(s, struct cs_loop, rpc);
}

uint64_t rpc_server_now_ms(struct rpc_server *s)
{
    return cs_member_ms(of_rpc(s)->member);
}

struct kv_view *rpc_view(const struct rpc_server *s)
{
    return s->io_loop.read_state == NULL ? NULL : s->io_loop.read_state->view;
}

const struct auth_state *rpc_auth(const struct rpc_server *s)
{
    return s->io_loop.read_state->auth;
}

/* Watch permissions are tested elsewhere: these watchers have no users. */
void watch_rights_turn(struct rpc_server *s)
{
    (void)s;
}

static void move(struct list *to, struct relay_task *e)
{
    list_remove(&e->link);
    list_add_tail(to, &e->link);
}

void relay_task_send(struct relay *r, struct relay_task *e)
{
    struct cs_loop *l = LIST_ENTRY(r, struct cs_loop, relay);

    e->relay = r;
    list_add_tail(&r->asked, &e->link);
    come_round_late(l, &l->mailbox);
}

void relay_task_done(struct relay_task *e)
{
    e->running = false;
    move(&e->relay->answered, e);
}

/* --- the main loop ------------------------------------------------------------------------------------------------ */

static void read_mailbox(struct cs_loop *l)
{
    struct list asked;

    list_init(&asked);
    list_move_all(&asked, &l->relay.asked);
    while (!list_empty(&asked)) {
        struct relay_task *e = LIST_ENTRY(asked.next, struct relay_task, link);

        move(&l->relay.there, e);
        e->running = true;
        e->run(e);
    }
}

/* As publish() in server.c. */
void cs_loops_publish(struct cs_member *m)
{
    struct cs_loops *s = m->loops;

    if (s == NULL || !publisher_update(&s->publisher, m->closing))
        return;
    for (uint32_t i = 0; i < s->count; i++)
        if (io_loop_watch_listens(&s->loops[i].rpc.io_loop.watch))
            cs_loop_wake(&s->loops[i]);
}

static void publish_early(void *ctx)
{
    cs_loops_publish(ctx);
}

void cs_loops_settle(struct cs_member *m)
{
    for (uint32_t i = 0; m->loops != NULL && i < m->loops->count; i++) {
        struct cs_loop *l = &m->loops->loops[i];

        if (list_empty(&l->relay.answered))
            continue;
        list_move_all(&l->relay.back, &l->relay.answered);
        cs_loop_wake(l);
    }
}

/* --- the I/O loops ------------------------------------------------------------------------------------------------ */

static void free_task(struct relay_task *e)
{
    list_remove(&e->link);
    buf_deinit(&e->text);
    mem_free(e);
}

static void turn(struct cs_loop *l)
{
    uint64_t now_ms = cs_member_ms(l->member), due_ms;
    bool more;

    while (!list_empty(&l->relay.back)) {
        struct relay_task *e = LIST_ENTRY(l->relay.back.next, struct relay_task, link);

        e->done(e);
        free_task(e);
    }
    if (!list_empty(&l->rpc.watches))
        rpc_io_loop_refresh(&l->rpc);
    more = rpc_io_loop_turn(&l->rpc);
    rpc_io_loop_release(&l->rpc);
    due_ms = rpc_server_deadline_ms(&l->rpc);
    if (more)
        cs_loop_wake(l);
    else if (due_ms != UINT64_MAX)
        come_round(l, &l->turn, (due_ms > now_ms ? due_ms - now_ms : 1) * 1000);
}

/* False: the main loop has nothing to do because of it. */
bool cs_loops_event(struct cs_member *m, struct cs_event *e)
{
    struct cs_loop *l = &m->loops->loops[e->number];

    if (e->kind == CS_LOOP_TURN) {
        turn(l);
        return false;
    }
    read_mailbox(l);
    return true;
}

/* --- clients ------------------------------------------------------------------------------------------------------------ */

struct cs_loop *cs_loops_choose(struct cs_member *m)
{
    uint32_t at = m->loops == NULL ? 0 : tape_draw(&m->sim->tape, TAPE_LOOPS, m->loops->count + 1);
    struct cs_loop *l = at == 0 ? NULL : &m->loops->loops[at - 1];

    if (l == NULL)
        return NULL;
    rpc_io_loop_refresh(&l->rpc);
    cs_loop_wake(l);
    return l->rpc.io_loop.read_state == NULL ? NULL : l;
}

struct kv_view *cs_loop_view(struct cs_loop *l)
{
    return rpc_view(&l->rpc);
}

bool cs_loop_reads_now(const struct cs_loop *l)
{
    return l->rpc.io_loop.read_state->reads_now;
}

void cs_loop_read(struct cs_loop *l, struct node_read *r)
{
    rpc_io_loop_read(&l->rpc, r);
}

struct watch_hub *cs_loop_hub(struct cs_loop *l, struct list *watcher)
{
    list_add_tail(&l->rpc.watches, watcher);
    rpc_io_loop_refresh(&l->rpc);
    return l->rpc.io_loop.watch.hub;
}

/* --- open and close ----------------------------------------------------------------------------------------------- */

static void open_loop(struct cs_member *m, uint32_t i)
{
    struct cs_loop *l = &m->loops->loops[i];
    const struct cs_event event = {.place = m->place, .number = i, .keep = true};

    l->member = m;
    list_init(&l->relay.asked);
    list_init(&l->relay.there);
    list_init(&l->relay.answered);
    list_init(&l->relay.back);
    l->turn = l->mailbox = event;
    l->turn.kind = CS_LOOP_TURN;
    l->mailbox.kind = CS_LOOP_MAILBOX;
    l->turn.at.tie = m->sim->order++;
    l->mailbox.at.tie = m->sim->order++;
    l->rpc.o.publisher = &m->loops->publisher;
    l->rpc.node = m->node;
    l->rpc.io_loop.relay = &l->relay;
    list_init(&l->rpc.jobs);
    list_init(&l->rpc.watches);
    rpc_io_loop_open(&l->rpc);
    io_loop_watch_open(&l->rpc.io_loop.watch, &l->rpc, node_watch_hub(m->node));
}

void cs_loops_open(struct cs_member *m)
{
    uint32_t count = m->sim->options.loops;

    if (count == 0)
        return;
    m->loops = mem_zalloc(sizeof *m->loops + count * sizeof *m->loops->loops);
    m->loops->count = count;
    publisher_init(&m->loops->publisher);
    publisher_attach(&m->loops->publisher, &(struct publisher_source){m->node, UINT64_MAX, publish_early, m});
    for (uint32_t i = 0; i < count; i++)
        open_loop(m, i);
}

static void free_tasks(struct list *tasks)
{
    while (!list_empty(tasks)) {
        struct relay_task *e = LIST_ENTRY(tasks->next, struct relay_task, link);

        if (e->running)
            e->cancel(e);
        free_task(e);
    }
}

static void close_loop(struct cs_loop *l)
{
    struct cs *s = l->member->sim;

    free_tasks(&l->relay.asked);
    free_tasks(&l->relay.there);
    free_tasks(&l->relay.answered);
    free_tasks(&l->relay.back);
    io_loop_watch_end(&l->rpc.io_loop.watch);
    rpc_io_loop_close(&l->rpc);
    heap_remove(&s->events, &l->turn.at);
    heap_remove(&s->events, &l->mailbox.at);
}

void cs_loops_close(struct cs_member *m)
{
    if (m->loops == NULL)
        return;
    for (uint32_t i = 0; i < m->loops->count; i++)
        close_loop(&m->loops->loops[i]);
    publisher_detach(&m->loops->publisher);
    publisher_deinit(&m->loops->publisher);
    mem_free(m->loops);
    m->loops = NULL;
}
