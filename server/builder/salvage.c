#include "server/builder/salvage.h"

#include <assert.h>

#include "base/mem.h"
#include "base/min.h"
#include "server/backup/newest.h"
#include "server/backup/notes.h"
#include "server/builder/rebuild.h"
#include "server/dir/stamp.h"
#include "server/dir/wal_starts.h"

/* --- the survey --- */

static void add_span(struct sources *s, struct source_span span)
{
    s->spans = mem_realloc_array(s->spans, s->count + 1, sizeof *s->spans);
    s->spans[s->count++] = span;
}

static void close_database(struct salvage *s)
{
    if (s->database != NULL)
        s->database->ops->close(s->database);
    s->database = NULL;
}

static err_t read_position(struct task *task, struct kv_backend *database, struct own_log *log)
{
    struct kv_store *store = NULL;
    struct applier *applier = NULL;
    struct applied_run *state = NULL;
    err_t err =
        kv_store_open(&(struct kv_store_options){.backend = database}, task->report, sizeof task->report, &store);

    if (err == OK)
        err = applier_open(&(struct applier_options){.store = store}, &applier, &state);
    if (err == OK) {
        log->applied_index = state->applied_index;
        log->term = state->term;
        log->revision = (uint64_t)kv_view_revision(state->view);
    }
    applied_run_free(state);
    applier_close(applier);
    kv_store_close(store);
    return err;
}

static err_t survey_database(struct task *task, struct salvage *s, struct own_log *log)
{
    err_t err = OK;

    if (!dir_has(data_dir_disk(s->dir), s->only_reads ? DIR_KV_CURRENT_PATH : "member", &err))
        return err;
    if (!s->only_reads)
        err = kv_swap_settle(&(struct kv_place){.disk = data_dir_disk(s->dir), .dir = "member"});
    if (err == OK)
        err = task_tables_open(task, data_dir_disk(s->dir), DIR_KV_PATH, s->only_reads, &s->database);
    if (err == OK)
        err = read_position(task, s->database, log);
    s->database_revision = (int64_t)log->revision;
    if (log->applied_index > 0)
        add_span(&s->sources, (struct source_span){.kind = SOURCE_DATABASE,
                                                   .last = log->applied_index,
                                                   .term = log->term,
                                                   .is_corrupt = s->distrusts_database});
    return err == ERR_CORRUPT ? OK : err;
}

static err_t survey_wal(struct task *task, struct salvage *s)
{
    struct disk *disk = data_dir_disk(s->dir);
    const err_t err = raft_log_salvage(disk, data_dir_wal(s->dir), &s->wal);

    if (err != OK) {
        (void)disk_why(disk, task->report, sizeof task->report);
        return err;
    }
    for (size_t i = 0; i < s->wal.entry_count; i++) {
        const struct raft_log_found *e = &s->wal.entries[i];

        if (i == 0 || e[-1].index + 1 != e->index || e[-1].term != e->term)
            add_span(&s->sources,
                     (struct source_span){
                         .kind = SOURCE_WAL, .first = e->index, .term = e->term, .is_detached = e->is_detached});
        s->sources.spans[s->sources.count - 1].last = e->index;
    }
    s->sources.wal_last = s->wal.last_index;
    s->sources.wal_ends_intact = s->wal.ends_intact && data_dir_state(s->dir)->kind != DIR_WAL_OUTDATED;
    s->sources.stop_index = wal_starts_read_end(disk);
    return OK;
}

static void survey_backup(struct salvage *s, const struct own_log *log)
{
    struct own_backup *b = &s->backup;

    own_backup_prove(b, log);
    for (size_t i = 0; i < b->catalog.count; i++) {
        const struct backup_object *o = &b->catalog.objects[i];

        if (b->proven[i] != 0)
            add_span(&s->sources, (struct source_span){.kind = o->kind == BACKUP_LOG ? SOURCE_LOG : SOURCE_BASE,
                                                       .first = o->first,
                                                       .last = b->proven[i],
                                                       .is_of_later_run = o->writer > b->writer,
                                                       .object = o});
    }
    s->sources.backup_is_local = b->is_local;
    s->sources.backup_is_ahead = b->ahead_revision > (uint64_t)s->start_revision;
}

err_t salvage_survey(struct task *task, struct salvage *s, uint64_t timeout_ms)
{
    struct own_log log = {.wal = &s->wal};
    err_t err = survey_database(task, s, &log) ?: survey_wal(task, s);

    if (err == OK)
        err = own_backup_await_list(task, &s->backup, data_dir_disk(s->dir), s->wal.cluster_id, timeout_ms);
    if (err != OK)
        return err;
    survey_backup(s, &log);
    s->choice = sources_choose(&s->sources);
    return OK;
}

/* 0: it cannot be read. */
static uint64_t term_of(const struct salvage *s, uint64_t index)
{
    const struct source_span *span = sources_find(&s->sources, index) ?: s->choice.base;
    uint64_t term;

    if (span == NULL)
        return 0;
    if (span->object == NULL)
        return span->term;
    return backup_object_term(s->backup.target, span->object, index, &term) == OK ? term : 0;
}

struct log_end salvage_claim(const struct salvage *s, bool lacks_backup)
{
    const struct source_span *database = sources_newest(&s->sources, SOURCE_DATABASE);
    struct log_end end = {term_of(s, s->choice.last), s->choice.last, .revision = s->database_revision};

