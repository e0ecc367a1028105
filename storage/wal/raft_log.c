/* The write side of the raft log: create, append, go to the next segment, trim. raft_log_recover.c
 * reads it at start, raft_log_prepare.c keeps a zeroed segment ready, raft_log_read.c reads entries
 * back.
 *
 *   segment  crc record, metadata [, snapshot {0,0} in the first] [, state], then writes
 *   write    entries, [snapshot], state
 *
 * A write never crosses a segment: the next one is begun before a write that would not fit. So
 * every segment but the last was whole and synced before its successor got its name, and only the
 * last one can be torn. The head of a segment goes out together with its first write.
 *
 * A zeroed segment has exactly one of the sizes of raft_log_zeroed_bytes() and is never written
 * beyond it; a file of any other size was never zeroed. Recovery relies on it.
 *
 * The zeros are kept out of the page cache. Large reads and writes leave them there in large folios, and a small append
 * would dirty a whole folio. An append that enters a new page fills it with zeros, so the kernel need not read it first. */
#include "storage/wal/raft_log.h"

#include <assert.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/min.h"
#include "storage/wal/raft_log_private.h"

enum {
    GATHER_BYTES_MIN = 4096, /* larger data is written from where it is */
    PAGE_BYTES = 4096,
    /* Of an average append: writing this many zeros costs more than the journal commit of a growing file. */
    LARGE_APPEND_BYTES = 128 * 1024,
    KEEP_BYTES = 256 * 1024, /* of a buffer: what some hundred clients write at once */
};

static const uint8_t zeros[16384];

/* --- names --- */

void segment_name_format(struct segment s, char out[SEGMENT_NAME_BYTES])
{
    snprintf(out, SEGMENT_NAME_BYTES, "%016llx-%016llx.wal", (unsigned long long)s.sequence,
             (unsigned long long)s.first_index);
}

static bool hex16_parse(const char *in, uint64_t *out)
{
    *out = 0;
    for (int i = 0; i < 16; i++) {
        const char *digits = "0123456789abcdef", *at = in[i] == 0 ? NULL : strchr(digits, in[i]);

        if (at == NULL)
            return false;
        *out = *out << 4 | (uint64_t)(at - digits);
    }
    return true;
}

bool segment_name_parse(const char *name, struct segment *out)
{
    out->bytes = 0;
    return hex16_parse(name, &out->sequence) && name[16] == '-' && hex16_parse(name + 17, &out->first_index) &&
           strcmp(name + 33, ".wal") == 0 && (out->sequence == 0 || out->first_index > 0);
}

bool raft_log_is_segment_name(const char *name)
{
    return segment_name_parse(name, &(struct segment){0});
}

err_t raft_log_path(const struct raft_log *l, const char *name, char out[LOG_PATH_MAX])
{
    int n = snprintf(out, LOG_PATH_MAX, "%s/%s", l->dir, name);

    return n < LOG_PATH_MAX ? OK : ERR_CONFIG;
}

err_t raft_log_segment_path(const struct raft_log *l, struct segment s, char out[LOG_PATH_MAX])
{
    char name[SEGMENT_NAME_BYTES];

    segment_name_format(s, name);
    return raft_log_path(l, name, out);
}

/* --- shared with recovery --- */

struct raft_log *raft_log_new(const struct raft_log_options *o)
{
    struct raft_log *l = mem_zalloc(sizeof *l);

    l->disk = o->disk;
    l->dir = mem_strdup(o->dir);
    l->segment_bytes = o->segment_bytes != 0 ? o->segment_bytes : SEGMENT_BYTES_DEFAULT;
    l->halvings = o->segment_bytes != 0 ? o->halvings : HALVINGS_DEFAULT;
    l->limit = l->segment_bytes;
    l->segments_kept = o->segments_kept;
    l->member_id = o->member_id;
    l->cluster_id = o->cluster_id;
    l->no_sync = o->unsafe_no_sync;
    l->now_ns = o->now_ns;
    l->logger = o->logger;
    pthread_mutex_init(&l->spare.lock, NULL);
    return l;
}

uint64_t raft_log_zeroed_bytes(const struct raft_log *l, unsigned halvings)
{
    return halvings == 0 ? l->segment_bytes : (l->segment_bytes >> halvings) / SECTOR_BYTES * SECTOR_BYTES + 8;
}

