/* lineage -- orders two membership histories of one cluster, without a clock or a revision.
 *
 * Along one history, the set of member IDs that were ever added only grows, and so does the set of removed ones. So
 * one state can descend from another only if it contains both of its sets.
 *
 *   SENDER  EXPECTED-INCARNATION  RECOVERED  MEMBER-COUNT  MEMBER-ID...  REMOVED-ID...     8 bytes big-endian each */
#ifndef ORLOP_SERVER_NODE_LINEAGE_H
#define ORLOP_SERVER_NODE_LINEAGE_H

#include "server/apply/applier.h"

struct lineage {
    uint64_t sender;
    uint64_t expected; /* the incarnation of the member that the sender has dialled; 0: not published */
    bool recovered;
    struct bytes members, removed; /* borrowed from the message */
};

void lineage_encode(const struct cluster_info *c, uint64_t sender, uint64_t expected, struct buf *out);
bool lineage_decode(struct bytes message, struct lineage *out);

enum lineage_order {
    LINEAGE_SAME,     /* the sender is part of this history */
    LINEAGE_LATER,    /* the sender's history continues this one */
    LINEAGE_REPLACED, /* this history has a recovery that the sender's lacks */
    LINEAGE_UNRELATED,
};
/* `own` must have every entry that was committed when the message arrived. Otherwise a member that merely lags looks
 * like one that was rolled back. */
enum lineage_order lineage_compare(const struct cluster_info *own, const struct lineage *other);

#endif
