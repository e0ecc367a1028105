/* kv_snapshot -- the tables of one member, carried to another as files.
 *
 * A follower that lags behind the leader's log gets the leader's tables as they are on disk. The
 * follower pulls: it is told the manifest, asks for chunks as fast as it can store them, and
 * decides alone when it has everything.
 *
 * Sender                                            Receiver
 *   kv_send_new      a checkpoint of the tables       kv_incoming_open    the manifest is kept, files from an earlier try too
 *   kv_send_step ... hashes it                        kv_incoming_next    what to ask for
 *   kv_send_manifest announce this                    kv_incoming_write   an answer
 *   kv_send_read ... answers                          kv_incoming_step .. syncs, reads back and hashes what is complete
 *   kv_send_free     removes it                       kv_incoming_finish  opens it and compares it with the manifest
 *                                                     (log write)      raft_log_append with `snapshot`, synced
 *                                                     kv_swap          the tables are these from now on
 *                                                     kv_swap_clean    the old ones may go
 *
 * In the member's directory (`place.dir`):
 *   kv/                 the tables in use
 *   kv-send-<n>/        checkpoints being sent; leftovers go at start
 *   kv-stage.manifest   the set being received, written before its first file
 *   kv-stage/           its files: `<name>.part` until it is complete and synced, then `<name>`
 *   kv-old/             the tables before the swap, until the new ones have been opened
 *   kv-load/, -db/      tables being filled from the file of an etcd, and that file; leftovers go at start
 *   kv-damaged/         tables that failed their checksums, until others are in use
 *
 * This order must hold: (1) the incoming set is complete, synced, its bytes read back and hashed,
 * its tables opened; (2) one log write with the snapshot record and a state whose commit is at or
 * above it, synced; (3) kv -> kv-old, directory synced, kv-stage -> kv, directory synced; (4)
 * acknowledge. A crash
 *   before (2)   leaves the old tables in use and an incoming set that the next kv_incoming_open() goes on with;
 *   after (2)    is found at start by raft_log_open (rec.restore_pending): kv_swap_recover() finishes from the incoming set, and
 *                says what is wrong when that is missing or damaged: then the member asks for another (boot.h), or must stop;
 *   inside (3)   leaves kv empty and kv-old full: kv_swap_settle(), called before the tables are opened, puts the old
 *                ones back, and the log says that the swap is still to be done.
 *
 * Nothing from another member is trusted: names are plain file names, counts and sizes are capped,
 * a chunk is taken only if it is the one that was asked for, and every byte is covered by a hash
 * of the manifest, which carries its own. */
#ifndef ORLOP_STORAGE_KV_SNAPSHOT_H
#define ORLOP_STORAGE_KV_SNAPSHOT_H

#include "storage/disk/disk.h"
#include "storage/kv/kv_backend.h"
#include "storage/wal/raft_log.h"

#define KV_INCOMING_NAME "kv-stage"

enum {
    KV_CHUNK_BYTES_MAX = 1 << 20, /* of one answer */
    KV_FILE_NAME_MAX = 63,
    KV_FILES_MAX = 65536,             /* some 4 TiB of tables */
    KV_MANIFEST_BYTES_MAX = 16 << 20, /* encoded; KV_FILES_MAX long names take 10 MiB */
    KV_SHA256_BYTES = 32,
};
#define KV_SNAPSHOT_BYTES_MAX ((uint64_t)1 << 46)

/* Where the tables of a member live. Borrowed for the life of whatever is made from it. */
struct kv_place {
    struct disk *disk;
    const char *dir; /* on it; "member" */
    /* Opens the tables in `<dir>/<name>`. read_only: no file there may change. */
    err_t (*open)(void *ctx, const char *name, bool read_only, char *report, size_t report_size,
                  struct kv_backend **out);
    void *ctx;
};

/* --- the manifest -------------------------------------------------------------------------------------- */

/* The capability of members that take a manifest with the quick hashes. */
#define KV_QUICK_HASHES "snapshot-xxh3"

