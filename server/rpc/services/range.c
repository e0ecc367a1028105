/* range -- the Range and RangeStream responses.
 *
 * A plain list (key order, no filter) is sized before it is sent, because gRPC wants a message's length first. The sizing scan
 * reads no value that costs a lookup, and keeps its pairs while memory allows, so most lists are scanned once. A small list,
 * nearly every one, is done at once. A larger one becomes a job, which sizes in slices and sends as fast as the client reads.
 * So a list of any size costs a bounded buffer. Sorted and filtered lists, and large compressed ones, are for held_read.c. */
#include "server/apply/range.h"

#include "base/mem.h"
#include "base/min.h"
#include "server/apply/rights.h"
#include "server/rpc/caller.h"
#include "server/rpc/list_progress.h"
#include "server/usage/usage.h"
#include "storage/kv/kv_pair_queue.h"

enum {
    SMALL_BYTES = 1024 * 1024,
    KEPT_SHARE = 4,             /* of the memory for a whole response: for the kept pairs of all lists of a loop */
    DEAD_KEYS_MAX = 500,        /* passed before a list gets its end from the count tree */
    SIZING_KEYS = 2000,         /* scanned in the first slice of the first pass: about a millisecond, */
    SIZING_BYTES = 1024 * 1024, /* also where values are large: format 1 reads them with their rows */
    LATER_SIZING_KEYS = 200,    /* a key that changes often costs ten times as much */
    ENDS_BYTES_MAX = 72,        /* of a response, around its pairs */
    STREAM_FIRST_KEYS = 10,
    STREAM_SLICE_NS = 1000 * 1000,
    KEYS_PER_CLOCK_READ = 16,
    CHUNK_GAP_BYTES = 4,          /* the tag and length of a chunk of 16 KiB to 2 MiB */
    CHUNK_BYTES_MAX = 900 * 1000, /* a hard limit for adapt_chunk(): the loop reuses buffers of up to 1 MiB */
};

static void answer_range(struct grpc_call *call, struct rpc_server *s, void *request);

/* --- plain lists -------------------------------------------------------------------------------------------------- */

struct list_job {
    struct rpc_job job;
    struct rpc_server *server;
    const Etcdserverpb__RangeRequest *q; /* in the call's arena */
    struct kv_view *view;
    struct kv_scan *scan;
    struct wire_header header;
    int64_t rev;         /* 0: the view's */
    int64_t count;       /* of the whole range */
    uint64_t keys_max;   /* UINT64_MAX: no limit */
    uint64_t keys;       /* returned by the current pass */
    uint64_t size;       /* of all kvs, encoded */
    size_t largest_pair; /* of those seen so far, in bytes */
    uint64_t prefetched; /* prefetch_for_list() */
    enum { LIST_SIZING, LIST_SENDING, LIST_DONE } phase;
    struct kv_pair_queue kept; /* the first pairs that are not sent yet */
    bool keeps;                /* all pairs so far were kept, and so may the next ones be */
    size_t kept_bytes;         /* this list's part of the server's kept_list_bytes */
    struct buf chunk;
    struct buf last; /* key where the last slice ended; empty: at the start */
    uint64_t started_ns;
    struct list_progress progress;
    /* RangeStream */
    bool stream;
    uint64_t chunk_keys; /* how many the next chunk may have */
    struct {
        size_t pairs_at; /* 0: none is open */
        size_t len_max;
        uint64_t until; /* the value of `keys` that ends it */
    } open_chunk;
};

/* The rest of the range, after `last`. It may borrow from `next`. */
static struct kv_range rest_of(const struct list_job *l, struct buf *next)
{
    struct kv_range range = range_of(l->q->key, l->q->range_end);

    if (l->last.len > 0) { /* the smallest key after it */
        buf_append_bytes(next, buf_bytes(&l->last));
        buf_append_byte(next, 0);
        range.key = buf_bytes(next);
    }
    return range;
}

