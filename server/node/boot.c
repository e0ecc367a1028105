#include "server/node/boot.h"

#include <assert.h>
#include <stdio.h>

#include "base/failpoint.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "server/node/catch_up.h"
#include "server/node/unsynced.h"
#include "storage/disk/disk_posix.h"

enum {
    KEEP_ENTRIES = 10000, /* of the log's tail in memory, while there are followers */
    KEEP_BYTES = 32 << 20,
};

static bool is_forced(const struct boot_options *o)
{
    return o->force_new_cluster || o->recovery != NULL;
}

/* --- a new log ------------------------------------------------------------------------------------------------- */

/* The entries come into being with the log: a log without them would never have a voter. */
static err_t write_new_cluster(struct arena *arena, const struct bootstrap *b, struct raft_log_options log_options)
{
    struct raft_log_entry *entries = arena_zalloc(arena, b->member_count * sizeof *entries);
    struct raft_log_write write = {.entries = entries,
                                   .entry_count = b->member_count,
                                   .state = {1, 0, b->member_count},
                                   .number = 1,
                                   .sync = true};
    struct raft_log *log;
    err_t err;

    for (size_t i = 0; i < b->member_count; i++)
        entries[i] = (struct raft_log_entry){
            .term = 1, .index = i + 1, .type = RAFT_ENTRY_CONF_CHANGE, .data = bootstrap_entry(arena, b->members[i])};
    log_options.first = &write;
    err = raft_log_create(&log_options, &log);
    if (err == OK)
        raft_log_close(log);
    return err;
}

/* Everything comes from the leader, from the first entry on. */
static err_t write_joining(const struct raft_log_options *log_options)
{
    struct raft_log *log;
    err_t err = raft_log_create(log_options, &log);

    if (err == OK)
        raft_log_close(log);
    return err;
}

static err_t write_log(const struct boot_options *o, struct raft_log_options log_options, char *report, size_t size)
{
    struct arena arena = {0};
    struct bootstrap b;
    err_t err = OK;

    if (o->initial == NULL)
        return ERR_NOT_FOUND;
    if (o->admitted_id != 0)
        b = (struct bootstrap){.member_id = o->admitted_id, .cluster_id = o->join->cluster_id};
    else if (o->join != NULL)
        err = bootstrap_join(&arena, o->initial, o->name, o->join, report, size, &b);
    else
        err = bootstrap_new(&arena, o->initial, o->name, report, size, &b);
    if (err == OK) {
        log_options.member_id = b.member_id;
        log_options.cluster_id = b.cluster_id;
        err = o->join != NULL ? write_joining(&log_options) : write_new_cluster(&arena, &b, log_options);
    }
    arena_deinit(&arena);
    return err;
}

/* --- recovery --------------------------------------------------------------------------------------------------- */

static struct raft_entries entries_of(const struct raft_log_recovered *rec)
{
    struct raft_entries out = {.count = rec->entry_count};

    out.items = mem_alloc(rec->entry_count * sizeof *out.items);
    for (size_t i = 0; i < rec->entry_count; i++) {
        const struct raft_log_entry *e = &rec->entries[i];
        struct raft_block *block = NULL;
        if (e->data.len > 0) {
            block = raft_block_new(e->data.len);
            memcpy(block->data, e->data.data, e->data.len);
        }
        out.items[i] =
            (struct raft_entry){.term = e->term,
                                .index = e->index,
                                .type = (enum raft_entry_type)e->type,
                                .data = block == NULL ? (struct bytes){0} : bytes_of(block->data, block->len),
                                .block = block};
    }
    return out;
}

/* A missing log beside tables that have applied something means that promises are lost. */
static err_t create_log(const struct boot_options *o, const struct raft_log_options *log_options, uint64_t applied,
                        char *report, size_t size, struct booted *b)
{
    if (applied != 0) {
        char name[DIR_PATH_MAX];

        snprintf(report, size, "the WAL in %s is missing, but the database has applied entry %llu; put it back",
                 disk_posix_name(o->disk, o->wal_dir, name), (unsigned long long)applied);
        return ERR_CORRUPT;
    }
    b->fresh = true;
    return write_log(o, *log_options, report, size);
}

