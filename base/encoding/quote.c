#include "base/encoding/quote.h"

#include <stdlib.h>

#include "base/encoding/plain_ascii.h"
#include "base/encoding/visible.h"
#include "base/min.h"
#include "base/utf8.h"

static const char escaped[] = "\a\b\f\n\r\t\v\"\\", letters[] = "abfnrtv\"\\";

enum {
    HEX_BYTES = 4, /* \x61; no byte takes more, also as part of a character */
    CHARACTER_BYTES_MAX = 4,
    PART_BYTES = 32, /* after a byte that is not plain, this many are looked up one by one */
};

/* How each byte is written if it is no part of a longer character. A table needs no branch, which binary values would
 * make unpredictable. */
struct spelling {
    uint8_t text[HEX_BYTES];
    uint32_t len;
};

#define DIGIT(n)    ((n) < 10 ? '0' + (n) : 'a' - 10 + (n))
#define IS_PLAIN(c) ((c) >= ' ' && (c) <= '~' && (c) != '"' && (c) != '\\')
#define LETTER(c)                                                                                                      \
    ((c) == '\a'   ? 'a'                                                                                               \
     : (c) == '\b' ? 'b'                                                                                               \
     : (c) == '\f' ? 'f'                                                                                               \
     : (c) == '\n' ? 'n'                                                                                               \
     : (c) == '\r' ? 'r'                                                                                               \
     : (c) == '\t' ? 't'                                                                                               \
     : (c) == '\v' ? 'v'                                                                                               \
     : (c) == '"'  ? '"'                                                                                               \
     : (c) == '\\' ? '\\'                                                                                              \
                   : 'x')
#define SPELL_1(c)                                                                                                     \
    {{IS_PLAIN(c) ? (c) : '\\', LETTER(c), DIGIT((c) / 16), DIGIT((c) % 16)},                                          \
     IS_PLAIN(c)        ? 1                                                                                            \
     : LETTER(c) != 'x' ? 2                                                                                            \
                        : HEX_BYTES}
#define SPELL_4(c)  SPELL_1(c), SPELL_1((c) + 1), SPELL_1((c) + 2), SPELL_1((c) + 3)
#define SPELL_16(c) SPELL_4(c), SPELL_4((c) + 4), SPELL_4((c) + 8), SPELL_4((c) + 12)
#define SPELL_64(c) SPELL_16(c), SPELL_16((c) + 16), SPELL_16((c) + 32), SPELL_16((c) + 48)
static const struct spelling spellings[256] = {SPELL_64(0), SPELL_64(64), SPELL_64(128), SPELL_64(192)};

/* The last two bytes of every spelling are the byte's digits. */
static uint8_t *put_digits(uint8_t *to, uint8_t byte)
{
    return mempcpy(to, spellings[byte].text + 2, 2);
}

static uint8_t *put_escape(uint8_t *to, uint32_t point)
{
    if (point > UINT16_MAX)
        to = put_digits(mempcpy(to, "\\U00", 4), (uint8_t)(point >> 16));
    else
        to = mempcpy(to, "\\u", 2);
    return put_digits(put_digits(to, (uint8_t)(point >> 8)), (uint8_t)point);
}

/* The valid character of `len` bytes at `p`, which is not ASCII. */
static uint8_t *put_character(uint8_t *to, const uint8_t *p, size_t len)
{
    const uint32_t point = utf8_decode(p, len);

    if (!visible_is_point(point))
        return put_escape(to, point);
    for (size_t i = 0; i < len; i++)
        *to++ = p[i];
    return to;
}

/* Appends about PART_BYTES of the text from `at` on, and returns where it has stopped. */
static size_t append_part(struct buf *out, struct bytes text, size_t at)
{
    const size_t end = min_size(text.len, at + PART_BYTES);
    uint8_t *const begin = buf_reserve(out, (size_t)HEX_BYTES * (PART_BYTES + CHARACTER_BYTES_MAX)), *to = begin;

    while (at < end) {
        const uint8_t *const p = text.data + at;
        const unsigned pair = (unsigned)p[0] << 8 | p[at + 1 < text.len];
        const size_t len = (pair & 0xc0c0) == 0xc080 ? utf8_length(p, text.len - at) : 0;

        if (len > 0) {
            to = put_character(to, p, len);
            at += len;
        } else {
            memcpy(to, spellings[*p].text, HEX_BYTES);
            to += spellings[*p].len;
            at++;
        }
    }
    buf_advance(out, (size_t)(to - begin));
    return at;
}

void quote_append(struct buf *out, struct bytes text)
{
    buf_append_byte(out, '"');
    for (size_t at = 0; at < text.len;) {
        const size_t plain = plain_ascii_skip(text.data + at, text.len - at);

        buf_append(out, text.data + at, plain);
        at = append_part(out, text, at + plain);
    }
    buf_append_byte(out, '"');
}

void quote_append_hex(struct buf *out, struct bytes text)
{
    uint8_t *to;

    if (text.len == 0)
        return;
    to = buf_reserve(out, HEX_BYTES * text.len);
    for (size_t i = 0; i < text.len; i++)
        to = put_digits(mempcpy(to, "\\x", 2), text.data[i]);
    buf_advance(out, HEX_BYTES * text.len);
}

static bool read_digits(const char **text, size_t count, int base, uint32_t *out)
{
    char digits[9] = "";

    memcpy(digits, *text, strnlen(*text, count));
    if (strspn(digits, base == 8 ? "01234567" : "0123456789abcdefABCDEF") != count)
        return false;
    *text += count;
    *out = (uint32_t)strtoul(digits, NULL, base);
    return true;
}

/* `*text` follows the backslash. */
static bool read_escape(const char **text, struct buf *out)
{
    const char kind = **text;
    const char *const found = memchr(letters, kind, strlen(letters));
    uint32_t n;

    if (found != NULL) {
        ++*text;
        buf_append_byte(out, (uint8_t)escaped[found - letters]);
        return true;
    }
    if (kind == 'u' || kind == 'U') {
        ++*text;
        if (!read_digits(text, kind == 'u' ? 4 : 8, 16, &n) || n > 0x10ffff || (n >= 0xd800 && n <= 0xdfff))
            return false;
        utf8_append(out, n);
        return true;
    }
    *text += kind == 'x';
    if (!(kind == 'x' ? read_digits(text, 2, 16, &n) : read_digits(text, 3, 8, &n)) || n > 0xff)
        return false;
    buf_append_byte(out, (uint8_t)n);
    return true;
}

bool quote_read(const char **text, struct buf *out)
{
    const char *at = *text;

    if (*at++ != '"')
        return false;
    while (*at != '"') {
        const size_t plain = strcspn(at, "\"\\");

        buf_append(out, at, plain);
        at += plain;
        if (*at == '\0' || (*at == '\\' && (at++, !read_escape(&at, out))))
            return false;
    }
    *text = at + 1;
    return true;
}
