#include <stdlib.h>

#include "cmd/orlopctl/doctor/doctor.h"
#include "cmd/orlopctl/host/local.h"

static bool has_url(const struct probe *addresses, size_t count, const char *url)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(addresses[i].endpoint, url) == 0)
            return true;
    }
    return false;
}

/* Asks every address in --endpoints, then every advertised one, for its status. `m` may be NULL. */
static struct probe *ask_addresses(struct ctl *c, const Etcdserverpb__MemberListResponse *m, size_t *count)
{
    const char **endpoints = ctl_endpoints(c);
    size_t members = m == NULL ? 0 : m->n_members, most = 0;
    struct probe *all;

    while (endpoints[most] != NULL)
        most++;
    for (size_t i = 0; i < members; i++)
        most += m->members[i]->n_clienturls;
    all = arena_zalloc(&c->arena, (most + 1) * sizeof *all);
    for (*count = 0; endpoints[*count] != NULL; ++*count)
        all[*count].name = all[*count].endpoint = endpoints[*count];
    for (size_t i = 0; i < members; i++) {
        for (size_t n = 0; n < m->members[i]->n_clienturls; n++) {
            if (!has_url(all, *count, m->members[i]->clienturls[n]))
                all[(*count)++].endpoint = m->members[i]->clienturls[n];
        }
    }
    probe_status(c, all, *count);
    return all;
}

/* A member is recognized by the IDs in its response: from this host, its advertised URL may lead nowhere or to
 * another member. That URL is preferred, because an address in --endpoints may be a load balancer, unless several
 * members advertise it. */
static void locate(struct ctl *c, struct probe *p, uint64_t cluster_id, const struct probe *addresses, size_t count)
{
    const char *advertised = p->endpoint;

    for (const struct probe *a = addresses; a < addresses + count; a++) {
        const Etcdserverpb__ResponseHeader *h = a->status == NULL ? NULL : a->status->header;
        bool is_advertised = strcmp(a->endpoint, advertised) == 0;

        if (h != NULL && h->member_id == p->member->id && h->cluster_id == cluster_id) {
            if (p->status == NULL || is_advertised != p->shares_url) {
                p->status = a->status;
                p->endpoint = a->endpoint;
            }
        } else if (is_advertised) {
            p->advertised_error = a->status == NULL ? a->why : NULL;
            p->why = a->status == NULL ? a->why : ctl_text(c, "a different member responds at %s", advertised);
        }
    }
}

static bool shares_url(const Etcdserverpb__MemberListResponse *m, const struct probe *p)
{
    for (size_t i = 0; i < m->n_members; i++)
        if (m->members[i] != p->member && m->members[i]->n_clienturls > 0 &&
            strcmp(m->members[i]->clienturls[0], p->endpoint) == 0)
            return true;
    return false;
}

/* A load balancer gives each new connection to some member. */
static void locate_behind_balancer(struct ctl *c, struct probe *p, uint64_t cluster_id)
{
    const int64_t until_ms = ctl_now_ms() + ctl_timeout_ms(c);

    for (int i = 0;
         i < PROBE_BALANCER_TRIES && p->status == NULL && p->advertised_error == NULL && ctl_now_ms() < until_ms; i++) {
        struct probe address = {.endpoint = p->endpoint};

        probe_status(c, &address, 1);
        locate(c, p, cluster_id, &address, 1);
    }
}

static const char *without_scheme(const char *url)
{
    const char *mark = strstr(url, "://");

    return mark == NULL ? url : mark + 3;
}

/* Whether the address is examined, or reported as unreachable, under a member's name. */
static bool belongs_to_member(const struct doctor *d, const struct probe *address)
{
    DOCTOR_EACH(p, d) {
        if (address->status != NULL
                ? address->status->header->member_id == p->member->id
                : p->status == NULL && strcmp(without_scheme(p->endpoint), without_scheme(address->endpoint)) == 0)
            return true;
    }
    return false;
}

static bool same_names(const Etcdserverpb__Member *a, const Etcdserverpb__Member *b)
{
    return a->n_clienturls == 0 || b->n_clienturls == 0 || /* not registered yet */
           (strcmp(a->name, b->name) == 0 && strcmp(a->clienturls[0], b->clienturls[0]) == 0);
}

