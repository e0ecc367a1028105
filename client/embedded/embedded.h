/* embedded -- the seam between liborlop.so and liborlop-server.so.
 *
 * A program that only talks to clusters must not carry a storage engine: 9 ms of its start and 9
 * MB. So the member inside the process is a library of its own, which load.c opens at the first
 * orlop_server_start(). Both are built together and refuse another version. Each has its own copy
 * of what they share, so they meet only in these tables. */
#ifndef ORLOP_CLIENT_EMBEDDED_H
#define ORLOP_CLIENT_EMBEDDED_H

#include "client/transport_private.h"

/* How an attempt to run the member of a shared store has ended. */
enum ownership_end {
    OWNERSHIP_REFUSED, /* it could not start */
    OWNERSHIP_YIELDED, /* any process may run it next */
    OWNERSHIP_OVER,    /* stopped, or a fatal error */
    OWNERSHIP_SHORT,   /* a shortage has lasted: another process should run it next */
};

/* What liborlop.so gives. */
struct embedded_host {
    struct orlop_client *(*handle_over)(struct transport *t, const struct orlop_options *o);
    struct orlop_client *(*handle_over_socket)(const struct shared_store *store, const struct orlop_options *o);
    void (*handle_enter)(struct orlop_client *c);
    void (*handle_leave)(struct orlop_client *c);
    void (*handle_ref)(struct orlop_client *c);
    void (*handle_unref)(struct orlop_client *c);
    void (*handle_orphan)(struct orlop_client *c);
    err_t (*thread_start)(pthread_t *thread, void *(*run)(void *), void *arg); /* without signals */
    void (*engine_started)(void);                                              /* a member has opened its database */
    /* Set only by member_main.c, whose process makes one attempt. It does not return. */
    void (*owned_once)(enum ownership_end end, const char *why);
};

/* Every server begins with this. */
struct embedded_head {
    const struct embedded *library;
    unsigned forks;    /* forks_count() when it was started */
    bool lacks_engine; /* the parent process has started it, so this one cannot run a member */
    bool is_shared;
    bool is_private; /* not shared, and without listeners for clients or peers: see dead_sessions.h */
    struct {         /* exit_guard.c */
        struct embedded_head *next;
        bool has_thread;
        pthread_t thread;
    } guard;
};
#define EMBEDDED_AFTER_FORK                                                                                            \
    "cannot start a server after fork(): the parent process has already started one, and closing it does not help; "   \
    "open the store with the option `shared` and liborlop.so, or fork before the first server starts"

/* struct orlop_problem cannot grow, because programs index arrays of it. So its level is the byte before its code. */
#define EMBEDDED_PROBLEM_LEVEL(problem) ((enum orlop_problem_level)(problem)->code[-1])

struct embedded_exit {
    uint64_t upload_ms; /* the time for the backup */
    bool stops;         /* the member afterwards; the clients are left */
    bool freezes;       /* its database afterwards */
};

/* What liborlop-server.so gives. */
struct embedded {
    const char *version;
    /* `o` is whole: load.c has read it. */
    struct orlop_server *(*start)(const struct embedded_host *host, const struct embedded_head *head,
                                  const struct orlop_server_options *o, char *why, size_t why_size);
    /* read, too */
    struct orlop_client *(*client)(struct orlop_server *s, const struct orlop_options *o);
    enum orlop_code (*shut_down)(struct orlop_server *s, char *why, size_t why_size);
    void (*unref)(struct orlop_server *s); /* the reference of whoever started it */
    const char *(*endpoint)(struct orlop_server *s, char *why, size_t why_size);
    enum orlop_code (*wait)(struct orlop_server *s, int64_t timeout_ms, char *why, size_t why_size);
    /* On a new thread, which the caller joins or detaches. False: none could be started. */
    bool (*begin_exit)(struct orlop_server *s, struct embedded_exit how, pthread_t *thread);
    const char *(*listen_url)(struct orlop_server *s);
    struct orlop_problem *(*problems)(struct orlop_server *s, size_t *count);
};

#define EMBEDDED_LIBRARY "liborlop-server.so.0"
#define EMBEDDED_SYMBOL  "orlop_embedded"

#endif
