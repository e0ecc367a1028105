#include "watch/watch_index.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "base/err.h"
#include "base/mem.h"
#include "tests/unit/support/leak_check.h"

TestSuite(watch_index, .fini = leak_check);

struct hits {
    struct watch_range *ranges[4096];
    size_t count;
};

static void hit(void *ctx, struct watch_range *r)
{
    struct hits *h = ctx;

    cr_assert_lt(h->count, ARRAY_LEN(h->ranges));
    h->ranges[h->count++] = r;
}

static const struct {
    const char *name;
    struct bytes begin, end, key;
    bool want;
} held[] = {
    {"the key itself", BYTES_LIT("a"), {0}, BYTES_LIT("a"), true},
    {"a longer key", BYTES_LIT("a"), {0}, BYTES_LIT("aa"), false},
    {"a key with a NUL behind", BYTES_LIT("a"), {0}, BYTES_LIT("a\0"), false},
    {"begin of a range", BYTES_LIT("a"), BYTES_LIT("c"), BYTES_LIT("a"), true},
    {"inside a range", BYTES_LIT("a"), BYTES_LIT("c"), BYTES_LIT("b\xff\xff"), true},
    {"end of a range", BYTES_LIT("a"), BYTES_LIT("c"), BYTES_LIT("c"), false},
    {"before a range", BYTES_LIT("b"), BYTES_LIT("c"), BYTES_LIT("azzz"), false},
    {"from a key on", BYTES_LIT("b"), BYTES_LIT("\0"), BYTES_LIT("\xff\xff\xff"), true},
    {"from a key on, before it", BYTES_LIT("b"), BYTES_LIT("\0"), BYTES_LIT("a"), false},
    {"everything", BYTES_LIT("\0"), BYTES_LIT("\0"), BYTES_LIT("\0"), true},
};

Test(watch_index, a_range_holds_what_the_api_says)
{
    for (size_t i = 0; i < ARRAY_LEN(held); i++) {
        struct watch_index x;
        struct watch_range *r;
        struct hits h = {.count = 0};
        watch_index_init(&x, 1);
        r = watch_index_get(&x, held[i].begin, held[i].end);
        cr_expect_eq(watch_range_holds(r, held[i].key), held[i].want, "%s", held[i].name);
        watch_index_find(&x, held[i].key, hit, &h);
        cr_expect_eq(h.count, held[i].want ? 1 : 0, "%s", held[i].name);
        watch_index_put(&x, r);
        watch_index_deinit(&x);
    }
}

Test(watch_index, equal_ranges_are_one)
{
    struct watch_index x;
    struct watch_range *a, *b, *key;

    watch_index_init(&x, 1);
    a = watch_index_get(&x, BYTES_LIT("a"), BYTES_LIT("b"));
    b = watch_index_get(&x, BYTES_LIT("a"), BYTES_LIT("b"));
    key = watch_index_get(&x, BYTES_LIT("a"), (struct bytes){0});
    cr_expect_eq(a, b);
    cr_expect_neq(a, key);
    cr_expect_eq(x.range_count, 2);
    watch_index_put(&x, a);
    cr_expect_eq(x.range_count, 2);
    watch_index_put(&x, b);
    watch_index_put(&x, key);
    cr_expect_eq(x.range_count, 0);
    watch_index_deinit(&x);
}

static struct bytes random_key(struct prng *p, uint8_t *space)
{
    size_t len = 1 + prng_below(p, 3);

    for (size_t i = 0; i < len; i++)
        space[i] = (uint8_t)(prng_below(p, 10) == 0 ? prng_below(p, 2) * 255 : 'a' + prng_below(p, 6));
    return bytes_of(space, len);
}

