/* member_process -- runs the member of a shared store in a child process, for a host that cannot run it on its own threads.
 *
 * RocksDB's thread pools are global. A forked host has inherited them without their threads, and any host's
 * pools create files with its user and umask, which a library must not change.
 *
 * A forked host also routinely ends with _exit() or a signal, as the workers of a pool do. The child then completes the requests
 * that the other processes have in flight.
 *
 * The program is liborlop-server.so itself, run by the dynamic loader, so nothing else has to be installed or found. It opens
 * the store like any other process, owns it once, and exits. It blocks signals, and stops when the host closes their socket or dies.
 *
 * Messages are strings that end with a zero byte. The first character is the kind:
 *
 *   host to child   LOG (it wants the log), WORKING_DIR, FLAG..., DIRECTORY
 *   child to host   LOG level line..., UP, END outcome reason */
#ifndef ORLOP_CLIENT_EMBEDDED_MEMBER_PROCESS_H
#define ORLOP_CLIENT_EMBEDDED_MEMBER_PROCESS_H

#include "client/embedded/server_private.h"

enum member_message {
    MEMBER_LOG = 'L',
    MEMBER_WORKING_DIR = 'W',
    MEMBER_FLAG = 'F',
    MEMBER_DIRECTORY = 'D',
    MEMBER_UP = 'U',
    MEMBER_END = 'E'
};
enum { MEMBER_CHANNEL_FD = 3, MEMBER_PROGRAM_FD = 4 };
#define MEMBER_PROCESS_NAME "orlop-member"

/* False in a program that links the server statically. */
bool member_process_is_available(void);
/* Saves the options for member_process_run(). */
void member_process_prepare(struct orlop_server *s, const char *const *flags);
/* These two with the lock held. The first releases it until the child has ended, and sets `why`. */
enum ownership_end member_process_run(struct orlop_server *s);
void member_process_stop(struct orlop_server *s);

/* Reads messages until the socket ends, or `each` returns false. */
void member_process_read(int channel, bool (*each)(void *ctx, const char *message), void *ctx);
/* member_main.c: the library's ELF entry point. */
_Noreturn void member_main(void);

#endif
