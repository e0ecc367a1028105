#include "server/backup/health.h"

#include <criterion/criterion.h>
#include <string.h>

#include "tests/unit/support/leak_check.h"

TestSuite(health, .fini = leak_check);

enum { HOUR_MS = 3600 * 1000, DAY_MS = 24 * HOUR_MS, EVENTS_MAX = 4 };
enum role { FOLLOWER, LEADER };

static const struct backup_health_options daily = {
    .verify_every_ms = DAY_MS, .retention_ms = 7 * DAY_MS, .target = "file:///b"};

#define FAILED(kind) {BACKUP_ON_##kind, ERR_IO, "the cause", 0}
#define GOOD(kind)   {BACKUP_ON_##kind, OK, "", 0}

static const struct {
    const char *name;
    struct backup_event events[EVENTS_MAX];
    enum role role;
    bool failing;
    const char *reason; /* a part of it; "": there is none */
} rows[] = {
    {"a failed upload", {FAILED(UPLOAD)}, LEADER, true, "unavailable: the cause"},
    {"the next one succeeds", {FAILED(UPLOAD), GOOD(UPLOAD)}, LEADER, false, ""},
    {"a listing does not vouch for uploads", {FAILED(UPLOAD), GOOD(LISTING)}, LEADER, true, "unavailable: the cause"},
    {"an upload does not vouch for listings", {FAILED(LISTING), GOOD(UPLOAD)}, LEADER, true, "for reading"},
    {"an upload does not vouch for base backups", {FAILED(BASE), GOOD(UPLOAD)}, LEADER, true, "base backup failed"},
    {"a missing key", {{BACKUP_ON_UPLOAD, ERR_CONFIG, "key 1f", 0}}, LEADER, true, "key 1f"},
    {"silence", {GOOD(SILENCE)}, LEADER, true, "not responding"},
    {"a late response", {GOOD(SILENCE), GOOD(UPLOAD)}, LEADER, false, ""},
    {"vanished objects", {GOOD(VANISHED), GOOD(UPLOAD)}, LEADER, true, "disappeared"},
    {"they are replaced", {GOOD(VANISHED), GOOD(CURRENT)}, LEADER, false, ""},
    {"an emptied target stays a warning", {GOOD(EMPTIED), GOOD(CURRENT)}, LEADER, false, "no longer holds"},
    {"a bare mount point", {FAILED(MOUNT), GOOD(CURRENT)}, LEADER, true, "Mount it"},
    {"two leaves without --auto-restore", {FAILED(CHOICE)}, LEADER, false, "would need --history"},
    {"they come before other warnings", {GOOD(EMPTIED), FAILED(CHOICE)}, LEADER, false, "would need --history"},
    {"unrelated clusters", {{BACKUP_ON_CHOICE, OK, "--cluster 7", 0}}, LEADER, false, "--cluster 7"},
    {"they are gone", {{BACKUP_ON_CHOICE, OK, "--cluster 7", 0}, GOOD(CHOICE)}, LEADER, false, ""},
    {"the leader does not vouch for settings",
     {FAILED(SETTINGS), GOOD(LEADER_REPORT)},
     FOLLOWER,
     true,
     "Correct the backup's flags"},
    {"they are corrected", {FAILED(SETTINGS), GOOD(SETTINGS)}, FOLLOWER, false, ""},
    {"nothing has expired", {{BACKUP_ON_ROOM, ERR_NOT_FOUND, "", 0}, FAILED(BASE)}, LEADER, true, "nothing more"},
    {"nothing may be deleted", {{BACKUP_ON_ROOM, ERR_DENIED, "", 0}, FAILED(UPLOAD)}, LEADER, true, "allow deletions"},
    {"a fault comes before a warning", {GOOD(EMPTIED), FAILED(RETENTION)}, LEADER, true, "cannot delete"},
    {"the leader's reason", {FAILED(LEADER_REPORT)}, FOLLOWER, true, "the cause"},
    {"the leader's warning", {{BACKUP_ON_LEADER_REPORT, OK, "a warning", 0}}, FOLLOWER, false, "a warning"},
    {"a new leader inherits the fault", {FAILED(LEADER_REPORT), GOOD(UPLOAD)}, LEADER, true, "the cause"},
    {"until it has seen its uploads", {FAILED(LEADER_REPORT), GOOD(CURRENT)}, LEADER, false, ""},
    {"faults of an earlier term", {FAILED(BASE), GOOD(DOUBT), GOOD(LEADER_REPORT)}, LEADER, false, ""},
    {"one missed probe", {FAILED(PROBE)}, FOLLOWER, false, ""},
    {"two missed probes", {FAILED(PROBE), FAILED(PROBE)}, FOLLOWER, true, "same --backup-target"},
    {"then one that succeeds", {FAILED(PROBE), FAILED(PROBE), GOOD(PROBE)}, FOLLOWER, false, ""},
};

