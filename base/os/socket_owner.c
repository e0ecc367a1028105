#include "base/os/socket_owner.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/close_on_fork.h"

/* Describes the socket that receives what `remote` sends to `local`. The kernel has responded when send() returns, so
 * nothing waits. False: see errno. */
static bool query(int diag, const struct sockaddr_in *local, const struct sockaddr_in *remote,
                  struct inet_diag_msg *out)
{
    const struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 body;
    } request = {{.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST},
                 {.sdiag_family = AF_INET,
                  .sdiag_protocol = IPPROTO_TCP,
                  .idiag_states = ~0U,
                  .id = {.idiag_sport = local->sin_port,
                         .idiag_dport = remote->sin_port,
                         .idiag_src = {local->sin_addr.s_addr},
                         .idiag_dst = {remote->sin_addr.s_addr},
                         .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}}};
    struct {
        struct nlmsghdr head;
        union {
            struct inet_diag_msg found;
            struct nlmsgerr failure;
        };
    } response = {0};

    if (send(diag, &request, sizeof request, 0) < 0 || recv(diag, &response, sizeof response, 0) < 0)
        return false;
    if (response.head.nlmsg_type != SOCK_DIAG_BY_FAMILY) {
        errno = response.head.nlmsg_type == NLMSG_ERROR ? -response.failure.error : EPROTO;
        return false;
    }
    *out = response.found;
    return true;
}

int socket_owner_open(int listening)
{
    const int diag = socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    struct sockaddr_in address = {0};
    struct inet_diag_msg found;
    int error;

    if (diag < 0)
        return -1;
    close_on_fork(diag);
    if (getsockname(listening, (struct sockaddr *)&address, &(socklen_t){sizeof address}) == 0 &&
        query(diag, &address, &(struct sockaddr_in){0}, &found))
        return diag;
    error = errno;
    close(diag);
    errno = error;
    return -1;
}

/* A client may shut its sending side down after its request, and still wait for the response. */
static bool can_receive(uint8_t state)
{
    return state == TCP_ESTABLISHED || state == TCP_FIN_WAIT1 || state == TCP_FIN_WAIT2;
}

bool socket_owner_find(int diag, int fd, uid_t *out)
{
    struct sockaddr_in ours = {0}, theirs = {0};
    struct inet_diag_msg found;

    if (getsockname(fd, (struct sockaddr *)&ours, &(socklen_t){sizeof ours}) != 0 ||
        getpeername(fd, (struct sockaddr *)&theirs, &(socklen_t){sizeof theirs}) != 0 ||
        !query(diag, &theirs, &ours, &found))
        return false;
    /* A socket that was closed has no inode, and reports user 0. If the client's socket is gone altogether, the kernel
     * describes a listener on its port instead, which may be another user's. */
    if (!can_receive(found.idiag_state) || found.idiag_inode == 0)
        return false;
    *out = found.idiag_uid;
    return true;
}
