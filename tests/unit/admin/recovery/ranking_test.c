/* The plan of a recovery, and the members' reports on the wire. */
#include "admin/recovery/ranking.h"

#include <criterion/criterion.h>

#include "base/encoding/text.h"
#include "base/err.h"
#include "tests/unit/support/leak_check.h"

static struct arena plans;

static void end_test(void)
{
    arena_deinit(&plans);
    leak_check();
}

TestSuite(ranking, .fini = end_test);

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

static struct recovery_source source(enum recovery_kind kind, uint64_t id, uint64_t term, uint64_t index)
{
    const struct survivor report = survivor(id, term, index);
    struct recovery_source s = source_of_member(&report);

    s.kind = kind;
    s.votes = kind == RECOVERY_MEMBER;
    if (kind == RECOVERY_BACKUP)
        s.report = (struct survivor){.cluster_id = 9, .end = report.end, .unusable = ""};
    return s;
}

static struct recovery_source member(uint64_t id, uint64_t term, uint64_t index)
{
    return source(RECOVERY_MEMBER, id, term, index);
}

static struct recovery_source damaged(struct recovery_source s)
{
    s.is_damaged = true;
    return s;
}

/* Its entries are all committed. */
static struct recovery_source settled(struct recovery_source s, int64_t revision)
{
    s.committed_index = s.report.end.index;
    s.report.end.revision = s.last_revision = revision;
    return s;
}

static struct ranking rank_with(const struct recovery_source *all, size_t count, struct recovery_options o)
{
    return ranking_make(&plans, &(struct recovery_input){.sources = all, .source_count = count, .o = o});
}

static struct ranking rank(const struct recovery_source *all, size_t count)
{
    return rank_with(all, count, (struct recovery_options){0});
}

#define EXPECT_PLAN(all, count, wanted, at)                                                                            \
    do {                                                                                                               \
        const struct ranking r_ = rank(all, count);                                                                    \
                                                                                                                       \
        cr_expect_eq(r_.verdict, wanted);                                                                              \
        cr_expect_eq(r_.best, &(all)[at]);                                                                             \
    } while (0)

Test(ranking, a_higher_term_beats_a_longer_log)
{
    struct recovery_source all[] = {member(1, 2, 90), member(2, 3, 10)};

    EXPECT_PLAN(all, 2, RANKING_ORDER, 1);
    all[0] = member(1, 3, 11);
    EXPECT_PLAN(all, 2, RANKING_ORDER, 0);
}

Test(ranking, the_long_tail_of_a_deposed_leader_loses_to_the_backup)
{
    struct recovery_source all[] = {source(RECOVERY_DIRECTORY, 1, 2, 90),
                                    settled(source(RECOVERY_BACKUP, 1, 3, 20), 15)};

    all[0].committed_index = 10;
    all[0].report.end.revision = 5;
    all[0].last_revision = 85;
    EXPECT_PLAN(all, 2, RANKING_FOUND, 1);
}

Test(ranking, files_that_have_lost_their_cluster_id_belong_to_the_local_backup_beside_them)
{
    struct recovery_source all[] = {damaged(settled(source(RECOVERY_DIRECTORY, 1, 2, 10), 5)),
                                    settled(source(RECOVERY_BACKUP, 1, 2, 20), 15)};

    all[0].report.cluster_id = 0;
    all[0].origin = all;
    all[1].is_local = true;
    EXPECT_PLAN(all, 2, RANKING_FORKED, 1);
    all[1].files = all[0].origin;
    EXPECT_PLAN(all, 2, RANKING_FOUND, 1);
    all[0] = settled(all[0], 16);
    EXPECT_PLAN(all, 2, RANKING_FORKED, 1);
}

