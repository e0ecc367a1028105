/* For single_store.py: a program on libuv, whose only pool thread calls the store. A snapshot needs a pool thread of the member. */
#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

#include <orlop.h>

static void save_snapshot(uv_work_t *job)
{
    struct orlop_stream *snapshot = orlop_open(orlop_snapshot(job->data), NULL, NULL);
    struct orlop_reply *reply = orlop_snapshot_save(snapshot, "snapshot.db");

    if (orlop_code(reply) != ORLOP_OK) {
        fprintf(stderr, "%s\n", orlop_text(reply));
        exit(1);
    }
    orlop_reply_free(reply);
    orlop_close(snapshot);
}

int main(void)
{
    struct orlop_server *server =
        orlop_server_start(&(struct orlop_server_options){ORLOP_SERVER_OPTIONS, .data_dir = "data"}, NULL, 0);
    uv_work_t job;

    if (server == NULL)
        return 1;
    job.data = orlop_server_client(server);
    uv_queue_work(uv_default_loop(), &job, save_snapshot, NULL);
    uv_run(uv_default_loop(), UV_RUN_DEFAULT);
    orlop_client_free(job.data);
    orlop_server_stop(server);
    return 0;
}
