#include "server/gateway/json_encode.h"

#include <assert.h>

#include "base/base64.h"
#include "proto/wire.h"

enum { DIGITS_MAX = 20 };

static void append_integer(struct buf *out, uint64_t v)
{
    uint8_t digits[DIGITS_MAX], *at = digits + DIGITS_MAX;

    do
        *--at = (uint8_t)('0' + v % 10);
    while ((v /= 10) > 0);
    buf_append(out, at, (size_t)(digits + DIGITS_MAX - at));
}

static void append_signed(struct buf *out, int64_t v)
{
    if (v < 0)
        buf_append_byte(out, '-');
    append_integer(out, v < 0 ? 0 - (uint64_t)v : (uint64_t)v);
}

static void append_enum(struct buf *out, const ProtobufCEnumDescriptor *kind, int value)
{
    const ProtobufCEnumValue *known = protobuf_c_enum_descriptor_get_value(kind, value);

    if (known == NULL)
        append_signed(out, value);
    else
        buf_printf(out, "\"%s\"", known->name);
}

static void append_base64(struct buf *out, struct bytes b)
{
    uint8_t *at = buf_reserve(out, base64_text_bytes(b.len) + 2), *end;

    *at = '"';
    end = base64_encode(b, at + 1);
    *end = '"';
    buf_advance(out, (size_t)(end - at) + 1);
}

static void append_escape(struct buf *out, uint8_t c)
{
    static const char letters[] = "btn\0fr"; /* 8 to 13 */

    if (c == '"' || c == '\\')
        buf_printf(out, "\\%c", c);
    else if (c >= 8 && c <= 13 && letters[c - 8] != 0)
        buf_printf(out, "\\%c", letters[c - 8]);
    else
        buf_printf(out, "\\u%04x", c);
}

void json_encode_string(struct bytes text, struct buf *out)
{
    size_t done = 0;

    buf_append_byte(out, '"');
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];

        if (c >= 0x20 && c != '"' && c != '\\')
            continue;
        buf_append(out, text.data + done, i - done);
        append_escape(out, c);
        done = i + 1;
    }
    buf_append(out, text.data + done, text.len - done);
    buf_append_byte(out, '"');
}

static void append_number(struct buf *out, const ProtobufCFieldDescriptor *f, uint64_t v)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_BOOL:
        buf_append_str(out, v != 0 ? "true" : "false");
        break;
    case PROTOBUF_C_TYPE_ENUM:
        append_enum(out, f->descriptor, (int)v);
        break;
    case PROTOBUF_C_TYPE_INT32:
        append_signed(out, (int32_t)v);
        break;
    case PROTOBUF_C_TYPE_UINT32:
        append_integer(out, (uint32_t)v);
        break;
    default:
        buf_append_byte(out, '"');
        if (f->type == PROTOBUF_C_TYPE_INT64)
            append_signed(out, (int64_t)v);
        else
            append_integer(out, v);
        buf_append_byte(out, '"');
        break;
    }
}

/* A list of numbers is one field. */
static void append_packed(struct buf *out, const ProtobufCFieldDescriptor *f, struct bytes list)
{
    for (bool first = true; list.len > 0; first = false) {
        const char *why;
        uint64_t v;
        err_t err = wire_read_varint(&list, &v, &why);

        assert(err == OK);
        if (!first)
            buf_append_byte(out, ',');
        append_number(out, f, v);
    }
}

static void append_value(struct buf *out, const ProtobufCFieldDescriptor *f, const struct wire_field *field)
{
    if (f->type == PROTOBUF_C_TYPE_MESSAGE)
        json_encode(f->descriptor, field->bytes, out);
    else if (f->type == PROTOBUF_C_TYPE_STRING)
        json_encode_string(field->bytes, out);
    else if (f->type == PROTOBUF_C_TYPE_BYTES)
        append_base64(out, field->bytes);
    else if (field->kind == WIRE_BYTES)
        append_packed(out, f, field->bytes);
    else
        append_number(out, f, field->value);
}

static void append_name(struct buf *out, const char *name)
{
    buf_append_byte(out, '"');
    buf_append_str(out, name);
    buf_append(out, "\":", 2);
}

/* Fields come in the order of their numbers, so the search goes on from the last. */
static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessageDescriptor *kind, uint64_t number,
                                                  unsigned *from)
{
    while (*from < kind->n_fields && kind->fields[*from].id < number)
        ++*from;
    return *from < kind->n_fields && kind->fields[*from].id == number ? &kind->fields[*from] : NULL;
}

void json_encode(const ProtobufCMessageDescriptor *kind, struct bytes message, struct buf *out)
{
    const ProtobufCFieldDescriptor *last = NULL; /* the list that is open */
    bool first = true;
    unsigned from = 0;

    buf_append_byte(out, '{');
    while (message.len > 0) {
        const ProtobufCFieldDescriptor *f;
        struct wire_field field;
        const char *why;
        err_t err = wire_read_field(&message, &field, &why);

        assert(err == OK);
        f = find_field(kind, field.number, &from);
        if (f == NULL) /* a stored permission may have brought it; such fields come last */
            continue;
        if (last != NULL && f != last)
            buf_append_byte(out, ']');
        if (!first)
            buf_append_byte(out, ',');
        first = false;
        if (f != last)
            append_name(out, f->name);
        if (f != last && f->label == PROTOBUF_C_LABEL_REPEATED)
            buf_append_byte(out, '[');
        append_value(out, f, &field);
        last = f->label == PROTOBUF_C_LABEL_REPEATED ? f : NULL;
    }
    if (last != NULL)
        buf_append_byte(out, ']');
    buf_append_byte(out, '}');
}