static size_t keep_entries(const struct boot_options *o)
{
    return o->raft.keep_entries != 0 ? o->raft.keep_entries : KEEP_ENTRIES;
}

static size_t keep_bytes(const struct boot_options *o)
{
    return o->raft.keep_bytes != 0 ? o->raft.keep_bytes : KEEP_BYTES;
}

static struct raft_log_options log_options_of(const struct boot_options *o)
{
    return (struct raft_log_options){.disk = o->disk,
                                     .dir = o->wal_dir,
                                     .segment_bytes = o->segment_bytes,
                                     .segments_kept = o->limits.segments_kept,
                                     .unsafe_no_sync = o->unsafe_no_sync,
                                     .now_ns = o->now_ns,
                                     .logger = o->logger};
}

static bool count_row(void *ctx, struct bytes key, struct bytes value)
{
    size_t *const count = ctx;

    (void)key, (void)value;
    ++*count;
    return true;
}

/* Rows that cannot be read are the applier's to tell of. */
static bool has_one_member(struct kv_store *s)
{
    struct kv_view *const v = kv_store_view(s);
    size_t count = 0;
    const err_t err = kv_view_meta_scan(v, KV_META_MEMBER, (struct bytes){0}, count_row, &count);

    kv_view_unref(v);
    return err == OK && count == 1;
}

/* `repair`: the record to go on from instead of the tables; or NULL. */
static err_t open_log(const struct boot_options *o, const struct raft_log_snapshot *repair, char *report, size_t size,
                      struct booted *b, struct raft_log **log, struct raft_log_recovered *rec)
{
    struct raft_log_options log_options = log_options_of(o);
    struct kv_store_status status;
    char why[512];
    bool fresh;
    err_t err = boot_is_fresh(o, &fresh);

    kv_store_status(b->store, &status);
    if (err == OK && fresh)
        err = create_log(o, &log_options, status.applied_index, report, size, b);
    if (err != OK)
        return err;
    if (repair == NULL) {
        log_options.keep_entries = has_one_member(b->store) ? 0 : keep_entries(o); /* they are for followers */
        log_options.keep_bytes = keep_bytes(o);
        err = unsynced_sure_index(b->store, &log_options.sure_index);
        if (err != OK)
            return err;
    }
    err = raft_log_open(&log_options, repair != NULL ? repair->index : status.applied_index, rec, log);
    if (err == ERR_CORRUPT && rec->report[0] != '\0')
        snprintf(report, size, "%s", rec->report);
    if (err == ERR_IO && disk_why(o->disk, why, sizeof why) == err)
        snprintf(report, size, "%s", why);
    if (err == OK) {
        b->member_id = rec->member_id;
        b->cluster_id = rec->cluster_id;
    }
    return err;
}

/* ceil(floor(3 x election ticks / 2) x heartbeat) seconds */
static int64_t lease_min_ttl(const struct boot_options *o)
{
    uint64_t ticks = o->raft.election_ms / o->raft.heartbeat_ms;
    return (int64_t)((3 * ticks / 2 * o->raft.heartbeat_ms + 999) / 1000);
}

static void fill_raft_options(const struct boot_options *o, struct booted *b, const struct raft_log_recovered *rec)
{
    struct raft_options *r = &b->raft;

    *r = o->raft;
    r->id = b->member_id;
    r->keep_entries = keep_entries(o);
    r->keep_bytes = keep_bytes(o);
    r->hard_state =
        (struct raft_hard_state){rec->state.term, MUTANT(VOTE_NOT_RECOVERED) ? 0 : rec->state.vote, rec->state.commit};
    r->snapshot_index = rec->before_index;
    r->snapshot_term = rec->before_index == b->first->applied_index ? b->first->term : rec->before_term;
    r->applied_index = b->first->applied_index;
    r->conf = b->first->conf;
    r->entries = entries_of(rec);
}

