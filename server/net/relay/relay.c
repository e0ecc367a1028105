#include "server/net/relay/relay_private.h"

#include <stdalign.h>
#include <stddef.h>

#include "base/mem.h"

enum {
    KEPT_BYTES = 4096, /* a larger message changes owner, a smaller one is copied */
};

/* One call, seen from both loops. */
struct relay_call {
    struct relay_both both;
    struct grpc_taker taker; /* home's side */
    struct relay *relay;
    const struct grpc_method *method; /* home's */
    /* Set before the first letter: */
    struct bytes meta[META_COUNT], common_name;
    bool gzip;
    /* Near's. */
    struct list link;
    struct grpc_call *near; /* NULL: the client is gone, and home is told */
    bool over;              /* home has nothing more to say */
    /* Home's. */
    struct grpc_call *home; /* NULL: not here yet, or over */
    struct list ended;
    struct relay_letter *answer; /* of a call that has one: it leaves with the end */
    bool begun;

    uint8_t text[]; /* of the metadata, and the first letter */
};

/* --- letters --------------------------------------------------------------------------------------------------- */

static size_t letter_bytes(struct bytes data)
{
    return sizeof(struct relay_letter) + data.len + 1;
}

static void write_letter(struct relay_letter *l, void (*read)(struct relay_letter *l), struct relay_both *of,
                         struct bytes data)
{
    *l = (struct relay_letter){.read = read, .of = of, .len = data.len};
    if (data.len > 0)
        memcpy(l->data, data.data, data.len);
    l->data[data.len] = '\0';
}

struct relay_letter *relay_letter_new(void (*read)(struct relay_letter *l), struct relay_both *of, struct bytes data)
{
    struct relay_letter *l = mem_alloc(letter_bytes(data));

    write_letter(l, read, of, data);
    return l;
}

static void free_letter(struct relay_letter *l)
{
    buf_deinit(&l->buf);
    if (!l->inside)
        mem_free(l);
}

void relay_unref(struct relay_both *b)
{
    if (b != NULL && atomic_fetch_sub(&b->refs, 1) == 1)
        mem_free(b);
}

static size_t cost(const struct relay_letter *l)
{
    return sizeof *l + l->len;
}

/* Open calls are charged on the near loop until they are answered, so only cancelled calls and streams reach this limit. */
bool relay_may_ask(const struct relay *r)
{
    return !memory_is_over(&r->asked_memory);
}

void relay_ask(struct relay *r, struct relay_letter *l)
{
    if (l->of != NULL)
        atomic_fetch_add_explicit(&l->of->refs, 1, memory_order_relaxed);
    memory_charge_shared(&r->asked_memory, (int64_t)cost(l));
    mail_write(&r->to_home, &l->letter);
}

void relay_answer(struct relay *r, struct relay_letter *l)
{
    mail_write(&r->to_near, &l->letter);
}

/* It may lie in what the reference keeps. */
static void free_asked(struct relay_letter *l)
{
    struct relay_both *of = l->of;

    free_letter(l);
    relay_unref(of);
}

static void read_at_home(void *ctx, struct letter *letter)
{
    struct relay *r = ctx;
    struct relay_letter *l = LIST_ENTRY(letter, struct relay_letter, letter);

    memory_charge_shared(&r->asked_memory, -(int64_t)cost(l));
    l->read(l);
    free_asked(l);
}

static void read_near(void *ctx, struct letter *letter)
{
    struct relay_letter *l = LIST_ENTRY(letter, struct relay_letter, letter);

    (void)ctx;
    l->read(l);
    free_letter(l);
}

static void drop_asked(struct letter *letter)
{
    free_asked(LIST_ENTRY(letter, struct relay_letter, letter));
}

static void drop_answered(struct letter *letter)
{
    free_letter(LIST_ENTRY(letter, struct relay_letter, letter));
}

/* --- room ------------------------------------------------------------------------------------------------------- */

