#include "cmd/orlopctl/restore/point.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/moment.h"
#include "base/os/clock.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/setup.h"
#include "server/dir/layout.h"

enum { REVISION_BUMP = 1000000000 };

static struct point with_outcome(struct point p, const struct orloputl *u, enum orloputl_code code)
{
    if (code == ORLOPUTL_OK)
        p.warnings = u->message;
    else
        p.error = u->message;
    return p;
}

/* NULL: it was not given. */
static const char *flag_of(const struct ctl *c, const char *name)
{
    return line_given(&c->line, name) ? line_text(&c->line, name) : NULL;
}

static struct orloputl_backup source_of(struct ctl *c, const struct point *p)
{
    return (struct orloputl_backup){.target = p->place,
                                    .key_file = flag_of(c, "backup-key-file") ?: members_memory_file(c, p->backup.keys),
                                    .cluster = p->facts.cluster ?: flag_of(c, "cluster"),
                                    .history = p->facts.history ?: flag_of(c, "history"),
                                    .bucket_as_of = flag_of(c, "bucket-as-of"),
                                    .goal = p->goal,
                                    .allows_diverged = line_has(&c->line, "allow-diverged"),
                                    .allows_unencrypted = line_has(&c->line, "allow-unencrypted")};
}

const char *point_time(struct ctl *c, const char *text)
{
    const uint64_t now_ms = clock_unix_ms();
    struct moment moment;
    char why[256];

    if (moment_parse(text, now_ms, &moment, why, sizeof why) != OK)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s", why);
    return moment.from_ms == now_ms ? "now" : ctl_text(c, "@%013" PRIu64, moment.from_ms);
}

static bool is_in_past(struct orloputl_goal goal)
{
    return goal.time != NULL ? strcmp(goal.time, "now") != 0 : goal.has_revision;
}

/* A point in the past may be from before a restore, which has changed the cluster's ID. */
static struct point in_place(struct ctl *c, struct point p, uint64_t running)
{
    struct orloputl u = {.arena = &c->arena, .environment = p.backup.environment};
    struct orloputl_backup source = source_of(c, &p);
    const bool prefers_running = running != 0 && source.cluster == NULL && source.history == NULL;
    enum orloputl_code code;

    if (prefers_running)
        source.cluster = ctl_text(c, "%" PRIx64, running);
    code = orloputl_find_point(&u, &source, p.backup.id, &p.facts);
    if (code == ORLOPUTL_OTHER_CLUSTERS && prefers_running && is_in_past(p.goal)) {
        source.cluster = NULL;
        code = orloputl_find_point(&u, &source, p.backup.id, &p.facts);
    }
    return with_outcome(p, &u, code);
}

struct point_places point_places(struct ctl *c, const struct managed *m)
{
    const struct managed_backup backup = managed_backup_of(m);
    const char *named = line_text(&c->line, "backup-target");

    if (*named != '\0' && strcmp(named, "none") != 0)
        return (struct point_places){.first = named, .reason = "as requested"};
    return (struct point_places){.first = backup.place,
                                 .reason = backup.is_local ? "this host's own" : "the cluster's target",
                                 .earlier = line_given(&c->line, "bucket-as-of") ? NULL : backup.earlier};
}

struct point point_in_backup(struct ctl *c, const struct managed *m, struct orloputl_goal goal, uint64_t running)
{
    const struct point_places places = point_places(c, m);
    struct point wanted = {
        .place = places.first, .reason = places.reason, .backup = managed_backup_of(m), .goal = goal};
    const struct point found = in_place(c, wanted, running);
    struct point earlier;

    if (found.error == NULL || !is_in_past(goal) || places.earlier == NULL)
        return found;
    wanted.place = places.earlier;
    wanted.reason = "the cluster's target lacks that point";
    earlier = in_place(c, wanted, running);
    return earlier.error == NULL ? earlier : found;
}

/* orloputl reads a data directory, so a kept member gets a temporary one, with a link to it. A damaged one
 * is rebuilt beside its files, which a link does not allow, so it is copied. */
struct view {
    struct orloputl_dir dir;
    bool is_temporary;
};

/* A separate WAL is kept in a subdirectory with the member's suffix (server/dir/replace.h). */
static const char *kept_wal_dir(struct ctl *c, const char *member)
{
    const char *note = whole_file_text(&c->arena, ctl_text(c, "%s/" DIR_WAL_NOTE_NAME, member));

    if (note == NULL || local_exists(ctl_text(c, "%s/" DIR_WAL_NAME "/" DIR_INCARNATION_NAME, member)))
        return "";
    return ctl_text(c, "%.*s/%s", (int)strcspn(note, "\n"), note, text_after(basename(member), "member.") ?: "");
}

static bool is_kept_member(struct ctl *c, const char *path)
{
    return local_exists(ctl_text(c, "%s/" DIR_FORMAT_NAME, path));
}

static void view_close(const struct view *v)
{
    if (v->is_temporary)
        (void)whole_file_remove_tree(v->dir.data_dir);
}

static struct view view_open(struct ctl *c, const struct point *p)
{
    struct view v = {
        .dir = {p->place, p->wal_dir, p->completed_from, p->completed_from == NULL ? NULL : source_of(c, p).key_file}};
    char member[PATH_MAX], *dir = text_printf(&c->arena, "%s/orlopctl-XXXXXX", getenv("TMPDIR") ?: "/tmp");
    struct subprocess place;

