/* cluster_sim -- one to seven whole members in one thread, from one seed.
 *
 *   tape --> options of this seed --> event heap (virtual time) --> member: node, stage, applier, store, watch hub
 *                                       ^        ^       ^                  on a memory disk
 *                                      net     disk    clients <-----------------+
 *                     model: every committed entry, applied once more by a reference state machine
 *
 * The members are the real ones, booted by the code that main() boots with; messages between them pass through their
 * codec. What members hand to the disk is executed at one moment of virtual time (a crash before it loses the work, a
 * crash after it keeps the work but nobody hears of it; a sync that fails half-way stands for a power loss inside of
 * it).
 *
 * What is checked, against the model: every member applies the same entries, shows exactly their revisions, and answers
 * and sends events as they say (cluster_sim_model.h). A run has two phases: everything at once, then no more faults and
 * everything must heal. In the liveness mode a phase of lasting faults lies between them (cluster_sim_live).
 *
 * Files: cluster_sim_model (reference), cluster_sim_member (boot, stage, crash), cluster_sim_loops (threads beside the member's),
 * cluster_sim_net (messages and questions), cluster_sim_load (clients), cluster_sim_users (their rights), cluster_sim_watch (watchers), cluster_sim_fault (what goes wrong),
 * cluster_sim_conf (members that come and go), cluster_sim_loss (members that lose what they had), cluster_sim_join and
 * cluster_sim_join_fault (--auto-join), cluster_sim_restore (--auto-restore), cluster_sim_format (storage formats),
 * cluster_sim_space (disks that have only their margin left),
 * cluster_sim_lasting and cluster_sim_live (lasting faults, and progress under them), cluster_sim_services (reads, leases and the rest meanwhile),
 * cluster_sim_verdict (what the health rules say meanwhile),
 * cluster_sim_image, cluster_sim_memory and cluster_sim_admission (disk images that are restored or cloned, and which process counts as a member),
 * cluster_sim_calm (single faults after healing), cluster_sim_run (one seed
 * from start to verdict), cluster_sim (the program). Decisions come from tape, the command line is that of seeds; the network
 * and the disk of raft_sim carry bare raft messages and a toy state, and are of no use here. */
#ifndef ORLOP_TESTS_SIM_CLUSTER_SIM_H
#define ORLOP_TESTS_SIM_CLUSTER_SIM_H

#include <inttypes.h>
#include <setjmp.h>

#include "base/heap.h"
#include "base/mem.h"
#include "server/join/join_member.h"
#include "server/node/boot.h"
#include "server/node/node_member.h"
#include "tests/sim/cluster_sim_model.h"
#include "tests/sim/seeds.h"
#include "tests/sim/witness_model.h"

enum {
    CS_MEMBERS_MAX = 16, /* places that one run may use up; an id never comes back */
    CS_LIVE_MAX = 7,     /* members at a time */
    CS_CLIENTS = 8,
    CS_WATCHERS = 6,
    CS_LEASES_MAX = 256,
    CS_CONF_CHANGES = 3, /* under way at a time */
    CS_TRACE_LINES = 600,
    CS_NOBODY = CS_MEMBERS_MAX, /* a place that is no member's */
    CS_HEARTBEAT_MS = 100,
    CS_ELECTION_MS = 1000,
    CS_REQUEST_MS = 5000 + 2 * CS_ELECTION_MS,
};

