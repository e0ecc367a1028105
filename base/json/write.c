#include "base/json/write.h"

#include "base/base64.h"
#include "base/encoding/plain_ascii.h"
#include "base/encoding/printable.h"
#include "base/utf8.h"

enum { DIGITS_MAX = 20 };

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

/* The length of the character at `p` if it is copied, or 0 if its first byte is escaped. */
static size_t copied_length(const uint8_t *p, size_t left, enum json_style style)
{
    if (*p < 0x20 || *p == '"' || *p == '\\')
        return 0;
    if (style == JSON_STYLE_HTML)
        return *p != '<' && *p != '>' && *p != '&';
    if (*p < 0x7f || style == JSON_STYLE_PLAIN)
        return 1;
    return style == JSON_STYLE_TERMINAL ? printable_length(p, left) : utf8_length(p, left);
}

/* Escapes the character or byte at `p`, and returns its length. */
static size_t append_escape(struct buf *out, const uint8_t *p, size_t left, enum json_style style)
{
    static const char bytes[] = "\"\\\n\t\r\b\f", letters[] = "\"\\ntrbf";
    /* How many of them a style writes as a letter. */
    static const uint8_t letter_count[] = {
        [JSON_STYLE_PLAIN] = 7, [JSON_STYLE_HTML] = 7, [JSON_STYLE_LOG] = 5, [JSON_STYLE_TERMINAL] = 4};
    const uint8_t c = *p;
    const char *const found = memchr(bytes, c, letter_count[style]);
    const size_t len = c < 0x80 ? 1 : utf8_length(p, left) ?: 1;

    if (len > 1)
        buf_printf(out, "\\u%04x", utf8_decode(p, len));
    else if (found != NULL)
        buf_append(out, (char[]){'\\', letters[found - bytes]}, 2);
    else if (c >= 0x80 && style == JSON_STYLE_LOG)
        buf_append_str(out, "\\ufffd");
    else
        buf_append(out, (char[]){'\\', 'u', '0', '0', hex_digits[c >> 4], hex_digits[c & 15]}, 6);
    return len;
}

void json_write_styled(struct buf *out, const char *name, struct bytes text, enum json_style style)
{
    size_t done = 0;

    begin(out, name, '"');
    for (size_t i = 0; i < text.len;) {
        const size_t len = copied_length(text.data + i, text.len - i, style);

        if (len > 0) {
            i += len;
            if (len == 1 && style != JSON_STYLE_HTML)
                i += plain_ascii_skip(text.data + i, text.len - i);
            continue;
        }
        buf_append(out, text.data + done, i - done);
        i += append_escape(out, text.data + i, text.len - i, style);
        done = i;
    }
    if (done < text.len)
        buf_append(out, text.data + done, text.len - done);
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
