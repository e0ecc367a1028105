/* The last hour of samples, reports, and the health rules. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "admin/health/hour.h"
#include "admin/health/recent.h"
#include "admin/health/trend.h"
#include "admin/health/verdict.h"
#include "base/err.h"
#include "base/mem.h"
#include "tests/unit/support/leak_check.h"

TestSuite(verdict, .fini = leak_check);

static void expect_text(struct buf *out, const char *wanted)
{
    cr_expect(bytes_eq(buf_bytes(out), bytes_str(wanted)), "%.*s", (int)out->len, out->data);
    buf_deinit(out);
}

Test(verdict, a_sample_is_what_came_since_the_one_before)
{
    struct hour *h = mem_zalloc(sizeof *h);
    struct histogram writes = {0};
    struct hour_counts now = {.counters = {[HOUR_WRITES] = 1000}};
    struct buf out = {0};

    histogram_init(&writes, 1000000, 14, HISTOGRAM_SECONDS);
    for (int i = 0; i < 500; i++)
        histogram_observe(&writes, 900000000);
    hour_add(&now.times[HOUR_WRITE], &writes);
    cr_expect(hour_is_due(h, 5));
    hour_note(h, 5, &now);
    cr_expect(!hour_is_due(h, 9904) && hour_is_due(h, 9905));
    now = (struct hour_counts){.counters = {[HOUR_WRITES] = 1025, [HOUR_READS] = 10}};
    for (int i = 0; i < 100; i++)
        histogram_observe(&writes, i < 50 ? 900000 : 3900000); /* up to 1 ms, and from 2 to 4 */
    hour_add(&now.times[HOUR_WRITE], &writes);
    hour_note(h, 10005, &now);
    hour_note(h, 20005, &now);
    hour_json(h, &out);
    expect_text(&out,
                "{\"writes\":[2.5,0],\"reads\":[1,0],\"events\":[0,0],\"write_p50\":[1,null],\"write_p99\":[3.96,null],"
                "\"read_p50\":[null,null],\"read_p99\":[null,null],\"sync_p50\":[null,null],\"sync_p99\":[null,null]}");
    mem_free(h);
}

Test(verdict, an_hour_is_kept_and_no_more)
{
    struct hour *h = mem_zalloc(sizeof *h);
    struct hour_counts now = {0};
    struct buf out = {0};

    for (uint64_t i = 0; i <= HOUR_SAMPLES + 2; i++) {
        hour_note(h, 1 + i * HOUR_EVERY_MS, &now);
        now.counters[HOUR_WRITES] += (i + 1) * HOUR_EVERY_MS / 1000;
    }
    cr_expect_eq(h->count, HOUR_SAMPLES);
    hour_json(h, &out);
    cr_expect(memcmp(out.data, "{\"writes\":[3,4,5,", 17) == 0, "%.*s", 30, out.data);
    buf_deinit(&out);
    mem_free(h);
}

Test(verdict, a_report_survives_encoding)
{
    const struct report sent = {.version = "0.2.0",
                                .backup_cause = "cannot open \"x\"",
                                .db_bytes = 1LL << 40,
                                .disk_free_bytes = REPORT_UNKNOWN,
                                .has_sample = true,
                                .sample = {.per_second = {1.5F, 0, 7}, .slowest_ms = {-1, 0.25F, 3}},
                                .links = {{.id = UINT64_MAX,
                                           .connected = 1,
                                           .lag = REPORT_UNKNOWN,
                                           .data = REPORT_DATA_PARTIAL,
                                           .proofs[REPORT_DIAL] = {7, 1, "refused"}}},
                                .proofs[REPORT_LEASES] = {REPORT_UNKNOWN, REPORT_UNKNOWN, "timed out"},
                                .certificate_left_s = {REPORT_UNKNOWN, 0, 5},
                                .link_count = 1};
    struct report got = {0};
    struct buf json = {0};

    report_encode(&sent, &json);
    cr_assert(report_decode(buf_bytes(&json), &got));
    cr_expect(got.db_bytes == sent.db_bytes && got.disk_free_bytes == REPORT_UNKNOWN && got.has_sample);
    cr_expect(got.sample.per_second[0] == 1.5F && got.sample.slowest_ms[0] < 0 && got.sample.slowest_ms[1] == 0.25F);
    cr_expect_str_eq(got.backup_cause, sent.backup_cause);
    cr_expect(got.link_count == 1 && memcmp(got.links, sent.links, sizeof *got.links) == 0);
    cr_expect(memcmp(got.proofs, sent.proofs, sizeof got.proofs) == 0);
    cr_expect(memcmp(got.certificate_left_s, sent.certificate_left_s, sizeof got.certificate_left_s) == 0);
    for (size_t len = 0; len < json.len; len++)
        cr_expect(!report_decode(bytes_of(json.data, len), &got), "%zu bytes", len);
    buf_deinit(&json);
}

