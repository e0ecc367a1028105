/* backup_catalog -- the contents of a backup target. The names carry the metadata, so one listing is the index.
 *
 *   <cluster>/<writer>/log-<first>-<last>-<revision>-<time>-<anchor>-<hash>   a segment of the Raft log (log.h)
 *   <cluster>/<writer>/copy-<last>-<revision>-<time>                          a base backup's manifest (kv_snapshot.h)
 *   <cluster>/<writer>/after-<parent>-<last>                                  the writer that this one continues
 *   <cluster>/files/<sha256>                                                  a file that base backups share
 *
 * Notes (notes.h) are in the same directories. All but the member list are empty. Older releases ignore them.
 *
 *   source-<member>         the member whose data this writer's base backups hold
 *   alarm-<member>-<last>   a CORRUPT alarm named this member, up to this entry
 *   verified-<last>         the base backup of this entry passed a test restore
 *   expired-<last>          in a full target, the retention removed the log between the verified base backup and this one
 *   doubt-<last>            the backup needs a full upload and a test restore
 *   token-<token>           backup_token_hash() of this writer's --initial-cluster-token; with the default token, a
 *                           second note has the cluster ID of its flags; in a managed cluster, the hash of SHARED_ID
 *   members-<last>          the voters as of this entry, as in --initial-cluster
 *   origin-<reason>-<first writer>-<first revision>-<source cluster>-<source index>-<source revision>
 *                           how the history began (descent.h)
 *   replaces-<reason>-<cluster>-<writer>-<last>-<time>
 *                           the end of a history that this one takes the place of
 *
 * Numbers have 16 hexadecimal digits. In an encrypted backup, <sha256> and <hash> are keyed (keys.h).
 *
 * A writer is one period in which one member leads. It has an ID and a directory of its own, so a deposed leader, a
 * copied data directory or another cluster with the same IDs cannot overwrite its objects.
 *
 * The anchor of a segment is its newest entry with a request. A writer whose WAL has the anchor of an earlier writer
 * continues that log, and records it with `after`. So does a writer that knows the earlier one as its own cluster's
 * but whose WAL no longer reaches back; it leaves a gap, and begins with a base backup. A history is a chain of
 * writers that `after` connects.
 *
 * Every start and every change of leader adds a writer, so there may be 100,000. Code that runs for each writer, note or
 * base backup must search the sorted objects, and never scan them. */
#ifndef ORLOP_SERVER_BACKUP_CATALOG_H
#define ORLOP_SERVER_BACKUP_CATALOG_H

#include "server/backup/target.h"

enum backup_reason { /* why a history began; the numbers are in the target */
                     BACKUP_NEW = 1,
                     BACKUP_RESTORED,
                     BACKUP_FORCED,
                     BACKUP_RESUMED,  /* from older data than another history has */
                     BACKUP_GAP,      /* ahead of all other histories, but with no log that connects to them */
                     BACKUP_OUTLIVED, /* `replaces` only: that history ended a retention period ago */
};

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
        BACKUP_TOKEN,
        BACKUP_MEMBERS,
        BACKUP_ORIGIN,
        BACKUP_REPLACES,
        BACKUP_EXPIRED
    } kind;
    enum backup_trust { /* of a copy */
                        BACKUP_TRUSTED,
                        BACKUP_DISPUTED, /* the members' data differed, and this may be the wrong data */
                        BACKUP_DIVERGED, /* a CORRUPT alarm named its source: no restore starts from it */
    } trust;
    bool is_continued;      /* its writer has a descendant with a log or a copy */
    bool is_forked;         /* its writer went on beside one that continues it (fork.h) */
    uint64_t contained_in;  /* the history that has all entries of its branch (fork.h); 0: none */
    uint64_t member, token; /* notes only */
    uint64_t reason, source_cluster, source_revision; /* `origin` and `replaces` only */
    uint64_t first, last;         /* a log's entries; a copy's applied entry; `after`: the parent's last entry */
    uint64_t revision, unix_ms;   /* of its newest point */
    uint64_t parent;              /* the other writer that `after`, `origin` or `replaces` names */
    uint64_t key_id;              /* set by backup_key_usage_read() only; 0: not encrypted */
    uint64_t bytes;               /* BACKUP_BYTES_UNKNOWN: the target does not say */
    uint64_t put_unix_ms;         /* of its upload; 0: the target does not say */
    uint64_t anchor, anchor_hash; /* a log's anchor, and its backup_entry_hash(); 0: none yet */
};

struct backup_file {
    uint64_t cluster, bytes;
    uint8_t sha256[32];
    uint64_t put_unix_ms;
};