Test(ranking, unusable_and_removed_members_are_passed_over)
{
    struct recovery_source all[] = {member(1, 2, 10), source(RECOVERY_DIRECTORY, 2, 3, 20)};

    all[1].report.unusable = "it has a CORRUPT alarm";
    EXPECT_PLAN(all, 2, RANKING_ORDER, 0);
    cr_expect_eq(rank(all + 1, 1).verdict, RANKING_NO_DATA);
    cr_expect_eq(rank(all, 0).verdict, RANKING_NO_DATA);
    all[1].report.unusable = "";
    all[0].report.removed = &all[1].report.id;
    all[0].report.removed_count = 1;
    EXPECT_PLAN(all, 2, RANKING_ORDER, 0);
    all[1].report.removed = &all[0].report.id;
    all[1].report.removed_count = 1;
    cr_expect_eq(rank(all, 2).verdict, RANKING_FORKED);
}

Test(ranking, there_is_no_recovery_while_a_quorum_may_be_alive)
{
    struct recovery_source all[] = {member(1, 2, 10), member(2, 2, 10), member(3, 2, 10),
                                    source(RECOVERY_DIRECTORY, 4, 9, 9)};

    cr_expect_eq(rank(all, 4).verdict, RANKING_QUORUM_RUNS);
    cr_expect_eq(rank_with(all, 1, (struct recovery_options){.only_founds = true}).verdict, RANKING_MEMBER_RUNS);
    five[2].is_learner = five[3].is_learner = true;
    EXPECT_PLAN(all + 1, 2, RANKING_ORDER, 0); /* a learner does not count */
    five[4].connected = true;
    cr_expect_eq(rank(all, 1).verdict, RANKING_UNSEEN_MEMBER);
    all[0] = damaged(all[0]);
    all[0].report.leader = 5;
    cr_expect_eq(rank_with(all, 1, (struct recovery_options){.overrules_claims = true}).verdict, RANKING_HAS_LEADER);
}

Test(ranking, a_member_without_space_gets_no_order_and_loses_a_tie)
{
    struct recovery_source all[] = {member(1, 2, 10), member(2, 2, 10), member(3, 2, 10)};

    all[0].report.is_disk_full = true;
    EXPECT_PLAN(all, 2, RANKING_ORDER, 0);
    all[1].report.is_disk_full = all[1].report.is_out_of_space = true;
    cr_expect_eq(rank(all, 3).full, &all[1]);
    EXPECT_PLAN(all + 1, 2, RANKING_ORDER, 1);
    all[1].report.end.index++;
    EXPECT_PLAN(all + 1, 2, RANKING_NEEDS_SPACE, 0);
}

Test(ranking, a_damaged_voter_completes_a_quorum_only_for_a_log_as_new_as_its_own)
{
    struct recovery_source all[] = {member(1, 2, 10), member(2, 2, 10), damaged(member(3, 2, 10))};

    cr_expect_eq(rank(all, 3).verdict, RANKING_QUORUM_RUNS);
    all[2].report.end.index++;
    EXPECT_PLAN(all, 3, RANKING_ELSEWHERE, 2);
}

Test(ranking, a_directory_that_was_read_beats_an_equal_claim)
{
    const struct recovery_source all[] = {damaged(member(1, 2, 10)), source(RECOVERY_DIRECTORY, 2, 2, 10)};

    EXPECT_PLAN(all, 2, RANKING_FOUND, 1);
}

Test(ranking, a_directory_of_strangers_counts_only_with_a_known_cluster_id)
{
    struct recovery_source all[] = {source(RECOVERY_DIRECTORY, 1, 3, 20), member(2, 2, 10)};

    all[0].is_stranger = true;
    cr_expect_eq(rank(all, 1).verdict, RANKING_FOREIGN);
    EXPECT_PLAN(all, 2, RANKING_FOUND, 0);
    all[0].report.cluster_id++;
    cr_expect_eq(rank(all, 2).verdict, RANKING_FOREIGN);
}

Test(ranking, members_of_two_clusters_are_not_compared)
{
    struct recovery_source all[] = {member(1, 2, 10), member(2, 7, 10)};

    all[1].report.cluster_id++;
    cr_expect_eq(rank(all, 2).verdict, RANKING_SEVERAL_CLUSTERS);
}

