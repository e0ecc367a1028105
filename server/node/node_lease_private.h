/* The calls about leases that only the leader can answer: renewals, and the remaining time.
 *
 *   node_lease_call.c      the queues, and the leader's answer
 *   node_lease_forward.c   a follower's requests to the leader
 *   node_lease_asked.c     the leader's side of those requests
 *
 *   node_lease_call() --> waiting --> [in a request to the leader] --> done
 *                           ^   |          |
 *                           |   v          v
 *                           '--- deferred <'      the leader must apply an entry first, or the request has failed
 *
 * ASK_LEASE_BATCH has one record per call, of two numbers of 8 bytes, big-endian. In the request they are a lease_batch_kind
 * and the lease's ID. In the response they are its TTL and its granted TTL, or LEASE_BATCH_DEFERRED for the latter, so
 * that no call waits for another. */
#ifndef ORLOP_SERVER_NODE_NODE_LEASE_PRIVATE_H
#define ORLOP_SERVER_NODE_NODE_LEASE_PRIVATE_H

#include "server/node/node_private.h"

enum lease_batch_kind { LEASE_BATCH_RENEW, LEASE_BATCH_TTL };
enum {
    LEASE_BATCH_RECORD_BYTES = 16,
    LEASE_BATCH_CALLS_MAX = 8192, /* a millisecond of the leader's loop */
    LEASE_BATCH_DEFERRED = -1,
    LEASE_BATCHES_MAX = 3, /* more would only wait in the transport, where no call can join them */
    LEASE_ASKS_MAX = 64,   /* to a leader that takes no batches; each has a connection */
};

struct lease_ask { /* a request to the leader */
    uint64_t id;   /* 0: unused */
    enum node_question kind;
    struct list calls;
};

struct lease_calls {
    struct list by_arrival;        /* all calls, by `link` */
    struct list waiting, deferred; /* by `queue_link`, as in `asks` */
    struct lease_ask asks[LEASE_ASKS_MAX];
    uint64_t retry_ms; /* of a follower's deferred calls; 0: there are none */
    uint64_t round_ms; /* when a call last started a round */
};

static inline struct lease_calls *lease_calls_of(const struct node *n)
{
    return n->parts[PART_LEASE_CALLS];
}

static inline struct lease_call *lease_call_queued(struct list *queue_link)
{
    return LIST_ENTRY(queue_link, struct lease_call, queue_link);
}

void lease_call_move(struct lease_call *c, struct list *queue);
void lease_call_finish(struct lease_call *c, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply);
/* Extends a lease when its renewal arrives, so that it does not expire while the response waits. */
void lease_call_stamp(struct node *n, int64_t id);
/* On a confirmed leader; without keys. False: it must apply an entry first. */
bool lease_call_answer(struct node *n, enum node_question kind, int64_t id, uint64_t arrived_ms,
                       Etcdserverpb__LeaseTimeToLiveResponse *reply);

void lease_forward_waiting(struct node *n);
bool lease_forward_answered(struct node *n, uint64_t ask_id, int http_status, struct bytes body);

void lease_asked_forget(struct node *n, struct node_asked *a);

#endif