static err_t have_scan(struct list_job *l)
{
    const bool values = range_reads_values(l->q) && l->phase != LIST_SIZING;
    struct buf next = {0};
    const err_t err = l->scan != NULL ? OK : kv_scan_open(l->view, rest_of(l, &next), l->rev, values, &l->scan);

    buf_deinit(&next);
    return err;
}

/* A scan takes about 100 KiB, and many lists may be waiting. */
static void close_scan(struct list_job *l)
{
    kv_scan_close(l->scan);
    l->scan = NULL;
}

static void rewind_scan(struct list_job *l)
{
    close_scan(l);
    l->keys = 0;
    buf_clear(&l->last);
}

/* Returns whether the loop's lists are within their share. */
static bool charge_kept(struct list_job *l)
{
    const size_t bytes = l->kept.buf.cap + (l->open_chunk.pairs_at != 0 ? l->chunk.cap : 0);

    l->server->kept_list_bytes += bytes - l->kept_bytes;
    l->kept_bytes = bytes;
    return l->server->kept_list_bytes <= l->server->o.held_answer_bytes_max / KEPT_SHARE;
}

static void drop_kept(struct list_job *l)
{
    buf_deinit(&l->kept.buf);
    l->kept = (struct kv_pair_queue){0};
    l->keeps = false;
    l->open_chunk.pairs_at = 0;
    (void)charge_kept(l);
}

static void remember_key(struct list_job *l, struct bytes key)
{
    buf_clear(&l->last);
    buf_append_bytes(&l->last, key);
}

static uint64_t list_limit(const struct list_job *l)
{
    return l->q->limit > 0 ? (uint64_t)l->q->limit : UINT64_MAX;
}

static void list_init_job(struct list_job *l, struct grpc_call *call, struct rpc_server *s,
                          const Etcdserverpb__RangeRequest *q)
{
    *l = (struct list_job){.server = s, .q = q, .header = rpc_view_header(s)};
    l->job.call = call;
    l->rev = q->revision > 0 ? q->revision : 0;
    l->view = rpc_view(s);
    l->progress.moved_ms = rpc_server_now_ms(s);
    l->started_ns = node_clock_ns(s->node);
    l->keys_max = list_limit(l);
}

/* The count also tells where the range ends, so the scan need not look beyond the last key. */
static err_t list_count(struct list_job *l)
{
    err_t err = kv_view_count(l->view, range_of(l->q->key, l->q->range_end), l->rev, &l->count);

    if (err == OK && (uint64_t)l->count < l->keys_max)
        l->keys_max = (uint64_t)l->count;
    return err;
}

static void list_deinit(struct rpc_job *job)
{
    struct list_job *l = LIST_ENTRY(job, struct list_job, job);

    kv_scan_close(l->scan);
    kv_view_unref(l->view);
    drop_kept(l);
    buf_deinit(&l->chunk);
    buf_deinit(&l->last);
}

static void list_note(const struct list_job *l, bool success)
{
    node_note_range(l->server->node, l->started_ns, !l->stream, success);
}

static bool list_more(const struct list_job *l)
{
    return (uint64_t)l->count > l->keys_max;
}

/* The list is finished. The job is freed when the call closes, but the view is released now, because a client that does
 * not read may keep the call open. */
static void list_release(struct list_job *l)
{
    l->phase = LIST_DONE;
    close_scan(l);
    drop_kept(l);
    buf_deinit(&l->chunk);
    kv_view_unref(l->view);
    l->view = NULL;
}

static bool list_finish(struct list_job *l, err_t err)
{
    list_release(l);
    list_note(l, err == OK);
    rpc_finish(l->job.call, status_of_err(err == ERR_NOT_FOUND ? ERR_CORRUPT : err));
    return false;
}

/* The scan has returned enough keys, but may still have skipped some. */
static err_t check_end(struct list_job *l)
{
    return l->keys == l->keys_max && l->keys > 0 && l->scan != NULL ? kv_scan_check(l->scan, buf_bytes(&l->last)) : OK;
}

static void note_pair_size(struct list_job *l, const struct kv_pair *p)
{
    const size_t bytes = p->key.len + p->value.len + p->omitted_len;

    if (bytes > l->largest_pair)
        l->largest_pair = bytes;
}

