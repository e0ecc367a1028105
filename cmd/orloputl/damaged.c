#include "cmd/orloputl/damaged.h"

#include <assert.h>
#include <inttypes.h>

#include "base/encoding/text.h"
#include "base/min.h"
#include "base/os/shell.h"
#include "cmd/orloputl/member_backup.h"
#include "server/backup/descent.h"
#include "server/backup/memory.h"
#include "server/builder/damage.h"
#include "server/node/health/node_survivor.h"

enum { LIST_TIMEOUT_MS = 30000 }; /* for each part of the listing */

/* --- the directory --- */

/* A WAL directory without any of its files is classified as foreign. */
static bool lacks_wal_directory(const struct dir_state *s)
{
    return s->kind == DIR_WAL_FOREIGN && !s->has_wal;
}

/* The data directory was moved or copied, so `last` may be the WAL of an original that still runs. */
static err_t refuse_if_intact_elsewhere(struct task *task, struct data_dir *dir, const char *last)
{
    uint64_t id;

    if (*last == '\0' || dir_read_incarnation(data_dir_disk(dir), last, &id) != OK || id == 0 ||
        id != data_dir_incarnation(dir))
        return OK;
    return task_fail(task, ERR_CONFIG,
                     "the WAL of this member is in %s: run this with that --wal-dir. If the data directory is a copy, "
                     "copy the WAL too, and name the copy",
                     last);
}

/* Only the WAL directory that the member last used can be lost. Any other is a mistake in the flags. */
static err_t open_damaged(struct task *task, struct data_dir_options o, struct data_dir **out)
{
    char last[DIR_PATH_MAX];
    struct dir_state usual;
    err_t err = task_dir_open_as(task, o, out);

    if (err != OK || !lacks_wal_directory(data_dir_state(*out)))
        return err;
    if (dir_classify(data_dir_disk(*out), data_dir_path(*out), "", &usual) == OK && usual.kind == DIR_MEMBER)
        return task_fail(task, ERR_CONFIG, "the WAL of this member is in %s, not in %s: run this without --wal-dir",
                         usual.wal_name, data_dir_state(*out)->wal_name);
    if (*o.wal_dir != '\0')
        return OK;
    if (!dir_read_wal_note(data_dir_disk(*out), DIR_WAL_NOTE_PATH, last))
        return refuse_if_intact_elsewhere(task, *out, last);
    data_dir_close(*out);
    *out = NULL;
    o.wal_dir = last;
    return task_dir_open_as(task, o, out);
}

/* A WAL inside `member` is that member's, unless two intact incarnations say otherwise. */
static bool lacks_small_file(struct data_dir *dir)
{
    const struct dir_state *s = data_dir_state(dir);
    uint64_t own, of_wal;

    if (s->wal[0] == '/' || (s->kind != DIR_WAL_ONLY && s->kind != DIR_WAL_FOREIGN && s->kind != DIR_CORRUPT))
        return false;
    return dir_read_incarnation(data_dir_disk(dir), "member", &own) != OK ||
           dir_read_incarnation(data_dir_disk(dir), s->wal, &of_wal) != OK || own == 0 || of_wal == 0 || own == of_wal;
}

/* Only a managed host's settings show that this is no mistake in the flags. */
static bool lacks_all_but_wal(const struct task *task, const struct dir_state *s)
{
    return s->kind == DIR_WAL_ONLY && task->where.kind == INSTALLED_BY_INIT;
}

/* The refusal of an ordinary open may advise this very command. */
static err_t refuse_unsalvageable(struct task *task, const struct dir_state *s, err_t refused)
{
    if (damage_of_directory(s, &task->where) != CONDITION_NONE &&
        dir_decide(s, DIR_READ, &task->where, task->report) == DIR_REFUSE)
        damage_add_step(CONDITION_HOST_DATA_LOST, s, &task->where, task->report);
    return refused;
}

