#include "cmd/orlopctl/objects/field_changes.h"

#include <inttypes.h>

#include "base/encoding/size.h"
#include "base/encoding/visible.h"
#include "base/err.h"
#include "base/min.h"
#include "base/utf8.h"
#include "cmd/orlopctl/objects/compare.h"
#include "cmd/orlopctl/objects/edits.h"

enum {
    CONTEXT_BYTES = 20, /* shown on each side of a change in a long value */
    EDIT_BYTES_MAX = FIELD_VALUE_BYTES_MAX - 2 * CONTEXT_BYTES,
};

/* --- one value -------------------------------------------------------------------------------- */

/* Unicode counts these as letters, marks or symbols, so visible.h does too. */
static bool is_blank(uint32_t point)
{
    static const uint32_t ranges[][2] = {
        {0x0300, 0x036f},   /* accents, which look like composed ones */
        {0x115f, 0x1160},   /* Hangul fillers */
        {0x3164, 0x3164},   /* the same */
        {0xffa0, 0xffa0},   /* the same */
        {0x17b4, 0x17b5},   /* inherent vowels of Khmer */
        {0x2800, 0x2800},   /* the empty Braille pattern */
        {0x180b, 0x180f},   /* variation selectors */
        {0xfe00, 0xfe0f},   /* the same */
        {0xe0100, 0xe01ef}, /* the same */
    };

    for (size_t i = 0; i < ARRAY_LEN(ranges); i++) {
        if (point >= ranges[i][0] && point <= ranges[i][1])
            return true;
    }
    return false;
}

/* The length of the character at `at`. 0: it is invalid, or cannot be seen. */
static size_t visible_length(struct bytes text, size_t at)
{
    const size_t len = utf8_length(text.data + at, text.len - at);
    const uint32_t point = len == 0 ? 0 : utf8_decode(text.data + at, len);

    return (point >= ' ' && point <= '~') || (visible_is_point(point) && !is_blank(point)) ? len : 0;
}

static size_t visible_prefix(struct bytes text)
{
    size_t at = 0;

    for (size_t len; at < text.len && (len = visible_length(text, at)) > 0;)
        at += len;
    return at;
}

void field_changes_reveal(struct buf *text)
{
    struct bytes rest = buf_bytes(text);
    struct buf out = {0};

    for (size_t seen; (seen = visible_prefix(rest)) < rest.len;) {
        const size_t len = utf8_length(rest.data + seen, rest.len - seen) ?: 1;
        const uint32_t point = utf8_decode(rest.data + seen, len);

        buf_append(&out, rest.data, seen);
        buf_printf(&out, point > UINT16_MAX ? "\\U%08" PRIx32 : "\\u%04" PRIx32, point);
        rest = bytes_of(rest.data + seen + len, rest.len - seen - len);
    }
    buf_append_bytes(&out, rest);
    buf_deinit(text);
    *text = out;
}

/* Whether it would be misread without quotes: as nothing, as one of our words, or as another type. */
static bool needs_quotes(const struct tree *t)
{
    const struct bytes text = t->text;

    return t->kind != TREE_STRING || text.len == 0 || visible_prefix(text) < text.len ||
           strchr(" \"(", text.data[0]) != NULL || text.data[text.len - 1] == ' ';
}

/* Both sides are quoted or neither, so that their texts differ only where the values do. */
static struct buf text_of(const struct tree *t, const struct tree *other)
{
    struct buf text = {0};

    if (t == NULL || t->kind == TREE_MASKED)
        buf_append_str(&text, t == NULL ? FIELD_ABSENT : TREE_MASK);
    else if (needs_quotes(t) || (other != NULL && needs_quotes(other)))
        tree_write(&text, t);
    else
        buf_append_bytes(&text, t->text);
    field_changes_reveal(&text);
    return text;
}

static size_t character_start(struct bytes text, size_t at)
{
    while (at > 0 && at < text.len && text.data[at] >> 6 == 2)
        at--;
    return at;
}

