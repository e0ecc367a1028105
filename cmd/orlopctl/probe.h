/* probe -- asks members about their state, and turns the responses into the input of admin/health/verdict.h.
 *
 * Works with etcd and with every release of orlop. Results live until the command ends. */
#ifndef ORLOP_CMD_ORLOPCTL_PROBE_H
#define ORLOP_CMD_ORLOPCTL_PROBE_H

#include "admin/health/verdict.h"
#include "cmd/orlopctl/http.h"

enum { PROBE_BALANCER_TRIES = 32 }; /* new connections through a load balancer, to reach a certain member */
enum probe_kind { PROBE_UNKNOWN, PROBE_ETCD, PROBE_ORLOP };

struct probe {
    const char *name, *endpoint;
    const Etcdserverpb__Member *member;         /* NULL: only the endpoint is known */
    const Etcdserverpb__StatusResponse *status; /* NULL: it does not respond, for the reason in `why` */
    const char *why;
    const char *vars; /* its /debug/vars; "": it could not be read */
    enum probe_kind kind;
    bool is_learner;
    bool shares_url;              /* set by doctor: another member advertises the same URL, as of a load balancer */
    const char *advertised_error; /* likewise: why nothing responds at its advertised URL; may be NULL */
    /* Set by probe_report(): */
    const struct report *report; /* NULL: there is only the status */
    struct http_facts facts;
    int64_t asked_s;        /* this host's time at that request */
    const char *read_error; /* set by doctor: a linearizable read timed out */
};

void probe_init(struct ctl *c, const Etcdserverpb__Member *member, struct probe *out); /* borrows `member` */
void probe_status(struct ctl *c, struct probe *probes, size_t count);                  /* in parallel */
void probe_report(struct ctl *c, struct probe *p);                                     /* also sets `kind` */
bool probe_report_again(struct ctl *c, struct probe *p); /* false: there is no new one, and *p is unchanged */
enum probe_kind probe_find_kind(struct ctl *c, const struct probe *p);
const char *probe_page(struct ctl *c, const struct probe *p,
                       const char *path); /* with any HTTP status; "": no response */
const char *probe_fetch(struct ctl *c, const struct probe *p, const char *path,
                        struct http_facts *facts); /* likewise */
/* The last value of a flag ("data-dir") on the command line in `vars`; NULL: it is not there. */
const char *probe_flag(struct ctl *c, const struct probe *p, const char *name);
/* It runs as a learner, which accepts no login: with a password, its status cannot be read. */
bool probe_refuses_login(const struct probe *p);
uint64_t probe_lag(const struct probe *probes, size_t count, const struct probe *p); /* in log entries */
/* Every probe needs its `member`. */
struct verdict_input probe_input(struct ctl *c, const struct probe *probes, size_t count);

#endif
