/* The sources that are files: this host's own, the given directories, and the backups that this host reads. */
#include "cmd/orlopctl/recover/recover.h"

#include <stdlib.h>
#include <sys/param.h>

#include "admin/activity/activity.h"
#include "admin/managed/data_source.h"
#include "admin/managed/site_mark.h"
#include "cmd/orlopctl/recover/old_disk.h"
#include "server/dir/layout.h"

/* --- a point as a source --- */

static uint64_t id_of(const char *hex)
{
    return strtoull(hex, NULL, 16);
}

static void add_voters(struct ctl *c, const char *list, struct survivor *s)
{
    const struct managed_member *voters = managed_members(&c->arena, list);

    while (voters[s->member_count].name != NULL)
        s->member_count++;
    s->members = arena_zalloc(&c->arena, (s->member_count + 1) * sizeof *s->members);
    for (size_t i = 0; i < s->member_count; i++)
        s->members[i] = (struct known_member){.name = voters[i].name, .peer_url = voters[i].peer_url};
}

static struct survivor report_of(struct ctl *c, const Orloputl__Facts *f, bool is_backup)
{
    char **removed = text_split(&c->arena, f->removed, ",");
    struct survivor s = {
        .id = id_of(f->member),
        .cluster_id = f->has_lost_cluster ? 0 : id_of(f->cluster),
        .name = f->name,
        .end = {f->term, f->index, f->committed_revision, (uint64_t)(is_backup ? f->unix_ms : f->last_write_unix_ms)},
        .unusable = f->unusable};

    while (removed[s.removed_count] != NULL)
        s.removed_count++;
    s.removed = arena_zalloc(&c->arena, (s.removed_count + 1) * sizeof *s.removed);
    for (size_t i = 0; i < s.removed_count; i++)
        s.removed[i] = id_of(removed[i]);
    add_voters(c, f->members, &s);
    return s;
}

/* A copy has no lock, so only the members that it lists can show that its cluster still runs. */
static struct recovery_source *add_point(struct ctl *c, struct survey *s, const struct point *p,
                                         enum recovery_kind kind, const char *name)
{
    struct point *origin = arena_alloc(&c->arena, sizeof *origin);
    struct recovery_source source = {.kind = kind,
                                     .name = name,
                                     .problem = p->error,
                                     .report.unusable = "",
                                     .origin = origin,
                                     .is_local = kind == RECOVERY_BACKUP && p->backup.is_local};

    *origin = *p;
    if (p->code == ORLOPUTL_NOTHING_LEFT || p->code == ORLOPUTL_NEEDS_BACKUP)
        source.remains = p->code == ORLOPUTL_NOTHING_LEFT ? REMAINS_RUINED : REMAINS_NEED_BACKUP;
    if (p->error == NULL) {
        source.report = report_of(c, &p->facts, kind == RECOVERY_BACKUP);
        source.committed_index = p->facts.committed_index;
        source.last_revision = p->facts.revision;
        source.is_damaged = p->facts.is_damaged;
        source.is_partial = p->facts.backup_problem != NULL;
        source.has_all_of_backup = p->facts.has_all_of_backup;
        source.reaches_end = !p->facts.is_damaged || p->facts.reaches_end;
        source.lost_entries = p->facts.lost_entries;
        survey_add_former_peers(c, s, p->facts.members);
    }
    return survey_add(c, s, source);
}

/* NULL: this host has not read it. */
static const struct point *point_of(const struct recovery_source *source)
{
    const struct point *p =
        source->kind == RECOVERY_MEMBER || source->is_read_by_member || source->is_remote ? NULL : source->origin;

    return p == NULL || p->error != NULL ? NULL : p;
}

/* --- this host's files --- */

void stored_refuse_during_heal(struct ctl *c, const struct managed *m)
{
    const struct activity now = activity_read(&c->arena, m->dir);
    const char *refusal = activity_heal_refusal(&c->arena, &now, &installation_by_init);

    if (refusal != NULL)
        ctl_fail(CTL_ERROR, "%s", refusal);
}

bool stored_has_own_files(const struct managed *m)
{
    return local_exists(managed_data_path(m, DIR_KV_CURRENT_PATH)) ||
           local_exists(managed_data_path(m, DIR_RETIRING_PATH)) ||
           local_exists(managed_data_path(m, DIR_INSTALLING_PATH)) ||
           local_has_match(m->arena, *m->wal_dir != '\0' ? m->wal_dir : managed_data_path(m, DIR_WAL_PATH), "*.wal");
}

bool stored_has_failed(const struct managed *m)
{
    return *activity_read(m->arena, m->dir).failure.message != '\0';
}

