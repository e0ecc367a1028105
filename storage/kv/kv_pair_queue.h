/* kv_pair_queue -- copies of pairs in one buffer, first in, first out. A copy of the struct reads them independently. */
#ifndef ORLOP_STORAGE_KV_PAIR_QUEUE_H
#define ORLOP_STORAGE_KV_PAIR_QUEUE_H

#include "storage/kv/kv_store.h"

struct kv_pair_queue {
    struct buf buf; /* the first pair begins at `at` */
    size_t at;
    uint64_t count; /* that are left */
};

static inline void kv_pair_queue_add(struct kv_pair_queue *k, const struct kv_pair *p)
{
    buf_append(&k->buf, p, sizeof *p);
    buf_append_bytes(&k->buf, p->key);
    buf_append_bytes(&k->buf, p->value);
    k->count++;
}

/* There must be one. It borrows from the buffer. */
static inline struct kv_pair kv_pair_queue_take(struct kv_pair_queue *k)
{
    struct kv_pair p;

    memcpy(&p, k->buf.data + k->at, sizeof p);
    p.key.data = k->buf.data + k->at + sizeof p;
    p.value.data = p.key.data + p.key.len;
    k->at += sizeof p + p.key.len + p.value.len;
    k->count--;
    return p;
}

#endif
