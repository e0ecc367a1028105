/* k3s_survey -- what k3s on this host would use, read from its unit, environment files and YAML files. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_K3S_SURVEY_H
#define ORLOP_CMD_ORLOPCTL_K3S_K3S_SURVEY_H

#include "cmd/orlopctl/host/local.h"

/* k3s's kubectl reads every drop-in as the calling user. So ours are readable by all, and hold no secret. */
#define K3S_DROP_IN          "/etc/rancher/k3s/config.yaml.d/zz-orlop.yaml" /* the last name wins */
#define K3S_COMMON_FILE      "/etc/rancher/k3s/config.yaml.d/orlop-common.yaml"
#define K3S_AGENT_TOKEN_FILE "/etc/rancher/k3s/orlop-agent-token" /* named by K3S_COMMON_FILE */
/* It exists from k3s's first start until one succeeds. k3s's own files do not tell, because a failed start leaves them too. */
#define K3S_FIRST_START_FILE "/etc/rancher/k3s/orlop-first-start"
#define K3S_KEYS_FILE        "/etc/rancher/k3s/orlop-keys-digest" /* see k3s_keys.h */
#define K3S_HOOK_FAILED_FILE "/run/orlop-k3s-hook-failed"         /* exists if one did at k3s's last start */
#define K3S_UNIT_DROP_IN     "/etc/systemd/system/k3s.service.d/orlop.conf"
/* The long periods of k3s_elections.h. The survey skips both files, because they are not the user's settings. */
#define K3S_ELECTIONS_DROP_IN   "/etc/rancher/k3s/config.yaml.d/zz-orlop-elections.yaml"
#define K3S_ELECTIONS_VARIABLES "/etc/rancher/k3s/orlop-elections.env"
/* The names of `db` in the server directory: after an interrupted migration of release 0.7.0, and once orlop has its data. */
#define K3S_DB_MIGRATING "db.migrating"
#define K3S_DB_KEPT      "db.before-orlop"
#define K3S_BOOTSTRAP    "/bootstrap/"

struct k3s {
    const char *refusal;          /* why orlopctl cannot configure it; NULL: it can */
    const char *program;          /* of its unit; NULL: it has none */
    const char *server_dir;       /* DATA/server */
    const char *used_token;       /* from there; "": none */
    const char *given_token;      /* from its settings; "": none */
    const char *db, *source;      /* the directory of its own datastore, and what `orloputl import` takes; NULL: none */
    const char *kept_source;      /* the same in K3S_DB_KEPT; NULL: none */
    const char *etcd_wal_dir;     /* of its etcd-arg; NULL: none */
    const char *external;         /* set by `init --from`: the data of its former datastore-endpoint; or NULL */
    const char *address;          /* node-ip, or that of `interface`; NULL: none */
    const char *interface;        /* of flannel-iface or vpn-auth; NULL: neither is set */
    const char *trace;            /* a file outside `server_dir` that only a server writes; NULL: none */
    const char *agent_unit;       /* the file of a unit that runs an agent; NULL: none */
    const char *server_unit;      /* likewise of a server, or of a k3s whose command is unclear */
    struct variables settings;    /* by the name of the flag. A list has commas, and a switch is true or false. */
    struct variables elsewhere;   /* the values from outside K3S_COMMON_FILE, each after a comma, even if empty */
    struct variables replaced;    /* those of them that replace a list, and do not add to it */
    struct variables copies;      /* of K3S_COMMON_FILE, by the key as it is written there */
    struct variables environment; /* of its unit */
    bool uses_etcd, has_run;
    bool prefers_etcd;     /* to any datastore-endpoint. For that, k3s looks only for a WAL in the default place. */
    bool is_first_start;   /* it has never started successfully */
    bool keeps_token_file; /* its token-file is stronger than orlop's drop-in */
};

struct k3s k3s_survey(struct ctl *c);
/* Why k3s, if it started now, would certainly not use orlop, and what to do. NULL: it would, or may. */
const char *k3s_why_bypassing(struct ctl *c);
bool k3s_has_server(const struct k3s *k);  /* one is installed, or may run without a unit */
bool k3s_brings_data(const struct k3s *k); /* in `db` or `external` */
bool k3s_is_list(const char *setting);
bool k3s_is_on(const struct k3s *k, const char *setting); /* it has a value other than false */
/* The last value of `flag` in a setting such as etcd-arg; NULL: none. */
const char *k3s_argument(const struct k3s *k, const char *setting, const char *flag);
const char *k3s_path(struct ctl *c, const struct k3s *k, const char *path); /* as k3s resolves it, below --root */
const char *k3s_refused_setting(const struct k3s *k);                       /* in k3s_fates.c; NULL: none */

#endif
