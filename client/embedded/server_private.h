/* server_private -- the handle of an embedded server. server.c runs its member; shared.c decides when, if processes share the store. */
#ifndef ORLOP_CLIENT_EMBEDDED_SERVER_PRIVATE_H
#define ORLOP_CLIENT_EMBEDDED_SERVER_PRIVATE_H

#include <locale.h>
#include <pthread.h>
#include <signal.h>
#include <sys/stat.h>

#include "client/embedded/client.h"
#include "server/start/start.h"

enum { WHY_BYTES = 1024, LOG_WAIT_MS = 1000 /* for the lines that explain a start or a failure */ };

struct orlop_server {
    struct embedded_head head; /* first: embedded.h */
    const struct embedded_host *host;
    struct orlop_server_options o; /* its strings are not kept */
    struct orlop_allocator allocator;
    struct config *config;
    struct log *log;
    const char *settings;    /* config_settings(), with the paths as they were given */
    const char *working_dir; /* at the start; "": unknown */
    const char *data_dir;    /* these three are in the configuration's arena */
    bool temporary, keeps_ttls;
    struct stat temporary_dir; /* its identity */
    atomic_uint session_count; /* for the IDs of dead_sessions.h; begins at a random number */
    char *socket_dir;          /* temporary, if data_dir cannot hold the socket; NULL: none */
    int dir_fd;                /* of data_dir, for the path of its socket; -1: none */
    struct sharing *sharing;   /* NULL: the store is not shared */
    struct embedded_calls *embedded;
    struct publisher publisher;
    pthread_t thread;
    pthread_t refuser; /* of the calls after a failure, while `thread` is in the program's callback */
    bool has_refuser;
    atomic_bool calls_failed;
    sigset_t signal_mask;          /* of the thread that started the server */
    locale_t locale;               /* "C", for every thread that runs the member */
    atomic_uint refs;              /* whoever started it, and each client */
    pthread_mutex_t shutdown_lock; /* held through a shutdown */
    pthread_mutex_t lock;          /* of these: */
    pthread_cond_t changed;
    enum { STARTING, UP, ENDED } state;
    struct start *start;   /* under way; NULL: none */
    struct server *member; /* that runs now */
    bool closed;           /* to new clients */
    bool stopping;
    bool flushing;         /* the backup, because the process exits */
    struct buf problems;   /* of the member in this process, as a list of admin/health/problems.h */
    uint64_t served_ms;    /* when the member was last seen to serve, or else when it was started */
    bool has_new_problems; /* that the other processes of a shared store have not been told */
    bool failed;           /* for the reason in `why`; set before the state is ENDED */
    bool ready, joined;    /* in its current run; `joined` is for --auto-join */
    bool owning, yielding; /* the shared store; it yields to create its deleted files again */
    unsigned failures;     /* to take the shared store over, in a row */
    bool cannot_own;       /* the shared store, for the reason in `why`; it goes on trying */
    char waits[WHY_BYTES]; /* the reason that --auto-join or discovery gave last; "": none */
    struct list clients;   /* struct attachment, until the client is shut down */
    char why[WHY_BYTES];
    char backup_gap[WHY_BYTES]; /* backup_gap.c; "": none. The member's thread writes it, and then the shutdown */
    /* The port of orlop_server_endpoint(), or the socket of a shared store. It stays bound while the member restarts. */
    struct {
        enum { PORT_CLOSED, PORT_OPENING, PORT_SERVED, PORT_FAILED } state;
        int fd;
        char url[sizeof "http://127.0.0.1:65535"], why[WHY_BYTES];
    } port;
    struct { /* member_process.c */
        struct buf options;
        int channel; /* -1: no child runs */
        enum ownership_end end;
    } child;
};

extern ORLOP_API const struct embedded orlop_embedded;

/* server.c. The first runs the member once, to its end, and sets `why`. The last three need the lock. */
enum start_end embedded_run_member(struct orlop_server *s);
void embedded_ask_to_stop(struct orlop_server *s);
void embedded_unref(struct orlop_server *s);
enum orlop_code embedded_state(const struct orlop_server *s, char *why, size_t why_size); /* as orlop_server_wait() */
void embedded_close_port(struct orlop_server *s);
void embedded_sleep(struct orlop_server *s, uint64_t until_ms); /* until then, or until `changed` */

/* problems.c and exiting.c: see struct server_host and struct embedded. */
void embedded_note_problems(void *ctx, struct bytes list);
struct orlop_problem *embedded_problems(struct orlop_server *s, size_t *count);
bool embedded_begin_exit(struct orlop_server *s, struct embedded_exit how, pthread_t *thread);

/* shared.c. Runs the member whenever no other process does, until it is stopped or fails. */
void shared_run(struct orlop_server *s);
void shared_note_owner(struct orlop_server *s); /* with the lock held: some process runs the member */
/* With the lock held. Returns as orlop_server_wait() does, with the bare reason. */
enum orlop_code shared_state(const struct orlop_server *s, char reason[WHY_BYTES]);

/* backup_gap.c */
void embedded_note_backup_gap(struct orlop_server *s);   /* when a run begins to serve, and when that run ends */
void embedded_settle_backup_gap(struct orlop_server *s); /* after sharing_leave() */
enum orlop_code embedded_report_backup_gap(const struct orlop_server *s, char *why, size_t why_size);

/* logging.c */
bool embedded_open_log(struct orlop_server *s);                              /* false: see s->why */
void embedded_log_line(void *log, enum orlop_level level, const char *line); /* an orlop_log_fn for s->log */

#endif
