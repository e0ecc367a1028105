/* server_dashboard -- the dashboard's pages on the metrics listeners (--enable-dashboard), and this member's report.
 *
 * The pages are read-only: of the JSON gateway they offer only Authenticate and Range. With authentication on, a viewer
 * needs a token or a certificate (rpc_http_user()), and sees only the keys that its user may read. Keys are hidden if
 * clients need a certificate but the metrics listener does not.
 *
 * The other members' reports are polled only while somebody reads /dashboard.json, so the first reader waits for them.
 *
 * A host name that DNS rebinding could supply is refused (http_host_is_own()). */
#ifndef ORLOP_SERVER_DRIVERS_HTTP_SERVER_DASHBOARD_H
#define ORLOP_SERVER_DRIVERS_HTTP_SERVER_DASHBOARD_H

#include "server/drivers/http/dashboard_state.h"
#include "server/net/http/http.h"
#include "server/rpc/rpc.h"

struct server_dashboard;

struct server_dashboard_options { /* borrowed */
    const struct config *config;
    struct runtime *runtime;
    struct grpc_options grpc;
    struct slow_calls *slow;
};

/* Every member has one, because it reports to the dashboards of the others. Only --enable-dashboard adds the pages. */
struct server_dashboard *server_dashboard_new(const struct server_dashboard_options *o);
void server_dashboard_free(struct server_dashboard *d); /* after the runtime; NULL is fine */
/* Samples the load and polls the other members; call it every few seconds. */
void server_dashboard_sample(struct server_dashboard *d, const struct member_facts *facts);
/* See self_check_run(). */
void server_dashboard_check(struct server_dashboard *d, const struct member_facts *facts, struct logger *logger,
                            struct buf *problems);
/* Appends the response to /orlop/status. Only a client's request counts the open files and repeats the proofs at once:
 * the peers poll too often for that. */
void server_dashboard_report(struct server_dashboard *d, const struct member_facts *facts, bool for_client,
                             struct buf *out);
/* Appends the response to /orlop/load: a report that has only the newest sample. */
void server_dashboard_load(const struct server_dashboard *d, struct buf *out);
/* For an admitted request. False: not one of its pages. */
bool server_dashboard_page(struct server_dashboard *d, const struct member_facts *facts, struct rpc_server *rpc,
                           enum route_id route, struct http_request *r);
/* False: the metrics listeners lack the client certificates that protect the keys. */
bool server_dashboard_shows_keys(const struct config *c);
/* Whether this metrics URL serves the dashboard. A managed member with an https URL serves it only there, so that a
 * plain URL for Prometheus reveals no more than metrics. */
bool server_dashboard_is_at(const struct config *c, const char *url);

#endif
