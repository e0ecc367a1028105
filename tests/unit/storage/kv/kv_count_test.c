#include "storage/kv/kv_count.h"

#include <assert.h>
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

TestSuite(kv_count, .fini = leak_check);

/* --- the naive twin: every key there can be, in order, with the revisions at which it came to life or died ---------- */

enum { KEY_BYTES = 8 };

struct naive_key {
    char text[KEY_BYTES];
    int64_t *revs; /* births and deaths in turn, the first is a birth */
    size_t count, cap;
};

struct row {
    struct buf key, value;
};

struct naive {
    struct naive_key *keys;
    size_t key_count;
    struct row *rows; /* the stored fences, in order */
    size_t row_count, row_cap;
    int64_t rev;                        /* the newest that is seen */
    size_t scans, old_scans, rows_read; /* what the module asked for since the last reset */
};

static struct bytes key_bytes(const struct naive_key *k)
{
    return bytes_of(k->text, strnlen(k->text, KEY_BYTES));
}

/* Key i is a number of 7 digits. */
static void naive_init(struct naive *m, size_t key_count)
{
    *m = (struct naive){.keys = mem_zalloc(key_count * sizeof *m->keys), .key_count = key_count, .rev = 1};
    for (size_t i = 0; i < key_count; i++)
        snprintf(m->keys[i].text, KEY_BYTES, "%07zu", i * 3);
}

static void naive_deinit(struct naive *m)
{
    for (size_t i = 0; i < m->key_count; i++)
        mem_free(m->keys[i].revs);
    for (size_t i = 0; i < m->row_count; i++) {
        buf_deinit(&m->rows[i].key);
        buf_deinit(&m->rows[i].value);
    }
    mem_free(m->rows);
    mem_free(m->keys);
}

static bool alive_at(const struct naive_key *k, int64_t rev)
{
    size_t n = k->count;

    while (n > 0 && k->revs[n - 1] > rev)
        n--;
    return n % 2 == 1;
}

static bool in_range(struct bytes key, struct bytes from, struct bytes to)
{
    return bytes_cmp(key, from) >= 0 && (to.len == 0 || bytes_cmp(key, to) < 0);
}

static int64_t naive_count(const struct naive *m, struct bytes from, struct bytes to, int64_t rev)
{
    int64_t count = 0;

    for (size_t i = 0; i < m->key_count; i++)
        count += in_range(key_bytes(&m->keys[i]), from, to) && alive_at(&m->keys[i], rev);
    return count;
}

static err_t count_rows(void *source, struct bytes from, struct bytes to, int64_t rev, int64_t *count)
{
    struct naive *m = source;

    *count = naive_count(m, from, to, rev < m->rev ? rev : m->rev);
    m->scans++;
    m->old_scans += rev < m->rev;
    m->rows_read += (size_t)*count;
    return OK;
}

static err_t key_at(void *source, struct bytes from, struct bytes to, int64_t n, struct buf *key)
{
    struct naive *m = source;

    for (size_t i = 0; i < m->key_count; i++) {
        if (in_range(key_bytes(&m->keys[i]), from, to) && alive_at(&m->keys[i], INT64_MAX) && n-- == 0) {
            buf_append_bytes(key, key_bytes(&m->keys[i]));
            return OK;
        }
    }
    return ERR_NOT_FOUND;
}

static void store_row(void *source, struct bytes first_key, const struct bytes *value)
{
    struct naive *m = source;
    size_t at = 0;
    bool found;

    while (at < m->row_count && bytes_cmp(buf_bytes(&m->rows[at].key), first_key) < 0)
        at++;
    found = at < m->row_count && bytes_eq(buf_bytes(&m->rows[at].key), first_key);
    if (value == NULL) {
        cr_assert(found);
        buf_deinit(&m->rows[at].key);
        buf_deinit(&m->rows[at].value);
        memmove(&m->rows[at], &m->rows[at + 1], (--m->row_count - at) * sizeof *m->rows);
        return;
    }
    if (!found) {
        if (m->row_count == m->row_cap) {
            m->row_cap = m->row_cap == 0 ? 64 : m->row_cap * 2;
            m->rows = mem_realloc_array(m->rows, m->row_cap, sizeof *m->rows);
        }
        memmove(&m->rows[at + 1], &m->rows[at], (m->row_count++ - at) * sizeof *m->rows);
        m->rows[at] = (struct row){0};
        buf_append_bytes(&m->rows[at].key, first_key);
    }
    buf_clear(&m->rows[at].value);
    buf_append_bytes(&m->rows[at].value, *value);
}

