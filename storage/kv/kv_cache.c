#include "storage/kv/kv_cache.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/mem.h"
#include "base/os/clock.h"
#include "storage/kv/kv_overlay.h"

enum {
    UNIT_BYTES = 16,
    PLACES = 7,              /* with `changed`, a bucket is a cache line */
    BYTES_PER_BUCKET = 1024, /* of the ring: full of entries of 256 bytes, a bucket has four */
    HEAD_WORDS = 6,
    UNITS_FIRST = (1 << 20) / UNIT_BYTES,
    /* Each costs a lookup: a fiftieth of a processor. Up to here more room is not worth it. */
    LOST_PER_SECOND = 4000,
    PLACE_BITS = 48, /* some months of putting as fast as it goes; then nothing is put any more */
};

struct bucket {
    _Atomic int64_t changed;
    _Atomic uint64_t places[PLACES]; /* 0: none */
};

struct kv_cache {
    size_t units_max, entry_bytes_max;
    _Atomic uint64_t units; /* of the ring, a power of two */
    _Atomic uint64_t first; /* what lies before was placed in a smaller ring */
    size_t bucket_count;
    struct bucket *buckets;
    _Atomic uint64_t *words;
    /* The unit behind the newest entry, counted from the start: what is `units` before it is
     * overwritten. */
    _Atomic uint64_t end;
    uint64_t since_ms; /* the ring came round; under the lock */
    pthread_mutex_t putting;
    _Atomic uint64_t lost; /* gets of what was overwritten, ditto; not beside what gets read */
};

struct kv_cache *kv_cache_new(size_t bytes_max, size_t entry_bytes_max)
{
    struct kv_cache *c = mem_zalloc(sizeof *c);
    size_t bytes = BYTES_PER_BUCKET;

    pthread_mutex_init(&c->putting, NULL);
    if (bytes_max < bytes)
        return c;
    while (2 * bytes <= bytes_max)
        bytes *= 2;
    c->entry_bytes_max = entry_bytes_max;
    c->units_max = bytes / UNIT_BYTES;
    atomic_init(&c->units, c->units_max < UNITS_FIRST ? c->units_max : UNITS_FIRST);
    c->bucket_count = bytes / BYTES_PER_BUCKET;
    c->buckets = mem_zalloc(c->bucket_count * sizeof *c->buckets);
    c->words = mem_alloc(bytes);
    atomic_init(&c->end, c->units_max);
    return c;
}

void kv_cache_free(struct kv_cache *c)
{
    if (c == NULL)
        return;
    pthread_mutex_destroy(&c->putting);
    mem_free(c->buckets);
    mem_free((void *)c->words);
    mem_free(c);
}

static struct bucket *bucket_of(struct kv_cache *c, uint64_t hash)
{
    return &c->buckets[hash & (c->bucket_count - 1)];
}

void kv_cache_changed(struct kv_cache *c, uint64_t hash, int64_t rev)
{
    if (c->units_max > 0)
        atomic_store_explicit(&bucket_of(c, hash)->changed, rev, memory_order_release);
}

/* --- words ------------------------------------------------------------------------------------------------------------
 *
 * A word is stored with release and loaded with acquire: whoever has read one that was overwritten
 * finds `end` moved. */

static size_t words_of(size_t bytes)
{
    return (bytes + 7) / 8;
}

static uint64_t word_at(struct bytes b, size_t at)
{
    uint64_t word = 0;

    if (b.len - at >= 8)
        memcpy(&word, b.data + at, 8);
    else
        memcpy(&word, b.data + at, b.len - at);
    return word;
}

static _Atomic uint64_t *store_words(_Atomic uint64_t *to, struct bytes b)
{
    for (size_t at = 0; at < b.len; at += 8)
        atomic_store_explicit(to++, word_at(b, at), memory_order_release);
    return to;
}

static uint64_t load(const _Atomic uint64_t *from)
{
    return atomic_load_explicit(from, memory_order_acquire);
}

static bool same_words(const _Atomic uint64_t *from, struct bytes b)
{
    for (size_t at = 0; at < b.len; at += 8)
        if (load(from++) != word_at(b, at))
            return false;
    return true;
}

static void load_words(const _Atomic uint64_t *from, uint8_t *to, size_t len)
{
    uint64_t word;

#pragma GCC unroll 8
    for (; len >= 8; to += 8, len -= 8) {
        word = load(from++);
        memcpy(to, &word, 8);
    }
    if (len > 0) {
        word = load(from);
        memcpy(to, &word, len);
    }
}

/* --- getting ---------------------------------------------------------------------------------------------------------- */

/* `units` is what the ring had when the reader looked for the place. */
static bool is_there(const struct kv_cache *c, uint64_t units, uint64_t place)
{
    return load(&c->end) - place <= units && place >= load(&c->first) && load(&c->units) == units;
}

static uint64_t tag_of(uint64_t hash)
{
    return hash >> PLACE_BITS << PLACE_BITS;
}

