#include "cmd/orlopctl/cluster/init_sources.h"

#include <inttypes.h>
#include <sys/param.h>

#include "admin/managed/site_mark.h"
#include "base/os/shell.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/recover/old_disk.h"
#include "cmd/orlopctl/recover/recover.h"

/* --- this host's data --- */

/* For a host that has lost its settings. Clusters that were founded alike may have the same ID. */
static bool is_of_cluster(struct setup *s, const struct point *data, const struct point *backup)
{
    const char *id = data->facts.cluster;

    if (site_mark_read(&s->c->arena, managed_data_path(&s->m, "member"), s->m.shared.cluster_token) ==
        SITE_MARK_FOREIGN)
        return false;
    if (backup->error != NULL)
        return stored_lists_overlap(s->c, data->facts.members, s->m.shared.members);
    return strcmp(id, backup->facts.cluster) == 0 ||
           ((*shared_get(&s->m.shared, ctl_text(s->c, SHARED_REPLACES "%s", id)) != '\0' ||
             stored_lists_overlap(s->c, id, backup->facts.relatives)) &&
            stored_lists_overlap(s->c, data->facts.members, backup->facts.members));
}

/* On a host without settings, data that is not this cluster's is no source. The checks of the host refuse it. */
static void survey_own_data(struct member_setup *ms, struct survey *v, const struct point *backup, bool is_named)
{
    struct setup *s = ms->s;
    const struct line *l = &s->c->line;
    struct point data;

    if (!stored_has_own_files(&s->m) || (s->old != NULL && is_named))
        return;
    data = stored_read_own(s->c, v, s->old == NULL || line_given(l, "backup-target") ? backup : NULL);
    if (data.error == NULL && data.facts.revision <= 1 && data.facts.backup_problem == NULL)
        return;
    ms->owns_data = s->old == NULL && data.error == NULL && is_of_cluster(s, &data, backup);
    if ((s->old != NULL || ms->owns_data) && !is_named)
        stored_add_own(s->c, v, &data, RECOVERY_DIRECTORY);
}

/* Log positions compare only within a cluster. If a flag names the history, this host's data may be a fork of it, or of
 * a cluster that was replaced since, so the time must agree. */
static bool is_newer_than_backup(struct setup *s, const Orloputl__Facts *own, const struct point *named)
{
    const struct line *l = &s->c->line;
    const struct point end = point_in_backup(s->c, &s->m, (Orloputl__Moment){}, 0);
    const bool is_later = own->last_write_unix_ms > MAX(named->facts.written_unix_ms, end.facts.written_unix_ms);

    if (end.error != NULL || strcmp(own->cluster, end.facts.cluster) != 0)
        return own->revision > 1 && is_later;
    if (!is_later && (line_given(l, "history") || line_given(l, "cluster")))
        return false;
    return own->term >= end.facts.term && own->index > end.facts.index;
}

/* A named point gives up the keys of this host's data, but not its users. NULL: the backup has the newest ones. */
static const struct point *newer_own_data(struct member_setup *ms, const struct survey *v, const struct point *named)
{
    struct setup *s = ms->s;
    struct point own;

    if (!stored_has_own_files(&s->m) || (s->old == NULL && !ms->owns_data))
        return NULL;
    own = stored_read_own(s->c, v, NULL);
    if (own.error != NULL) {
        setup_note(s, "This host's data cannot be read, so changes of users that the backup lacks are lost.");
        return NULL;
    }
    if (!is_newer_than_backup(s, &own.facts, named))
        return NULL;
    return memcpy(arena_alloc(&s->c->arena, sizeof own), &own, sizeof own);
}

/* On a new host, a local backup that does not exist has not been copied. */
static bool is_given_up(const struct setup *s, const struct point *backup)
{
    return backup->error != NULL && backup->backup.is_local &&
           (strcmp(line_text(&s->c->line, "backup-target"), "none") == 0 ||
            (s->old == NULL && !local_exists(s->m.backup_dir)));
}

/* --- the disk that holds the recovery file --- */

static bool is_from(const struct recovery_source *first, const struct recovery_source *source)
{
    return source != NULL && source >= first;
}

static bool adds_writes(const struct recovery_source *source, const struct recovery_source *chosen)
{
    return chosen == NULL || source_is_of_other_cluster(source, chosen) ||
           log_end_is_newer(&source->report.end, &chosen->report.end);
}

/* What that disk would add to the survey; NULL: nothing. Without its settings, what cannot be read may be any data. */
static const char *compare_disk(struct ctl *c, const struct survey *v, const struct old_disk *d)
{
    struct survey *with = memcpy(arena_alloc(&c->arena, sizeof *with), v, sizeof *with);
    const struct recovery_source *first = with->sources + with->source_count;
    const struct ranking *r = &with->ranking;

    stored_add_disk(c, with, d);
    survey_rank(c, with);
    if (r->verdict == RANKING_FOREIGN)
        return NULL;
    if (r->verdict == RANKING_FORKED && (is_from(first, r->best) || is_from(first, r->cause)))
        return "has data of another history, which may be newer";
    if (is_from(first, r->best) && adds_writes(r->best, v->ranking.best))
        return ctl_text(c, "has newer data, up to revision %" PRId64 "%s", plan_revision(r->best),
                        plan_last_write(c, r->best));
    if (r->verdict == RANKING_UNKNOWN && is_from(first, r->cause) && d->cluster_token != NULL)
        return "has data that may be newer, but cannot be read now";
    return NULL;
}

