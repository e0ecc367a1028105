/* Controllers run while the objects are written, so the order matters:
 *   1. Deletes come first, to make room under a quota. Those of namespaces and owners lead, so that no controller creates
 *      again what was deleted. So do those of volumes, which Kubernetes would erase once their claims are gone.
 *   2. A namespace comes next, and with it the default ServiceAccount, which a controller would create empty.
 *   3. Claims and configuration precede the workloads: a StatefulSet creates the claims that it does not find.
 *   4. Dependents directly follow their owners, so that they exist before a controller misses them.
 *   5. Opaque objects come last, because their owners are not known.
 *   6. A token follows all service accounts, because Kubernetes deletes one whose account it does not find. Likewise,
 *      a volume follows all claims.
 *   7. The garbage collector remembers deleted owners. If it sees a dependent before its owner, it checks that owner's
 *      owner against this memory. So each further generation is a wave of its own, which is written after a pause.
 *   8. So is a CRD: until the API server has seen it, the garbage collector is told that its objects do not exist. */
#include <stdlib.h>
#include <sys/param.h>

#include "cmd/orlopctl/restore/undo/plan.h"

enum { RANK_ACCOUNT = PLAN_RANK_DEFAULT_ACCOUNT + 1, RANK_OTHER, RANK_CUSTOM, RANK_WORKLOAD, RANK_OPAQUE, RANK_LAST };

static bool is_subject(const struct plan *p, const struct plan_object *o)
{
    return p->subject != NULL && bytes_eq(o->key, p->subject->key);
}

static unsigned rank_of_write(struct plan *p, const struct plan_object *o)
{
    const struct object_name *n = &o->name;

    if (is_subject(p, o))
        return PLAN_RANK_SUBJECT;
    if (object_is(n, OBJECT_NAMESPACES, OBJECT_CRDS))
        return PLAN_RANK_CONTAINER;
    if (object_is(n, "serviceaccounts"))
        return bytes_eq(n->name, BYTES_LIT("default")) ? PLAN_RANK_DEFAULT_ACCOUNT : RANK_ACCOUNT;
    if (object_crd_name(&p->scratch, n->resource).len > 0)
        return RANK_CUSTOM;
    if (object_is(n, "deployments", "statefulsets", "daemonsets", "cronjobs"))
        return RANK_WORKLOAD;
    if (!o->then.meta.readable && !object_is(n, "persistentvolumeclaims"))
        return RANK_OPAQUE;
    return object_is(n, "replicasets", "controllers", "jobs", "pods") ? RANK_WORKLOAD : RANK_OTHER;
}

static unsigned rank_of_delete(const struct plan_object *o)
{
    if (object_is(&o->name, OBJECT_NAMESPACES, OBJECT_CRDS, "persistentvolumes"))
        return 0;
    if (o->now.meta.owner_count == 0)
        return 1;
    return object_is(&o->name, "pods") ? 3 : 2;
}

static int by_family(const struct plan_object *a, const struct plan_object *b)
{
    return a->rank != b->rank ? (a->rank > b->rank) - (a->rank < b->rank) : (a->root > b->root) - (a->root < b->root);
}

static bool needs_own_wave(const struct plan *p, const struct plan_object *o)
{
    return object_is(&o->name, OBJECT_CRDS) && (p->subject == NULL ? o->depth == 0 : is_subject(p, o)) &&
           (!o->merges || o->cancels_deletion);
}

/* It joins the last family among those of its owners. An owner that stays in place is no reason to wait. */
static void place(struct plan *p, struct plan_object *o, unsigned generation)
{
    if (o->root != NULL)
        return;
    o->root = o;
    o->rank = o->action == ACTION_DELETE ? rank_of_delete(o) : rank_of_write(p, o);
    for (size_t i = 0; !is_subject(p, o) && generation < GENERATIONS_MAX && i < o->then.meta.owner_count; i++) {
        struct plan_object *owner = plan_find_uid(p, o->then.meta.owners[i].uid);

        if (owner == NULL || owner == o || owner->fate != FATE_WRITE)
            continue;
        place(p, owner, generation + 1);
        if (o->depth == 0 || by_family(owner, o) > 0) {
            o->rank = owner->rank;
            o->root = owner->root;
        }
        o->depth = owner->depth >= o->depth ? owner->depth + 1 : o->depth;
        o->wave = MAX(o->wave, owner->wave + (owner->depth > 0 && !owner->merges));
    }
    if (o->wave == 0 && o->action != ACTION_DELETE)
        o->wave = needs_own_wave(p, o) ? 0 : 1;
}

static bool may_be_token(struct plan *p, const struct plan_object *o)
{
    static const struct object_field type[] = {{3, "type"}, {0}};

    if (!object_is(&o->name, "secrets") || o->action == ACTION_DELETE)
        return false;
    return !o->then.meta.readable || bytes_eq(object_text(&p->scratch, plan_read(p, &o->then), type),
                                              BYTES_LIT("kubernetes.io/service-account-token"));
}

static unsigned last_wave_of(const struct plan *p, const char *resource)
{
    unsigned wave = 0;

    for (size_t i = 0; i < p->write_count; i++)
        if (object_is(&p->writes[i]->name, resource))
            wave = MAX(wave, p->writes[i]->wave);
    return wave;
}

static void place_tokens_and_volumes(struct plan *p)
{
    const unsigned of_accounts = last_wave_of(p, "serviceaccounts"),
                   of_claims = last_wave_of(p, "persistentvolumeclaims");

    for (size_t i = 0; i < p->write_count; i++) {
        struct plan_object *o = p->writes[i];
        const bool needs_claim = object_is(&o->name, "persistentvolumes") && o->action != ACTION_DELETE;

        o->needs_account = may_be_token(p, o);
        arena_reset(&p->scratch);
        if (!o->needs_account && !needs_claim)
            continue;
        o->rank = RANK_LAST;
        o->root = o;
        o->wave = MAX(needs_claim ? of_claims : of_accounts, o->wave);
    }
}

static int by_order(const void *left, const void *right)
{
    const struct plan_object *a = *(const struct plan_object *const *)left,
                             *b = *(const struct plan_object *const *)right;

    if ((a->action == ACTION_DELETE) != (b->action == ACTION_DELETE))
        return a->action == ACTION_DELETE ? -1 : 1;
    if (a->wave != b->wave)
        return a->wave < b->wave ? -1 : 1;
    if (by_family(a, b) != 0)
        return by_family(a, b);
    return a->depth != b->depth ? (a->depth > b->depth) - (a->depth < b->depth) : (a > b) - (a < b);
}

void plan_order(struct plan *p)
{
    p->writes = arena_alloc(&p->c->arena, (plan_count(p, FATE_WRITE) + 1) * sizeof *p->writes);
    p->write_count = 0;
    PLAN_EACH(o, p) {
        o->root = NULL;
        o->depth = o->wave = 0;
        if (o->fate == FATE_WRITE)
            p->writes[p->write_count++] = o;
    }
    for (size_t i = 0; i < p->write_count; i++) {
        place(p, p->writes[i], 0);
        arena_reset(&p->scratch);
    }
    place_tokens_and_volumes(p);
    qsort(p->writes, p->write_count, sizeof *p->writes, by_order);
}
