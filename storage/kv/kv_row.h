/* kv_row -- the bytes of the key space's rows.
 *
 * latest        user key -> header of 36 bytes {create 8, main 8, version 8, lease 8, sub 4}, value
 *               or, in format 2, a reference: the header with the top bit of `create` set, value length 4.
 *               Its value is in history's record (main, sub).
 * key_history   escaped user key, ~main 8, ~sub 4 (both big-endian, so that newer versions come first)
 *               -> {create 8, version 8, lease 8, value length 4}, or nothing for a tombstone
 * history       main 8, '_', sub 8 (big-endian), 't' for a tombstone -> mvccpb.KeyValue; docs/etcd/etcd-files.md 2.2
 * markers       the empty key -> {applied index 8, term 8}, in meta followed by the store's own numbers
 *
 * Numbers are little-endian and at fixed places unless they must sort. Version 0 means tombstone:
 * then create and lease are 0 too.
 *
 * The escape: 0x00 becomes 00 ff, the end is 00 01. It keeps the order of keys, and no escaped key
 * is a prefix of another one, so all versions of a key are neighbours. */
#ifndef ORLOP_STORAGE_KV_ROW_H
#define ORLOP_STORAGE_KV_ROW_H

#include "base/buf.h"
#include "base/err.h"

enum {
    KV_LATEST_HEADER_BYTES = 36,
    KV_REFERENCE_BYTES = KV_LATEST_HEADER_BYTES + 4,
    KV_VERSION_ROW_BYTES = 28,
    KV_VERSION_SUFFIX_BYTES = 12, /* ~main, ~sub behind the escaped key */
    KV_REVISION_BYTES = 17,
    KV_TOMBSTONE_REVISION_BYTES = 18,
    KV_RECORD_HEAD_BYTES_MAX = 4 * 11 + 11, /* everything of a record but key and value */
};

struct kv_version { /* what a row says about one change of a key */
    int64_t create, main, version, lease;
    uint32_t sub;
    uint32_t value_len;
};

static inline bool kv_version_alive(const struct kv_version *v)
{
    return v->version != 0;
}

/* latest */
void kv_latest_encode(const struct kv_version *v, uint8_t out[KV_LATEST_HEADER_BYTES]);
/* `v` is alive, and its value is not empty. */
struct bytes kv_reference_encode(const struct kv_version *v, uint8_t out[KV_REFERENCE_BYTES]);
/* *value borrows from `row`; it is empty for a reference. */
MUST_CHECK err_t kv_latest_decode(struct bytes row, struct kv_version *v, struct bytes *value);

/* For the results of kv_latest_decode(). */
static inline bool kv_is_reference(const struct kv_version *v, struct bytes value)
{
    return value.len != v->value_len;
}

/* key_history */
void kv_key_escape(struct bytes key, struct buf *out);                           /* appends */
void kv_version_key_append(int64_t main, uint32_t sub, struct buf *escaped_key); /* appends */
/* The escaped key without the suffix, and the revision. */
MUST_CHECK err_t kv_version_key_decode(struct bytes row_key, struct bytes *escaped, int64_t *main, uint32_t *sub);
MUST_CHECK err_t kv_key_unescape(struct bytes escaped, struct buf *out); /* appends */
struct bytes kv_version_row_encode(const struct kv_version *v, uint8_t out[KV_VERSION_ROW_BYTES]);
/* Fills everything but main and sub. */
MUST_CHECK err_t kv_version_row_decode(struct bytes row, struct kv_version *v);

/* history */
struct bytes kv_revision_encode(int64_t main, uint32_t sub, bool tombstone, uint8_t out[KV_TOMBSTONE_REVISION_BYTES]);
MUST_CHECK err_t kv_revision_decode(struct bytes key, int64_t *main, uint32_t *sub, bool *tombstone);
/* The part of a record before the value, and the part behind it; appended. */
void kv_record_head(struct bytes key, const struct kv_version *v, struct buf *out);
void kv_record_tail(const struct kv_version *v, struct buf *out);
/* Bytes of revision key and record together: what the store's size counts. */
int64_t kv_record_bytes(size_t key_len, const struct kv_version *v);
MUST_CHECK err_t kv_record_decode(struct bytes record, struct bytes *key, struct kv_version *v, struct bytes *value);

#endif
