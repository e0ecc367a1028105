#include "server/backup/writer.h"

#include <assert.h>

#include "base/history_id.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "base/period.h"
#include "base/prng.h"
#include "server/backup/cipher.h"
#include "server/backup/origin.h"

enum {
    MARKS_MAX = 4096,
    MARK_EVERY_MS = 1000,
    SEGMENT_MS = 600000, /* a segment of this age is complete */
    GARBAGE_MAX = 1024,  /* objects that wait to be removed; retention finds any others */
    RETRY_MS = 500,
    RETRY_MS_MAX = 10000,
    COPY_RETRY_MS = 5000,
    COPY_RETRY_MS_MAX = 300000,
    CHECK_AGAIN_MS = 1000,
    CHECK_DELAY_MS = 2000,
    CHECK_UPLOADS = 10,
    CHECK_MS_MAX = 60000,
    CHECK_SHARE = 50,        /* checks take at most a fiftieth of the time */
    CHECK_MS_PER_NAME = 100, /* and download some 3 KB a second */
    ANCHOR_ENTRIES = 16,
    PUT_BACK_PAUSE_MS = 10000, /* for a leader to learn that it was deposed, or a sole voter to restart */
};

#define NEVER INT64_MIN /* among monotonic times, which are negative before the machine's boot */

struct pending_mark {
    struct backup_mark mark; /* without a time, it only gives the log's name its revision */
    uint64_t at_ms;
};

struct backup_writer {
    enum { FOLLOWS, LOOKS, MATCHES, REWINDS, BEGINS, NAMES, WRITES } phase;
    uint64_t delay_ms, copy_every_ms;
    int64_t lease_min_ttl;
    uint64_t restored_revision;
    const struct backup_keys *keys;
    struct prng random;
    /* the current segment; `last` is how far the entries have been read */
    struct backup_object object;
    struct buf data;                      /* its records */
    struct buf parts;                     /* struct backup_object: its parts in the target that have entries */
    uint64_t part_first;                  /* the first entry of the next part, */
    size_t part_at;                       /* and where that begins in `data` */
    char marks_only[BACKUP_NAME_MAX + 1]; /* the name of an uploaded part that the next one replaces; "": none */
    bool merges;                          /* the next upload is the whole segment */
    struct buf garbage;                   /* struct backup_object: to be removed, the last one first */
    bool changed;
    uint64_t begun_ms, due_ms, retry_ms, quick_until_ms;
    uint64_t urgent_index;                /* entries up to this one do not wait for the delay */
    struct pending_mark marks[MARKS_MAX]; /* whose entries have not been read yet */
    size_t mark_count;
    uint64_t marked_ms, marked_index;
    struct backup_tips tips;
    size_t tip;              /* the next one to compare with the WAL */
    bool passed_over;        /* as in struct backup_step */
    uint64_t anchor_entries; /* how far back a new history looks for its first anchor */
    uint64_t anchor_from;    /* the next entry that it reads for that */
    uint64_t first_entry;    /* the next index at which the WAL of a restored cluster may begin */
    uint64_t mine;           /* the last known writer of this member's cluster; 0: none */
    uint64_t unix_offset_ms; /* unix time - loop time */
    uint64_t copy_ms, copy_retry_ms;
    uint64_t replay_bytes; /* of the entries that were read since the last base backup began */
    bool has_copy;
    struct { /* backup_writer_copy_permit() */
        uint64_t writer;
        err_t err;
        bool is_asked; /* the current upload began after the checkpoint */
    } permit;
    struct backup_attempts attempts;
    uint64_t put_back_id;
    struct { /* the state when the last IDENTIFY or CHECK began */
        uint64_t writer, now_ms, last, voters;
        int64_t stored_ms;
    } aside;
    uint64_t identify_ms, check_ms;
    bool check_failed;
    bool repeats;   /* the current segment is to be uploaded again */
    bool unchecked; /* something was put since the last check */
    enum { WHOLE, DOUBTED, LOST } found;
    int64_t object_ms; /* the newest point in `object` */
    int64_t stored_ms; /* the newest point that was put */
    int64_t whole_ms;  /* the newest point that could be restored when that was last seen */
    int64_t safe_ms;   /* the newest point that can be restored */
    struct backup_stored put;
    struct { /* the applied index at two times, the delay and BACKUP_RECENT_MS apart; 0 after a start */
        uint64_t older, newer, due_ms;
    } recent;
    uint64_t uploaded;     /* backup_writer_uploaded() */
    uint64_t term, voters; /* as in the facts */
    enum { UNIDENTIFIED, OUTDATED, IDENTIFIED } identity;
    bool deposed; /* it no longer leads, and has made its last mark */
    bool lags;    /* as in the facts */
};

struct backup_writer *backup_writer_new(const struct backup_writer_options *o)
{
    struct backup_writer *w = mem_zalloc(sizeof *w);