static const struct kv_count_io io = {count_rows, key_at, store_row};

/* Turns key i on or off at `rev`. */
static void flip(struct naive *m, struct kv_count *c, size_t i, int64_t rev)
{
    struct naive_key *k = &m->keys[i];

    if (k->count == k->cap) {
        k->cap = k->cap == 0 ? 4 : k->cap * 2;
        k->revs = mem_realloc_array(k->revs, k->cap, sizeof *k->revs);
    }
    k->revs[k->count++] = rev;
    m->rev = rev;
    cr_assert_eq(kv_count_change(c, m, key_bytes(k), k->count % 2 == 1 ? 1 : -1, rev), OK);
}

static struct kv_count *load(struct naive *m)
{
    struct kv_count *c = kv_count_new(&io);

    for (size_t i = 0; i < m->row_count; i++)
        cr_assert_eq(kv_count_load_row(c, buf_bytes(&m->rows[i].key), buf_bytes(&m->rows[i].value)), OK);
    kv_count_load_done(c, m->rev);
    return c;
}

static int64_t count(const struct kv_count_root *r, struct naive *m, struct bytes from, struct bytes to, int64_t rev)
{
    int64_t n = -1;

    cr_assert_eq(kv_count_range(r, &io, m, from, to, rev, &n), OK);
    return n;
}

static struct bytes some_bound(struct naive *m, struct prng *p, char *space)
{
    switch (prng_below(p, 8)) {
    case 0:
        return (struct bytes){0};
    case 1:
        return bytes_of(space, (size_t)snprintf(space, 16, "%07zu!", (size_t)prng_below(p, m->key_count * 3)));
    default:
        return bytes_of(space, (size_t)snprintf(space, 16, "%07zu", (size_t)prng_below(p, m->key_count * 3)));
    }
}

/* --- tests ----------------------------------------------------------------------------------------------- */

Test(kv_count, nothing_is_counted_as_nothing)
{
    struct naive m;
    struct kv_count *c = kv_count_new(&io);
    struct kv_count_root *r;

    naive_init(&m, 1);
    kv_count_load_done(c, 1);
    r = kv_count_publish(c);
    cr_expect_eq(count(r, &m, (struct bytes){0}, (struct bytes){0}, 1), 0);
    cr_expect_eq(kv_count_total(r), 0);
    kv_count_check(r);
    kv_count_root_unref(r);
    kv_count_free(c);
    naive_deinit(&m);
}

Test(kv_count, races_a_sorted_array_at_new_and_old_revisions_and_across_reloads)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        enum { ROOTS = 8 };
        struct naive m;
        struct prng p;
        struct kv_count *c = kv_count_new(&io);
        struct kv_count_root *old[ROOTS] = {0};
        int64_t old_rev[ROOTS] = {0};
        int64_t rev = 1;
        naive_init(&m, 6000);
        prng_init(&p, seed);
        kv_count_load_done(c, 1);
        for (int step = 0; step < 12000; step++) {
            /* Phases that mostly create and mostly delete, in the whole space and in one corner of
             * it. */
            bool grow = (step / 3000) % 2 == 0;
            size_t space = prng_below(&p, 4) == 0 ? 700 : m.key_count;
            size_t changes = prng_below(&p, 20) == 0 ? 60 : 1;
            rev++;
            for (size_t i = 0; i < changes; i++) {
                size_t k = prng_below(&p, space);
                for (int tries = 0; tries < 4 && alive_at(&m.keys[k], INT64_MAX) == grow; tries++)
                    k = prng_below(&p, space);
                flip(&m, c, k, rev);
            }
            if (prng_below(&p, 8) == 0) {
                size_t slot = prng_below(&p, ROOTS);
                kv_count_root_unref(old[slot]);
                old[slot] = kv_count_publish(c);
                old_rev[slot] = rev;
            }
            if (prng_below(&p, 40) == 0) {
                char a[16], b[16];
                struct bytes from = some_bound(&m, &p, a), to = some_bound(&m, &p, b);
                struct kv_count_root *r = kv_count_publish(c);
                size_t slot = prng_below(&p, ROOTS);
                int64_t at = rev - (int64_t)prng_below(&p, prng_below(&p, 2) == 0 ? 30 : (uint64_t)rev);
                bool empty = to.len != 0 && bytes_cmp(from, to) >= 0;
                kv_count_check(r);
                cr_assert_eq(count(r, &m, from, to, rev), empty ? 0 : naive_count(&m, from, to, rev));
                cr_assert_eq(count(r, &m, from, to, at), empty ? 0 : naive_count(&m, from, to, at), "seed %d step %d",
                             (int)seed, step);
                if (old[slot] != NULL) {
                    struct naive then = m; /* as a view has root and rows of one moment */
                    then.rev = old_rev[slot];
                    kv_count_check(old[slot]);
                    at = old_rev[slot] - (int64_t)prng_below(&p, 40);
                    cr_assert_eq(count(old[slot], &then, from, to, at), empty ? 0 : naive_count(&m, from, to, at));
                }
                cr_assert_eq(kv_count_total(r), naive_count(&m, (struct bytes){0}, (struct bytes){0}, rev));
                kv_count_root_unref(r);
            }
            if (prng_below(&p, 2500) == 0) {
                kv_count_free(c);
                c = load(&m);
            }
        }
        for (size_t i = 0; i < ROOTS; i++)
            kv_count_root_unref(old[i]);
        kv_count_free(c);
        naive_deinit(&m);
    }
}

