/* A leader with a raft log, its backup_writer and a target, on a clock of their own. What is
 * checked is what counts in the end: the entries that a restore would find. */
#include <criterion/criterion.h>
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/prng.h"
#include "server/backup/copy.h"
#include "server/backup/fetch.h"
#include "server/backup/gap.h"
#include "server/backup/notes.h"
#include "server/backup/point.h"
#include "server/backup/restore.h"
#include "server/backup/writer.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/backup_target_memory.h"
#include "tests/unit/support/leak_check.h"

TestSuite(backup, .fini = leak_check);

enum { CLUSTER = 7, HOUR_MS = 3600 * 1000, UNIX_MS = 1700000000 };

struct leader {
    struct memory_target *target;
    struct backup_writer *writer;
    uint64_t now_ms, applied, log_first;
    uint64_t empty_from; /* these entries have no request; 0: all have one */
    uint64_t history;    /* differs between clusters with the same ids */
    uint64_t entries_per_second, entry_bytes;
    uint64_t put_ms;         /* how long the target takes */
    uint64_t revision_ahead; /* of the entries */
    int64_t clock_error_ms, db_bytes;
    size_t copies, losses;
    uint64_t put_bytes;
    bool copies_fail, flush, lags, writes_plain;
};

static struct leader *leader_with_delay(struct memory_target *t, uint64_t history, uint64_t delay_ms)
{
    struct leader *l = mem_zalloc(sizeof *l);

    *l = (struct leader){.target = t,
                         .now_ms = 1000,
                         .applied = 100,
                         .log_first = 1,
                         .history = history,
                         .entries_per_second = 10,
                         .entry_bytes = 100,
                         .put_ms = 5};
    l->writer = backup_writer_new(&(struct backup_writer_options){CLUSTER, delay_ms, HOUR_MS, 2, NULL, history, 0});
    return l;
}

static struct leader *leader_new(struct memory_target *t, uint64_t history)
{
    return leader_with_delay(t, history, 2000);
}

static void leader_free(struct leader *l)
{
    backup_writer_free(l->writer);
    mem_free(l);
}

static struct raft_log_entry entry_of(const struct leader *l, uint64_t index, uint8_t *data)
{
    memset(data, (int)(index * 31 + l->history), l->entry_bytes);
    memcpy(data, &index, sizeof index);
    return (struct raft_log_entry){
        .term = 2,
        .index = index,
        .data = bytes_of(data, l->empty_from != 0 && index >= l->empty_from ? 0 : l->entry_bytes)};
}

static uint64_t wall_ms(const struct leader *l)
{
    return UNIX_MS + l->now_ms + (uint64_t)l->clock_error_ms;
}

static void pass(struct leader *l, uint64_t ms)
{
    uint64_t before = l->now_ms * l->entries_per_second / 1000;

    l->now_ms += ms;
    l->applied += l->now_ms * l->entries_per_second / 1000 - before;
}

static void read_entries(struct leader *l, const struct backup_step *s)
{
    size_t max = BACKUP_READ_BYTES / l->entry_bytes + 1, count = s->to - s->from < max ? s->to - s->from : max;
    struct raft_log_entry *entries = mem_alloc(count * sizeof *entries);
    uint8_t *data = mem_alloc(count * l->entry_bytes);

    cr_assert_leq(s->to, l->applied + 1, "only what is applied");
    for (size_t i = 0; i < count; i++)
        entries[i] = entry_of(l, s->from + i, data + i * l->entry_bytes);
    if (s->from < l->log_first)
        backup_writer_read(l->writer, l->now_ms, ERR_COMPACTED, NULL, 0);
    else
        backup_writer_read(l->writer, l->now_ms, OK, entries, count);
    mem_free(entries);
    mem_free(data);
}

static void put(struct leader *l, const struct backup_step *s)
{
    uint64_t bytes = 0;
    err_t err;

    cr_assert_leq(s->log.records.len, 8 << 20, "memory is bounded");
    pass(l, l->put_ms);
    err = backup_step_run(s, &l->target->base, &bytes);
    l->put_bytes += bytes;
    if (s->kind == BACKUP_PUT)
        backup_writer_put(l->writer, l->now_ms, err, bytes);
}

static void put_copy(struct leader *l, const uint8_t *file, size_t count)
{
    struct backup_object o = {.cluster = CLUSTER,
                              .writer = backup_writer_id(l->writer),
                              .kind = BACKUP_COPY,
                              .last = l->applied,
                              .revision = l->applied + l->revision_ahead,
                              .unix_ms = wall_ms(l)};
    struct kv_manifest m = {.at = {.index = l->applied, .term = 2, .conf = {.voters = {1}, .voter_count = 1}},
                            .revision = (int64_t)(l->applied + l->revision_ahead)};
    struct kv_manifest_file files[4] = {0};
    struct buf b = {0};
    char name[BACKUP_NAME_MAX + 1];
    err_t err = OK;

    m.files = files;
    m.file_count = count;
    for (size_t i = 0; i < count; i++) {
        snprintf(files[i].name, sizeof files[i].name, "%06zu.sst", i);
        files[i].bytes = 1;
        memset(files[i].hash, file[i], sizeof files[i].hash);
        backup_file_name(CLUSTER, files[i].hash, name);
        err = err == OK ? backup_target_put_bytes(&l->target->base, name, BYTES_LIT("x")) : err;
    }
    kv_manifest_encode(&m, &b);
    backup_object_name(&o, name);
    err = err == OK ? backup_target_put_bytes(&l->target->base, name, buf_bytes(&b)) : err;
    buf_deinit(&b);
    l->copies += err == OK;
    backup_writer_copy_began(l->writer, l->applied);
    backup_writer_copied(l->writer, l->now_ms, l->now_ms, err);
}

static void step(struct leader *l, uint64_t end_ms, bool leads)
{
    struct backup_facts f = {.now_ms = l->now_ms,
                             .unix_ms = wall_ms(l),
                             .leads = leads,
                             .flush = l->flush,
                             .lags = l->lags,
                             .writes_plain = l->writes_plain,
                             .applied = l->applied,
                             .db_bytes = l->db_bytes,
                             .revision = (int64_t)(l->applied + l->revision_ahead)};
    struct backup_step s, aside = {0};
    struct backup_excerpt excerpt;
    struct backup_tips tips;
    struct backup_catalog c = {0};
    err_t err;

    backup_writer_tick(l->writer, f.now_ms, f.applied);
    backup_writer_next(l->writer, &f, &s);
    if (s.kind == BACKUP_REST)
        backup_writer_next_aside(l->writer, &f, &aside);
    s = aside.kind != BACKUP_REST ? aside : s;
    switch (s.kind) {
    case BACKUP_REST:
        cr_assert_gt(s.at_ms, l->now_ms, "no busy loop");
        pass(l, (s.at_ms < end_ms ? s.at_ms : end_ms) - l->now_ms);
        break;
    case BACKUP_LOOK:
        err = backup_catalog_read(&l->target->base, CLUSTER, &c);
        backup_tips_find(&c, CLUSTER, s.writer, &tips);
        backup_writer_looked(l->writer, l->now_ms, err, &tips);
        backup_tips_deinit(&tips);
        backup_catalog_deinit(&c);
        break;
    case BACKUP_CHECK:
        err = backup_catalog_read(&l->target->base, CLUSTER, &c);
        if (err == OK)
            err = backup_copies_check(&l->target->base, s.writer, &c);
        pass(l, l->put_ms);
        backup_excerpt_take(&c, CLUSTER, s.writer, &excerpt);
        l->losses += backup_writer_checked(l->writer, l->now_ms, err, &excerpt);
        backup_excerpt_deinit(&excerpt);
        backup_catalog_deinit(&c);
        break;
    case BACKUP_READ:
        read_entries(l, &s);
        break;
    case BACKUP_PUT:
    case BACKUP_REMOVE:
        put(l, &s);
        break;
    case BACKUP_IDENTIFY:
        err = backup_identity_put(
            &l->target->base,
            &(struct backup_identity){.cluster = CLUSTER, .writer = s.writer, .members = BYTES_LIT("a=b")});
        backup_writer_identified(l->writer, l->now_ms, err);
        break;
    }
    if (backup_writer_copy_due(l->writer, l->now_ms) && l->copies_fail)
        backup_writer_copied(l->writer, l->now_ms, l->now_ms, ERR_NO_SPACE);
    else if (backup_writer_copy_due(l->writer, l->now_ms))
        put_copy(l, (const uint8_t[]){1}, 1);
}

