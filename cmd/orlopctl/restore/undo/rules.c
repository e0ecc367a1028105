/* The rules of plan.h. All proposed writes are assumed to happen. Each that breaks a rule is blocked, which can block
 * others, until nothing changes. */
#include <assert.h>
#include <ctype.h>

#include "base/encoding/text.h"
#include "cmd/orlopctl/restore/undo/plan.h"

#define TEXT(b) (int)(b).len, (const char *)(b).data

static bool is_written(const struct plan_object *o)
{
    return o != NULL && o->fate == FATE_WRITE;
}

static bool is_deleted(const struct plan *p, const struct live_object *live)
{
    const struct plan_object *o = plan_find(p, live->key);

    return is_written(o) && o->action == ACTION_DELETE;
}

/* Whether the plan removes its UID. */
static bool is_removed(const struct plan *p, const struct live_object *live)
{
    const struct plan_object *o = plan_find(p, live->key);

    return is_written(o) && (o->action == ACTION_DELETE || o->created_again);
}

/* For an object that is written: whether it then exists, and is not being deleted. */
static bool will_last(const struct plan_object *o)
{
    if (o->action == ACTION_DELETE)
        return false;
    return o->merges && !o->cancels_deletion ? !o->now.meta.deleting : !o->then.meta.deleting;
}

/* --- the owners of a written object ----------------------------------------------------------- */

/* A plural begins with its kind, apart from the last letter. Two resources have older names in their keys. */
static bool is_of_kind(const struct object_name *n, struct bytes kind)
{
    const uint8_t *slash = object_is(n, OBJECT_SERVICES) ? NULL : memchr(n->resource.data, '/', n->resource.len);
    const size_t start = slash == NULL ? 0 : (size_t)(slash + 1 - n->resource.data);

    if (object_is(n, "minions", "controllers"))
        return bytes_eq(kind, bytes_str(object_is(n, "minions") ? "Node" : "ReplicationController"));
    for (size_t i = 0; i + 1 < kind.len; i++)
        if (start + i == n->resource.len || tolower(kind.data[i]) != n->resource.data[start + i])
            return false;
    return true;
}

static bool may_be_owner(struct bytes space, const struct object_owner *owner, const struct object_name *n)
{
    return bytes_eq(n->name, owner->name) && (n->space.len == 0 || bytes_eq(n->space, space)) &&
           is_of_kind(n, owner->kind);
}

/* An opaque object with the owner's kind and name may be that owner. */
static bool has_opaque_owner(struct plan *p, struct bytes space, const struct object_owner *owner)
{
    const struct ties named = live_ties(&p->live, TIE_OPAQUE, owner->name);

    for (const struct tie *t = named.first; t != named.end; t++)
        if (may_be_owner(space, owner, &t->object->name) && !is_deleted(p, t->object))
            return true;
    for (size_t i = 0; i < p->count && !p->by_uid[i]->then.meta.readable; i++)
        if (is_written(p->by_uid[i]) && will_last(p->by_uid[i]) && may_be_owner(space, owner, &p->by_uid[i]->name))
            return true;
    return false;
}

/* `space` is the namespace in which the reference holds. */
static bool has_owner(struct plan *p, struct bytes space, const struct object_owner *owner)
{
    struct plan_object *planned = plan_find_uid(p, owner->uid);
    struct ties found;

    if (is_written(planned))
        return will_last(planned);
    if (planned != NULL) {
        plan_look_up(p, planned);
        return planned->now.exists && !planned->now.meta.deleting &&
               (!planned->now.meta.readable || bytes_eq(planned->now.meta.uid, owner->uid));
    }
    found = live_ties(&p->live, TIE_UID, owner->uid);
    if (found.first != found.end)
        return !found.first->object->meta.deleting && !is_removed(p, found.first->object);
    return has_opaque_owner(p, space, owner);
}

/* Sets `lost_owners`. Returns whether the garbage collector would find none of its owners. */
static bool has_lost_all_owners(struct plan *p, struct plan_object *o)
{
    const size_t count = o->merges ? 0 : o->then.meta.owner_count;
    bool *marks = arena_alloc(&p->scratch, count + 1);
    size_t lost = 0;

    for (size_t i = 0; i < count; i++) {
        marks[i] = !has_owner(p, o->name.space, &o->then.meta.owners[i]);
        lost += marks[i];
    }
    o->lost_owners = lost == 0 || lost == count ? NULL : memcpy(arena_alloc(&p->c->arena, count), marks, count);
    return lost > 0 && lost == count;
}

