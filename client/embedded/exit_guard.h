/* exit_guard -- completes the backups, and stores the TTLs, of the servers that are still open when the process exits.
 *
 * exit() destroys RocksDB's static objects, and RocksDB registers more destructors whenever it first needs an object. Only
 * thread-local destructors run before all of those. So there are two steps, which share five seconds:
 *
 *   1. A thread-local destructor of the main thread. It also stops the members of shared stores: other processes keep those
 *      busy, and a takeover can begin at any time. Any other member runs its last maintenance, and keeps serving the program's exit
 *      handlers.
 *   2. An exit handler, for the writes of the handlers before it, and for an exit() on another thread. RocksDB's thread
 *      pools are destroyed next, so it also freezes the databases. Older handlers can still read, write and stop a server.
 *
 * The work runs on other threads, and is given up at the deadline. The exiting thread may be in a callback or a signal
 * handler, and hold any lock. */
#ifndef ORLOP_CLIENT_EMBEDDED_EXIT_GUARD_H
#define ORLOP_CLIENT_EMBEDDED_EXIT_GUARD_H

#include "client/embedded/embedded.h"

/* When RocksDB has first opened a database, so that the handler runs before the destructor of its thread pools. */
void exit_guard_add_handler(void);
void exit_guard_add(struct embedded_head *server);
void exit_guard_remove(struct embedded_head *server);

#endif
