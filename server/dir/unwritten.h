/* unwritten -- recognizes a store that holds nothing, such as the one that a package creates when it starts the service.
 *
 * Such a store may be deleted, so whatever cannot be read counts as data. The disk's root is the data directory.
 * Nothing is changed. */
#ifndef ORLOP_SERVER_DIR_UNWRITTEN_H
#define ORLOP_SERVER_DIR_UNWRITTEN_H

#include "storage/disk/disk.h"

/* The WAL is complete from its first entry, has only ever had one member, and holds no change that a client asked for. */
bool unwritten_store(struct disk *d, const char *wal, uint64_t *cluster_id);
/* The database has applied an entry after `index`. */
bool unwritten_database_is_past(struct disk *d, uint64_t index);

#endif