/* Whether it belongs to a pod that is skipped. The new pod gets its own, but the data of a volume is gone. */
static bool follows_pod(const struct plan *p, const struct plan_object *o, unsigned generation)
{
    const struct plan_object *owner =
        o->then.meta.owner_count == 0 ? NULL : plan_find_uid(p, o->then.meta.owners[0].uid);

    if (owner == NULL || object_holds_data(&o->name) || generation == GENERATIONS_MAX)
        return false;
    return object_is(&owner->name, "pods") ? owner->fate == FATE_SKIPPED : follows_pod(p, owner, generation + 1);
}

static const char *owner_obstacle(struct plan *p, struct plan_object *o)
{
    const struct object_owner *owner = o->then.meta.owners;
    const struct plan_object *planned;

    if (!has_lost_all_owners(p, o))
        return NULL;
    planned = plan_find_uid(p, owner->uid);
    return ctl_text(p->c, "the garbage collector would remove it, because its owner is gone or has another UID: %s",
                    planned != NULL ? text_printf(&p->scratch, "%.*s", TEXT(planned->key))
                                    : text_printf(&p->scratch, "%.*s %.*s", TEXT(owner->kind), TEXT(owner->name)));
}

/* --- its namespace and its CRD ---------------------------------------------------------------- */

enum presence { PRESENT, DELETED, NEVER_THERE, MISSING /* and not part of the earlier state that was read */ };

static enum presence presence_of(struct plan *p, struct bytes key)
{
    const struct plan_object *o = plan_find(p, key);
    enum live_state state;

    if (is_written(o))
        return will_last(o) ? PRESENT : DELETED;
    state = live_state_of(&p->live, key);
    if (state != LIVE_MISSING)
        return state == LIVE_PRESENT ? PRESENT : DELETED;
    if (!key_range_contains(p->past->range, key))
        return MISSING;
    return o != NULL ? DELETED : NEVER_THERE;
}

/* The store of an aggregated API server, or of Events, has no namespaces at all. */
static bool has_namespaces(struct plan *p)
{
    return live_state_of(&p->live, plan_key(p, OBJECT_NAMESPACES, (struct bytes){0})) == LIVE_PRESENT;
}

/* Resources of other API servers also have a group in their keys, but only custom resources are always JSON. */
static bool is_custom(struct plan *p, const struct plan_object *o)
{
    return o->then.meta.readable && bytes_start_with(object_plain(&p->scratch, plan_read(p, &o->then)), BYTES_LIT("{"));
}

static const char *container_obstacle(struct plan *p, struct plan_object *o)
{
    const struct bytes crd = object_crd_name(&p->scratch, o->name.resource);
    enum presence presence;

    if (o->action == ACTION_UPDATE)
        return NULL;
    presence = o->name.space.len == 0 ? PRESENT : presence_of(p, plan_key(p, OBJECT_NAMESPACES, o->name.space));
    o->lacks_namespace = presence == DELETED || (presence == MISSING && has_namespaces(p));
    if (o->lacks_namespace && (presence == DELETED || o->then.meta.readable))
        return ctl_text(p->c, "its namespace was deleted; restore --namespace %.*s, and repeat this command",
                        TEXT(o->name.space));
    presence = crd.len == 0 ? PRESENT : presence_of(p, plan_key(p, OBJECT_CRDS, crd));
    if (presence == DELETED || (presence == MISSING && is_custom(p, o) && has_namespaces(p)))
        return ctl_text(p->c, "its CRD was deleted; restore --crd %.*s, and repeat this command", TEXT(crd));
    return NULL;
}

/* --- its addresses ---------------------------------------------------------------------------- */

static bool will_have(struct plan *p, const struct plan_object *service, const char *wanted)
{
    const char **addresses = object_addresses(&p->scratch, plan_read(p, &service->then));

    while (*addresses != NULL && strcmp(*addresses, wanted) != 0)
        addresses++;
    return *addresses != NULL;
}

/* A live Service that keeps the address. NULL: there is none, or this Service has it already. */
static const struct live_object *find_holder(struct plan *p, const struct plan_object *o, const char *address)
{
    const struct ties holders = live_ties(&p->live, TIE_ADDRESS, bytes_str(address));
    const struct live_object *found = NULL;

    for (const struct tie *t = holders.first; t != holders.end; t++) {
        const struct plan_object *planned = plan_find(p, t->object->key);

        if (planned == o)
            return NULL;
        if (!is_written(planned) || will_have(p, planned, address))
            found = t->object;
    }
    return found;
}

