/* db_file -- a state as a backend file of etcd's. */
#ifndef ORLOP_SERVER_BUILDER_DB_FILE_H
#define ORLOP_SERVER_BUILDER_DB_FILE_H

#include "server/builder/task.h"
#include "storage/disk/disk.h"
#include "storage/kv/kv_store.h"

/* Writes and syncs the file, with progress. `with_hash`: its SHA-256 stands at the end, as in a
 * snapshot file. */
MUST_CHECK err_t db_file_write(struct task *task, struct disk *d, const char *path, struct kv_view *view,
                               bool with_hash);

#endif
