#include "server/dir/legacy.h"

#include <stdio.h>

#include "server/dir/replace.h"
#include "server/dir/state.h"
#include "server/dir/wal_starts.h"
#include "storage/format/format_file.h"
#include "storage/wal/raft_log.h"

#define IMPORTED DIR_OLD_IMPORT_PATH "/member"

/* After the exchange, etcd's member gets its name. Where the file system has no exchange, it is renamed first, and
 * goes back for another import. A restore with --set-aside used the same staging directory, and is left alone. */
static err_t settle_import(struct disk *d)
{
    err_t err = OK;
    const bool is_etcds = dir_has(d, DIR_OLD_IMPORT_PATH "/" DIR_ETCD_DB_PATH, &err);

    if (!dir_has(d, IMPORTED, &err) || dir_has(d, "member", &err) != is_etcds ||
        (!is_etcds && (dir_has(d, DIR_KEPT_BY_RESTORE "1", &err) || !dir_has(d, DIR_KEPT_BY_IMPORT, &err))) ||
        err != OK)
        return err;
    err = is_etcds ? d->ops->rename(d, IMPORTED, DIR_KEPT_BY_IMPORT) : d->ops->rename(d, DIR_KEPT_BY_IMPORT, "member");
    if (err == OK)
        err = d->ops->sync_dir(d, ".");
    return err == OK ? dir_remove_tree(d, DIR_OLD_IMPORT_PATH) : err;
}

static err_t settle_set_aside(struct disk *d, const char *wal, unsigned number)
{
    char keep_as[32], marker[64];
    err_t err = OK;

    snprintf(marker, sizeof marker, "member/orlop.aside-%u", number);
    if (!dir_has(d, marker, &err))
        return err;
    snprintf(keep_as, sizeof keep_as, DIR_KEPT_BY_AUTO_JOIN "%u", number);
    snprintf(marker, sizeof marker, "%s/orlop.aside-%u", keep_as, number);
    err = replace_stage(d, wal);
    if (err == OK)
        err = replace_commit(d, wal, keep_as);
    return err == OK ? d->ops->unlink(d, marker) : err;
}

static err_t settle_auto_restore(struct disk *d, const char *wal)
{
    bool has_wal = true;
    err_t err = OK;

    if (dir_has(d, DIR_OLD_RESTORE_PATH "/installing", &err))
        err = raft_log_exists(d, wal, &has_wal);
    if (err == OK && !has_wal && (err = dir_remove_tree(d, "member/kv")) == OK)
        err = d->ops->sync_dir(d, "member");
    return err == OK ? dir_remove_tree(d, DIR_OLD_RESTORE_PATH) : err;
}

/* The files moved only once the new member was complete. A WAL on which a server has started is left alone. */
static err_t settle_restore(struct disk *d)
{
    char wal[DIR_PATH_MAX], starts[DIR_PATH_MAX];
    uint64_t staged, moved;
    err_t err = OK;

    dir_read_wal_note(d, DIR_STAGING_PATH "/" DIR_WAL_NOTE_PATH, wal);
    if (wal[0] == '\0' || dir_has(d, "member", &err) || dir_has(d, DIR_RETIRING_PATH, &err) ||
        dir_path(wal, WAL_STARTS_NAME, starts) != OK || dir_has(d, starts, &err) || err != OK ||
        dir_read_incarnation(d, DIR_STAGING_PATH "/member", &staged) != OK ||
        dir_read_incarnation(d, wal, &moved) != OK || staged == 0 || staged != moved)
        return err;
    return replace_record(d, DIR_INSTALLING_PATH, wal, "");
}

err_t legacy_settle(struct disk *d, const char *wal)
{
    err_t err = settle_import(d);

    if (dir_has(d, FORMAT_FILE_PATH, &err))
        err = settle_auto_restore(d, wal);
    for (unsigned number = 1; err == OK && number <= LEGACY_SET_ASIDE_MAX; number++)
        err = settle_set_aside(d, wal[0] == '/' ? wal : "", number);
    return err == OK ? settle_restore(d) : err;
}