size_t relay_room_unread(const struct relay_room *m)
{
    size_t queued = atomic_load_explicit(&m->queued, memory_order_relaxed);

    return atomic_load_explicit(&m->travelling, memory_order_relaxed) + (queued < GRPC_QUEUE_LOW ? 0 : queued);
}

void relay_room_given(struct relay_room *m, size_t bytes, bool part)
{
    atomic_fetch_add_explicit(&m->travelling, bytes, memory_order_relaxed);
    if (part || relay_room_unread(m) >= GRPC_QUEUE_LOW)
        atomic_store(&m->wanted, true); /* seen by who reads this letter: the lock of the mail lies between */
}

bool relay_room_taken(struct relay_room *m, size_t bytes, size_t queued)
{
    atomic_store_explicit(&m->queued, queued, memory_order_relaxed);
    if (bytes > 0)
        atomic_fetch_sub_explicit(&m->travelling, bytes, memory_order_relaxed);
    /* While something travels home is told when that has come: who waits until all has left would take no notice now. */
    return atomic_load(&m->wanted) && relay_room_unread(m) == 0 && atomic_exchange(&m->wanted, false);
}

/* --- home -------------------------------------------------------------------------------------------------------- */

static void message_came(struct relay_letter *l);
static void message_begins(struct relay_letter *l);
static void part_came(struct relay_letter *l);
static void end_came(struct relay_letter *l);
static void answer_came(struct relay_letter *l);
static void home_is_gone(struct relay_letter *l);

static struct relay_call *of_taker(struct grpc_taker *t)
{
    return LIST_ENTRY(t, struct relay_call, taker);
}

static struct relay_call *of_letter(const struct relay_letter *l)
{
    return LIST_ENTRY(l->of, struct relay_call, both);
}

/* An empty one. */
static struct relay_letter *note(void (*read)(struct relay_letter *l), struct relay_call *c)
{
    return relay_letter_new(read, &c->both, (struct bytes){0});
}

static void take_message(struct grpc_taker *t, struct buf *message)
{
    struct relay_call *c = of_taker(t);
    struct relay_letter *l;

    if (message->len > KEPT_BYTES) {
        l = note(message_came, c);
        l->buf = buf_take(message);
    } else {
        l = relay_letter_new(message_came, &c->both,
                             bytes_of(message->data + GRPC_PREFIX_BYTES, message->len - GRPC_PREFIX_BYTES));
        if (c->method->kind == GRPC_UNARY) {
            c->answer = l;
            return;
        }
    }
    relay_room_given(&c->both.room, l->buf.len > 0 ? l->buf.len : l->len + GRPC_PREFIX_BYTES, false);
    relay_answer(c->relay, l);
}

static void take_beginning(struct grpc_taker *t, uint64_t message_bytes)
{
    struct relay_call *c = of_taker(t);
    struct relay_letter *l = note(message_begins, c);

    l->number = message_bytes;
    relay_answer(c->relay, l);
}

static void take_part(struct grpc_taker *t, struct bytes part)
{
    struct relay_call *c = of_taker(t);

    relay_room_given(&c->both.room, part.len, true);
    relay_answer(c->relay, relay_letter_new(part_came, &c->both, part));
}

static void take_end(struct grpc_taker *t)
{
    struct relay_call *c = of_taker(t);

    list_add_tail(&c->relay->ended, &c->ended);
    c->relay->o.home->unsettled = true;
}

static size_t unread(const struct grpc_taker *t)
{
    return relay_room_unread(&LIST_ENTRY(t, const struct relay_call, taker)->both.room);
}

static void close_at_home(struct relay_call *c)
{
    list_remove(&c->ended);
    grpc_call_closed(c->home);
    c->home = NULL;
    if (c->answer != NULL)
        free_letter(c->answer); /* to nobody */
    c->answer = NULL;
}

