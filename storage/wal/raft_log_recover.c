/* Reads the log at start and decides what a bad frame means.
 *
 * Frames are read in order from the oldest segment. Only the last segment can be torn (raft_log.c),
 * so the first frame that cannot be read is judged there; in any other segment it is damage. The
 * judgement, raft_log.h (a) to (c):
 *
 *   altered: a length field that no encoder writes (fields never straddle a sector, so they cannot be torn), a frame past
 *     the end of a zeroed file, a wrong checksum although every sector of the frame has something in it, a zero length
 *     with something behind it in its own sector, a length that its record contradicts, or contents that make no
 *     sense                                                                          -> damage
 *   torn, but behind it lies a state record whose write was issued when a write after our last good one was
 *     already durable (with every write synced: its number is two or more ahead)     -> damage
 *   torn, but then the log ends below the applied index or the commit                -> damage
 *   torn                                                                             -> cut here
 *
 * A write counts when its state record does. What was read of a write without one goes with the
 * torn frame: half of it, say an entry of a term whose vote is missing, would be something nobody
 * ever decided.
 *
 * What was read may be in the page cache only: a process that died before its sync, or whose sync
 * failed, left it there, and the kernel forgets the failure. So the writes that are not known to
 * have been synced are written once more, and so are the zeros behind them (an earlier recovery may
 * have failed to make its cut durable), and the file is synced, before anybody acts on them. */
#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "storage/disk/disk_posix.h"
#include "storage/wal/raft_log_reader.h"

/* Zeros to write again behind the end of a zeroed segment: more than one group commit. */
enum { ZEROS_AGAIN_BYTES = 2 * 1024 * 1024 };

enum { KEEP_SLACK_BYTES = 64 * 1024 };

struct pending_entry {
    struct raft_log_entry entry; /* data: as in struct raft_log_entries */
    uint64_t at;
};

struct scan {
    struct raft_log *log; /* being built; its `at`, `crc`, `state`, ... follow the scan */
    struct raft_log_recovered *rec;
    uint64_t applied_index, sure_index;
    struct raft_log_reader reader;
    bool last_segment;
    unsigned head_records; /* of the current segment so far, up to 2: crc, metadata */
    uint64_t first_index;  /* oldest entry that was or may be read */
    bool any_snapshot, any_state;
    bool any_frame; /* a chain value is known */
    /* those above applied_index, and of the others those to keep */
    struct raft_log_entries entries;
    uint64_t keep_from, keep_bytes; /* of the others: above this index, and about so many bytes */
    /* the log was emptied by a received snapshot above applied_index */
    bool any_restore;
    /* the log does not go on from applied_index, but from `newest` */
    bool detached;
    struct raft_log_snapshot newest; /* of all snapshot records */
    /* The write being read, until its state record. */
    struct pending_entry *pending;
    size_t pending_count, pending_cap;
    struct raft_log_snapshot pending_snapshot;
    bool any_pending_snapshot;
    /* Where the last complete write of this segment ends, and the chain's value there. */
    uint64_t write_end;
    uint32_t write_end_crc;
    bool complete; /* the record just read completes a write, or the head */
    /* Ends of two writes in the last segment: everything up to sure_to was synced. */
    uint64_t sure_to, candidate_to, candidate_number;
};

/* --- reports --- */