bool raft_log_is_zeroed_size(const struct raft_log *l, uint64_t bytes)
{
    for (unsigned i = 0; i <= l->halvings; i++)
        if (bytes == raft_log_zeroed_bytes(l, i))
            return true;
    return false;
}

void raft_log_add_segment(struct raft_log *l, struct segment s)
{
    if (l->segment_count == l->segment_cap) {
        l->segment_cap = l->segment_cap == 0 ? 8 : l->segment_cap * 2;
        l->segments = mem_realloc_array(l->segments, l->segment_cap, sizeof *l->segments);
    }
    l->segments[l->segment_count++] = s;
}

void raft_log_note_entry(struct raft_log *l, uint64_t index, uint64_t sequence, uint64_t at)
{
    struct raft_log_run *last;
    bool cut = index <= l->last_index;

    while (l->run_count > 0 && l->runs[l->run_count - 1].first_index >= index)
        l->run_count--;
    last = l->run_count > 0 ? &l->runs[l->run_count - 1] : NULL;
    if (last != NULL && !cut && last->sequence == sequence && at - last->at < RUN_BYTES)
        return;
    if (l->run_count == l->run_cap) {
        l->run_cap = l->run_cap == 0 ? 64 : l->run_cap * 2;
        l->runs = mem_realloc_array(l->runs, l->run_cap, sizeof *l->runs);
    }
    l->runs[l->run_count++] = (struct raft_log_run){.first_index = index, .sequence = sequence, .at = at};
}

static void push_span(struct raft_log *l, struct raft_log_span span)
{
    if (l->span_count == l->span_cap) {
        l->span_cap = l->span_cap == 0 ? 8 : l->span_cap * 2;
        l->spans = mem_realloc_array(l->spans, l->span_cap, sizeof *l->spans);
    }
    l->spans[l->span_count++] = span;
}

void raft_log_note_term(struct raft_log *l, uint64_t index, uint64_t term)
{
    while (l->span_count > 0 && l->spans[l->span_count - 1].first_index >= index)
        l->span_count--;
    if (l->span_count == 0 || l->spans[l->span_count - 1].term != term)
        push_span(l, (struct raft_log_span){index, term});
}

uint64_t raft_log_term(const struct raft_log *l, uint64_t index)
{
    if (index > l->last_index)
        return 0;
    for (size_t i = l->span_count; i > 0; i--)
        if (l->spans[i - 1].first_index <= index)
            return l->spans[i - 1].term;
    return 0;
}

bool raft_log_snapshot_resets(const struct raft_log *l, const struct raft_log_snapshot *s)
{
    uint64_t term = raft_log_term(l, s->index);

    return s->index > l->last_index || (term != 0 && term != s->term);
}

void raft_log_reset(struct raft_log *l, const struct raft_log_snapshot *s)
{
    l->run_count = 0;
    l->span_count = 0;
    push_span(l, (struct raft_log_span){s->index, s->term});
    l->last_index = s->index;
}

err_t raft_log_write_zeros(struct disk *d, struct disk_file *f, uint64_t from, uint64_t to)
{
    struct bytes parts[16];

    while (from < to) {
        size_t count = 0;
        uint64_t at = from;
        err_t err;

        for (; count < ARRAY_LEN(parts) && at < to; at += parts[count++].len)
            parts[count] = bytes_of(zeros, to - at < sizeof zeros ? (size_t)(to - at) : sizeof zeros);
        err = d->ops->write(d, f, from, parts, count);
        if (err != OK)
            return err;
        from = at;
    }
    return OK;
}

err_t raft_log_sync_zeros(struct disk *d, struct disk_file *f)
{
    const err_t err = d->ops->sync(d, f);

    if (err == OK && d->ops->uncache != NULL)
        d->ops->uncache(d, f);
    return err;
}

/* --- building one gathered write --- */

/* The frames go to `scratch`, which was made large enough before, so that parts may point into
 * it. */
struct batch {
    struct raft_log *log;
    struct segment segment;
    uint64_t at; /* of the next frame */
    uint32_t crc;
    size_t open_from; /* scratch bytes from here are in no part yet */
    size_t part_count;
    uint64_t entries_at; /* where the write's first entry lies */
};

static void batch_close_part(struct batch *b)
{
    struct buf *s = &b->log->scratch;

    if (s->len > b->open_from)
        b->log->parts[b->part_count++] = bytes_of(s->data + b->open_from, s->len - b->open_from);
    b->open_from = s->len;
}

