/* dead_sessions -- ends the sessions, locks and leaderships that an earlier process has left in a private store.
 *
 * Closing a store revokes the leases of its clients' sessions. If the process ends without that, the next one would wait a
 * whole TTL for a holder that no longer exists. A private store is open in one process at a time, so its start can do
 * what the close would have done. It recognizes those leases by the upper half of their IDs, which needs no extra write. */
#ifndef ORLOP_CLIENT_EMBEDDED_DEAD_SESSIONS_H
#define ORLOP_CLIENT_EMBEDDED_DEAD_SESSIONS_H

#include "client/orlop.h"
#include "server/apply/ids.h"

/* The lease ID for a session of an in-process client. orlop.h reserves these IDs. */
static inline int64_t dead_sessions_id(uint32_t number)
{
    return (int64_t)SESSION_LEASE_PREFIX << SESSION_LEASE_SHIFT | number;
}

/* Before the program has a client. A lease that cannot be revoked, as on a hung disk, expires with its TTL. */
void dead_sessions_revoke(struct orlop_server *s);

#endif
