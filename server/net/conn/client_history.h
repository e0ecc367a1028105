/* client_history -- what the busiest clients have cost in the last five minutes, also after they have disconnected.
 *
 * A client has one row for each of its hosts, with a sum for each minute. When the rows are used up, a new client
 * takes the one with the least work. The owner locks it. */
#ifndef ORLOP_SERVER_NET_CLIENT_HISTORY_H
#define ORLOP_SERVER_NET_CLIENT_HISTORY_H

#include "server/net/conn/client_account.h"

struct client_history;

struct client_history *client_history_new(void);
void client_history_free(struct client_history *h);

/* Begins a sample, and forgets what is too old. Time does not go back. */
void client_history_advance(struct client_history *h, uint64_t now_ms);
/* Adds the rates of one connection in that sample. */
void client_history_add(struct client_history *h, const struct client_line *line, struct bytes host);
/* The address of each line is a host, and its example is that of the costliest sample. Only the rates are set. */
struct client_lines client_history_read(const struct client_history *h, struct arena *arena);

#endif
