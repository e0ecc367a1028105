#include "server/metrics/metrics_peers.h"

#include <stdio.h>

enum { LABELS_BYTES = 64 };

static void set_pair(struct metrics *m, enum metric_id id, uint64_t local, uint64_t remote, uint64_t value)
{
    char labels[LABELS_BYTES];

    snprintf(labels, sizeof labels, "Local=\"%llx\",Remote=\"%llx\"", (unsigned long long)local,
             (unsigned long long)remote);
    metrics_set(m, id, labels, (int64_t)value);
}

/* `way`: From or To. A series appears once there is something in it, as in etcd. */
static void set_one(struct metrics *m, enum metric_id id, const char *way, uint64_t remote, uint64_t value)
{
    char labels[LABELS_BYTES];

    if (value == 0)
        return;
    snprintf(labels, sizeof labels, "%s=\"%llx\"", way, (unsigned long long)remote);
    metrics_set(m, id, labels, (int64_t)value);
}

static void set_peer(struct metrics *m, uint64_t local, const struct peer_stats *s)
{
    char labels[LABELS_BYTES];

    set_pair(m, METRIC_KNOWN_PEERS, local, s->id, 1);
    set_pair(m, METRIC_ACTIVE_PEERS, local, s->id, s->active);
    if (s->disconnects > 0)
        set_pair(m, METRIC_DISCONNECTED_PEERS, local, s->id, s->disconnects);
    set_one(m, METRIC_PEER_RECEIVED, "From", s->id, s->received_bytes);
    set_one(m, METRIC_PEER_RECEIVED_FAILURES, "From", s->id, s->received_failures);
    set_one(m, METRIC_PEER_SENT, "To", s->id, s->sent_bytes);
    set_one(m, METRIC_PEER_SENT_FAILURES, "To", s->id, s->sent_failures);
    if (s->round_trips == NULL || !histogram_used(s->round_trips))
        return;
    snprintf(labels, sizeof labels, "To=\"%llx\"", (unsigned long long)s->id);
    metrics_attach(m, METRIC_PEER_ROUND_TRIP, labels, s->round_trips);
}

void metrics_set_peers(struct metrics *m, uint64_t local_id, const struct peer_stats *peers, size_t count)
{
    metrics_clear(m, METRIC_KNOWN_PEERS); /* those that left */
    metrics_clear(m, METRIC_ACTIVE_PEERS);
    set_pair(m, METRIC_KNOWN_PEERS, local_id, local_id, 1); /* etcd counts itself */
    for (size_t i = 0; i < count; i++)
        set_peer(m, local_id, &peers[i]);
}

static void set_way(struct metrics *m, const char *way, const enum metric_id ids[4], const struct snapshot_peer *rows)
{
    char labels[LABELS_BYTES];

    for (size_t i = 0; i < SNAPSHOT_PEERS_MAX && rows[i].id != 0; i++) {
        snprintf(labels, sizeof labels, "%s=\"%llx\"", way, (unsigned long long)rows[i].id);
        metrics_set(m, ids[0], labels, (int64_t)rows[i].inflight);
        set_one(m, ids[1], way, rows[i].id, rows[i].successes);
        set_one(m, ids[2], way, rows[i].id, rows[i].failures);
        if (histogram_used(&rows[i].seconds))
            metrics_attach(m, ids[3], labels, &rows[i].seconds);
    }
}

void metrics_set_snapshots(struct metrics *m, const struct snapshot_stats *s)
{
    static const enum metric_id send[] = {METRIC_SNAPSHOT_SEND_INFLIGHTS, METRIC_SNAPSHOT_SEND_SUCCESS,
                                          METRIC_SNAPSHOT_SEND_FAILURES, METRIC_SNAPSHOT_SEND_DURATION},
                                receive[] = {METRIC_SNAPSHOT_RECEIVE_INFLIGHTS, METRIC_SNAPSHOT_RECEIVE_SUCCESS,
                                             METRIC_SNAPSHOT_RECEIVE_FAILURES, METRIC_SNAPSHOT_RECEIVE_DURATION};

    set_way(m, "To", send, s->peers[SNAPSHOT_SEND]);
    set_way(m, "From", receive, s->peers[SNAPSHOT_RECEIVE]);
}