struct kv_manifest_file {
    char name[KV_FILE_NAME_MAX + 1];
    uint64_t bytes;
    uint8_t hash[KV_SHA256_BYTES]; /* or the 16 bytes of an XXH3, and zeros */
};
struct kv_manifest {
    struct raft_log_snapshot at; /* index, term and configuration of the tables */
    int64_t revision;
    struct kv_manifest_file *files; /* owned; ascending by name */
    size_t file_count;
    bool quick; /* the hashes of files are XXH3: for members that say KV_QUICK_HASHES */
};
void kv_manifest_copy(const struct kv_manifest *m, struct kv_manifest *out);
void kv_manifest_deinit(struct kv_manifest *m);
uint64_t kv_manifest_bytes(const struct kv_manifest *m); /* of all files */
/* NULL: it has no file of that name. */
const struct kv_manifest_file *kv_manifest_find(const struct kv_manifest *m, const char *name);
void kv_manifest_encode(const struct kv_manifest *m, struct buf *out);
/* ERR_MALFORMED: not a manifest, or one that breaks a cap above. */
MUST_CHECK err_t kv_manifest_decode(struct bytes in, struct kv_manifest *out);

/* --- sending ------------------------------------------------------------------------------------------- */

struct kv_send;

/* Freezes the tables into `kv-send-<number>` (a flush and some links: some 10 ms; where the file
 * system has no links, a copy of everything) and reads from the copy what it is. May run while
 * another thread writes. `number` must be new since the start of the member.
 * `tables` must stay open until kv_send_free(). From here on: any thread, one at a time. */
MUST_CHECK err_t kv_send_new(const struct kv_place *p, struct kv_backend *tables, uint64_t number, char *report,
                             size_t report_size, struct kv_send **out);
/* Reads up to about `bytes_max` bytes (some ms per 10 MiB): the files, for their hashes, and on the way
 * what each block says of itself, so that nothing damaged is sent on. Where the blocks are not
 * known (kv_table_blocks.h), all rows of the tables are read behind that; these must be open until
 * then. *more false: the manifest is ready. ERR_CORRUPT: the tables are damaged. */
MUST_CHECK err_t kv_send_step(struct kv_send *s, size_t bytes_max, bool *more);
/* Before the first step: whoever gets it takes XXH3 for SHA-256, and a GiB costs both sides five
 * seconds less. */
void kv_send_hash_quickly(struct kv_send *s);
/* Before the first step: SST files that `earlier` lists are not read again. It is borrowed, and is of the same open
 * tables, which never reuse a file's name. */
void kv_send_reuse_hashes(struct kv_send *s, const struct kv_manifest *earlier);
/* What it holds, before the hashes are there. */
const struct raft_log_snapshot *kv_send_at(const struct kv_send *s);
unsigned kv_send_format(const struct kv_send *s); /* its storage format: kv_store.h */
/* Borrowed until kv_send_free(); NULL while kv_send_step() has work. */
const struct kv_manifest *kv_send_manifest(const struct kv_send *s);
/* Reads `len` bytes of a file of the manifest; several threads may at once. ERR_NOT_FOUND: no such
 * file, not that long, or more than a chunk: whoever asked is not to be trusted. */
MUST_CHECK err_t kv_send_read(const struct kv_send *s, uint32_t file, uint64_t offset, size_t len, void *out);
void kv_send_free(struct kv_send *s); /* removes the copy; NULL is fine */

/* Tables that were filled here (kv_load.h), as an incoming set: copies them to where received ones
 * lie, in place of what is there; after kv_send_step() has hashed them, kv_incoming_adopt() makes
 * the set complete and durable. */
MUST_CHECK err_t kv_send_to_stage(const struct kv_place *p, struct kv_backend *tables, char *report, size_t report_size,
                                  struct kv_send **out);
MUST_CHECK err_t kv_incoming_adopt(const struct kv_place *p, const struct kv_manifest *m);
/* Where tables are filled, in `place.dir`, and the file that they are filled from. Removes the
 * first, and the other one too with `file`. */
#define KV_LOAD_NAME    "kv-load"
#define KV_LOAD_FILE    "kv-load-db/db"
#define KV_LOAD_SCRATCH "kv-load-db/rows"
MUST_CHECK err_t kv_load_discard(const struct kv_place *p, bool file);