Test(ranking, entries_decide_within_a_history_and_the_successor_between_clusters)
{
    static const struct {
        const char *name;
        struct {
            uint64_t cluster, term, index;
            int64_t revision;
            bool is_replaced;
        } of[2];  /* a directory, and the backup */
        int best; /* -1: they have forked */
    } rows[] = {
        {"equal", {{9, 2, 20, 10, false}, {9, 2, 20, 10, false}}, 1},
        {"behind", {{9, 2, 19, 9, false}, {9, 2, 20, 10, false}}, 1},
        {"a write without a revision", {{9, 2, 21, 10, false}, {9, 2, 20, 10, false}}, 0},
        {"put back, and raised", {{9, 2, 15, 1000000005, false}, {9, 2, 20, 10, false}}, -1},
        {"put back, raised and restarted", {{9, 4, 15, 1000000005, false}, {9, 3, 20, 10, false}}, -1},
        {"left behind by a recovery", {{9, 7, 30, 12, false}, {9, 3, 20, 1000000005, false}}, -1},
        {"replaced", {{9, 5, 90, 1000000005, true}, {2, 2, 3, 10, false}}, 1},
        {"both replaced", {{9, 5, 90, 80, true}, {2, 2, 3, 10, true}}, 1},
        {"the successor", {{2, 2, 3, 10, false}, {9, 5, 90, 1000000005, true}}, 0},
        {"unrelated", {{2, 5, 90, 80, false}, {9, 2, 3, 10, false}}, -1},
        {"unrelated and shorter", {{2, 2, 3, 10, false}, {9, 5, 90, 80, false}}, -1},
        {"without its ID", {{0, 5, 90, 80, false}, {9, 2, 3, 10, false}}, -1},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct recovery_source all[2];
        struct ranking r;

        for (size_t k = 0; k < 2; k++) {
            all[k] = settled(
                source(k == 0 ? RECOVERY_DIRECTORY : RECOVERY_BACKUP, 1, rows[i].of[k].term, rows[i].of[k].index),
                rows[i].of[k].revision);
            all[k].report.cluster_id = rows[i].of[k].cluster;
            all[k].is_replaced = rows[i].of[k].is_replaced;
        }
        r = rank_with(all, 2, (struct recovery_options){.only_founds = true});
        cr_expect(rows[i].best < 0 ? r.verdict == RANKING_FORKED
                                   : r.verdict == RANKING_FOUND && r.best == &all[rows[i].best],
                  "%s", rows[i].name);
    }
}

Test(ranking, a_source_of_unknown_length_stops_the_plan_and_only_a_claim_is_overruled)
{
    const struct recovery_options overrules = {.overrules_claims = true};
    struct recovery_source all[] = {damaged(source(RECOVERY_OWN_FILES, 1, 2, 10)), damaged(member(2, 2, 20))};

    cr_expect_eq(rank(all, 2).verdict, RANKING_ELSEWHERE);
    cr_expect_eq(rank_with(all, 2, overrules).verdict, RANKING_REBUILD);
    all[1].problem = "it makes no claim";
    cr_expect_eq(rank(all, 2).verdict, RANKING_UNKNOWN);
    cr_expect_eq(rank_with(all, 2, overrules).verdict, RANKING_REBUILD);
    all[1] = source(RECOVERY_BACKUP, 1, 0, 0);
    all[1].problem = "it is not mounted";
    cr_expect_eq(rank_with(all, 2, overrules).verdict, RANKING_UNKNOWN);
    all[1] = member(2, 2, 20);
    cr_expect_eq(rank_with(all, 2, overrules).best, &all[1]);
    all[0].is_partial = true;
    cr_expect_eq(rank(all, 2).verdict, RANKING_UNKNOWN);
}

/* --- which sources count --- */

