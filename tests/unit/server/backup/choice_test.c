/* Targets that are described by their writers, and the point that --auto-restore takes from each. */
#include <criterion/criterion.h>

#include "base/revision_raise.h"
#include "server/backup/choice.h"
#include "tests/unit/support/backup_names.h"
#include "tests/unit/support/leak_check.h"

TestSuite(choice, .fini = leak_check);

enum { OURS = 1, THEIRS = 2, FLAGS_CLUSTER = 7, MINUTE_MS = 60000, WRITERS_MAX = 3 };
#define B ((uint64_t)REVISION_BUMP_OF_RESTORE)

/* A base backup at its beginning, and one log to its end. Its ID is its position in the row, from 1. */
struct writer {
    uint64_t cluster, token; /* token 0: an older release */
    uint64_t from_minute, to_minute, from_revision, to_revision;
    enum { WHOLE, NO_COPY, GAP, DISPUTED } state;
    uint64_t parent;
};

static const struct {
    const char *name;
    struct writer writers[WRITERS_MAX];
    err_t err;
    uint64_t chosen;
} rows[] = {
    {"an empty target", {{0}}, ERR_NOT_FOUND, 0},
    {"a first start without a base backup or a write", {{7, OURS, 1, 2, 1, 1, NO_COPY, 0}}, ERR_NOT_FOUND, 0},
    {"writes without a base backup", {{7, OURS, 1, 2, 1, 5, NO_COPY, 0}}, ERR_CORRUPT, 0},
    {"other members, the same token", {{9, OURS, 1, 2, 1, 5, WHOLE, 0}}, OK, 1},
    {"an older release, the same flags", {{7, 0, 1, 2, 1, 5, WHOLE, 0}}, OK, 1},
    {"an older release, other flags", {{9, 0, 1, 2, 1, 5, WHOLE, 0}}, ERR_EXISTS, 0},
    {"another cluster", {{9, THEIRS, 1, 2, 1, 5, WHOLE, 0}}, ERR_EXISTS, 0},
    {"a leader change", {{9, OURS, 1, 2, 1, 5, WHOLE, 0}, {9, 0, 2, 9, 5, 8, NO_COPY, 1}}, OK, 2},
    {"a gap", {{7, OURS, 1, 2, 1, 5, GAP, 0}}, ERR_CORRUPT, 0},
    {"a disputed base backup", {{7, OURS, 1, 2, 1, 5, DISPUTED, 0}}, ERR_CORRUPT, 0},
    {"a second loss", {{7, OURS, 1, 2, 1, 5, WHOLE, 0}, {3, OURS, 5, 6, B + 5, B + 9, WHOLE, 0}}, OK, 2},
    {"a restore with a new token",
     {{7, OURS, 1, 2, 1, 5, WHOLE, 0}, {3, THEIRS, 5, 6, B + 5, B + 9, WHOLE, 0}},
     ERR_EXISTS,
     0},
    {"a second loss before a base backup",
     {{7, OURS, 1, 2, 1, 5, WHOLE, 0}, {3, OURS, 5, 6, B + 5, B + 6, NO_COPY, 0}},
     ERR_EXISTS,
     0},
    {"the same, with a log that shows no write",
     {{7, OURS, 1, 2, 1, 5, WHOLE, 0}, {3, OURS, 5, 6, B + 5, B + 5, NO_COPY, 0}},
     ERR_EXISTS,
     0},
    {"a restored cluster whose clock was behind",
     {{7, OURS, 8, 9, 1, 5, WHOLE, 0}, {3, OURS, 1, 2, B + 5, B + 9, WHOLE, 0}},
     ERR_EXISTS,
     0},
    {"started empty by mistake", {{7, OURS, 1, 2, 1, 50, WHOLE, 0}, {7, OURS, 5, 6, 1, 1, WHOLE, 0}}, OK, 1},
    {"the same with writes", {{7, OURS, 1, 2, 1, 50, WHOLE, 0}, {7, OURS, 5, 6, 1, 3, WHOLE, 0}}, ERR_EXISTS, 0},
    {"the same with writes, and no base backup",
     {{7, OURS, 1, 2, 1, 50, WHOLE, 0}, {7, OURS, 5, 6, 1, 3, NO_COPY, 0}},
     ERR_EXISTS,
     0},
    {"forced from a lagging member",
     {{7, OURS, 1, 2, 1, 50, WHOLE, 0}, {7, OURS, 5, 6, 40, 45, WHOLE, 0}},
     ERR_EXISTS,
     0},
    {"the same, once it is ahead", {{7, OURS, 1, 2, 1, 50, WHOLE, 0}, {7, OURS, 5, 6, 40, 60, WHOLE, 0}}, OK, 2},
    {"two copies that took writes for a minute",
     {{7, OURS, 1, 2, 5, 6, WHOLE, 0}, {7, OURS, 1, 2, 5, 6, WHOLE, 0}},
     ERR_EXISTS,
     0},
    {"the same, one of them idle", {{7, OURS, 1, 2, 5, 5, WHOLE, 0}, {7, OURS, 1, 2, 5, 6, WHOLE, 0}}, OK, 2},
    {"two clusters at once",
     {{7, OURS, 1, 20, 1, 50, WHOLE, 0}, {3, OURS, 5, 21, B + 5, B + 9, WHOLE, 0}},
     ERR_EXISTS,
     0},
};

