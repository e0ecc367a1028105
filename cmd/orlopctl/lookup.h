/* lookup -- reads many single keys, in read-only transactions. Those need no fsync, and one request serves many keys. */
#ifndef ORLOP_CMD_ORLOPCTL_LOOKUP_H
#define ORLOP_CMD_ORLOPCTL_LOOKUP_H

#include "cmd/orlopctl/ctl.h"

struct lookup {
    struct ctl *c;
    struct orlop_client *client;
    size_t ops_max;
    bool omits_values;
    size_t step; /* private: keys in the next request; starts zeroed */
};

/* `kv` is the pair of keys[index] until the function returns, or NULL if that key is missing. */
typedef void lookup_fn(void *ctx, size_t index, const struct orlop_kv *kv);

/* Calls `each` for the keys in their order. Returns NULL, or why it has stopped: "cannot read KEY: ...". */
const char *lookup_keys(struct lookup *l, const struct bytes *keys, size_t count, lookup_fn *each, void *ctx);

#endif
