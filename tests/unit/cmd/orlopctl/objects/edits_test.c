/* Edit scripts, against the quadratic table of the longest common subsequence. */
#include "cmd/orlopctl/objects/edits.h"

#include <criterion/criterion.h>

#include "base/buf.h"
#include "base/min.h"
#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

enum { LEN_MAX = 24 };

TestSuite(edits, .fini = leak_check);

static bool are_equal(const void *ctx, size_t a_index, size_t b_index)
{
    const struct bytes *sides = ctx;

    return sides[0].data[a_index] == sides[1].data[b_index];
}

static struct edits edits_of(struct arena *arena, struct bytes a, struct bytes b)
{
    return edits_find(arena, &(struct sequences){a.len, b.len, are_equal, (struct bytes[]){a, b}});
}

static size_t distance_of(struct bytes a, struct bytes b)
{
    size_t common[LEN_MAX + 1][LEN_MAX + 1] = {0};

    for (size_t i = 0; i < a.len; i++)
        for (size_t k = 0; k < b.len; k++)
            common[i + 1][k + 1] =
                a.data[i] == b.data[k] ? common[i][k] + 1 : max_u64(common[i][k + 1], common[i + 1][k]);
    return a.len + b.len - 2 * common[a.len][b.len];
}

/* Returns the number of insertions and deletions. */
static size_t check_script(struct bytes a, struct bytes b, struct edits edits)
{
    struct buf made = {0};
    size_t done = 0, distance = 0;

    for (const struct edit *e = edits.at; e != NULL && e < edits.at + edits.count; done = e++->a_to) {
        cr_assert(e == edits.at || e->a_from > done);
        cr_assert(e->a_to <= a.len && e->b_to <= b.len);
        buf_append(&made, a.data + done, e->a_from - done);
        cr_assert_eq(made.len, e->b_from);
        buf_append(&made, b.data + e->b_from, e->b_to - e->b_from);
        distance += e->a_to - e->a_from + e->b_to - e->b_from;
    }
    buf_append(&made, a.data + done, a.len - done);
    cr_assert(bytes_eq(buf_bytes(&made), b));
    buf_deinit(&made);
    return distance;
}

Test(edits, a_script_is_correct_and_the_shortest)
{
    struct arena arena = {0};
    struct prng prng;

    prng_init(&prng, 1);
    for (size_t round = 0; round < 20000; round++) {
        uint8_t items[2 * LEN_MAX];
        const struct bytes a = bytes_of(items, prng_below(&prng, LEN_MAX + 1));
        const struct bytes b = bytes_of(items + LEN_MAX, prng_below(&prng, LEN_MAX + 1));

        for (size_t i = 0; i < sizeof items; i++)
            items[i] = (uint8_t)prng_below(&prng, 2 + round % 5);
        cr_assert_eq(check_script(a, b, edits_of(&arena, a, b)), distance_of(a, b), "round %zu", round);
        arena_reset(&arena);
    }
    arena_deinit(&arena);
}

Test(edits, the_limit_is_on_the_differences_and_not_on_the_length)
{
    enum { STEP = 101, LEN = STEP * EDITS_DISTANCE_MAX };
    static uint8_t before[LEN], after[LEN];
    const struct bytes a = bytes_of(before, LEN), b = bytes_of(after, LEN);
    struct arena arena = {0};
    struct prng prng;
    struct edits edits;

    prng_init(&prng, 1);
    for (size_t i = 0; i < LEN; i++) {
        before[i] = (uint8_t)prng_below(&prng, 255);
        after[i] = i % (2 * STEP) == 0 ? 255 : before[i];
    }
    edits = edits_of(&arena, a, b);
    cr_assert(!edits.are_too_many);
    cr_assert_eq(check_script(a, b, edits), EDITS_DISTANCE_MAX);
    after[STEP] = 255;
    edits = edits_of(&arena, a, b);
    cr_assert(edits.are_too_many && edits.count == 1);
    check_script(a, b, edits);
    arena_deinit(&arena);
}
