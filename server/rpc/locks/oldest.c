#include "server/rpc/locks/oldest.h"

enum { KEYS_PER_STEP = 2000 }; /* about a millisecond */

/* The last byte is a slash, never 0xff, so incrementing it gives the end of the range. */
struct kv_range oldest_range(struct bytes prefix, struct buf *end)
{
    buf_clear(end);
    buf_append_bytes(end, prefix);
    end->data[end->len - 1]++;
    return (struct kv_range){prefix, buf_bytes(end)};
}

err_t oldest_start(struct oldest *o, struct kv_view *view, struct bytes prefix, int64_t rev, int64_t than)
{
    struct buf end = {0};
    err_t err;

    oldest_deinit(o);
    err = kv_scan_open(view, oldest_range(prefix, &end), rev, false, &o->scan);
    buf_deinit(&end);
    o->rev = rev == 0 ? kv_view_revision(view) : rev;
    o->than = than;
    return err;
}

static bool is_wanted(const struct oldest *o, int64_t created)
{
    if (o->than != 0)
        return created < o->than && created > o->created;
    return o->created == 0 || created < o->created;
}

err_t oldest_step(struct oldest *o, bool *done)
{
    struct kv_pair p;
    err_t err = OK;

    *done = false;
    for (int i = 0; i < KEYS_PER_STEP && err == OK; i++) {
        err = kv_scan_next(o->scan, &p);
        if (err != OK || !is_wanted(o, p.create_rev))
            continue;
        o->created = p.create_rev;
        buf_clear(&o->key);
        buf_append_bytes(&o->key, p.key);
    }
    if (err == OK)
        return OK;
    *done = true;
    kv_scan_close(o->scan);
    o->scan = NULL;
    return err == ERR_NOT_FOUND ? OK : err;
}

void oldest_deinit(struct oldest *o)
{
    kv_scan_close(o->scan);
    buf_deinit(&o->key);
    *o = (struct oldest){0};
}
