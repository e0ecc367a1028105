/* What runs out: disk space, inodes, the quota, file descriptors, and the validity of certificates. */
#include "admin/health/verdict_private.h"
#include "base/encoding/text.h"
#include "base/min.h"
#include "base/tls/period.h"

enum {
    DAY_S = 24 * 60 * 60,
    NOTICE_S = 2 * DAY_S,
    INODES_MIN = 100,
    FULL_BYTES = 16 << 20,
    FSYNC_VERY_SLOW_MS = 500, /* half of the default election timeout */
};

/* The store's WAL and the garbage in its tables may take as much again as its keys. Small values are stored twice,
 * which only the size of the tables shows. */
bool verdict_store_fills_disk(const struct report *r)
{
    const int64_t used_bytes = r->disk_bytes - r->disk_free_bytes;

    if (r->disk_free_bytes < 0 || r->disk_bytes <= 0)
        return false;
    return r->db_bytes * 3 > used_bytes || r->table_bytes * 2 > used_bytes;
}

/* Up to twice the present quota, for half of the smallest free space: compactions and a local backup grow too. A
 * smaller step than a quarter would not end the warning. 0: there is no room; REPORT_UNKNOWN: no quota is known. */
static int64_t larger_quota_bytes(const struct verdict_input *in)
{
    uint64_t present = 0, growth = UINT64_MAX;

    EACH_MEMBER(m, in) {
        const struct report *r = m->report;

        if (verdict_quota_percent(r) == REPORT_UNKNOWN)
            continue;
        present = max_u64(present, max_u64((uint64_t)r->quota_bytes, (uint64_t)r->db_bytes));
        if (r->disk_free_bytes >= 0)
            growth = min_u64(growth, r->disk_full == 1 ? 0 : (uint64_t)r->disk_free_bytes / 2);
    }
    if (present == 0)
        return REPORT_UNKNOWN;
    return growth > present / 4 ? (int64_t)(present + min_u64(growth, present)) : 0;
}

const char *verdict_larger_quota(const struct verdict_input *in, struct verdict *v)
{
    const int64_t bytes = larger_quota_bytes(in);

    return bytes > 0 ? verdict_number(v, bytes) : NULL;
}

enum quota_remedy verdict_quota_remedy(const struct verdict_input *in, const struct report *r)
{
    if (larger_quota_bytes(in) == 0)
        return QUOTA_MAKE_ROOM;
    return r != NULL && r->compacts_at_quota == 1 ? QUOTA_RAISE : QUOTA_RAISE_OR_COMPACT;
}

static void check_quota(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    static const enum condition_id rows[] = {[QUOTA_RAISE] = CONDITION_QUOTA_HIGH,
                                             [QUOTA_RAISE_OR_COMPACT] = CONDITION_QUOTA_HIGH_WITH_HISTORY,
                                             [QUOTA_MAKE_ROOM] = CONDITION_QUOTA_HIGH_WITHOUT_ROOM};
    const struct report *r = m->report;

    if (r->quota_left_s != REPORT_UNKNOWN || verdict_quota_percent(r) >= VERDICT_QUOTA_PERCENT)
        VERDICT_ADD(v, m, rows[verdict_quota_remedy(in, r)], .count = verdict_larger_quota(in, v),
                    .duration = r->quota_left_s == REPORT_UNKNOWN ? NULL : verdict_duration(v, r->quota_left_s),
                    .percent = verdict_number(v, verdict_quota_percent(r)), .revision = verdict_revision(in, v));
}

/* A small volume never has a gigabyte to spare, so a part of it is enough. History that the member compacts by itself
 * counts as free, but only up to the last warning before the disk is full. The margin does not count. */
static bool is_low(int64_t free_bytes, int64_t history_bytes, int64_t margin_bytes, int64_t disk_bytes)
{
    const int64_t room = free_bytes - (margin_bytes > 0 ? margin_bytes + FULL_BYTES : 0);
    const int64_t share = disk_bytes / 100 * VERDICT_DISK_FREE_PERCENT;
    const int64_t wanted = disk_bytes > 0 && share < VERDICT_DISK_FREE_BYTES ? share : VERDICT_DISK_FREE_BYTES;

    return free_bytes >= 0 && (free_bytes < 2 * FULL_BYTES || room + (history_bytes > 0 ? history_bytes : 0) < wanted);
}

