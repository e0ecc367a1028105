/* orloputl -- typed calls of the program orloputl.
 *
 * It runs as a process of its own, because orlopctl links no database, and because a backup target can hang. A result
 * comes back as JSON, and the kind of a failure as the exit status. Its messages are only for people. All calls block. */
#ifndef ORLOP_ADMIN_MANAGED_ORLOPUTL_H
#define ORLOP_ADMIN_MANAGED_ORLOPUTL_H

#include <stdatomic.h>

#include "admin/managed/variables.h"
#include "base/err.h"

/* These are also exit statuses, so their values never change. */
enum orloputl_code {
    ORLOPUTL_OK = 0,
    ORLOPUTL_FAILED = 1,
    ORLOPUTL_OTHER_CLUSTERS = 3, /* the cluster's backup lacks the point, and the target has those of other clusters */
    ORLOPUTL_NOTHING_LEFT = 4,   /* a damaged member's files and its backup reach no entry */
    ORLOPUTL_NEEDS_BACKUP = 5,   /* its files reach none, and its backup cannot be read */
    ORLOPUTL_NEEDS_USERS = 6,    /* the preview of a restore needs --users */
};

struct orloputl {
    struct arena *arena;            /* for all results */
    const char *const *environment; /* NULL: that of this process */
    uint64_t timeout_ms;            /* 0: none */
    const atomic_bool *stop;        /* kills the program; may be NULL */
    const char *message;            /* after a call: why it failed, or else its warnings; "": none */
};

/* In the following arguments, a text that is NULL leaves the flag out. */

struct orloputl_goal { /* all zero: the newest point */
    const char *time;
    bool has_revision;
    int64_t revision;
};

struct orloputl_backup {
    const char *target, *key_file;
    const char *cluster, *history, *bucket_as_of;
    struct orloputl_goal goal;
    bool allows_diverged, allows_unencrypted;
    const char *users; /* of a restore or its preview: "then" or "now" */
    bool serves_k3s;   /* with that: the user k3s keeps its access */
    bool is_as_is;     /* a restore takes no users or leases from the backup's newest point */
};

struct orloputl_dir {
    const char *data_dir, *wal_dir;
    const char *target, *key_file; /* the backup that completes damaged files; NULL: the member's own */
    bool ends_log;                 /* no quorum will continue it: read all of its WAL, on a copy */
    bool is_in_use;                /* with that: a damaged member may hold its lock */
};

struct orloputl_newest { /* the running cluster, as in cmd/orloputl/restore_access.h */
    const char *snapshot, *users;
    const char *source, *tokens;
    bool keeps_leases, takes, serves_k3s, is_stopped;
};

struct orloputl_rules {  /* the quota rules that a new cluster starts with */
    const char *roles;   /* one per line, as in admin/quota/quota_rule.h; NULL: none */
    int64_t quota_bytes; /* the member's --quota-backend-bytes */
};

struct orloputl_member { /* the only member of a new cluster */
    const char *data_dir;
    const char *name, *peer_url, *cluster_token; /* all or none */
    int64_t bump; /* a restore adds it to the revision, and raises that to the time; 0: orloputl's defaults */
    struct orloputl_rules rules; /* only for orloputl_create() and orloputl_import() */
};

/* What a call says about some data. A text is "" and a number is 0 where the call does not know it. */
struct orloputl_facts {
    const char *cluster, *members;
    const char *clusters;           /* the IDs of all in that place, separated by commas */
    const char *relatives;          /* the clusters that restores connect with `cluster`, and that one */
    const char *bootstrap;          /* of a directory: a line KEY=SHA-256 for each key below /bootstrap */
    const char *history;            /* of a backup */
    int64_t revision, revision_min; /* they differ only in a backup */
    int64_t highest_revision;       /* of any point in that place */
    uint64_t term, index;           /* of the last log entry */
    uint64_t committed_index;       /* the last that is known to be */
    int64_t committed_revision;
    int64_t unix_ms;
    int64_t written_unix_ms; /* of a backup: its newest object */

