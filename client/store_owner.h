/* store_owner -- which process serves the socket of a shared store, for error messages. */
#ifndef ORLOP_CLIENT_STORE_OWNER_H
#define ORLOP_CLIENT_STORE_OWNER_H

#include <sys/types.h>

/* Does not block. 0: `url` is not the socket of a shared store, or the process is unknown. -1: no process listens. */
pid_t store_owner(const char *url);

#endif
