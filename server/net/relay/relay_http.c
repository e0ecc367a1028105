/* Relays plain HTTP requests from an I/O loop: those of the few clients that offer only HTTP/2 and request HTTP
 * endpoints. */
#include "server/net/relay/relay_private.h"

#include "base/mem.h"

/* One request, seen from both loops. */
struct relay_page {
    struct relay_both both;
    struct http_taker taker; /* the main loop's side */
    struct relay *relay;
    /* Set before the first item: */
    struct arena text;
    struct http_request asked;
    struct client_account *account;
    /* The I/O loop's. */
    struct list link;
    struct http_request *io_request; /* NULL: answered, or the client is gone */
    /* The main loop's. */
    struct http_exchange *main_exchange; /* NULL: not started yet, or answered */
};

static struct relay_page *of_item(const struct relay_item *l)
{
    return LIST_ENTRY(l->of, struct relay_page, both);
}

static struct relay_page *of_taker(struct http_taker *t)
{
    return LIST_ENTRY(t, struct relay_page, taker);
}

static struct relay_item *note(void (*read)(struct relay_item *l), struct relay_page *p)
{
    return relay_item_new(read, &p->both, (struct bytes){0});
}

/* Only on the I/O loop, and last: items to the main loop no longer need the text. */
static void free_page(struct relay_page *p)
{
    list_remove(&p->link);
    arena_deinit(&p->text);
    client_account_unref(p->account);
    relay_unref(&p->both);
}

/* --- the I/O loop: items from the main loop ----------------------------------------------------------------------- */

/* The item holds the content type and the headers, each followed by a zero byte, and then the body. */
struct head {
    const char *content_type, *headers;
    struct bytes body;
};

static struct head read_head(const struct relay_item *l)
{
    size_t type = strlen((const char *)l->data) + 1, headers = strlen((const char *)l->data + type) + 1;

    return (struct head){(const char *)l->data, (const char *)l->data + type,
                         bytes_of(l->data + type + headers, l->len - type - headers)};
}

static void ended(struct relay_page *p)
{
    p->io_request = NULL;
    free_page(p);
}

static void reply_came(struct relay_item *l)
{
    struct relay_page *p = of_item(l);
    struct head h = read_head(l);

    if (p->io_request == NULL) /* the main loop was notified, and will send a last item */
        return;
    http_reply(p->io_request, (int)l->number, h.content_type, h.headers, h.body);
    ended(p);
}

static void stream_begins(struct relay_item *l)
{
    struct relay_page *p = of_item(l);
    struct head h = read_head(l);

    if (p->io_request != NULL)
        http_stream_begin(p->io_request, (int)l->number, h.content_type, h.headers);
}

static void room_came(struct relay_item *l);

static void note_room(struct relay_page *p, size_t taken)
{
    if (relay_room_taken(&p->both.room, taken, http_stream_queued(p->io_request)))
        relay_ask(p->relay, note(room_came, p));
}

static void part_came(struct relay_item *l)
{
    struct relay_page *p = of_item(l);

    if (p->io_request == NULL)
        return;
    http_stream_send(p->io_request, bytes_of(l->data, l->len));
    note_room(p, l->len);
}

static void stream_ends(struct relay_item *l)
{
    struct relay_page *p = of_item(l);

    if (p->io_request == NULL)
        return;
    (l->number != 0 ? http_stream_end : http_stream_abort)(p->io_request);
    ended(p);
}

static void main_loop_is_done(struct relay_item *l)
{
    free_page(of_item(l));
}

/* --- the main loop ------------------------------------------------------------------------------------------------ */

static struct relay_item *head_item(void (*read)(struct relay_item *l), struct relay_page *p, int status,
                                    const char *content_type, const char *headers, struct bytes body)
{
    struct buf text = {0};
    struct relay_item *l;

    buf_append_str(&text, content_type == NULL ? "" : content_type);
    buf_append_byte(&text, '\0');
    buf_append_str(&text, headers);
    buf_append_byte(&text, '\0');
    buf_append_bytes(&text, body);
    l = relay_item_new(read, &p->both, buf_bytes(&text));
    l->number = (uint64_t)status;
    buf_deinit(&text);
    return l;
}

static void take_reply(struct http_taker *t, int status, const char *content_type, const char *headers,
                       struct bytes body)
{
    struct relay_page *p = of_taker(t);

    p->main_exchange = NULL;
    relay_send_response(p->relay, head_item(reply_came, p, status, content_type, headers, body), p->account);
}