static bool runs_damaged(const struct survey *s)
{
    const struct recovery_source *own = survey_own_peer(s) == NULL ? NULL : survey_source_of(s, survey_own_peer(s));

    return own != NULL && own->is_damaged;
}

/* A member that fails at every start locks the directory at each attempt. */
struct point stored_read_own(struct ctl *c, const struct survey *s, const struct point *given)
{
    const struct managed *m = s->host;
    struct point wanted = {
        .place = m->data_dir, .wal_dir = m->wal_dir, .is_in_use = runs_damaged(s) || stored_has_failed(m)};
    const struct point own = point_in_directory(c, wanted);
    struct point other;

    if (given == NULL || (own.error == NULL && !own.facts.is_damaged))
        return own;
    wanted.backup = given->backup;
    wanted.completed_from = given->place;
    other = point_in_directory(c, wanted);
    return other.error == NULL && (own.error != NULL || other.facts.index >= own.facts.index) ? other : own;
}

void stored_add_own(struct ctl *c, struct survey *s, const struct point *p, enum recovery_kind kind)
{
    struct recovery_source *own = add_point(c, s, p, kind, s->host->name);

    own->is_own = true;
    own->is_damaged |= runs_damaged(s);
    /* `init --recover` is the last resort for data that no member may continue. */
    if (s->options.only_founds)
        own->report.unusable = "";
}

/* An intact member reports by itself, and one that waits to rejoin has given its data up. */
static void add_own_files(struct ctl *c, struct survey *s)
{
    const struct managed *m = s->host;
    const bool is_down = survey_own_peer(s)->state == PEER_DOWN;
    struct point own;

    if (is_down && !stored_has_failed(m) &&
        (managed_has_next_data(m) || local_exists(managed_state_path(m, "staged/data"))))
        ctl_fail(CTL_ERROR, "%s", refusal_message(c, CONDITION_RECOVERY_NEEDS_START, (struct condition_facts){0}));
    if (!stored_has_own_files(m) || (!is_down && !runs_damaged(s)))
        return;
    own = stored_read_own(c, s, NULL);
    stored_add_own(c, s, &own, managed_is_refused_sole_copy(m) ? RECOVERY_DIRECTORY : RECOVERY_OWN_FILES);
}

/* --- backups --- */

enum recovery_backup stored_backup_of(const struct managed *m)
{
    if (!managed_backup_of(m).is_local)
        return HOST_BACKUP_SHARED;
    return local_has_match(m->arena, m->backup_dir, LOCAL_BASE_BACKUPS) ? HOST_BACKUP_LOCAL : HOST_BACKUP_LOCAL_EMPTY;
}

/* The host's state may be older than a restore. The backup's current history then succeeds its relatives
 * (server/backup/descent.h). */
struct recovery_source *stored_add_backup(struct ctl *c, struct survey *s, const struct point *p)
{
    struct recovery_source *backup = add_point(c, s, p, RECOVERY_BACKUP, "backup");

    backup->server = s->host->name;
    if (p->error != NULL || backup->is_replaced)
        return backup;
    for (char **id = text_split(&c->arena, p->facts.relatives, ","); *id != NULL; id++)
        for (struct recovery_source *other = s->sources; other < backup; other++)
            other->is_replaced |= other->report.cluster_id == id_of(*id) && id_of(*id) != backup->report.cluster_id;
    return backup;
}

/* Where the target's current history is in doubt, that of the data at hand is compared. */
static struct point read_backup(struct ctl *c, const struct survey *s, const struct recovery_source *data)
{
    const struct point current = point_in_backup(c, s->host, (Orloputl__Moment){}, 0);
    struct point own;

    if (current.error == NULL || data == NULL || data->report.cluster_id == 0)
        return current;
    own = point_in_backup(c, s->host, (Orloputl__Moment){}, data->report.cluster_id);
    return own.error == NULL ? own : current;
}

void stored_add_host_backup(struct ctl *c, struct survey *s)
{
    const struct recovery_source *own = survey_find(s, RECOVERY_OWN_FILES);
    struct point backup;

    if (!source_host_reads_backup(&s->input, s->ranking.member))
        return;
    backup = read_backup(c, s, own != NULL && own->problem == NULL ? own : s->ranking.member);
    stored_add_backup(c, s, &backup)->files = own != NULL ? own->origin : NULL;
}

/* --- given directories --- */

bool stored_lists_overlap(struct ctl *c, const char *list, const char *others)
{
    for (char **one = text_split(&c->arena, list, ","); *one != NULL; one++)
        if (strstr(ctl_text(c, ",%s,", others), ctl_text(c, ",%s,", *one)) != NULL)
            return true;
    return false;
}

/* Another cluster's server may have had the same name and address, so the names count only if neither the data nor the
 * disk's settings say whose it is. */