    assert(o->delay_ms <= BACKUP_QUIET_MARK_MS);
    w->delay_ms = o->delay_ms;
    w->copy_every_ms = o->copy_every_ms;
    w->lease_min_ttl = o->lease_min_ttl;
    w->restored_revision = MUTANT(RESTORED_LOG_BEGINS_LATE) ? 0 : o->restored_revision;
    w->keys = o->keys;
    w->safe_ms = NEVER;
    w->uploaded = MUTANT(HOLD_LOST_AT_START) ? BACKUP_NO_INDEX : 0;
    w->object.cluster = o->cluster;
    prng_init(&w->random, o->seed);
    return w;
}

static void forget_tips(struct backup_writer *w)
{
    backup_tips_deinit(&w->tips);
    w->tip = 0;
}

void backup_writer_free(struct backup_writer *w)
{
    if (w == NULL)
        return;
    forget_tips(w);
    buf_deinit(&w->data);
    buf_deinit(&w->parts);
    buf_deinit(&w->garbage);
    backup_attempts_deinit(&w->attempts);
    mem_free(w);
}

/* --- beginnings -------------------------------------------------------------------------------------------- */

static void forget(struct backup_writer *w)
{
    w->phase = FOLLOWS;
    if (w->permit.err == ERR_BUSY)
        w->permit.err = ERR_STOPPED;
    w->permit.is_asked = false;
    w->mark_count = 0;
    w->marked_ms = 0;
    w->has_copy = false;
    w->found = WHOLE;
    w->identity = UNIDENTIFIED;
    w->identify_ms = 0;
    w->check_failed = w->repeats = false;
    w->put.count = 0;
    buf_clear(&w->garbage);
    forget_tips(w);
    buf_deinit(&w->data);
}

static void begin(struct backup_writer *w, const struct backup_facts *f)
{
    forget(w);
    w->phase = LOOKS;
    w->term = f->term;
    w->uploaded = 0;
    w->passed_over = false;
    w->anchor_entries = ANCHOR_ENTRIES;
    w->first_entry = BACKUP_FIRST_ENTRY_MIN;
    w->object_ms = NEVER;
    w->due_ms = f->now_ms;
    w->retry_ms = w->copy_retry_ms = 0;
    w->object = (struct backup_object){
        .cluster = w->object.cluster,
        .writer = f->unix_ms << HISTORY_ID_RANDOM_BITS | (prng_next(&w->random) & ((1 << HISTORY_ID_RANDOM_BITS) - 1)),
        .kind = BACKUP_LOG,
    };
    backup_attempts_reset(&w->attempts, w->object.cluster, w->object.writer);
}

static void begin_object(struct backup_writer *w, uint64_t now_ms)
{
    w->object.first = w->part_first = w->object.last + 1;
    w->part_at = 0;
    w->marks_only[0] = '\0';
    w->changed = w->merges = false;
    w->begun_ms = now_ms;
    buf_clear(&w->data);
    buf_clear(&w->parts);
}

/* Begins to upload the entries after `last`. */
static void write_from(struct backup_writer *w, uint64_t now_ms, uint64_t last)
{
    w->phase = WRITES;
    w->mine = w->object.writer;
    w->object.last = last;
    w->put.newest = (struct backup_object){.last = last};
    w->stored_ms = w->object_ms;
    w->whole_ms = w->safe_ms;
    w->due_ms = now_ms;
    w->found = w->has_copy ? DOUBTED : WHOLE; /* what another leader left counts after a check */
    w->check_ms = now_ms;
    begin_object(w, now_ms);
    forget_tips(w);
}

/* IDs must increase along a history, even if the parent's clock was ahead of this one. */
static void follow(struct backup_writer *w, uint64_t parent)
{
    if (w->object.writer <= parent)
        w->object.writer = parent + 1 + prng_below(&w->random, 1 << HISTORY_ID_RANDOM_BITS);
    w->object.parent = parent;
    backup_attempts_reset(&w->attempts, w->object.cluster, w->object.writer);
    w->phase = NAMES;
}

static void retry(struct backup_writer *w, uint64_t now_ms)
{
    w->retry_ms = w->retry_ms == 0 ? RETRY_MS : w->retry_ms * 2 < RETRY_MS_MAX ? w->retry_ms * 2 : RETRY_MS_MAX;
    w->due_ms = now_ms + w->retry_ms;
}

void backup_writer_looked(struct backup_writer *w, uint64_t now_ms, err_t err, struct backup_tips *tips)
{
    if (w->phase != LOOKS)
        return;
    if (err != OK) {
        retry(w, now_ms);
        return;
    }
    w->retry_ms = 0;
    forget_tips(w);
    w->tips = *tips;
    *tips = (struct backup_tips){0};
    w->phase = MATCHES;
}

/* The monotonic time of a wall clock reading; NEVER if it lies in the future, and so is of another clock. */
static int64_t monotonic_of(const struct backup_writer *w, uint64_t now_ms, uint64_t unix_ms)
{
    const int64_t ms = (int64_t)(unix_ms - w->unix_offset_ms);

    return unix_ms == 0 || unix_ms > INT64_MAX / 2 || ms > (int64_t)now_ms ? NEVER : ms;
}

