#include "cmd/orlopctl/k3s/k3s_elections.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/store.h"
#include "cmd/orlopctl/objects/readable.h"

#define LEASES         "/registry/leases/kube-system/"
#define LEASE_DURATION "120s"
#define RENEW_DEADLINE "90s"
#define RETRY_PERIOD   "20s"
#define FILE_HEAD      "# Written by orlopctl before each start of k3s, while this is the cluster's only server.\n"
#define LONG_PERIODS   " long" /* follows the host name in a server's record */

static const struct controller {
    const char *setting, *lease;
    const char *port; /* of its health checks */
} controllers[] = {
    {"kube-controller-manager-arg", "kube-controller-manager", "10257"},
    {"kube-cloud-controller-manager-arg", "k3s-cloud-controller-manager", "10258"},
    {"kube-scheduler-arg", "kube-scheduler", "10259"},
};

/* --- the records --- */

static const char *record_key(const struct managed *m, const char *name)
{
    return text_printf(m->arena, SHARED_K3S_HOST "%s", name);
}

static const char *own_host_name(struct ctl *c)
{
    char name[HOST_NAME_MAX + 1] = "";

    gethostname(name, sizeof name - 1);
    return ctl_text(c, "%s", name);
}

/* A server without a record most likely has its host's name. */
static bool other_server_has_host_name(const struct managed *m, const char *host_name)
{
    MEMBERS_EACH(one, m) {
        const char *recorded = *text_split(m->arena, shared_get(&m->shared, record_key(m, one->name)), " ");

        if (strcmp(one->name, m->name) != 0 && strcmp(recorded ?: one->name, host_name) == 0)
            return true;
    }
    return false;
}

static void record(struct ctl *c, struct managed *m, bool has_long_periods)
{
    const char *value = ctl_text(c, "%s%s", own_host_name(c), has_long_periods ? LONG_PERIODS : "");

    if (strcmp(shared_get(&m->shared, record_key(m, m->name)), value) == 0)
        return;
    shared_set(&m->shared, record_key(m, m->name), value);
    (void)members_sync(c, m);
}

const char *k3s_elections_slow_server(const struct managed *m)
{
    MEMBERS_EACH(one, m)
        if (strstr(shared_get(&m->shared, record_key(m, one->name)), LONG_PERIODS) != NULL)
            return one->name;
    return NULL;
}

void k3s_elections_note_recovery(struct shared_state *state, int64_t revision)
{
    shared_set(state, SHARED_K3S_RECOVERED, text_printf(state->arena, "%s %" PRId64, state->id, revision));
}

/* 0: the data is not from `init --recover`. A later restore changes the ID. */
static int64_t recovered_revision(const struct managed *m)
{
    const char *recorded = shared_get(&m->shared, SHARED_K3S_RECOVERED);

    return strtoll(text_after(recorded, text_printf(m->arena, "%s ", m->shared.id)) ?: "0", NULL, 10);
}

/* --- the Leases --- */

/* NULL: the value is no readable Lease, as when it is encrypted. "": its holder has given it up. */
static const char *holder_of(struct ctl *c, struct bytes value)
{
    const struct readable lease = readable_whole(&c->arena, value);
    const struct tree *spec = tree_get(lease.tree, "spec");
    const struct bytes holder = tree_text(spec, "holderIdentity");

    return spec == NULL ? NULL : ctl_text(c, "%.*s", (int)holder.len, holder.len > 0 ? (const char *)holder.data : "");
}

/* A host name may contain underscores, and a UUID does not. */
static bool is_of_this_host(struct ctl *c, const struct managed *m, const char *holder)
{
    const char *uuid = text_after(holder, ctl_text(c, "%s_", own_host_name(c)));

    return uuid != NULL && strchr(uuid, '_') == NULL && !other_server_has_host_name(m, own_host_name(c));
}

static bool delete_if_unchanged(struct ctl *c, struct orlop_bytes key, int64_t mod_revision)
{
    struct orlop_request *txn = orlop_txn(c->client);
    const Etcdserverpb__TxnResponse *done;
    const char *why;

    orlop_txn_if(txn, key, (struct orlop_bytes){0}, ORLOP_MOD_REVISION_OF, ORLOP_EQUAL, mod_revision);
    orlop_txn_then(txn, orlop_delete(c->client, key));
    done = ctl_try(c, txn, &etcdserverpb__txn_response__descriptor, &why);
    return done != NULL && done->succeeded;
}

