/* memory_budget -- one number for all the memory of a member, and how it is shared out.
 *
 * Everything that grows with data, load or slow clients has a share of --memory-budget. From MEMORY_BUDGET_FULL on, the shares
 * and the program itself add up to at most the budget (memory_shares_total()). Below that, the minimum sizes of some shares
 * overlap. At the end of a share a request waits, a cache evicts, or a request that could never fit is refused.
 *
 * Caches and queues are fractions of the budget. Without the flag they are sized for a budget of at most 1 GiB, since a larger
 * machine is no reason to cache more. What they leave is split between clients and the largest single write. */
#ifndef ORLOP_SERVER_CONFIG_MEMORY_BUDGET_H
#define ORLOP_SERVER_CONFIG_MEMORY_BUDGET_H

#include "base/os/resource_limits.h"

#include <stdbool.h>
#include <stddef.h>

enum { MEMORY_BUDGET_MIN = 16 << 20, MEMORY_BUDGET_FULL = 64 << 20 };
/* A 32-bit process has 2 or 3 GiB of address space, which also holds thread stacks and the gaps in the heap. */
enum { MEMORY_IS_32_BIT = sizeof(void *) == 4, MEMORY_BUDGET_32_BIT_MAX = 1 << 30 };

struct memory_budget {
    uint64_t bytes;
    uint64_t cache_basis; /* the budget that caches and queues are sized for; at most `bytes` */
};

struct memory_shares {
    size_t block_cache;  /* of SST files */
    size_t write_buffer; /* per column family; two of them during a flush */
    size_t heads;        /* metadata of recently written keys; 9/8 as much again for the read caches */
    size_t records;      /* indexes and cached blocks of `history`, for reading values */
    size_t log_tail;     /* raft entries kept for followers */
    size_t proposals;    /* writes in flight; each is in memory four times until it is applied */
    size_t run;          /* one apply batch: a part of those four */
    size_t requests;     /* large requests, from their first byte until they are answered */
    size_t responses;    /* that clients have not read */
    size_t held_answer;  /* one response that is built as a whole: sorted, filtered, or of a transaction */
    size_t catch_up;     /* for watchers that are behind: once to read, once to send */
    size_t peer_bodies;  /* requests of other members that are being read; a single one may be larger */
    size_t clients;      /* open calls and watchers */
    size_t large_write;  /* what one write deletes or reads; the keys of one lease */
    /* Limits that are not shares: */
    size_t peer_queue;  /* messages for a member that does not read; they refer to the log tail and to proposals */
    size_t leases;      /* what they take is deducted from `clients` and from `large_write`, half from each */
    size_t connections; /* guaranteed to them even if no memory is idle: connection_memory.h */
    size_t key_bytes;   /* the longest key of a put */
};

/* `given`: the flag. 0: three quarters of the cgroup's limit, or else half of the machine; in a 32-bit process at most
 * MEMORY_BUDGET_32_BIT_MAX. */
struct memory_budget memory_budget_of(const struct memory_limit *limit, uint64_t given);
/* Half of what caches and queues leave: so much may be read ahead into the kernel's page cache. */
uint64_t memory_budget_page_cache(const struct memory_limit *limit, struct memory_budget budget);
/* `request_bytes_max`: of one message. */
struct memory_shares memory_budget_shares(struct memory_budget budget, size_t request_bytes_max);
/* With every share full, and the program itself. */
uint64_t memory_shares_total(const struct memory_shares *s);

#endif
