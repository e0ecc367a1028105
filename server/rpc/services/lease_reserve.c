/* The last eighth of the leases' memory is a reserve, so that a client that floods the store leaves leases for the others.
 * Each connection may hold only a small part of it. Leases that have ended do not count, however many there were. */
#include "server/rpc/rpc_private.h"

enum {
    HOLDER_PARTS = 64,  /* a connection may hold one such part of all leases */
    PENDING_MS = 10000, /* a younger grant counts in any case, because it may not be applied yet */
    CHECK_MS = 1000,    /* a connection at its limit is checked for ended leases at most this often */
};

struct grant {
    int64_t id;
    uint64_t at_ms;
};

bool lease_reserve_is_reached(const struct rpc_server *s)
{
    return s->o.lease_bytes_max > 0 && node_lease_bytes(s->node) > s->o.lease_bytes_max / 8 * 7;
}

static void forget_ended(struct client_reserve *r, const struct lessor *lessor, uint64_t now_ms)
{
    struct grant *grants = (struct grant *)r->grants.data;
    size_t kept = 0;
    int64_t ttl, left_ms;

    for (size_t i = 0; i < r->grants.len / sizeof *grants; i++)
        if (now_ms < grants[i].at_ms + PENDING_MS || lessor_get(lessor, grants[i].id, now_ms, &ttl, &left_ms))
            grants[kept++] = grants[i];
    r->grants.len = kept * sizeof *grants;
    r->checked_ms = now_ms;
}

bool lease_reserve_take(struct rpc_server *s, struct client_account *client, int64_t id)
{
    struct client_reserve *r = client_account_reserve(client);
    const struct lessor *lessor = node_lessor(s->node);
    const struct grant grant = {id, node_now_ms(s->node)};
    const size_t bytes_max = lessor_count(lessor) / HOLDER_PARTS * sizeof grant;

    if (r->grants.len > bytes_max && grant.at_ms >= r->checked_ms + CHECK_MS)
        forget_ended(r, lessor, grant.at_ms);
    if (r->grants.len > bytes_max)
        return false;
    buf_append(&r->grants, &grant, sizeof grant);
    return true;
}
