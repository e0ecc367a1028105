/* Clusters run one after another on one target. Each records its descent as a leader does. */
#include <criterion/criterion.h>

#include "base/history_id.h"
#include "base/revision_raise.h"
#include "server/backup/choice.h"
#include "server/backup/notes.h"
#include "server/backup/outlived.h"
#include "tests/unit/support/backup_names.h"
#include "tests/unit/support/leak_check.h"

TestSuite(descent, .fini = leak_check);

enum { MINUTE_MS = 60000, RUNS_MAX = 4, AMBIGUOUS = 0 };
#define B                                  ((uint64_t)REVISION_BUMP_OF_RESTORE)
#define RESTORED(cluster, revision, first) {KV_ORIGIN_RESTORED, cluster, revision, revision, first, false}
#define FORCED(revision, first)            {KV_ORIGIN_FORCED, 7, revision, revision, first, false}

struct run {
    uint64_t cluster, writer;
    uint64_t from_minute, to_minute, from_revision, to_revision;
    struct kv_origin stored;
    uint64_t parent;
    enum { STARTS, PASSES_OVER, GOES_ON, OLD_RELEASE } kind;
    struct kv_raise raise;
};

static const struct {
    const char *name;
    struct run runs[RUNS_MAX];
    uint64_t current;
    const char *origin; /* of the last run */
    bool presumed;
} rows[] = {
    {"a new cluster", {{7, 1, 1, 2, 1, 5, .kind = STARTS}}, 1, .origin = "new cluster"},
    {"a leader change",
     {{7, 1, 1, 2, 1, 5, .kind = STARTS}, {7, 2, 3, 4, 5, 9, .parent = 1}},
     2,
     .origin = "new cluster"},
    {"a restore",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS}, {3, 2, 3, 4, B + 20, B + 21, .stored = RESTORED(7, 20, B + 20)}},
     2,
     .origin = "restored from revision 20 of cluster 7"},
    {"a restore whose clock is behind",
     {{7, 2, 8, 9, 1, 50, .kind = STARTS}, {3, 1, 1, 2, B + 50, B + 51, .stored = RESTORED(7, 50, B + 50)}},
     1,
     .origin = "restored from revision 50 of cluster 7"},
    {"a snapshot file without a bump",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS}, {7, 2, 3, 4, 20, 21, .stored = RESTORED(0, 20, 20)}},
     2,
     .origin = "restored from revision 20"},
    {"two restores of one point",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS},
      {3, 2, 3, 4, B + 20, B + 90, .stored = RESTORED(7, 20, B + 20)},
      {4, 3, 5, 6, 2 * B + 20, 2 * B + 21, .stored = RESTORED(7, 20, 2 * B + 20)}},
     3,
     .origin = "restored from revision 20 of cluster 7"},
    {"a leader change after a restore",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS},
      {3, 2, 3, 4, B + 20, B + 21, .stored = RESTORED(7, 20, B + 20)},
      {3, 3, 5, 6, B + 21, B + 22, .stored = RESTORED(7, 20, B + 20), .parent = 2}},
     3,
     .origin = "restored from revision 20 of cluster 7"},
    {"a drill beside the running cluster",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS},
      {3, 2, 3, 4, B + 20, B + 21, .stored = RESTORED(7, 20, B + 20)},
      {7, 1, 5, 6, 50, 60, .kind = GOES_ON}},
     AMBIGUOUS,
     .origin = "new cluster"},
    {"a restore after that drill",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS},
      {3, 2, 3, 4, B + 20, B + 21, .stored = RESTORED(7, 20, B + 20)},
      {7, 1, 5, 6, 50, 60, .kind = GOES_ON},
      {4, 3, 7, 8, 2 * B + 60, 2 * B + 61, .stored = RESTORED(7, 60, 2 * B + 60)}},
     3,
     .origin = "restored from revision 60 of cluster 7"},
    {"forced from a lagging member",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS}, {7, 2, 3, 4, 40, 41, .stored = FORCED(40, 40)}},
     2,
     .origin = "forced recovery at revision 40"},
    {"a recovery that continues the log",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS}, {7, 2, 3, 4, B + 50, B + 51, .stored = FORCED(50, B + 50), .parent = 1}},
     2,
     .origin = "forced recovery at revision 50"},
    {"an old copy of a data directory",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS}, {7, 2, 3, 4, 40, 60, .kind = STARTS}},
     AMBIGUOUS,
     .origin = "started on older data at revision 40"},
    {"an old copy that has raised its revision",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS}, {7, 2, 3, 4, B + 40, B + 60, .raise = {40, B + 40}}},
     AMBIGUOUS,
     .origin = "started on older data at revision 40"},
    {"a raise that continues the log",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS}, {7, 2, 3, 4, B + 50, B + 60, .parent = 1, .raise = {50, B + 50}}},
     2,
     .origin = "new cluster"},
    {"an old copy of a restored directory",
     {{3, 1, 1, 2, B + 20, B + 90, .stored = RESTORED(7, 20, B + 20)},
      {3, 2, 3, 4, B + 30, B + 99, .stored = RESTORED(7, 20, B + 20)}},
     AMBIGUOUS,
     .origin = "started on older data at revision 1000000030"},
    {"an old copy that is ahead before its first upload",
     {{7, 1, 1, 2, 1, 5, .kind = STARTS},
      {7, 2, 3, 4, 6, 7, .parent = 1},
      {7, 3, 5, 6, 8, 9, .parent = 1, .kind = PASSES_OVER}},
     AMBIGUOUS,
     .origin = "started on older data at revision 5"},
    {"a leader that did not see its predecessor's first upload",
     {{7, 1, 1, 2, 1, 5, .kind = STARTS}, {7, 2, 3, 4, 6, 7, .parent = 1}, {7, 3, 5, 6, 8, 9, .parent = 1}},
     3,
     .origin = "new cluster",
     true},
    {"started empty by mistake",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS}, {7, 2, 3, 4, 1, 1, .kind = STARTS}},
     1,
     .origin = "new cluster"},
    {"the same, with more writes than before",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS}, {7, 2, 3, 4, 1, 70, .kind = STARTS}},
     AMBIGUOUS,
     .origin = "new cluster"},
    {"a gap in the log",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS}, {7, 2, 3, 4, 70, 80, .kind = STARTS}},
     2,
     .origin = "continued after a gap",
     true},
    {"an older release restores",
     {{7, 1, 1, 2, 1, 50, .kind = STARTS}, {3, 2, 3, 4, B + 20, B + 21, .kind = OLD_RELEASE}},
     2,
     .origin = "not recorded"},
    {"an older release is restored",
     {{7, 2, 8, 9, 1, 50, .kind = OLD_RELEASE}, {3, 1, 1, 2, B + 50, B + 51, .stored = RESTORED(7, 50, B + 50)}},
     1,
     .origin = "restored from revision 50 of cluster 7"},
    {"an upgrade",
     {{7, 1, 1, 2, 1, 5, .kind = OLD_RELEASE}, {7, 2, 3, 4, 5, 9, .parent = 1}},
     2,
     .origin = "not recorded"},
};