#define CS_COVERAGE(X)                                                                                                 \
    X(LEADERS, "leaders elected")                                                                                      \
    X(WRITES_ACKED, "writes acknowledged")                                                                             \
    X(WRITES_FORWARDED, "writes acknowledged by a member that did not lead")                                           \
    X(WRITES_UNKNOWN, "writes with an unknown end")                                                                    \
    X(WRITES_ABANDONED, "writes that their client gave up")                                                            \
    X(WRITES_REFUSED, "writes refused at once")                                                                        \
    X(TXN_SUCCEEDED, "transactions whose compares held")                                                               \
    X(TXN_FAILED, "transactions whose compares failed")                                                                \
    X(READS_LINEARIZABLE, "linearizable reads checked")                                                                \
    X(READS_SERIALIZABLE, "serializable reads checked")                                                                \
    X(READS_OLD, "reads at an old revision")                                                                           \
    X(READS_COMPACTED, "reads below the compact revision refused")                                                     \
    X(READS_FAILED, "reads without an answer")                                                                         \
    X(LEASES_GRANTED, "leases granted")                                                                                \
    X(LEASES_RENEWED, "renewals answered")                                                                             \
    X(LEASES_RENEWED_ELSEWHERE, "renewals answered by a member that does not lead")                                    \
    X(LEASES_ASKED, "remaining times of leases answered")                                                              \
    X(LEASES_EXPIRED, "leases that expired")                                                                           \
    X(LEASES_ENDED, "leases that had to be gone in the end")                                                           \
    X(LEASE_KEYS_GONE, "keys that went with their lease")                                                              \
    X(PREVIOUS, "previous pairs in answers checked")                                                                   \
    X(TXN_LEASES, "transactions that attached keys to leases")                                                         \
    X(FORMAT_UPGRADES, "changes to storage format 2")                                                                  \
    X(FORMAT_FALLBACKS, "snapshots for a member that is held at format 1")                                             \
    X(OVER_QUOTA, "writes refused over the quota")                                                                     \
    X(ALARMS, "alarms raised for want of space")                                                                       \
    X(DISARMED, "of them disarmed")                                                                                    \
    X(USERS_CHANGED, "changes of users and roles")                                                                     \
    X(USERS_DENIED, "requests refused for want of a right")                                                            \
    X(USERS_MOVED, "requests refused because the users changed on the way")                                            \
    X(ALARMS_CLEARED, "alarms that cleared themselves")                                                                \
    X(QUOTA_COMPACTIONS, "compactions near the quota")                                                                 \
    X(AUTO_COMPACTIONS, "compactions by the leader itself")                                                            \
    X(COMPACTIONS, "compactions")                                                                                      \
    X(WATCH_EVENTS, "watch events checked")                                                                            \
    X(WATCH_RESUMED, "watches resumed on another member or after a crash")                                             \
    X(WATCH_COMPACTED, "watches cancelled because of a compaction")                                                    \
    X(WATCH_BLOCKED, "watchers that stopped reading")                                                                  \
    X(WATCH_PROGRESS, "progress messages checked")                                                                     \
    X(WATCH_FILTERED, "changes a watcher had filtered out")                                                            \
    X(WATCH_FRAGMENTS, "responses that came in fragments")                                                             \
    X(WATCH_FUTURE, "watches created ahead of their member")                                                           \
    X(REVISIONS_COMPARED, "revisions compared, member against model")                                                  \
    X(TIMES_FOUND, "timestamps mapped to a revision and checked")                                                      \
    X(CRASHES, "members killed")                                                                                       \
    X(POWER_LOSSES, "of them, with their unsynced writes")                                                             \
    X(CRASHES_IN_SYNC, "power losses inside a sync")                                                                   \
    X(CRASHES_IN_STEP, "crashes between two effects of a step")                                                        \
    X(RESTARTS, "restarts")                                                                                            \
    X(STOPS, "graceful stops")                                                                                         \
    X(PAUSES, "pauses")                                                                                                \
    X(SPLIT_WORKS, "runs that ended among the entries of a work")                                                      \
    X(READS_BESIDE, "reads on a loop beside the member's")                                                             \
    X(WATCHES_BESIDE, "watches there")                                                                                 \
    X(LOOPS_LATE, "times that such a loop, or its letters, came late")                                                 \
    X(APPLIED_AHEAD, "works applied ahead of the WAL")                                                                 \
    X(STARTED_AHEAD, "starts with a database ahead of the WAL")                                                        \
    X(HANGS_HIDDEN, "checks that a member with a hung disk serves")                                                    \
    X(STALLS, "disk stalls")                                                                                           \
    X(MARGINS_LEFT, "times that only the margins of all disks were left")                                              \
    X(DISK_FULL, "full disks")                                                                                         \
    X(PARTITIONS, "partitions")                                                                                        \
    X(ONE_WAY, "one-way partitions")                                                                                   \
    X(LEADER_ISOLATED, "leaders isolated")                                                                             \
    X(FALSE_RESETS, "false connection resets")                                                                         \
    X(EARLY_ELECTIONS, "early elections")                                                                              \
    X(RESUBMITTED, "proposals resubmitted")                                                                            \
    X(MESSAGES, "messages delivered")                                                                                  \
    X(MESSAGES_LOST, "messages lost")                                                                                  \
    X(MESSAGES_DUPLICATED, "messages duplicated")                                                                      \
    X(QUESTIONS, "questions between members answered")                                                                 \
    X(QUESTIONS_LOST, "questions between members without an answer")                                                   \
    X(SNAPSHOT_CHUNKS, "snapshot chunks asked for")                                                                    \
    X(SNAPSHOTS_RESTORED, "snapshots received and put in place")                                                       \
    X(WIPED, "members that lost their directory and came back under their old name")                                   \
    X(STRANGERS_REFUSED, "meetings with such a member refused")                                                        \
    X(ROTTEN, "members whose tables were damaged")                                                                     \
    X(REPAIRED, "of them, repaired")                                                                                   \
    X(REPAIRED_BY_LEADER, "of them, with the tables of the leader")                                                    \
    X(FLIPPED, "bits flipped in logs and tables")                                                                      \
    X(MISDIRECTED, "writes that went to another place")                                                                \
    X(DAMAGE_FOUND, "members that stopped for good because of damage")                                                 \
    X(REPLACED, "lost members replaced")                                                                               \
    X(RECOVERED, "recoveries from the best survivor")                                                                  \
    X(RECOVERED_FROM_BACKUP, "recoveries that took entries from a backup")                                             \
    X(FORCED, "new clusters forced from the only one that was left")                                                   \
    X(TRANSFERS_ASKED, "transfers asked")                                                                              \
    X(TRANSFERS_DONE, "transfers done")                                                                                \
    X(HAND_OVERS, "leads handed over before a stop")                                                                   \
    X(CONF_ASKED, "membership changes asked")                                                                          \
    X(CONF_REFUSED, "membership changes refused")                                                                      \
    X(CONF_DONE, "membership changes done")                                                                            \
    X(JOINED, "members joined")                                                                                        \
    X(PROMOTED, "learners promoted")                                                                                   \
    X(UPDATED, "members updated")                                                                                      \
    X(REMOVED, "members removed")                                                                                      \
    X(STOPPED_REMOVED, "members that stopped because they were removed")                                               \
    X(SHRUNK_TO_ONE, "removals that left one voter")                                                                   \
    X(REMOVED_RECALLED, "removed members that had to be started again")                                                \
    X(AUTO_FORMED, "auto-join: members that formed a cluster")                                                         \
    X(AUTO_RESTORED, "auto-restore: members that restored")                                                            \
    X(AUTO_REMOVED, "auto-join: removals proposed")                                                                    \
    X(AUTO_ADDED, "auto-join: learners proposed")                                                                      \
    X(AUTO_BOUND, "auto-join: IDs of `member add` assigned")                                                           \
    X(AUTO_PROMOTED, "auto-join: promotions proposed")                                                                 \
    X(AUTO_UPDATED, "auto-join: new URLs proposed")                                                                    \
    X(AUTO_SET_ASIDE, "auto-join: corrupt directories set aside")                                                      \
    X(AUTO_DIVERGED, "auto-join: members that met another history")                                                    \
    X(AUTO_COPY_REFUSED, "auto-join: copies refused")                                                                  \
    X(AUTO_REFUSED, "auto-join: processes refused")                                                                    \
    X(AUTO_MISNAMED, "auto-join: starts under another member's name")                                                  \
    X(AUTO_FOUNDER_BACK, "auto-join: sole founders that rejoined")                                                     \
    X(AUTO_FOUNDER_ALONE, "auto-join: runs that ended with a sole founder cut off")                                    \
    X(AUTO_WAITING, "auto-join: runs that had to end waiting")                                                         \
    X(LIVE_SLOW_ALIKE, "liveness: runs with equally slow disks")                                                       \
    X(LIVE_SLOW_ELECTIONS, "liveness: runs with elections on equally slow disks")                                      \
    X(LIVE_SLOW_DISKS, "liveness: runs with elections on other slow disks")                                            \
    X(LIVE_HUNG_DISK, "liveness: runs with a hung disk")                                                               \
    X(LIVE_SLOW_LINK, "liveness: runs with slow links")                                                                \
    X(LIVE_PAUSE_ALL, "liveness: runs with pauses of all members")                                                     \
    X(LIVE_PAUSE_SOME, "liveness: runs with pauses of a minority")                                                     \
    X(LIVE_ONE_WAY, "liveness: runs with one-way partitions")                                                          \
    X(LIVE_CATCH_UP, "liveness: runs with a snapshot under steady writes")                                             \
    X(LIVE_LOST_TAIL, "liveness: runs with a WAL that lost its end")                                                   \
    X(LIVE_LARGE_LOST, "liveness: runs in which large messages are lost")                                              \
    X(LIVE_DEAD_STREAM, "liveness: runs with a dead append stream")                                                    \
    X(LIVE_NO_DIAL, "liveness: runs in which no new connection opens")                                                 \
    X(LIVE_NO_FAULT, "liveness: runs without a lasting fault")                                                         \
    X(LIVE_DISTANT, "liveness: runs with distant members")                                                             \
    X(LIVE_SLOW_LEADER, "liveness: runs with a slow disk at the leader")                                               \
    X(LIVE_QUORUM_RETURNS, "liveness: runs in which the quorum needs a long snapshot")                                 \
    X(LIVE_SURVIVOR, "witness mode: runs with one member that restarts alone")                                         \
    X(LIVE_OLD_DISK, "witness mode: runs in which a disk is rolled back, and boots first")                             \
    X(LIVE_FAR_WITNESS, "witness mode: runs with a distant witness")                                                   \
    X(LIVE_READS, "liveness: reads within the bound")                                                                  \
    X(LIVE_RENEWALS, "liveness: renewals within the bound")                                                            \
    X(LIVE_CHANGES, "liveness: membership changes within the bound")                                                   \
    X(LIVE_COMMITS, "liveness: commits within the bound")                                                              \
    X(VERDICT_FAILING, "verdicts checked while writes fail")                                                           \
    X(VERDICT_TRIALS, "members killed because the verdict tolerates it")                                               \
    X(VERDICT_CALM, "verdicts checked without a fault")                                                                \
    X(WITNESS_RECORDS, "witness mode: claims and releases")                                                            \
    X(IMAGE_RESTORED, "image mode: restores")                                                                          \
    X(IMAGE_SEVERAL, "image mode: of them, while another member was outdated")                                         \
    X(IMAGE_WITH_LEARNERS, "image mode: of them, sole voters with learners")                                           \
    X(IMAGE_WITH_MEMORY, "image mode: of them, with memory")                                                           \
    X(IMAGE_WOKEN_LEADER, "image mode: leaders that woke up in their old term")                                        \
    X(IMAGE_CLONED, "image mode: clones")                                                                              \
    X(IMAGE_REFUSED, "image mode: clones refused")                                                                     \
    X(IMAGE_FENCED, "image mode: admissions of a process that was known to be outdated")                               \
    X(IMAGE_RETIRED, "image mode: sole voters that retired")                                                           \
    X(IMAGE_UNNOTICED, "image mode: runs ended by an image that looks like a restart")                                 \
    X(IMAGE_AFTER_PULSE, "image mode: runs ended by an image as new as the last pulse")                                \
    X(IMAGE_OLD_MAJORITY, "image mode: runs ended by a majority that shows only old data")                             \
    X(IMAGE_TERM_SHARED, "image mode: runs ended by a woken leader whose entries cannot be compared")                  \
    X(IMAGE_SHRUNK, "image mode: runs ended by a removal that left one voter")                                         \
    X(IMAGE_NO_QUORUM, "image mode: runs that ended without a quorum")                                                 \
    X(HEALED, "runs that healed")

