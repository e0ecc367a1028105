/* Reads the log's files: a window over one segment for recovery, and raft_log_read() for the
 * backup and for followers. */
#include <assert.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/min.h"
#include "storage/wal/raft_log_private.h"
#include "storage/wal/raft_log_reader.h"

enum { WINDOW_BYTES = 256 * 1024 };

static err_t open_reader(struct raft_log_reader *r, const struct raft_log *l, struct segment s, int flags)
{
    char path[LOG_PATH_MAX];
    err_t err = raft_log_segment_path(l, s, path);

    *r = (struct raft_log_reader){.disk = l->disk, .segment = s};
    if (err == OK)
        err = r->disk->ops->open(r->disk, path, DISK_READ_ONLY | flags, &r->file);
    if (err == OK)
        err = r->disk->ops->size(r->disk, r->file, &r->bytes);
    if (err != OK)
        raft_log_reader_close(r);
    return err;
}

err_t raft_log_reader_open(struct raft_log_reader *r, const struct raft_log *l, struct segment s)
{
    return open_reader(r, l, s, 0);
}

void raft_log_reader_close(struct raft_log_reader *r)
{
    if (r->file != NULL)
        r->disk->ops->close(r->disk, r->file);
    r->file = NULL;
    buf_deinit(&r->window);
}

err_t raft_log_reader_view(struct raft_log_reader *r, uint64_t at, size_t len, const uint8_t **out)
{
    size_t want = len > WINDOW_BYTES ? len : (size_t)min_u64(WINDOW_BYTES, r->bytes - at), got;
    err_t err;

    assert(at + len <= r->bytes);
    if (at < r->window_at || at + len > r->window_at + r->window.len) {
        buf_clear(&r->window);
        buf_reserve(&r->window, want);
        err = r->disk->ops->read(r->disk, r->file, at, r->window.data, want, &got);
        if (err != OK)
            return err;
        if (got < len)
            return ERR_IO; /* it was longer a moment ago */
        r->window.len = got;
        r->window_at = at;
    }
    *out = r->window.data + (at - r->window_at);
    return OK;
}

bool raft_log_all_zero(const uint8_t *p, size_t len)
{
    return len == 0 || (p[0] == 0 && memcmp(p, p + 1, len - 1) == 0);
}

err_t raft_log_sector_missing(struct raft_log_reader *r, uint64_t at, uint64_t len, bool *missing)
{
    uint64_t end = (at + len + SECTOR_BYTES - 1) / SECTOR_BYTES * SECTOR_BYTES;
    const uint8_t *p;
    err_t err;

    *missing = false;
    if (end > r->bytes)
        end = r->bytes;
    err = raft_log_reader_view(r, at, (size_t)(end - at), &p);
    while (err == OK && at < end && !*missing) {
        uint64_t left = end - at, part = SECTOR_BYTES - at % SECTOR_BYTES;
        if (part > left)
            part = left;
        *missing = raft_log_all_zero(p, (size_t)part);
        p += part;
        at += part;
    }
    return err;
}

/* The state record that frame bytes at `at` hold, if they do, whatever the chain says. */
static err_t state_at(struct raft_log_reader *r, uint64_t at, bool *found, struct state_mark *mark)
{
    uint64_t len, padding;
    struct record rec;
    struct raft_hard_state state;
    const uint8_t *p;
    err_t err = raft_log_reader_view(r, at, FRAME_LENGTH_BYTES, &p);

    *found = false;
    if (err != OK)
        return err;
    if (!frame_length_decode(p, &len, &padding) || len == 0 || len > STATE_BYTES_MAX + FRAME_EXTRA_MAX)
        return OK;
    if (len > r->bytes - at - FRAME_LENGTH_BYTES)
        return OK;
    err = raft_log_reader_view(r, at + FRAME_LENGTH_BYTES, (size_t)len, &p);
    if (err != OK)
        return err;
    *found = record_decode(bytes_of(p, (size_t)len), &rec) == OK && rec.type == RECORD_STATE &&
             state_decode(rec.data, (struct frame_place){r->segment.sequence, at}, &state, mark) == OK;
    return OK;
}

err_t raft_log_scan_rest(struct raft_log_reader *r, uint64_t at, uint64_t number, struct raft_log_rest *out)
{
    const uint8_t *p;
    bool found;

    *out = (struct raft_log_rest){.dirty = r->bytes % 8 != 0}; /* a never-zeroed file that ends anyhow */
    for (uint64_t i = at, step; i + 8 <= r->bytes; i += step) {
        err_t err;

        step = min_u64(r->bytes - i, 4096);
        err = raft_log_reader_view(r, i, (size_t)step, &p);
        if (err != OK)
            return err;
        if (raft_log_all_zero(p, (size_t)step))
            continue;
        out->dirty = true;
        for (out->at = i; out->at + 8 <= i + step; out->at += 8) {
            err = state_at(r, out->at, &found, &out->mark);
            out->has_later_write = found && out->mark.synced > number;
            if (err != OK || out->has_later_write)
                return err;
        }
    }
    return OK;
}

void raft_log_entries_push(struct raft_log_entries *e, const struct raft_log_entry *entry)
{
    if (e->count == e->cap) {
        e->cap = e->cap == 0 ? 64 : e->cap * 2;
        e->items = mem_realloc_array(e->items, e->cap, sizeof *e->items);
    }
    e->items[e->count++] = *entry;
}

