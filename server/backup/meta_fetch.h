/* backup_meta_fetch -- downloads only the table `meta` of a base backup, which has its users and leases. Blocks. */
#ifndef ORLOP_SERVER_BACKUP_META_FETCH_H
#define ORLOP_SERVER_BACKUP_META_FETCH_H

#include "server/backup/catalog.h"
#include "storage/rocksdb/kv_meta_reader.h"

/* The files go into the new directory `dir`, unsynced, and the caller removes it. t->report says why on any error, also on
 * one of the reader. */
err_t backup_meta_fetch(struct backup_target *t, const struct backup_object *copy, struct disk *disk, const char *dir,
                        struct kv_meta_reader **out);

#endif
