/* sharing -- how the processes that share a data directory agree on options, and on the one that runs the member.
 *
 * They use open file description locks on single bytes of the file `orlop.shared`. The kernel releases the locks of a
 * process that dies, so no state can be stale.
 *
 *   JOINING   exclusive, while a process compares or writes the options
 *   OPEN      shared, by every process that has the store open, but not by a child that runs its member
 *   OWNER     exclusive, by the process that runs the member and listens on the socket
 *   STARTED   by the owner, once the member serves or waits for others
 *   SERVING   by the owner, while the member serves
 *   SPAWNING  exclusive, while a process starts a child to be the owner, so that the others start none
 *   REPORTING by the owner, while the problems in the file are its own. Releases before 0.9.0 write none
 *
 * If the file is deleted, all move to a new one. The owner also locks the directory, so that they wait until it has yielded.
 *
 * The file holds the reason why the owner's member does not serve, in SHARING_REASON_BYTES, and then the options.
 * The member's problems follow after a hole, with a checksum, because readers take no lock.
 * Just before them is the reason why the backup may lack writes (backup_gap.c), which outlasts its owner.
 *
 * Invariants:
 *   1. All processes that hold OPEN have the options in the file.
 *   2. Only the owner creates or removes the socket. The data itself is protected by the locks of data_dir.h. */
#ifndef ORLOP_CLIENT_EMBEDDED_SHARING_H
#define ORLOP_CLIENT_EMBEDDED_SHARING_H

#include "base/buf.h"

enum { SHARING_REASON_BYTES = 1024 };
#define SHARING_NOT_SHARED ". It did not open the store with the option `shared`"

enum sharing_phase { SHARING_VACANT, SHARING_STARTING, SHARING_WAITING, SHARING_SERVING };

struct sharing;

/* Waits a few seconds at most while the store has an owner but no user: that is a child whose host has just died. */
void sharing_await_orphan(const char *data_dir);
/* Creates the directory if it is missing. `options`: lines of "--flag=value", borrowed. NULL: `why` has the reason. */
struct sharing *sharing_join(const char *data_dir, const char *options, char *why, size_t why_size);
void sharing_rejoin(struct sharing *s); /* if the file was deleted; not for the owner */
void sharing_leave(struct sharing *s);  /* others may then use other options; accepts NULL */
void sharing_free(struct sharing *s);   /* accepts NULL */

const char *sharing_directory(const struct sharing *s); /* absolute */
const char *sharing_url(const struct sharing *s);
/* For this process only. It never leads to another store that has taken the path of this one. */
const char *sharing_pinned_url(const struct sharing *s);
bool sharing_was_first(const struct sharing *s); /* no other process had the store open at sharing_join() */
bool sharing_has_others(const struct sharing *s);
bool sharing_is_multiuser(const struct sharing *s); /* shared_access.h */
/* The path still leads to this store. The member opens its directory by path. */
bool sharing_is_in_place(const struct sharing *s, char *why, size_t why_size);
/* Of the owner, which may be this process. `reason` is set for SHARING_WAITING. */
enum sharing_phase sharing_phase(const struct sharing *s, char reason[SHARING_REASON_BYTES]);
void sharing_read_problems(const struct sharing *s, struct buf *list); /* appends those of the owner's member */
void sharing_read_backup_gap(const struct sharing *s, char reason[SHARING_REASON_BYTES]); /* "": there is none */

bool sharing_begin_spawn(struct sharing *s);
void sharing_end_spawn(struct sharing *s);

bool sharing_try_own(struct sharing *s);
/* These are for the owner. sharing_listen() returns the socket, or -1 with the reason in `why`. */
int sharing_listen(struct sharing *s, char *why, size_t why_size);
void sharing_announce(struct sharing *s, const char *reason); /* that the member waits for; NULL: it serves */
void sharing_write_problems(struct sharing *s, struct bytes list);
void sharing_write_backup_gap(struct sharing *s, const char *reason);
bool sharing_lost_files(const struct sharing *s); /* the socket or the file was deleted or moved; the data exists */
void sharing_grant_files(const struct sharing *s, bool repair); /* see shared_access_grant_tree() */
void sharing_disown(struct sharing *s);

#endif
