/* A program of unattended.py whose main thread ends while its store runs, which empties /proc/self/fd. */
#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include <orlop.h>

static void *write_and_stop(void *server)
{
    while (access("/proc/self/fd/2", F_OK) == 0)
        usleep(1000);
    assert(orlop_put_str(orlop_server_client(server), "key", "v") == ORLOP_OK);
    orlop_server_stop(server); /* it flushes the database */
    exit(0);
}

int main(void)
{
    const struct orlop_server_options options = {ORLOP_SERVER_OPTIONS, .data_dir = "data"};
    struct orlop_server *server = orlop_server_start(&options, NULL, 0);
    pthread_t thread;

    assert(server != NULL);
    assert(pthread_create(&thread, NULL, write_and_stop, server) == 0);
    pthread_exit(NULL);
}