Test(watch_index, races_a_list_of_ranges)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        enum { RANGES = 400 };
        struct watch_index x;
        struct watch_range *have[RANGES] = {0}; /* references; one range may be in several places */
        struct prng p;
        watch_index_init(&x, seed);
        prng_init(&p, seed);
        for (int step = 0; step < 6000; step++) {
            size_t at = prng_below(&p, RANGES);
            uint8_t a[8], b[8];
            struct bytes begin = random_key(&p, a), end = random_key(&p, b);
            struct hits h = {.count = 0};
            bool open = end.len == 1 && end.data[0] == 0;
            size_t want = 0;
            if (have[at] != NULL) {
                watch_index_put(&x, have[at]);
                have[at] = NULL;
            } else if (prng_below(&p, 3) == 0) {
                have[at] = watch_index_get(&x, begin, (struct bytes){0});
            } else if (open || bytes_cmp(begin, end) < 0) {
                have[at] = watch_index_get(&x, begin, end);
            }
            begin = random_key(&p, a);
            watch_index_find(&x, begin, hit, &h);
            for (size_t i = 0; i < h.count; i++) {
                cr_assert(watch_range_holds(h.ranges[i], begin));
                for (size_t k = 0; k < i; k++)
                    cr_assert_neq(h.ranges[i], h.ranges[k]);
            }
            for (size_t i = 0; i < RANGES; i++) {
                bool seen = have[i] == NULL || !watch_range_holds(have[i], begin);
                for (size_t k = 0; k < h.count && !seen; k++)
                    seen = h.ranges[k] == have[i];
                want += !seen;
            }
            cr_assert_eq(want, 0, "seed %d step %d: %zu ranges not found", (int)seed, step, want);
            if (step % 100 == 0)
                watch_index_check(&x);
        }
        for (size_t i = 0; i < RANGES; i++)
            if (have[i] != NULL)
                watch_index_put(&x, have[i]);
        watch_index_deinit(&x);
    }
}

static bool overlap(const struct watch_range *r, struct bytes begin, struct bytes end)
{
    const bool is_open = bytes_eq(end, BYTES_LIT("\0"));
    const struct bytes first = watch_range_begin(r);

    return watch_range_holds(r, begin) || (bytes_cmp(first, begin) > 0 && (is_open || bytes_cmp(first, end) < 0));
}

Test(watch_index, finds_an_overlap_as_a_list_of_ranges_does)
{
    struct watch_range *have[6] = {0};
    struct watch_index x;
    struct prng p;

    watch_index_init(&x, 1);
    prng_init(&p, 1);
    for (int step = 0; step < 20000; step++) {
        const size_t at = prng_below(&p, ARRAY_LEN(have));
        uint8_t a[8], b[8];
        const struct bytes begin = random_key(&p, a);
        const struct bytes end = prng_below(&p, 3) == 0 ? (struct bytes){0} : random_key(&p, b);
        bool want = false;

        if (end.len > 0 && !bytes_eq(end, BYTES_LIT("\0")) && bytes_cmp(begin, end) >= 0)
            continue;
        for (size_t i = 0; i < ARRAY_LEN(have); i++)
            want |= have[i] != NULL && overlap(have[i], begin, end);
        cr_assert_eq(watch_index_overlaps(&x, begin, end), want, "step %d", step);
        if (have[at] != NULL)
            watch_index_put(&x, have[at]);
        have[at] = end.len == 0 ? NULL : watch_index_get(&x, begin, end);
    }
    for (size_t i = 0; i < ARRAY_LEN(have); i++)
        if (have[i] != NULL)
            watch_index_put(&x, have[i]);
    watch_index_deinit(&x);
}

/* Watchers of one key each must not cost an event anything: it finds its one key among 20,000 and
 * 20,000 ranges. */
Test(watch_index, finds_one_among_many)
{
    enum { MANY = 20000 };
    struct watch_index x;
    static struct watch_range *keys[MANY], *ranges[MANY];

    watch_index_init(&x, 5);
    for (int i = 0; i < MANY; i++) {
        char key[32], end[32];
        snprintf(key, sizeof key, "/registry/pods/%06d/", i);
        snprintf(end, sizeof end, "/registry/pods/%06d0", i);
        keys[i] = watch_index_get(&x, bytes_str(key), (struct bytes){0});
        ranges[i] = watch_index_get(&x, bytes_str(key), bytes_str(end));
    }
    watch_index_check(&x);
    for (int i = 0; i < MANY; i += 7) {
        struct hits h = {.count = 0};
        char key[32];
        snprintf(key, sizeof key, "/registry/pods/%06d/", i);
        watch_index_find(&x, bytes_str(key), hit, &h);
        cr_assert_eq(h.count, 2);
        cr_assert_eq(h.ranges[0], keys[i]);
        cr_assert_eq(h.ranges[1], ranges[i]);
    }
    for (int i = 0; i < MANY; i++) {
        watch_index_put(&x, keys[i]);
        watch_index_put(&x, ranges[i]);
    }
    cr_expect_leq(x.bucket_count, 64, "the table shrinks again");
    watch_index_deinit(&x);
}
