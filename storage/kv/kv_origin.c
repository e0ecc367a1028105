#include "storage/kv/kv_origin.h"

#define ROW_KEY   BYTES_LIT("origin")
#define RAISE_KEY BYTES_LIT("raised")
enum { REQUIRED_BYTES = 40, ROW_BYTES = 41, RAISE_BYTES = 16 };

static struct bytes encode(const struct kv_origin *o, uint8_t row[ROW_BYTES])
{
    be64_encode(row, o->kind);
    be64_encode(row + 8, o->cluster);
    be64_encode(row + 16, o->index);
    be64_encode(row + 24, o->revision);
    be64_encode(row + 32, o->first_revision);
    row[40] = o->leader_rises;
    return bytes_of(row, ROW_BYTES);
}

err_t kv_origin_load(struct kv_load *l, const struct kv_origin *o)
{
    uint8_t row[ROW_BYTES];

    return kv_load_meta(l, KV_META_LOCAL, ROW_KEY, encode(o, row));
}

void kv_origin_put(struct kv_store *s, const struct kv_origin *o)
{
    uint8_t row[ROW_BYTES];

    kv_run_meta_put(s, KV_META_LOCAL, ROW_KEY, encode(o, row));
}

static bool take_row(void *ctx, struct bytes key, struct bytes value)
{
    const uint8_t *row = value.data;

    if (bytes_eq(key, ROW_KEY) && value.len >= REQUIRED_BYTES && be64_decode(row) <= KV_ORIGIN_FORCED)
        *(struct kv_origin *)ctx = (struct kv_origin){(enum kv_origin_kind)be64_decode(row),
                                                      be64_decode(row + 8),
                                                      be64_decode(row + 16),
                                                      be64_decode(row + 24),
                                                      be64_decode(row + 32),
                                                      value.len >= ROW_BYTES && row[40] != 0};
    return true;
}

err_t kv_origin_get(struct kv_view *v, struct kv_origin *out)
{
    struct kv_origin found = {0};
    const err_t err = kv_view_meta_scan(v, KV_META_LOCAL, ROW_KEY, take_row, &found);

    if (err == OK)
        *out = found;
    return err;
}

void kv_raise_put(struct kv_store *s, struct kv_raise raise)
{
    uint8_t row[RAISE_BYTES];

    be64_encode(row, raise.from);
    be64_encode(row + 8, raise.to);
    kv_run_meta_put(s, KV_META_LOCAL, RAISE_KEY, bytes_of(row, sizeof row));
}

static bool take_raise(void *ctx, struct bytes key, struct bytes value)
{
    if (bytes_eq(key, RAISE_KEY) && value.len >= RAISE_BYTES)
        *(struct kv_raise *)ctx = (struct kv_raise){be64_decode(value.data), be64_decode(value.data + 8)};
    return true;
}

err_t kv_raise_get(struct kv_view *v, struct kv_raise *out)
{
    *out = (struct kv_raise){0};
    return kv_view_meta_scan(v, KV_META_LOCAL, RAISE_KEY, take_raise, out);
}
