#include "server/net/grpc/embedded_calls.h"

#include <assert.h>

#include "base/mem.h"
#include "server/net/codec/grpc_text.h"
#include "server/net/grpc/grpc_private.h"
#include "server/net/grpc/method_table.h"

enum request_kind { REQUEST_START, REQUEST_MESSAGE, REQUEST_RESUME, REQUEST_CANCEL };

/* What a caller wants done on the loop. */
struct request {
    struct list link;
    enum request_kind kind;
    struct embedded_call *call; /* a reference */
    bool last;
    size_t len;
    uint8_t message[];
};

struct answer {
    struct list link;
    struct buf buf; /* the message from GRPC_PREFIX_BYTES on; empty: none */
    bool last;
    enum grpc_code code;
    struct bytes text; /* in the call's arena */
};

struct embedded_calls {
    pthread_mutex_t lock; /* of these: */
    struct list requests; /* struct request */
    struct runtime *r;    /* NULL: nobody serves them now */
    bool posted;          /* `take` is on its way to the loop */
    bool released;
    pthread_cond_t changed; /* while r is NULL: `requests` or `released` */
    struct runtime_task take;
    pthread_mutex_t posting; /* keeps `r` alive while `take` is posted; taken under `lock` */

    /* The loop's. */
    struct runtime *serving;
    struct grpc_options options;
    struct method_table methods;
    struct net_flusher flusher;
    bool open;         /* the handlers may be called */
    struct list held;  /* struct request, until then */
    struct list calls; /* struct embedded_call, not closed yet */
    struct list owed;  /* struct embedded_caller that have answers */
};

struct embedded_caller {
    struct embedded_calls *p;
    struct embedded_caller_options o;
    atomic_uint refs;     /* the caller's, one per call */
    pthread_mutex_t lock; /* held while answers are handed over */
    bool gone;            /* under it */
    /* The loop's. */
    struct list owed;
    struct list ready; /* struct embedded_call with answers to be handed over */
};

struct embedded_call {
    struct grpc_taker taker;
    struct embedded_caller *caller;
    struct embedded_call_options o;
    atomic_uint refs; /* the caller's, the loop's, one per request */
    bool cancelled;   /* under the caller's lock */
    atomic_bool paused;
    /* The loop's. */
    struct list link, ready;
    struct grpc_call *call; /* NULL: not here yet, or over */
    bool begun;             /* a handler knows of it */
    struct list answers;
    size_t answer_bytes;
    bool above_low; /* owes a writable() */
    bool over;      /* the last answer is given */
    char token[];
};

static const char stopped_text[] = "the embedded server has stopped";

static void caller_unref(struct embedded_caller *c)
{
    if (atomic_fetch_sub(&c->refs, 1) != 1)
        return;
    pthread_mutex_destroy(&c->lock);
    mem_free(c);
}

static void call_unref(struct embedded_call *c)
{
    if (atomic_fetch_sub(&c->refs, 1) != 1)
        return;
    caller_unref(c->caller);
    mem_free(c);
}

/* --- answers, on the loop --------------------------------------------------------------------------------------- */

static size_t unread(const struct grpc_taker *t)
{
    return LIST_ENTRY(t, const struct embedded_call, taker)->answer_bytes;
}

static void make_ready(struct embedded_call *c)
{
    if (list_empty(&c->answers))
        return;
    if (list_empty(&c->ready))
        list_add_tail(&c->caller->ready, &c->ready);
    if (list_empty(&c->caller->owed))
        list_add_tail(&c->caller->p->owed, &c->caller->owed);
    c->caller->p->serving->unsettled = true;
}

static void queue_answer(struct embedded_call *c, struct answer *a)
{
    list_add_tail(&c->answers, &a->link);
    make_ready(c);
}

static void take_message(struct grpc_taker *t, struct buf *message)
{
    struct embedded_call *c = LIST_ENTRY(t, struct embedded_call, taker);
    struct answer *a = mem_zalloc(sizeof *a);

    a->buf = buf_take(message);
    c->answer_bytes += a->buf.len;
    c->above_low = c->above_low || c->answer_bytes >= GRPC_QUEUE_LOW;
    queue_answer(c, a);
}

static void take_end(struct grpc_taker *t)
{
    struct embedded_call *c = LIST_ENTRY(t, struct embedded_call, taker);
    struct answer *a = mem_zalloc(sizeof *a);

    a->last = true;
    a->code = c->call->code;
    a->text = c->call->status;
    queue_answer(c, a);
}

static void close_call(struct embedded_call *c)
{
    list_remove(&c->link);
    list_remove(&c->ready);
    grpc_call_closed(c->call);
    c->call = NULL;
    call_unref(c);
}