static void identify(struct memory_target *t, const struct run *r)
{
    const struct backup_identity id = {.cluster = r->cluster,
                                       .writer = r->writer,
                                       .start = {r->stored, r->kind == PASSES_OVER, r->raise},
                                       .members = BYTES_LIT("a=b")};

    cr_assert_eq(backup_identity_put(&t->base, &id), OK);
}

/* The run at `position` has the entries 10 * position + 1 to 10 * position + 10. */
static void play(struct memory_target *t, const struct run *r, uint64_t position)
{
    struct backup_object o = {.cluster = r->cluster,
                              .writer = r->writer,
                              .parent = r->parent,
                              .first = 10 * position + 1,
                              .last = 10 * position,
                              .revision = r->from_revision,
                              .unix_ms = r->from_minute * MINUTE_MS};

    if (r->kind != GOES_ON)
        put_named(t, o, r->parent != 0 ? BACKUP_AFTER : BACKUP_COPY);
    o.last++;
    put_named(t, o, BACKUP_LOG);
    if (r->kind == STARTS || r->kind == PASSES_OVER)
        identify(t, r);
    o.first++;
    o.last += 9;
    o.revision = r->to_revision;
    o.unix_ms = r->to_minute * MINUTE_MS;
    put_named(t, o, BACKUP_LOG);
}

