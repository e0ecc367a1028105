#include "base/utf8.h"

size_t utf8_length(const uint8_t *const p, const size_t left)
{
    const size_t n = p[0] < 0x80                   ? 1
                     : p[0] >= 0xc2 && p[0] < 0xe0 ? 2
                     : p[0] >= 0xe0 && p[0] < 0xf0 ? 3
                     : p[0] >= 0xf0 && p[0] < 0xf5 ? 4
                                                   : 0;

    if (n == 0 || n > left)
        return 0;
    for (size_t i = 1; i < n; i++) {
        if ((p[i] & 0xc0) != 0x80)
            return 0;
    }
    if ((p[0] == 0xe0 && p[1] < 0xa0) || (p[0] == 0xed && p[1] >= 0xa0) || (p[0] == 0xf0 && p[1] < 0x90) ||
        (p[0] == 0xf4 && p[1] >= 0x90))
        return 0;
    return n;
}

/* `*p` is ASCII. Eight bytes if they all are, or else one. */
static size_t ascii_length(const uint8_t *p, size_t left)
{
    uint64_t word;

    if (left < sizeof word)
        return 1;
    memcpy(&word, p, sizeof word);
    return (word & UINT64_MAX / 255 * 0x80) == 0 ? sizeof word : 1;
}

bool utf8_is_valid(const struct bytes text)
{
    for (size_t at = 0, n; at < text.len; at += n) {
        n = text.data[at] < 0x80 ? ascii_length(text.data + at, text.len - at)
                                 : utf8_length(text.data + at, text.len - at);
        if (n == 0)
            return false;
    }
    return true;
}

uint32_t utf8_decode(const uint8_t *p, size_t len)
{
    uint32_t point = len == 1 ? p[0] : p[0] & 0x7fU >> len;

    for (size_t i = 1; i < len; i++)
        point = point << 6 | (p[i] & 0x3fU);
    return point;
}

void utf8_append(struct buf *out, uint32_t point)
{
    static const uint8_t first[] = {0, 0xc0, 0xe0, 0xf0};
    int more = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);

    buf_append_byte(out, (uint8_t)(first[more] | point >> 6 * more));
    while (more-- > 0)
        buf_append_byte(out, (uint8_t)(0x80 | (point >> 6 * more & 0x3f)));
}