static int64_t later_of(int64_t a_ms, int64_t b_ms)
{
    return a_ms > b_ms ? a_ms : b_ms;
}

/* The tip has no request after its anchor. A run that was put back to that anchor may have one there. */
static bool has_later_request(const struct raft_log_entry *entries, size_t count)
{
    for (size_t i = 1; i < count; i++)
        if (backup_entry_hash(&entries[i]) != 0)
            return true;
    return false;
}

/* The entries from the tip's anchor to its end, or none. */
static void match(struct backup_writer *w, uint64_t now_ms, const struct raft_log_entry *entries, size_t count)
{
    const struct raft_log_entry *e = count > 0 ? &entries[0] : NULL;
    const struct backup_tip *tip = &w->tips.all[w->tip];
    const uint64_t copied = tip->copy_unix_ms;
    /* The last leader's clock may be ahead of ours, but that must not delay the next copy by more than an interval. */
    const int64_t copied_ms = monotonic_of(w, now_ms, min_u64(copied, now_ms + w->unix_offset_ms));

    if (e == NULL || !backup_keys_is_anchor(w->keys, backup_entry_hash(e), tip->anchor_hash) ||
        has_later_request(entries, count)) {
        if (e != NULL && tip->writer == w->tips.known.writer) /* the two logs have diverged */
            w->tips.known.writer = 0;
        w->tip++;
        return;
    }
    follow(w, tip->writer);
    w->passed_over = w->tip > 0;
    w->object.last = tip->last;
    w->object.revision = tip->revision;
    w->object.anchor = tip->anchor;
    w->object.anchor_hash = backup_keys_hide_anchor(w->keys, backup_keys_current(w->keys), backup_entry_hash(e));
    w->object.unix_ms = tip->unix_ms;
    w->has_copy = copied != 0;
    w->object_ms = w->safe_ms != NEVER ? w->safe_ms : monotonic_of(w, now_ms, tip->unix_ms);
    w->copy_ms = (uint64_t)later_of((int64_t)now_ms, copied_ms + (int64_t)w->copy_every_ms);
}

/* --- entries and marks --------------------------------------------------------------------------------------- */

static void note_mark(struct backup_writer *w, const struct backup_facts *f)
{
    uint64_t every = f->applied == w->marked_index ? BACKUP_QUIET_MARK_MS : MARK_EVERY_MS;

    if (w->marked_ms != 0 && f->now_ms < period_next_ms(w->marked_ms + every - MARK_EVERY_MS, MARK_EVERY_MS) &&
        !((f->flush || w->marked_index < w->urgent_index) && f->applied != w->marked_index))
        return;
    if (w->marked_ms != 0 && every == BACKUP_QUIET_MARK_MS && w->retry_ms == 0)
        w->due_ms = f->now_ms;        /* --auto-restore takes a longer silence for a stopped cluster */
    if (w->mark_count == MARKS_MAX) { /* long without a target: times get coarser */
        for (size_t i = 0; i < MARKS_MAX / 2; i++)
            w->marks[i] = w->marks[2 * i + 1];
        w->mark_count = MARKS_MAX / 2;
    }
    w->marks[w->mark_count++] = (struct pending_mark){{f->lags ? 0 : f->unix_ms, f->applied, f->revision}, f->now_ms};
    w->marked_ms = f->now_ms;
    w->marked_index = f->applied;
}

static void add_marks(struct backup_writer *w)
{
    size_t n = 0;

    while (n < w->mark_count && w->marks[n].mark.index <= w->object.last) {
        if (w->marks[n].mark.unix_ms != 0) {
            backup_log_add_mark(&w->data, &w->marks[n].mark);
            w->object_ms = (int64_t)w->marks[n].at_ms;
            w->object.unix_ms = w->marks[n].mark.unix_ms;
        }
        w->object.revision = (uint64_t)w->marks[n].mark.revision;
        w->changed = true;
        n++;
    }
    w->mark_count -= n;
    memmove(w->marks, w->marks + n, w->mark_count * sizeof *w->marks);
}

/* Takes the newest entry with a request. */
static void note_anchor(struct backup_writer *w, const struct raft_log_entry *entries, size_t count)
{
    uint64_t hash = 0;

    while (count > 0 && hash == 0)
        hash = backup_entry_hash(&entries[--count]);
    if (hash != 0) {
        w->object.anchor = entries[count].index;
        w->object.anchor_hash = backup_keys_hide_anchor(w->keys, backup_keys_current(w->keys), hash);
    }
}

static void add_entry(struct backup_writer *w, const struct raft_log_entry *e)
{
    assert(e->index == w->object.last + 1);
    backup_log_add(&w->data, e);
    w->replay_bytes += e->data.len;
    w->object.last = e->index;
    w->changed = true;
    add_marks(w);
}

