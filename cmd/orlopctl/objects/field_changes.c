#include "cmd/orlopctl/objects/field_changes.h"

#include <inttypes.h>

#include "base/encoding/size.h"
#include "base/encoding/visible.h"
#include "base/err.h"
#include "base/json/write.h"
#include "base/min.h"
#include "base/utf8.h"
#include "cmd/orlopctl/objects/compare.h"
#include "cmd/orlopctl/objects/edits.h"

enum {
    CONTEXT_BYTES = 20, /* shown on each side of a change in a long value */
    EDIT_BYTES_MAX = FIELD_VALUE_BYTES_MAX - 2 * CONTEXT_BYTES,
    FEW_PLACES = 3, /* so many are listed even if most of the value has changed */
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

/* Whether it would be misread without quotes: as nothing, or as one of our words. */
static bool needs_quotes(const struct tree *t)
{
    const struct bytes text = t->text;

    return t->kind != TREE_STRING || text.len == 0 || visible_prefix(text) < text.len ||
           strchr(" \"(", text.data[0]) != NULL || text.data[text.len - 1] == ' ';
}

/* Of a string that is not empty. Beside another value, the quotes of both sides tell the types. */
static bool looks_like_another_type(struct bytes text)
{
    struct arena arena = {0};
    const bool result = text.data[0] == '{' || text.data[0] == '[' || tree_parse(&arena, text, 0) != NULL;

    arena_deinit(&arena);
    return result;
}

/* Both sides are quoted or neither, so that their texts differ only where the values do. */
static struct buf text_of(const struct tree *t, const struct tree *other)
{
    struct buf text = {0};

    if (t == NULL || t->kind == TREE_MASKED)
        buf_append_str(&text, t == NULL ? FIELD_ABSENT : TREE_MASK);
    else if (needs_quotes(t) || (other != NULL ? needs_quotes(other) : looks_like_another_type(t->text)))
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
    size_t count, count_max; /* of fields */
    size_t change_count;     /* of the current field */
    field_change_fn *found;
    void *ctx;
};

struct field {
    struct buf path, a, b;
};

static struct field field_of(struct bytes path, const struct tree *before, const struct tree *after)
{
    struct field f = {.a = text_of(before, after), .b = text_of(after, before)};