/* A pause holds only while the handlers run: the end of a run hands over all that is queued, even if the caller pauses
 * the call again at each message. */
static bool keeps_answers(const struct embedded_call *c)
{
    return c->caller->p->open && !c->cancelled && atomic_load(&c->paused);
}

/* Under the caller's lock. The answers of a cancelled call are dropped. */
static void hand_over(struct embedded_call *c)
{
    while (!c->over && !list_empty(&c->answers) && !keeps_answers(c)) {
        struct answer *a = LIST_ENTRY(c->answers.next, struct answer, link);

        list_remove(&a->link);
        c->answer_bytes -= a->buf.len;
        c->over = a->last;
        if (!c->cancelled && a->buf.len > 0)
            c->o.message(c->o.ctx, bytes_of(a->buf.data + GRPC_PREFIX_BYTES, a->buf.len - GRPC_PREFIX_BYTES));
        if (!c->cancelled && c->over) {
            c->o.closed(c->o.ctx, a->code, a->text, c->begun);
            call_unref(c);
        }
        buf_deinit(&a->buf);
        mem_free(a);
    }
}

/* True: the handler may go on, and wants a turn. */
static bool tell_writable(struct embedded_call *c)
{
    const struct grpc_method *m = c->call->method;

    if (!c->above_low || c->answer_bytes >= GRPC_QUEUE_LOW || c->call->finished || m->writable == NULL)
        return false;
    c->above_low = false;
    m->writable(c->call);
    return true;
}

static bool flush_caller(struct embedded_caller *caller)
{
    struct list served;
    bool again = false;

    list_init(&served);
    list_move_all(&served, &caller->ready);
    pthread_mutex_lock(&caller->lock);
    if (!caller->gone)
        caller->o.enter(caller->o.ctx);
    LIST_EACH(it, &served)
        hand_over(LIST_ENTRY(it, struct embedded_call, ready));
    if (!caller->gone)
        caller->o.leave(caller->o.ctx);
    pthread_mutex_unlock(&caller->lock);
    while (!list_empty(&served)) { /* the caller goes with the last of them */
        struct embedded_call *c = LIST_ENTRY(served.next, struct embedded_call, ready);

        list_remove(&c->ready);
        if (c->over)
            close_call(c);
        else
            again = tell_writable(c) || again;
    }
    return again;
}

static bool flush(struct embedded_calls *p)
{
    bool again = false;

    while (!list_empty(&p->owed)) {
        struct embedded_caller *caller = LIST_ENTRY(p->owed.next, struct embedded_caller, owed);

        list_remove(&caller->owed);
        again = flush_caller(caller) || again;
    }
    return again;
}

static bool on_flush(struct net_flusher *f)
{
    return flush(LIST_ENTRY(f, struct embedded_calls, flusher));
}

/* --- requests, on the loop ---------------------------------------------------------------------------------------- */

static void deliver(struct grpc_call *call, const struct request *q)
{
    grpc_call_receive(call, bytes_of(q->message, q->len));
    if (q->last)
        grpc_call_receive_end(call);
}

/* Its time runs, also while it is held. */
static void accept_call(struct embedded_calls *p, struct embedded_call *c)
{
    c->call = grpc_call_new_inside(&c->taker, p->serving, &p->options, NULL);
    atomic_fetch_add(&c->refs, 1);
    list_add_tail(&p->calls, &c->link);
    if (c->o.timeout_ms > 0)
        grpc_call_set_deadline(c->call, c->o.timeout_ms);
}

static void begin(struct embedded_calls *p, struct embedded_call *c)
{
    const struct grpc_method *method = method_table_find(&p->methods, bytes_str(c->o.path));
    struct grpc_call *call = c->call;

    if (call->finished)
        return;
    if (method == NULL) {
        grpc_call_finish(call, GRPC_UNIMPLEMENTED, grpc_printf(&call->arena, "unknown method %s", c->o.path));
        return;
    }
    if (c->o.token != NULL)
        call->meta[META_TOKEN] = bytes_str(c->o.token);
    call->by_master = c->o.by_master;
    if (c->o.needs_leader)
        call->meta[META_HASLEADER] = BYTES_LIT("true");
    c->begun = true;
    grpc_call_begin(call, method);
}

bool embedded_call_is_by_master(const struct grpc_call *call)
{
    return call->by_master || (call->options->trusted && call->meta[META_TOKEN].data == NULL &&
                               call->meta[META_AUTHORIZATION].data == NULL);
}

static void free_request(struct request *q)
{
    call_unref(q->call);
    mem_free(q);
}

