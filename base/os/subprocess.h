/* subprocess -- runs a program to its end, without input, and collects its output. */
#ifndef ORLOP_BASE_OS_SUBPROCESS_H
#define ORLOP_BASE_OS_SUBPROCESS_H

#include <stdatomic.h>
#include <sys/types.h>

#include "base/arena.h"

struct subprocess_user {
    uid_t uid;
    gid_t gid;
    const gid_t *groups;
    size_t group_count;
    const char *directory; /* its working directory */
};

struct subprocess {
    const char *const *words;           /* the first is looked up in PATH; ends with NULL */
    const char *const *environment;     /* NULL: that of this process */
    uint64_t timeout_ms;                /* 0: none */
    const atomic_bool *stop;            /* kills the program; may be NULL */
    const struct subprocess_user *user; /* NULL: that of this process */
    bool
        is_detached; /* without `user`: in a process group of its own, which is killed as a whole, and with no signal ignored */
    bool shows_errors;          /* it gets the standard error of this process */
    void (*waiting)(void *ctx); /* called often while it runs; may be NULL */
    void *ctx;
    const char *out, *error; /* results, in the arena and trimmed; `error` is not empty after a failure */
    int exit_status;         /* a result; -1: it did not start, or a signal ended it */
    bool is_status_lost;     /* a result: it has ended, but the host program ignores SIGCHLD or has reaped it */
};

bool subprocess_run(struct arena *a, struct subprocess *p); /* true: its exit status was 0 */
/* The path of the program `name` in the directory of this one. If there is none, `name` itself. */
const char *subprocess_sibling(struct arena *a, const char *name);

#endif
