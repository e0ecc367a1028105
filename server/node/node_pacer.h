/* node_pacer -- gives the member's pacer its inputs, and reports when RocksDB's backlog has slowed down writes. */
#ifndef ORLOP_SERVER_NODE_NODE_PACER_H
#define ORLOP_SERVER_NODE_NODE_PACER_H

#include "admin/health/report.h"
#include "server/node/node.h"
#include "server/node/pacer.h"

struct node_slowdown {
    struct kv_backlog tables;
    uint64_t throttled_ms; /* in which the pacer's limit has held writes back */
};

const struct pacer *node_pacer(const struct node *n); /* valid as long as the node */
void node_pacer_note_held_write(struct node *n);      /* it waits because of that limit */
const struct node_slowdown *node_slowdown(const struct node *n);
uint64_t node_sync_latency_us(const struct node *n);            /* as in struct stage_stats */
struct report_recent node_slowed_seconds(const struct node *n); /* in which writes were throttled or stalled */

#endif
