#include "client/embedded/endpoint.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/close_on_fork.h"
#include "base/url.h"
#include "server/config/config.h"

static const char *first_tcp(const struct config_list *urls)
{
    for (size_t i = 0; i < urls->count; i++) {
        if (!url_is_unix(urls->items[i]))
            return urls->items[i];
    }
    return NULL;
}

const char *endpoint_configured(const struct config *c)
{
    const char *listening = first_tcp(&c->listen_client_urls), *advertised = first_tcp(&c->advertise_client_urls);

    return listening != NULL && advertised != NULL ? advertised : listening;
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
