/* report -- what a member knows about its own health: POST /orlop/status on the peer port, GET on the client port.
 *
 * Both ports may be open to callers without credentials. A report therefore never holds a key, a prefix, a user, a
 * client address or a token. The one exception, `expiring_client`, is only for callers who may list the clients.
 *
 * It is a JSON object. A reader ignores unknown fields and takes missing ones as unknown, so fields can be added.
 * Times are durations, so the members' clocks need not agree. */
#ifndef ORLOP_ADMIN_HEALTH_REPORT_H
#define ORLOP_ADMIN_HEALTH_REPORT_H

#include "admin/health/hour.h"

enum { REPORT_UNKNOWN = -1, REPORT_LINKS_MAX = 64, REPORT_VERSION_BYTES = 32, REPORT_REASON_BYTES = 1024 };
enum { REPORT_BYTES_MAX = 64 * 1024, REPORT_ERROR_BYTES = 160 };

/* Results of the consistency check, from best to worst. The numbers are sent to other members. */
enum report_data { REPORT_DATA_VERIFIED, REPORT_DATA_PARTIAL, REPORT_DATA_UNKNOWN, REPORT_DATA_DIFFERENT };

/* What a member proves again and again, of itself and of its link to each other member (node_proofs.c). */
enum report_own_proof { REPORT_WRITES, REPORT_READS, REPORT_LEASES, REPORT_CALLS, REPORT_OWN_PROOFS };
enum report_link_proof { REPORT_MESSAGES, REPORT_DIAL, REPORT_LINK_PROOFS };
extern const char *const report_own_proof_names[REPORT_OWN_PROOFS], *const report_link_proof_names[REPORT_LINK_PROOFS];

enum report_certificate {
    REPORT_SERVER_CERTIFICATE,
    REPORT_CLIENT_CA,
    REPORT_PEER_CERTIFICATE,
    REPORT_PEER_CLIENT_CERTIFICATE,
    REPORT_PEER_CA,
    REPORT_CERTIFICATES
};
extern const char *const report_certificate_flags[REPORT_CERTIFICATES]; /* that name their files */

/* Every number may be REPORT_UNKNOWN. Flags are 0 or 1. */
struct report_proof {
    int64_t age_ms, took_ms;        /* of the last attempt that succeeded, from its start */
    char error[REPORT_ERROR_BYTES]; /* why attempts have kept failing since; empty: they have not */
};

struct report_recent {    /* failures of one kind (recent.h) */
    int64_t count, age_s; /* the age of the last one */
};

struct report_revoked { /* the serial numbers in a CRL; unknown if that port verifies no certificates */
    int64_t count, hash;
};

struct report_link { /* the sender's view of another member */
    uint64_t id;
    int64_t connected;
    int64_t silent_s;    /* since its last message */
    int64_t lag;         /* log entries that it lacks; only the leader knows */
    int64_t data;        /* enum report_data */
    int64_t unconfirmed; /* it has lost entries, and waits for other voters (raft/admission.h) */
    struct report_proof proofs[REPORT_LINK_PROOFS];
};

/* The numbers are sent. */
enum report_kept_kind {
    REPORT_KEPT_OTHER,
    REPORT_KEPT_DAMAGED,
    REPORT_KEPT_REPLACED,
    REPORT_KEPT_MIGRATED,
    REPORT_KEPT_WAL,
    REPORT_KEPT_DIVERGED, /* within the last day; later it counts as replaced */
    REPORT_KEPT_ETCD,
    REPORT_KEPT_EARLIER_ETCD,
    REPORT_KEPT_UNUSED
};
enum { REPORT_KEPT_MAX = 8, REPORT_PATH_BYTES = 512, REPORT_NAME_BYTES = 64 };

struct report_kept { /* data that was moved aside (admin/kept/kept.h) */
    struct report_kept_item {
        enum report_kept_kind kind;
        int64_t bytes;
        char path[REPORT_PATH_BYTES];
    } items[REPORT_KEPT_MAX];
    size_t count;
    int64_t more, more_bytes; /* that did not fit */
};