/* Takes the request. */
static void handle(struct embedded_calls *p, struct request *q)
{
    struct embedded_call *c = q->call;

    if (!p->open) {
        list_add_tail(&p->held, &q->link);
        return;
    }
    if (c->call != NULL && q->kind == REQUEST_START)
        begin(p, c);
    else if (c->call != NULL)
        deliver(c->call, q);
    free_request(q);
}

/* At once, and not with the next flush: the caller's next request may be a read, which must wait for a cancelled write. */
static void close_cancelled(struct embedded_call *c)
{
    grpc_call_finish(c->call, GRPC_CANCELLED, "");
    hand_over(c);
    list_remove(&c->ready);
    if (list_empty(&c->caller->ready))
        list_remove(&c->caller->owed);
    close_call(c);
}

/* Takes the request. A call that is over has no use for what still comes. */
static void serve(struct embedded_calls *p, struct request *q)
{
    struct embedded_call *c = q->call;

    if (q->kind == REQUEST_START)
        accept_call(p, c);
    if (q->kind == REQUEST_START || q->kind == REQUEST_MESSAGE) {
        handle(p, q);
        return;
    }
    if (c->call != NULL && q->kind == REQUEST_CANCEL)
        close_cancelled(c);
    else if (c->call != NULL)
        make_ready(c);
    free_request(q);
}

static struct request *next_request(struct list *requests)
{
    struct request *q;

    if (list_empty(requests))
        return NULL;
    q = LIST_ENTRY(requests->next, struct request, link);
    list_remove(&q->link);
    return q;
}

static void take_requests(struct runtime_task *t)
{
    struct embedded_calls *p = LIST_ENTRY(t, struct embedded_calls, take);
    struct list requests;
    struct request *q;

    list_init(&requests);
    pthread_mutex_lock(&p->lock);
    p->posted = false;
    if (p->r != NULL)
        list_move_all(&requests, &p->requests);
    pthread_mutex_unlock(&p->lock);
    while ((q = next_request(&requests)) != NULL)
        serve(p, q);
}

static void forget(struct list *requests)
{
    struct request *q;

    while ((q = next_request(requests)) != NULL)
        free_request(q);
}

/* --- callers ------------------------------------------------------------------------------------------------------- */

struct embedded_caller *embedded_caller_new(struct embedded_calls *p, const struct embedded_caller_options *o)
{
    struct embedded_caller *c = mem_zalloc(sizeof *c);

    c->p = p;
    c->o = *o;
    atomic_init(&c->refs, 1);
    pthread_mutex_init(&c->lock, NULL);
    list_init(&c->owed);
    list_init(&c->ready);
    return c;
}

void embedded_caller_free(struct embedded_caller *c)
{
    pthread_mutex_lock(&c->lock);
    c->gone = true;
    pthread_mutex_unlock(&c->lock);
    caller_unref(c);
}

/* The loop is woken after the unlock, because the lock is the first thing that it takes. */
static void unlock_and_wake(struct embedded_calls *p)
{
    struct runtime *const r = p->posted ? NULL : p->r;

    if (p->r == NULL)
        pthread_cond_signal(&p->changed);
    p->posted = p->r != NULL;
    if (r != NULL)
        pthread_mutex_lock(&p->posting);
    pthread_mutex_unlock(&p->lock);
    if (r != NULL) {
        runtime_post(r, &p->take);
        pthread_mutex_unlock(&p->posting);
    }
}

static void submit(struct embedded_call *c, enum request_kind kind, struct bytes message, bool last)
{
    struct embedded_calls *p = c->caller->p;
    struct request *q = mem_alloc(sizeof *q + message.len);

    *q = (struct request){.kind = kind, .call = c, .last = last, .len = message.len};
    if (message.len > 0)
        memcpy(q->message, message.data, message.len);
    atomic_fetch_add(&c->refs, 1);
    pthread_mutex_lock(&p->lock);
    list_add_tail(&p->requests, &q->link);
    if (kind == REQUEST_START) /* it travels with what is sent first */
        pthread_mutex_unlock(&p->lock);
    else
        unlock_and_wake(p);
}

struct embedded_call *embedded_call_start(struct embedded_caller *caller, const struct embedded_call_options *o)
{
    size_t token_size = o->token == NULL ? 0 : strlen(o->token) + 1;
    struct embedded_call *c = mem_zalloc(sizeof *c + token_size);

    c->taker = (struct grpc_taker){
        .message = take_message, .ended = take_end, .unread = unread, .message_bytes_max = o->message_bytes_max};
    c->caller = caller;
    atomic_fetch_add(&caller->refs, 1);
    c->o = *o;
    if (o->token != NULL)
        c->o.token = memcpy(c->token, o->token, token_size);
    atomic_init(&c->refs, 1);
    list_init(&c->link);
    list_init(&c->ready);
    list_init(&c->answers);
    submit(c, REQUEST_START, (struct bytes){0}, false);
    return c;
}