/* Near has the call for itself from here on. */
static void tell_end(struct relay_call *c)
{
    struct relay_letter *l = c->answer;

    if (l != NULL && c->home->code == GRPC_OK) {
        l->read = answer_came;
        c->answer = NULL;
    } else {
        l = relay_letter_new(end_came, &c->both, c->home->status);
        l->number = c->home->code;
    }
    close_at_home(c);
    relay_answer(c->relay, l);
}

/* Ahead of the mail's own flusher: the end leaves with the answer. */
static bool flush(struct net_flusher *f)
{
    struct relay *r = LIST_ENTRY(f, struct relay, flusher);

    while (!list_empty(&r->ended))
        tell_end(LIST_ENTRY(r->ended.next, struct relay_call, ended));
    return false;
}

static void begin(struct relay_call *c)
{
    struct grpc_call *call = grpc_call_new_inside(&c->taker, c->relay->o.home, &c->relay->asked);

    c->begun = true;
    c->home = call;
    memcpy(call->meta, c->meta, sizeof call->meta); /* they live as long */
    call->common_name = c->common_name;
    call->gzip_out = c->gzip;
    call->prepaid = c->method->is_prompt;
    call->stats = &c->relay->uncounted;
    grpc_call_begin(call, c->method);
}

static void call_begins(struct relay_letter *l)
{
    begin(of_letter(l));
}

static void request_came(struct relay_letter *l)
{
    struct relay_call *c = of_letter(l);

    if (!c->begun)
        begin(c);
    if (c->home != NULL)
        grpc_call_receive(c->home, bytes_of(l->data, l->len));
}

static void requests_ended(struct relay_letter *l)
{
    struct relay_call *c = of_letter(l);

    if (c->home != NULL)
        grpc_call_receive_end(c->home);
}

static void room_came(struct relay_letter *l)
{
    struct relay_call *c = of_letter(l);

    if (c->home != NULL && !c->home->finished && c->method->writable != NULL) {
        c->method->writable(c->home);
        runtime_wake(c->relay->o.home);
    }
}

static void near_refuses(struct relay_letter *l)
{
    struct relay_call *c = of_letter(l);

    if (c->home != NULL)
        grpc_call_finish(c->home, (enum grpc_code)l->number, (const char *)l->data);
}

static void client_is_gone(struct relay_letter *l)
{
    struct relay_call *c = of_letter(l);

    if (c->home != NULL)
        close_at_home(c);
    relay_answer(c->relay, note(home_is_gone, c));
}

/* --- near: what home says ------------------------------------------------------------------------------------------ */

static void free_call(struct relay_call *c)
{
    list_remove(&c->link);
    relay_unref(&c->both);
}

static void note_room(struct relay_call *c, size_t taken)
{
    if (relay_room_taken(&c->both.room, taken, grpc_call_queued(c->near)))
        relay_ask(c->relay, note(room_came, c));
}

static void message_came(struct relay_letter *l)
{
    struct relay_call *c = of_letter(l);
    size_t taken = l->buf.len > 0 ? l->buf.len : l->len + GRPC_PREFIX_BYTES;

    if (c->near != NULL) {
        if (l->buf.len > 0)
            grpc_call_send_buf(c->near, &l->buf);
        else
            grpc_call_send(c->near, bytes_of(l->data, l->len));
        note_room(c, taken);
    }
}

static void message_begins(struct relay_letter *l)
{
    struct relay_call *c = of_letter(l);

    if (c->near != NULL)
        grpc_call_send_begin(c->near, l->number);
}

static void part_came(struct relay_letter *l)
{
    struct relay_call *c = of_letter(l);

    if (c->near != NULL) {
        grpc_call_send_part(c->near, bytes_of(l->data, l->len));
        note_room(c, l->len);
    }
}

static void end_came(struct relay_letter *l)
{
    struct relay_call *c = of_letter(l);

    c->over = true;
    if (c->near != NULL)
        grpc_call_finish(c->near, (enum grpc_code)l->number, (const char *)l->data);
}

