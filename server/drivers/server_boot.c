#include "server/drivers/server_boot.h"

#include <stdio.h>

#include "admin/managed/site_mark.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "server/backup/memory.h"
#include "server/backup/restore.h"
#include "server/dir/wal_starts.h"
#include "storage/disk/dir_files.h"

enum {
    FLUSH_ENTRIES = 25000,         /* replayed in about 250 ms */
    SNAPSHOT_COUNT_USUAL = 10000,  /* the default of --snapshot-count */
    TRIM_BYTES = 4 << 20,          /* one small memtable, so at most one WAL snapshot record per flush */
    CATCHUP_BYTES_MAX = 256 << 20, /* the default number of entries could take 7.5 GB */
    DISK_LOW_BYTES = 16 << 20,     /* of free space: below it deletes are rejected too */
    DISK_RESERVE_BYTES = 64 << 20, /* at most: two write buffers, and what a start writes */
    /* times the WAL's bytes: a value may be in two column families, and each row has metadata */
    UNFLUSHED_FACTOR = 4,
    START_BYTES_MIN = 1 << 20, /* RocksDB writes about 200 KiB of small files */
};

struct server_tables {
    struct kv_place place;
    const struct config *config;
    struct logger *logger;
};

static err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t size,
                         struct kv_backend **out)
{
    const struct server_tables *t = ctx;
    const struct config *c = t->config;
    const struct memory_shares memory = config_memory(c);
    char path[DIR_PATH_MAX];
    struct rocksdb_backend_options o = {
        .disk = t->place.disk,
        .path = path,
        .write_buffer_bytes = memory.write_buffer,
        .cache_bytes = memory.block_cache,
        .record_bytes = read_only ? 0 : memory.records,
        .page_cache_bytes = read_only ? 0 : c->page_cache_bytes,
        .logger = t->logger,
        .create = !read_only,
        .read_only = read_only,
        .close_as_is = true, /* the WAL has every write */
    };

    return dir_path(t->place.dir, name, path) ?: rocksdb_backend_open(&o, report, size, out);
}

static struct server_tables *tables_new(const struct config *c, struct logger *logger, struct disk *disk)
{
    struct server_tables *t = mem_zalloc(sizeof *t);

    *t = (struct server_tables){{disk, "member", open_tables, t}, c, logger};
    return t;
}

struct initial_cluster member_initial_cluster(struct arena *arena, const struct config *c)
{
    struct initial_member *members = arena_alloc(arena, (c->initial_member_count + 1) * sizeof *members);

    for (size_t i = 0; i < c->initial_member_count; i++) {
        const struct config_peer *p = &c->initial_members[i];
        members[i] = (struct initial_member){p->name, p->urls.items, p->urls.count};
    }
    return (struct initial_cluster){members, c->initial_member_count, c->initial_cluster_token, config_same_urls};
}

static err_t open_space(const struct config *c, struct server_store *s, char *report, size_t size)
{
    struct disk *disk = data_dir_disk(s->dir);
    uint64_t bytes;
    err_t err;

    s->space = mem_zalloc(sizeof *s->space);
    err = disk_space_init(s->space, disk, DIR_RESERVE_PATH, DISK_LOW_BYTES, DISK_RESERVE_BYTES);
    if (err == OK)
        err = disk->ops->free_bytes(disk, &bytes);
    if (err != OK || bytes >= START_BYTES_MIN)
        return err;
    snprintf(report, size, "no space left on the disk of %s: startup needs %d KiB, %llu KiB are free", c->data_dir,
             START_BYTES_MIN >> 10, (unsigned long long)bytes >> 10);
    return ERR_NO_SPACE;
}

/* A WAL snapshot is only as new as the last flush, so a lower --snapshot-count needs more flushes. */
static uint64_t flush_entries(const struct config *c)
{
    return c->snapshot_count < SNAPSHOT_COUNT_USUAL ? c->snapshot_count : FLUSH_ENTRIES;
}

/* Without the flag no segment is kept beyond need: etcd's default of five would take 320 MB. */
static size_t segments_kept(const struct config *c)
{
    if (!config_given(c, "max-wals"))
        return 0;
    return c->max_wals == 0 ? SIZE_MAX : clamp_size(c->max_wals);
}

