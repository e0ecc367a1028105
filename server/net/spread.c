#include "server/net/spread.h"

#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/clock.h"
#include "base/os/close_on_fork.h"
#include "server/net/listener_private.h"

enum {
    STAY_MAX = 4, /* connections that are never spread */
    LATELY_NS = 1000 * 1000 * 1000,
};

/* --- protocol detection ------------------------------------------------------------------------------------------- */

/* Takes `n` bytes from the front; false: there are fewer. */
static bool take(struct bytes *in, size_t n, struct bytes *out)
{
    if (in->len < n)
        return false;
    *out = bytes_of(in->data, n);
    *in = bytes_of(in->data + n, in->len - n);
    return true;
}

static bool take_number(struct bytes *in, size_t size, size_t *out)
{
    struct bytes digits;

    if (!take(in, size, &digits))
        return false;
    *out = 0;
    for (size_t i = 0; i < size; i++)
        *out = *out << 8 | digits.data[i];
    return true;
}

/* A field with a length prefix of `size` bytes. */
static bool take_field(struct bytes *in, size_t size, struct bytes *out)
{
    size_t len;

    return take_number(in, size, &len) && take(in, len, out);
}

static bool names_h2_alone(struct bytes protocols)
{
    struct bytes list, name;
    bool h2 = false;

    if (!take_field(&protocols, 2, &list))
        return false;
    while (take_field(&list, 1, &name)) {
        if (bytes_start_with(name, BYTES_LIT("http/")))
            return false;
        h2 = h2 || bytes_eq(name, BYTES_LIT("h2"));
    }
    return h2;
}

bool spread_offers_h2_alone(struct bytes hello)
{
    enum { RECORD_AND_MESSAGE_HEAD = 9, VERSION_AND_RANDOM = 34, ALPN = 16, CLIENT_HELLO = 1 };
    struct bytes field;
    size_t len, type;

    if (!take(&hello, RECORD_AND_MESSAGE_HEAD, &field) || field.data[5] != CLIENT_HELLO ||
        !take(&hello, VERSION_AND_RANDOM, &field) || !take_field(&hello, 1, &field) /* session */ ||
        !take_field(&hello, 2, &field) /* ciphers */ || !take_field(&hello, 1, &field) /* compression */ ||
        !take_number(&hello, 2, &len))
        return false;
    while (take_number(&hello, 2, &type) && take_field(&hello, 2, &field)) {
        if (type == ALPN)
            return names_h2_alone(field);
    }
    return false;
}

static bool speaks_h2_alone(const struct conn *c, struct bytes first)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

    if (c->port->tls != NULL && first.data[0] == 0x16)
        return spread_offers_h2_alone(first);
    return c->tls == NULL && bytes_start_with(first, BYTES_LIT(preface));
}

/* --- choosing a loop ---------------------------------------------------------------------------------------------- */

static bool is_better(const struct spread_loop *a, const struct spread_loop *b)
{
    return a->busy != b->busy ? a->busy < b->busy : a->connections < b->connections;
}

size_t spread_choose(const struct spread_loop *loops, size_t count)
{
    size_t fewest = 0, chosen;

    for (size_t i = 1; i < count; i++)
        fewest = loops[i].connections < loops[fewest].connections ? i : fewest;
    chosen = fewest;
    for (size_t i = 0; i < count; i++) {
        if (loops[i].connections <= loops[fewest].connections + 1 && is_better(&loops[i], &loops[chosen]))
            chosen = i;
    }
    return chosen;
}

static uint64_t ns_of(clockid_t clock)
{
    return clock == 0 ? 0 : clock_read_ns(clock);
}

/* CPU use is measured since an earlier connection was placed, over at least one second. */
static struct spread_loop look_at(const struct listener *l, uint64_t now_ns)
{
    struct spread_lately *last = &l->loop->lately;

    if (now_ns - last->at_ns >= LATELY_NS) {
        uint64_t used_ns = ns_of(atomic_load_explicit(&l->r->clock, memory_order_relaxed));

        last->busy =
            used_ns < last->used_ns ? 0 : (uint32_t)((used_ns - last->used_ns) / ((now_ns - last->at_ns) / 10));
        last->used_ns = used_ns;
        last->at_ns = now_ns;
    }
    return (struct spread_loop){l->port.loop->connections, last->busy};
}

/* NULL: the connection stays on this loop. */
static struct listener *choose(const struct listener *l)
{
    struct spread_loop loops[1 + IO_LISTENERS_MAX];
    uint64_t now_ns = runtime_fresh_ns();
    size_t chosen;

    if (l->port.loop->connections <= STAY_MAX)
        return NULL;
    loops[0] = look_at(l, now_ns);
    loops[0].connections--; /* excludes the new connection */
    for (size_t i = 0; i < l->io_listener_count; i++)
        loops[i + 1] = look_at(l->io_listeners[i], now_ns);
    chosen = spread_choose(loops, l->io_listener_count + 1);
    return chosen == 0 ? NULL : l->io_listeners[chosen - 1];
}

struct arrival {
    struct runtime_task task;
    struct listener *l;
    int fd;
    size_t len;
    uint8_t first[];
};

static void arrive(struct runtime_task *t)
{
    struct arrival *a = LIST_ENTRY(t, struct arrival, task);
    struct conn *c;

    a->l->port.loop->connections--; /* conn_open() counts it again */
    c = conn_open(&a->l->port, a->fd);
    if (c != NULL) {
        c->placed = true;
        conn_receive(c, bytes_of(a->first, a->len));
    }
    mem_free(a);
}

bool spread_conn(struct conn *c, struct bytes first)
{
    struct listener *l = LIST_ENTRY(c->port, struct listener, port), *io_listener = NULL;
    struct arrival *a;
    int fd = -1;

    c->placed = true;
    if (l->io_listener_count > 0 && !l->port.closing && !l->port.http1_only && l->options.serve_grpc &&
        speaks_h2_alone(c, first))
        io_listener = choose(l);
    if (io_listener != NULL)
        fd = fcntl(c->fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0)
        return false;
    close_on_fork(fd);
    a = mem_alloc(sizeof *a + first.len);
    *a = (struct arrival){.task.run = arrive, .l = io_listener, .fd = fd, .len = first.len};
    memcpy(a->first, first.data, first.len);
    io_listener->port.loop->connections++; /* so that the next placement sees it */
    c->loop->connections--;
    c->moved = true;
    runtime_post(io_listener->r, &a->task);
    conn_fail(c); /* closes this loop's end; the socket stays open */
    return true;
}
