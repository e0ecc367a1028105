#include "server/apply/revision_times.h"

#include <stdlib.h>

#include "base/encoding/varint.h"
#include "base/mutant.h"
#include "proto/wire.h"

#define HEAD_KEY   "times/head"
#define ROW_PREFIX "times/row/"
/* A longer pause over a restart is more likely a clock that started in 1970 than an idle cluster. */
#define RESTART_MS_MAX ((int64_t)90 * 24 * 3600 * 1000)
#define TIME_MS_MAX    ((int64_t)1 << 48) /* sums of times and steps cannot overflow */

enum {
    STAMP_FIELD = 2001, /* InternalRaftRequest.time_stamp */
    STAMP_WORDS = 4,
    ROW_WORDS = 4,
    HEAD_WORDS = 7,
    WORD_BYTES = 8,
    ROW_KEY_BYTES = sizeof ROW_PREFIX - 1 + WORD_BYTES,
    PRUNE_ROWS_MAX = 2048, /* in one entry: about a millisecond */
};

/* Flags of a row, on disk. Each describes the interval since the row before. */
enum {
    ROW_UNMEASURED = 1, /* the two clocks were not compared */
    ROW_UNSTAMPED = 2,  /* it holds writes without a stamp */
    ROW_SUSPECT = 4,    /* it is unmeasured, and long enough to hide the correction of a wrong clock */
};

struct row {
    int64_t unix_ms, revision, step_ms;
    uint64_t flags;
};

/* --- encoding: 64-bit big-endian words; a later release may append more ------------------------------------------ */

static struct bytes words_encode(const uint64_t *words, size_t count, uint8_t *out)
{
    for (size_t i = 0; i < count; i++)
        be64_encode(out + i * WORD_BYTES, words[i]);
    return bytes_of(out, count * WORD_BYTES);
}

static bool words_decode(struct bytes in, size_t count, uint64_t *out)
{
    if (in.len < count * WORD_BYTES)
        return false;
    for (size_t i = 0; i < count; i++)
        out[i] = be64_decode(in.data + i * WORD_BYTES);
    return true;
}

static bool is_in_range(uint64_t unix_ms, int64_t step_ms)
{
    return unix_ms < TIME_MS_MAX && step_ms < TIME_MS_MAX && step_ms > -TIME_MS_MAX;
}

struct raft_block *time_stamp_attach(struct bytes envelope, const struct time_stamp *stamp)
{
    const uint64_t words[STAMP_WORDS] = {stamp->term, stamp->unix_ms, stamp->measured, (uint64_t)stamp->step_ms};
    const uint64_t tag = WIRE_TAG(STAMP_FIELD);
    struct raft_block *block = raft_block_new(envelope.len + wire_varint_bytes(tag) + 1 + sizeof words);

    memcpy(block->data, envelope.data, envelope.len);
    words_encode(words, STAMP_WORDS, varint_put(varint_put(block->data + envelope.len, tag), sizeof words));
    return block;
}

bool time_stamp_decode(struct bytes field, struct time_stamp *out)
{
    uint64_t words[STAMP_WORDS];

    if (!words_decode(field, STAMP_WORDS, words) || !is_in_range(words[1], (int64_t)words[3]))
        return false;
    *out = (struct time_stamp){words[0], words[1], words[2] != 0, (int64_t)words[3]};
    return true;
}

static struct bytes row_key(uint64_t index, uint8_t out[ROW_KEY_BYTES])
{
    memcpy(out, ROW_PREFIX, ROW_KEY_BYTES - WORD_BYTES);
    be64_encode(out + ROW_KEY_BYTES - WORD_BYTES, index);
    return bytes_of(out, ROW_KEY_BYTES);
}

/* ERR_NOT_FOUND: the end. */
static err_t next_row(struct kv_rows *rows, uint64_t *index, struct row *out)
{
    uint64_t words[ROW_WORDS];
    struct bytes key, value;
    const err_t err = kv_rows_next(rows, &key, &value);

    if (err != OK)
        return err;
    if (!words_decode(key, 1, index) || !words_decode(value, ROW_WORDS, words) ||
        !is_in_range(words[0], (int64_t)words[2]))
        return ERR_CORRUPT;
    *out = (struct row){(int64_t)words[0], (int64_t)words[1], (int64_t)words[2], words[3]};
    return OK;
}

