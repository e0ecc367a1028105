#include "base/utf8.h"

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

void utf8_append(struct buf *out, uint32_t point)
{
    static const uint8_t first[] = {0, 0xc0, 0xe0, 0xf0};
    int more = (point >= 0x80) + (point >= 0x800) + (point >= 0x10000);

    buf_append_byte(out, (uint8_t)(first[more] | point >> 6 * more));
    while (more-- > 0)
        buf_append_byte(out, (uint8_t)(0x80 | (point >> 6 * more & 0x3f)));
}