/* In a k3s outside its unit. It listens on loopback, unless its owner has set another bind-address. */
static bool still_runs(struct ctl *c, const struct managed *m, const struct controller *controller)
{
    const char *const addresses[] = {"127.0.0.1", "::1", local_own_address(c, m)};

    for (size_t i = 0; i < ARRAY_LEN(addresses); i++)
        if (address_can_bind(addresses[i]) && !address_port_is_free(addresses[i], controller->port))
            return true;
    return false;
}

/* Returns whether the Lease is free now. */
static bool release(struct ctl *c, const struct managed *m, const struct controller *controller)
{
    const struct orlop_bytes key = orlop_str(ctl_text(c, LEASES "%s", controller->lease));
    const char *why, *holder;
    const Etcdserverpb__RangeResponse *found =
        ctl_try(c, orlop_get(c->client, key), &etcdserverpb__range_response__descriptor, &why);
    bool is_orphan;

    if (found == NULL || found->n_kvs == 0)
        return found != NULL;
    holder = holder_of(c, bytes_of(found->kvs[0]->value.data, found->kvs[0]->value.len));
    if (holder != NULL && *holder == '\0')
        return true;
    is_orphan =
        found->kvs[0]->mod_revision <= recovered_revision(m) || (holder != NULL && is_of_this_host(c, m, holder));
    return is_orphan && !still_runs(c, m, controller) && delete_if_unchanged(c, key, found->kvs[0]->mod_revision);
}

static bool release_all(struct ctl *c, const struct managed *m)
{
    bool are_free = true;

    (void)store_connect(c, m);
    for (size_t i = 0; i < ARRAY_LEN(controllers); i++)
        are_free &= release(c, m, &controllers[i]);
    return are_free;
}

/* --- the periods --- */

/* After a restore, the member list lacks the servers that have yet to rejoin. */
static bool is_only_server(const struct managed *m)
{
    SHARED_EACH(e, &m->shared, SHARED_ABSENT)
        if (server_is_absent(&m->shared, e))
            return false;
    return strchr(managed_members_with_self(m), ',') == NULL;
}

/* Settings that cannot be read may have some. A flag would override the scheduler's own file. */
static bool has_own_election_settings(struct ctl *c, const struct k3s *k)
{
    const char *config = k3s_argument(k, "kube-scheduler-arg", "config");
    const char *text = config == NULL ? "" : whole_file_text(&c->arena, k3s_path(c, k, config));

    if (text == NULL || strstr(text, "leaderElection") != NULL)
        return true;
    VARIABLES_EACH(e, &k->settings, "kube-")
        if (strstr(e->value, "leader-elect") != NULL)
            return true;
    return k->refusal != NULL || variables_find(k->environment.entries, "CATTLE_ELECTION_") != NULL;
}

static void write_long_periods(struct ctl *c)
{
    struct buf yaml = {0};

    buf_append_str(&yaml, FILE_HEAD);
    for (size_t i = 0; i < ARRAY_LEN(controllers); i++)
        buf_printf(&yaml,
                   "%s+: [leader-elect-lease-duration=" LEASE_DURATION ", leader-elect-renew-deadline=" RENEW_DEADLINE
                   ", leader-elect-retry-period=" RETRY_PERIOD "]\n",
                   controllers[i].setting);
    local_write(local_path(c, K3S_ELECTIONS_DROP_IN), arena_take_text(&c->arena, &yaml), 0644);
    local_write(local_path(c, K3S_ELECTIONS_VARIABLES),
                FILE_HEAD "CATTLE_ELECTION_LEASE_DURATION=" LEASE_DURATION "\n"
                          "CATTLE_ELECTION_RENEW_DEADLINE=" RENEW_DEADLINE "\n"
                          "CATTLE_ELECTION_RETRY_PERIOD=" RETRY_PERIOD "\n",
                0644);
}

void k3s_elections_prepare(struct ctl *c, struct managed *m, const struct k3s *k, bool cluster_responds)
{
    const bool are_free = cluster_responds && release_all(c, m);
    const bool gets_long_periods = are_free && is_only_server(m) && !has_own_election_settings(c, k);

    if (gets_long_periods) {
        write_long_periods(c);
    } else {
        local_remove(local_path(c, K3S_ELECTIONS_DROP_IN));
        local_remove(local_path(c, K3S_ELECTIONS_VARIABLES));
    }
    record(c, m, gets_long_periods);
}

void k3s_elections_remove(struct setup *s)
{
    host_remove(&s->changes, local_path(s->c, K3S_ELECTIONS_DROP_IN));
    host_remove(&s->changes, local_path(s->c, K3S_ELECTIONS_VARIABLES));
    shared_set(&s->m.shared, record_key(&s->m, s->m.name), "");
}
