/* The steps that each host command takes, for each kind of host. */
#include "cmd/orlopctl/cluster/plans/plans.h"

#include <criterion/criterion.h>

#include "base/err.h"
#include "tests/unit/support/leak_check.h"

enum { END = -1 };
#define STEPS(...) ((const int[]){__VA_ARGS__, END})

#define MEMBER        .dir = "/etc/m", .state_dir = "/var/m"
#define NEW_MEMBER    MEMBER, .is_new = true
#define K3S           .k3s.drop_in = "/etc/k3s.yaml", .k3s.has_unit = true
#define K3S_WITH_DATA K3S, .k3s.source = "/k3s/db", .k3s.kept = "/k3s/kept"
#define OTHER_PROGRAMS                                                                                                 \
    .install.change = INSTALL_OTHER, .install.dir = "/bin", .install.release = "1", .install.next_release = "2"
#define THIS_HOST .who = LEAVE_THIS_HOST, .has_systemd = true
#define HAND_BACK .hand_back_dir = "/k3s/out", .etcd_version = "3.6"

#define STOP_AND_PREPARE STEP_TRY_PROGRAMS, STEP_STOP_SERVICES, STEP_STAGE_DIRECTORIES, STEP_CONFIGURE_ORLOP
#define PREPARE          STEP_TRY_PROGRAMS, STEP_STAGE_DIRECTORIES, STEP_CONFIGURE_ORLOP
#define COMMIT           STEP_COMMIT_MEMBER
#define START            STEP_START_ORLOP, STEP_AWAIT_MEMBER, STEP_TEST_TARGETS_IN_SERVICE
#define DEPART           STEP_DISABLE_ORLOP, STEP_SET_FILES_ASIDE
#define ROLL_BACK        STEP_STOP_K3S, STEP_DISABLE_ORLOP, STEP_RETURN_DATASTORE, STEP_SET_FILES_ASIDE, STEP_ENABLE_K3S
#define UPGRADE          STEP_COMMIT_UPGRADE

static struct arena arena;

static void end_test(void)
{
    arena_deinit(&arena);
    leak_check();
}

TestSuite(plans, .fini = end_test);

static void expect_steps(const char *name, struct host_plan plan, const int *steps)
{
    for (size_t i = 0; i < plan.count; i++)
        cr_assert_eq(plan.steps[i].id, steps[i], "%s: step %zu is %d, not %d", name, i, plan.steps[i].id, steps[i]);
    cr_assert_eq(steps[plan.count], END, "%s: the plan ends after %zu steps", name, plan.count);
}

