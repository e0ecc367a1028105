/* The catalog's searches and the lineage, against plain scans of random trees of writers. */
#include <criterion/criterion.h>

#include "base/prng.h"
#include "server/backup/lineage.h"
#include "server/backup/route.h"
#include "server/backup/stored.h"
#include "server/backup/tips.h"
#include "tests/unit/support/leak_check.h"

TestSuite(catalog, .fini = leak_check);

enum { CLUSTER = 7, WRITERS = 14, SEEDS = 300 };

struct listed {
    struct backup_target base;
    struct buf objects;
};

static err_t list(struct backup_target *t, const char *prefix, void (*each)(void *ctx, const char *name), void *ctx)
{
    const struct buf *objects = &((struct listed *)t)->objects;
    char name[BACKUP_NAME_MAX + 1];

    (void)prefix;
    for (size_t at = 0; at < objects->len; at += sizeof(struct backup_object)) {
        backup_object_name((const void *)(objects->data + at), name);
        each(ctx, name);
    }
    return OK;
}

static err_t get(struct backup_target *t, const char *name, err_t (*take)(void *ctx, struct bytes part), void *ctx)
{
    (void)t, (void)name, (void)take, (void)ctx;
    return ERR_NOT_FOUND;
}

/* Every entry is a write, and takes a millisecond. */
static void add(struct listed *t, struct backup_object o)
{
    o.cluster = o.cluster ?: CLUSTER;
    o.revision = o.unix_ms = o.anchor = o.anchor_hash = o.last;
    buf_append(&t->objects, &o, sizeof o);
}

static struct backup_catalog catalog_of(struct listed *t)
{
    static const struct backup_target_ops ops = {.list = list, .get = get};
    struct backup_catalog c;

    t->base.ops = &ops;
    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    buf_deinit(&t->objects);
    return c;
}

/* With forks, gaps, writers that have only a link or nothing, and the same IDs in the clusters before and behind. */
static struct backup_catalog random_catalog(uint64_t seed)
{
    uint64_t ends[WRITERS + 1] = {0};
    struct listed t = {0};
    struct prng random;

    prng_init(&random, seed);
    for (uint64_t w = 1; w <= WRITERS; w++) {
        const uint64_t parent = prng_below(&random, 3) > 0 ? w - 1 : prng_below(&random, w);
        uint64_t last = parent == 0 ? 100 : ends[parent] - prng_below(&random, 3);

        add(&t, (struct backup_object){CLUSTER - 1 + 2 * (w % 2), w, BACKUP_COPY, .last = last});
        if (parent != 0 && prng_below(&random, 10) > 0)
            add(&t, (struct backup_object){.writer = w, .kind = BACKUP_AFTER, .parent = parent, .last = last});
        for (uint64_t left = prng_below(&random, 4); left > 0; left--, last += 2) {
            if (prng_below(&random, 8) > 0)
                add(&t, (struct backup_object){.writer = w, .kind = BACKUP_LOG, .first = last + 1, .last = last + 2});
            if (prng_below(&random, 3) == 0)
                add(&t, (struct backup_object){.writer = w, .kind = BACKUP_COPY, .last = last + 2});
        }
        ends[w] = last;
    }
    return catalog_of(&t);
}

static bool has_descendant_with_data(const struct backup_catalog *c, const struct backup_object *o)
{
    bool found = false;

    for (const struct backup_object *other = c->objects; other < c->objects + c->count; other++) {
        struct backup_history h;

        backup_history_find(c, other->cluster, other->writer, &h);
        for (size_t i = 1; i < h.count; i++)
            found |= other->kind != BACKUP_AFTER && other->cluster == o->cluster && h.writers[i].writer == o->writer;
        backup_history_deinit(&h);
    }
    return found;
}

Test(catalog, a_writer_is_continued_while_a_descendant_has_data)
{
    for (uint64_t seed = 0; seed < SEEDS / 10; seed++) {
        struct backup_catalog c = random_catalog(seed);

        for (; c.count > 0; backup_catalog_drop(&c, &c.objects[(seed + 31) * 17 % c.count]))
            for (size_t i = 0; i < c.count; i++)
                if (c.objects[i].is_continued != has_descendant_with_data(&c, &c.objects[i]))
                    cr_assert_fail("seed %d, object %zu of %zu", (int)seed, i, c.count);
        backup_catalog_deinit(&c);
    }
}

