#include "server/drivers/http/dashboard_cluster.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "server/drivers/health/member_report.h"

enum { POLL_TIMEOUT_MS = 5000, REPORT_AGE_MS_MAX = 10000, HEX_BYTES = 17 };

/* --- polling ---------------------------------------------------------------------------------- */

struct poll {
    struct list link;
    struct peers *peers;
    uint64_t id;
    uint64_t asked_ms;    /* of the request in flight; 0: there is none */
    uint64_t reported_ms; /* when `report` was requested; 0: there is none */
    uint64_t lost_ms;     /* the first poll that found it disconnected; 0: it is connected */
    bool lacks_page;      /* its last response was 404 */
    uint64_t sampled_ms;  /* when the sample in `report` was requested; a poll of the load brings nothing else */
    struct report report;
    char etcd_version[REPORT_VERSION_BYTES];
};

static struct poll *find_poll(const struct dashboard_cluster *c, uint64_t id)
{
    LIST_EACH(it, &c->polls) {
        struct poll *p = LIST_ENTRY(it, struct poll, link);

        if (p->id == id)
            return p;
    }
    return NULL;
}

static void request(struct poll *p, const char *method, const char *path,
                    void (*done)(void *ctx, const struct peers_response *r))
{
    peers_request(p->peers, &(struct peers_request){.peer = p->id,
                                                    .method = method,
                                                    .path = path,
                                                    .timeout_ms = POLL_TIMEOUT_MS,
                                                    .response_bytes_max = REPORT_BYTES_MAX,
                                                    .done = done,
                                                    .ctx = p});
}

static void version_received(void *ctx, const struct peers_response *r)
{
    struct poll *p = ctx;

    if (r->status != 200 || !report_decode_etcd_version(r->body, p->etcd_version))
        p->etcd_version[0] = '\0';
    p->asked_ms = 0;
}

static void report_received(void *ctx, const struct peers_response *r)
{
    struct poll *p = ctx;
    struct peer_stats stats;

    p->lacks_page = r->status == 404;
    if (r->status == 404)
        p->reported_ms = 0;
    if (r->status == 404 && peers_stats_of(p->peers, p->id, &stats) && stats.incarnation == 0) {
        request(p, "GET", "/version", version_received);
        return;
    }
    if (r->status == 200 && report_decode(r->body, &p->report))
        p->reported_ms = p->sampled_ms = p->asked_ms;
    p->etcd_version[0] = '\0';
    p->asked_ms = 0;
}

static void load_received(void *ctx, const struct peers_response *r)
{
    struct poll *p = ctx;

    if (r->status == 404) { /* it is etcd, whose version report_received() asks for */
        report_received(p, r);
        return;
    }
    if (r->status == 200 && report_decode(r->body, &p->report))
        p->sampled_ms = p->asked_ms;
    p->reported_ms = p->asked_ms = 0;
}

static void poll_member(struct dashboard_cluster *c, const struct member_facts *f, uint64_t id,
                        enum dashboard_poll what)
{
    const uint64_t now_ms = runtime_now_ms(f->runtime);
    struct poll *p = find_poll(c, id);

    if (p == NULL) {
        p = mem_zalloc(sizeof *p);
        p->peers = f->peers;
        p->id = id;
        list_add_tail(&c->polls, &p->link);
    }
    if (node_connected_ms(f->node, id) == 0) {
        p->lost_ms = p->lost_ms == 0 ? now_ms : p->lost_ms;
        p->reported_ms = 0;
        return;
    }
    p->lost_ms = 0;
    if (p->asked_ms != 0)
        return;
    p->asked_ms = now_ms;
    if (what == DASHBOARD_LOADS)
        request(p, "POST", "/orlop/load", load_received);
    else
        request(p, "POST", "/orlop/status", report_received);
}