/* The operator compares these to choose among the survivors of a lost quorum, as an election would. */
static void log_last_entry(struct logger *logger, const struct booted *b)
{
    const struct raft_options *r = &b->raft;
    const size_t count = r->entries.count;

    log_info(logger, "recovered the WAL", F_ID("cluster-id", b->cluster_id),
             F_UINT("last-entry-term", count > 0 ? r->entries.items[count - 1].term : r->snapshot_term),
             F_UINT("last-entry-index", r->snapshot_index + count));
}

/* Nobody is asked for a vote, and nobody is counted: who the others are will be in the snapshot. */
static void run_on_log_alone(struct booted *b, const struct raft_log_snapshot *from)
{
    b->repairing = b->untrusted = true;
    b->raft.snapshot_index = b->raft.applied_index = from->index;
    b->raft.snapshot_term = from->term;
    b->raft.conf = (struct raft_conf){0};
    b->raft.never_campaign = true;
    if (MUTANT(REPAIR_FORGETS_LOG)) {
        raft_entries_deinit(&b->raft.entries);
        b->raft.entries = (struct raft_entries){0};
        b->raft.hard_state.commit = from->index;
    }
}

static err_t open_applier(const struct boot_options *o, struct booted *b, const struct raft_log_recovered *rec,
                          struct applier **out)
{
    struct applier_options applier = {.store = b->store,
                                      .member_id = b->member_id,
                                      .cluster_id = b->cluster_id,
                                      .quota_bytes = o->quota_bytes,
                                      .quota_counts_live_data = o->quota_counts_live_data,
                                      .lease_min_ttl = lease_min_ttl(o),
                                      .keeps_ttls = o->keeps_ttls,
                                      .max_learners = o->max_learners,
                                      .replay_index = rec->last_index,
                                      .run_bytes_max = o->run_bytes_max,
                                      .now_ns = o->now_ns,
                                      .logger = o->logger};

    b->lease_min_ttl = applier.lease_min_ttl;
    return applier_open(&applier, out, &b->first);
}

static void open_stage(const struct boot_options *o, struct booted *b, struct raft_log *log, struct applier *applier,
                       const struct raft_log_recovered *rec)
{
    struct stage_options stage = {.log = log,
                                  .next_write_number = rec->next_write_number,
                                  .state = rec->state,
                                  .store = b->store,
                                  .tables = b->tables,
                                  .place = o->place,
                                  .applier = applier,
                                  .disk = o->disk,
                                  .snap_dir = o->snap_dir,
                                  .member_id = b->member_id,
                                  .limits = o->limits,
                                  .space = o->space,
                                  .files = o->files,
                                  .logger = o->logger,
                                  .now_ns = o->now_ns};

    b->stage = stage_new(&stage);
}

/* --- catching up ------------------------------------------------------------------------------------------------- */

/* The applier is opened anew, so that what it shows first is what it shows after any other
 * start. */
static err_t open_caught_up(const struct boot_options *o, struct booted *b, struct raft_log *log,
                            struct raft_log_recovered *rec, struct applier **applier, char *report, size_t size)
{
    const struct catch_up c = {log, rec, *applier, b->member_id, b->first->applied_index, b->store, o->unix_ms};
    err_t err = is_forced(o) ? catch_up_alone(&c, o->recovery, report, size) : catch_up(&c, report, size);

    if (err == OK && is_forced(o) && (o->recovery == NULL || !o->recovery->is_automatic))
        log_warn(o->logger, "forced a new cluster: this is now the only member, and all others were removed",
                 F_ID("local-member-id", b->member_id), F_UINT("applied-index", rec->state.commit));
    applied_run_free(b->first);
    b->first = NULL;
    applier_close(*applier);
    *applier = NULL;
    return err != OK ? err : open_applier(o, b, rec, applier);
}

/* --- who else is there ---------------------------------------------------------------------------------------------- */

