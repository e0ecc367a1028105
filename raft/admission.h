/* admission -- decides which process counts as another member, so that a copy of its disk gets no second vote.
 *
 * Each start of a member has a run ID of its own. A member keeps one `struct admission` for each peer, and exchanges Raft
 * messages only with the run that it has admitted. Like Raft, this module does no I/O.
 *
 * Selection. The process that responds at the peer URL becomes the current one. Any other caller waits for a check: if
 * another process then responds as that member, both ran at once, and the caller is a copy. If none does, the caller
 * has moved or cannot be dialled, and becomes the current one, unless it was refused as a copy in an earlier run.
 *
 * Fencing. The current process is admitted at once if its log has every committed entry that the member is known to
 * have stored. Otherwise it replaces a predecessor that may still run behind a partition. It is then admitted when so
 * many voters have confirmed it that the predecessor has no quorum left. If either process is not at the peer URL, all
 * voters must confirm: among five, a single one that still hears the predecessor could lead, and count it.
 * A member that is behind the process at the peer URL takes the voters from it, because its own may have been removed.
 *
 * Invariants:
 *   1. At most one run of a peer is admitted.
 *   2. A confirmation counts only once this member's log, or the replacement's, is as up to date as the voter's was.
 *      So the replacement's vote elects no leader that lacks an entry which the predecessor helped to commit.
 *   3. A voter durably records a replacement before it confirms or admits it. Every further process then needs fencing
 *      too, until the replacement has applied an entry that its predecessor lacks.
 *   4. A replacement neither gives nor gets a vote in a term in which its predecessor may have. */
#ifndef ORLOP_RAFT_ADMISSION_H
#define ORLOP_RAFT_ADMISSION_H

#include "raft/raft.h"

struct admission_voters {
    uint64_t ids[RAFT_VOTERS_MAX];
    uint32_t count;
};

/* What a process says of itself. */
struct admission_process {
    uint64_t run;
    struct log_position last, applied; /* `applied` is also durable */
    struct admission_voters voters;    /* as of `applied` or later; none: unknown */
    bool ready;                        /* it has applied an entry that it proposed in this run */
    bool was_refused;                  /* as a copy, and it has not been admitted since */
};

/* What survives a restart. An old `stored` only detects fewer copies, so it may be saved late. */
struct admission_record {
    struct log_position stored; /* the newest committed entry that the member is known to have had */
    uint64_t voted_term;        /* the highest in which a predecessor may have helped to elect a leader */
    bool replacing;
    bool elsewhere; /* a process that is not at the peer URL may still be admitted by some voter */
};

struct admission_confirmation {
    uint64_t voter, term;
    struct log_position last;
};

struct admission { /* zeroed, with the first three set */
    uint64_t id;
    struct admission_record record;
    bool replacing_saved;

    struct admission_process current; /* run 0: none yet */
    bool admitted, at_url, was_ready; /* was_ready: already when it became the current one */
    struct log_position fenced_at;    /* the end of this member's log at the replacement */
    struct admission_confirmation confirmations[RAFT_VOTERS_MAX];
    size_t confirmation_count;

    struct admission_process caller; /* that is being checked; run 0: none */
    uint64_t current_at_check;
    uint64_t copy_run; /* the last one that failed its check */
    bool copy_proven;  /* false: it failed only because of was_refused */
};

enum admission_verdict { ADMISSION_GRANTED, ADMISSION_PENDING, ADMISSION_COPY };

/* Sets `last`, `applied` and `voters`. */
void admission_describe_log(const struct raft *r, struct admission_process *own);
enum admission_verdict admission_verdict(const struct admission *a, const struct admission_process *p);
/* Invariant 4, for messages in both directions: a vote for the predecessor can wait for its fsync until it is replaced. */
bool admission_drops(const struct admission *a, const struct raft_message *m);

/* A process has called. True: ask who responds as this member now, and then call admission_checked() exactly once. */
MUST_CHECK bool admission_called(struct admission *a, const struct admission_process *p);
void admission_checked(struct admission *a, uint64_t responder_run); /* 0: nobody responded */
/* A process has responded on a new connection to the peer URL. Comes before admission_checked(). */
void admission_dialled(struct admission *a, const struct admission_process *p);

/* True: what the current process has applied is a floor for elections (RAFT_PEER_APPLIED), even before it is admitted. */
bool admission_gives_floor(const struct admission *a, const struct raft *r);

/* True: ask that member to confirm a->current.run. */
bool admission_awaits(const struct admission *a, const struct raft *r, uint64_t voter);
/* The other side of that request. False: not yet, or another run is the current one. */
bool admission_confirm(struct admission *a, const struct raft *r, uint64_t run, struct admission_confirmation *out);
void admission_confirmed(struct admission *a, uint64_t run, const struct admission_confirmation *c);

void admission_saved(struct admission *a, const struct admission_record *record); /* it is durable */
/* After each of these events, and several times per election timeout. `r` is this member's Raft. */
void admission_step(struct admission *a, const struct raft *r);

#endif