Test(catalog, the_lineage_agrees_with_the_history_of_each_writer)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        const struct backup_object ancestor = {.writer = 1 + seed % WRITERS};
        struct backup_catalog c = random_catalog(seed);
        struct backup_lineage lineage;

        backup_lineage_init(&lineage, &c, CLUSTER, ancestor.writer);
        for (uint64_t w = 1; w <= WRITERS; w++) {
            const struct backup_object *copy = backup_lineage_copy(&lineage, w, UINT64_MAX), *wanted;
            struct backup_history h;

            backup_history_find(&c, CLUSTER, w, &h);
            wanted = backup_history_copy(&h, &c, CLUSTER);
            cr_assert_eq(backup_lineage_reach(&lineage, w), backup_history_reach(&h, &ancestor), "seed %d", (int)seed);
            cr_assert_eq(copy, wanted, "seed %d, writer %d", (int)seed, (int)w);
            backup_history_deinit(&h);
        }
        backup_lineage_deinit(&lineage);
        backup_catalog_deinit(&c);
    }
}

/* The last entry that the logs of a history reach from its newest base backup without a gap; 0: it has none. */
static uint64_t end_by_scan(const struct backup_catalog *c, uint64_t writer)
{
    const struct backup_object *copy;
    struct backup_history h;
    uint64_t end;

    backup_history_find(c, CLUSTER, writer, &h);
    copy = backup_history_copy(&h, c, CLUSTER);
    end = copy == NULL ? 0 : copy->last;
    for (const struct backup_object *o = c->objects; copy != NULL && o < c->objects + c->count; o++)
        while (o->kind == BACKUP_LOG && o->first <= end + 1 && end < o->last && end < backup_history_reach(&h, o))
            end++;
    backup_history_deinit(&h);
    return end;
}

Test(catalog, an_excerpt_shows_the_same_end_as_the_catalog)
{
    static struct backup_stored stored;

    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct backup_catalog c = random_catalog(seed);

        for (uint64_t w = 1; w <= WRITERS; w++) {
            struct backup_excerpt e;

            backup_excerpt_take(&c, CLUSTER, w, &e);
            cr_assert_eq(backup_stored_find_end(&stored, &e, w).last, end_by_scan(&c, w), "seed %d", (int)seed);
            backup_excerpt_deinit(&e);
        }
        backup_catalog_deinit(&c);
    }
}

/* A pass for each writer, or for each base backup, would not end within the test's time limit. */
Test(catalog, a_backup_of_100000_writers_is_one_history)
{
    enum { MANY = 100000 };
    struct listed t = {0};
    struct backup_catalog c;
    struct backup_excerpt excerpt;
    struct backup_ranges ranges;
    struct backup_route route;
    struct backup_tips tips;
    char report[512];

    for (uint64_t w = 1; w <= MANY; w++) {
        add(&t, (struct backup_object){.writer = w, .kind = BACKUP_LOG, .first = w, .last = w});
        if (w > 1)
            add(&t, (struct backup_object){.writer = w, .kind = BACKUP_AFTER, .parent = w - 1, .last = w - 1});
        if (w % 10 == 1)
            add(&t, (struct backup_object){.writer = w, .kind = BACKUP_COPY, .last = w});
    }
    c = catalog_of(&t);
    backup_ranges_find(&c, CLUSTER, &ranges);
    cr_assert(ranges.count == 1 && ranges.ranges[0].revision == MANY && ranges.ranges[0].copies == MANY / 10);
    backup_tips_find(&c, CLUSTER, 1, &tips);
    cr_expect(tips.count == MANY && tips.known.writer == MANY && tips.all[0].copy_unix_ms == MANY - 9);
    backup_excerpt_take(&c, CLUSTER, MANY, &excerpt);
    cr_expect(excerpt.own.count == 2 && excerpt.start.last == MANY - 1);
    cr_assert_eq(backup_route_find(&c, &(struct backup_goal){.cluster = CLUSTER}, report, sizeof report, &route), OK);
    cr_expect(route.last == MANY && route.link_count == 9);
    backup_route_deinit(&route);
    cr_expect_eq(backup_route_find(&c, &(struct backup_goal){.cluster = CLUSTER, .unix_ms = MANY + 1}, report,
                                   sizeof report, &route),
                 ERR_NOT_FOUND);
    backup_excerpt_deinit(&excerpt);
    backup_tips_deinit(&tips);
    backup_ranges_deinit(&ranges);
    backup_catalog_deinit(&c);
}
