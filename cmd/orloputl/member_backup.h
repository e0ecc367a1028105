/* member_backup -- finds the backup of a stopped member, also on a disk that is mounted elsewhere. */
#ifndef ORLOP_CMD_ORLOPUTL_MEMBER_BACKUP_H
#define ORLOP_CMD_ORLOPUTL_MEMBER_BACKUP_H

#include "admin/managed/data_source.h"
#include "cmd/orloputl/utl.h"
#include "server/builder/own_backup.h"

/* Fills in the caller's fields of `b`, unless there is no backup. `disk` is that of `data_dir`, or of its copy. A
 * target in u->backup takes the place of the member's own, and a key file alone replaces only its keys.
 * The caller frees `*keys`. */
void member_backup_find(struct utl *u, const char *data_dir, struct disk *disk, struct own_backup *b,
                        struct backup_keys **keys);
/* The settings of a host name the data directory, which is the parent of its kept members. */
const char *member_backup_data_dir(struct utl *u, const struct data_source *source);

struct member_end {
    uint64_t cluster_id; /* 0: not known */
    uint64_t index;      /* the last entry of the WAL */
    int64_t revision;    /* may be too low */
};
/* A WAL that has lost its end looks like one after a crash. As at a start, the evidence is a local backup that has more
 * of the member's last run. */
bool member_backup_is_ahead(struct utl *u, const struct data_source *source, struct disk *disk, struct member_end end);
/* The same, with a warning. It is no error, because a copy of a running member looks the same. */
bool member_backup_warn_if_ahead(struct utl *u, const struct data_source *source, struct disk *disk,
                                 struct member_end end);

#endif