static void lead_for(struct leader *l, uint64_t ms)
{
    uint64_t end = l->now_ms + ms;
    while (l->now_ms < end)
        step(l, end, true);
}

/* Follows the newest route; returns the last entry, each of which was there, and right. */
static uint64_t follow_entries(struct leader *l, uint64_t *from)
{
    struct backup_goal newest = {.cluster = CLUSTER, .newest = true};
    struct backup_catalog c;
    struct backup_route r;
    struct backup_log_item item;
    struct backup_log_reader reader = {0};
    struct bytes rest;
    char report[256];
    uint8_t *data = mem_alloc(l->entry_bytes);
    uint64_t last;

    cr_assert_eq(backup_catalog_read(&l->target->base, 0, &c), OK);
    cr_assert_eq(backup_route_find(&c, &newest, report, sizeof report, &r), OK, "%s", report);
    last = *from = r.copy.last;
    for (size_t i = 0; i < r.count; i++) {
        cr_assert_eq(backup_fetch_log(&l->target->base, &r.logs[i].log, &reader, &rest), OK);
        while (backup_log_next(&rest, &item) == OK) {
            if (item.is_mark || item.is_setting || item.entry.index <= last || item.entry.index > r.logs[i].last)
                continue;
            cr_assert_eq(item.entry.index, last + 1);
            cr_assert(bytes_eq(item.entry.data, entry_of(l, last + 1, data).data), "entry %lu", last + 1);
            last++;
        }
    }
    mem_free(data);
    backup_log_reader_deinit(&reader);
    backup_route_deinit(&r);
    backup_catalog_deinit(&c);
    return last;
}

static void expect_whole(struct leader *l, uint64_t lag_ms)
{
    uint64_t from, last = follow_entries(l, &from);

    cr_expect_geq(last + lag_ms * l->entries_per_second / 1000 + 1, l->applied, "%lu of %lu", last, l->applied);
    cr_expect_leq(backup_writer_age_ms(l->writer, l->now_ms), lag_ms + 1000);
}

Test(backup, follows_the_log_within_seconds)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_new(t, 1);

    lead_for(l, 30000);
    expect_whole(l, 3000);
    l->entries_per_second = 0;
    lead_for(l, 10 * 60000);
    cr_expect_leq(backup_writer_age_ms(l->writer, l->now_ms), 65000, "a quiet cluster says so");
    lead_for(l, 2 * HOUR_MS);
    cr_expect_eq(l->copies, 3);
    cr_expect_leq(t->count, 25, "a segment for every ten minutes");
    leader_free(l);
    memory_close(&t->base);
}

Test(backup, a_long_delay_takes_few_uploads_and_never_looks_like_a_stopped_cluster)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_with_delay(t, 1, 60000);

    lead_for(l, 30 * 60000 + 5000);
    cr_expect_leq(t->puts, 40);
    expect_whole(l, 61000);
    cr_expect_leq(backup_writer_hold(l->writer), l->applied - 60 * l->entries_per_second);
    backup_writer_copy_began(l->writer, l->applied);
    lead_for(l, 2000);
    expect_whole(l, 3000);
    l->entries_per_second = 0;
    for (int second = 0; second < 200; second++) {
        lead_for(l, 1000);
        cr_assert_leq(backup_writer_age_ms(l->writer, l->now_ms), 65000);
    }
    leader_free(l);
    memory_close(&t->base);
}

Test(backup, an_entry_is_uploaded_at_most_twice_and_few_objects_stay)
{
    static const struct {
        uint64_t per_second, bytes, ms;
        size_t objects_max;
    } loads[] = {{1, 600, HOUR_MS + 60000, 50}, {30, 600, 700000, 130}, {100, 20000, 20000, 20}};

    for (size_t i = 0; i < ARRAY_LEN(loads); i++) {
        struct memory_target *t = memory_target_new();
        struct leader *l = leader_new(t, 1);

        l->writes_plain = true; /* no compression, which would hide repeated uploads */
        l->entries_per_second = loads[i].per_second;
        l->entry_bytes = loads[i].bytes;
        lead_for(l, loads[i].ms);
        expect_whole(l, 3000);
        cr_expect_leq(l->put_bytes, (l->applied - 100) * (l->entry_bytes + 100) * 2, "load %zu", i);
        cr_expect_leq(t->count, loads[i].objects_max, "load %zu: %zu objects", i, t->count);
        leader_free(l);
        memory_close(&t->base);
    }
}

static void read_route(struct memory_target *t, const struct backup_route *r, struct buf *out)
{
    struct backup_log_reader reader = {0};
    struct bytes rest;

    for (size_t i = 0; i < r->count; i++) {
        cr_assert_eq(backup_fetch_log(&t->base, &r->logs[i].log, &reader, &rest), OK, "%s", t->base.report);
        buf_append_bytes(out, rest);
    }
    backup_log_reader_deinit(&reader);
}

Test(backup, a_route_can_be_read_after_its_parts_were_merged)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_new(t, 1);
    struct buf before = {0}, after = {0};
    char report[256], name[BACKUP_NAME_MAX + 1];
    struct backup_catalog c;
    struct backup_route r;

    lead_for(l, 590000);
    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    cr_assert_eq(backup_route_find(&c, &(struct backup_goal){.cluster = CLUSTER}, report, sizeof report, &r), OK);
    read_route(t, &r, &before);
    lead_for(l, 30000);
    backup_object_name(&r.logs[100].log, name);
    cr_expect_eq(memory_find(t, name), t->count, "the part is gone");
    read_route(t, &r, &after);
    cr_expect(bytes_eq(buf_bytes(&before), buf_bytes(&after)));
    buf_deinit(&before);
    buf_deinit(&after);
    backup_route_deinit(&r);
    backup_catalog_deinit(&c);
    leader_free(l);
    memory_close(&t->base);
}

