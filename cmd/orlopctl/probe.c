#include "cmd/orlopctl/probe.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "base/json/read.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/etcdctl/endpoint.h"
#include "proto/reason.h"

void probe_init(struct ctl *c, const Etcdserverpb__Member *member, struct probe *out)
{
    *out = (struct probe){
        .member = member,
        .endpoint = member->n_clienturls > 0 ? member->clienturls[0] : "",
        .name = *member->name != '\0' ? member->name : ctl_text(c, "%" PRIx64, member->id),
        .why = *member->name != '\0' ? "it has no client URL: it is embedded in a program, or has never joined"
                                     : "it has never joined: it was not started, or belongs to another cluster",
        .vars = "",
        .is_learner = member->islearner,
    };
}

void probe_status(struct ctl *c, struct probe *probes, size_t count)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct answer *all = arena_zalloc(&c->arena, (count + 1) * sizeof *all);
    struct probe **asked = arena_alloc(&c->arena, (count + 1) * sizeof *asked);
    size_t asked_count = 0;

    for (size_t i = 0; i < count; i++) {
        if (*probes[i].endpoint == '\0')
            continue;
        all[asked_count].client = ctl_client_of(c, probes[i].endpoint);
        asked[asked_count++] = &probes[i];
    }
    endpoint_ask(c, all, asked_count, "/etcdserverpb.Maintenance/Status", &request.base,
                 &etcdserverpb__status_response__descriptor);
    for (size_t i = 0; i < asked_count; i++) {
        asked[i]->status = all[i].message;
        asked[i]->why = all[i].why;
        orlop_client_free(all[i].client);
    }
}

bool probe_refuses_login(const struct probe *p)
{
    return p->status == NULL && p->why != NULL && reason_of(p->why) == REASON_LEARNER;
}

const char *probe_fetch(struct ctl *c, const struct probe *p, const char *path, struct http_facts *facts)
{
    struct buf page = {0};
    const char *text = "";

    if (*p->endpoint == '\0')
        return text;
    if ((p->status != NULL ? http_read(c, p->endpoint, path, &page, facts) /* otherwise gRPC has just failed */
                           : http_send(c, p->endpoint, &(struct http_request){.path = path}, &page, facts)) == NULL)
        text = (const char *)arena_copy(&c->arena, buf_bytes(&page)).data;
    buf_deinit(&page);
    return text;
}

const char *probe_page(struct ctl *c, const struct probe *p, const char *path)
{
    return probe_fetch(c, p, path, &(struct http_facts){0});
}

/* Only orlop has this page, and the RPC that reads pages. */
enum probe_kind probe_find_kind(struct ctl *c, const struct probe *p)
{
    struct http_facts facts = {0};
    struct json_object *json;
    bool has_page;

    if (p->status == NULL && !probe_refuses_login(p))
        return PROBE_UNKNOWN;
    json = json_read(bytes_str(probe_fetch(c, p, "/orlop/revision?time=0", &facts)));
    has_page = json_has(json, "revision");
    json_read_free(json);
    if (has_page)
        return PROBE_ORLOP;
    if (facts.status == 404 || facts.lacks_call)
        return PROBE_ETCD;
    return PROBE_UNKNOWN;
}

/* The value if the word at `index` sets the flag, as -name or --name; otherwise NULL. */
static const char *value_in(const struct json_object *words, size_t index, const char *name)
{
    const char *word = json_as_text(json_at(words, index)), *next = json_as_text(json_at(words, index + 1));
    const size_t len = strlen(name);

    if (word == NULL || word[0] != '-')
        return NULL;
    word += word[1] == '-' ? 2 : 1;
    if (strncmp(word, name, len) != 0 || (word[len] != '=' && word[len] != '\0'))
        return NULL;
    if (word[len] == '=')
        return word + len + 1;
    return next != NULL ? next : "";
}

const char *probe_flag(struct ctl *c, const struct probe *p, const char *name)
{
    struct json_object *page = json_read(bytes_str(p->vars));
    const struct json_object *words = json_get(page, "cmdline");
    const char *found = NULL;

    for (size_t i = 1; i < json_count(words); i++) {
        const char *value = value_in(words, i, name);

        if (value != NULL)
            found = ctl_text(c, "%s", value);
    }
    json_read_free(page);
    return found;
}

/* --- a report for etcd, which serves none -------------------------------------------------------- */

/* -1: there is no such series. */
static double metric(const char *metrics, const char *name)
{
    const size_t len = strlen(name);

    for (const char *at = metrics; (at = strstr(at, name)) != NULL; at += len)
        if ((at == metrics || at[-1] == '\n') && at[len] == ' ')
            return strtod(at + len, NULL);
    return -1;
}