Test(ranking, a_backup_is_passed_over_only_if_its_files_have_all_that_it_can_give)
{
    static const struct {
        const char *name;
        size_t voters;
        bool is_damaged, has_all, is_local, is_unread, is_of_other_cluster;
        enum ranking_verdict verdict;
    } rows[] = {
        {"it promises more than a rebuild has got", 1, .is_damaged = true, .has_all = true, .verdict = RANKING_REBUILD},
        {"the rebuild has not used it", 1, .is_damaged = true, .verdict = RANKING_FOUND},
        {"others write it too", 3, .is_damaged = true, .has_all = true, .verdict = RANKING_FOUND},
        {"only this server writes it", 3, .is_damaged = true, .has_all = true, .is_local = true,
         .verdict = RANKING_REBUILD},
        {"of another cluster", 1, .is_damaged = true, .has_all = true, .is_of_other_cluster = true,
         .verdict = RANKING_FORKED},
        {"newer than intact files", 1, .is_local = true, .verdict = RANKING_FOUND},
        {"local and unreadable, beside intact files", 1, .is_local = true, .is_unread = true, .verdict = RANKING_START},
        {"shared and unreadable", 1, .is_unread = true, .verdict = RANKING_UNKNOWN},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct recovery_source all[] = {source(RECOVERY_OWN_FILES, 1, 2, 10), source(RECOVERY_BACKUP, 1, 2, 20)};

        all[0].report.member_count = rows[i].voters;
        all[0].is_damaged = rows[i].is_damaged;
        all[0].has_all_of_backup = rows[i].has_all;
        all[1].files = all[0].origin = &rows[i];
        all[1].is_local = rows[i].is_local;
        all[1].problem = rows[i].is_unread ? "it is corrupt" : NULL;
        all[1].report.cluster_id += rows[i].is_of_other_cluster;
        cr_expect_eq(rank(all, 2).verdict, rows[i].verdict, "%s", rows[i].name);
    }
}

Test(ranking, files_that_need_their_backup_stop_the_plan_until_it_is_given_up)
{
    static const struct {
        const char *name;
        enum recovery_remains remains;
        bool is_partial, lacks_own_backup, ignores_backup;
        enum ranking_verdict verdict;
    } rows[] = {
        {"ruined", REMAINS_RUINED, .verdict = RANKING_ORDER},
        {"ruined without their own backup", REMAINS_RUINED, .lacks_own_backup = true, .verdict = RANKING_UNKNOWN},
        {"useless without it", REMAINS_NEED_BACKUP, .verdict = RANKING_UNKNOWN},
        {"useless, and it is given up", REMAINS_NEED_BACKUP, .ignores_backup = true, .verdict = RANKING_ORDER},
        {"partial", .is_partial = true, .verdict = RANKING_UNKNOWN},
        {"partial, and it is given up", .is_partial = true, .ignores_backup = true, .verdict = RANKING_ORDER},
        {"partial with another's backup", .is_partial = true, .lacks_own_backup = true, .verdict = RANKING_ORDER},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct recovery_source all[] = {member(1, 2, 20), damaged(source(RECOVERY_DIRECTORY, 2, 2, 10))};

        all[1].remains = rows[i].remains;
        all[1].problem = rows[i].remains != REMAINS_USABLE ? "it reaches no entry" : NULL;
        all[1].is_partial = rows[i].is_partial;
        all[1].lacks_own_backup = rows[i].lacks_own_backup;
        cr_expect_eq(rank_with(all, 2, (struct recovery_options){.ignores_backup = rows[i].ignores_backup}).verdict,
                     rows[i].verdict, "%s", rows[i].name);
    }
}