/* The member that a membership change is about; 0: none. */
static uint64_t changed_member(const struct raft_log_entry *e)
{
    struct arena arena = {0};
    const Raftpb__ConfChange *change;
    uint64_t id;

    if (e->type != RAFT_ENTRY_CONF_CHANGE)
        return 0;
    change = (const Raftpb__ConfChange *)pb_decode(&raftpb__conf_change__descriptor, &arena, e->data);
    id = change == NULL ? 0 : change->node_id;
    arena_deinit(&arena);
    return id;
}

/* Nobody else votes. */
static bool is_alone(const struct booted *b, const struct raft_log_recovered *rec)
{
    const struct raft_conf *conf = &b->first->conf;
    bool is_member = false;

    if (conf->voter_count + conf->learner_count > 0)
        return conf->voter_count == 1 && conf->voters[0] == b->member_id;
    /* Nothing applied yet: the log of a sole member names no other. */
    for (size_t i = 0; i < rec->entry_count; i++) {
        const uint64_t id = changed_member(&rec->entries[i]);

        if (id != 0 && id != b->member_id)
            return false;
        is_member |= id != 0;
    }
    return is_member;
}

/* Who joins knows nobody, and would take a member that has lost its directory for what it was; and
 * what one takes, it may take for its pardon. So it begins with what the others know. */
static err_t learn_incarnations(struct incarnations *t, const struct existing_cluster *there)
{
    err_t err = OK;

    for (size_t i = 0; i < there->count && err == OK; i++)
        if (there->incarnations != NULL && there->incarnations[i] != 0)
            err = incarnations_add(t, there->members[i]->id, there->incarnations[i]);
    return err;
}

/* Only now: what the tables say at a start is durable. While it was not, a power loss could bring
 * the member back into the cluster for a moment, and then nobody would know any more which life of
 * it was the right one. */
static err_t forget_removed(struct incarnations *t, const struct cluster_info *c)
{
    err_t err = OK;

    for (size_t i = 0; c != NULL && i < c->removed_count && err == OK; i++)
        err = incarnations_forget(t, c->removed[i]);
    return err;
}

static err_t open_incarnations(const struct boot_options *o, const struct raft_log_recovered *rec, struct booted *b,
                               char *report, size_t size)
{
    err_t err;

    if (o->peers_path == NULL)
        return OK;
    err = incarnations_open(o->disk, o->peers_path, report, size, &b->incarnations);
    if (err == OK)
        err = forget_removed(b->incarnations, b->first->cluster);
    if (err == OK && b->fresh && o->join != NULL)
        err = learn_incarnations(b->incarnations, o->join);
    if (err == OK)
        b->untrusted = !MUTANT(WIPED_WELCOME) && !is_alone(b, rec);
    return err;
}

/* --- one try ------------------------------------------------------------------------------------------------------------ */

err_t boot_is_fresh(const struct boot_options *o, bool *fresh)
{
    bool exists;
    err_t err = raft_log_exists(o->disk, o->wal_dir, &exists);

    if (err == OK)
        *fresh = !exists;
    return err;
}

/* What stands in the way of a start. */
struct obstacle {
    bool tables_damaged; /* with ERR_CORRUPT; `applied` is what they still tell of themselves */
    uint64_t applied;
    bool pending; /* with OK: the log goes on from `restore`, which the tables do not reach */
    struct raft_log_snapshot restore;
};

