#include "base/os/resolve.h"

#include <stdbool.h>
#include <string.h>
#include <strings.h>

static bool is_localhost(const char *host)
{
    static const char name[] = "localhost";
    size_t len = strlen(host), name_len = sizeof name - 1;

    if (len > 0 && host[len - 1] == '.') /* the trailing dot of an absolute name */
        len--;
    return len >= name_len && strncasecmp(host + len - name_len, name, name_len) == 0 &&
           (len == name_len || host[len - name_len - 1] == '.');
}

int resolve_localhost(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    const struct addrinfo loopback = {
        .ai_family = hints->ai_family, .ai_socktype = hints->ai_socktype, .ai_protocol = hints->ai_protocol};

    if (host == NULL || !is_localhost(host))
        return EAI_NONAME;
    return getaddrinfo(NULL, service == NULL ? "0" : service, &loopback, out);
}

int resolve(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    int error = getaddrinfo(host, service, hints, out);

    return error != 0 && resolve_localhost(host, service, hints, out) == 0 ? 0 : error;
}
