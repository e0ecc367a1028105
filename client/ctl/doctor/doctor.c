#include "client/ctl/doctor/doctor.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/json/read.h"
#include "base/json/write.h"
#include "base/os/clock.h"
#include "base/status.h"
#include "client/ctl/commands.h"
#include "client/ctl/etcdctl/endpoint.h"
#include "client/ctl/print/print.h"

static const char never_started[] = "it has never joined: it was not started, or belongs to another cluster";

/* --- telling ---------------------------------------------------------------------------------- */

void doctor_tell(struct doctor *d, bool is_problem, const char *who, const char *what, const char *todo)
{
    const char *colour = !terminal_has_colours(STDOUT_FILENO) ? "" : is_problem ? "\033[31m" : "\033[33m";
    struct buf out = {0};

    d->problems += is_problem;
    d->notes += !is_problem;
    if (d->c->format == CTL_SIMPLE) {
        printf("%s%s%s  %s%s%s\n         %s\n", colour, is_problem ? "problem" : "note   ",
               *colour == '\0' ? "" : "\033[0m", who == NULL ? "" : print_escaped(d->c, who), who == NULL ? "" : ": ",
               print_escaped(d->c, what), print_escaped(d->c, todo));
        return;
    }
    json_begin_object(&out, NULL);
    jsonl_text(&out, "level", is_problem ? "problem" : "note");
    if (who != NULL)
        jsonl_text(&out, "member", who);
    jsonl_text(&out, "what", what);
    jsonl_text(&out, "do", todo);
    jsonl_print(&out);
}

/* NULL: the member does not wait. */
static const char *waiting_reason(struct ctl *c, const struct patient *p)
{
    static const char mark[] = "[-]auto_join failed: ";
    struct buf page = {0};
    const char *reason = NULL;

    if (*p->endpoint != '\0' && http_get_any(c, p->endpoint, "/readyz", &page) == NULL &&
        bytes_start_with(buf_bytes(&page), BYTES_LIT(mark))) {
        const char *text = (const char *)page.data + sizeof mark - 1;

        reason = ctl_text(c, "%.*s", (int)strcspn(text, "\n"), text);
    }
    buf_deinit(&page);
    return reason;
}

bool doctor_tell_waiting(struct doctor *d, const struct patient *p)
{
    const char *reason = waiting_reason(d->c, p);

    if (reason != NULL)
        doctor_tell(d, true, p->name, ctl_text(d->c, "is waiting (--auto-join): %s", reason),
                    "Do what the reason says. The manual lists the action for each one under \"When a member waits\".");
    return reason != NULL;
}

void doctor_praise(struct doctor *d, const char *what)
{
    buf_printf(&d->good, "%s%s", d->good.len == 0 ? "" : "; ", print_escaped(d->c, what));
}

const char *doctor_access_advice(const char *why)
{
    static const char credentials[] =
        "Authentication is enabled. Run doctor with --user root, or with root's certificate.";
    static const char tls[] =
        "Check --cacert, --cert and --key, and that the member's certificate is valid for this address.";
    static const char *const rows[][2] = {
        {"etcdserver: user name is empty", credentials},
        {"etcdserver: authentication failed", credentials},
        {"etcdserver: permission denied", credentials},
        {"etcdserver: invalid auth token", credentials},
        {"etcdserver: rpc not supported for learner",
         "A learner accepts no login. Use root's certificate, or promote it."},
        {"certificate", tls},
        {"TLS", tls},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (strstr(why, rows[i][0]) != NULL)
            return rows[i][1];
    }
    return NULL;
}

const char *doctor_cluster_advice(const char *why)
{
    return strstr(why, status_text(STATUS_LEARNER)) != NULL
               ? "A learner does not serve this request. Give --endpoints the address of a voting member."
               : doctor_access_advice(why);
}

/* --- asking ----------------------------------------------------------------------------------- */

static const char *page_of(struct ctl *c, struct patient *p, const char *path)
{
    struct buf page = {0};
    struct http_facts facts;
    const char *copy = "";

    p->asked_s = clock_unix_s();
    if (http_look(c, p->endpoint, path, &page, &facts) == NULL) {
        copy = (const char *)arena_copy(&c->arena, buf_bytes(&page)).data;
        p->facts = facts;
    }
    buf_deinit(&page);
    return copy;
}