static const struct run *play_all(struct memory_target *t, const struct run *runs)
{
    size_t count = 0;

    for (; count < RUNS_MAX && runs[count].cluster != 0; count++)
        play(t, &runs[count], count + 1);
    return &runs[count - 1];
}

Test(descent, the_current_history_is_the_only_open_leaf)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct memory_target *t = memory_target_new();
        const struct run *last = play_all(t, rows[i].runs);
        char report[768] = "", origin[BACKUP_ORIGIN_TEXT_BYTES];
        struct backup_current current = {0};
        struct backup_catalog c;
        err_t err;

        cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
        err = backup_descent_current(&c, 0, report, sizeof report, &current);
        cr_expect(err == (rows[i].current == AMBIGUOUS ? ERR_EXISTS : OK) && current.writer == rows[i].current &&
                      current.presumed == rows[i].presumed,
                  "%s: history %lu, presumed %d: %s", rows[i].name, current.writer, current.presumed, report);
        backup_origin_text(backup_descent_origin(&c, last->cluster, last->writer), origin);
        cr_expect_str_eq(origin, rows[i].origin, "%s: %s", rows[i].name, origin);
        backup_catalog_deinit(&c);
        memory_close(&t->base);
    }
}

/* A leader stores its identity again whenever the members change. */
Test(descent, a_replaced_history_cannot_close_its_successor_later)
{
    const struct run runs[RUNS_MAX] = {{3, 1, 1, 2, B + 20, B + 21, .stored = RESTORED(7, 20, B + 20)},
                                       {4, 2, 3, 4, 2 * B + 21, 2 * B + 22, .stored = RESTORED(3, B + 21, 2 * B + 21)}};
    struct memory_target *t = memory_target_new();
    size_t count;

    play_all(t, runs);
    count = t->count;
    identify(t, &runs[0]);
    identify(t, &runs[1]);
    cr_expect_eq(t->count, count);
    memory_close(&t->base);
}

Test(descent, the_latest_timestamp_does_not_outweigh_a_restore_that_added_less_than_a_bump)
{
    const struct run runs[RUNS_MAX] = {{7, 1, 1, 2, 1, 50, .kind = STARTS},
                                       {3, 2, 3, 4, 900, 901, .stored = RESTORED(7, 20, 900)},
                                       {7, 1, 5, 6, 50, 60, .kind = GOES_ON}};
    struct memory_target *t = memory_target_new();
    struct backup_current current;
    struct backup_catalog c;
    char report[768] = "";

    play_all(t, runs);
    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    cr_expect_eq(backup_descent_latest(&c, 0, 0, report, sizeof report, &current), ERR_EXISTS);
    backup_catalog_deinit(&c);
    memory_close(&t->base);
}

Test(descent, only_recorded_restores_connect_clusters)
{
    const struct run runs[] = {{7, 1, 1, 2, 1, 50, .kind = STARTS},
                               {3, 2, 3, 4, B + 20, B + 21, .stored = RESTORED(7, 20, B + 20)},
                               {9, 3, 5, 6, 1, 5, .kind = STARTS}};
    struct memory_target *t = memory_target_new();

    for (size_t i = 0; i < ARRAY_LEN(runs); i++) {
        struct backup_catalog c;

        play(t, &runs[i], i + 1);
        cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
        cr_expect_eq(backup_descent_is_one_tree(&c), i < 2, "after run %zu", i);
        backup_catalog_deinit(&c);
    }
    memory_close(&t->base);
}

Test(descent, a_history_has_the_member_list_of_its_newest_entry)
{
    const struct run runs[RUNS_MAX] = {{7, 1, 1, 2, 1, 5, .kind = STARTS},
                                       {7, 2, 3, 4, 5, 9, .parent = 1, .kind = OLD_RELEASE}};
    const struct backup_identity grown = {.cluster = 7, .writer = 1, .applied = 15, .members = BYTES_LIT("a=b,c=d")};
    struct memory_target *t = memory_target_new();
    struct backup_catalog c;
    char members[64];

    play_all(t, runs);
    cr_assert_eq(backup_identity_put(&t->base, &grown), OK);
    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    cr_assert_eq(backup_members_get(&t->base, &c, 7, 2, members, sizeof members), OK);
    cr_expect_str_eq(members, "a=b,c=d");
    cr_expect_eq(backup_members_get(&t->base, &c, 7, 3, members, sizeof members), ERR_NOT_FOUND);
    backup_catalog_deinit(&c);
    memory_close(&t->base);
}

