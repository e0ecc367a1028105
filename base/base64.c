#include "base/base64.h"

enum { /* the alphabets that contain a character */
       STANDARD = 0x40,
       FOR_URLS = 0x80,
       BOTH = STANDARD | FOR_URLS,
};

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

uint8_t *base64_encode(struct bytes in, uint8_t *out)
{
    const uint8_t *p = in.data, *end = in.data + in.len;
    uint32_t three;

    for (; end - p >= 3; p += 3) {
        three = (uint32_t)p[0] << 16 | (uint32_t)p[1] << 8 | p[2];
        *out++ = (uint8_t)letters[three >> 18];
        *out++ = (uint8_t)letters[three >> 12 & 63];
        *out++ = (uint8_t)letters[three >> 6 & 63];
        *out++ = (uint8_t)letters[three & 63];
    }
    if (p == end)
        return out;
    three = (uint32_t)p[0] << 16 | (end - p == 2 ? (uint32_t)p[1] << 8 : 0);
    *out++ = (uint8_t)letters[three >> 18];
    *out++ = (uint8_t)letters[three >> 12 & 63];
    *out++ = end - p == 2 ? (uint8_t)letters[three >> 6 & 63] : '=';
    *out++ = '=';
    return out;
}

/* Each character's value, and the alphabets that contain it. */
static const uint8_t values[256] = {
    ['A'] = BOTH | 0,     ['B'] = BOTH | 1,  ['C'] = BOTH | 2,      ['D'] = BOTH | 3,      ['E'] = BOTH | 4,
    ['F'] = BOTH | 5,     ['G'] = BOTH | 6,  ['H'] = BOTH | 7,      ['I'] = BOTH | 8,      ['J'] = BOTH | 9,
    ['K'] = BOTH | 10,    ['L'] = BOTH | 11, ['M'] = BOTH | 12,     ['N'] = BOTH | 13,     ['O'] = BOTH | 14,
    ['P'] = BOTH | 15,    ['Q'] = BOTH | 16, ['R'] = BOTH | 17,     ['S'] = BOTH | 18,     ['T'] = BOTH | 19,
    ['U'] = BOTH | 20,    ['V'] = BOTH | 21, ['W'] = BOTH | 22,     ['X'] = BOTH | 23,     ['Y'] = BOTH | 24,
    ['Z'] = BOTH | 25,    ['a'] = BOTH | 26, ['b'] = BOTH | 27,     ['c'] = BOTH | 28,     ['d'] = BOTH | 29,
    ['e'] = BOTH | 30,    ['f'] = BOTH | 31, ['g'] = BOTH | 32,     ['h'] = BOTH | 33,     ['i'] = BOTH | 34,
    ['j'] = BOTH | 35,    ['k'] = BOTH | 36, ['l'] = BOTH | 37,     ['m'] = BOTH | 38,     ['n'] = BOTH | 39,
    ['o'] = BOTH | 40,    ['p'] = BOTH | 41, ['q'] = BOTH | 42,     ['r'] = BOTH | 43,     ['s'] = BOTH | 44,
    ['t'] = BOTH | 45,    ['u'] = BOTH | 46, ['v'] = BOTH | 47,     ['w'] = BOTH | 48,     ['x'] = BOTH | 49,
    ['y'] = BOTH | 50,    ['z'] = BOTH | 51, ['0'] = BOTH | 52,     ['1'] = BOTH | 53,     ['2'] = BOTH | 54,
    ['3'] = BOTH | 55,    ['4'] = BOTH | 56, ['5'] = BOTH | 57,     ['6'] = BOTH | 58,     ['7'] = BOTH | 59,
    ['8'] = BOTH | 60,    ['9'] = BOTH | 61, ['+'] = STANDARD | 62, ['/'] = STANDARD | 63, ['-'] = FOR_URLS | 62,
    ['_'] = FOR_URLS | 63};

static bool decode_letters(struct bytes text, uint8_t *out, size_t *len)
{
    const uint8_t *p = text.data, *end = text.data + text.len;
    uint8_t *to = out, who = BOTH, a, b, c, d;

    for (; end - p >= 4; p += 4) {
        a = values[p[0]], b = values[p[1]], c = values[p[2]], d = values[p[3]];
        who &= a & b & c & d;
        *to++ = (uint8_t)(a << 2 | (b & 63) >> 4);
        *to++ = (uint8_t)(b << 4 | (c & 63) >> 2);
        *to++ = (uint8_t)(c << 6 | (d & 63));
    }
    if (end - p >= 2) {
        a = values[p[0]], b = values[p[1]];
        who &= a & b;
        *to++ = (uint8_t)(a << 2 | (b & 63) >> 4);
        if (end - p == 3) {
            c = values[p[2]];
            who &= c;
            *to++ = (uint8_t)(b << 4 | (c & 63) >> 2);
        }
    }
    *len = (size_t)(to - out);
    return end - p != 1 && (who & BOTH) != 0;
}

static bool is_line_end(uint8_t b)
{
    return b == '\r' || b == '\n';
}

static bool has_line_end(struct bytes text)
{
    return text.len > 0 && (memchr(text.data, '\n', text.len) != NULL || memchr(text.data, '\r', text.len) != NULL);
}

/* The length of the whole text, including line breaks, decides whether padding is required. */
static struct bytes without_padding(struct bytes text, bool padded)
{
    if (padded && text.len > 0 && text.len % 4 == 0 && text.data[text.len - 1] == '=')
        text.len -= text.data[text.len - 2] == '=' ? 2 : 1;
    return text;
}

bool base64_decode(struct bytes text, uint8_t *out, size_t *len)
{
    bool padded = text.len % 4 == 0;
    size_t n = 0;

    if (has_line_end(text)) {
        for (size_t i = 0; i < text.len; i++) {
            if (!is_line_end(text.data[i]))
                out[n++] = text.data[i];
        }
        text = bytes_of(out, n);
    }
    if (padded && text.len % 4 != 0)
        return false;
    return decode_letters(without_padding(text, padded), out, len);
}