/* Sizes one slice. ERR_NOT_FOUND: the end came before keys_max; where that is the count, it is an error, as count and scan of
 * one view agree. */
static err_t size_some(struct list_job *l, int keys, size_t bytes)
{
    uint64_t scanned = 0;
    err_t err = have_scan(l);

    for (int i = 0; err == OK && i < keys && l->keys < l->keys_max && scanned < bytes; i++) {
        struct kv_pair p;
        struct wire_kv kv;

        if ((err = kv_scan_next(l->scan, &p)) != OK)
            return err;
        scanned += p.key.len + p.value.len;
        if (l->q->keys_only) {
            p.value = (struct bytes){0};
            p.omitted_len = 0;
        }
        kv = range_wire_kv(l->q, &p);
        l->size += range_kv_bytes(&kv, p.omitted_len);
        note_pair_size(l, &p);
        l->keys++;
        remember_key(l, p.key);
        if (l->keeps)
            kv_pair_queue_add(&l->kept, &p);
    }
    return err != OK ? err : check_end(l);
}

static void append_pair(struct list_job *l, const struct kv_pair *p)
{
    const struct wire_kv kv = range_wire_kv(l->q, p);

    wire_append_kv(&l->chunk, RANGE_TAG_KVS, &kv);
    note_pair_size(l, p);
    remember_key(l, p->key);
    l->keys++;
}

/* Appends pairs to the chunk until it has `bytes`, or the kept ones end. */
static err_t fill_from_kept(struct list_job *l, size_t bytes)
{
    struct kv_values values = kv_view_values(l->view);
    err_t err = OK;

    while (err == OK && l->kept.count > 0 && l->chunk.len < bytes) {
        struct kv_pair p = kv_pair_queue_take(&l->kept);

        if ((err = kv_values_load(&values, &p)) == OK)
            append_pair(l, &p);
    }
    kv_values_deinit(&values);
    return err;
}

/* The same from the scan, up to the key number `until`. */
static err_t fill_from_scan(struct list_job *l, uint64_t until, size_t bytes)
{
    while (l->keys < until && l->chunk.len < bytes) {
        struct kv_pair p;
        err_t err = have_scan(l);

        if (err != OK || (err = kv_scan_next(l->scan, &p)) != OK)
            return err;
        append_pair(l, &p);
    }
    return OK;
}

static err_t fill(struct list_job *l, size_t bytes)
{
    err_t err = fill_from_kept(l, bytes);

    if (err != OK || l->kept.count > 0)
        return err;
    drop_kept(l);
    err = fill_from_scan(l, l->keys_max, bytes);
    return err != OK ? err : check_end(l);
}

/* The checks at the start of every slice. */
static bool list_may_go_on(struct list_job *l)
{
    if (l->phase == LIST_DONE)
        return false;
    if (list_progress_may_continue(&l->progress, l->job.call, l->server, l->view))
        return true;
    list_release(l);
    list_note(l, false);
    return false;
}

/* A piece ends with a whole pair, so it may exceed `bytes`. */
static bool may_send_piece(struct list_job *l, size_t bytes)
{
    if (!grpc_call_may_send(l->job.call, bytes + l->largest_pair)) {
        close_scan(l);
        return false;
    }
    l->progress.moved_ms = rpc_server_now_ms(l->server);
    return true;
}

static bool slice_sizing(struct list_job *l)
{
    const err_t err = l->keys < l->keys_max ? size_some(l, LATER_SIZING_KEYS, SIZING_BYTES) : OK;

    if (err != OK)
        return list_finish(l, err);
    l->keeps = charge_kept(l) && l->keeps;
    if (l->keys == l->keys_max) {
        rewind_scan(l);
        grpc_call_send_begin(l->job.call, l->size + range_ends_bytes(&l->header, list_more(l), l->count));
        l->phase = LIST_SENDING;
    }
    return true;
}