static void batch_pad(struct batch *b, size_t padding)
{
    buf_append(&b->log->scratch, zeros, padding);
}

/* One frame whose data is `head` followed by `tail`. */
static void batch_frame(struct batch *b, enum record_type type, struct bytes head, struct bytes tail)
{
    struct buf *s = &b->log->scratch;
    size_t padding, len = head.len + tail.len, n;

    b->crc = crc32c_update(b->crc, head.data, head.len);
    b->crc = crc32c_update(b->crc, tail.data, tail.len);
    n = frame_head_encode(s->data + s->len, type, b->crc, len, &padding);
    buf_advance(s, n);
    buf_append_bytes(s, head);
    if (tail.len >= GATHER_BYTES_MIN) {
        batch_close_part(b);
        b->log->parts[b->part_count++] = tail;
    } else {
        buf_append_bytes(s, tail);
    }
    batch_pad(b, padding);
    b->at += n + len + padding;
}

static void batch_small_frame(struct batch *b, enum record_type type, const uint8_t *data, size_t len)
{
    batch_frame(b, type, bytes_of(data, len), bytes_of(NULL, 0));
}

static void batch_state(struct batch *b, const struct raft_hard_state *s, struct state_mark mark)
{
    uint8_t data[STATE_BYTES_MAX];
    size_t n = state_encode(data, s, mark, (struct frame_place){b->segment.sequence, b->at});

    batch_small_frame(b, RECORD_STATE, data, n);
}

static void batch_snapshot(struct batch *b, const struct raft_log_snapshot *s)
{
    uint8_t data[SNAPSHOT_BYTES_MAX];

    batch_small_frame(b, RECORD_SNAPSHOT, data, snapshot_encode(data, s));
}

static void batch_head(struct batch *b)
{
    const struct raft_log *l = b->log;
    uint8_t data[METADATA_BYTES_MAX];
    struct raft_hard_state none = {0};

    batch_small_frame(b, RECORD_CRC, NULL, 0);
    batch_small_frame(b, RECORD_METADATA, data, metadata_encode(data, l->member_id, l->cluster_id));
    if (b->segment.sequence == 0)
        batch_snapshot(b, &(struct raft_log_snapshot){0});
    else if (memcmp(&l->state, &none, sizeof none) != 0)
        batch_state(b, &l->state, l->mark);
}

/* More than the frames of `w`, with a segment's head, can take. */
static uint64_t write_bytes_max(const struct raft_log_write *w)
{
    uint64_t bytes = 4 * FRAME_EXTRA_MAX + METADATA_BYTES_MAX + 2 * STATE_BYTES_MAX + 2 * SNAPSHOT_BYTES_MAX;

    for (size_t i = 0; i < w->entry_count; i++)
        bytes += FRAME_EXTRA_MAX + ENTRY_HEAD_MAX + w->entries[i].data.len;
    return bytes;
}

static void batch_begin(struct batch *b, struct raft_log *l, const struct raft_log_write *w)
{
    size_t small = 4 * FRAME_EXTRA_MAX + METADATA_BYTES_MAX + 2 * STATE_BYTES_MAX + 2 * SNAPSHOT_BYTES_MAX;
    size_t parts = 2; /* the last frames, and batch_fill_page() */

    for (size_t i = 0; i < w->entry_count; i++) {
        small += FRAME_EXTRA_MAX + ENTRY_HEAD_MAX;
        if (w->entries[i].data.len >= GATHER_BYTES_MIN)
            parts += 2;
        else
            small += w->entries[i].data.len;
    }
    buf_clear(&l->scratch);
    buf_reserve(&l->scratch, small);
    if (parts > l->part_cap) {
        l->parts = mem_realloc_array(l->parts, parts, sizeof *l->parts);
        l->part_cap = parts;
    }
    *b = (struct batch){.log = l, .segment = l->segments[l->segment_count - 1], .at = l->at, .crc = l->crc};
    if (b->at == 0)
        batch_head(b);
}