/* The bytes from `from` to `to`, in their context. If they do not fit, the size of them all follows. */
static struct buf excerpt(struct bytes text, size_t from, size_t to)
{
    const size_t begin = character_start(text, (size_t)sub_or_zero(from, CONTEXT_BYTES));
    const size_t end =
        character_start(text, min_size(text.len, min_size(to + CONTEXT_BYTES, begin + FIELD_VALUE_BYTES_MAX)));
    char size[SIZE_TEXT_BYTES];
    struct buf out = {0};

    buf_append_str(&out, begin > 0 ? "…" : "");
    buf_append(&out, text.data + begin, end - begin);
    buf_append_str(&out, end < text.len ? "…" : "");
    size_text(to - from, size);
    if (end < to)
        buf_printf(&out, " (%s)", size);
    return out;
}

/* --- the changes of one field ----------------------------------------------------------------- */

struct listing {
    size_t count, count_max;
    field_change_fn *found;
    void *ctx;
};

struct field {
    struct buf path, a, b;
};

static void report(struct listing *l, const struct field *f, struct edit e)
{
    struct buf a, b;

    if (l->count++ >= l->count_max)
        return;
    a = excerpt(buf_bytes(&f->a), e.a_from, e.a_to);
    b = excerpt(buf_bytes(&f->b), e.b_from, e.b_to);
    l->found(l->ctx, &(struct field_change){buf_bytes(&f->path), buf_bytes(&a), buf_bytes(&b)});
    buf_deinit(&a);
    buf_deinit(&b);
}

static bool are_equal_bytes(const void *ctx, size_t a_index, size_t b_index)
{
    const struct field *f = ctx;

    return f->a.data[a_index] == f->b.data[b_index];
}

/* Edits share a change if their contexts would overlap, as long as no part of them is cut. */
static bool can_join(struct edit first, struct edit next)
{
    return next.a_from - first.a_to <= 2 * CONTEXT_BYTES && next.a_to - first.a_from <= EDIT_BYTES_MAX &&
           next.b_to - first.b_from <= EDIT_BYTES_MAX;
}

static void report_places(struct listing *l, struct field *f)
{
    struct arena arena = {0};
    const struct edits edits = edits_find(&arena, &(struct sequences){f->a.len, f->b.len, are_equal_bytes, f});

    if (edits.are_too_many)
        buf_append_str(&f->path, " (" EDITS_TOO_MANY ")");
    for (size_t i = 0; i < edits.count;) {
        struct edit joined = edits.at[i++];

        for (; i < edits.count && can_join(joined, edits.at[i]); i++) {
            joined.a_to = edits.at[i].a_to;
            joined.b_to = edits.at[i].b_to;
        }
        report(l, f, joined);
    }
    arena_deinit(&arena);
}

static void add_field(void *ctx, struct bytes path, const struct tree *before, const struct tree *after)
{
    struct listing *l = ctx;
    struct field f = {0};

    if (l->count >= l->count_max) {
        l->count++;
        return;
    }
    f.a = text_of(before, after);
    f.b = text_of(after, before);
    buf_append_bytes(&f.path, path.len > 0 ? path : BYTES_LIT("."));
    field_changes_reveal(&f.path);
    if (max_u64(f.a.len, f.b.len) > FIELD_VALUE_BYTES_MAX && before != NULL && after != NULL &&
        before->kind == TREE_STRING && after->kind == TREE_STRING && !bytes_eq(buf_bytes(&f.a), buf_bytes(&f.b)))
        report_places(l, &f);
    else
        report(l, &f, (struct edit){0, f.a.len, 0, f.b.len});
    buf_deinit(&f.path);
    buf_deinit(&f.a);
    buf_deinit(&f.b);
}

size_t field_changes_list(const struct tree *before, const struct tree *after, size_t count_max, field_change_fn *found,
                          void *ctx)
{
    struct listing l = {.count_max = count_max, .found = found, .ctx = ctx};

    compare_trees(before, after, add_field, &l);
    return l.count;
}
