/* node_compare -- the consistency check: do all members hold the same data?
 *
 * Every member compares itself with every other one, so each has a result of its own, whoever
 * leads. There are two ways:
 *
 *   marks  Digests of revisions, records, leases and users at a log index (state_mark.h). They cost
 *          nothing and are compared every ten seconds. The digest of the records covers only those
 *          written since the store was loaded from a snapshot or from etcd. The load leaves a digest
 *          of the others.
 *   scan   etcd's HashKV over all keys and their history, which the host runs (server_check.h). It
 *          is needed repeatedly if the stores were loaded at different revisions or the other member
 *          has no marks (etcd, an older orlop), and once after a start if the digests of the loads
 *          differ or are missing.
 *
 * A member that differs from the majority gets a CORRUPT alarm, which stops all writes. Without a
 * majority the alarm names member 0. */
#ifndef ORLOP_SERVER_NODE_NODE_COMPARE_H
#define ORLOP_SERVER_NODE_NODE_COMPARE_H

#include "server/node/node.h"

enum consistency {
    CONSISTENCY_UNKNOWN,  /* no recent comparison had a result */
    CONSISTENCY_PARTIAL,  /* keys and history are equal; leases, users or passwords could not be verified */
    CONSISTENCY_VERIFIED, /* everything is equal */
    CONSISTENCY_DIFFERENT,
    CONSISTENCY_COUNT,
};
/* What this member knows about the data of another one. */
enum consistency node_consistency(const struct node *n, uint64_t member);

enum scan_need { SCAN_NOT_NEEDED, SCAN_PERIODICALLY, SCAN_SOON };
enum scan_need node_scan_need(const struct node *n);

enum scan_result { SCAN_NO_RESULT, SCAN_EQUAL, SCAN_DIFFERENT };
void node_scanned(struct node *n, uint64_t member, enum scan_result result);

/* `member` holds other data than the majority at this revision; 0: there is no majority. */
void node_raise_corrupt(struct node *n, uint64_t member, int64_t rev);

#endif
