/* One raft, told what happens, asked what it wants. */
#ifndef ORLOP_TESTS_RAFT_STORY_H
#define ORLOP_TESTS_RAFT_STORY_H

#include <criterion/criterion.h>

#include "base/buf.h"
#include "base/mem.h"
#include "raft/raft.h"

struct story {
    struct raft *raft;
    struct buf trace; /* lines since the last expect_trace() */
    struct tracer tracer;
    struct raft_ready ready; /* of the last step */
    uint64_t now_ms;
};

static inline void note_line(void *ctx, const char *text)
{
    struct buf *b = ctx;

    buf_append_str(b, text);
    buf_append_byte(b, '\n');
}

static inline void expect_trace(struct story *s, const char *want)
{
    buf_append_byte(&s->trace, 0);
    cr_expect_str_eq((char *)s->trace.data, want);
    buf_clear(&s->trace);
}

static inline struct raft_block *block_of(const char *text)
{
    struct raft_block *b = raft_block_new(strlen(text));

    memcpy(b->data, text, b->len);
    return b;
}

/* `count` entries with terms from `terms`, from index `first` on. */
static inline struct raft_entries entries_of(uint64_t first, size_t count, const uint64_t *terms)
{
    struct raft_entries e = {mem_realloc_array(NULL, count, sizeof *e.items), count};

    for (size_t i = 0; i < count; i++) {
        struct raft_block *b = block_of("old");

        e.items[i] =
            (struct raft_entry){.term = terms[i], .index = first + i, .data = bytes_of(b->data, b->len), .block = b};
    }
    return e;
}

static const struct raft_conf alone __attribute__((unused)) = {.voters = {7}, .voter_count = 1};

static inline err_t open_with(struct story *s, struct raft_options *o)
{
    s->tracer = (struct tracer){note_line, &s->trace};
    o->id = 7;
    o->tracer = &s->tracer;
    return raft_open(o, &s->raft);
}

static inline struct story *begin(struct raft_options o)
{
    struct story *s = mem_zalloc(sizeof *s);

    cr_assert_eq(open_with(s, &o), OK);
    return s;
}

static inline void drop_ready(struct story *s)
{
    raft_messages_deinit(&s->ready.messages);
    raft_entries_deinit(&s->ready.append);
    raft_entries_deinit(&s->ready.apply);
    s->ready = (struct raft_ready){0};
}

static inline void end(struct story *s)
{
    drop_ready(s);
    raft_close(s->raft);
    buf_deinit(&s->trace);
    mem_free(s);
}

static inline err_t step(struct story *s, struct raft_event e)
{
    struct raft_ready out;
    err_t err;

    e.now_ms = s->now_ms;
    err = raft_step(s->raft, &e, &out);

    if (err == OK) {
        drop_ready(s);
        s->ready = out;
    }
    raft_check(s->raft);
    return err;
}

static inline void timeout(struct story *s)
{
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_TIMEOUT}), OK);
}

static inline err_t propose(struct story *s, size_t count, enum raft_entry_type type)
{
    struct raft_proposal items[8];
    err_t err;

    for (size_t i = 0; i < count; i++) {
        struct raft_block *b = block_of("new");

        items[i] = (struct raft_proposal){.type = type, .data = bytes_of(b->data, b->len), .block = b};
    }
    err = step(s, (struct raft_event){.type = RAFT_PROPOSE, .propose = {items, count}});
    for (size_t i = 0; i < count && err != OK; i++)
        raft_block_unref(items[i].block); /* it takes on success only */
    return err;
}

static inline void persisted(struct story *s, uint64_t number)
{
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_PERSISTED, .persisted = number}), OK);
}

static inline void applied(struct story *s, uint64_t index)
{
    cr_assert_eq(step(s, (struct raft_event){.type = RAFT_APPLIED, .applied = index}), OK);
}

static inline err_t configure(struct story *s, struct raft_conf c)
{
    return step(s, (struct raft_event){.type = RAFT_CONFIGURE, .conf = &c});
}

static inline void expect_append(struct story *s, uint64_t number, uint64_t from, uint64_t to, uint64_t commits)
{
    const struct raft_ready *r = &s->ready;

    cr_expect_eq(r->write_number, number);
    cr_assert_eq(r->append.count, to - from + 1);
    for (size_t i = 0; i < r->append.count; i++)
        cr_expect_eq(r->append.items[i].index, from + i);
    cr_expect_eq(r->commit_on_persist, commits);
    cr_expect(r->must_sync);
}

static inline void expect_apply(struct story *s, uint64_t from, uint64_t to)
{
    cr_assert_eq(s->ready.apply.count, to + 1 - from);
    for (size_t i = 0; i < s->ready.apply.count; i++)
        cr_expect_eq(s->ready.apply.items[i].index, from + i);
}

#endif
