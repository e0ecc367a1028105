#include "server/metrics/snapshot_stats.h"

#include <stddef.h>

static struct snapshot_peer *row_of(struct snapshot_peer *rows, uint64_t id)
{
    size_t i = 0;

    while (i < SNAPSHOT_PEERS_MAX - 1 && rows[i].id != id && rows[i].id != 0)
        i++;
    if (rows[i].id == 0) {
        rows[i].id = id;
        histogram_init(&rows[i].seconds, 100000000, 10, HISTOGRAM_SECONDS);
    }
    return &rows[i];
}

void snapshot_trip_begin(struct snapshot_trip *t, struct snapshot_stats *s, enum snapshot_way way, uint64_t peer,
                         uint64_t now_ns)
{
    *t = (struct snapshot_trip){row_of(s->peers[way], peer), now_ns};
    t->peer->inflight++;
}

void snapshot_trip_end(struct snapshot_trip *t, enum snapshot_end how, uint64_t now_ns)
{
    struct snapshot_peer *p = t->peer;

    if (p == NULL)
        return;
    t->peer = NULL;
    p->inflight--;
    if (how == SNAPSHOT_ARRIVED) {
        p->successes++;
        histogram_observe(&p->seconds, now_ns - t->began_ns);
    } else if (how == SNAPSHOT_FAILED) {
        p->failures++;
    }
}
