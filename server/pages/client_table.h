/* client_table -- the busiest clients of one member or of several, as JSON.
 *
 *   {"clients": [{"name": ..., FIGURES, "rows": [{"member": ..., "address": ..., "example": ..., FIGURES}]}],
 *    "recent": [the same, with the rates of the last five minutes and a row for each host]}
 *
 * A client has a row for each of its busiest connections, and one without an address for the rest. The least busy
 * clients share one entry. So the size is bounded, and the sums are complete. */
#ifndef ORLOP_SERVER_PAGES_CLIENT_TABLE_H
#define ORLOP_SERVER_PAGES_CLIENT_TABLE_H

#include "base/buf.h"
#include "server/net/conn/client_account.h"

struct client_table { /* zeroed: empty */
    struct arena arena;
    struct buf rows, recent_rows;
};

void client_table_add_accounts(struct client_table *t, struct client_accounts *all, const char *member);
bool client_table_add_json(struct client_table *t,
                           struct bytes json);                    /* of another member. False: it is no such table */
void client_table_write(struct client_table *t, struct buf *out); /* as members of an open object */
void client_table_deinit(struct client_table *t);

#endif