static void prefetch_values(struct list_job *l, uint64_t mean_bytes)
{
    struct buf next = {0};
    const struct prefetch_list where = {.view = l->view,
                                        .rest = rest_of(l, &next),
                                        .rev = l->rev,
                                        .sent_count = l->keys,
                                        .count = l->keys_max,
                                        .mean_bytes = mean_bytes};

    prefetch_for_list(l->server, &where, &l->prefetched);
    buf_deinit(&next);
}

/* Uses a spare buffer of the loop: a new one of this size costs a page fault for every 4 KiB. */
static err_t send_part(struct list_job *l, size_t room)
{
    size_t start;
    err_t err;

    l->chunk = grpc_call_take_buf(l->job.call);
    start = l->chunk.len;
    if (l->keys == 0)
        wire_append_header(&l->chunk, WIRE_TAG(1), &l->header);
    err = fill(l, l->chunk.len + room);
    if (err == OK && l->keys == l->keys_max)
        range_append_end(&l->chunk, list_more(l), l->count);
    if (err == OK)
        grpc_call_send_part(l->job.call, bytes_of(l->chunk.data + start, l->chunk.len - start));
    grpc_call_give_buf(l->job.call, &l->chunk);
    return err;
}

static bool slice_sending(struct list_job *l)
{
    size_t room = grpc_call_room(l->job.call);
    err_t err;

    if (room == 0) { /* continues when the client has read */
        if (grpc_call_queued(l->job.call) <= GRPC_QUEUE_HIGH)
            close_scan(l);
        return false;
    }
    if (!may_send_piece(l, room))
        return false;
    if (range_reads_values(l->q))
        prefetch_values(l, l->size / l->keys_max);
    err = send_part(l, room - room / 16); /* the last pair exceeds it, which must not cost another write */
    return err == OK && l->keys < l->keys_max ? true : list_finish(l, err);
}

static bool list_slice(struct rpc_job *job)
{
    struct list_job *l = LIST_ENTRY(job, struct list_job, job);

    if (!list_may_go_on(l))
        return false;
    return l->phase == LIST_SIZING ? slice_sizing(l) : slice_sending(l);
}

/* The job continues where `begun` stopped, or starts over if that would take memory from the other lists. */
static void start_large(struct grpc_call *call, const struct list_job *begun)
{
    struct list_job *l = arena_alloc(grpc_call_arena(call), sizeof *l);

    *l = *begun;
    l->job = (struct rpc_job){.call = call, .slice = list_slice, .deinit = list_deinit};
    if (!charge_kept(l)) {
        drop_kept(l);
        rewind_scan(l);
        l->size = 0;
    }
    close_scan(l); /* it reads the original view */
    l->view = kv_view_copy(l->view);
    rpc_job_start(l->server, call, &l->job);
}

/* If many responses are unread already, only a part is sent at once. A compressed response cannot be split. */
static size_t at_once_bytes(const struct grpc_call *call)
{
    size_t room = grpc_call_room(call);

    return room < GRPC_QUEUE_HIGH && !grpc_call_gzip(call) ? room : SMALL_BYTES;
}

/* The first slice, and the count too if the range ends in it. ERR_TOO_LARGE: it passed more than `dead_max` deleted keys;
 * 0: the keys are counted already, and it may pass any number. */
static err_t size_first(struct list_job *l, size_t dead_max)
{
    err_t err = have_scan(l);

    if (err != OK)
        return err;
    kv_scan_limit_dead(l->scan, dead_max);
    err = size_some(l, SIZING_KEYS, at_once_bytes(l->job.call));
    kv_scan_limit_dead(l->scan, 0);
    if (dead_max == 0)
        return err;
    if (err == ERR_NOT_FOUND) {
        l->count = (int64_t)l->keys;
        l->keys_max = l->keys;
        return OK;
    }
    if (err == OK)
        err = list_count(l);
    return err == OK && l->keys > l->keys_max ? ERR_CORRUPT : err;
}

/* Among many deleted keys the end must be known before the scan. */
static err_t begin_list(struct list_job *l)
{
    err_t err = size_first(l, DEAD_KEYS_MAX);

    if (err != ERR_TOO_LARGE)
        return err;
    rewind_scan(l);
    l->kept.count = 0;
    l->kept.buf.len = l->kept.at;
    l->size = 0;
    err = list_count(l);
    return err != OK || l->keys_max == 0 ? err : size_first(l, 0);
}