    if (path.len > FIELD_PATH_BYTES_MAX) {
        const size_t tail = character_start(path, path.len - FIELD_PATH_BYTES_MAX / 2);

        buf_append(&f.path, path.data, character_start(path, FIELD_PATH_BYTES_MAX / 2));
        buf_append_str(&f.path, "…");
        path = bytes_of(path.data + tail, path.len - tail);
    }
    buf_append_bytes(&f.path, path.len > 0 ? path : BYTES_LIT("."));
    field_changes_reveal(&f.path);
    return f;
}

static void field_deinit(struct field *f)
{
    buf_deinit(&f->path);
    buf_deinit(&f->a);
    buf_deinit(&f->b);
}

static void report(struct listing *l, const struct field *f, struct edit e)
{
    struct buf a, b;

    if (l->count > l->count_max || l->change_count++ >= FIELD_CHANGES_MAX)
        return;
    a = excerpt(buf_bytes(&f->a), e.a_from, e.a_to);
    b = excerpt(buf_bytes(&f->b), e.b_from, e.b_to);
    l->found(l->ctx, &(struct field_change){buf_bytes(&f->path), buf_bytes(&a), buf_bytes(&b)});
    buf_deinit(&a);
    buf_deinit(&b);
}

static void report_rest(struct listing *l, struct bytes path)
{
    const size_t rest = l->change_count - FIELD_CHANGES_MAX;
    struct field f = field_of(path, NULL, NULL);

    buf_printf(&f.path, " (%zu more %s)", rest, rest == 1 ? "change" : "changes");
    l->found(l->ctx, &(struct field_change){buf_bytes(&f.path), BYTES_LIT("…"), BYTES_LIT("…")});
    field_deinit(&f);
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

static struct edit joined(struct edit first, struct edit last)
{
    return (struct edit){first.a_from, last.a_to, first.b_from, last.b_to};
}

/* Joins the edits in place. What two unrelated values share is chance, as in two certificates, so a value that has lost
 * over a quarter of its bytes in many places counts as replaced. */
static struct edits places_of(struct edits edits, size_t a_len)
{
    size_t count = 0, lost = 0;

    for (size_t i = 0; i < edits.count; i++) {
        lost += edits.at[i].a_to - edits.at[i].a_from;
        if (count > 0 && can_join(edits.at[count - 1], edits.at[i]))
            edits.at[count - 1] = joined(edits.at[count - 1], edits.at[i]);
        else
            edits.at[count++] = edits.at[i];
    }
    if (count > FEW_PLACES && lost > a_len / 4) {
        edits.at[0] = joined(edits.at[0], edits.at[count - 1]);
        count = 1;
    }
    edits.count = count;
    return edits;
}

/* Whether samples show that `other` has nothing of `text`, or lacks most of it and more than a few places can show. */
static bool is_lost(struct bytes text, struct bytes other)
{
    enum { SAMPLES = 16, SAMPLE_BYTES = 8 };
    const size_t len = min_size(text.len, SAMPLE_BYTES);
    size_t missing = 0;

    for (size_t i = 0; i < SAMPLES; i++)
        missing += memmem(other.data, other.len, text.data + (text.len - len) * i / (SAMPLES - 1), len) == NULL;
    return missing == SAMPLES || (missing > SAMPLES / 2 && text.len * missing / SAMPLES > FEW_PLACES * EDIT_BYTES_MAX);
}

static void report_places(struct listing *l, struct field *f)
{
    const struct sequences sides = {f->a.len, f->b.len, are_equal_bytes, f};
    struct arena arena = {0};
    struct edits places;

    /* The search is slowest for unrelated values, such as two tokens, and finds nothing in them. */
    if (is_lost(buf_bytes(&f->a), buf_bytes(&f->b)) && is_lost(buf_bytes(&f->b), buf_bytes(&f->a))) {
        report(l, f, edits_span(&sides));
        return;
    }
    places = places_of(edits_find(&arena, &sides), f->a.len);
    if (places.are_too_many)
        buf_append_str(&f->path, " (" EDITS_TOO_MANY ")");
    for (size_t i = 0; i < places.count; i++)
        report(l, f, places.at[i]);
    arena_deinit(&arena);
}

/* Of a leaf, or of one line of a text. */
static void add_value(void *ctx, struct bytes path, const struct tree *before, const struct tree *after)
{
    struct listing *l = ctx;
    struct field f = field_of(path, before, after);

    if (max_u64(f.a.len, f.b.len) > FIELD_VALUE_BYTES_MAX && before != NULL && after != NULL &&
        before->kind == after->kind && !bytes_eq(buf_bytes(&f.a), buf_bytes(&f.b)))
        report_places(l, &f);
    else
        report(l, &f, (struct edit){0, f.a.len, 0, f.b.len});
    field_deinit(&f);
}

/* Replaces the text of an object or array that would be cut. */
static bool elide(const struct tree *t, struct buf *text)
{
    if (t == NULL || t->first == NULL || text->len <= FIELD_VALUE_BYTES_MAX)
        return false;
    buf_clear(text);
    buf_append_str(text, t->kind == TREE_OBJECT ? "{…}" : "[…]");
    return true;
}

static compare_fn add_field;

/* One side at least is an object or array with parts. */
static void add_node(struct listing *l, struct bytes path, const struct tree *before, const struct tree *after)
{
    struct field f = field_of(path, before, after);
    const bool lists_before = elide(before, &f.a), lists_after = elide(after, &f.b);

    report(l, &f, (struct edit){0, f.a.len, 0, f.b.len});
    field_deinit(&f);
    if (lists_before)
        compare_parts(path, before, NULL, add_field, l);
    if (lists_after)
        compare_parts(path, NULL, after, add_field, l);
}

static void add_field(void *ctx, struct bytes path, const struct tree *before, const struct tree *after)
{
    struct listing *l = ctx;

    l->count++;
    l->change_count = 0;
    if ((before != NULL && before->first != NULL) || (after != NULL && after->first != NULL)) {
        add_node(l, path, before, after);
        return;
    }
    if (l->count > l->count_max)
        return;
    if (compare_has_lines(before) && compare_has_lines(after))
        compare_parts(path, before, after, add_value, l);
    else
        add_value(l, path, before, after);
    if (l->change_count > FIELD_CHANGES_MAX)
        report_rest(l, path);
}

size_t field_changes_list(const struct tree *before, const struct tree *after, size_t count_max, field_change_fn *found,
                          void *ctx)
{
    struct listing l = {.count_max = count_max, .found = found, .ctx = ctx};

    compare_trees(before, after, add_field, &l);
    return l.count;
}

static void write_side(struct buf *out, const char *name, struct bytes text)
{
    if (bytes_eq(text, BYTES_LIT(FIELD_ABSENT)))
        json_write_null(out, name);
    else
        json_write_styled(out, name, text, JSON_STYLE_LOG);
}

void field_change_write_json(void *out, const struct field_change *f)
{
    json_begin_object(out, NULL);
    json_write_styled(out, "path", bytes_eq(f->path, BYTES_LIT(".")) ? BYTES_LIT("value") : f->path, JSON_STYLE_LOG);
    write_side(out, "before", f->before);
    write_side(out, "after", f->after);
    json_end_object(out);
}