static void batch_write(struct batch *b, const struct raft_log_write *w)
{
    if (w->snapshot != NULL)
        batch_snapshot(b, w->snapshot);
    b->entries_at = b->at;
    for (size_t i = 0; i < w->entry_count; i++) {
        uint8_t head[ENTRY_HEAD_MAX];
        size_t n = entry_head_encode(head, &w->entries[i]);

        batch_frame(b, RECORD_ENTRY, bytes_of(head, n), w->entries[i].data);
    }
    batch_state(b, &w->state, (struct state_mark){w->number, b->log->mark.synced});
    batch_close_part(b);
}

static void batch_fill_page(struct batch *b)
{
    const struct raft_log *l = b->log;
    const uint64_t page = b->at / PAGE_BYTES * PAGE_BYTES;

    if (l->zeroed && page >= l->at && page < b->at)
        l->parts[b->part_count++] = bytes_of(zeros, (size_t)(min_u64(page + PAGE_BYTES, l->limit) - b->at));
}

/* A member that has caught up, or was loaded, may have nothing to do for days. */
static void batch_release(struct raft_log *l)
{
    if (l->scratch.cap > KEEP_BYTES)
        buf_deinit(&l->scratch);
    if (l->part_cap * sizeof *l->parts > KEEP_BYTES) {
        mem_free(l->parts);
        l->parts = NULL;
        l->part_cap = 0;
    }
}

/* --- what one write asks and changes --- */

static void check_write(const struct raft_log *l, const struct raft_log_write *w)
{
    uint64_t from = l->last_index;

    assert(w->number == l->mark.number + 1);
    if (w->snapshot != NULL && raft_log_snapshot_resets(l, w->snapshot)) {
        assert(w->restore);
        from = w->snapshot->index;
        if (w->entry_count > 0)
            assert(w->entries[0].index == from + 1);
    }
    for (size_t i = 0; i < w->entry_count; i++)
        assert(w->entries[i].index == w->entries[0].index + i);
    if (w->entry_count > 0)
        assert(w->entries[0].index >= 1 && w->entries[0].index <= from + 1);
}

/* What a successful write changes in memory. */
static void note_write(struct raft_log *l, const struct raft_log_write *w, const struct batch *b)
{
    atomic_fetch_add_explicit(&l->bytes_written, b->at - l->at, memory_order_relaxed);
    l->append_bytes = (7 * l->append_bytes + b->at - l->at) / 8;
    l->at = b->at;
    atomic_store_explicit(&l->live_bytes, l->inner_bytes + l->at, memory_order_relaxed);
    l->crc = b->crc;
    l->unsynced = true;
    l->state = w->state;
    l->mark.number = w->number;
    if (w->snapshot != NULL) {
        if (raft_log_snapshot_resets(l, w->snapshot))
            raft_log_reset(l, w->snapshot);
        if (w->snapshot->index > l->snapshot_index)
            l->snapshot_index = w->snapshot->index;
    }
    if (w->entry_count > 0) {
        raft_log_note_entry(l, w->entries[0].index, b->segment.sequence, b->entries_at);
        for (size_t i = 0; i < w->entry_count; i++)
            raft_log_note_term(l, w->entries[i].index, w->entries[i].term);
        l->last_index = w->entries[w->entry_count - 1].index;
    }
}

/* --- create, close --- */

/* The head, and the first write if there is one. */
static err_t fill_first_segment(struct raft_log *l, const struct raft_log_write *first)
{
    struct raft_log_write none = {0};
    struct batch b;
    err_t err;

    if (first != NULL)
        check_write(l, first);
    batch_begin(&b, l, first != NULL ? first : &none);
    if (first != NULL)
        batch_write(&b, first);
    batch_close_part(&b);
    err = l->disk->ops->write(l->disk, l->file, 0, l->parts, b.part_count);
    if (err == OK && !l->no_sync)
        err = l->disk->ops->sync(l->disk, l->file);
    if (err != OK)
        return err;
    if (first != NULL)
        note_write(l, first, &b);
    l->at = b.at;
    l->crc = b.crc;
    l->unsynced = false;
    l->mark.synced = l->mark.number;
    return OK;
}

static err_t write_first_segment(struct raft_log *l, const struct raft_log_write *first)
{
    char aside[LOG_PATH_MAX], path[LOG_PATH_MAX];
    err_t err = raft_log_path(l, NEW_NAME, aside);

    if (err == OK)
        err = raft_log_segment_path(l, (struct segment){0}, path);
    if (err == OK)
        err = l->disk->ops->open(l->disk, aside, DISK_CREATE, &l->file);
    if (err == OK)
        err = l->disk->ops->truncate(l->disk, l->file, 0);
    if (err != OK)
        return err;
    raft_log_add_segment(l, (struct segment){0});
    err = fill_first_segment(l, first);
    if (err == OK)
        err = l->disk->ops->rename(l->disk, aside, path);
    if (err == OK)
        err = l->disk->ops->sync_dir(l->disk, l->dir);
    return err;
}