void backup_writer_read(struct backup_writer *w, uint64_t now_ms, err_t err, const struct raft_log_entry *entries,
                        size_t count)
{
    bool gone = err == ERR_COMPACTED || err == ERR_NOT_FOUND;

    if (err != OK && !gone) {
        if (w->permit.err == ERR_BUSY) /* no upload will follow, and only base backups still save the data */
            w->permit.err = OK;
        retry(w, now_ms);
    } else if (w->phase == MATCHES) {
        match(w, now_ms, entries, err == OK ? count : 0);
    } else if (w->phase == REWINDS && count == 0) {
        w->first_entry++;
        w->phase = MATCHES;
    } else if (w->phase == REWINDS) {
        w->copy_ms = now_ms;
        w->object.revision = w->restored_revision;
        write_from(w, now_ms, w->first_entry - 1);
    } else if (w->phase == BEGINS && gone && w->anchor_entries > 0) {
        w->anchor_entries--; /* the WAL is shorter, as after a snapshot */
        w->phase = MATCHES;
    } else if (w->phase == BEGINS && count > 0 && entries[count - 1].index < w->object.last) {
        note_anchor(w, entries, count);
        w->anchor_from = entries[count - 1].index + 1;
    } else if (w->phase == BEGINS) {
        note_anchor(w, entries, count);
        w->copy_ms = now_ms;
        if (w->tips.known.writer != 0 && w->tips.known.last <= w->object.last)
            follow(w, w->tips.known.writer); /* with a gap */
        else
            write_from(w, now_ms, w->object.last);
    } else if (gone) {
        w->phase = FOLLOWS; /* there is a gap: start again, as a new writer */
    } else {
        for (size_t i = 0; i < count; i++)
            add_entry(w, &entries[i]);
        note_anchor(w, entries, count);
    }
}

/* --- parts --------------------------------------------------------------------------------------------------------- */

static struct backup_object next_upload(const struct backup_writer *w)
{
    struct backup_object o = w->object;

    o.first = w->merges ? o.first : w->part_first;
    return o;
}

static bool is_complete(const struct backup_writer *w, uint64_t now_ms)
{
    return w->data.len >= BACKUP_SEGMENT_BYTES || now_ms - w->begun_ms >= SEGMENT_MS;
}

static void discard(struct backup_writer *w, const struct backup_object *o)
{
    if (w->garbage.len < GARBAGE_MAX * sizeof *o)
        buf_append(&w->garbage, o, sizeof *o);
}

/* Returns how many parts there were. */
static size_t discard_parts(struct backup_writer *w, const struct backup_object *merged)
{
    const struct backup_object *parts = (const void *)w->parts.data;
    const size_t count = w->parts.len / sizeof *parts;
    char name[BACKUP_NAME_MAX + 1], merged_name[BACKUP_NAME_MAX + 1];

    backup_object_name(merged, merged_name);
    for (size_t i = 0; i < count; i++) {
        backup_object_name(&parts[i], name);
        if (strcmp(name, merged_name) != 0)
            discard(w, &parts[i]);
    }
    buf_clear(&w->parts);
    return count;
}

static void note_part(struct backup_writer *w, const struct backup_object *o)
{
    backup_stored_add(&w->put, o, (w->marks_only[0] != '\0') + (w->merges ? discard_parts(w, o) : 0));
    w->marks_only[0] = '\0';
    if (o->first > o->last) {
        backup_object_name(o, w->marks_only);
        return;
    }
    buf_append(&w->parts, o, sizeof *o);
    w->part_first = o->last + 1;
    w->part_at = w->data.len;
}

/* --- checks -------------------------------------------------------------------------------------------------------- */

static void note_stored(struct backup_writer *w, uint64_t bytes)
{
    struct backup_object o = next_upload(w);

    o.bytes = backup_cipher_stored_bytes(backup_keys_current(w->keys), bytes);
    note_part(w, &o);
    /* The other run may have merged its parts into a segment, whose name is lower than those of the later parts. */
    if (o.first == w->object.first)
        backup_attempts_raise_floor(&w->attempts, &o);
    w->uploaded = o.anchor != 0 ? o.anchor - 1 : o.last; /* the next writer must read the anchor */
    w->unchecked = true;
    w->stored_ms = later_of(w->stored_ms, w->object_ms);
    if (w->has_copy && w->found == WHOLE)
        w->safe_ms = later_of(w->safe_ms, w->stored_ms);
}

