/* bbolt -- the file that etcd keeps its data in, as a format: a reader and a writer. What the
 * buckets mean is not said here but in server/etcd/etcd_db.h.
 *
 *   page 0, 1      metas: two descriptions of the file; the valid one with the larger transaction number counts
 *   any other      16 bytes {id, flags, count, overflow}, then `count` elements of 16 bytes, then keys and values;
 *                  a page owns (overflow + 1) * page size bytes
 *
 * The meta names the root of a B+tree that maps names to buckets; each bucket is a B+tree of its
 * own, or a single leaf inside of its value. Everything is little-endian. Pages that no tree
 * reaches are free; what lies behind the last allocated page (`pages`) is no part of the file: a
 * live etcd extends it ahead, and a snapshot has its SHA-256 there.
 *
 * Reading is one walk over all buckets in order. It trusts nothing: every offset is checked, depth
 * and the number of pages are bounded, no page is visited twice. A walk that came to its end has
 * made the whole integrity check that etcd's tools demand. Memory: one page per level, one record,
 * and one bit per page of the file.
 *
 * Writing needs sorted input, and no file: pages leave strictly in their order. As the metas come
 * first, and must say where the root is, the same input goes through twice: the first pass finds
 * out the shape, the second one gives the bytes. Memory: one page per level, 64 KiB for the leaf, and one record. */
#ifndef ORLOP_SERVER_ETCD_BBOLT_H
#define ORLOP_SERVER_ETCD_BBOLT_H

#include "storage/disk/disk.h"

enum {
    BBOLT_PAGE_BYTES = 4096,     /* of what is written; what is read says its own */
    BBOLT_KEY_BYTES_MAX = 32768, /* a key has at least one byte */
    /* more than any message between members holds; the format itself allows 2 GiB */
    BBOLT_VALUE_BYTES_MAX = 512 << 20,
};

/* --- reading ------------------------------------------------------------------------------------------- */

struct bbolt_reader;

struct bbolt_info {
    uint32_t page_bytes;
    /* allocated ones: pages * page_bytes is the size of the database, and not more than the
     * file's */
    uint64_t pages;
    /* The file is as the writer below made it. etcd and etcdutl commit a transaction whenever they open one for writing. */
    bool is_as_written;
};

struct bbolt_item {
    struct bytes bucket;
    struct bytes key, value; /* an empty key: here the bucket begins */
    uint64_t value_at;       /* its offset in the file */
};

/* False: bbolt_open() refuses every file with these first bytes. */
bool bbolt_may_begin_with(struct bytes head);
/* `d` is borrowed until bbolt_close(). ERR_NOT_FOUND: no such file. ERR_CORRUPT: not a file of this kind, or one that
 * ends too early; `report` says what and where. */
MUST_CHECK err_t bbolt_open(struct disk *d, const char *path, char *report, size_t report_size,
                            struct bbolt_reader **out);
void bbolt_close(struct bbolt_reader *r); /* NULL is fine */
const struct bbolt_info *bbolt_info(const struct bbolt_reader *r);

/* The next item in the order of the file: buckets by name, each with its beginning first, then its
 * records by key. Borrowed until the next call. ERR_NOT_FOUND: the end. ERR_CORRUPT: bbolt_report()
 * says what and where, and the reader gives nothing any more. Buckets inside of buckets, which etcd
 * never makes, count as damage. */
MUST_CHECK err_t bbolt_next(struct bbolt_reader *r, struct bbolt_item *out);
/* The next item will be the beginning of `bucket`; empty: of the first one. Begins a new walk: only
 * one from the first bucket checks everything. ERR_NOT_FOUND: no such bucket. */
MUST_CHECK err_t bbolt_seek(struct bbolt_reader *r, struct bytes bucket);
/* by this walk, of info.pages at most: how far it is */
uint64_t bbolt_pages_seen(const struct bbolt_reader *r);
/* a sentence with page and offset; "" without damage */
const char *bbolt_report(const struct bbolt_reader *r);

/* --- writing ------------------------------------------------------------------------------------------- */

struct bbolt_writer;

struct bbolt_shape {
    uint64_t root, pages;
};
static inline uint64_t bbolt_shape_bytes(const struct bbolt_shape *s)
{
    return s->pages * BBOLT_PAGE_BYTES;
}

/* `shape` NULL: the first pass, which writes nothing. Otherwise what the first pass gave, and pages are appended to
 * `out` (borrowed) as they are complete: at most about one leaf and one page per level with each call. The caller
 * takes them away whenever it likes. */
struct bbolt_writer *bbolt_writer_new(const struct bbolt_shape *shape, struct buf *out);
void bbolt_writer_free(struct bbolt_writer *w); /* NULL is fine */
/* Names ascend, and so do the keys of a bucket, without duplicates; sizes are within the limits
 * above. (Asserted: the caller has its records from tables that are sorted.) A bucket ends with the
 * next one. */
void bbolt_writer_bucket(struct bbolt_writer *w, struct bytes name);
void bbolt_writer_put(struct bbolt_writer *w, struct bytes key, struct bytes value);
/* Ends the file. ERR_CORRUPT: the second pass was not the same as the first. */
MUST_CHECK err_t bbolt_writer_finish(struct bbolt_writer *w, struct bbolt_shape *shape);

#endif