/* It may be the wrong disk, or hold writes that are meant to be undone, so it is never chosen unasked. NULL: there is
 * nothing to say. */
static const char *unnamed_disk_advice(struct ctl *c, const struct survey *v)
{
    const char *file = line_text(&c->line, "recover"), *finding;
    const struct old_disk d = old_disk_holding(c, file);
    const char *dirs[SURVEY_DIRECTORIES_MAX + 1] = {d.path};

    if (d.path == NULL || old_disk_is_of_host(c, &d, v->host) || c->line.arg_count == SURVEY_DIRECTORIES_MAX)
        return NULL;
    for (size_t i = 0; i < c->line.arg_count; i++) {
        dirs[i + 1] = c->line.args[i];
        if (d.data != NULL && strcmp(old_disk_at(c, c->line.args[i]).data ?: "", d.data) == 0)
            return NULL;
    }
    finding = compare_disk(c, v, &d);
    return finding == NULL ? NULL
                           : ctl_text(c, "%s, which holds the recovery file, %s. To use that data, run `%s` instead",
                                      d.path, finding, old_disk_command(c, d.recovery_file ?: file, dirs));
}

/* --- the choice --- */

/* NULL: none is a source. */
static const struct recovery_source *own_data(const struct survey *v)
{
    SURVEY_EACH(source, v)
        if (source->kind == RECOVERY_DIRECTORY && source->is_own)
            return source;
    return NULL;
}

static bool is_given(const struct recovery_source *source, const struct point *backup)
{
    return source->kind != RECOVERY_MEMBER && !source->is_own &&
           ((const struct point *)source->origin)->place != backup->place;
}

static struct condition unread_local_backup(struct ctl *c, const char *url, const char *reason)
{
    return (struct condition){
        CONDITION_RECOVERY_FILES_UNREAD,
        .facts = {.path = text_after(url, "file://"),
                  .reason = ctl_text(c, "%s. To go on without it, name only the data directory beside it", reason)}};
}

/* Of a given directory, or of its backup. */
static struct condition given_obstacle_of(struct ctl *c, const struct survey *v, const struct point *backup)
{
    const struct ranking *r = &v->ranking;
    const struct recovery_source *cause = r->cause;
    const struct point *p = cause->origin;
    const char *reason = p->facts.backup_problem ?: "the damaged data needs it";

    if (r->verdict == RANKING_FORKED)
        return (struct condition){CONDITION_HOST_DISK_UNRELATED, .facts = refusal_fork_facts(c, r)};
    if (cause->kind == RECOVERY_BACKUP)
        return unread_local_backup(c, p->place, cause->problem);
    if (cause->lacks_own_backup || (cause->problem != NULL && cause->remains != REMAINS_NEED_BACKUP))
        return (struct condition){0};
    if (backup->backup.is_local)
        return unread_local_backup(c, p->completed_from, reason);
    return (struct condition){CONDITION_HOST_BACKUP_UNREAD,
                              .facts = {.url = backup->place, .reason = backup->error ?: reason}};
}

/* The flags of this command give a source up in other ways than those of `recover`. */
static struct condition obstacle_of(struct ctl *c, const struct survey *v, const struct point *backup)
{
    const struct ranking *r = &v->ranking;
    const struct recovery_source *own = own_data(v);

    if (r->verdict != RANKING_UNKNOWN && r->verdict != RANKING_FORKED)
        return (struct condition){0};
    if (is_given(r->cause, backup) || (r->verdict == RANKING_FORKED && is_given(r->best, backup)))
        return given_obstacle_of(c, v, backup);
    if (r->verdict == RANKING_UNKNOWN && r->cause->kind == RECOVERY_BACKUP)
        return (struct condition){CONDITION_HOST_BACKUP_UNREAD,
                                  .facts = {.url = backup->place, .reason = backup->error}};
    if (r->verdict == RANKING_UNKNOWN && r->cause == own)
        return (struct condition){
            CONDITION_HOST_DATA_UNREAD,
            .facts = {.reason = own->problem ?: "it is damaged, and its backup failed to complete it",
                      .history = backup->facts.history}};
    if (r->verdict == RANKING_FORKED && (r->cause == own || r->best == own) && backup->error == NULL)
        return (struct condition){CONDITION_HOST_DATA_UNRELATED,
                                  .facts = {.revision = ctl_text(c, "%" PRId64, plan_revision(own)),
                                            .other = ctl_text(c, "%" PRId64, backup->facts.revision),
                                            .history = backup->facts.history}};
    return (struct condition){0};
}

