#include "cmd/orlopctl/objects/decode.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "base/base64.h"
#include "base/encoding/printable.h"
#include "base/utf8.h"
#include "cmd/orlopctl/objects/schema.h"
#include "proto/wire.h"

enum {
    MAGIC_BYTES = 4,
    DEPTH_MAX = 48, /* of messages: the deepest kind needs 12, but a few messages can contain themselves */
    RAW_JSON_DEPTH_MAX = TREE_DEPTH_MAX - 2 * DEPTH_MAX, /* a message in a list is two levels of the tree */
    PARTS_MAX = 4,
};

#define SECONDS_MIN INT64_C(-62135596800) /* the year 1, which is Go's zero time */
#define SECONDS_MAX INT64_C(253402300799) /* the end of the year 9999 */

#define MALFORMED "its protobuf encoding is malformed"

/* After a failure no more fields are read, so the functions below end soon, and need not check. */
struct decoder {
    struct arena *arena;
    const char *flaw;
    bool has_failed;
    size_t depth;
};

static void fail(struct decoder *d, const char *why)
{
    if (!d->has_failed)
        d->flaw = why;
    d->has_failed = true;
}

static void note_flaw(struct decoder *d, const char *why)
{
    if (d->flaw == NULL)
        d->flaw = why;
}

/* --- the wire --------------------------------------------------------------------------------- */

/* Either `value` or `bytes` of the result is set, and the other is zero. */
static bool next_field(struct decoder *d, struct bytes *message, struct wire_field *f)
{
    const char *why;

    if (d->arena->bytes > TREE_BYTES_MAX)
        fail(d, "it is too large");
    if (d->has_failed || message->len == 0)
        return false;
    *f = (struct wire_field){0};
    if (wire_read_field(message, f, &why) != OK)
        fail(d, MALFORMED);
    else if (f->kind != WIRE_VARINT)
        f->value = 0;
    return !d->has_failed;
}

static bool next_numbered(struct decoder *d, struct bytes *message, uint64_t number, unsigned kind,
                          struct wire_field *f)
{
    while (next_field(d, message, f)) {
        if (f->number != number)
            continue;
        if (f->kind == kind)
            return true;
        fail(d, MALFORMED);
    }
    return false;
}

static unsigned wire_kind_of(enum schema_type type)
{
    return type == SCHEMA_BOOL || type == SCHEMA_INT32 || type == SCHEMA_INT64 ? WIRE_VARINT : WIRE_BYTES;
}

struct parts {
    struct wire_field at[PARTS_MAX + 1]; /* by number; zero if missing */
};

/* Reads a message with a fixed layout. `kinds` has a letter for each field from 1: v for a varint, b for bytes. */
static struct parts read_parts(struct decoder *d, struct bytes message, const char *kinds)
{
    struct parts parts = {0};
    struct wire_field f;

    while (next_field(d, &message, &f)) {
        if (f.number == 0 || f.number > strlen(kinds) ||
            f.kind != (kinds[f.number - 1] == 'v' ? WIRE_VARINT : WIRE_BYTES))
            fail(d, MALFORMED);
        else
            parts.at[f.number] = f;
    }
    return parts;
}

/* --- leaves ----------------------------------------------------------------------------------- */

static struct tree *new_literal(struct decoder *d, const char *text)
{
    return tree_new(d->arena, TREE_LITERAL, bytes_str(text));
}

static struct bytes digits_of(struct decoder *d, int64_t number)
{
    char text[24];

    snprintf(text, sizeof text, "%" PRId64, number);
    return arena_copy(d->arena, bytes_str(text));
}

static struct tree *new_number(struct decoder *d, int64_t number)
{
    return tree_new(d->arena, TREE_LITERAL, digits_of(d, number));
}

static struct bytes checked_text(struct decoder *d, struct bytes text)
{
    if (!utf8_is_valid(text))
        note_flaw(d, "it has text that is not UTF-8");
    return text;
}

static struct tree *new_string(struct decoder *d, struct bytes text)
{
    return tree_new(d->arena, TREE_STRING, checked_text(d, text));
}

static struct tree *new_base64(struct decoder *d, struct bytes data)
{
    const size_t len = base64_text_bytes(data.len);
    uint8_t *text = arena_alloc(d->arena, len + 1);

    base64_encode(data, text);
    return tree_new(d->arena, TREE_STRING, bytes_of(text, len));
}

/* --- messages with a JSON form of their own --------------------------------------------------- */

static struct tree *decode_time(struct decoder *d, struct bytes message, bool has_micros)
{
    const struct parts parts = read_parts(d, message, "vv");
    const time_t seconds = (time_t)parts.at[1].value;
    const uint64_t nanos = has_micros ? parts.at[2].value : 0;
    struct buf text = {0};
    struct tm utc;

