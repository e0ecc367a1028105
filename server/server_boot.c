#include "server/server_boot.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "server/discovery/discovery.h"
#include "server/join/force_once.h"
#include "server/join/joiner.h"

enum {
    FLUSH_ENTRIES = 25000,         /* replayed in about 250 ms */
    SNAPSHOT_COUNT_USUAL = 10000,  /* the default of --snapshot-count */
    TRIM_BYTES = 4 << 20,          /* one small memtable, so at most one WAL snapshot record per flush */
    DISK_LOW_BYTES = 16 << 20,     /* of free space: below it writes are refused */
    DISK_RESERVE_BYTES = 64 << 20, /* at most: two write buffers, and what a start writes */
    /* of the raft log's bytes; a value may be in two tables, and each row says more */
    UNFLUSHED_FACTOR = 4,
    START_BYTES_MIN = 1 << 20, /* some 200 KiB of RocksDB's small files */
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
    char path[4096];
    struct rocksdb_backend_options o = {
        .path = path,
        .write_buffer_bytes = memory.write_buffer,
        .cache_bytes = memory.block_cache,
        .record_bytes = read_only ? 0 : memory.records,
        .page_cache_bytes = read_only ? 0 : c->page_cache_bytes,
        .logger = t->logger,
        .create = !read_only,
        .read_only = read_only,
        .close_as_is = true, /* the raft log has it */
    };

    if ((size_t)snprintf(path, sizeof path, "%s/member/%s", c->data_dir, name) >= sizeof path) {
        snprintf(report, size, "the path of the data directory is too long");
        return ERR_CONFIG;
    }
    return rocksdb_backend_open(&o, report, size, out);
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

enum { JOIN_TIMEOUT_MS = 10000, NEW_TIMEOUT_MS = 300, FORCE_TIMEOUT_MS = 5000 };

static err_t ask_others(const struct config *c, const struct server_tls *tls, const struct initial_cluster *initial,
                        struct logger *logger, struct arena *arena, bool joins, char *report, size_t size,
                        struct server_join *join)
{
    struct bootstrap ours;
    err_t err = server_join_ask(c, tls, logger, joins ? JOIN_TIMEOUT_MS : NEW_TIMEOUT_MS, arena, report, size, join);

    if (err != OK)
        return err;
    if (joins && !join->found) {
        snprintf(
            report, size,
            "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs");
        return ERR_CONFIG;
    }
    if (joins)
        return bootstrap_check_versions(join->versions, join->version_count, join->downgrading, report, size);
    if (!join->found)
        return OK;
    err = bootstrap_new(arena, initial, c->name, report, size, &ours);
    return err != OK ? err : bootstrap_check_unstarted(&ours, &join->there, report, size);
}

/* What an empty directory needs to know. `join->found` is set only for one that joins. */
static err_t check_fresh(const struct config *c, const struct server_tls *tls, const struct initial_cluster *initial,
                         struct logger *logger, struct arena *arena, char *report, size_t size,
                         struct server_join *join)
{
    bool joins = strcmp(c->initial_cluster_state, "existing") == 0;
    err_t err = config_check_bootstrap(c, report, size);

    if (err == OK && (joins || initial->count > 1))
        err = ask_others(c, tls, initial, logger, arena, joins, report, size, join);
    join->found = join->found && joins;
    return err;
}

/* Forcing a cluster that has quorum would split it. */
static err_t check_quorum_is_lost(const struct config *c, const struct server_tls *tls, char *report, size_t size,
                                  struct boot_options *o)
{
    bool found;
    err_t err;

