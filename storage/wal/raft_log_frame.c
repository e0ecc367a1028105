#include "storage/wal/raft_log_frame.h"

#include <assert.h>

#include "base/crc32c.h"
#include "base/encoding/varint.h"

enum { WIRE_VARINT = 0, WIRE_BYTES = 2 };
enum { STATE_MARK_FIELD = 100, STATE_MARK_BYTES = 20 };

static size_t field_encode(uint8_t *out, uint32_t number, uint64_t v)
{
    return (size_t)(varint_put(varint_put(out, (uint64_t)number << 3 | WIRE_VARINT), v) - out);
}

static size_t bytes_head_encode(uint8_t *out, uint32_t number, size_t len)
{
    return (size_t)(varint_put(varint_put(out, (uint64_t)number << 3 | WIRE_BYTES), len) - out);
}

/* Takes a varint off the front; only the shortest form counts. */
static bool take_varint(struct bytes *in, uint64_t *out)
{
    uint64_t v = 0;

    if (in->len > 0 && in->data[0] < 0x80) { /* most of them */
        *out = in->data[0];
        *in = bytes_of(in->data + 1, in->len - 1);
        return true;
    }
    for (size_t i = 0; i < in->len && i < 10; i++) {
        uint8_t b = in->data[i];

        if (i == 9 && b > 1)
            return false;
        v |= (uint64_t)(b & 0x7f) << (7 * i);
        if (b < 0x80) {
            if (i > 0 && b == 0)
                return false;
            *in = bytes_of(in->data + i + 1, in->len - i - 1);
            *out = v;
            return true;
        }
    }
    return false;
}

static bool take_tag(struct bytes *in, uint32_t number, unsigned wire)
{
    struct bytes rest = *in;
    uint64_t tag;

    if (!take_varint(&rest, &tag) || tag != ((uint64_t)number << 3 | wire))
        return false;
    *in = rest;
    return true;
}

/* A varint field that must be next. */
static bool take_field(struct bytes *in, uint32_t number, uint64_t *v)
{
    return take_tag(in, number, WIRE_VARINT) && take_varint(in, v);
}

/* A varint field that may be next; missing means zero. False: it is there, and broken. */
static bool take_optional(struct bytes *in, uint32_t number, uint64_t *v)
{
    *v = 0;
    return !take_tag(in, number, WIRE_VARINT) || take_varint(in, v);
}

static bool take_bytes(struct bytes *in, uint32_t number, struct bytes *out)
{
    uint64_t len;

    if (!take_tag(in, number, WIRE_BYTES) || !take_varint(in, &len) || len > in->len)
        return false;
    *out = bytes_of(in->data, (size_t)len);
    *in = bytes_of(in->data + len, in->len - (size_t)len);
    return true;
}

/* --- frames and records --- */

size_t frame_head_encode(uint8_t *out, enum record_type type, uint32_t crc, size_t data_len, size_t *padding)
{
    size_t n = FRAME_LENGTH_BYTES;
    uint64_t length, record;

    n += field_encode(out + n, 1, type);
    n += field_encode(out + n, 2, crc);
    if (data_len > 0)
        n += bytes_head_encode(out + n, 3, data_len);
    record = n - FRAME_LENGTH_BYTES + data_len;
    *padding = (8 - record % 8) % 8;
    length = record;
    if (*padding > 0)
        length |= (uint64_t)(0x80 | *padding) << 56;
    memcpy(out, &length, sizeof length);
    return n;
}

bool frame_length_decode(const uint8_t in[FRAME_LENGTH_BYTES], uint64_t *record_bytes, uint64_t *padding)
{
    uint64_t length, top;

    memcpy(&length, in, sizeof length);
    *record_bytes = length & (UINT64_MAX >> 8);
    *padding = (8 - *record_bytes % 8) % 8;
    top = *padding > 0 ? 0x80 | *padding : 0;
    return length >> 56 == top;
}

