#include "server/node/lineage.h"

enum { WORD_BYTES = 8, HEAD_BYTES = 4 * WORD_BYTES };

static void append_word(struct buf *out, uint64_t word)
{
    uint8_t encoded[WORD_BYTES];

    be64_encode(encoded, word);
    buf_append(out, encoded, sizeof encoded);
}

static bool contains(struct bytes ids, uint64_t id)
{
    for (size_t at = 0; at < ids.len; at += WORD_BYTES)
        if (be64_decode(ids.data + at) == id)
            return true;
    return false;
}

void lineage_encode(const struct cluster_info *c, uint64_t sender, uint64_t expected, struct buf *out)
{
    append_word(out, sender);
    append_word(out, expected);
    append_word(out, c->recovered);
    append_word(out, c->member_count);
    for (size_t i = 0; i < c->member_count; i++)
        append_word(out, c->members[i].id);
    for (size_t i = 0; i < c->removed_count; i++)
        append_word(out, c->removed[i]);
}

bool lineage_decode(struct bytes message, struct lineage *out)
{
    struct lineage l;

    if (message.len < HEAD_BYTES || message.len % WORD_BYTES != 0 ||
        be64_decode(message.data + 24) > (message.len - HEAD_BYTES) / WORD_BYTES)
        return false;
    l = (struct lineage){.sender = be64_decode(message.data),
                         .expected = be64_decode(message.data + 8),
                         .recovered = be64_decode(message.data + 16) != 0,
                         .members =
                             bytes_of(message.data + HEAD_BYTES, (size_t)be64_decode(message.data + 24) * WORD_BYTES)};
    l.removed = bytes_of(l.members.data + l.members.len, message.len - HEAD_BYTES - l.members.len);
    if (!contains(l.members, l.sender))
        return false;
    *out = l;
    return true;
}

enum lineage_order lineage_compare(const struct cluster_info *own, const struct lineage *other)
{
    if (cluster_info_member(own, other->sender) != NULL || cluster_info_was_removed(own, other->sender))
        return LINEAGE_SAME;
    if (own->recovered && !other->recovered)
        return LINEAGE_REPLACED;
    for (size_t i = 0; i < own->removed_count; i++)
        if (!contains(other->removed, own->removed[i]))
            return LINEAGE_UNRELATED;
    for (size_t i = 0; i < own->member_count; i++)
        if (!contains(other->members, own->members[i].id) && !contains(other->removed, own->members[i].id))
            return LINEAGE_UNRELATED;
    return LINEAGE_LATER;
}