struct backup_catalog {
    struct backup_object *objects; /* by cluster, writer, kind, last, first, time */
    size_t count, cap;
    struct backup_object *notes; /* and logs that are too short for their entries; in no order */
    size_t note_count, note_cap;
    struct backup_object *merged; /* logs whose entries another log of their writer has too; not among the objects */
    size_t merged_count, merged_cap;
    struct backup_file *files; /* by cluster, hash */
    size_t file_count, file_cap;
    uint64_t founding;     /* set by a reader that acts for a managed cluster: the hash of its SHARED_ID (descent.h) */
    bool outlived_compete; /* set by a reader that cannot warn of an outlived history (descent.h) */
};

void backup_object_name(const struct backup_object *o, char out[BACKUP_NAME_MAX + 1]);
/* "2026-01-31T12:00:00Z" */
void backup_time_text(uint64_t unix_ms, char out[32]);
void backup_file_name(uint64_t cluster, const uint8_t sha256[32], char out[BACKUP_NAME_MAX + 1]);

/* Bounds the memory of a listing. A bucket that allows no deletion keeps the parts of every merged log, and lists them
 * after that log. The first few thousand are kept, for retention to remove. */
struct backup_name_filter { /* starts zeroed */
    struct backup_object log;
    size_t names, parts;
};
bool backup_name_filter_keeps(struct backup_name_filter *f, const char *name, uint64_t bytes);

/* cluster 0: all. Unknown names are ignored. */
MUST_CHECK err_t backup_catalog_read(struct backup_target *t, uint64_t cluster, struct backup_catalog *out);
MUST_CHECK err_t backup_catalog_read_writer(struct backup_target *t, uint64_t cluster, uint64_t writer,
                                            struct backup_catalog *out);
MUST_CHECK err_t backup_catalog_read_clusters(struct backup_target *t, const uint64_t *clusters, size_t count,
                                              struct backup_catalog *out);
void backup_catalog_add_note(struct backup_catalog *c, const struct backup_object *note);

/* Adjacent `objects` of a catalog. */
struct backup_span {
    struct backup_object *first, *end;
};
#define BACKUP_SPAN_EACH(o, span) for (struct backup_object *o = (span).first; o < (span).end; o++)
/* These take logarithmic time. */
struct backup_span backup_catalog_cluster(const struct backup_catalog *c, uint64_t cluster);
struct backup_span backup_catalog_writer(const struct backup_catalog *c, uint64_t cluster, uint64_t writer);
/* A writer's logs that end at this entry or later. */
struct backup_span backup_catalog_logs(const struct backup_catalog *c, uint64_t cluster, uint64_t writer,
                                       uint64_t last);
/* A writer's `after` object; NULL: it has none. */
const struct backup_object *backup_catalog_link(const struct backup_catalog *c, uint64_t cluster, uint64_t writer);
/* The same log or copy in this catalog; NULL: it is not listed. */
const struct backup_object *backup_catalog_find(const struct backup_catalog *c, const struct backup_object *o);

/* Whether one of its `objects` is the last log of its writer. */
bool backup_catalog_is_tip(const struct backup_catalog *c, const struct backup_object *o);
void backup_catalog_deinit(struct backup_catalog *c);
void backup_catalog_drop(struct backup_catalog *c, const struct backup_object *o); /* one of its `objects` */
void backup_catalog_drop_all(struct backup_catalog *c, const bool *dropped);       /* has a flag for each of them */
bool backup_catalog_has_copy(const struct backup_catalog *c);
/* NULL: it is missing, or has another size. */
const struct backup_file *backup_catalog_file(const struct backup_catalog *c, uint64_t cluster,
                                              const uint8_t sha256[32], uint64_t bytes);
/* Of all clusters, because a restored cluster usually has another ID. */
uint64_t backup_catalog_highest_revision(const struct backup_catalog *c);

/* A history: `writers` from the newest to the oldest, and so by falling ID, each valid up to its `last`. */
struct backup_history {
    struct backup_reach {
        uint64_t writer, last;
    } *writers;
    size_t count;
};
/* Whether one of its `objects` is a log or copy of a writer that no other continues, or that is forked. */
bool backup_history_ends(const struct backup_catalog *c, const struct backup_object *o);
/* The history that contains this writer's branch, or else that writer. */
uint64_t backup_history_main(const struct backup_catalog *c, uint64_t cluster, uint64_t writer);
void backup_history_find(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, struct backup_history *out);
void backup_history_deinit(struct backup_history *h);
/* Its newest base backup; NULL: none. */
struct backup_object *backup_history_copy(const struct backup_history *h, const struct backup_catalog *c,
                                          uint64_t cluster);
/* Whether the history was dormant at this time: it later resumed from older data (a forced new cluster, or a copy of a
 * data directory), while the cluster had moved on in another history. */
bool backup_history_skips(const struct backup_history *h, const struct backup_catalog *c, uint64_t cluster,
                          uint64_t unix_ms);
/* Up to which entry an object counts in this history; 0: it is no part of it. */
uint64_t backup_history_reach(const struct backup_history *h, const struct backup_object *o);

#endif
