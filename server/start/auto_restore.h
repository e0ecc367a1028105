/* auto_restore -- --auto-restore: the data that an empty member proposes for a new cluster (joiner.h).
 *
 * It works in rounds, on a thread of its own, because a target may hang while the member finds a cluster to join:
 *
 *     list the target ──► choose the point ──► wait until nobody writes ──► stage it ──► propose it
 *           │               (backup/choice.h)                             (new_member.h)
 *           └── no data, and marked as new (backup/first_start.h) ──► propose an empty cluster
 *
 * Without the flag a round only makes sure that the target holds no data of this cluster, and then proposes an empty one.
 * With or without the flag, a witness that still serves this member's peer URL also forbids an empty cluster.
 * So does a target or witness that cannot be read, because it fails together with the data disk, as after a power cut.
 *
 * Invariants:
 *   1. A proposal is made only for a point that this member has restored in full, and that a later round chose again.
 *      So the agreement is followed by renames, and a corrupt backup means waiting.
 *   2. The proposal names the point, the revision bump and the new cluster ID.
 *   3. Every voter of that point is an initial member, so the agreement shows that none of them has data.
 *   4. Every round that makes no proposal gives the reason. */
#ifndef ORLOP_SERVER_START_AUTO_RESTORE_H
#define ORLOP_SERVER_START_AUTO_RESTORE_H

#include "server/config/config.h"
#include "server/dir/data_dir.h"
#include "server/join/joiner.h"

struct auto_restore;

struct auto_restore_offer {
    enum {
        OFFER_PENDING, /* no round has ended yet */
        OFFER_SLOW,    /* a round has run for long, and goes on */
        OFFER_UNREADABLE,
        OFFER_NONE,
        OFFER_READY
    } state;
    uint64_t cluster_id;      /* 0: an empty cluster */
    char text[JOIN_TEXT_MAX]; /* if ready, the proposal, which must be equal on all members; else the reason to wait */
};

/* Borrows all three. The member in `dir` has no WAL. `dir` NULL: nothing is restored. NULL: there is neither a target nor a witness. */
struct auto_restore *auto_restore_new(const struct config *config, struct data_dir *dir, struct logger *logger);
void auto_restore_free(struct auto_restore *a); /* accepts NULL; deletes what is staged */
/* Does not block, and accepts NULL. The result is valid until the next call. */
const struct auto_restore_offer *auto_restore_poll(struct auto_restore *a, uint64_t now_ms);
/* After all members have agreed: the staged member replaces the empty one, and keeps its incarnation. */
MUST_CHECK err_t auto_restore_install(struct auto_restore *a, const struct joiner *j, char report[DIR_REPORT_MAX]);

#endif
