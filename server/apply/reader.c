#include "server/apply/reader.h"

int64_t reader_revision(const struct reader *r)
{
    return r->view != NULL ? kv_view_revision(r->view) : kv_txn_rev(r->txn);
}

int64_t reader_compact_rev(const struct reader *r)
{
    return r->view != NULL ? kv_view_compact_rev(r->view) : kv_run_compact_rev(r->txn->store);
}

err_t reader_get(const struct reader *r, struct bytes key, bool value, struct arena *arena, struct kv_pair *out)
{
    if (r->view != NULL)
        return kv_view_find(r->view, key, 0, value, arena, out);
    return kv_txn_get(r->txn, key, value, arena, out);
}

err_t reader_visit(const struct reader *r, struct kv_range range, int64_t rev, struct kv_visit v, int64_t *count)
{
    v.budget = r->scan_budget;
    return r->txn != NULL ? kv_txn_visit(r->txn, range, rev, &v, count) : kv_view_visit(r->view, range, rev, &v, count);
}

struct kv_values reader_values(const struct reader *r)
{
    return r->txn != NULL ? kv_txn_values(r->txn) : kv_view_values(r->view);
}

struct kv_range range_of(ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    return (struct kv_range){.key = pb_bytes(key), .end = pb_bytes(end)};
}

struct wire_kv wire_of_pair(const struct kv_pair *p)
{
    return (struct wire_kv){.key = p->key,
                            .value = p->value,
                            .create_revision = p->create_rev,
                            .mod_revision = p->mod_rev,
                            .version = p->version,
                            .lease = p->lease};
}
