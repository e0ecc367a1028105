/* method_table -- from the :path of a request to its method, by one hash and one comparison. */
#ifndef ORLOP_SERVER_NET_METHOD_TABLE_H
#define ORLOP_SERVER_NET_METHOD_TABLE_H

#include "base/bytes.h"
#include "server/net/grpc/grpc.h"

struct method_slot {
    char *path; /* "/etcdserverpb.KV/Range", owned */
    size_t path_len, index;
};

struct method_table { /* zeroed = empty */
    const struct grpc_method *methods;
    size_t method_count, mask; /* slots are mask + 1, or none */
    struct method_slot *slots;
};

/* Borrows `methods`. */
void method_table_init(struct method_table *t, const struct grpc_method *methods, size_t count);
void method_table_deinit(struct method_table *t);
const struct grpc_method *method_table_find(const struct method_table *t, struct bytes path);
bool method_table_has_service(const struct method_table *t, struct bytes service);

#endif