/* A --snapshot-count above the default asks for a long WAL. */
static uint64_t trim_bytes(const struct config *c)
{
    return c->snapshot_count > SNAPSHOT_COUNT_USUAL ? 0 : TRIM_BYTES;
}

/* Both are upper bounds: whatever the memtables hold is also in the WAL. */
static uint64_t unflushed_bytes(void *ctx)
{
    struct kv_backend *const tables = stage_tables(ctx);

    return min_u64(UNFLUSHED_FACTOR * raft_log_live_bytes(stage_log(ctx)), tables->ops->flush_bytes_max(tables));
}

static err_t check_files(void *dir, char *report, size_t report_size)
{
    return data_dir_check_present(dir, report, report_size);
}

static struct boot_options with_flags(struct boot_options o, const struct config *c, const struct server_store *s)
{
    const struct memory_shares memory = config_memory(c);

    o.disk = data_dir_disk(s->dir);
    o.place = &s->tables->place;
    o.heads_bytes_max = memory.heads;
    o.run_bytes_max = memory.run;
    o.wal_dir = data_dir_wal(s->dir);
    o.snap_dir = DIR_SNAP_PATH;
    o.unsafe_no_sync = c->unsafe_no_fsync;
    o.storage_format = c->storage_format;
    o.peers_path = DIR_PEERS_PATH;
    o.name = c->name;
    o.max_learners = c->max_learners;
    o.raft = (struct raft_options){
        .seed = data_dir_incarnation(s->dir),
        .heartbeat_ms = (uint32_t)c->heartbeat_interval_ms,
        .election_ms = (uint32_t)c->election_timeout_ms,
        .pre_vote = c->pre_vote,
        /* As many as the WAL holds before it is trimmed: a follower that lags less needs no snapshot. */
        .keep_entries = clamp_size(c->snapshot_count + c->snapshot_catchup_entries),
        .keep_bytes = memory.log_tail,
        .inflight_bytes_max = memory.log_tail};
    o.limits = (struct stage_limits){.snapshot_count = c->snapshot_count,
                                     .catchup_entries = c->snapshot_catchup_entries,
                                     .catchup_bytes_max = CATCHUP_BYTES_MAX,
                                     .catchup_needs_peers = !config_given(c, "snapshot-catchup-entries"),
                                     .trim_bytes = trim_bytes(c),
                                     .segments_kept = segments_kept(c),
                                     .flush_entries = flush_entries(c),
                                     .slow_apply_ns = (uint64_t)c->warning_apply_duration,
                                     .relaxed = {c->relaxed_prefix.items, c->relaxed_prefix.count}};
    o.quota_bytes = c->quota_backend_bytes < 0 ? INT64_MAX : c->quota_backend_bytes;
    o.quota_counts_live_data = c->auto_compaction_at_quota;
    o.space = s->space;
    o.files = (struct stage_files){check_files, s->dir};
    o.now_ns = clock_monotonic_ns;
    o.unix_ms = clock_unix_ms();
    return o;
}

static void warn_of_relaxed(const struct config *c, const struct booted *b, struct logger *logger)
{
    size_t voters = b->first->conf.voter_count > 0 ? b->first->conf.voter_count : c->initial_member_count;

    if (c->relaxed_prefix.count > 0 && voters > 1)
        log_warn(logger,
                 "--relaxed-prefix has no effect with more than one voting member, because their data could diverge "
                 "after a power failure",
                 F_UINT("voters", voters));
}

static void complete_report(const struct config *c, struct data_dir *dir, err_t err, char report[DIR_REPORT_MAX])
{
    if (report[0] == '\0' && disk_why(data_dir_disk(dir), report, DIR_REPORT_MAX) != err)
        snprintf(report, DIR_REPORT_MAX, "opening %s: %s", c->data_dir, err_text(err));
    if (err == ERR_DENIED)
        snprintf(report + strlen(report), DIR_REPORT_MAX - strlen(report), DIR_DENIED_ADVICE);
}

