/* ctl -- orlopctl: every command of etcdctl, and some that people miss there, on liborlop.
 *
 * commands.c is the table of all commands and their flags, as base/cli/program.h wants it. main.c
 * calls the function of the command, which makes a request of orlop.h, runs it with ctl_call() and
 * prints the answer: in the formats json, fields and protobuf by print.h, in the simple one by
 * itself.
 *
 * What is printed, and where, and the exit codes are etcdctl's, so that scripts work with both. An
 * error ends the program where it is found: ctl_fail(). What must be undone first (a lock, a
 * half-written file) is undone there by the function that made it.
 *
 * Everything of one run hangs on `struct ctl`; its arena holds what lives until the command
 * ends. */
#ifndef ORLOP_CMD_ORLOPCTL_CTL_H
#define ORLOP_CMD_ORLOPCTL_CTL_H

#include "base/arena.h"
#include "base/cli/line.h"
#include "client/orlop.h"
#include "proto/pb.h"

enum ctl_exit {
    CTL_OK = 0,
    CTL_ERROR = 1,
    CTL_BAD_CONNECTION = 2,
    CTL_BAD_INPUT = 3,   /* of txn and watch */
    CTL_BAD_FEATURE = 4, /* an output format, a sort order */
    CTL_INTERRUPTED = 5,
    CTL_IO = 6,
    CTL_BAD_ARGUMENTS = 128,
};

enum ctl_format { CTL_SIMPLE, CTL_FIELDS, CTL_JSON, CTL_PROTOBUF, CTL_TABLE, CTL_JSONL, CTL_OBJECT };

struct ctl_saved { /* of the saved cluster that a command uses (clusters.h); each may be NULL */
    const char *name, *backup_target, *backup_key_file;
};

struct ctl {
    struct line line;
    enum ctl_format format;
    bool hex;
    bool at_terminal;            /* standard output is one */
    struct orlop_client *client; /* of all endpoints; NULL until ctl_client() */
    bool sets_password;          /* the command sends a new one; set before the first client */
    bool knows_user;             /* these are read from --user and --password, or asked for */
    const char *user, *password;
    const char *token;             /* for pages that only users see; NULL: nobody has logged in there */
    int signal, signal_fd;         /* see ctl_catch_signals() */
    bool quits_on_q;               /* the key q ends the waits below, as SIGINT does */
    bool seeks_the_dead;           /* who does not listen is not waited for: it is what the command wants to know */
    bool limits_calls;             /* --command-timeout also limits the calls that liborlop makes for a stream */
    bool bypasses_proxy;           /* the endpoints are members of this host's cluster */
    struct ctl_store *stores;      /* the endpoints so far that are directories */
    const struct managed *managed; /* the command works on this host's managed cluster; or NULL */
    struct ctl_saved saved;
    struct orlop_reply *last_reply; /* of ctl_call_last() */
    struct arena arena;
};