enum cs_cover {
#define CS_COVER_ENUM(name, text) CS_COVER_##name,
    CS_COVERAGE(CS_COVER_ENUM)
#undef CS_COVER_ENUM
        CS_COVER_COUNT
};

struct cs_options { /* of one seed. Chances are per million, times are means; 0: never */
    uint32_t members;
    bool pre_vote;
    uint32_t keep_entries, snapshot_count, catchup_entries, flush_entries, segment_bytes, heads_bytes, run_bytes;
    uint32_t delay_us, loss, duplicate, reorder, unreachable_told;
    uint32_t disk_us, report_us, stall;
    uint32_t append_bytes_max; /* 0: Raft's default */
    uint32_t turn_us;          /* until the loop comes round; 0: it does after each event */
    uint32_t partition_ms, one_way, isolate_leader, crash_ms, power_loss, crash_in_sync, stop_gracefully, pause_ms,
        full_ms;
    uint32_t reset_ms;        /* false resets */
    uint32_t no_failover;     /* bits by place: members that announce neither early elections nor lease batches */
    uint32_t drift_ppm, slow; /* slow: percent of the normal disk time of one member */
    uint32_t transfer_ms, conf_ms, loss_ms, rot_ms;
    uint32_t think_ms, value_max, lease_ttl_s, compact, watch_block, fragment_bytes;
    uint32_t quota_bytes, auto_compact_ms, auto_compact_revisions;
    uint32_t clock_jump_s, clock_resets; /* of the wall clock between two lives */
    uint32_t users;                      /* changes of them */
    uint32_t loops, loop_us, loop_late;  /* beside the member's */
    bool auto_restore;                   /* with --auto-join only */
    uint32_t auto_join_ms;               /* between its faults; 0: the flag is off */
    uint32_t format_held;                /* chance that a start has --storage-format=1, not 2; 0: no flag */
    bool loses_quorum, peer_certificates;
    uint32_t crash_in_step, gives_up; /* for each effect of a step, and for each write of a client */
    uint32_t slow_sync_us;            /* of every other member, until the faults end */
    bool stays_small;                 /* the cluster grows and shrinks between one and three members */
    bool replaces_voters;             /* two or three voters keep changing, so that images list removed ones */
    bool images_have_memory;          /* whenever their member is at rest */
    bool several_images;              /* are in use at once, and need not be known as old */
    bool unchecked_changes;           /* --strict-reconfig-check=false */
};

