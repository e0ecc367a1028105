/* kept_pairs -- a queue of copies of pairs, in one buffer. A list keeps what its sizing pass has scanned, so that it need
 * not scan that again to send it. */
#ifndef ORLOP_SERVER_RPC_KEPT_PAIRS_H
#define ORLOP_SERVER_RPC_KEPT_PAIRS_H

#include "storage/kv/kv_store.h"

struct kept_pairs {
    struct buf buf; /* the first pair begins at `at` */
    size_t at;
    uint64_t count; /* that are left */
};

static inline void kept_pairs_add(struct kept_pairs *k, const struct kv_pair *p)
{
    buf_append(&k->buf, p, sizeof *p);
    buf_append_bytes(&k->buf, p->key);
    buf_append_bytes(&k->buf, p->value);
    k->count++;
}

/* There must be one. It borrows from the buffer. */
static inline struct kv_pair kept_pairs_take(struct kept_pairs *k)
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