Test(backup, retention_removes_the_parts_that_an_earlier_leader_has_merged)
{
    struct memory_target *t = memory_target_new();
    struct leader *a = leader_new(t, 1), *b = leader_new(t, 1);
    struct backup_garbage garbage = {0};
    struct backup_retention r = {.target = &t->base, .cluster = CLUSTER, .keep_ms = HOUR_MS, .garbage = &garbage};

    lead_for(a, 590000);
    for (size_t most = t->count; t->count >= most; most = t->count > most ? t->count : most)
        step(a, UINT64_MAX, true);
    b->now_ms = a->now_ms;
    b->applied = a->applied;
    lead_for(b, 10000);
    expect_whole(b, 3000);
    cr_expect_gt(t->count, 250);
    r.writer = backup_writer_id(b->writer);
    cr_assert_eq(backup_retain(&r), OK);
    cr_expect_lt(t->count, 20);
    expect_whole(b, 3000);
    cr_expect_eq(b->copies, 0);
    backup_garbage_deinit(&garbage);
    leader_free(a);
    leader_free(b);
    memory_close(&t->base);
}

static const struct {
    const char *name;
    err_t trouble;
    size_t capacity_bytes;
    uint64_t put_ms;
} troubles[] = {
    {"gone", ERR_IO, 0, 10000},
    {"full", OK, 1, 5},
    {"very slow", OK, 0, 20000},
};

Test(backup, loses_nothing_when_the_target_fails_for_an_hour)
{
    for (size_t i = 0; i < ARRAY_LEN(troubles); i++) {
        struct memory_target *t = memory_target_new();
        struct leader *l = leader_new(t, 1);

        lead_for(l, 10000);
        t->trouble = troubles[i].trouble;
        t->capacity_bytes = troubles[i].capacity_bytes;
        l->put_ms = troubles[i].put_ms;
        t->puts = 0;
        lead_for(l, HOUR_MS / 2);
        cr_expect_leq(t->puts, 400, "%s: %zu tries", troubles[i].name, t->puts);
        cr_expect_lt(backup_writer_uploaded(l->writer), l->applied, "%s: the log is kept", troubles[i].name);
        t->trouble = OK;
        t->capacity_bytes = 0;
        l->put_ms = 5;
        lead_for(l, 60000);
        expect_whole(l, 3000);
        leader_free(l);
        memory_close(&t->base);
    }
}

Test(backup, catches_up_in_large_pieces)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_new(t, 1);

    lead_for(l, 10000);
    l->entry_bytes = 10000;
    t->trouble = ERR_IO;
    lead_for(l, 10 * 60000); /* 60 MB */
    t->trouble = OK;
    lead_for(l, 40000);
    cr_expect_leq(t->count, 40);
    leader_free(l);
    memory_close(&t->base);
}

Test(backup, a_long_log_brings_the_next_base_backup_forward)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_new(t, 1);

    lead_for(l, 10000);
    l->entry_bytes = 1 << 20; /* ten a second */
    lead_for(l, 45000);
    cr_expect_eq(l->copies, 1, "below the minimum");
    l->db_bytes = (int64_t)BACKUP_REPLAY_PART * (650 << 20);
    lead_for(l, 15000);
    cr_expect_eq(l->copies, 1, "small beside the database");
    lead_for(l, 20000);
    cr_expect_eq(l->copies, 2);
    leader_free(l);
    memory_close(&t->base);
}

Test(backup, the_next_leader_goes_on_with_the_same_history)
{
    struct memory_target *t = memory_target_new();
    struct leader *a = leader_new(t, 1), *b = leader_new(t, 1);
    uint64_t from;

    lead_for(a, 10000);
    b->now_ms = 500;             /* its clock is behind */
    b->applied = a->applied + 3; /* what a had not put yet */
    b->log_first = a->applied - 50;
    lead_for(b, 10000);
    expect_whole(b, 3000);
    cr_expect_eq(b->copies, 0, "a full copy is there");
    follow_entries(b, &from);
    cr_expect_leq(from, 101);
    /* The old one has not heard of it, and writes on: under its own name. */
    a->history = 2;
    lead_for(a, 5000);
    a->history = 1;
    lead_for(b, 10000);
    expect_whole(b, 3000);
    leader_free(a);
    leader_free(b);
    memory_close(&t->base);
}

Test(backup, a_base_backup_ahead_of_the_log_is_replaced_without_a_report_of_loss)
{
    struct memory_target *t = memory_target_new();
    struct leader *a = leader_new(t, 1), *b = leader_new(t, 1);

    a->copies_fail = true;
    lead_for(a, 10000);
    a->applied += 3;
    put_copy(a, (const uint8_t[]){1}, 1);
    b->now_ms = a->now_ms;
    b->applied = a->applied;
    lead_for(b, 10000);
    expect_whole(b, 3000);
    cr_expect_eq(b->copies, 1);
    cr_expect_eq(b->losses, 0);
    leader_free(a);
    leader_free(b);
    memory_close(&t->base);
}

Test(backup, another_cluster_with_the_same_ids_begins_a_history_of_its_own)
{
    struct memory_target *t = memory_target_new();
    struct leader *a = leader_new(t, 1), *b = leader_new(t, 2);
    uint64_t from;

    lead_for(a, 10000);
    b->now_ms = a->now_ms + 500;
    b->applied = a->applied + 100;
    lead_for(b, 10000);
    cr_expect_eq(b->copies, 1);
    expect_whole(b, 3000);
    lead_for(a, 20000); /* now a wrote last */
    expect_whole(a, 3000);
    follow_entries(a, &from);
    cr_expect_leq(from, 101);
    leader_free(a);
    leader_free(b);
    memory_close(&t->base);
}

Test(backup, a_log_that_ends_with_an_empty_entry_is_continued_only_by_one_without_a_request_there)
{
    for (uint64_t empty_from = 100; empty_from <= 101; empty_from++) {
        struct memory_target *t = memory_target_new();
        struct leader *a = leader_new(t, 1), *b = leader_new(t, 1);

        a->entries_per_second = b->entries_per_second = 0;
        a->entry_bytes = b->entry_bytes = BACKUP_READ_BYTES / 4; /* the first anchor takes several reads */
        a->empty_from = 100;
        b->empty_from = empty_from;
        lead_for(a, 10000);
        b->now_ms = a->now_ms + 500;
        lead_for(b, 10000);
        cr_expect_eq(b->copies, empty_from == 100 ? 0 : 1);
        leader_free(a);
        leader_free(b);
        memory_close(&t->base);
    }
}

Test(backup, an_idle_cluster_with_a_short_log_keeps_its_history_at_a_leader_change)
{
    struct memory_target *t = memory_target_new();
    struct leader *first = leader_new(t, 1), *second = leader_new(t, 1);

    first->entries_per_second = second->entries_per_second = 0;
    first->log_first = second->log_first = first->applied - 3;
    lead_for(first, 10000);
    second->now_ms = first->now_ms;
    lead_for(second, 10000);
    cr_expect_eq(first->copies, 1);
    cr_expect_eq(second->copies, 0);
    leader_free(first);
    leader_free(second);
    memory_close(&t->base);
}

Test(backup, a_crash_soon_after_the_first_request_leaves_a_log_that_is_continued)
{
    struct memory_target *t = memory_target_new();
    struct leader *first = leader_with_delay(t, 1, 25000), *second = leader_with_delay(t, 1, 25000);

    first->entries_per_second = second->entries_per_second = 0;
    first->applied = 2;
    first->empty_from = 1;
    lead_for(first, 1000);
    first->empty_from = 0;
    second->applied = ++first->applied;
    lead_for(first, 2000);
    second->now_ms = first->now_ms;
    lead_for(second, 10000);
    cr_expect_eq(first->copies, 1);
    cr_expect_eq(second->copies, 0);
    leader_free(first);
    leader_free(second);
    memory_close(&t->base);
}