/* Leaves nothing open when something stands in the way. `repair`: as open_log(). */
static err_t open_once(const struct boot_options *o, const struct raft_log_snapshot *repair, char *report,
                       size_t report_size, struct obstacle *found, struct booted *out)
{
    struct raft_log_recovered rec = {0};
    struct raft_log *log = NULL;
    struct applier *applier = NULL;
    struct booted b = {.place = o->place};
    struct kv_store_options store = {.logger = o->logger, .heads_bytes_max = o->heads_bytes_max};
    err_t err;

    *found = (struct obstacle){0};
    err = o->place->open(o->place->ctx, "kv", false, report, report_size, &b.tables);
    store.backend = b.tables;
    if (err == OK)
        err = kv_store_open(&store, report, report_size, &b.store);
    found->tables_damaged = err == ERR_CORRUPT;
    if (err == OK)
        err = open_log(o, repair, report, report_size, &b, &log, &rec);
    found->pending = err == OK && rec.restore_pending;
    found->restore = rec.restore;
    if (err == OK && !found->pending) {
        err = open_applier(o, &b, &rec, &applier);
        found->tables_damaged = err == ERR_CORRUPT;
    }
    if (err == OK && !found->pending && repair == NULL)
        err = unsynced_settle(log, b.first, &rec);
    if (found->tables_damaged && b.tables != NULL)
        found->applied = unsynced_last_sure_index(b.tables);
    if (err == OK && !found->pending && !b.fresh && (is_forced(o) || o->catch_up))
        err = open_caught_up(o, &b, log, &rec, &applier, report, report_size);
    if (err == OK && !found->pending)
        err = open_incarnations(o, &rec, &b, report, report_size);
    if (err == OK && !found->pending) {
        open_stage(o, &b, log, applier, &rec);
        fill_raft_options(o, &b, &rec);
        if (repair != NULL)
            run_on_log_alone(&b, repair);
        else if (!b.fresh && !o->catch_up)
            log_last_entry(o->logger, &b);
        *out = b;
    } else {
        applier_close(applier);
        raft_log_close(log);
        boot_close(&b, false);
    }
    raft_log_recovered_deinit(&rec);
    return err;
}

/* --- damaged tables ----------------------------------------------------------------------------------------------- */

static bool others_can_help(const struct boot_options *o)
{
    struct incarnations *met = NULL;
    char report[256];
    bool any = !is_forced(o) && !o->catch_up && o->peers_path != NULL &&
               incarnations_open(o->disk, o->peers_path, report, sizeof report, &met) == OK &&
               incarnations_count(met) > 0;

    incarnations_close(met);
    return any;
}

/* Then the tables can be made again from the log alone. */
static bool log_has_all(const struct boot_options *o)
{
    struct raft_log_options options = log_options_of(o);
    struct raft_log_recovered rec = {0};
    struct raft_log *log = NULL;
    bool all = !is_forced(o) && !o->catch_up && raft_log_open(&options, 0, &rec, &log) == OK && !rec.restore_pending;

    raft_log_recovered_deinit(&rec);
    raft_log_close(log);
    return all;
}

/* Without one, or with one that ends too early, promises are lost. */
static err_t check_log(const struct boot_options *o, uint64_t applied, char *report, size_t size)
{
    struct raft_log_options options = log_options_of(o);
    struct raft_log_recovered rec = {0};
    struct raft_log *log = NULL;
    err_t err = raft_log_open(&options, applied, &rec, &log);

    if (err != OK && rec.report[0] != '\0')
        snprintf(report, size, "%s", rec.report);
    raft_log_recovered_deinit(&rec);
    raft_log_close(log);
    return err;
}

/* On error the tables stay where they are, and `report` says what is damaged. */
static err_t set_tables_aside(const struct boot_options *o, uint64_t applied, char *report, size_t size)
{
    err_t err;

    if (!others_can_help(o) && !log_has_all(o))
        return ERR_CORRUPT;
    log_error(o->logger, "the database is corrupt", F_STR("error", report));
    err = check_log(o, applied, report, size);
    if (err == OK)
        err = kv_set_aside(o->place);
    return err;
}

/* --- open, close -------------------------------------------------------------------------------------------------- */

/* Tables that do not reach the log: a received snapshot takes their place, if there is one, or the
 * member starts without them. Tools wait for these lines of etcd's. */
