#include "server/drivers/peers/server_snapshot.h"

#include <stdio.h>

#include "base/mem.h"
#include "server/rpc/services/db_stream.h"
#include "storage/snapshot/kv_snapshot.h"

enum {
    LENGTH_BYTES = 8,
    MESSAGE_BYTES_MAX = 1 << 20, /* members alone */
    WRITE_BYTES = 1 << 20,
    TAIL_BYTES = 256 * 1024,
    SEND_TIMEOUT_MS = 3600 * 1000, /* after the last byte, the receiver installs the file before it responds */
};

/* --- out ------------------------------------------------------------------------------------------------------------ */

struct snapshot_out {
    struct peers *peers;
    uint64_t to;
    struct buf head;
    struct db_stream *stream;
    bool sending, abandoned;
    void (*done)(void *ctx, struct snapshot_out *o, int status);
    void *ctx;
};

struct snapshot_out *snapshot_out_new(struct runtime *r, struct peers *peers, uint64_t to, struct bytes message,
                                      struct kv_view *view, void (*done)(void *ctx, struct snapshot_out *o, int status),
                                      void *ctx)
{
    struct snapshot_out *o = mem_zalloc(sizeof *o);
    uint8_t length[LENGTH_BYTES];

    *o = (struct snapshot_out){.peers = peers, .to = to, .done = done, .ctx = ctx};
    be64_encode(length, message.len);
    buf_append(&o->head, length, sizeof length);
    buf_append_bytes(&o->head, message);
    o->stream = db_stream_new(r, view, DB_STREAM_ALL);
    return o;
}

static void release(struct snapshot_out *o)
{
    db_stream_free(o->stream);
    buf_deinit(&o->head);
    mem_free(o);
}

void snapshot_out_free(struct snapshot_out *o)
{
    o->abandoned = true;
    if (!o->sending)
        release(o);
}

static void tail(void *ctx, struct buf *out)
{
    struct snapshot_out *o = ctx;
    struct bytes pages;

    if (o->abandoned || db_stream_pages(o->stream, &pages) != OK)
        return; /* after an error the other side will have waited long enough some time */
    if (pages.len > TAIL_BYTES)
        pages.len = TAIL_BYTES;
    buf_append_bytes(out, pages);
    db_stream_took(o->stream, pages.len);
}

static void answered(void *ctx, const struct peers_response *r)
{
    struct snapshot_out *o = ctx;

    if (!o->abandoned)
        o->done(o->ctx, o, r->status);
    release(o);
}

void snapshot_out_turn(struct snapshot_out *o)
{
    if (o->sending || db_stream_bytes(o->stream) == 0)
        return;
    o->sending = true;
    peers_request(o->peers, &(struct peers_request){.peer = o->to,
                                                    .method = "POST",
                                                    .path = "/raft/snapshot",
                                                    .content_type = "application/octet-stream",
                                                    .body = buf_bytes(&o->head),
                                                    .tail_bytes = db_stream_bytes(o->stream),
                                                    .tail = tail,
                                                    .timeout_ms = SEND_TIMEOUT_MS,
                                                    .is_transfer = true,
                                                    .done = answered,
                                                    .ctx = o});
}

/* --- in ------------------------------------------------------------------------------------------------------------- */

struct snapshot_in {
    struct runtime *runtime;
    struct disk *disk;
    char dir[48], path[64];
    struct peer_request *request; /* NULL: none is coming in */
    struct snapshot_stats *stats;
    struct snapshot_trip trip;
    struct buf head; /* length and message */
    struct buf received, writing;
    uint64_t written;
    struct disk_file *file;
    bool busy;             /* on the pool */
    bool complete, synced; /* the body; the file */
    bool in_use;           /* by the node */
    bool orphaned;
    err_t err;
    void (*ready)(void *ctx, struct peer_request *r, struct bytes message);
    void *ctx;
};

struct snapshot_in *snapshot_in_new(struct runtime *r, struct disk *disk, const char *dir, struct snapshot_stats *stats)
{
    struct snapshot_in *in = mem_zalloc(sizeof *in);

    in->runtime = r;
    in->disk = disk;
    in->stats = stats;
    snprintf(in->path, sizeof in->path, "%s/" KV_LOAD_FILE, dir);
    snprintf(in->dir, sizeof in->dir, "%.*s", (int)(strrchr(in->path, '/') - in->path), in->path);
    return in;
}

static void refuse(struct peer_request *r, int status, const char *text)
{
    peer_request_reply(r, status, "text/plain; charset=utf-8", "", bytes_str(text));
}

static void reset(struct snapshot_in *in)
{
    if (in->file != NULL)
        in->disk->ops->close(in->disk, in->file);
    in->file = NULL;
    in->request = NULL;
    buf_deinit(&in->head);
    buf_deinit(&in->received);
    buf_deinit(&in->writing);
    in->written = 0;
    in->complete = in->synced = false;
    in->err = OK;
}

void snapshot_in_free(struct snapshot_in *in)
{
    if (in == NULL)
        return;
    snapshot_trip_end(&in->trip, SNAPSHOT_FAILED, runtime_fresh_ns());
    if (in->request != NULL && in->complete)
        refuse(in->request, 503, "stopping");
    in->request = NULL;
    in->orphaned = in->busy;
    if (in->busy)
        return;
    reset(in);
    mem_free(in);
}