static bool take_head(void *ctx, struct bytes key, struct bytes value)
{
    struct revision_times *t = ctx;
    uint64_t w[HEAD_WORDS];

    (void)key;
    if (words_decode(value, HEAD_WORDS, w))
        *t = (struct revision_times){.store = t->store,
                                     .term = w[0],
                                     .revision = (int64_t)w[1],
                                     .row_index = w[2],
                                     .row_unix_ms = w[3],
                                     .plain_revision = (int64_t)w[4],
                                     .net_step_ms = (int64_t)w[6]};
    return false;
}

err_t revision_times_open(struct revision_times *t, struct kv_store *store, struct kv_view *view)
{
    *t = (struct revision_times){.store = store};
    return kv_view_meta_scan(view, KV_META_LOCAL, BYTES_LIT(HEAD_KEY), take_head, t);
}

void revision_times_seal(struct revision_times *t)
{
    const uint64_t words[HEAD_WORDS] = {t->term,
                                        (uint64_t)t->revision,
                                        t->row_index,
                                        t->row_unix_ms,
                                        (uint64_t)t->plain_revision,
                                        0 /* only releases up to 0.9.0 read this word */,
                                        (uint64_t)t->net_step_ms};
    uint8_t value[sizeof words];

    if (t->changed && !MUTANT(TIMES_HEAD_LOST))
        kv_run_meta_put(t->store, KV_META_LOCAL, BYTES_LIT(HEAD_KEY), words_encode(words, HEAD_WORDS, value));
    t->changed = false;
}

/* --- recording -------------------------------------------------------------------------------------------------- */

static int64_t add_step(int64_t net_step_ms, const struct row *r)
{
    return (r->flags & ROW_SUSPECT) != 0 || llabs(net_step_ms) > TIME_MS_MAX ? 0 : net_step_ms + r->step_ms;
}

static bool is_set_back(int64_t net_step_ms)
{
    return net_step_ms < -REVISION_TIMES_STEP_MS;
}

/* The row that follows the newest one. */
static struct row make_row(const struct revision_times *t, const struct time_stamp *stamp, int64_t revision)
{
    const int64_t pause_ms = (int64_t)stamp->unix_ms - (int64_t)t->row_unix_ms;
    const bool undoes = is_set_back(t->net_step_ms) && pause_ms + t->net_step_ms >= -REVISION_TIMES_STEP_MS;
    struct row r = {.unix_ms = (int64_t)stamp->unix_ms, .revision = revision};

    if (t->row_index == 0)
        return (struct row){r.unix_ms, revision, 0, ROW_UNMEASURED | ROW_UNSTAMPED};
    r.flags = t->revision == revision ? 0 : ROW_UNSTAMPED;
    if (stamp->measured) {
        r.step_ms = stamp->step_ms;
    } else {
        r.flags |= ROW_UNMEASURED | (undoes || pause_ms >= RESTART_MS_MAX ? ROW_SUSPECT : 0);
        r.step_ms = pause_ms < -REVISION_TIMES_STEP_MS ? pause_ms : 0;
    }
    return r;
}

err_t revision_times_stamp(struct revision_times *t, uint64_t index, const struct time_stamp *stamp)
{
    const struct row r = make_row(t, stamp, kv_run_revision(t->store));
    const uint64_t words[ROW_WORDS] = {(uint64_t)r.unix_ms, (uint64_t)r.revision, (uint64_t)r.step_ms, r.flags};
    const bool plain = r.flags == 0 && r.step_ms == 0;
    uint8_t key[ROW_KEY_BYTES], value[sizeof words];

    if (plain && t->plain_revision == r.revision) /* entries that write no keys must not add rows */
        kv_run_meta_delete(t->store, KV_META_LOCAL, row_key(t->row_index, key));
    kv_run_meta_put(t->store, KV_META_LOCAL, row_key(index, key), words_encode(words, ROW_WORDS, value));
    t->term = stamp->term;
    t->revision = r.revision;
    t->row_index = index;
    t->row_unix_ms = stamp->unix_ms;
    t->plain_revision = plain ? r.revision : 0;
    t->net_step_ms = add_step(t->net_step_ms, &r);
    t->changed = true;
    return t->pruning ? revision_times_prune(t) : OK;
}

