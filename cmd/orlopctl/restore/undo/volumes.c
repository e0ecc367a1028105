/* The volumes of claims. Kubernetes deletes the data of a volume whose claim is gone, unless its policy is Retain.
 *
 * An earlier claim replaces one that was created again only if its own volume still waits for it.
 * The new claim's volume is set to Retain before that, so the volume controller releases it and keeps its data. */
#include <stdlib.h>

#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/restore/undo/plan.h"
#include "cmd/orlopctl/restore/undo/splice.h"

#define TEXT(b) (int)(b).len, (const char *)(b).data

static const struct object_field volume_holder[] = {{2, "spec"}, {4, "claimRef"}, {4, "uid"}, {0}};

struct volume {
    struct bytes key, value;
    struct object_meta meta;
    int64_t mod_revision; /* 0: it does not exist; -1: the plan creates it */
};

static void read_volumes(struct plan *p)
{
    const struct bytes prefix = plan_key(p, "persistentvolumes", BYTES_LIT(""));
    struct arena *arena = &p->c->arena;
    const struct orlop_kv *kv;
    struct pieces pieces;

    pieces_open(&pieces, orlop_with(orlop_get(ctl_client(p->c), ctl_bytes(prefix)), ORLOP_PREFIX, 1));
    while ((kv = pieces_next(&pieces)) != NULL) {
        const struct volume v = {.key = arena_copy(arena, ctl_from(kv->key)),
                                 .value = arena_copy(arena, ctl_from(kv->value)),
                                 .mod_revision = kv->mod_revision};

        buf_append(&p->volumes, &v, sizeof v);
    }
    pieces_close(&pieces);
    p->knows_volumes = true;
}

static int by_key(const void *left, const void *right)
{
    const struct volume *a = left, *b = right;

    return bytes_cmp(a->key, b->key);
}

static struct volume find_volume(struct plan *p, struct bytes name)
{
    struct volume v = {.key = plan_key(p, "persistentvolumes", name)};
    const struct plan_object *planned = plan_find(p, v.key);
    const struct volume *found;

    if (!p->knows_volumes)
        read_volumes(p);
    found = p->volumes.len == 0 ? NULL : bsearch(&v, p->volumes.data, p->volumes.len / sizeof v, sizeof v, by_key);
    if (found != NULL)
        v = *found;
    else if (planned != NULL && planned->fate == FATE_WRITE && planned->then.exists)
        v = (struct volume){.key = planned->key, .value = plan_read(p, &planned->then), .mod_revision = -1};
    v.meta = object_meta_of(&p->scratch, v.value);
    return v;
}

static struct bytes volume_name(struct plan *p, const struct plan_version *claim)
{
    return object_volume_name(&p->scratch, plan_read(p, claim));
}

static bool is_retained(struct plan *p, struct bytes volume)
{
    static const struct object_field policy[] = {{2, "spec"}, {5, "persistentVolumeReclaimPolicy"}, {0}};

    return bytes_eq(object_text(&p->scratch, volume, policy), BYTES_LIT("Retain"));
}

struct bytes plan_volume_deleted_with(struct plan *p, const struct plan_object *claim)
{
    const struct bytes name = volume_name(p, &claim->now);
    const struct volume v = name.len == 0 ? (struct volume){0} : find_volume(p, name);
    const struct plan_object *planned = plan_find(p, v.key);
    const bool is_written = planned != NULL && planned->fate == FATE_WRITE;

    if (v.mod_revision <= 0 || (is_written && planned->action == ACTION_DELETE))
        return (struct bytes){0};
    return is_retained(p, v.value) && (!is_written || is_retained(p, plan_new_value(p, planned))) ? (struct bytes){0}
                                                                                                  : name;
}

struct object_owner plan_claim_needed_by(struct plan *p, const struct plan_object *volume, struct bytes *space)
{
    static const struct object_field claim_space[] = {{2, "spec"}, {4, "claimRef"}, {2, "namespace"}, {0}},
                                     claim_name[] = {{2, "spec"}, {4, "claimRef"}, {3, "name"}, {0}};
    const struct bytes value = plan_read(p, &volume->then);

