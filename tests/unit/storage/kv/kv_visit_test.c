/* The shortcuts of reads against a model: gaps, visits from the end, and changes by key. Each gives the result of the long way,
 * and steps over few rows. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/prng.h"
#include "storage/kv/kv_store.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/unit/support/leak_check.h"

TestSuite(kv_visit, .fini = leak_check);

enum { KEYS = 3000, REVS_MAX = 600, KEY_BYTES = 80 };

struct world {
    struct kv_backend *backend;
    struct kv_store *store;
    struct kv_view *view;
    struct prng prng;
    uint64_t index;
    int key_len;
    int16_t mod[REVS_MAX][KEYS]; /* at each revision: when the key last changed, negative for a deletion */
};

static struct world *world_new(uint64_t seed)
{
    struct world *w = mem_zalloc(sizeof *w);
    struct kv_store_options o = {.heads_bytes_max = (size_t)(seed % 3) << 20}; /* with and without cached pages */
    char report[128];

    w->backend = memory_backend_new(seed);
    o.backend = w->backend;
    cr_assert_eq(kv_store_open(&o, report, sizeof report, &w->store), OK);
    w->view = kv_store_view(w->store);
    w->key_len = seed % 4 == 0 ? 58 : 6;
    prng_init(&w->prng, seed);
    return w;
}

static void world_free(struct world *w)
{
    kv_view_unref(w->view);
    kv_store_close(w->store);
    w->backend->ops->close(w->backend);
    mem_free(w);
}

static struct bytes key_of(const struct world *w, int i, char out[KEY_BYTES])
{
    snprintf(out, KEY_BYTES, "%0*d", w->key_len, i);
    return bytes_str(out);
}

static int number_of(struct bytes key)
{
    int n = 0;

    for (size_t i = 0; i < key.len; i++)
        n = n * 10 + key.data[i] - '0';
    return n;
}

static void commit(struct world *w)
{
    kv_view_unref(w->view);
    cr_assert_eq(kv_run_commit(w->store, ++w->index, 1, &w->view), OK);
}

/* One revision in the open run. */
static void change(struct world *w, int from, int to, bool deletes)
{
    struct arena arena = {0};
    struct kv_txn t;

    kv_txn_begin(w->store, &t);
    memcpy(w->mod[t.main], w->mod[t.main - 1], sizeof w->mod[0]);
    for (int i = from; i < to && i < KEYS; i++) {
        char key[KEY_BYTES];
        const err_t err = deletes ? kv_txn_delete(&t, key_of(w, i, key), &arena, NULL)
                                  : kv_txn_put(&t, key_of(w, i, key), BYTES_LIT("v"), 0, &arena, NULL, NULL, NULL);

        cr_assert_eq(err, deletes && w->mod[t.main][i] <= 0 ? ERR_NOT_FOUND : OK);
        if (err == OK)
            w->mod[t.main][i] = (int16_t)(deletes ? -t.main : t.main);
    }
    kv_txn_end(&t);
    arena_deinit(&arena);
}

static void write_run(struct world *w, int from, int to, bool deletes)
{
    kv_run_begin(w->store);
    change(w, from, to, deletes);
    commit(w);
}

struct seen {
    int16_t mod[KEYS];
    int count, wanted;
    bool enough;
};

static err_t note_pair(void *ctx, const struct kv_pair *p)
{
    struct seen *s = ctx;

    cr_assert_eq(s->mod[number_of(p->key)], 0, "visited twice");
    s->mod[number_of(p->key)] = (int16_t)p->mod_rev;
    s->enough = ++s->count >= s->wanted;
    return OK;
}

