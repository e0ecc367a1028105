/* The choice among the survivors of a lost quorum, and their reports on the wire. */
#include "admin/recovery/ranking.h"

#include <criterion/criterion.h>

#include "tests/unit/support/leak_check.h"

TestSuite(ranking, .fini = leak_check);

static struct known_member five[] = {{1, "m1", "http://a:1", false, false, false},
                                     {2, "m2", "http://b:1", false, false, false},
                                     {3, "m3", "http://c:1", false, false, false},
                                     {4, "m4", "http://d:1", false, false, false},
                                     {5, "m5", "http://e:1", false, false, false}};

static struct survivor survivor(uint64_t id, uint64_t term, uint64_t index)
{
    return (struct survivor){.id = id,
                             .cluster_id = 9,
                             .name = five[id - 1].name,
                             .end = {term, index},
                             .unusable = "",
                             .members = five,
                             .member_count = 5,
                             .attempt_error = ""};
}

static void expect_best(const struct survivor *all, size_t count, uint64_t id)
{
    const struct ranking r = ranking_make(all, count);

    cr_assert_eq(r.verdict, RANKING_RECOVER);
    cr_expect_eq(r.best->id, id);
}

Test(ranking, a_higher_term_beats_a_longer_log)
{
    expect_best((struct survivor[]){survivor(1, 2, 90), survivor(2, 3, 10)}, 2, 2);
    expect_best((struct survivor[]){survivor(1, 3, 11), survivor(2, 3, 10)}, 2, 1);
    expect_best((struct survivor[]){survivor(1, 3, 10), survivor(2, 3, 11)}, 2, 2);
}

Test(ranking, unusable_and_removed_members_are_passed_over)
{
    struct survivor all[] = {survivor(1, 2, 10), survivor(2, 3, 20)};

    all[1].unusable = "it has a CORRUPT alarm";
    expect_best(all, 2, 1);
    cr_expect_eq(ranking_make(all + 1, 1).verdict, RANKING_NO_DATA);
    cr_expect_eq(ranking_make(all, 0).verdict, RANKING_NO_DATA);
    all[1].unusable = "";
    all[0].removed = &all[1].id;
    all[0].removed_count = 1;
    expect_best(all, 2, 1);
}

Test(ranking, there_is_no_recovery_while_a_quorum_may_be_alive)
{
    struct survivor all[] = {survivor(1, 2, 10), survivor(2, 2, 10), survivor(3, 2, 10)};

    cr_expect_eq(ranking_make(all, 3).verdict, RANKING_QUORUM_RUNS);
    five[2].is_learner = five[3].is_learner = true;
    expect_best(all + 1, 2, 2); /* a learner does not count */
    five[4].connected = true;
    cr_expect_eq(ranking_make(all, 1).verdict, RANKING_UNSEEN_MEMBER);
    all[0].leader = 5;
    cr_expect_eq(ranking_make(all, 1).verdict, RANKING_HAS_LEADER);
}

Test(ranking, members_of_two_clusters_are_not_compared)
{
    struct survivor all[] = {survivor(1, 2, 10), survivor(2, 7, 10)};

    all[1].cluster_id++;
    cr_expect_eq(ranking_make(all, 2).verdict, RANKING_SEVERAL_CLUSTERS);
}

Test(ranking, a_report_is_decoded_whole_or_not_at_all)
{
    struct survivor sent = survivor(2, 3, UINT64_MAX), got;
    struct buf first = {0}, again = {0};
    struct arena arena = {0};

    sent.removed = &sent.end.index;
    sent.removed_count = 1;
    survivor_encode(&sent, &first);
    cr_assert(survivor_decode(buf_bytes(&first), &arena, &got));
    cr_expect_eq(got.removed[0], UINT64_MAX);
    survivor_encode(&got, &again);
    cr_expect(bytes_eq(buf_bytes(&first), buf_bytes(&again)));
    cr_expect(!survivor_decode(bytes_of(first.data, first.len - 1), &arena, &got));
    cr_expect(!survivor_decode(BYTES_LIT("{\"id\":1}"), &arena, &got));
    cr_expect(!recover_order_decode(BYTES_LIT("{}"), &(struct recover_order){0}));
    buf_deinit(&first);
    buf_deinit(&again);
    arena_deinit(&arena);
}
