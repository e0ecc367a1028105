/* churn -- estimates which keys have written the history, on orlop and on etcd.
 *
 * A watch would make the server read its whole history, which can end one that is short of memory. So only the current
 * keys are read. A key's old versions are its version now, less its version at the last compaction, and each is taken
 * to be as large as the current one. Keys that have been deleted are not seen.
 *
 * All reads are serializable, small and one at a time. After each, the scan pauses for as long as the server took. */
#ifndef ORLOP_CMD_ORLOPCTL_EXTRA_CHURN_H
#define ORLOP_CMD_ORLOPCTL_EXTRA_CHURN_H

#include "base/cli/progress.h"
#include "cmd/orlopctl/extra/counters.h"

enum { CHURN_KEYS_MAX = 10 };

struct churn_options {
    struct bytes prefix, separator;
    unsigned depth;            /* of the groups, below `prefix` */
    int64_t until_ms;          /* of ctl_now_ms(): the scan fails then; 0: no limit */
    struct progress *progress; /* may be NULL */
};

/* In the command's arena. In each struct counter, `keys` is the number of old versions, and `bytes` their size. */
struct churn {
    struct counters groups;              /* those with old versions, by prefix */
    struct counter keys[CHURN_KEYS_MAX]; /* the largest first */
    size_t key_count;
    struct counter all;
    uint64_t live_bytes;      /* of the current keys and values */
    int64_t compact_revision; /* 1 also if there was no compaction */
};

/* Returns why the scan has ended early, or NULL. In either case *out has what was seen. */
const char *churn_scan(struct ctl *c, const struct churn_options *o, struct churn *out);

#endif