/* Prints "Error: ..." to stderr and ends the program. */
_Noreturn void ctl_fail(enum ctl_exit code, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* As printf would write it; it lives until the command ends. */
const char *ctl_text(struct ctl *c, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Frees everything, makes sure that the output was written, and ends the program with this exit
 * code. */
_Noreturn void ctl_end(struct ctl *c, int code);

/* The client of --endpoints; connected on first use. */
struct orlop_client *ctl_client(struct ctl *c);
/* One of its own, as the commands need that ask each member. The caller frees it. */
struct orlop_client *ctl_client_of(struct ctl *c, const char *endpoints);
/* Sets user and password from "NAME", or "NAME:PASSWORD" when `password` is empty; asks for what is
 * missing. */
void ctl_credentials(struct ctl *c, const char *user, const char *password, struct orlop_options *o);
void ctl_set_proxy(struct orlop_options *o); /* from HTTPS_PROXY and NO_PROXY */
/* orlop_connect(), but it treats TLS options beside an endpoint without TLS as etcdctl does. */
struct orlop_client *ctl_connect(struct ctl *c, struct orlop_options o);
/* How long a server that is not there yet is waited for; 0: as long as the command may take. */
uint64_t ctl_start_wait_ms(const struct ctl *c);
/* The endpoints, those without a scheme with https:// if `tls`, and the directory of a shared store as its socket. */
const char *ctl_with_scheme(struct ctl *c, const char *endpoints, bool tls);
bool ctl_uses_tls(const struct line *l); /* where an endpoint has no scheme */
/* --endpoints one by one. Ends with NULL. */
const char **ctl_endpoints(struct ctl *c);
/* The client URLs of all members. Ends with NULL. */
const char **ctl_client_urls(struct ctl *c, const Etcdserverpb__MemberListResponse *m);
/* ctl_endpoints(), or with --cluster ctl_client_urls(). */
const char **ctl_members(struct ctl *c);
/* The interactive prompt sets this variable to its process ID. */
#define CTL_PROMPT_PID "ORLOPCTL_PROMPT_PID"
/* Whether the command was typed at a shell or at the prompt and prints to the terminal. A script that was started from
 * a terminal has the same descriptors, but must never stop at a question or in a pager that etcdctl does not have. */
bool ctl_is_typed(void);
/* Whether somebody is there to answer, and the question: true for yes. */
bool ctl_can_ask(void);
bool ctl_confirm(struct ctl *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
char *ctl_read_line(struct ctl *c); /* of standard input; "" at its end */
/* Prints `what` and reads a line, unseen on a terminal. */
char *ctl_ask_password(struct ctl *c, const char *what);
int64_t ctl_timeout_ms(const struct ctl *c); /* --command-timeout */

/* A call of etcd's API by its path. */
struct orlop_request *ctl_raw(struct orlop_client *client, const char *path, const ProtobufCMessage *message);
/* Runs it within --command-timeout, ends the program if it fails, and decodes the answer into the
 * arena. */
void *ctl_call(struct ctl *c, struct orlop_request *r, const ProtobufCMessageDescriptor *kind);
/* The same for a command's last call, whose response may be large: its keys and values are not copied. */
void *ctl_call_last(struct ctl *c, struct orlop_request *r, const ProtobufCMessageDescriptor *kind);
_Noreturn void ctl_fail_call(const char *why); /* as ctl_call() does, with orlop_text() */
/* The same as ctl_call(), but it returns NULL when it fails, and why. */
void *ctl_try(struct ctl *c, struct orlop_request *r, const ProtobufCMessageDescriptor *kind, const char **why);
/* The message of an answer that is there already; ends the program if it is an error. Never
 * NULL. */
void *ctl_decode(struct arena *arena, const struct orlop_reply *r, const ProtobufCMessageDescriptor *kind);
/* The same, but keys and values are borrowed from the reply. */
void *ctl_decode_in_place(struct arena *arena, const struct orlop_reply *r, const ProtobufCMessageDescriptor *kind);

static inline struct orlop_bytes ctl_bytes(struct bytes b)
{
    return (struct orlop_bytes){b.data, b.len};
}
static inline struct bytes ctl_from(struct orlop_bytes b)
{
    return bytes_of(b.data, b.len);
}
/* The first key behind all that begin with `prefix`; empty (no end) when there is none. */
struct bytes ctl_prefix_end(struct arena *arena, struct bytes prefix);

/* --- waiting (wait.c): nothing here starts a thread, so whoever waits also moves the client. */

int64_t ctl_now_ms(void); /* for durations */

/* From now on a signal that asks to stop (SIGINT, SIGTERM, SIGHUP) does not end the program; it
 * ends the waits below, and c->signal says which it was. */
void ctl_catch_signals(struct ctl *c);
/* The next answer of `s`; NULL: a signal, or nothing within `timeout_ms` (-1: for ever), or there
 * is none any more. With `s` NULL it only waits. */
struct orlop_reply *ctl_next(struct ctl *c, struct orlop_client *client, struct orlop_stream *s, int64_t timeout_ms);
/* Runs a program with these variables added to its environment (NAME=value, ends with NULL) until
 * it ends; a signal is handed on to it. Returns its exit status, 128 + n after signal n, or -1 when
 * it cannot be started. */
int ctl_run(struct ctl *c, struct orlop_client *client, char *const *words, char *const *variables);
/* The same after ctl_catch_signals(), but if the stream `guard` fails, the program and its descendants are stopped and
 * the result is CTL_RUN_STOPPED. */
enum { CTL_RUN_STOPPED = -2 };
int ctl_run_guarded(struct ctl *c, struct orlop_client *client, struct orlop_stream *guard, char *const *words,
                    char *const *variables);

#endif