static err_t send_at_once(struct list_job *l)
{
    err_t err;

    l->chunk = grpc_call_take_buf(l->job.call);
    buf_reserve(&l->chunk, (size_t)l->size + ENDS_BYTES_MAX);
    wire_append_header(&l->chunk, WIRE_TAG(1), &l->header);
    err = fill_from_kept(l, SIZE_MAX);
    range_append_end(&l->chunk, !l->q->count_only && list_more(l), l->count);
    if (err == OK)
        grpc_call_send_buf(l->job.call, &l->chunk);
    grpc_call_give_buf(l->job.call, &l->chunk);
    return err;
}

static void answer_list(struct grpc_call *call, struct rpc_server *s, Etcdserverpb__RangeRequest *q)
{
    struct list_job l;
    bool is_small, must_wait;
    err_t err;

    list_init_job(&l, call, s, q);
    l.kept.buf = grpc_call_take_buf(call);
    l.kept.at = l.kept.buf.len;
    l.keeps = true;
    if (q->count_only)
        l.keys_max = 0;
    err = q->count_only ? list_count(&l) : begin_list(&l);
    is_small = l.keys == l.keys_max && (l.size <= at_once_bytes(call) || l.keys <= 1);
    if (err == OK && !is_small && !grpc_call_gzip(call)) {
        start_large(call, &l);
        return;
    }
    close_scan(&l);
    must_wait = err == OK && is_small && !grpc_call_admit_response(call, (size_t)l.size);
    if (err == OK && is_small && !must_wait)
        err = send_at_once(&l);
    grpc_call_give_buf(call, &l.kept.buf);
    buf_deinit(&l.last);
    if (must_wait) {
        rpc_read(call, s, true, answer_range, q);
        return;
    }
    if (err == OK && !is_small) {
        held_read_answer(call, s, (struct held_request){.q = q, .again = answer_range});
        return;
    }
    list_note(&l, err == OK);
    rpc_finish(call, status_of_err(err == ERR_NOT_FOUND ? ERR_CORRUPT : err));
}

/* A single key: the common case. */
static void answer_get(struct grpc_call *call, struct rpc_server *s, const struct prefetch_get *g)
{
    struct buf out = grpc_call_take_buf(call);
    err_t err = range_get(g->view, &g->header, g->q, &s->get_arena, &out);

    arena_reset(&s->get_arena);
    if (err == OK && !grpc_call_admit_response(call, out.len)) {
        grpc_call_give_buf(call, &out);
        rpc_read(call, s, true, answer_range, g->q);
        return;
    }
    node_note_range(s->node, g->started_ns, true, err == OK);
    if (err == OK)
        grpc_call_send_buf(call, &out);
    rpc_finish(call, status_of_err(err));
    grpc_call_give_buf(call, &out);
}

/* Decodes and validates; NULL: the call is ended. */
static Etcdserverpb__RangeRequest *prepare(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__RangeRequest *q =
        (Etcdserverpb__RangeRequest *)rpc_decode(call, &etcdserverpb__range_request__descriptor, message);
    enum status status;

    if (q == NULL)
        return NULL;
    status = range_validate(q);
    if (status == STATUS_OK && !q->serializable && !rpc_on_io_loop(s) && node_is_learner(s->node))
        status = STATUS_LEARNER;
    if (status != STATUS_OK) {
        rpc_finish(call, status);
        return NULL;
    }
    rpc_count_range(s);
    if (s->o.usage != NULL)
        usage_note_read(s->o.usage, pb_bytes(q->key), pb_bytes(q->range_end));
    return q;
}

/* Checks permissions as of the view that is read. False: the call is ended. */
static bool may_read(struct grpc_call *call, struct rpc_server *s, const Etcdserverpb__RangeRequest *q)
{
    const struct auth_user *user;
    enum status status = rpc_user(call, s, &user);

    if (status == STATUS_OK && user != NULL && !rights_range(user, q))
        status = STATUS_AUTH_DENIED;
    if (status != STATUS_OK)
        rpc_finish(call, status);
    return status == STATUS_OK;
}