struct cs;
struct cs_event;
struct cs_images;
struct cs_loop;
struct cs_loops;
struct cs_services;

struct cs_question { /* of another member, at the one that answers */
    struct list link;
    struct node_asked asked;
    struct cs_member *member;
    enum node_question kind;
    uint64_t number;
};

struct cs_ask { /* of ours, until it is answered */
    uint64_t number, ask_id;
    uint32_t from, from_life, to; /* to: CS_NOBODY if the transport's limit does not apply */
    uint64_t to_id;
    enum node_question kind;
    struct buf body;
    struct list waiting; /* linked while it waits for a connection */
};

struct cs_join {                                                                /* of a member, with --auto-join */
    uint32_t origin;                                                            /* the first place that had its name */
    enum { CS_NAME_UNTOUCHED, CS_NAME_IN_DOUBT, CS_NAME_REMOVED } operator_did; /* kept at that place */
    struct joiner *joiner;                                                      /* while it runs without a node */
    enum join_state state;
    unsigned points_seen; /* in its backup target, a bit for each */
    struct initial_cluster initial;
    struct join_gate *gate; /* while it is up, as is the next */
    struct join_member *member;
    const char *wrong_name; /* NULL: it starts under its own */
    bool served;            /* a leader has proposed a change for this data directory, or one that it set aside */
    bool crashes;           /* at its next tick, between the removal of its old ID and the addition of the new one */
    char original_url[32];  /* before its last move */
    bool is_copy, asked_original; /* it plays a copy, whose original responds at that URL; it has asked there */
    uint64_t dialled_us;          /* when a member last dialled it while it waited; 0: never */
    uint64_t change_term, change_after, change_ms; /* of its last proposal; the end of its log then */
};

struct cs_member {
    struct cs *sim;
    uint32_t place, life;
    char name[8], url[32];
    const char *urls[1];
    uint64_t id, incarnation;
    struct {
        uint64_t turn_us, room_us; /* its last turn; how long it has led with room and an alarm */
    } quota;
    int64_t wall_offset_ms; /* its wall clock minus virtual time, in this life */
    bool up, gone, wiped;   /* gone: removed, and stopped for good; wiped: its promises are lost */
    bool fatal, sync_failed, closing, ready, trusted;
    bool leaves;           /* its removal is committed, which it may not know yet */
    bool known;            /* somebody has met it, in whatever life */
    bool promised, forgot; /* a vote or an acknowledgement has left; that was before its directory went */
    bool damaged;          /* some bytes of its log are not what it wrote */
    bool rotten;           /* some of its tables, and they are not replaced yet */
    bool from_image;       /* its disk has come from an image, so it may have forgotten a vote */
    bool outdated;         /* it may lack what another process has stored under its ID */
    bool forked;           /* a restored sole voter, with a history of its own */
    bool met[CS_MEMBERS_MAX];
    uint32_t listed;         /* bits: whom it was told of when it began */
    uint32_t met_ever;       /* bits */
    uint32_t format_heard;   /* bits: who accepts format 2, as it last said */
    uint64_t format_2_index; /* its tables are in format 2 behind this applied index; UINT64_MAX: not yet */

    struct disk *disk;
    struct kv_place tables;
    struct disk_space space;
    struct booted booted;
    struct node *node;
    struct cs_loops *loops; /* NULL: none but its own */
    struct cs_thread {
        struct list posted;
        struct list *sync_last;      /* the last of `posted` that the slow fsync under way covers; NULL: none is */
        bool is_scheduled, has_more; /* the second: it is in the middle of a batch */
        bool has_failed;             /* and does nothing any more; the node has not heard of it yet */
    } storage, wal;
    struct list finished, questions;
    struct list unsent;                /* struct cs_ask */
    uint32_t asks_out[CS_MEMBERS_MAX]; /* by receiver */
    bool cut_short;                    /* it has crashed inside a step, whose other effects are lost */
    uint64_t sync_us;                  /* a lasting fault: each fsync of the WAL takes about so long; 0: none */
    bool disk_hung;                    /* likewise: no fsync ends */
    uint64_t started_us;
    uint32_t snapshots; /* received, in all lives */
    uint64_t done_us, paused_until_us, wakes_deaf_us;
    struct cs_event *timer, *turn;
    uint64_t timer_ms; /* its deadline, by the clock of the member */
    struct tracer tracer;

    int64_t clock_offset_us, clock_ppm;
    uint64_t last_ms;
    uint32_t slow;

    uint64_t seen_index; /* compared with the model, in this life */
    int64_t seen_rev;
    uint64_t leader_term;                 /* in which it was last seen leading */
    uint64_t empty_term, empty_index;     /* of the first empty entry of a term that it appended */
    uint64_t voted_term, voted_for;       /* the newest vote that left */
    uint64_t written_index, written_term; /* the end of its log, when it was synced last */
    uint64_t conf_index;                  /* of the last membership change that it has applied */
    struct cluster_info *cluster;         /* the one that members_hash is of */
    uint64_t members_hash;
    int64_t answered_rev; /* the newest that it told a client, in this life */
    struct node_transfer transfer;
    bool transferring;
    struct cs_join join;
    uint64_t witness; /* the one that its Raft called last */
};