static bool is_stranger(struct ctl *c, const struct managed *m, const struct old_disk *d, const struct point *data)
{
    struct data_source source;
    const enum site_mark mark =
        data_source_find(&c->arena, d->data, &source) != NULL
            ? SITE_MARK_NONE
            : site_mark_read(&c->arena, data_source_member(&c->arena, &source), m->shared.cluster_token);

    if (mark != SITE_MARK_NONE)
        return mark == SITE_MARK_FOREIGN;
    if (d->cluster_token != NULL)
        return strcmp(d->cluster_token, m->shared.cluster_token) != 0;
    return data->error == NULL && !stored_lists_overlap(c, data->facts.members,
                                                        ctl_text(c, "%s,%s,%s", managed_members_with_self(m),
                                                                 m->shared.members, m->shared.predecessors));
}

static struct point read_data(struct ctl *c, const struct managed *m, const struct old_disk *d)
{
    const struct managed_backup backup = managed_backup_of(m);
    const char *own_backup = d->backup != NULL && backup.is_local ? ctl_text(c, "file://%s", d->backup) : NULL;

    return point_in_directory(c, (struct point){.place = d->data,
                                                .wal_dir = d->wal_dir,
                                                .backup = backup,
                                                .completed_from = own_backup ?: backup.place});
}

static bool continues(const struct point *backup, const struct point *data)
{
    const Orloputl__Facts *b = &backup->facts, *d = &data->facts;

    if (backup->error != NULL || data->error != NULL)
        return backup->error == NULL;
    return (d->has_lost_cluster || id_of(d->cluster) == id_of(b->cluster)) && b->term >= d->term &&
           b->index > d->index && b->revision >= d->revision;
}

/* To name only the data gives up a local backup that is unreadable, or of another history. One that continues the data
 * still counts, and becomes the disk's `backup`. */
static const struct recovery_source *add_data(struct ctl *c, struct survey *s, struct old_disk *d)
{
    struct point p = read_data(c, s->host, d);
    struct recovery_source *source;

    if (d->backup == NULL && d->backup_beside != NULL) {
        const struct point beside = point_in_copied_backup(c, s->host, d->backup_beside);

        if (continues(&beside, &p)) {
            d->backup = d->backup_beside;
            p = read_data(c, s->host, d);
        }
    }
    source = add_point(c, s, &p, RECOVERY_DIRECTORY, d->data);
    source->lacks_own_backup = d->backup == NULL && managed_backup_of(s->host).is_local;
    source->is_stranger = is_stranger(c, s->host, d, &p);
    return source;
}

void stored_add_disk(struct ctl *c, struct survey *s, const struct old_disk *given)
{
    struct old_disk d = *given;
    const struct recovery_source *data = d.data == NULL ? NULL : add_data(c, s, &d);
    struct point backup;

    if (d.backup == NULL || s->options.ignores_backup)
        return;
    backup = point_in_copied_backup(c, s->host, d.backup);
    add_point(c, s, &backup, RECOVERY_BACKUP, d.backup)->files = data != NULL ? data->origin : NULL;
}

/* This host's own directory is a source already. To name it is to choose it over the claims of damaged members. */
void stored_add_given(struct ctl *c, struct survey *s)
{
    struct old_disk given[SURVEY_DIRECTORIES_MAX];

    for (size_t i = 0; i < c->line.arg_count; i++)
        given[i] = old_disk_require(c, c->line.args[i]);
    for (const struct old_disk *d = given; d < given + c->line.arg_count; d++)
        if (old_disk_is_of_host(c, d, s->host))
            s->options.overrules_claims |= d->data != NULL;
        else
            stored_add_disk(c, s, d);
}

void stored_add_files(struct ctl *c, struct survey *s)
{
    add_own_files(c, s);
    stored_add_given(c, s);
}

/* --- the result --- */

struct point stored_chosen_point(struct ctl *c, const struct survey *s)
{
    struct point chosen = *point_of(s->ranking.best);

    if (chosen.completed_from == NULL && chosen.kind == POINT_DIRECTORY)
        chosen.backup = managed_backup_of(s->host);
    SURVEY_EACH(source, s) {
        const struct point *p = point_of(source);

        chosen.facts.highest_revision = MAX(chosen.facts.highest_revision, plan_revision(source));
        if (p == NULL || p->kind != POINT_BACKUP)
            continue;
        chosen.facts.highest_revision = MAX(chosen.facts.highest_revision, p->facts.highest_revision);
        chosen.facts.clusters = ctl_text(c, "%s,%s", chosen.facts.clusters, p->facts.clusters);
        if (!p->backup.is_local) {
            chosen.facts.relatives = p->facts.relatives;
            chosen.facts.written_unix_ms = p->facts.written_unix_ms;
        }
    }
    return chosen;
}