/* As in a clean stop: no more entries are applied, and the writer gets no time to rest. */
static void flush(struct leader *l, bool leads)
{
    l->entries_per_second = 0;
    l->flush = true;
    for (int steps = 0; steps == 0 || !backup_writer_is_flushed(l->writer); steps++) {
        cr_assert_lt(steps, 20);
        step(l, l->now_ms, leads);
    }
}

Test(backup, a_stop_uploads_every_applied_entry_at_once)
{
    static const struct {
        const char *name;
        uint64_t led_ms;
        bool leads;
    } stops[] = {
        {"a leader", 10700, true}, {"after a leadership transfer", 10700, false}, {"right after the start", 0, true}};

    for (size_t i = 0; i < ARRAY_LEN(stops); i++) {
        struct memory_target *t = memory_target_new();
        struct leader *l = leader_new(t, 1);
        uint64_t from;

        lead_for(l, stops[i].led_ms);
        l->applied += 3;
        flush(l, stops[i].leads);
        cr_expect_eq(follow_entries(l, &from), l->applied, "%s", stops[i].name);
        leader_free(l);
        memory_close(&t->base);
    }
}

Test(backup, a_follower_does_nothing)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_new(t, 1);

    while (l->now_ms < 60000)
        step(l, 60000, false);
    cr_expect_eq(t->puts, 0);
    cr_expect_leq(backup_writer_hold(l->writer), l->applied - 100, "it keeps ten seconds, to take over");
    cr_expect_geq(backup_writer_hold(l->writer), l->applied - 250, "and little more");
    cr_expect_eq(backup_writer_age_ms(l->writer, l->now_ms), BACKUP_AGE_UNKNOWN);
    leader_free(l);
    memory_close(&t->base);
}

/* --- what vanishes ------------------------------------------------------------------------------------------------ */

static void forget_objects(struct memory_target *t, const char *part)
{
    for (size_t i = 0; i < t->count;)
        if (strstr(t->objects[i].name, part) == NULL)
            i++;
        else
            cr_assert_eq(t->base.ops->remove(&t->base, t->objects[i].name), OK);
}

static uint64_t age_ms(const struct leader *l)
{
    return backup_writer_age_ms(l->writer, l->now_ms);
}

Test(backup, what_vanishes_is_put_anew_within_seconds)
{
    static const struct {
        const char *part;
        size_t losses; /* the current segment is uploaded again */
    } examples[] = {{"", 1}, {"copy-", 1}, {"log-", 0}, {"files/", 1}};

    for (size_t i = 0; i < ARRAY_LEN(examples); i++) {
        struct memory_target *t = memory_target_new();
        struct leader *l = leader_new(t, 1);

        lead_for(l, 30000);
        cr_expect_eq(l->losses, 0);
        forget_objects(t, examples[i].part);
        lead_for(l, 12000);
        expect_whole(l, 3000);
        lead_for(l, 60000);
        cr_expect_eq(l->losses, examples[i].losses, "without \"%s\": %zu", examples[i].part, l->losses);
        cr_expect_eq(l->copies, 1 + l->losses);
        leader_free(l);
        memory_close(&t->base);
    }
}

Test(backup, a_log_that_is_cut_short_is_replaced)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_new(t, 1);
    char name[BACKUP_NAME_MAX + 1] = "";

    l->entry_bytes = 100000; /* several objects */
    lead_for(l, 30000);
    for (size_t i = 0; i < t->count && name[0] == '\0'; i++)
        if (strstr(t->objects[i].name, "log-") != NULL) {
            strcpy(name, t->objects[i].name);
            t->objects[i].content.len -= 10;
        }
    lead_for(l, 20000);
    cr_expect_eq(l->losses, 1);
    expect_whole(l, 3000);
    cr_expect_eq(memory_find(t, name), t->count, "nobody takes it for a part of the backup");
    leader_free(l);
    memory_close(&t->base);
}

/* While nothing can be put in its place, the age is that of what is there. */
Test(backup, the_age_grows_while_the_newest_state_cannot_be_restored)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_new(t, 1);

    lead_for(l, 30000);
    t->list_trouble = ERR_DENIED; /* whoever wants to restore meets that, too */
    lead_for(l, 30000);
    cr_expect_geq(age_ms(l), 25000);
    cr_expect_eq(l->losses, 0);
    t->list_trouble = OK;
    lead_for(l, 10000);
    cr_expect_leq(age_ms(l), 3000);
    l->copies_fail = true;
    forget_objects(t, "");
    lead_for(l, 30000);
    cr_expect_geq(age_ms(l), 25000);
    l->copies_fail = false;
    lead_for(l, 30000);
    cr_expect_leq(age_ms(l), 3000);
    expect_whole(l, 3000);
    leader_free(l);
    memory_close(&t->base);
}

/* --- several histories ------------------------------------------------------------------------------------------ */

static err_t find(struct memory_target *t, const struct backup_goal *g, struct backup_route *r, char report[512])
{
    struct backup_catalog c;
    err_t err;

    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    err = backup_route_find(&c, g, report, 512, r);
    backup_catalog_deinit(&c);
    return err;
}

static void expect_writer(struct memory_target *t, const struct backup_goal *g, uint64_t writer)
{
    char report[512] = "";
    struct backup_route r = {0};

    cr_expect_eq(find(t, g, &r, report), writer == 0 ? ERR_EXISTS : OK, "%s", report);
    cr_expect_eq(r.copy.writer, writer, "%s", report);
    backup_route_deinit(&r);
}

/* A data directory is lost, the member begins again with the same ids and is written to. */
Test(backup, what_was_before_a_new_beginning_can_be_restored)
{
    struct memory_target *t = memory_target_new();
    struct leader *old = leader_new(t, 1), *new = leader_new(t, 2);
    struct backup_ranges all;
    struct backup_catalog c;
    uint64_t was, is;

    lead_for(old, 20000);
    was = backup_writer_id(old->writer);
    new->now_ms = old->now_ms + 5000;
    new->applied = 1;
    lead_for(new, 20000);
    is = backup_writer_id(new->writer);
    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    backup_ranges_find(&c, CLUSTER, &all);
    backup_catalog_deinit(&c);
    cr_assert_eq(all.count, 2);
    for (size_t i = 0; i < 2; i++) { /* what is listed */
        const struct backup_range *r = &all.ranges[i];
        uint64_t writer = i == 0 ? was : is, second = r->unix_ms / 1000 * 1000;
        struct backup_goal goals[] = {
            {.cluster = CLUSTER, .unix_ms = r->from_unix_ms},
            {.cluster = CLUSTER, .unix_ms = r->unix_ms},
            {.cluster = CLUSTER, .unix_ms = second},
            {.cluster = CLUSTER, .revision = (int64_t)r->revision, .unix_ms = r->unix_ms},
            {.cluster = CLUSTER, .revision = (int64_t)r->from_revision, .unix_ms = r->unix_ms},
        };
        for (size_t k = 0; k < ARRAY_LEN(goals); k++)
            expect_writer(t, &goals[k], writer);
    }
    expect_writer(t, &(struct backup_goal){.cluster = CLUSTER, .revision = (int64_t)all.ranges[0].revision}, was);
    /* of which one? */
    expect_writer(t, &(struct backup_goal){.cluster = CLUSTER, .revision = 150}, 0);
    expect_writer(t, &(struct backup_goal){.cluster = CLUSTER}, 0);
    expect_writer(t, &(struct backup_goal){.cluster = CLUSTER, .newest = true}, is);
    backup_ranges_deinit(&all);
    leader_free(old);
    leader_free(new);
    memory_close(&t->base);
}

