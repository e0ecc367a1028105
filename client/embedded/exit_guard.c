#include "client/embedded/exit_guard.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/thread.h"

enum {
    EXIT_MS = 5000,
    AFTER_UPLOAD_MS = 1000, /* of that, to interrupt an upload that hangs, and to log it */
    STOP_MS = 10000,        /* in addition, for a member that stops or freezes: it would crash if exit() went on */
};

/* What C++ compilers call for a thread_local object. `library` is any address in the library that has the function. */
int add_thread_destructor(void (*run)(void *), void *arg, void *library) __asm__("__cxa_thread_atexit_impl");

/* Global, like the exit that it serves. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct embedded_head *servers;
static uint64_t left_ms = EXIT_MS;
static atomic_bool has_handler;

enum exit_step { BEFORE_HANDLERS, AS_HANDLER };

static void prepare_servers(enum exit_step step)
{
    uint64_t deadline_ms, upload_ms;

    pthread_mutex_lock(&lock);
    deadline_ms = clock_monotonic_ms() + left_ms;
    upload_ms = left_ms - min_u64(left_ms, AFTER_UPLOAD_MS);
    for (struct embedded_head *s = servers; s != NULL; s = s->guard.next) {
        const struct embedded_exit how = {upload_ms, step == BEFORE_HANDLERS && s->is_shared, step == AS_HANDLER};

        s->guard.has_thread = s->library->begin_exit((struct orlop_server *)(void *)s, how, &s->guard.thread);
    }
    for (const struct embedded_head *s = servers; s != NULL; s = s->guard.next) {
        const uint64_t stop_ms = step == AS_HANDLER || s->is_shared ? STOP_MS : 0;

        if (s->guard.has_thread && !thread_join_until(s->guard.thread, deadline_ms + stop_ms))
            pthread_detach(s->guard.thread);
    }
    left_ms = deadline_ms - min_u64(deadline_ms, clock_monotonic_ms());
    pthread_mutex_unlock(&lock);
}

static void before_exit_handlers(void *unused)
{
    (void)unused;
    prepare_servers(BEFORE_HANDLERS);
}

static void as_exit_handler(void)
{
    prepare_servers(AS_HANDLER);
}

static void forget_in_child(void)
{
    pthread_mutex_init(&lock, NULL);
    servers = NULL;
}

/* The destructors of any other thread would run when that thread ends. */
static void guard_main_thread(void)
{
    static bool guarded;

    if (syscall(SYS_gettid) == getpid() && !guarded)
        guarded = add_thread_destructor(before_exit_handlers, NULL, &servers) == 0;
}

/* The store may be opened on another thread, or the library loaded on one. */
__attribute__((constructor)) static void register_handlers(void)
{
    pthread_atfork(NULL, NULL, forget_in_child);
    guard_main_thread();
}

void exit_guard_add_handler(void)
{
    has_handler = atexit(as_exit_handler) == 0;
}

void exit_guard_add(struct embedded_head *server)
{
    guard_main_thread();
    pthread_mutex_lock(&lock);
    if (!has_handler)
        exit_guard_add_handler();
    server->guard.next = servers;
    servers = server;
    pthread_mutex_unlock(&lock);
}

void exit_guard_remove(struct embedded_head *server)
{
    struct embedded_head **link = &servers;

    pthread_mutex_lock(&lock);
    while (*link != NULL && *link != server)
        link = &(*link)->guard.next;
    if (*link != NULL)
        *link = server->guard.next;
    pthread_mutex_unlock(&lock);
}
