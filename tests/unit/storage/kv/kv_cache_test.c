#include "storage/kv/kv_cache.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "storage/kv/kv_overlay.h"
#include "tests/unit/support/leak_check.h"

TestSuite(kv_cache, .fini = leak_check);

enum { KEYS = 300, REVISIONS = 5000, VALUE_BYTES_MAX = 300 };

struct twin {
    /* what wrote each key last, as of each revision; 0: it is not there */
    int64_t mods[REVISIONS + 1][KEYS];
};

/* Key and value can be told from the numbers, and are of many lengths. */
static struct kv_pair pair_of(uint32_t key, int64_t mod, uint8_t space[2 * VALUE_BYTES_MAX])
{
    size_t key_len = 4 + key % 40, value_len = (size_t)(mod * 7 + key) % VALUE_BYTES_MAX;

    memset(space, (int)key, key_len);
    memcpy(space, &key, sizeof key);
    memset(space + VALUE_BYTES_MAX, (int)mod, value_len);
    return (struct kv_pair){.key = bytes_of(space, key_len),
                            .value = bytes_of(space + VALUE_BYTES_MAX, value_len),
                            .create_rev = mod / 2 + 1,
                            .mod_rev = mod,
                            .version = 1 + mod % 7,
                            .lease = mod % 3};
}

static bool same(const struct kv_pair *a, const struct kv_pair *b)
{
    return bytes_eq(a->key, b->key) && bytes_eq(a->value, b->value) && a->create_rev == b->create_rev &&
           a->mod_rev == b->mod_rev && a->version == b->version && a->lease == b->lease;
}

/* Runs of up to three revisions change some keys; the views before and after each read. Returns how
 * many gets were known. */
static int race(size_t bytes_max)
{
    struct twin *twin = calloc(1, sizeof *twin);
    struct kv_cache *c = kv_cache_new(bytes_max, 8 << 10);
    struct arena arena = {0};
    struct kv_pair want, got;
    uint8_t space[2 * VALUE_BYTES_MAX];
    struct prng prng;
    int known = 0;

    prng_init(&prng, bytes_max);
    for (int64_t rev = 1, first; rev + 3 <= REVISIONS;) {
        first = rev;
        rev += 1 + (int64_t)prng_below(&prng, 3);
        for (int64_t r = first + 1; r <= rev; r++) {
            uint32_t key = (uint32_t)prng_below(&prng, KEYS);
            memcpy(twin->mods[r], twin->mods[r - 1], sizeof twin->mods[r]);
            twin->mods[r][key] = prng_below(&prng, 5) == 0 ? 0 : r;
            kv_cache_changed(c, kv_overlay_hash(pair_of(key, r, space).key), rev);
        }
        for (int i = 0; i < 30; i++) {
            uint32_t key = (uint32_t)prng_below(&prng, prng_below(&prng, 2) == 0 ? KEYS : 10);
            int64_t view = prng_below(&prng, 3) == 0 ? first : rev, mod = twin->mods[view][key];
            want = pair_of(key, mod, space);
            if (kv_cache_get(c, want.key, view, &arena, &got)) {
                cr_assert(mod != 0 && same(&want, &got), "key %u at %lld", key, (long long)view);
                known++;
            } else if (mod != 0) {
                kv_cache_put(c, view, &want);
            }
            arena_reset(&arena);
        }
    }
    arena_deinit(&arena);
    kv_cache_free(c);
    free(twin);
    return known;
}

Test(kv_cache, what_is_known_is_what_the_view_has)
{
    cr_expect_gt(race(1 << 20), 30000);
    cr_expect_gt(race(16 << 10), 3000);
    cr_expect_gt(race(2048), 100);
    cr_expect_eq(race(1000), 0);
}

/* More keys than the ring has room for at first. How soon it grows depends on the machine. */
Test(kv_cache, what_is_known_stays_right_while_the_ring_grows)
{
    struct kv_cache *c = kv_cache_new(8 << 20, 8 << 10);
    struct arena arena = {0};
    uint8_t space[2 * VALUE_BYTES_MAX];
    struct kv_pair got;
    struct prng prng;
    int known = 0;

    prng_init(&prng, 1);
    for (int i = 0; i < 300000; i++) {
        struct kv_pair want = pair_of((uint32_t)prng_below(&prng, 20000), 7, space);
        if (kv_cache_get(c, want.key, 7, &arena, &got)) {
            cr_assert(same(&want, &got));
            known++;
        } else {
            kv_cache_put(c, 7, &want);
        }
        arena_reset(&arena);
    }
    cr_expect_gt(known, 10000);
    arena_deinit(&arena);
    kv_cache_free(c);
}

Test(kv_cache, keeps_no_large_values)
{
    struct kv_cache *c = kv_cache_new(1 << 20, 8 << 10);
    struct arena arena = {0};
    uint8_t *value = arena_zalloc(&arena, 20000);
    struct kv_pair small = {.key = BYTES_LIT("small"), .value = bytes_of(value, 8000), .mod_rev = 2};
    struct kv_pair large = {.key = BYTES_LIT("large"), .value = bytes_of(value, 20000), .mod_rev = 2}, got;

    kv_cache_put(c, 2, &small);
    kv_cache_put(c, 2, &large);
    cr_expect(kv_cache_get(c, small.key, 2, &arena, &got) && same(&small, &got));
    cr_expect_not(kv_cache_get(c, large.key, 2, &arena, &got));
    cr_expect_not(kv_cache_get(c, small.key, 1, &arena, &got), "it was not there yet");
    arena_deinit(&arena);
    kv_cache_free(c);
}
