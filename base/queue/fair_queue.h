/* fair_queue -- a queue in which clients take turns by the work that they cause, and within a client its connections.
 *
 * This is weighted fair queueing on two levels, which takes the work of a turn to be that of the previous one. So a
 * client that asks for little goes ahead of any backlog, and more connections do not give a client more turns. The items
 * of one connection keep their order.
 *
 * An item is a `struct list` of the caller's, which leaves the queue by list_remove(). A zeroed queue is empty. */
#ifndef ORLOP_BASE_FAIR_QUEUE_H
#define ORLOP_BASE_FAIR_QUEUE_H

#include "base/heap.h"
#include "base/list.h"
#include "base/u64_map.h"

struct fair_key {
    uint64_t client, connection;
};

struct fair_queue {
    struct fair_level {
        struct heap waiting;
        uint64_t now; /* the virtual time: where a newcomer starts */
    } clients;
    struct u64_map flows;
    struct list idle; /* flows without items, least recently used first */
    size_t idle_count;
    uint64_t serial;
};

void fair_queue_deinit(struct fair_queue *q); /* it must have no items */
void fair_queue_add(struct fair_queue *q, struct fair_key key, struct list *item);
/* The item whose turn it is, which stays in the queue. NULL: there is none. */
struct list *fair_queue_first(struct fair_queue *q);
/* For an item that had its turn, at once or when its work is known. The unit is the caller's, and should be fine. */
void fair_queue_charge(struct fair_queue *q, struct fair_key key, uint64_t work);
bool fair_queue_has(const struct fair_queue *q, struct fair_key key); /* an item of that connection */

#endif