/* The history that a restore without flags takes; 0: none. */
static uint64_t chosen(struct memory_target *t, const struct backup_owner *owner, uint64_t founding, bool *warns)
{
    struct backup_route route = {0};
    struct backup_catalog c;
    char report[1024];
    uint64_t writer;

    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    c.founding = founding;
    writer = backup_choose(&c, owner, &(struct backup_goal){0}, report, sizeof report, &route) == OK ? route.writer : 0;
    *warns = route.passes_over;
    backup_route_deinit(&route);
    backup_catalog_deinit(&c);
    return writer;
}

static void put_token(struct memory_target *t, const struct run *r, uint64_t token)
{
    put_named(t, (struct backup_object){.cluster = r->cluster, .writer = r->writer, .token = token}, BACKUP_TOKEN);
}

Test(descent, a_command_and_auto_restore_make_the_same_choice)
{
    const struct backup_owner owner = {.token = 99};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct memory_target *t = memory_target_new();
        const struct run *last = play_all(t, rows[i].runs);
        uint64_t automatic;
        bool warns;

        for (const struct run *r = rows[i].runs; r <= last; r++)
            put_token(t, r, owner.token);
        automatic = chosen(t, &owner, 0, &warns);
        cr_expect_eq(chosen(t, NULL, 0, &warns), automatic, "%s", rows[i].name);
        cr_expect(automatic == 0 || (automatic == rows[i].current && warns == rows[i].presumed), "%s", rows[i].name);
        memory_close(&t->base);
    }
}