    if (is_retained(p, value))
        return (struct object_owner){0};
    *space = object_text(&p->scratch, value, claim_space);
    return (struct object_owner){object_text(&p->scratch, value, volume_holder), BYTES_LIT("PersistentVolumeClaim"),
                                 object_text(&p->scratch, value, claim_name)};
}

const char *plan_volume_loss(struct plan *p, const struct plan_object *claim)
{
    const struct bytes name = volume_name(p, &claim->then);
    struct bytes holder;
    struct volume v;

    if (name.len == 0)
        return NULL;
    v = find_volume(p, name);
    if (v.mod_revision == 0 || v.meta.deleting)
        return ctl_text(p->c, "volume %.*s was deleted, and this backup does not hold its data", TEXT(name));
    holder = object_text(&p->scratch, v.value, volume_holder);
    return holder.len == 0 || bytes_eq(holder, claim->then.meta.uid)
               ? NULL
               : ctl_text(p->c, "volume %.*s now belongs to another claim", TEXT(name));
}

static const char *old_volume_obstacle(struct plan *p, const struct plan_object *claim)
{
    const struct bytes name = volume_name(p, &claim->then);
    const char *loss = plan_volume_loss(p, claim);

    if (name.len == 0)
        return "the old claim had no volume";
    if (loss != NULL)
        return ctl_text(p->c, "the old claim's %s", loss);
    if (!is_retained(p, find_volume(p, name).value))
        return ctl_text(p->c,
                        "the old claim's volume %.*s is encrypted, or lacks the policy Retain, so it may "
                        "be deleted at any time",
                        TEXT(name));
    return NULL;
}

const char *plan_claim_obstacle(struct plan *p, struct plan_object *claim)
{
    static const char opaque[] =
        "replacing it could delete the new volume with its data. To get the old object, delete this one first";
    struct volume v = {0};
    struct bytes new_name;
    const char *obstacle;
    struct splice s;

    if (!object_is(&claim->name, "persistentvolumeclaims") || !claim->then.meta.readable || !claim->now.meta.readable ||
        claim->then.meta.deleting)
        return opaque;
    if (claim->volume.checked)
        return NULL;
    obstacle = old_volume_obstacle(p, claim);
    if (obstacle != NULL)
        return obstacle;
    new_name = volume_name(p, &claim->now);
    if (new_name.len > 0 && !bytes_eq(new_name, volume_name(p, &claim->then)))
        v = find_volume(p, new_name);
    if (v.mod_revision > 0) {
        if (!splice_open(&s, &p->scratch, v.value) || !s.is_known || v.meta.deleting)
            return opaque;
        splice_set_text(&s, (struct splice_path){"spec", "persistentVolumeReclaimPolicy"}, "Retain");
        claim->volume.retained = arena_copy(&p->c->arena, splice_value(&s));
        claim->volume.key = v.key;
        claim->volume.mod_revision = v.mod_revision;
    }
    claim->volume.checked = true;
    return NULL;
}

static void retain(const struct plan *p, const struct plan_object *claim)
{
    struct orlop_client *client = ctl_client(p->c);
    struct orlop_request *txn = orlop_txn(client);
    const Etcdserverpb__TxnResponse *response;

    orlop_txn_if(txn, ctl_bytes(claim->key), (struct orlop_bytes){0}, ORLOP_MOD_REVISION_OF, ORLOP_EQUAL,
                 claim->now.mod_revision);
    if (claim->volume.key.len > 0) {
        orlop_txn_if(txn, ctl_bytes(claim->volume.key), (struct orlop_bytes){0}, ORLOP_MOD_REVISION_OF, ORLOP_EQUAL,
                     claim->volume.mod_revision);
        orlop_txn_then(txn, orlop_put(client, ctl_bytes(claim->volume.key), ctl_bytes(claim->volume.retained)));
    }
    response = ctl_call(p->c, txn, &etcdserverpb__txn_response__descriptor);
    if (!response->succeeded)
        ctl_fail(CTL_ERROR, "the restore stopped, because %.*s or its volume has changed meanwhile; repeat the command",
                 TEXT(claim->key));
}

void plan_retain_volumes(const struct plan *p)
{
    PLAN_EACH(o, p)
        if (o->volume.checked && o->fate == FATE_WRITE)
            retain(p, o);
}