void raft_log_entries_add(struct raft_log_entries *e, const struct raft_log_entry *entry)
{
    struct raft_log_entry kept = *entry;

    kept.data.data = (const uint8_t *)(uintptr_t)e->storage.len;
    buf_append_bytes(&e->storage, entry->data);
    raft_log_entries_push(e, &kept);
}

void raft_log_entries_settle(struct raft_log_entries *e)
{
    for (size_t i = 0; i < e->count; i++) {
        struct bytes *data = &e->items[i].data;

        data->data = data->len == 0 ? NULL : e->storage.data + (uintptr_t)data->data;
    }
}

/* One frame that was good when it was written or recovered; anything else now is damage. */
static err_t next_record(struct raft_log_reader *r, uint64_t *at, struct record *rec)
{
    const uint8_t *p;
    uint64_t len, padding;
    err_t err;

    if (*at + FRAME_LENGTH_BYTES > r->bytes)
        return ERR_CORRUPT;
    err = raft_log_reader_view(r, *at, FRAME_LENGTH_BYTES, &p);
    if (err != OK)
        return err;
    if (!frame_length_decode(p, &len, &padding) || len == 0 || len > r->bytes - *at - FRAME_LENGTH_BYTES)
        return ERR_CORRUPT;
    err = raft_log_reader_view(r, *at + FRAME_LENGTH_BYTES, (size_t)len, &p);
    if (err != OK)
        return err;
    *at += FRAME_LENGTH_BYTES + len + padding;
    return record_decode(bytes_of(p, (size_t)len), rec) == OK ? OK : ERR_CORRUPT;
}

/* A read back of entries [next, to). */
struct read_job {
    uint64_t next, to;
    size_t bytes_max;
    struct raft_log_entries found;
};

static bool job_done(const struct read_job *j)
{
    return j->next == j->to || (j->found.count > 0 && j->found.storage.len >= j->bytes_max);
}

/* Takes what it can from one run, whose entries lie below index `end`. */
static err_t read_run(struct raft_log_reader *r, const struct raft_log_run *run, uint64_t end, struct read_job *j)
{
    uint64_t at = run->at, expected = run->first_index;
    struct record rec;
    struct raft_log_entry e;
    uint32_t crc = 0;

    for (bool first = true; expected < end && !job_done(j); first = false) {
        err_t err = next_record(r, &at, &rec);

        if (err != OK)
            return err;
        /* The chain's value before the run is not known: its first record is checked by the next
         * one's being right. */
        if (!first && crc32c_update(crc, rec.data.data, rec.data.len) != rec.crc)
            return ERR_CORRUPT;
        crc = rec.crc;
        if (rec.type != RECORD_ENTRY)
            continue;
        if (entry_decode(rec.data, &e) != OK || e.index != expected)
            return ERR_CORRUPT;
        expected++;
        if (e.index < j->next)
            continue;
        if (j->found.count > 0 && j->found.storage.len + e.data.len > j->bytes_max)
            return OK;
        raft_log_entries_add(&j->found, &e);
        j->next++;
    }
    return OK;
}

static const struct segment *segment_of(const struct raft_log *l, uint64_t sequence)
{
    assert(sequence >= l->segments[0].sequence);
    assert(sequence - l->segments[0].sequence < l->segment_count);
    return &l->segments[sequence - l->segments[0].sequence];
}

/* In the last segment it stops before the zeros, which must stay out of the page cache (see raft_log.c). */
static err_t open_frames(struct raft_log_reader *r, const struct raft_log *l, uint64_t sequence)
{
    const bool last = sequence == l->segments[l->segment_count - 1].sequence;
    const err_t err = open_reader(r, l, *segment_of(l, sequence), last ? DISK_NO_READ_AHEAD : 0);

    if (err == OK && last)
        r->bytes = min_u64(r->bytes, l->at);
    return err;
}

/* The last run that begins at or below `index`. */
static size_t run_of(const struct raft_log *l, uint64_t index)
{
    size_t low = 0, high = l->run_count;

    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;

        if (l->runs[middle].first_index <= index)
            low = middle;
        else
            high = middle;
    }
    return low;
}

err_t raft_log_read(struct raft_log *l, uint64_t from, uint64_t to, size_t bytes_max, struct buf *storage,
                    struct raft_log_entry **entries, size_t *count)
{
    struct read_job job = {.next = from, .to = to, .bytes_max = bytes_max};
    struct raft_log_reader r = {0};
    err_t err = OK;

    if (from >= to || to > l->last_index + 1)
        return ERR_NOT_FOUND;
    if (l->run_count == 0 || from < l->runs[0].first_index)
        return ERR_COMPACTED;
    for (size_t i = run_of(l, from); err == OK && i < l->run_count && !job_done(&job); i++) {
        uint64_t end = i + 1 < l->run_count ? l->runs[i + 1].first_index : l->last_index + 1;

        if (r.file == NULL || r.segment.sequence != l->runs[i].sequence) {
            raft_log_reader_close(&r);
            err = open_frames(&r, l, l->runs[i].sequence);
        }
        if (err == OK)
            err = read_run(&r, &l->runs[i], end, &job);
        if (job.next < end)
            break; /* `to` is reached, or `bytes_max` */
    }
    raft_log_reader_close(&r);
    if (err != OK) {
        mem_free(job.found.items);
        buf_deinit(&job.found.storage);
        return err;
    }
    raft_log_entries_settle(&job.found);
    *storage = job.found.storage;
    *entries = job.found.items;
    *count = job.found.count;
    return OK;
}
