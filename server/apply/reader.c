#include "server/apply/reader.h"

enum { ROW_COST_BYTES = 512 }; /* stepping to a row takes about as long as reading this much */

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
        return kv_view_get(r->view, key, 0, arena, out);
    return kv_txn_get(r->txn, key, value, arena, out);
}

static err_t visit_scan(const struct reader *r, struct kv_scan *scan, const struct kv_visit *v)
{
    struct kv_pair p;
    err_t err;

    for (size_t visited = 1; (err = kv_scan_next(scan, &p)) == OK; visited++) {
        if (r->scan_budget != NULL && (*r->scan_budget -= (int64_t)(ROW_COST_BYTES + p.key.len + p.value.len)) < 0)
            return ERR_BUSY;
        err = v->each(v->ctx, &p);
        if (err != OK)
            return err;
        if (visited == v->limit)
            return kv_scan_check(scan, p.key);
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t reader_visit(const struct reader *r, struct kv_range range, int64_t rev, const struct kv_visit *v, int64_t *count)
{
    struct kv_scan *scan;
    err_t err;

    if (rev < 0)
        rev = 0;
    if (r->txn != NULL)
        return kv_txn_visit(r->txn, range, rev, v, count);
    err = kv_view_count(r->view, range, rev, count);
    if (err != OK)
        return err;
    err = kv_scan_open(r->view, range, rev, v->values, &scan);
    if (err != OK)
        return err;
    err = visit_scan(r, scan, v);
    kv_scan_close(scan);
    return err;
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
