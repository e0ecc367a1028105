/* load -- orlop_server_*, as the host sees them. */
#include <dlfcn.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/thread.h"
#include "base/version.h"
#include "client/embedded/dead_sessions.h"
#include "client/embedded/exit_guard.h"
#include "client/grpc/client_private.h"
#include "client/orlop_private.h"
#include "proto/reason.h"

/* forks_count() + 1 of the process that has started the storage engine; 0: none has. The engine's
 * thread pools are global, and a child inherits them without their threads. */
static atomic_uint engine_owner;

static bool engine_is_inherited(void)
{
    unsigned owner = atomic_load(&engine_owner);

    return owner != 0 && owner != forks_count() + 1;
}

/* In a child, RocksDB's static destructors would wait for ever for the threads of the parent. They
 * cannot be unregistered, so exit() ends here, before the handlers that are older than this one. */
static void skip_engine_destructors(int status, void *unused)
{
    (void)unused;
    if (!engine_is_inherited())
        return;
    fflush(NULL);
    _exit(status);
}

static atomic_bool guarded; /* that handler was registered after all of the engine's destructors */

static void engine_started(void)
{
    if (atomic_load(&guarded) || on_exit(skip_engine_destructors, NULL) != 0)
        return;
    atomic_store(&guarded, true);
    exit_guard_add_handler();
}

static const struct embedded_host host = {handle_over,  handle_over_socket, handle_enter, handle_leave,   handle_ref,
                                          handle_unref, handle_orphan,      thread_start, engine_started, NULL};

/* A process that shares a store counts as the engine's owner at once, because it may take over at any time. */
static struct orlop_server *start(const struct embedded *embedded, const struct orlop_server_options *o, char *why,
                                  size_t why_size)
{
    const struct embedded_head head = {embedded, forks_count(), engine_is_inherited(), .is_shared = o->shared};
    struct orlop_server *s;

    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL); /* the member's threads use OpenSSL during exit() */
    if (!head.lacks_engine)
        atomic_store(&engine_owner, head.forks + 1);
    s = embedded->start(&host, &head, o, why, why_size);
    if (!atomic_load(&guarded))
        on_exit(skip_engine_destructors, NULL);
    if (s == NULL)
        return NULL;
    exit_guard_add((struct embedded_head *)(void *)s);
    if (((struct embedded_head *)(void *)s)->is_private && embedded->wait(s, 0, NULL, 0) == ORLOP_OK)
        dead_sessions_revoke(s);
    return s;
}

/* First where this library is, so that it works before it is installed, then where the system
 * looks. It stays open: its storage engine keeps threads. */
static void *open_library(void)
{
    char path[4096] = "";
    Dl_info here;
    void *library = NULL;

    if (dladdr(&host, &here) != 0 && strchr(here.dli_fname, '/') != NULL) {
        int folder = (int)(strrchr(here.dli_fname, '/') - here.dli_fname);
        if (snprintf(path, sizeof path, "%.*s/%s", folder, here.dli_fname, EMBEDDED_LIBRARY) < (int)sizeof path)
            library = dlopen(path, RTLD_LAZY | RTLD_LOCAL | RTLD_NODELETE);
    }
    return library != NULL ? library : dlopen(EMBEDDED_LIBRARY, RTLD_LAZY | RTLD_LOCAL | RTLD_NODELETE);
}

/* Defined only in a program that links the server statically (client/install/build). */
extern const struct embedded orlop_embedded __attribute__((weak, visibility("hidden")));

static const struct embedded *find_server(void)
{
    void *library;

    if (&orlop_embedded != NULL)
        return &orlop_embedded;
    library = open_library();
    return library == NULL ? NULL : dlsym(library, EMBEDDED_SYMBOL);
}

struct orlop_server *orlop_server_start(const struct orlop_server_options *options, char *why, size_t why_size)
{
    struct orlop_server_options o = {0};
    struct arena flags __attribute__((cleanup(arena_deinit))) = {0};
    struct buf wrong = {0};
    const struct embedded *embedded;

    options_read(&o, sizeof o, options, "ORLOP_SERVER_OPTIONS", &wrong);
    if (wrong.len == 0)
        o.flags = server_flags(&o, &flags, &wrong);
    if (wrong.len > 0) {
        if (why != NULL)
            snprintf(why, why_size, TEXT_INVALID_OPTION "%.*s", (int)wrong.len, (const char *)wrong.data);
        buf_deinit(&wrong);
        return NULL;
    }
    if (engine_is_inherited() && !o.shared) {
        if (why != NULL)
            snprintf(why, why_size, "%s", EMBEDDED_AFTER_FORK);
        return NULL;
    }
    embedded = find_server();
    if (embedded == NULL) {
        if (why != NULL)
            snprintf(why, why_size, "cannot load the embedded server library: %s", dlerror());
        return NULL;
    }
    if (strcmp(embedded->version, ORLOP_VERSION) != 0) {
        if (why != NULL)
            snprintf(why, why_size, "%s is version %s, but liborlop is version %s: install the same version of both",
                     EMBEDDED_LIBRARY, embedded->version, ORLOP_VERSION);
        return NULL;
    }
    return start(embedded, &o, why, why_size);
}

