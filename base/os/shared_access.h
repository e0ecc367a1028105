/* shared_access -- gives the files of a shared store to all users who may change its directory, whatever the umask, user and
 * group of the process that created them. `top` is a descriptor of that directory. Symbolic links are left alone. */
#ifndef ORLOP_BASE_SHARED_ACCESS_H
#define ORLOP_BASE_SHARED_ACCESS_H

#include <stdbool.h>

/* `top` holds a shared store, and users other than its owner may change it. */
bool shared_access_is_multiuser(int top);
/* For a file, socket or directory of this user. False: see errno. */
bool shared_access_grant(int top, const char *path);
bool shared_access_grant_at(int top, int dir, const char *name); /* the same, for a name relative to `dir` */
/* For all that this user owns in a tree. With `repair`, empty entries that a killed process of another user left unwritable are
 * created again, so no member may be running. Errors show when the files are used. */
void shared_access_grant_tree(int top, const char *path, bool repair);

#endif
