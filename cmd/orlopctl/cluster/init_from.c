#include "cmd/orlopctl/cluster/init_from.h"

#include "admin/managed/data_source.h"
#include "cmd/orlopctl/k3s/migration.h"
#include "cmd/orlopctl/past/point.h"
#include "server/dir/layout.h"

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

/* Only an import reads such a directory, so its faults show in that step. */
static bool is_of_etcd(struct ctl *c, const char *dir)
{
    return local_exists(ctl_text(c, "%s/" DIR_ETCD_DB_PATH, dir)) &&
           !local_exists(ctl_text(c, "%s/" DIR_KV_CURRENT_PATH, dir));
}

struct init_source init_from_survey(struct ctl *c)
{
    const char *path = line_text(&c->line, "from");
    struct data_source found;
    struct point p;

    if (local_exists(path) && data_source_find(&c->arena, path, &found) == NULL && is_of_etcd(c, found.path))
        return (struct init_source){INIT_SOURCE_ETCD, found.path, ctl_text(c, "etcd's data in %s", found.path)};
    p = point_at_path(c, path);
    if (p.error != NULL)
        ctl_fail(CTL_ERROR,
                 "cannot read %s: %s\n--from takes a snapshot, or the data directory of an orlop or etcd that is "
                 "stopped",
                 p.place, p.error);
    return (struct init_source){p.kind == POINT_SNAPSHOT ? INIT_SOURCE_SNAPSHOT : INIT_SOURCE_ORLOP, p.place,
                                point_text(c, &p)};
}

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
        host_require(&u, orloputl_run(&u, WORDS("import", "--data-dir", member.data_dir, "--initial-cluster-token",
                                                s->m.shared.id, "--", source->path)));
    host_require(&u, orloputl_run(&u, WORDS("export", "--data-dir", is_converted ? member.data_dir : source->path,
                                            is_converted ? "--end-log=false" : "--end-log", "--disable-auth",
                                            "--etcd-version", EXPORT_VERSION, "--", exported)));
    local_remove(member.data_dir);
    migration_import_snapshot(s, exported);
    local_remove(exported);
}
