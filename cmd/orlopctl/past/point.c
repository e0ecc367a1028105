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

static struct point with_facts(struct ctl *c, struct point p, Orloputl__Request q)
{
    struct orloputl u = {.arena = &c->arena, .environment = p.backup.environment};
    Orloputl__Result result;

    p.code = call_for(&u, q, &result);
    p.error = p.code == ORLOPUTL_OK ? NULL : u.message;
    if (p.code == ORLOPUTL_OK) {
        p.facts = *result.facts;
        p.warnings = u.message;
    }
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

Orloputl__Backup *point_source(struct ctl *c, const struct point *p)
{
    const char *key_file = flag_of(c, "backup-key-file") ?: c->saved.backup_key_file;
    const bool has_own_keys = key_file == NULL && p->backup.keys != NULL;
    struct {
        Orloputl__Backup backup;
        Orloputl__Moment moment;
        Orloputl__Running running;
    } *copy = arena_alloc(&c->arena, sizeof *copy);

    copy->moment = p->goal;
    copy->running = p->running;
    copy->backup = (Orloputl__Backup){.target = p->place,
                                      .key_file = has_own_keys ? members_memory_file(c, p->backup.keys) : key_file,
                                      .cluster = p->facts.cluster ?: flag_of(c, "cluster"),
                                      .history = p->facts.history ?: history_of(c),
                                      .bucket_as_of = flag_of(c, "bucket-as-of"),
                                      .moment = &copy->moment,
                                      .uses_instance_role = is_on(c, "backup-s3-instance-role"),
                                      .allows_diverged = is_on(c, "allow-diverged"),
                                      .allows_unencrypted = is_on(c, "allow-unencrypted"),
                                      .hides_key_file = has_own_keys,
                                      .running = &copy->running};
    return &copy->backup;
}

static Orloputl__Users users_of(const struct ctl *c, const struct point *p)
{
    return (Orloputl__Users){.choice = point_users(c), .serves_k3s = p->serves_k3s, .is_as_is = p->is_as_is};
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

static bool is_in_past(Orloputl__Moment goal)
{
    return goal.time != NULL ? strcmp(goal.time, "now") != 0 : goal.has_revision;
}

static struct point in_place(struct ctl *c, struct point p)
{
    return with_facts(c, p,
                      (Orloputl__Request){.operation = ORLOPUTL__OPERATION__FIND,
                                          .backup = point_source(c, &p),
                                          .state_id = p.backup.id});
}

struct point point_again(struct ctl *c, const struct point *p)
{
    struct point wanted = *p;

    wanted.facts = (Orloputl__Facts){};
    return in_place(c, wanted);
}

struct point point_at_place(struct ctl *c, const char *place, uint64_t running)
{
    const struct managed_backup own =
        c->managed == NULL ? (struct managed_backup){.place = ""} : managed_backup_of(c->managed);
    struct point p = {.place = place, .running.cluster = running};

    if (strcmp(place, own.place) == 0 || strcmp(place, own.earlier ?: "") == 0)
        p.backup = own;
    return p;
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

struct point point_in_backup(struct ctl *c, const struct managed *m, Orloputl__Moment goal, uint64_t running)
{
    const struct point_places places = point_places(c, m);
    struct point wanted = {.place = places.first,
                           .reason = places.reason,
                           .backup = managed_backup_of(m),
                           .goal = goal,
                           .running.cluster = running,
                           .serves_k3s = *m->shared.k3s_token != '\0'};
    const struct point found = in_place(c, wanted);
    struct point earlier;

    if (found.error == NULL || !is_in_past(goal) || places.earlier == NULL)
        return found;
    wanted.place = places.earlier;
    wanted.reason = "the cluster's target lacks that point";
    earlier = in_place(c, wanted);
    return earlier.error == NULL ? earlier : found;
}

struct point point_in_copied_backup(struct ctl *c, const struct managed *m, const char *dir)
{
    struct point wanted = {
        .place = ctl_text(c, "file://%s", dir), .reason = "as given", .backup = managed_backup_of(m)};

    wanted.backup.is_local = true;
    return in_place(c, wanted);
}

static Orloputl__Request request_of_directory(struct ctl *c, const struct point *p, Orloputl__Operation operation)
{
    Orloputl__Request q = {.operation = operation, .dir = arena_alloc(&c->arena, sizeof *q.dir)};

    *q.dir = (Orloputl__Dir){.data_dir = p->place, .wal_dir = p->wal_dir, .ends_log = true, .is_in_use = p->is_in_use};
    if (p->completed_from != NULL) {
        q.backup = point_source(c, p);
        q.backup->target = p->completed_from;
    }
    return q;
}

struct point point_in_directory(struct ctl *c, struct point wanted)
{
    wanted.kind = POINT_DIRECTORY;
    return with_facts(c, wanted, request_of_directory(c, &wanted, ORLOPUTL__OPERATION__DESCRIBE_DIR));
}

static struct point in_snapshot(struct ctl *c, struct point wanted)
{
    wanted.kind = POINT_SNAPSHOT;
    return with_facts(c, wanted,
                      (Orloputl__Request){.operation = ORLOPUTL__OPERATION__DESCRIBE_SNAPSHOT, .file = wanted.place});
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
    Orloputl__Users users = users_of(s->c, p);
    const Orloputl__Request q = {
        .operation = ORLOPUTL__OPERATION__PREVIEW_ACCESS, .backup = point_source(s->c, p), .users = &users};
    struct orloputl u = host_orloputl();
    Orloputl__Result result;
    enum orloputl_code code;

    fputs("Comparing the users of that point with the newest in the backup.\n", stderr);
    u.environment = p->backup.environment;
    code = call_for(&u, q, &result);
    /* The restore works on another disk than $TMPDIR, and applies the same rules itself. */
    if (code == ORLOPUTL_FAILED)
        result.access =
            ctl_text(s->c, "This plan cannot show how the users differ from the newest in the backup: %s\n", u.message);
    else
        host_require(&u, code);
    point_note_access(s, result.access);
}

static void export_directory(struct ctl *c, const struct point *p, const char *file)
{
    Orloputl__Request q = request_of_directory(c, p, ORLOPUTL__OPERATION__EXPORT);
    struct orloputl u = host_orloputl();
    enum orloputl_code code;

    q.file = file;
    if (p->completed_from != NULL)
        u.environment = p->backup.environment;
    code = call_for(&u, q, NULL);
    host_end_if_interrupted();
    if (code != ORLOPUTL_OK)
        ctl_fail(CTL_ERROR, "cannot read %s: %s", p->place, u.message);
}

static const char *restore_backup(struct setup *s, const struct point *p, Orloputl__Member *member)
{
    struct ctl *c = s->c;
    Orloputl__Users users = users_of(c, p);
    const Orloputl__Request q = {.operation = ORLOPUTL__OPERATION__RESTORE_BACKUP,
                                 .backup = point_source(c, p),
                                 .users = &users,
                                 .member = member};
    struct orloputl u = host_orloputl();
    Orloputl__Result restored;
    enum orloputl_code code;

    u.environment = p->backup.environment;
    code = call_for(&u, q, &restored);
    if (code != ORLOPUTL_OK && p->fallback != NULL)
        u.message = ctl_text(c, "%s\n%s", u.message, p->fallback);
    host_require(&u, code);
    if (p->is_as_is)
        point_note_access(s, restored.facts->access ?: "");
    return ctl_text(c, "Restored revision %" PRId64 ", as of %s", restored.facts->revision,
                    local_time(c, restored.facts->unix_ms / 1000));
}

/* orloputl adds at least this, and then rises to the clock, which covers restores that nothing here knows of. */
static int64_t least_bump(const Orloputl__Facts *f, int64_t seen)
{
    const int64_t known = MAX(MAX(seen, f->highest_revision), f->revision);

    if (revision_is_behind_clock(known, clock_unix_ms()))
        return known - f->revision + 1;
    return known - f->revision_min + REVISION_BUMP_OF_RESTORE;
}

const char *point_stage(struct setup *s, struct point p, int64_t seen)
{
    const char *exported = managed_state_path(&s->m, SETUP_SCRATCH "/snapshot.db");
    Orloputl__Member member = setup_stage_member(s);
    const Orloputl__Request q = {.operation = ORLOPUTL__OPERATION__RESTORE_SNAPSHOT,
                                 .member = &member,
                                 .file = p.kind == POINT_DIRECTORY ? exported : p.place};
    struct orloputl u = host_orloputl();

    assert(p.error == NULL);
    member.bump = least_bump(&p.facts, seen);
    if (p.kind == POINT_BACKUP)
        return restore_backup(s, &p, &member);
    if (p.kind == POINT_DIRECTORY)
        export_directory(s->c, &p, exported);
    host_require(&u, call_for(&u, q, NULL));
    local_remove(exported);
    if (p.kind == POINT_DIRECTORY && !p.facts.is_damaged)
        local_write(ctl_text(s->c, "%s/" DIR_ORIGIN_PATH, member.data_dir), kept_identity(&s->c->arena, p.place), 0644);
    return NULL;
}

struct point point_of_staged(struct setup *s)
{
    struct point p = {.kind = POINT_DIRECTORY, .place = managed_state_path(&s->m, SETUP_SCRATCH "/data")};

    p = with_facts(s->c, p,
                   (Orloputl__Request){.operation = ORLOPUTL__OPERATION__DESCRIBE_DIR,
                                       .dir = &(Orloputl__Dir){.data_dir = p.place}});
    if (p.error != NULL)
        ctl_fail(CTL_ERROR, "cannot read the new data: %s", p.error);
    return p;
}

void point_record_restore(struct setup *s, const struct point *p)
{
    const int64_t revision = p == NULL ? 0 : p->kind == POINT_BACKUP ? p->facts.revision_min : p->facts.revision;

    succession_add_restore(&s->m.shared, point_of_staged(s).facts.revision, revision);
}

const char *point_compare_access(struct setup *s, Orloputl__Newest *newest)
{
    const Orloputl__Request q = {
        .operation = ORLOPUTL__OPERATION__COMPARE_ACCESS,
        .users = &(Orloputl__Users){.choice = point_users(s->c), .serves_k3s = *s->m.shared.k3s_token != '\0'},
        .dir = &(Orloputl__Dir){.data_dir = managed_state_path(&s->m, SETUP_SCRATCH "/data")},
        .newest = newest};
    struct orloputl u = host_orloputl();
    Orloputl__Result result;

    host_require(&u, call_for(&u, q, &result));
    return result.access ?: "";
}

/* Only the same history has known the point's leases. */
const char *point_take_newest_access(struct setup *s, const struct point *p)
{
    Orloputl__Newest newest = {.snapshot = managed_state_path(&s->m, SETUP_SCRATCH "/newest.db"),
                               .is_stopped = true,
                               .keeps_leases =
                                   history_of(s->c) != NULL || strcmp(p->facts.cluster, p->newest->facts.cluster) != 0,
                               .takes = true};
    const char *lines;

    export_directory(s->c, p->newest, newest.snapshot);
    lines = point_compare_access(s, &newest);
    local_remove(newest.snapshot);
    return lines;
}
