/* k3s_survey -- what k3s on this host would use, read from its unit, environment files and YAML files. */
#ifndef ORLOP_CLIENT_CTL_MANAGED_K3S_SURVEY_H
#define ORLOP_CLIENT_CTL_MANAGED_K3S_SURVEY_H

#include "client/ctl/managed/local.h"

#define K3S_DROP_IN      "/etc/rancher/k3s/config.yaml.d/zz-orlop.yaml" /* the last name wins */
#define K3S_UNIT_DROP_IN "/etc/systemd/system/k3s.service.d/orlop.conf"
/* The names of `db` in the server directory, from the moment that k3s must not use it, and once orlop has its data. */
#define K3S_DB_MIGRATING "db.migrating"
#define K3S_DB_KEPT      "db.before-orlop"

struct k3s {
    const char *refusal;     /* why orlopctl cannot configure it; NULL: it can */
    const char *program;     /* of its unit; NULL: it has none */
    const char *server_dir;  /* DATA/server */
    const char *used_token;  /* from there; "": none */
    const char *given_token; /* from its settings; "": none */
    const char *db, *source; /* the directory of its own datastore, and what `orloputl import` takes; NULL: none */
    bool uses_etcd, has_run, has_server_url;
};

struct k3s k3s_survey(struct ctl *c);
bool k3s_same_password(const char *token, const char *other);

#endif
