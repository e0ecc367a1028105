#include "cmd/orlopctl/past/point.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "admin/kept/kept.h"
#include "admin/managed/data_source.h"
#include "base/moment.h"
#include "base/os/clock.h"
#include "base/revision_raise.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/setup.h"
#include "server/dir/layout.h"

static struct point with_outcome(struct point p, const struct orloputl *u, enum orloputl_code code)
{
    p.code = code;
    if (code == ORLOPUTL_OK)
        p.warnings = u->message;
    else
        p.error = u->message;
    return p;
}

/* NULL: it was not given, or the command has no such flag. */
static const char *flag_of(const struct ctl *c, const char *name)
{
    return line_given(&c->line, name) ? line_text(&c->line, name) : NULL;
}

static bool is_on(const struct ctl *c, const char *name)
{
    return line_given(&c->line, name) && line_has(&c->line, name);
}

/* `init --recover` calls it --history, which is another flag of `get` and `du`. */
static const char *history_of(const struct ctl *c)
{
    return flag_of(c, line_given(&c->line, "recover") ? "history" : "backup-history");
}

const char *point_users(const struct ctl *c)
{
    const char *users = flag_of(c, "users");

    if (users != NULL && strcmp(users, "then") != 0 && strcmp(users, "now") != 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "--users must be then or now, not \"%s\"", users);
    return users;
}

static struct orloputl_backup source_of(struct ctl *c, const struct point *p)
{
    return (struct orloputl_backup){.target = p->place,
                                    .key_file = flag_of(c, "backup-key-file") ?: members_memory_file(c, p->backup.keys),
                                    .cluster = p->facts.cluster ?: flag_of(c, "cluster"),
                                    .history = p->facts.history ?: history_of(c),
                                    .bucket_as_of = flag_of(c, "bucket-as-of"),
                                    .goal = p->goal,
                                    .allows_diverged = is_on(c, "allow-diverged"),
                                    .allows_unencrypted = is_on(c, "allow-unencrypted"),
                                    .users = point_users(c),
                                    .serves_k3s = p->serves_k3s,
                                    .is_as_is = p->is_as_is};
}

const char *point_time(struct ctl *c, const char *text)
{
    const uint64_t now_ms = clock_unix_ms();
    uint64_t at_ms;
    char why[256];

    if (moment_parse(text, now_ms, &at_ms, why, sizeof why) != OK)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s", why);
    return at_ms == now_ms ? "now" : ctl_text(c, "@%013" PRIu64, at_ms);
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
    const char *named = flag_of(c, "backup-target") ?: "";

    if (*named != '\0' && strcmp(named, "none") != 0)
        return (struct point_places){.first = named, .reason = "as requested"};
    return (struct point_places){.first = backup.place,
                                 .reason = backup.is_local ? "this host's own" : "the cluster's target",
                                 .earlier = line_given(&c->line, "bucket-as-of") ? NULL : backup.earlier};
}

struct point point_in_backup(struct ctl *c, const struct managed *m, struct orloputl_goal goal, uint64_t running)
{
    const struct point_places places = point_places(c, m);
    struct point wanted = {.place = places.first,
                           .reason = places.reason,
                           .backup = managed_backup_of(m),
                           .goal = goal,
                           .serves_k3s = *m->shared.k3s_token != '\0'};
    const struct point found = in_place(c, wanted, running);
    struct point earlier;

    if (found.error == NULL || !is_in_past(goal) || places.earlier == NULL)
        return found;
    wanted.place = places.earlier;
    wanted.reason = "the cluster's target lacks that point";
    earlier = in_place(c, wanted, running);
    return earlier.error == NULL ? earlier : found;
}

struct point point_in_copied_backup(struct ctl *c, const struct managed *m, const char *dir)
{
    struct point wanted = {
        .place = ctl_text(c, "file://%s", dir), .reason = "as given", .backup = managed_backup_of(m)};

    wanted.backup.is_local = true;
    return in_place(c, wanted, 0);
}