enum cs_event_kind {
    CS_DELIVER,
    CS_MEET,
    CS_TURN,
    CS_TIMER,
    CS_STAGE_RUN,
    CS_WAL_RUN,
    CS_STAGE_DONE,
    CS_PREPARE,
    CS_LOOP_TURN,
    CS_LOOP_MAILBOX,
    CS_START,
    CS_CRASH,
    CS_REBOOT, /* closes in an orderly way, and starts again */
    CS_STOP_REMOVED,
    CS_UNREACHABLE,
    CS_PEER_DOWN,
    CS_ASKED,
    CS_ANSWERED,
    CS_REMOVED_TOLD,
    CS_CLIENT,
    CS_GIVE_UP,
    CS_NEXT_CHANGE,
    CS_SERVICE,
    CS_WATCHER,
    CS_FAULT,
    CS_JOIN_TICK,
    CS_JOIN_ASKED,
    CS_JOIN_ANSWERED,
    CS_JOIN_FAULT,
    CS_HEAL,
    CS_GOAL,
    CS_CALM,
    CS_LIVE,
    CS_LASTING,
    CS_VERDICT,
    CS_WITNESS_LANDS,
    CS_WITNESSED,
    CS_WITNESS_FAULT,
    CS_IMAGE,
    CS_ADMISSION,
};

struct cs_event {
    struct heap_entry at; /* first; key = virtual time in us, tie = order of creation */
    enum cs_event_kind kind;
    uint32_t place, life, from;
    uint64_t number;
    int status;
    bool keep; /* a member's own; not freed when it is over */
    struct buf bytes;
    struct cs_event *next; /* among those that are free to be used again */
};

enum cs_op_kind {
    CS_OP_PUT,
    CS_OP_DELETE,
    CS_OP_TXN,
    CS_OP_READ,
    CS_OP_GRANT,
    CS_OP_RENEW,
    CS_OP_REVOKE,
    CS_OP_COMPACT,
    CS_OP_DISARM,
    CS_OP_USERS,
};

struct cs_client {
    struct cs *sim;
    uint32_t number, at; /* at: the member it talks to */
    bool busy, hung;     /* hung: at a member that stood still */
    enum cs_op_kind kind;
    struct node_request request;
    struct node_read read;
    struct cs_loop *loop; /* that reads for it; NULL: the member's own */
    struct lease_call renewal;
    uint64_t call_us, floor_index;
    int64_t floor_rev;
    int key, key_end; /* of a read; key_end: one past; of a put: its key */
    int64_t cost;     /* of a write, in bytes of the quota */
    bool prev_kv, leased;
    bool no_space; /* it was told so, and does something about it */
    int64_t read_rev;
    uint64_t abandoned_id; /* of the write whose outcome this read must settle; 0: none */
    struct cs_lease *lease;
};

struct cs_lease {
    int64_t id, ttl;
    bool acked, revoke_asked;
    uint64_t revoked_us;    /* when a client was told of its revocation; 0: never */
    uint64_t sure_until_us; /* it may not expire before */
    uint64_t touched_us;    /* the last time that somebody granted or renewed it, maybe */
};

struct cs_watcher {
    struct cs *sim;
    uint32_t number, at;
    struct watch_stream *stream; /* NULL: none is open */
    struct cs_loop *loop;        /* that serves it; NULL: the member's own */
    struct list listed;          /* there */
    int64_t told_rev;            /* what its member had answered before */
    bool created, blocked, prev_kv, no_put, no_delete, fragment, again;
    struct buf parts; /* of a response that comes in fragments */
    int key, key_end;
    int64_t next_rev; /* everything before was received; 0: from now on */
};

enum cs_conf_kind { CS_ADD, CS_ADD_LEARNER, CS_PROMOTE, CS_REMOVE, CS_UPDATE };

struct cs_conf_change {
    struct member_change change;
    struct cs *sim;
    bool busy;
    enum cs_conf_kind kind;
    uint32_t at; /* asked of this one */
    uint64_t asked_us;
    uint64_t led_term; /* in which that member led then; 0: it followed */
    uint64_t id;       /* of the member that it is about */
    char url[32];
};

struct cs_writer { /* the client of one member, for the verdict */
    struct node_request request;
    uint64_t asked_us, failing_us; /* the last write; the first one since the last success, if it failed */
    uint64_t working_us;           /* the first one of the present run of successes; 0: there is none */
    uint32_t crashes;              /* of leaders, before the last write */
    bool has_failed;               /* since the last verdict */
};

enum cs_link_fault {
    CS_LINK_SOUND,
    CS_LINK_LOSES_LARGE,
    CS_LINK_LOSES_APPENDS,
    CS_LINK_NO_DIAL
}; /* heartbeats pass all */

struct cs_live {         /* the liveness mode. Sets of members are bits by place */
    uint32_t kind;       /* of the lasting fault */
    bool under_way;      /* the fault is */
    uint32_t core;       /* these must commit and apply */
    uint32_t victims;    /* the fault is about these */
    uint64_t kept_term;  /* nothing justifies an election; 0: something does */
    uint64_t end_us;     /* of the fault, once nothing is overdue */
    int64_t target_rev;  /* the core must reach it, */
    uint64_t target_us;  /* within the bound from here */
    int64_t crash_rev;   /* the target at the last crash of a leader */
    uint64_t first_term; /* of the first of those crashes */
    uint32_t crashes;
    bool exact_syncs;                           /* slow fsyncs do not vary */
    uint64_t began_us;                          /* the fault, or the victim's part in the core */
    uint64_t paused_us;                         /* all members are, until then */
    uint64_t link_us[CS_LIVE_MAX][CS_LIVE_MAX]; /* [from][to], added to every delay */
    uint64_t chunks_us;                         /* no chunk of a snapshot arrives before */
    uint32_t snapshots;                         /* that the victim had received before */
    struct disk *old_disk;
    struct node_request probes[CS_LIVE_MAX];
    uint32_t probed;                                               /* counts them */
    enum cs_link_fault link_fault[CS_MEMBERS_MAX][CS_MEMBERS_MAX]; /* [from][to] */
    struct cs_writer writers[CS_LIVE_MAX];
    struct cs_member *killed;     /* because the verdict tolerates it */
    struct cs_services *services; /* NULL: they are not checked */
    uint64_t calm_us;             /* from then on the verdict must be good; 0: a fault is under way */
};

