/* activity -- what a managed member does while it responds on no port, and why it last failed, for its host's commands.
 *
 * Conditions are named by their rows in the catalogue (admin/conditions/). The file `last-failure` in the managed
 * directory is overwritten in place, so that it needs no new disk space:
 *
 *      0  the message of the last failure, padded with zero bytes. Releases before 0.10.0 read and write only this part
 *   1023  the format number, 1. Those releases write 0, which voids the next part
 *   1024  that failure's condition and its reason
 *   2048  the present activity. It counts only while the member holds a lock on the file, so it ends with the process
 *
 * If a write fails, only the log has the information. */
#ifndef ORLOP_ADMIN_MANAGED_ACTIVITY_H
#define ORLOP_ADMIN_MANAGED_ACTIVITY_H

#include "base/arena.h"

struct activity_failure { /* since the member last served; all "": none */
    const char *message;
    const char *condition; /* NULL: an older release wrote the message */
    const char *reason;    /* without advice */
};

struct activity {
    const char *condition, *percent; /* "": it responds on its ports, or does not run */
    struct activity_failure failure;
};

/* Returns the descriptor that holds the lock, or -1. Closing it ends the activity. */
int activity_publish(const char *managed_dir, const char *condition, const char *percent);
void activity_note_failure(const char *managed_dir, struct activity_failure failure);
struct activity activity_read(struct arena *a, const char *managed_dir);

#endif