/* Fences are stored state: every member must get the same ones, wherever its runs end and whenever
 * it was restarted. */
Test(kv_count, equal_logs_give_equal_rows_whatever_is_published_or_reloaded)
{
    struct naive a, b;
    struct kv_count *ca = kv_count_new(&io), *cb = kv_count_new(&io);
    struct prng p;
    struct kv_count_root *held = NULL;
    uint32_t crc = 0;

    naive_init(&a, 5000);
    naive_init(&b, 5000);
    prng_init(&p, 7);
    for (int64_t rev = 2; rev < 23000; rev++) {
        bool grow = (rev / 4000) % 2 == 0;
        size_t k = prng_below(&p, a.key_count);
        for (int tries = 0; tries < 8 && alive_at(&a.keys[k], INT64_MAX) == grow; tries++)
            k = prng_below(&p, a.key_count);
        flip(&a, ca, k, rev);
        flip(&b, cb, k, rev);
        if (rev % 3 == 0) {
            kv_count_root_unref(held);
            held = kv_count_publish(cb);
        }
        if (rev % 1000 == 0) {
            kv_count_root_unref(held);
            held = NULL;
            kv_count_free(cb);
            cb = load(&b);
        }
    }
    cr_expect_gt(a.row_count, 3);
    cr_assert_eq(a.row_count, b.row_count);
    for (size_t i = 0; i < a.row_count; i++) {
        cr_assert(bytes_eq(buf_bytes(&a.rows[i].key), buf_bytes(&b.rows[i].key)));
        cr_assert(bytes_eq(buf_bytes(&a.rows[i].value), buf_bytes(&b.rows[i].value)));
        crc = crc32c_update(crc, a.rows[i].key.data, a.rows[i].key.len);
        crc = crc32c_update(crc, a.rows[i].value.data, a.rows[i].value.len);
    }
    /* Members of different versions apply the same log: when fences split and merge is part of the
     * format. */
    cr_expect_eq(crc, 0x1679c620, "the rule changed: %08x", crc);
    kv_count_root_unref(held);
    kv_count_free(ca);
    kv_count_free(cb);
    naive_deinit(&a);
    naive_deinit(&b);
}

