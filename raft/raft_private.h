/* raft_private -- what the files of raft share: the state of one member.
 *
 *   raft.c            open, one step, what the step leaves to do
 *   raft_tail.c       entries in memory: append, truncate, drop, look up
 *   raft_conf.c       who is a member, quorums
 *   raft_election.c   roles, terms, votes, timers, the hand-over of the lead
 *   raft_failover.c   early elections, when the leader's process seems to have exited
 *   raft_stall.c      a leader that cannot commit gives way
 *   raft_witness.c    the third vote for two voters
 *   raft_rollback.c   members that were put back to a snapshot
 *   raft_backlog.c    entries from the disk, for a follower that continues from a snapshot
 *   raft_progress.c   how far each follower is; what is on its way to it
 *   raft_replicate.c  leader: proposals, appends, acknowledgements, commit
 *   raft_follow.c     follower: appends, heartbeats, snapshots, its acknowledgement
 *   raft_read.c       rounds of heartbeats, linearizable reads
 *   raft_receive.c    messages: what makes no sense, the rules of terms, to whom each goes
 *   raft_message.c    messages on their way out, held until they are true on disk
 *
 * Events change the state and put messages into the outbox; nothing is sent from inside a handler
 * but answers. Appends are sent in one place at the end of the step (replicate), from what the
 * handlers left in each follower's progress.
 *
 * A number like #8334 stands for a mistake that others have made: docs/etcd/raft-wire.md 7. */
#ifndef ORLOP_RAFT_PRIVATE_H
#define ORLOP_RAFT_PRIVATE_H

#include <assert.h>
#include <inttypes.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "base/prng.h"
#include "raft/raft.h"

/* Numbers of peers above these cannot be honest; below them nothing here overflows. */
#define RAFT_NUMBER_MAX (UINT64_MAX / 2)
/* 0 is nobody; the last two are reserved (docs/etcd/raft-wire.md 1). */
#define RAFT_ID_MAX (UINT64_MAX - 2)

enum {
    PEERS_MAX = RAFT_VOTERS_MAX + RAFT_LEARNERS_MAX,
    /* Reads that wait for a round. The edge's budget is far below; this only bounds the array. */
    READS_WAITING_MAX = 1 << 20,
    /* Rounds sent for reads and not confirmed: more reads wait for one of them to end. Bounds the
     * heartbeats under load. */
    ROUNDS_IN_FLIGHT_MAX = 24,
    ROUNDS_PER_TRIP = 16, /* for reads, evenly spaced */
    ROUND_TIMES = 64,     /* send times kept; a power of two */
    /* Messages that wait for a term to be durable. What is beyond is lost, as on a wire. */
    HELD_MAX = 4096,
    /* An entry's own cost in memory and on the wire, so that empty ones are not free. */
    ENTRY_OVERHEAD = 24,
    WRITE_OVERHEAD = 1024, /* the caller's memory for a write that waits for the disk */
    /* Heartbeats until a snapshot that has failed is tried again: 0, 1, 3, 7, .. 63. Whoever cannot
     * take one, for want of space perhaps, costs a reading of all tables each time. */
    SNAPSHOT_DOUBLINGS_MAX = 6,
    /* The most that the time between two steps counts for. A follower that hears its leader never
     * waits so long, so it is not woken just to count. */
    STEP_GAP_HEARTBEATS = 2,
    /* How long a commit index may wait for an append to travel with. Clocks tick in whole
     * milliseconds: one to two. */
    NEWS_DELAY_MS = 2,
    /* How long it may wait for a write to travel with into the own log. */
    NOTE_DELAY_MS = 30,
};

struct write {
    uint64_t number, last_index, last_term;
};

struct inflight {
    uint64_t last_index;
    size_t bytes;
};

enum vote { VOTE_NONE, VOTE_GRANTED, VOTE_REFUSED };

/* Another member. */
struct peer {
    uint64_t id;
    bool learner;
    enum vote vote, pre_vote; /* in the running candidacy, and the running poll */
    uint64_t down_ms;         /* of the last RAFT_PEER_DOWN; 0: none */

