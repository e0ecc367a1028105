/* old_member -- the data that a restore with --set-aside replaces. It is renamed, never read or deleted, so it may be
 * corrupt or missing. */
#ifndef ORLOP_SERVER_UTL_OLD_MEMBER_H
#define ORLOP_SERVER_UTL_OLD_MEMBER_H

#include "server/utl/new_member.h"

#define OLD_MEMBER_PREFIX "member.before-restore-"

struct old_member {
    const char *data_dir;
    char keep_as[48]; /* a name that is free in the data directory */
    int lock;         /* -1: there is no member */
};

/* Refuses a member that runs, and keeps it from starting. */
MUST_CHECK err_t old_member_open(struct utl *u, const char *data_dir, struct old_member *out);
/* Commits `successor`, which was begun with m->keep_as. */
MUST_CHECK err_t old_member_replace(struct utl *u, struct old_member *m, struct new_member *successor);
void old_member_close(struct old_member *m); /* also after a failed open */

#endif