Test(ranking, the_host_reads_each_backup_that_no_member_reads)
{
    static const struct {
        const char *name;
        enum recovery_backup backup;
        enum { NO_MEMBER, OWN, OTHER, FAILED } member;
        bool lacks_it, by_member, by_host;
    } rows[] = {
        {"without settings", HOST_BACKUP_UNKNOWN, FAILED, .by_member = true},
        {"a target", HOST_BACKUP_SHARED, OTHER, .by_member = true},
        {"a target that the member has failed to take", HOST_BACKUP_SHARED, FAILED, .by_host = true},
        {"a target without a member", HOST_BACKUP_SHARED, NO_MEMBER, .by_host = true},
        {"the local one of this member", HOST_BACKUP_LOCAL, OWN, .by_member = true},
        {"two local ones", HOST_BACKUP_LOCAL, OTHER, .by_member = true, .by_host = true},
        {"an empty one", HOST_BACKUP_LOCAL_EMPTY, NO_MEMBER, .by_host = false},
        {"an empty one that the files lack", HOST_BACKUP_LOCAL_EMPTY, NO_MEMBER, .lacks_it = true, .by_host = true},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct recovery_source files = source(RECOVERY_OWN_FILES, 2, 2, 10), runs = member(1, 2, 10);
        struct recovery_input in = {.sources = &files, .source_count = 1, .o.host_backup = rows[i].backup};
        const struct recovery_source *best = rows[i].member == NO_MEMBER ? NULL : &runs;

        files.is_partial = rows[i].lacks_it;
        runs.is_own = rows[i].member == OWN;
        runs.report.has_backup = true;
        runs.report.attempt_error = rows[i].member == FAILED ? "a gap" : "";
        cr_expect_eq(source_member_reads_backup(&in, best), rows[i].by_member, "%s", rows[i].name);
        cr_expect_eq(source_host_reads_backup(&in, best), rows[i].by_host, "%s", rows[i].name);
        in.o.ignores_backup = true;
        cr_expect(!source_member_reads_backup(&in, best) && !source_host_reads_backup(&in, best), "%s", rows[i].name);
    }
}

/* The founder that this host names, when all three run without data. `ends` NULL: they share a target. */
static const char *founder_on(size_t host, const uint64_t ends[3])
{
    struct recovery_source all[3];
    struct silent_server silent[3];
    struct recovery_input in = {.sources = all,
                                .silent = silent,
                                .silent_count = 3,
                                .o.host_backup = ends == NULL ? HOST_BACKUP_SHARED : HOST_BACKUP_LOCAL};
    struct ranking r;

    for (size_t k = 0; k < 3; k++) {
        const size_t i = (host + k) % 3;
        struct recovery_source backup = source(RECOVERY_BACKUP, 1, 2, ends == NULL ? 10 : ends[i]);

        silent[k] = (struct silent_server){five[i].name, .has_no_data = true, .runs = true};
        backup.server = five[i].name;
        backup.is_local = ends != NULL;
        backup.is_remote = i != host;
        if (backup.is_local || !backup.is_remote)
            all[in.source_count++] = backup;
    }
    r = ranking_make(&plans, &in);
    cr_assert(r.verdict == RANKING_FOUND || (r.verdict == RANKING_OTHER_FOUNDER && r.founder != five[host].name));
    return r.founder ?: five[host].name;
}

Test(ranking, servers_without_data_agree_on_one_founder_with_the_newest_backup)
{
    for (size_t host = 0; host < 3; host++) {
        cr_expect_str_eq(founder_on(host, NULL), "m1");
        cr_expect_str_eq(founder_on(host, (uint64_t[]){10, 10, 10}), "m1");
        cr_expect_str_eq(founder_on(host, (uint64_t[]){10, 11, 11}), "m2");
        cr_expect_str_eq(founder_on(host, (uint64_t[]){11, 10, 12}), "m3");
    }
}

/* --- the loss --- */

enum sight {
    ABSENT, /* the site has no such server */
    UNASKED,
    UNREACHABLE,
    EMPTY,
    RUNS,
    RUNS_ON_LOG, /* with a corrupt database */
    CLAIMS,
    DIVERGED,
    ALARMED,
    FILES,
    FILES_WITHOUT_END,
    FILES_RUINED,
    COPY,
};

struct seen {
    enum sight sight;
    uint64_t index;
};

