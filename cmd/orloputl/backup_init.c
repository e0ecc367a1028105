/* Marks a target as new, for the first start of a cluster with --auto-restore, or for a managed cluster whose
 * directory was emptied. */
#include "cmd/orloputl/backup.h"
#include "server/backup/first_start.h"
#include "server/builder/stored_member.h"

err_t utl_backup_init(struct utl *u)
{
    struct backup_catalog c = {0};
    struct backup_target *t = NULL;
    err_t err = utl_backup_open(u, &t);
    const char *url = u->backup.target;

    if (err == OK)
        err = utl_backup_catalog(u, t, &c);
    if (err == OK && (c.count > 0 || c.file_count > 0))
        err = utl_fail(u, ERR_EXISTS, "%s already holds a backup: give a new cluster a target of its own", url);
    /* The member must read the marker, whoever owns a share that is open to all. */
    if (err == OK && strncmp(url, "file://", 7) == 0)
        err = task_assume_owner(&u->task, u->managed_dir ?: url + 7);
    if (err == OK && (err = backup_first_start_allow(t)) != OK)
        (void)utl_fail(u, err, "%s", backup_target_why(t, err));
    if (err == OK && u->founding != 0)
        printf("Initialized %s: the cluster will begin a new backup there.\n", url);
    else if (err == OK)
        printf("Initialized %s: members with --auto-restore will form an empty cluster, once.\n", url);
    backup_catalog_deinit(&c);
    utl_backup_close(t);
    return err;
}
