/* managed_message -- the request and the response of MANAGED_MERGE_PATH and MANAGED_TEST_PATH, as JSON. */
#ifndef ORLOP_ADMIN_MANAGED_MANAGED_MESSAGE_H
#define ORLOP_ADMIN_MANAGED_MANAGED_MESSAGE_H

#include "admin/managed/shared_state.h"

enum managed_verdict { /* the numbers are part of the protocol */
                       MANAGED_MERGED,
                       MANAGED_FOREIGN, /* the states have different IDs */
                       MANAGED_LEFT,    /* the sender has left the cluster */
                       MANAGED_REPLACED, /* the responder is the sender's successor; it sends its state if the sender may follow */
                       MANAGED_CONFLICT, /* the change is not based on the leader's settings */
                       MANAGED_FOLLOWS,  /* the responder has retired for the sender's state */
};

struct managed_message {
    struct shared_state state; /* a response has no entries unless the sender may have them */
    const char *name, *url;
    uint64_t cluster_id, member_id, term; /* 0: it has no data */
    bool knows_horizon;                   /* the sender is of 0.14.0 or later; set by the decoder */
    /* of a request */
    bool changes_settings;
    uint64_t base; /* the settings_serial() before that change */
    /* of a response */
    enum managed_verdict verdict;
    bool serves; /* it votes, has a leader, and is not about to stop */
    bool leads;
    bool cannot_store;   /* its disk hangs or is full, so it completes no quorum, even if it serves */
    bool has_one_copy;   /* it commits with the witness's vote */
    bool is_current;     /* it runs with the current settings */
    bool awaits_restart; /* for them */
    const char *store_problem, *restart_problem; /* "": none */
    /* of a response to MANAGED_TEST_PATH */
    const char *restore_problem; /* why it could not restart with other data; "": it could */
    const char *kept;            /* the paths of the data that it has replaced, one on each line */
};

const char *managed_message_encode(struct arena *a, const struct managed_message *m);
/* Returns what is wrong, or NULL. The texts of `out` are set in either case. */
const char *managed_message_decode(struct arena *a, struct bytes json, struct managed_message *out);
const char *managed_verdict_text(enum managed_verdict verdict); /* NULL for MANAGED_MERGED */

#endif
