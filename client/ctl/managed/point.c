#include "client/ctl/managed/point.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "base/json/read.h"
#include "base/os/clock.h"
#include "client/ctl/managed/setup.h"

enum { WORDS_MAX = 20, REVISION_BUMP = 1000000000 };

static const char *text_of(struct ctl *c, struct json_object *json, const char *name)
{
    return ctl_text(c, "%s", json_as_text(json_get(json, name)) ?: "");
}

static int64_t int_of(struct json_object *json, const char *name, int64_t otherwise)
{
    int64_t value;

    return json_as_int(json_get(json, name), &value) ? value : otherwise;
}

static struct point describe(struct ctl *c, struct point p, struct subprocess *utl)
{
    struct json_object *json;

    if (!subprocess_run(&c->arena, utl)) {
        /* Its usage and its key file are not this command's. */
        const char *end =
            strstr(utl->error, "\nRun 'orloputl") ?: strstr(utl->error, ", which is not in --backup-key-file");

        p.error = end == NULL ? utl->error : ctl_text(c, "%.*s", (int)(end - utl->error), utl->error);
        return p;
    }
    json = json_read(bytes_str(utl->out));
    p.warnings = utl->error;
    p.cluster = text_of(c, json, "cluster");
    p.members = text_of(c, json, "members");
    p.history = text_of(c, json, "history");
    p.bootstrap = text_of(c, json, "bootstrap");
    p.revision = int_of(json, "revision", 0);
    p.revision_min = int_of(json, "baseRevision", p.revision);
    p.highest_revision = int_of(json, "highestRevision", p.revision);
    p.unix_ms = int_of(json, "unixMs", p.unix_ms);
    json_read_free(json);
    return p;
}

/* Appends the flags that make orloputl read this point. */
static void add_backup_words(struct ctl *c, const struct managed *m, const struct point *p, const char **words)
{
    static const char *const passed_on[] = {"cluster", "bucket-as-of", "allow-diverged", "allow-unencrypted"};

    while (*words != NULL)
        words++;
    *words++ = ctl_text(c, "--target=%s", p->place);
    *words++ = ctl_text(c, "--backup-key-file=%s",
                        line_given(&c->line, "backup-key-file") ? line_text(&c->line, "backup-key-file")
                                                                : members_memory_file(c, m->shared.backup_keys));
    if (*p->history != '\0' || line_given(&c->line, "history"))
        *words++ = ctl_text(c, "--history=%s", p->history);
    for (char **flag = text_split(&c->arena, p->goal, " "); *flag != NULL; flag++)
        *words++ = *flag;
    for (size_t i = 0; i < ARRAY_LEN(passed_on); i++)
        if (line_given(&c->line, passed_on[i]))
            *words++ = ctl_text(c, "--%s=%s", passed_on[i], line_text(&c->line, passed_on[i]));
}

static struct point in_target(struct ctl *c, const struct managed *m, const char *target, const char *goal)
{
    const struct point p = {.place = target, .goal = goal, .history = line_text(&c->line, "history")};
    const char *words[WORDS_MAX] = {subprocess_sibling(&c->arena, "orloputl"), "backup", "members",
                                    ctl_text(c, "--point-for=%s", m->shared.id)};

    add_backup_words(c, m, &p, words);
    return describe(c, p, &(struct subprocess){.words = words, .environment = managed_s3_environment(&m->shared)});
}

struct point point_in_backup(struct ctl *c, const struct managed *m, const char *goal)
{
    const char *named = line_text(&c->line, "backup-target"), *earlier = local_earlier_backup(m);
    const bool is_named = *named != '\0' && strcmp(named, "none") != 0;
    const struct point p = in_target(c, m, is_named ? named : local_backup_target(m), goal);
    struct point local;

    if (p.error == NULL || is_named || *goal == '\0' || strstr(goal, "=now") != NULL || earlier == NULL)
        return p;
    local = in_target(c, m, earlier, goal);
    return local.error == NULL ? local : p;
}

struct point point_at_path(struct ctl *c, const char *path)
{
    const char *utl = subprocess_sibling(&c->arena, "orloputl");
    struct point p = {.place = path};
    struct stat status;

    if (stat(path, &status) != 0)
        return (struct point){.place = path, .error = strerror(errno)};
    p.kind = S_ISDIR(status.st_mode) ? POINT_DIRECTORY : POINT_SNAPSHOT;
    p.unix_ms = (int64_t)status.st_mtime * 1000;
    return describe(
        c, p,
        &(struct subprocess){.words = p.kind == POINT_DIRECTORY
                                          ? WORDS(utl, "describe", "--timeout=1s", "--", path)
                                          : WORDS(utl, "snapshot", "status", "--write-out=json", "--", path)});
}

const char *point_text(struct ctl *c, const struct point *p)
{
    const int64_t age_s = MAX(clock_unix_s() - p->unix_ms / 1000, 0);
    const char *when = ctl_text(c, "%s, %" PRId64 "h%02" PRId64 "m%02" PRId64 "s ago", local_time(c, p->unix_ms / 1000),
                                age_s / 3600, age_s / 60 % 60, age_s % 60);

    if (p->kind == POINT_DIRECTORY)
        return ctl_text(c, "all data in %s: revision %" PRId64, p->place, p->revision);
    if (p->kind == POINT_SNAPSHOT)
        return ctl_text(c, "the snapshot %s: revision %" PRId64 ", in a file of %s", p->place, p->revision, when);
    if (text_after(p->goal, "--time") != NULL)
        return ctl_text(c, "the backup in %s as of %s", p->place, when);
    return ctl_text(c, "the backup in %s: revision %" PRId64 ", %s %s", p->place, p->revision,
                    *p->goal == '\0' ? "as of" : "written before", when);
}

/* The time covers restores that nothing here knows of, and the bump a clock that is behind. */
void point_stage(struct setup *s, struct point p, const char *parent, int64_t seen)
{
    const int64_t bump = MAX(seen, p.highest_revision) - p.revision_min + REVISION_BUMP;
    const char *exported = ctl_text(s->c, "%s/snapshot.db", parent);
    const char *words[WORDS_MAX] = {p.kind == POINT_BACKUP ? "backup" : "snapshot", "restore", "--raise-to-time=now",
                                    ctl_text(s->c, "--bump-revision=%" PRId64, bump)};

    service_make_directory(s, parent);
    if (p.kind == POINT_DIRECTORY)
        host_run(WORDS(subprocess_sibling(&s->c->arena, "orloputl"), "export", "--data-dir", p.place, exported));
    if (p.kind == POINT_BACKUP)
        add_backup_words(s->c, &s->m, &p, words);
    else
        words[4] = p.kind == POINT_DIRECTORY ? exported : p.place;
    setup_stage_in(s, parent, words);
    host_remove(exported);
}