/* `disk_advice` may be NULL. */
static _Noreturn void refuse(struct ctl *c, const struct survey *v, const struct point *backup, const char *disk_advice)
{
    const struct ranking *r = &v->ranking;
    const struct recovery_source *own = own_data(v);
    const struct condition obstacle = obstacle_of(c, v, backup);

    if (backup->error != NULL && !ranking_guards(r) &&
        (r->verdict == RANKING_NO_DATA || (c->line.arg_count == 0 && (own == NULL || own->problem != NULL)))) {
        if (disk_advice != NULL)
            ctl_fail(CTL_ERROR, "cannot read the backup in %s: %s\n%s", backup->place, backup->error, disk_advice);
        (void)init_require_point(*backup);
    }
    ctl_fail(CTL_ERROR, "nothing was changed: %s",
             obstacle.id != CONDITION_NONE ? condition_message(&c->arena, &obstacle, &installation_by_init)
                                           : refusal_of(c, v));
}

static struct survey *survey_old_members(struct setup *s, const struct point *backup, bool is_named)
{
    struct ctl *c = s->c;
    struct survey *v = arena_zalloc(&c->arena, sizeof *v);

    v->host = &s->m;
    v->options = (struct recovery_options){.only_founds = true, .overrules_claims = is_named};
    members_authenticate(c, &s->m, true);
    if (s->old != NULL)
        survey_add_own_peer(c, v)->is_former = true;
    survey_add_former_peers(
        c, v, backup->error == NULL && *backup->facts.members != '\0' ? backup->facts.members : s->m.shared.members);
    survey_members(c, v);
    return v;
}

/* The plan reads only the names in a backup, so its restore may still find damage. NULL: no directory has data. */
static const char *fallback_advice(struct ctl *c, const struct survey *v)
{
    const struct recovery_source *newest = NULL;
    const struct point *p;

    SURVEY_EACH(source, v)
        if (source->kind == RECOVERY_DIRECTORY && source->problem == NULL && adds_writes(source, newest))
            newest = source;
    if (newest == NULL)
        return NULL;
    p = newest->origin;
    return ctl_text(c,
                    "If the backup is damaged, the data in %s still has revision %" PRId64 ". To keep it, run "
                    "`orloputl export --salvage --data-dir %s%s FILE`, and go on with that snapshot as in "
                    "docs/operate/no-backup.md",
                    p->place, plan_revision(newest), shell_word(&c->arena, p->place),
                    p->wal_dir == NULL || *p->wal_dir == '\0'
                        ? ""
                        : ctl_text(c, " --wal-dir %s", shell_word(&c->arena, p->wal_dir)));
}

struct point init_choose_point(struct member_setup *ms, const struct point *backup, bool is_named)
{
    struct setup *s = ms->s;
    struct ctl *c = s->c;
    struct survey *v = survey_old_members(s, backup, is_named);
    const char *disk_advice;
    struct point chosen;

    if (is_named && (v->ranking.verdict == RANKING_MEMBER_RUNS || v->ranking.verdict == RANKING_HAS_LEADER))
        ctl_fail(
            CTL_ERROR,
            "nothing was changed: the member %s still runs. To take its cluster back to that point, run `orlopctl "
            "restore --whole-cluster` there, with --time or --rev. If it has no quorum, stop orlop on every server, "
            "and repeat this command. To only test the backup, pass --rehearse",
            v->ranking.cause->name);
    if (ranking_guards(&v->ranking))
        refuse(c, v, backup, NULL);
    survey_own_data(ms, v, backup, is_named);
    stored_add_given(c, v);
    if (!is_given_up(s, backup))
        stored_add_backup(c, v, backup);
    if (own_data(v) != NULL || c->line.arg_count > 0)
        survey_members(c, v);
    survey_rank(c, v);
    if (c->line.arg_count > 0)
        plan_print_sources(c, v);
    disk_advice = is_named || ranking_guards(&v->ranking) ? NULL : unnamed_disk_advice(c, v);
    if (!ranking_acts(&v->ranking))
        refuse(c, v, backup, disk_advice);
    if (disk_advice != NULL)
        setup_note(s, ctl_text(c, "WARNING: this plan leaves data out. %s.", disk_advice));
    chosen = stored_chosen_point(c, v);
    chosen.fallback = fallback_advice(c, v);
    if (is_named && chosen.error == NULL) {
        chosen.newest = newer_own_data(ms, v, &chosen);
        chosen.is_as_is = chosen.newest != NULL;
    }
    return init_require_point(chosen);
}

struct point init_require_point(struct point p)
{
    if (p.error != NULL)
        ctl_fail(
            CTL_ERROR,
            "cannot read the backup in %s: %s\nIf it is on a lost server's disk, mount that, and add its directory to "
            "this "
            "command, which then also reads the newer data there. If it is on another disk or a share, mount that. "
            "An unknown key means that a newer recovery file exists. For another "
            "place or other credentials, pass --backup-target; that place must already have the backup. If someone "
            "has changed a versioned bucket, pass --bucket-as-of TIME%s",
            p.place, p.error,
            p.backup.earlier == NULL ? ". If it is lost for good, see docs/operate/no-backup.md"
                                     : ". Only if that backup is lost: this host has an outdated local one, for "
                                       "which you pass --backup-target none");
    if (*p.warnings != '\0')
        fprintf(stderr, "%s\n", p.warnings);
    return p;
}