static const struct embedded *embedded_of(const struct orlop_server *s)
{
    return ((const struct embedded_head *)(const void *)s)->library;
}

static bool is_inherited(const struct orlop_server *s)
{
    return ((const struct embedded_head *)(const void *)s)->forks != forks_count();
}

static struct orlop_client *client_of(struct orlop_server *s, const struct orlop_options *o)
{
    struct orlop_client *c;

    if (!is_inherited(s))
        return embedded_of(s)->client(s, o);
    c = orlop_connect(&(const struct orlop_options){ORLOP_OPTIONS}); /* never connects */
    buf_clear(&c->wrong);
    buf_append_str(&c->wrong, TEXT_NOT_SENT "this server belongs to the parent process; connect to its client URL, "
                                            "or open a shared store after fork()");
    c->wrong_code = ORLOP_FAILED_PRECONDITION;
    return c;
}

struct orlop_client *orlop_server_client(struct orlop_server *s)
{
    return client_of(s, &(const struct orlop_options){ORLOP_OPTIONS});
}

static void check_options(const struct orlop_options *o, bool needs_user, struct buf *wrong)
{
    if (o->endpoints != NULL || o->ca_file != NULL || o->cert_file != NULL || o->key_file != NULL ||
        o->server_name != NULL || o->insecure_skip_verify || o->connect_timeout_ms != 0 || o->keepalive_ms != 0 ||
        o->keepalive_timeout_ms != 0)
        buf_append_str(wrong, "a client of an embedded server takes no endpoints or connection options");
    else if (needs_user && o->user == NULL && o->token == NULL)
        buf_append_str(wrong, "orlop_server_client_as() was given neither `user` nor `token`: set one of them");
    else if (o->token != NULL && !options_fit_header(o->token))
        buf_append_str(wrong, OPTIONS_NO_TOKEN);
}

static struct orlop_client *client_with(struct orlop_server *s, const struct orlop_options *options, bool needs_user)
{
    struct orlop_options o = {0};
    struct buf wrong = {0};
    struct orlop_client *c;

    options_read(&o, sizeof o, options, "ORLOP_OPTIONS", &wrong);
    if (wrong.len == 0)
        check_options(&o, needs_user, &wrong);
    c = client_of(s, &o);
    options_refuse(c, &wrong);
    return c;
}

struct orlop_client *orlop_server_client_as(struct orlop_server *s, const struct orlop_options *options)
{
    return client_with(s, options, true);
}

struct orlop_client *orlop_server_client_with(struct orlop_server *s, const struct orlop_options *options)
{
    return client_with(s, options, false);
}

const char *orlop_server_endpoint(struct orlop_server *s, char *why, size_t why_size)
{
    if (why == NULL)
        why_size = 0;
    if (!is_inherited(s))
        return embedded_of(s)->endpoint(s, why, why_size);
    snprintf(why, why_size, "this server belongs to the parent process; get its endpoint before fork()");
    return NULL;
}

const char *orlop_server_listen_url(struct orlop_server *s)
{
    return embedded_of(s)->listen_url(s);
}

enum orlop_code orlop_server_wait(struct orlop_server *s, int64_t timeout_ms, char *why, size_t why_size)
{
    if (why == NULL)
        why_size = 0;
    if (!is_inherited(s))
        return embedded_of(s)->wait(s, timeout_ms, why, why_size);
    snprintf(why, why_size, "this server belongs to the parent process; wait for it before fork()");
    return ORLOP_UNAVAILABLE;
}

struct orlop_problem *orlop_server_problems(struct orlop_server *s, size_t *count)
{
    static const struct {
        char level, code[sizeof "not_running"];
    } inherited = {ORLOP_PROBLEM_BAD, "not_running"};
    struct orlop_problem *problem;

    if (!is_inherited(s))
        return embedded_of(s)->problems(s, count);
    problem = mem_alloc(sizeof *problem);
    *problem = (struct orlop_problem){(const char *)&inherited + 1, "this server belongs to the parent process",
                                      "Ask in the parent, or open a shared store after fork()."};
    *count = 1;
    return problem;
}

enum orlop_problem_level orlop_problem_level(const struct orlop_problem *problem)
{
    return EMBEDDED_PROBLEM_LEVEL(problem);
}

void orlop_problems_free(struct orlop_problem *problems)
{
    mem_free(problems);
}

enum orlop_code orlop_server_close(struct orlop_server *s, char *why, size_t why_size)
{
    return s == NULL || is_inherited(s) ? ORLOP_OK : embedded_of(s)->shut_down(s, why, why == NULL ? 0 : why_size);
}

void orlop_server_shutdown(struct orlop_server *s)
{
    orlop_server_close(s, NULL, 0);
}

void orlop_server_stop(struct orlop_server *s)
{
    if (s == NULL || is_inherited(s))
        return;
    orlop_server_shutdown(s);
    exit_guard_remove((struct embedded_head *)(void *)s);
    embedded_of(s)->unref(s);
}
