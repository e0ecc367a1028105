/* client_lookup -- from a URL to the addresses behind it.
 *
 * getaddrinfo() may take seconds and cannot be interrupted: it has a thread, which ends by itself.
 * Whoever of the two is last to let go frees. What it uses is libc's, and its own copy of the
 * loop's eventfd: allocator and loop may be gone before it is.
 *
 *   client_look_up() --> thread: getaddrinfo(), `done`, wakes the loop --> client_lookups_end(): `found`
 *        +---------------- an address, a socket: nobody is asked ------------^ */
#include <fcntl.h>
#include <netdb.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/resolve.h"
#include "base/os/thread.h"
#include "base/out_of_memory.h"
#include "base/value.h"
#include "client/grpc/client_private.h"

/* --- what a URL says -------------------------------------------------------------------------- */

/* A number must be a port; a name is for the system to know. */
static bool is_port(const char *port)
{
    uint64_t number;

    if (port[strspn(port, "0123456789")] != '\0')
        return true;
    return value_parse_uint(port, UINT16_MAX, &number) == NULL && number > 0;
}

bool client_parse_url(const char *text, struct client_target *out)
{
    struct bytes authority, host, port;

    *out = (struct client_target){.host = "localhost", .authority = "localhost"};
    if (!url_parse(text, &out->url))
        return false;
    if (out->url.is_unix)
        return true;
    /* As etcd's client: what stands behind the port does not matter, and no host is this one. */
    authority = bytes_of(out->url.rest, strcspn(out->url.rest, "/"));
    return url_split(authority, &host, &port) && (host.len == 0 || bytes_to_str(host, out->host, sizeof out->host)) &&
           bytes_to_str(port, out->port, sizeof out->port) && is_port(out->port) &&
           bytes_to_str(authority, out->authority, sizeof out->authority);
}

bool client_is_url(const char *text)
{
    struct client_target t;

    return client_parse_url(text, &t);
}

/* --- addresses -------------------------------------------------------------------------------- */

struct client_lookup {
    struct list link; /* the loop's */
    client_found_fn *found;
    void *ctx;
    atomic_int owners;
    atomic_bool done;
    int wake_fd;
    const char *why; /* NULL: there are addresses */
    struct addrinfo *list;
    struct client_address socket; /* of a unix URL, instead of the list */
    char host[256], port[32];
};

static void release(struct client_lookup *l)
{
    if (atomic_fetch_sub(&l->owners, 1) != 1)
        return;
    if (l->wake_fd >= 0)
        close(l->wake_fd);
    if (l->list != NULL)
        freeaddrinfo(l->list);
    free(l);
}

static void *ask(void *arg)
{
    struct client_lookup *l = arg;
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_ADDRCONFIG};
    int error = resolve(l->host, l->port, &hints, &l->list);

    if (error != 0)
        l->why = gai_strerror(error);
    atomic_store(&l->done, true);
    eventfd_write(l->wake_fd, 1);
    release(l);
    return NULL;
}

/* True: nobody needs to be asked. */
static bool known_at_once(struct client_lookup *l, const struct client_target *t)
{
    /* These names are this machine whatever a name server says (RFC 6761). */
    const char *host = strcmp(t->host, "localhost") == 0 ? NULL : t->host;
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    struct sockaddr_un *path = &l->socket.at.path;

    if (!t->url.is_unix)
        return getaddrinfo(host, t->port, &hints, &l->list) == 0;
    path->sun_family = AF_UNIX;
    l->socket.len = sizeof *path;
    if (!url_socket_path(&t->url, path->sun_path, sizeof path->sun_path))
        l->why = "the Unix socket path is too long";
    return true;
}

struct client_lookup *client_look_up(struct client_loop *loop, const char *url, client_found_fn *found, void *ctx)
{
    struct client_lookup *l = calloc(1, sizeof *l);
    struct client_target t;
    pthread_t thread;

    if (l == NULL)
        out_of_memory();
    l->found = found;
    l->ctx = ctx;
    l->wake_fd = fcntl(loop->wake_fd, F_DUPFD_CLOEXEC, 0);
    list_add_tail(&loop->lookups, &l->link);
    atomic_init(&l->owners, 2);
    if (!client_parse_url(url, &t)) {
        l->why = CLIENT_NO_URL;
    } else if (!known_at_once(l, &t)) {
        snprintf(l->host, sizeof l->host, "%s", t.host);
        snprintf(l->port, sizeof l->port, "%s", t.port);
        if (l->wake_fd >= 0 && thread_start(&thread, ask, l) == OK) {
            pthread_detach(thread);
            return l;
        }
        l->why = "cannot resolve the host name: out of threads or file descriptors";
    }
    atomic_store(&l->owners, 1);
    atomic_store(&l->done, true);
    client_loop_wake(loop);
    return l;
}

bool client_is_unknown_name(const char *why)
{
    return strcmp(why, gai_strerror(EAI_NONAME)) == 0;
}

void client_lookup_cancel(struct client_lookup *l)
{
    if (l == NULL)
        return;
    list_remove(&l->link);
    release(l);
}

static void tell(const struct client_lookup *l)
{
    struct client_address *list;
    size_t count = 0, n = 0;

    if (l->why != NULL || l->list == NULL) {
        l->found(l->ctx, &l->socket, l->why == NULL, l->why);
        return;
    }
    for (const struct addrinfo *a = l->list; a != NULL; a = a->ai_next)
        count++;
    list = mem_zalloc(count * sizeof *list);
    for (const struct addrinfo *a = l->list; a != NULL; a = a->ai_next) {
        if (a->ai_addrlen > sizeof list[n].at)
            continue;
        memcpy(&list[n].at, a->ai_addr, a->ai_addrlen);
        list[n++].len = a->ai_addrlen;
    }
    l->found(l->ctx, list, n, NULL);
    mem_free(list);
}

void client_lookups_end(struct client_loop *loop)
{
    LIST_EACH(it, &loop->lookups) {
        struct client_lookup *l = LIST_ENTRY(it, struct client_lookup, link);
        if (!atomic_load(&l->done))
            continue;
        list_remove(&l->link);
        tell(l);
        release(l);
        /* `found` may have changed the list: the others have another turn */
        client_loop_wake(loop);
        return;
    }
}