static struct orloputl_dir dir_of(struct ctl *c, const struct point *p)
{
    return (struct orloputl_dir){p->place,          p->wal_dir,
                                 p->completed_from, p->completed_from == NULL ? NULL : source_of(c, p).key_file,
                                 .ends_log = true,  .is_in_use = p->is_in_use};
}

struct point point_in_directory(struct ctl *c, struct point wanted)
{
    struct orloputl u = {.arena = &c->arena, .environment = wanted.backup.environment};
    const enum orloputl_code code = orloputl_describe_dir(&u, dir_of(c, &wanted), &wanted.facts);

    wanted.kind = POINT_DIRECTORY;
    return with_outcome(wanted, &u, code);
}

static struct point in_snapshot(struct ctl *c, struct point wanted)
{
    struct orloputl u = {.arena = &c->arena};
    const enum orloputl_code code = orloputl_describe_snapshot(&u, wanted.place, &wanted.facts);

    wanted.kind = POINT_SNAPSHOT;
    return with_outcome(wanted, &u, code);
}

struct point point_at_path(struct ctl *c, const char *path)
{
    struct point p = {.place = path};
    struct data_source source;
    struct stat status;
    const char *why = stat(path, &status) != 0 ? strerror(errno) : data_source_find(&c->arena, path, &source);

    if (why != NULL)
        return (struct point){.place = path, .error = why, .code = ORLOPUTL_FAILED};
    p.place = source.path;
    if (data_source_is_directory(&source) && c->managed != NULL) {
        p.backup = managed_backup_of(c->managed);
        p.completed_from = p.backup.place;
    }
    p = data_source_is_directory(&source) ? point_in_directory(c, p) : in_snapshot(c, p);
    p.facts.unix_ms = (int64_t)status.st_mtime * 1000;
    return p;
}

const char *point_text(struct ctl *c, const struct point *p)
{
    const int64_t age_s = MAX(clock_unix_s() - p->facts.unix_ms / 1000, 0);
    const char *when = ctl_text(c, "%s, %" PRId64 "h%02" PRId64 "m%02" PRId64 "s ago",
                                local_time(c, p->facts.unix_ms / 1000), age_s / 3600, age_s / 60 % 60, age_s % 60);

    if (p->kind == POINT_DIRECTORY)
        return ctl_text(c, "all data in %s: revision %" PRId64 "%s%s", p->place, p->facts.revision,
                        p->facts.last_write_unix_ms == 0
                            ? ""
                            : ctl_text(c, ", last written %s", local_time(c, p->facts.last_write_unix_ms / 1000)),
                        p->facts.is_damaged ? ", which is as far as its damaged files reach" : "");
    if (p->kind == POINT_SNAPSHOT)
        return ctl_text(c, "the snapshot %s: revision %" PRId64 ", in a file of %s", p->place, p->facts.revision, when);
    if (p->goal.time != NULL)
        return ctl_text(c, "the backup in %s (%s) as of %s", p->place, p->reason, when);
    return ctl_text(c, "the backup in %s (%s): revision %" PRId64 ", %s %s", p->place, p->reason, p->facts.revision,
                    p->goal.has_revision ? "written before" : "as of", when);
}

void point_note_access(struct setup *s, const char *lines)
{
    if (*lines != '\0')
        setup_note(s, ctl_text(s->c, "%.*s", (int)strlen(lines) - 1, lines));
}

void point_preview_access(struct setup *s, const struct point *p)
{
    const struct orloputl_backup source = source_of(s->c, p);
    struct orloputl u = host_orloputl();
    const char *lines = "";
    enum orloputl_code code;

    fputs("Comparing the users of that point with the newest in the backup.\n", stderr);
    u.environment = p->backup.environment;
    code = orloputl_preview_access(&u, &source, &lines);
    /* The restore works on another disk than $TMPDIR, and applies the same rules itself. */
    if (code == ORLOPUTL_FAILED)
        lines =
            ctl_text(s->c, "This plan cannot show how the users differ from the newest in the backup: %s\n", u.message);
    else
        host_require(&u, code);
    point_note_access(s, lines);
}

