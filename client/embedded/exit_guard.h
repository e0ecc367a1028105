/* exit_guard -- stops the members of shared stores when the main thread calls exit() or returns.
 *
 * Workers often exit without closing their store. Other processes keep the member busy, and a takeover can begin at any
 * time, so RocksDB would crash on the static objects that exit() destroys. An exit handler is too late, because RocksDB registers
 * more destructors whenever it first needs an object. Only thread-local destructors run before all of those. */
#ifndef ORLOP_CLIENT_EMBEDDED_EXIT_GUARD_H
#define ORLOP_CLIENT_EMBEDDED_EXIT_GUARD_H

#include "client/embedded/embedded.h"

void exit_guard_add(struct embedded_head *server);
void exit_guard_remove(struct embedded_head *server); /* also for one that was not added */

#endif
