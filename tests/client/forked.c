/* A forked child of a process that has run a member opens a shared store. */
#include <assert.h>
#include <errno.h>
#include <semaphore.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "orlop.h"

static sem_t logged, has_failed;

static void log_line(void *ctx, enum orlop_level level, const char *line)
{
    (void)ctx;
    if (level == ORLOP_INFO && line[0] == '{')
        sem_post(&logged);
}

static void failed(void *ctx, const char *why)
{
    (void)ctx;
    assert(strstr(why, "deleted or moved") != NULL);
    sem_post(&has_failed);
}

static void in_child(struct orlop_server_options o, struct orlop_client *inherited)
{
    struct orlop_server *server;
    char why[1024];

    assert(orlop_put_str(inherited, "k", "v") == ORLOP_FAILED_PRECONDITION);
    o.shared = true;
    assert(orlop_server_start(&o, why, sizeof why) == NULL && strstr(why, "in use by another process") != NULL);

    o.data_dir = "child";
    sem_init(&logged, 0, 0);
    server = orlop_server_start(&o, why, sizeof why);
    assert(server != NULL && sem_trywait(&logged) == 0);
    assert(orlop_put_str(orlop_server_client(server), "k", "v") == ORLOP_OK);
    orlop_server_stop(server);
    assert(waitpid(-1, NULL, WNOHANG) < 0 && errno == ECHILD);

    server = orlop_server_start(&o, why, sizeof why);
    assert(server != NULL && unlink("child/member/orlop.incarnation") == 0);
    sem_wait(&has_failed);
    assert(orlop_server_wait(server, -1, NULL, 0) == ORLOP_UNAVAILABLE);
    _exit(0);
}

int main(void)
{
    const struct orlop_server_options o = {ORLOP_SERVER_OPTIONS, .data_dir = "parent", .log = log_line,
                                           .failed = failed};
    struct orlop_server *server;
    struct orlop_client *client;
    int status;

    sem_init(&logged, 0, 0);
    sem_init(&has_failed, 0, 0);
    server = orlop_server_start(&o, NULL, 0);
    client = orlop_server_client(server);
    if (fork() == 0)
        in_child(o, client);
    assert(wait(&status) > 0 && status == 0);
    orlop_client_free(client);
    orlop_server_stop(server);
    return 0;
}
