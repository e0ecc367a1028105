#include "server/net/http/route_table.h"

enum { EXACT = false, PREFIX = true };

#define X(id, ports, method, path, match, rule, audit)                                                                 \
    {ROUTE_##id, ports, method, path, match, FOR_##rule, AUDIT_##audit},
static const struct http_route routes[] = {ROUTE_LIST(X) X(UNKNOWN, 0, "", "", EXACT, ANYONE, NONE)};
#undef X

bool route_takes_method(const struct http_route *route, struct bytes method)
{
    return route->method[0] == '\0' || bytes_eq(method, bytes_str(route->method));
}

const struct http_route *route_find(unsigned ports, struct bytes method, struct bytes path)
{
    const struct http_route *found = &routes[ROUTE_UNKNOWN];

    for (const struct http_route *r = routes; r->id != ROUTE_UNKNOWN; r++) {
        if (!(r->ports & ports) || !(r->is_prefix ? bytes_start_with : bytes_eq)(path, bytes_str(r->path)))
            continue;
        if (route_takes_method(r, method))
            return r;
        found = r;
    }
    return found;
}