static bool names_gap(const struct leader *l, uint64_t since_unix_ms)
{
    char text[BACKUP_GAP_TEXT_BYTES];
    struct backup_catalog c;

    cr_assert_eq(backup_catalog_read(&l->target->base, 0, &c), OK);
    backup_gap_find(&c, CLUSTER, backup_writer_id(l->writer), since_unix_ms, text);
    backup_catalog_deinit(&c);
    return text[0] != '\0';
}

Test(backup, begins_anew_with_a_full_copy_when_the_log_was_trimmed)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_new(t, 1);
    uint64_t from, gap;

    lead_for(l, 10000);
    t->trouble = ERR_IO;
    lead_for(l, 60000);
    gap = l->log_first = l->applied;
    t->trouble = OK;
    lead_for(l, 60000);
    expect_whole(l, 3000);
    follow_entries(l, &from);
    cr_expect_geq(from, gap);
    cr_expect(names_gap(l, 0) && !names_gap(l, wall_ms(l)));
    /* of one history */
    expect_writer(t, &(struct backup_goal){.cluster = CLUSTER}, backup_writer_id(l->writer));
    leader_free(l);
    memory_close(&t->base);
}

Test(backup, a_restored_cluster_is_the_newest_state)
{
    struct memory_target *t = memory_target_new();
    struct leader *old = leader_new(t, 1), *new = leader_new(t, 2);

    lead_for(old, 20000);
    new->now_ms = old->now_ms + 5000;
    new->revision_ahead = 1000000000;
    lead_for(new, 20000);
    expect_writer(t, &(struct backup_goal){.cluster = CLUSTER}, backup_writer_id(new->writer));
    leader_free(old);
    leader_free(new);
    memory_close(&t->base);
}

/* --- retention ------------------------------------------------------------------------------------------------- */

static size_t files_in(struct memory_target *t)
{
    struct backup_catalog c;
    size_t n;

    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    n = c.file_count;
    backup_catalog_deinit(&c);
    return n;
}

Test(backup, retention_keeps_every_moment_it_promises)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_new(t, 1), *other = leader_new(t, 2);
    struct backup_garbage garbage = {0};
    struct backup_retention r = {.target = &t->base, .cluster = CLUSTER, .garbage = &garbage};
    struct backup_goal goal = {.cluster = CLUSTER}, too_old = goal;
    struct backup_catalog c;
    struct backup_route route;
    char report[256];
    uint64_t from, others;

    l->entries_per_second = other->entries_per_second = 1;
    lead_for(other, 10000);
    others = other->applied;
    for (uint8_t i = 0; i < 5; i++) {
        put_copy(l, (const uint8_t[]){(uint8_t)(10 + i), (uint8_t)(11 + i)}, 2);
        lead_for(l, HOUR_MS / 4);
    }
    cr_expect_eq(files_in(t), 7);
    r.writer = backup_writer_id(l->writer);
    r.now_unix_ms = UNIX_MS + l->now_ms;
    r.keep_ms = HOUR_MS / 2;
    r.copy_every_ms = HOUR_MS / 4;
    cr_assert_eq(backup_retain(&r), OK);
    cr_expect_eq(files_in(t), 7, "one more look before a file goes");
    cr_assert_eq(backup_retain(&r), OK);
    cr_expect_lt(files_in(t), 7);
    expect_whole(l, 3000);

    goal.unix_ms = r.now_unix_ms - r.keep_ms;
    too_old.unix_ms = UNIX_MS + HOUR_MS / 8;
    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    cr_expect_eq(backup_route_find(&c, &goal, report, sizeof report, &route), OK, "%s", report);
    backup_route_deinit(&route);
    cr_expect_eq(backup_route_find(&c, &too_old, report, sizeof report, &route), ERR_NOT_FOUND);
    too_old = (struct backup_goal){.cluster = CLUSTER, .writer = r.writer, .copies_before = 1};
    cr_expect_eq(backup_route_find(&c, &too_old, report, sizeof report, &route), ERR_NOT_FOUND);
    cr_expect_str_eq(report, "there is no older base backup from which that point can be restored");
    backup_catalog_deinit(&c);

    other->now_ms = l->now_ms + 1000;
    /* whatever became of the first cluster, the second one's backup is whole */
    lead_for(other, 10000);
    follow_entries(other, &from);
    cr_expect_leq(from, others);
    backup_garbage_deinit(&garbage);
    leader_free(l);
    leader_free(other);
    memory_close(&t->base);
}

static uint64_t oldest_copy(struct memory_target *t)
{
    struct backup_catalog c;
    uint64_t last = UINT64_MAX;

    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    for (size_t i = 0; i < c.count; i++)
        if (c.objects[i].kind == BACKUP_COPY && c.objects[i].last < last)
            last = c.objects[i].last;
    backup_catalog_deinit(&c);
    return last;
}

Test(backup, retention_keeps_the_last_verified_base_backup)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_new(t, 1);
    struct backup_garbage garbage = {0};
    struct backup_retention r = {.target = &t->base,
                                 .cluster = CLUSTER,
                                 .keep_ms = 60000,
                                 .copy_every_ms = 60000,
                                 .keep_verified = true,
                                 .garbage = &garbage};
    struct backup_object verified = {.cluster = CLUSTER, .kind = BACKUP_VERIFIED};
    uint64_t lasts[8];

    for (size_t i = 0; i < ARRAY_LEN(lasts); i++) {
        lead_for(l, 60000);
        put_copy(l, (const uint8_t[]){(uint8_t)(10 + i)}, 1);
        lasts[i] = l->applied;
    }
    r.writer = verified.writer = backup_writer_id(l->writer);
    r.now_unix_ms = wall_ms(l);
    for (size_t i = 1; i <= 4; i += 3) { /* both have long expired */
        verified.last = lasts[i];
        cr_assert_eq(backup_notes_settle(&t->base, &verified), OK);
        cr_assert_eq(backup_retain(&r), OK);
        cr_assert_eq(backup_retain(&r), OK);
        cr_expect_eq(oldest_copy(t), lasts[i]);
        cr_expect_eq(files_in(t), ARRAY_LEN(lasts) - i);
    }
    r.keep_verified = false;
    cr_assert_eq(backup_retain(&r), OK);
    cr_expect_eq(oldest_copy(t), lasts[6]);
    backup_garbage_deinit(&garbage);
    leader_free(l);
    memory_close(&t->base);
}

Test(backup, a_base_backup_ahead_of_the_log_expires_with_its_link)
{
    struct memory_target *t = memory_target_new();
    struct leader *a = leader_new(t, 1), *b = leader_new(t, 1);
    struct backup_garbage garbage = {0};
    struct backup_retention r = {
        .target = &t->base, .cluster = CLUSTER, .keep_ms = 60000, .copy_every_ms = 60000, .garbage = &garbage};

    lead_for(a, 10000);
    a->applied += 3;
    put_copy(a, (const uint8_t[]){1}, 1);
    cr_expect_not(names_gap(a, 0));
    b->now_ms = a->now_ms;
    b->applied = a->applied;
    for (uint8_t file = 2; file < 5; file++) {
        lead_for(b, 60000);
        put_copy(b, &file, 1);
    }
    r.writer = backup_writer_id(b->writer);
    r.now_unix_ms = wall_ms(b);
    cr_assert_eq(backup_retain(&r), OK);
    cr_expect_gt(oldest_copy(t), a->applied);
    backup_garbage_deinit(&garbage);
    leader_free(a);
    leader_free(b);
    memory_close(&t->base);
}

