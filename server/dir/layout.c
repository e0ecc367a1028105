#include "server/dir/layout.h"

#include <fnmatch.h>
#include <stddef.h>

#include "base/err.h"
#include "base/os/shared_socket.h"
#include "storage/wal/raft_log.h"

/* A `*` after the name of a file covers NAME.tmp, under which dir_file_write() writes it. */
static const struct {
    enum dir_place place;
    enum dir_role role;
    const char *pattern;
} entries[] = {
    {DIR_IN_DATA_DIR, DIR_ROLE_MEMBER, "member"},
    {DIR_IN_DATA_DIR, DIR_ROLE_KEPT, DIR_KEPT_BY_IMPORT},           /* what etcd left */
    {DIR_IN_DATA_DIR, DIR_ROLE_KEPT, DIR_KEPT_BY_LATER_IMPORT "*"}, /* likewise, at a later conversion */
    {DIR_IN_DATA_DIR, DIR_ROLE_KEPT, DIR_KEPT_BY_RESTORE "*"},      /* replaced by a restore */
    {DIR_IN_DATA_DIR, DIR_ROLE_KEPT, DIR_KEPT_BY_SALVAGE "*"},      /* rebuilt from what was intact */
    {DIR_IN_DATA_DIR, DIR_ROLE_KEPT, DIR_KEPT_BY_AUTO_JOIN "*"}, /* corrupt or removed, and replaced by --auto-join */
    {DIR_IN_DATA_DIR, DIR_ROLE_STAGING, DIR_STAGING_PATH},
    {DIR_IN_DATA_DIR, DIR_ROLE_STAGING, DIR_OLD_IMPORT_PATH},
    {DIR_IN_DATA_DIR, DIR_ROLE_NEUTRAL, DIR_RETIRING_PATH "*"}, /* the record of a replacement (replace.h) */
    {DIR_IN_DATA_DIR, DIR_ROLE_NEUTRAL, DIR_INSTALLING_PATH},
    {DIR_IN_DATA_DIR, DIR_ROLE_NEUTRAL, DIR_OLD_RESTORE_PATH},
    {DIR_IN_DATA_DIR, DIR_ROLE_NEUTRAL, "orlop.cluster*"}, /* peer URLs (joiner.h) */
    {DIR_IN_DATA_DIR, DIR_ROLE_NEUTRAL, "fixtures"},       /* the certificates of --auto-tls */
    {DIR_IN_DATA_DIR, DIR_ROLE_NEUTRAL, SHARED_FILE_NAME},
    {DIR_IN_DATA_DIR, DIR_ROLE_NEUTRAL, SHARED_SOCKET_NAME},
    {DIR_IN_DATA_DIR, DIR_ROLE_NEUTRAL, "lost+found"},

    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "wal"},
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "snap"},
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "kv"},           /* the database */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "kv-*"},         /* a snapshot in transit, or a corrupt database */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "backup-trial"}, /* a test restore */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, ".touch"}, /* a directory: etcd writes a file of that name first, and so exits */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "LOCK"},   /* data_dir.h */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, DIR_INCARNATION_NAME "*"}, /* likewise */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "orlop.log-dir*"}, /* the last --wal-dir, and where this directory was then */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "orlop.format*"},  /* format_file.h */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "orlop.reserve"},  /* disk_space.h */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "orlop.starts*"},  /* every newer file, since older releases accept the prefix */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "orlop.forced*"},  /* force_once.h */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "orlop.joined*"},  /* joiner.h */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "orlop.removed*"}, /* state.h */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "orlop.backup*"},  /* what the backup must remember */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "orlop.scrub*"},   /* server_scrub.h */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "orlop.aside-*"},  /* legacy.h */
    {DIR_IN_MEMBER, DIR_ROLE_MEMBER, "peers*"},         /* incarnations.h */
    {DIR_IN_MEMBER, DIR_ROLE_KEPT, "member*"},          /* an operator's `mv` into an existing `member` */

    {DIR_IN_SNAP, DIR_ROLE_MEMBER, "*.snap*"}, /* for etcd's tools */

    {DIR_IN_WAL, DIR_ROLE_MEMBER, "new.tmp"}, /* segments that are being prepared */
    {DIR_IN_WAL, DIR_ROLE_MEMBER, "zeroing.tmp"},
    {DIR_IN_WAL, DIR_ROLE_MEMBER, "zeroed.tmp"},
    {DIR_IN_WAL, DIR_ROLE_MEMBER, DIR_INCARNATION_NAME "*"},
    {DIR_IN_WAL, DIR_ROLE_MEMBER, "orlop.starts*"},
    {DIR_IN_WAL, DIR_ROLE_KEPT, "before-restore-*"}, /* the WAL of the kept member with that suffix */
    {DIR_IN_WAL, DIR_ROLE_KEPT, "aside-*"},
    {DIR_IN_WAL, DIR_ROLE_KEPT, "damaged-*"},
    {DIR_IN_WAL, DIR_ROLE_NEUTRAL, DIR_WAL_STAGING_NAME}, /* counts only with the staging directory of the member */
    {DIR_IN_WAL, DIR_ROLE_NEUTRAL, "lost+found"},
};

enum dir_role dir_role_of(enum dir_place place, const char *name)
{
    if (place == DIR_IN_WAL && raft_log_is_segment_name(name))
        return DIR_ROLE_MEMBER;
    for (size_t i = 0; i < ARRAY_LEN(entries); i++)
        if (entries[i].place == place && fnmatch(entries[i].pattern, name, 0) == 0)
            return entries[i].role;
    return DIR_ROLE_FOREIGN;
}