static int64_t number(const char *metrics, const char *name)
{
    const double value = metric(metrics, name);

    return value >= 0 && value < 0x1p53 ? (int64_t)value : REPORT_UNKNOWN;
}

/* The upper bound of the bucket that holds the p99, since the member started. */
static int64_t fsync_p99_us(struct ctl *c, const char *metrics)
{
    const double all = metric(metrics, "etcd_disk_wal_fsync_duration_seconds_count");
    int64_t ms = 1;

    while (ms < 8192 && metric(metrics, ctl_text(c, "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"%g\"}",
                                                 (double)ms / 1000)) < all * 0.99)
        ms *= 2;
    return all < HOUR_SYNCS_MIN ? REPORT_UNKNOWN : ms * 1000;
}

static void read_links(const char *metrics, struct report *r)
{
    const char *at = metrics;
    char *end;

    while (r->link_count < REPORT_LINKS_MAX && (at = strstr(at, "\netcd_network_active_peers{")) != NULL &&
           (at = strstr(at, "Remote=\"")) != NULL) {
        const uint64_t id = strtoull(at + strlen("Remote=\""), &end, 16);

        /* Without the uptime, a missing connection may only mean that the member has just started. */
        r->links[r->link_count++] =
            (struct report_link){.id = id,
                                 .connected = strncmp(end, "\"} 1", 4) == 0 ? 1 : REPORT_UNKNOWN,
                                 .silent_s = REPORT_UNKNOWN,
                                 .lag = REPORT_UNKNOWN,
                                 .data = REPORT_DATA_PARTIAL};
    }
}

static void read_metrics(struct ctl *c, const char *metrics, struct report *r)
{
    r->open_files = number(metrics, "process_open_fds");
    r->open_files_max = number(metrics, "process_max_fds");
    r->fsync_p99_us = fsync_p99_us(c, metrics);
    r->has_backup = 0;
    read_links(metrics, r);
}

static bool is_switched_on(struct ctl *c, const struct probe *p, const char *flag)
{
    const char *value = probe_flag(c, p, flag);

    return value != NULL && strcasecmp(value, "false") != 0 && strcmp(value, "0") != 0;
}

static bool is_of_another_member(const struct probe *p, const struct report *r)
{
    return p->member != NULL && r->member_id != 0 && r->member_id != p->member->id;
}

static bool fetch_report(struct ctl *c, struct probe *p, struct report *r)
{
    for (int tries = 1; report_decode(bytes_str(probe_fetch(c, p, "/orlop/status", &p->facts)), r); tries++)
        if (!is_of_another_member(p, r) || tries == PROBE_BALANCER_TRIES)
            return true;
    report_init(r);
    return false;
}

void probe_report(struct ctl *c, struct probe *p)
{
    struct report *r = arena_zalloc(&c->arena, sizeof *r);
    const char *metrics;

    p->asked_s = clock_unix_s();
    if (fetch_report(c, p, r)) {
        p->kind = PROBE_ORLOP;
        p->report = is_of_another_member(p, r) ? NULL : r;
        return;
    }
    if (p->facts.status == 0 && !p->facts.lacks_call) /* no response says nothing about its release */
        return;
    p->kind = probe_find_kind(c, p);
    metrics = probe_page(c, p, "/metrics");
    if (p->kind != PROBE_ETCD || metric(metrics, "etcd_server_has_leader") < 0)
        return;
    read_metrics(c, metrics, r);
    p->vars = probe_page(c, p, "/debug/vars");
    r->unsafe_no_fsync = is_switched_on(c, p, "unsafe-no-fsync");
    r->force_new_cluster = is_switched_on(c, p, "force-new-cluster");
    r->debug_logging = strcmp(probe_flag(c, p, "log-level") ?: "", "debug") == 0;
    p->report = r;
}

bool probe_report_again(struct ctl *c, struct probe *p)
{
    struct probe again = *p;

    again.report = NULL;
    probe_report(c, &again);
    if (again.report == NULL || again.report->has_proofs != p->report->has_proofs)
        return false;
    *p = again;
    return true;
}

/* --- the input of the verdict ------------------------------------------------------------------- */

uint64_t probe_lag(const struct probe *probes, size_t count, const struct probe *p)
{
    uint64_t lag = 0;

    for (const struct probe *other = probes; p->status != NULL && other < probes + count; other++)
        if (other->status != NULL && other->status->raftappliedindex > p->status->raftappliedindex + lag)
            lag = other->status->raftappliedindex - p->status->raftappliedindex;
    return lag;
}

