#include "cmd/orlopctl/host/store.h"

#include "cmd/orlopctl/host/members.h"
#include "proto/reason.h"

#define TURN_PREFIX "/orlop/turn/"

/* k3s dials loopback, which also works if the host has lost its address, or its name does not resolve. */
struct orlop_client *store_connect(struct ctl *c, const struct managed *m)
{
    const char *own = local_own_address(c, m), *all = members_endpoints(m, m->address);

    if (strcmp(own, m->address) != 0)
        all = ctl_text(c, "%s,%s", managed_url(&c->arena, own, MANAGED_CLIENT_PORT), all);
    return members_client(c, m, all);
}

const char *store_why_down(struct ctl *c, const struct managed *m)
{
    struct orlop_request *get = orlop_get(store_connect(c, m), orlop_str("health"));
    struct orlop_reply *reply = orlop_call(orlop_with(get, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    const enum orlop_code code = orlop_code(reply);
    const char *why = ctl_text(c, "%s", orlop_text(reply));

    orlop_reply_free(reply);
    if (reason_of(why) == REASON_HANDSHAKE_FAILED || reason_of(why) == REASON_CERTIFICATE_EXPIRED)
        return NULL;
    return code == ORLOP_UNAVAILABLE || code == ORLOP_DEADLINE_EXCEEDED ? why : NULL;
}

static const Etcdserverpb__RangeResponse *read_prefix(struct ctl *c, const struct managed *m, const char *prefix,
                                                      const char **why)
{
    return ctl_try(c, orlop_with(orlop_get(store_connect(c, m), orlop_str(prefix)), ORLOP_PREFIX, 1),
                   &etcdserverpb__range_response__descriptor, why);
}

const char *store_keys(struct ctl *c, const struct managed *m, const char *prefix, const char **why)
{
    const Etcdserverpb__RangeResponse *found = read_prefix(c, m, prefix, why);
    struct buf keys = {0};

    if (found == NULL)
        return NULL;
    for (size_t i = 0; i < found->n_kvs; i++)
        if (found->kvs[i]->value.len > 0)
            buf_printf(&keys, "%s%.*s", keys.len > 0 ? " " : "", (int)found->kvs[i]->key.len, found->kvs[i]->key.data);
    return arena_take_text(&c->arena, &keys);
}

const char *store_require_keys(struct ctl *c, const struct managed *m, const char *prefix)
{
    const char *why, *keys = store_keys(c, m, prefix, &why);

    if (keys == NULL)
        ctl_fail(CTL_ERROR, "cannot read the current data: %s. The cluster needs quorum; run `orlopctl doctor`", why);
    return keys;
}

const char *store_digests(struct ctl *c, const struct managed *m, const char *prefix, const char **why)
{
    const Etcdserverpb__RangeResponse *found = read_prefix(c, m, prefix, why);
    struct buf lines = {0};

    if (found == NULL)
        return NULL;
    for (size_t i = 0; i < found->n_kvs; i++)
        if (found->kvs[i]->value.len > 0)
            buf_printf(&lines, "%.*s=%s\n", (int)found->kvs[i]->key.len, found->kvs[i]->key.data,
                       text_sha256(&c->arena, pb_bytes(found->kvs[i]->value)));
    return arena_take_text(&c->arena, &lines);
}

static struct orlop_request *if_held(struct orlop_client *client, struct orlop_bytes key, enum orlop_relation relation,
                                     const char *name)
{
    return orlop_txn_if_value(orlop_txn(client), key, orlop_str(""), relation, orlop_str(name));
}

/* A comparison of the value fails for a key that does not exist. */
const char *store_take_turn(struct ctl *c, const struct managed *m, const char *task, int64_t ttl_s)
{
    const struct orlop_bytes key = orlop_str(ctl_text(c, TURN_PREFIX "%s", task));
    struct orlop_client *client = store_connect(c, m);
    const Etcdserverpb__TxnResponse *taken;
    const char *why;
    const Etcdserverpb__LeaseGrantResponse *lease =
        ctl_try(c, orlop_lease_grant(client, ttl_s, 0), &etcdserverpb__lease_grant_response__descriptor, &why);

    if (lease == NULL)
        return why;
    taken = ctl_try(c,
                    orlop_txn_else(if_held(client, key, ORLOP_NOT_EQUAL, m->name),
                                   orlop_with(orlop_put(client, key, orlop_str(m->name)), ORLOP_LEASE, lease->id)),
                    &etcdserverpb__txn_response__descriptor, &why);
    return taken == NULL ? why : taken->succeeded ? "another server goes first" : NULL;
}

void store_end_turn(struct ctl *c, const struct managed *m, const char *task)
{
    const struct orlop_bytes key = orlop_str(ctl_text(c, TURN_PREFIX "%s", task));
    struct orlop_client *client = store_connect(c, m);
    const char *why; /* after a failure, the lease ends the turn */

    (void)ctl_try(c, orlop_txn_then(if_held(client, key, ORLOP_EQUAL, m->name), orlop_delete(client, key)),
                  &etcdserverpb__txn_response__descriptor, &why);
}