    if (!is_kept_member(c, p->place))
        return v;
    if (realpath(p->place, member) == NULL || mkdtemp(dir) == NULL)
        ctl_fail(CTL_IO, "cannot link to %s from %s: %s", p->place, dir, strerror(errno));
    v.dir.data_dir = dir;
    v.dir.wal_dir = kept_wal_dir(c, member);
    v.is_temporary = true;
    place = (struct subprocess){.words = WORDS(p->needs_copy ? "cp" : "ln", p->needs_copy ? "-a" : "-s", member,
                                               ctl_text(c, "%s/member", dir))};
    if (!subprocess_run(&c->arena, &place)) {
        view_close(&v);
        ctl_fail(CTL_IO, "cannot read %s through %s: %s. TMPDIR selects another directory", p->place, dir, place.error);
    }
    return v;
}

static struct point describe_path(struct ctl *c, struct point p)
{
    struct orloputl u = {.arena = &c->arena, .environment = p.backup.environment};
    struct stat status;
    enum orloputl_code code;

    if (stat(p.place, &status) != 0)
        return (struct point){.place = p.place, .error = strerror(errno)};
    p.kind = S_ISDIR(status.st_mode) ? POINT_DIRECTORY : POINT_SNAPSHOT;
    if (p.kind == POINT_SNAPSHOT) {
        code = orloputl_describe_snapshot(&u, p.place, &p.facts);
    } else {
        const struct view v = view_open(c, &p);

        code = orloputl_describe_dir(&u, v.dir, &p.facts);
        view_close(&v);
    }
    p.facts.unix_ms = (int64_t)status.st_mtime * 1000;
    return with_outcome(p, &u, code);
}

struct point point_at_path(struct ctl *c, const char *path)
{
    const struct point found = describe_path(c, (struct point){.place = path});
    struct point copied = {.place = path, .needs_copy = true};

    if (found.error == NULL || !is_kept_member(c, path))
        return found;
    if (c->managed != NULL) {
        copied.backup = managed_backup_of(c->managed);
        copied.completed_from = copied.backup.place;
    }
    return describe_path(c, copied);
}

struct point point_in_member(struct ctl *c, const struct managed *m, const struct point *backup)
{
    struct point p = {.place = m->data_dir, .wal_dir = m->wal_dir};

    if (backup != NULL) {
        p.backup = backup->backup;
        p.completed_from = backup->place;
    }
    return describe_path(c, p);
}

const char *point_text(struct ctl *c, const struct point *p)
{
    const int64_t age_s = MAX(clock_unix_s() - p->facts.unix_ms / 1000, 0);
    const char *when = ctl_text(c, "%s, %" PRId64 "h%02" PRId64 "m%02" PRId64 "s ago",
                                local_time(c, p->facts.unix_ms / 1000), age_s / 3600, age_s / 60 % 60, age_s % 60);

    if (p->kind == POINT_DIRECTORY)
        return ctl_text(c, "all data in %s: revision %" PRId64, p->place, p->facts.revision);
    if (p->kind == POINT_SNAPSHOT)
        return ctl_text(c, "the snapshot %s: revision %" PRId64 ", in a file of %s", p->place, p->facts.revision, when);
    if (p->goal.time != NULL)
        return ctl_text(c, "the backup in %s (%s) as of %s", p->place, p->reason, when);
    return ctl_text(c, "the backup in %s (%s): revision %" PRId64 ", %s %s", p->place, p->reason, p->facts.revision,
                    p->goal.has_revision ? "written before" : "as of", when);
}

static void export_directory(struct ctl *c, const struct point *p, const char *file)
{
    const struct view v = view_open(c, p);
    struct orloputl u = host_orloputl();
    enum orloputl_code code;

    if (p->completed_from != NULL)
        u.environment = p->backup.environment;
    code = orloputl_export(&u, v.dir, file, NULL);
    view_close(&v);
    host_end_if_interrupted();
    if (code != ORLOPUTL_OK)
        ctl_fail(CTL_ERROR, "cannot read %s: %s", p->place, u.message);
}

static const char *restore_backup(struct ctl *c, const struct point *p, const struct orloputl_member *member)
{
    const struct orloputl_backup source = source_of(c, p);
    struct orloputl u = host_orloputl();
    struct orloputl_facts restored = {0};

    u.environment = p->backup.environment;
    host_require(&u, orloputl_restore_backup(&u, &source, member, &restored));
    if (restored.revision == 0) /* the package of orloputl may be older */
        return "Restored the backup";
    return ctl_text(c, "Restored revision %" PRId64 ", as of %s", restored.revision,
                    local_time(c, restored.unix_ms / 1000));
}

/* The time covers restores that nothing here knows of, and the bump a clock that is behind. */
const char *point_stage(struct setup *s, struct point p, int64_t seen)
{
    const char *exported = managed_state_path(&s->m, SETUP_SCRATCH "/snapshot.db");
    struct orloputl_member member = setup_stage_member(s);
    struct orloputl u = host_orloputl();

    assert(p.error == NULL);
    member.bump = MAX(seen, p.facts.highest_revision) - p.facts.revision_min + REVISION_BUMP;
    if (p.kind == POINT_BACKUP)
        return restore_backup(s->c, &p, &member);
    if (p.kind == POINT_DIRECTORY)
        export_directory(s->c, &p, exported);
    host_require(&u, orloputl_restore_snapshot(&u, p.kind == POINT_DIRECTORY ? exported : p.place, &member));
    local_remove(exported);
    return NULL;
}

struct point point_of_staged(struct setup *s)
{
    const struct point p = point_at_path(s->c, managed_state_path(&s->m, SETUP_SCRATCH "/data"));

    if (p.error != NULL)
        ctl_fail(CTL_ERROR, "cannot read the new data: %s", p.error);
    return p;
}
