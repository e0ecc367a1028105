#include "server/gateway/json_fault.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/net/codec/grpc_text.h"

struct scan {
    struct bytes in;
    size_t at, bad_string;
    struct buf *why;
};

/* What may come next. */
enum expected { VALUE, FIRST_ELEMENT, KEY, FIRST_KEY, COLON, NEXT, DONE };

static bool ended(const struct scan *s)
{
    return s->at == s->in.len;
}

static uint8_t next_byte(const struct scan *s)
{
    return ended(s) ? 0 : s->in.data[s->at];
}

static void append_character(struct buf *out, uint8_t c)
{
    const uint8_t utf8[] = {(uint8_t)(0xc0 | c >> 6), (uint8_t)(0x80 | (c & 0x3f))};
    struct arena a = {0};
    struct bytes quoted;

    if (c == '\'' || c == '"') {
        buf_append_str(out, c == '"' ? "'\"'" : "'\\''");
        return;
    }
    quoted = bytes_str(grpc_quote(&a, c < 0x80 ? bytes_of(&c, 1) : bytes_of(utf8, sizeof utf8)));
    buf_printf(out, "'%.*s'", (int)quoted.len - 2, quoted.data + 1);
    arena_deinit(&a);
}

/* The byte at hand does not belong here. */
static bool refuse(struct scan *s, const char *where)
{
    if (ended(s)) {
        buf_append_str(s->why, "unexpected EOF");
        return false;
    }
    buf_append_str(s->why, "invalid character ");
    append_character(s->why, next_byte(s));
    buf_printf(s->why, " %s", where);
    return false;
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool is_hex(uint8_t c)
{
    return is_digit(c) || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
}

static bool scan_escape(struct scan *s)
{
    uint8_t c = next_byte(s);

    if (c == 0 || strchr("\"\\/bfnrtu", c) == NULL)
        return refuse(s, "in string escape code");
    s->at++;
    for (int i = 0; c == 'u' && i < 4; i++, s->at++) {
        if (!is_hex(next_byte(s)))
            return refuse(s, "in \\u hexadecimal character escape");
    }
    return true;
}

static void note_not_utf8(struct scan *s, size_t start)
{
    if (s->bad_string == s->in.len)
        s->bad_string = start;
}

/* Behind the quote. */
static bool scan_string(struct scan *s)
{
    size_t start = s->at - 1;
    int more = 0; /* bytes of this character */

    for (uint8_t c = next_byte(s); c != '"'; c = next_byte(s)) {
        if (c < 0x20)
            return refuse(s, "in string literal");
        if ((more > 0) != ((c & 0xc0) == 0x80) || c >= 0xf8)
            note_not_utf8(s, start);
        more = more > 0 ? more - 1 : c >= 0xf0 ? 3 : c >= 0xe0 ? 2 : c >= 0xc0 ? 1 : 0;
        s->at++;
        if (c == '\\' && !scan_escape(s))
            return false;
    }
    if (more > 0)
        note_not_utf8(s, start);
    s->at++;
    return true;
}

static bool scan_digits(struct scan *s, const char *where)
{
    if (!is_digit(next_byte(s)))
        return refuse(s, where);
    while (is_digit(next_byte(s)))
        s->at++;
    return true;
}

static bool scan_number(struct scan *s)
{
    if (next_byte(s) == '-')
        s->at++;
    if (next_byte(s) == '0')
        s->at++; /* nothing may follow it */
    else if (!scan_digits(s, "in numeric literal"))
        return false;
    if (next_byte(s) == '.') {
        s->at++;
        if (!scan_digits(s, "after decimal point in numeric literal"))
            return false;
    }
    if ((next_byte(s) | 0x20) != 'e')
        return true;
    s->at++;
    if (next_byte(s) == '+' || next_byte(s) == '-')
        s->at++;
    return scan_digits(s, "in exponent of numeric literal");
}

static bool scan_word(struct scan *s, const char *word)
{
    char where[64];

    for (const char *p = word; *p != '\0'; p++, s->at++) {
        if (next_byte(s) != (uint8_t)*p) {
            snprintf(where, sizeof where, "in literal %s (expecting '%c')", word, *p);
            return refuse(s, where);
        }
    }
    return true;
}

static bool scan_scalar(struct scan *s)
{
    switch (next_byte(s)) {
    case '"':
        s->at++;
        return scan_string(s);
    case 't':
        return scan_word(s, "true");
    case 'f':
        return scan_word(s, "false");
    case 'n':
        return scan_word(s, "null");
    default:
        if (next_byte(s) != '-' && !is_digit(next_byte(s)))
            return refuse(s, "looking for beginning of value");
        return scan_number(s);
    }
}

static void skip_blanks(struct scan *s)
{
    while (json_is_blank(next_byte(s)))
        s->at++;
}

/* An object is open, or a list: what follows a value in it. */
static bool scan_next(struct scan *s, char open, enum expected *expect)
{
    uint8_t c = next_byte(s);

    if (c != ',')
        return refuse(s, open == '{' ? "after object key:value pair" : "after array element");
    s->at++;
    *expect = open == '{' ? KEY : VALUE;
    return true;
}

static bool scan_key(struct scan *s, enum expected *expect)
{
    if (next_byte(s) != '"')
        return refuse(s, "looking for beginning of object key string");
    s->at++;
    *expect = COLON;
    return scan_string(s);
}

static bool scan_colon(struct scan *s, enum expected *expect)
{
    if (next_byte(s) != ':')
        return refuse(s, "after object key");
    s->at++;
    *expect = VALUE;
    return true;
}

/* Whether the innermost of what is open ends here. */
static bool closes(uint8_t c, char open, enum expected expect)
{
    return open == '{' ? c == '}' && (expect == FIRST_KEY || expect == NEXT)
                       : open == '[' && c == ']' && (expect == FIRST_ELEMENT || expect == NEXT);
}

static bool scan_value(struct scan *s)
{
    char open[JSON_DEPTH_MAX + 1] = {0}; /* from 1 on */
    size_t depth = 0;
    enum expected expect = VALUE;
    bool ok = true;

    while (ok && expect != DONE) {
        uint8_t c;

        skip_blanks(s);
        c = next_byte(s);
        if (closes(c, open[depth], expect)) {
            s->at++;
            expect = --depth == 0 ? DONE : NEXT;
        } else if (expect == NEXT) {
            ok = scan_next(s, open[depth], &expect);
        } else if (expect == KEY || expect == FIRST_KEY) {
            ok = scan_key(s, &expect);
        } else if (expect == COLON) {
            ok = scan_colon(s, &expect);
        } else if ((c == '{' || c == '[') && depth == JSON_DEPTH_MAX) {
            ok = refuse(s, "exceeded max depth");
        } else if (c == '{' || c == '[') {
            open[++depth] = (char)c;
            expect = c == '{' ? FIRST_KEY : FIRST_ELEMENT;
            s->at++;
        } else {
            ok = scan_scalar(s);
            expect = depth == 0 ? DONE : NEXT;
        }
    }
    return ok;
}

bool json_fault(struct bytes in, struct buf *why, size_t *bad_string)
{
    struct scan s = {.in = in, .bad_string = in.len, .why = why};
    bool ok = scan_value(&s);

    *bad_string = s.bad_string;
    return !ok;
}

/* Of the escape \\uXXXX at `at`; 0: there is none. */
static unsigned long unicode_escape(struct bytes token, size_t at)
{
    char digits[5] = "";

    if (at + 6 > token.len || memcmp(token.data + at, "\\u", 2) != 0)
        return 0;
    memcpy(digits, token.data + at + 2, 4);
    return strtoul(digits, NULL, 16);
}

bool json_half_character(struct bytes token, size_t *behind)
{
    for (size_t i = 0; i < token.len; i++) {
        unsigned long first, second;

        if (token.data[i] != '\\')
            continue;
        first = unicode_escape(token, i);
        i++; /* the next may be a backslash that begins nothing */
        if (first < 0xd800 || first > 0xdfff)
            continue;
        second = unicode_escape(token, i + 5);
        if (first > 0xdbff || second < 0xdc00 || second > 0xdfff) {
            *behind = i + 5;
            return true;
        }
        i += 10;
    }
    return false;
}