Test(descent, a_second_cluster_is_chosen_only_if_something_connects_it)
{
    static const struct {
        const char *name;
        struct run second;
        const char *token; /* of both */
        uint64_t chosen;
    } cases[] = {
        {"a gap in the same cluster", {7, 2, 3, 4, 70, 80, .kind = STARTS}, "etcd-cluster", 2},
        {"a snapshot file", {3, 2, 3, 4, B + 20, B + 21, .stored = RESTORED(0, 20, B + 20)}, "etcd-cluster", 2},
        {"restored from another target", {3, 2, 3, 4, B, B + 1, .stored = RESTORED(5, 20, B)}, "prod", 2},
        {"the same with the default token", {3, 2, 3, 4, B, B + 1, .stored = RESTORED(5, 20, B)}, "etcd-cluster", 0},
        {"a stranger that is ahead", {3, 2, 3, 4, 70, 80, .kind = STARTS}, "etcd-cluster", 0},
        {"a new cluster with the same token", {3, 2, 3, 4, 1, 80, .kind = STARTS}, "prod", 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct run runs[RUNS_MAX] = {{7, 1, 1, 2, 1, 50, .kind = STARTS}, cases[i].second};
        struct memory_target *t = memory_target_new();
        bool warns;

        play_all(t, runs);
        put_token(t, &runs[0], backup_token_hash(cases[i].token));
        put_token(t, &runs[1], backup_token_hash(cases[i].token));
        cr_expect_eq(chosen(t, NULL, 0, &warns), cases[i].chosen, "%s", cases[i].name);
        memory_close(&t->base);
    }
}

/* The target cannot tell a rehearsal from an old server that came back. */
Test(descent, a_replaced_cluster_that_goes_on_is_closed_only_for_its_successor)
{
    enum { OLD = 11, NEW = 12 };
    const struct run runs[RUNS_MAX] = {{7, 1, 1, 2, 1, 50, .kind = STARTS},
                                       {3, 2, 3, 4, B + 20, B + 21, .stored = RESTORED(7, 20, B + 20)},
                                       {7, 1, 5, 6, 50, 60, .kind = GOES_ON}};
    struct memory_target *t = memory_target_new();
    bool warns;

    play_all(t, runs);
    put_token(t, &runs[0], OLD);
    put_token(t, &runs[1], NEW);
    cr_expect_eq(chosen(t, NULL, 0, &warns), AMBIGUOUS);
    cr_expect_eq(chosen(t, NULL, OLD, &warns), AMBIGUOUS);
    cr_expect(chosen(t, NULL, NEW, &warns) == 2 && warns);
    memory_close(&t->base);
}

static void outlive(struct memory_target *t, const struct run *r, uint64_t before_minute)
{
    struct backup_catalog c;

    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    backup_outlived_record(
        &(struct backup_outlived){.target = &t->base, .cluster = r->cluster, .writer = r->writer, .all = &c},
        before_minute * MINUTE_MS);
    backup_catalog_deinit(&c);
}

Test(descent, an_outlived_relative_competes_only_for_auto_restore_or_if_it_goes_on)
{
    static const struct {
        const char *name;
        struct run second;
        uint64_t before_minute, chosen;
    } cases[] = {
        {"older data", {7, 2, 3, 9, 40, 45, .kind = STARTS}, 3, 2},
        {"within the retention", {7, 2, 3, 9, 40, 45, .kind = STARTS}, 2, AMBIGUOUS},
        {"created again", {7, 2, 3, 9, 1, 70, .kind = STARTS}, 3, AMBIGUOUS},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct run runs[RUNS_MAX] = {{7, 1, 1, 2, 1, 50, .kind = STARTS}, cases[i].second};
        struct memory_target *t = memory_target_new();
        bool warns;

        outlive(t, play_all(t, runs), cases[i].before_minute);
        cr_expect_eq(chosen(t, NULL, 0, &warns), cases[i].chosen, "%s", cases[i].name);
        cr_expect_eq(warns, cases[i].chosen != AMBIGUOUS, "%s", cases[i].name);
        cr_expect_eq(chosen(t, &(struct backup_owner){.cluster = 7}, 0, &warns), AMBIGUOUS, "%s", cases[i].name);
        play(t, &(struct run){7, 1, 10, 11, 50, 60, .kind = GOES_ON}, 2);
        cr_expect_eq(chosen(t, NULL, 0, &warns), AMBIGUOUS, "%s", cases[i].name);
        memory_close(&t->base);
    }
}

#define BEGUN(minute) ((uint64_t)(minute) * MINUTE_MS << HISTORY_ID_RANDOM_BITS)

Test(descent, a_running_cluster_writes_the_first_history_that_reaches_its_revision)
{
    static const struct {
        const char *name;
        struct run runs[RUNS_MAX];
        uint64_t revision;
        struct backup_running wanted;
    } cases[] = {
        {"one history", {{7, BEGUN(1), 1, 2, 1, 50, .kind = STARTS}}, 48, {BEGUN(1), 50, 0, false}},
        {"the backup is behind", {{7, BEGUN(1), 1, 2, 1, 50, .kind = STARTS}}, 51, {0, 0, 0, false}},
        {"a rollback, at the old history's last revision",
         {{7, BEGUN(1), 1, 2, 1, 50, .kind = STARTS}, {7, BEGUN(3), 3, 4, 20, 50, .kind = STARTS}},
         50,
         {BEGUN(3), 50, 0, true}},
        {"a rollback whose backup is behind",
         {{7, BEGUN(1), 1, 2, 1, 50, .kind = STARTS}, {7, BEGUN(3), 3, 4, 20, 30, .kind = STARTS}},
         31,
         {0, 0, 0, true}},
        {"a copy runs beside it, and is ahead",
         {{7, BEGUN(1), 1, 5, 1, 50, .kind = STARTS}, {7, BEGUN(3), 3, 4, 20, 90, .kind = STARTS}},
         50,
         {BEGUN(1), 50, 90, true}},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct backup_running *wanted = &cases[i].wanted;
        struct memory_target *t = memory_target_new();
        struct backup_running got;
        struct backup_catalog c;

        play_all(t, cases[i].runs);
        cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
        got = backup_descent_running(&c, 7, cases[i].revision);
        cr_expect(got.writer == wanted->writer && got.revision == wanted->revision &&
                      got.rival_revision == wanted->rival_revision && got.has_several == wanted->has_several,
                  "%s", cases[i].name);
        backup_catalog_deinit(&c);
        memory_close(&t->base);
    }
}
