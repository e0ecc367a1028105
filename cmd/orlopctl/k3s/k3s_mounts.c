/* The mounts in k3s's `db`, which a migration renames. k3s has no setting for the place of its datastore, so owners mount
 * a disk there. A rename takes a mount along, but the next boot puts it at its old place, where k3s finds the old data. */
#include "cmd/orlopctl/k3s/k3s.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>

#include "admin/conditions/condition.h"
#include "base/os/mounts.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/unit_file.h"

static const char *normal_path(struct ctl *c, const char *path)
{
    const char *normal = "";

    for (char **part = text_split(&c->arena, path, "/"); *part != NULL; part++)
        normal = ctl_text(c, "%s/%s", normal, *part);
    return normal;
}

/* The kernel's table has no links, but fstab may. A link at `db` itself is renamed, and its target stays. */
static const char *path_in_server_dir(struct ctl *c, const struct k3s *k, const char *path)
{
    char real[PATH_MAX];
    const char *normal = normal_path(c, path);

    return text_after(normal, ctl_text(c, "%s/", normal_path(c, k->server_dir)))
               ?: text_after(normal, ctl_text(c, "%s/", realpath(k->server_dir, real) ?: k->server_dir));
}

static bool holds_datastore(const char *name)
{
    return name != NULL && fnmatch("db?(/etcd|/etcd/*|/state.db*)", name, FNM_EXTMATCH) == 0;
}

static void refuse(struct ctl *c, struct condition why)
{
    ctl_fail(CTL_ERROR, "nothing was changed: %s", condition_message(&c->arena, &why, &installation_by_init));
}

static void check_present(struct setup *s, const struct k3s *k, const char *path)
{
    const char *name = path_in_server_dir(s->c, k, path);

    if (holds_datastore(name))
        refuse(s->c, (struct condition){CONDITION_K3S_DATASTORE_MOUNTED, .facts.path = path});
    if (name != NULL && text_after(name, "db/") != NULL)
        setup_note(s, ctl_text(s->c,
                               "The disk or share at %s moves along to %s/" K3S_DB_KEPT
                               "%s, until the next boot. Unmount it before you delete that directory.",
                               path, k->server_dir, name + strlen("db")));
}

/* `file` mounts something at `path`, at the next boot if not now. */
static void check_configured(struct ctl *c, const struct k3s *k, const char *file, const char *path)
{
    if (holds_datastore(path_in_server_dir(c, k, local_path(c, path))))
        refuse(c, (struct condition){CONDITION_K3S_DATASTORE_WILL_MOUNT, .facts = {.other = file, .path = path}});
}

void k3s_check_mounts(struct setup *s, const struct k3s *k)
{
    struct ctl *c = s->c;
    const char *fstab = local_path(c, "/etc/fstab");

    for (const struct mounts_entry *m = mounts_read_table(&c->arena, MOUNTS_PRESENT); m->path != NULL; m++)
        check_present(s, k, m->path);
    for (const struct mounts_entry *m = mounts_read_table(&c->arena, fstab); m->path != NULL; m++)
        check_configured(c, k, fstab, m->path);
    for (char **unit = local_glob(c, UNIT_DIRS "/*.mount"); *unit != NULL; unit++) {
        struct variables lines = {&c->arena, NULL};

        (void)variables_parse(whole_file_text(&c->arena, *unit) ?: "", &lines);
        check_configured(c, k, *unit, variables_get(&lines, "Where"));
    }
    host_check_movable(c, k->db);
}