    log_info(o->logger, "--force-new-cluster: waiting to see whether a majority of the members runs",
             F_UINT("timeout-ms", FORCE_TIMEOUT_MS));
    err = server_join_await_majority(c, tls, o->logger, FORCE_TIMEOUT_MS, report, size, &found);
    if (err != OK || !found)
        return err;
    log_error(o->logger, "ignoring --force-new-cluster: a majority of the members is running",
              F_STR("advice", "remove the flag and restart; to force this member anyway, stop the others first"));
    o->force_new_cluster = false;
    return OK;
}

/* The other members, started empty, would not find the survivor, and would form a second cluster. */
static err_t check_survivor_is_listed(const struct config *c, char *report, size_t size)
{
    if (c->initial_member_count < 2 || config_lists_member(c, c->name))
        return OK;
    snprintf(report, size,
             "cannot force a new cluster: --initial-cluster does not list %s. Add it to the list on all members",
             c->name);
    return ERR_CONFIG;
}

/* The decision is void if the directory was replaced since. */
static void follow_decision(const struct auto_join *a, struct server_store *s, struct boot_options *o)
{
    const struct join_outcome *outcome = a->decided == NULL ? NULL : joiner_outcome(a->decided);

    if (outcome == NULL || a->decided_incarnation != data_dir_incarnation(s->dir)) {
        o->initial = NULL;
    } else if (outcome->kind == JOINER_JOIN) {
        s->join = (struct server_join){.found = true, .there = outcome->cluster};
        o->admitted_id = outcome->member_id;
    }
}

static err_t look_at_disk(const struct config *c, struct server_store *s, char *report, size_t size)
{
    struct disk *disk = data_dir_disk(s->dir);
    uint64_t bytes;
    err_t err;

    s->space = mem_zalloc(sizeof *s->space);
    err = disk_space_init(s->space, disk, DATA_DIR_RESERVE, DISK_LOW_BYTES, DISK_RESERVE_BYTES);
    if (err == OK)
        err = disk->ops->free_bytes(disk, &bytes);
    if (err != OK || bytes >= START_BYTES_MIN)
        return err;
    snprintf(report, size, "no space left on the disk of %s: startup needs %d KiB, %llu KiB are free", c->data_dir,
             START_BYTES_MIN >> 10, (unsigned long long)bytes >> 10);
    return ERR_NO_SPACE;
}

/* A snapshot is as new as what the tables have on disk: whoever wants them more often than usual gets them so. */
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
    struct raft_log_stats stats;

    raft_log_stats(stage_log(ctx), &stats);
    return min_u64(UNFLUSHED_FACTOR * stats.live_bytes, tables->ops->flush_bytes_max(tables));
}

/* Members that were each restored without their identity flags would each lead a cluster of one. */
static err_t check_sole_member(const struct config *c, const struct booted *b, char *report, size_t size)
{
    const struct cluster_info *cluster = b->first->cluster;
    const struct member_info *self = cluster_info_member(cluster, b->member_id);

    if (c->initial_member_count < 2 || cluster->member_count != 1 || self == NULL || self->name[0] == '\0' ||
        config_lists_member(c, self->name))
        return OK;
    snprintf(report, size,
             "the data directory holds a cluster of one member named %s, which --initial-cluster does not list. If it "
             "is the survivor of a forced cluster, add it to --initial-cluster on all members. If it "
             "was restored, restore it again with this member's --name, --initial-cluster and "
             "--initial-advertise-peer-urls. To rename the member, start it once with a list of only itself",
             self->name);
    return ERR_CONFIG;
}

static err_t boot(const struct config *c, const struct server_tls *tls, struct logger *logger,
                  const struct auto_join *auto_join, const struct recovery *recovery, uint64_t (*now_ns)(void),
                  struct server_store *s, char *report, size_t size)
{
    struct arena arena = {0};
    struct initial_cluster initial = member_initial_cluster(&arena, c);
    const struct memory_shares memory = config_memory(c);
    struct boot_options o = {
        .disk = data_dir_disk(s->dir),
        .place = &s->tables->place,
        .heads_bytes_max = memory.heads, /* by default 100,000 keys of some 50 bytes */
        .hashes_large = c->gates[GATE_COMPACT_HASH_CHECK],
        .run_bytes_max = memory.run,
        .wal_dir = data_dir_wal(s->dir),
        .snap_dir = data_dir_snap(s->dir),
        .unsafe_no_sync = c->unsafe_no_fsync,
        .storage_format = c->storage_format,
        .peers_path = SERVER_PEERS_PATH,
        .name = c->name,
        .initial = &initial,
        .force_new_cluster = c->force_new_cluster,
        .recovery = recovery,
        .max_learners = c->max_learners,
        .raft = {.seed = data_dir_incarnation(s->dir),
                 .heartbeat_ms = (uint32_t)c->heartbeat_interval_ms,
                 .election_ms = (uint32_t)c->election_timeout_ms,
                 .pre_vote = c->pre_vote,
                 /* As much as the log on disk may hold before it is trimmed: so far a follower may be
              * behind without a snapshot. */
                 .keep_entries = clamp_size(c->snapshot_count + c->snapshot_catchup_entries),
                 .keep_bytes = memory.log_tail,
                 .inflight_bytes_max = memory.log_tail},
        .limits = {.snapshot_count = c->snapshot_count,
                   .catchup_entries = c->snapshot_catchup_entries,
                   .trim_bytes = trim_bytes(c),
                   .segments_kept = segments_kept(c),
                   .flush_entries = flush_entries(c),
                   .slow_apply_ns = (uint64_t)c->warning_apply_duration,
                   .slow_sync_ns = 20 * 1000 * 1000, /* far longer than a run of entries takes */
                   .relaxed = {c->relaxed_prefix.items, c->relaxed_prefix.count}},
        .quota_bytes = c->quota_backend_bytes < 0 ? INT64_MAX : c->quota_backend_bytes,
        .quota_counts_live_data = c->auto_compaction_at_quota,
        .space = s->space,
        .now_ns = now_ns,
        .logger = logger,
    };
    struct config discovered = {0};
    bool fresh;
    err_t err = boot_is_fresh(&o, &fresh);

