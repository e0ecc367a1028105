#include "client/endpoints.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/os/proxy.h"
#include "client/grpc/client_private.h"

enum {
    NEXT_MS = 250,         /* as RFC 8305 has it for addresses */
    ALL_MS = 1000,         /* until the last endpoint has its turn */
    LOOKUP_MAX_MS = 30000, /* the system gives up earlier, usually */
    SLOW_MAX_MS = 20000,   /* as gRPC's clients wait for one connection at least */
    SPARE_MS = 30000,      /* a connection that is one too many is kept for so long */
    PING_MAX_MS = 24 * 3600 * 1000,
};

struct endpoint {
    struct endpoints *all;
    const char *url;
    struct buf proxy_url;             /* looked up instead of `url`; empty: it is reached directly */
    struct client_lookup *lookup;     /* under way; NULL: none */
    struct client_address *addresses; /* as they were found last */
    size_t count, next;               /* next: to be tried in this round */
    struct client_address bad;        /* what has failed last comes last */
    uint64_t keepalive_ms, silence_ms;
};

struct connection {
    struct list link;
    struct endpoint *endpoint;
    struct client_address address;
    struct client *client;
    /* until it is found: how long a round waits for it; then: how long it is spared */
    struct client_timer timer;
    bool found; /* it takes calls, or did */
    bool left;  /* it gets no new ones */
};

struct endpoints {
    struct client_loop *loop;
    struct endpoints_options o;
    struct endpoint *list;
    size_t first;                     /* where the next round begins */
    struct list connections, opening; /* struct connection: found, and not yet */
    struct list slow;                 /* those that no round waits for any more */
    /* A round: */
    bool searching;
    size_t from, begun; /* the first endpoint, and how many were begun */
    uint64_t began_ms;
    struct client_timer next;
    uint32_t code; /* what the last one has ended with */
    bool absent;   /* it was like that at all of them: nobody listens */
    char why[300];
};

static void go_on(struct endpoints *e);

/* --- connections ------------------------------------------------------------------------------ */

static void drop(struct connection *n)
{
    list_remove(&n->link);
    client_timer_clear(n->endpoint->all->loop, &n->timer);
    client_close(n->client);
    mem_free(n);
}

static void drop_all(struct list *connections)
{
    while (!list_empty(connections))
        drop(LIST_ENTRY(connections->next, struct connection, link));
}

/* The next round begins elsewhere. */
static void leave(struct connection *n)
{
    struct endpoints *e = n->endpoint->all;

    n->left = true;
    n->endpoint->bad = n->address;
    if (n->found && n->endpoint == &e->list[e->first])
        e->first = (e->first + 1) % e->o.count;
}

static void note(struct endpoints *e, uint32_t code, const char *why)
{
    e->o.trouble(e->o.ctx, why);
    if (e->code == GRPC_INVALID_ARGUMENT)
        return; /* that is what must be mended first */
    e->code = code;
    snprintf(e->why, sizeof e->why, "%s", why);
}

static void lost(void *ctx, struct client *c, const char *why)
{
    struct connection *n = ctx;
    struct endpoints *e = n->endpoint->all;
    bool found = n->found;

    e->absent &= c->absent;
    if (!n->left) {
        note(e, client_lost_code(c), why);
        leave(n);
    }
    drop(n);
    if (!found)
        go_on(e);
}

/* The rest of the round is not needed. */
static void stop_searching(struct endpoints *e)
{
    e->searching = false;
    client_timer_clear(e->loop, &e->next);
    for (size_t i = 0; i < e->o.count; i++) {
        client_lookup_cancel(e->list[i].lookup);
        e->list[i].lookup = NULL;
    }
    drop_all(&e->opening);
}

static void spare_due(struct client_timer *t)
{
    struct connection *n = LIST_ENTRY(t, struct connection, timer);

    if (client_is_idle(n->client) && n->endpoint->all->connections.next != &n->link)
        drop(n);
}

static void ready(void *ctx, struct client *c)
{
    struct connection *n = ctx;
    struct endpoints *e = n->endpoint->all;

    (void)c;
    if (!n->found) {
        n->found = true;
        client_timer_clear(e->loop, &n->timer);
        n->timer.due = spare_due;
        list_remove(&n->link);
        list_add_tail(e->connections.next, &n->link); /* before all others */
        e->first = (size_t)(n->endpoint - e->list);
        e->why[0] = 0;
        stop_searching(e);
        drop_all(&e->slow);
    }
    e->o.ready(e->o.ctx);
}

/* gRFC A8: whoever pings too often does it half as often from then on. */
static void too_many_pings(void *ctx, struct client *c)
{
    struct endpoint *p = ((struct connection *)ctx)->endpoint;

    (void)c;
    if (p->keepalive_ms < PING_MAX_MS) {
        p->keepalive_ms *= 2;
        p->silence_ms *= 2;
    }
}