Test(health, each_fault_has_a_reason_until_evidence_clears_it)
{
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct backup_health h;
        struct backup_verdict v;

        backup_health_init(&h, &daily, 0);
        for (size_t k = 0; k < EVENTS_MAX && rows[i].events[k].detail != NULL; k++)
            backup_health_step(&h, 1, &rows[i].events[k]);
        v = backup_health_verdict(&h, 1, rows[i].role == LEADER);
        cr_expect(v.failing == rows[i].failing && strstr(v.reason, rows[i].reason) != NULL &&
                      (*v.reason == '\0') == (*rows[i].reason == '\0'),
                  "%s: failing %d: %s", rows[i].name, v.failing, v.reason);
    }
}

Test(health, two_leaves_fail_the_backup_under_auto_restore)
{
    struct backup_health h;

    backup_health_init(&h, &(struct backup_health_options){.auto_restores = true}, 0);
    backup_health_step(&h, 1, &(struct backup_event)FAILED(CHOICE));
    cr_expect(backup_health_verdict(&h, 1, true).failing);
}

Test(health, the_warning_of_lost_backups_ends_with_their_retention)
{
    struct backup_health h;

    backup_health_init(&h, &daily, 0);
    backup_health_step(&h, 1, &(struct backup_event)GOOD(EMPTIED));
    cr_expect_str_neq(backup_health_verdict(&h, daily.retention_ms, true).reason, "");
    cr_expect_str_eq(backup_health_verdict(&h, daily.retention_ms + 1, true).reason, "");
}

static struct backup_job_plan next_job(struct backup_health *h, uint64_t now_ms, int role)
{
    return backup_health_next_job(h, &(struct backup_situation){.now_ms = now_ms, .role = role});
}

Test(health, a_sample_is_due_every_hour_and_a_test_restore_every_day)
{
    size_t samples = 0, tests = 0;
    struct backup_health h;

    backup_health_init(&h, &daily, 0);
    for (uint64_t now_ms = 0; now_ms <= 2 * DAY_MS; now_ms += 60000) {
        if (now_ms % HOUR_MS == 0)
            tests += next_job(&h, now_ms, BACKUP_BASE_DUE).verify;
        samples += next_job(&h, now_ms, BACKUP_WRITING).kind == BACKUP_JOB_SAMPLE;
    }
    cr_expect(samples == 48 && tests == 3, "%zu samples, %zu test restores", samples, tests);
}