static const _Atomic uint64_t *find(struct kv_cache *c, uint64_t units, struct bytes key, uint64_t hash,
                                    uint64_t *place)
{
    const struct bucket *b = bucket_of(c, hash);

    for (int i = 0; i < PLACES; i++) {
        const _Atomic uint64_t *entry;
        *place = load(&b->places[i]) ^ tag_of(hash);
        if (*place >> PLACE_BITS != 0 || *place == 0)
            continue;
        if (!is_there(c, units, *place)) {
            atomic_fetch_add_explicit(&c->lost, 1, memory_order_relaxed);
            continue;
        }
        entry = &c->words[2 * (*place & (units - 1))];
        if ((uint32_t)load(&entry[5]) == key.len && is_there(c, units, *place) && same_words(entry + HEAD_WORDS, key))
            return entry;
    }
    return NULL;
}

bool kv_cache_get(struct kv_cache *c, struct bytes key, int64_t rev, struct arena *arena, struct kv_pair *out)
{
    uint64_t hash = kv_overlay_hash(key), units = load(&c->units), place;
    const _Atomic uint64_t *entry = units == 0 ? NULL : find(c, units, key, hash, &place);
    struct kv_pair pair;
    uint8_t *data;

    if (entry == NULL)
        return false;
    if (atomic_load_explicit(&bucket_of(c, hash)->changed, memory_order_acquire) > (int64_t)load(&entry[0]))
        return false;
    pair = (struct kv_pair){.mod_rev = (int64_t)load(&entry[1]),
                            .create_rev = (int64_t)load(&entry[2]),
                            .version = (int64_t)load(&entry[3]),
                            .lease = (int64_t)load(&entry[4]),
                            .value.len = (size_t)(load(&entry[5]) >> 32)};
    if (pair.mod_rev > rev || !is_there(c, units, place))
        return false;
    data = arena_alloc(arena, key.len + pair.value.len);
    memcpy(data, key.data, key.len);
    load_words(entry + HEAD_WORDS + words_of(key.len), data + key.len, pair.value.len);
    pair.key = bytes_of(data, key.len);
    pair.value.data = data + key.len;
    *out = pair;
    return is_there(c, units, place);
}

/* --- putting ---------------------------------------------------------------------------------------------------------- */

/* The ring has come round. */
static void judge(struct kv_cache *c)
{
    uint64_t lost = atomic_exchange_explicit(&c->lost, 0, memory_order_relaxed), units = load(&c->units);
    uint64_t now = clock_coarse_ms();

    if (lost * 1000 > (now - c->since_ms) * LOST_PER_SECOND && units < c->units_max) {
        atomic_store_explicit(&c->first, load(&c->end), memory_order_release);
        atomic_store_explicit(&c->units, 2 * units, memory_order_release);
    }
    c->since_ms = now;
}

/* Room for so many words in one piece. 0: there is none. */
static uint64_t reserve(struct kv_cache *c, size_t words)
{
    size_t units = (words + 1) / 2;
    uint64_t at = atomic_load_explicit(&c->end, memory_order_relaxed), left = -at & (load(&c->units) - 1);

    if (left < units) {
        at += left;
        atomic_store_explicit(&c->end, at, memory_order_relaxed);
        judge(c);
    }
    if ((at + units) >> PLACE_BITS != 0)
        return 0;
    atomic_store_explicit(&c->end, at + units, memory_order_relaxed);
    return at;
}

/* The place with the same tag, else the oldest: one that is free, or was overwritten, is older than
 * all that are good. */
static _Atomic uint64_t *choose_place(struct bucket *b, uint64_t tag)
{
    const uint64_t unit = ((uint64_t)1 << PLACE_BITS) - 1;
    _Atomic uint64_t *oldest = &b->places[0];

    for (int i = 0; i < PLACES; i++) {
        if (load(&b->places[i]) != 0 && tag_of(load(&b->places[i])) == tag)
            return &b->places[i];
        if ((load(&b->places[i]) & unit) < (load(oldest) & unit))
            oldest = &b->places[i];
    }
    return oldest;
}

static void put(struct kv_cache *c, uint64_t hash, int64_t seen, const struct kv_pair *p)
{
    size_t words = HEAD_WORDS + words_of(p->key.len) + words_of(p->value.len);
    uint64_t place = reserve(c, words);
    _Atomic uint64_t *to = &c->words[2 * (place & (load(&c->units) - 1))];
    const uint64_t head[HEAD_WORDS] = {(uint64_t)seen,          (uint64_t)p->mod_rev,
                                       (uint64_t)p->create_rev, (uint64_t)p->version,
                                       (uint64_t)p->lease,      (uint64_t)p->value.len << 32 | p->key.len};

    if (place == 0)
        return;
    to = store_words(to, bytes_of(head, sizeof head));
    to = store_words(to, p->key);
    store_words(to, p->value);
    atomic_store_explicit(choose_place(bucket_of(c, hash), tag_of(hash)), tag_of(hash) | place, memory_order_release);
}

void kv_cache_put(struct kv_cache *c, int64_t seen, const struct kv_pair *pair)
{
    size_t bytes = pair->key.len + pair->value.len;

    if (bytes > c->entry_bytes_max || bytes > load(&c->units) * UNIT_BYTES / 4 ||
        pthread_mutex_trylock(&c->putting) != 0)
        return;
    put(c, kv_overlay_hash(pair->key), seen, pair);
    pthread_mutex_unlock(&c->putting);
}