err_t record_decode(struct bytes in, struct record *out)
{
    uint64_t type, crc;

    if (!take_field(&in, 1, &type) || type < RECORD_METADATA || type > RECORD_SNAPSHOT)
        return ERR_MALFORMED;
    if (!take_optional(&in, 2, &crc) || crc > UINT32_MAX)
        return ERR_MALFORMED;
    out->type = (enum record_type)type;
    out->crc = (uint32_t)crc;
    out->data = bytes_of(NULL, 0);
    if (in.len > 0 && !take_bytes(&in, 3, &out->data))
        return ERR_MALFORMED;
    return in.len == 0 ? OK : ERR_MALFORMED;
}

uint64_t record_bytes_peek(struct bytes in)
{
    size_t before = in.len;
    uint64_t type, crc, len;

    if (!take_field(&in, 1, &type) || !take_field(&in, 2, &crc))
        return 0;
    if (type == RECORD_CRC) /* has no data, and begins a segment: all in one sector */
        return before - in.len;
    if (!take_tag(&in, 3, WIRE_BYTES) || !take_varint(&in, &len) || len == 0)
        return 0;
    return before - in.len + len;
}

/* --- the data of each kind --- */

size_t entry_head_encode(uint8_t out[ENTRY_HEAD_MAX], const struct raft_log_entry *e)
{
    /* also a zero, as etcd 3.6 did: 3.7.1's dump tool fails without it */
    size_t n = field_encode(out, 1, e->type);

    n += field_encode(out + n, 2, e->term);
    n += field_encode(out + n, 3, e->index);
    if (e->data.len > 0)
        n += bytes_head_encode(out + n, 4, e->data.len);
    assert(n <= ENTRY_HEAD_MAX);
    return n;
}

err_t entry_decode(struct bytes in, struct raft_log_entry *out)
{
    uint64_t type, term, index;
    struct bytes data = {0};

    if (!take_optional(&in, 1, &type) || type > UINT32_MAX)
        return ERR_MALFORMED;
    if (!take_optional(&in, 2, &term) || !take_optional(&in, 3, &index) || index == 0)
        return ERR_MALFORMED;
    if (in.len > 0 && !take_bytes(&in, 4, &data))
        return ERR_MALFORMED;
    if (in.len > 0)
        return ERR_MALFORMED;
    *out = (struct raft_log_entry){.term = term, .index = index, .type = (uint32_t)type, .data = data};
    return OK;
}

static uint32_t state_crc(const uint8_t *data, size_t len, struct frame_place place)
{
    uint64_t where[2] = {place.sequence, place.at};

    return crc32c_update(crc32c_update(0, where, sizeof where), data, len);
}

size_t state_encode(uint8_t out[STATE_BYTES_MAX], const struct raft_hard_state *s, struct state_mark mark,
                    struct frame_place place)
{
    size_t n = field_encode(out, 1, s->term);
    uint32_t crc;

    n += field_encode(out + n, 2, s->vote);
    n += field_encode(out + n, 3, s->commit);
    n += bytes_head_encode(out + n, STATE_MARK_FIELD, STATE_MARK_BYTES);
    memcpy(out + n, &mark.number, 8);
    memcpy(out + n + 8, &mark.synced, 8);
    n += 16;
    crc = state_crc(out, n, place);
    memcpy(out + n, &crc, 4);
    n += 4;
    assert(n <= STATE_BYTES_MAX);
    return n;
}

static bool take_state(struct bytes *in, struct raft_hard_state *s)
{
    return take_optional(in, 1, &s->term) && take_optional(in, 2, &s->vote) && take_optional(in, 3, &s->commit);
}

bool hard_state_decode(struct bytes in, struct raft_hard_state *s)
{
    return take_state(&in, s);
}

