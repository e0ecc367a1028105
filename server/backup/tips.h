/* backup_tips -- how the earlier writers of a cluster ended: the logs that a new writer may continue. Pure.
 *
 * Finding them takes time in proportion to the catalog, so it is done with the listing, off the event loop. */
#ifndef ORLOP_SERVER_BACKUP_TIPS_H
#define ORLOP_SERVER_BACKUP_TIPS_H

#include "server/backup/catalog.h"

struct backup_tip { /* the last log of a writer; the fields are those of struct backup_object */
    uint64_t writer, last, revision, unix_ms, anchor, anchor_hash, contained_in;
    uint64_t copy_unix_ms; /* of the newest base backup in its history; 0: none */
};

struct backup_tips {
    struct backup_tip *all; /* newest first */
    size_t count;
    struct backup_tip known; /* the newest whose history has the known writer; `writer` 0: none */
};

/* `known_writer` has led this member's cluster; 0: none is known. */
void backup_tips_find(const struct backup_catalog *c, uint64_t cluster, uint64_t known_writer, struct backup_tips *out);
void backup_tips_deinit(struct backup_tips *t);

#endif
