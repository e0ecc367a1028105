/* Values from their records in `history`: those of old versions, and those that `latest` only refers to. */
#include "storage/kv/kv_private.h"

/* `lookup` is the result of looking the record up. */
static err_t check_record(struct kv_store *s, err_t lookup, struct bytes record, struct bytes key, int64_t main,
                          struct bytes *value)
{
    struct kv_version stored;
    struct bytes stored_key;

    if (lookup != OK && lookup != ERR_NOT_FOUND)
        return lookup;
    if (lookup == OK && kv_record_decode(record, &stored_key, &stored, value) == OK && bytes_eq(stored_key, key) &&
        stored.main == main)
        return OK;
    return kv_damaged(s);
}

err_t kv_value_of_record(struct kv_store *s, err_t lookup, struct bytes record, struct bytes key,
                         const struct kv_version *v, struct bytes *value)
{
    const err_t err = check_record(s, lookup, record, key, v->main, value);

    return err == OK && value->len != v->value_len ? kv_damaged(s) : err;
}

err_t kv_value_read(const struct kv_source *from, struct bytes key, const struct kv_version *v,
                    struct kv_record *record, struct bytes *value)
{
    struct kv_store *s = from->store;
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    const err_t err =
        kv_ops(s)->get_record(s->backend, from->snapshot, kv_revision_encode(v->main, v->sub, false, revision), record);

    return kv_value_of_record(s, err, record->bytes, key, v, value);
}

err_t kv_value_read_arena(const struct kv_source *from, struct bytes key, const struct kv_version *v,
                          struct arena *arena, struct bytes *value)
{
    struct kv_record record = {0};
    const err_t err = kv_value_read(from, key, v, &record, value);

    if (err == OK)
        *value = arena_copy(arena, *value);
    kv_ops(from->store)->release_record(&record);
    return err;
}

struct kv_values kv_view_values(struct kv_view *v)
{
    return (struct kv_values){.store = v->store, .view = v};
}

struct kv_values kv_txn_values(struct kv_txn *t)
{
    return (struct kv_values){.store = t->store};
}

err_t kv_values_load(struct kv_values *values, struct kv_pair *p)
{
    const struct kv_source from =
        values->view != NULL ? kv_view_source(values->view) : (struct kv_source){.store = values->store};
    const struct kv_version v = {.main = p->mod_rev, .sub = p->sub, .value_len = p->omitted_len};

    if (p->omitted_len == 0)
        return OK;
    p->omitted_len = 0;
    return kv_value_read(&from, p->key, &v, &values->record, &p->value);
}

err_t kv_values_record(struct kv_values *values, struct bytes key, int64_t main, uint32_t sub, struct bytes *record)
{
    struct kv_store *s = values->store;
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    struct bytes value;
    const err_t err = kv_ops(s)->get_record(s->backend, values->view->snapshot,
                                            kv_revision_encode(main, sub, false, revision), &values->record);

    *record = values->record.bytes;
    return check_record(s, err, *record, key, main, &value);
}

/* A get can tell from the key's newest version whether one is missing. */
static err_t expect_none(struct kv_view *view, struct bytes key, int64_t rev)
{
    struct arena arena = {0};
    struct kv_pair pair;
    const err_t err = kv_view_find(view, key, rev, false, &arena, &pair);

    arena_deinit(&arena);
    return err == OK ? ERR_IO : err;
}

err_t kv_values_record_at(struct kv_values *values, struct bytes key, int64_t rev, struct bytes *record)
{
    const struct kv_source from = kv_view_source(values->view);
    struct kv_version v;
    err_t err = kv_check_rev(&values->view->n, &rev);

    if (err != OK)
        return err;
    if (values->versions == NULL)
        values->versions = kv_versions_iter(&from, (struct bytes){0}, (struct bytes){0});
    err = kv_version_seek(&from, values->versions, key, rev, &v);
    if (err == ERR_NOT_FOUND)
        return expect_none(values->view, key, rev);
    return err == OK ? kv_values_record(values, key, v.main, v.sub, record) : err;
}

static bool precedes(struct bytes record, struct bytes key, const struct kv_version *next)
{
    struct kv_version v;
    struct bytes stored_key, value;

    return kv_record_decode(record, &stored_key, &v, &value) == OK && bytes_eq(stored_key, key) &&
           v.create == next->create && v.version == next->version - 1 && v.main < next->main;
}

err_t kv_values_record_before(struct kv_values *values, struct bytes record, int64_t main, uint32_t sub,
                              struct bytes *before)
{
    struct kv_store *s = values->store;
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    struct kv_version v;
    struct bytes key, value;
    err_t err = kv_record_decode(record, &key, &v, &value);

    if (err == OK)
        err = kv_check_rev(&values->view->n, &(int64_t){v.main - 1});
    if (err == OK)
        err = kv_ops(s)->get_record(s->backend, values->view->snapshot, kv_revision_encode(main, sub, false, revision),
                                    &values->record);
    if (err != OK)
        return err;
    if (!precedes(values->record.bytes, key, &v))
        return ERR_NOT_FOUND;
    *before = values->record.bytes;
    return OK;
}

void kv_values_deinit(struct kv_values *values)
{
    kv_ops(values->store)->release_record(&values->record);
    kv_ops(values->store)->iter_free(values->versions);
}