static const Etcdserverpb__MemberListResponse *list_members(struct ctl *c, struct orlop_client *client,
                                                            const char **why)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;

    return ctl_try(c, ctl_raw(client, "/etcdserverpb.Cluster/MemberList", &request.base),
                   &etcdserverpb__member_list_response__descriptor, why);
}

/* Processes that run on copies of one data directory have the same IDs, but each registers its own name and URLs. */
static void survey_twin(struct doctor *d, const struct probe *a, struct survey_endpoint *out)
{
    const struct probe *p = d->members;
    const Etcdserverpb__MemberListResponse *m;
    struct orlop_client *client;
    const char *why;

    while (p->member->id != a->status->header->member_id)
        p++;
    if (p->status == a->status)
        return;
    client = ctl_client_of(d->c, a->endpoint);
    m = list_members(d->c, client, &why);
    orlop_client_free(client);
    out->twin_of = p->name;
    out->twin_error = m == NULL ? why : NULL;
    for (size_t i = 0; m != NULL && i < m->n_members; i++)
        out->twin_differs |= m->members[i]->id == p->member->id && !same_names(m->members[i], p->member);
}

static bool is_listed_now(struct ctl *c, uint64_t member_id)
{
    const char *why;
    const Etcdserverpb__MemberListResponse *m = list_members(c, ctl_client(c), &why);

    for (size_t i = 0; m != NULL && i < m->n_members; i++)
        if (m->members[i]->id == member_id)
            return true;
    return false;
}

static struct survey_endpoint survey_endpoint(struct doctor *d, const struct probe *a)
{
    struct survey_endpoint e = {.name = a->name};

    if (a->status == NULL || a->status->header == NULL) {
        e.error = a->why ?: "its response has no header";
        e.is_member = a->status == NULL && belongs_to_member(d, a);
        e.wait = e.is_member ? e.wait : doctor_ask_wait(d, a);
        return e;
    }
    e.cluster_id = a->status->header->cluster_id;
    e.member_id = a->status->header->member_id;
    e.is_lone_learner = a->status->islearner && a->status->leader == 0;
    if (d->count == 0 || e.cluster_id != d->survey.cluster_id)
        return e;
    e.is_member = belongs_to_member(d, a);
    if (e.is_member)
        survey_twin(d, a, &e);
    else
        e.has_just_joined = is_listed_now(d->c, e.member_id);
    return e;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct probe *)a)->name, ((const struct probe *)b)->name);
}

/* The list is read without consensus, because a cluster that has lost quorum must be examined too. */
void doctor_find_members(struct doctor *d)
{
    struct ctl *c = d->c;
    const char *why;
    const Etcdserverpb__MemberListResponse *m = list_members(c, ctl_client(c), &why);
    const uint64_t cluster_id = m == NULL || m->header == NULL ? 0 : m->header->cluster_id;
    size_t count;
    const struct probe *addresses = ask_addresses(c, m, &count);

    d->count = m == NULL ? 0 : m->n_members;
    d->members = arena_zalloc(&c->arena, (d->count + 1) * sizeof *d->members);
    d->survey.cluster_id = cluster_id;
    d->survey.has_default_endpoints = local_is_dialled(c);
    d->survey.list_error = m == NULL ? why : NULL;
    for (size_t i = 0; i < d->count; i++) {
        probe_init(c, m->members[i], &d->members[i]);
        d->members[i].shares_url = shares_url(m, &d->members[i]);
        locate(c, &d->members[i], cluster_id, addresses, count);
        if (d->members[i].shares_url)
            locate_behind_balancer(c, &d->members[i], cluster_id);
    }
    qsort(d->members, d->count, sizeof *d->members, by_name);
    d->survey.endpoints = arena_alloc(&c->arena, (count + 1) * sizeof *d->survey.endpoints);
    for (size_t i = 0; i < count && addresses[i].name != NULL; i++) /* only those of --endpoints have a name */
        d->survey.endpoints[d->survey.endpoint_count++] = survey_endpoint(d, &addresses[i]);
}
