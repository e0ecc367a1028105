/* The backup of the managed cluster that this host belongs to. */
#include <errno.h>
#include <unistd.h>

#include "admin/managed/managed_backup.h"
#include "base/os/whole_file.h"
#include "server/backup/notes.h"
#include "server/utl/backup.h"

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
    const char *dir = text_printf(a, "%s" MANAGED_DIR, line_text(&u->line, "root")), *why;
    struct managed_backup backup;
    struct variables overrides = {a, NULL};
    struct managed m;

    if (line_given(&u->line, "target") || (!line_given(&u->line, "root") && access(dir, F_OK) != 0 && errno == ENOENT))
        return OK;
    (void)variables_parse(whole_file_text(a, text_printf(a, "%s" MANAGED_OVERRIDES, line_text(&u->line, "root"))) ?: "",
                          &overrides);
    why = managed_load(a, dir, &overrides, &m);
    if (why != NULL)
        return utl_misused(u, "%s; run this as root on a server of the cluster, or pass --target", why);
    backup = managed_backup_of(&m);
    line_set(&u->line, "target", backup.place);
    if (!line_given(&u->line, "backup-key-file"))
        line_set(&u->line, "backup-key-file", managed_path(&m, "backup.key"));
    managed_backup_export(&backup);
    u->founding = backup_token_hash(m.shared.id);
    u->other_backups = other_backups(&m, &backup);
    return OK;
}
