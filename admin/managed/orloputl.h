/* orloputl -- runs the program orloputl.
 *
 * It is a process of its own, because orlopctl links no database, and because a backup target can hang. A member,
 * `upgrade` and a rollback may meet one of another release, so they run only its documented commands. The rest of
 * orlopctl uses the typed call (cmd/orlopctl/host/call.h). */
#ifndef ORLOP_ADMIN_MANAGED_ORLOPUTL_H
#define ORLOP_ADMIN_MANAGED_ORLOPUTL_H

#include <stdatomic.h>

#include "base/arena.h"

/* These are also exit statuses, so their values never change. */
enum orloputl_code {
    ORLOPUTL_OK = 0,
    ORLOPUTL_FAILED = 1,
    ORLOPUTL_NOTHING_LEFT = 4, /* a damaged member's files and its backup reach no entry */
    ORLOPUTL_NEEDS_BACKUP = 5, /* its files reach none, and its backup cannot be read */
    ORLOPUTL_NEEDS_USERS = 6,  /* the preview of a restore needs --users */
    /* Of `backup verify`. */
    ORLOPUTL_DAMAGED = 10,
    ORLOPUTL_GAP = 11,
    ORLOPUTL_TOO_OLD = 12,
    ORLOPUTL_WRONG_KEY = 13,
    ORLOPUTL_UNREACHABLE = 14,
    ORLOPUTL_NO_BACKUP = 15,
    ORLOPUTL_MISUSED = 128, /* as etcdutl; to a program, it means that orloputl is of another release */
};

struct orloputl {
    struct arena *arena;            /* for all results */
    const char *const *environment; /* NULL: that of this process */
    uint64_t timeout_ms;            /* 0: none */
    const atomic_bool *stop;        /* kills the program; may be NULL */
    bool shows_messages;            /* they and its progress go to standard error, and not into `message` */
    void (*waiting)(void *ctx);     /* as in struct subprocess */
    void *ctx;
    const char *message; /* after a run: why it failed, or else its warnings; "": none */
    const char *out;     /* after a run: what it printed */
};

/* Blocks. `words` end with NULL. */
[[nodiscard]] enum orloputl_code orloputl_run(struct orloputl *u, const char *const *words);

#endif