/* `refused`: the result of an ordinary open. */
static err_t check_salvageable(struct task *task, struct data_dir *dir, err_t refused)
{
    const struct dir_state *s = data_dir_state(dir);
    const bool lost = s->kind == DIR_WAL_FOREIGN || s->kind == DIR_WAL_MISSING || s->kind == DIR_WAL_OUTDATED;
    const bool corrupt =
        refused != ERR_CONFIG && dir_decide(s, DIR_READ, &task->where, (char[DIR_REPORT_MAX]){0}) == DIR_USE;

    if (s->kind == DIR_WAL_FOREIGN && s->has_wal && !lacks_small_file(dir))
        return task_fail(task, ERR_CONFIG,
                         "the WAL in %s and the data directory %s do not belong together: %s. If only the "
                         "file " DIR_INCARNATION_NAME " was lost, copy it from member. To go on without this WAL, move "
                         "its files away, and run this again",
                         s->wal_name, s->name, s->detail);
    if (!lost && !corrupt && !lacks_small_file(dir) && !lacks_all_but_wal(task, s))
        return refuse_unsalvageable(task, s, refused);
    return OK;
}

static err_t check_replaceable(struct task *task, const struct dir_state *s)
{
    if (!s->is_pinned)
        return OK;
    return task_fail(task, ERR_CONFIG,
                     "%s/member is a symbolic link or a mount point, and cannot be replaced. Copy it into a new "
                     "data directory with `cp -aL`, and run this on the copy",
                     s->name);
}

/* --- the member --- */

/* A start reads only a few blocks of the database. `o` names the directory, or its copy. */
static err_t open_intact(struct task *task, struct data_dir_options o, struct damaged *d)
{
    struct stored_member *m = &d->salvage.member;
    err_t err = stored_member_open(task, o, m);

    if (err == OK)
        err = m->booted.tables->ops->verify(m->booted.tables, NULL, task->report, sizeof task->report);
    if (err != OK)
        stored_member_close(m);
    return err;
}

/* In place of the catalogue's steps, which continue a recovery. */
static void explain_unreadable_source(struct utl *u, const struct salvage *s)
{
    const bool lacks_backup = u->failure == ORLOPUTL_NEEDS_BACKUP;
    const struct condition why = {
        lacks_backup ? CONDITION_RECOVERY_NEEDS_BACKUP : CONDITION_RECOVERY_NOTHING_LEFT,
        .facts = {.path = data_dir_name(s->dir), .url = s->backup.access.url, .reason = s->backup.problem}};

    (void)utl_fail(u, ERR_CONFIG, "%s. %s", condition_text(&u->task.arena, &why),
                   lacks_backup
                       ? "Bring the backup back, and run this again; a share may be unmounted"
                       : "Check that all disks are mounted. On a server, `orlopctl recover` shows what the other "
                         "servers and the backup have. Otherwise read a backup with `orloputl backup dump`");
}

static err_t rebuild(struct utl *u, const char *original, struct damaged *d)
{
    struct salvage *s = &d->salvage;
    err_t err;

    if (!d->is_behind)
        member_backup_find(u, original, data_dir_disk(s->dir), &s->backup, &d->keys);
    s->sources.is_ordered = true;
    err = salvage_survey(&u->task, s, LIST_TIMEOUT_MS);
    if (err == OK && (err = salvage_build(&u->task, s)) == ERR_CONFIG && s->choice.last == 0)
        u->failure = s->backup.problem[0] != '\0' ? ORLOPUTL_NEEDS_BACKUP : ORLOPUTL_NOTHING_LEFT;
    if (u->failure != ORLOPUTL_OK && d->is_source)
        explain_unreadable_source(u, s);
    task_progress_end(&u->task);
    if (err != OK && s->backup.problem[0] != '\0' && strstr(u->task.report, s->backup.problem) == NULL)
        fprintf(stderr, "Warning: cannot use the backup in %s: %s.\n", s->backup.access.url, s->backup.problem);
    return err == OK ? task_progress(&u->task, 0, 0) : err;
}