    /* What follows is for a leader. */
    int state; /* RAFT_PROBE, .. */
    uint64_t match, next;
    uint64_t received; /* its log matched up to here, perhaps only in memory. This steers sending, and never a commit */
    bool paused;       /* probe: one append is out */
    bool nudge;        /* send an append even if it is empty: its answer tells how far the follower is */
    bool recent_active;
    uint64_t silent_at_ms; /* run_ms from which a witness may take its place */
    uint64_t fed_ms;       /* run_ms when it last had all entries, stored more of them, or was storing some */
    uint64_t sent_commit;  /* #171: known to the follower, if nothing was lost */
    /* somebody there waits for the commit of these indexes, from .. to */
    uint64_t awaited, awaited_last;
    bool unwatched; /* nobody there waits for any other */
    /* when it must hear of the commit, with or without an append; 0: nothing is kept back */
    uint64_t news_at_ms;
    uint64_t pending_snapshot;  /* index of the one on its way; 0: failed */
    uint32_t snapshot_failures; /* one after the other */
    uint64_t snapshot_at_ms;    /* the next one not before */
    /* Until then (run_ms) it is served from the log on disk, from hold_index on; 0: it is not. */
    uint64_t hold_until_ms, hold_index;
    uint64_t nudged_ms;
    uint64_t acked_round;

    struct inflight *inflights; /* a ring */
    size_t inflight_first, inflight_count, inflight_cap, inflight_bytes;
};

struct pending_read {
    uint64_t id, from;     /* from: 0 for our own */
    uint64_t index, round; /* round 0: waits for one */
};

struct failover {  /* of a follower */
    bool suspects; /* its leader; the other fields count only then */
    bool polling;
    uint64_t since_ms, tick_at_ms;
    uint64_t supported, supported_until_ms; /* the candidate that got our pre-vote */
};

struct stall { /* of a leader; times are run_ms */
    struct timed {
        uint64_t index, ms;
    } newest, timing;                   /* entries, and when they were appended */
    struct timed done;                  /* the last entry that was timed, and how long its commit took */
    uint64_t slowest_ms, slowest_at_ms; /* of the recent commits */
    uint64_t retry_at_ms;
};

struct witness { /* times are run_ms */
    enum witness_state state;
    struct witness_record record; /* the newest that is known */
    struct witness_call call;     /* the last one */
    bool busy, call_due;          /* it has no result yet; it is not handed out yet */
    uint64_t retry_at_ms, poll_at_ms, probe_at_ms;
    uint64_t pulsed_term, pulsed_since_ms; /* of this member's last pulse, and its first one of that term */
    struct witness_pulse pulses[2];        /* this member's and the other voter's, as last read */
    uint64_t read_ms, beat_ms;             /* when that was, and when the other's beat was first read; 0: never */
    bool beat_changed;
    uint64_t claimed_term;              /* 0: none */
    uint64_t goal_index, goal_until_ms; /* the other voter has caught up if it gets there by then */
    struct timed commit;                /* since when the commit index has waited for the other voter */
};

struct raft {
    uint64_t id;
    uint32_t heartbeat_ms, election_ms;
    bool pre_vote, never_campaign, uses_witness, stopping, applies_ahead;
    size_t append_bytes_max, inflight_max, inflight_bytes_max, keep_entries, keep_bytes;
    const struct tracer *tracer;
    struct prng prng;

    enum raft_role role;
    bool started; /* the first RAFT_TIMEOUT came */
    uint64_t now_ms;
    uint64_t run_ms; /* a clock that stands still while the member does */
    uint64_t term, vote, commit, leader;
    struct raft_hard_state written; /* as of the last write handed out */
    struct raft_conf conf;

    /* The log: items[first .. first + count) are the entries after base_index. */
    struct raft_entry *items;
    size_t first, count, cap;
    uint64_t base_index, base_term;
    uint64_t done_index;      /* entries up to here are applied and durable; kept for followers only */
    size_t bytes, done_bytes; /* of all entries, and of those */

    uint64_t applied, handed, persisted, issued;
    uint64_t
        persisted_term; /* of entry `persisted`, which a snapshot that is not durable yet may have taken from the tail */
    /* by RAFT_APPLIED, which may overtake the RAFT_PERSISTED of a write that commits itself */
    uint64_t applied_told;
    uint64_t promised; /* the last commit_on_persist */

    struct write *writes; /* handed out, not yet persisted; ascending */
    size_t write_count, write_cap;
    uint64_t write_number, persisted_number;
    uint64_t vote_write;       /* the write that holds the current term and vote */
    uint64_t waiting_since_ms; /* run_ms since which the oldest of `writes` has been the oldest */
    uint64_t lost_index;       /* committed, acknowledged by this member, and missing after its restart */
    /* when the commit index must go into the log, with or without entries; 0: it is there */
    uint64_t note_at_ms;

