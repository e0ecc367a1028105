/* backup_writer -- decides what the leader uploads next. A step function: no clock, thread or target.
 *
 *   follower ─► LOOK: list the target ─► READ own entries, to find the log to continue ─► PUT `after`, if there is one
 *                 ▲                                                                         │
 *                 └── the WAL no longer reaches back ── READ, PUT, READ, PUT, ... ◄──────────┘
 *
 * The caller asks backup_writer_next() for a step, performs it, and reports the result, one step at a time. Nothing
 * else delays the log: IDENTIFY, CHECK and REMOVE are a second such sequence, from backup_writer_next_aside(), and base
 * backups run beside both, when backup_writer_copy_due() says so.
 *
 * Without a log to continue, it begins after the applied entries. A restored cluster begins at its first entry instead.
 *
 * Every `delay_ms` the new entries are uploaded as a part. When the parts add up to a large or old segment, it is
 * uploaded as one object, which compresses much better, and the parts are removed. So an entry
 * is uploaded at most twice, and few objects stay. A part without entries is replaced by the next one.
 *
 *   [part][part][part] ... [new entries]   ─►   [segment], then REMOVE each part, the newest first
 *
 * While the target is slow or away, only a bounded list of marks grows here. The entries wait in the WAL of every
 * member, which is kept from backup_writer_uploaded() on, as far as the storage thread allows.
 *
 * Uploaded objects can vanish, as when a disk is unmounted or a directory is emptied. So a CHECK tests by names and
 * sizes whether the newest point can still be restored. If not, the current segment is uploaded again. If that does
 * not help, a base backup starts, and until it is complete the age is that of the newest point that can.
 *
 * A writer that finds its own future in the target (future.h) ends. After a pause, a new one begins.
 *
 * Invariant: only applied entries are read. They are the same on every member, for ever. */
#ifndef ORLOP_SERVER_BACKUP_WRITER_H
#define ORLOP_SERVER_BACKUP_WRITER_H

#include "server/backup/future.h"
#include "server/backup/log.h"
#include "server/backup/stored.h"
#include "server/backup/tips.h"

struct backup_writer;

enum {
    BACKUP_CHECK_EVERY_MS = 5000, /* or longer, with a long delay, or if the listing is long or slow */
    BACKUP_RECENT_MS = 10000,
    /* an idle leader still uploads a mark every minute */
    BACKUP_QUIET_MARK_MS = 60000,
    BACKUP_READ_BYTES = 1 << 20, /* of one READ; at least one entry comes */
    /* A base backup is due early when the log since the last one has this size, and this fraction of the database's. */
    BACKUP_REPLAY_BYTES_MIN = 512 << 20,
    BACKUP_REPLAY_PART = 2,
};

struct backup_facts { /* of the member, right now */
    uint64_t now_ms, unix_ms;
    bool leads; /* and has applied what was committed before its term */
    /* With `leads`: it only saves its applied entries. They lag the cluster's, so they get no time, and only continue a
     * log that the target has. */
    bool lags;
    bool flush;    /* upload what is applied at once, even if the member no longer leads */
    bool confirms; /* with `flush`: then check that the target still has the base backup and the log */
    uint64_t term; /* a writer lasts for one; constant if no other member writes to the target */
    uint64_t committed, applied;
    int64_t revision;
    int64_t db_bytes;
    uint64_t voters;   /* changes with the member list */
    bool writes_plain; /* logs without compression, which would take most of a simulation's time */
};

struct backup_step {
    enum {
        BACKUP_REST,
        BACKUP_LOOK,
        BACKUP_CHECK,
        BACKUP_READ,
        BACKUP_PUT,
        BACKUP_REMOVE,  /* has no result: retention finds what stays */
        BACKUP_IDENTIFY /* backup_identity_put() */
    } kind;
    uint64_t at_ms;    /* REST: until then */
    uint64_t writer;   /* CHECK, IDENTIFY. LOOK: the known writer, for backup_tips_find() */
    uint64_t revision; /* CHECK: the member's */
    bool doubts;       /* CHECK: the last one has failed, so this one must ask the target itself */
    bool passed_over;  /* IDENTIFY: as in struct backup_start */
    uint64_t from, to; /* READ: own entries [from, to) */
    char name[BACKUP_NAME_MAX + 1];
    char old[BACKUP_NAME_MAX + 1]; /* PUT: remove this afterwards; "": nothing */
    struct backup_log_content log; /* PUT: borrowed until the result is reported; `format` 0: an empty object */
    const struct backup_attempts *attempts; /* PUT: borrowed likewise */
};
/* Performs a PUT or a REMOVE. Blocks. *bytes: the size of what was put, before encryption. */
MUST_CHECK err_t backup_step_run(const struct backup_step *s, struct backup_target *t, uint64_t *bytes);