void dashboard_cluster_poll(struct dashboard_cluster *c, const struct member_facts *f, enum dashboard_poll what)
{
    const struct cluster_info *cluster = node_cluster(f->node);

    LIST_EACH_SAFE(it, next, &c->polls) {
        struct poll *p = LIST_ENTRY(it, struct poll, link);

        if (p->asked_ms == 0 && cluster_info_member(cluster, p->id) == NULL) {
            list_remove(it);
            mem_free(p);
        }
    }
    for (size_t i = 0; i < cluster->member_count; i++)
        if (cluster->members[i].id != f->store->booted.member_id)
            poll_member(c, f, cluster->members[i].id, what);
}

void dashboard_cluster_init(struct dashboard_cluster *c)
{
    list_init(&c->polls);
}

void dashboard_cluster_deinit(struct dashboard_cluster *c)
{
    LIST_EACH_SAFE(it, next, &c->polls) {
        mem_free(LIST_ENTRY(it, struct poll, link));
    }
}

/* --- the view --------------------------------------------------------------------------------- */

static bool has_report(const struct poll *p, const struct member_facts *f)
{
    return p != NULL && p->reported_ms != 0 && runtime_now_ms(f->runtime) < p->reported_ms + REPORT_AGE_MS_MAX &&
           node_connected_ms(f->node, p->id) > 0;
}

/* Reports from before this member lost the connection prove nothing. */
static bool others_reach(const struct dashboard_cluster *c, const struct member_facts *f, const struct poll *lost)
{
    if (lost == NULL || lost->lost_ms == 0)
        return false;
    LIST_EACH(it, &c->polls) {
        const struct poll *p = LIST_ENTRY(it, struct poll, link);
        const struct report_link *link = report_link(&p->report, lost->id);

        if (has_report(p, f) && p->reported_ms > lost->lost_ms && link != NULL && link->connected == 1)
            return true;
    }
    return false;
}

static void note_silence(const struct report *r, int64_t age_s, struct dashboard_member *m)
{
    const struct report_link *link = report_link(r, m->info->id);

    if (link != NULL && link->silent_s != REPORT_UNKNOWN) {
        if (!m->down_is_exact || link->silent_s + age_s < m->down_s)
            m->down_s = link->silent_s + age_s;
        m->down_is_exact = true;
    } else if (!m->down_is_exact && r->uptime_s + age_s > m->down_s) {
        m->down_s = r->uptime_s + age_s;
    }
}

/* The last message to any reporting member counts, so a restarted member shows the same time as the others. */
static void find_downtime(const struct dashboard_cluster *c, const struct member_facts *f, const struct report *own,
                          struct dashboard_member *m)
{
    note_silence(own, 0, m);
    LIST_EACH(it, &c->polls) {
        const struct poll *p = LIST_ENTRY(it, struct poll, link);

        if (has_report(p, f))
            note_silence(&p->report, (int64_t)((runtime_now_ms(f->runtime) - p->reported_ms) / 1000), m);
    }
}

static const char *name_of(const struct member_info *m, struct arena *arena)
{
    char *hex;

    if (m->name != NULL && m->name[0] != '\0')
        return m->name;
    hex = arena_alloc(arena, HEX_BYTES);
    snprintf(hex, HEX_BYTES, "%" PRIx64, m->id);
    return hex;
}

static const struct verdict_alarm *alarms_of(const struct cluster_info *c, struct arena *arena)
{
    struct verdict_alarm *alarms = arena_alloc(arena, (c->alarm_count + 1) * sizeof *alarms);

    for (size_t i = 0; i < c->alarm_count; i++)
        alarms[i] = (struct verdict_alarm){c->alarms[i].member_id, c->alarms[i].type == ALARM_NOSPACE,
                                           c->alarms[i].type == ALARM_CORRUPT};
    return alarms;
}

/* A member that knows no leader believes the reports of the others. */
static bool leads(const struct verdict_member *m, uint64_t known_leader)
{
    if (known_leader != 0)
        return m->id == known_leader && m->is_up;
    return m->report != NULL && m->report->is_leader == 1;
}

