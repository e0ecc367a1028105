/* own_backup -- the objects of a backup that provably belong to a stopped member's log. Blocks.
 *
 * Copies of a directory share its cluster ID, and their logs fork. So each history of the target is compared with the
 * directory:
 *   1. It counts up to its newest request that the WAL has too, because no two logs share a request after their fork.
 *   2. It counts in full if no entry differs, and it has the directory's last writer (server/backup/memory.h) or its last
 *      request. If several histories do, only that writer's own counts in full. */
#ifndef ORLOP_SERVER_BUILDER_OWN_BACKUP_H
#define ORLOP_SERVER_BUILDER_OWN_BACKUP_H

#include "server/backup/catalog.h"
#include "server/builder/task.h"
#include "storage/wal/raft_log_salvage.h"

struct own_backup {               /* zeroed: the member has no backup */
    struct backup_access access;  /* set by the caller, and borrowed; `url` NULL: none */
    bool is_local;                /* set by the caller */
    char problem[512];            /* why it may have writes that cannot be used; "": none */
    struct backup_target *target; /* NULL: it cannot be read */
    struct backup_catalog catalog;
    uint64_t writer; /* the directory's last; 0: not known */
    atomic_bool stop;
    atomic_size_t progress;

    /* from own_backup_prove() */
    uint64_t cluster;
    uint64_t *proven;          /* for each object of the catalog, the last entry that counts; 0: none */
    uint64_t highest_revision; /* of the cluster */
    uint64_t ahead_revision;   /* of the histories that go on after the directory's end; 0: none does */
};

struct own_log {
    const struct raft_log_salvaged *wal;
    uint64_t applied_index, term, revision; /* of the database; 0: not known */
};

/* Lists the target. `disk` is the data directory's. `cluster` 0: not known. A failure only sets `problem`. */
void own_backup_list(struct own_backup *b, struct disk *disk, uint64_t cluster, uint64_t timeout_ms);
/* The same for a member that needs the backup: the timeout begins again whenever the listing advances. */
MUST_CHECK err_t own_backup_await_list(struct task *task, struct own_backup *b, struct disk *disk, uint64_t cluster,
                                       uint64_t timeout_ms);
/* By names alone: false if a member whose WAL ends at this index can lack nothing. `revision` may be too low. */
bool own_backup_may_be_ahead(const struct own_backup *b, uint64_t index, uint64_t revision);
void own_backup_prove(struct own_backup *b, const struct own_log *log);
/* Whether a history that has the directory's last writer ends with several voters. */
bool own_backup_was_joined(struct own_backup *b, uint64_t cluster);
/* After a read has failed with `err`: whether that object is at fault, so that others are worth trying. */
bool own_backup_blames_object(struct own_backup *b, err_t err);
void own_backup_close(struct own_backup *b);

#endif