err_t state_decode(struct bytes in, struct frame_place place, struct raft_hard_state *s, struct state_mark *mark)
{
    struct bytes whole = in, extra;
    struct raft_hard_state got;
    uint32_t crc;

    if (!take_state(&in, &got))
        return ERR_MALFORMED;
    if (!take_bytes(&in, STATE_MARK_FIELD, &extra) || extra.len != STATE_MARK_BYTES || in.len > 0)
        return ERR_MALFORMED;
    memcpy(&crc, extra.data + 16, 4);
    if (crc != state_crc(whole.data, whole.len - 4, place))
        return ERR_MALFORMED;
    *s = got;
    memcpy(&mark->number, extra.data, 8);
    memcpy(&mark->synced, extra.data + 8, 8);
    return OK;
}

size_t metadata_encode(uint8_t out[METADATA_BYTES_MAX], uint64_t member_id, uint64_t cluster_id)
{
    size_t n = field_encode(out, 1, member_id);

    return n + field_encode(out + n, 2, cluster_id);
}

err_t metadata_decode(struct bytes in, uint64_t *member_id, uint64_t *cluster_id)
{
    uint64_t member, cluster;

    if (!take_optional(&in, 1, &member) || !take_optional(&in, 2, &cluster) || in.len > 0)
        return ERR_MALFORMED;
    *member_id = member;
    *cluster_id = cluster;
    return OK;
}

static size_t ids_encode(uint8_t *out, uint32_t field, const uint64_t *ids, uint32_t count)
{
    size_t n = 0;

    for (uint32_t i = 0; i < count; i++)
        n += field_encode(out + n, field, ids[i]);
    return n;
}

size_t conf_encode(uint8_t *out, const struct raft_conf *c)
{
    size_t n;

    assert(c->voter_count <= ARRAY_LEN(c->voters) && c->learner_count <= ARRAY_LEN(c->learners));
    n = ids_encode(out, 1, c->voters, c->voter_count);
    n += ids_encode(out + n, 2, c->learners, c->learner_count);
    return n + field_encode(out + n, 5, 0); /* auto_leave, which makes etcd see a set message */
}

static bool take_ids(struct bytes *in, uint32_t field, uint64_t *ids, size_t max, uint32_t *count)
{
    uint64_t id;

    for (*count = 0; take_tag(in, field, WIRE_VARINT); ids[(*count)++] = id)
        if (*count == max || !take_varint(in, &id))
            return false;
    return true;
}

/* The fields of a joint configuration are refused: nobody writes them (docs/etcd/raft-wire.md
 * 3.12). */
bool conf_decode(struct bytes in, struct raft_conf *out)
{
    uint64_t auto_leave;

    return take_ids(&in, 1, out->voters, ARRAY_LEN(out->voters), &out->voter_count) &&
           take_ids(&in, 2, out->learners, ARRAY_LEN(out->learners), &out->learner_count) &&
           take_optional(&in, 5, &auto_leave) && auto_leave == 0 && in.len == 0;
}

size_t snapshot_encode(uint8_t out[SNAPSHOT_BYTES_MAX], const struct raft_log_snapshot *s)
{
    uint8_t conf[SNAPSHOT_BYTES_MAX];
    size_t n = field_encode(out, 1, s->index), len;

    n += field_encode(out + n, 2, s->term);
    if (s->index == 0)
        return n;
    len = conf_encode(conf, &s->conf);
    n += bytes_head_encode(out + n, 3, len);
    assert(n + len <= SNAPSHOT_BYTES_MAX);
    memcpy(out + n, conf, len);
    return n + len;
}

err_t snapshot_decode(struct bytes in, struct raft_log_snapshot *out)
{
    struct raft_log_snapshot s = {0};
    struct bytes conf = {0};

    if (!take_optional(&in, 1, &s.index) || !take_optional(&in, 2, &s.term))
        return ERR_MALFORMED;
    if (in.len > 0 && (!take_bytes(&in, 3, &conf) || in.len > 0))
        return ERR_MALFORMED;
    if (!conf_decode(conf, &s.conf))
        return ERR_MALFORMED;
    *out = s;
    return OK;
}
