/* Compares usage by prefix with a plain scan of all keys, while the store changes during the count. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/key_prefix.h"
#include "base/mem.h"
#include "base/prng.h"
#include "server/usage/usage.h"
#include "server/usage/usage_table.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/unit/support/leak_check.h"

TestSuite(usage, .fini = leak_check);

struct rig {
    struct kv_backend *backend;
    struct kv_store *store;
    struct usage *usage;
    struct prng prng;
    uint64_t index;
    unsigned depth;
};

static void rig_open(struct rig *r, unsigned depth, uint64_t seed)
{
    char report[128];

    *r = (struct rig){.backend = memory_backend_new(seed), .usage = usage_new(depth), .depth = depth};
    prng_init(&r->prng, seed);
    cr_assert(kv_store_open(&(struct kv_store_options){.backend = r->backend}, report, sizeof report, &r->store) == OK);
}

static void rig_close(struct rig *r)
{
    kv_store_close(r->store);
    r->backend->ops->close(r->backend);
    usage_free(r->usage);
}

/* Puts, or deletes where `value` is NULL. */
static void change(struct rig *r, const char *key, const char *value)
{
    struct arena arena = {0};
    struct kv_view *view;
    struct kv_txn t;
    err_t err;

    kv_run_begin(r->store);
    kv_txn_begin(r->store, &t);
    if (value == NULL)
        err = kv_txn_delete(&t, bytes_str(key), &arena, NULL);
    else
        err = kv_txn_put(&t, bytes_str(key), bytes_str(value), 0, &arena, NULL, NULL, NULL);
    cr_assert(err == OK || err == ERR_NOT_FOUND);
    kv_txn_end(&t);
    cr_assert(kv_run_commit(r->store, ++r->index, 1, &view) == OK);
    kv_view_unref(view);
    arena_deinit(&arena);
}

static void count_all(struct rig *r)
{
    bool done = false;

    while (!done)
        cr_assert(usage_count(r->usage, r->store, 50, &done) == OK);
}

static const struct usage_line *find(const struct usage_lines *l, struct bytes prefix)
{
    for (size_t i = 0; i < l->count; i++)
        if (bytes_eq(l->items[i].prefix, prefix))
            return &l->items[i];
    return NULL;
}

static const struct usage_line *line(const struct usage_lines *l, const char *prefix)
{
    const struct usage_line *found = find(l, bytes_str(prefix));

    cr_assert(found != NULL, "no line for '%s'", prefix);
    return found;
}

/* Every line matches a scan, and "others" has the rest. */
static void check(struct rig *r)
{
    struct kv_view *view = kv_store_view(r->store);
    struct arena arena = {0};
    struct usage_lines lines;
    struct kv_scan *scan;
    struct kv_pair p;

    usage_read(r->usage, &arena, &lines);
    cr_assert(lines.counted);
    cr_assert(kv_scan_open(view, (struct kv_range){BYTES_LIT("\0"), BYTES_LIT("\0")}, 0, true, &scan) == OK);
    while (kv_scan_next(scan, &p) == OK) {
        struct usage_line *l =
            (struct usage_line *)(uintptr_t)find(&lines, key_prefix(p.key, 0, r->depth, BYTES_LIT("/")));

        l = l == NULL ? &lines.others : l;
        l->keys--;
        l->bytes -= p.key.len + p.value.len;
    }
    for (size_t i = 0; i < lines.count; i++)
        cr_expect(lines.items[i].keys == 0 && lines.items[i].bytes == 0, "line %zu is off by %lld keys, %lld bytes", i,
                  (long long)lines.items[i].keys, (long long)lines.items[i].bytes);
    cr_expect(lines.others.keys == 0 && lines.others.bytes == 0, "the others are off by %lld keys",
              (long long)lines.others.keys);
    kv_scan_close(scan);
    kv_view_unref(view);
    arena_deinit(&arena);
}

