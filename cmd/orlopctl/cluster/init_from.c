#include "cmd/orlopctl/cluster/init_from.h"

#include <errno.h>
#include <stdlib.h>

#include "admin/managed/data_source.h"
#include "base/os/folders.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"
#include "cmd/orlopctl/k3s/migration.h"
#include "cmd/orlopctl/past/point.h"
#include "cmd/orlopctl/past/results.h"
#include "server/dir/layout.h"

#define SAVE_SNAPSHOT  "`orlopctl --endpoints LEADER-URL snapshot save FILE`"
#define EXPORT_VERSION "3.6" /* the etcd version of the intermediate snapshot; the import reads any */

void init_from_check_flags(struct ctl *c)
{
    if (!line_given(&c->line, "from"))
        return;
    if (*line_text(&c->line, "from") == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS, "--from needs a snapshot file or a data directory");
    if (line_given(&c->line, "recover") || line_given(&c->line, "without"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--from works with neither --recover nor --without");
    if (!line_has(&c->line, "k3s"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--from requires --k3s. For other data, run `orlopctl init`, and then `orlopctl "
                                    "restore --whole-cluster SOURCE`");
}

/* --- the survey --- */

static _Noreturn void refuse_unreadable(const char *path, const char *why)
{
    ctl_fail(CTL_ERROR,
             "cannot read %s: %s\n--from takes the data directory of an orlop or etcd that is stopped, or a snapshot "
             "from " SAVE_SNAPSHOT,
             path, why);
}

/* `newest`: how to get the newest data from the directories of all members. */
static _Noreturn void refuse_one_of_several(const char *path, const char *newest)
{
    ctl_fail(CTL_ERROR,
             "nothing was changed: the store of %s has other members, which may have writes that it lacks. Either:\n"
             "  - Start that store, but not k3s. Run " SAVE_SNAPSHOT ", stop the store, and pass FILE to --from. "
             "`orlopctl --endpoints URL endpoint status --cluster` shows the leader.\n"
             "  - If it cannot run, keep all members stopped. %s\n"
             "See docs/migrate/k3s-endpoint.md",
             path, newest);
}

static bool is_of_etcd(struct ctl *c, const char *dir)
{
    return local_exists(ctl_text(c, "%s/" DIR_ETCD_DB_PATH, dir)) &&
           !local_exists(ctl_text(c, "%s/" DIR_KV_CURRENT_PATH, dir));
}

static Orloputl__Request import_request(const char *dir, Orloputl__Member *member)
{
    return (Orloputl__Request){.operation = ORLOPUTL__OPERATION__IMPORT, .member = member, .file = dir};
}

/* On the member's disk, which needs room for that data anyway. */
static const char *make_private_directory(struct setup *s)
{
    const char *own = s->m.state_dir;
    char *dir = text_printf(&s->c->arena, "%.*s/orlopctl-XXXXXX", (int)folders_existing_length(own), own);

    if (mkdtemp(dir) == NULL)
        ctl_fail(CTL_IO, "cannot create a directory on the disk of %s: %s; choose another disk with --data-dir", own,
                 strerror(errno));
    return dir;
}

/* Only an import reads such a directory, and the member's own does not exist before the question. */
static struct init_source survey_etcd(struct setup *s, const char *dir)
{
    struct ctl *c = s->c;
    const char *scratch = make_private_directory(s);
    Orloputl__Member member = {.data_dir = ctl_text(c, "%s/data", scratch),
                               .name = s->m.name,
                               .peer_url = setup_peer_url(s),
                               .cluster_token = "survey"};
    struct orloputl u = host_orloputl();
    Orloputl__Result imported;
    struct point p;

    fprintf(stderr, "Reading %s, with a temporary copy in %s.\n", dir, scratch);
    host_catch_signals();
    p.error = call_for(&u, import_request(dir, &member), &imported) == ORLOPUTL_OK ? NULL : u.message;
    if (p.error == NULL)
        p = point_at_path(c, member.data_dir);
    local_remove(scratch);
    host_end_if_interrupted();
    if (p.error != NULL)
        refuse_unreadable(dir, p.error);
    if (imported.import->has_other_voters)
        refuse_one_of_several(
            dir, "On each, run `orloputl import DIR --data-dir NEW-DIR --name newest`, which prints a term "
                 "and an index. Pass the NEW-DIR with the highest term, and then the highest index, to --from.");
    return (struct init_source){INIT_SOURCE_ETCD, dir, ctl_text(c, "etcd's data in %s", dir), p.facts.bootstrap};
}

static bool has_other_voters(struct ctl *c, const Orloputl__Facts *member)
{
    for (const struct managed_member *one = managed_members(&c->arena, member->members); one->name != NULL; one++)
        if (strcmp(one->name, member->name) != 0)
            return true;
    return false;
}

static const char *bootstrap_keys_of_snapshot(struct ctl *c, const char *file)
{
    Orloputl__Keys keys = {.prefix = K3S_BOOTSTRAP, .omits_values = true};
    struct results found;
    struct buf lines = {0};

    results_call(&found, c, (struct results_call){.source = file, .failure = "nothing was changed", .is_quiet = true},
                 (Orloputl__Request){.operation = ORLOPUTL__OPERATION__READ_SOURCE, .keys = &keys, .file = file});
    (void)results_rewind(&found);
    for (struct bytes key; results_next_key(&found, &key);)
        if (results_pair(&found)->value.len > 0)
            buf_printf(&lines, "%.*s\n", (int)key.len, key.data);
    results_close(&found);
    return arena_take_text(&c->arena, &lines);
}

struct init_source init_from_survey(struct setup *s)
{
    struct ctl *c = s->c;
    const char *path = line_text(&c->line, "from");
    struct data_source found;
    struct point p;

    if (!local_exists(path) && strstr(path, "://") != NULL) /* it may hold a password */
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "--from takes no URL. For a running orlop or etcd, pass it the file from " SAVE_SNAPSHOT
                 ". For an SQL database, see docs/migrate/from-k3s.md#migrate-by-hand");
    if (local_exists(path) && data_source_find(&c->arena, path, &found) == NULL && is_of_etcd(c, found.path))
        return survey_etcd(s, found.path);
    p = point_at_path(c, path);
    if (p.error != NULL)
        refuse_unreadable(p.place, p.error);
    if (p.kind == POINT_SNAPSHOT)
        return (struct init_source){INIT_SOURCE_SNAPSHOT, p.place, point_text(c, &p),
                                    bootstrap_keys_of_snapshot(c, p.place)};
    if (has_other_voters(c, &p.facts))
        refuse_one_of_several(
            p.place,
            "Run `orloputl describe DIR` on each. On the one with the highest lastTerm, and then "
            "the highest lastIndex, run `orloputl export --end-log --data-dir DIR FILE`, and pass FILE to --from.");
    return (struct init_source){INIT_SOURCE_ORLOP, p.place, point_text(c, &p), p.facts.bootstrap};
}

/* --- the import --- */

/* The export turns authentication off, because k3s's new certificate has no user in that data. The import then adds the
 * quota rules and finds the limits, as in every migration. */
void init_from_stage(struct setup *s, const struct init_source *source)
{
    const char *exported = managed_state_path(&s->m, SETUP_SCRATCH "/source.db");
    Orloputl__Member member = setup_stage_member(s);
    const bool is_converted = source->kind != INIT_SOURCE_ORLOP;
    struct orloputl u = host_orloputl();

    if (source->kind == INIT_SOURCE_SNAPSHOT)
        host_require(&u, call_for(&u,
                                  (Orloputl__Request){.operation = ORLOPUTL__OPERATION__RESTORE_SNAPSHOT,
                                                      .member = &member,
                                                      .file = source->path},
                                  NULL));
    else if (source->kind == INIT_SOURCE_ETCD)
        host_require(&u, call_for(&u, import_request(source->path, &member), &(Orloputl__Result){}));
    host_require(&u, orloputl_run(&u, WORDS("export", "--data-dir", is_converted ? member.data_dir : source->path,
                                            is_converted ? "--end-log=false" : "--end-log", "--disable-auth",
                                            "--etcd-version", EXPORT_VERSION, "--", exported)));
    local_remove(member.data_dir);
    migration_import_snapshot(s, exported);
    local_remove(exported);
}
