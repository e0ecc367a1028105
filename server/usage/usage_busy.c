#include "server/usage/usage_busy.h"

enum { BYTES_PER_WRITE = 1024 }; /* so much history weighs as much as one write */

static struct usage_busy_slot *slot_for(struct usage_busy *b, struct bytes prefix, uint64_t hash)
{
    struct usage_busy_slot *lightest = b->slots;

    for (struct usage_busy_slot *s = b->slots; s < b->slots + b->count; s++) {
        if (s->hash == hash && bytes_eq(bytes_of(s->prefix, s->prefix_len), prefix))
            return s;
        lightest = s->weight < lightest->weight ? s : lightest;
    }
    if (b->count < USAGE_BUSY_MAX)
        lightest = &b->slots[b->count++];
    lightest->hash = hash;
    lightest->writes = lightest->history_bytes = 0;
    lightest->prefix_len = prefix.len;
    if (prefix.len > 0)
        memcpy(lightest->prefix, prefix.data, prefix.len);
    return lightest;
}

void usage_busy_add(struct usage_busy *b, struct bytes prefix, uint64_t hash, uint64_t writes, uint64_t history_bytes)
{
    struct usage_busy_slot *s;

    if (prefix.len > USAGE_PREFIX_BYTES_MAX)
        return;
    s = slot_for(b, prefix, hash);
    s->weight += writes + history_bytes / BYTES_PER_WRITE;
    s->writes += writes;
    s->history_bytes += history_bytes;
}

void usage_busy_age(struct usage_busy *b)
{
    for (size_t i = 0; i < b->count; i++)
        b->slots[i].weight /= 2;
}
