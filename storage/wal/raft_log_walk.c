#include "storage/wal/raft_log_walk.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "storage/wal/raft_log_reader.h"

struct raft_log_walk {
    struct raft_log *log; /* directory and segments; nothing is opened for writing */
    size_t segment;       /* of them, the one being read */
    struct raft_log_reader reader;
    uint64_t at;
    uint32_t crc;
    bool any_record;
    bool ran_out; /* the last read wanted bytes beyond the end of the segment */
    uint64_t member_id, cluster_id;
    struct state_mark mark; /* of the last write; zero if etcd wrote it */
    char report[512];
};

__attribute__((format(printf, 2, 3))) static err_t damaged(struct raft_log_walk *w, const char *format, ...)
{
    char what[192], name[SEGMENT_NAME_BYTES];
    va_list args;

    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    segment_name_format(w->reader.segment, name);
    snprintf(w->report, sizeof w->report, "%.240s/%s, offset %" PRIu64 ": %s", w->log->dir, name, w->at, what);
    return ERR_CORRUPT;
}

/* --- segments ---------------------------------------------------------------------------------------------- */

/* Those before a missing number were given up, but not all of them removed. */
static err_t find_segments(struct raft_log *l)
{
    struct buf names = {0};
    struct segment s;
    err_t err = l->disk->ops->list(l->disk, l->dir, &names);

    for (size_t at = 0; err == OK && at < names.len; at += strlen((char *)names.data + at) + 1) {
        if (!segment_name_parse((char *)names.data + at, &s))
            continue;
        if (l->segment_count > 0 && s.sequence != l->segments[l->segment_count - 1].sequence + 1)
            l->segment_count = 0;
        raft_log_add_segment(l, s);
    }
    buf_deinit(&names);
    return err == OK && l->segment_count == 0 ? ERR_NOT_FOUND : err;
}

static err_t open_segment(struct raft_log_walk *w)
{
    err_t err = raft_log_reader_open(&w->reader, w->log, w->log->segments[w->segment]);

    w->at = 0;
    if (err != OK)
        snprintf(w->report, sizeof w->report, "%.240s: cannot read a WAL segment: %s", w->log->dir, err_text(err));
    return err;
}

/* ERR_NOT_FOUND: the WAL does end here. */
static err_t check_end(struct raft_log_walk *w)
{
    struct raft_log_rest rest = {0};
    const err_t err = w->mark.number == 0 ? OK : raft_log_scan_rest(&w->reader, w->at, w->mark.number, &rest);

    if (err != OK)
        return ((void)damaged(w, "it cannot be read: %s", err_text(err)), err);
    return rest.has_later_write ? damaged(w, "a bad frame before the last write") : ERR_NOT_FOUND;
}

/* ERR_NOT_FOUND: that was the last one. */
static err_t next_segment(struct raft_log_walk *w)
{
    if (w->segment + 1 == w->log->segment_count)
        return check_end(w);
    raft_log_reader_close(&w->reader);
    w->segment++;
    return open_segment(w);
}

/* --- frames -------------------------------------------------------------------------------------------------- */

static err_t view(struct raft_log_walk *w, uint64_t at, uint64_t len, const uint8_t **out)
{
    err_t err = raft_log_reader_view(&w->reader, at, (size_t)len, out);

    return err == OK ? OK : ((void)damaged(w, "it cannot be read: %s", err_text(err)), err);
}

/* A frame that is not whole: the end of the last segment, or damage. */
static err_t end_torn(struct raft_log_walk *w, const char *what)
{
    return w->segment + 1 == w->log->segment_count ? ERR_NOT_FOUND
                                                   : damaged(w, "%s in a segment that is not the last", what);
}

/* ERR_NOT_FOUND: this segment has no more. */
static err_t read_frame(struct raft_log_walk *w, struct record *out)
{
    uint64_t left = w->reader.bytes - w->at, len, padding;
    const uint8_t *p;
    bool torn;
    err_t err;

    w->ran_out = left < FRAME_LENGTH_BYTES;
    if (w->ran_out)
        return ERR_NOT_FOUND;
    err = view(w, w->at, FRAME_LENGTH_BYTES, &p);
    if (err != OK)
        return err;
    if (raft_log_all_zero(p, FRAME_LENGTH_BYTES))
        return ERR_NOT_FOUND;
    if (!frame_length_decode(p, &len, &padding) || len == 0)
        return damaged(w, "invalid frame length");
    w->ran_out = len + padding > left - FRAME_LENGTH_BYTES;
    if (w->ran_out)
        return end_torn(w, "a truncated frame");
    err = view(w, w->at, FRAME_LENGTH_BYTES + len + padding, &p);
    if (err != OK)
        return err;
    if (record_decode(bytes_of(p + FRAME_LENGTH_BYTES, (size_t)len), out) == OK) {
        uint32_t crc = crc32c_update(w->crc, out->data.data, out->data.len);
        if (crc == out->crc || (out->type == RECORD_CRC && !w->any_record)) {
            w->crc = out->crc;
            w->any_record = true;
            w->at += FRAME_LENGTH_BYTES + len + padding;
            return OK;
        }
    }
    err = raft_log_sector_missing(&w->reader, w->at, FRAME_LENGTH_BYTES + len, &torn);
    if (err != OK)
        return ((void)damaged(w, "it cannot be read: %s", err_text(err)), err);
    if (torn)
        return end_torn(w, "a torn frame");
    return damaged(w, "frame checksum mismatch");
}