    /* A received snapshot: restore_due until it is handed out, restoring until it is applied. */
    struct raft_snapshot restore;
    bool restore_due, restoring;

    struct peer peers[PEERS_MAX];
    size_t peer_count;

    /* Timers. */
    uint64_t election_timeout_ms;                                       /* drawn anew for each term and role */
    uint64_t election_at_ms, heard_ms, quorum_at_ms, transfer_until_ms; /* run_ms */
    uint64_t heartbeat_at_ms;

    struct failover failover;
    uint64_t early_campaigns;
    struct witness witness;

    struct led {
        uint64_t term;     /* in which it last led in this run; 0: none, or those entries were replaced */
        uint64_t compared; /* a later leader has sent the same entries up to this index */
    } led;
    struct {
        struct log_position position; /* the newest that another voter has applied */
        uint64_t until_ms;            /* run_ms */
    } floor;
    uint64_t listen_until_ms; /* run_ms before which it does not lead as the sole voter; 0: it need not wait */

    /* Candidate. */
    bool transfer_campaign;

    /* Leader. */
    struct stall stall;
    struct raft_load load;
    uint64_t load_peer;  /* whom `load` is for; 0: none is under way */
    bool load_due;       /* it is not handed out yet */
    uint64_t cut_index;  /* RAFT_CUT */
    uint64_t term_start; /* index of the own term's no-op */
    uint64_t pending_conf_index;
    uint64_t transferee;
    uint64_t round, confirmed_round, confirmed_ms;
    uint64_t round_sent_ms[ROUND_TIMES];
    uint64_t round_trip_ms; /* of the last confirmed round */
    bool round_started;     /* in this step */

    uint64_t leader_last_index; /* follower: the end of the leader's log, by its last heartbeat; 0: unknown */
    bool unwatched;             /* nobody here waits for what others propose */
    /* Follower: what the leader must be told once it is durable. */
    struct {
        uint64_t to, index, told;
    } ack;

    struct pending_read *reads_waiting;
    size_t reads_waiting_count, reads_waiting_cap;
    struct raft_read *reads; /* of this step */
    size_t read_count, read_cap;

    struct raft_notice notice;   /* of this step */
    struct raft_messages outbox; /* of this step */
    size_t outbox_cap;
    struct held {
        struct raft_message message;
        uint64_t write_number;
    } *held;
    size_t held_count, held_cap;
};

static inline uint64_t raft_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* --- raft_tail.c --- */
uint64_t raft_tail_last(const struct raft *r);
uint64_t raft_tail_last_term(const struct raft *r);
const struct raft_entry *raft_tail_at(const struct raft *r, uint64_t index);
size_t raft_tail_entry_bytes(const struct raft_entry *e);
size_t raft_tail_pending_cost(const struct raft *r); /* the memory of what is not yet both applied and durable */
/* Appends at the current term. Takes the caller's reference to the block. */
void raft_tail_append(struct raft *r, enum raft_entry_type type, struct bytes data, struct raft_block *block);
/* takes a reference of its own */
void raft_tail_append_entry(struct raft *r, const struct raft_entry *e);
/* Drops the entries after `index`, and what is known of their writes with them. */
void raft_tail_truncate(struct raft *r, uint64_t index);
/* Nothing but (index, term) from here on. */
void raft_tail_reset(struct raft *r, uint64_t index, uint64_t term);
/* Drops from memory what is applied, durable and further behind than followers are served. */
void raft_tail_drop(struct raft *r);
void raft_tail_close(struct raft *r);
/* References to the entries in (after, to], at most `bytes_max` but at least one. */
struct raft_entries raft_tail_share(const struct raft *r, uint64_t after, uint64_t to, size_t bytes_max);
/* The largest index at or below `index` whose term is known and at or below `term`; 0: none in
 * memory. */
uint64_t raft_tail_find_term(const struct raft *r, uint64_t index, uint64_t term);

