/* memory_budget -- one number for all the memory of a member, and who gets how much of it.
 *
 * Everything that grows with data, load or the slowness of others has a ceiling, and all ceilings come from
 * --memory-budget, here. Together they leave a sixteenth of it, and they are never all full at once: that is for the program itself
 * and what lies between blocks. What reaches its ceiling waits, is refused, or is dropped from a cache; the table in
 * docs/reference/memory.md says which.
 *
 * Two floors do not shrink with the budget: what a single request of the largest size needs, and a cache of blocks
 * without which every read would begin at the file. */
#ifndef ORLOP_SERVER_CONFIG_MEMORY_BUDGET_H
#define ORLOP_SERVER_CONFIG_MEMORY_BUDGET_H

#include "base/allowance.h"

#include <stdbool.h>
#include <stddef.h>

enum { MEMORY_BUDGET_MIN = 16 << 20 };

struct memory_shares {
    size_t block_cache;  /* of the tables on disk */
    size_t write_buffer; /* of each table; two of them while one is written out */
    size_t heads;        /* of keys in use; half as much again for what gets have found */
    size_t log_tail;     /* for followers; up to four times that while one gets a snapshot; on its way to each */
    size_t proposals;    /* that are not answered yet; on its way to the tables each is in memory four times */
    size_t run;          /* of the state machine: a part of those four */
    size_t requests;     /* that are not complete */
    size_t answers;      /* that clients have not read */
    size_t catch_up;     /* to watchers that are behind, at a time: what is read for them, then an answer */
    size_t peer_bodies;  /* requests of other members that are being read; a single one may be larger */
    size_t peer_queue;   /* for a member that does not read; mostly of the tail and of proposals */
    size_t held_answer;  /* one that must be whole before it begins: sorted, filtered, of a transaction */
};

/* Three quarters of the groups' limit, or a quarter of the machine; 1 GiB at most. */
uint64_t memory_budget_default(const struct memory_limit *limit);
/* Half of what the budget leaves: so much may be read ahead into the kernel's cache. */
uint64_t memory_budget_page_cache(const struct memory_limit *limit, uint64_t budget);
/* For what a write finds in the store (server/apply/weight.h), and for what open calls hold: half of the budget that was `given`;
 * without one (0) half of all there is, so that no default stands in the way. It is no share: the others are not expected to be full
 * at the same time. */
uint64_t memory_budget_half(const struct memory_limit *limit, uint64_t given);
/* Of clients, that fit into half of all there is. */
uint64_t memory_budget_connections(const struct memory_limit *limit, bool tls);
/* `request_bytes_max`: of one message. */
struct memory_shares memory_budget_shares(uint64_t budget, size_t request_bytes_max);

#endif