static void export_directory(struct ctl *c, const struct point *p, const char *file)
{
    struct orloputl u = host_orloputl();
    enum orloputl_code code;

    if (p->completed_from != NULL)
        u.environment = p->backup.environment;
    code = orloputl_export(&u, dir_of(c, p), file, NULL);
    host_end_if_interrupted();
    if (code != ORLOPUTL_OK)
        ctl_fail(CTL_ERROR, "cannot read %s: %s", p->place, u.message);
}

static const char *restore_backup(struct ctl *c, const struct point *p, const struct orloputl_member *member)
{
    const struct orloputl_backup source = source_of(c, p);
    struct orloputl u = host_orloputl();
    struct orloputl_facts restored = {0};
    enum orloputl_code code;

    u.environment = p->backup.environment;
    code = orloputl_restore_backup(&u, &source, member, &restored);
    if (code != ORLOPUTL_OK && p->fallback != NULL)
        u.message = ctl_text(c, "%s\n%s", u.message, p->fallback);
    host_require(&u, code);
    return ctl_text(c, "Restored revision %" PRId64 ", as of %s", restored.revision,
                    local_time(c, restored.unix_ms / 1000));
}

/* orloputl adds at least this, and then rises to the clock, which covers restores that nothing here knows of. */
static int64_t least_bump(const struct orloputl_facts *f, int64_t seen)
{
    const int64_t known = MAX(MAX(seen, f->highest_revision), f->revision);

    if (revision_is_behind_clock(known, clock_unix_ms()))
        return known - f->revision + 1;
    return known - f->revision_min + REVISION_BUMP_OF_RESTORE;
}

const char *point_stage(struct setup *s, struct point p, int64_t seen)
{
    const char *exported = managed_state_path(&s->m, SETUP_SCRATCH "/snapshot.db");
    struct orloputl_member member = setup_stage_member(s);
    struct orloputl u = host_orloputl();

    assert(p.error == NULL);
    member.bump = least_bump(&p.facts, seen);
    if (p.kind == POINT_BACKUP)
        return restore_backup(s->c, &p, &member);
    if (p.kind == POINT_DIRECTORY)
        export_directory(s->c, &p, exported);
    host_require(&u, orloputl_restore_snapshot(&u, p.kind == POINT_DIRECTORY ? exported : p.place, &member));
    local_remove(exported);
    if (p.kind == POINT_DIRECTORY && !p.facts.is_damaged)
        local_write(ctl_text(s->c, "%s/" DIR_ORIGIN_PATH, member.data_dir), kept_identity(&s->c->arena, p.place), 0644);
    return NULL;
}

struct point point_of_staged(struct setup *s)
{
    struct point p = {.kind = POINT_DIRECTORY, .place = managed_state_path(&s->m, SETUP_SCRATCH "/data")};
    struct orloputl u = {.arena = &s->c->arena};

    if (orloputl_describe_dir(&u, (struct orloputl_dir){.data_dir = p.place}, &p.facts) != ORLOPUTL_OK)
        ctl_fail(CTL_ERROR, "cannot read the new data: %s", u.message);
    return p;
}

/* Only the same history has known the point's leases. */
const char *point_take_newest_access(struct setup *s, const struct point *p)
{
    const struct orloputl_newest newest = {.snapshot = managed_state_path(&s->m, SETUP_SCRATCH "/newest.db"),
                                           .users = point_users(s->c),
                                           .keeps_leases = history_of(s->c) != NULL ||
                                                           strcmp(p->facts.cluster, p->newest->facts.cluster) != 0,
                                           .takes = true,
                                           .serves_k3s = p->serves_k3s,
                                           .is_stopped = true};
    struct orloputl u = host_orloputl();
    const char *lines = "";

    export_directory(s->c, p->newest, newest.snapshot);
    host_require(&u, orloputl_compare_access(&u, managed_state_path(&s->m, SETUP_SCRATCH "/data"), &newest, &lines));
    local_remove(newest.snapshot);
    return lines;
}