Test(kv_count, reads_rows_only_of_the_two_partial_fences)
{
    struct naive m;
    struct kv_count *c = kv_count_new(&io);
    struct kv_count_root *r;
    struct prng p;

    naive_init(&m, 8000);
    prng_init(&p, 3);
    for (size_t i = 0; i < m.key_count; i++)
        flip(&m, c, i, (int64_t)i + 2);
    cr_expect_geq(m.row_count, 8000 / 512);
    cr_expect_leq(m.row_count, 8000 / 256 + 1);
    r = kv_count_publish(c);
    for (int i = 0; i < 2000; i++) {
        char a[16], b[16];
        m.scans = m.rows_read = 0;
        count(r, &m, some_bound(&m, &p, a), some_bound(&m, &p, b), m.rev);
        cr_assert_leq(m.scans, 2);
        cr_assert_lt(m.rows_read, 1024);
    }
    m.scans = 0;
    cr_expect_eq(count(r, &m, (struct bytes){0}, (struct bytes){0}, m.rev), 8000);
    cr_expect_eq(count(r, &m, BYTES_LIT("\0"), (struct bytes){0}, m.rev), 8000, "as whoever asks for all names them");
    cr_expect_eq(count(r, &m, buf_bytes(&m.rows[2].key), buf_bytes(&m.rows[9].key), m.rev),
                 naive_count(&m, buf_bytes(&m.rows[2].key), buf_bytes(&m.rows[9].key), m.rev));
    cr_expect_eq(m.scans, 0, "whole fences need no rows");
    kv_count_root_unref(r);
    kv_count_free(c);
    naive_deinit(&m);
}

Test(kv_count, the_journal_answers_recent_revisions_without_rows_and_its_floor_rises)
{
    struct naive m;
    struct kv_count *c = kv_count_new(&io);
    struct kv_count_root *r;

    naive_init(&m, 3000);
    for (size_t i = 0; i < 2000; i++)
        flip(&m, c, i, 2);
    /* One key of one fence goes on and off: 44 entries fit. */
    for (int64_t rev = 3; rev < 203; rev++)
        flip(&m, c, 1000, rev);
    r = kv_count_publish(c);
    m.scans = 0;
    for (int64_t back = 0; back < 22; back++)
        cr_assert_eq(count(r, &m, (struct bytes){0}, (struct bytes){0}, 202 - back), back % 2 == 0 ? 2000 : 1999);
    cr_expect_eq(m.scans, 0);
    cr_expect_eq(count(r, &m, (struct bytes){0}, (struct bytes){0}, 100),
                 naive_count(&m, (struct bytes){0}, (struct bytes){0}, 100));
    cr_expect_eq(m.scans, 1);
    cr_expect_lt(m.rows_read, 512, "only the fence whose journal is too short");
    m.scans = 0;
    cr_expect_eq(count(r, &m, (struct bytes){0}, (struct bytes){0}, 1), 0);
    cr_expect_gt(m.scans, 1);
    m.scans = 0;
    cr_expect_eq(count(r, &m, (struct bytes){0}, (struct bytes){0}, 1), 0);
    cr_expect_eq(m.scans, 0, "each fence remembers its last count from rows");
    kv_count_root_unref(r);
    kv_count_free(c);
    naive_deinit(&m);
}

Test(kv_count, old_versions_are_read_only_where_keys_came_or_went_since)
{
    struct naive m;
    struct kv_count *const c = kv_count_new(&io);
    struct kv_count_root *r;

    naive_init(&m, 2000);
    for (size_t i = 0; i < m.key_count; i++)
        flip(&m, c, i, 2);
    flip(&m, c, 1000, 9);
    r = kv_count_publish(c);
    cr_expect_eq(count(r, &m, key_bytes(&m.keys[10]), key_bytes(&m.keys[1990]), 5), 1980);
    cr_expect(m.scans == 2 && m.old_scans == 0);
    cr_expect_eq(count(r, &m, key_bytes(&m.keys[10]), key_bytes(&m.keys[1001]), 5), 991);
    cr_expect(m.scans == 4 && m.old_scans == 1);
    kv_count_root_unref(r);
    kv_count_free(c);
    naive_deinit(&m);
}

Test(kv_count, a_merged_fence_knows_no_more_than_either_half)
{
    struct naive m;
    struct kv_count *c = kv_count_new(&io);
    struct kv_count_root *r;
    int64_t rev = 2;

    naive_init(&m, 600);
    for (size_t i = 0; i < 600; i++) /* fences of 256 and 344 */
        flip(&m, c, i, 2);
    for (int i = 0; i < 200; i++) /* the journal of the upper one no longer reaches back to revision 50 */
        flip(&m, c, 500, ++rev);
    cr_expect_eq(m.row_count, 2);
    for (size_t i = 300; m.row_count > 1; i++)
        flip(&m, c, i, ++rev);
    r = kv_count_publish(c);
    for (int64_t at = 1; at <= rev; at++)
        cr_assert_eq(count(r, &m, (struct bytes){0}, (struct bytes){0}, at),
                     naive_count(&m, (struct bytes){0}, (struct bytes){0}, at));
    kv_count_check(r);
    kv_count_root_unref(r);
    kv_count_free(c);
    naive_deinit(&m);
}

