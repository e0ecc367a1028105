/* The backup of the managed cluster that this host belongs to. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/managed/managed_backup.h"
#include "base/os/whole_file.h"
#include "cmd/orloputl/backup.h"
#include "server/backup/memory.h"
#include "server/backup/notes.h"

static const char *load(struct arena *a, const char *root, struct managed *m)
{
    struct variables overrides = {a, NULL};

    (void)variables_parse(whole_file_text(a, text_printf(a, "%s" MANAGED_OVERRIDES, root)) ?: "", &overrides);
    return managed_load(a, text_printf(a, "%s" MANAGED_DIR, root), &overrides, m);
}

static const char *other_backups(const struct managed *m, const struct managed_backup *b)
{
    if (b->earlier != NULL)
        return text_printf(m->arena,
                           "Note: this host also has a local backup from before the target was set. To read it, add "
                           "--target %s --backup-key-file %s\n",
                           b->earlier, managed_path(m, "backup.key"));
    if (b->is_local && strchr(managed_members_with_self(m), ',') != NULL)
        return "Note: this is the local backup of this host. That of another server may have other points\n";
    return NULL;
}

err_t utl_backup_take_host(struct utl *u)
{
    struct arena *a = &u->task.arena;
    const char *dir = text_printf(a, "%s" MANAGED_DIR, u->options.root ?: ""), *why;
    struct managed_backup backup;
    struct managed m;

    if (u->backup.target != NULL || (u->options.root == NULL && access(dir, F_OK) != 0 && errno == ENOENT))
        return OK;
    why = load(a, u->options.root ?: "", &m);
    if (why != NULL)
        return utl_misused(u, "%s; run this as root on a server of the cluster, or pass --target", why);
    backup = managed_backup_of(&m);
    u->backup.target = backup.place;
    u->backup.key_file = u->backup.key_file ?: managed_path(&m, "backup.key");
    managed_backup_export(&backup);
    u->managed_dir = dir;
    u->founding = backup_token_hash(m.shared.id);
    u->other_backups = other_backups(&m, &backup);
    return OK;
}

/* Loads the managed member that has this data directory. Its --root is one of the directories above. */
static bool find_member(struct arena *a, const char *data_dir, struct managed *m)
{
    char given[PATH_MAX], own[PATH_MAX];

    for (const char *slash = realpath(data_dir, given); slash != NULL; slash = strchr(slash + 1, '/')) {
        const char *root = text_printf(a, "%.*s", (int)(slash - given), given);

        if (load(a, root, m) == NULL && realpath(m->data_dir, own) != NULL && strcmp(own, given) == 0)
            return true;
    }
    return false;
}

bool utl_backup_place_on_host(struct arena *a, const char *data_dir, struct backup_place *out)
{
    struct managed_backup backup;
    struct managed m;

    if (!find_member(a, data_dir, &m))
        return false;
    backup = managed_backup_of(&m);
    managed_backup_export(&backup);
    *out = (struct backup_place){
        .url = backup.place, .key_file = managed_path(&m, "backup.key"), .is_local = backup.is_local};
    return true;
}

/* In a pod of the chart the member holds the directory, so these commands run elsewhere, as by hand. */
struct installation utl_installation_of(struct arena *a, const char *data_dir)
{
    return (struct installation){.kind = find_member(a, data_dir, &(struct managed){0}) ? INSTALLED_BY_INIT
                                                                                        : INSTALLED_BY_HAND};
}
