#include "server/rpc/services/db_stream.h"

#include "base/digest.h"
#include "base/mem.h"
#include "server/etcd/etcd_db.h"

enum {
    PIECE_BYTES = 512 * 1024,
    STEP_BYTES = 64 * 1024,
    STEPS_MAX = 64, /* in one go: some 10 ms */
};

struct db_stream {
    struct runtime *runtime;
    struct etcd_db_writer *writer;
    struct digest *digest;
    struct buf making, ready;
    size_t hashed; /* of `making` */
    size_t taken;  /* of `ready` */
    uint64_t bytes;
    bool working, more;
    bool orphaned; /* freed while work was going on */
    err_t err;
};

static void release(struct db_stream *s)
{
    etcd_db_writer_free(s->writer);
    digest_free(s->digest);
    buf_deinit(&s->making);
    buf_deinit(&s->ready);
    mem_free(s);
}

/* The first pass over the state gives no page; it is done in pieces all the same, so that a stop need not wait for it. */
static void make(void *ctx)
{
    struct db_stream *s = ctx;

    for (int steps = 0; s->err == OK && s->more && s->making.len < PIECE_BYTES && steps < STEPS_MAX; steps++)
        s->err = etcd_db_write(s->writer, STEP_BYTES, &s->more);
    digest_add(s->digest, bytes_of(s->making.data + s->hashed, s->making.len - s->hashed));
    s->hashed = s->making.len;
}

static void made(void *ctx)
{
    struct db_stream *s = ctx;

    s->working = false;
    if (s->orphaned) {
        release(s);
        return;
    }
    s->bytes = etcd_db_writer_bytes(s->writer);
    runtime_wake(s->runtime);
}

static void work(struct db_stream *s)
{
    s->working = true;
    runtime_offload(s->runtime, make, made, s);
}

struct db_stream *db_stream_new(struct runtime *r, struct kv_view *view, enum db_stream_content content)
{
    struct db_stream *s = mem_zalloc(sizeof *s);
    struct kv_view *copy = kv_view_copy(view);

    s->runtime = r;
    s->writer = etcd_db_writer_new(copy, &s->making);
    if (content == DB_STREAM_WITHOUT_KEYS)
        etcd_db_writer_omit_keys(s->writer);
    kv_view_unref(copy);
    s->digest = digest_sha256_new();
    s->more = true;
    work(s);
    return s;
}

void db_stream_free(struct db_stream *s)
{
    if (s == NULL)
        return;
    s->orphaned = s->working;
    if (!s->working)
        release(s);
}

uint64_t db_stream_bytes(const struct db_stream *s)
{
    return s->bytes;
}

/* What was made is taken next; what does not fill a unit waits for more. */
static void turn_over(struct db_stream *s)
{
    struct buf old = s->ready;
    size_t keep = s->more ? s->making.len % DB_STREAM_UNIT : 0;

    s->ready = s->making;
    s->ready.len -= keep;
    s->taken = 0;
    s->making = old;
    buf_clear(&s->making);
    buf_append(&s->making, s->ready.data + s->ready.len, keep);
    s->hashed = keep;
}

err_t db_stream_pages(struct db_stream *s, struct bytes *pages)
{
    if (s->taken == s->ready.len) {
        if (s->working)
            return ERR_BUSY;
        if (s->err != OK)
            return s->err;
        if (!s->more && s->making.len == 0)
            return ERR_NOT_FOUND;
        turn_over(s);
        if (s->more)
            work(s);
        if (s->ready.len == 0)
            return ERR_BUSY;
    }
    *pages = bytes_of(s->ready.data + s->taken, s->ready.len - s->taken);
    return OK;
}

void db_stream_took(struct db_stream *s, size_t bytes)
{
    s->taken += bytes;
}

void db_stream_hash(struct db_stream *s, uint8_t out[DB_STREAM_HASH_BYTES])
{
    digest_finish(s->digest, out);
    s->digest = NULL;
}