static bool may_be_damage(err_t refused)
{
    return refused == ERR_CORRUPT || refused == ERR_IO || refused == ERR_CONFIG;
}

/* `o` names the directory `original`, or its copy. `refused`: the result of an ordinary open. */
static err_t open_rebuilt(struct utl *u, const char *original, struct data_dir_options o, err_t refused,
                          struct damaged *d)
{
    err_t err;

    task_progress_begin(&u->task, "rebuilding");
    err = open_damaged(&u->task, o, &d->salvage.dir);
    if (err == OK)
        err = check_salvageable(&u->task, d->salvage.dir, refused);
    if (err == OK)
        err = check_replaceable(&u->task, data_dir_state(d->salvage.dir));
    return err == OK ? rebuild(u, original, d) : err;
}

/* The other members may have gone on without this one, and uploaded their writes. */
static err_t add_backup(struct utl *u, const char *original, struct data_dir_options o, struct damaged *d)
{
    struct salvage *s = &d->salvage;
    const struct booted *b = &s->member.booted;
    struct disk *disk = data_dir_disk(s->member.dir);
    err_t err;

    if (b->first->cluster->member_count == 1 || u->options.ignores_backup)
        return OK;
    member_backup_find(u, original, disk, &s->backup, &d->keys);
    err = own_backup_await_list(&u->task, &s->backup, disk, b->cluster_id, LIST_TIMEOUT_MS);
    if (err != OK ||
        !own_backup_may_be_ahead(&s->backup, b->first->applied_index, (uint64_t)kv_view_revision(b->first->view)))
        return err;
    d->is_behind = true;
    stored_member_close(&s->member);
    return open_rebuilt(u, original, o, ERR_CORRUPT, d);
}

static err_t open_member(struct utl *u, const struct data_source *source, const char *original, struct damaged *d)
{
    const struct data_dir_options o =
        d->use == DAMAGED_RECOVER
            ? (struct data_dir_options){.data_dir = original, .wal_dir = u->options.wal_dir, .is_for_tool = true}
            : member_copy_options(&d->copy);
    err_t refused;

    if (d->use == DAMAGED_READ)
        return stored_member_open(&u->task, o, &d->salvage.member);
    if ((refused = open_intact(&u->task, o, d)) != OK)
        return may_be_damage(refused) ? open_rebuilt(u, original, o, refused, d) : refused;
    if (d->use == DAMAGED_RECOVER || d->use == DAMAGED_PLAN)
        return add_backup(u, original, o, d);
    /* A WAL that has lost its end opens without an error, so only the backup reveals that damage. Only --salvage
     * repairs it; the other commands warn. */
    if (d->use != DAMAGED_SALVAGE || !u->options.salvages || !member_source_has_lost_end(u, source, &d->salvage.member))
        return OK;
    stored_member_close(&d->salvage.member);
    return open_rebuilt(u, original, o, ERR_CORRUPT, d);
}

/* Locks the original, and refuses what this use cannot read. */
static err_t lock_original(struct utl *u, const struct data_source *source, struct damaged *d)
{
    const struct data_dir_options o = member_source_options(u, source);
    struct data_dir **dir = &d->copy.locked;
    const err_t err = d->use == DAMAGED_READ ? task_dir_open_as(&u->task, o, dir) : open_damaged(&u->task, o, dir);
    enum dir_kind kind;

    if (err != OK)
        return err;
    kind = data_dir_state(*dir)->kind;
    if (d->use == DAMAGED_PLAN)
        return kind == DIR_INSIDE_MEMBER ? stored_member_check(&u->task, *dir) : OK;
    return d->use == DAMAGED_READ || kind == DIR_ETCD || kind == DIR_ETCD_SPLIT ? member_source_check(u, source, *dir)
                                                                                : OK;
}