Test(verdict, every_fact_of_a_report_arrives)
{
    struct report sent = {.version = "1"}, got;
    struct buf json = {0};
    int64_t next = 1;

#define NUMBER(name)     sent.name = next++;
#define TEXT(name, size) strcpy(sent.name, #name);
#define RECENT(name)     NUMBER(name.count) NUMBER(name.age_s)
#define REVOKED(name)    NUMBER(name.count) NUMBER(name.hash)
#include "admin/health/report_facts.inc"
    report_encode(&sent, &json);
    cr_assert(report_decode(buf_bytes(&json), &got));
#define NUMBER(name)     cr_expect_eq(got.name, sent.name, #name);
#define TEXT(name, size) cr_expect_str_eq(got.name, #name);
#define RECENT(name)     NUMBER(name.count) NUMBER(name.age_s)
#define REVOKED(name)    NUMBER(name.count) NUMBER(name.hash)
#include "admin/health/report_facts.inc"
    buf_deinit(&json);
}

Test(verdict, bad_values_in_a_report_are_unknown)
{
    struct report got;

    cr_expect(!report_decode(BYTES_LIT("[1]"), &got) && !report_decode(BYTES_LIT("{\"version\":\"<b>\"}"), &got));
    cr_assert(report_decode(BYTES_LIT("{\"version\":\"9\",\"db_bytes\":1e99,\"watchers\":\"1\",\"new\":1,\"p99_us\":7,"
                                      "\"links\":[3,{\"id\":\"a\",\"data\":9}]}"),
                            &got));
    cr_expect(got.db_bytes == REPORT_UNKNOWN && got.watchers == REPORT_UNKNOWN && !got.has_sample);
    cr_expect(got.link_count == 1 && got.links[0].data == REPORT_DATA_UNKNOWN);
}

struct fixture {
    struct arena arena;
    struct report reports[5];
    struct verdict_member members[5];
    struct verdict_input in;
};

/* One letter for each member: u up, d down, e up without a report, f disk full, l learner. The first one leads. */
static void set_up(struct fixture *f, const char *letters)
{
    static const char *const names[] = {"m1", "m2", "m3", "m4", "m5"};
    const size_t count = strlen(letters);

    *f = (struct fixture){.in = {.members = f->members, .member_count = count}};
    for (size_t m = 0; m < count; m++) {
        struct report *r = &f->reports[m];

        report_init(r);
        r->has_leader = r->has_proofs = 1;
        r->disk_full = letters[m] == 'f';
        for (; r->link_count < count; r->link_count++)
            r->links[r->link_count] =
                (struct report_link){.id = r->link_count + 1, .connected = letters[r->link_count] != 'd'};
        f->members[m] = (struct verdict_member){.id = m + 1,
                                                .name = names[m],
                                                .is_leader = m == 0,
                                                .is_learner = letters[m] == 'l',
                                                .is_up = letters[m] != 'd',
                                                .report = letters[m] == 'd' || letters[m] == 'e' ? NULL : r};
    }
}

/* `wanted`: the codes in order, each with its member and a space. */
static void expect_findings(struct fixture *f, const char *wanted)
{
    struct verdict v = {.arena = &f->arena};
    struct buf codes = {0};

    verdict_make(&f->in, &v);
    for (const struct verdict_finding *at = v.findings; at != NULL; at = at->next)
        buf_printf(&codes, "%s:%s ", at->code, at->who ?: "");
    expect_text(&codes, wanted);
    arena_deinit(&f->arena);
}

Test(verdict, the_verdict_counts_the_failures_that_quorum_allows)
{
    static const struct {
        const char *members;
        size_t may_fail;
        enum condition_level level;
    } rows[] = {
        {"u", 0, LEVEL_GOOD},     {"uu", 0, LEVEL_GOOD},    {"uuu", 1, LEVEL_GOOD},    {"uuuu", 1, LEVEL_GOOD},
        {"uuuuu", 2, LEVEL_GOOD}, {"uuuud", 1, LEVEL_WARN}, {"uud", 0, LEVEL_WARN},    {"udd", 0, LEVEL_BAD},
        {"uul", 0, LEVEL_GOOD},   {"udl", 0, LEVEL_BAD},    {"uue", 0, LEVEL_UNKNOWN}, {"uuf", 0, LEVEL_BAD},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;
        struct verdict v = {.arena = &f.arena};

        set_up(&f, rows[i].members);
        verdict_make(&f.in, &v);
        cr_expect(v.may_fail == rows[i].may_fail && v.level == rows[i].level, "%s: %zu, level %d", rows[i].members,
                  v.may_fail, v.level);
        arena_deinit(&f.arena);
    }
}

