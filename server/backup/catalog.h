/* backup_catalog -- what is in a backup target. The names say it all: one listing is the index.
 *
 *   <cluster>/<writer>/log-<first>-<last>-<revision>-<time>-<anchor>-<hash>   entries of the raft log (log.h)
 *   <cluster>/<writer>/copy-<last>-<revision>-<time>                          the manifest of a full copy (kv_snapshot.h)
 *   <cluster>/<writer>/after-<parent>-<last>                                  what came before: see below
 *   <cluster>/files/<sha256>                                                  a file of full copies, shared by all of them
 *
 * Notes (notes.h) are empty objects. Older releases ignore them.
 *
 *   <cluster>/<writer>/source-<member>         the member whose data this writer's full copies hold
 *   <cluster>/<writer>/alarm-<member>-<last>   a CORRUPT alarm named this member, up to this entry
 *   <cluster>/<writer>/verified-<last>         the full copy of this entry passed a test restore
 *   <cluster>/<writer>/token-<token>           backup_token_hash() of this writer's --initial-cluster-token; with the
 *                                              default token, a second note has the cluster ID of its flags
 *   <cluster>/<writer>/doubt-<last>            the backup needs a full upload and a test restore
 *
 * In an encrypted backup, <sha256> and <hash> are keyed (keys.h).
 *
 * All numbers have 16 hexadecimal digits. A writer is one stint of one member as the leader, with
 * an id of its own that begins with the time, so nobody ever writes where somebody else does: two
 * leaders that both take themselves for the only one, a copied data directory or another cluster
 * with the same ids cannot spoil each other's backups.
 *
 * A writer whose raft log holds the newest entry of an earlier one (compared by the hash in its
 * name, the anchor) goes on where that one ended, and says so with `after`. So does one that has
 * itself written to that history, and knows no more where it ended: there is a gap, and a full copy
 * behind it. The way back along these is a history. */
#ifndef ORLOP_SERVER_BACKUP_CATALOG_H
#define ORLOP_SERVER_BACKUP_CATALOG_H

#include "server/backup/target.h"

enum { BACKUP_WRITER_RANDOM_BITS = 20 }; /* of a writer's ID; the bits above are its start in Unix milliseconds */

struct backup_object {
    uint64_t cluster, writer;
    enum backup_kind {
        BACKUP_LOG,
        BACKUP_COPY,
        BACKUP_AFTER,
        BACKUP_SOURCE,
        BACKUP_ALARM,
        BACKUP_VERIFIED,
        BACKUP_DOUBT,
        BACKUP_TOKEN
    } kind;
    enum backup_trust { /* of a copy */
                        BACKUP_TRUSTED,
                        BACKUP_DISPUTED, /* the members' data differed, and it is not known whether this was the wrong data */
                        BACKUP_DIVERGED, /* a CORRUPT alarm named its source: no restore starts from it */
    } trust;
    uint64_t member, token; /* notes only */
    /* entries in a log; the applied one of a copy; `after`: of the parent, up to here */
    uint64_t first, last;
    uint64_t revision, unix_ms; /* of the newest moment in it */
    uint64_t parent;            /* `after` only */
    uint64_t key_id;            /* set by backup_key_usage_read() only; 0: not encrypted */
    uint64_t bytes;             /* BACKUP_BYTES_UNKNOWN: the target does not say */
    uint64_t anchor,
        /* log: the newest entry with contents up to `last`, and backup_entry_hash() of it; 0: none
         * yet */
        anchor_hash;
};

struct backup_file {
    uint64_t cluster, bytes;
    uint8_t sha256[32];
};

struct backup_catalog {
    struct backup_object *objects; /* by cluster, writer, kind, last, first, time */
    size_t count, cap;
    struct backup_object *notes; /* and logs that are too short for their entries; in no order */
    size_t note_count, note_cap;
    struct backup_file *files; /* by cluster, hash */
    size_t file_count, file_cap;
};

void backup_object_name(const struct backup_object *o, char out[BACKUP_NAME_MAX + 1]);
void backup_file_name(uint64_t cluster, const uint8_t sha256[32], char out[BACKUP_NAME_MAX + 1]);

/* cluster 0: all. Names that are none of ours are passed over. */
MUST_CHECK err_t backup_catalog_read(struct backup_target *t, uint64_t cluster, struct backup_catalog *out);
MUST_CHECK err_t backup_catalog_read_writer(struct backup_target *t, uint64_t cluster, uint64_t writer,
                                            struct backup_catalog *out);
void backup_catalog_deinit(struct backup_catalog *c);
/* One of another size than `bytes` is not there. */
bool backup_catalog_has_file(const struct backup_catalog *c, uint64_t cluster, const uint8_t sha256[32],
                             uint64_t bytes);
/* Of all clusters, because a restored cluster usually has another ID. */
uint64_t backup_catalog_highest_revision(const struct backup_catalog *c);

/* A history: `writers` from the newest to the oldest, each good up to its `last`. */
struct backup_history {
    struct backup_reach {
        uint64_t writer, last;
    } * writers;
    size_t count;
};
/* Whether this log or copy belongs to a writer from whose end nobody went on. */
bool backup_history_ends(const struct backup_catalog *c, const struct backup_object *o);
void backup_history_find(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, struct backup_history *out);
void backup_history_deinit(struct backup_history *h);
/* The newest full copy in it; NULL: none. */
struct backup_object *backup_history_copy(const struct backup_history *h, const struct backup_catalog *c,
                                          uint64_t cluster);
/* Whether the history was dormant at this time: it later resumed from older data (a forced new cluster, or a copy of a
 * data directory), while the cluster had moved on in another history. */
bool backup_history_skips(const struct backup_history *h, const struct backup_catalog *c, uint64_t cluster,
                          uint64_t unix_ms);
/* Up to which entry an object counts in this history; 0: it is no part of it. */
uint64_t backup_history_reach(const struct backup_history *h, const struct backup_object *o);

#endif