err_t raft_log_exists(struct disk *d, const char *dir, bool *out)
{
    struct buf names = {0};
    bool found = false;
    err_t err = d->ops->list(d, dir, &names);

    for (size_t at = 0; err == OK && at < names.len; at += strlen((char *)names.data + at) + 1)
        found = found || raft_log_is_segment_name((char *)names.data + at);
    buf_deinit(&names);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    *out = found;
    return OK;
}

/* The directory that holds `path`. */
static err_t sync_parent(struct disk *d, const char *path)
{
    char *parent = mem_strdup(path), *slash = strrchr(parent, '/');
    err_t err;

    if (slash == NULL)
        err = d->ops->sync_dir(d, ".");
    else if (slash == parent)
        err = d->ops->sync_dir(d, "/");
    else {
        *slash = 0;
        err = d->ops->sync_dir(d, parent);
    }
    mem_free(parent);
    return err;
}

err_t raft_log_create(const struct raft_log_options *o, struct raft_log **out)
{
    struct raft_log *l = raft_log_new(o);
    bool exists = false;
    err_t err = l->disk->ops->mkdir(l->disk, l->dir);

    if (err == OK)
        err = sync_parent(l->disk, l->dir);
    if (err == OK)
        err = raft_log_exists(l->disk, l->dir, &exists);
    if (err == OK && exists)
        err = ERR_EXISTS;
    if (err == OK)
        err = write_first_segment(l, o->first);
    if (err != OK) {
        raft_log_close(l);
        return err;
    }
    *out = l;
    return OK;
}

void raft_log_close(struct raft_log *l)
{
    if (l == NULL)
        return;
    if (l->file != NULL)
        l->disk->ops->close(l->disk, l->file);
    if (l->spare.file != NULL)
        l->disk->ops->close(l->disk, l->spare.file);
    pthread_mutex_destroy(&l->spare.lock);
    mem_free(l->spare.retired);
    mem_free(l->segments);
    mem_free(l->runs);
    mem_free(l->spans);
    mem_free(l->parts);
    buf_deinit(&l->scratch);
    mem_free(l->dir);
    mem_free(l);
}

/* --- append --- */

static uint64_t now_ns(const struct raft_log *l)
{
    return l->now_ns == NULL ? 0 : l->now_ns();
}

static err_t fail(struct raft_log *l, err_t err)
{
    l->failed = true;
    return err_final(err);
}

static err_t fail_unless_passing(struct raft_log *l, err_t err)
{
    return err == OK || err_passes(err) ? err : fail(l, err);
}

static err_t sync_current(struct raft_log *l)
{
    uint64_t start = now_ns(l);
    err_t err;

    if (!l->unsynced || l->no_sync)
        return OK;
    err = l->disk->ops->sync(l->disk, l->file);
    if (err != OK)
        return fail(l, err);
    l->sync_ns += now_ns(l) - start;
    l->unsynced = false;
    l->mark.synced = l->mark.number;
    return OK;
}

/* After a write has failed with `cause`: nothing of it may stay behind the end. A zeroed segment is cut off too, and
 * grows from then on, because whatever refused the write would refuse new zeros. */
static err_t undo_write(struct raft_log *l, err_t cause)
{
    const err_t err = err_passes(cause) ? l->disk->ops->truncate(l->disk, l->file, l->at) : cause;

    if (err != OK)
        return fail(l, err);
    l->zeroed = false;
    l->limit = l->segment_bytes;
    l->unsynced = true; /* the next segment must not begin before this is durable, too */
    l->undone = true;
    return cause;
}

/* Moves on from a segment without a head (nothing fitted into it, or recovery emptied it): readers
 * want one in each. */
static err_t write_head(struct raft_log *l)
{
    struct raft_log_write none = {0};
    struct batch b;
    err_t err;

    batch_begin(&b, l, &none);
    batch_close_part(&b);
    err = l->disk->ops->write(l->disk, l->file, 0, l->parts, b.part_count);
    if (err != OK)
        return undo_write(l, err);
    l->at = b.at;
    l->crc = b.crc;
    l->unsynced = true;
    return OK;
}

