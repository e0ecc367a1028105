/* backup_target -- a place for backups: named objects that appear whole or not at all.
 *
 *   file:///dir          target_file.c   a folder, also one on a network file system
 *   s3://bucket/prefix   target_s3.c     any store that speaks S3
 *
 * target_apart.c stands before both, so that one that hangs holds up nobody, and target_encrypted.c before that. A member
 * puts bucket.h between those two.
 *
 * Names are "<folder>/<folder>/<name>" of lower-case letters, digits and '-'. Calls block for as
 * long as the place takes, and end soon after *stop was set, with ERR_STOPPED. One thread at a time
 * may use a target; several targets may name the same place. */
#ifndef ORLOP_SERVER_BACKUP_TARGET_H
#define ORLOP_SERVER_BACKUP_TARGET_H

#include <stdatomic.h>

#include "base/buf.h"
#include "base/err.h"
#include "server/backup/keys.h"

struct backup_target;
struct backup_bucket;

struct backup_source { /* the bytes of an object; borrowed for the call */
    uint64_t bytes;
    bool is_in_memory;  /* so every read gives the same bytes, and nothing has to be checked */
    uint8_t sha256[32]; /* otherwise: what is read must have this hash */
    /* Appends `len` bytes from `at`. */
    err_t (*read)(void *ctx, uint64_t at, size_t len, struct buf *out);
    void *ctx;
    bool only_new;         /* put() fails atomically with ERR_EXISTS if the name is taken; not with encryption */
    bool keeps_connection; /* put() fails with ERR_BUSY unless it can use the connection of `is_connected` */
};

struct backup_target_ops {
    /* durable on OK */
    err_t (*put)(struct backup_target *t, const char *name, const struct backup_source *s);
    /* Gives the object in parts. ERR_NOT_FOUND. ERR_CONFIG: its key is missing, or it is not encrypted and must be.
     * An error of `take` ends it and is returned. */
    err_t (*get)(struct backup_target *t, const char *name, err_t (*take)(void *ctx, struct bytes part), void *ctx);
    /* Every name that begins with `prefix` ("" or whole folders, "a/b/"), in any order. */
    err_t (*list)(struct backup_target *t, const char *prefix, void (*each)(void *ctx, const char *name), void *ctx);
    err_t (*remove)(struct backup_target *t, const char *name); /* gone already: OK */
    void (*close)(struct backup_target *t);
};

enum { BACKUP_NAME_MAX = 255, BACKUP_PART_BYTES = 1 << 20 };

#define BACKUP_BYTES_UNKNOWN UINT64_MAX

/* For sums, to which an unknown size adds nothing. */
static inline uint64_t backup_known_bytes(uint64_t bytes)
{
    return bytes == BACKUP_BYTES_UNKNOWN ? 0 : bytes;
}

/* The last results of fork.h, each of which has cost a download. */
struct backup_comparisons {
    struct backup_comparison {
        uint64_t writer, anchor_hash;
        enum backup_match { BACKUP_MATCH_UNKNOWN, BACKUP_MATCH_DIFFERS, BACKUP_MATCH_EQUAL } match;
    } ring[256];
    size_t count;
};

struct backup_target {
    const struct backup_target_ops *ops;
    const atomic_bool *stop;
    /* how long the object is whose name list() is just giving, where it knows */
    uint64_t listed_bytes;
    uint64_t listed_unix_ms; /* when that object was written; 0: not known */
    size_t listed_names;     /* how many names the last list() has downloaded */
    /* S3 only. Set by the caller: read each name's last version up to this time, even if it was deleted. 0: none. */
    uint64_t versions_unix_ms;
    char lists_after[BACKUP_NAME_MAX + 1]; /* set by the caller: list() may leave out the names up to this one */
    /* S3 only: no connection was opened since the last list() with `lists_after` (future.h) */
    bool is_connected;
    bool lists_first_only; /* a bare S3 target only. Set by the caller: list() may end after the lowest name */
    bool versioned;        /* a bare S3 target only: a response has shown that the bucket keeps versions */
    bool removes_unseen;   /* a bare directory only. Set by the caller: remove() also acts in a newly mounted one */
    uint64_t device;       /* st_dev of a directory at the last list(); 0: none */
    uint64_t volume;       /* likewise, its mounts_volume_of() */
    const struct backup_keys *keys; /* NULL: none */
    bool accepts_plain;             /* get() gives unencrypted objects; by default only if put() writes them */
    bool hides_key_file;            /* the user did not pass --backup-key-file, so reports do not name it */
    uint64_t key_id;                /* of the object of the last get(), once its header was read */
    char report[512];               /* of the last error, for people; "" when err_text() says it all */
    struct backup_comparisons compared;
};

struct backup_access {
    const char *url;
    const struct backup_keys *keys; /* borrowed until the target is closed; NULL: none */
    bool instance_role;             /* S3 only: take the credentials of the EC2 instance, and no others */
    struct backup_bucket *bucket;   /* borrowed until the target is closed; NULL: none */
    const char *variables;          /* S3 only: lines of NAME=VALUE that override the environment; NULL: none */
    /* A directory only: put() of "a/b/c" gives ERR_NOT_FOUND unless "a" exists, which a put() of "a/b" creates. */
    bool needs_top_folder;
    atomic_size_t *progress; /* grows during calls that advance, for another thread; borrowed; may be NULL */
};

static inline bool backup_url_is_s3(const char *url)
{
    return strncmp(url, "s3:", 3) == 0;
}

/* ERR_CONFIG: `report` says what is wrong with the URL or the settings around it. Nothing is asked
 * of the place yet. */
MUST_CHECK err_t backup_target_open(const struct backup_access *a, const atomic_bool *stop, char *report,
                                    size_t report_size, struct backup_target **out);
/* The same without encryption, and with calls on the caller's thread, which a network file system may block for ever. */
MUST_CHECK err_t backup_target_open_bare(const struct backup_access *a, const atomic_bool *stop, char *report,
                                         size_t report_size, struct backup_target **out);
void backup_target_close(struct backup_target *t); /* NULL is fine */

/* An object that is in memory. The source borrows `content`. */
struct backup_source backup_source_of(struct bytes *content);
MUST_CHECK err_t backup_target_put_bytes(struct backup_target *t, const char *name, struct bytes content);
/* ERR_EXISTS: the name is taken. */
MUST_CHECK err_t backup_target_create_bytes(struct backup_target *t, const char *name, struct bytes content);
/* The same way back; ERR_TOO_LARGE above `bytes_max`. */
MUST_CHECK err_t backup_target_get_bytes(struct backup_target *t, const char *name, size_t bytes_max, struct buf *out);
/* Sets the report, and returns ERR_CONFIG. */
err_t backup_target_lacks_key(struct backup_target *t, uint64_t key_id);
static inline const char *backup_target_why(const struct backup_target *t, err_t err)
{
    return t->report[0] != '\0' ? t->report : err_text(err);
}

MUST_CHECK err_t target_file_open(const char *dir, bool needs_top_folder, const atomic_bool *stop,
                                  struct backup_target **out);
MUST_CHECK err_t target_s3_open(const char *place, const struct backup_access *a, const atomic_bool *stop, char *report,
                                size_t report_size, struct backup_target **out);
/* Takes both; `behind_stop` is what the target behind looks at. */
struct backup_target *target_apart_new(struct backup_target *behind, atomic_bool *behind_stop, const atomic_bool *stop,
                                       atomic_size_t *progress);
/* Takes `behind`, and borrows `keys`. */
struct backup_target *target_encrypted_new(struct backup_target *behind, const struct backup_keys *keys);

#endif
