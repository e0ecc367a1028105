/* doctor -- what is wrong with a cluster, and what to do about it.
 *
 * Every member is asked for its status, its metrics and its settings (doctor.c); each thing that
 * may be wrong is looked at by a function of its own (symptoms.c), which tells what it has found.
 * Works with members of orlop and etcd. */
#ifndef ORLOP_CLIENT_CTL_DOCTOR_H
#define ORLOP_CLIENT_CTL_DOCTOR_H

#include "client/ctl/http.h"

enum patient_kind { PATIENT_UNKNOWN, PATIENT_ETCD, PATIENT_ORLOP };

struct patient { /* a member */
    const char *name, *endpoint;
    const Etcdserverpb__Member *member;         /* NULL: only the endpoint is known */
    const Etcdserverpb__StatusResponse *status; /* NULL: it does not answer, `why` says why not */
    const char *why;
    const char *read_error;         /* why a linearizable read timed out on it; NULL: none did */
    bool disk_hangs;                /* by its /readyz */
    const char *metrics, *settings; /* "": nothing came */
    enum patient_kind kind;
    struct http_facts facts;
    int64_t asked_s; /* our own time then */
    bool is_learner;
};

struct doctor {
    struct ctl *c;
    struct patient *patients;
    size_t count;
    bool knows_members; /* false: the member list could not be read, and the patients are the endpoints */
    const Etcdserverpb__AlarmResponse *alarms; /* NULL: they could not be read, for the reason in `alarms_why` */
    const char *alarms_why;
    bool is_split;   /* the addresses lead to more than one cluster, so nothing is reported as good */
    struct buf good; /* what is in order, in a few words each */
    size_t problems, notes;
};

/* Not asked yet; its texts are the member's. */
void doctor_admit(struct ctl *c, const Etcdserverpb__Member *member, struct patient *out);
/* For their status, all at once. */
void doctor_ask(struct ctl *c, struct patient *patients, size_t count);
/* For metrics, settings and what they are, those that have answered. */
void doctor_read(struct ctl *c, struct patient *patients, size_t count);
const char *doctor_settings(struct ctl *c, struct patient *p);
/* It runs as a learner, which accepts no login: with a password, its status cannot be read. */
bool doctor_refuses_login(const struct patient *p);
enum patient_kind doctor_kind(struct ctl *c, const struct patient *p);
bool doctor_has_majority(const struct patient *patients, size_t count); /* of those who answer */

/* Something is wrong, or only worth knowing. `who`: a member, or NULL for all of it. */
void doctor_tell(struct doctor *d, bool is_problem, const char *who, const char *what, const char *todo);
/* False: its /readyz does not say that it waits for --auto-join, and nothing was reported. */
bool doctor_tell_waiting(struct doctor *d, const struct patient *p);
void doctor_praise(struct doctor *d, const char *what); /* it is in order */
/* What to do if the error `why` is about credentials or TLS, which says nothing about a member's health; else NULL. */
const char *doctor_access_advice(const char *why);
/* The same for a request about the whole cluster, which a learner refuses with any credentials. */
const char *doctor_cluster_advice(const char *why);

void symptoms_look(struct doctor *d); /* at everything */

#endif