struct cs {
    uint64_t seed, now_us, order, faults_end_us, hash;
    struct cs_options options;
    struct tape tape;
    struct heap events;
    struct cs_event *free_events;
    uint64_t had_room_us; /* the last time that a disk may have had more than its margin */
    struct cs_member members[CS_MEMBERS_MAX];
    uint32_t member_count; /* places in use */
    struct cs_model model;
    struct cs_client clients[CS_CLIENTS];
    struct cs_watcher watchers[CS_WATCHERS];
    struct cs_lease leases[CS_LEASES_MAX];
    uint32_t lease_count;
    struct cs_conf_change changes[CS_CONF_CHANGES];
    struct cs_member *to_add; /* NULL: a new one is made */
    uint32_t recalls;         /* of removed members */
    struct cs_member *lost;   /* an operator must replace it */
    bool replaced;            /* the other one was added */
    /* with --auto-join */
    uint8_t restored_point; /* 0: none yet */
    struct initial_member initial[CS_LIVE_MAX];
    struct {
        char text[32];
        const char *list[1];
    } initial_urls[CS_LIVE_MAX];
    uint64_t roster[CS_LIVE_MAX]; /* the incarnations that the cluster was formed with */
    uint32_t disks_lost;
    bool urls_changed;
    struct cs_member *asker; /* of the join request that a gate is judging */

    uint64_t next_value, next_number;
    struct u64_map asks;        /* number -> struct cs_ask */
    struct u64_map votes;       /* term and place -> id */
    struct u64_map abandoned;   /* request ID -> the first term in which it must not be appended */
    struct u64_map compactions; /* ids of the requests of clients */

    bool cut[CS_MEMBERS_MAX][CS_MEMBERS_MAX]; /* [from][to] */
    uint64_t link_last_us[CS_MEMBERS_MAX][CS_MEMBERS_MAX];
    uint64_t link_since_us[CS_MEMBERS_MAX][CS_MEMBERS_MAX]; /* both ways open; 0: no */
    uint64_t acked_index;                                   /* newest that a client knows of */
    int64_t acked_rev;
    struct {
        uint64_t leader;
    } *terms; /* by term */
    size_t term_cap;
    uint64_t led_us; /* since when the last leader leads */
    bool liveness, has_witness, healing, finished;
    struct witness_model witness;
    struct cs_live live;
    enum seeds_images image_use;
    struct cs_images *images; /* NULL: not in the image mode */
    uint64_t heal_us;
    uint64_t goal_index; /* everybody must reach it */
    struct seeds_totals *totals;

    bool tracing, trace_all;
    char (*lines)[SEEDS_LINE_BYTES];
    size_t line_count;
    sigjmp_buf failed;
    char failure[64];
    char reason[400];
};

/* cluster_sim_run: false when a check failed (failure, reason; what it held is leaked then). */
bool cs_run(struct cs *s, uint64_t seconds);
void cs_close(struct cs *s);
void cs_heal_within(struct cs *s, uint64_t from_us); /* the last fault ends then */
void cs_options_draw(struct cs *s);
void cs_options_print(const struct cs *s);
struct cs_event *cs_schedule(struct cs *s, enum cs_event_kind kind, uint64_t delay_us, const struct cs_member *m);
void cs_note(struct cs *s, uint64_t what); /* into the hash of the trace */
void cs_line(struct cs *s, const char *format, ...) __attribute__((format(printf, 2, 3)));
#define CS_TRACE(s, ...)                                                                                               \
    do {                                                                                                               \
        if ((s)->tracing)                                                                                              \
            cs_line(s, __VA_ARGS__);                                                                                   \
    } while (0)
_Noreturn void cs_fail(struct cs *s, const char *check, const char *format, ...) __attribute__((format(printf, 3, 4)));
#define CS_CHECK(s, check, condition, ...)                                                                             \
    do {                                                                                                               \
        if (!(condition))                                                                                              \
            cs_fail(s, check, __VA_ARGS__);                                                                            \
    } while (0)
static inline void cs_cover(struct cs *s, enum cs_cover what)
{
    s->totals->cover[what]++;
}

/* cluster_sim_member */
void cs_member_init(struct cs *s, struct cs_member *m, uint32_t place);
void cs_member_start(struct cs_member *m);
void cs_member_crash(struct cs_member *m, bool power_loss);
void cs_member_stop(struct cs_member *m);     /* in an orderly way */
bool cs_member_survives(struct cs_member *m); /* before each effect of a step; false: the effect is lost */
void cs_member_wipe(struct cs_member *m);
void cs_member_run_stage(struct cs_member *m); /* its disk no longer hangs */
struct boot_options cs_member_boot_options(struct cs_member *m);
void cs_member_check_alone(struct cs_member *m);           /* after boot_open() */
void cs_member_force(struct cs_member *m, uint64_t index); /* a cluster of its own, with all up to there */
void cs_member_deinit(struct cs_member *m);
void cs_member_event(struct cs_member *m, struct cs_event *e);
void cs_member_touch(struct cs_member *m); /* something came in: a turn will follow, the timer is set */
void cs_member_observe(struct cs_member *m);
void cs_member_look_through(struct cs_member *m); /* once more, all of its history */
uint64_t cs_member_ms(struct cs_member *m);
uint64_t cs_member_kept_index(const struct cs_member *m); /* what it has applied, and would still have after a crash */
bool cs_member_serves(const struct cs_member *m);
struct cs_member *cs_member_by_id(struct cs *s, uint64_t id); /* NULL: nobody */
struct cs_member *cs_leader(struct cs *s);                    /* of the highest term; NULL: nobody leads */