static void check_fsync(const struct verdict_member *m, struct verdict *v)
{
    const int64_t ms = (m->report->fsync_p99_us + 999) / 1000;

    if (ms > VERDICT_FSYNC_P99_MS)
        VERDICT_ADD(v, m, ms >= FSYNC_VERY_SLOW_MS ? CONDITION_DISK_VERY_SLOW : CONDITION_DISK_SLOW,
                    .duration = text_printf(v->arena, "%s ms", verdict_number(v, ms)),
                    .other = text_printf(v->arena, "%d ms", VERDICT_FSYNC_P99_MS));
}

static void check_disks(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    const struct report *r = m->report;
    const bool store_fills_it = verdict_store_fills_disk(r);
    const struct condition_facts facts = {.size = verdict_size(v, r->disk_free_bytes),
                                          .total = verdict_size(v, r->db_bytes),
                                          .duration = verdict_duration(v, r->disk_left_s),
                                          .revision = verdict_revision(in, v)};

    if (is_low(r->disk_free_bytes, r->history_bytes, r->disk_margin_bytes, r->disk_bytes))
        verdict_add(
            v, m,
            (struct condition){store_fills_it ? CONDITION_DISK_LOW_BY_STORE : CONDITION_DISK_LOW, .facts = facts});
    if (is_low(r->wal_disk_free_bytes, 0, 0, r->wal_disk_bytes))
        VERDICT_ADD(v, m, CONDITION_WAL_DISK_LOW, .size = verdict_size(v, r->wal_disk_free_bytes));
    if (r->disk_left_s != REPORT_UNKNOWN)
        verdict_add(v, m,
                    (struct condition){CONDITION_DISK_FILLS, facts,
                                       .step_from = store_fills_it ? CONDITION_DISK_LOW_BY_STORE : CONDITION_NONE});
    if (r->free_inodes >= 0 && r->free_inodes < INODES_MIN)
        VERDICT_ADD(v, m, CONDITION_INODES_LOW, .count = verdict_number(v, r->free_inodes));
    check_fsync(m, v);
}

/* A file may hold CAs that nothing depends on. If the peers do, their links fail too. */
static bool is_ca(enum report_certificate which)
{
    return which == REPORT_CLIENT_CA || which == REPORT_PEER_CA;
}

static void add_certificate(const struct verdict_member *m, enum report_certificate which, struct verdict *v)
{
    static const char *const names[] = {[REPORT_SERVER_CERTIFICATE] = "its server certificate",
                                        [REPORT_CLIENT_CA] = "a CA certificate for its clients",
                                        [REPORT_PEER_CERTIFICATE] = "its peer certificate",
                                        [REPORT_PEER_CLIENT_CERTIFICATE] = "its peer client certificate",
                                        [REPORT_PEER_CA] = "a CA certificate for its peers"};
    const int64_t left_s = m->report->certificate_left_s[which];
    const enum condition_id expired = is_ca(which) ? CONDITION_CA_EXPIRED : CONDITION_CERTIFICATE_EXPIRED;
    const enum condition_id expires = is_ca(which) ? CONDITION_CA_EXPIRES : CONDITION_CERTIFICATE_EXPIRES;

    VERDICT_ADD(v, m, left_s == 0 ? expired : expires, .what = names[which], .flag = report_certificate_flags[which],
                .duration = verdict_duration(v, left_s));
}

/* A certificate that lasts only days needs a program that renews it. If the member's other certificate lasts for months,
 * there may be none, and a person needs two days' notice. Nobody issues one for a single day by hand. A CA is
 * always rotated by hand. */
static bool expires_soon(const struct report *r, enum report_certificate which)
{
    const enum report_certificate other =
        which == REPORT_SERVER_CERTIFICATE ? REPORT_PEER_CERTIFICATE : REPORT_SERVER_CERTIFICATE;
    const int64_t left_s = r->certificate_left_s[which],
                  lifetime_s = is_ca(which) ? REPORT_UNKNOWN : r->certificate_lifetime_s[which];
    const bool may_be_manual = lifetime_s >= NOTICE_S && r->certificate_lifetime_s[other] > PERIOD_WARNING_S;

    return left_s > 0 && (period_ends_soon(left_s, lifetime_s) || (may_be_manual && left_s <= NOTICE_S));
}