/* Another Service that the plan writes with that address, as one that was deleted earlier can be. NULL: this one gets it. */
static const struct plan_object *claim_address(struct plan *p, struct plan_object *o, const char *address)
{
    const uint64_t checksum = object_key_checksum(bytes_str(address));
    const struct plan_object *other = u64_map_get(&p->addresses, checksum);

    if (other != o && is_written(other) && (o->is_forerunner || other->is_forerunner) && will_have(p, other, address))
        return other;
    u64_map_set(&p->addresses, checksum, o);
    return NULL;
}

/* A second Service with the same address would take the traffic of the first. */
static const char *address_obstacle(struct plan *p, struct plan_object *o)
{
    if (!object_is(&o->name, OBJECT_SERVICES))
        return NULL;
    for (const char **address = object_addresses(&p->scratch, plan_read(p, &o->then)); *address != NULL; address++) {
        const struct live_object *holder = find_holder(p, o, *address);
        const struct plan_object *rival = holder == NULL ? claim_address(p, o, *address) : NULL;

        if (holder != NULL || rival != NULL)
            return ctl_text(p->c, "its %s was given to %.*s; apply its old content without that address: %s", *address,
                            TEXT(holder != NULL ? holder->key : rival->key), plan_old_content(p, o));
    }
    return NULL;
}

/* --- the dependents of a removed object ------------------------------------------------------- */

/* Whether the owner's controller has made it, and would do so again. One that is older than its owner was adopted. */
static bool is_disposable(const struct live_object *o, const struct live_object *owner)
{
    if (object_holds_data(&o->name) || o->create_revision < owner->create_revision)
        return false;
    return object_is(&owner->name, "pods") || object_is(&o->name, "leases") ||
           (o->meta.controlled && object_is(&o->name, "pods", "replicasets", "controllerrevisions", "endpointslices"));
}

/* Sets `*found` to an object that the garbage collector would delete with this one, and prefers one that holds data. */
static void find_orphan(struct plan *p, const struct live_object *owner, unsigned generation,
                        const struct live_object **found)
{
    const struct ties dependents = live_ties(&p->live, TIE_OWNER, owner->meta.uid);

    for (const struct tie *t = dependents.first; t != dependents.end && generation < GENERATIONS_MAX; t++) {
        struct live_object *o = t->object;

        if (o->visit == p->visit || o->meta.deleting || is_removed(p, o))
            continue;
        o->visit = p->visit;
        if (object_holds_data(&o->name) || (*found == NULL && !is_disposable(o, owner)))
            *found = o;
        find_orphan(p, o, generation + 1, found);
    }
}

static bool has_unknown_owner(struct plan *p, const struct live_object *o, unsigned generation)
{
    for (size_t i = 0; i < o->meta.owner_count && generation < GENERATIONS_MAX; i++) {
        const struct ties owner = live_ties(&p->live, TIE_UID, o->meta.owners[i].uid);

        if (owner.first == owner.end)
            return true;
        if (owner.first->object->visit == p->visit)
            continue;
        owner.first->object->visit = p->visit;
        if (has_unknown_owner(p, owner.first->object, generation + 1))
            return true;
    }
    return !o->meta.readable;
}

/* A deletion concerns only claims that the object may have made, or no prefix of an encrypted cluster could be restored. */
static bool is_at_risk(const struct plan *p, const struct plan_object *o, const struct live_object *claim)
{
    if (o->name.space.len > 0 && !bytes_eq(o->name.space, claim->name.space))
        return false;
    if (o->action == ACTION_DELETE)
        return claim->create_revision > o->now.create_revision && !is_deleted(p, claim);
    return !claim->meta.readable || !is_removed(p, claim);
}

/* Claims are owned by StatefulSets, pods and custom resources, in their namespace or without one. */
static const struct live_object *find_possible_claim(struct plan *p, const struct plan_object *o)
{
    struct ties claims;

    if (!object_is(&o->name, "statefulsets", "pods") && object_crd_name(&p->scratch, o->name.resource).len == 0)
        return NULL;
    claims = live_ties(&p->live, TIE_STORAGE, (struct bytes){0});
    p->visit++;
    for (const struct tie *t = claims.first; t != claims.end; t++)
        if (is_at_risk(p, o, t->object) && has_unknown_owner(p, t->object, 0))
            return t->object;
    return NULL;
}

