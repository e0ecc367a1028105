#include "cmd/orlopctl/changes/change_index.h"

#include <criterion/criterion.h>

#include "base/err.h"
#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

TestSuite(change_index, .fini = leak_check);

enum { INDEX_BYTES = 16 << 10, CHANGES = 2000, START_MS = 1000000 };

static const char letters[] = "abcdefghijklmnopqrstuvwxyzabcdefghijklmnopqrstuvwxyz";

static struct change change_of(int64_t revision, uint64_t unix_ms)
{
    return (struct change){.unix_ms = unix_ms,
                           .revision = revision,
                           .key = bytes_of(letters + revision % 7, 1 + revision % 11),
                           .details = bytes_of(letters + revision % 13, revision % 31)};
}

static size_t count_intact(const struct change_index *x, const uint64_t *times)
{
    size_t count = 0;

    for (const struct change *c = NULL; (c = change_index_next(x, c)) != NULL; count++) {
        const struct change made = change_of(c->revision, times[c->revision]);

        cr_assert(c->unix_ms == made.unix_ms && bytes_eq(c->key, made.key) && bytes_eq(c->details, made.details));
    }
    return count;
}

Test(change_index, a_full_index_has_exactly_the_changes_from_its_floor_on)
{
    static const uint64_t spans_ms[] = {1, 300, 86400000};

    for (size_t i = 0; i < ARRAY_LEN(spans_ms); i++) {
        struct change_index *x = change_index_new(INDEX_BYTES);
        uint64_t times[CHANGES];
        struct prng p;
        size_t wanted = 0;

        prng_init(&p, i);
        for (int64_t revision = 0; revision < CHANGES; revision++) {
            times[revision] = START_MS + prng_below(&p, spans_ms[i]);
            change_index_add(x, change_of(revision, times[revision]));
            cr_assert_leq(x->used_bytes, (size_t)INDEX_BYTES);
        }
        for (size_t k = 0; k < CHANGES; k++)
            wanted += times[k] >= x->floor_ms;
        cr_expect(x->floor_ms > START_MS && x->from_ms == x->floor_ms);
        cr_expect_eq(count_intact(x, times), wanted);
        cr_expect(spans_ms[i] == 1 || x->used_bytes > INDEX_BYTES / 2, "it has forgotten too much");
    }
}

Test(change_index, what_a_cancelled_read_has_added_is_dropped)
{
    const uint64_t times[] = {10, 20, 30, 40};
    struct change_index *x = change_index_new(INDEX_BYTES);

    for (int64_t revision = 0; revision < (int64_t)ARRAY_LEN(times); revision++)
        change_index_add(x, change_of(revision, times[revision]));
    x->from_ms = 20;
    x->to_ms = 35;
    x->last_revision = 2;
    change_index_drop_incomplete(x);
    cr_expect(count_intact(x, times) == 2 && change_index_next(x, NULL)->revision == 1 && x->to_ms == 35);
}
