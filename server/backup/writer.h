/* backup_writer -- decides what the leader puts into the backup next. A step machine: no clock, no
 * thread, no target.
 *
 *   follower ──leads──► LOOK what is there ──► READ own entries, to find the history to go on with ──► PUT `after`
 *                         ▲                        none: a history begins here, with a full copy          │
 *                         └── the log does not reach back to where the backup ends ── READ, PUT, READ, PUT ◄┘
 *
 * Ask backup_writer_next() what to do, do it, and tell the result; one step at a time. Full copies
 * run beside that, when backup_writer_copy_due() says so, so that a long one never holds up the
 * log.
 *
 * Entries are put every BACKUP_LOG_EVERY_MS while there are any. An object grows by being replaced
 * until it is worth a new one, so that a quiet cluster does not leave a name every few seconds.
 * While the target is slow or gone nothing grows here but a list of marks of fixed size: entries
 * wait in the raft log, which is kept from backup_writer_hold() on, as far as the stage allows.
 *
 * What was put may vanish: a disk that is not mounted any more, a folder that somebody empties. So
 * every BACKUP_CHECK_EVERY_MS, while there is something new, a CHECK looks whether the newest
 * moment can still be restored, by names and sizes. When it cannot, a full copy begins the backup
 * again, and until then the age is that of the newest moment that can.
 *
 * must: only applied entries are read. They are the same on every member, for ever. */
#ifndef ORLOP_SERVER_BACKUP_WRITER_H
#define ORLOP_SERVER_BACKUP_WRITER_H

#include "server/backup/catalog.h"
#include "server/backup/log.h"

struct backup_writer;

enum {
    BACKUP_LOG_EVERY_MS = 2000,
    BACKUP_CHECK_EVERY_MS = 5000, /* or longer: checks take no more than a fiftieth of the time */
    /* without writes, too, the backup says every minute that nothing happened */
    BACKUP_QUIET_MARK_MS = 60000,
    BACKUP_OBJECT_BYTES = 1 << 20, /* from here on an object is not replaced any more */
    BACKUP_READ_BYTES = 1 << 20,   /* of one READ; at least one entry comes */
};

struct backup_facts { /* of the member, right now */
    uint64_t now_ms, unix_ms;
    bool leads; /* and has applied what was committed before its term */
    uint64_t applied;
    int64_t revision;
};

struct backup_step {
    enum { BACKUP_REST, BACKUP_LOOK, BACKUP_CHECK, BACKUP_READ, BACKUP_PUT } kind;
    uint64_t at_ms;    /* REST: until then */
    uint64_t writer;   /* CHECK: whose history */
    uint64_t from, to; /* READ: own entries [from, to) */
    char name[BACKUP_NAME_MAX + 1];
    char old[BACKUP_NAME_MAX + 1]; /* PUT: remove this afterwards; "": nothing */
    struct bytes content;          /* PUT: until the result is told */
};

/* `copy_every_ms`: between two full copies. `keys`: those of the target; borrowed. */
struct backup_writer *backup_writer_new(uint64_t cluster, uint64_t copy_every_ms, int64_t lease_min_ttl,
                                        const struct backup_keys *keys, uint64_t seed);
void backup_writer_free(struct backup_writer *w); /* NULL is fine */

void backup_writer_next(struct backup_writer *w, const struct backup_facts *f, struct backup_step *out);
void backup_writer_looked(struct backup_writer *w, uint64_t now_ms, err_t err, const struct backup_catalog *c);
/* `c` has been through backup_copies_check(). true: it has just been found that what was put is not there any more. */
bool backup_writer_checked(struct backup_writer *w, uint64_t now_ms, err_t err, const struct backup_catalog *c);
void backup_writer_read(struct backup_writer *w, uint64_t now_ms, err_t err, const struct raft_log_entry *entries,
                        size_t count);
void backup_writer_put(struct backup_writer *w, uint64_t now_ms, err_t err);

bool backup_writer_copy_due(const struct backup_writer *w, uint64_t now_ms);
/* A copy for backup_writer_id() ended; it holds the state of `frozen_ms`. */
void backup_writer_copied(struct backup_writer *w, uint64_t frozen_ms, uint64_t now_ms, err_t err);
uint64_t backup_writer_id(const struct backup_writer *w);

/* Entries behind this one are still needed; UINT64_MAX: none. */
uint64_t backup_writer_hold(const struct backup_writer *w);
/* The age of the newest point that is known to be restorable, on the monotonic clock. It is kept when leadership
 * changes. */
#define BACKUP_AGE_UNKNOWN UINT64_MAX
uint64_t backup_writer_age_ms(const struct backup_writer *w, uint64_t now_ms);
/* Another member leads, and reported this age at `at_ms` or later. */
void backup_writer_heard(struct backup_writer *w, uint64_t at_ms, uint64_t age_ms);
/* It leads, and has seen that what it puts can be restored. */
bool backup_writer_is_current(const struct backup_writer *w);

#endif