/* --- receiving ----------------------------------------------------------------------------------------- */

struct kv_incoming;

struct kv_chunk {  /* of one file */
    uint32_t file; /* position in the manifest */
    uint64_t offset;
    size_t len;
};

/* Begins to receive `m` (copied), or goes on: files of an earlier set that may be the same ones
 * stay and are checked by kv_incoming_step(), everything else that lies there is removed.
 * ERR_NO_SPACE: it does not fit on the disk with `reserve_bytes` to spare, nothing was changed. */
MUST_CHECK err_t kv_incoming_open(const struct kv_place *p, const struct kv_manifest *m, uint64_t reserve_bytes,
                                  struct kv_incoming **out);
void kv_incoming_free(struct kv_incoming *s); /* keeps the files; NULL is fine */
const struct kv_manifest *kv_incoming_manifest(const struct kv_incoming *s);
/* Reads back and hashes up to `bytes_max` bytes of files that are all there. *more: there is more
 * of that to do now. ERR_CORRUPT: a file that came in this time is not what the manifest says; it
 * will be asked for again, but whoever sent it is not to be trusted. */
MUST_CHECK err_t kv_incoming_step(struct kv_incoming *s, size_t bytes_max, bool *more);
/* The next chunk to ask for; false: everything was asked for, or the files found are still being
 * checked. Several may be on their way; they must be written in this order. */
bool kv_incoming_next(struct kv_incoming *s, struct kv_chunk *out);
/* Forgets what was asked for and not written: ask again (the connection broke). */
void kv_incoming_rewind(struct kv_incoming *s);
/* An answer. ERR_MALFORMED: not the oldest unanswered chunk; nothing was changed. ERR_NO_SPACE: may
 * be tried again after kv_incoming_rewind(). */
MUST_CHECK err_t kv_incoming_write(struct kv_incoming *s, const struct kv_chunk *chunk, struct bytes data);
/* All files are there and good. */
bool kv_incoming_complete(const struct kv_incoming *s);
/* Once it is complete: opens the incoming tables and compares what they say with the manifest.
 * ERR_CORRUPT: `report` says what; the incoming set was removed. On OK it is durable and may be
 * swapped in, now or after any crash. */
MUST_CHECK err_t kv_incoming_finish(struct kv_incoming *s, char *report, size_t report_size);
unsigned kv_incoming_format(const struct kv_incoming *s); /* its storage format, after that */
/* Removes whatever came in. No kv_incoming may be open. */
MUST_CHECK err_t kv_incoming_discard(const struct kv_place *p);

/* --- swapping ------------------------------------------------------------------------------------------ */

/* At start, before the tables are opened: puts back the old tables of a swap that stopped half-way,
 * and removes what was left of sending. */
MUST_CHECK err_t kv_swap_settle(const struct kv_place *p);
/* Makes the incoming tables the ones in use: after kv_incoming_finish() and the log write, with the
 * tables closed. Then open them, and call kv_swap_clean(). Any error is final: the member stops,
 * the next start finishes. */
MUST_CHECK err_t kv_swap(const struct kv_place *p);
/* At start, with the tables closed, when the log goes on from the snapshot record `want`, which
 * they do not reach: checks the whole incoming set against its manifest and `want`, and swaps it
 * in. ERR_CORRUPT: it is missing, another one, or damaged; `report` says what, and the way out.
 * Reads all of it: seconds per GiB. */
MUST_CHECK err_t kv_swap_recover(const struct kv_place *p, const struct raft_log_snapshot *want, char *report,
                                 size_t report_size);
/* Once the tables in use have been opened: removes the old and the damaged ones, and the manifest
 * of the incoming set, which is no more. */
MUST_CHECK err_t kv_swap_clean(const struct kv_place *p);

/* Puts damaged tables, which must be closed, where nobody opens them: new ones may take their
 * place. What was set aside before and not replaced yet stays instead; what has come since is of no
 * use to anybody. */
MUST_CHECK err_t kv_set_aside(const struct kv_place *p);
MUST_CHECK err_t kv_is_set_aside(const struct kv_place *p, bool *out);

#endif
