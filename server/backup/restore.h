/* backup_restore -- the state that a backup holds, as of a revision or a time: fetches the full
 * copy that a route (route.h) begins with, checks every byte of it, and applies the entries of the
 * logs as a member would.
 *
 * Nothing that comes from the target is trusted. Blocks; reads the target and writes to `place`
 * only. */
#ifndef ORLOP_SERVER_BACKUP_RESTORE_H
#define ORLOP_SERVER_BACKUP_RESTORE_H

#include "server/apply/applier.h"
#include "server/backup/log.h"
#include "server/backup/route.h"
#include "storage/kv/kv_store.h"
#include "storage/snapshot/kv_snapshot.h"

/* Follows the replay of the log. */
struct backup_observer {
    /* Gets every entry and mark in order. True: `changed` is called if that entry changes a key, which slows the replay. */
    bool (*wants)(void *ctx, const struct backup_log_item *item);
    err_t (*changed)(void *ctx, const struct raft_log_entry *e, struct kv_view *after); /* not OK: stop with that */
    void *ctx;
};

struct backup_restore {
    struct backup_target *target;
    const struct backup_route *route; /* without a base backup, its logs continue the database in `place` */
    struct backup_goal goal;          /* a time needs its `point` */
    const struct kv_place *place;     /* an empty one: the tables come to be in its `kv` */
    uint64_t reserve_bytes;           /* of its disk, to be left free; ERR_NO_SPACE once it is not (room.h) */
    size_t cache_bytes;               /* for the replay: kv_store_options.heads_bytes_max */
    size_t run_bytes_max;             /* likewise, as in struct applier_options */
    /* Often, in bytes of the route; not OK: stop with that. May be NULL. */
    err_t (*progress)(void *ctx, uint64_t done, uint64_t total);
    void *ctx;
    const struct backup_observer *observer; /* may be NULL */
    char report[512];                       /* out, on error: for people */
    bool copy_damaged;                      /* out, with ERR_CORRUPT: an older copy and a longer log may do */
    const struct backup_object *unread;     /* out, on error: the object of the route that was being fetched, or NULL */
    uint64_t done_bytes, total_bytes;
    struct kv_backend *tables;
    struct kv_store *store;
    struct kv_view *view;         /* out: the state */
    struct cluster_info *cluster; /* out: its members */
    uint64_t unix_ms;             /* out: when it was so */
};
/* It reaches the goal, which without a revision or time is the route's end, or it fails. ERR_NOT_FOUND: the route does not
 * have that revision. ERR_CORRUPT also if entries are missing. */
MUST_CHECK err_t backup_restore(struct backup_restore *r);
/* Replays on to a later goal, along a route from the same base backup. r->view stays as it is, and the caller releases
 * `*out`. ERR_NOT_FOUND also if the goal is not later. ERR_BUSY: r->view would keep too much compacted history. */
err_t backup_restore_later(const struct backup_restore *r, const struct backup_route *route, struct backup_goal goal,
                           struct kv_view **out, uint64_t *unix_ms);
void backup_restore_close(struct backup_restore *r); /* the files stay */
/* Removes all that a restore may have left in a place, and the place; not there: OK. */
MUST_CHECK err_t backup_restore_remove(const struct kv_place *place);

#endif
