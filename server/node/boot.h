/* boot -- brings the stored state of a member to life: log, tables, state machine.
 *
 * An empty place gets a log: for a new cluster one that adds its members, as etcd's bootstrap
 * writes it, for a member that joins an empty one that carries the ids it was given (bootstrap.h).
 * Any other place is recovered: the tables say what is applied, the log gives what follows. With
 * force_new_cluster what is recovered becomes a cluster of this member alone before it starts
 * (catch_up.h). A snapshot that was received but is not in place yet is put there first
 * (kv_snapshot.h). The disk and the tables come from outside, so that main() and the simulator boot
 * through the same code.
 *
 * Damaged tables. All that a member has promised is in its log: its term, its vote, every entry it
 * has acknowledged. The tables are made of committed entries, and those the others have, too. So
 * tables that fail their checksums can be replaced, if
 *   1. the log is whole: all of it is read and judged by the rules of raft_log.h, with the applied index as far as any marker of
 *      the tables can still be read, before anything is touched;
 *   2. it goes back to the first entry, or this member has met others (incarnations.h), and goes on as one of them.
 * Otherwise the member stops, and says what is damaged. The tables are set aside, and kept until
 * others are in use. A log that goes back to the first entry is applied again. Behind a shorter one
 * the member is `repairing`: raft runs on the log alone, from its newest snapshot record on. The
 * others see a follower that is slow to apply: it votes by the end of its log, takes entries and
 * acknowledges them. But it applies nothing, serves nobody and never campaigns, so that nobody
 * reads or leads without the state, and it asks the leader for a snapshot (node_repair.c). The
 * entries behind that snapshot's index stay in the log.
 *
 * Nothing on disk says `repairing`: it is what follows from tables that do not reach the log, so a
 * crash at any moment leads back here. */
#ifndef ORLOP_SERVER_NODE_BOOT_H
#define ORLOP_SERVER_NODE_BOOT_H

#include "server/apply/bootstrap.h"
#include "server/apply/incarnations.h"
#include "server/node/node.h"
#include "storage/disk/disk_space.h"

struct recovery;

struct boot_options {
    struct disk *disk; /* borrowed, like all that follows */
    /* opens the tables `kv` in it; must live as long as what was booted */
    const struct kv_place *place;
    size_t heads_bytes_max; /* of the store's options */
    size_t run_bytes_max;   /* of the applier's */
    const char *wal_dir, *snap_dir;
    uint64_t segment_bytes; /* 0: the default */
    bool unsafe_no_sync;
    unsigned storage_format; /* --storage-format; 0: auto */
    const char *peers_path;  /* "member/peers" (incarnations.h); NULL: no such guard */
    /* for an empty place */
    const char *name;
    const struct initial_cluster *initial; /* NULL: an empty place stays empty, and the result is ERR_NOT_FOUND */
    const struct existing_cluster *join;   /* what the others' /members said; NULL: a new cluster */
    uint64_t admitted_id;                  /* with `join`: the ID that --auto-join was given; 0: found by the URLs */
    /* for any other one */
    bool force_new_cluster;
    const struct recovery *recovery; /* forces a new cluster too, for `recover` (catch_up.h); or NULL */
    uint64_t unix_ms;                /* a recovery raises the revision to this time */
    /* apply what is committed before anything else, not as the member runs: for tools, which never
     * let it run */
    bool catch_up;
    /* its settings; the rest is what is found here. keep_entries and keep_bytes 0: the defaults */
    struct raft_options raft;
    /* apply and upkeep */
    int64_t quota_bytes; /* INT64_MAX: none */
    bool quota_counts_live_data;
    int64_t max_learners;
    bool keeps_ttls; /* as in node_options */
    struct stage_limits limits;
    struct disk_space *space; /* of the disk; NULL: nobody looks after it */
    struct stage_files files;
    uint64_t (*now_ns)(void);
    struct logger *logger;
};

struct booted {
    struct kv_backend *tables;
    struct kv_store *store;
    struct stage *stage;               /* owns log and applier */
    struct applied_run *first;         /* for node_new() */
    struct raft_options raft;          /* likewise; entries taken there */
    struct incarnations *incarnations; /* of the other members; NULL without peers_path */
    uint64_t member_id, cluster_id;
    int64_t lease_min_ttl; /* seconds */
    bool fresh;
    /* Others vote too, and this directory may stand for a member whose promises are lost. Neither
     * vote nor acknowledge before one of them has accepted our incarnation. In every life anew:
     * that we have met others does not say that they took us. */
    bool untrusted;
    bool repairing; /* see above */
    /* For the host to set when the node says so: boot_close() sets the tables aside, and the next
     * boot_open() goes on from there. */
    bool damaged;
    /* For the host to set before boot_finish(), if only the entries of the start were applied. A few of those are then
     * left to the WAL, which saves a short run its flush. */
    bool has_only_read;
    /* Likewise, if it is the only voter, and has told the stage which entries its backup needs. */
    bool may_trim_wal;
    const struct kv_place *place; /* borrowed */
};

/* Whether there is a log; an empty place may still be refused by the caller. */
MUST_CHECK err_t boot_is_fresh(const struct boot_options *o, bool *fresh);
/* On error `report` holds a sentence for people, or is empty. */
MUST_CHECK err_t boot_open(const struct boot_options *o, char *report, size_t report_size, struct booted *out);
/* Calls stage_finish(), unless the run has only read: its few entries are left to the log. */
void boot_finish(struct booted *b);
/* The node is gone, all views are released. With `clean`, boot_finish() runs first, so that the next start is quick. */
void boot_close(struct booted *b, bool clean);

#endif
