#include "storage/wal/raft_log_salvage.h"

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/min.h"
#include "storage/disk/dir_files.h"
#include "storage/wal/raft_log_reader.h"

enum { BLOCK_BYTES = 4096, FRAME_ALIGNMENT = 8 };

struct scan {
    uint64_t index, term; /* of the database */
    uint64_t commit;      /* the entries up to here cannot have been replaced */
    uint32_t crc;         /* of the last intact record */
    bool skipped;         /* records are missing since the last entry that counted */
    struct raft_log_entries entries;
    struct raft_log_salvaged found;
};

static void take_entry(struct scan *s, const struct raft_log_entry *e)
{
    s->found.last_index = max_u64(s->found.last_index, e->index);
    s->found.last_term = max_u64(s->found.last_term, e->term);
    if (e->index <= s->index) {
        s->entries.count = 0;
        s->skipped = false;
    } else if (e->index - s->index - 1 <= s->entries.count) {
        const size_t before = (size_t)(e->index - s->index - 1);
        const uint64_t term = before == 0 ? s->term : s->entries.items[before - 1].term;

        if (e->term < term || (e->term > term && s->skipped && e->index - 1 > s->commit))
            return;
        s->entries.count = before;
        raft_log_entries_add(&s->entries, e);
        s->skipped = false;
    }
}

static void take_state(struct scan *s, const struct raft_hard_state *state)
{
    s->found.last_index = max_u64(s->found.last_index, state->commit);
    s->found.last_term = max_u64(s->found.last_term, state->term);
    if (!s->skipped)
        s->commit = max_u64(s->commit, state->commit);
}

/* `chained`: the frame before it was intact. False: this one is not, or nothing proves it. */
static bool take_record(struct scan *s, const struct record *r, struct frame_place place, bool chained)
{
    const bool follows = chained && crc32c_update(s->crc, r->data.data, r->data.len) == r->crc;
    struct raft_hard_state state;
    struct raft_log_entry entry;

    switch (r->type) {
    case RECORD_CRC:
        s->skipped = s->skipped || !follows;
        return place.at == 0;
    case RECORD_STATE:
        s->skipped = s->skipped || !follows;
        if (state_decode(r->data, place, &state, &(struct state_mark){0}) != OK)
            return false;
        take_state(s, &state);
        return true;
    case RECORD_ENTRY:
        if (!follows || entry_decode(r->data, &entry) != OK)
            return false;
        take_entry(s, &entry);
        return true;
    case RECORD_METADATA:
        return follows && metadata_decode(r->data, &s->found.member_id, &s->found.cluster_id) == OK;
    case RECORD_SNAPSHOT:
        return follows;
    }
    return false;
}

static void scan_segment(struct scan *s, uint64_t sequence, struct bytes file)
{
    bool chained = true;

    for (uint64_t at = 0; at + FRAME_LENGTH_BYTES <= file.len;) {
        const uint8_t *frame = file.data + at;
        uint64_t len, padding;
        struct record r;

        chained = frame_length_decode(frame, &len, &padding) && len > 0 && len <= file.len - at - FRAME_LENGTH_BYTES &&
                  record_decode(bytes_of(frame + FRAME_LENGTH_BYTES, (size_t)len), &r) == OK &&
                  take_record(s, &r, (struct frame_place){sequence, at}, chained);
        if (chained)
            s->crc = r.crc;
        at += chained ? FRAME_LENGTH_BYTES + len + padding : FRAME_ALIGNMENT;
    }
}

static err_t read_segment(struct scan *s, const struct raft_log *l, struct segment segment)
{
    struct raft_log_reader r;
    uint8_t *file;
    const err_t err = raft_log_reader_open(&r, l, segment);

    if (err != OK)
        return err == ERR_IO ? OK : err;
    file = mem_zalloc((size_t)r.bytes + BLOCK_BYTES);
    for (uint64_t at = 0; at < r.bytes; at += BLOCK_BYTES)
        if (r.disk->ops->read(r.disk, r.file, at, file + at, BLOCK_BYTES, &(size_t){0}) != OK)
            memset(file + at, 0, BLOCK_BYTES);
    scan_segment(s, segment.sequence, bytes_of(file, (size_t)r.bytes));
    mem_free(file);
    raft_log_reader_close(&r);
    return OK;
}

err_t raft_log_salvage(struct disk *d, const char *dir, uint64_t index, uint64_t term, struct raft_log_salvaged *out)
{
    struct raft_log *l = raft_log_new(&(struct raft_log_options){.disk = d, .dir = dir});
    struct scan s = {.index = index, .term = term, .commit = index, .found = {.last_index = index, .last_term = term}};
    struct buf names = {0};
    struct segment segment;
    err_t err = d->ops->list(d, dir, &names);

    DIR_EACH_NAME(name, &names)
        if (err == OK && segment_name_parse(name, &segment))
            err = read_segment(&s, l, segment);
    buf_deinit(&names);
    raft_log_close(l);
    raft_log_entries_settle(&s.entries);
    s.found.entries = s.entries.items;
    s.found.entry_count = s.entries.count;
    s.found.storage = s.entries.storage;
    if (err != OK && err != ERR_NOT_FOUND) {
        raft_log_salvaged_deinit(&s.found);
        return err;
    }
    *out = s.found;
    return OK;
}

void raft_log_salvaged_deinit(struct raft_log_salvaged *s)
{
    mem_free(s->entries);
    buf_deinit(&s->storage);
    *s = (struct raft_log_salvaged){0};
}