Test(verdict, each_rule_fires_at_its_threshold_and_not_before)
{
#define AT(field) offsetof(struct report, field)
    static const struct {
        size_t offset;
        int64_t good, bad;
        const char *finding;
    } rows[] = {
        {AT(disk_free_bytes), VERDICT_DISK_FREE_BYTES, VERDICT_DISK_FREE_BYTES - 1, "disk_low:m2 "},
        {AT(wal_disk_free_bytes), VERDICT_DISK_FREE_BYTES, 0, "disk_low:m2 "},
        {AT(fsync_p99_us), 64000, 64001, "disk_slow:m2 "},
        {AT(db_bytes), 79, 80, "quota_high:m2 "},
        {AT(quota_bytes), 100, 99, "quota_differs:m2 "},
        {AT(quota_bytes), 100, 0, "quota_differs:m1 "}, /* no quota */
        {AT(quota_left_s), REPORT_UNKNOWN, 180, "quota_high:m2 "},
        {AT(disk_left_s), REPORT_UNKNOWN, 180, "disk_low:m2 "},
        {AT(free_inodes), 100, 0, "inodes_low:m2 "},
        {AT(certificate_left_s[REPORT_PEER_CA]), 30 * 86400, 30 * 86400 - 1, "certificate_expires:m2 "},
        {AT(certificate_left_s[REPORT_PEER_CERTIFICATE]), 30 * 86400, 0, "certificate_expired:m2 "},
        {AT(proofs[REPORT_READS].took_ms), 1999, 2000, "member_slow:m2 "},
        {AT(witness_age_s), 300, 301, "unproven:m2 "},
        {AT(open_files), 80, 81, "files_high:m2 "},
        {AT(connections_percent), 89, 90, "connections_high:m2 "},
        {AT(delays.count), 2, 3, "recent_delays:m2 "},
        {AT(slowed_seconds.count), 2, 3, "storage_behind:m2 "},
        {AT(refusals.count), 0, 1, "recent_refusals:m2 "},
        {AT(lost_audit_lines.count), 0, 1, "audit_lines_lost:m2 "},
        {AT(expiring_clients), 0, 1, "client_certificate_expires:m2 "},
        {AT(prefix_quota_percent), 79, 100, "prefix_quota_full:m2 "},
        {AT(tables_verified_age_s), 14 * 86400 - 1, 14 * 86400, "tables_unverified:m2 "},
        {AT(tables_damaged), 0, 1, "tables_damaged:m2 "},
        {AT(disk_hangs), 0, 1, "disk_hangs:m2 "},
        {AT(has_leader), 1, 0, "member_leaderless:m2 "},
        {AT(other_history_peers), 0, 1, "two_histories:m2 "},
        {AT(unsafe_no_fsync), 0, 1, "no_fsync:m2 "},
        {AT(invalid_retention), 0, 1, "invalid_retention:m2 "},
        {AT(retention_minutes), 0, 1, "retention_in_minutes:m2 "},
        {AT(force_new_cluster), 0, 1, "forced:m2 "},
        {AT(split_members), 0, 1, "can_split:m2 "},
        {AT(peer_port_admits_clients), 0, 1, "shared_ca:m2 "},
        {AT(token_hash), 7, 8, "token_differs:m2 "},
        {AT(auto_join), 1, 0, "setting_differs:m2 "},
        {AT(auto_restore), 1, 0, "setting_differs:m2 "},
        {AT(has_backup), 1, 0, "backup_partly_off:m2 "},
        {AT(backup_failing), 0, 1, "backup_target:m2 "},
        {AT(backup_shares_disk), 0, 1, "backup_shares_disk:m2 "},
    };

    for (size_t i = 0; i < 3 * ARRAY_LEN(rows); i++) {
        const int64_t values[] = {REPORT_UNKNOWN, rows[i / 3].good, rows[i / 3].bad};
        struct fixture f;

        set_up(&f, "uuu");
        for (struct report *r = f.reports; r < f.reports + 3; r++) {
            r->quota_bytes = r->open_files_max = 100;
            r->auto_join = r->auto_restore = r->has_backup = r->backup_age_s = 1;
            r->backup_failing = 0;
            r->token_hash = 7;
            r->uptime_s = 100000;
        }
        memcpy((char *)&f.reports[1] + rows[i / 3].offset, &values[i % 3], sizeof *values);
        expect_findings(&f, i % 3 == 2 ? rows[i / 3].finding : "");
    }
}