/* With the same entries, the first leader was only deposed late. */
Test(backup, a_copy_that_continues_the_log_does_not_hide_its_original)
{
    for (uint64_t history = 1; history <= 2; history++) {
        struct memory_target *t = memory_target_new();
        struct leader *a = leader_new(t, 1), *b = leader_new(t, 1);
        struct backup_goal goal = {.cluster = CLUSTER};
        struct backup_route route;
        char report[512];

        lead_for(a, 10000);
        b->now_ms = a->now_ms;
        b->applied = a->applied;
        lead_for(b, 20000);
        a->history = history;
        a->now_ms = b->now_ms;
        lead_for(a, 9000);
        if (history == 2) {
            cr_expect_eq(find(t, &goal, &route, report), ERR_EXISTS);
            goal.writer = backup_writer_id(a->writer);
            expect_writer(t, &goal, goal.writer);
            goal.writer = backup_writer_id(b->writer);
        }
        cr_assert_eq(find(t, &goal, &route, report), OK, "%s", report);
        cr_expect(route.writer == backup_writer_id(b->writer) && route.last > a->applied);
        backup_route_deinit(&route);
        if (history == 2) {
            lead_for(a, 30000);
            cr_expect_eq(find(t, &(struct backup_goal){.cluster = CLUSTER}, &route, report), ERR_EXISTS);
        }
        leader_free(a);
        leader_free(b);
        memory_close(&t->base);
    }
}

/* Both continue the first leader's log, because neither has seen an upload of the other. */
Test(backup, two_successors_are_one_history_only_with_the_same_entries)
{
    for (uint64_t history = 1; history <= 2; history++) {
        struct memory_target *t = memory_target_new();
        struct leader *first = leader_new(t, 1), *next[] = {leader_new(t, 1), leader_new(t, 1)};
        uint64_t expected;

        lead_for(first, 10000);
        for (size_t i = 0; i < ARRAY_LEN(next); i++) {
            next[i]->now_ms = first->now_ms + 300 * i;
            next[i]->applied = first->applied;
            while (backup_writer_history(next[i]->writer) == 0)
                step(next[i], UINT64_MAX, true);
        }
        next[1]->history = history;
        lead_for(next[1], 9000);
        lead_for(next[0], 20000);
        expected = history == 1 ? backup_writer_id(first->writer) : 0;
        expect_writer(t, &(struct backup_goal){.cluster = CLUSTER}, expected);
        expect_writer(t, &(struct backup_goal){.cluster = CLUSTER, .revision = (int64_t)first->applied + 20}, expected);
        expect_writer(t, &(struct backup_goal){.cluster = CLUSTER, .unix_ms = wall_ms(first) + 3000}, expected);
        leader_free(first);
        leader_free(next[0]);
        leader_free(next[1]);
        memory_close(&t->base);
    }
}

/* --- wrong clocks ---------------------------------------------------------------------------------------------------- */

static const int64_t clock_errors_ms[] = {(int64_t)30 * 24 * HOUR_MS, -(int64_t)15 * 24 * HOUR_MS, 5 * HOUR_MS};

Test(backup, a_wrong_clock_removes_nothing_and_hides_no_age)
{
    for (size_t i = 0; i < ARRAY_LEN(clock_errors_ms); i++) {
        struct memory_target *t = memory_target_new();
        struct leader *l = leader_new(t, 1);
        struct backup_garbage garbage = {0};
        struct backup_retention r = {
            .target = &t->base, .cluster = CLUSTER, .keep_ms = HOUR_MS, .copy_every_ms = 60000, .garbage = &garbage};

        for (int copy = 0; copy < 9; copy++) {
            l->clock_error_ms = copy / 3 == 1 ? clock_errors_ms[i] : 0;
            lead_for(l, 60000);
            put_copy(l, (const uint8_t[]){1}, 1);
            r.writer = backup_writer_id(l->writer);
            r.now_unix_ms = wall_ms(l);
            cr_assert_eq(backup_retain(&r), OK);
        }
        cr_expect_eq(r.removed, 0);
        t->list_trouble = ERR_IO;
        lead_for(l, 30000);
        l->clock_error_ms = clock_errors_ms[i];
        lead_for(l, 30000);
        cr_expect(age_ms(l) >= 55000 && age_ms(l) <= 70000, "%lu", age_ms(l));
        backup_garbage_deinit(&garbage);
        leader_free(l);
        memory_close(&t->base);
    }
}

/* The entry that a restore to that time ends with; 0: it is refused. */
static uint64_t entry_at(struct leader *l, uint64_t unix_ms)
{
    struct backup_goal g = {.cluster = CLUSTER, .unix_ms = unix_ms};
    struct backup_route r = {0};
    struct backup_catalog c;
    char report[512];
    uint64_t index = 0;
    err_t err;

    cr_assert_eq(backup_catalog_read(&l->target->base, 0, &c), OK);
    err = backup_route_find(&c, &g, report, sizeof report, &r);
    g.writer = r.writer;
    backup_route_deinit(&r);
    if (err == OK)
        err = backup_point_find(&l->target->base, &c, UNIX_MS + l->now_ms, &g, report, sizeof report);
    if (err == OK && backup_route_find(&c, &g, report, sizeof report, &r) == OK)
        index = r.copy.last > g.point.index ? r.copy.last : g.point.index;
    backup_route_deinit(&r);
    backup_catalog_deinit(&c);
    return index;
}

Test(backup, a_time_has_its_own_entry_or_none_whatever_the_clock_did)
{
    for (size_t i = 0; i < 2 * ARRAY_LEN(clock_errors_ms); i++) {
        struct memory_target *t = memory_target_new();
        struct leader *l = leader_new(t, 1);
        uint64_t times[3], entries[3];

        l->entry_bytes = i % 2 == 0 ? 100 : 20000; /* all in one log, or in many */
        for (size_t phase = 0; phase < 3; phase++) {
            l->clock_error_ms = phase == 1 ? clock_errors_ms[i / 2] : 0;
            lead_for(l, 15000);
            times[phase] = UNIX_MS + l->now_ms;
            entries[phase] = l->applied;
            lead_for(l, 7000);
            put_copy(l, (const uint8_t[]){1}, 1);
            lead_for(l, 8000);
            for (size_t k = 0; k <= phase; k++) {
                const uint64_t got = entry_at(l, times[k]);

                /* the clock skipped times[1]; and while it is behind, the newest name hides that it was ever later */
                cr_expect((got <= entries[k] && got + 11 >= entries[k]) || (got == 0 && (k == 1 || phase == 1)),
                          "example %zu, phase %zu, time %zu: %lu, not %lu", i, phase, k, got, entries[k]);
            }
        }
        leader_free(l);
        memory_close(&t->base);
    }
}

/* --- bytes and files ---------------------------------------------------------------------------------------------- */

