/* etcd_db_import -- a backend file that an etcd sent becomes an incoming set of tables, as if one
 * of our members had sent those (storage/snapshot/kv_snapshot.h): from here on both go the same way.
 *
 *   kv-load-db/db    the file, put there by whoever received it
 *   kv-load/         tables being filled from it
 *   kv-stage/        their files, with a manifest
 *
 * In steps, which block on the disk. What an end in the middle leaves behind is removed by the next
 * one, or at the next start. */
#ifndef ORLOP_SERVER_ETCD_ETCD_DB_IMPORT_H
#define ORLOP_SERVER_ETCD_ETCD_DB_IMPORT_H

#include "storage/snapshot/kv_snapshot.h"

struct etcd_db_import;

struct etcd_db_import *etcd_db_import_new(const struct kv_place *p);
void etcd_db_import_free(struct etcd_db_import *s); /* NULL is fine */
/* Goes on for about `bytes_max` bytes. *more false: the set is complete, verified and durable, and
 * the file is gone. On error it is gone, too, and `report` says what was wrong. */
MUST_CHECK err_t etcd_db_import_step(struct etcd_db_import *s, size_t bytes_max, bool *more, char *report,
                                     size_t report_size);
/* What came in, once there is no more. */
const struct raft_log_snapshot *etcd_db_import_at(const struct etcd_db_import *s, int64_t *revision);

#endif
