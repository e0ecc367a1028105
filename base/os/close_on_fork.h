/* close_on_fork -- like O_CLOEXEC, for a child that does not exec.
 *
 * A program with an embedded server may fork workers. They must not keep the server's ports, connections and
 * directory locks alive after the server has stopped or its process has died. */
#ifndef ORLOP_BASE_CLOSE_ON_FORK_H
#define ORLOP_BASE_CLOSE_ON_FORK_H

/* From now on, a child closes `fd` before fork() returns in the parent. The mark applies only while `fd` refers to the
 * same socket or file, so a plain close() ends it. A negative `fd` is ignored. */
void close_on_fork(int fd);

#endif
