/* What the dashboard remembers: the last hour and slow calls; and its reports and verdicts. */
#include <criterion/criterion.h>

#include "base/err.h"
#include "base/mem.h"
#include "server/dashboard/hour.h"
#include "server/dashboard/slow_calls.h"
#include "server/dashboard/verdict.h"
#include "tests/unit/support/leak_check.h"

TestSuite(dashboard, .fini = leak_check);

static const struct slow_calls_viewer everything = {.sees_all = true};

static void expect_text(struct buf *out, const char *wanted)
{
    cr_expect(bytes_eq(buf_bytes(out), bytes_str(wanted)), "%.*s", (int)out->len, out->data);
    buf_deinit(out);
}

Test(dashboard, a_sample_is_what_came_since_the_one_before)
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
    cr_expect(!hour_is_due(h, 10004) && hour_is_due(h, 10005));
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

Test(dashboard, an_hour_is_kept_and_no_more)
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

Test(dashboard, the_newest_slow_calls_come_first)
{
    static const struct grpc_method put = {.service = "etcdserverpb.KV", .name = "Put"};
    struct slow_calls *s = slow_calls_new();
    struct buf out = {0};
    size_t count = 0;

    slow_calls_json(s, &everything, &out);
    expect_text(&out, "[]");
    for (uint64_t i = 0; i < 120; i++)
        slow_calls_note(s, &(struct grpc_slow_call){.method = &put, .took_ms = i, .request_bytes = 7, .client_fd = -1});
    slow_calls_json(s, &everything, &out);
    buf_append_byte(&out, 0);
    for (const char *at = (const char *)out.data; (at = strstr(at, "\"method\":\"Put\",\"ms\":")) != NULL; at++)
        count++;
    cr_expect(count == 50 &&
              strstr((const char *)out.data, "\"ms\":119,\"bytes\":7}") < strstr((const char *)out.data, "\"ms\":70"));
    buf_deinit(&out);
    slow_calls_free(s);
}

Test(dashboard, a_report_survives_encoding)
{
    const struct report sent = {
        .version = "0.2.0",
        .db_bytes = 1LL << 40,
        .disk_free_bytes = REPORT_UNKNOWN,
        .has_sample = true,
        .sample = {.per_second = {1.5F, 0, 7}, .slowest_ms = {-1, 0.25F, 3}},
        .links = {{.id = UINT64_MAX, .connected = 1, .lag = REPORT_UNKNOWN, .data = REPORT_DATA_PARTIAL}},
        .link_count = 1};
    struct report got;
    struct buf json = {0};

    report_encode(&sent, &json);
    cr_assert(report_decode(buf_bytes(&json), &got));
    cr_expect(got.db_bytes == sent.db_bytes && got.disk_free_bytes == REPORT_UNKNOWN && got.has_sample);
    cr_expect(got.sample.per_second[0] == 1.5F && got.sample.slowest_ms[0] < 0 && got.sample.slowest_ms[1] == 0.25F);
    cr_expect(got.link_count == 1 && memcmp(got.links, sent.links, sizeof *got.links) == 0);
    for (size_t len = 0; len < json.len; len++)
        cr_expect(!report_decode(bytes_of(json.data, len), &got), "%zu bytes", len);
    buf_deinit(&json);
}

Test(dashboard, bad_values_in_a_report_are_unknown)
{
    struct report got;

    cr_expect(!report_decode(BYTES_LIT("[1]"), &got) && !report_decode(BYTES_LIT("{\"version\":\"<b>\"}"), &got));
    cr_assert(report_decode(BYTES_LIT("{\"version\":\"9\",\"db_bytes\":1e99,\"watchers\":\"1\",\"new\":1,\"p99_us\":7,"
                                      "\"links\":[3,{\"id\":\"a\",\"data\":9}]}"),
                            &got));
    cr_expect(got.db_bytes == REPORT_UNKNOWN && got.watchers == REPORT_UNKNOWN && !got.has_sample);
    cr_expect(got.link_count == 1 && got.links[0].data == REPORT_DATA_UNKNOWN);
}

/* One letter for each member: u up, d down, e up without a report, f disk full, l learner. The first one leads. */
Test(dashboard, the_verdict_counts_the_failures_that_quorum_allows)
{
    static const struct {
        const char *members;
        size_t may_fail;
        enum verdict_level level;
    } rows[] = {
        {"u", 0, VERDICT_GOOD},     {"uu", 0, VERDICT_GOOD},    {"uuu", 1, VERDICT_GOOD},    {"uuuu", 1, VERDICT_GOOD},
        {"uuuuu", 2, VERDICT_GOOD}, {"uuuud", 1, VERDICT_WARN}, {"uud", 0, VERDICT_WARN},    {"udd", 0, VERDICT_BAD},
        {"uul", 0, VERDICT_GOOD},   {"udl", 0, VERDICT_BAD},    {"uue", 1, VERDICT_UNKNOWN}, {"uuf", 0, VERDICT_BAD},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct report good = {.has_leader = 1, .disk_free_bytes = 1LL << 40, .link_count = strlen(rows[i].members)},
                      full;
        struct verdict_member members[5];
        struct verdict v;

        for (size_t m = 0; m < good.link_count; m++) {
            const char letter = rows[i].members[m];

            good.links[m] = (struct report_link){.id = m + 1, .connected = letter != 'd'};
            members[m] = (struct verdict_member){
                .id = m + 1, .name = "m", .is_leader = m == 0, .is_learner = letter == 'l', .is_up = letter != 'd'};
            if (letter != 'd' && letter != 'e')
                members[m].report = letter == 'f' ? &full : &good;
        }
        full = good;
        full.disk_full = 1;
        verdict_make(&(struct verdict_input){.members = members, .member_count = good.link_count}, &v);
        cr_expect(v.may_fail == rows[i].may_fail && v.level == rows[i].level, "%s: %zu, level %d", rows[i].members,
                  v.may_fail, v.level);
    }
}

Test(dashboard, the_load_counts_writes_once_and_adds_reads)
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
