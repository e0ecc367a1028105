/* The import of k3s's own datastore.
 *
 * Each server of an embedded etcd stages its own copy, and reports where its log ends. Meanwhile the members wait without
 * data. The command that sees all reports names the founder. As in a Raft election, the term counts before the revision:
 * a deposed leader can have the highest revision, made of writes that were never acknowledged. */
#include "cmd/orlopctl/k3s/migration.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/host/checks.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/k3s/k3s_quota.h"

#define LOST "lost"

bool migration_is_pending(const struct managed *m)
{
    return managed_awaits_founder(m);
}

static const char *report_key(const struct managed *m, const char *id)
{
    return text_printf(m->arena, SHARED_OLD_REPORT "%s", id);
}

struct report {
    enum { AWAITED, GIVEN_UP, STAGED } state;
    uint64_t term, revision;      /* where its log ends */
    struct managed_member member; /* that has staged the copy */
};

static struct report report_of(const struct managed *m, const struct shared_entry *server)
{
    const char *text = shared_get(&m->shared, report_key(m, shared_name(server)));
    struct report r = {.state = *text == '\0' ? AWAITED : strcmp(text, LOST) == 0 ? GIVEN_UP : STAGED};
    char *rest;

    if (r.state != STAGED)
        return r;
    r.term = strtoull(text, &rest, 10);
    r.revision = strtoull(rest, &rest, 10);
    r.member = *managed_members(m->arena, rest + (*rest == ' '));
    if (r.revision == 0 || r.member.name == NULL)
        ctl_fail(CTL_ERROR, "cannot read the migration's report \"%s\"; use the same release on all servers", text);
    return r;
}

static const struct managed_member *describe(const struct managed *m, const struct shared_entry *server)
{
    const struct managed_member *old = managed_members(m->arena, server->value);

    if (old->name == NULL)
        ctl_fail(CTL_ERROR, "k3s's etcd has a member without a valid peer URL: %s", server->value);
    return old;
}

const char *migration_awaited(const struct managed *m)
{
    struct buf list = {0};

    SHARED_EACH(server, &m->shared, SHARED_OLD_SERVER)
        if (report_of(m, server).state == AWAITED)
            buf_printf(&list, "%s%s (%s)", list.len > 0 ? ", " : "", describe(m, server)->name,
                       describe(m, server)->address);
    return arena_take_text(m->arena, &list);
}

/* A server that has joined meanwhile runs orlop at that port. */
static void refuse_running_servers(struct setup *s)
{
    SHARED_EACH(server, &s->m.shared, SHARED_OLD_SERVER) {
        const struct managed_member *old = describe(&s->m, server);

        if (report_of(&s->m, server).state == AWAITED && address_listens(old->peer_url) &&
            members_ask(s->c, &s->m, old->peer_url, MANAGED_MERGE_PATH).error != NULL)
            ctl_fail(CTL_ERROR, "k3s still runs on %s (%s); run `systemctl stop k3s` on every server first", old->name,
                     old->address);
    }
}

static void record_servers(struct setup *s, const Orloputl__Import *result)
{
    const struct variables members = variables_of_list(&s->c->arena, result->source_members, result->n_source_members);

    VARIABLES_EACH(e, &members, "")
        shared_set(&s->m.shared, ctl_text(s->c, SHARED_OLD_SERVER "%s", e->key), e->value);
}

static void record_report(struct setup *s, const struct k3s *k, const Orloputl__Import *result)
{
    const char *id = result->source_member;

    if (*shared_get(&s->m.shared, ctl_text(s->c, SHARED_OLD_SERVER "%s", id)) == '\0')
        ctl_fail(CTL_ERROR,
                 "%s is not a member of the etcd that this cluster replaces; if you do not need its data, move %s away",
                 k->source, k->db);
    if (!migration_is_pending(&s->m))
        return;
    record_servers(s, result);
    refuse_running_servers(s);
    shared_set(&s->m.shared, report_key(&s->m, id),
               ctl_text(s->c, "%" PRIu64 " %" PRId64 " %s=%s", result->source_term, result->revision, s->m.name,
                        setup_peer_url(s)));
    shared_set(&s->m.shared, SHARED_MEMBERS, managed_members_with_self(&s->m));
}

/* The limit that the data needs, unless k3s's etcd had a higher one. */
static void take_limit(struct setup *s, int64_t bytes, const char *name)
{
    const int64_t carried = strtoll(shared_get(&s->m.shared, ctl_text(s->c, SHARED_DEFAULT "%s", name)), NULL, 10);

    if (carried >= 0 && bytes > carried)
        shared_set(&s->m.shared, ctl_text(s->c, SHARED_SETTING "%s", name), ctl_text(s->c, "%" PRId64, bytes));
}

static Orloputl__Import import(struct setup *s, const char *source, const char *wal_dir)
{
    Orloputl__Member member = setup_stage_member(s);
    const Orloputl__Request q = {
        .operation = ORLOPUTL__OPERATION__IMPORT, .member = &member, .file = source, .file_wal_dir = wal_dir};
    struct orloputl u = host_orloputl();
    Orloputl__Result imported;
    Orloputl__Import result;
    struct variables obstacles;

    if (s->founds || migration_is_pending(&s->m))
        k3s_quota_add_rules(s, &member);
    host_require(&u, call_for(&u, q, &imported));
    result = *imported.import;
    obstacles = variables_of_list(&s->c->arena, result.rule_obstacles, result.n_rule_obstacles);
    check_space_after_import(s, member.data_dir);
    k3s_quota_report_obstacles(s, &obstacles);
    if (s->founds) {
        take_limit(s, result.quota_bytes, "ETCD_QUOTA_BACKEND_BYTES");
        take_limit(s, result.request_bytes, "ETCD_MAX_REQUEST_BYTES");
    }
    return result;
}