/* One bad listing may have raced with a base backup or retention, so only the second counts. */
bool backup_writer_checked(struct backup_writer *w, uint64_t now_ms, err_t err, const struct backup_excerpt *e)
{
    const uint64_t slow_ms = min_u64((now_ms - w->aside.now_ms) * CHECK_SHARE, CHECK_MS_MAX);
    const uint64_t long_ms = min_u64(e->names * CHECK_MS_PER_NAME, SEGMENT_MS);
    /* A check downloads a manifest, and a delay above the default is chosen to save requests. */
    const uint64_t billed_ms =
        BACKUP_CHECK_EVERY_MS + (max_u64(w->delay_ms, CHECK_DELAY_MS) - CHECK_DELAY_MS) * CHECK_UPLOADS;
    struct backup_end end = {0};
    bool was_lost = w->found == LOST;
    int64_t end_ms;

    if (w->phase != WRITES || w->aside.writer != w->object.writer)
        return false;
    if (err == OK && backup_future_is_listed(&w->attempts, &e->own)) {
        w->put_back_id = w->object.writer;
        return false;
    }
    w->check_ms = now_ms + max_u64(max_u64(slow_ms, long_ms), billed_ms);
    if (err == OK)
        end = backup_stored_find_end(&w->put, e, w->object.writer);
    if (err == OK && w->put.cut.writer != 0 && w->put.cut.first < w->object.first)
        discard(w, &w->put.cut);
    w->check_failed = end.unix_ms == 0 || end.last < w->aside.last;
    if (!w->check_failed) {
        w->found = WHOLE;
        w->whole_ms = w->aside.stored_ms;
        w->safe_ms = w->stored_ms;
        return false;
    }
    if (w->found == WHOLE) {
        w->found = DOUBTED;
        w->check_ms = now_ms + CHECK_AGAIN_MS;
        if (err == OK)
            w->repeats = true;
        return false;
    }
    end_ms = monotonic_of(w, now_ms, end.unix_ms);
    w->safe_ms = end_ms != NEVER && (end_ms < w->whole_ms || w->whole_ms == NEVER) ? end_ms : w->whole_ms;
    if (err != OK || was_lost)
        return false;
    w->found = LOST;
    w->copy_ms = now_ms;
    w->repeats = true;
    w->identity = UNIDENTIFIED;
    return true;
}

static bool check_due(const struct backup_writer *w, uint64_t now_ms)
{
    const bool repairs = w->check_failed && (w->repeats || w->merges) && w->retry_ms == 0;

    return w->has_copy && now_ms >= w->check_ms && !repairs &&
           (w->unchecked || w->found != WHOLE || now_ms >= w->check_ms + BACKUP_QUIET_MARK_MS);
}

static bool has_more(const struct backup_writer *w)
{
    return w->mark_count > 0 && w->marks[w->mark_count - 1].mark.index > w->object.last;
}

void backup_writer_put(struct backup_writer *w, uint64_t now_ms, err_t err, uint64_t bytes)
{
    if (w->permit.is_asked && w->permit.err != OK)
        w->permit.err = err;
    if (err == ERR_FUTURE_REV)
        w->put_back_id = w->object.writer;
    if (MUTANT(FAILED_UPLOAD_FORGOTTEN) && err != OK)
        buf_clear(&w->attempts.objects);
    if (err != OK) {
        retry(w, now_ms);
        return;
    }
    if (w->found == LOST && w->retry_ms != 0)
        w->copy_ms = now_ms; /* the target is back */
    w->retry_ms = 0;
    if (w->phase == NAMES) {
        write_from(w, now_ms, w->object.last);
        return;
    }
    note_stored(w, bytes);
    if (w->permit.err == ERR_BUSY && w->object.last >= w->urgent_index)
        w->permit.err = OK;
    w->changed = false;
    w->due_ms = has_more(w) ? now_ms : now_ms + w->delay_ms;
    if (w->merges && is_complete(w, now_ms)) {
        begin_object(w, now_ms);
        backup_attempts_raise_floor(&w->attempts, &(struct backup_object){.cluster = w->object.cluster,
                                                                          .writer = w->object.writer,
                                                                          .first = w->object.first});
    }
    w->merges = false;
}

void backup_writer_identified(struct backup_writer *w, uint64_t now_ms, err_t err)
{
    if (w->phase != WRITES || w->aside.writer != w->object.writer)
        return;
    if (err == OK && w->identity == UNIDENTIFIED && w->found == WHOLE)
        w->check_ms = now_ms; /* an earlier check could not test whether a restore takes this history */
    if (err != OK)
        w->identify_ms = now_ms + BACKUP_CHECK_EVERY_MS;
    else
        w->identity = w->aside.voters == w->voters ? IDENTIFIED : OUTDATED;
}

uint64_t backup_writer_put_back_id(const struct backup_writer *w)
{
    return w->put_back_id;
}

void backup_writer_retry_now(struct backup_writer *w)
{
    w->due_ms = w->identify_ms = 0;
    if (backup_writer_lacks_copy(w))
        w->copy_ms = 0;
}

static bool has_uploaded_all(const struct backup_writer *w)
{
    return w->phase == WRITES && !w->changed && !w->repeats && w->mark_count == 0 && w->identity == IDENTIFIED;
}

bool backup_writer_is_flushed(const struct backup_writer *w)
{
    return w->phase == FOLLOWS || (has_uploaded_all(w) && !backup_writer_lacks_copy(w));
}

bool backup_writer_is_confirmed(const struct backup_writer *w)
{
    return w->phase == FOLLOWS || (!w->unchecked && !w->check_failed);
}

static bool confirmation_due(const struct backup_writer *w, uint64_t now_ms)
{
    return backup_writer_is_flushed(w) && (w->unchecked || (w->check_failed && now_ms >= w->check_ms));
}