static void change_any(struct rig *r, unsigned folders)
{
    unsigned folder = (unsigned)prng_below(&r->prng, folders), name = (unsigned)prng_below(&r->prng, 6);
    char key[64], value[64];

    switch (prng_below(&r->prng, 4)) {
    case 0: /* one level above the deepest prefixes */
        snprintf(key, sizeof key, "/f%u/x%u", folder / 16, name);
        break;
    default:
        snprintf(key, sizeof key, "/f%u/g%u/k%u", folder / 16, folder % 16, name);
    }
    snprintf(value, sizeof value, "%0*u", (int)(folder % 40 + 1), name);
    change(r, key, prng_below(&r->prng, 3) == 0 ? NULL : value);
}

Test(usage, keys_and_bytes_are_exact_whatever_changes_during_the_count)
{
    static const unsigned folders[] = {5, 100, 1000};

    for (size_t i = 0; i < 12; i++) {
        struct rig r;
        bool done = false;

        rig_open(&r, 2, i + 1);
        for (int n = 0; n < 3000; n++)
            change_any(&r, folders[i % 3]);
        while (!done) {
            cr_assert(usage_count(r.usage, r.store, 1 + prng_below(&r.prng, 40), &done) == OK);
            for (uint64_t n = prng_below(&r.prng, 20); n > 0; n--)
                change_any(&r, folders[i % 3]);
        }
        check(&r);
        for (int n = 0; n < 2000; n++)
            change_any(&r, folders[i % 3]);
        check(&r);
        count_all(&r); /* a new scan, if "others" has grown */
        check(&r);
        rig_close(&r);
    }
}

Test(usage, the_largest_prefixes_have_lines_and_come_back_when_they_have_grown)
{
    struct arena arena = {0};
    struct usage_lines lines;
    struct rig r;
    char key[64], long_value[200];

    memset(long_value, 'v', sizeof long_value);
    long_value[sizeof long_value - 1] = '\0';
    rig_open(&r, 1, 1);
    for (int i = 0; i < 2 * USAGE_ROWS_MAX; i++) {
        snprintf(key, sizeof key, "p%d/key", i);
        change(&r, key, i % 4 == 0 ? long_value : "short");
    }
    count_all(&r);
    usage_read(r.usage, &arena, &lines);
    cr_assert(lines.count <= USAGE_ROWS_MAX);
    for (int i = 0; i < 2 * USAGE_ROWS_MAX; i += 4) {
        snprintf(key, sizeof key, "p%d/", i);
        cr_expect(find(&lines, bytes_str(key)) != NULL, "no line for %s", key);
    }
    for (int i = 0; i < 50; i++) {
        snprintf(key, sizeof key, "grown/%d", i);
        change(&r, key, long_value);
    }
    usage_read(r.usage, &arena, &lines);
    cr_expect(find(&lines, BYTES_LIT("grown/")) == NULL && lines.others.keys > 50);
    count_all(&r);
    usage_read(r.usage, &arena, &lines);
    cr_expect(line(&lines, "grown/")->keys == 50);
    check(&r);
    arena_deinit(&arena);
    rig_close(&r);
}

Test(usage, a_busy_prefix_among_the_others_is_found_and_compacted_history_is_forgotten)
{
    enum { PAIR_BYTES = sizeof "tiny/k" }; /* with a value of one byte */
    struct arena arena = {0};
    struct usage_lines lines;
    struct kv_view *view;
    struct rig r;
    char key[64];

    rig_open(&r, 1, 1);
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 1000; i++) {
            snprintf(key, sizeof key, "p%d/key", i);
            change(&r, key, "a longer value");
            if (round == 1 && i % 10 == 0)
                change(&r, "tiny/k", "v");
        }
        count_all(&r);
    }
    usage_read(r.usage, &arena, &lines);
    cr_expect(find(&lines, BYTES_LIT("tiny/")) == NULL && lines.items[0].history_bytes == lines.items[0].bytes);
    lines = (struct usage_lines){.items = lines.busy, .count = lines.busy_count};
    cr_expect(line(&lines, "tiny/")->writes == 100 && line(&lines, "tiny/")->history_bytes == 99 * PAIR_BYTES);

    kv_run_begin(r.store);
    cr_assert(kv_run_compact(r.store, kv_run_revision(r.store)) == OK);
    cr_assert(kv_run_commit(r.store, ++r.index, 1, &view) == OK);
    kv_view_unref(view);
    for (bool done = false; !done;)
        cr_assert(kv_compact_step(r.store, 1000, &done) == OK);
    count_all(&r);
    usage_read(r.usage, &arena, &lines);
    cr_expect(lines.items[0].history_bytes == 0 && lines.others.history_bytes == 0);
    arena_deinit(&arena);
    rig_close(&r);
}

