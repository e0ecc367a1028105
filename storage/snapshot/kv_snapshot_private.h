/* kv_snapshot_private -- where the files of snapshots lie, shared by kv_manifest.c, kv_send.c,
 * kv_incoming.c and kv_swap.c only. kv_snapshot.h tells the way of a snapshot, and what a crash
 * leaves of it. */
#ifndef ORLOP_STORAGE_KV_SNAPSHOT_PRIVATE_H
#define ORLOP_STORAGE_KV_SNAPSHOT_PRIVATE_H

#include "base/digest.h"
#include "base/xxh3.h"
#include "storage/disk/dir_files.h"
#include "storage/rocksdb/kv_table_blocks.h"
#include "storage/snapshot/kv_snapshot.h"

/* Names in `place.dir`. */
#define KV_NAME          "kv"
#define KV_OLD_NAME      "kv-old"
#define KV_DAMAGED_NAME  "kv-damaged"
#define KV_MANIFEST_NAME "kv-stage.manifest"
#define KV_SEND_PREFIX   "kv-send-"
#define KV_PART_SUFFIX   ".part"

enum { KV_HASH_BYTES = 256 << 10 }; /* read at once */

/* A name that a manifest may hold: a plain file name that stays inside its directory and is none of
 * ours. */
bool kv_file_name_ok(struct bytes name);

/* "<dir>/<name>" and "<dir>/<name>/<file>" of a place. */
MUST_CHECK err_t kv_place_path(const struct kv_place *p, const char *name, char out[DIR_PATH_MAX]);
MUST_CHECK err_t kv_place_file(const struct kv_place *p, const char *name, const char *file, char out[DIR_PATH_MAX]);

/* Opens the tables in `<dir>/<name>` read-only and tells what they are. Their markers must agree
 * (kv_store.h). */
MUST_CHECK err_t kv_tables_read(const struct kv_place *p, const char *name, struct raft_log_snapshot *at,
                                int64_t *revision, unsigned *format, char *report, size_t report_size);
/* The same, and ERR_CORRUPT when that is not what the manifest says. */
MUST_CHECK err_t kv_tables_compare(const struct kv_place *p, const char *name, const struct kv_manifest *m,
                                   unsigned *format, char *report, size_t report_size);

/* The hash of a file on disk, in steps. A zeroed struct is one at rest. */
struct kv_hashing {
    struct disk *disk;
    struct disk_file *file;
    struct digest *digest; /* or: */
    struct xxh3 *quick;
    struct buf space;
    uint64_t at, bytes;
    struct kv_table_blocks *blocks; /* to be checked, too; or NULL */
};
MUST_CHECK err_t kv_hashing_start(struct kv_hashing *h, struct disk *d, const char *path, uint64_t bytes, bool quick);
/* Takes up to *budget bytes, and counts them off. *done: the hash is in `out`, `h` is at rest
 * again. ERR_CORRUPT: the file has another length. After an error `h` is at rest. */
MUST_CHECK err_t kv_hashing_step(struct kv_hashing *h, size_t *budget, bool *done, uint8_t out[KV_SHA256_BYTES]);
void kv_hashing_stop(struct kv_hashing *h);
/* After the start: what the file's tables say of their bytes is compared, too. *known false: it is no
 * table, or of a form that is not known. ERR_CORRUPT, here and from the steps: it is damaged. */
MUST_CHECK err_t kv_hashing_check_blocks(struct kv_hashing *h, bool *known);

#endif