/* Of `view`, or else of the open run. Returns the rows that it has stepped over. */
static uint64_t expect_visit(struct world *w, struct kv_view *view, int64_t rev, int from, int to, int wanted,
                             bool from_end)
{
    const uint64_t before = w->backend->work.rows;
    struct seen s = {.wanted = wanted};
    const struct kv_visit v = {.each = note_pair, .ctx = &s, .enough = &s.enough, .from_end = from_end};
    char lower[KEY_BYTES], upper[KEY_BYTES];
    const struct kv_range range = {key_of(w, from, lower), key_of(w, to, upper)};
    int64_t count, alive = 0;
    struct kv_txn t;
    err_t err;

    if (view == NULL)
        kv_txn_begin(w->store, &t);
    err = view != NULL ? kv_view_visit(view, range, rev, &v, &count) : kv_txn_visit(&t, range, rev, &v, &count);
    cr_assert_eq(err, OK, "keys %d to %d at revision %d: %s", from, to, (int)rev, err_text(err));
    for (int n = 0; n < to - from; n++) {
        const int i = from_end ? to - 1 - n : from + n, mod = w->mod[rev][i] > 0 ? w->mod[rev][i] : 0;

        if (s.mod[i] != mod && (alive < wanted || s.mod[i] != 0))
            cr_assert_fail("key %d at revision %d: %d instead of %d", i, (int)rev, s.mod[i], mod);
        alive += mod > 0;
    }
    cr_assert_eq(count, alive);
    return w->backend->work.rows - before;
}

static int below(struct world *w, int64_t n)
{
    return (int)prng_below(&w->prng, (uint64_t)n);
}

static void random_visit(struct world *w, struct kv_view *view)
{
    const int64_t newest = view != NULL ? kv_view_revision(view) : kv_run_revision(w->store);
    const int64_t compacted = kv_view_compact_rev(w->view), oldest = compacted < 1 ? 1 : compacted;
    const int from = below(w, 2) == 0 ? 0 : below(w, KEYS);
    int64_t rev;

    if (newest < oldest)
        return;
    rev = below(w, 2) == 0 ? newest : oldest + below(w, newest - oldest + 1);
    for (int start = from; start < KEYS && start < from + 600;
         start += 1 + below(w, 900)) /* overlapping, as pages are */
        expect_visit(w, view, rev, start, start + 1 + below(w, KEYS - start),
                     below(w, 2) == 0 ? KEYS : 1 + below(w, 20), below(w, 3) == 0);
}

static void random_run(struct world *w)
{
    kv_run_begin(w->store);
    for (int n = 1 + below(w, 3); n > 0; n--) {
        const int from = below(w, KEYS), kind = below(w, 4);

        change(w, from, from + 1 + below(w, kind == 0 ? 2 : kind == 1 ? 200 : 600), kind >= 2);
        random_visit(w, NULL);
    }
    if (below(w, 40) == 0)
        (void)!kv_run_compact(w->store, kv_run_revision(w->store) - below(w, 10));
    commit(w);
}

Test(kv_visit, visits_of_old_views_new_views_and_runs_match_the_model)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct world *w = world_new(seed);
        struct kv_view *old = NULL;
        bool done;

        write_run(w, 0, KEYS, false);
        for (int run = 0; run < 120; run++) {
            if (run % 5 == 0) {
                kv_view_unref(old);
                old = kv_view_ref(w->view);
            }
            random_run(w);
            cr_assert_eq(kv_compact_step(w->store, 500, &done), OK);
            random_visit(w, old);
            random_visit(w, w->view);
        }
        kv_view_unref(old);
        world_free(w);
    }
}

Test(kv_visit, the_head_of_a_queue_is_found_without_passing_its_tombstones)
{
    struct world *w = world_new(1);
    uint64_t rows;

    write_run(w, 0, KEYS - 100, false);
    write_run(w, 0, KEYS - 200, true);
    rows = expect_visit(w, w->view, kv_view_revision(w->view), 0, KEYS, 1, false);
    cr_expect_lt(rows, KEYS / 2, "%d rows", (int)rows);
    for (int i = 0; i < 100; i++) {
        write_run(w, KEYS - 100 + i, KEYS - 99 + i, false);
        write_run(w, KEYS - 200 + i, KEYS - 199 + i, true);
        cr_assert_lt(expect_visit(w, w->view, kv_view_revision(w->view), 0, KEYS, 1, false), 600, "item %d", i);
    }
    world_free(w);
}

Test(kv_visit, a_batch_at_a_cursor_is_checked_without_passing_earlier_tombstones)
{
    enum { BATCH = 300 }; /* too many to be checked by reading them again */

    for (int in_run = 0; in_run <= 1; in_run++) {
        struct world *w = world_new(1);

        write_run(w, 0, KEYS, false);
        for (int at = 0; at + 3 * BATCH <= KEYS; at += BATCH) {
            const int64_t rev = kv_view_revision(w->view);
            uint64_t rows;

            kv_run_begin(w->store);
            rows = expect_visit(w, in_run ? NULL : w->view, rev, at, at + BATCH, KEYS, false);
            cr_assert_lt(rows, 5 * BATCH, "%d rows at item %d", (int)rows, at);
            change(w, at, at + BATCH, true);
            commit(w);
        }
        world_free(w);
    }
}

