#include "cmd/orlopctl/host/address.h"

#include <errno.h>
#include <netdb.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/url.h"

enum { CONNECT_S = 2 };

int address_open_socket(const char *host, const char *port, bool binds)
{
    const struct timeval timeout = {.tv_sec = CONNECT_S};
    struct addrinfo *found;
    const int on = 1;
    int fd, error;

    if (getaddrinfo(host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found) != 0) {
        errno = EADDRNOTAVAIL;
        return -1;
    }
    fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    error = (binds ? bind(fd, found->ai_addr, found->ai_addrlen) : connect(fd, found->ai_addr, found->ai_addrlen)) == 0
                ? 0
                : errno;
    if (error != 0)
        close(fd);
    freeaddrinfo(found);
    errno = error;
    return error == 0 ? fd : -1;
}

/* Returns an errno. */
static int try_socket(const char *host, const char *port, bool binds)
{
    const int fd = address_open_socket(host, port, binds);

    return fd < 0 || close(fd) != 0 ? errno : 0;
}

bool address_port_is_free(const char *address, const char *port)
{
    return try_socket(address, port, true) == 0;
}

bool address_can_bind(const char *address)
{
    return address_port_is_free(address, "0");
}

bool address_is_dns_name(const char *address)
{
    return strchr(address, ':') == NULL && address[strspn(address, "0123456789.")] != '\0';
}

bool address_listens(const char *text)
{
    char host[256], port[8];
    struct bytes host_bytes, port_bytes;
    struct url url;

    return url_parse(text, &url) && url_split(bytes_str(url.rest), &host_bytes, &port_bytes) &&
           bytes_to_str(host_bytes, host, sizeof host) && bytes_to_str(port_bytes, port, sizeof port) &&
           try_socket(host, port, false) == 0;
}