void doctor_ask(struct ctl *c, struct patient *patients, size_t count)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct answer *all = arena_zalloc(&c->arena, (count + 1) * sizeof *all);
    struct patient **asked = arena_alloc(&c->arena, (count + 1) * sizeof *asked);
    size_t asked_count = 0;

    for (size_t i = 0; i < count; i++) {
        patients[i].status = NULL;
        patients[i].why = never_started;
        if (*patients[i].endpoint == '\0')
            continue;
        all[asked_count].client = ctl_client_of(c, patients[i].endpoint);
        asked[asked_count++] = &patients[i];
    }
    endpoint_ask(c, all, asked_count, "/etcdserverpb.Maintenance/Status", &request.base,
                 &etcdserverpb__status_response__descriptor);
    for (size_t i = 0; i < asked_count; i++) {
        asked[i]->status = all[i].message;
        asked[i]->why = all[i].why;
        orlop_client_free(all[i].client);
    }
}

bool doctor_refuses_login(const struct patient *p)
{
    return p->status == NULL && p->why != NULL && strstr(p->why, status_text(STATUS_LEARNER)) != NULL;
}

/* Only orlop has this page. */
enum patient_kind doctor_kind(struct ctl *c, const struct patient *p)
{
    struct buf page = {0};
    enum patient_kind kind = PATIENT_UNKNOWN;

    if ((p->status != NULL || doctor_refuses_login(p)) &&
        http_get(c, p->endpoint, "/orlop/revision?time=0", &page) == NULL) {
        struct json_object *json = json_read(bytes_str((const char *)page.data));

        kind = json_has(json, "revision") ? PATIENT_ORLOP : PATIENT_ETCD;
        json_read_free(json);
    }
    buf_deinit(&page);
    return kind;
}

const char *doctor_settings(struct ctl *c, struct patient *p)
{
    return p->status == NULL ? "" : page_of(c, p, "/debug/vars");
}

void doctor_read(struct ctl *c, struct patient *patients, size_t count)
{
    for (struct patient *p = patients; p < patients + count; p++) {
        p->settings = doctor_settings(c, p);
        p->metrics = p->status == NULL ? "" : page_of(c, p, "/metrics");
        p->kind = doctor_kind(c, p);
    }
}

void doctor_admit(struct ctl *c, const Etcdserverpb__Member *member, struct patient *out)
{
    *out = (struct patient){
        .member = member,
        .endpoint = member->n_clienturls > 0 ? member->clienturls[0] : "",
        .name = *member->name != '\0' ? member->name : ctl_text(c, "%" PRIx64, member->id),
        .is_learner = member->islearner,
    };
}

static bool has_url(const struct patient *addresses, size_t count, const char *url)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(addresses[i].endpoint, url) == 0)
            return true;
    }
    return false;
}

/* Asks every address in --endpoints, then every advertised one, for its status. `m` may be NULL. */
static struct patient *ask_addresses(struct ctl *c, const Etcdserverpb__MemberListResponse *m, size_t *count)
{
    const char **endpoints = ctl_endpoints(c);
    size_t members = m == NULL ? 0 : m->n_members, most = 0;
    struct patient *all;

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
    doctor_ask(c, all, *count);
    return all;
}

/* A member is recognized by the IDs in its response: from this host, its advertised URL may lead nowhere or to
 * another member. That URL is preferred, because an address in --endpoints may be a load balancer. */
static void locate(struct ctl *c, struct patient *p, uint64_t cluster_id, const struct patient *addresses, size_t count)
{
    const char *advertised = p->endpoint;

    p->why = never_started;
    for (const struct patient *a = addresses; a < addresses + count; a++) {
        const Etcdserverpb__ResponseHeader *h = a->status == NULL ? NULL : a->status->header;
        bool is_advertised = strcmp(a->endpoint, advertised) == 0;

        if (h != NULL && h->member_id == p->member->id && h->cluster_id == cluster_id) {
            if (p->status == NULL || is_advertised) {
                p->status = a->status;
                p->endpoint = a->endpoint;
            }
        } else if (is_advertised) {
            p->why = a->status == NULL ? a->why : ctl_text(c, "a different member responds at %s", advertised);
        }
    }
}

static const char split_advice[] =
    "Compare them with orlopctl endpoint status. Correct --endpoints; if a member was restored or started with "
    "--force-new-cluster while the others run, stop one side now, because their data diverges.";