static err_t make_copy(struct utl *u, const struct data_source *source, struct damaged *d)
{
    if (d->use != DAMAGED_END_LOG)
        return lock_original(u, source, d) ?: member_copy_link(u, source, &d->copy);
    u->task.where.kind = INSTALLED_BY_INIT;
    return member_copy_make(u, source, u->options.wal_dir, u->request != NULL && u->request->dir->is_in_use, &d->copy);
}

/* Whether DAMAGED_SALVAGE would go on, or else say how to, where DAMAGED_READ has failed with `refused`. */
static bool is_salvageable(const struct utl *u, struct data_dir *dir, err_t refused)
{
    struct task quiet = {.where = u->task.where};
    const bool found = dir != NULL && may_be_damage(refused) && check_salvageable(&quiet, dir, refused) == OK;

    arena_deinit(&quiet.arena);
    return found;
}

err_t damaged_open(struct utl *u, const struct data_source *source, enum damaged_use use, const char *place,
                   struct damaged *out)
{
    const char *original = use == DAMAGED_END_LOG ? source->path : member_backup_data_dir(u, source);
    bool can_salvage;
    err_t err;

    *out =
        (struct damaged){.use = use, .is_source = use == DAMAGED_READ || use == DAMAGED_SALVAGE, .copy.place = place};
    u->task.where = utl_installation_of(&u->task.arena, original);
    err = (use == DAMAGED_RECOVER ? OK : make_copy(u, source, out)) ?: open_member(u, source, original, out);
    if (err == OK)
        return OK;
    can_salvage = use == DAMAGED_READ && is_salvageable(u, out->copy.locked, err);
    member_copy_explain(u, &out->copy, err);
    damaged_close(out);
    if (can_salvage)
        damaged_advise_salvage(u, source);
    return err;
}

/* The reason is shortened if both do not fit. */
void damaged_advise_salvage(struct utl *u, const struct data_source *source)
{
    struct arena *a = &u->task.arena;
    const char *reason = text_printf(a, "%s", u->task.report);
    const char *advice = text_printf(
        a, ". To write what is intact to a snapshot file, run `orloputl export --salvage --data-dir %s%s FILE`",
        shell_word(a, source->path), member_source_wal_flag(u));
    const size_t room = sizeof u->task.report - 1 - min_u64(strlen(advice), sizeof u->task.report / 2);

    (void)utl_fail(u, ERR_CORRUPT, "%.*s%s", (int)room, reason, advice);
}

err_t damaged_explain_read(struct utl *u, const struct data_source *source, err_t err)
{
    if (err == ERR_CORRUPT || err == ERR_IO)
        damaged_advise_salvage(u, source);
    return err;
}

/* --- the opened member --- */

/* A member that its own data does not list has no say about the log's end. */
err_t damaged_end_log(struct utl *u, struct damaged *d)
{
    struct stored_member *m = &d->salvage.member;
    const struct booted *b = &m->booted;

    assert(d->copy.data_dir != NULL);
    if (booted_survivor(b, &u->task.arena).end.index <= b->first->applied_index ||
        cluster_info_member(b->first->cluster, b->member_id) == NULL)
        return OK;
    return stored_member_recover(&u->task, m, NULL);
}

void damaged_close(struct damaged *d)
{
    salvage_close(&d->salvage);
    data_dir_close(d->salvage.dir);
    backup_keys_free(d->keys);
    member_copy_remove(&d->copy);
}

/* --- the report --- */

static bool has_span_of(const struct sources *s, uint64_t writer)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->spans[i].object != NULL && s->spans[i].object->writer == writer)
            return true;
    return false;
}