static void take_beginning(struct http_taker *t, int status, const char *content_type, const char *headers)
{
    struct relay_page *p = of_taker(t);

    relay_answer(p->relay, head_item(stream_begins, p, status, content_type, headers, (struct bytes){0}));
}

static void take_part(struct http_taker *t, struct bytes part)
{
    struct relay_page *p = of_taker(t);

    relay_room_given(&p->both.room, part.len, false);
    relay_send_response(p->relay, relay_item_new(part_came, &p->both, part), NULL);
}

static void take_end(struct http_taker *t, bool is_complete)
{
    struct relay_page *p = of_taker(t);
    struct relay_item *l = note(stream_ends, p);

    l->number = is_complete;
    p->main_exchange = NULL;
    relay_answer(p->relay, l);
}

static size_t unread(const struct http_taker *t)
{
    return relay_room_unread(&LIST_ENTRY(t, const struct relay_page, taker)->both.room);
}

static void copy_request(struct arena *a, const struct http_request *from, struct http_request *to)
{
    to->method = arena_copy(a, from->method);
    to->path = arena_copy(a, from->path);
    to->query = arena_copy(a, from->query);
    to->host = arena_copy(a, from->host);
    to->origin = arena_copy(a, from->origin);
    to->body = arena_copy(a, from->body);
    for (size_t i = 0; i < HTTP_HEADER_COUNT; i++)
        if (from->headers[i].data != NULL) /* an empty header counts as present */
            to->headers[i] = from->headers[i].len == 0 ? BYTES_LIT("") : arena_copy(a, from->headers[i]);
}

static void request_came(struct relay_item *l)
{
    struct relay_page *p = of_item(l);
    const struct http_options *o = &p->relay->o.http;
    struct http_exchange *x = http_exchange_new(NULL);

    copy_request(&x->arena, &p->asked, &x->request); /* a handler may respond long after the client is gone */
    x->account = client_account_ref(p->account);
    x->taker = &p->taker;
    x->dispatched = true;
    p->main_exchange = x;
    o->handle(o->ctx, &x->request);
}

static void room_came(struct relay_item *l)
{
    struct http_exchange *x = of_item(l)->main_exchange;

    if (x != NULL && x->request.writable != NULL)
        x->request.writable(&x->request);
}

static void leave(struct relay_page *p)
{
    if (p->main_exchange != NULL)
        http_exchange_gone(p->main_exchange);
    p->main_exchange = NULL;
}

static void client_is_gone(struct relay_item *l)
{
    struct relay_page *p = of_item(l);

    leave(p);
    relay_answer(p->relay, note(main_loop_is_done, p));
}

/* --- the I/O loop: input from the client -------------------------------------------------------------------------- */

static void io_loop_gone(struct http_request *r)
{
    struct relay_page *p = r->handler_state;

    p->io_request = NULL;
    if (!p->relay->stopped)
        relay_ask(p->relay, note(client_is_gone, p));
}

static void io_loop_writable(struct http_request *r)
{
    note_room(r->handler_state, 0);
}

static void handle(void *ctx, struct http_request *r)
{
    struct relay *relay = ctx;
    struct relay_page *p;

    if (!relay_may_ask(relay)) {
        http_reply(r, 503, "text/plain; charset=utf-8", "", BYTES_LIT("too many requests\n"));
        return;
    }
    p = mem_zalloc(sizeof *p);
    atomic_init(&p->both.refs, 1);
    p->taker = (struct http_taker){
        .reply = take_reply,
        .begin = take_beginning,
        .part = take_part,
        .end = take_end,
        .unread = unread,
        .common_name = arena_copy(&p->text, http_tls_common_name(r)),
        .host_is_own = http_host_is_own(r),
        .origin_allowed = http_origin_allowed(r),
    };
    copy_request(&p->text, r, &p->asked);
    p->account = client_account_ref(http_client_account(r));
    p->relay = relay;
    p->io_request = r;
    list_add_tail(&relay->pages, &p->link);
    r->handler_state = p;
    r->gone = io_loop_gone;
    r->writable = io_loop_writable;
    relay_ask(relay, note(request_came, p));
}

/* --- start and stop ----------------------------------------------------------------------------------------------- */

struct http_options relay_http(struct relay *r)
{
    struct http_options o = r->o.http;

    o.handle = handle;
    o.ctx = r;
    return o;
}

void relay_pages_stop(struct relay *r)
{
    LIST_EACH(it, &r->pages)
        leave(LIST_ENTRY(it, struct relay_page, link));
}

void relay_pages_free(struct relay *r)
{
    while (!list_empty(&r->pages))
        free_page(LIST_ENTRY(r->pages.next, struct relay_page, link));
}