static void answer_range(struct grpc_call *call, struct rpc_server *s, void *request)
{
    Etcdserverpb__RangeRequest *q = request;

    if (!may_read(call, s, q))
        return;
    if (!range_is_plain(q))
        held_read_answer(call, s, (struct held_request){.q = q, .again = answer_range});
    else if (q->range_end.len == 0)
        prefetch_for_get(
            call, s, &(struct prefetch_get){q, rpc_view(s), rpc_view_header(s), node_clock_ns(s->node), answer_get});
    else
        answer_list(call, s, q);
}

void kv_range(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__RangeRequest *q = prepare(call, s, message);

    if (q != NULL)
        (q->range_end.len == 0 ? rpc_read : rpc_read_range)(call, s, q->serializable, answer_range, q);
}

/* --- RangeStream ------------------------------------------------------------------------------------------------------ */

/* The pairs are encoded into the buffer that is sent, after a gap for what precedes them. */
static void begin_chunk(struct list_job *l, size_t bytes_max)
{
    const uint64_t keys = min_u64(l->chunk_keys, l->keys_max - l->keys);
    const uint64_t likely_bytes = l->keys == 0 ? 0 : keys * (l->size / l->keys); /* growing would copy it */

    l->chunk = grpc_call_take_buf(l->job.call);
    buf_reserve(&l->chunk, CHUNK_GAP_BYTES + (size_t)min_u64(likely_bytes + likely_bytes / 8, bytes_max));
    buf_advance(&l->chunk, CHUNK_GAP_BYTES);
    l->open_chunk.pairs_at = l->chunk.len;
    l->open_chunk.len_max = l->chunk.len + bytes_max;
    l->open_chunk.until = l->keys + keys;
}

/* The pairs are moved only if the gap has the wrong size. */
static void fill_gap(struct buf *chunk, size_t pairs_at, struct bytes front)
{
    const size_t gap_at = pairs_at - CHUNK_GAP_BYTES, pairs_bytes = chunk->len - pairs_at;

    if (front.len != CHUNK_GAP_BYTES) {
        buf_reserve(chunk, front.len);
        memmove(chunk->data + gap_at + front.len, chunk->data + pairs_at, pairs_bytes);
        chunk->len = gap_at + front.len + pairs_bytes;
    }
    memcpy(chunk->data + gap_at, front.data, front.len);
}

static void send_chunk(struct list_job *l, size_t pairs_at, bool last)
{
    const bool more = !l->q->count_only && list_more(l);
    struct buf front = {0};

    buf_append_byte(&front, WIRE_TAG(1));
    buf_append_varint(&front, l->chunk.len - pairs_at + (last ? range_ends_bytes(&l->header, more, l->count) : 0));
    if (last) {
        wire_append_header(&front, WIRE_TAG(1), &l->header);
        range_append_end(&l->chunk, more, l->count);
    }
    fill_gap(&l->chunk, pairs_at, buf_bytes(&front));
    buf_deinit(&front);
    grpc_call_send_buf(l->job.call, &l->chunk);
}

/* Chunk sizes as in etcd: 10 keys first, doubled while a chunk is below half of max-request-bytes, and halved when it
 * is above twice that size. */
static void adapt_chunk(struct list_job *l, size_t bytes)
{
    size_t target = node_request_bytes_max(l->server->node);

    if (bytes < target / 2 && l->chunk_keys < UINT64_MAX / 4) /* added to the keys so far, it must not wrap */
        l->chunk_keys *= 2;
    else if (bytes > target * 2 && l->chunk_keys > 1)
        l->chunk_keys /= 2;
}

/* A chunk is in memory up to three times while it is sent. When many responses are unread, chunks are small. */
static size_t chunk_bytes_max(const struct list_job *l)
{
    const size_t room = grpc_call_room(l->job.call);

    if (room < GRPC_QUEUE_HIGH)
        return room + 1;
    return min_size(CHUNK_BYTES_MAX, l->server->o.held_answer_bytes_max / 3);
}

