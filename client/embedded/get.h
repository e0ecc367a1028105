/* get -- an embedded client's gets on the caller's thread, straight from the published state into the reply.
 *
 * A range is read in slices of a bounded size. Between them the caller may stop it, and so does a member that no longer
 * publishes its state. What was read until then is the beginning of the response, and the member is asked only for the rest. */
#ifndef ORLOP_CLIENT_EMBEDDED_GET_H
#define ORLOP_CLIENT_EMBEDDED_GET_H

#include "client/transport_private.h"
#include "server/publisher/publisher.h"

/* As a transport's `get`. Unusual requests and all errors are left to the member, so that one place words them. */
bool embedded_get(struct publisher *p, const struct transport_get *get, struct transport_pairs *out);

#endif
