#include "base/json/write.h"

#include "base/base64.h"
#include "base/encoding/plain_ascii.h"
#include "base/encoding/printable.h"
#include "base/min.h"
#include "base/utf8.h"

enum {
    DIGITS_MAX = 20,
    ESCAPE_BYTES = 6, /* \u001b; no byte or character takes more */
    PART_BYTES = 32,  /* after a byte that is not plain, this many are looked at one by one */
};

static const char hex_digits[] = "0123456789abcdef";

static bool needs_comma(const struct buf *out)
{
    const uint8_t last = out->len == 0 ? ' ' : out->data[out->len - 1];

    return last > ' ' && last != ':' && last != '{' && last != '[' && last != ',';
}

/* Writes the comma and the name, and returns room for `value_bytes`. finish() counts what was written. */
static uint8_t *start(struct buf *out, const char *name, size_t value_bytes)
{
    const size_t name_len = name == NULL ? 0 : strlen(name);
    const bool comma = needs_comma(out);
    uint8_t *at = buf_reserve(out, name_len + sizeof ",\"\":" + value_bytes);

    if (comma)
        *at++ = ',';
    if (name != NULL) {
        *at++ = '"';
        at = mempcpy(at, name, name_len);
        *at++ = '"';
        *at++ = ':';
    }
    return at;
}

static void finish(struct buf *out, const uint8_t *end)
{
    out->len = (size_t)(end - out->data);
}

void json_write_raw(struct buf *out, const char *name, const char *json)
{
    const size_t len = strlen(json);

    finish(out, mempcpy(start(out, name, len), json, len));
}

void json_write_name(struct buf *out, const char *name)
{
    finish(out, start(out, name, 0));
}

static void begin(struct buf *out, const char *name, uint8_t opening)
{
    uint8_t *at = start(out, name, 1);

    *at = opening;
    finish(out, at + 1);
}

void json_begin_object(struct buf *out, const char *name)
{
    begin(out, name, '{');
}

void json_end_object(struct buf *out)
{
    buf_append_byte(out, '}');
}

void json_begin_array(struct buf *out, const char *name)
{
    begin(out, name, '[');
}

void json_end_array(struct buf *out)
{
    buf_append_byte(out, ']');
}

void json_write_bool(struct buf *out, const char *name, bool value)
{
    json_write_raw(out, name, value ? "true" : "false");
}

void json_write_null(struct buf *out, const char *name)
{
    json_write_raw(out, name, "null");
}

/* --- numbers --- */

/* Inline, so that each division is by a constant. */
static inline void write_number(struct buf *out, const char *name, bool negative, uint64_t value, unsigned base,
                                bool quoted)
{
    uint8_t digits[DIGITS_MAX], *const end = digits + DIGITS_MAX, *first = end;
    uint8_t *at = start(out, name, DIGITS_MAX + sizeof "\"-\"");

    do
        *--first = (uint8_t)hex_digits[value % base];
    while ((value /= base) > 0);
    if (quoted)
        *at++ = '"';
    if (negative)
        *at++ = '-';
    at = mempcpy(at, first, (size_t)(end - first));
    if (quoted)
        *at++ = '"';
    finish(out, at);
}

static uint64_t magnitude(int64_t value)
{
    return value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
}

void json_write_int(struct buf *out, const char *name, int64_t value)
{
    write_number(out, name, value < 0, magnitude(value), 10, false);
}

void json_write_uint(struct buf *out, const char *name, uint64_t value)
{
    write_number(out, name, false, value, 10, false);
}

void json_write_quoted_int(struct buf *out, const char *name, int64_t value)
{
    write_number(out, name, value < 0, magnitude(value), 10, true);
}

void json_write_quoted_uint(struct buf *out, const char *name, uint64_t value)
{
    write_number(out, name, false, value, 10, true);
}

void json_write_hex(struct buf *out, const char *name, uint64_t id)
{
    write_number(out, name, false, id, 16, true);
}

/* --- strings --- */