bool backup_writer_has_saved(const struct backup_writer *w)
{
    return has_uploaded_all(w) || (w->phase == MATCHES && w->tip == w->tips.count);
}

bool backup_writer_has_passed(const struct backup_writer *w, uint64_t index)
{
    return backup_writer_is_current(w) && w->identity == IDENTIFIED && w->put.newest.last > index;
}

/* --- what to do next ----------------------------------------------------------------------------------------- */

/* With all of its log, a restored history can be restored before its first base backup (origin.h). */
static bool may_have_first_entry(const struct backup_writer *w, const struct backup_facts *f)
{
    return w->restored_revision != 0 && w->tips.known.writer == 0 &&
           w->first_entry <= min_u64(BACKUP_FIRST_ENTRY_MAX, f->applied);
}

static void read_anchor(struct backup_writer *w, const struct backup_facts *f, struct backup_step *out)
{
    const uint64_t committed = MUTANT(UNAPPLIED_TIP_SKIPPED) ? f->applied : max_u64(f->committed, f->applied);

    while (w->tip < w->tips.count && w->tips.all[w->tip].last > committed)
        w->tip++; /* another history */
    if (w->tip < w->tips.count && w->tips.all[w->tip].last > f->applied)
        return; /* the last leader has applied faster than this one */
    if (w->tip < w->tips.count) {
        out->kind = BACKUP_READ;
        out->from = w->tips.all[w->tip].anchor;
        out->to = max_u64(out->from, w->tips.all[w->tip].last) + 1;
    } else if (!f->lags && may_have_first_entry(w, f)) {
        w->phase = REWINDS;
    } else if (!f->lags) { /* no log to continue; find an anchor for the next leader */
        w->phase = BEGINS;
        w->object.last = f->applied;
        w->anchor_from = f->applied > w->anchor_entries ? f->applied - w->anchor_entries : 1;
    }
}

static void read_first_entry(const struct backup_writer *w, struct backup_step *out)
{
    out->kind = BACKUP_READ;
    out->from = w->first_entry;
    out->to = w->first_entry + 1;
}

static void read_first_anchor(const struct backup_writer *w, struct backup_step *out)
{
    out->kind = BACKUP_READ;
    out->from = w->anchor_from;
    out->to = w->object.last + 1;
}

static void put_name(struct backup_writer *w, struct backup_step *out)
{
    struct backup_object after = w->object;

    after.kind = BACKUP_AFTER;
    backup_object_name(&after, out->name);
    backup_attempts_add(&w->attempts, &after);
    out->kind = BACKUP_PUT;
    out->attempts = &w->attempts;
}

/* A stop has little time, so it merges only a segment that cannot grow. */
static void put_log(struct backup_writer *w, const struct backup_facts *f, struct backup_step *out)
{
    struct backup_object o;
    size_t at;

    w->merges = w->merges || is_complete(w, f->flush ? w->begun_ms : f->now_ms);
    o = next_upload(w);
    at = w->merges ? 0 : w->part_at;
    backup_object_name(&o, out->name);
    backup_attempts_add(&w->attempts, &o);
    out->attempts = &w->attempts;
    w->permit.is_asked = w->permit.writer == w->object.writer;
    /* The next leader, or IDENTIFY, may be listing the target, and could miss both parts. */
    if (!w->deposed && w->identity != UNIDENTIFIED && strcmp(w->marks_only, out->name) != 0)
        strcpy(out->old, w->marks_only);
    out->kind = BACKUP_PUT;
    out->log = (struct backup_log_content){.format = f->writes_plain ? BACKUP_LOG_PLAIN : BACKUP_LOG_COMPRESSED,
                                           .lease_min_ttl = w->lease_min_ttl,
                                           .first = o.first,
                                           .last = o.last};
    /* A segment that is full without a part comes from a heavy load, or from catching up. Such a load also fills
     * the segment that takes the rest of this upload. */
    if (w->data.len >= BACKUP_SEGMENT_BYTES && w->parts.len == 0)
        w->quick_until_ms = f->now_ms + 2 * w->delay_ms + 1;
    out->log.quick = f->now_ms < w->quick_until_ms;
    if (at < w->data.len)
        out->log.records = bytes_of(w->data.data + at, w->data.len - at);
}

static void write_on(struct backup_writer *w, const struct backup_facts *f, struct backup_step *out)
{
    if (w->repeats)
        w->changed = w->merges = true;
    w->repeats = false;
    add_marks(w);
    if (has_more(w) && w->data.len < BACKUP_SEGMENT_BYTES) {
        out->kind = BACKUP_READ;
        out->from = w->object.last + 1;
        out->to = w->marks[w->mark_count - 1].mark.index + 1;
    } else if (w->changed) {
        put_log(w, f, out);
    }
}

