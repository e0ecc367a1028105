/* newest -- the rule for the newest data, for survivors, a host's own data, and the sources of a heal. Pure.
 *
 * Within one history, log entries decide, as in an election: the term of the last entry, then its index. The newest log
 * therefore holds every entry that any of the compared logs has committed. Revisions never decide, because a rollback
 * raises them. Between clusters, the successor wins. */
#ifndef ORLOP_ADMIN_RECOVERY_NEWEST_H
#define ORLOP_ADMIN_RECOVERY_NEWEST_H

#include "admin/recovery/survivor.h"

/* For two ends in one history. A caller that does not know both terms leaves both 0. */
bool log_end_is_newer(const struct log_end *a, const struct log_end *b);

/* For data that may be of different histories. */
struct newest_candidate {
    uint64_t cluster;
    struct log_end end; /* the revision is that of its last entry */
    bool is_replaced;   /* a restore has replaced its cluster */
};

enum newest { NEWEST_DATA, NEWEST_BACKUP, NEWEST_FORKED, NEWEST_UNRELATED };

enum newest newest_of(const struct newest_candidate *data, const struct newest_candidate *backup);

#endif