    if (message.len == 0 || (seconds == SECONDS_MIN && nanos == 0))
        return new_literal(d, "null");
    if (seconds < SECONDS_MIN || seconds > SECONDS_MAX || nanos > 999999999 || gmtime_r(&seconds, &utc) == NULL) {
        fail(d, "it has a timestamp that is out of range");
        return new_literal(d, "null");
    }
    buf_printf(&text, "%04d-%02d-%02dT%02d:%02d:%02d", utc.tm_year + 1900, utc.tm_mon + 1, utc.tm_mday, utc.tm_hour,
               utc.tm_min, utc.tm_sec);
    if (has_micros)
        buf_printf(&text, ".%06" PRIu64, nanos / 1000);
    buf_append_byte(&text, 'Z');
    return new_string(d, bytes_str(arena_take_text(d->arena, &text)));
}

static struct tree *decode_quantity(struct decoder *d, struct bytes message)
{
    const struct bytes text = read_parts(d, message, "b").at[1].bytes;

    return new_string(d, text.len > 0 ? text : BYTES_LIT("0"));
}

static struct tree *decode_int_or_string(struct decoder *d, struct bytes message)
{
    const struct parts parts = read_parts(d, message, "vvb"); /* which of the two, the number, the string */

    return parts.at[1].value == 0 ? new_number(d, (int32_t)parts.at[2].value) : new_string(d, parts.at[3].bytes);
}

static struct tree *decode_raw_json(struct decoder *d, struct bytes message)
{
    const struct bytes raw = read_parts(d, message, "b").at[1].bytes;
    struct tree *t = raw.len == 0 ? new_literal(d, "null") : tree_parse(d->arena, raw, RAW_JSON_DEPTH_MAX);

    if (t != NULL)
        return t;
    note_flaw(d, "it embeds data that cannot be read as JSON");
    return new_base64(d, raw);
}

static struct tree *decode_extra_value(struct decoder *d, struct bytes message)
{
    struct tree *array = tree_new(d->arena, TREE_ARRAY, (struct bytes){0});

    for (struct wire_field f; next_numbered(d, &message, 1, WIRE_BYTES, &f);)
        tree_add(array, (struct bytes){0}, new_string(d, f.bytes));
    return array;
}

/* --- messages of the schema ------------------------------------------------------------------- */

static void add_fields(struct decoder *d, struct tree *object, const struct schema_field *fields, struct bytes message);

/* One value of the field's type. `f` is zeroed for the zero value. */
static struct tree *decode_value(struct decoder *d, const struct schema_field *field, const struct wire_field *f)
{
    struct tree *object;

    switch ((enum schema_type)field->type) {
    case SCHEMA_BOOL:
        return new_literal(d, f->value != 0 ? "true" : "false");
    case SCHEMA_INT32:
        return new_number(d, (int32_t)f->value);
    case SCHEMA_INT64:
        return new_number(d, (int64_t)f->value);
    case SCHEMA_STRING:
        return new_string(d, f->bytes);
    case SCHEMA_BYTES:
        return new_base64(d, f->bytes);
    case SCHEMA_TIME:
    case SCHEMA_MICRO_TIME:
        return decode_time(d, f->bytes, field->type == SCHEMA_MICRO_TIME);
    case SCHEMA_QUANTITY:
        return decode_quantity(d, f->bytes);
    case SCHEMA_INT_OR_STRING:
        return decode_int_or_string(d, f->bytes);
    case SCHEMA_RAW_JSON:
        return decode_raw_json(d, f->bytes);
    case SCHEMA_EXTRA_VALUE:
        return decode_extra_value(d, f->bytes);
    case SCHEMA_MESSAGE:
        break;
    }
    object = tree_new(d->arena, TREE_OBJECT, (struct bytes){0});
    add_fields(d, object, field->message, f->bytes);
    return object;
}

/* A list or a map. NULL: it has no element. */
static struct tree *decode_repeated(struct decoder *d, const struct schema_field *field, struct bytes message)
{
    const bool is_map = field->flags & SCHEMA_MAP;
    const unsigned kind = wire_kind_of(field->type);
    struct tree *all = NULL;

    for (struct wire_field f; next_numbered(d, &message, field->number, is_map ? WIRE_BYTES : kind, &f);) {
        if (all == NULL) {
            all = tree_new(d->arena, is_map ? TREE_OBJECT : TREE_ARRAY, (struct bytes){0});
            all->merge_key = field->merge_key;
        }
        if (is_map) {
            const struct parts entry = read_parts(d, f.bytes, kind == WIRE_VARINT ? "bv" : "bb");

            tree_add(all, checked_text(d, entry.at[1].bytes), decode_value(d, field, &entry.at[2]));
        } else {
            tree_add(all, (struct bytes){0}, decode_value(d, field, &f));
        }
    }
    return all;
}

