#include "cmd/orlopctl/restore/undo/live.h"

#include <stdlib.h>

#include "base/cli/progress.h"
#include "cmd/orlopctl/pieces.h"

struct probe {
    struct bytes key;
    enum live_state state;
};

static int by_text(const void *left, const void *right)
{
    const struct tie *a = left, *b = right;

    return a->kind != b->kind ? (a->kind > b->kind) - (a->kind < b->kind) : bytes_cmp(a->text, b->text);
}

static int by_text_and_key(const void *left, const void *right)
{
    const struct tie *a = left, *b = right;

    return by_text(a, b) ?: bytes_cmp(a->object->key, b->object->key);
}

static void add_tie(struct buf *ties, enum tie_kind kind, struct bytes text, struct live_object *o)
{
    if (text.len > 0 || kind == TIE_STORAGE)
        buf_append(ties, &(struct tie){kind, text, o}, sizeof(struct tie));
}

static void add_object_ties(struct live *l, struct live_object *o, struct bytes value)
{
    struct buf *ties = &l->of_objects;

    add_tie(ties, o->meta.readable ? TIE_UID : TIE_OPAQUE, o->meta.readable ? o->meta.uid : o->name.name, o);
    for (size_t i = 0; i < o->meta.owner_count; i++)
        add_tie(ties, TIE_OWNER, o->meta.owners[i].uid, o);
    add_tie(ties, TIE_NAMESPACE, o->name.space, o);
    add_tie(ties, TIE_CRD, object_crd_name(&l->arena, o->name.resource), o);
    if (object_is(&o->name, "persistentvolumeclaims"))
        add_tie(ties, TIE_VOLUME, object_volume_name(&l->arena, value), o);
    if (object_holds_data(&o->name))
        add_tie(ties, TIE_STORAGE, (struct bytes){0}, o);
}

static void add_service_ties(struct live *l, struct live_object *o, struct bytes value)
{
    for (const char **address = object_addresses(&l->arena, value); *address != NULL; address++)
        add_tie(&l->of_services, TIE_ADDRESS, bytes_str(*address), o);
}

/* Events are many, and expire by themselves. */
static void read_ties(struct live *l, bool of_services)
{
    const char *prefix = ctl_text(l->c, "%.*s%s", (int)l->prefix.len, (const char *)l->prefix.data,
                                  of_services ? OBJECT_SERVICES "/" : "");
    struct buf *ties = of_services ? &l->of_services : &l->of_objects;
    struct progress progress = {.what = "checking"};
    const struct orlop_kv *kv;
    struct pieces pieces;

    pieces_open(&pieces, orlop_with(orlop_get(ctl_client(l->c), orlop_str(prefix)), ORLOP_PREFIX, 1));
    while ((kv = pieces_next(&pieces)) != NULL) {
        const struct object_name name = object_name_of(l->prefix, ctl_from(kv->key));
        struct live_object *o;

        if (name.name.len == 0 || object_is(&name, "events"))
            continue;
        o = arena_alloc(&l->arena, sizeof *o);
        *o = (struct live_object){.key = arena_copy(&l->arena, ctl_from(kv->key)),
                                  .meta = object_meta_of(&l->arena, ctl_from(kv->value)),
                                  .create_revision = kv->create_revision};
        o->name = object_name_of(l->prefix, o->key);
        (of_services ? add_service_ties : add_object_ties)(l, o, ctl_from(kv->value));
        progress_show(&progress, NULL, -1);
    }
    progress_end(&progress);
    pieces_close(&pieces);
    if (ties->len > 0)
        qsort(ties->data, ties->len / sizeof(struct tie), sizeof(struct tie), by_text_and_key);
}

/* The position of the first tie whose order, compared with `wanted`, is at least `order`. */
static size_t find_bound(const struct buf *ties, const struct tie *wanted, int order)
{
    const struct tie *all = (const void *)ties->data;
    size_t low = 0, high = ties->len / sizeof *all;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (by_text(&all[middle], wanted) < order)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct ties live_ties(struct live *l, enum tie_kind kind, struct bytes text)
{
    bool *is_read = kind == TIE_ADDRESS ? &l->has_services : &l->has_objects;
    const struct buf *ties = kind == TIE_ADDRESS ? &l->of_services : &l->of_objects;
    const struct tie wanted = {.kind = kind, .text = text}, *all;

    if (!*is_read)
        read_ties(l, kind == TIE_ADDRESS);
    *is_read = true;
    all = (const void *)ties->data;
    return all == NULL ? (struct ties){0}
                       : (struct ties){all + find_bound(ties, &wanted, 0), all + find_bound(ties, &wanted, 1)};
}

static enum live_state read_state(struct live *l, struct bytes key)
{
    struct orlop_request *r = orlop_with(orlop_get(ctl_client(l->c), ctl_bytes(key)), ORLOP_LIMIT, 1);
    const bool is_prefix = key.data[key.len - 1] == '/';
    const struct orlop_kv *kv;
    struct pieces pieces;
    enum live_state state = LIVE_MISSING;

    pieces_open(&pieces, is_prefix ? orlop_with(r, ORLOP_PREFIX, 1) : r);
    kv = pieces_next(&pieces);
    if (kv != NULL)
        state = !is_prefix && object_meta_of(&l->arena, ctl_from(kv->value)).deleting ? LIVE_DELETING : LIVE_PRESENT;
    pieces_close(&pieces);
    return state;
}

enum live_state live_state_of(struct live *l, struct bytes key)
{
    struct probe *probe = u64_map_get(&l->probes, object_key_checksum(key));

    if (probe == NULL || !bytes_eq(probe->key, key)) {
        probe = arena_alloc(&l->arena, sizeof *probe);
        *probe = (struct probe){arena_copy(&l->arena, key), read_state(l, key)};
        u64_map_set(&l->probes, object_key_checksum(key), probe);
    }
    return probe->state;
}

void live_deinit(struct live *l)
{
    arena_deinit(&l->arena);
    buf_deinit(&l->of_objects);
    buf_deinit(&l->of_services);
    u64_map_deinit(&l->probes);
    *l = (struct live){.c = l->c, .prefix = l->prefix};
}