struct report {
    char version[REPORT_VERSION_BYTES];
    uint64_t member_id; /* 0: unknown */
    int64_t uptime_s, memory_bytes, open_files, open_files_max, has_leader, is_leader;
    int64_t db_bytes, quota_bytes, disk_free_bytes, disk_full, disk_hangs, fsync_p99_us;
    int64_t takes_deletes;              /* also while its disk is full */
    int64_t disk_margin_bytes;          /* of the free space, which puts may not take (disk_space.h) */
    int64_t wal_disk_free_bytes;        /* only if the WAL is on another file system */
    int64_t disk_bytes, wal_disk_bytes; /* the sizes of those file systems */
    int64_t history_bytes;              /* that it compacts by itself when space runs short */
    int64_t revision;
    int64_t installation;                    /* enum installation_kind */
    char chart_namespace[REPORT_NAME_BYTES]; /* may be empty */
    char data_dir[REPORT_PATH_BYTES];        /* absolute; may be empty */
    int64_t kept_age_ms;                     /* since the search for `kept` began */
    struct report_kept kept;
    int64_t free_inodes;               /* on the data's or the WAL's file system, whichever has fewer */
    int64_t quota_left_s, disk_left_s; /* until it is full at the present rate (trend.h) */
    int64_t
        has_proofs; /* 1 from release 0.5.0 on; 0: set by a reader that got no response. Only with 1 do proofs mean anything */
    struct report_proof proofs[REPORT_OWN_PROOFS];
    int64_t certificate_left_s[REPORT_CERTIFICATES]; /* 0: it has expired; unknown: that file is not in use */
    int64_t certificate_lifetime_s[REPORT_CERTIFICATES];
    struct report_revoked client_crl, peer_crl;
    int64_t expiring_clients, expiring_client_left_s; /* clients whose certificates end soon, and the first of them */
    char expiring_client[REPORT_ERROR_BYTES];         /* its name and host; may be empty */
    struct report_recent delays, refusals, lost_audit_lines;
    struct report_recent slowed_seconds; /* in which RocksDB's backlog has throttled or stalled writes */
    int64_t level0_files;
    int64_t connections, connections_percent; /* of the limit */
    int64_t advertises_foreign_address;       /* a client URL has an IP address that its host does not have */
    char disk_problem[REPORT_ERROR_BYTES];    /* why its disk takes no writes, other than for space; may be empty */
    char long_request
        [REPORT_ERROR_BYTES];      /* what holds up writes, if `disk_hangs` is not the disk's fault; may be empty */
    int64_t tables_verified_age_s; /* since the last full pass over the table files began */
    int64_t tables_damaged, repairs;
    char tables_problem[REPORT_ERROR_BYTES]; /* why the present pass cannot continue; may be empty */
    char start_problem[REPORT_REASON_BYTES]; /* which changed files a start could not load; may be empty */
    char path_problem[REPORT_REASON_BYTES];  /* which path no longer leads to its files; may be empty */
    int64_t prefix_quota_percent;            /* used by the fullest prefix */
    int64_t has_uncounted_prefixes;          /* the quota rules match too many */
    int64_t watchers, slow_watchers;
    int64_t other_history_peers;            /* callers with this cluster's ID but other data */
    char refused_copy[REPORT_REASON_BYTES]; /* a recent second process of another member; may be empty */
    char rival[REPORT_REASON_BYTES];        /* a listed peer that runs apart from this cluster; may be empty */
    int64_t has_backup, backup_age_s, backup_failing, backup_verified_unix_s, backup_shares_disk;
    int64_t backup_is_local;                 /* --backup-local-dir */
    int64_t backup_missing;                  /* the age has been unknown for too long */
    char backup_reason[REPORT_REASON_BYTES]; /* why it fails, or a warning, with advice; for releases before 0.10.0 */
    /* The same as a condition: the name of its row in the catalogue, and its facts. All may be empty. */
    char backup_condition[REPORT_NAME_BYTES], backup_cause[REPORT_REASON_BYTES], backup_target[REPORT_PATH_BYTES];
    char backup_history[REPORT_NAME_BYTES], backup_rival[REPORT_NAME_BYTES], backup_rival_time[REPORT_NAME_BYTES];
    char backup_kept[REPORT_REASON_BYTES]; /* the size and the directories of histories that have ended; may be empty */
    int64_t has_witness;                   /* it runs with one, and is one of two voters */
    int64_t witness_age_s;                 /* since its last response */
    int64_t one_copy;                      /* it leads with the witness's vote */
    int64_t lacks_writes;                  /* it has no leader, and the other voter went on without it */
    char witness_problem[REPORT_REASON_BYTES]; /* why the witness cannot vote; empty: it can */
    /* Settings in effect, whether from flags, the environment or a file. */
    int64_t unsafe_no_fsync, debug_logging, force_new_cluster, force_names_nobody, auto_join, auto_restore;
    int64_t compacts_at_quota;
    int64_t invalid_retention; /* --backup-retention is too short to be meant */
    int64_t token_hash;        /* of --initial-cluster-token */
    int64_t split_members;     /* how many members would form a second cluster by its flags if they started empty */
    int64_t urls_pending;      /* --auto-join has not registered its peer URLs */
    int64_t peer_port_admits_clients, auth_enabled; /* the first: it accepts a client's certificate */
    bool has_sample;
    struct hour_sample sample; /* the newest */
    struct report_link links[REPORT_LINKS_MAX];
    size_t link_count;
};

void report_init(struct report *r); /* everything is unknown */
void report_encode(const struct report *r, struct buf *out);
/* False: `json` is not a report, and *out is unchanged. */
bool report_decode(struct bytes json, struct report *out);
/* Takes the server version from the response to GET /version. False: there is none. */
bool report_decode_etcd_version(struct bytes json, char out[REPORT_VERSION_BYTES]);
/* A path is never cut, because a command that deletes it is printed. One that is too long counts among `more`. */
void report_add_kept(struct report_kept *list, enum report_kept_kind kind, const char *path, int64_t bytes);
/* NULL: the report does not mention that member, or `r` is NULL. */
const struct report_link *report_link(const struct report *r, uint64_t id);

#endif
