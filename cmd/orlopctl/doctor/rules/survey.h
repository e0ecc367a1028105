/* survey -- all that doctor has seen, as plain facts. Texts live in the command's arena, and NULL means none. */
#ifndef ORLOP_CMD_ORLOPCTL_DOCTOR_RULES_SURVEY_H
#define ORLOP_CMD_ORLOPCTL_DOCTOR_RULES_SURVEY_H

#include "admin/health/verdict.h"
#include "base/tls/period.h"

struct survey_activity { /* what a member on this host has published, unless it is of `init`; zeroed: nothing */
    enum condition_id id, damage; /* as in struct activity */
    const char *percent, *waits_for, *failure;
    const char *data_dir, *wal_dir;
};

struct survey_wait {    /* of an address that does not respond to gRPC */
    const char *reason; /* its /readyz says what it waits for */
    bool is_silent;     /* it listens but does not respond, like any member that has had no quorum since its start */
    struct survey_activity local;
};

struct survey_endpoint { /* an address of --endpoints */
    const char *name;
    const char *error; /* why it does not respond */
    struct survey_wait wait;
    uint64_t cluster_id, member_id;
    bool is_lone_learner; /* it has no leader */
    bool is_member;       /* it is examined, or reported as unreachable, under a member's name */
    bool has_just_joined; /* it is no member, but a second member list has it */
    /* If that member was examined at another address: */
    const char *twin_of, *twin_error;
    bool twin_differs; /* it has registered another name or URL */
};

struct survey_period { /* of a certificate, in Unix time; zeroed if there is none */
    int64_t from_s, until_s;
};

struct survey_member { /* what only a client sees of it */
    const char *endpoint;
    const char *error; /* why it does not respond */
    struct survey_wait wait;
    const char *advertised_url, *advertised_error;
    bool shares_url;         /* with another member, as of a load balancer */
    bool has_no_client_port; /* it has joined, and advertises at most Unix sockets */
    bool lacks_report, lacks_call;
    const char *read_error;           /* a linearizable read timed out */
    int64_t asked_s, its_time_s;      /* this host's time at the request for its report, and its own; 0: unknown */
    struct survey_period certificate; /* that it has shown */
};

struct survey_history { /* an estimate; zeroed if none was made */
    const char *name;   /* of the prefix or key with the most, quoted */
    bool is_key, is_complete;
    uint64_t bytes, versions;
};

struct survey_space {         /* zeroed unless a member is near its quota */
    const char *prefix;       /* the largest, quoted */
    const char *plain_prefix; /* the same, for a command */
    uint64_t bytes, keys, all_bytes, db_bytes;
    bool is_estimate, is_complete;
    struct survey_history history;
};

struct survey_server { /* of a managed cluster, as its peer port shows it */
    const char *name, *peer_url;
    const char *store_problem, *restart_problem;
    bool awaits_restart, has_own_settings;
    bool serves_second_cluster;
};

struct survey_own_member { /* of this host */
    const char *address, *data_dir, *backup_place;
    const char *refusal;             /* why a member does not share its state with this host */
    const char *failure;             /* why it last failed */
    enum condition_id damage;        /* what that failure means for an only member, if its files are the cause */
    enum condition_id activity;      /* while it responds on no port: HOST_STARTING or HOST_HEALING */
    const char *percent, *waits_for; /* of that */
    bool is_dismissed, is_sole_copy, is_copy, has_moved, has_data;
    bool has_set_data_aside;               /* for a cluster that it has met */
    bool serves, responds, is_unreachable; /* on its peer port */
    bool is_restored;                      /* its cluster has replaced the one in the settings that doctor has read */
    bool listens_for_clients, runs_without_address;
};

struct survey_site { /* `count` 0: the servers were not asked */
    struct survey_server *servers;
    size_t count, serving, with_data;
    struct survey_own_member own;
    const char *clock_owner, *its_time, *own_time; /* of a server whose clock is far off */
    const char **absent, **former_urls; /* servers that have not rejoined, and former ones that serve; end with NULL */
};

struct survey_k3s { /* on this host; zeroed unless it is set up for orlop */
    bool is_elsewhere, has_other_token, ignores_token, hook_has_failed, has_exited;
    bool is_starting;
    uint64_t starting_s;
    const char *token_file, *bypass, *refusal;
    struct condition key_fault;            /* about the key of secrets-encryption */
    const char *agent_reads, *server_unit; /* the drop-in, if an agent is installed; and then the unit of any server */
    bool skips_gateway, has_gateway_unit;
    const char *gateway_error;
};

struct survey_difference {
    const char *server, *settings;
};

struct survey_host {
    const char *name;          /* NULL: it is no server of `init` */
    const char *lost_settings; /* the directory, if the host has only a member's data */
    bool lacks_cluster;        /* it is no server, and doctor has asked only the default endpoint */
    bool has_unfinished_command, has_other_servers;
    const char *migration_awaits;
    const char *confined;  /* the names of the valid certificates that were issued confined */
    const char *commented; /* a variable of member.env whose value has a comment */
    const char *recovery_file_needs, *recovery_file_lacks; /* what has changed since the newest one: vital, and other */
    const char *stale_recovery_file, *stale_recovery_file_needs; /* the copy on this host, and its vital changes */
    struct survey_difference *k3s_differences;                   /* ends with a zeroed one */
    const char *k3s_slow_server; /* whose k3s has the election periods of an only server; NULL: none */
    struct survey_k3s k3s;
    struct report_kept kept; /* that its member does not report */
};

struct survey {
    int64_t now_s, timeout_s;
    const char *list_error; /* why the member list could not be read; then there are no members */
    uint64_t cluster_id;
    struct survey_endpoint *endpoints;
    size_t endpoint_count;
    bool has_default_endpoints; /* of a server of `init`: the members that this host last knew */
    struct verdict_input cluster;
    struct survey_member *members;          /* in the order of cluster.members */
    const char *ca_file, *certificate_file; /* doctor's own */
    struct survey_period ca, certificate;
    struct survey_space space;
    struct survey_host host;
    struct survey_site site;
};

#endif