Test(kv_visit, a_fence_is_split_without_passing_its_old_tombstones)
{
    enum { BATCH = 520 }; /* splits the only fence, whose halves merge again when they are deleted */
    struct world *w = world_new(1);

    for (int at = 0; at + BATCH <= KEYS; at += BATCH) {
        const uint64_t before = w->backend->work.rows;

        write_run(w, at, at + BATCH, false);
        cr_assert_lt(w->backend->work.rows - before, 2 * BATCH, "item %d", at);
        write_run(w, at, at + BATCH, true);
    }
    world_free(w);
}

Test(kv_visit, a_long_run_of_tombstones_hides_no_key_wherever_the_others_are)
{
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct world *w = world_new(seed);
        const int from = below(w, 300), to = KEYS - below(w, 300);

        write_run(w, 0, KEYS, false);
        write_run(w, from, to, true);
        for (int n = below(w, 3); n > 0; n--) {
            const int key = from + below(w, to - from);

            write_run(w, key, key + 1, false);
        }
        for (int n = 0; n < 4; n++)
            random_visit(w, w->view);
        world_free(w);
    }
}

Test(kv_visit, an_old_revision_is_scanned_once_for_all_its_readers)
{
    struct world *w = world_new(2);
    int64_t old;

    write_run(w, 0, KEYS / 2, false);
    old = kv_view_revision(w->view);
    for (int i = 0; i < 500; i++) /* far behind */
        write_run(w, 6 * i, 6 * i + 6, i % 3 == 0 && i < KEYS / 12);
    cr_expect_gt(expect_visit(w, w->view, old, 0, KEYS, KEYS, false), KEYS);
    for (int n = 0; n < 200; n++) {
        const int from = below(w, KEYS), to = from + 1 + below(w, KEYS - from);

        cr_assert_eq(expect_visit(w, w->view, old, from, to, KEYS, below(w, 2) == 0), 0, "keys %d to %d", from, to);
        expect_visit(w, w->view, old + below(w, 3), from, to, 1 + below(w, 600), false);
        expect_visit(w, w->view, old, 0, KEYS, KEYS, false); /* keeps these pages in the cache */
    }
    world_free(w);
}

Test(kv_visit, the_last_key_is_found_without_scanning_the_range)
{
    struct world *w = world_new(1);

    write_run(w, 0, KEYS, false);
    cr_expect_lt(expect_visit(w, w->view, 2, 0, KEYS, 1, true), KEYS / 2);
    world_free(w);
}

struct changes {
    struct world *world;
    int count;
};

static void note_change(void *ctx, const struct kv_change *c)
{
    struct changes *found = ctx;

    cr_assert_eq(found->world->mod[c->main][number_of(c->key)], c->tombstone ? -c->main : c->main);
    found->count++;
}

Test(kv_visit, changes_by_key_are_those_of_the_range_or_are_refused)
{
    struct world *w = world_new(2);
    char lower[KEY_BYTES], upper[KEY_BYTES];
    struct changes found = {w, 0};
    struct kv_changes q = {.records = 8000, .each = note_change, .ctx = &found};

    write_run(w, 0, KEYS, false);
    for (int run = 0; run < 200; run++)
        write_run(w, below(w, 50), 50 + below(w, 50), below(w, 3) == 0);
    for (int n = 0; n < 100; n++) {
        const int from = below(w, 110), to = from + 1 + below(w, 20);
        int expected = found.count = 0;

        q.range = (struct kv_range){key_of(w, from, lower), to == from + 1 ? (struct bytes){0} : key_of(w, to, upper)};
        q.from = 1 + below(w, kv_view_revision(w->view));
        q.to = q.from + below(w, kv_view_revision(w->view) - q.from + 1);
        for (int64_t rev = q.from; rev <= q.to; rev++)
            for (int i = from; i < to; i++)
                expected += w->mod[rev][i] == rev || w->mod[rev][i] == -rev;
        cr_assert_eq(kv_view_changes(w->view, &q), OK);
        cr_assert_eq(found.count, expected);
    }
    found.count = 0;
    q = (struct kv_changes){{key_of(w, 0, lower), key_of(w, 100, upper)}, 1, 100, 200, note_change, &found};
    cr_expect_eq(kv_view_changes(w->view, &q), ERR_TOO_LARGE);
    cr_expect_eq(found.count, 0);
    world_free(w);
}

