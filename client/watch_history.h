/* watch_history -- checks that a watch which has reconnected still reads the same history.
 *
 * A store that was restored or created again reuses revisions, and a watch that resumes there would
 * miss changes without an error. The watch ends with ORLOP_OUT_OF_RANGE if the cluster ID differs,
 * if the store is behind a revision that the watch has seen, or if the store does not have the last
 * put that the watch delivered. A member may merely lag, so a linearizable read decides. */
#ifndef ORLOP_CLIENT_WATCH_HISTORY_H
#define ORLOP_CLIENT_WATCH_HISTORY_H

#include "client/orlop_private.h"

struct watch_history {
    int64_t cluster_id, revision; /* the highest revision seen; 0: none */
    struct {
        struct buf key, value_start;
        size_t value_len;
        int64_t mod_revision, version; /* mod_revision 0: there was none */
    } put;
    struct orlop_stream *watch, *read; /* while a check runs */
    int64_t expected;                  /* `revision` when the check started */
};

void watch_history_note_revision(struct watch_history *h, int64_t revision);
void watch_history_note_events(struct watch_history *h, const struct orlop_reply *reply);
/* With the header of each `created` response. May end `watch`, now or later. */
void watch_history_check(struct watch_history *h, struct orlop_stream *watch, int64_t cluster_id, int64_t revision);
void watch_history_deinit(struct watch_history *h);

#endif
