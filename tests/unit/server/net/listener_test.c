/* listener: closing one listener must not affect the others. */
#include <criterion/criterion.h>

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "server/net/listener.h"
#include "server/net/loop/runtime.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"

TestSuite(listener, .fini = leak_check, .timeout = 60);

enum { GRACE_MS = 60000, ANSWER_SECONDS = 30 };

/* Two listeners on one loop, which runs in its own thread. */
struct doors {
    struct runtime *r;
    struct listener *first, *second;
    struct http_request *held; /* of the first listener; owned by the loop */
    atomic_bool asked, closing, closed;
    struct runtime_task close, answer, stop;
    char dir[32];
};

static void gone(struct http_request *r)
{
    (void)r;
}

static void hold(void *ctx, struct http_request *r)
{
    struct doors *d = ctx;

    d->held = r;
    r->gone = gone;
    d->asked = true;
}

static void reply(void *ctx, struct http_request *r)
{
    (void)ctx;
    http_reply(r, 200, "text/plain", "", BYTES_LIT("well"));
}

static void on_closed(void *ctx)
{
    ((struct doors *)ctx)->closed = true;
}

static void close_first(struct runtime_task *t)
{
    struct doors *d = LIST_ENTRY(t, struct doors, close);

    listener_close(d->first, GRACE_MS, on_closed, d);
    d->closing = true;
}

static void answer_held(struct runtime_task *t)
{
    reply(NULL, LIST_ENTRY(t, struct doors, answer)->held);
}

static void stop(struct runtime_task *t)
{
    runtime_stop(LIST_ENTRY(t, struct doors, stop)->r, 0);
}

static void *run(void *ctx)
{
    runtime_run(((struct doors *)ctx)->r);
    return NULL;
}

static struct listener *open_door(struct doors *d, const char *name, void (*handle)(void *, struct http_request *))
{
    static const char *const every = "*";
    struct listener_options o = {
        .serve_http = true, .http = {.handle = handle, .ctx = d}, .host_whitelist = &every, .host_whitelist_count = 1};
    char url[64], report[256] = "";
    struct listener *l;

    snprintf(url, sizeof url, "unix://%s/%s", d->dir, name);
    o.url = url;
    cr_assert_eq(listener_open(d->r, &o, report, sizeof report, &l), OK, "%s", report);
    listener_serve(l);
    return l;
}

static int new_socket(void)
{
    const struct timeval patience = {.tv_sec = ANSWER_SECONDS};
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);

    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    return fd;
}

static void enter(const struct doors *d, int fd, const char *name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    snprintf(address.sun_path, sizeof address.sun_path, "%s/%s", d->dir, name);
    cr_assert_eq(connect(fd, (const struct sockaddr *)&address, sizeof address), 0);
}

static void ask(int fd)
{
    static const char request[] = "GET / HTTP/1.1\r\nHost: h\r\n\r\n";

    cr_assert_eq(write(fd, request, sizeof request - 1), (ssize_t)sizeof request - 1);
}

static bool is_answered(int fd)
{
    char text[512];

    return read(fd, text, sizeof text) > 0;
}

static void wait_for(const atomic_bool *b)
{
    UNTIL(*b);
}

/* The next connection may reuse the listener's descriptor number, and libuv must not remove it from epoll together with
 * the listener's handle. */
Test(listener, a_closed_one_leaves_the_connections_of_others_alone)
{
    struct doors d = {
        .close.run = close_first, .answer.run = answer_held, .stop.run = stop, .dir = "/tmp/orlop-doors-XXXXXX"};
    int held = new_socket(), other = new_socket(); /* before the listener's descriptor is free */
    pthread_t thread;

    temp_dir_make(d.dir);
    cr_assert_eq(runtime_new(&(struct runtime_options){0}, &d.r), OK);
    d.first = open_door(&d, "first", hold);
    d.second = open_door(&d, "second", reply);
    cr_assert_eq(pthread_create(&thread, NULL, run, &d), 0);
    enter(&d, held, "first");
    ask(held);
    wait_for(&d.asked);
    runtime_post(d.r, &d.close);
    wait_for(&d.closing);
    enter(&d, other, "second");
    ask(other);
    cr_expect(is_answered(other));
    runtime_post(d.r, &d.answer);
    cr_expect(is_answered(held));
    close(held);
    wait_for(&d.closed);
    ask(other);
    cr_expect(is_answered(other), "the connection was forgotten");
    runtime_post(d.r, &d.stop);
    pthread_join(thread, NULL);
    runtime_free(d.r);
    close(other);
    temp_dir_remove(d.dir);
}
