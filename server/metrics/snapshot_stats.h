/* snapshot_stats -- the snapshots between this member and the others: under way, arrived, failed,
 * and how long they took.
 *
 * Owned by the host of the member, because they outlive it: a member that has received a snapshot
 * starts again inside the process (server.h), and what it counts would never be seen. Zeroed:
 * nothing was sent yet. All on the loop's thread. */
#ifndef ORLOP_SERVER_SNAPSHOT_STATS_H
#define ORLOP_SERVER_SNAPSHOT_STATS_H

#include <stdbool.h>

#include "base/histogram.h"

enum snapshot_way { SNAPSHOT_SEND, SNAPSHOT_RECEIVE, SNAPSHOT_WAYS };

/* over the life of the process; what is beyond shares the last row */
enum { SNAPSHOT_PEERS_MAX = 32 };

struct snapshot_stats {
    struct snapshot_peer {
        uint64_t id; /* 0: free, and so are those behind it */
        uint64_t inflight, successes, failures;
        struct histogram seconds; /* of those that arrived */
    } peers[SNAPSHOT_WAYS][SNAPSHOT_PEERS_MAX];
    int64_t repairs; /* how often the running member has discarded a corrupt database */
};

/* One snapshot on its way. Embed, zeroed; the stats stay borrowed until it has ended. */
struct snapshot_trip {
    struct snapshot_peer *peer; /* NULL: not under way */
    uint64_t began_ns;
};

enum snapshot_end { SNAPSHOT_FAILED, SNAPSHOT_ARRIVED, SNAPSHOT_NOT_WANTED /* the peer takes another kind */ };

void snapshot_trip_begin(struct snapshot_trip *t, struct snapshot_stats *s, enum snapshot_way way, uint64_t peer,
                         uint64_t now_ns);
/* nothing if not under way */
void snapshot_trip_end(struct snapshot_trip *t, enum snapshot_end how, uint64_t now_ns);

#endif
