/* ttl_member -- a real member on a disk in memory, for the simulators of TTLs and of the rise. Its storage thread runs
 * when they say. */
#ifndef ORLOP_TESTS_SIM_TTL_MEMBER_H
#define ORLOP_TESTS_SIM_TTL_MEMBER_H

#include "server/node/boot.h"
#include "server/node/node.h"

enum { TTL_MEMBERS_MAX = 3, TTL_ELECTION_MS = 1000 };

struct ttl_member { /* it is the `ctx` of the node's options */
    struct disk *disk;
    struct kv_place place;
    struct booted booted;
    struct node *node; /* NULL: it is down */
    struct list posted;
    uint64_t now_ms; /* its monotonic clock, which the simulator sets */
    bool is_ready, has_failed;
    int64_t ready_revision; /* at the moment when it became ready */
    /* Called with each change of a lease that it has applied, before the node hears of it. */
    void (*observe)(struct ttl_member *m, const struct lease_change *change);
};

struct initial_cluster ttl_member_cluster(size_t count);
void ttl_member_init(struct ttl_member *m, uint64_t seed);
void ttl_member_deinit(struct ttl_member *m); /* it is down */
/* As member `number` of `count`. `o` has what concerns clocks, leases and peers, and the rest is filled in. */
void ttl_member_open(struct ttl_member *m, size_t number, size_t count, uint64_t flush_entries, struct node_options o);
/* The same with the caller's settings of Raft and the WAL, and its seed in `b.raft`. */
void ttl_member_open_with(struct ttl_member *m, size_t number, size_t count, struct boot_options b,
                          struct node_options o);
void ttl_member_close(struct ttl_member *m, bool flushes);
void ttl_member_run_stage(struct ttl_member *m); /* completes the work that was posted so far */
void ttl_member_tick(struct ttl_member *m);      /* its timeout, if that is due */

enum status ttl_member_propose(struct ttl_member *m, struct node_request *r, enum request_kind kind,
                               const ProtobufCMessage *message);
/* The time that its timer leaves the lease, which is negative after the end. False: it has no such lease. */
bool ttl_member_left_ms(struct ttl_member *m, int64_t id, int64_t *left_ms);

#endif