/* The remaining parts stay contiguous, which readers of older releases need. */
static void remove_garbage(struct backup_writer *w, struct backup_step *out)
{
    w->garbage.len -= sizeof(struct backup_object);
    backup_object_name((const void *)(w->garbage.data + w->garbage.len), out->name);
    out->kind = BACKUP_REMOVE;
}

/* A deposed leader that has not uploaded anything leaves the log to its successor: two starts would make a fork. */
static bool is_active(const struct backup_writer *w, const struct backup_facts *f)
{
    return f->leads || (f->flush && w->put.count > 0 && !(w->deposed && backup_writer_is_flushed(w)));
}

static void take_facts(struct backup_writer *w, const struct backup_facts *f)
{
    /* During one slow step, another member may have led and continued this writer's log. */
    if (w->phase == FOLLOWS || (f->leads && f->term != w->term && !MUTANT(WRITER_OUTLIVES_TERM)) ||
        backup_attempts_are_full(&w->attempts))
        begin(w, f);
    if (w->put_back_id == w->object.writer) {
        begin(w, f);
        w->retry_ms = PUT_BACK_PAUSE_MS;
        w->due_ms = f->now_ms + PUT_BACK_PAUSE_MS;
    }
    if (w->lags && !f->lags)
        w->marked_ms = 0; /* the last mark had no time */
    w->lags = f->lags;
    if (f->leads || !w->deposed || w->permit.err == ERR_BUSY)
        note_mark(w, f);
    w->deposed = !f->leads;
    if (f->leads && f->voters != w->voters) {
        w->voters = f->voters;
        w->identity = w->identity == IDENTIFIED ? OUTDATED : w->identity;
    }
}

/* The next writer can continue a log only at its anchor, so the first request must not wait for the delay. */
static bool lacks_anchor(const struct backup_writer *w, const struct backup_facts *f)
{
    return w->phase == WRITES && w->put.count > 0 && w->put.newest.anchor == 0 && w->put.newest.last < f->applied;
}

static bool is_urgent(const struct backup_writer *w, const struct backup_facts *f)
{
    return f->flush || w->repeats || w->put.newest.last < w->urgent_index || lacks_anchor(w, f);
}

static void choose_step(struct backup_writer *w, const struct backup_facts *f, struct backup_step *out)
{
    *out = (struct backup_step){.kind = BACKUP_REST, .at_ms = period_next_ms(f->now_ms, MARK_EVERY_MS)};
    w->unix_offset_ms = f->unix_ms - f->now_ms;
    if (!is_active(w, f)) {
        forget(w);
        return;
    }
    take_facts(w, f);
    if (f->now_ms < w->due_ms && (!is_urgent(w, f) || w->retry_ms != 0)) {
        out->at_ms = min_u64(w->due_ms, out->at_ms);
        return;
    }
    if (w->phase == LOOKS) {
        out->kind = BACKUP_LOOK;
        out->writer = w->mine;
    } else if (w->phase == MATCHES) {
        read_anchor(w, f, out);
    } else if (w->phase == NAMES) {
        put_name(w, out);
    }
    if (w->phase == REWINDS)
        read_first_entry(w, out);
    else if (w->phase == BEGINS)
        read_first_anchor(w, out);
    else if (w->phase == WRITES)
        write_on(w, f, out);
}

static bool is_replay_long(const struct backup_writer *w, const struct backup_facts *f)
{
    return w->replay_bytes >= BACKUP_REPLAY_BYTES_MIN && w->replay_bytes >= (uint64_t)f->db_bytes / BACKUP_REPLAY_PART;
}

void backup_writer_next(struct backup_writer *w, const struct backup_facts *f, struct backup_step *out)
{
    if (is_replay_long(w, f) && w->copy_retry_ms == 0 && w->copy_ms > f->now_ms)
        w->copy_ms = f->now_ms;
    choose_step(w, f, out);
}

/* The notes describe a log that the target has. */
static bool identity_due(const struct backup_writer *w, uint64_t now_ms)
{
    return w->identity != IDENTIFIED && w->put.count > 0 && !(w->found == LOST && (w->repeats || w->merges)) &&
           now_ms >= w->identify_ms;
}

/* No part is removed during a CHECK, so its listing has every entry that was uploaded before it. */
void backup_writer_next_aside(struct backup_writer *w, const struct backup_facts *f, struct backup_step *out)
{
    *out = (struct backup_step){.kind = BACKUP_REST,
                                .writer = w->object.writer,
                                .revision = (uint64_t)f->revision,
                                .passed_over = w->passed_over,
                                .doubts = w->check_failed && w->found != LOST};
    if (w->phase != WRITES)
        return;
    w->aside = (__typeof__(w->aside)){w->object.writer, f->now_ms, w->put.newest.last, w->voters, w->stored_ms};
    if (identity_due(w, f->now_ms)) {
        out->kind = BACKUP_IDENTIFY;
    } else if (f->confirms ? confirmation_due(w, f->now_ms) : !f->flush && check_due(w, f->now_ms)) {
        out->kind = BACKUP_CHECK;
        w->unchecked = false;
    } else if (!f->flush && w->garbage.len > 0 && w->retry_ms == 0) {
        remove_garbage(w, out);
    }
}

