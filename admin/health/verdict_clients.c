/* What clients have met lately, which no proof of the present moment shows, and which certificates a member accepts. */
#include "admin/health/verdict_private.h"
#include "base/encoding/text.h"

enum { DELAYS_MIN = 3 /* one pause of a host is no pattern */ };

static struct condition of_recent(struct verdict *v, enum condition_id id, struct report_recent recent)
{
    return (struct condition){id,
                              {.count = verdict_number(v, recent.count), .duration = verdict_duration(v, recent.age_s)},
                              .level = recent.age_s > VERDICT_RECENT_S ? LEVEL_NOTE : LEVEL_USUAL};
}

static void add_slowdown(const struct verdict_member *m, const struct report *r, struct verdict *v)
{
    struct condition c = of_recent(v, CONDITION_STORAGE_BEHIND, r->slowed_seconds);

    c.facts.total = verdict_number(v, r->level0_files);
    verdict_add(v, m, c);
}

static void add_certificate(const struct verdict_member *m, const struct report *r, struct verdict *v)
{
    VERDICT_ADD(
        v, m,
        r->expiring_client_left_s == 0 ? CONDITION_CLIENT_CERTIFICATE_EXPIRED : CONDITION_CLIENT_CERTIFICATE_EXPIRES,
        .what = r->expiring_client[0] == '\0' ? "a client" : text_printf(v->arena, "the client %s", r->expiring_client),
        .duration = verdict_duration(v, r->expiring_client_left_s),
        .count = r->expiring_clients > 1 ? verdict_number(v, r->expiring_clients) : NULL);
}

static struct report_revoked crl_of(const struct verdict_member *m, bool of_peers)
{
    if (m->report == NULL)
        return (struct report_revoked){REPORT_UNKNOWN, REPORT_UNKNOWN};
    return of_peers ? m->report->peer_crl : m->report->client_crl;
}

/* The longest list is probably the newest. */
static void check_crl(const struct verdict_input *in, const struct verdict_member *m, bool of_peers, struct verdict *v)
{
    const struct report_revoked own = crl_of(m, of_peers);
    const struct verdict_member *longest = in->members;

    EACH_MEMBER(other, in)
        longest = crl_of(other, of_peers).count > crl_of(longest, of_peers).count ? other : longest;
    if (own.count != REPORT_UNKNOWN && own.hash != crl_of(longest, of_peers).hash)
        VERDICT_ADD(v, m, CONDITION_CRL_DIFFERS, .flag = of_peers ? "peer-crl-file" : "client-crl-file",
                    .other = longest->name);
}

void verdict_check_clients(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    const struct report *r = m->report;

    if (r->slowed_seconds.count >= DELAYS_MIN)
        add_slowdown(m, r, v);
    if (r->delays.count >= DELAYS_MIN)
        verdict_add(v, m, of_recent(v, CONDITION_RECENT_DELAYS, r->delays));
    if (r->refusals.count > 0)
        verdict_add(v, m, of_recent(v, CONDITION_RECENT_REFUSALS, r->refusals));
    if (r->lost_audit_lines.count > 0)
        verdict_add(v, m, of_recent(v, CONDITION_AUDIT_LINES_LOST, r->lost_audit_lines));
    if (r->expiring_clients > 0)
        add_certificate(m, r, v);
    check_crl(in, m, false, v);
    check_crl(in, m, true, v);
}
