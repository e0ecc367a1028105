#include "server/drivers/health/outcomes.h"

#include <stdio.h>

#include "admin/health/verdict.h"

static void follow(struct counted *c, uint64_t now_ms, uint64_t total, bool still_fails)
{
    if (total > c->total || still_fails)
        recent_add(&c->recent, now_ms, total - c->total);
    c->total = total;
}

static void update(struct outcomes *o, uint64_t now_ms)
{
    follow(&o->refusals, now_ms, client_accounts_overloads(o->accounts), false);
    follow(&o->lost_audit_lines, now_ms, audit_log_lost(o->audit), audit_log_is_failing(o->audit));
    o->expiring = client_certificates_check(o->certificates, now_ms);
}

void outcomes_sample(struct outcomes *o, uint64_t now_ms, struct listener_load load)
{
    update(o, now_ms);
    o->load = load;
    if (load.percent >= VERDICT_CONNECTIONS_PERCENT)
        log_warn_limited(o->logger, &o->load_log, now_ms, "net: connections are near their limit",
                         F_UINT("connections", load.connections), F_UINT("percent", (uint64_t)load.percent),
                         F_STR("remedy", load.remedy));
}

void outcomes_report(struct outcomes *o, uint64_t now_ms, bool names_clients, struct report *out)
{
    update(o, now_ms);
    out->refusals = recent_report(&o->refusals.recent, now_ms);
    out->lost_audit_lines = recent_report(&o->lost_audit_lines.recent, now_ms);
    out->repairs = o->repairs;
    out->connections = (int64_t)o->load.connections;
    out->connections_percent = o->load.percent;
    out->expiring_clients = o->expiring.count;
    out->expiring_client_left_s = o->expiring.count > 0 ? o->expiring.left_s : REPORT_UNKNOWN;
    if (names_clients)
        snprintf(out->expiring_client, sizeof out->expiring_client, "%s", o->expiring.first);
}