static const struct kv_backend_ops *real_ops;
static int uncached_iterators;

static struct kv_iter *counted_iter_once(struct kv_backend *b, const struct kv_snapshot *snap, enum kv_table t,
                                         struct bytes lower, struct bytes upper)
{
    uncached_iterators++;
    return real_ops->iter_once(b, snap, t, lower, upper);
}

/* Reads the first `count` keys, as a delete does. */
static void read_to_delete(struct world *w, int count)
{
    char first[KEY_BYTES], end[KEY_BYTES];
    const struct kv_range range = {key_of(w, 0, first), key_of(w, count, end)};
    struct arena arena = {0};
    struct kv_pairs pairs;
    struct kv_txn t;

    kv_run_begin(w->store);
    kv_txn_begin(w->store, &t);
    cr_assert_eq(kv_txn_range(&t, range, 0, 0, true, &arena, &pairs, NULL), OK);
    cr_assert_eq(pairs.count, count);
    kv_txn_end(&t);
    commit(w);
    arena_deinit(&arena);
}

Test(kv_visit, only_a_large_delete_bypasses_the_block_cache)
{
    struct world *w = world_new(1);
    struct kv_backend_ops ops = *w->backend->ops;

    write_run(w, 0, KEYS, false);
    real_ops = w->backend->ops;
    ops.iter_once = counted_iter_once;
    w->backend->ops = &ops;
    read_to_delete(w, 100);
    cr_assert_eq(uncached_iterators, 0);
    read_to_delete(w, KEYS);
    cr_assert_gt(uncached_iterators, 0);
    world_free(w);
}

Test(kv_visit, history_is_read_past_the_block_cache)
{
    struct world *w = world_new(1);
    struct kv_backend_ops ops = *w->backend->ops;
    struct kv_history *history;

    real_ops = w->backend->ops;
    ops.iter_once = counted_iter_once;
    w->backend->ops = &ops;
    cr_assert_eq(kv_history_open(w->view, 1, &history), OK);
    cr_expect_eq(uncached_iterators, 1);
    kv_history_close(history);
    world_free(w);
}

/* Whether the change at `main` and `sub` is the version before that of key 0 at `rev`. */
static err_t guess(struct world *w, int64_t rev, int64_t main, uint32_t sub)
{
    struct kv_values own = kv_view_values(w->view), other = kv_view_values(w->view);
    struct bytes record, before;
    char key[KEY_BYTES];
    err_t err;

    cr_assert_eq(kv_values_record(&own, key_of(w, 0, key), rev, 0, &record), OK);
    err = kv_values_record_before(&other, record, main, sub, &before);
    if (err == OK) {
        cr_assert_eq(kv_values_record_at(&own, key_of(w, 0, key), rev - 1, &record), OK);
        cr_expect(bytes_eq(before, record));
    }
    kv_values_deinit(&own);
    kv_values_deinit(&other);
    return err;
}

Test(kv_visit, only_the_right_guess_of_a_previous_version_is_accepted)
{
    struct world *w = world_new(1);

    for (int64_t rev = 2; rev <= 8; rev++)
        write_run(w, 0, 2, rev == 5);
    cr_expect_eq(guess(w, 8, 7, 0), OK);
    cr_expect_eq(guess(w, 8, 7, 1), ERR_NOT_FOUND, "another key");
    cr_expect_eq(guess(w, 8, 6, 0), ERR_NOT_FOUND, "an older version");
    cr_expect_eq(guess(w, 8, 3, 0), ERR_NOT_FOUND, "the same version before a deletion");
    cr_expect_eq(guess(w, 8, 5, 0), ERR_NOT_FOUND, "a deletion");
    cr_expect_eq(guess(w, 8, 7, 2), ERR_NOT_FOUND, "no change");
    kv_run_begin(w->store);
    cr_assert_eq(kv_run_compact(w->store, 8), OK);
    commit(w);
    cr_expect_eq(guess(w, 8, 7, 0), ERR_COMPACTED);
    world_free(w);
}
