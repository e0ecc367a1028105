/* shared_socket -- the Unix socket and the lock file in the data directory of a store that several processes share. */
#ifndef ORLOP_BASE_SHARED_SOCKET_H
#define ORLOP_BASE_SHARED_SOCKET_H

#include <stdio.h>
#include <string.h>
#include <sys/un.h>

#define SHARED_FILE_NAME     "orlop.shared" /* client/embedded/sharing.h */
#define SHARED_SOCKET_NAME   "orlop.sock"
#define SHARED_SOCKET_SCHEME "unix://"
/* In the flags of a store that is not shared, it stands for the socket, whose path is not known yet. */
#define SOCKET_PLACEHOLDER_URL "unix://DATA_DIR/orlop.sock"
enum { SHARED_SOCKET_URL_BYTES = sizeof SHARED_SOCKET_SCHEME - 1 + sizeof((struct sockaddr_un *)0)->sun_path };

static inline void shared_socket_url_by_fd(int dir_fd, char url[SHARED_SOCKET_URL_BYTES])
{
    snprintf(url, SHARED_SOCKET_URL_BYTES, SHARED_SOCKET_SCHEME "/proc/self/fd/%d/" SHARED_SOCKET_NAME, dir_fd);
}

/* If the path does not fit a socket address, or a list of endpoints without escapes, the URL goes through `dir_fd`, which must stay open. */
static inline void shared_socket_url(const char *dir, int dir_fd, char url[SHARED_SOCKET_URL_BYTES])
{
    if (strpbrk(dir, ",%") != NULL ||
        snprintf(url, SHARED_SOCKET_URL_BYTES, SHARED_SOCKET_SCHEME "%s/" SHARED_SOCKET_NAME, dir) >=
            SHARED_SOCKET_URL_BYTES)
        shared_socket_url_by_fd(dir_fd, url);
}

#endif