/* Every member lists the alarms of all among its errors, as "memberID:1234 alarm:CORRUPT". */
static void add_alarm(const char *error, struct verdict_alarm *alarms, size_t *count)
{
    const char *id = strstr(error, "memberID:");
    const struct verdict_alarm alarm = {id == NULL ? 0 : strtoull(id + strlen("memberID:"), NULL, 10),
                                        strstr(error, "NOSPACE") != NULL, strstr(error, "CORRUPT") != NULL};

    for (size_t i = 0; i < *count; i++)
        if (alarms[i].member == alarm.member && alarms[i].no_space == alarm.no_space &&
            alarms[i].is_corrupt == alarm.is_corrupt)
            return;
    alarms[(*count)++] = alarm;
}

static void read_status(struct ctl *c, const struct probe *p, struct verdict_member *m, struct verdict_alarm *alarms,
                        size_t *alarm_count)
{
    const Etcdserverpb__StatusResponse *s = p->status;
    struct report *r = arena_alloc(&c->arena, sizeof *r);

    if (p->report != NULL)
        *r = *p->report;
    else
        report_init(r);
    if (p->report == NULL && !p->facts.lacks_call)
        r->has_proofs = 0;
    r->has_leader = s->leader != 0;
    r->db_bytes = s->dbsize;
    r->revision = s->header->revision;
    r->quota_bytes = s->dbsizequota == 0 ? REPORT_UNKNOWN : s->dbsizequota < 0 ? 0 : s->dbsizequota;
    m->report = r;
    m->is_up = true;
    m->is_leader = s->leader == m->id;
    if (p->kind == PROBE_ETCD)
        m->version = ctl_text(c, "etcd %s", s->version);
    else if (p->kind == PROBE_ORLOP && r->version[0] != '\0')
        m->version = ctl_text(c, "orlop %s", r->version);
    for (size_t i = 0; i < s->n_errors; i++) {
        if (strstr(s->errors[i], "alarm:") != NULL)
            add_alarm(s->errors[i], alarms, alarm_count);
        else if (reason_of(s->errors[i]) == REASON_DISK_STALLED)
            r->disk_hangs = 1;
        else if (reason_of(s->errors[i]) != REASON_NO_LEADER)
            m->error = s->errors[i];
    }
}

/* This host knows its own, even if no member responds. */
static struct installation installation_of(const struct ctl *c, const struct verdict_input *in)
{
    const char *namespace = getenv(INSTALLATION_CHART_VARIABLE);
    struct installation found = {.kind = INSTALLED_BY_HAND};
    size_t up = 0, etcd = 0;

    if (c->managed != NULL)
        return (struct installation){.kind = INSTALLED_BY_INIT};
    if (namespace != NULL)
        return (struct installation){INSTALLED_BY_CHART, namespace, getenv("POD_NAME")};
    for (const struct verdict_member *m = in->members; m < in->members + in->member_count; m++) {
        up += m->is_up;
        etcd += verdict_is_etcd(m);
        if (!verdict_is_etcd(m) && found.kind == INSTALLED_BY_HAND)
            found = verdict_installation(m, (struct installation){.kind = INSTALLED_BY_HAND});
    }
    if (up == 0 && c->stores != NULL) /* --endpoints is the directory of a store that does not run */
        return (struct installation){.kind = INSTALLED_EMBEDDED};
    return up > 0 && etcd == up ? (struct installation){.kind = INSTALLED_ETCD} : found;
}

struct verdict_input probe_input(struct ctl *c, const struct probe *probes, size_t count)
{
    struct verdict_member *m = arena_alloc(&c->arena, (count + 1) * sizeof *m);
    struct verdict_input in = {.members = m, .member_count = count};
    struct verdict_alarm *alarms;
    size_t errors = 1;

    for (size_t i = 0; i < count; i++)
        errors += probes[i].status == NULL ? 0 : probes[i].status->n_errors;
    in.alarms = alarms = arena_alloc(&c->arena, errors * sizeof *alarms);
    for (const struct probe *p = probes; p < probes + count; p++, m++) {
        *m = (struct verdict_member){.id = p->member->id,
                                     .name = p->name,
                                     .peer_url = p->member->n_peerurls > 0 ? p->member->peerurls[0] : NULL,
                                     .is_learner = p->is_learner,
                                     .lag = (int64_t)probe_lag(probes, count, p)};
        if (p->status == NULL)
            m->error = p->why;
        else if (p->status->header == NULL || p->status->header->member_id != m->id)
            m->error = ctl_text(c, "a different member responds at %s", p->endpoint);
        else
            read_status(c, p, m, alarms, &in.alarm_count);
    }
    in.installation = installation_of(c, &in);
    return in;
}