static void answer_came(struct relay_letter *l)
{
    struct relay_call *c = of_letter(l);

    c->over = true;
    if (c->near != NULL) {
        grpc_call_send(c->near, bytes_of(l->data, l->len));
        grpc_call_finish(c->near, GRPC_OK, "");
    }
}

static void home_is_gone(struct relay_letter *l)
{
    free_call(of_letter(l));
}

/* --- near: what the client says ------------------------------------------------------------------------------------- */

static struct bytes copy_text(uint8_t **to, struct bytes from)
{
    struct bytes out = {*to, from.len};

    if (from.data == NULL)
        return from;
    if (from.len > 0)
        memcpy(*to, from.data, from.len);
    *to += from.len;
    return out;
}

/* `more` bytes of its block are for others: *behind. */
static struct relay_call *new_call(struct grpc_call *near, size_t more, void **behind)
{
    struct relay *r = near->r->relay;
    struct bytes name = grpc_call_tls_common_name(near);
    size_t bytes = sizeof(struct relay_call) + name.len + 1;
    struct relay_call *c;
    uint8_t *to;

    for (size_t i = 0; i < META_COUNT; i++)
        bytes += near->meta[i].len;
    bytes = (bytes + alignof(max_align_t) - 1) & ~(alignof(max_align_t) - 1);
    c = mem_zalloc(bytes + more);
    *behind = (uint8_t *)c + bytes;
    atomic_init(&c->both.refs, 1);
    c->taker = (struct grpc_taker){
        .message = take_message, .ended = take_end, .unread = unread, .begin = take_beginning, .part = take_part};
    c->relay = r;
    c->method = &r->o.grpc.methods[near->method - r->methods];
    c->near = near;
    c->gzip = near->gzip_out;
    to = c->text;
    for (size_t i = 0; i < META_COUNT; i++)
        c->meta[i] = copy_text(&to, near->meta[i]);
    c->common_name = copy_text(&to, name);
    list_init(&c->ended);
    list_add_tail(&r->calls, &c->link);
    near->relayed = c;
    return c;
}

/* A small letter travels in the same block, which comes back. */
static void open_call(struct grpc_call *near, void (*read)(struct relay_letter *l), struct bytes data)
{
    bool inside = data.len <= KEPT_BYTES;
    struct relay_letter *l;
    void *behind;
    struct relay_call *c = new_call(near, inside ? letter_bytes(data) : 0, &behind);

    if (inside) {
        l = behind;
        write_letter(l, read, &c->both, data);
        l->inside = true;
    } else {
        l = relay_letter_new(read, &c->both, data);
    }
    relay_ask(c->relay, l);
}

static const struct grpc_method *own_method(const struct grpc_call *near)
{
    const struct relay *r = near->r->relay;

    return &r->o.grpc.methods[near->method - r->methods];
}

static void start(struct grpc_call *near)
{
    struct relay *r = near->r->relay;

    if (r->o.open != NULL && r->o.open(r->o.ctx, near))
        own_method(near)->start(near);
    else
        open_call(near, call_begins, (struct bytes){0});
}

static void message(struct grpc_call *near, struct bytes message)
{
    struct relay *r = near->r->relay;

    if (near->relayed == NULL && near->method->kind == GRPC_BIDI) {
        own_method(near)->message(near, message);
        return;
    }
    if (near->relayed == NULL && r->o.answer != NULL && r->o.answer(r->o.ctx, near, message))
        return;
    if (!relay_may_ask(r)) {
        grpc_call_finish(near, GRPC_RESOURCE_EXHAUSTED, "etcdserver: too many requests");
        return;
    }
    if (near->relayed == NULL)
        open_call(near, request_came, message);
    else
        relay_ask(r, relay_letter_new(request_came, &near->relayed->both, message));
}

