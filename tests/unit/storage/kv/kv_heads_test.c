#include "storage/kv/kv_heads.h"

#include <criterion/criterion.h>

#include "base/mem.h"
#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

TestSuite(kv_heads, .fini = leak_check);

enum { KEYS = 500, KEY_BYTES = 16 };

static struct bytes key_of(uint32_t n, uint8_t key[KEY_BYTES])
{
    memset(key, 'k', KEY_BYTES);
    memcpy(key, &n, sizeof n);
    return bytes_of(key, KEY_BYTES);
}

static struct kv_version version_of(int64_t main)
{
    return (struct kv_version){.create = main / 2 + 1, .main = main, .version = 1 + main % 7, .lease = main % 3};
}

static bool same(const struct kv_version *a, const struct kv_version *b)
{
    return a->create == b->create && a->main == b->main && a->version == b->version && a->lease == b->lease;
}

/* `hash_mask` makes keys share hashes. Returns how many of the living keys are known at the end. */
static int race(size_t bytes_max, uint64_t hash_mask)
{
    struct kv_heads h = {.bytes_max = bytes_max};
    int64_t newest[KEYS] = {0}; /* 0: not alive */
    uint8_t key[KEY_BYTES];
    struct prng prng;
    int known = 0;

    prng_init(&prng, bytes_max + hash_mask);
    for (int64_t step = 1; step <= 20000; step++) {
        uint32_t n = (uint32_t)prng_below(&prng, KEYS);
        uint64_t hash = n * 0x9e3779b97f4a7c15u & hash_mask;
        const struct kv_version *found = kv_heads_find(&h, key_of(n, key), hash);
        struct kv_version now = version_of(newest[n]);
        if (found != NULL)
            cr_assert(newest[n] != 0 && same(found, &now));
        now = prng_below(&prng, 4) == 0 ? (struct kv_version){.main = step} : version_of(step);
        newest[n] = kv_version_alive(&now) ? step : 0;
        kv_heads_note(&h, key_of(n, key), hash, &now);
        if (step % 100 == 0)
            kv_heads_check(&h);
    }
    for (uint32_t n = 0; n < KEYS; n++)
        known += kv_heads_find(&h, key_of(n, key), n * 0x9e3779b97f4a7c15u & hash_mask) != NULL;
    kv_heads_deinit(&h);
    return known;
}

Test(kv_heads, what_is_known_is_the_newest)
{
    int all = race(1 << 20, UINT64_MAX);

    cr_expect_gt(all, KEYS / 2); /* every living key */
    cr_expect_lt(race(20000, UINT64_MAX), all);
    cr_expect_gt(race(20000, UINT64_MAX), 50); /* the room is used */
    cr_expect_eq(race(1000, UINT64_MAX), 0);   /* not even room for a table */
    cr_expect_eq(race(0, UINT64_MAX), 0);
}

Test(kv_heads, keys_that_share_a_hash_do_not_pile_up)
{
    cr_expect_leq(race(1 << 20, 0), 16);
    cr_expect_leq(race(1 << 20, 3), 4 * 16);
}

Test(kv_heads, a_key_in_use_outlives_the_others)
{
    struct kv_heads h = {.bytes_max = 20000};
    struct kv_version v = version_of(9);
    uint8_t key[KEY_BYTES];

    kv_heads_note(&h, key_of(0, key), 0, &v);
    for (uint32_t n = 1; n < 5000; n++) {
        kv_heads_note(&h, key_of(n, key), n * 0x9e3779b97f4a7c15u, &v);
        cr_assert_not_null(kv_heads_find(&h, key_of(0, key), 0));
    }
    kv_heads_deinit(&h);
}

Test(kv_heads, a_long_key_is_not_kept)
{
    struct kv_heads h = {.bytes_max = 1 << 20};
    struct kv_version v = version_of(1);
    uint8_t *key = mem_zalloc(1 << 20);

    kv_heads_note(&h, bytes_of(key, 1 << 20), 1, &v);
    cr_expect_null(kv_heads_find(&h, bytes_of(key, 1 << 20), 1));
    mem_free(key);
    kv_heads_deinit(&h);
}