__attribute__((format(printf, 3, 4))) static err_t damaged(struct scan *s, uint64_t at, const char *format, ...)
{
    char what[192], name[SEGMENT_NAME_BYTES], dir[DIR_PATH_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    segment_name_format(s->reader.segment, name);
    snprintf(s->rec->report, sizeof s->rec->report, "WAL is corrupt: %.240s/%s, offset %" PRIu64 ": %.140s",
             disk_posix_name(s->log->disk, s->log->dir, dir), name, at, what);
    return ERR_CORRUPT;
}

/* --- records --- */

static err_t on_entry(struct scan *s, const struct record *r, uint64_t at)
{
    struct raft_log_entry e;
    struct buf *storage = &s->entries.storage;
    size_t data_at = storage->len;

    if (entry_decode(r->data, &e) != OK)
        return damaged(s, at, "cannot decode an entry");
    if (s->pending_count == s->pending_cap) {
        s->pending_cap = s->pending_cap == 0 ? 64 : s->pending_cap * 2;
        s->pending = mem_realloc_array(s->pending, s->pending_cap, sizeof *s->pending);
    }
    if (e.index > s->keep_from)
        buf_append_bytes(storage, e.data);
    e.data.data = (const uint8_t *)(uintptr_t)data_at;
    s->pending[s->pending_count++] = (struct pending_entry){e, at};
    return OK;
}

/* Keeps the last writing of each index above keep_from. */
static err_t take_entry(struct scan *s, const struct pending_entry *p)
{
    struct raft_log *l = s->log;
    const struct raft_log_entry *e = &p->entry;

    if (e->index > l->last_index + 1)
        return damaged(s, p->at, "entry %" PRIu64 " follows entry %" PRIu64, e->index, l->last_index);
    if (e->index <= l->state.commit)
        return damaged(s, p->at, "entry %" PRIu64 " overwrites a committed entry", e->index);
    if (e->index < s->first_index)
        s->first_index = e->index; /* it replaces what a trimmed segment held */
    raft_log_note_entry(l, e->index, s->reader.segment.sequence, p->at);
    raft_log_note_term(l, e->index, e->term);
    l->last_index = e->index;
    if (e->index <= s->keep_from) {
        s->entries.count = 0; /* all of them came behind what it replaces */
        return OK;
    }
    if (MUTANT(TAIL_KEPT) && s->entries.count > 0 && e->index >= s->entries.items[0].index &&
        e->index < s->entries.items[0].index + s->entries.count)
        return OK;
    if (s->entries.count > 0 && e->index < s->entries.items[0].index)
        s->entries.count = 0;
    else if (s->entries.count > 0)
        s->entries.count = (size_t)(e->index - s->entries.items[0].index);
    raft_log_entries_push(&s->entries, e);
    return OK;
}

static void take_snapshot(struct scan *s, const struct raft_log_snapshot *snapshot)
{
    struct raft_log *l = s->log;

    if (raft_log_snapshot_resets(l, snapshot)) {
        raft_log_reset(l, snapshot);
        s->first_index = snapshot->index + 1;
        s->entries.count = 0;
        s->any_restore = snapshot->index > s->applied_index;
    }
    if (snapshot->index >= s->newest.index)
        s->newest = *snapshot;
    if (snapshot->index > l->snapshot_index)
        l->snapshot_index = snapshot->index;
    if (snapshot->index <= s->applied_index && (!s->any_snapshot || snapshot->index >= s->rec->snapshot.index)) {
        s->any_snapshot = true;
        s->rec->snapshot = *snapshot;
    }
}

/* How many entries at the front are more than is to be kept of those at or below applied_index. */
static size_t surplus(const struct scan *s)
{
    uint64_t bytes = 0;
    size_t i = s->entries.count;

    while (i > 0 && s->entries.items[i - 1].index > s->applied_index)
        i--;
    while (i > 0 && bytes + s->entries.items[i - 1].data.len <= s->keep_bytes)
        bytes += s->entries.items[--i].data.len;
    return i;
}

static void drop_front(struct raft_log_entries *e, size_t count)
{
    e->count -= count;
    if (count > 0)
        memmove(e->items, e->items + count, e->count * sizeof *e->items);
}

/* Below applied_index only the end is wanted, and nobody knows yet where that is. Between writes
 * only: no pending entry points into the buffer. */
static void bound_kept(struct scan *s)
{
    struct buf *storage = &s->entries.storage, kept = {0};

    if (s->log->last_index > s->applied_index || storage->len / 2 <= s->keep_bytes + KEEP_SLACK_BYTES)
        return;
    drop_front(&s->entries, surplus(s));
    for (size_t i = 0; i < s->entries.count; i++) {
        struct bytes *data = &s->entries.items[i].data;
        size_t at = kept.len;

        buf_append(&kept, storage->data + (uintptr_t)data->data, data->len);
        data->data = (const uint8_t *)(uintptr_t)at;
    }
    buf_deinit(storage);
    *storage = kept;
}

/* The state record is there: all of the write counts. */
static err_t take_write(struct scan *s)
{
    err_t err = OK;

    if (s->any_pending_snapshot)
        take_snapshot(s, &s->pending_snapshot);
    for (size_t i = 0; err == OK && i < s->pending_count; i++)
        err = take_entry(s, &s->pending[i]);
    s->pending_count = 0;
    s->any_pending_snapshot = false;
    bound_kept(s);
    return err;
}

static err_t on_state(struct scan *s, const struct record *r, uint64_t at, uint64_t end)
{
    struct raft_log *l = s->log;
    struct frame_place place = {s->reader.segment.sequence, at};
    struct raft_hard_state state;
    struct state_mark mark;
    err_t err;

    if (state_decode(r->data, place, &state, &mark) != OK)
        return damaged(s, at, "cannot decode a state record");
    /* The head of a segment repeats the last one. */
    if (s->any_state && mark.number != l->mark.number && mark.number != l->mark.number + 1)
        return damaged(s, at, "write %" PRIu64 " follows write %" PRIu64, mark.number, l->mark.number);
    if (state.term < l->state.term || state.commit < l->state.commit)
        return damaged(s, at, "the term or commit index decreased");
    err = take_write(s);
    if (err != OK)
        return err;
    s->any_state = true;
    s->complete = true;
    l->state = state;
    l->mark = mark;
    if (mark.synced >= s->candidate_number) {
        s->sure_to = s->candidate_to;
        s->candidate_number = mark.number;
        s->candidate_to = end;
    }
    return OK;
}

static err_t on_snapshot(struct scan *s, const struct record *r, uint64_t at)
{
    struct raft_log_snapshot snapshot;

    if (snapshot_decode(r->data, &snapshot) != OK)
        return damaged(s, at, "cannot decode a snapshot record");
    if (s->any_pending_snapshot)
        return damaged(s, at, "two snapshot records in one write");
    if (s->reader.segment.sequence == 0 && s->write_end == 0) { /* in the head of the first segment */
        s->complete = true;
        take_snapshot(s, &snapshot);
        return OK;
    }
    s->any_pending_snapshot = true;
    s->pending_snapshot = snapshot;
    return OK;
}

static err_t on_metadata(struct scan *s, const struct record *r, uint64_t at)
{
    struct raft_log *l = s->log;
    uint64_t member, cluster;

    if (metadata_decode(r->data, &member, &cluster) != OK)
        return damaged(s, at, "cannot decode a metadata record");
    if (s->rec->member_id != 0 && (member != s->rec->member_id || cluster != s->rec->cluster_id))
        return damaged(s, at, "this segment and the previous one belong to different members");
    if ((l->member_id != 0 && member != l->member_id) || (l->cluster_id != 0 && cluster != l->cluster_id)) {
        char dir[DIR_PATH_MAX];

        snprintf(s->rec->report, sizeof s->rec->report,
                 "WAL %.180s belongs to member %" PRIx64 " of cluster %" PRIx64 ", not to member %" PRIx64
                 " of cluster %" PRIx64,
                 disk_posix_name(l->disk, l->dir, dir), member, cluster, l->member_id, l->cluster_id);
        return ERR_CONFIG;
    }
    s->rec->member_id = member;
    s->rec->cluster_id = cluster;
    /* the first segment's head has a snapshot record, too */
    s->complete = s->reader.segment.sequence > 0;
    return OK;
}

/* A record whose checksum is right. */
static err_t on_record(struct scan *s, const struct record *r, uint64_t at, uint64_t end)
{
    static const enum record_type head[] = {RECORD_CRC, RECORD_METADATA};
    bool in_head = s->head_records < ARRAY_LEN(head);

    if (in_head && r->type != head[s->head_records])
        return damaged(s, at, "the segment does not begin with its checksum and metadata");
    if (!in_head && (r->type == RECORD_CRC || r->type == RECORD_METADATA))
        return damaged(s, at, "a header record in the middle of a segment");
    if (in_head)
        s->head_records++;
    switch (r->type) {
    case RECORD_CRC:
        return r->data.len == 0 ? OK : damaged(s, at, "a checksum record with data");
    case RECORD_METADATA:
        return on_metadata(s, r, at);
    case RECORD_ENTRY:
        return on_entry(s, r, at);
    case RECORD_STATE:
        return on_state(s, r, at, end);
    case RECORD_SNAPSHOT:
        return on_snapshot(s, r, at);
    }
    return damaged(s, at, "unknown record type");
}

/* --- frames --- */

enum verdict { FRAME_GOOD, FRAME_END, FRAME_TORN };

static bool never_zeroed(const struct scan *s)
{
    return !raft_log_is_zeroed_size(s->log, s->reader.bytes);
}

/* A zero length: the end, or the first sector of a frame was lost. But a sector comes whole or not
 * at all: a length with something behind it in the same sector was not zero when it was written. */
static err_t judge_zero_length(struct scan *s, uint64_t at, enum verdict *verdict)
{
    uint64_t end = at - at % SECTOR_BYTES + SECTOR_BYTES;
    const uint8_t *p;
    err_t err;

    if (end > s->reader.bytes)
        end = s->reader.bytes;
    err = raft_log_reader_view(&s->reader, at, (size_t)(end - at), &p);
    if (err != OK)
        return err;
    if (!raft_log_all_zero(p, (size_t)(end - at)))
        return damaged(s, at, "a frame without its length");
    *verdict = FRAME_END;
    return OK;
}

/* A record says how long it is, too. This tells a changed length from a frame whose end was
 * lost. */
static err_t check_length(struct scan *s, uint64_t at, uint64_t len)
{
    uint64_t left = s->reader.bytes - at - FRAME_LENGTH_BYTES, want;
    size_t head = left < FRAME_EXTRA_MAX ? (size_t)left : FRAME_EXTRA_MAX;
    const uint8_t *p;
    err_t err = raft_log_reader_view(&s->reader, at + FRAME_LENGTH_BYTES, head, &p);

    if (err != OK)
        return err;
    want = record_bytes_peek(bytes_of(p, head));
    if (want != 0 && want != len)
        return damaged(s, at, "a frame of %" PRIu64 " bytes contains a record of %" PRIu64 " bytes", len, want);
    return OK;
}

/* A frame inside the file, whose record is broken or has a wrong checksum. OK: it is torn. */
static err_t judge_bad_frame(struct scan *s, uint64_t at, uint64_t len)
{
    bool torn;
    err_t err = check_length(s, at, len);

    if (err == OK)
        err = raft_log_sector_missing(&s->reader, at, FRAME_LENGTH_BYTES + len, &torn);
    if (err != OK || torn)
        return err;
    return damaged(s, at, "frame checksum mismatch");
}

/* Reads the frame at *at. Good: takes it in and moves on. Damage is an error. */
static err_t read_frame(struct scan *s, uint64_t *at, enum verdict *verdict)
{
    struct raft_log_reader *r = &s->reader;
    struct raft_log *l = s->log;
    uint64_t len, padding, end;
    const uint8_t *p;
    struct record rec;
    uint32_t crc;
    err_t err;

    *verdict = FRAME_TORN;
    if (*at == r->bytes) {
        *verdict = FRAME_END;
        return OK;
    }
    if (r->bytes - *at < FRAME_LENGTH_BYTES)
        return never_zeroed(s) ? OK : damaged(s, *at, "a frame extends past the end of the file");
    err = raft_log_reader_view(r, *at, FRAME_LENGTH_BYTES, &p);
    if (err != OK)
        return err;
    if (raft_log_all_zero(p, FRAME_LENGTH_BYTES))
        return judge_zero_length(s, *at, verdict);
    if (!frame_length_decode(p, &len, &padding) || len == 0)
        return damaged(s, *at, "invalid frame length");
    end = *at + FRAME_LENGTH_BYTES + len + padding;
    if (end > r->bytes) {
        err = check_length(s, *at, len);
        if (err != OK)
            return err;
        return never_zeroed(s) ? OK : damaged(s, *at, "a frame extends past the end of the file");
    }

    err = raft_log_reader_view(r, *at, (size_t)(end - *at), &p);
    if (err != OK)
        return err;
    err = record_decode(bytes_of(p + FRAME_LENGTH_BYTES, (size_t)len), &rec);
    if (err == OK) {
        crc = crc32c_update(l->crc, rec.data.data, rec.data.len);
        if (rec.type == RECORD_CRC && !s->any_frame)
            crc = rec.crc; /* reading may begin at any segment */
    }
    if (err != OK || crc != rec.crc)
        return judge_bad_frame(s, *at, len);
    if (!raft_log_all_zero(p + FRAME_LENGTH_BYTES + len, (size_t)padding))
        return damaged(s, *at, "invalid frame padding");
    s->complete = false;
    err = on_record(s, &rec, *at, end);
    if (err != OK)
        return err;
    l->crc = crc;
    s->any_frame = true;
    *at = end;
    if (s->complete) {
        s->write_end = end;
        s->write_end_crc = crc;
    }
    *verdict = FRAME_GOOD;
    return OK;
}

/* --- the end of the log --- */

/* Rule (a). *dirty: something else than zeros lies behind `at`. */
static err_t look_behind(struct scan *s, uint64_t at, bool *dirty)
{
    struct raft_log_rest rest;
    const err_t err = raft_log_scan_rest(&s->reader, at, s->log->mark.number, &rest);

    *dirty = rest.dirty;
    if (err != OK || !rest.has_later_write)
        return err;
    return damaged(s, at,
                   "it ends here, but write %" PRIu64 " at offset %" PRIu64 " was issued when write %" PRIu64
                   " was durable (last good one: %" PRIu64 ")",
                   rest.mark.number, rest.at, rest.mark.synced, s->log->mark.number);
}

/* Rule (c), and what else must hold for the whole log. */
static err_t check_whole(struct scan *s, uint64_t at)
{
    const struct raft_log *l = s->log;
    uint64_t from = s->applied_index;

    s->detached = s->any_restore || !s->any_snapshot || s->first_index > s->applied_index + 1;
    if (s->detached)
        from = s->newest.index;
    if (s->first_index > from + 1 || (s->detached && from == 0))
        return damaged(s, at,
                       "the WAL begins at index %" PRIu64
                       ", and no snapshot record leads up to it (applied index: %" PRIu64 ", newest record: %" PRIu64
                       ")",
                       s->first_index, s->applied_index, s->newest.index);
    if (l->last_index < s->sure_index)
        return damaged(s, at, "the WAL ends at index %" PRIu64 ", below the applied index %" PRIu64, l->last_index,
                       s->sure_index);
    if (l->last_index < l->state.commit)
        return damaged(s, at, "the WAL ends at index %" PRIu64 ", below the commit index %" PRIu64, l->last_index,
                       l->state.commit);
    return OK;
}

/* `dirty`: something else than zeros is there now. */
static err_t zero_behind(struct raft_log *l, uint64_t at, uint64_t bytes, bool dirty)
{
    if (!raft_log_is_zeroed_size(l, bytes))
        return l->disk->ops->truncate(l->disk, l->file, at);
    if (!dirty && bytes - at > ZEROS_AGAIN_BYTES)
        bytes = at + ZEROS_AGAIN_BYTES;
    return raft_log_write_zeros(l->disk, l->file, at, bytes);
}

/* Writes [from, to) once more: a sync that failed earlier left these pages clean but not
 * durable. */
static err_t rewrite(struct scan *s, uint64_t from, uint64_t to)
{
    struct raft_log *l = s->log;

    while (from < to) {
        size_t step = to - from < 65536 ? (size_t)(to - from) : 65536;
        const uint8_t *p;
        struct bytes part;
        err_t err = raft_log_reader_view(&s->reader, from, step, &p);

        if (err != OK)
            return err;
        part = bytes_of(p, step);
        err = l->disk->ops->write(l->disk, l->file, from, &part, 1);
        if (err != OK)
            return err;
        from += step;
    }
    return OK;
}

/* Makes the last segment the current one: cuts what is torn, and makes durable what is kept. `at`:
 * the first frame that is not good. */
static err_t settle_last(struct scan *s, uint64_t at)
{
    struct raft_log *l = s->log;
    char path[LOG_PATH_MAX];
    bool dirty;
    err_t err = look_behind(s, at, &dirty);

    if (err == OK)
        err = check_whole(s, at);
    if (err == OK)
        err = raft_log_segment_path(l, s->reader.segment, path);
    if (err == OK)
        err = l->disk->ops->open(l->disk, path, 0, &l->file);
    if (err == OK && s->write_end > s->sure_to)
        err = rewrite(s, s->sure_to, s->write_end);
    if (err == OK)
        err = zero_behind(l, s->write_end, s->reader.bytes, dirty || s->write_end < at);
    if (err == OK)
        /* also under unsafe_no_sync: once, and then it is known */
        err = raft_log_sync_zeros(l->disk, l->file);
    if (err != OK)
        return err;
    l->name_unsynced = s->write_end == 0; /* the last run may have ended before that sync */
    l->zeroed = !never_zeroed(s);
    l->limit = l->zeroed ? s->reader.bytes : l->segment_bytes;
    l->at = s->write_end;
    atomic_store_explicit(&l->live_bytes, l->inner_bytes + l->at, memory_order_relaxed);
    l->crc = s->write_end_crc;
    l->mark.synced = l->mark.number;
    raft_log_note_fill(l);
    return OK;
}

/* --- segments --- */

/* A segment that has a successor was whole when that got its name. */
static err_t check_inner_end(struct scan *s, uint64_t at, enum verdict verdict)
{
    bool dirty;
    err_t err;

    if (verdict != FRAME_END || s->write_end != at || at == 0)
        return damaged(s, at, "a torn frame in a segment that is not the last");
    err = look_behind(s, at, &dirty);
    if (err == OK && dirty)
        return damaged(s, at, "trailing bytes in a segment that is not the last");
    return err;
}

static err_t scan_segment(struct scan *s, struct segment segment)
{
    uint64_t at = 0;
    enum verdict verdict = FRAME_GOOD;
    err_t err = raft_log_reader_open(&s->reader, s->log, segment);

    s->head_records = 0;
    s->pending_count = 0;
    s->any_pending_snapshot = false;
    s->write_end = 0;
    s->write_end_crc = s->log->crc;
    s->sure_to = s->candidate_to = 0;
    s->candidate_number = 0;
    while (err == OK && verdict == FRAME_GOOD)
        err = read_frame(s, &at, &verdict);
    if (err == OK)
        err = s->last_segment ? settle_last(s, at) : check_inner_end(s, at, verdict);
    raft_log_reader_close(&s->reader);
    return err;
}

/* Finds the segments. Those before a missing number were trimmed, but their removal had not reached
 * the disk. */
static err_t find_segments(struct raft_log *l)
{
    struct buf names = {0};
    struct segment s;
    err_t err = l->disk->ops->list(l->disk, l->dir, &names);

    for (size_t at = 0; err == OK && at < names.len; at += strlen((char *)names.data + at) + 1) {
        if (strcmp((char *)names.data + at, ZEROED_NAME) == 0)
            l->spare.state = SPARE_READY;
        if (!segment_name_parse((char *)names.data + at, &s))
            continue;
        if (l->segment_count > 0 && s.sequence != l->segments[l->segment_count - 1].sequence + 1) {
            for (size_t i = 0; i < l->segment_count; i++)
                raft_log_retire(l, l->segments[i]);
            l->segment_count = 0;
        }
        raft_log_add_segment(l, s);
    }
    buf_deinit(&names);
    if (err == OK && l->segment_count == 0)
        err = ERR_NOT_FOUND;
    return err;
}

/* A spare that another configuration left may have another size. */
static err_t check_spare(struct raft_log *l)
{
    struct disk_file *file;
    char path[LOG_PATH_MAX];
    uint64_t bytes = 0;
    err_t err;

    if (l->spare.state != SPARE_READY)
        return OK;
    err = raft_log_path(l, ZEROED_NAME, path);
    if (err == OK)
        err = l->disk->ops->open(l->disk, path, DISK_READ_ONLY, &file);
    if (err != OK)
        return err;
    err = l->disk->ops->size(l->disk, file, &bytes);
    l->disk->ops->close(l->disk, file);
    if (err == OK && !raft_log_is_zeroed_size(l, bytes)) {
        l->spare.state = SPARE_NONE;
        err = l->disk->ops->unlink(l->disk, path);
    }
    l->spare.bytes = bytes;
    return err;
}

void raft_log_recovered_deinit(struct raft_log_recovered *r)
{
    mem_free(r->entries);
    buf_deinit(&r->storage);
    r->entries = NULL;
    r->entry_count = 0;
}

/* What the entries follow. Its term must be known to whoever sends them on; if it is not, the first
 * one steps back. */
static void give_before(struct scan *s)
{
    struct raft_log_recovered *rec = s->rec;
    const struct raft_log_entry *first = s->entries.items;

    rec->before_index = s->entries.count > 0 ? first->index - 1 : s->detached ? s->newest.index : s->log->last_index;
    rec->before_term = raft_log_term(s->log, rec->before_index);
    if (rec->before_term == 0 && rec->before_index > 0 && s->entries.count > 0 && first->index <= s->applied_index) {
        rec->before_index = first->index;
        rec->before_term = first->term;
        drop_front(&s->entries, 1);
    }
}

static void give_result(struct scan *s)
{
    struct raft_log_recovered *rec = s->rec;

    rec->restore_pending = s->detached;
    if (s->detached) {
        rec->restore = s->newest;
        s->entries.count = 0;
    }
    drop_front(&s->entries, surplus(s));
    give_before(s);
    raft_log_entries_settle(&s->entries);
    rec->state = s->log->state;
    rec->entries = s->entries.items;
    rec->entry_count = s->entries.count;
    rec->storage = s->entries.storage;
    rec->last_index = s->log->last_index;
    rec->next_write_number = s->log->mark.number + 1;
}

err_t raft_log_open(const struct raft_log_options *o, uint64_t applied_index, struct raft_log_recovered *rec,
                    struct raft_log **out)
{
    struct raft_log *l = raft_log_new(o);
    struct raft_log_recovered found = {0};
    struct scan s = {.log = l,
                     .rec = &found,
                     .applied_index = applied_index,
                     .sure_index = o->sure_index != 0 ? o->sure_index : applied_index,
                     .keep_bytes = o->keep_bytes};
    err_t err = find_segments(l);

    s.keep_from = applied_index > o->keep_entries ? applied_index - o->keep_entries : 0;
    if (err == OK)
        err = check_spare(l);
    if (err == OK && l->segments[0].sequence > 0) { /* what was before is trimmed; the name says where that ended */
        s.first_index = l->segments[0].first_index;
        l->last_index = s.first_index - 1;
    } else {
        s.first_index = 1;
    }
    for (size_t i = 0; err == OK && i < l->segment_count; i++) {
        s.last_segment = i + 1 == l->segment_count;
        err = scan_segment(&s, l->segments[i]);
        if (!s.last_segment) {
            l->segments[i].bytes = s.write_end;
            l->inner_bytes += s.write_end;
        }
    }
    mem_free(s.pending);
    if (err != OK) {
        memcpy(rec->report, found.report, sizeof found.report);
        mem_free(s.entries.items);
        buf_deinit(&s.entries.storage);
        raft_log_close(l);
        return err;
    }
    l->member_id = found.member_id;
    l->cluster_id = found.cluster_id;
    give_result(&s);
    *rec = found;
    *out = l;
    return OK;
}