Test(usage, reads_and_writes_are_counted_below_their_prefix)
{
    struct arena arena = {0};
    struct usage_lines lines;
    struct rig r;

    rig_open(&r, 1, 1);
    change(&r, "a/1", "x");
    change(&r, "b/1", "x");
    change(&r, "plain", "x");
    count_all(&r);
    change(&r, "a/1", "y");
    change(&r, "a/1", NULL);
    change(&r, "new/1", "y");
    usage_note_read(r.usage, BYTES_LIT("a/1"), (struct bytes){0});
    usage_note_read(r.usage, BYTES_LIT("b/"), BYTES_LIT("b0"));
    usage_note_read(r.usage, BYTES_LIT("b/x"), BYTES_LIT("b/y"));
    usage_note_read(r.usage, BYTES_LIT("new/1"), (struct bytes){0});
    usage_note_read(r.usage, BYTES_LIT("a/"), BYTES_LIT("b0"));       /* two prefixes */
    usage_note_read(r.usage, BYTES_LIT("\0"), BYTES_LIT("\0"));       /* all keys */
    usage_note_read(r.usage, BYTES_LIT("none/1"), (struct bytes){0}); /* a prefix without keys */
    usage_read(r.usage, &arena, &lines);
    cr_expect(line(&lines, "a/")->writes == 2 && line(&lines, "a/")->reads == 1 && line(&lines, "a/")->keys == 0);
    cr_expect(line(&lines, "b/")->writes == 0 && line(&lines, "b/")->reads == 2);
    cr_expect(line(&lines, "new/")->writes == 1 && line(&lines, "new/")->reads == 1);
    cr_expect(line(&lines, "")->keys == 1);
    cr_expect(lines.others.reads == 3 && lines.others.keys == 0);
    arena_deinit(&arena);
    rig_close(&r);
}

Test(usage, hostile_prefixes_take_no_memory_and_no_line)
{
    struct arena arena = {0};
    struct usage_lines lines;
    struct rig r;
    char key[2000];

    rig_open(&r, 1, 1);
    memset(key, 'k', sizeof key);
    memcpy(key + sizeof key - 4, "/x", 3);
    change(&r, key, "x");
    count_all(&r);
    for (int i = 0; i < 3000; i++) {
        snprintf(key, sizeof key, "%d/x", i);
        change(&r, key, "x");
        if (i % 2 == 0)
            change(&r, key, NULL);
    }
    usage_read(r.usage, &arena, &lines);
    cr_expect(lines.count <= USAGE_ROWS_MAX);
    check(&r);
    arena_deinit(&arena);
    rig_close(&r);
}

Test(usage, a_key_belongs_to_the_folders_in_front_of_its_name)
{
    static const struct {
        const char *key;
        size_t from;
        unsigned depth;
        const char *prefix;
    } rows[] = {
        {"/registry/pods/default/web", 0, 1, "/registry/"},
        {"/registry/pods/default/web", 0, 2, "/registry/pods/"},
        {"/registry/pods/default/web", 0, 9, "/registry/pods/default/"},
        {"/registry/pods/default/web", 9, 1, "/registry/pods/"},
        {"app/a", 0, 1, "app/"},
        {"app/a", 4, 1, "app/"},
        {"name", 0, 1, ""},
        {"name", 9, 1, "name"},
        {"/", 0, 1, "/"},
        {"//a", 0, 1, "//"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct bytes p = key_prefix(bytes_str(rows[i].key), rows[i].from, rows[i].depth, BYTES_LIT("/"));
        cr_expect(bytes_eq(p, bytes_str(rows[i].prefix)), "%s, %zu, %u: %.*s", rows[i].key, rows[i].from, rows[i].depth,
                  (int)p.len, p.data);
    }
}