/* Whoever has taken the connection may only be slow, and be ready when the next round looks for
 * him. */
static void waited_long(struct client_timer *t)
{
    struct connection *n = LIST_ENTRY(t, struct connection, timer);
    struct endpoints *e = n->endpoint->all;
    char text[300];

    e->absent = false;
    snprintf(text, sizeof text, "%s: " TEXT_CONNECT_TIMED_OUT, n->endpoint->url);
    note(e, GRPC_UNAVAILABLE, text);
    n->endpoint->bad = n->address;
    list_remove(&n->link);
    if (n->client->state < CLIENT_SECURING)
        drop(n);
    else
        list_add_tail(&e->slow, &n->link);
    go_on(e);
}

static bool is_same(const struct client_address *a, const struct client_address *b)
{
    return a->len == b->len && memcmp(&a->at, &b->at, a->len) == 0;
}

static struct connection *find_slow(struct endpoint *p, const struct client_address *address)
{
    LIST_EACH(it, &p->all->slow) {
        struct connection *n = LIST_ENTRY(it, struct connection, link);
        if (n->endpoint == p && is_same(&n->address, address))
            return n;
    }
    return NULL;
}

static struct connection *begin_connection(struct endpoint *p, const struct client_address *address)
{
    struct endpoints *e = p->all;
    struct connection *n = mem_zalloc(sizeof *n);
    struct client_options o = e->o.client;

    n->endpoint = p;
    n->address = *address;
    n->timer.due = waited_long;
    list_init(&n->link);
    o.url = p->url;
    o.address = &n->address;
    o.proxy = p->proxy_url.len > 0 ? o.proxy : NULL;
    o.connect_timeout_ms = o.connect_timeout_ms < SLOW_MAX_MS ? SLOW_MAX_MS : o.connect_timeout_ms;
    o.keepalive_ms = p->keepalive_ms;
    o.silence_ms = endpoints_choices(e) > 1 ? p->silence_ms : 0;
    o.lost = lost;
    o.ready = ready;
    o.too_many_pings = too_many_pings;
    o.ctx = n;
    n->client = client_open(e->loop, &o);
    return n;
}

static void open_connection(struct endpoint *p, const struct client_address *address)
{
    struct endpoints *e = p->all;
    struct connection *n = find_slow(p, address);

    if (n == NULL)
        n = begin_connection(p, address);
    list_remove(&n->link);
    list_add_tail(&e->opening, &n->link);
    client_timer_set(e->loop, &n->timer, client_now_ms() + e->o.client.connect_timeout_ms);
}

/* --- a round ---------------------------------------------------------------------------------- */

static uint64_t next_ms(const struct endpoints *e)
{
    return e->o.count * NEXT_MS > ALL_MS ? ALL_MS / e->o.count : NEXT_MS;
}

static void found(void *ctx, const struct client_address *list, size_t count, const char *why)
{
    struct endpoint *p = ctx;
    struct endpoints *e = p->all;
    char text[300];
    size_t n = 0;

    p->lookup = NULL;
    if (why != NULL) {
        e->absent &= client_is_unknown_name(why);
        snprintf(text, sizeof text, "%s: %s%s", p->url,
                 p->proxy_url.len > 0 ? TEXT_PROXY_FAILED "cannot find it: " : "", why);
        note(e, GRPC_UNAVAILABLE, text);
        go_on(e);
        return;
    }
    p->addresses = mem_realloc_array(p->addresses, count, sizeof *list);
    for (size_t i = 0; i < count; i++)
        if (!is_same(&list[i], &p->bad))
            p->addresses[n++] = list[i];
    if (n < count)
        p->addresses[n] = p->bad;
    p->count = count;
    p->next = 1;
    open_connection(p, &p->addresses[0]);
    client_timer_set(e->loop, &e->next, client_now_ms() + next_ms(e));
}

static bool looks_up(const struct endpoints *e)
{
    for (size_t i = 0; i < e->o.count; i++)
        if (e->list[i].lookup != NULL)
            return true;
    return false;
}

/* Begins with the next address; the end, when there is none and nothing is under way. */
static void go_on(struct endpoints *e)
{
    char why[sizeof e->why];

    if (!e->searching)
        return;
    client_timer_set(e->loop, &e->next, client_now_ms() + next_ms(e));
    for (size_t i = 0; i < e->begun; i++) {
        struct endpoint *p = &e->list[(e->from + i) % e->o.count];
        if (p->next < p->count) {
            open_connection(p, &p->addresses[p->next++]);
            return;
        }
    }
    if (e->begun < e->o.count) {
        struct endpoint *p = &e->list[(e->from + e->begun++) % e->o.count];
        p->lookup = client_look_up(e->loop, p->proxy_url.len > 0 ? (const char *)p->proxy_url.data : p->url, found, p);
        return;
    }
    client_timer_clear(e->loop, &e->next);
    if (looks_up(e))
        client_timer_set(e->loop, &e->next, e->began_ms + LOOKUP_MAX_MS);
    if (!list_empty(&e->opening) || looks_up(e))
        return;
    stop_searching(e);
    memcpy(why, e->why, sizeof why); /* the next round may begin in there */
    e->o.failed(e->o.ctx, e->code, e->absent, why);
}