static err_t open_behind(const struct boot_options *o, const struct raft_log_snapshot *restore, char *report,
                         size_t report_size, struct booted *out)
{
    struct obstacle found;
    err_t err;

    log_info(o->logger, "Recovering from snapshot backend", F_UINT("snapshot-index", restore->index));
    FAILPOINT(raftBeforeApplySnap);
    err = kv_swap_recover(o->place, restore, report, report_size);
    FAILPOINT(raftAfterApplySnap);
    FAILPOINT(applyBeforeOpenSnapshot);
    if (err == OK)
        err = open_once(o, NULL, report, report_size, &found, out);
    else if (err == ERR_CORRUPT && others_can_help(o))
        err = open_once(o, restore, report, report_size, &found, out);
    assert(err != OK || !found.pending);
    if (err != OK || out->repairing)
        return err;
    FAILPOINT(raftAfterWALRelease); /* as in etcd, only after a received snapshot has replaced the log */
    log_info0(o->logger, "applySnapshot: opened snapshot backend");
    FAILPOINT(applyAfterOpenSnapshot);
    log_info(o->logger, "applied snapshot", F_UINT("incoming-leader-snapshot-index", restore->index));
    return OK;
}

/* The tables in use are good: nobody needs the others. */
static err_t clean_up(const struct boot_options *o, uint64_t applied)
{
    bool replaced;
    err_t err = kv_is_set_aside(o->place, &replaced);

    if (err == OK)
        err = kv_swap_clean(o->place);
    if (err == OK && replaced)
        log_info(o->logger,
                 applied == 0 ? "the WAL is complete: rebuilding the corrupt database from it"
                              : "replaced the corrupt database: the member is serving again",
                 F_UINT("applied-index", applied));
    return err;
}

/* Last, because a received snapshot may have replaced the tables. */
static err_t open_format(const struct boot_options *o, char *report, size_t report_size, struct booted *b)
{
    struct format_plan plan;
    const err_t err = format_change_open(o->disk, b->store, o->storage_format, report, report_size, &plan);

    if (err == OK)
        stage_set_format_plan(b->stage, plan);
    else
        boot_close(b, false);
    return err;
}

err_t boot_open(const struct boot_options *o, char *report, size_t report_size, struct booted *out)
{
    struct obstacle found;
    err_t err;

    report[0] = '\0';
    err = kv_swap_settle(o->place);
    if (err == OK)
        err = open_once(o, NULL, report, report_size, &found, out);
    if (err == ERR_CORRUPT && found.tables_damaged) {
        err = set_tables_aside(o, found.applied, report, report_size);
        if (err == OK)
            err = open_once(o, NULL, report, report_size, &found, out);
    }
    if (err == OK && found.pending)
        err = open_behind(o, &found.restore, report, report_size, out);
    if (err == OK && !out->repairing) {
        err = clean_up(o, out->first->applied_index);
        if (err != OK)
            boot_close(out, false);
    }
    return err == OK ? open_format(o, report, report_size, out) : err;
}

/* On a full disk, a run may have only read because its writes were rejected. */
static bool may_skip_flush(const struct booted *b)
{
    enum { UNFLUSHED_ENTRIES_MAX = 32 }; /* a start adds two */
    struct kv_store_status status;
    uint64_t persisted;

    kv_store_status(b->store, &status);
    return b->has_only_read && stage_disk(b->stage).level == DISK_HAS_ROOM &&
           kv_store_persisted_index(b->store, &persisted) == OK &&
           status.applied_index - persisted <= UNFLUSHED_ENTRIES_MAX;
}

void boot_finish(struct booted *b)
{
    if (!may_skip_flush(b))
        stage_finish(b->stage, b->may_trim_wal);
}

void boot_close(struct booted *b, bool clean)
{
    if (clean && b->stage != NULL && !b->damaged)
        boot_finish(b);
    raft_entries_deinit(&b->raft.entries);
    applied_run_free(b->first);
    stage_free(b->stage);
    incarnations_close(b->incarnations);
    kv_store_close(b->store);
    if (b->tables != NULL)
        b->tables->ops->close(b->tables);
    if (b->damaged) {
        err_t err = kv_set_aside(b->place);
        (void)err; /* then the damage will be found once more */
    }
    *b = (struct booted){0};
}