static void expect_damage_is_refused(enum backup_log_format format, bool quick)
{
    struct backup_log_item item;
    struct buf records = {0}, b = {0};
    struct bytes rest;

    backup_log_add(&records, &(struct raft_log_entry){.term = 1, .index = 2, .data = BYTES_LIT("entry")});
    backup_log_add_mark(&records, &(struct backup_mark){3, 2, 1});
    backup_log_encode(&(struct backup_log_content){format, 5, 2, 2, buf_bytes(&records), quick}, &b);
    cr_assert_eq(backup_log_decode(buf_bytes(&b), &records), OK);
    rest = buf_bytes(&records);
    cr_assert_eq(backup_log_next(&rest, &item), OK);
    cr_expect(item.is_setting && item.lease_min_ttl == 5);
    cr_assert_eq(backup_log_next(&rest, &item), OK);
    cr_expect(bytes_eq(item.entry.data, BYTES_LIT("entry")));
    cr_assert_eq(backup_log_next(&rest, &item), OK);
    cr_expect(item.is_mark && item.mark.unix_ms == 3 && item.mark.revision == 1);
    cr_expect_eq(backup_log_next(&rest, &item), ERR_NOT_FOUND);
    for (size_t i = 0; i < b.len; i++) {
        b.data[i] ^= 0x10;
        cr_expect_eq(backup_log_decode(buf_bytes(&b), &records), ERR_CORRUPT, "byte %zu", i);
        b.data[i] ^= 0x10;
        cr_expect_eq(backup_log_decode(bytes_of(b.data, i), &records), ERR_CORRUPT, "cut at %zu", i);
    }
    buf_deinit(&records);
    buf_deinit(&b);
}

Test(backup, a_damaged_log_is_refused)
{
    expect_damage_is_refused(BACKUP_LOG_PLAIN, false);
    expect_damage_is_refused(BACKUP_LOG_COMPRESSED, false);
    expect_damage_is_refused(BACKUP_LOG_COMPRESSED, true);
}

Test(backup, a_full_segment_of_any_content_is_read_back)
{
    for (int variant = 0; variant < 4; variant++) {
        const bool random = variant & 1, quick = variant & 2;
        struct buf records = {0}, b = {0}, got = {0};
        struct prng prng;

        prng_init(&prng, 1);
        while (records.len < BACKUP_SEGMENT_BYTES)
            buf_append(&records, &(uint64_t){random ? prng_next(&prng) : 0}, 8);
        backup_log_encode(&(struct backup_log_content){BACKUP_LOG_COMPRESSED, 2, 1, 10000, buf_bytes(&records), quick},
                          &b);
        cr_expect_geq(b.len, backup_log_bytes_min(1, 10000), "it would pass for truncated");
        cr_expect_leq(b.len, random ? records.len + records.len / 100 : records.len / 10);
        cr_assert_eq(backup_log_decode(buf_bytes(&b), &got), OK);
        cr_expect(bytes_eq(bytes_of(got.data + 32, got.len - 32), buf_bytes(&records)));
        buf_deinit(&records);
        buf_deinit(&b);
        buf_deinit(&got);
    }
}

static void count_name(void *ctx, const char *name)
{
    cr_expect_str_eq(name, "0000000000000007/files/x");
    ++*(size_t *)ctx;
}

Test(backup, a_folder_is_a_target)
{
    char dir[] = "/tmp/orlop-backup-XXXXXX", url[64], report[256];
    struct backup_target *t;
    struct buf got = {0};
    size_t names = 0;
    const char *name = "0000000000000007/files/x";

    temp_dir_make(dir);
    snprintf(url, sizeof url, "file://%s", dir);
    cr_assert_eq(
        backup_target_open(&(struct backup_access){.url = url}, &memory_never_stops, report, sizeof report, &t), OK);
    cr_expect_eq(backup_target_get_bytes(t, name, 100, &got), ERR_NOT_FOUND);
    cr_assert_eq(backup_target_put_bytes(t, name, BYTES_LIT("one")), OK);
    cr_assert_eq(backup_target_put_bytes(t, name, BYTES_LIT("two")), OK);
    cr_assert_eq(backup_target_get_bytes(t, name, 100, &got), OK);
    cr_expect(bytes_eq(buf_bytes(&got), BYTES_LIT("two")));
    cr_expect_eq(backup_target_get_bytes(t, name, 2, &got), ERR_TOO_LARGE);
    cr_assert_eq(t->ops->list(t, "", count_name, &names), OK);
    cr_assert_eq(t->ops->list(t, "0000000000000007/", count_name, &names), OK);
    cr_assert_eq(t->ops->list(t, "0000000000000008/", count_name, &names), OK);
    cr_expect_eq(names, 2);
    cr_assert_eq(t->ops->remove(t, name), OK);
    cr_assert_eq(t->ops->remove(t, name), OK);
    backup_target_close(t);
    buf_deinit(&got);
    for (const char *const *p = (const char *const[]){"/0000000000000007/files", "/0000000000000007", "", NULL};
         *p != NULL; p++) {
        snprintf(url, sizeof url, "%s%s", dir, *p);
        cr_expect_eq(rmdir(url), 0, "nothing is left in %s", url);
    }
    cr_expect_eq(
        backup_target_open(&(struct backup_access){.url = "ftp://x"}, &memory_never_stops, report, sizeof report, &t),
        ERR_CONFIG);
    cr_expect_eq(backup_target_open(&(struct backup_access){.url = "file://relative"}, &memory_never_stops, report,
                                    sizeof report, &t),
                 ERR_CONFIG);
}

static void run_in(const char *dir, const char *command)
{
    char line[512];

    snprintf(line, sizeof line, "cd %s && %s", dir, command);
    cr_assert_eq(system(line), 0, "%s", command);
}

Test(backup, a_folder_that_takes_the_path_loses_only_what_was_listed_there)
{
    char dir[] = "/tmp/orlop-backup-XXXXXX", url[64], report[256];
    const char *name = "0000000000000007/files/x";
    struct backup_target *t;
    size_t names = 0;

    temp_dir_make(dir);
    run_in(dir, "mkdir target");
    snprintf(url, sizeof url, "file://%s/target", dir);
    cr_assert_eq(
        backup_target_open(&(struct backup_access){.url = url}, &memory_never_stops, report, sizeof report, &t), OK);
    cr_assert_eq(backup_target_put_bytes(t, name, BYTES_LIT("one")), OK);
    run_in(dir, "mv target hidden && cp -r hidden target && cd target && mkdir -p videos/2020 && "
                "touch -d 2020-01-01 videos/2020/trip.part-000001 0000000000000007/files/y.part-000001");
    cr_expect_eq(t->ops->remove(t, name), ERR_IO);
    cr_assert_eq(t->ops->list(t, "", count_name, &names), OK);
    cr_expect_eq(names, 1);
    cr_expect_eq(t->ops->remove(t, name), OK);
    run_in(dir, "rmdir target/0000000000000007/files && test -f target/videos/2020/trip.part-000001");
    backup_target_close(t);
    temp_dir_remove(dir);
}

static void *stop_in_a_moment(void *stop)
{
    let_pass_ms(100);
    atomic_store((atomic_bool *)stop, true);
    return NULL;
}

