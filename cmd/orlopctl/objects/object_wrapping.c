#include "cmd/orlopctl/objects/object_wrapping.h"

#include <ctype.h>
#include <zlib.h>

#include "base/crc32c.h"
#include "proto/wire.h"

static bool inflate_exactly(struct bytes packed, uint8_t *out, size_t len)
{
    z_stream z = {.next_in = (uint8_t *)(uintptr_t)packed.data,
                  .avail_in = (uInt)packed.len,
                  .next_out = out,
                  .avail_out = (uInt)len};
    const bool is_complete = inflateInit2(&z, -MAX_WBITS) == Z_OK && inflate(&z, Z_FINISH) == Z_STREAM_END;

    inflateEnd(&z);
    return is_complete && z.avail_out == 0;
}

struct bytes object_plain(struct arena *arena, struct bytes value)
{
    enum { PLAIN_BYTES_MAX = 32 << 20 }; /* ten times the API server's limit for a request */
    const struct bytes magic = BYTES_LIT("\0k8s\1");
    struct bytes rest;
    uint32_t crc;
    uint64_t len;
    uint8_t *plain;
    const char *why;

    if (value.len <= magic.len + sizeof crc || !bytes_start_with(value, magic))
        return value;
    memcpy(&crc, value.data + magic.len, sizeof crc);
    rest = bytes_of(value.data + magic.len + sizeof crc, value.len - magic.len - sizeof crc);
    if (crc != crc32c_update(crc32c_update(0, magic.data, magic.len), rest.data, rest.len) ||
        wire_read_varint(&rest, &len, &why) != OK || len == 0 || len > PLAIN_BYTES_MAX)
        return value;
    plain = arena_alloc(arena, (size_t)len);
    return inflate_exactly(rest, plain, (size_t)len) ? bytes_of(plain, (size_t)len) : value;
}

/* Narrow, so that ciphertext is seldom taken for a part of a name. */
static bool continues_key_name(uint8_t byte)
{
    return byte < 128 && (isalnum(byte) || (byte != 0 && strchr("+-./_", byte) != NULL));
}

struct bytes object_encryption_key(struct bytes value)
{
    enum { FIELDS = 5 }; /* each ends with a colon; the last is the key's name, which may have more colons */
    size_t len = 0, fields = 0;

    if (!bytes_start_with(value, BYTES_LIT("k8s:enc:")))
        return (struct bytes){0};
    for (size_t i = 0; i < value.len && value.data[i] >= ' '; i++) {
        if (value.data[i] == ':' && (fields < FIELDS || i > len + 1)) {
            len = i;
            fields++;
        } else if (fields >= FIELDS && !continues_key_name(value.data[i])) {
            break;
        }
    }
    return bytes_of(value.data, len);
}