const char *damaged_backup_problem(struct utl *u, const struct salvage *s)
{
    const struct own_backup *b = &s->backup;
    struct backup_current current;
    char why[512];

    if (b->problem[0] != '\0')
        return text_printf(&u->task.arena,
                           "cannot use the backup in %s: %s. Mount its disk, or check the network and the credentials",
                           b->access.url, b->problem);
    if (backup_descent_current(&b->catalog, b->cluster, why, sizeof why, &current) != OK ||
        current.revision <= (uint64_t)kv_view_revision(s->member.booted.first->view) ||
        has_span_of(&s->sources, current.writer))
        return NULL;
    return text_printf(&u->task.arena,
                       "the backup in %s has revision %" PRIu64 ", but nothing proves that it continues this member's "
                       "log. To use that data, run `%s`",
                       b->access.url, current.revision,
                       u->task.where.kind == INSTALLED_BY_INIT ? "orlopctl recover" : "orloputl backup restore");
}

static void print_state(const char *name, const struct source_span *span, uint64_t revision)
{
    if (span == NULL)
        printf("  %-13s none that is intact\n", name);
    else
        printf("  %-13s up to entry %" PRIu64 ", revision %" PRIu64 "\n", name, span->last, revision);
}

static void print_entries(const char *name, const struct sources *s, enum source_kind kind)
{
    uint64_t last = 0;

    printf("  %-13s ", name);
    for (size_t i = 0; i < s->count; i++) {
        const struct source_span *span = &s->spans[i];

        if (span->kind != kind || span->is_corrupt || span->last <= last)
            continue;
        if (last == 0)
            printf("entries %" PRIu64, span->first);
        else if (span->first > last + 1)
            printf(" to %" PRIu64 ", %" PRIu64, last, span->first);
        last = span->last;
    }
    if (last == 0)
        puts("no intact entry");
    else
        printf(" to %" PRIu64 "\n", last);
}

void damaged_print_sources(const struct damaged *d)
{
    const struct salvage *s = &d->salvage;
    const struct source_span *base = sources_newest(&s->sources, SOURCE_BASE);

    puts(d->is_behind
             ? "The backup has later writes than the member's database. The sources:"
             : "The member's files are damaged or missing. If a disk is only not mounted, mount it instead. The "
               "sources:");
    print_state("database:", sources_newest(&s->sources, SOURCE_DATABASE), (uint64_t)s->database_revision);
    if (s->backup.problem[0] != '\0' && base == NULL) {
        printf("  %-13s could not be read\n", "backup:");
    } else if (s->backup.access.url != NULL) {
        print_state("base backup:", base, base == NULL ? 0 : base->object->revision);
        print_entries("backup's log:", &s->sources, SOURCE_LOG);
    }
    print_entries("WAL:", &s->sources, SOURCE_WAL);
    if (s->backup.access.url == NULL)
        puts("If there is a backup, compare its last revision: `orloputl backup list --target TARGET`.");
}

void damaged_print_warnings(FILE *out, const struct salvage *s)
{
    const struct applied_run *state = s->member.booted.first;

    if (!state->auth->enabled && state->auth->users.count > 0)
        fputs("Warning: authentication is off in what is kept. If it was on, run `orlopctl auth enable` again.\n", out);
    if (salvage_lacks_members(s, state->cluster))
        fputs("Warning: members have joined that this data does not list. Make sure that they do not run.\n", out);
}

void damaged_print(struct utl *u, const struct damaged *d)
{
    const struct salvage *s = &d->salvage;
    const struct applied_run *state = s->member.booted.first;
    const char *problem = damaged_backup_problem(u, s);

    damaged_print_sources(d);
    printf("Kept: every write up to revision %" PRId64 ". That is entry %" PRIu64 ".\n", kv_view_revision(state->view),
           s->choice.last);
    if (s->choice.lost_count > 0)
        printf("Lost: all later writes, which are at least %" PRIu64 " WAL entries.\n", s->choice.lost_count);
    else if (s->choice.reaches_end)
        puts("Lost: nothing that the WAL shows.");
    else
        puts("Lost: any later writes. Their number is unknown, because the WAL does not show them.");
    if (problem != NULL)
        printf("Warning: %s.\n", problem);
    damaged_print_warnings(stdout, s);
}
