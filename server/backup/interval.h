/* backup_interval -- which of the entries between two marks precede a time.
 *
 * Marks can be far apart, because a leader's marks are lost if it cannot upload them. The entries carry the
 * leader's timestamps (server/apply/revision_times.h), which date them to a time slot. Pure. */
#ifndef ORLOP_SERVER_BACKUP_INTERVAL_H
#define ORLOP_SERVER_BACKUP_INTERVAL_H

#include "server/backup/log.h"

struct backup_interval {
    enum {
        INTERVAL_OPEN,      /* all entries so far precede the time */
        INTERVAL_CLOSED,    /* the entry after `index` follows it */
        INTERVAL_UNSTAMPED, /* that entry has no stamp: an older release wrote it */
        INTERVAL_UNKNOWN,   /* it is missing, or the clock was stepped across the time */
        INTERVAL_FORCED,    /* it forces a new cluster: the old one may have had writes that this log lacks */
    } state;
    uint64_t index, unix_ms;       /* of the last entry that is known to precede the time, or of the mark */
    int64_t drift_ms;              /* the sum of the clock steps since the mark */
    uint64_t stamp_term, stamp_ms; /* of the newest stamp, which may precede the mark */
};

void backup_interval_begin(struct backup_interval *i, const struct backup_mark *m);
/* Takes the entries in order. Returns the clock step that this one records; 0: none. */
int64_t backup_interval_add(struct backup_interval *i, const struct raft_log_entry *e, uint64_t unix_ms);

#endif
