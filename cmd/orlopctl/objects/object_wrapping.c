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

/* `packed` begins with the plain length. NULL data: it is malformed. */
static struct bytes inflated(struct arena *arena, struct bytes packed)
{
    enum { PLAIN_BYTES_MAX = 32 << 20 }; /* ten times the API server's limit for a request */
    uint64_t len;
    uint8_t *plain;
    const char *why;

    if (wire_read_varint(&packed, &len, &why) != OK || len == 0 || len > PLAIN_BYTES_MAX)
        return (struct bytes){0};
    plain = arena_alloc(arena, (size_t)len);
    return inflate_exactly(packed, plain, (size_t)len) ? bytes_of(plain, (size_t)len) : (struct bytes){0};
}

struct bytes object_plain(struct arena *arena, struct bytes value)
{
    enum { ALGORITHM_AT = 4, CRC_AT = 5, PAYLOAD_AT = 9 };
    enum { STORED, DEFLATE };
    struct bytes payload;
    uint32_t crc;

    if (value.len <= PAYLOAD_AT || !bytes_start_with(value, BYTES_LIT("\0k8s")) || value.data[ALGORITHM_AT] > DEFLATE)
        return value;
    memcpy(&crc, value.data + CRC_AT, sizeof crc);
    payload = bytes_of(value.data + PAYLOAD_AT, value.len - PAYLOAD_AT);
    if (crc != crc32c_update(crc32c_update(0, value.data, CRC_AT), payload.data, payload.len))
        return value;
    if (value.data[ALGORITHM_AT] != STORED)
        payload = inflated(arena, payload);
    return payload.data != NULL ? payload : value;
}

bool object_is_cbor(struct bytes plain)
{
    return bytes_start_with(plain, BYTES_LIT("\xd9\xd9\xf7")); /* the tag of self-described CBOR, RFC 8949 3.4.6 */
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
