/* backup_lineage -- what the history of every writer of a cluster has, from one pass over the catalog. Pure.
 *
 * backup_history_find() for each writer would take quadratic time. Here a writer inherits from its parent instead. */
#ifndef ORLOP_SERVER_BACKUP_LINEAGE_H
#define ORLOP_SERVER_BACKUP_LINEAGE_H

#include "server/backup/catalog.h"

struct backup_lineage {
    const struct backup_catalog *catalog; /* borrowed */
    uint64_t cluster, ancestor;
    struct backup_heritage *of; /* for each object of the catalog */
};

void backup_lineage_init(struct backup_lineage *l, const struct backup_catalog *c, uint64_t cluster, uint64_t ancestor);
void backup_lineage_deinit(struct backup_lineage *l);
/* backup_history_reach() of the ancestor, in the history that ends with this writer. */
uint64_t backup_lineage_reach(const struct backup_lineage *l, uint64_t writer);
/* The newest base backup of that history up to this entry; NULL: none. */
const struct backup_object *backup_lineage_copy(const struct backup_lineage *l, uint64_t writer, uint64_t last);
/* The base backup before this one in its history; NULL: none. */
const struct backup_object *backup_lineage_older_copy(const struct backup_lineage *l, const struct backup_object *copy);

#endif