Test(plans, init_builds_data_from_one_source_and_only_for_a_new_member)
{
    const struct {
        const char *name;
        struct init_survey survey;
        const int *steps;
    } rows[] = {
        {"without systemd", {.member = {NEW_MEMBER}}, STEPS(STEP_TEST_TARGETS, PREPARE, STEP_CREATE, COMMIT)},
        {"with systemd",
         {.member = {NEW_MEMBER, .has_systemd = true}},
         STEPS(STEP_TEST_TARGETS, STOP_AND_PREPARE, STEP_CREATE, COMMIT, START)},
        {"a fresh k3s",
         {.member = {NEW_MEMBER, K3S}},
         STEPS(STEP_TEST_TARGETS, PREPARE, STEP_CREATE, STEP_CONFIGURE_K3S, COMMIT)},
        {"a migration",
         {.member = {NEW_MEMBER, K3S_WITH_DATA, .has_systemd = true}},
         STEPS(STEP_TEST_TARGETS, STOP_AND_PREPARE, STEP_IMPORT, STEP_MATCH_TOKEN, STEP_CONFIGURE_K3S, COMMIT, START,
               STEP_START_K3S)},
        {"--from",
         {.member = {NEW_MEMBER, K3S}, .source = "it"},
         STEPS(STEP_TEST_TARGETS, PREPARE, STEP_IMPORT_SOURCE, STEP_MATCH_TOKEN, STEP_CONFIGURE_K3S, COMMIT)},
        {"a recovery",
         {.member = {NEW_MEMBER}, .point = "it"},
         STEPS(STEP_TEST_TARGETS, PREPARE, STEP_RESTORE, COMMIT)},
        {"a recovery of k3s",
         {.member = {NEW_MEMBER, K3S}, .point = "it"},
         STEPS(STEP_TEST_TARGETS, PREPARE, STEP_RESTORE, STEP_MATCH_TOKEN, STEP_CONFIGURE_K3S, COMMIT)},
        {"repeated",
         {.member = {MEMBER, K3S_WITH_DATA}, .backup_target = "s3://b"},
         STEPS(STEP_CONFIGURE_ORLOP, STEP_CONFIGURE_K3S, COMMIT)},
        {"--without",
         {.member = {MEMBER}, .without = "b"},
         STEPS(STEP_CONFIGURE_ORLOP, STEP_GIVE_UP_ON_SERVERS, COMMIT)},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_steps(rows[i].name, init_plan(&arena, &rows[i].survey), rows[i].steps);
}

Test(plans, join_changes_the_cluster_only_after_the_host_is_prepared)
{
    const struct {
        const char *name;
        struct join_survey survey;
        const int *steps;
    } rows[] = {
        {"a new server", {.member = {NEW_MEMBER}}, STEPS(PREPARE, COMMIT)},
        {"a server of a migration",
         {.member = {NEW_MEMBER, K3S_WITH_DATA}},
         STEPS(PREPARE, STEP_IMPORT, STEP_CONFIGURE_K3S, COMMIT)},
        {"a removed name in the place of a dead member",
         {.member = {NEW_MEMBER}, .replaced = "a", .barred = "b"},
         STEPS(PREPARE, STEP_REMOVE_REPLACED, STEP_LIFT_BAR, COMMIT)},
        {"--k3s=false without a k3s server",
         {.member = {MEMBER, .k3s.unused_drop_in = "/etc/k3s.yaml"}},
         STEPS(STEP_CONFIGURE_ORLOP, STEP_UNCONFIGURE_K3S, COMMIT)},
        {"another history",
         {.member = {MEMBER}, .has_other_history = true},
         STEPS(STEP_CONFIGURE_ORLOP, STEP_RETIRE_DATA, COMMIT)},
        {"repeated", {.member = {MEMBER, .has_systemd = true}}, STEPS(STEP_CONFIGURE_ORLOP, COMMIT, START)},
        {"repeated with other programs",
         {.member = {MEMBER, .has_systemd = true,
                     .programs = {OTHER_PROGRAMS, .install.restarts = true, .awaits_turn = true}}},
         STEPS(STEP_INSTALL_PROGRAMS, STEP_TRY_PROGRAMS, STEP_AWAIT_TURN, STEP_CONFIGURE_ORLOP, COMMIT,
               STEP_START_ORLOP, STEP_AWAIT_MEMBER, STEP_END_TURN, STEP_TEST_TARGETS_IN_SERVICE)},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_steps(rows[i].name, join_plan(&arena, &rows[i].survey), rows[i].steps);
}

Test(plans, upgrade_restarts_only_a_member_that_runs_another_program)
{
    const struct {
        const char *name;
        struct upgrade_survey survey;
        const int *steps;
    } rows[] = {
        {"stopped", {.programs = {OTHER_PROGRAMS}}, STEPS(STEP_INSTALL_PROGRAMS, UPGRADE)},
        {"up to date", {.orlop_runs = true}, STEPS(UPGRADE, STEP_AWAIT_UPGRADE)},
        {"running",
         {.programs = {OTHER_PROGRAMS, .install.restarts = true, .awaits_turn = true}, .orlop_runs = true},
         STEPS(STEP_INSTALL_PROGRAMS, STEP_TRY_PROGRAMS, STEP_AWAIT_TURN, UPGRADE, STEP_START_ORLOP, STEP_AWAIT_UPGRADE,
               STEP_END_TURN)},
        {"--force, to the packages",
         {.programs.install = {INSTALL_HIDES_PACKAGES, "/bin", "1", "2", .restarts = true}, .orlop_runs = true},
         STEPS(STEP_SWITCH_TO_PACKAGES, UPGRADE, STEP_START_ORLOP, STEP_AWAIT_UPGRADE)},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_steps(rows[i].name, upgrade_plan(&arena, &rows[i].survey), rows[i].steps);
}

Test(plans, leave_uses_the_member_before_it_stops_it)
{
    const struct {
        const char *name;
        struct leave_survey survey;
        const int *steps;
    } rows[] = {
        {"this host",
         {THIS_HOST, .has_k3s_unit = true, .removed = "a"},
         STEPS(STEP_REMOVE_MEMBER, STEP_DISABLE_K3S, DEPART, STEP_COMMIT_DEPARTURE)},
        {"--force", {THIS_HOST}, STEPS(DEPART, STEP_COMMIT_DEPARTURE)},
        {"beside an agent",
         {THIS_HOST, .has_only_agent = true},
         STEPS(STEP_DISABLE_ORLOP, STEP_FREE_AGENT, STEP_SET_FILES_ASIDE, STEP_COMMIT_DEPARTURE)},
        {"--roll-back",
         {THIS_HOST, .has_k3s_unit = true, .rolls_back = true, .fits_keys = true},
         STEPS(STEP_FIT_KEYS, ROLL_BACK, STEP_COMMIT_DEPARTURE)},
        {"a pending migration",
         {THIS_HOST, .has_k3s_unit = true, .rolls_back = true, .withdraws = true},
         STEPS(STEP_WITHDRAW, ROLL_BACK, STEP_COMMIT_DEPARTURE)},
        {"--hand-back",
         {THIS_HOST, HAND_BACK},
         STEPS(STEP_STAGE_SNAPSHOT, DEPART, STEP_STAGE_INSTRUCTIONS, STEP_COMMIT_DEPARTURE)},
        {"--hand-back without systemd",
         {.who = LEAVE_THIS_HOST, HAND_BACK},
         STEPS(STEP_STAGE_SNAPSHOT, STEP_STAGE_INSTRUCTIONS, STEP_COMMIT_DEPARTURE)},
        {"a repeated --roll-back",
         {.has_systemd = true, .has_k3s_unit = true, .rolls_back = true},
         STEPS(STEP_ENABLE_K3S, STEP_COMMIT_DEPARTURE)},
        {"another member", {.who = LEAVE_OTHER_HOST, .removed = "b"}, STEPS(STEP_REMOVE_MEMBER)},
        {"an absent server", {.who = LEAVE_OTHER_HOST, .absent = "b"}, STEPS(STEP_FORGET_ABSENT)},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_steps(rows[i].name, leave_plan(&arena, &rows[i].survey), rows[i].steps);
}

Test(plans, uninstall_removes_loose_programs_in_the_commit_and_packages_after_it)
{
    const struct {
        const char *name;
        struct uninstall_survey survey;
        const int *steps;
    } rows[] = {
        {"a member",
         {.leave = {THIS_HOST}, .loose_dir = "/bin"},
         STEPS(DEPART, STEP_REMOVE_PROGRAMS, STEP_COMMIT_DEPARTURE)},
        {"no member",
         {.leave.has_systemd = true, .has_packages = true},
         STEPS(STEP_DISABLE_ORLOP, STEP_COMMIT_DEPARTURE, STEP_REMOVE_PACKAGES)},
        {"repeated", {.leave.has_systemd = true}, STEPS(STEP_COMMIT_DEPARTURE)},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_steps(rows[i].name, uninstall_plan(&arena, &rows[i].survey), rows[i].steps);
}

Test(plans, the_user_sees_only_the_listed_steps_and_what_they_cost)
{
    const struct init_survey survey = {
        .member = {NEW_MEMBER, .present_data = "/var/m/data"}, .backup_target = "s3://b", .point = "the backup"};
    const struct host_plan plan = init_plan(&arena, &survey);

    cr_assert_str_eq(host_plan_text(&plan), "  1. Test the backup target s3://b.\n"
                                            "  2. Move the present store in /var/m/data aside.\n"
                                            "  3. Write the settings, keys and certificates in /etc/m.\n"
                                            "  4. Restore the backup. Any later writes are lost.\n");
}