bool relay_finish(struct grpc_call *near, enum grpc_code code, const char *text)
{
    struct relay_call *c = near->relayed;
    struct relay_letter *l;

    if (c->over || near->mute || near->method->kind != GRPC_BIDI)
        return false;
    near->mute = true; /* nothing that still comes is read */
    l = relay_letter_new(near_refuses, &c->both, bytes_str(text));
    l->number = code;
    relay_ask(c->relay, l);
    return true;
}

static void half_close(struct grpc_call *near)
{
    if (near->relayed != NULL)
        relay_ask(near->r->relay, note(requests_ended, near->relayed));
    else if (near->method->kind == GRPC_BIDI)
        own_method(near)->half_close(near);
}

static void writable(struct grpc_call *near)
{
    if (near->relayed != NULL)
        note_room(near->relayed, 0);
    else if (own_method(near)->writable != NULL)
        own_method(near)->writable(near);
}

static void closed(struct grpc_call *near)
{
    struct relay_call *c = near->relayed;
    struct relay *r = near->r->relay;

    if (c == NULL) {
        if (own_method(near)->closed != NULL)
            own_method(near)->closed(near);
        return;
    }
    c->near = NULL;
    if (r->stopped)
        return; /* relay_free() has it */
    if (c->over)
        free_call(c);
    else
        relay_ask(r, note(client_is_gone, c));
}

/* --- life ------------------------------------------------------------------------------------------------------------ */

struct relay *relay_new(const struct relay_options *o)
{
    struct relay *r = mem_zalloc(sizeof *r);

    r->o = *o;
    r->asked_memory.limit = (int64_t)(o->near->options.memory.request_bytes + o->grpc.receive_bytes_max);
    if (o->near->options.memory.clients != NULL)
        r->asked_memory.limit += o->near->options.memory.clients->limit / 2;
    r->asked = o->grpc;
    r->asked.slow_unary_ns = 0;
    r->asked.slow = NULL;
    r->asked.histograms = false;
    r->asked.tracer = NULL;
    r->methods = mem_alloc(o->grpc.method_count * sizeof *r->methods);
    for (size_t i = 0; i < o->grpc.method_count; i++) {
        const struct grpc_method *m = &o->grpc.methods[i];

        r->methods[i] = *m;
        r->methods[i].start = m->kind == GRPC_BIDI ? start : NULL;
        r->methods[i].message = message;
        r->methods[i].half_close = m->half_close == NULL ? NULL : half_close;
        r->methods[i].writable = writable;
        r->methods[i].closed = closed;
    }
    list_init(&r->calls);
    list_init(&r->pages);
    list_init(&r->errands);
    list_init(&r->ended);
    r->flusher.flush = flush;
    list_add_tail(&o->home->flushers, &r->flusher.link);
    mail_open(&r->to_home, o->near, o->home, read_at_home, r);
    mail_open(&r->to_near, o->home, o->near, read_near, r);
    o->near->relay = r;
    return r;
}

struct grpc_options relay_grpc(struct relay *r)
{
    struct grpc_options o = r->o.grpc;

    o.methods = r->methods;
    o.ctx = r->o.ctx;
    return o;
}

void relay_stop(struct relay *r)
{
    r->stopped = true;
    mail_stop(&r->to_home);
    mail_stop(&r->to_near);
    LIST_EACH(it, &r->calls) {
        struct relay_call *c = LIST_ENTRY(it, struct relay_call, link);

        if (c->home != NULL)
            close_at_home(c);
    }
    relay_errands_stop(r);
    relay_pages_stop(r);
}

void relay_free(struct relay *r)
{
    if (r == NULL)
        return;
    mail_close(&r->to_home, drop_asked);
    mail_close(&r->to_near, drop_answered);
    while (!list_empty(&r->calls))
        free_call(LIST_ENTRY(r->calls.next, struct relay_call, link));
    relay_pages_free(r);
    relay_errands_free(r);
    mem_free(r->methods);
    mem_free(r);
}