/* cluster_sim_loops */
void cs_loops_open(struct cs_member *m);
void cs_loops_close(struct cs_member *m); /* clients and watchers have left */
void cs_loops_publish(struct cs_member *m);
void cs_loops_settle(struct cs_member *m); /* a turn of its own loop is over */
bool cs_loops_event(struct cs_member *m, struct cs_event *e);
struct cs_loop *cs_loops_choose(struct cs_member *m); /* for a client; NULL: the member's own */
void cs_loop_wake(struct cs_loop *l);                 /* something was done there: its turn will follow */
struct kv_view *cs_loop_view(struct cs_loop *l);      /* until then */
bool cs_loop_reads_now(const struct cs_loop *l);
void cs_loop_read(struct cs_loop *l, struct node_read *r);
struct watch_hub *cs_loop_hub(struct cs_loop *l, struct list *watcher);

/* cluster_sim_net */
void cs_net_send(void *ctx, struct raft_messages *messages);
void cs_net_ask(void *ctx, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                uint64_t timeout_ms);
void cs_net_members(void *ctx, const struct cluster_info *c);
uint64_t cs_net_connected_ms(void *ctx, uint64_t peer);
bool cs_net_knows(void *ctx, uint64_t peer, const char *capability);
bool cs_net_dials(const struct cs_member *m, const struct cs_member *other);
void cs_net_reset(struct cs_member *m, const struct cs_member *peer); /* m will take it for down */
void cs_net_exited(struct cs_member *m); /* before its node goes; its host resets its connections */
void cs_net_event(struct cs_member *m, struct cs_event *e);
void cs_net_void(struct cs *s, const struct cs_event *e); /* it came for a life that is over */
void cs_net_close(struct cs *s);
void cs_net_links(struct cs *s);                   /* a member came or went, or a link was cut or mended */
void cs_net_forget_questions(struct cs_member *m); /* before its node goes */

/* cluster_sim_load */
void cs_load_start(struct cs *s);
void cs_client_event(struct cs *s, struct cs_event *e);
void cs_client_gives_up(struct cs *s, const struct cs_event *e);
void cs_load_committed(struct cs *s, uint64_t request_id, uint64_t term);
void cs_load_forget(struct cs *s, struct cs_member *m); /* its node goes: calls end unanswered */
enum status cs_load_put(struct cs_member *m, struct node_request *r);
bool cs_asked_compaction(const struct cs *s, uint64_t request_id); /* a client did */
void cs_leases_end(struct cs *s);                                  /* none is there long after its time */
void cs_lease_revoked(struct cs *s, int64_t id, bool existed);

/* cluster_sim_users */
struct auth_caller cs_users_caller(struct cs_client *c, const struct node *n); /* on whose behalf it asks this time */
struct bytes cs_users_request(struct cs_client *c, struct arena *a, enum request_kind *kind);
enum status cs_users_check(const struct cs_model *m, const Internalpb__InternalRaftRequest *q); /* may its author? */
enum status cs_users_change(struct cs_users *u, const Internalpb__InternalRaftRequest *q);
void cs_users_compare(struct cs_member *m, const struct cs_users *want, uint64_t index);

/* cluster_sim_watch */
void cs_watch_start(struct cs *s);
void cs_watch_event(struct cs *s, struct cs_event *e);
void cs_watch_forget(struct cs *s, struct cs_member *m);
bool cs_watch_complete(struct cs *s);

/* cluster_sim_fault */
void cs_fault_start(struct cs *s);
void cs_fault_event(struct cs *s, struct cs_event *e);
void cs_fault_operator(struct cs *s); /* somebody looks after lost members from now on */
void cs_heal(struct cs *s);

/* cluster_sim_live */
void cs_live_options(struct cs *s);
void cs_live_start(struct cs *s); /* the other faults have ended */
void cs_live_event(struct cs *s);
void cs_live_forget(struct cs_member *m); /* before its node goes */

/* cluster_sim_services */
void cs_services_begin(struct cs *s); /* the leader stays, and all disks and links are steady */
void cs_services_event(struct cs *s);
void cs_services_lease_expired(struct cs *s, int64_t id);
void cs_services_end(struct cs *s);

/* cluster_sim_lasting */
void cs_lasting_draw(struct cs *s); /* with the options */
bool cs_lasting_needs_leader(const struct cs *s);
void cs_lasting_begin(struct cs *s);
void cs_lasting_event(struct cs *s, const struct cs_event *e);
bool cs_lasting_is_done(struct cs *s, uint64_t bound_us); /* checks what the fault demands beside commits */
void cs_lasting_end(struct cs *s);

/* cluster_sim_verdict */
void cs_verdict_event(struct cs *s);
void cs_verdict_calm(struct cs *s);                             /* there is no fault from now on */
bool cs_verdict_trial_goes_on(struct cs *s, uint64_t bound_us); /* at the end of the lasting fault, until it is false */
void cs_verdict_forget(struct cs_member *m);                    /* before its node goes */

/* cluster_sim_witness */
void cs_witness_options(struct cs *s);
void cs_witness_call(void *ctx, const struct witness_call *call);
void cs_witness_event(struct cs *s, const struct cs_event *e);
void cs_witness_respond(struct cs_member *m, const struct cs_event *e);
bool cs_witness_is_claimed_by(const struct cs_member *m);
bool cs_witness_stands_by(struct cs *s); /* it would elect each running member that needs it */

/* cluster_sim_image */
void cs_image_options(struct cs *s);
void cs_image_event(struct cs *s, const struct cs_event *e);
void cs_image_leads(struct cs_member *m);  /* it has just been elected */
void cs_image_closes(struct cs_member *m); /* before its node goes */
void cs_image_commits(struct cs *s, const struct raft_entry *e);
void cs_image_claims(struct cs_member *m); /* an outdated process writes to the witness */
void cs_image_applied(struct cs *s, const struct applied_run *run);
void cs_image_retired(void *ctx, const char *reason);
bool cs_image_cannot_heal(struct cs *s);
void cs_image_close(struct cs *s);