/* Zeroed if the field is missing. Of several occurrences the last counts, but those of a message are merged. */
static struct wire_field read_single(struct decoder *d, const struct schema_field *field, struct bytes message)
{
    struct wire_field found = {0};
    struct buf merged = {0};

    for (struct wire_field f; next_numbered(d, &message, field->number, wire_kind_of(field->type), &f); found = f) {
        if (field->type == SCHEMA_MESSAGE)
            buf_append_bytes(&merged, found.bytes);
    }
    if (merged.len > 0) {
        buf_append_bytes(&merged, found.bytes);
        found.bytes = arena_copy(d->arena, buf_bytes(&merged));
    }
    buf_deinit(&merged);
    return found;
}

/* NULL: Go has nil here, or a zero value that omitempty drops. It never drops a struct. */
static struct tree *decode_single(struct decoder *d, const struct schema_field *field, struct bytes message)
{
    const struct wire_field f = read_single(d, field, message);
    const bool is_pointer = field->flags & SCHEMA_POINTER, is_zero = f.value == 0 && f.bytes.len == 0;
    const bool is_struct = field->type >= SCHEMA_MESSAGE;

    if (f.number == 0 && (is_pointer || field->type == SCHEMA_BYTES || field->flags & SCHEMA_SOME_RELEASES))
        return NULL;
    if (is_zero && !is_pointer && field->flags & (is_struct ? SCHEMA_OMIT_ZERO : SCHEMA_OMIT_EMPTY))
        return NULL;
    return decode_value(d, field, &f);
}

static void add_field(struct decoder *d, struct tree *object, const struct schema_field *field, struct bytes message)
{
    struct tree *value;

    if (field->flags & SCHEMA_REMOVED)
        return;
    if (field->flags & SCHEMA_INLINE) {
        add_fields(d, object, field->message, read_single(d, field, message).bytes);
        return;
    }
    value = (field->flags & (SCHEMA_LIST | SCHEMA_MAP) ? decode_repeated : decode_single)(d, field, message);
    if (value == NULL && !(field->flags & (SCHEMA_OMIT_EMPTY | SCHEMA_OMIT_ZERO)))
        value = new_literal(d, "null");
    if (value != NULL)
        tree_add(object, bytes_str(field->name), value);
}

/* A gap in the numbers is a field that Kubernetes has removed without a record. Earlier releases wrote such a field even
 * when it was unused, so an empty one carries nothing. */
static bool is_unknown(const struct schema_field *fields, const struct wire_field *f)
{
    bool is_removed = false;

    for (; fields->number != 0; fields++) {
        if (fields->number == f->number)
            return false;
        is_removed |= fields->number > f->number;
    }
    return !is_removed || f->value != 0 || f->bytes.len > 0;
}

static struct tree *decode_unknown(struct decoder *d, const struct wire_field *f)
{
    note_flaw(d, "it has a field that this release of orlopctl does not know");
    if (f->kind == WIRE_VARINT)
        return new_number(d, (int64_t)f->value);
    return printable_is(f->bytes, "") ? new_string(d, f->bytes) : new_base64(d, f->bytes);
}

static void add_fields(struct decoder *d, struct tree *object, const struct schema_field *fields, struct bytes message)
{
    if (++d->depth > DEPTH_MAX)
        fail(d, "it is nested too deeply");
    for (const struct schema_field *field = fields; field->number != 0 && !d->has_failed; field++)
        add_field(d, object, field, message);
    for (struct wire_field f; next_field(d, &message, &f);) {
        if (is_unknown(fields, &f))
            tree_add(object, digits_of(d, (int64_t)f.number), decode_unknown(d, &f));
    }
    d->depth--;
}

struct decoded decode_object(struct arena *arena, struct bytes value)
{
    struct decoder d = {.arena = arena};
    /* runtime.Unknown: the type, the object, and its content encoding and type, which are empty for protobuf */
    const struct parts envelope = read_parts(&d, bytes_of(value.data + MAGIC_BYTES, value.len - MAGIC_BYTES), "bbbb");
    const struct parts type = read_parts(&d, envelope.at[1].bytes, "bb");
    const struct schema_field *fields = schema_find(type.at[1].bytes, type.at[2].bytes);
    struct tree *object = tree_new(arena, TREE_OBJECT, (struct bytes){0});

    if (fields == NULL) {
        fail(&d, "this release of orlopctl does not know its kind");
    } else {
        tree_add(object, BYTES_LIT("kind"), new_string(&d, type.at[2].bytes));
        tree_add(object, BYTES_LIT("apiVersion"), new_string(&d, type.at[1].bytes));
        add_fields(&d, object, fields, envelope.at[2].bytes);
    }
    return (struct decoded){d.has_failed ? NULL : object, d.flaw};
}
