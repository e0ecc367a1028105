#include "server/peers/peer_http.h"

enum { VERSION_PARTS = 3, NUMBER_MAX = 1000000 };

static unsigned hex_digit(uint8_t c)
{
    if (c >= '0' && c <= '9')
        return c - (unsigned)'0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - (unsigned)'a' + 10 : 16;
}

bool peer_parse_hex(struct bytes text, uint64_t *out)
{
    uint64_t v = 0;

    for (size_t i = 0; i < text.len; i++) {
        unsigned digit = hex_digit(text.data[i]);
        if (digit == 16 || v >> 60 != 0)
            return false;
        v = v << 4 | digit;
    }
    *out = v;
    return text.len > 0;
}

bool peer_parse_version(struct bytes text, uint32_t *major, uint32_t *minor)
{
    uint32_t parts[VERSION_PARTS] = {0};
    size_t at = 0;

    for (size_t part = 0; part < VERSION_PARTS; part++) {
        size_t digits = 0;
        for (; at < text.len && text.data[at] >= '0' && text.data[at] <= '9'; at++, digits++) {
            parts[part] = parts[part] * 10 + (uint32_t)(text.data[at] - '0');
            if (parts[part] > NUMBER_MAX)
                return false;
        }
        if (digits == 0)
            return false;
        if (part + 1 < VERSION_PARTS && (at == text.len || text.data[at++] != '.'))
            return false;
    }
    if (at < text.len && text.data[at] != '-' && text.data[at] != '+')
        return false;
    *major = parts[0];
    *minor = parts[1];
    return true;
}
