/* server_end -- how one run of a member has ended. server/start/next_step.h decides what follows. */
#ifndef ORLOP_SERVER_SERVER_END_H
#define ORLOP_SERVER_SERVER_END_H

#include "base/err.h"

enum server_end_reason {
    SERVER_STOPPED,     /* by server_stop(), or the member was removed */
    SERVER_FATAL,       /* it acknowledges nothing more */
    SERVER_NOT_STARTED, /* opening the server or booting its data has failed with `cause` */
    /* A snapshot was received, the database is corrupt or has been read-only since `cause`, the member has retired,
     * `recover` gave an order, or the clock has stepped. */
    SERVER_REOPEN,
    SERVER_SHORT,    /* the passing error `cause` has interrupted a step that only a boot undoes */
    SERVER_CORRUPT,  /* the database of a sole voter, which has a backup */
    SERVER_PUT_BACK, /* the backup shows that a cluster's only member was put back to a snapshot */
    SERVER_REMOVED,  /* with --auto-join, while it could not serve */
    SERVER_DIVERGED, /* with --auto-join, the leader contradicts its committed entries */
};

struct server_end {
    enum server_end_reason reason;
    err_t cause;       /* OK: no operation has failed */
    bool flushes;      /* the close flushes the database, and records a clean stop */
    bool has_served;   /* clients, in this run or an earlier one */
    bool needs_others; /* server_needs_others() */
    char why[512];     /* for people; may be empty */
};

#endif
