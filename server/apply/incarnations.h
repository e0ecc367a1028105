/* incarnations -- which life of every other member this one has met: the file member/peers.
 *
 * A member that lost its directory comes back under its old id with another incarnation id; whoever met the first one refuses the
 * second, so that no id votes twice. An entry is durable before incarnations_add() returns: the file is written
 * aside, synced and renamed, and carries a checksum.
 *
 * Admission is mutual. A caller also names the incarnation that it expects of this member, and a caller that expects another
 * one is refused and not recorded. None of its messages has counted here, so its successor cannot vote twice. This lets a cluster
 * be restored one host at a time while members of the old cluster still run.
 *
 *   <member id> <incarnation id>    16 hex digits each, one line per member, ascending
 *   crc32c <8 hex digits>           of all that stands before */
#ifndef ORLOP_SERVER_APPLY_INCARNATIONS_H
#define ORLOP_SERVER_APPLY_INCARNATIONS_H

#include "storage/disk/disk.h"

struct incarnations;

enum { INCARNATIONS_MAX = 256 }; /* a cluster has at most 32 members; removed ones are forgotten */

enum incarnation_verdict {
    INCARNATION_NEW, /* never met: incarnations_add() before it is trusted */
    INCARNATION_KNOWN,
    INCARNATION_WRONG /* refuse it */
};

/* A missing file is an empty table. ERR_CORRUPT: `report` names the file and the way out. */
MUST_CHECK err_t incarnations_open(struct disk *d, const char *path, char *report, size_t size,
                                   struct incarnations **out);
void incarnations_close(struct incarnations *t); /* NULL is fine */

enum incarnation_verdict incarnations_check(const struct incarnations *t, uint64_t member_id, uint64_t incarnation);
size_t incarnations_count(const struct incarnations *t);
uint64_t incarnations_member(const struct incarnations *t, size_t place);    /* below the count */
uint64_t incarnations_get(const struct incarnations *t, uint64_t member_id); /* 0: never met */

struct introduction {
    uint64_t member_id, incarnation; /* of the caller; incarnation 0: etcd */
    uint64_t expected;               /* this member's incarnation as the caller knows it; 0: unknown, or not sent */
};
/* The incarnation to expect of a member; 0: any. `published`: the one in its member record, or 0. */
uint64_t incarnations_expected(const struct incarnations *t, uint64_t member_id, uint64_t published);
/* Whether a member with incarnation `own` accepts the caller. A first meeting is durable before this returns true. */
bool incarnations_admit(struct incarnations *t, uint64_t own, uint64_t published, const struct introduction *caller);

/* Both write and sync (milliseconds) unless nothing changes. ERR_EXISTS: another incarnation is known. ERR_BUSY: full. After
 * another error the table is as before. */
MUST_CHECK err_t incarnations_add(struct incarnations *t, uint64_t member_id, uint64_t incarnation);
MUST_CHECK err_t incarnations_forget(struct incarnations *t, uint64_t member_id); /* it was removed from the cluster */

#endif