/* Its size; 0: there is none. */
static uint64_t spare_ready(struct raft_log *l)
{
    uint64_t bytes;

    pthread_mutex_lock(&l->spare.lock);
    bytes = l->spare.state == SPARE_READY ? l->spare.bytes : 0;
    pthread_mutex_unlock(&l->spare.lock);
    return bytes;
}

/* Zeroing beside the writes of a lightly used log would only be in their way. A small segment is
 * soon full: there the next one is begun early. Large appends need none. */
void raft_log_note_fill(struct raft_log *l)
{
    const bool has_room = l->zeroed && (l->at < l->limit / 8 || l->limit - l->at > l->segment_bytes / 2);
    const bool early = has_room || l->append_bytes >= LARGE_APPEND_BYTES;

    if (early == l->filled_early)
        return;
    l->filled_early = early;
    pthread_mutex_lock(&l->spare.lock);
    l->spare.early = early;
    pthread_mutex_unlock(&l->spare.lock);
}

static void spare_taken(struct raft_log *l)
{
    l->filled_early = true;
    pthread_mutex_lock(&l->spare.lock);
    l->spare.state = SPARE_NONE;
    l->spare.early = true;
    pthread_mutex_unlock(&l->spare.lock);
}

/* The spare is opened before it is renamed, so that a failure leaves nothing to undo. */
static err_t open_next(struct raft_log *l, struct segment next, bool use_spare, struct disk_file **out)
{
    char path[LOG_PATH_MAX], spare[LOG_PATH_MAX];
    err_t err = raft_log_segment_path(l, next, path) ?: raft_log_path(l, ZEROED_NAME, spare);

    if (err != OK)
        return err;
    if (!use_spare)
        return l->disk->ops->open(l->disk, path, DISK_CREATE | DISK_EXCLUSIVE, out);
    err = l->disk->ops->open(l->disk, spare, 0, out);
    if (err != OK)
        return err;
    err = l->disk->ops->rename(l->disk, spare, path);
    if (err != OK)
        l->disk->ops->close(l->disk, *out);
    return err;
}

/* Before anything is written to a new segment. It takes a descriptor, so it may have to be repeated. */
static err_t sync_name(struct raft_log *l)
{
    const err_t err = l->name_unsynced ? l->disk->ops->sync_dir(l->disk, l->dir) : OK;

    l->name_unsynced = err != OK;
    return fail_unless_passing(l, err);
}

/* Gives the next segment its durable name and makes it the current one. `spare_bytes`: the size of the zeroed one to
 * use, or 0. */
static err_t next_segment(struct raft_log *l, uint64_t spare_bytes)
{
    const bool use_spare = spare_bytes > 0;
    const struct segment next = {.sequence = l->segments[l->segment_count - 1].sequence + 1,
                                 .first_index = l->last_index + 1};
    struct disk_file *file = NULL;
    err_t err = l->at == 0 ? write_head(l) : OK;

    if (err == OK)
        err = sync_current(l);
    if (err == OK)
        err = fail_unless_passing(l, open_next(l, next, use_spare, &file));
    if (err != OK)
        return err;
    if (use_spare)
        spare_taken(l);
    l->disk->ops->close(l->disk, l->file);
    l->file = file;
    l->name_unsynced = true;
    l->zeroed = use_spare;
    l->limit = use_spare ? spare_bytes : l->segment_bytes;
    l->segments[l->segment_count - 1].bytes = l->at;
    l->inner_bytes += l->at;
    l->at = 0;
    raft_log_add_segment(l, next);
    return sync_name(l);
}

/* With large appends or short runs, no zeroed segment replaces one that grows. It ends at a quarter of the log, so that the log
 * can be trimmed. */
static bool has_grown_enough(const struct raft_log *l)
{
    return l->at >= max_u64(l->segment_bytes / 16, l->inner_bytes / 4);
}

/* The next segment is begun when the write does not fit, and as soon as a zeroed one can replace
 * one that grows: a sync costs a third less there. A write larger than the zeroed one gets a file
 * of its own, which grows. */
