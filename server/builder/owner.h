/* owner -- when root works in another user's data directory, the files it creates belong to that user.
 *
 * Otherwise one run of a tool, or of the server, as root would leave files that the service's user
 * cannot open. The thread's file system ids are switched and its capabilities are kept, so root can
 * still access everything, and a crash leaves no file with the wrong owner. Threads that are started
 * in between, such as RocksDB's, inherit the ids and keep them. */
#ifndef ORLOP_SERVER_BUILDER_OWNER_H
#define ORLOP_SERVER_BUILDER_OWNER_H

#include <stdbool.h>

/* Takes the owner of <data_dir>/member, or of `data_dir` if it has no member yet. Does nothing unless
 * this process is root and that owner is not. false: the system refused, see errno. */
bool owner_assume(const char *data_dir);
bool owner_differs(const char *data_dir); /* owner_assume() would do something */
/* New files of this thread belong to this process's user again. */
void owner_drop(void);

#endif
