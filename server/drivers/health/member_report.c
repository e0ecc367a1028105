#include "server/drivers/health/member_report.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "admin/conditions/catalogue.h"
#include "base/digest.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/free_space.h"
#include "base/version.h"
#include "server/drivers/backup/server_backup.h"
#include "server/drivers/health/kept_survey.h"
#include "server/drivers/health/outcomes.h"
#include "server/drivers/health/outlook.h"
#include "server/drivers/health/rivals.h"
#include "server/drivers/health/server_scrub.h"
#include "server/drivers/ignored_flags.h"
#include "server/drivers/peers/server_auto_join.h"
#include "server/drivers/shared_ca.h"
#include "server/metrics/process_stats.h"
#include "server/node/health/node_proofs.h"
#include "server/usage/prefix_quotas.h"
#include "storage/disk/disk_posix.h"

enum { HEX_BYTES = 17 };

static int64_t reported(uint64_t figure)
{
    return figure > INT64_MAX ? REPORT_UNKNOWN : (int64_t)figure;
}

struct member_disks member_disks(const struct server_store *store)
{
    struct disk *disk = data_dir_disk(store->dir);
    const int data_fd = disk_posix_at(disk, ".").dir, wal_fd = disk_posix_pinned(disk, data_dir_wal(store->dir));
    struct stat wal_stat, data_stat;
    const bool are_separate = data_dir_wal(store->dir)[0] == '/' && fstat(wal_fd, &wal_stat) == 0 &&
                              fstat(data_fd, &data_stat) == 0 && wal_stat.st_dev != data_stat.st_dev;
    const struct free_space data = free_space_of_fd(data_fd), wal = are_separate ? free_space_of_fd(wal_fd) : data;
    uint64_t bytes;

    if (disk->ops->free_bytes(disk, &bytes) != OK)
        bytes = FREE_SPACE_UNKNOWN;
    return (struct member_disks){.data_free_bytes = reported(bytes),
                                 .wal_free_bytes = reported(are_separate ? wal.bytes : bytes),
                                 .free_inodes = reported(min_u64(data.inodes, wal.inodes)),
                                 .data_bytes = reported(data.disk_bytes ?: FREE_SPACE_UNKNOWN),
                                 .wal_bytes = reported(wal.disk_bytes ?: FREE_SPACE_UNKNOWN),
                                 .are_separate = are_separate};
}

static void report_silence(const struct member_facts *f, struct report_link *link)
{
    const uint64_t now_ms = runtime_now_ms(f->runtime);
    struct peer_stats stats;

    link->unconfirmed = peers_awaits_voters(f->peers, link->id);
    if (peers_stats_of(f->peers, link->id, &stats) && stats.last_received_ms != 0)
        link->silent_s = now_ms > stats.last_received_ms ? (int64_t)((now_ms - stats.last_received_ms) / 1000) : 0;
}

/* A path that does not fit stays unknown, because commands are printed with it. */
static void report_path(const char *path, char out[REPORT_PATH_BYTES])
{
    snprintf(out, REPORT_PATH_BYTES, "%s", path != NULL && strlen(path) < REPORT_PATH_BYTES ? path : "");
}

static void report_backup_condition(const struct condition *c, struct report *out)
{
    if (c->id == CONDITION_NONE)
        return;
    snprintf(out->backup_condition, sizeof out->backup_condition, "%s", catalogue_entry(c->id)->name);
    snprintf(out->backup_cause, sizeof out->backup_cause, "%s", c->facts.reason);
    snprintf(out->backup_history, sizeof out->backup_history, "%s", c->facts.history ?: "");
    snprintf(out->backup_rival, sizeof out->backup_rival, "%s", c->facts.other ?: "");
    snprintf(out->backup_rival_time, sizeof out->backup_rival_time, "%s", c->facts.time ?: "");
    report_path(c->facts.url, out->backup_target);
}

static void report_backup(const struct member_facts *f, struct report *out)
{
    struct server_backup_stats s;

    out->has_backup = f->backup != NULL;
    if (f->backup == NULL)
        return;
    server_backup_stats(f->backup, &s);
    out->backup_age_s = s.age == BACKUP_AGE_KNOWN ? (int64_t)s.age_seconds : REPORT_UNKNOWN;
    out->backup_missing = s.age == BACKUP_AGE_MISSING;
    out->backup_failing = s.failing;
    out->backup_shares_disk = s.shares_disk;
    out->backup_is_local = s.is_local;
    snprintf(out->backup_kept, sizeof out->backup_kept, "%s", s.kept);
    report_backup_condition(&s.condition, out);
    out->backup_verified_unix_s = (int64_t)s.verified_unix_s;
}