/* cluster_sim_admission. Outside the image mode every process is admitted. */
void cs_admission_start(struct cs_member *m);
bool cs_admission_sends(const struct cs_member *m, const struct cs_member *to, const struct raft_message *message);
void cs_admission_trace(const struct cs_member *m);                   /* whom it waits for */
void cs_admission_meet(struct cs_member *m, struct cs_member *other); /* `m` has connected to it */
void cs_admission_tick(struct cs_member *m);
uint64_t cs_admission_run(const struct cs_member *m);
struct cs_member *cs_admission_route(const struct cs_member *m, uint64_t id); /* whom `m` sends to; NULL: nobody */
bool cs_admission_has_stream(const struct cs_member *m, const struct cs_member *to);
/* `message` is NULL for a request outside Raft. */
bool cs_admission_passes(const struct cs_member *m, struct cs_member *from, uint64_t run,
                         const struct raft_message *message);

/* cluster_sim_calm */
void cs_calm_start(struct cs *s); /* the cluster has healed; it ends the run */
void cs_calm_event(struct cs *s, const struct cs_event *e);

/* cluster_sim_conf */
void cs_conf_posted(struct cs_member *m, const struct raft_entries *append);
void cs_conf_committed(struct cs *s, struct bytes entry);
void cs_conf_follow(struct cs *s);
void cs_conf_change(struct cs *s, struct cs_member *m); /* some change, asked of m */
void cs_conf_ask(struct cs *s, struct cs_member *m, enum cs_conf_kind kind, uint64_t id);
void cs_conf_event(struct cs *s);
bool cs_conf_is_busy(struct cs *s);
bool cs_conf_recall_removed(struct cs *s); /* false: no voter waits for one */
void cs_conf_forget(struct cs *s, struct cs_member *m);

/* cluster_sim_loss */
void cs_loss(struct cs *s, struct cs_member *m);            /* of promises */
bool cs_loss_damage_wal(struct cs *s, struct cs_member *m); /* false: nothing was hit */
void cs_loss_of_tables(struct cs *s, struct cs_member *m);
void cs_loss_found(struct cs_member *m, const char *report); /* it does not start any more */
void cs_loss_replace(struct cs *s);
bool cs_loss_has_data(const struct cs_member *m); /* it runs, with data that a cluster could be formed from */
void cs_recover_check_ranking(struct cs *s);      /* of all members; changes nothing */
/* Stops all members, and recovers from the best of some. Returns that member, or NULL. */
const struct cs_member *cs_recover(struct cs *s, bool power_loss);
void cs_raise_check_boots(struct cs_member *m, uint64_t unix_ms); /* it has recovered at that time, and is down */
bool cs_loss_of_all_but_one(struct cs *s);                        /* false: not in this run */

/* cluster_sim_join */
void cs_join_wait(struct cs_member *m, enum join_state state);
bool cs_join_decided(struct cs_member *m, struct boot_options *o); /* for an empty place; false: it waits */
void cs_join_kill(struct cs_member *m);                            /* a process that is not up */
void cs_join_started(struct cs_member *m);
bool cs_join_is_copy(struct cs_member *m);
bool cs_join_may_be_copy(void *ctx);
void cs_join_diverged(void *ctx, const char *report);
void cs_join_forget(struct cs_member *m); /* before its node goes */
void cs_join_event(struct cs *s, struct cs_event *e);

/* cluster_sim_restore */
void cs_restore_tick(struct cs_member *m);
void cs_restore_check(struct cs_member *m, const struct join_outcome *formed);

/* cluster_sim_join_fault */
void cs_join_set_up(struct cs *s);
void cs_join_fault(struct cs *s, const struct cs_event *e);
struct cs_member *
cs_join_succeed(struct cs_member *m);            /* an empty place takes over its name and URL; NULL: none is left */
void cs_join_removed(struct cs *s, uint64_t id); /* by an operator */
struct cs_member *cs_join_process_of(struct cs *s, uint32_t origin, const struct cs_member *except);
const char *cs_join_not_there(struct cs *s, const struct cs_member *leader); /* NULL: every name is a voter */
bool cs_join_cannot_heal(struct cs *s);

/* cluster_sim_format.c */
unsigned cs_format_draw(struct cs_member *m);
void cs_format_started(struct cs_member *m);
void cs_format_meet(struct cs_member *m, const struct cs_member *peer);
bool cs_format_knows(void *ctx, uint64_t peer, const char *capability);
void cs_format_posted(struct cs_member *m, const struct stage_work *w);
void cs_format_offered(struct cs_member *m, const struct cs_member *to, struct bytes offer);
void cs_format_send_db(void *ctx, uint64_t to_id, uint64_t ask_id, struct kv_view *view, struct bytes message);

/* cluster_sim_quota.c */
bool cs_quota_compacts(const struct cs *s); /* --auto-compaction-at-quota */
bool cs_quota_operator_intervenes(struct cs *s);
bool cs_quota_operator_acts(struct cs *s, const struct cluster_info *c);
struct bytes cs_quota_alarm_request(struct cs *s, const struct cluster_info *c, struct arena *arena);
void cs_quota_alarm_entry(struct cs *s, const Etcdserverpb__AlarmRequest *q, bool by_quota);
bool cs_quota_explains_compaction(struct cs *s);
void cs_quota_compare(const struct cs_member *m, const struct cs_commit *commit);
void cs_quota_turn(struct cs_member *m);

/* cluster_sim_times.c */
void cs_times_appended(struct cs_member *m); /* whenever it may have */
void cs_times_check(struct cs_member *m);

/* cluster_sim_space.c */
struct disk_space *cs_space_open(struct cs_member *m); /* NULL: the members of this seed measure no space */
void cs_space_started(struct cs_member *m);
bool cs_space_fill_all(struct cs *s); /* false: not this time */
void cs_space_check_write(struct cs_member *m, bool adds_data, enum status status);

#endif
