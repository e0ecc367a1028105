/* change_pages -- the JSON of the dashboard's view "Changes". Only root may have it: the backup knows no permissions.
 *
 *   POST read?since_ms=T       makes the index reach back to T, and up to now
 *   POST cancel
 *   GET  timeline?from_ms=A&to_ms=B&bars=N          the counts for each bar, and the state of the read
 *   GET  list?from_ms=A&to_ms=B&offset=0&limit=N    the changes, newest first, each with the command that undoes it
 *
 * The last two also take `prefix` and `namespace`, and select the changes that match either. With `max_revision`, newer
 * changes do not shift the list. An error has a `reason` for the page, and an `error` for people. */
#ifndef ORLOP_CMD_ORLOPCTL_CHANGES_CHANGE_PAGES_H
#define ORLOP_CMD_ORLOPCTL_CHANGES_CHANGE_PAGES_H

#include "cmd/orlopctl/changes/change_index.h"
#include "cmd/orlopctl/ctl.h"

#define CHANGE_PAGES_PATH "/orlop/changes/"

struct change_request {
    const char *target; /* what follows that path */
    bool is_post, has_login;
};

struct change_response {
    const char *status; /* "200 OK" */
    const char *json;
    bool starts_reader; /* after responding, the caller must run change_reader_run() */
};

struct change_response change_pages_serve(struct ctl *c, struct change_index *x, struct change_request request);

#endif