void migration_import_snapshot(struct setup *s, const char *file)
{
    (void)import(s, file, NULL);
}

void migration_import(struct setup *s, const struct k3s *k)
{
    const Orloputl__Import result = import(s, k->source, k->etcd_wal_dir);

    if (s->founds) {
        shared_set(&s->m.shared, ctl_text(s->c, SHARED_IMPORTED "%s", s->m.shared.id),
                   ctl_text(s->c, "%" PRId64, result.revision));
        record_servers(s, &result);
    }
    if (k->uses_etcd || !s->founds)
        record_report(s, k, &result);
}

static void give_up_on(struct setup *s, const char *name)
{
    SHARED_EACH(server, &s->m.shared, SHARED_OLD_SERVER) {
        if (strcmp(describe(&s->m, server)->name, name) != 0 && strcmp(describe(&s->m, server)->address, name) != 0)
            continue;
        if (report_of(&s->m, server).state == AWAITED)
            shared_set(&s->m.shared, report_key(&s->m, shared_name(server)), LOST);
        return;
    }
    ctl_fail(CTL_BAD_ARGUMENTS, "--without: %s is not a server that the migration waits for: %s", name,
             migration_awaited(&s->m));
}

/* Every acknowledged write is on a quorum, and so on one of any half of the servers. */
void migration_give_up_on(struct setup *s)
{
    size_t count = 0, lost = 0;

    refuse_running_servers(s);
    for (char **name = text_split(&s->c->arena, line_text(&s->c->line, "without"), ","); *name != NULL; name++)
        give_up_on(s, *name);
    SHARED_EACH(server, &s->m.shared, SHARED_OLD_SERVER) {
        count++;
        lost += report_of(&s->m, server).state == GIVEN_UP;
    }
    if (2 * lost > count)
        ctl_fail(CTL_ERROR,
                 "without %zu of %zu servers, acknowledged writes may be lost. To accept that, run `k3s server "
                 "--cluster-reset` on the old datastore first",
                 lost, count);
}

bool migration_is_decidable(const struct managed *m)
{
    return migration_is_pending(m) && *migration_awaited(m) == '\0';
}

void migration_name_founder(struct managed *m)
{
    struct report best = {.member.name = m->name};
    struct buf members = {0};

    if (!migration_is_decidable(m))
        return;
    SHARED_EACH(server, &m->shared, SHARED_OLD_SERVER) {
        const struct report r = report_of(m, server);

        if (r.state != STAGED)
            continue;
        buf_printf(&members, "%s%s=%s", members.len > 0 ? "," : "", r.member.name, r.member.peer_url);
        if (r.term > best.term || (r.term == best.term && r.revision > best.revision))
            best = r;
    }
    shared_set(&m->shared, SHARED_FOUNDER, best.member.name);
    if (members.len > 0) {
        shared_set(&m->shared, SHARED_MEMBERS, arena_take_text(m->arena, &members));
        printf("The cluster starts with the data of %s, which is the newest.\n", best.member.name);
    }
}

const char *migration_decide(struct ctl *c, struct managed *m)
{
    const char *missed = members_sync(c, m);

    if (!migration_is_decidable(m))
        return "";
    if (*missed == '\0') {
        migration_name_founder(m);
        (void)members_sync(c, m);
    }
    return missed;
}

int64_t migration_revocable_revision(const struct setup *s, const struct k3s *k)
{
    if (k->program == NULL || strchr(managed_members_with_self(&s->m), ',') != NULL ||
        !local_exists(ctl_text(s->c, "%s/" K3S_DB_KEPT, k->server_dir)))
        return 0;
    return strtoll(shared_get(&s->m.shared, ctl_text(s->c, SHARED_IMPORTED "%s", s->m.shared.id)), NULL, 10);
}

void migration_withdraw(struct setup *s)
{
    host_forbid_cancel();
    SHARED_EACH(server, &s->m.shared, SHARED_OLD_SERVER)
        if (strcmp(report_of(&s->m, server).member.name ?: "", s->m.name) == 0)
            shared_set(&s->m.shared, report_key(&s->m, shared_name(server)), "");
    (void)members_sync(s->c, &s->m);
    if (!migration_is_pending(&s->m))
        ctl_fail(CTL_ERROR, "the migration has just completed; run this command again to see its new plan");
}

/* An API server writes its leases as soon as it serves. Without a response, it may have. */
bool migration_may_have_served(struct setup *s, int64_t imported)
{
    struct orlop_client *client = members_client(s->c, &s->m, members_endpoints(&s->m, s->m.address));
    struct orlop_request *r = orlop_with(orlop_get(client, ctl_bytes(BYTES_LIT("/registry/"))), ORLOP_PREFIX, 1);
    const char *why;
    const Etcdserverpb__RangeResponse *newer =
        ctl_try(s->c, orlop_with(orlop_with(r, ORLOP_MIN_MOD_REVISION, imported + 1), ORLOP_LIMIT, 1),
                &etcdserverpb__range_response__descriptor, &why);

    return newer == NULL || newer->n_kvs > 0;
}
