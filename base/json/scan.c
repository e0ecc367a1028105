#include "base/json/scan.h"

#include <stdio.h>

#include "base/encoding/plain_ascii.h"
#include "base/utf8.h"

enum expected { VALUE, FIRST_ELEMENT, NAME, FIRST_NAME, COLON, COMMA, COMPLETE, FAILED };

void json_scan_init(struct json_scanner *s, struct bytes in)
{
    s->in = in;
    s->at = s->depth = 0;
    s->error[0] = '\0';
    s->expected = VALUE;
    s->unescaped = (struct buf){0};
}

void json_scan_deinit(struct json_scanner *s)
{
    buf_deinit(&s->unescaped);
}

/* 0 at the end, which is invalid everywhere. */
static uint8_t peek(const struct json_scanner *s)
{
    return s->at < s->in.len ? s->in.data[s->at] : 0;
}

static bool take(struct json_scanner *s, uint8_t c)
{
    const bool found = peek(s) == c;

    s->at += found;
    return found;
}

static bool fail(struct json_scanner *s, const char *where)
{
    snprintf(s->error, sizeof s->error, "%s", where);
    s->expected = FAILED;
    return false;
}

static struct bytes since(const struct json_scanner *s, size_t start)
{
    return bytes_of(s->in.data + start, s->at - start);
}

/* --- strings --- */

static void skip_plain(struct json_scanner *s)
{
    s->at += plain_ascii_skip(s->in.data + s->at, s->in.len - s->at);
}

static void note_flaw(const struct json_scanner *s, struct json_token *t, enum json_flaw flaw)
{
    if (t->flaw != JSON_FLAW_NONE)
        return;
    t->flaw = flaw;
    t->flaw_end = s->at;
}

/* Four digits. */
static bool take_hex(struct json_scanner *s, uint32_t *out)
{
    *out = 0;
    for (int i = 0; i < 4; i++, s->at++) {
        const uint8_t c = peek(s), lower = c | 0x20;

        if (c >= '0' && c <= '9')
            *out = *out << 4 | (uint32_t)(c - '0');
        else if (lower >= 'a' && lower <= 'f')
            *out = *out << 4 | (uint32_t)(lower - 'a' + 10);
        else
            return false;
    }
    return true;
}

/* Joins a high surrogate with the low one that follows it. */
static bool take_low_surrogate(struct json_scanner *s, uint32_t *point)
{
    const size_t start = s->at;
    uint32_t low;

    if (*point < 0xdc00 && take(s, '\\') && take(s, 'u') && take_hex(s, &low) && low >= 0xdc00 && low < 0xe000) {
        *point = 0x10000 + ((*point - 0xd800) << 10) + (low - 0xdc00);
        return true;
    }
    s->at = start;
    return false;
}

/* After the backslash. */
static bool scan_escape(struct json_scanner *s, struct json_token *t)
{
    static const char letters[] = "\"\\/bfnrt", bytes[] = "\"\\/\b\f\n\r\t";
    const char *const letter = memchr(letters, peek(s), sizeof letters - 1);
    uint32_t point;

    if (letter != NULL) {
        s->at++;
        buf_append_byte(&s->unescaped, (uint8_t)bytes[letter - letters]);
        return true;
    }
    if (!take(s, 'u'))
        return fail(s, "in string escape code");
    if (!take_hex(s, &point))
        return fail(s, "in \\u hexadecimal character escape");
    if (point >= 0xd800 && point < 0xe000 && !take_low_surrogate(s, &point))
        note_flaw(s, t, JSON_FLAW_LONE_SURROGATE);
    utf8_append(&s->unescaped, point);
    return true;
}

static void skip_character(struct json_scanner *s, struct json_token *t)
{
    const size_t len = peek(s) < 0x80 ? 1 : utf8_length(s->in.data + s->at, s->in.len - s->at);

    s->at += len == 0 ? 1 : len;
    if (len == 0)
        note_flaw(s, t, JSON_FLAW_NOT_UTF8);
}

/* After the quote. */
static bool scan_string(struct json_scanner *s, struct json_token *t)
{
    size_t copied = s->at; /* the input before this offset is in `unescaped` */

    buf_clear(&s->unescaped);
    for (skip_plain(s); peek(s) != '"'; skip_plain(s)) {
        if (peek(s) < 0x20)
            return fail(s, "in string literal");
        if (peek(s) != '\\') {
            skip_character(s, t);
            continue;
        }
        buf_append_bytes(&s->unescaped, since(s, copied));
        s->at++;
        if (!scan_escape(s, t))
            return false;
        copied = s->at;
    }
    t->text = since(s, copied);
    if (s->unescaped.len > 0) {
        buf_append_bytes(&s->unescaped, t->text);
        t->text = buf_bytes(&s->unescaped);
    }
    s->at++;
    return true;
}

/* --- other scalars --- */