Test(verdict, a_member_that_runs_etcd_is_given_no_flag_of_orlop)
{
    struct fixture f;
    struct verdict v = {.arena = &f.arena};
    size_t count = 0;

    set_up(&f, "uuu");
    f.members[1].version = "etcd 3.7.5";
    f.reports[0].has_backup = f.reports[0].auto_join = f.reports[2].has_backup = 1;
    f.reports[1].has_backup = 0;
    for (int is_up = 0; is_up <= 1; is_up++) {
        f.members[1].is_up = is_up;
        v = (struct verdict){.arena = &f.arena};
        verdict_make(&f.in, &v);
        for (const struct verdict_finding *at = v.findings; at != NULL; at = at->next) {
            count += at->member == 2;
            cr_expect(at->member != 2 || (!strstr(at->help, "--backup-") && !strstr(at->help, "--auto-join")), "%s",
                      at->help);
        }
    }
    cr_expect_geq(count, 2);
    arena_deinit(&f.arena);
}

Test(verdict, a_long_request_is_named_instead_of_the_disk)
{
    struct fixture f;

    set_up(&f, "uuu");
    strcpy(f.reports[1].long_request, "DeleteRange request of 40 bytes");
    expect_findings(&f, "");
    f.reports[1].disk_hangs = 1;
    expect_findings(&f, "long_request:m2 ");
}

Test(verdict, only_the_start_of_a_dial_error_tells_a_refusal)
{
    static const struct {
        const char *error, *wanted;
    } rows[] = {
        {"remote error: tls: unknown certificate authority", "member_refuses:m3 "},
        {"closed by the peer", "member_refuses:m3 "},
        {"cannot resolve closed by the peer", "member_down:m3 "},
        {"cannot read /etc/remote error: tls: /peer.crt", "member_down:m3 "},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;

        set_up(&f, "uud");
        strcpy(f.reports[0].links[2].proofs[REPORT_DIAL].error, rows[i].error);
        f.reports[0].certificate_left_s[REPORT_PEER_CERTIFICATE] = 10000000;
        expect_findings(&f, rows[i].wanted);
    }
}

Test(verdict, causes_come_first_and_their_effects_are_left_out)
{
    struct fixture f;

    set_up(&f, "udd");
    f.reports[0].has_leader = 0;
    f.reports[0].debug_logging = f.reports[0].unsafe_no_fsync = 1;
    expect_findings(&f, "quorum_lost: member_down:m2 member_down:m3 no_fsync:m1 debug_logging:m1 ");
    set_up(&f, "udd");
    f.in.has_quorum = f.members[1].is_explained = true;
    expect_findings(&f, "member_down:m3 ");
    set_up(&f, "uud");
    strcpy(f.reports[0].links[2].proofs[REPORT_DIAL].error, "remote error: tls: bad certificate");
    f.reports[0].certificate_left_s[REPORT_PEER_CERTIFICATE] = 10000000;
    expect_findings(&f, "member_refuses:m3 ");
    set_up(&f, "uuf");
    f.members[2].lag = VERDICT_LAG_MAX + 1;
    f.in.alarms = &(struct verdict_alarm){.member = 3, .no_space = true};
    f.in.alarm_count = 1;
    expect_findings(&f, "disk_full:m3 member_lags:m3 ");
}

Test(verdict, a_quorum_that_needs_a_full_disk_is_blamed_on_that_disk)
{
    struct fixture f;

    set_up(&f, "ufd");
    f.reports[1].takes_deletes = 1;
    expect_findings(&f, "disk_full:m2 member_down:m3 ");
    f.reports[1].takes_deletes = 0;
    expect_findings(&f, "disk_full:m2 quorum_needs_space: member_down:m3 ");
    f.reports[0].has_leader = f.reports[1].has_leader = 0;
    expect_findings(&f, "disk_full:m2 quorum_needs_space: member_down:m3 ");
    set_up(&f, "fdd");
    f.reports[0].takes_deletes = 0;
    expect_findings(&f, "disk_full:m1 quorum_lost: member_down:m2 member_down:m3 ");
}

Test(verdict, a_cause_hides_its_effects_in_any_order)
{
    static const enum condition_id ids[] = {CONDITION_RECENT_DELAYS, CONDITION_MEMBER_LEADERLESS, CONDITION_QUORUM_LOST,
                                            CONDITION_SITE_DOWN};
    const size_t count = ARRAY_LEN(ids);

    for (size_t order = 0; order < 2 * count; order++) {
        struct arena arena = {0};
        struct verdict v = {.arena = &arena};

        for (size_t i = 0; i < count; i++)
            VERDICT_ADD(&v, NULL, ids[(order < count ? order + i : order - i) % count]);
        cr_expect(v.findings->condition.id == CONDITION_SITE_DOWN && v.findings->next == NULL, "order %zu", order);
        arena_deinit(&arena);
    }
}