Test(kv_count, an_empty_fence_beside_a_full_one_waits)
{
    struct naive m;
    struct kv_count *c = kv_count_new(&io);
    int64_t rev = 1;

    naive_init(&m, 756);
    for (size_t i = 0; i < 756; i++) /* fences of 256 and 500 */
        flip(&m, c, i, ++rev);
    for (size_t i = 0; i < 256; i++)
        flip(&m, c, i, ++rev);
    cr_expect_eq(m.row_count, 2, "together they would be about to split again");
    for (size_t i = 256; i < 756 - 129; i++)
        flip(&m, c, i, ++rev);
    cr_expect_eq(m.row_count, 2);
    flip(&m, c, 755, ++rev);
    cr_expect_eq(m.row_count, 1);
    kv_count_free(c);
    naive_deinit(&m);
}

Test(kv_count, deleting_everything_leaves_few_fences)
{
    struct naive m;
    struct kv_count *c = kv_count_new(&io);
    struct kv_count_root *r;

    naive_init(&m, 6000);
    for (size_t i = 0; i < 6000; i++)
        flip(&m, c, i, (int64_t)i + 2);
    for (size_t i = 0; i < 6000; i++)
        flip(&m, c, (i * 7919) % 6000, (int64_t)i + 6002);
    r = kv_count_publish(c);
    cr_expect_eq(kv_count_total(r), 0);
    cr_expect_eq(m.row_count, 1);
    kv_count_root_unref(r);
    kv_count_free(c);
    naive_deinit(&m);
}

/* The module sees a row only through the rows and counts it was told: damage is an answer, not an
 * assert. */
static const struct {
    const char *name;
    struct bytes first, first_value, second, second_value;
    err_t want;
} stored[] = {
    {"good", {0}, BYTES_LIT("\x05"), BYTES_LIT("m"), BYTES_LIT("\xff\x01"), OK},
    {"first key not empty", BYTES_LIT("a"), BYTES_LIT("\x05"), BYTES_LIT("m"), BYTES_LIT("\x05"), ERR_CORRUPT},
    {"out of order", {0}, BYTES_LIT("\x05"), {0}, BYTES_LIT("\x05"), ERR_CORRUPT},
    {"empty value", {0}, BYTES_LIT("\x05"), BYTES_LIT("m"), {0}, ERR_CORRUPT},
    {"unfinished number", {0}, BYTES_LIT("\x05"), BYTES_LIT("m"), BYTES_LIT("\x80"), ERR_CORRUPT},
    {"bytes behind the number", {0}, BYTES_LIT("\x05"), BYTES_LIT("m"), BYTES_LIT("\x05\x05"), ERR_CORRUPT},
    {"a fence that should have been split", {0}, BYTES_LIT("\x05"), BYTES_LIT("m"), BYTES_LIT("\x80\x04"), ERR_CORRUPT},
    {"a number over 63 bits",
     {0},
     BYTES_LIT("\x05"),
     BYTES_LIT("m"),
     BYTES_LIT("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
     ERR_CORRUPT},
};

Test(kv_count, refuses_rows_that_make_no_sense)
{
    for (size_t i = 0; i < ARRAY_LEN(stored); i++) {
        struct kv_count *c = kv_count_new(&io);
        err_t err = kv_count_load_row(c, stored[i].first, stored[i].first_value);
        if (err == OK)
            err = kv_count_load_row(c, stored[i].second, stored[i].second_value);
        cr_expect_eq(err, stored[i].want, "%s", stored[i].name);
        kv_count_free(c);
    }
}

Test(kv_count, a_death_nobody_counted_is_corruption)
{
    struct naive m;
    struct kv_count *c = kv_count_new(&io);

    naive_init(&m, 1);
    cr_expect_eq(kv_count_change(c, &m, BYTES_LIT("a"), -1, 2), ERR_CORRUPT);
    kv_count_free(c);
    naive_deinit(&m);
}