static const char *dependent_obstacle(struct plan *p, const struct plan_object *o)
{
    const struct live_object self = {.name = o->name, .meta = o->now.meta, .create_revision = o->now.create_revision};
    const struct live_object *found = NULL;

    p->visit++;
    if (o->now.meta.readable)
        find_orphan(p, &self, 0, &found);
    if (found != NULL)
        return o->action == ACTION_DELETE
                   ? ctl_text(p->c, "deleting it would also delete %.*s, which it owns; if you want that, use kubectl",
                              TEXT(found->key))
                   : ctl_text(p->c, "replacing it would delete %.*s, which it owns", TEXT(found->key));
    found = o->created_again || !o->now.meta.readable ? find_possible_claim(p, o) : NULL;
    return found == NULL ? NULL
                         : ctl_text(p->c, "%s it could delete %.*s, whose owner cannot be read",
                                    o->action == ACTION_DELETE ? "deleting" : "replacing", TEXT(found->key));
}

/* For the deletion of a namespace, a CRD or a volume. */
static const char *user_obstacle(struct plan *p, const struct plan_object *o)
{
    const enum tie_kind kind = object_is(&o->name, OBJECT_NAMESPACES) ? TIE_NAMESPACE
                               : object_is(&o->name, OBJECT_CRDS)     ? TIE_CRD
                                                                      : TIE_VOLUME;
    struct ties users;

    if (kind == TIE_VOLUME && !object_is(&o->name, "persistentvolumes"))
        return NULL;
    users = live_ties(&p->live, kind, o->name.name);
    for (const struct tie *t = users.first; t != users.end; t++)
        if (!is_deleted(p, t->object))
            return ctl_text(p->c, "%.*s still needs it; to delete it all the same, use kubectl", TEXT(t->object->key));
    return NULL;
}

/* --- the data of volumes ---------------------------------------------------------------------- */

static const char *data_obstacle(struct plan *p, const struct plan_object *o)
{
    const struct bytes volume =
        object_is(&o->name, "persistentvolumeclaims") ? plan_volume_deleted_with(p, o) : (struct bytes){0};

    return volume.len == 0
               ? NULL
               : ctl_text(p->c,
                          "deleting it would also delete volume %.*s with its data; if you want that, use kubectl",
                          TEXT(volume));
}

static const char *volume_obstacle(struct plan *p, struct plan_object *o)
{
    struct object_owner claim;
    struct bytes space;

    if (!object_is(&o->name, "persistentvolumes") || o->merges)
        return NULL;
    claim = plan_claim_needed_by(p, o, &space);
    if (claim.uid.len == 0 || has_owner(p, space, &claim))
        return NULL;
    return ctl_text(p->c,
                    "Kubernetes would delete it with its data, because its claim %.*s/%.*s is gone or has "
                    "another UID; restore that first",
                    TEXT(space), TEXT(claim.name));
}

/* --- all rules -------------------------------------------------------------------------------- */

static const char *removal_obstacle(struct plan *p, struct plan_object *o)
{
    const char *why;

    if (!o->created_again)
        return NULL;
    why = (object_holds_data(&o->name) ? plan_claim_obstacle(p, o) : NULL) ?: dependent_obstacle(p, o);
    return why == NULL || !o->then.meta.readable
               ? why
               : ctl_text(p->c, "%s. To see its old content: %s", why, plan_old_content(p, o));
}

const char *plan_obstacle(struct plan *p, struct plan_object *o)
{
    static const char *(*const rules[])(struct plan *p, struct plan_object *o) = {
        container_obstacle, removal_obstacle, owner_obstacle, address_obstacle, volume_obstacle};
    const char *why = NULL;

    assert(o->fate == FATE_WRITE);
    if (o->action == ACTION_DELETE)
        return user_obstacle(p, o) ?: data_obstacle(p, o) ?: dependent_obstacle(p, o);
    for (size_t i = 0; why == NULL && i < ARRAY_LEN(rules); i++)
        why = rules[i](p, o);
    return why;
}

void plan_apply_rules(struct plan *p)
{
    for (bool has_changed = true; has_changed;) {
        has_changed = false;
        PLAN_EACH(o, p) {
            const char *why = is_written(o) ? plan_obstacle(p, o) : NULL;

            arena_reset(&p->scratch);
            if (why == NULL)
                continue;
            o->fate = o->action != ACTION_DELETE && follows_pod(p, o, 0) ? FATE_SKIPPED : FATE_BLOCKED;
            o->note = why;
            o->lost = false;
            has_changed = true;
        }
    }
}
