/* Maintenance.Snapshot: the state as etcd's backend file in messages of 32 KiB, then its SHA-256. */
#include <stdio.h>

#include "base/mem.h"
#include "server/rpc/rpc_private.h"
#include "server/rpc/services/db_stream.h"

enum {
    SNAPSHOTS_MAX = 4,
    STALL_MS = 10 * 60 * 1000, /* the disk keeps what is removed meanwhile: not for a client that is gone */
};

struct snapshot {
    struct rpc_job job;
    struct rpc_server *server;
    struct wire_header header; /* its revision is the snapshot's */
    char version[16];
    struct db_stream *stream;
    struct buf message;
    uint64_t sent_bytes, started_ms, progress_ms;
};

static void send_message(struct snapshot *s, struct bytes blob)
{
    buf_clear(&s->message);
    if (node_has_headers_v38(s->server->node))
        wire_append_header(&s->message, WIRE_TAG(1), &s->header);
    wire_append_uint(&s->message, 2, db_stream_bytes(s->stream) - s->sent_bytes);
    wire_append_bytes(&s->message, WIRE_TAG(3), blob);
    if (s->version[0] != '\0')
        wire_append_bytes(&s->message, WIRE_TAG(4), bytes_str(s->version));
    grpc_call_send(s->job.call, buf_bytes(&s->message));
    s->progress_ms = node_now_ms(s->server->node);
}

/* ERR_BUSY: the client's window is full, or nothing is made yet. */
static err_t send_pages(struct snapshot *s)
{
    struct bytes pages;
    err_t err = OK;

    while (err == OK && grpc_call_queued(s->job.call) <= GRPC_QUEUE_HIGH) {
        err = db_stream_pages(s->stream, &pages);
        if (err != OK)
            return err;
        if (pages.len > DB_STREAM_UNIT)
            pages.len = DB_STREAM_UNIT;
        s->sent_bytes += pages.len;
        send_message(s, pages);
        db_stream_took(s->stream, pages.len);
    }
    return ERR_BUSY;
}

static void finish(struct snapshot *s)
{
    uint64_t took_ns = (node_now_ms(s->server->node) - s->started_ms) * 1000000;
    uint8_t sha256[DB_STREAM_HASH_BYTES];

    db_stream_hash(s->stream, sha256);
    send_message(s, bytes_of(sha256, sizeof sha256));
    grpc_call_finish(s->job.call, GRPC_OK, "");
    histogram_observe(&s->server->times.snapshot_seconds, took_ns);
    log_info(s->server->o.logger, "sent database snapshot to client", F_UINT("total-bytes", s->sent_bytes),
             F_NS("took", (int64_t)took_ns));
}

static bool slice(struct rpc_job *job)
{
    struct snapshot *s = LIST_ENTRY(job, struct snapshot, job);
    err_t err;

    if (grpc_call_finished(job->call))
        return false;
    err = send_pages(s);
    if (err == ERR_NOT_FOUND) {
        finish(s);
    } else if (err != ERR_BUSY) {
        log_warn(s->server->o.logger, "failed to create a database snapshot", F_STR("error", err_text(err)));
        rpc_finish(job->call, status_of_err(err));
    } else if (grpc_call_queued(job->call) > GRPC_QUEUE_HIGH &&
               node_now_ms(s->server->node) - s->progress_ms > STALL_MS) {
        grpc_call_finish(job->call, GRPC_RESOURCE_EXHAUSTED, "orlop: the snapshot was read too slowly");
    }
    return false; /* the window's opening, or new pages, wake the loop */
}

static void deinit(struct rpc_job *job)
{
    struct snapshot *s = LIST_ENTRY(job, struct snapshot, job);

    s->server->snapshot_count--;
    db_stream_free(s->stream);
    buf_deinit(&s->message);
    mem_free(s);
}

void maintenance_snapshot(struct grpc_call *call, struct rpc_server *server, struct bytes message)
{
    const Etcdserverpb__SnapshotRequest *q =
        (Etcdserverpb__SnapshotRequest *)rpc_decode(call, &etcdserverpb__snapshot_request__descriptor, message);
    struct snapshot *s;

    if (q == NULL)
        return;
    if (server->snapshot_count == SNAPSHOTS_MAX) {
        grpc_call_finish(call, GRPC_RESOURCE_EXHAUSTED, "orlop: other clients are taking snapshots; try again later");
        return;
    }
    server->snapshot_count++;
    s = mem_zalloc(sizeof *s);
    s->job = (struct rpc_job){.slice = slice, .deinit = deinit};
    s->server = server;
    s->header = node_header(server->node);
    snprintf(s->version, sizeof s->version, "%s", node_cluster(server->node)->cluster_version);
    s->stream = db_stream_new(server->o.runtime, node_view(server->node),
                              q->without_keys ? DB_STREAM_WITHOUT_KEYS : DB_STREAM_ALL);
    s->started_ms = s->progress_ms = node_now_ms(server->node);
    rpc_job_start(server, call, &s->job);
}