    if (lacks_backup && s->choice.lost_count > 0) {
        end.index += s->choice.lost_count;
        end.term = 0;
    }
    if (end.term == 0 && raft_log_salvaged_find(&s->wal, end.index) != NULL)
        end.term = raft_log_salvaged_find(&s->wal, end.index)->term;
    if (end.term == 0)
        end.term = max_u64(s->wal.last_term, database == NULL ? 0 : database->term);
    return end;
}

/* --- the new member --- */

/* Either copy may be the damaged file. */
static uint64_t incarnation_of(struct data_dir *dir)
{
    uint64_t id;

    if (dir_read_incarnation(data_dir_disk(dir), "member", &id) == OK && id != 0)
        return id;
    return dir_read_incarnation(data_dir_disk(dir), data_dir_wal(dir), &id) == OK ? id : 0;
}

static err_t build_as(struct task *task, struct salvage *s, uint64_t incarnation, const struct source_span **corrupt)
{
    struct rebuild r = {task, &s->sources, s->choice, s->database, &s->wal, &s->backup, .from = s->dir};
    err_t err = data_dir_stage(s->dir, incarnation, task->report, &r.staged);

    if (err != OK)
        return err;
    s->is_staged = true;
    err = rebuild_member(&r);
    data_dir_close(r.staged);
    *corrupt = r.corrupt;
    return err == OK ? stored_member_open_staged(task, s->dir, &s->member) : err;
}

/* 0: the member has not published one. */
static uint64_t published_incarnation(const struct booted *b)
{
    const struct member_info *own = cluster_info_member(b->first->cluster, b->member_id);

    return own == NULL ? 0 : own->incarnation;
}

static err_t refuse_empty_choice(struct task *task, const struct salvage *s)
{
    return task_refuse(
        task, (struct condition){
                  s->backup.problem[0] != '\0' ? CONDITION_RECOVERY_NEEDS_BACKUP : CONDITION_RECOVERY_NOTHING_LEFT,
                  .facts = {.path = data_dir_name(s->dir), .url = s->backup.access.url, .reason = s->backup.problem}});
}

/* A member can serve only with the incarnation that its data has. If its files have another one, they have two origins,
 * although no stamp shows it (server/dir/stamp.h). */
static err_t build_choice(struct task *task, struct salvage *s, const struct source_span **corrupt)
{
    const uint64_t of_files = incarnation_of(s->dir);
    const err_t err = s->choice.last == 0 ? refuse_empty_choice(task, s) : build_as(task, s, of_files, corrupt);
    const uint64_t of_data = err == OK ? published_incarnation(&s->member.booted) : 0;

    if (of_data == 0 || of_data == data_dir_incarnation(s->member.dir))
        return err;
    stored_member_close(&s->member);
    if (of_files == 0)
        return build_as(task, s, of_data, corrupt);
    return task_refuse(task, (struct condition){CONDITION_DIR_IS_MIXED,
                                                .facts = {.path = data_dir_name(s->dir), .reason = STAMP_FOREIGN}});
}

err_t salvage_build(struct task *task, struct salvage *s)
{
    while (s->sources.is_ordered || s->choice.action == SOURCES_REBUILD) {
        const struct source_span *corrupt = NULL;
        const err_t err = build_choice(task, s, &corrupt);

        if (corrupt == NULL)
            return err;
        assert(err != OK && !corrupt->is_corrupt);
        log_warn(task->logger, "leaving out a source that cannot be read", F_STR("error", task->report));
        s->sources.spans[corrupt - s->sources.spans].is_corrupt = true;
        s->choice = sources_choose(&s->sources);
    }
    return OK;
}

bool salvage_lacks_members(const struct salvage *s, const struct cluster_info *c)
{
    struct incarnations *met = NULL;
    char report[256];
    bool found = false;

    if (incarnations_open(data_dir_disk(s->dir), DIR_PEERS_PATH, report, sizeof report, &met) != OK)
        return true;
    for (size_t i = 0; i < incarnations_count(met) && !found; i++)
        found = cluster_info_member(c, incarnations_member(met, i)) == NULL &&
                !cluster_info_was_removed(c, incarnations_member(met, i));
    incarnations_close(met);
    return found;
}

/* The note makes the member replace a corrupt backup at once. Without it, a later check finds the damage. */
static void doubt_corrupt_backup(const struct salvage *s)
{
    for (size_t i = 0; i < s->sources.count; i++) {
        const struct backup_object *o = s->sources.spans[i].object;

        if (o == NULL || !s->sources.spans[i].is_corrupt)
            continue;
        (void)!backup_note_put(s->backup.target, &(struct backup_object){.cluster = o->cluster,
                                                                         .writer = o->writer,
                                                                         .kind = BACKUP_DOUBT,
                                                                         .last = s->choice.last});
        return;
    }
}

err_t salvage_commit(struct task *task, struct salvage *s, char kept[DIR_PATH_MAX])
{
    const err_t err = data_dir_name_kept(s->dir, DIR_KEPT_BY_SALVAGE, DIR_KEPT_MAX, task->report, kept);

    stored_member_close(&s->member);
    close_database(s);
    doubt_corrupt_backup(s);
    return err == OK ? data_dir_replace(s->dir, kept, task->report) : err;
}

void salvage_close(struct salvage *s)
{
    stored_member_close(&s->member);
    close_database(s);
    if (s->is_staged)
        data_dir_unstage(s->dir);
    raft_log_salvaged_deinit(&s->wal);
    own_backup_close(&s->backup);
    mem_free(s->sources.spans);
}