static err_t open_file(struct snapshot_in *in)
{
    err_t err = in->disk->ops->mkdir(in->disk, in->dir);

    if (err == OK)
        err = in->disk->ops->open(in->disk, in->path, DISK_CREATE, &in->file);
    return err == OK ? in->disk->ops->truncate(in->disk, in->file, 0) : err;
}

/* Nothing to write: that was all. */
static void write_some(void *ctx)
{
    struct snapshot_in *in = ctx;
    struct bytes part = buf_bytes(&in->writing);

    if (in->file == NULL)
        in->err = open_file(in);
    if (in->err == OK && part.len > 0)
        in->err = in->disk->ops->write(in->disk, in->file, in->written, &part, 1);
    else if (in->err == OK)
        in->err = in->disk->ops->sync(in->disk, in->file);
    in->written += part.len;
    in->synced = part.len == 0;
}

static void go_on(struct snapshot_in *in);

static void wrote(void *ctx)
{
    struct snapshot_in *in = ctx;

    in->busy = false;
    if (in->orphaned)
        snapshot_in_free(in);
    else if (in->request == NULL)
        reset(in); /* the sender is gone */
    else
        go_on(in);
}

static void work(struct snapshot_in *in)
{
    struct buf written = in->writing;

    in->writing = in->received;
    in->received = written;
    buf_clear(&in->received);
    in->busy = true;
    runtime_offload(in->runtime, write_some, wrote, in);
}

static void fail(struct snapshot_in *in, int status, const char *text)
{
    struct peer_request *r = in->request;

    snapshot_trip_end(&in->trip, SNAPSHOT_FAILED, runtime_fresh_ns());
    reset(in);
    refuse(r, status, text);
}

static void hand_over(struct snapshot_in *in)
{
    struct peer_request *r = in->request;
    struct buf head = buf_take(&in->head);

    reset(in);
    in->in_use = true;
    in->ready(in->ctx, r, bytes_of(head.data + LENGTH_BYTES, head.len - LENGTH_BYTES));
    buf_deinit(&head);
}

static void go_on(struct snapshot_in *in)
{
    if (in->err != OK)
        fail(in, 500, err_text(in->err));
    else if (in->synced)
        hand_over(in);
    else if (in->complete || in->received.len >= WRITE_BYTES)
        work(in);
    if (in->request != NULL && !in->complete)
        peer_request_resume(in->request);
}

static bool head_is_whole(const struct snapshot_in *in)
{
    return in->head.len >= LENGTH_BYTES && in->head.len - LENGTH_BYTES == be64_decode(in->head.data);
}

static void take(struct buf *to, size_t missing, struct bytes *part)
{
    size_t len = part->len < missing ? part->len : missing;

    buf_append(to, part->data, len);
    *part = bytes_of(part->data + len, part->len - len);
}

/* false: it is none. */
static bool take_head(struct snapshot_in *in, struct bytes *part)
{
    uint64_t len;

    if (in->head.len < LENGTH_BYTES)
        take(&in->head, LENGTH_BYTES - in->head.len, part);
    if (in->head.len < LENGTH_BYTES)
        return true;
    len = be64_decode(in->head.data);
    if (len == 0 || len > MESSAGE_BYTES_MAX)
        return false;
    take(&in->head, LENGTH_BYTES + (size_t)len - in->head.len, part);
    return true;
}

bool snapshot_in_part(struct snapshot_in *in, struct peer_request *r, struct bytes part)
{
    bool over = part.len == 0;

    if (over && in->request == r) {
        in->request = NULL;
        snapshot_trip_end(&in->trip, SNAPSHOT_FAILED, runtime_fresh_ns());
        if (!in->busy)
            reset(in);
    }
    if (over)
        return true;
    if (in->request == NULL && !in->busy && !in->in_use) {
        in->request = r;
        snapshot_trip_begin(&in->trip, in->stats, SNAPSHOT_RECEIVE, r->from, runtime_fresh_ns());
    }
    if (in->request != r) {
        refuse(r, 503, "another snapshot is being received");
        return true;
    }
    if (!take_head(in, &part)) {
        fail(in, 400, "error unmarshalling raft message");
        return true;
    }
    buf_append_bytes(&in->received, part);
    if (in->received.len < WRITE_BYTES)
        return true;
    if (!in->busy)
        work(in);
    return in->received.len < WRITE_BYTES;
}

void snapshot_in_end(struct snapshot_in *in, struct peer_request *r,
                     void (*ready)(void *ctx, struct peer_request *r, struct bytes message), void *ctx)
{
    if (in->request != r) {
        refuse(r, 400, "error unmarshalling raft message");
        return;
    }
    if (!head_is_whole(in)) {
        fail(in, 400, "error unmarshalling raft message");
        return;
    }
    in->complete = true;
    in->ready = ready;
    in->ctx = ctx;
    if (!in->busy)
        go_on(in);
}

void snapshot_in_used(struct snapshot_in *in, bool good)
{
    snapshot_trip_end(&in->trip, good ? SNAPSHOT_ARRIVED : SNAPSHOT_FAILED, runtime_fresh_ns());
    in->in_use = false;
}
