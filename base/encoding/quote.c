#include "base/encoding/quote.h"

#include <stdlib.h>

#include "base/encoding/printable.h"
#include "base/utf8.h"

static const char escaped[] = "\a\b\f\n\r\t\v\"\\", letters[] = "abfnrtv\"\\";

enum { NO_BREAK_SPACE = 0xa0 }; /* Go escapes it, because it looks like a space */

void quote_append(struct buf *out, struct bytes text)
{
    buf_append_byte(out, '"');
    for (size_t at = 0; at < text.len;) {
        const uint8_t *const p = text.data + at;
        const char *const found = memchr(escaped, *p, strlen(escaped));
        const size_t len = utf8_length(p, text.len - at);

        if (found != NULL)
            buf_append(out, (char[]){'\\', letters[found - escaped]}, 2);
        else if (printable_length(p, text.len - at) > 0 && utf8_decode(p, len) != NO_BREAK_SPACE)
            buf_append(out, p, len);
        else if (len > 1)
            buf_printf(out, "\\u%04x", utf8_decode(p, len));
        else
            buf_printf(out, "\\x%02x", *p);
        at += len ?: 1;
    }
    buf_append_byte(out, '"');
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