static struct recovery_source source_of_sight(uint64_t id, struct seen seen, size_t servers)
{
    const enum sight sight = seen.sight;
    struct recovery_source s = source(sight == COPY    ? RECOVERY_DIRECTORY
                                      : sight >= FILES ? RECOVERY_OWN_FILES
                                                       : RECOVERY_MEMBER,
                                      id, 2, seen.index);

    s.report.member_count = servers;
    s.report.has_diverged = sight == DIVERGED;
    s.report.unusable = sight == ALARMED ? "it has a CORRUPT alarm" : "";
    s.is_own = s.kind == RECOVERY_OWN_FILES;
    s.is_damaged = sight != RUNS && sight != ALARMED && sight != COPY;
    s.votes &= sight != CLAIMS && sight != DIVERGED;
    s.reaches_end = sight == FILES || sight == COPY;
    s.remains = sight == FILES_RUINED ? REMAINS_RUINED : REMAINS_USABLE;
    s.problem = sight == FILES_RUINED ? "it reaches no entry" : NULL;
    return s;
}

Test(ranking, nothing_is_lost_only_if_the_current_files_of_every_server_were_read)
{
    static const struct {
        const char *name;
        struct seen servers[3];
        const char *places; /* NULL: nothing is lost */
        enum loss_cause cause;
        uint64_t backup_index;
        struct recovery_options o;
    } rows[] = {
        {"the only server's WAL is complete", {{FILES, 10}}, .backup_index = 10},
        {"both logs were read", {{RUNS, 10}, {FILES, 9}}, .places = NULL},
        {"the other runs on its log", {{FILES, 10}, {RUNS_ON_LOG, 9}}, .places = NULL},
        {"the WAL is incomplete", {{FILES_WITHOUT_END, 10}}, "m1", .cause = LOSS_DAMAGED_WAL},
        {"a shorter WAL is incomplete", {{RUNS, 10}, {FILES_WITHOUT_END, 9}}, "m2", .cause = LOSS_DAMAGED_WAL},
        {"last night's copy", {{COPY, 10}}, "m1", .cause = LOSS_COPY},
        {"an older copy of a lost server", {{RUNS, 10}, {COPY, 9}}, "m2", .cause = LOSS_COPY},
        {"a disk is not mounted", {{EMPTY, 0}, {RUNS, 10}}, "m1", .cause = LOSS_NO_DATA},
        {"two are down", {{RUNS, 10}, {UNREACHABLE, 0}, {UNREACHABLE, 0}}, "m2 or m3", .cause = LOSS_UNREACHABLE},
        {"only the data knows a member", {{FILES, 10}, {UNASKED, 0}}, "m2", .cause = LOSS_UNREACHABLE},
        {"a claim may be too low", {{RUNS, 10}, {CLAIMS, 9}}, "m2", .cause = LOSS_CLAIM},
        {"a claim is overruled", {{FILES, 10}, {RUNS_ON_LOG, 11}}, "m2", LOSS_CLAIM, .o.overrules_claims = true},
        {"another history", {{RUNS, 10}, {DIVERGED, 9}}, "m2", .cause = LOSS_DIVERGED},
        {"newer data has an alarm", {{FILES, 10}, {ALARMED, 11}}, "m2", .cause = LOSS_UNUSABLE},
        {"ruined files", {{FILES_RUINED, 0}}, "m1", LOSS_RUINED, .backup_index = 10},
        {"the backup is given up", {{FILES, 10}}, "the backup", LOSS_IGNORED_BACKUP, .o.ignores_backup = true},
        {"the backup is newer than all files", {{FILES, 10}}, "", LOSS_BACKUP_LAG, .backup_index = 11},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct recovery_source all[4];
        struct silent_server silent[3];
        struct recovery_input in = {.sources = all, .silent = silent, .o = rows[i].o};
        const char *places = rows[i].places, *wanted = "Lost: nothing.", *text;
        size_t servers = 0;
        struct ranking r;

        while (servers < 3 && rows[i].servers[servers].sight != ABSENT)
            servers++;
        for (size_t k = 0; k < servers; k++) {
            const struct seen seen = rows[i].servers[k];

            if (seen.sight >= RUNS)
                all[in.source_count++] = source_of_sight(k + 1, seen, servers);
            else if (seen.sight != UNASKED)
                silent[in.silent_count++] =
                    (struct silent_server){.name = five[k].name, .has_no_data = seen.sight == EMPTY};
        }
        if (rows[i].backup_index != 0)
            all[in.source_count++] = source(RECOVERY_BACKUP, 1, 2, rows[i].backup_index);
        if (places != NULL)
            wanted = text_printf(&plans, "Lost: any later writes%s%s.", *places == '\0' ? "" : " that reached only ",
                                 places);
        r = ranking_make(&plans, &in);
        text = loss_text(&plans, r.loss);
        cr_expect(ranking_acts(&r) && text_after(text, wanted) != NULL && strstr(text + 1, "Lost") == NULL, "%s: %s",
                  rows[i].name, text);
        cr_expect(places == NULL || loss_has(r.loss, rows[i].cause), "%s: %s", rows[i].name, text);
    }
}