/* --- records -------------------------------------------------------------------------------------------------- */

static err_t take_ids(struct raft_log_walk *w, struct bytes data)
{
    uint64_t member, cluster;

    if (metadata_decode(data, &member, &cluster) != OK)
        return damaged(w, "cannot decode a metadata record");
    if (w->member_id != 0 && (member != w->member_id || cluster != w->cluster_id))
        return damaged(w, "this segment and the previous one belong to different members");
    w->member_id = member;
    w->cluster_id = cluster;
    return OK;
}

/* *found false: a record of the segment's own. */
static err_t take_record(struct raft_log_walk *w, const struct record *r, uint64_t at, struct raft_log_item *out,
                         bool *found)
{
    *found = r->type != RECORD_CRC && r->type != RECORD_METADATA;
    switch (r->type) {
    case RECORD_CRC:
        return OK;
    case RECORD_METADATA:
        return take_ids(w, r->data);
    case RECORD_ENTRY:
        out->kind = LOG_ITEM_ENTRY;
        return entry_decode(r->data, &out->entry) == OK ? OK : damaged(w, "cannot decode an entry");
    case RECORD_STATE:
        out->kind = LOG_ITEM_STATE;
        if (state_decode(r->data, (struct frame_place){w->reader.segment.sequence, at}, &out->state, &w->mark) == OK)
            return OK;
        w->mark = (struct state_mark){0};
        return hard_state_decode(r->data, &out->state) ? OK : damaged(w, "cannot decode a state record");
    case RECORD_SNAPSHOT:
        out->kind = LOG_ITEM_SNAPSHOT;
        return snapshot_decode(r->data, &out->snapshot) == OK ? OK : damaged(w, "cannot decode a snapshot record");
    }
    return damaged(w, "unknown record type");
}

err_t raft_log_walk_next(struct raft_log_walk *w, struct raft_log_item *out)
{
    struct record r;
    bool found = false;
    err_t err = OK;

    while (err == OK && !found) {
        const uint64_t at = w->at;

        err = read_frame(w, &r);
        if (err == OK)
            err = take_record(w, &r, at, out, &found);
        else if (err == ERR_NOT_FOUND)
            err = next_segment(w);
    }
    return err;
}

err_t raft_log_walk_new(struct disk *disk, const char *dir, struct raft_log_walk **out)
{
    struct raft_log_walk *w = mem_zalloc(sizeof *w);
    err_t err;

    w->log = raft_log_new(&(struct raft_log_options){.disk = disk, .dir = dir});
    err = find_segments(w->log);
    if (err == OK)
        err = open_segment(w);
    if (err == OK)
        *out = w;
    else
        raft_log_walk_free(w);
    return err;
}

void raft_log_walk_free(struct raft_log_walk *w)
{
    if (w == NULL)
        return;
    raft_log_reader_close(&w->reader);
    raft_log_close(w->log);
    mem_free(w);
}

const char *raft_log_walk_report(const struct raft_log_walk *w)
{
    return w->report;
}

bool raft_log_walk_is_short(const struct raft_log_walk *w)
{
    return w->ran_out && w->reader.bytes < SEGMENT_BYTES_DEFAULT;
}

void raft_log_walk_ids(const struct raft_log_walk *w, uint64_t *member_id, uint64_t *cluster_id)
{
    *member_id = w->member_id;
    *cluster_id = w->cluster_id;
}

void raft_log_walk_progress(const struct raft_log_walk *w, uint64_t *done, uint64_t *total)
{
    *total = w->log->segment_count * w->log->segment_bytes;
    *done = w->segment * w->log->segment_bytes + (w->at < w->log->segment_bytes ? w->at : w->log->segment_bytes);
}
