/* What a client sees of each member. */
#include "base/encoding/text.h"
#include "base/known_texts.h"
#include "base/os/clock.h"
#include "base/tls/trust.h"
#include "base/url.h"
#include "cmd/orlopctl/doctor/doctor.h"
#include "cmd/orlopctl/etcdctl/endpoint.h"
#include "cmd/orlopctl/host/local_activity.h"
#include "proto/reason.h"

static struct survey_activity survey_activity(const struct local_activity *found)
{
    const struct activity *a = &found->activity;

    return (struct survey_activity){.id = a->id,
                                    .damage = a->failure.damage,
                                    .percent = a->percent,
                                    .waits_for = a->waits_for,
                                    .failure = *a->failure.message == '\0' ? NULL : a->failure.reason,
                                    .data_dir = found->data_dir,
                                    .wal_dir = a->member.wal_dir};
}

struct survey_wait doctor_ask_wait(struct doctor *d, const struct probe *p)
{
    struct ctl *c = d->c;
    const struct local_activity found = local_activity_find(&c->arena, p->endpoint);
    struct http_facts facts = {0};
    const char *reason;

    if (found.data_dir != NULL) {
        d->local = (struct installation){found.activity.member.installation, .place = found.data_dir};
        return (struct survey_wait){.local = survey_activity(&found)};
    }
    reason = text_after(probe_fetch(c, p, "/readyz", &facts), TEXT_AUTO_JOIN_WAITS);
    if (reason == NULL)
        return (struct survey_wait){.is_silent = facts.connected && facts.unreachable};
    return (struct survey_wait){.reason = ctl_text(c, "%.*s", (int)strcspn(reason, "\n"), reason)};
}

/* The default of an embedded member. One that was added has no name until it has joined. */
static bool has_no_client_port(const Etcdserverpb__Member *m)
{
    for (size_t i = 0; i < m->n_clienturls; i++)
        if (!url_is_unix(m->clienturls[i]))
            return false;
    return *m->name != '\0';
}

/* An etcd that hears the leader but cannot reach it reports a normal status. True: a read has succeeded. */
static bool try_reads(struct doctor *d)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct answer *all = arena_zalloc(&d->c->arena, (d->count + 1) * sizeof *all);
    struct probe **asked = arena_alloc(&d->c->arena, (d->count + 1) * sizeof *asked);
    size_t count = 0;
    bool served = false;

    DOCTOR_EACH(p, d) {
        if (p->status == NULL || p->status->leader == 0 || p->is_learner)
            continue;
        all[count].client = ctl_client_of(d->c, p->endpoint);
        asked[count++] = p;
    }
    request.key = pb_binary(BYTES_LIT("health"));
    endpoint_ask(d->c, all, count, "/etcdserverpb.KV/Range", &request.base, &etcdserverpb__range_response__descriptor);
    for (size_t i = 0; i < count; i++) {
        const char *why = all[i].why ?: "";

        served |= all[i].message != NULL;
        if (reason_of(why) == REASON_TIMED_OUT)
            asked[i]->read_error = why;
        orlop_client_free(all[i].client);
    }
    return served;
}

static struct survey_member survey_member(struct doctor *d, const struct probe *p)
{
    return (struct survey_member){
        .endpoint = p->endpoint,
        .error = p->status == NULL ? p->why : NULL,
        .wait = p->status == NULL || p->is_learner ? doctor_ask_wait(d, p) : (struct survey_wait){0},
        .advertised_url = p->member->n_clienturls > 0 ? p->member->clienturls[0] : NULL,
        .advertised_error = p->advertised_error,
        .shares_url = p->shares_url,
        .has_no_client_port = has_no_client_port(p->member),
        .lacks_report = p->report == NULL,
        .lacks_call = p->facts.lacks_call,
        .read_error = p->read_error,
        .asked_s = p->asked_s,
        .its_time_s = p->facts.now_s,
        .certificate = {p->facts.certificate_begins_s, p->facts.certificate_ends_s},
    };
}

static struct survey_period period_of(const char *file)
{
    const struct trust_period period = trust_file_period(file);

    return (struct survey_period){period.from, period.until};
}

void doctor_survey_members(struct doctor *d)
{
    struct survey *s = &d->survey;

    s->now_s = clock_unix_s();
    s->timeout_s = ctl_timeout_ms(d->c) / 1000;
    s->ca_file = line_text(&d->c->line, "cacert");
    s->certificate_file = line_text(&d->c->line, "cert");
    s->ca = period_of(s->ca_file);
    s->certificate = period_of(s->certificate_file);
    s->cluster.has_quorum = try_reads(d);
    s->members = arena_alloc(&d->c->arena, (d->count + 1) * sizeof *s->members);
    for (size_t i = 0; i < d->count; i++)
        s->members[i] = survey_member(d, &d->members[i]);
}

bool doctor_has_kept_of(const struct doctor *d, const char *name)
{
    DOCTOR_EACH(p, d)
        if (strcmp(p->name, name) == 0 && p->report != NULL && p->report->kept_age_ms != REPORT_UNKNOWN)
            return true;
    return false;
}