/* A leader that crashed during one may never lead again. */
static void remove_test_restore(struct data_dir *dir, struct logger *logger)
{
    const err_t err =
        backup_restore_remove(&(struct kv_place){.disk = data_dir_disk(dir), .dir = DIR_TEST_RESTORE_PATH});

    if (err != OK)
        log_warn(logger, "cannot remove an interrupted test restore; delete it to free its space",
                 F_STR("path", DIR_TEST_RESTORE_PATH), F_STR("error", err_text(err)));
}

static void note_backup_place(const struct config *c, struct data_dir *dir, struct logger *logger)
{
    const struct backup_place place = {*c->managed_dir == '\0' ? c->backup_target : "", c->backup_key_file,
                                       *c->backup_local_dir != '\0', c->backup_s3_instance_role};
    const err_t err = backup_place_save(data_dir_disk(dir), &place);

    if (err != OK)
        log_warn(logger, "cannot note where the backup is; `orloputl recover` would not find it",
                 F_STR("path", DIR_BACKUP_PLACE_PATH), F_STR("error", err_text(err)));
}

static void note_site(const struct config *c, struct data_dir *dir, struct logger *logger)
{
    static const char path[] = "member/" SITE_MARK_NAME;
    struct disk *d = data_dir_disk(dir);
    struct arena arena = {0};
    const struct bytes mark = bytes_str(site_mark_text(&arena, c->initial_cluster_token));
    struct buf old = {0};
    err_t err = dir_file_read(d, path, mark.len, &old);

    if (err != OK || !bytes_eq(buf_bytes(&old), mark))
        err = dir_file_write(d, path, mark) ?: d->ops->sync_dir(d, "member");
    if (err != OK)
        log_warn(logger, "cannot note whose data this is; a recovery would judge it by the members' names",
                 F_STR("path", path), F_STR("error", err_text(err)));
    buf_deinit(&old);
    arena_deinit(&arena);
}

err_t server_store_open(const struct config *config, struct data_dir *dir, const struct boot_options *decided,
                        char report[DIR_REPORT_MAX], struct server_store *out)
{
    struct server_store s = {
        .dir = dir, .tables = tables_new(config, decided->logger, data_dir_disk(dir)), .joined = decided->join};
    err_t err;

    report[0] = '\0';
    remove_test_restore(dir, decided->logger);
    err = open_space(config, &s, report, DIR_REPORT_MAX);
    if (err == OK) {
        const struct boot_options o = with_flags(*decided, config, &s);

        err = boot_open(&o, report, DIR_REPORT_MAX, &s.booted);
    }
    if (err == OK)
        err = data_dir_record_use(dir, report);
    else
        complete_report(config, dir, err, report);
    if (err != OK) {
        server_store_close(&s, false);
        return err;
    }
    if (config->bootstrap_defrag_threshold_megabytes > 0)
        log_info(decided->logger, "Skipping defragmentation", F_STR("reason", "disk space is reclaimed automatically"));
    if (decided->recovery != NULL) /* a database without the bump would reuse its revisions after a loss of the WAL */
        (void)!kv_store_flush(s.booted.store);
    data_dir_pin_database(dir);
    note_backup_place(config, dir, decided->logger);
    if (*config->managed_dir != '\0')
        note_site(config, dir, decided->logger);
    warn_of_relaxed(config, &s.booted, decided->logger);
    s.space->data_bytes = unflushed_bytes; /* the stage has made itself the context */
    *out = s;
    return OK;
}

void server_store_record_end(const struct server_store *s)
{
    struct raft_log_stats stats;

    raft_log_stats(stage_log(s->booted.stage), &stats);
    wal_starts_write_end(data_dir_disk(s->dir), stats.last_index);
}

void server_store_close(struct server_store *s, bool clean)
{
    const bool has_run = s->booted.stage != NULL;
    char report[DIR_REPORT_MAX];

    if (has_run)
        data_dir_unpin_database(s->dir);
    boot_close(&s->booted, clean);
    if (clean && has_run)
        (void)!data_dir_record_use(s->dir, report); /* on failure the record of the start still holds */
    mem_free(s->tables);
    mem_free(s->space);
    *s = (struct server_store){0};
}