/* A pipe without a writer holds whoever opens it, like a file of a server that is gone. */
Test(backup, a_target_that_hangs_holds_nobody_up)
{
    char dir[] = "/tmp/orlop-backup-XXXXXX", text[128], report[256];
    const char *name = "0000000000000007/files/x";
    atomic_bool stop = false;
    struct backup_target *t;
    struct buf got = {0};
    pthread_t thread;

    temp_dir_make(dir);
    snprintf(text, sizeof text, "file://%s", dir);
    cr_assert_eq(backup_target_open(&(struct backup_access){.url = text}, &stop, report, sizeof report, &t), OK);
    cr_assert_eq(backup_target_put_bytes(t, name, BYTES_LIT("one")), OK);
    snprintf(text, sizeof text, "%s/%s", dir, name);
    cr_assert_eq(unlink(text), 0);
    cr_assert_eq(mkfifo(text, 0600), 0);
    cr_assert_eq(pthread_create(&thread, NULL, stop_in_a_moment, &stop), 0);
    cr_expect_eq(backup_target_get_bytes(t, name, 100, &got), ERR_STOPPED);
    cr_expect_eq(backup_target_get_bytes(t, name, 100, &got), ERR_STOPPED, "what hangs is not touched again");
    cr_expect_eq(backup_target_put_bytes(t, name, BYTES_LIT("one")), ERR_STOPPED);
    cr_expect_eq(t->ops->list(t, "", count_name, NULL), ERR_STOPPED);
    pthread_join(thread, NULL);
    backup_target_close(t);
    buf_deinit(&got);
    close(open(text, O_WRONLY | O_CLOEXEC)); /* the thread goes on, and cleans up */
    temp_dir_remove(dir);
}

/* Stands before the one of the C library. */
static int readdir_error, readdir_after;
struct dirent *readdir(DIR *d)
{
    static struct dirent *(*real)(DIR *);

    if (real == NULL)
        real = (struct dirent * (*)(DIR *)) dlsym(RTLD_NEXT, "readdir");
    if (readdir_error != 0 && readdir_after-- == 0) {
        errno = readdir_error;
        return NULL;
    }
    return real(d);
}

static void ignore_name(void *ctx, const char *name)
{
    (void)ctx;
    (void)name;
}

Test(backup, a_list_that_is_not_whole_is_an_error)
{
    static const int errors[] = {EIO, ESTALE, EACCES};
    char dir[] = "/tmp/orlop-backup-XXXXXX", path[128], report[256];
    struct backup_target *t;

    temp_dir_make(dir);
    snprintf(path, sizeof path, "file://%s", dir);
    cr_assert_eq(
        backup_target_open(&(struct backup_access){.url = path}, &memory_never_stops, report, sizeof report, &t), OK);
    for (char i = 'a'; i < 'e'; i++) {
        snprintf(path, sizeof path, "0000000000000007/files/%c", i);
        cr_assert_eq(backup_target_put_bytes(t, path, BYTES_LIT("x")), OK);
    }
    for (size_t i = 0; i < ARRAY_LEN(errors); i++)
        for (int after = 0; after < 12; after++) { /* four files, three folders, with . and .. */
            readdir_error = errors[i];
            readdir_after = after;
            cr_expect_neq(t->ops->list(t, "", ignore_name, NULL), OK, "error %d after %d", errors[i], after);
            cr_expect(strstr(t->report, "cannot list") != NULL, "%s", t->report);
        }
    readdir_error = 0;
    cr_expect_eq(t->ops->list(t, "", ignore_name, NULL), OK);
    backup_target_close(t);
    snprintf(path, sizeof path, "file://%s/0000000000000007/files/a", dir);
    cr_assert_eq(
        backup_target_open(&(struct backup_access){.url = path}, &memory_never_stops, report, sizeof report, &t), OK);
    cr_expect_neq(t->ops->list(t, "", ignore_name, NULL), OK, "a file is no folder without backups");
    backup_target_close(t);
    temp_dir_remove(dir);
}

/* Retention, too, believes in nothing that it has not seen whole. */
Test(backup, nothing_is_removed_while_the_list_fails)
{
    struct memory_target *t = memory_target_new();
    struct leader *l = leader_new(t, 1);
    struct backup_garbage garbage = {0};
    struct backup_retention r = {
        .target = &t->base, .cluster = CLUSTER, .now_unix_ms = UINT64_MAX, .garbage = &garbage};
    size_t count;

    lead_for(l, 10000);
    put_copy(l, (const uint8_t[]){2}, 1);
    r.writer = backup_writer_id(l->writer);
    count = t->count;
    t->list_trouble = ERR_IO;
    for (int i = 0; i < 3; i++)
        cr_expect_eq(backup_retain(&r), ERR_IO);
    cr_expect_eq(t->count, count);
    backup_garbage_deinit(&garbage);
    leader_free(l);
    memory_close(&t->base);
}

Test(backup, a_lagging_member_saves_its_entries_without_a_time_and_begins_no_history)
{
    struct memory_target *t = memory_target_new();
    struct leader *before = leader_new(t, 1), *lagging[] = {leader_new(t, 1), leader_new(t, 2)};
    struct backup_catalog c;
    struct backup_ranges all;

    lead_for(before, 10000);
    for (size_t i = 0; i < ARRAY_LEN(lagging); i++) {
        struct leader *l = lagging[i];

        l->now_ms = before->now_ms + 60000;
        l->applied = before->applied + 50;
        l->entries_per_second = 0;
        l->lags = l->flush = true;
        for (int steps = 0; !backup_writer_has_saved(l->writer); steps++) {
            cr_assert_lt(steps, 20);
            step(l, UINT64_MAX, true);
        }
        leader_free(l);
    }
    cr_assert_eq(backup_catalog_read(&t->base, 0, &c), OK);
    backup_ranges_find(&c, CLUSTER, &all);
    cr_assert_eq(all.count, 1);
    cr_expect_eq(all.ranges[0].revision, before->applied + 50);
    cr_expect_leq(all.ranges[0].unix_ms, wall_ms(before));
    backup_ranges_deinit(&all);
    backup_catalog_deinit(&c);
    leader_free(before);
    memory_close(&t->base);
}

Test(backup, a_long_segment_is_kept_in_memory_only_if_it_is_intact)
{
    const struct backup_object log = {.cluster = CLUSTER, .writer = 1, .kind = BACKUP_LOG, .first = 1, .last = 1};
    const size_t len = 5 * BACKUP_SEGMENT_BYTES;
    struct memory_target *t = memory_target_new();
    struct backup_log_reader intact = {0}, corrupt = {0};
    char name[BACKUP_NAME_MAX + 1];
    struct buf object = {0};
    void *zeros = mem_zalloc(len);

    backup_object_name(&log, name);
    backup_log_encode(&(struct backup_log_content){.format = BACKUP_LOG_PLAIN, .records = bytes_of(zeros, len)},
                      &object);
    cr_assert_eq(backup_target_put_bytes(&t->base, name, buf_bytes(&object)), OK);
    cr_expect_eq(backup_fetch_listed_log(&t->base, &log, &intact), OK);
    cr_expect_gt(intact.records.len, len);
    t->objects[0].content.data[len / 2] ^= 1;
    cr_expect_eq(backup_fetch_listed_log(&t->base, &log, &corrupt), ERR_CORRUPT);
    cr_expect(corrupt.bytes < len && strstr(t->base.report, "is corrupt") != NULL, "%s", t->base.report);
    backup_log_reader_deinit(&intact);
    backup_log_reader_deinit(&corrupt);
    buf_deinit(&object);
    mem_free(zeros);
    memory_close(&t->base);
}