static bool scan_digits(struct json_scanner *s, const char *where)
{
    const size_t start = s->at;

    while (peek(s) >= '0' && peek(s) <= '9')
        s->at++;
    return s->at > start || fail(s, where);
}

static bool scan_number(struct json_scanner *s)
{
    const bool negative = take(s, '-');

    if (!take(s, '0') && !scan_digits(s, negative ? "in numeric literal" : "looking for beginning of value"))
        return false;
    if (take(s, '.') && !scan_digits(s, "after decimal point in numeric literal"))
        return false;
    if (!take(s, 'e') && !take(s, 'E'))
        return true;
    if (!take(s, '+'))
        take(s, '-');
    return scan_digits(s, "in exponent of numeric literal");
}

static bool scan_word(struct json_scanner *s, const char *word)
{
    char where[sizeof s->error];

    for (const char *p = word; *p != '\0'; p++) {
        if (!take(s, (uint8_t)*p)) {
            snprintf(where, sizeof where, "in literal %s (expecting '%c')", word, *p);
            return fail(s, where);
        }
    }
    return true;
}

/* --- structure --- */

static bool in_object(const struct json_scanner *s)
{
    return (s->is_object[s->depth / 8] >> s->depth % 8 & 1) != 0;
}

static bool scan_opening(struct json_scanner *s, bool is_object)
{
    uint8_t *bits;
    unsigned bit;

    if (s->depth == JSON_DEPTH_MAX)
        return fail(s, "exceeded max depth");
    s->at++;
    s->depth++;
    bits = &s->is_object[s->depth / 8];
    bit = 1u << s->depth % 8;
    *bits = (uint8_t)((s->depth == 1 || bit == 1 ? 0 : *bits & (bit - 1)) | (is_object ? bit : 0));
    s->expected = is_object ? FIRST_NAME : FIRST_ELEMENT;
    return true;
}

static bool scan_value(struct json_scanner *s, struct json_token *t)
{
    const uint8_t c = peek(s);

    s->expected = s->depth == 0 ? COMPLETE : COMMA;
    switch (c) {
    case '{':
    case '[':
        t->kind = c == '{' ? JSON_OBJECT : JSON_ARRAY;
        return scan_opening(s, c == '{');
    case '"':
        t->kind = JSON_STRING;
        s->at++;
        return scan_string(s, t);
    case 't':
    case 'f':
        t->kind = JSON_BOOL;
        return scan_word(s, c == 't' ? "true" : "false");
    case 'n':
        t->kind = JSON_NULL;
        return scan_word(s, "null");
    default:
        t->kind = JSON_NUMBER;
        return scan_number(s);
    }
}

static bool scan_name(struct json_scanner *s, struct json_token *t)
{
    t->kind = JSON_NAME;
    s->expected = COLON;
    return take(s, '"') ? scan_string(s, t) : fail(s, "looking for beginning of object key string");
}

static bool take_closing(struct json_scanner *s, struct json_token *t)
{
    if ((s->expected != COMMA && s->expected != FIRST_NAME && s->expected != FIRST_ELEMENT) ||
        !take(s, in_object(s) ? '}' : ']'))
        return false;
    t->kind = in_object(s) ? JSON_OBJECT_END : JSON_ARRAY_END;
    s->expected = --s->depth == 0 ? COMPLETE : COMMA;
    return true;
}

static void skip_blanks(struct json_scanner *s)
{
    while (json_is_blank(peek(s)))
        s->at++;
}

/* Moves to the start of the next token. */
static bool skip_separator(struct json_scanner *s)
{
    skip_blanks(s);
    if (s->expected == COLON) {
        if (!take(s, ':'))
            return fail(s, "after object key");
        s->expected = VALUE;
    } else if (s->expected == COMMA && take(s, ',')) {
        s->expected = in_object(s) ? NAME : VALUE;
    }
    skip_blanks(s);
    return true;
}

static bool scan_token(struct json_scanner *s, struct json_token *t)
{
    if (take_closing(s, t))
        return true;
    if (s->expected == COMMA)
        return fail(s, in_object(s) ? "after object key:value pair" : "after array element");
    return s->expected == NAME || s->expected == FIRST_NAME ? scan_name(s, t) : scan_value(s, t);
}

bool json_scan_next(struct json_scanner *s, struct json_token *out)
{
    size_t start;

    if (s->expected == COMPLETE || s->expected == FAILED || !skip_separator(s))
        return false;
    start = s->at;
    out->flaw = JSON_FLAW_NONE;
    if (!scan_token(s, out))
        return false;
    out->source = since(s, start);
    if (out->kind != JSON_STRING && out->kind != JSON_NAME)
        out->text = out->source;
    return true;
}

bool json_scan_is_whole(const struct json_scanner *s)
{
    size_t at = s->at;

    while (at < s->in.len && json_is_blank(s->in.data[at]))
        at++;
    return s->expected == COMPLETE && at == s->in.len;
}
