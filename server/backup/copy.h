/* backup_copy -- base backups ("copies" in the target's names): upload, check and retention. All calls block. */
#ifndef ORLOP_SERVER_BACKUP_COPY_H
#define ORLOP_SERVER_BACKUP_COPY_H

#include "server/backup/alarms.h"
#include "server/backup/manifests.h"
#include "storage/snapshot/kv_snapshot.h"

struct backup_copy {
    struct backup_target *target;
    uint64_t cluster, writer, member;
    struct backup_alarms alarms; /* to be noted in the target */
    uint64_t unix_ms;            /* when `send` was frozen */
    struct kv_send *send;        /* borrowed */
    bool put_all;                /* also upload the files that the target has: they may be corrupt */
    uint64_t renew_ms;           /* a file of this age is uploaded again, before it expires; 0: nothing expires */
    /* After each MiB that it has read. `left_bytes`: at most so many are still to be uploaded. */
    void (*pause)(void *ctx, uint64_t left_bytes);
    err_t (*await_permit)(void *ctx); /* before the manifest; an error ends the base backup */
    void *ctx;
    uint64_t put_bytes; /* out: uploaded */
    uint64_t last;      /* out: its applied entry */
};
/* Uploads the notes, the files that are missing or due, and last the manifest. A file in the target had its hash
 * checked when it was uploaded, so a base backup costs only what has changed. */
MUST_CHECK err_t backup_copy_put(struct backup_copy *c);

/* Whether its manifest can be read, and the catalog has all its files. If not, the target's report says why. */
MUST_CHECK err_t backup_copy_is_whole(struct backup_target *t, const struct backup_catalog *c,
                                      const struct backup_object *copy, bool *out);
/* Drops the newest base backups of this writer's history from the catalog of one cluster, until one has all its
 * files. That one can be restored, as far as names and sizes tell. */
MUST_CHECK err_t backup_copies_check(struct backup_target *t, uint64_t writer, struct backup_catalog *c);

/* Files that no manifest named at the last retention. A base backup in progress may be about to name them, so they are
 * removed only if the next retention finds the same. */
struct backup_garbage {
    struct backup_file *files;
    size_t count;
    struct backup_manifests manifests;
    uint64_t checked; /* the entry of the copy whose checksums were read last */
};
void backup_garbage_deinit(struct backup_garbage *g);

struct backup_retention {
    struct backup_target *target;
    uint64_t cluster, writer; /* only what belongs to the history of this writer alone is removed */
    uint64_t now_unix_ms, keep_ms;
    uint64_t copy_every_ms; /* the usual time from one copy to the next, with the time that a copy takes */
    bool keep_verified;     /* the newest verified copy stays, with all that follows it */
    /* NULL, or the base backup that cannot be uploaded, which may be empty. Its files stay. Of what follows the verified
     * copy, the expired part then goes too, once the oldest copy that stays has passed its checksums. */
    const struct kv_manifest *blocked;
    uint64_t blocked_ms;            /* for how long, on the monotonic clock */
    struct backup_garbage *garbage; /* kept from one call to the next */
    uint64_t oldest_unix_ms;        /* out: the history has been written for keep_ms since this time; 0: not yet */
    uint64_t removed;               /* out: objects */
    uint64_t lost_unix_ms;          /* out: of the newest base backup within keep_ms that has lost an object; 0: none */
};
/* Every point of the last keep_ms can still be restored afterwards. A copy counts as old only if the wall clock says so
 * and the copies after it span that much time in steps of about copy_every_ms. A longer step counts as zero, because a
 * clock that jumped cannot be told from an outage, unless it is the fourth such step in a row.
 * ERR_CONFIG: part of the backup needs a key that the target was not given, and nothing was removed. */
MUST_CHECK err_t backup_retain(struct backup_retention *r);

#endif
