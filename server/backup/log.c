#include "server/backup/log.h"

#include <assert.h>

#include "base/digest.h"

#define MAGIC "orloplog"
enum { MAGIC_BYTES = sizeof MAGIC - 1 };

struct record {
    uint64_t index, term_or_ms, revision;
    uint32_t type, len;
};
static_assert(sizeof(struct record) == 32, "on disk");

void backup_log_begin(struct buf *b)
{
    buf_clear(b);
    buf_append(b, MAGIC, MAGIC_BYTES);
}

void backup_log_add(struct buf *b, const struct raft_log_entry *e)
{
    struct record r = {.index = e->index, .term_or_ms = e->term, .type = e->type, .len = (uint32_t)e->data.len};

    buf_append(b, &r, sizeof r);
    buf_append_bytes(b, e->data);
}

void backup_log_add_mark(struct buf *b, const struct backup_mark *m)
{
    struct record r = {m->index, m->unix_ms, (uint64_t)m->revision, BACKUP_LOG_MARK, 0};

    buf_append(b, &r, sizeof r);
}

void backup_log_add_lease_min_ttl(struct buf *b, int64_t seconds)
{
    backup_log_add_mark(b, &(struct backup_mark){UINT64_MAX, UINT64_MAX, seconds});
}

void backup_log_end(struct buf *b)
{
    uint8_t sha256[BACKUP_LOG_END_BYTES];

    digest_sha256(buf_bytes(b), sha256);
    buf_append(b, sha256, sizeof sha256);
}

uint64_t backup_log_bytes_min(uint64_t first, uint64_t last)
{
    uint64_t entries = last < first ? 0 : last - first + 1;

    return MAGIC_BYTES + entries * sizeof(struct record) + BACKUP_LOG_END_BYTES;
}

err_t backup_log_open(struct bytes object, struct bytes *rest)
{
    uint8_t sha256[BACKUP_LOG_END_BYTES];

    if (object.len < MAGIC_BYTES + sizeof sha256 || memcmp(object.data, MAGIC, MAGIC_BYTES) != 0)
        return ERR_CORRUPT;
    object.len -= sizeof sha256;
    digest_sha256(object, sha256);
    if (memcmp(sha256, object.data + object.len, sizeof sha256) != 0)
        return ERR_CORRUPT;
    *rest = bytes_of(object.data + MAGIC_BYTES, object.len - MAGIC_BYTES);
    return OK;
}

err_t backup_log_next(struct bytes *rest, struct backup_log_item *out)
{
    struct record r;

    if (rest->len == 0)
        return ERR_NOT_FOUND;
    if (rest->len < sizeof r)
        return ERR_CORRUPT;
    memcpy(&r, rest->data, sizeof r);
    if (r.len > rest->len - sizeof r)
        return ERR_CORRUPT;
    *out = (struct backup_log_item){.is_setting = r.type == BACKUP_LOG_MARK && r.index == UINT64_MAX};
    out->is_mark = r.type == BACKUP_LOG_MARK && !out->is_setting;
    if (out->is_setting)
        out->lease_min_ttl = (int64_t)r.revision;
    else if (out->is_mark)
        out->mark = (struct backup_mark){r.term_or_ms, r.index, (int64_t)r.revision};
    else
        out->entry = (struct raft_log_entry){r.term_or_ms, r.index, r.type, bytes_of(rest->data + sizeof r, r.len)};
    *rest = bytes_of(rest->data + sizeof r + r.len, rest->len - sizeof r - r.len);
    return OK;
}

uint64_t backup_entry_hash(const struct raft_log_entry *e)
{
    struct digest *d;
    uint8_t sha256[32];
    uint64_t hash;

    if (e->data.len == 0 || e->type != 0)
        return 0;
    d = digest_sha256_new();
    digest_add(d, bytes_of(&e->term, sizeof e->term));
    digest_add(d, bytes_of(&e->index, sizeof e->index));
    digest_add(d, e->data);
    digest_finish(d, sha256);
    memcpy(&hash, sha256, sizeof hash);
    return hash | 1; /* never 0 */
}