Test(health, a_doubt_is_repaired_at_once_and_ends_with_a_verification)
{
    const struct backup_event bad = {BACKUP_ON_VERIFIED, ERR_CORRUPT, "bad", 0}, good = GOOD(VERIFIED);
    struct backup_job_plan job;
    struct backup_health h;

    backup_health_init(&h, &daily, 0);
    backup_health_step(&h, 1, &bad);
    cr_expect_eq(next_job(&h, 1, BACKUP_NOT_READY).kind, BACKUP_JOB_NONE);
    job = next_job(&h, 1, BACKUP_WRITING);
    cr_expect(job.kind == BACKUP_JOB_BASE && job.put_all && job.verify);
    backup_health_step(&h, 2, &bad);
    cr_expect_eq(next_job(&h, 2, BACKUP_WRITING).kind, BACKUP_JOB_NONE, "a failed repair is not repeated at once");
    cr_expect(next_job(&h, 3, BACKUP_BASE_DUE).put_all);
    backup_health_step(&h, 4, &(struct backup_event)GOOD(DOUBT));
    backup_health_step(&h, 5, &good);
    cr_expect(backup_health_verdict(&h, 5, true).failing, "that base backup began before the new doubt");
    cr_expect(next_job(&h, 6, BACKUP_WRITING).put_all);
    backup_health_step(&h, 7, &good);
    cr_expect_not(backup_health_verdict(&h, 7, true).failing);
}

Test(health, no_test_restore_runs_at_a_stop_or_on_accused_data)
{
    struct backup_health h;

    backup_health_init(&h, &daily, 0);
    cr_expect_not(next_job(&h, 1, BACKUP_BASE_AT_STOP).verify);
    cr_expect_not(backup_health_next_job(&h, &(struct backup_situation){1, BACKUP_BASE_DUE, .accused = true}).verify);
    cr_expect(next_job(&h, 1, BACKUP_BASE_DUE).verify);
}

Test(health, a_follower_probes_each_writer_until_it_has_found_it)
{
    struct backup_health h;

    backup_health_init(&h, &daily, 0);
    backup_health_step(&h, 1, &(struct backup_event){BACKUP_ON_LEADER_REPORT, OK, "", 5});
    cr_expect_eq(next_job(&h, 1, BACKUP_FOLLOWING).writer, 5);
    backup_health_step(&h, 1, &(struct backup_event)FAILED(PROBE));
    cr_expect_eq(next_job(&h, 2, BACKUP_FOLLOWING).kind, BACKUP_JOB_NONE, "it pauses");
    cr_expect_eq(next_job(&h, HOUR_MS, BACKUP_FOLLOWING).writer, 5);
    backup_health_step(&h, HOUR_MS, &(struct backup_event)GOOD(PROBE));
    cr_expect_eq(next_job(&h, DAY_MS, BACKUP_FOLLOWING).kind, BACKUP_JOB_NONE);
}

Test(health, retention_runs_alone_only_while_uploads_are_blocked)
{
    static const struct {
        const char *name;
        struct backup_event events[EVENTS_MAX];
        uint64_t history;
        bool is_paused, runs;
    } cases[] = {
        {"uploads work", {GOOD(UPLOAD)}, 5, false, false},
        {"the log does not fit", {FAILED(UPLOAD)}, 5, false, true},
        {"only the log fits", {FAILED(BASE), GOOD(UPLOAD)}, 5, false, true},
        {"a paused local backup", {GOOD(UPLOAD)}, 5, true, true},
        {"an unknown history", {FAILED(UPLOAD)}, 0, false, false},
        {"a doubt", {FAILED(UPLOAD), GOOD(DOUBT)}, 5, false, false},
        {"it has just run", {FAILED(UPLOAD), GOOD(ROOM)}, 5, false, false},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct backup_situation s = {
            .now_ms = 1, .role = BACKUP_NOT_READY, .is_paused = cases[i].is_paused, .history = cases[i].history};
        struct backup_health h;

        backup_health_init(&h, &daily, 0);
        for (size_t k = 0; k < EVENTS_MAX && cases[i].events[k].detail != NULL; k++)
            backup_health_step(&h, 1, &cases[i].events[k]);
        cr_expect_eq(backup_health_next_job(&h, &s).kind == BACKUP_JOB_ROOM, cases[i].runs, "%s", cases[i].name);
    }
}
