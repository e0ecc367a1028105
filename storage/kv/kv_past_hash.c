/* The hashes of the newest compactions, computed on demand.
 *
 * etcd hashes its whole store in every compaction, and keeps the result for HashKV at that revision. For a compaction
 * from P to R, that hash has two parts:
 *
 *   head  the records up to P that live at R. The compaction leaves them, so they are read when the hash is first asked for.
 *   tail  all records in (P, R]. The compaction takes their checksum from kv_stretch.c before it removes any.
 *
 * Later compactions remove records of the head, and leave the checksum of each with the hash. Reading them has a limit,
 * beyond which a hash that nobody has asked for is forgotten. The corruption checks ask for the newest hash, which has
 * lost nothing. */
#include "base/crc32c.h"
#include "storage/kv/kv_private.h"

enum {
    REMOVED_COST_MAX = 16 << 20, /* in bytes read, for each hash: about 20 ms */
    LOOKUP_COST = 1 << 10,       /* also bounds the list, to 512 KiB */
};

/* These three need the store's lock. */

static struct kv_past_hash *find(struct kv_store *s, int64_t rev)
{
    for (size_t i = 0; i < s->hash_count; i++)
        if (s->hashes[i].rev == rev)
            return &s->hashes[i];
    return NULL;
}

static void forget(struct kv_store *s, size_t i)
{
    buf_deinit(&s->hashes[i].removed);
    memmove(s->hashes + i, s->hashes + i + 1, (--s->hash_count - i) * sizeof *s->hashes);
}

static bool needs(const struct kv_store *s, const struct kv_past_hash *h, int64_t removed_main)
{
    return !h->known && removed_main <= h->compact_rev && h->rev < s->compaction.rev;
}

void kv_past_hashes_deinit(struct kv_store *s)
{
    while (s->hash_count > 0)
        forget(s, 0);
}

void kv_past_hash_add(struct kv_store *s, const struct kv_compaction *c)
{
    pthread_mutex_lock(&s->lock);
    if (s->hash_count == KV_HASHES_KEPT)
        forget(s, 0);
    s->hashes[s->hash_count++] = (struct kv_past_hash){.rev = c->rev, .compact_rev = c->previous, .tail = c->tail.sum};
    pthread_mutex_unlock(&s->lock);
}

static bool is_needed(struct kv_store *s, int64_t removed_main)
{
    bool needed = false;

    pthread_mutex_lock(&s->lock);
    for (size_t i = 0; i < s->hash_count; i++)
        needed = needed || needs(s, &s->hashes[i], removed_main);
    pthread_mutex_unlock(&s->lock);
    return needed;
}

static void add_removed(struct kv_store *s, const struct kv_removed *r)
{
    pthread_mutex_lock(&s->lock);
    for (size_t i = s->hash_count; i-- > 0;) {
        struct kv_past_hash *h = &s->hashes[i];

        if (!needs(s, h, r->at.main))
            continue;
        buf_append(&h->removed, r, sizeof *r);
        h->removed_cost += LOOKUP_COST + r->sum.bytes;
        if (h->removed_cost > REMOVED_COST_MAX)
            forget(s, i);
    }
    pthread_mutex_unlock(&s->lock);
}

err_t kv_past_hashes_note_removal(struct kv_store *s, const struct kv_version *v)
{
    struct kv_removed r = {.at = {v->main, v->sub}};
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    struct kv_record record = {0};
    struct bytes key;
    err_t err;

    if (v->main > s->compaction.previous || !is_needed(s, v->main))
        return OK;
    key = kv_revision_encode(v->main, v->sub, false, revision);
    err = kv_ops(s)->get_record(s->backend, NULL, key, &record);
    if (err == OK) {
        kv_checksum_add(&r.sum, key);
        kv_checksum_add(&r.sum, record.bytes);
        add_removed(s, &r);
    }
    kv_ops(s)->release_record(&record);
    return err == ERR_NOT_FOUND ? kv_damaged(s) : err;
}

/* A record is in the list before it is deleted, so the copy has all that an existing view lacks. */
static bool copy_of(struct kv_store *s, int64_t rev, struct kv_past_hash *copy)
{
    const struct kv_past_hash *h;

    pthread_mutex_lock(&s->lock);
    h = find(s, rev);
    if (h != NULL) {
        *copy = *h;
        copy->removed = (struct buf){0};
        buf_append_bytes(&copy->removed, buf_bytes(&h->removed));
    }
    pthread_mutex_unlock(&s->lock);
    return h != NULL;
}

static err_t complete(struct kv_view *v, struct kv_past_hash *copy)
{
    struct kv_store *s = v->store;
    struct kv_past_hash *h;
    uint32_t head;
    const err_t err = kv_hash_head(v, copy, &head);

    if (err != OK)
        return err;
    copy->hash = crc32c_combine(head, copy->tail.crc, copy->tail.bytes);
    pthread_mutex_lock(&s->lock);
    h = find(s, copy->rev);
    if (h != NULL) {
        h->known = true;
        h->hash = copy->hash;
        buf_deinit(&h->removed);
    }
    pthread_mutex_unlock(&s->lock);
    return OK;
}

err_t kv_past_hash_get(struct kv_view *v, int64_t rev, uint32_t *hash, int64_t *compact_rev)
{
    struct kv_past_hash copy;
    err_t err;

    if (!copy_of(v->store, rev, &copy))
        return ERR_NOT_FOUND;
    err = copy.known ? OK : complete(v, &copy);
    buf_deinit(&copy.removed);
    if (err != OK)
        return err;
    *hash = copy.hash;
    *compact_rev = copy.compact_rev;
    return OK;
}
