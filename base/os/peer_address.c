#include "base/os/peer_address.h"

#include <arpa/inet.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/socket.h>

const char *peer_address(int fd, char out[PEER_ADDRESS_BYTES])
{
    struct sockaddr_storage a = {0};
    socklen_t len = sizeof a;
    char host[INET6_ADDRSTRLEN] = "";

    out[0] = '\0';
    if (getpeername(fd, (struct sockaddr *)&a, &len) != 0)
        return out;
    if (a.ss_family == AF_INET) {
        const struct sockaddr_in *in = (const struct sockaddr_in *)&a;
        inet_ntop(AF_INET, &in->sin_addr, host, sizeof host);
        snprintf(out, PEER_ADDRESS_BYTES, "%s:%u", host, ntohs(in->sin_port));
    } else if (a.ss_family == AF_INET6) {
        const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)&a;
        bool old = IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr); /* came to a socket for both kinds */
        inet_ntop(old ? AF_INET : AF_INET6, in6->sin6_addr.s6_addr + (old ? 12 : 0), host, sizeof host);
        snprintf(out, PEER_ADDRESS_BYTES, old ? "%s:%u" : "[%s]:%u", host, ntohs(in6->sin6_port));
    } else {
        snprintf(out, PEER_ADDRESS_BYTES, "@");
    }
    return out;
}