    /* Of a directory, as in struct survivor. */
    const char *member, *name, *removed, *unusable; /* the IDs are in hex, and separated by commas */
    int64_t last_write_unix_ms;

    /* Of a damaged one. */
    bool is_damaged;
    bool has_lost_cluster;      /* `cluster` is only a guess */
    const char *backup_problem; /* why its backup cannot be used, so that this may not be all; NULL: it can */
    bool has_all_of_backup;     /* its backup adds nothing, if only this member has written it */
    bool reaches_end;           /* of its WAL */
    uint64_t lost_entries;      /* that its WAL shows */
};

struct orloputl_import {
    int64_t revision;
    int64_t quota_bytes, request_bytes; /* the limits that the data needs; 0: the default is enough */
    const char *source_member;          /* its ID in the etcd; "": the source is no etcd */
    struct variables rule_obstacles;    /* by pattern: why that quota rule was left out */
    uint64_t source_term;
    struct variables source_members; /* by ID: NAME=URL */
};

const char *orloputl_path(struct arena *a);

/* `state_id` is that of the cluster's shared state. */
MUST_CHECK enum orloputl_code orloputl_find_point(struct orloputl *u, const struct orloputl_backup *b,
                                                  const char *state_id, struct orloputl_facts *out);
MUST_CHECK enum orloputl_code orloputl_describe_snapshot(struct orloputl *u, const char *file,
                                                         struct orloputl_facts *out);
MUST_CHECK enum orloputl_code orloputl_describe_dir(struct orloputl *u, struct orloputl_dir dir,
                                                    struct orloputl_facts *out);
/* Also of etcd's directory. It does not wait for one that is in use. */
MUST_CHECK enum orloputl_code orloputl_read_revision(struct orloputl *u, const char *data_dir, int64_t *out);
/* With `cluster_token` NULL, as a witness. */
MUST_CHECK enum orloputl_code orloputl_test_target(struct orloputl *u, const char *url, const char *cluster_token);

MUST_CHECK enum orloputl_code orloputl_create(struct orloputl *u, const struct orloputl_member *m);
MUST_CHECK enum orloputl_code orloputl_import(struct orloputl *u, const char *source, const struct orloputl_member *m,
                                              struct orloputl_import *out);
MUST_CHECK enum orloputl_code orloputl_restore_snapshot(struct orloputl *u, const char *file,
                                                        const struct orloputl_member *m);
/* `out` gets the revision and the time of the restored point. */
MUST_CHECK enum orloputl_code orloputl_restore_backup(struct orloputl *u, const struct orloputl_backup *b,
                                                      const struct orloputl_member *m, struct orloputl_facts *out);
/* These two give the lines of a plan about users and leases; "": none differ. */
MUST_CHECK enum orloputl_code orloputl_preview_access(struct orloputl *u, const struct orloputl_backup *b,
                                                      const char **lines);
MUST_CHECK enum orloputl_code orloputl_compare_access(struct orloputl *u, const char *data_dir,
                                                      const struct orloputl_newest *n, const char **lines);
/* Writes a snapshot. One for k3s's etcd of that version has authentication disabled. Any other may be of a damaged
 * member, with the data that orloputl_describe_dir() reports. */
MUST_CHECK enum orloputl_code orloputl_export(struct orloputl *u, struct orloputl_dir dir, const char *file,
                                              const char *k3s_etcd_version);

struct orloputl_recovery {
    struct orloputl_dir dir;
    uint64_t term, index; /* it refuses unless the member reaches this entry */
};
/* Makes a stopped member a cluster of one, whichever others run. `outcome` is for people. */
MUST_CHECK enum orloputl_code orloputl_recover(struct orloputl *u, const struct orloputl_recovery *r,
                                               const char **outcome);

#endif