/* --- raft_conf.c --- */
bool raft_ids_contain(const uint64_t *ids, uint32_t count, uint64_t id);
bool raft_conf_valid(const struct raft_conf *c);
bool raft_conf_has(const struct raft_conf *c, uint64_t id);
bool raft_conf_votes(const struct raft_conf *c, uint64_t id);
struct voter_change {
    uint64_t adds, removes; /* a voter's ID, or 0 */
};
struct voter_change raft_voter_change_at(const struct raft *r, uint64_t index); /* of an entry that is not applied */
bool raft_sole_voter(const struct raft *r);
bool raft_alone(const struct raft *r);               /* nobody else is in the configuration */
struct peer *raft_peer(struct raft *r, uint64_t id); /* NULL: not a member, or ourselves */
void raft_conf_set(struct raft *r, const struct raft_conf *c);
/* The highest number that a quorum of the voters has reached; `own` is ours. */
uint64_t raft_quorum_number(const struct raft *r, uint64_t own, uint64_t (*of)(const struct peer *p));
err_t raft_on_configure(struct raft *r, const struct raft_conf *c);

/* --- raft_election.c --- */
void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader);
void raft_heard_leader(struct raft *r);
void raft_heard_peer(const struct raft *r, struct peer *p); /* a follower has responded */
bool raft_in_lease(const struct raft *r);
void raft_on_timeout(struct raft *r);
bool raft_conf_change_unapplied(const struct raft *r);
bool raft_may_campaign(const struct raft *r);
bool raft_vote_pending(const struct raft *r); /* the current term or vote is not durable yet */
void raft_on_vote_durable(struct raft *r);
void raft_clear_pre_votes(struct raft *r);
void raft_ask_for_vote(struct raft *r, enum raft_message_type type, uint64_t to, uint64_t term);
void raft_campaign(struct raft *r);                                        /* a quorum would vote for this member */
void raft_maybe_campaign(struct raft *r);                                  /* as the sole voter */
void raft_poll(struct raft *r);                                            /* has the candidacy come to an end? */
void raft_learn_conf_change(struct raft *r, const struct raft_message *m); /* from any vote message */
void raft_on_vote(struct raft *r, const struct raft_message *m);
void raft_on_vote_resp(struct raft *r, const struct raft_message *m);
void raft_on_timeout_now(struct raft *r, const struct raft_message *m);
err_t raft_on_transfer(struct raft *r, uint64_t peer);
void raft_on_transfer_leader(struct raft *r, const struct raft_message *m);
void raft_begin_transfer(struct raft *r, uint64_t to, uint64_t timeout_ms);
void raft_transfer_progress(struct raft *r, const struct peer *p);
void raft_abort_transfer(struct raft *r, const char *why);
uint64_t raft_deadline_ms(const struct raft *r);

/* --- raft_failover.c --- */
void raft_on_peer_down(struct raft *r, uint64_t id);
void raft_failover_tick(struct raft *r);
void raft_failover_end(struct raft *r);
/* Whether to consider a vote or pre-vote request although the leader was heard recently. */
bool raft_failover_admits(struct raft *r, const struct raft_message *m);
void raft_failover_support(struct raft *r, uint64_t candidate); /* it got our pre-vote */

/* --- raft_stall.c --- */
void raft_stall_step(struct raft *r);             /* once per step, after its write */
bool raft_stall_is_cut_off(const struct raft *r); /* the leader should step down; ask before recent_active is cleared */

/* --- raft_witness.c --- */
void raft_witness_step(struct raft *r); /* once per step, before its duties */
void raft_on_witnessed(struct raft *r, const struct witness_result *result);
void raft_witness_reset(struct raft *r);            /* the configuration has another one, or none */
bool raft_witness_may_exist(const struct raft *r);  /* also by an entry that only the other voter has applied */
bool raft_witness_claimed(const struct raft *r);    /* this member has its vote in this term */
bool raft_witness_is_awaited(const struct raft *r); /* leader: the call under way is its claim, or precedes it */
uint64_t raft_witness_match(const struct raft *r);  /* leader: how far it and the witness commit by themselves */
bool raft_witness_confirms(const struct raft *r);   /* leader: nobody else can have been elected */
/* The other voter, if the witness is ready to stand in for either; else NULL. */
const struct peer *raft_witness_partner(const struct raft *r);
struct raft_witness_status raft_witness_status(const struct raft *r);

/* --- raft_rollback.c --- */
uint64_t raft_compared_index(const struct raft *r); /* no entry up to here is uncompared */
bool raft_is_uncompared(const struct raft *r, uint64_t index);
/* The log has the entry that another member names so. */
bool raft_has_position(const struct raft *r, uint64_t term, uint64_t index);
/* True: the log has it. All entries before it must have matched. */
bool raft_compare_entry(struct raft *r, const struct raft_entry *e);
void raft_on_peer_applied(struct raft *r, struct log_position applied);
bool raft_is_below_floor(const struct raft *r, struct log_position end);
struct log_position raft_electable_end(const struct raft *r); /* as far as this log counts in an election */
bool raft_is_outdated(const struct raft *r);                  /* that is below the floor */
void raft_listen(struct raft *r);
void raft_listen_step(struct raft *r);                      /* once per step, before a sole voter campaigns */
uint64_t raft_sole_voter_waits_until(const struct raft *r); /* run_ms */

