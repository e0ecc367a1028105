#include "client/embedded/exit_guard.h"

#include <sys/syscall.h>
#include <unistd.h>

/* What C++ compilers call for a thread_local object. `library` is any address in the library that has the function. */
int add_thread_destructor(void (*run)(void *), void *arg, void *library) __asm__("__cxa_thread_atexit_impl");

/* Global, like the exit that it serves. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct embedded_head *servers;

static void stop_members(void *unused)
{
    (void)unused;
    pthread_mutex_lock(&lock);
    for (struct embedded_head *s = servers; s != NULL; s = s->next)
        s->library->exiting((struct orlop_server *)(void *)s);
    pthread_mutex_unlock(&lock);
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
        guarded = add_thread_destructor(stop_members, NULL, &servers) == 0;
}

/* The store may be opened on another thread, or the library loaded on one. */
__attribute__((constructor)) static void register_handlers(void)
{
    pthread_atfork(NULL, NULL, forget_in_child);
    guard_main_thread();
}

void exit_guard_add(struct embedded_head *server)
{
    guard_main_thread();
    pthread_mutex_lock(&lock);
    server->next = servers;
    servers = server;
    pthread_mutex_unlock(&lock);
}

void exit_guard_remove(struct embedded_head *server)
{
    struct embedded_head **link = &servers;

    pthread_mutex_lock(&lock);
    while (*link != NULL && *link != server)
        link = &(*link)->next;
    if (*link != NULL)
        *link = server->next;
    pthread_mutex_unlock(&lock);
}
