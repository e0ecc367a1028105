/* What clients have met lately, which no proof of the present moment shows, and which certificates a member accepts. */
#include <inttypes.h>
#include <stdio.h>

#include "admin/health/verdict_private.h"

enum { DELAYS_MIN = 3 /* one pause of a host is no pattern */ };

/* clang-format off */
RULE(recent_delays, WARN, OTHER, "Check the members' disks and the network between them. Its log has the slow requests, "
     "and orlopctl top --by client shows the load.");
RULE(storage_behind, WARN, OTHER, "Give this member more CPU, a faster disk or a larger --memory-budget, or write "
     "less: orlopctl top shows who writes.");
RULE(recent_refusals, WARN, OTHER, "Its log names the client and the limit. Slow that client down, or raise "
     "--memory-budget.");
RULE(audit_lines_lost, WARN, OTHER, "Check the permissions of --audit-log, and the space and speed of its disk.");
RULE(client_certificate_expires, WARN, OTHER, "Issue a new certificate, and have the client reconnect with it. The "
     "member's log names all such clients.");
RULE(client_certificate_expired, WARN, OTHER, "Its new connections are refused. Issue a new certificate, and have the "
     "client reconnect with it. The member's log names all such clients.");
RULE(crl_differs, WARN, OTHER, "A revoked certificate still works on some members. Give every member the same list.");
/* clang-format on */

static void add_recent(struct verdict *v, struct verdict_finding rule, const struct verdict_member *m,
                       struct report_recent recent, const char *what)
{
    char age[VERDICT_DURATION_BYTES];

    if (recent.age_s > VERDICT_RECENT_S)
        rule.level = VERDICT_NOTE;
    verdict_addf(v, rule, m, "%s: %" PRId64 " recently, the last one %s ago", what, recent.count,
                 verdict_duration(recent.age_s, age));
}

static void add_slowdown(const struct verdict_member *m, const struct report *r, struct verdict *v)
{
    char what[160];

    snprintf(what, sizeof what,
             "RocksDB's flushes or compactions fell behind (level-0 files now: %" PRId64 "). Seconds of slowed writes",
             r->level0_files);
    add_recent(v, storage_behind_rule, m, r->slowed_seconds, what);
}

static void add_certificate(const struct verdict_member *m, const struct report *r, struct verdict *v)
{
    const bool has_expired = r->expiring_client_left_s == 0;
    char left[VERDICT_DURATION_BYTES], others[64] = "";

    if (r->expiring_clients > 1)
        snprintf(others, sizeof others, "; %" PRId64 " clients need a new one", r->expiring_clients);
    verdict_addf(v, has_expired ? client_certificate_expired_rule : client_certificate_expires_rule, m,
                 "the certificate of %s%s %s%s%s", r->expiring_client[0] == '\0' ? "a client" : "the client ",
                 r->expiring_client, has_expired ? "has expired" : "expires in ",
                 has_expired ? "" : verdict_duration(r->expiring_client_left_s, left), others);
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
        verdict_addf(v, crl_differs_rule, m, "its CRL (--%s-crl-file) lacks certificates that %s has revoked",
                     of_peers ? "peer" : "client", longest->name);
}

void verdict_check_clients(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    const struct report *r = m->report;

    if (r->slowed_seconds.count >= DELAYS_MIN)
        add_slowdown(m, r, v);
    if (r->delays.count >= DELAYS_MIN && !v->has_problem[VERDICT_SERVICE]) /* otherwise the cause has a finding */
        add_recent(v, recent_delays_rule, m, r->delays, "stalls in which requests timed out or took seconds");
    if (r->refusals.count > 0)
        add_recent(v, recent_refusals_rule, m, r->refusals, "requests refused because of overload");
    if (r->lost_audit_lines.count > 0)
        add_recent(v, audit_lines_lost_rule, m, r->lost_audit_lines, "lines lost from its audit log");
    if (r->expiring_clients > 0)
        add_certificate(m, r, v);
    check_crl(in, m, false, v);
    check_crl(in, m, true, v);
}
