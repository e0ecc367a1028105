#include "storage/kv/kv_heads.h"

#include <assert.h>

#include "base/mem.h"

enum {
    CHAINS_MIN = 256,
    /* long ones come from an enemy only: one key in a million million shares a chain with 15
     * others */
    CHAIN_MAX = 16,
    KEY_BYTES_MAX = 512, /* longer keys are not worth their place */
};

struct kv_head {
    struct kv_head *next;
    struct kv_version v;
    uint32_t hash; /* the low half */
    uint16_t key_len;
    bool used; /* since the hand came by */
    uint8_t key[];
};

static size_t head_bytes(const struct kv_head *e)
{
    return sizeof *e + e->key_len + sizeof(void *); /* malloc's own */
}

static void head_free(struct kv_heads *h, struct kv_head **at)
{
    struct kv_head *e = *at;

    *at = e->next;
    h->bytes -= head_bytes(e);
    h->count--;
    mem_free(e);
}

void kv_heads_deinit(struct kv_heads *h)
{
    for (size_t i = 0; i < h->chain_count; i++)
        while (h->chains[i] != NULL)
            head_free(h, &h->chains[i]);
    mem_free(h->chains);
    *h = (struct kv_heads){0};
}

/* The place of the key's entry, or the end of its chain; NULL while there is no table. */
static struct kv_head **locate(const struct kv_heads *h, struct bytes key, uint64_t hash, size_t *steps)
{
    struct kv_head **at;

    *steps = 0;
    if (h->chain_count == 0)
        return NULL;
    for (at = &h->chains[hash & (h->chain_count - 1)]; *at != NULL; at = &(*at)->next, ++*steps)
        if ((*at)->hash == (uint32_t)hash && bytes_eq(bytes_of((*at)->key, (*at)->key_len), key))
            break;
    return at;
}

const struct kv_version *kv_heads_find(struct kv_heads *h, struct bytes key, uint64_t hash)
{
    size_t steps;
    struct kv_head **at = locate(h, key, hash, &steps);

    if (at == NULL || *at == NULL)
        return NULL;
    (*at)->used = true;
    return &(*at)->v;
}

/* About one entry per chain, while both fit. */
static void grow(struct kv_heads *h)
{
    size_t old_count = h->chain_count, count = old_count == 0 ? CHAINS_MIN : 2 * old_count;
    struct kv_head **old = h->chains;

    h->chains = mem_zalloc(count * sizeof(struct kv_head *));
    h->chain_count = count;
    h->bytes += (count - old_count) * sizeof(struct kv_head *);
    for (size_t i = 0; i < old_count; i++) {
        while (old[i] != NULL) {
            struct kv_head *e = old[i], **to = &h->chains[e->hash & (count - 1)];
            old[i] = e->next;
            e->next = *to;
            *to = e;
        }
    }
    mem_free(old);
}

/* Moves the hand until there is room; `keep` was just added. */
static void make_room(struct kv_heads *h, const struct kv_head *keep)
{
    while (h->bytes > h->bytes_max && h->count > 1) {
        struct kv_head **at = &h->chains[h->hand++ & (h->chain_count - 1)];
        while (*at != NULL) {
            if (*at == keep || (*at)->used) {
                (*at)->used = false;
                at = &(*at)->next;
            } else {
                head_free(h, at);
            }
        }
    }
}

static void add(struct kv_heads *h, struct bytes key, uint64_t hash, const struct kv_version *v)
{
    struct kv_head *e, **at;
    size_t steps;

    if (h->count >= h->chain_count &&
        h->bytes + (h->chain_count + CHAINS_MIN) * sizeof(struct kv_head *) <= h->bytes_max &&
        h->chain_count <= UINT32_MAX / 2)
        grow(h);
    at = locate(h, key, hash, &steps);
    if (at == NULL)
        return; /* there is no room for a table */
    if (steps >= CHAIN_MAX)
        head_free(h, &h->chains[hash & (h->chain_count - 1)]);
    at = &h->chains[hash & (h->chain_count - 1)];
    e = mem_alloc(sizeof *e + key.len);
    *e = (struct kv_head){.next = *at, .v = *v, .hash = (uint32_t)hash, .key_len = (uint16_t)key.len};
    memcpy(e->key, key.data, key.len);
    *at = e;
    h->bytes += head_bytes(e);
    h->count++;
    make_room(h, e);
}

void kv_heads_note(struct kv_heads *h, struct bytes key, uint64_t hash, const struct kv_version *v)
{
    size_t steps;
    struct kv_head **at = locate(h, key, hash, &steps);

    if (at != NULL && *at != NULL) {
        if (!kv_version_alive(v)) {
            head_free(h, at);
            return;
        }
        (*at)->v = *v;
        (*at)->used = true;
    } else if (kv_version_alive(v) && key.len <= KEY_BYTES_MAX) {
        add(h, key, hash, v);
    }
}

void kv_heads_check(const struct kv_heads *h)
{
    size_t bytes = h->chain_count * sizeof(struct kv_head *), count = 0, largest = 0;

    for (size_t i = 0; i < h->chain_count; i++) {
        size_t length = 0;
        for (const struct kv_head *e = h->chains[i]; e != NULL; e = e->next) {
            assert(kv_version_alive(&e->v));
            bytes += head_bytes(e);
            largest = head_bytes(e) > largest ? head_bytes(e) : largest;
            count++;
            length++;
        }
        assert(length <= CHAIN_MAX);
    }
    assert(bytes == h->bytes);
    assert(count == h->count);
    assert(bytes <= h->bytes_max + largest);
}