struct dashboard_view dashboard_cluster_view(const struct dashboard_cluster *c, const struct member_facts *f,
                                             struct arena *arena)
{
    const struct cluster_info *cluster = node_cluster(f->node);
    const size_t count = cluster->member_count;
    struct verdict_member *judged = arena_alloc(arena, count * sizeof *judged);
    struct dashboard_member *shown = arena_alloc(arena, count * sizeof *shown);
    const struct report *leader = NULL;
    struct report *own = arena_alloc(arena, sizeof *own);
    const struct verdict_member self = {.name = f->config->name, .report = own};
    struct raft_status raft;

    node_raft_status(f->node, &raft);
    member_report(f, own);
    for (size_t i = 0; i < count; i++) {
        const struct member_info *m = &cluster->members[i];
        const struct poll *p = find_poll(c, m->id);
        const bool is_self = m->id == f->store->booted.member_id;

        judged[i] = (struct verdict_member){
            .id = m->id,
            .name = name_of(m, arena),
            .peer_url = m->peer_url_count > 0 ? m->peer_urls[0] : NULL,
            .is_learner = m->is_learner,
            .is_up = is_self || node_connected_ms(f->node, m->id) > 0 || others_reach(c, f, p),
            .makes_no_report = p != NULL && p->lacks_page,
            .report = has_report(p, f) ? &p->report : NULL,
        };
        if (is_self)
            judged[i].report = own;
        judged[i].is_leader = leads(&judged[i], raft.leader);
        leader = judged[i].is_leader ? judged[i].report : leader;
        judged[i].version = judged[i].report == NULL ? NULL : judged[i].report->version;
        shown[i] = (struct dashboard_member){.info = m, .etcd_version = p == NULL ? "" : p->etcd_version};
        if (!judged[i].is_up)
            find_downtime(c, f, own, &shown[i]);
    }
    for (size_t i = 0; i < count; i++) {
        const struct report_link *link = report_link(leader, judged[i].id);

        judged[i].lag = link == NULL ? REPORT_UNKNOWN : link->lag;
    }
    return (struct dashboard_view){{.members = judged,
                                    .alarms = alarms_of(cluster, arena),
                                    .member_count = count,
                                    .alarm_count = cluster->alarm_count,
                                    .installation = verdict_installation(&self, f->installation)},
                                   shown,
                                   own};
}

bool dashboard_cluster_is_complete(const struct dashboard_cluster *c, const struct member_facts *f)
{
    struct arena arena = {0};
    const struct verdict_input in = dashboard_cluster_view(c, f, &arena).input;
    struct verdict verdict = {.arena = &arena};
    bool has_all = true;

    for (const struct verdict_member *m = in.members; m < in.members + in.member_count; m++)
        has_all &= m->report != NULL || m->makes_no_report || node_connected_ms(f->node, m->id) == 0;
    verdict_make(&in, &verdict);
    arena_deinit(&arena);
    return has_all && !verdict.awaits_proofs;
}

struct hour_sample dashboard_cluster_load(const struct dashboard_cluster *c, const struct member_facts *f)
{
    const struct cluster_info *cluster = node_cluster(f->node);
    struct verdict_member *members = mem_zalloc((cluster->member_count + 1) * sizeof *members);
    struct raft_status raft;
    struct hour_sample load;
    struct report own;

    node_raft_status(f->node, &raft);
    report_init(&own);
    own.has_sample = hour_newest(f->hour, &own.sample);
    for (size_t i = 0; i < cluster->member_count; i++) {
        const uint64_t id = cluster->members[i].id;
        const struct poll *p = find_poll(c, id);

        members[i] = (struct verdict_member){
            .id = id, .is_up = node_connected_ms(f->node, id) > 0, .is_leader = id == raft.leader};
        if (id == f->store->booted.member_id)
            members[i].report = &own;
        else if (p != NULL && members[i].is_up &&
                 runtime_now_ms(f->runtime) < p->sampled_ms + HOUR_EVERY_MS + POLL_TIMEOUT_MS)
            members[i].report = &p->report;
    }
    load = verdict_load(&(struct verdict_input){.members = members, .member_count = cluster->member_count});
    mem_free(members);
    return load;
}