Test(verdict, a_small_volume_needs_a_share_of_its_size_and_history_counts_as_free)
{
    static const struct {
        int64_t disk_mb, free_mb, history_mb;
        bool is_low;
    } rows[] = {
        {1200, 700, 400, false}, {1200, 120, 0, false}, {1200, 119, 0, true},  {1200, 100, 90, false},
        {100, 60, 0, false},     {100, 30, 50, true},   {50000, 999, 0, true}, {50000, 700, 400, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;

        set_up(&f, "uuu");
        f.reports[0].disk_bytes = rows[i].disk_mb * 1000000;
        f.reports[0].disk_free_bytes = rows[i].free_mb * 1000000;
        f.reports[0].history_bytes = rows[i].history_mb * 1000000;
        expect_findings(&f, rows[i].is_low ? "disk_low:m1 " : "");
    }
}

Test(verdict, the_margin_does_not_count_as_free_space)
{
    struct fixture f;

    set_up(&f, "uuu");
    f.reports[0].disk_bytes = 400000000;
    f.reports[0].disk_free_bytes = 100000000;
    f.reports[0].disk_margin_bytes = 64000000;
    expect_findings(&f, "disk_low:m1 ");
}

static void expect_first(struct fixture *f, const char *text, const char *help)
{
    struct verdict v = {.arena = &f->arena};

    verdict_make(&f->in, &v);
    cr_assert(v.findings != NULL);
    cr_expect(strstr(v.findings->text, text) != NULL && strstr(v.findings->help, help) != NULL, "%s. %s",
              v.findings->text, v.findings->help);
    arena_deinit(&f->arena);
}

Test(verdict, a_store_that_fills_its_disk_is_told_to_compact)
{
    struct fixture f;

    set_up(&f, "uuu");
    f.reports[0].disk_bytes = 400000000;
    f.reports[0].disk_free_bytes = 30000000;
    f.reports[0].db_bytes = 300000000;
    f.reports[0].revision = 77;
    expect_first(&f, "disk space is free", "`orlopctl compaction 77`");
}

Test(verdict, the_remedy_for_space_depends_on_what_fills_the_disk_and_on_its_room)
{
    static const struct {
        int64_t db_mb, quota_mb, free_mb; /* on a disk of 10 GB */
        bool is_full;
        const char *text, *step;
    } rows[] = {
        {23, 2000, 40, true, "rejects puts", "Free the disk from other files"},
        {1500, 2000, 500, false, "disk space is free", "Free the disk from other files"},
        {8000, 20000, 40, true, "rejects puts", "`orlopctl compaction 77`"},
        {1900, 2000, 6000, false, "of the storage quota", "--quota-backend-bytes=4000000000 "},
        {1900, 2000, 2000, false, "of the storage quota", "--quota-backend-bytes=3000000000 "},
        {3000, 2000, 7000, false, "of the storage quota", "--quota-backend-bytes=6000000000 "},
        {3900, 4000, 1500, false, "of the storage quota", "no room for a larger quota"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;
        struct report *r = &f.reports[0];

        set_up(&f, "uuu");
        r->disk_bytes = 10000000000;
        r->db_bytes = rows[i].db_mb * 1000000;
        r->quota_bytes = rows[i].quota_mb * 1000000;
        r->disk_free_bytes = rows[i].free_mb * 1000000;
        r->disk_full = rows[i].is_full;
        r->takes_deletes = 1;
        r->revision = 77;
        expect_first(&f, rows[i].text, rows[i].step);
    }
}

Test(verdict, a_full_disk_is_judged_by_the_stores_files_and_by_what_is_left_to_do)
{
    struct fixture f;
    struct report *r = &f.reports[0];

    set_up(&f, "uuu");
    r->disk_bytes = 256000000;
    r->disk_free_bytes = 115000000;
    r->disk_shortfall_bytes = 7000000;
    r->db_bytes = 44000000;
    r->table_bytes = 100000000;
    r->disk_full = r->takes_deletes = 1;
    r->revision = 77;
    expect_first(&f, "more is free", "`orlopctl compaction 77`");
    r->table_bytes = 60000000;
    expect_first(&f, "more is free", "Free the disk from other files");
    r->table_bytes = 100000000;
    r->compact_revision = 77;
    expect_first(&f, "rejects puts", "disk-full.md). If that frees too little, `orlopctl du");
    r->others_have_room = 1;
    expect_first(&f, "puts depend on the other members until", "`orlopctl du");
    r->takes_deletes = 0;
    r->disk_hangs = 1;
    expect_first(&f, "puts depend on the other members", "Free the disk");
    r->sends_clients_away = 1;
    expect_first(&f, "sends its clients to the others", "Free the disk");
    r->others_have_room = r->sends_clients_away = 0;
    expect_first(&f, "its disk is full, so this member rejects writes", "Free the disk");
}

Test(verdict, findings_have_their_figures_and_the_commands_of_their_member)
{
    struct fixture f;

    set_up(&f, "uu");
    expect_first(&f, "2 voting members tolerate no failure", "--witness");
    set_up(&f, "uuuu");
    expect_first(&f, "4 voting members tolerate 1 failure(s), which is no more than 3 would", "odd number");
    f.reports[0].fsync_p99_us = 2000000;
    expect_first(&f, "is about 2000 ms: this disk is too slow", "--wal-dir");
    f.reports[0].installation = INSTALLED_BY_INIT;
    expect_first(&f, "p99", "docs/operate/settings.md#move-the-data");
    set_up(&f, "uud");
    f.in.installation.kind = INSTALLED_BY_INIT;
    expect_first(&f, "unreachable", "`echo TOKEN | orlopctl join --replace m3`");
}

Test(verdict, a_corrupt_member_is_replaced_only_if_the_others_keep_a_quorum)
{
    static const char *const rows[][2] = {{"uuu", "member remove 1"},
                                          {"uuuud", "member remove 1"},
                                          {"uud", "Keep its data"},
                                          {"u", "If you trust its data"}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;

        set_up(&f, rows[i][0]);
        f.in.alarms = &(struct verdict_alarm){.member = 1, .is_corrupt = true};
        f.in.alarm_count = 1;
        expect_first(&f, "alarm CORRUPT", rows[i][1]);
    }
}

Test(verdict, the_backups_state_is_a_condition_and_its_text_is_not_read)
{
    static const struct {
        const char *json, *wanted;
    } rows[] = {
        {"\"installation\":0,\"backup_cause\":\"would need --history\"", "backup_warning: "},
        {"\"installation\":0,\"backup_cause\":\"x\",\"backup_condition\":\"BACKUP_ROLLED_BACK\"",
         "backup_not_chosen: "},
        {"\"installation\":9,\"backup_cause\":\"x\",\"backup_condition\":\"QUORUM_LOST\"", "backup_warning: "},
        {"\"installation\":0,\"backup_failing\":1,\"backup_condition\":\"OF_A_LATER_RELEASE\"", "backup_failing: "},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;
        char json[300];

        set_up(&f, "udd");
        snprintf(json, sizeof json, "{\"version\":\"1\",\"has_backup\":1,\"backup_age_s\":1,%s}", rows[i].json);
        cr_assert(report_decode(bytes_str(json), &f.reports[0]));
        f.reports[0].has_proofs = 0;
        f.in.has_quorum = f.members[1].is_explained = f.members[2].is_explained = true;
        expect_findings(&f, rows[i].wanted);
    }
}

Test(verdict, a_path_of_kept_data_is_whole_or_left_out)
{
    char path[REPORT_PATH_BYTES + 1] = "";
    struct report sent, got;
    struct buf json = {0};

    report_init(&sent);
    strcpy(sent.version, "1");
    memset(path, 'x', REPORT_PATH_BYTES);
    report_add_kept(&sent.kept, REPORT_KEPT_WAL, path, 7);
    for (int i = 0; i <= REPORT_KEPT_MAX; i++)
        report_add_kept(&sent.kept, REPORT_KEPT_DAMAGED, path + 1, 5);
    report_encode(&sent, &json);
    cr_assert(report_decode(buf_bytes(&json), &got));
    cr_expect(got.kept.count == REPORT_KEPT_MAX && got.kept.more == 2 && got.kept.more_bytes == 12);
    cr_expect(got.kept.items[0].kind == REPORT_KEPT_DAMAGED && strcmp(got.kept.items[0].path, path + 1) == 0);
    buf_deinit(&json);
}

static size_t may_fail(struct fixture *f)
{
    struct verdict v = {.arena = &f->arena};

    verdict_make(&f->in, &v);
    arena_deinit(&f->arena);
    return v.may_fail;
}

Test(verdict, good_needs_every_proof_to_be_fresh)
{
    for (size_t i = 0; i < REPORT_OWN_PROOFS + REPORT_LINK_PROOFS; i++) {
        struct fixture f;
        struct report *r = &f.reports[1];
        struct report_proof *p = i < REPORT_OWN_PROOFS ? &r->proofs[i] : &r->links[2].proofs[i - REPORT_OWN_PROOFS];

        set_up(&f, "uuu");
        p->age_ms = VERDICT_PROOF_AGE_MS;
        expect_findings(&f, "");
        f.in.proof_age_ms_max = 100;
        expect_findings(&f, "unproven:m2 ");
        p->age_ms = REPORT_UNKNOWN;
        expect_findings(&f, "unproven:m2 ");
        cr_expect_eq(may_fail(&f), 0);
        r->has_proofs = REPORT_UNKNOWN;
        expect_findings(&f, "without_proofs: ");
        cr_expect_eq(may_fail(&f), 1);
    }
}

Test(verdict, the_member_that_all_bad_links_share_gets_one_finding_before_their_effects)
{
    struct fixture f;

    set_up(&f, "uuuuu");
    for (size_t other = 0; other < 4; other++) {
        strcpy(f.reports[other].links[4].proofs[REPORT_DIAL].error, "certificate expired");
        strcpy(f.reports[4].links[other].proofs[REPORT_DIAL].error, "certificate expired");
    }
    expect_findings(&f, "link_refuses_connections:m5 ");
    f.reports[0].certificate_left_s[REPORT_PEER_CA] = 86400; /* no cause of anything yet */
    expect_findings(&f, "link_refuses_connections:m5 certificate_expires:m1 ");
    cr_expect_eq(may_fail(&f), 0);
    set_up(&f, "uuu");
    for (size_t m = 0; m < 3; m++) {
        strcpy(f.reports[m].proofs[REPORT_WRITES].error, "no quorum has stored them");
        strcpy(f.reports[0].links[m].proofs[REPORT_MESSAGES].error, "request timed out");
    }
    expect_findings(&f, "link_loses_messages:m1 no_commit:m1 ");
    set_up(&f, "uuu");
    strcpy(f.reports[2].proofs[REPORT_LEASES].error, "request timed out");
    expect_findings(&f, "not_serving:m3 ");
}

Test(verdict, a_member_that_could_not_start_again_voids_the_promise)
{
    for (int i = 0; i < 6; i++) {
        struct fixture f;
        struct report *r = &f.reports[2];

        set_up(&f, "uuu");
        r->free_inodes = i == 0 ? 0 : REPORT_UNKNOWN;
        r->disk_free_bytes = i == 1 ? 0 : REPORT_UNKNOWN;
        strcpy(r->start_problem, i == 2 ? "its backup keys have changed" : "");
        r->certificate_left_s[REPORT_PEER_CERTIFICATE] = i == 3 ? 0 : REPORT_UNKNOWN;
        r->certificate_left_s[REPORT_PEER_CA] = 0; /* an unused one, as the links work */
        strcpy(r->path_problem, i == 4 ? "/data/member no longer leads to the files in use" : "");
        cr_expect_eq(may_fail(&f), i == 5, "case %d", i);
    }
}

static int64_t flood(int64_t s)
{
    return 200000000 - 1000000 * s;
}

static int64_t slow_growth(int64_t s)
{
    return 2000000000 - 50000 * s;
}

static int64_t one_import(int64_t s)
{
    return s < 1000 ? 2000000000 : 1500000000;
}

/* Kubernetes compacts every five minutes. */
static int64_t sawtooth(int64_t s)
{
    return 1500000000 - 1000000 * (s % 300);
}

Test(verdict, only_sustained_growth_predicts_an_end)
{
    static const struct {
        int64_t (*room)(int64_t s);
        int64_t seconds, left_s;
    } rows[] = {{flood, 20, 180}, {slow_growth, 4000, 36000}, {one_import, 8000, -1}, {sawtooth, 8000, -1}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct trend t = {0};

        for (int64_t s = 0; s <= rows[i].seconds; s += 2) {
            trend_note(&t, (uint64_t)s * 1000, rows[i].room(s));
            cr_assert(rows[i].left_s >= 0 || trend_left_s(&t, &t) < 0, "row %zu at %d s", i, (int)s);
        }
        cr_expect_eq(trend_left_s(&t, &t), rows[i].left_s, "row %zu", i);
    }
}

Test(verdict, a_burst_of_another_program_predicts_no_end)
{
    struct trend disk = {0}, idle = {0}, growing = {0};

    for (int64_t s = 0; s <= 30; s += 2) {
        trend_note(&disk, (uint64_t)s * 1000, 6750000000 - 25000000 * s);
        trend_note(&idle, (uint64_t)s * 1000, slow_growth(s));
        trend_note(&growing, (uint64_t)s * 1000, 8000000000 - 10000000 * s);
    }
    cr_expect_eq(trend_left_s(&disk, &idle), -1);
    cr_expect_eq(trend_left_s(&disk, &growing), 240);
}

Test(verdict, a_certificate_expires_soon_only_after_its_renewal_was_due)
{
    enum { DAY = 86400, YEAR = 365 * DAY };
    static const struct {
        int64_t lifetime_s, left_s, other_lifetime_s;
        bool warns;
    } rows[] = {
        {60, 19, 60, false},           {60, 12, 60, true},           {DAY, DAY / 4, YEAR, false},
        {DAY, DAY / 5, DAY, true},     {3 * DAY, DAY, DAY, false},   {3 * DAY, 2 * DAY, YEAR, true},
        {YEAR, 30 * DAY, YEAR, false}, {YEAR, 29 * DAY, YEAR, true}, {90 * DAY, 29 * DAY, YEAR, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;

        set_up(&f, "uuu");
        f.reports[0].certificate_lifetime_s[REPORT_PEER_CERTIFICATE] = rows[i].lifetime_s;
        f.reports[0].certificate_left_s[REPORT_PEER_CERTIFICATE] = rows[i].left_s;
        f.reports[0].certificate_lifetime_s[REPORT_SERVER_CERTIFICATE] = rows[i].other_lifetime_s;
        expect_findings(&f, rows[i].warns ? "certificate_expires:m1 " : "");
    }
}

Test(verdict, a_failure_is_a_problem_then_a_note_and_then_forgotten)
{
    static const struct {
        uint64_t after_ms;
        enum condition_level level;
        bool is_listed;
    } rows[] = {{120000, LEVEL_WARN, true}, {121000, LEVEL_GOOD, true}, {RECENT_MS, LEVEL_GOOD, false}};
    struct recent refusals = {0};

    recent_add(&refusals, 5, 1);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;
        struct verdict v = {.arena = &f.arena};

        set_up(&f, "uuu");
        f.reports[1].refusals = recent_report(&refusals, 5 + rows[i].after_ms);
        verdict_make(&f.in, &v);
        cr_expect(v.level == rows[i].level && (v.findings != NULL) == rows[i].is_listed, "row %zu", i);
        arena_deinit(&f.arena);
    }
}

Test(verdict, the_odd_token_is_named_but_only_where_tokens_are_read)
{
    struct fixture f;

    set_up(&f, "uuu");
    for (size_t m = 0; m < 3; m++) {
        f.reports[m].auto_join = f.reports[m].auto_restore = 0;
        f.reports[m].token_hash = m == 0;
    }
    expect_findings(&f, "");
    for (size_t m = 0; m < 3; m++)
        f.reports[m].auto_join = 1;
    expect_findings(&f, "token_differs:m1 ");
}

Test(verdict, slow_fsyncs_are_forgotten_after_ten_minutes)
{
    struct hour *h = mem_zalloc(sizeof *h);
    struct histogram syncs = {0};

    histogram_init(&syncs, 1000000, 14, HISTOGRAM_SECONDS);
    cr_expect_eq(hour_sync_p99_us(h, &syncs), -1);
    for (uint64_t i = 0; i <= UINT64_C(2) * HOUR_SYNC_WINDOW; i++) {
        struct hour_counts now = {0};

        cr_expect(i == 0 || hour_sync_p99_us(h, &syncs) > 64000);
        for (int n = 0; n < HOUR_SYNCS_MIN; n++)
            histogram_observe(&syncs, i == 0 ? 100000000 : 500000);
        hour_add(&now.times[HOUR_SYNC], &syncs);
        hour_note(h, 1 + i * HOUR_EVERY_MS, &now);
    }
    cr_expect(hour_sync_p99_us(h, &syncs) > 0 && hour_sync_p99_us(h, &syncs) <= 1000);
    mem_free(h);
}

Test(verdict, the_load_counts_writes_once_and_adds_reads)
{
    const struct report a = {.has_sample = true, .sample = {.per_second = {10, 1, 2}, .slowest_ms = {5, -1, 1}}};
    const struct report b = {.has_sample = true, .sample = {.per_second = {11, 3, 4}, .slowest_ms = {2, -1, 9}}};
    struct verdict_member members[] = {
        {.is_up = true, .is_leader = true, .report = &a}, {.is_up = true, .report = &b}, {0}};
    const struct verdict_input in = {.members = members, .member_count = ARRAY_LEN(members)};
    struct hour_sample load = verdict_load(&in);

    cr_expect(load.per_second[HOUR_WRITES] == 10 && load.per_second[HOUR_READS] == 4 &&
              load.per_second[HOUR_EVENTS] == 6);
    cr_expect(load.slowest_ms[HOUR_WRITE] == 5 && load.slowest_ms[HOUR_READ] < 0 && load.slowest_ms[HOUR_SYNC] == 9);
    members[2].is_up = true;
    load = verdict_load(&in);
    cr_expect(load.per_second[HOUR_WRITES] == 10 && load.per_second[HOUR_READS] < 0 && load.slowest_ms[HOUR_WRITE] < 0);
}