Test(ranking, a_copy_counts_for_the_loss_only_without_its_servers_current_files)
{
    struct recovery_source all[] = {source_of_sight(1, (struct seen){FILES, 10}, 1),
                                    source_of_sight(1, (struct seen){COPY, 9}, 1)};

    cr_expect_null(rank(all, 2).loss.items);
    all[1].report.end = (struct log_end){.term = 2, .index = 11, .unix_ms = 1800000000000};
    cr_expect_not_null(strstr(loss_text(&plans, rank(all, 2).loss), "old copy. Its last write was at 2027-01-1"));
}

Test(ranking, a_member_is_no_proof_after_it_has_lost_entries_or_was_replaced)
{
    struct recovery_source all[] = {source_of_sight(1, (struct seen){RUNS, 10}, 2),
                                    source_of_sight(2, (struct seen){RUNS, 9}, 2)};

    five[1].unconfirmed = true;
    cr_expect(loss_has(rank(all, 2).loss, LOSS_UNCONFIRMED));
    all[0].report.ran_alone = 2;
    cr_expect(loss_has(rank(all, 2).loss, LOSS_RAN_ALONE));
    all[0] = source_of_sight(1, (struct seen){FILES, 10}, 1);
    all[0].is_replaced = true;
    cr_expect(loss_has(rank(all, 1).loss, LOSS_REPLACED));
}

/* --- every site of three servers --- */

enum { SERVERS = 3, ENDS = 3 };
enum state { GONE, INTACT, REPAIRING, WAITING, STATES };

struct site {
    enum state state[SERVERS];
    struct log_end end[SERVERS], backup; /* index 0: there is no backup */
    bool has_intact;
};

static struct site site_of(unsigned number)
{
    static const struct log_end ends[ENDS + 1] = {
        {.term = 2, .index = 10}, {.term = 2, .index = 30}, {.term = 3, .index = 20}};
    struct site s = {0};

    for (size_t i = 0; i < SERVERS; i++, number /= STATES * ENDS) {
        s.state[i] = number % STATES;
        s.end[i] = ends[number / STATES % ENDS];
        s.has_intact |= s.state[i] == INTACT;
    }
    s.backup = ends[number];
    return s;
}

/* The sources that this host sees. It asks its own member first. */
static size_t view_of(const struct site *s, size_t host, struct recovery_source *all)
{
    size_t count = 0;

    for (size_t k = 0; k < SERVERS; k++) {
        const size_t i = (host + k) % SERVERS;
        struct recovery_source one = member(i + 1, s->end[i].term, s->end[i].index);

        one.report.member_count = SERVERS;
        one.is_damaged = s->state[i] != INTACT;
        one.votes = s->state[i] != WAITING;
        one.is_own = i == host;
        if (s->state[i] != GONE)
            all[count++] = one;
        one.kind = RECOVERY_OWN_FILES;
        one.votes = false;
        one.reaches_end = true;
        if (s->state[i] != GONE && one.is_own && one.is_damaged)
            all[count++] = one;
    }
    if (s->backup.index != 0) {
        all[count] = source(RECOVERY_BACKUP, 1, s->backup.term, s->backup.index);
        all[count].name = "backup";
        all[count++].is_read_by_member = s->has_intact;
    }
    return count;
}

