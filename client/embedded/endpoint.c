#include "client/embedded/endpoint.h"

#include <errno.h>
#include <limits.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/close_on_fork.h"
#include "base/os/shared_socket.h"
#include "base/url.h"
#include "server/config/config.h"
#include "server/start/start.h"

static bool is_placeholder(const struct config_list *urls)
{
    return urls->count == 1 && strcmp(urls->items[0], SOCKET_PLACEHOLDER_URL) == 0;
}

void endpoint_drop_placeholders(struct config *c)
{
    if (is_placeholder(&c->listen_client_urls))
        c->listen_client_urls.count = 0;
    if (is_placeholder(&c->advertise_client_urls))
        c->advertise_client_urls.count = 0;
}

/* Nobody can connect before listen(), so the permissions are never too wide. */
static int listen_privately(const struct sockaddr_un *address)
{
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int error;

    if (fd < 0)
        return -1;
    close_on_fork(fd);
    unlink(address->sun_path);
    if (bind(fd, (const struct sockaddr *)address, sizeof *address) == 0 && chmod(address->sun_path, 0600) == 0 &&
        listen(fd, SOMAXCONN) == 0)
        return fd;
    error = errno;
    close(fd);
    errno = error;
    return -1;
}

/* The path must also suit a list of URLs. */
static bool find_address(const char *dir, struct sockaddr_un *address)
{
    const int size = sizeof address->sun_path;
    char path[PATH_MAX];

    return realpath(dir, path) != NULL && strpbrk(path, ",%?#") == NULL &&
           snprintf(address->sun_path, (size_t)size, "%s/" SHARED_SOCKET_NAME, path) < size;
}

/* Returns its URL, or NULL with errno set. */
static const char *add_port(struct arena *arena, struct server_ports *ports, const struct sockaddr_un *address)
{
    struct buf text = {0};
    const char *url;
    int fd;

    if (ports->count == SERVER_PORTS_MAX) {
        errno = EMFILE;
        return NULL;
    }
    fd = listen_privately(address);
    if (fd < 0)
        return NULL;
    buf_printf(&text, SHARED_SOCKET_SCHEME "%s", address->sun_path);
    url = arena_take_text(arena, &text);
    server_ports_add(ports, (struct server_port){.url = url, .use = PORT_GRPC_AND_HTTP}, fd);
    return url;
}

/* Through the descriptor, a path of any length works, and the socket is removed from the right directory after a move.
 * The path is for a process without /proc. */
bool endpoint_add_unlisted_socket(struct config *c, struct server_ports *ports, int dir_fd)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    char url[SHARED_SOCKET_URL_BYTES];

    shared_socket_url_by_fd(dir_fd, url);
    strcpy(address.sun_path, url + strlen(SHARED_SOCKET_SCHEME));
    return add_port(&c->arena, ports, &address) != NULL ||
           (find_address(c->data_dir, &address) && add_port(&c->arena, ports, &address) != NULL);
}

bool endpoint_add_socket(struct config *c, struct server_ports *ports, const char *dir)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const char **url = arena_alloc(&c->arena, sizeof *url);

    if (!find_address(dir, &address) || (*url = add_port(&c->arena, ports, &address)) == NULL)
        return false;
    c->listen_client_urls = (struct config_list){url, 1};
    /* In a cluster, the same path would lead to a different member on each host. */
    if (c->advertise_client_urls.count == 0 && !c->auto_join && c->initial_member_count < 2)
        c->advertise_client_urls = c->listen_client_urls;
    return true;
}

static bool has_port_zero(const char *url)
{
    return !url_is_unix(url) && strtoul(strrchr(url, ':') + 1, NULL, 10) == 0;
}

static const char *with_port_of(struct config *c, const char *url, int fd)
{
    struct sockaddr_storage address;
    socklen_t len = sizeof address;
    char port[NI_MAXSERV];
    struct buf text = {0};

    if (getsockname(fd, (struct sockaddr *)&address, &len) != 0 ||
        getnameinfo((struct sockaddr *)&address, len, NULL, 0, port, sizeof port, NI_NUMERICSERV) != 0)
        return url;
    buf_printf(&text, "%.*s:%s", (int)(strrchr(url, ':') - url), url, port);
    return arena_take_text(&c->arena, &text);
}

/* The socket that was bound for this URL, or else the first that serves its scheme to gRPC clients; -1: none. */
static int find_socket(const struct server_ports *ports, const char *url)
{
    int found = -1;

    for (size_t i = 0; i < ports->count; i++) {
        const struct server_port *p = &ports->ports[i];

        if ((p->use != PORT_GRPC && p->use != PORT_GRPC_AND_HTTP) || url_is_unix(p->url))
            continue;
        if (strcmp(p->url, url) == 0)
            return ports->sockets[i];
        if (found < 0 && (p->also_secure || url_is_secure(p->url) == url_is_secure(url)))
            found = ports->sockets[i];
    }
    return found;
}

static void fill_ports(struct config *c, struct config_list *urls, const struct server_ports *ports, bool all)
{
    const char **items = arena_alloc(&c->arena, (urls->count + 1) * sizeof *items);

    for (size_t i = 0; i < urls->count; i++) {
        const char *url = urls->items[i];
        const int fd = has_port_zero(url) || (all && !url_is_unix(url)) ? find_socket(ports, url) : -1;

        items[i] = fd < 0 ? url : with_port_of(c, url, fd);
    }
    urls->items = items;
}

static const char *first_tcp(const struct config_list *urls)
{
    for (size_t i = 0; i < urls->count; i++) {
        if (!url_is_unix(urls->items[i]) && !has_port_zero(urls->items[i]))
            return urls->items[i];
    }
    return NULL;
}

/* If no listener has a fixed port, no advertised port can be right. */
void endpoint_fill_ports(struct config *c, const struct server_ports *ports)
{
    fill_ports(c, &c->advertise_client_urls, ports, first_tcp(&c->listen_client_urls) == NULL);
    fill_ports(c, &c->listen_client_urls, ports, false);
}

/* A configuration file may move the listener, and leave the advertised URL at its default. */
const char *endpoint_configured(const struct config *c)
{
    const char *listening = first_tcp(&c->listen_client_urls), *advertised = first_tcp(&c->advertise_client_urls);

    return listening != NULL && advertised != NULL && config_given(c, "advertise-client-urls") ? advertised : listening;
}

int endpoint_listen(char *url, size_t url_size)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -1;
    close_on_fork(fd);
    if (bind(fd, (struct sockaddr *)&address, len) != 0 || listen(fd, SOMAXCONN) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &len) != 0) {
        const int error = errno;

        close(fd);
        errno = error;
        return -1;
    }
    snprintf(url, url_size, "http://127.0.0.1:%u", (unsigned)ntohs(address.sin_port));
    return fd;
}
