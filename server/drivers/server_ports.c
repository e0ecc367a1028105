#include "server/drivers/server_ports.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/close_on_fork.h"
#include "base/url.h"
#include "server/net/listen_socket.h"

static const char *address_of(const char *url)
{
    return strstr(url, "://") + 3;
}

static bool has_twin(const struct config_list *urls, const char *url)
{
    for (size_t i = 0; i < urls->count; i++)
        if (url_is_secure(urls->items[i]) != url_is_secure(url) &&
            strcmp(address_of(urls->items[i]), address_of(url)) == 0)
            return true;
    return false;
}

void server_ports_add(struct server_ports *p, struct server_port port, int socket)
{
    assert(p->count < SERVER_PORTS_MAX);
    if (!url_is_unix(port.url) || lstat(address_of(port.url), &p->files[p->count]) != 0)
        p->files[p->count] = (struct stat){0};
    p->sockets[p->count] = socket;
    p->ports[p->count++] = port;
}

static err_t bind_port(struct server_ports *p, struct server_port port, bool reuse_port, char *report, size_t size)
{
    int siblings[SERVER_PORTS_MAX], fd;
    struct listen_socket_options o = {.url = port.url, .reuse_port = reuse_port, .siblings = siblings};

    if (p->count == SERVER_PORTS_MAX) {
        snprintf(report, size, "more than %d listen URLs", SERVER_PORTS_MAX);
        return ERR_CONFIG;
    }
    for (size_t i = 0; i < p->count; i++)
        if (p->ports[i].use == port.use && url_is_secure(p->ports[i].url) == url_is_secure(port.url))
            siblings[o.sibling_count++] = p->sockets[i];
    fd = listen_socket_open(&o, report, size);
    if (fd < 0)
        return ERR_IO;
    close_on_fork(fd);
    server_ports_add(p, port, fd);
    return OK;
}

err_t server_ports_bind(const struct config *c, mode_t socket_mode, struct logger *logger, char *report,
                        size_t report_size, struct server_ports *out)
{
    const struct {
        const struct config_list *urls;
        enum port_use use;
    } lists[] = {{&c->listen_peer_urls, PORT_PEERS},
                 {&c->listen_client_urls, c->listen_client_http_urls.count > 0 ? PORT_GRPC : PORT_GRPC_AND_HTTP},
                 {&c->listen_client_http_urls, PORT_HTTP},
                 {&c->listen_metrics_urls, PORT_METRICS}};
    err_t err = OK;

    *out = (struct server_ports){.peer_count = c->listen_peer_urls.count};
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        for (size_t i = 0; err == OK && i < lists[l].urls->count; i++) {
            const char *url = lists[l].urls->items[i];
            const bool is_peers = lists[l].use == PORT_PEERS, twin = !is_peers && has_twin(lists[l].urls, url);

            if (twin && url_is_secure(url))
                continue;
            err = bind_port(out, (struct server_port){.url = url, .use = lists[l].use, .also_secure = twin},
                            c->socket_reuse_port, report, report_size);
            if (err == OK && !is_peers && socket_mode != 0 && url_is_unix(url) &&
                chmod(address_of(url), socket_mode) != 0)
                log_warn(logger, "cannot set the permissions of a Unix socket", F_STR("url", url),
                         F_STR("error", strerror(errno)));
        }
    }
    return err;
}

static bool is_at(const struct stat *file, const char *path)
{
    struct stat there;

    return lstat(path, &there) == 0 && there.st_dev == file->st_dev && there.st_ino == file->st_ino;
}

void server_ports_close(struct server_ports *p)
{
    for (; p->count > 0; p->count--) {
        const char *url = p->ports[p->count - 1].url;

        if (url_is_unix(url) && is_at(&p->files[p->count - 1], address_of(url)))
            unlink(address_of(url));
        close(p->sockets[p->count - 1]);
    }
}

struct listener_options server_port_options(const struct server_port *port, const int *socket, const struct config *c,
                                            const struct server_tls *tls)
{
    return (struct listener_options){
        .url = port->url,
        .tls = url_is_secure(port->url) || port->also_secure ? &tls->client : NULL,
        .socket = socket,
        .serve_grpc = port->use == PORT_GRPC_AND_HTTP || port->use == PORT_GRPC,
        .serve_http = port->use != PORT_GRPC,
        .for_probes = port->use == PORT_METRICS,
        .cors = c->cors.items,
        .cors_count = port->use == PORT_METRICS ? 0 : c->cors.count,
        .host_whitelist = c->host_whitelist.items,
        .host_whitelist_count = c->host_whitelist.count,
        .advertised_urls = c->advertise_client_urls.items,
        .advertised_url_count = c->advertise_client_urls.count,
        .passes_options = port->use == PORT_METRICS,
        .own_user_only = port->own_user_only,
    };
}