/* --- raft_backlog.c --- */
void raft_backlog_hold(struct raft *r, struct peer *p);  /* it is about to get a snapshot */
void raft_backlog_heard(struct raft *r, struct peer *p); /* it has responded */
uint64_t raft_backlog_hold_index(const struct raft *r);
/* Whether the entries after `index` can be sent to it, from memory or from the disk. */
bool raft_backlog_reaches(const struct raft *r, const struct peer *p, uint64_t index);
void raft_backlog_load(struct raft *r, const struct peer *p, bool empty);
void raft_on_loaded(struct raft *r, uint64_t term, const struct raft_entries *entries);

/* --- raft_progress.c --- */
void raft_progress_init(struct peer *p, uint64_t next);
void raft_progress_deinit(struct peer *p);
void raft_progress_probe(struct peer *p, uint64_t next);
void raft_progress_replicate(struct peer *p);
uint64_t raft_progress_known(const struct peer *p); /* the last entry that need not be sent again */
void raft_progress_snapshot(struct peer *p, uint64_t index);
bool raft_progress_full(const struct raft *r, const struct peer *p);
void raft_progress_sent(struct raft *r, struct peer *p, uint64_t last_index, size_t bytes);
void raft_progress_free_to(struct peer *p, uint64_t index);
void raft_progress_check(const struct raft *r, const struct peer *p);

/* --- raft_replicate.c --- */
err_t raft_on_propose(struct raft *r, const struct raft_proposal *items, size_t count, bool this_term_only);
void raft_on_prop(struct raft *r, const struct raft_message *m);
void raft_on_app_resp(struct raft *r, const struct raft_message *m);
void raft_on_log_end(struct raft *r, struct peer *p, const struct raft_message *heartbeat_response);
void raft_on_unreachable(struct raft *r, uint64_t peer);
void raft_on_snapshot_status(struct raft *r, uint64_t peer, bool ok);
void raft_commit_by_quorum(struct raft *r);
void raft_replicate(struct raft *r);
/* Takes `entries`, which begin at p->next and follow an entry of `log_term`. */
void raft_send_append(struct raft *r, struct peer *p, uint64_t log_term, struct raft_entries entries);
/* Somebody on that member waits until it knows that first .. last are committed. */
void raft_await_commit(struct raft *r, uint64_t member, uint64_t first, uint64_t last);

/* --- raft_follow.c --- */
void raft_on_app(struct raft *r, const struct raft_message *m);
void raft_on_heartbeat(struct raft *r, const struct raft_message *m);
void raft_on_snap(struct raft *r, const struct raft_message *m);
void raft_send_ack(struct raft *r); /* if it became true */

/* --- raft_read.c --- */
err_t raft_on_read(struct raft *r, uint64_t id);
void raft_probe_leader(struct raft *r); /* makes it send heartbeats at once */
void raft_on_read_index(struct raft *r, const struct raft_message *m);
void raft_on_read_index_resp(struct raft *r, const struct raft_message *m);
void raft_on_heartbeat_resp(struct raft *r, const struct raft_message *m);
void raft_start_round(struct raft *r);
void raft_serve_reads(struct raft *r);
void raft_drop_reads(struct raft *r);

/* --- raft_receive.c --- */
void raft_on_receive(struct raft *r, const struct raft_message *m);

/* --- raft_message.c --- */
/* An empty message in the outbox, from us, at our term. Good until the next one. */
struct raft_message *raft_send(struct raft *r, enum raft_message_type type, uint64_t to);
/* One byte of context that etcd's members never send and do not look at. On an append: it only
 * brings a commit index, nothing hangs on its answer. On an acknowledgement: nobody on the follower
 * waits for what others propose. */
void raft_mark(struct raft_message *m);
bool raft_marked(const struct raft_message *m);
/* A copy of a message that goes on to the leader. */
void raft_forward(struct raft *r, const struct raft_message *m);
/* Moves what may leave to `out`, keeps the rest. */
void raft_release_messages(struct raft *r, struct raft_messages *out);
void raft_messages_close(struct raft *r);

#endif
