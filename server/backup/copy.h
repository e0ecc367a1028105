/* backup_copy -- full copies in a backup: putting one there, and removing what is too old. Both
 * block; a worker thread calls them. */
#ifndef ORLOP_SERVER_BACKUP_COPY_H
#define ORLOP_SERVER_BACKUP_COPY_H

#include "server/backup/alarms.h"
#include "server/backup/catalog.h"
#include "storage/snapshot/kv_snapshot.h"

struct backup_copy {
    struct backup_target *target;
    uint64_t cluster, writer, member;
    uint64_t token;              /* backup_token_hash() */
    uint64_t identity;           /* backup_owner.token */
    struct backup_alarms alarms; /* to be noted in the target */
    uint64_t unix_ms;            /* when `send` was frozen */
    struct kv_send *send;        /* borrowed */
    bool put_all;                /* also what is there: it may be damaged */
    uint64_t put_bytes;          /* out: what had to travel */
    uint64_t last;               /* out: its applied entry */
};
/* Puts the notes, the files that are small or not there, then the manifest, which makes it a copy. A file that is there
 * was put with its hash checked, so a copy costs what has changed. */
MUST_CHECK err_t backup_copy_put(struct backup_copy *c);

/* Takes the newest copies of this writer's history out of the catalog (of one cluster) as long as
 * their files are not all there. What it leaves can be restored, as far as names and sizes tell. */
MUST_CHECK err_t backup_copies_check(struct backup_target *t, uint64_t writer, struct backup_catalog *c);

/* Files that nothing named when they were last looked at. A copy that is under way may be about to
 * name them: they go when that is still so the next time. */
struct backup_garbage {
    struct backup_file *files;
    size_t count;
};

struct backup_retention {
    struct backup_target *target;
    uint64_t cluster, writer; /* only what belongs to the history of this writer alone is removed */
    uint64_t now_unix_ms, keep_ms;
    uint64_t copy_every_ms;         /* the usual time from one copy to the next, with the time that a copy takes */
    bool keep_verified;             /* the newest verified copy stays, with all that follows it */
    struct backup_garbage *garbage; /* kept from one call to the next */
    uint64_t removed;               /* out: objects */
};
/* Every moment of the last keep_ms can still be restored afterwards. A copy counts as old only if the wall clock says so
 * and the copies after it span that much time in steps of about copy_every_ms. A longer step counts as zero, because a
 * clock that jumped cannot be told from an outage. ERR_CONFIG: part of the backup needs a key that the target was not
 * given, and nothing was removed. */
MUST_CHECK err_t backup_retain(struct backup_retention *r);

#endif