err_t backup_step_run(const struct backup_step *s, struct backup_target *t, uint64_t *bytes)
{
    struct buf object = {0};
    err_t err;

    if (s->kind == BACKUP_REMOVE)
        return t->ops->remove(t, s->name);
    if (s->log.format != 0)
        backup_log_encode(&s->log, &object);
    err = backup_future_put(t, s->attempts, s->name, buf_bytes(&object));
    *bytes = object.len;
    buf_deinit(&object);
    if (err == OK && s->old[0] != '\0') {
        const err_t removed = t->ops->remove(t, s->old);

        (void)removed; /* retention finds it */
    }
    return err;
}

/* --- base backups -------------------------------------------------------------------------------------------- */

bool backup_writer_copy_due(const struct backup_writer *w, uint64_t now_ms)
{
    return w->phase == WRITES && w->identity != UNIDENTIFIED && now_ms >= w->copy_ms;
}

bool backup_writer_lacks_copy(const struct backup_writer *w)
{
    return !w->has_copy || w->found == LOST;
}

void backup_writer_copy_began(struct backup_writer *w, uint64_t index)
{
    w->replay_bytes = 0;
    w->urgent_index = index;
    w->permit.writer = w->object.writer;
    w->permit.err = w->phase != WRITES ? ERR_STOPPED : w->put.newest.last < index ? ERR_BUSY : OK;
    w->permit.is_asked = false;
    if (w->permit.err == ERR_BUSY)
        w->due_ms = 0; /* also ends the pause after a failure */
}

err_t backup_writer_copy_permit(const struct backup_writer *w, uint64_t writer)
{
    if (MUTANT(BASE_BEFORE_UPLOAD))
        return OK;
    return writer == w->permit.writer && writer != w->put_back_id ? w->permit.err : ERR_STOPPED;
}

void backup_writer_copied(struct backup_writer *w, uint64_t frozen_ms, uint64_t now_ms, err_t err)
{
    if (err == OK) {
        w->copy_retry_ms = 0;
        w->copy_ms = now_ms + w->copy_every_ms;
        w->has_copy = true;
        w->stored_ms = later_of(w->stored_ms, (int64_t)frozen_ms);
        w->whole_ms = later_of(w->whole_ms, (int64_t)frozen_ms);
        w->safe_ms = later_of(w->safe_ms, (int64_t)frozen_ms);
        w->found = WHOLE;
        w->marked_ms = 0; /* a new mark shows that the log continues after the base backup */
    } else {
        w->copy_retry_ms = w->copy_retry_ms == 0 ? COPY_RETRY_MS : 2 * w->copy_retry_ms;
        if (w->copy_retry_ms > COPY_RETRY_MS_MAX)
            w->copy_retry_ms = COPY_RETRY_MS_MAX;
        w->copy_ms = now_ms + w->copy_retry_ms;
    }
}

uint64_t backup_writer_id(const struct backup_writer *w)
{
    return w->object.writer;
}

uint64_t backup_writer_history(const struct backup_writer *w)
{
    return w->phase == WRITES ? w->object.writer : w->phase == NAMES ? w->object.parent : 0;
}

void backup_writer_tick(struct backup_writer *w, uint64_t now_ms, uint64_t applied)
{
    if (now_ms < w->recent.due_ms)
        return;
    w->recent.older = w->recent.newer;
    w->recent.newer = applied;
    w->recent.due_ms = now_ms + w->delay_ms + BACKUP_RECENT_MS;
}

uint64_t backup_writer_hold(const struct backup_writer *w)
{
    return w->recent.older;
}

uint64_t backup_writer_uploaded(const struct backup_writer *w)
{
    return MUTANT(HOLD_ENDS_AT_READ) && w->phase == WRITES ? w->object.last : w->uploaded;
}

void backup_writer_heard_uploaded(struct backup_writer *w, uint64_t index)
{
    if (w->phase == FOLLOWS)
        w->uploaded = MUTANT(HOLD_ONLY_ON_LEADER) ? BACKUP_NO_INDEX : index;
}

uint64_t backup_writer_age_ms(const struct backup_writer *w, uint64_t now_ms)
{
    return w->safe_ms == NEVER ? BACKUP_AGE_UNKNOWN : (uint64_t)later_of((int64_t)now_ms - w->safe_ms, 0);
}

void backup_writer_heard(struct backup_writer *w, uint64_t at_ms, uint64_t age_ms)
{
    if (w->phase == FOLLOWS && age_ms < INT64_MAX / 2)
        w->safe_ms = (int64_t)at_ms - (int64_t)age_ms;
}

void backup_writer_belongs_to(struct backup_writer *w, uint64_t writer)
{
    if (w->phase <= LOOKS && writer != 0)
        w->mine = writer;
}

bool backup_writer_is_current(const struct backup_writer *w)
{
    return w->phase == WRITES && w->has_copy && w->found == WHOLE && w->put.count > 0;
}