    if (err == OK)
        err = force_once_check(&o, auto_join != NULL, fresh, report, size);
    if (err == OK && o.force_new_cluster && auto_join != NULL)
        err = check_quorum_is_lost(c, tls, report, size, &o);
    if (err == OK && o.force_new_cluster && auto_join != NULL)
        err = check_survivor_is_listed(c, report, size);
    if (err == OK && fresh && discovery_wanted(c)) {
        err = discovery_run(c, logger, report, size, &discovered);
        c = &discovered;
        initial = member_initial_cluster(&arena, c);
    }
    if (err == OK && fresh && auto_join != NULL)
        follow_decision(auto_join, s, &o);
    else if (err == OK && fresh)
        err = check_fresh(c, tls, &initial, logger, &s->join_arena, report, size, &s->join);
    if (s->join.found)
        o.join = &s->join.there;
    if (err == OK)
        err = boot_open(&o, report, size, &s->booted);
    if (err == OK && o.force_new_cluster && auto_join != NULL)
        err = force_once_record(o.disk);
    if (err == OK && auto_join != NULL)
        err = check_sole_member(c, &s->booted, report, size);
    config_forget_cluster(&discovered);
    arena_deinit(&arena);
    return err;
}

static void tell_of_relaxed(const struct config *c, const struct booted *b, struct logger *logger)
{
    size_t voters = b->first->conf.voter_count > 0 ? b->first->conf.voter_count : c->initial_member_count;

    if (c->relaxed_prefix.count > 0 && voters > 1)
        log_warn(logger,
                 "--relaxed-prefix has no effect with more than one voting member, because their data could diverge "
                 "after a power failure",
                 F_UINT("voters", voters));
}

static bool is_empty(struct data_dir *dir)
{
    bool exists = true;

    return raft_log_exists(data_dir_disk(dir), data_dir_wal(dir), &exists) == OK && !exists;
}

err_t server_store_open(const struct config *config, const struct server_tls *tls, struct logger *logger,
                        const struct auto_join *auto_join, const struct recovery *recovery, bool *needs_join,
                        uint64_t (*now_ns)(void), char *report, size_t report_size, struct server_store *out)
{
    struct data_dir_options dir = {.data_dir = config->data_dir,
                                   .wal_dir = config->wal_dir,
                                   .logger = logger,
                                   .half_is_corrupt = auto_join != NULL};
    struct server_store s = {0};
    char dir_report[DATA_DIR_REPORT_MAX] = "";
    err_t err = data_dir_open(&dir, dir_report, &s.dir);

    report[0] = '\0';
    if (err != OK) {
        snprintf(report, report_size, "%s", dir_report);
        *needs_join = auto_join != NULL && err == ERR_CORRUPT && !config->force_new_cluster;
        return err;
    }
    s.tables = tables_new(config, logger, data_dir_disk(s.dir));
    err = look_at_disk(config, &s, report, report_size);
    if (err == OK)
        err = boot(config, tls, logger, auto_join, recovery, now_ns, &s, report, report_size);
    if (err == OK && (err = data_dir_record_use(s.dir, dir_report)) != OK)
        snprintf(report, report_size, "%s", dir_report);
    *needs_join = auto_join != NULL &&
                  ((err == ERR_NOT_FOUND && is_empty(s.dir)) || (err == ERR_CORRUPT && !config->force_new_cluster));
    if (err == OK && config->bootstrap_defrag_threshold_megabytes > 0)
        log_info(logger, "Skipping defragmentation", F_STR("reason", "disk space is reclaimed automatically"));
    if (err == OK) {
        tell_of_relaxed(config, &s.booted, logger);
        s.space->data_bytes = unflushed_bytes;
        s.space->ctx = s.booted.stage;
        *out = s;
        return OK;
    }
    if (report[0] == '\0' && disk_why(data_dir_disk(s.dir), report, report_size) != err)
        snprintf(report, report_size, "opening %s: %s", config->data_dir, err_text(err));
    server_store_close(&s, false);
    return err;
}

void server_store_close(struct server_store *s, bool clean)
{
    const bool has_run = s->booted.stage != NULL;
    char report[DATA_DIR_REPORT_MAX];

    boot_close(&s->booted, clean);
    if (clean && has_run)
        (void)!data_dir_record_use(s->dir, report); /* on failure the record of the start still holds */
    arena_deinit(&s->join_arena);
    mem_free(s->tables);
    mem_free(s->space);
    data_dir_close(s->dir);
    *s = (struct server_store){0};
}
