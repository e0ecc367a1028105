#include "cmd/orlopctl/restore/undo/forerunners.h"

#include <stdlib.h>

/* A removal can begin with an update: Kubernetes sets a deletionTimestamp, and Helm a status. */
static bool is_leaving(struct results *l, const struct object_name *name, struct bytes value)
{
    return value.data == NULL || object_meta_of(&l->arena, value).deleting || object_is_uninstalling(name, value);
}

bool forerunners_begins_removal(const struct subject *s, struct results *l)
{
    const struct object_name name = object_name_of(s->prefix, pb_bytes(l->change->key));

    return subject_contains(s, &name) && !object_is(&name, "events", "leases") &&
           results_side(l->change->before).lease == 0 && is_leaving(l, &name, results_value(l->change->after)) &&
           !is_leaving(l, &name, results_value(l->change->before));
}

static struct orlop_kv previous_pair(struct arena *arena, struct results *l)
{
    return (struct orlop_kv){.key = ctl_bytes(arena_copy(arena, pb_bytes(l->change->key))),
                             .value = ctl_bytes(arena_copy(arena, results_value(l->change->before))),
                             .create_revision = l->change->before->create_revision,
                             .mod_revision = l->change->revision};
}

/* The last update of an encrypted release before its deletion is taken for the one that has set the status. */
void forerunners_take(struct forerunners *f, struct results *l)
{
    const struct object_name name = object_name_of(f->subject->prefix, pb_bytes(l->change->key));

    if (forerunners_begins_removal(f->subject, l)) {
        struct orlop_kv kv = previous_pair(f->arena, l);

        if (bytes_eq(ctl_from(kv.key), ctl_from(f->release.key)) && kv.create_revision == f->release.create_revision)
            kv = f->release;
        buf_append(&f->found, &kv, sizeof kv);
    } else if (subject_contains(f->subject, &name) && object_is_helm_release(&name) &&
               object_encryption_key(results_value(l->change->before)).len > 0) {
        f->release = previous_pair(f->arena, l);
    }
}

/* For each key, its last object comes first, as it was before the first step of its removal. */
static int by_key_and_rank(const void *left, const void *right)
{
    const struct orlop_kv *a = left, *b = right;
    const int order = bytes_cmp(ctl_from(a->key), ctl_from(b->key));

    if (order != 0)
        return order;
    if (a->create_revision != b->create_revision)
        return a->create_revision > b->create_revision ? -1 : 1;
    return (a->mod_revision > b->mod_revision) - (a->mod_revision < b->mod_revision);
}

void forerunners_end(struct forerunners *f, struct past *past)
{
    struct orlop_kv *all = (void *)f->found.data;
    const size_t count = f->found.len / sizeof *all;
    struct orlop_kv *kept = arena_alloc(f->arena, (count + 1) * sizeof *kept);

    if (count > 0)
        qsort(all, count, sizeof *all, by_key_and_rank);
    past->forerunners = kept;
    for (size_t i = 0; i < count; i++)
        if (i == 0 || !bytes_eq(ctl_from(all[i].key), ctl_from(all[i - 1].key)))
            kept[past->forerunner_count++] = all[i];
    buf_deinit(&f->found);
}