static err_t make_room(struct raft_log *l, uint64_t bytes)
{
    uint64_t ready = spare_ready(l);

    if (bytes > ready)
        ready = 0;
    if (l->at + bytes <= l->limit && (l->zeroed || (ready == 0 && !has_grown_enough(l))))
        return OK;
    if (l->at == 0 && !l->zeroed && ready == 0)
        return OK; /* empty already: nothing better to be had */
    return next_segment(l, ready);
}

err_t raft_log_append(struct raft_log *l, const struct raft_log_write *w)
{
    struct batch b;
    uint64_t start;
    err_t err;

    if (l->failed)
        return ERR_IO;
    check_write(l, w);
    err = sync_name(l) ?: make_room(l, write_bytes_max(w));
    if (err == OK && l->undone) /* after a power loss its sectors among new ones would look like damage */
        err = sync_current(l);
    if (err != OK)
        return err;
    l->undone = false;

    batch_begin(&b, l, w);
    batch_write(&b, w);
    batch_fill_page(&b);
    start = now_ns(l);
    err = l->disk->ops->write(l->disk, l->file, l->at, l->parts, b.part_count);
    l->write_ns += now_ns(l) - start;
    batch_release(l);
    if (err != OK)
        return undo_write(l, err);
    note_write(l, w, &b);
    raft_log_note_fill(l);
    return w->sync ? sync_current(l) : OK;
}

err_t raft_log_sync(struct raft_log *l)
{
    return l->failed ? ERR_IO : sync_current(l);
}

/* --- trim --- */

/* Readers start at the last file whose name is at or below their snapshot: that one stays, too. */
static size_t trimmable_segments(const struct raft_log *l, uint64_t index)
{
    size_t count = 0;

    while (count + 1 < l->segment_count && l->segment_count - count > l->segments_kept &&
           l->segments[count + 1].first_index <= index)
        count++;
    return count;
}

uint64_t raft_log_trimmable_bytes(const struct raft_log *l, uint64_t index)
{
    uint64_t bytes = 0;

    for (size_t i = trimmable_segments(l, index); i > 0; i--)
        bytes += l->segments[i - 1].bytes;
    return bytes;
}

uint64_t raft_log_free_bytes(const struct raft_log *l)
{
    uint64_t bytes;

    return l->disk->ops->free_bytes(l->disk, &bytes) == OK ? bytes : UINT64_MAX;
}

err_t raft_log_trim(struct raft_log *l, uint64_t index)
{
    const size_t gone = trimmable_segments(l, min_u64(index, l->snapshot_index));
    err_t err;

    if (l->failed)
        return ERR_IO;
    err = sync_current(l); /* the snapshot record that makes them needless may be in there */
    if (err != OK)
        return err;
    if (gone == 0)
        return OK;
    for (size_t i = 0; i < gone; i++) {
        l->inner_bytes -= l->segments[i].bytes;
        raft_log_retire(l, l->segments[i]);
    }
    atomic_store_explicit(&l->live_bytes, l->inner_bytes + l->at, memory_order_relaxed);
    l->segment_count -= gone;
    memmove(l->segments, l->segments + gone, l->segment_count * sizeof *l->segments);

    size_t known = 0, stale = 0;
    while (known + 1 < l->span_count && l->spans[known + 1].first_index <= l->segments[0].first_index)
        known++;
    l->span_count -= known;
    if (known > 0)
        memmove(l->spans, l->spans + known, l->span_count * sizeof *l->spans);
    while (stale < l->run_count && l->runs[stale].sequence < l->segments[0].sequence)
        stale++;
    l->run_count -= stale;
    if (stale > 0)
        memmove(l->runs, l->runs + stale, l->run_count * sizeof *l->runs);
    return OK;
}

uint64_t raft_log_live_bytes(const struct raft_log *l)
{
    return atomic_load_explicit(&l->live_bytes, memory_order_relaxed);
}

void raft_log_stats(const struct raft_log *l, struct raft_log_stats *out)
{
    *out = (struct raft_log_stats){
        .first_index = l->run_count > 0 ? l->runs[0].first_index : l->last_index + 1,
        .last_index = l->last_index,
        .snapshot_index = l->snapshot_index,
        .bytes_written = atomic_load_explicit(&l->bytes_written, memory_order_relaxed),
        .write_ns = l->write_ns,
        .sync_ns = l->sync_ns,
        .segment_count = l->segment_count,
        .segment_bytes_max = l->segment_bytes,
        .live_bytes = raft_log_live_bytes(l),
    };
}