struct backup_writer_options {
    uint64_t cluster;
    uint64_t delay_ms;      /* between two uploads of the log; at most BACKUP_QUIET_MARK_MS */
    uint64_t copy_every_ms; /* between two base backups */
    int64_t lease_min_ttl;
    const struct backup_keys *keys; /* those of the target; borrowed */
    uint64_t seed;
    uint64_t restored_revision; /* the first of a restored cluster; 0: it was not restored */
};
struct backup_writer *backup_writer_new(const struct backup_writer_options *o);
void backup_writer_free(struct backup_writer *w); /* NULL is fine */

void backup_writer_next(struct backup_writer *w, const struct backup_facts *f, struct backup_step *out);
/* After that, with the same facts. */
void backup_writer_next_aside(struct backup_writer *w, const struct backup_facts *f, struct backup_step *out);
/* Leaves `tips` empty if it takes them. */
void backup_writer_looked(struct backup_writer *w, uint64_t now_ms, err_t err, struct backup_tips *tips);
/* True: this check found that uploaded objects are gone. */
bool backup_writer_checked(struct backup_writer *w, uint64_t now_ms, err_t err, const struct backup_excerpt *e);
void backup_writer_read(struct backup_writer *w, uint64_t now_ms, err_t err, const struct raft_log_entry *entries,
                        size_t count);
void backup_writer_put(struct backup_writer *w, uint64_t now_ms, err_t err, uint64_t bytes);
void backup_writer_identified(struct backup_writer *w, uint64_t now_ms, err_t err);

/* The last writer that has found its own future, because this member was put back to a snapshot; 0: none. */
uint64_t backup_writer_put_back_id(const struct backup_writer *w);
void backup_writer_retry_now(struct backup_writer *w); /* ends the pause after a failure */
/* After a step with `flush`: everything is uploaded and can be restored, or this member has nothing to upload. */
bool backup_writer_is_flushed(const struct backup_writer *w);
/* With `confirms`, and no CHECK under way: one has passed since the last upload. */
bool backup_writer_is_confirmed(const struct backup_writer *w);
/* After a step with `lags`: the applied entries are uploaded, or there is no log that they continue. */
bool backup_writer_has_saved(const struct backup_writer *w);
/* Entries after this one are uploaded and can be restored. While writes go on, it may never be flushed. */
bool backup_writer_has_passed(const struct backup_writer *w, uint64_t index);

bool backup_writer_copy_due(const struct backup_writer *w, uint64_t now_ms);
bool backup_writer_lacks_copy(const struct backup_writer *w); /* its log cannot be restored without a new base backup */
/* Its checkpoint was taken, and has no entry after this one. Those up to it are uploaded without the delay. */
void backup_writer_copy_began(struct backup_writer *w, uint64_t index);
/* Whether its manifest may be put into the directory of this writer. A checkpoint that is ahead of the log needs a later
 * upload to show that the directory has no other run. ERR_BUSY: not yet. ERR_STOPPED: the writer has ended.
 * Any other error is that of the upload. */
err_t backup_writer_copy_permit(const struct backup_writer *w, uint64_t writer);
/* A base backup for backup_writer_id() ended; it holds the state of `frozen_ms`. */
void backup_writer_copied(struct backup_writer *w, uint64_t frozen_ms, uint64_t now_ms, err_t err);
uint64_t backup_writer_id(const struct backup_writer *w);
/* The newest writer of its history that the target knows; 0: it has not found its history. */
uint64_t backup_writer_history(const struct backup_writer *w);

/* Call it about every second, also while a step runs. */
void backup_writer_tick(struct backup_writer *w, uint64_t now_ms, uint64_t applied);
/* Entries after this one are of the last delay and BACKUP_RECENT_MS. With a target that works, they are enough to
 * continue the log after a crash or a failover. */
uint64_t backup_writer_hold(const struct backup_writer *w);
/* The target is known to have a log that the entries after this one can continue. It is 0 until that is known, as after
 * a start. */
#define BACKUP_NO_INDEX UINT64_MAX
uint64_t backup_writer_uploaded(const struct backup_writer *w);
/* That index, as the leader has reported it. BACKUP_NO_INDEX: none is to be expected. */
void backup_writer_heard_uploaded(struct backup_writer *w, uint64_t index);
/* The age of the newest point that is known to be restorable, on the monotonic clock. It is kept when leadership
 * changes. */
#define BACKUP_AGE_UNKNOWN UINT64_MAX
uint64_t backup_writer_age_ms(const struct backup_writer *w, uint64_t now_ms);
/* Another member leads, and reported this age at `at_ms` or later. */
void backup_writer_heard(struct backup_writer *w, uint64_t at_ms, uint64_t age_ms);
/* This writer led this member's cluster, so its history may be continued even after a gap. 0 is ignored. */
void backup_writer_belongs_to(struct backup_writer *w, uint64_t writer);
/* It leads, and has seen that its uploads can be restored. */
bool backup_writer_is_current(const struct backup_writer *w);

#endif