static const char *without_scheme(const char *url)
{
    const char *mark = strstr(url, "://");

    return mark == NULL ? url : mark + 3;
}

/* Whether the address is examined, or reported as unreachable, under a member's name. */
static bool belongs_to_member(const struct doctor *d, const struct patient *address)
{
    for (const struct patient *p = d->patients; p < d->patients + d->count; p++) {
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
static void check_twin(struct doctor *d, const struct patient *a)
{
    const struct patient *p = d->patients;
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
    if (m == NULL)
        doctor_tell(d, true, a->name,
                    ctl_text(d->c, "cannot check that this endpoint is the same process as %s: %s", p->name, why),
                    doctor_access_advice(why) ?: "Run doctor again, or remove this address from --endpoints.");
    for (size_t i = 0; m != NULL && i < m->n_members; i++) {
        if (m->members[i]->id != p->member->id || same_names(m->members[i], p->member))
            continue;
        d->is_split = true;
        doctor_tell(d, true, a->name,
                    ctl_text(d->c,
                             "this endpoint leads to a different cluster: it is a second process with the IDs of %s",
                             p->name),
                    split_advice);
    }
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

/* Clients use every address in --endpoints, so each must lead to a member of this cluster. */
static void check_endpoint(struct doctor *d, const struct patient *a, uint64_t cluster_id)
{
    const Etcdserverpb__ResponseHeader *h = a->status == NULL ? NULL : a->status->header;

    if (a->status == NULL && !belongs_to_member(d, a) && !doctor_tell_waiting(d, a))
        doctor_tell(d, true, a->name, ctl_text(d->c, "this endpoint does not respond: %s", a->why),
                    doctor_access_advice(a->why)
                        ?: "If a member runs there, read its log. Otherwise start it, or remove it from --endpoints. "
                           "A removed member must not start on its old data.");
    if (h == NULL)
        return;
    if (h->cluster_id == cluster_id && belongs_to_member(d, a)) {
        check_twin(d, a);
        return;
    }
    if (h->cluster_id == cluster_id && is_listed_now(d->c, h->member_id)) {
        doctor_tell(d, true, a->name, "not checked: this member joined while doctor was running", "Run doctor again.");
        return;
    }
    d->is_split = true;
    doctor_tell(d, true, a->name,
                ctl_text(d->c,
                         "this endpoint leads to a different cluster: member %" PRIx64 " of cluster %" PRIx64
                         " is not in the member list of the examined cluster %" PRIx64,
                         h->member_id, h->cluster_id, cluster_id),
                split_advice);
}

/* A member that was started with --force-new-cluster keeps its IDs, and leads a cluster of its own. */
static void check_leaders(struct doctor *d)
{
    const struct patient *first = NULL;

    for (const struct patient *p = d->patients; p < d->patients + d->count; p++) {
        if (p->status == NULL || p->status->leader != p->member->id)
            continue;
        if (first == NULL) {
            first = p;
            continue;
        }
        d->is_split = true;
        doctor_tell(
            d, true, NULL,
            ctl_text(d->c,
                     "both %s and %s are leaders: unless an election is under way, they are in different clusters",
                     first->name, p->name),
            split_advice);
    }
}

/* A waiting member closes gRPC connections, and the client takes that for a wrong scheme. */
static void tell_no_list(struct doctor *d, const struct patient *addresses, size_t count, const char *why)
{
    for (size_t i = 0; i < count; i++) {
        if (waiting_reason(d->c, &addresses[i]) != NULL) {
            doctor_tell(d, true, NULL, "cannot read the member list: members are waiting",
                        "See below what they wait for.");
            return;
        }
    }
    doctor_tell(d, true, NULL, ctl_text(d->c, "cannot read the member list: %s", why),
                doctor_cluster_advice(why)
                    ?: "Check that --endpoints names a running, voting member, and read its log.");
}

/* All members, or the addresses in --endpoints when the member list cannot be read. The list is read without
 * consensus, because a cluster that has lost quorum must be examined too. */
static void find_patients(struct doctor *d)
{
    struct ctl *c = d->c;
    const char *why;
    const Etcdserverpb__MemberListResponse *m = list_members(c, ctl_client(c), &why);
    size_t count;
    struct patient *addresses = ask_addresses(c, m, &count);

    d->knows_members = m != NULL;
    d->count = m == NULL ? count : m->n_members;
    d->patients = m == NULL ? addresses : arena_zalloc(&c->arena, (d->count + 1) * sizeof *d->patients);
    if (m == NULL)
        tell_no_list(d, addresses, count, why);
    for (size_t i = 0; m != NULL && i < d->count; i++) {
        doctor_admit(c, m->members[i], &d->patients[i]);
        locate(c, &d->patients[i], m->header == NULL ? 0 : m->header->cluster_id, addresses, count);
    }
    if (m != NULL) {
        for (size_t i = 0; i < count && addresses[i].name != NULL; i++) /* only those of --endpoints have a name */
            check_endpoint(d, &addresses[i], m->header == NULL ? 0 : m->header->cluster_id);
        check_leaders(d);
    }
    doctor_read(c, d->patients, d->count);
}

bool doctor_has_majority(const struct patient *patients, size_t count)
{
    size_t voters = 0, answer = 0;

    for (size_t i = 0; i < count; i++) {
        voters += !patients[i].is_learner;
        answer += !patients[i].is_learner && patients[i].status != NULL;
    }
    return answer > voters / 2;
}

/* The request needs quorum, so it is sent only when a member reports a leader. */
static void find_alarms(struct doctor *d)
{
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
    bool has_leader = false;

    for (size_t i = 0; i < d->count; i++)
        has_leader |= d->patients[i].status != NULL && d->patients[i].status->leader != 0;
    d->alarms_why = "there is no leader";
    if (has_leader)
        d->alarms = ctl_try(d->c, ctl_raw(ctl_client(d->c), "/etcdserverpb.Maintenance/Alarm", &request.base),
                            &etcdserverpb__alarm_response__descriptor, &d->alarms_why);
}

/* Status reports a hung disk only while a quorum is ahead of the member. /readyz also does when all writes wait. */
static bool disk_hangs(struct ctl *c, const struct patient *p)
{
    struct buf page = {0};
    const bool hangs = p->kind == PATIENT_ORLOP && http_get_any(c, p->endpoint, "/readyz", &page) == NULL &&
                       strstr((const char *)page.data, "writes wait for the disk") != NULL;

    buf_deinit(&page);
    return hangs;
}

/* A member that hears the leader but cannot reach it reports a normal status. */
static void try_reads(struct doctor *d)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct answer *all = arena_zalloc(&d->c->arena, (d->count + 1) * sizeof *all);
    struct patient **asked = arena_alloc(&d->c->arena, (d->count + 1) * sizeof *asked);
    size_t count = 0;

    for (struct patient *p = d->patients; p < d->patients + d->count; p++) {
        if (p->status == NULL || p->status->leader == 0 || p->is_learner)
            continue;
        all[count].client = ctl_client_of(d->c, p->endpoint);
        asked[count++] = p;
    }
    request.key = pb_binary(BYTES_LIT("health"));
    endpoint_ask(d->c, all, count, "/etcdserverpb.KV/Range", &request.base, &etcdserverpb__range_response__descriptor);
    for (size_t i = 0; i < count; i++) {
        const char *why = all[i].why;

        if (why != NULL && (strstr(why, "deadline exceeded") != NULL || strstr(why, "timed out") != NULL))
            asked[i]->read_error = why;
        else
            asked[i]->disk_hangs = disk_hangs(d->c, asked[i]);
        orlop_client_free(all[i].client);
    }
}

void ctl_doctor(struct ctl *c)
{
    struct doctor d = {.c = c};

    if (c->line.arg_count > 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "doctor takes no arguments; select the cluster with --endpoints");
    if (c->format != CTL_SIMPLE && c->format != CTL_JSON && c->format != CTL_JSONL)
        print_refuse(c);
    c->seeks_the_dead = true;
    find_patients(&d);
    find_alarms(&d);
    if (d.alarms != NULL) /* there is a quorum */
        try_reads(&d);
    symptoms_look(&d);
    if (c->format == CTL_SIMPLE && d.good.len > 0 && !d.is_split)
        printf("good     %.*s\n", (int)d.good.len, (const char *)d.good.data);
    buf_deinit(&d.good);
    if (d.problems > 0)
        ctl_end(c, CTL_ERROR);
}