void revision_times_applied(struct revision_times *t, uint64_t term, int64_t revision_before)
{
    if (term != t->term || t->revision != revision_before)
        return;
    t->revision = kv_run_revision(t->store);
    t->changed = t->changed || t->revision != revision_before;
}

void revision_times_interrupt(struct revision_times *t)
{
    t->changed = t->changed || t->revision != 0;
    t->revision = 0;
}

/* The newest row below the compact revision stays: it is the start of the first interval that can be answered. */
err_t revision_times_prune(struct revision_times *t)
{
    struct kv_view *view = kv_store_view(t->store);
    struct kv_rows *rows = kv_rows_of_meta(view, KV_META_LOCAL, BYTES_LIT(ROW_PREFIX));
    uint8_t key[ROW_KEY_BYTES];
    uint64_t index, previous = 0;
    size_t count = 0;
    struct row r;
    err_t err = OK;

    while (count < PRUNE_ROWS_MAX && (err = next_row(rows, &index, &r)) == OK &&
           r.revision < kv_run_compact_rev(t->store)) {
        if (count++ > 0)
            kv_run_meta_delete(t->store, KV_META_LOCAL, row_key(previous, key));
        previous = index;
    }
    t->pruning = count == PRUNE_ROWS_MAX;
    kv_rows_free(rows);
    kv_view_unref(view);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- lookup ----------------------------------------------------------------------------------------------------- */

struct search {
    int64_t unix_ms;
    struct row first, previous; /* revision 0: there was none yet */
    bool stepped;               /* any row so far had a step */
    int64_t net_step_ms;
    size_t matches; /* intervals that contain the time */
    struct match {
        struct row end;
        int64_t restart_ms; /* the length of the interval if it is unmeasured, else 0 */
        int64_t drift_ms;   /* the sum of the steps since, up to the next unmeasured interval */
        bool drift_final;
        bool after_set_back;
        bool doubted; /* a later restart suggests that its clock was wrong */
    } match;          /* the last of them */
};

/* What a later row says about the match. */
static void judge_match(struct search *s, const struct row *r)
{
    struct match *m = &s->match;

    if (m->restart_ms > 0 && r->step_ms < 0 && -r->step_ms <= m->restart_ms + REVISION_TIMES_STEP_MS) {
        s->matches--; /* the restart may have started with a clock that was ahead by that much */
        *m = (struct match){.doubted = true}; /* matters only if an earlier match is left */
        return;
    }
    m->doubted = m->doubted || (m->after_set_back && is_set_back(s->net_step_ms) && (r->flags & ROW_SUSPECT) != 0);
    m->drift_final = m->drift_final || (r->flags & ROW_UNMEASURED) != 0 || llabs(m->drift_ms) > TIME_MS_MAX;
    m->drift_ms += m->drift_final ? 0 : r->step_ms;
}

static void search_row(void *ctx, const struct row *r)
{
    struct search *s = ctx;
    const bool unmeasured = (r->flags & ROW_UNMEASURED) != 0;

    if (s->matches > 0)
        judge_match(s, r);
    if (s->first.revision == 0) {
        s->first = *r;
    } else if (s->previous.unix_ms < s->unix_ms && s->unix_ms <= r->unix_ms - r->step_ms) {
        s->matches++; /* the end of the interval is taken on the clock of its start */
        s->match = (struct match){.end = *r,
                                  .restart_ms = unmeasured ? r->unix_ms - s->previous.unix_ms : 0,
                                  .drift_ms = r->step_ms,
                                  .after_set_back = is_set_back(s->net_step_ms)};
    }
    s->stepped = s->stepped || r->step_ms != 0 || (r->flags & ROW_SUSPECT) != 0;
    s->net_step_ms = add_step(s->net_step_ms, r);
    s->previous = *r;
}

static struct time_answer answer_without_match(const struct search *s, int64_t compact_revision)
{
    if (s->unix_ms > s->previous.unix_ms)
        return (struct time_answer){TIME_FUTURE, 0};
    if (s->unix_ms > s->first.unix_ms)
        return (struct time_answer){TIME_CLOCK_STEP, 0};
    if (s->first.revision < compact_revision)
        return (struct time_answer){TIME_COMPACTED, 0};
    if (s->first.revision > 1)
        return (struct time_answer){TIME_NOT_RECORDED, 0};
    return s->stepped ? (struct time_answer){TIME_CLOCK_STEP, 0} : (struct time_answer){TIME_BEFORE_CLUSTER, 1};
}

static struct time_answer answer_of(const struct search *s, int64_t compact_revision)
{
    const struct match *m = &s->match;

    if (s->matches == 0)
        return answer_without_match(s, compact_revision);
    if (s->matches > 1 || m->doubted)
        return (struct time_answer){TIME_CLOCK_STEP, 0};
    if ((m->end.flags & ROW_UNSTAMPED) != 0)
        return (struct time_answer){TIME_NOT_RECORDED, 0};
    if ((m->end.flags & ROW_SUSPECT) != 0)
        return (struct time_answer){TIME_CLOCK_STEP, 0};
    if (m->end.revision < compact_revision)
        return (struct time_answer){TIME_COMPACTED, 0};
    return (struct time_answer){llabs(m->drift_ms) > REVISION_TIMES_STEP_MS ? TIME_OTHER_CLOCK : TIME_KNOWN,
                                m->end.revision};
}

/* The last row is the one that `now` would add. */
static err_t visit_rows(struct kv_view *view, const struct time_stamp *now,
                        void (*visit)(void *ctx, const struct row *r), void *ctx)
{
    struct revision_times head;
    struct kv_rows *rows;
    uint64_t index;
    struct row r;
    err_t err = revision_times_open(&head, NULL, view);

    if (err != OK)
        return err;
    rows = kv_rows_of_meta(view, KV_META_LOCAL, BYTES_LIT(ROW_PREFIX));
    while ((err = next_row(rows, &index, &r)) == OK)
        visit(ctx, &r);
    kv_rows_free(rows);
    if (err != ERR_NOT_FOUND)
        return err;
    r = make_row(&head, now, kv_view_revision(view));
    visit(ctx, &r);
    return OK;
}

err_t revision_times_find(struct kv_view *view, const struct time_stamp *now, uint64_t unix_ms, struct time_answer *out)
{
    struct search s = {.unix_ms = (int64_t)(unix_ms - unix_ms % REVISION_TIMES_SLOT_MS)};
    const err_t err = visit_rows(view, now, search_row, &s);

    if (err == OK)
        *out = answer_of(&s, kv_view_compact_rev(view));
    return err;
}

struct jumps {
    int64_t from_ms, to_ms;
    struct row previous; /* revision 0: there was none yet */
    int64_t longest_ms;
};

static void note_jump(void *ctx, const struct row *r)
{
    struct jumps *j = ctx;
    const int64_t jump_ms = (r->flags & ROW_UNMEASURED) != 0 ? r->unix_ms - j->previous.unix_ms : r->step_ms;

    if (j->previous.revision != 0 && j->from_ms <= r->unix_ms && r->unix_ms <= j->to_ms && jump_ms > j->longest_ms)
        j->longest_ms = jump_ms;
    j->previous = *r;
}

err_t revision_times_longest_jump(struct kv_view *view, const struct time_stamp *now, uint64_t unix_ms,
                                  uint64_t *jump_ms)
{
    struct jumps j = {.from_ms = (int64_t)unix_ms, .to_ms = (int64_t)now->unix_ms + REVISION_TIMES_STEP_MS};
    const err_t err = visit_rows(view, now, note_jump, &j);

    *jump_ms = (uint64_t)j.longest_ms;
    return err;
}