/* A member that was switched off for weeks gets a day for its pass. */
static void check_tables(const struct verdict_member *m, const struct report *r, struct verdict *v)
{
    if (r->repairs > 0)
        VERDICT_ADD(v, m, CONDITION_TABLES_REPAIRED, .count = verdict_number(v, r->repairs));
    if (r->tables_damaged == 1)
        VERDICT_ADD(v, m, CONDITION_TABLES_DAMAGED, .reason = r->tables_problem);
    else if (r->tables_problem[0] != '\0')
        VERDICT_ADD(v, m, CONDITION_TABLES_UNREADABLE, .reason = r->tables_problem);
    else if (r->tables_verified_age_s / DAY_S >= VERDICT_TABLES_DAYS && r->uptime_s > DAY_S)
        VERDICT_ADD(v, m, CONDITION_TABLES_UNVERIFIED, .duration = verdict_duration(v, r->tables_verified_age_s));
}

static void check_prefix_quota(const char *prefix, const struct verdict_member *m, struct verdict *v)
{
    const int64_t percent = m->report->prefix_quota_percent;

    if (percent >= VERDICT_QUOTA_PERCENT)
        VERDICT_ADD(v, m, percent >= 100 ? CONDITION_PREFIX_QUOTA_FULL : CONDITION_PREFIX_QUOTA_HIGH,
                    .what = prefix == NULL ? "a prefix" : text_printf(v->arena, "the prefix %s", prefix),
                    .percent = verdict_number(v, percent));
}

void verdict_check_resources(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    const struct report *r = m->report;

    check_disks(in, m, v);
    check_tables(m, r, v);
    check_quota(in, m, v);
    check_prefix_quota(in->fullest_prefix, m, v);
    if (r->connections_percent >= VERDICT_CONNECTIONS_PERCENT)
        VERDICT_ADD(v, m, CONDITION_CONNECTIONS_HIGH, .count = verdict_number(v, r->connections),
                    .percent = verdict_number(v, r->connections_percent));
    if (r->has_uncounted_prefixes == 1)
        VERDICT_ADD(v, m, CONDITION_PREFIXES_UNCOUNTED);
    for (enum report_certificate i = 0; i < REPORT_CERTIFICATES; i++)
        if (expires_soon(r, i))
            add_certificate(m, i, v);
    if (r->open_files_max > 0 && r->open_files > r->open_files_max * VERDICT_FILES_PERCENT / 100)
        VERDICT_ADD(v, m, CONDITION_FILES_HIGH, .count = verdict_number(v, r->open_files),
                    .total = verdict_number(v, r->open_files_max));
    if (r->slow_watchers > 0)
        VERDICT_ADD(v, m, CONDITION_SLOW_WATCHERS, .count = verdict_number(v, r->slow_watchers),
                    .total = verdict_number(v, r->watchers));
    verdict_add_kept(v, m, &r->kept);
    v->awaits_kept |= in->proof_age_ms_max != 0 && r->kept_age_ms > in->proof_age_ms_max;
}

static bool is_nearly_full(int64_t free_bytes)
{
    return free_bytes >= 0 && free_bytes < FULL_BYTES;
}

bool verdict_check_restart(const struct verdict_member *m, struct verdict *v)
{
    const struct report *r = m->report;
    bool usable = r->start_problem[0] == '\0';

    if (!usable)
        VERDICT_ADD(v, m, CONDITION_CANNOT_RESTART, .reason = r->start_problem);
    if (r->path_problem[0] != '\0')
        VERDICT_ADD(v, m, CONDITION_DIRECTORY_MOVED, .reason = r->path_problem);
    usable &= r->path_problem[0] == '\0';
    usable &= (r->free_inodes < 0 || r->free_inodes >= INODES_MIN) && !is_nearly_full(r->disk_free_bytes) &&
              !is_nearly_full(r->wal_disk_free_bytes);
    for (enum report_certificate i = 0; i < REPORT_CERTIFICATES; i++) {
        if (r->certificate_left_s[i] == 0)
            add_certificate(m, i, v);
        usable &= r->certificate_left_s[i] != 0 || is_ca(i);
    }
    return usable || m->is_learner;
}
