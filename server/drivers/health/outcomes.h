/* outcomes -- what a member's clients have met lately: refusals, lost audit lines, the connection limit, and the end of
 * their certificates. */
#ifndef ORLOP_SERVER_DRIVERS_HEALTH_OUTCOMES_H
#define ORLOP_SERVER_DRIVERS_HEALTH_OUTCOMES_H

#include "admin/health/recent.h"
#include "server/log/audit_log.h"
#include "server/net/conn/client_account.h"
#include "server/net/conn/client_certificates.h"
#include "server/net/listener.h"

struct outcomes { /* set the first four, which are borrowed, and zero the rest */
    const struct client_accounts *accounts;
    struct client_certificates *certificates;
    const struct audit_log *audit; /* NULL: there is none */
    struct logger *logger;
    struct counted {
        uint64_t total;
        struct recent recent;
    } refusals, lost_audit_lines;
    int64_t repairs; /* of a corrupt database, since the process started */
    struct expiring_clients expiring;
    struct listener_load load;
    struct log_limit load_log;
};

void outcomes_sample(struct outcomes *o, uint64_t now_ms, struct listener_load load); /* every few seconds */
void outcomes_report(struct outcomes *o, uint64_t now_ms, bool names_clients, struct report *out);

#endif