/* Whether an intact member gets the votes of a majority. */
static bool can_elect(const struct site *s)
{
    for (size_t candidate = 0; candidate < SERVERS; candidate++) {
        size_t votes = 0;

        for (size_t i = 0; i < SERVERS; i++)
            votes += (s->state[i] == INTACT || s->state[i] == REPAIRING) &&
                     !log_end_is_newer(&s->end[i], &s->end[candidate]);
        if (s->state[candidate] == INTACT && votes > SERVERS / 2)
            return true;
    }
    return false;
}

/* Returns the name of the chosen source, or "" for none. */
static const char *check_plan(const struct site *s, unsigned number, size_t host)
{
    struct recovery_source all[SERVERS + 2];
    const size_t count = view_of(s, host, all);
    const struct ranking r = rank(all, count);

    cr_assert_eq(r.verdict == RANKING_QUORUM_RUNS, can_elect(s), "site %u on host %zu", number, host);
    cr_assert_eq(r.verdict == RANKING_NO_DATA, count == 0, "site %u on host %zu", number, host);
    if (can_elect(s) || count == 0)
        return "";
    for (size_t i = 0; i < count; i++) {
        cr_assert(!log_end_is_newer(&all[i].report.end, &r.best->report.end), "site %u loses writes", number);
        cr_assert(!r.best->is_damaged || all[i].is_damaged || all[i].kind != RECOVERY_MEMBER ||
                      log_end_is_newer(&r.best->report.end, &all[i].report.end),
                  "site %u prefers a damaged member", number);
    }
    for (size_t i = 0; ranking_acts(&r) && r.best->kind != RECOVERY_BACKUP && i < SERVERS; i++)
        cr_assert(r.loss.items != NULL || (s->state[i] != GONE && (s->state[i] != WAITING || i == host)),
                  "site %u on host %zu hides a loss", number, host);
    if (r.best->is_damaged)
        cr_assert_eq(r.verdict, r.best->report.id == host + 1 ? RANKING_REBUILD : RANKING_ELSEWHERE, "site %u", number);
    else
        cr_assert_eq(r.verdict, s->has_intact ? RANKING_ORDER : RANKING_FOUND, "site %u", number);
    return r.best->name;
}

Test(ranking, every_host_chooses_the_same_newest_source)
{
    unsigned sites = ENDS + 1;

    for (size_t i = 0; i < SERVERS; i++)
        sites *= STATES * ENDS;
    for (unsigned number = 0; number < sites; number++) {
        const struct site s = site_of(number);
        const char *first = check_plan(&s, number, 0);

        for (size_t host = 1; host < SERVERS; host++)
            cr_assert_str_eq(check_plan(&s, number, host), first, "site %u on host %zu", number, host);
    }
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

Test(ranking, a_recovery_that_added_less_than_a_bump_contradicts_a_member_that_it_left_behind)
{
    const int64_t clock = INT64_C(18000000000000), ten_minutes = 6000000;
    struct recovery_source all[] = {member(1, 7, 30), settled(source(RECOVERY_BACKUP, 1, 3, 20), clock + ten_minutes)};

    all[0].report.end.revision = clock;
    cr_expect_eq(rank_with(all, 2, (struct recovery_options){0}).verdict, RANKING_FORKED);
    all[1] = settled(all[1], clock + 1);
    cr_expect_neq(rank_with(all, 2, (struct recovery_options){0}).verdict, RANKING_FORKED);
}