static void next_due(struct client_timer *t)
{
    struct endpoints *e = LIST_ENTRY(t, struct endpoints, next);

    for (size_t i = 0; i < e->o.count && client_now_ms() >= e->began_ms + LOOKUP_MAX_MS; i++) {
        if (e->list[i].lookup == NULL)
            continue;
        client_lookup_cancel(e->list[i].lookup);
        found(&e->list[i], NULL, 0, "no DNS server responded");
        return;
    }
    go_on(e);
}

static void search(struct endpoints *e)
{
    e->searching = true;
    e->from = e->first;
    e->begun = 0;
    e->began_ms = client_now_ms();
    e->code = GRPC_UNAVAILABLE;
    e->absent = true;
    for (size_t i = 0; i < e->o.count; i++)
        e->list[i].next = e->list[i].count;
    LIST_EACH(it, &e->connections) {
        struct connection *n = LIST_ENTRY(it, struct connection, link);
        if (n->left)
            continue;
        /* it works, but takes no more calls on this one */
        open_connection(n->endpoint, &n->address);
        client_timer_set(e->loop, &e->next, e->began_ms + next_ms(e));
        return;
    }
    go_on(e);
}

/* --- for calls -------------------------------------------------------------------------------- */

struct client *endpoints_take(struct endpoints *e)
{
    LIST_EACH(it, &e->connections) {
        struct connection *n = LIST_ENTRY(it, struct connection, link);
        if (n->left)
            continue;
        if (client_is_retired(n->client)) {
            leave(n);
        } else if (client_takes_calls(n->client)) {
            list_remove(it);
            list_add_tail(e->connections.next, it); /* found at once the next time */
            return n->client;
        }
    }
    if (!e->searching)
        search(e);
    return NULL;
}

void endpoints_give_back(struct endpoints *e, struct client *c, bool blamed)
{
    struct connection *n = c->ctx;

    if (n->left || client_is_lost(c))
        return;
    if (blamed && endpoints_choices(e) > 1) {
        leave(n);
        client_retire(c);
    } else if (client_is_idle(c) && e->connections.next != &n->link && n->timer.entry.place == 0) {
        client_timer_set(e->loop, &n->timer, client_now_ms() + SPARE_MS);
    }
}

const char *endpoints_obstacle(const struct endpoints *e)
{
    return e->why[0] != 0 ? e->why : e->list[e->first].url;
}

/* A name may stand for several members. One machine often has an address of each kind. */
size_t endpoints_choices(const struct endpoints *e)
{
    size_t choices = 0;

    for (size_t i = 0; i < e->o.count; i++) {
        const struct endpoint *p = &e->list[i];
        size_t old = 0;
        for (size_t a = 0; a < p->count; a++)
            old += p->addresses[a].at.any.sa_family == AF_INET;
        choices += old > p->count - old ? old : p->count > old ? p->count - old : 1;
    }
    return choices;
}

/* --- life ------------------------------------------------------------------------------------- */

struct endpoints *endpoints_new(struct client_loop *loop, const struct endpoints_options *o)
{
    struct endpoints *e = mem_zalloc(sizeof *e);

    e->loop = loop;
    e->o = *o;
    if (e->o.client.connect_timeout_ms == 0)
        e->o.client.connect_timeout_ms = CLIENT_CONNECT_TIMEOUT_MS;
    e->next.due = next_due;
    list_init(&e->connections);
    list_init(&e->opening);
    list_init(&e->slow);
    e->list = mem_zalloc(o->count * sizeof *e->list);
    for (size_t i = 0; i < o->count; i++) {
        e->list[i].all = e;
        e->list[i].url = o->urls[i];
        if (proxy_applies(o->client.proxy, o->no_proxy, o->urls[i]))
            proxy_url(o->client.proxy, &e->list[i].proxy_url);
        e->list[i].keepalive_ms = o->client.keepalive_ms;
        e->list[i].silence_ms = o->client.silence_ms;
    }
    return e;
}

void endpoints_free(struct endpoints *e)
{
    stop_searching(e);
    drop_all(&e->slow);
    drop_all(&e->connections);
    for (size_t i = 0; i < e->o.count; i++) {
        mem_free(e->list[i].addresses);
        buf_deinit(&e->list[i].proxy_url);
    }
    mem_free(e->list);
    mem_free(e);
}