static uint8_t *put_point(uint8_t *to, uint32_t point)
{
    to = mempcpy(to, "\\u", 2);
    for (int shift = 12; shift >= 0; shift -= 4)
        *to++ = (uint8_t)hex_digits[point >> shift & 15];
    return to;
}

/* The letter that follows the backslash; 0: the style writes the character's number. */
static uint8_t letter_of(uint8_t c, enum json_style style)
{
    const bool has_all = style == JSON_STYLE_PLAIN || style == JSON_STYLE_HTML;

    switch (c) {
    case '"':
    case '\\':
        return c;
    case '\n':
        return 'n';
    case '\t':
        return 't';
    case '\r':
        return style != JSON_STYLE_TERMINAL ? 'r' : 0;
    case '\b':
        return has_all ? 'b' : 0;
    case '\f':
        return has_all ? 'f' : 0;
    default:
        return 0;
    }
}

/* An ASCII character, or any byte in a style that does not look at longer characters. */
static uint8_t *put_byte(uint8_t *to, uint8_t c, enum json_style style)
{
    const bool is_escaped = c < 0x20 || c == '"' || c == '\\' ||
                            (style == JSON_STYLE_TERMINAL && !printable_is_point(c)) ||
                            (style == JSON_STYLE_HTML && (c == '<' || c == '>' || c == '&'));

    if (!is_escaped) {
        *to = c;
        return to + 1;
    }
    to[0] = '\\';
    to[1] = letter_of(c, style);
    return to[1] != 0 ? to + 2 : put_point(to, c);
}

/* A character of `len` bytes that is not ASCII. 0: the byte at `p` belongs to none. */
static uint8_t *put_character(uint8_t *to, const uint8_t *p, size_t len, enum json_style style)
{
    if (len == 0)
        return put_point(to, style == JSON_STYLE_LOG ? 0xfffd : *p);
    if (style == JSON_STYLE_TERMINAL && !printable_is_point(utf8_decode(p, len)))
        return put_point(to, utf8_decode(p, len));
    for (size_t i = 0; i < len; i++)
        *to++ = p[i];
    return to;
}

/* Appends about PART_BYTES of the text from `at` on, and returns where it has stopped. */
static size_t append_part(struct buf *out, struct bytes text, size_t at, enum json_style style)
{
    const size_t end = min_size(text.len, at + PART_BYTES);
    uint8_t *to = buf_reserve(out, ESCAPE_BYTES * (end - at));

    while (at < end) {
        const uint8_t *const p = text.data + at;

        if (*p < 0x80 || style == JSON_STYLE_PLAIN || style == JSON_STYLE_HTML) {
            to = put_byte(to, *p, style);
            at++;
        } else {
            const size_t len = utf8_length(p, text.len - at);

            to = put_character(to, p, len, style);
            at += len ?: 1;
        }
    }
    finish(out, to);
    return at;
}

void json_write_styled(struct buf *out, const char *name, struct bytes text, enum json_style style)
{
    begin(out, name, '"');
    for (size_t at = 0; at < text.len;) {
        const size_t plain = style == JSON_STYLE_HTML ? 0 : plain_ascii_skip(text.data + at, text.len - at);

        buf_append(out, text.data + at, plain);
        at = append_part(out, text, at + plain, style);
    }
    buf_append_byte(out, '"');
}

void json_write_text(struct buf *out, const char *name, const char *text)
{
    json_write_styled(out, name, bytes_str(text), JSON_STYLE_PLAIN);
}

void json_write_texts(struct buf *out, const char *name, char *const *texts, size_t count)
{
    json_begin_array(out, name);
    for (size_t i = 0; i < count; i++)
        json_write_text(out, NULL, texts[i]);
    json_end_array(out);
}

void json_write_base64(struct buf *out, const char *name, struct bytes data)
{
    uint8_t *at = start(out, name, base64_text_bytes(data.len) + 2);

    *at = '"';
    at = base64_encode(data, at + 1);
    *at = '"';
    finish(out, at + 1);
}
