/* backup_descent -- which history of a target is the current one. Pure: it reads only names.
 *
 * Histories form a tree, as PostgreSQL's timelines do. A leader that continues a log says so with `after` (catalog.h).
 * A history that begins in any other way has an `origin` note with the reason and the point that it came from. If it
 * takes the place of earlier histories, it also has a `replaces` note for the end of each, as it saw that end:
 *
 *   A ──●────────┤ replaced by B             B was restored from an earlier point of A, and C from the end of B.
 *       └─ B ──────────┤ replaced by C       C is the only open leaf.
 *                      └─ C ────────►
 *
 * A leaf is closed, and no candidate, if one of these holds:
 *   1. A `replaces` note names its end. It is open again once it grows, as when a drill ran beside the real cluster.
 *      But for a reader that acts for the restored cluster, the clusters that it replaced stay closed.
 *      A leader also writes such a note for a related history that its own has outlived by a retention period.
 *   2. Another leaf has all its writes, or it has none. If a copy has added writes, it and its original stay open (fork.h).
 *   3. Another leaf has no recorded origin, because an older release began it, has no lower revision, and began after
 *      this one ended. Only this rule compares the clocks of two writers.
 *      It also closes a cluster of which only notes are left.
 *
 * The current history is the only open leaf. Two open leaves are ambiguous. The result is "presumed" if a leaf was
 * closed without a restore, a forced recovery or a shared log to prove that the current one succeeds it. */
#ifndef ORLOP_SERVER_BACKUP_DESCENT_H
#define ORLOP_SERVER_BACKUP_DESCENT_H

#include "server/backup/catalog.h"
#include "storage/kv/kv_origin.h"

struct backup_current {
    uint64_t cluster, writer; /* the end of the history */
    uint64_t revision, unix_ms;
    bool presumed;
};

/* `cluster` 0: among all clusters. ERR_NOT_FOUND: there is no history. ERR_EXISTS: it is ambiguous, or the current
 * history has neither a usable base backup nor an origin (origin.h) to begin at. `report` says which. */
MUST_CHECK err_t backup_descent_current(const struct backup_catalog *c, uint64_t cluster, char *report,
                                        size_t report_size, struct backup_current *out);
/* For `--time now`: of several open leaves, takes the one with the latest timestamp, as presumed. ERR_EXISTS if that
 * one is empty, or only a wrong clock can make it the latest. `now_unix_ms` 0: not known. */
MUST_CHECK err_t backup_descent_latest(const struct backup_catalog *c, uint64_t cluster, uint64_t now_unix_ms,
                                       char *report, size_t report_size, struct backup_current *out);

/* The history that a running cluster writes, which had `revision` just before the listing.
 *
 * It ends between that revision and the one that the cluster has after the listing, which only the caller can ask for.
 * So this is the first to end at `revision` or later. It does not count a history that a rollback has abandoned, even
 * one that ends at that very revision. */
struct backup_running {
    uint64_t writer, revision; /* its end; 0: the backup is behind */
    uint64_t rival_revision;   /* the next end; if the cluster has passed that too, it is ambiguous. 0: none */
    bool has_several;          /* histories of that cluster ID */
};
struct backup_running backup_descent_running(const struct backup_catalog *c, uint64_t cluster, uint64_t revision);

/* The newest open leaf that shares an ancestor with this writer's history, and can be restored. */
struct backup_other_leaf {
    uint64_t writer, unix_ms; /* its end; 0: there is none */
    bool is_concurrent;       /* it went on after this writer's branch began, so it is not what a rollback has left */
};
struct backup_other_leaf backup_descent_rival(const struct backup_catalog *c, uint64_t cluster, uint64_t writer);

/* Whether recorded restores, or tokens other than the default,
 * connect all clusters that have data in the target. */
bool backup_descent_is_one_tree(const struct backup_catalog *c);
bool backup_descent_connects(const struct backup_catalog *c, uint64_t cluster,
                             uint64_t other); /* likewise, these two */
/* Whether a note says that the history which ends with this writer was outlived. */
bool backup_descent_is_outlived(const struct backup_catalog *c, uint64_t cluster, uint64_t writer);
/* Whether a restore or a recovery has replaced the history that ends with this writer. */
bool backup_descent_was_replaced(const struct backup_catalog *c, uint64_t cluster, uint64_t writer);
/* The origin note of a history; NULL: none. */
const struct backup_object *backup_descent_origin(const struct backup_catalog *c, uint64_t cluster, uint64_t writer);
/* Whether this note is of a restore or a recovery that went on above `revision`. Takes NULL. */
bool backup_origin_passes(const struct backup_object *origin, uint64_t revision);
/* For people, such as "restored from revision 42 of cluster 1f". Takes NULL. */
enum { BACKUP_ORIGIN_TEXT_BYTES = 96 };
void backup_origin_text(const struct backup_object *origin, char out[BACKUP_ORIGIN_TEXT_BYTES]);

struct backup_descent_notes {
    struct backup_object *notes; /* owned; to be stored in this order, because the origin note completes the record */
    size_t count;
};
struct backup_start {        /* what a writer knows about its own beginning */
    struct kv_origin origin; /* of its store */
    bool passed_over;        /* it continues an earlier writer, because its WAL did not match a later one's log */
    struct kv_raise raise;   /* of its store */
};
/* The notes that a writer still has to store, once its first log segment is in `c`. */
void backup_descent_record(const struct backup_catalog *c, uint64_t cluster, uint64_t writer,
                           const struct backup_start *start, struct backup_descent_notes *out);
/* The missing notes for the histories that share an ancestor with this writer's, and ended before that time. */
void backup_descent_outlive(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, uint64_t before_unix_ms,
                            struct backup_descent_notes *out);

#endif