static bool is_chunk_full(const struct list_job *l)
{
    return l->keys == l->open_chunk.until || l->chunk.len >= l->open_chunk.len_max;
}

/* A chunk can take tens of milliseconds. It stays open between slices only within the lists' share of memory. */
static err_t fill_for_a_slice(struct list_job *l)
{
    const uint64_t end_ns = node_clock_ns(l->server->node) + STREAM_SLICE_NS;
    err_t err;

    if (range_reads_values(l->q) && l->keys > 0)
        prefetch_values(l, (l->size + l->chunk.len) / l->keys);
    do
        err = fill_from_scan(l, min_u64(l->open_chunk.until, l->keys + KEYS_PER_CLOCK_READ), l->open_chunk.len_max);
    while (err == OK && !is_chunk_full(l) && (node_clock_ns(l->server->node) < end_ns || !charge_kept(l)));
    return err;
}

static void end_chunk(struct list_job *l)
{
    const size_t bytes = l->chunk.len - l->open_chunk.pairs_at;

    l->size += bytes;
    adapt_chunk(l, bytes);
    send_chunk(l, l->open_chunk.pairs_at, l->keys == l->keys_max);
    grpc_call_give_buf(l->job.call, &l->chunk);
    drop_kept(l);
}

/* A stream is not sized first, so its first pair stands for the others until they are read. */
static err_t size_first_pair(struct list_job *l)
{
    const err_t err = size_some(l, 1, SIZING_BYTES);

    rewind_scan(l);
    l->size = 0;
    return err;
}

static bool stream_slice(struct rpc_job *job)
{
    struct list_job *l = LIST_ENTRY(job, struct list_job, job);
    err_t err;

    if (!list_may_go_on(l) || grpc_call_queued(job->call) > GRPC_QUEUE_HIGH)
        return false;
    if (l->open_chunk.pairs_at == 0) {
        const size_t bytes_max = chunk_bytes_max(l);

        if (!may_send_piece(l, bytes_max))
            return false;
        begin_chunk(l, bytes_max);
    }
    err = fill_for_a_slice(l);
    if (err == OK)
        err = check_end(l);
    if (err == OK && is_chunk_full(l))
        end_chunk(l);
    return err == OK && l->keys < l->keys_max ? true : list_finish(l, err);
}

static void start_stream(struct grpc_call *call, struct rpc_server *s, void *request)
{
    const Etcdserverpb__RangeRequest *q = request;
    struct list_job *l;
    err_t err;

    if (!may_read(call, s, q))
        return;
    if (!range_is_plain(q)) { /* a sort target without an order */
        held_read_answer(call, s, (struct held_request){.q = request, .again = start_stream, .is_stream = true});
        return;
    }
    l = arena_alloc(grpc_call_arena(call), sizeof *l);
    list_init_job(l, call, s, q);
    err = list_count(l);
    l->stream = true;
    if (err == OK && q->count_only)
        l->keys_max = 0;
    if (err == OK && l->keys_max > 0)
        err = size_first_pair(l);
    l->phase = LIST_SENDING;
    l->view = kv_view_copy(l->view);
    l->job = (struct rpc_job){.call = call, .slice = stream_slice, .deinit = list_deinit};
    l->chunk_keys =
        q->limit < 0 ? UINT64_MAX / 4 : STREAM_FIRST_KEYS; /* a negative limit disables adaptive chunks, as in etcd */
    if (err != OK) {
        (void)list_finish(l, err);
        list_deinit(&l->job);
        return;
    }
    rpc_job_start(s, call, &l->job);
}

void kv_range_stream(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__RangeRequest *q = prepare(call, s, message);

    if (q == NULL)
        return;
    if (!range_is_default_order(q))
        rpc_finish(call, STATUS_STREAM_SORT);
    else if (range_has_filter(q))
        rpc_finish(call, STATUS_STREAM_FILTER);
    else
        rpc_read_range(call, s, q->serializable, start_stream, q);
}