static void report_tables(const struct scrub_status *s, struct report *out)
{
    if (s->verified_unix_s != 0 && s->verified_unix_s <= clock_unix_s())
        out->tables_verified_age_s = clock_unix_s() - s->verified_unix_s;
    out->tables_damaged = s->is_damaged;
    snprintf(out->tables_problem, sizeof out->tables_problem, "%s", s->problem);
}

/* Salted and short: enough to compare two members, but of no use for finding the token. */
static int64_t token_hash(const struct member_facts *f)
{
    char salt[HEX_BYTES];
    uint8_t hash[32];

    snprintf(salt, sizeof salt, "%" PRIx64, f->store->booted.cluster_id);
    digest_hmac_sha256(bytes_str(salt), bytes_str(f->config->initial_cluster_token), hash);
    return hash[0] << 16 | hash[1] << 8 | hash[2];
}

static void report_settings(const struct member_facts *f, struct report *out)
{
    out->installation = f->installation.kind;
    if (f->installation.kind == INSTALLED_BY_CHART)
        snprintf(out->chart_namespace, sizeof out->chart_namespace, "%s", f->installation.place);
    report_path(data_dir_path(f->store->dir), out->data_dir);
    out->quota_bytes = f->config->quota_backend_bytes > 0 ? f->config->quota_backend_bytes : 0;
    out->unsafe_no_fsync = f->config->unsafe_no_fsync &&
                           config_given(f->config, "unsafe-no-fsync"); /* a temporary store sets it by itself */
    out->invalid_retention = f->config->backup_retention_is_invalid;
    out->retention_minutes = f->config->backup_retention_bare_minutes;
    out->debug_logging = f->config->log_level == LOG_DEBUG;
    out->force_new_cluster = f->config->force_new_cluster;
    out->force_names_nobody = ignored_flags_force_names_nobody(f->config, node_cluster(f->node));
    out->auto_join = f->config->auto_join;
    out->auto_restore = f->config->auto_restore;
    out->token_hash = token_hash(f);
    out->split_members = f->auto_join == NULL ? 0 : (int64_t)server_auto_join_split_members(f->auto_join);
    out->urls_pending = f->auto_join != NULL && server_auto_join_urls_pending(f->auto_join);
    out->peer_port_admits_clients = shared_ca_admits_clients(f->shared_ca);
}

void member_report(const struct member_facts *f, struct report *out)
{
    const struct member_disks disks = member_disks(f->store);
    const uint64_t resident_bytes = process_stats_resident_bytes();
    const struct quota_summary quotas = prefix_quotas_summary(f->quotas);
    struct watch_hub_stats hub;

    node_report(f->node, out);
    watch_hub_stats(node_watch_hub(f->node), &hub);
    snprintf(out->version, sizeof out->version, "%s", ORLOP_VERSION);
    out->uptime_s = (int64_t)((runtime_now_ms(f->runtime) - f->started_ms) / 1000);
    out->memory_bytes = resident_bytes > 0 ? (int64_t)resident_bytes : REPORT_UNKNOWN;
    out->table_bytes = (int64_t)f->store->booted.tables->ops->disk_bytes(f->store->booted.tables);
    out->disk_free_bytes = disks.data_free_bytes;
    out->wal_disk_free_bytes = disks.are_separate ? disks.wal_free_bytes : REPORT_UNKNOWN;
    out->disk_bytes = disks.data_bytes;
    out->wal_disk_bytes = disks.are_separate ? disks.wal_bytes : REPORT_UNKNOWN;
    out->free_inodes = disks.free_inodes;
    out->fsync_p99_us = hour_sync_p99_us(f->hour, &stage_stats(f->store->booted.stage)->fsync_seconds);
    out->prefix_quota_percent = (int64_t)quotas.fullest_percent;
    out->has_uncounted_prefixes = quotas.has_uncounted;
    out->watchers = (int64_t)hub.watchers;
    out->slow_watchers = (int64_t)hub.slow_watchers;
    out->other_history_peers = f->peers == NULL ? 0 : (int64_t)peers_strangers(f->peers);
    snprintf(out->refused_copy, sizeof out->refused_copy, "%s", f->peers == NULL ? "" : peers_refused_copy(f->peers));
    out->has_sample = hour_newest(f->hour, &out->sample);
    report_settings(f, out);
    report_backup(f, out);
    report_tables(f->scrub, out);
    kept_survey_report(f->kept, runtime_now_ms(f->runtime), out);
    snprintf(out->path_problem, sizeof out->path_problem, "%s", f->path_problem);
    rivals_report(f->rivals, out);
    outcomes_report(f->outcomes, runtime_now_ms(f->runtime), f->names_clients, out);
    outlook_report(f->outlook, f, out);
    for (size_t i = 0; i < out->link_count; i++)
        report_silence(f, &out->links[i]);
}
