#include "client/store_owner.h"

#include <errno.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/shared_socket.h"
#include "base/url.h"

static bool socket_address(const char *url, struct sockaddr_un *address)
{
    struct url parts;

    return url_parse(url, &parts) && parts.is_unix && !parts.secure &&
           strcmp(strrchr(url, '/') + 1, SHARED_SOCKET_NAME) == 0 &&
           url_socket_path(&parts, address->sun_path, sizeof address->sun_path);
}

/* A store that is not shared has a socket of the same name. */
static bool is_shared(const char *socket_path)
{
    char path[SHARED_SOCKET_URL_BYTES + sizeof SHARED_FILE_NAME];

    snprintf(path, sizeof path, "%.*s" SHARED_FILE_NAME, (int)(strlen(socket_path) - strlen(SHARED_SOCKET_NAME)),
             socket_path);
    return access(path, F_OK) == 0;
}

/* The kernel completes the connection even if the process hangs, and gives its PID in the caller's PID namespace. */
pid_t store_owner(const char *url)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct ucred peer = {0};
    socklen_t len = sizeof peer;
    int fd;

    if (!socket_address(url, &address) || (fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) < 0)
        return 0;
    if (connect(fd, (struct sockaddr *)&address, sizeof address) == 0)
        getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len);
    else if (errno == ENOENT || errno == ECONNREFUSED)
        peer.pid = -1;
    close(fd);
    return peer.pid > 0 && !is_shared(address.sun_path) ? 0 : peer.pid;
}