static void put_writer(struct memory_target *t, const struct writer *w, uint64_t id)
{
    struct backup_object o = {.cluster = w->cluster,
                              .writer = id,
                              .token = w->token,
                              .parent = w->parent,
                              .last = 10 * id,
                              .revision = w->from_revision,
                              .unix_ms = w->from_minute * MINUTE_MS};

    if (w->state != NO_COPY)
        put_named(t, o, BACKUP_COPY);
    if (w->token != 0)
        put_named(t, o, BACKUP_TOKEN);
    if (w->parent != 0)
        put_named(t, o, BACKUP_AFTER);
    if (w->state == DISPUTED)
        put_named(t, o, BACKUP_ALARM);
    o.first = o.last + (w->state == GAP ? 2 : 1);
    o.last += 10;
    o.revision = w->to_revision;
    o.unix_ms = w->to_minute * MINUTE_MS;
    put_named(t, o, BACKUP_LOG);
}

Test(choice, the_newest_point_is_taken_or_none)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct memory_target *t = memory_target_new();
        struct backup_route route = {0};
        struct backup_goal goal = {0};
        struct backup_catalog c;
        char report[768] = "";
        err_t err;

        for (size_t k = 0; k < WRITERS_MAX && rows[i].writers[k].cluster != 0; k++)
            put_writer(t, &rows[i].writers[k], k + 1);
        cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
        err = backup_choose(&c, &(struct backup_owner){OURS, FLAGS_CLUSTER}, &goal, report, sizeof report, &route);
        cr_expect(err == rows[i].err && route.writer == rows[i].chosen, "%s: %s: %s", rows[i].name, err_text(err),
                  report);
        cr_expect(err == OK ? route.revision == rows[i].writers[rows[i].chosen - 1].to_revision : report[0] != '\0',
                  "%s", rows[i].name);
        backup_route_deinit(&route);
        backup_catalog_deinit(&c);
        memory_close(&t->base);
    }
}

Test(choice, a_target_is_another_clusters_unless_it_has_our_token)
{
    static const struct {
        const char *name;
        struct writer writers[WRITERS_MAX];
        uint64_t owner;
    } cases[] = {
        {"an empty target", {{0}}, 0},
        {"ours", {{9, OURS, 1, 2, 1, 5, WHOLE, 0}}, 0},
        {"theirs", {{9, THEIRS, 1, 2, 1, 5, WHOLE, 0}}, 9},
        {"of an older release", {{9, 0, 1, 2, 1, 5, WHOLE, 0}}, 9},
        {"our first ID has lost its notes", {{9, 0, 1, 2, 1, 5, WHOLE, 0}, {3, OURS, 5, 6, B, B, WHOLE, 0}}, 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct memory_target *t = memory_target_new();
        struct backup_catalog c;

        for (size_t k = 0; k < WRITERS_MAX && cases[i].writers[k].cluster != 0; k++)
            put_writer(t, &cases[i].writers[k], k + 1);
        cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
        cr_expect_eq(backup_other_owner(&c, OURS), cases[i].owner, "%s", cases[i].name);
        backup_catalog_deinit(&c);
        memory_close(&t->base);
    }
}