void embedded_call_send(struct embedded_call *c, struct bytes message, bool last)
{
    submit(c, REQUEST_MESSAGE, message, last);
}

void embedded_call_pause(struct embedded_call *c, bool on)
{
    if (atomic_exchange(&c->paused, on) && !on)
        submit(c, REQUEST_RESUME, (struct bytes){0}, false);
}

void embedded_call_cancel(struct embedded_call *c)
{
    c->cancelled = true;
    submit(c, REQUEST_CANCEL, (struct bytes){0}, false);
    call_unref(c);
}

/* --- life ------------------------------------------------------------------------------------------------------------ */

struct embedded_calls *embedded_calls_new(void)
{
    struct embedded_calls *p = mem_zalloc(sizeof *p);

    pthread_mutex_init(&p->lock, NULL);
    pthread_mutex_init(&p->posting, NULL);
    pthread_cond_init(&p->changed, NULL);
    list_init(&p->requests);
    list_init(&p->held);
    list_init(&p->calls);
    list_init(&p->owed);
    p->take.run = take_requests;
    p->flusher.flush = on_flush;
    return p;
}

void embedded_calls_free(struct embedded_calls *p)
{
    if (p == NULL)
        return;
    assert(p->serving == NULL);
    forget(&p->requests); /* cancellations that came late */
    pthread_cond_destroy(&p->changed);
    pthread_mutex_destroy(&p->posting);
    pthread_mutex_destroy(&p->lock);
    mem_free(p);
}

void embedded_calls_attach(struct embedded_calls *p, struct runtime *r, const struct grpc_options *o)
{
    assert(p->serving == NULL);
    p->serving = r;
    p->options = *o;
    method_table_init(&p->methods, o->methods, o->method_count);
    grpc_loop_share_methods(grpc_loop_of(r), o);
    list_add_tail(&r->flushers, &p->flusher.link);
    pthread_mutex_lock(&p->lock);
    p->r = r;
    p->posted = true;
    runtime_post(r, &p->take);
    pthread_mutex_unlock(&p->lock);
}

void embedded_calls_open(struct embedded_calls *p)
{
    struct list held;
    struct request *q;

    p->open = true;
    list_init(&held);
    list_move_all(&held, &p->held);
    while ((q = next_request(&held)) != NULL)
        handle(p, q);
}

void embedded_calls_detach(struct embedded_calls *p)
{
    if (p->serving == NULL)
        return;
    pthread_mutex_lock(&p->lock);
    pthread_mutex_lock(&p->posting);
    p->r = NULL;
    pthread_mutex_unlock(&p->posting);
    pthread_mutex_unlock(&p->lock);
    p->open = false;
    LIST_EACH(it, &p->calls) {
        struct embedded_call *c = LIST_ENTRY(it, struct embedded_call, link);

        grpc_call_finish(c->call, GRPC_UNAVAILABLE, stopped_text);
        make_ready(c);
    }
    flush(p);
    assert(list_empty(&p->calls));
    forget(&p->held);
    list_remove(&p->flusher.link);
    method_table_deinit(&p->methods);
    p->serving = NULL;
}

static void refuse(struct embedded_call *c)
{
    struct embedded_caller *caller = c->caller;

    pthread_mutex_lock(&caller->lock);
    if (!caller->gone) {
        caller->o.enter(caller->o.ctx);
        if (!c->cancelled) {
            c->o.closed(c->o.ctx, GRPC_UNAVAILABLE, bytes_str(stopped_text), false);
            call_unref(c);
        }
        caller->o.leave(caller->o.ctx);
    }
    pthread_mutex_unlock(&caller->lock);
}

void embedded_calls_refuse(struct embedded_calls *p)
{
    pthread_mutex_lock(&p->lock);
    while (!p->released) {
        struct request *q = next_request(&p->requests);

        if (q == NULL) {
            pthread_cond_wait(&p->changed, &p->lock);
            continue;
        }
        pthread_mutex_unlock(&p->lock);
        if (q->kind == REQUEST_START)
            refuse(q->call);
        free_request(q);
        pthread_mutex_lock(&p->lock);
    }
    pthread_mutex_unlock(&p->lock);
}

void embedded_calls_release(struct embedded_calls *p)
{
    pthread_mutex_lock(&p->lock);
    p->released = true;
    pthread_cond_signal(&p->changed);
    pthread_mutex_unlock(&p->lock);
}
