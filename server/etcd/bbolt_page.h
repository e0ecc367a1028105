/* The bytes of a bbolt file, as they lie there (little-endian, like every platform we build for).
 * Only bbolt_read.c and bbolt_write.c include this. */
#ifndef ORLOP_SERVER_ETCD_BBOLT_PAGE_H
#define ORLOP_SERVER_ETCD_BBOLT_PAGE_H

#include <assert.h>

#include "base/fnv.h"
#include "server/etcd/bbolt.h"

enum { PAGE_BRANCH = 0x01, PAGE_LEAF = 0x02, PAGE_META = 0x04, PAGE_FREELIST = 0x10 };

enum {
    /* a tree of 4 KiB pages and short keys has 7 when it fills 2^64 bytes */
    BBOLT_LEVELS_MAX = 32,
    FREELIST_COUNT_ELSEWHERE = 0xffff, /* then the number is the first one of the list */
};

struct page_header {
    uint64_t id;
    uint16_t flags, count;
    uint32_t overflow; /* further pages that belong to this one */
};

struct leaf_element { /* the value stands behind the key */
    uint32_t is_bucket;
    uint32_t pos; /* from the first byte of this element to the key; also in a branch */
    uint32_t key_len, value_len;
};

struct branch_element {
    uint32_t pos, key_len;
    uint64_t child;
};

struct bucket_value {
    uint64_t root; /* 0: the only leaf follows */
    uint64_t sequence;
};

struct meta_page {
    struct page_header header;
    uint32_t magic, version, page_bytes, flags;
    struct bucket_value names;
    uint64_t freelist, pages, txid;
    uint64_t checksum; /* of everything between the header and here */
};

enum { BBOLT_WRITTEN_TXID = 2 }; /* of the newer meta of every file that is written here */

#define META_MAGIC   0xED0CDAED
#define META_VERSION 2
#define NO_FREELIST  UINT64_MAX

static_assert(sizeof(struct page_header) == 16, "on disk");
static_assert(sizeof(struct leaf_element) == 16 && sizeof(struct branch_element) == 16, "on disk");
static_assert(sizeof(struct bucket_value) == 16, "on disk");
static_assert(sizeof(struct meta_page) == 16 + 64, "on disk");

static inline uint64_t meta_checksum(const struct meta_page *m)
{
    return fnv_hash(bytes_of(&m->magic, offsetof(struct meta_page, checksum) - offsetof(struct meta_page, magic)));
}

#endif
