/* activity -- what a member does while it responds on no port, and why it last failed, for the commands on its host.
 *
 * The record is a file: `last-failure` in the managed directory, because the data's disk may be missing there, and
 * DIR_ACTIVITY_PATH for any other member. It names conditions by their rows in the catalogue. It is overwritten in place,
 * so that a failure needs no new disk space:
 *
 *      0  the message of the last failure, padded with zero bytes. Releases before 0.10.0 read and write only this part
 *   1023  the format number, 1. Those releases write 0, which voids the next part
 *   1024  that failure's condition and its reason
 *   2048  the present activity. It counts only while the member holds a lock on the file, so it ends with the process
 *   2216  the member, as of its last activity
 *
 * If a write fails, only the log has the information. */
#ifndef ORLOP_ADMIN_ACTIVITY_ACTIVITY_H
#define ORLOP_ADMIN_ACTIVITY_ACTIVITY_H

#include "admin/conditions/condition.h"

#define ACTIVITY_MANAGED_NAME "last-failure"

struct activity_file { /* as for openat() */
    int dir;
    const char *name;
};

struct activity_member {
    enum installation_kind installation;
    const char *wal_dir; /* "": inside the data directory */
    const char *urls;    /* that it listens on or advertises, with spaces between them */
};

struct activity_failure { /* since the member last served; the texts are "" if there was none */
    const char *message;
    const char *reason;       /* without advice; NULL: an older release wrote the message */
    enum condition_id damage; /* CONDITION_NONE: its files are not the cause */
};

struct activity {
    bool is_held;         /* the member runs, and is not ready yet */
    enum condition_id id; /* CONDITION_NONE: it responds on its ports, or does not run */
    const char *percent, *waits_for;
    struct activity_member member;
    struct activity_failure failure;
};

/* Creates the file. Of the facts it stores `percent`, and `other`, which is what the member waits for. Returns the
 * descriptor that holds the lock, or -1. */
int activity_publish(struct activity_file file, const struct activity_member *member, const struct condition *c);
void activity_end(int fd); /* accepts -1 */
void activity_note_failure(struct activity_file file, struct activity_failure failure);

struct activity activity_read(struct arena *a, const char *managed_dir);
struct activity activity_read_data_dir(struct arena *a, const char *data_dir);
bool activity_explains_silence(const struct activity *a); /* the member is busy, or has exited with a failure */
/* The error of a command that must not interrupt a heal. NULL: the member does not heal. */
const char *activity_heal_refusal(struct arena *a, const struct activity *now, const struct installation *where);

#endif
