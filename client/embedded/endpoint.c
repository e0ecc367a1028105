#include "client/embedded/endpoint.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/close_on_fork.h"
#include "base/url.h"
#include "server/config/config.h"
#include "server/start/start.h"

void endpoint_use_socket(struct config *c, const char *url)
{
    const char **items = arena_alloc(&c->arena, sizeof *items);

    items[0] = (const char *)arena_copy(&c->arena, bytes_of(url, strlen(url) + 1)).data;
    c->listen_client_urls = c->advertise_client_urls = (struct config_list){items, 1};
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
