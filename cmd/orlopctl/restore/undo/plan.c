#include "cmd/orlopctl/restore/undo/plan.h"

#include <stdlib.h>

#include "base/cli/progress.h"
#include "base/mem.h"
#include "cmd/orlopctl/batch.h"
#include "cmd/orlopctl/restore/undo/scope.h"

#define TEXT(b) (int)(b).len, (const char *)(b).data

/* --- the earlier state ------------------------------------------------------------------------ */

static int by_uid(const void *left, const void *right)
{
    const struct plan_object *const *a = left, *const *b = right;

    return bytes_cmp((*a)->meta.uid, (*b)->meta.uid);
}

static int by_key(const void *left, const void *right)
{
    const struct plan_object *a = left, *b = right;

    return bytes_cmp(a->key, b->key);
}

static struct plan_object *find_key(const struct plan *p, struct bytes key)
{
    return p->count == 0 ? NULL
                         : bsearch(&(struct plan_object){.key = key}, p->objects, p->count, sizeof *p->objects, by_key);
}

/* NULL: it is opaque, or did not exist. */
static struct plan_object *find_owner(const struct plan *p, const struct plan_object *o, size_t index)
{
    const struct plan_object *wanted = &(struct plan_object){.meta.uid = o->meta.owners[index]};
    struct plan_object **found = bsearch(&wanted, p->by_uid, p->count, sizeof *p->by_uid, by_uid);

    return found == NULL || !(*found)->meta.readable ? NULL : *found;
}

/* Events are many, and never return, so the server is not asked about their leases. */
static bool has_expired(struct plan *p, const struct plan_object *o)
{
    return o->lease.id != 0 && (!o->covered || object_is(&o->name, "events") || line_has(&p->c->line, "skip-leased") ||
                                leases_fate(&p->leases, &o->lease) == LEASE_EXPIRED);
}

static struct plan_object object_of(struct plan *p, const struct orlop_kv *kv, struct old_lease lease,
                                    enum scope_need need)
{
    struct arena *arena = &p->c->arena;
    struct plan_object o = {
        .key = arena_copy(arena, ctl_from(kv->key)), .create_revision = kv->create_revision, .lease = lease};

    o.name = object_name_of(p->subject->prefix, o.key);
    o.covered = subject_covers(p->subject, o.key, &o.name);
    o.expired = has_expired(p, &o);
    if (!o.expired)
        o.meta = object_meta_of(arena, ctl_from(kv->value));
    if (!o.expired && need == SCOPE_VALUE)
        o.value = arena_copy(arena, ctl_from(kv->value));
    o.plain = object_plain(arena, o.value);
    return o;
}

static void read_objects(struct plan *p, struct past *past)
{
    struct progress progress = {.what = "loading"};
    const struct orlop_kv *kv;
    struct pieces pieces;
    struct scope scope;
    struct buf all = {0};

    scope_init(&scope, p->subject, past);
    past_open(past, &pieces);
    for (size_t i = 0; (kv = pieces_next(&pieces)) != NULL; i++) {
        const enum scope_need need = scope_need_of(&scope, i, kv);

        if (need != SCOPE_NOTHING) {
            struct plan_object o = object_of(p, kv, past_lease(past, kv), need);

            o.is_forerunner = past_is_forerunner(past, kv);
            buf_append(&all, &o, sizeof o);
        }
        progress_show(&progress, NULL, (double)i / (double)scope.count);
    }
    progress_end(&progress);
    pieces_close(&pieces);
    scope_deinit(&scope);
    p->objects = (void *)all.data;
    p->count = all.len / sizeof *p->objects;
}

static void index_uids(struct plan *p)
{
    p->by_uid = arena_alloc(&p->c->arena, (p->count + 1) * sizeof *p->by_uid);
    for (size_t i = 0; i < p->count; i++)
        p->by_uid[i] = &p->objects[i];
    qsort(p->by_uid, p->count, sizeof *p->by_uid, by_uid);
}

static void cover_dependents(struct plan *p)
{
    for (bool grew = true; grew;) {
        grew = false;
        for (struct plan_object *o = p->objects; o < p->objects + p->count; o++) {
            for (size_t i = 0; !o->covered && i < o->meta.owner_count; i++) {
                const struct plan_object *owner = find_owner(p, o, i);

                o->covered = owner != NULL && owner->covered;
                grew |= o->covered;
            }
        }
    }
}

/* --- the cluster ------------------------------------------------------------------------------ */

struct bytes plan_key(const struct plan *p, const char *resource, struct bytes name)
{
    return bytes_str(ctl_text(p->c, "%.*s%s/%.*s", TEXT(p->subject->prefix), resource, TEXT(name)));
}

static void note_present(const struct plan *p, struct plan_object *o, const struct orlop_kv *kv)
{
    o->now.known = true;
    if (kv == NULL)
        return;
    o->now.create_revision = kv->create_revision;
    o->now.mod_revision = kv->mod_revision;
    o->now.same = bytes_eq(ctl_from(kv->value), o->value);
    o->now.meta = object_meta_of(&p->c->arena, ctl_from(kv->value));
    if (object_is(&o->name, "persistentvolumeclaims"))
        o->now.volume_name = plan_volume_name(p, ctl_from(kv->value));
    o->now.created_again = o->meta.readable && o->now.meta.readable ? !bytes_eq(o->meta.uid, o->now.meta.uid)
                                                                    : o->create_revision != kv->create_revision;
}

static void look_up(const struct plan *p, struct plan_object *o)
{
    const struct orlop_kv *kv;
    struct orlop_reply *reply;

    if (o->now.known)
        return;
    reply = pieces_get(p->c, o->key, &kv);
    note_present(p, o, kv);
    orlop_reply_free(reply);
}

struct reading {
    const struct plan *p;
    const struct plan_reader *reader;
    struct plan_object **objects;
    size_t count;
    struct progress progress;
};

static void take_present(void *ctx, size_t index, const struct orlop_kv *kv)
{
    struct reading *r = ctx;

    r->reader->take(r->p, r->objects[index], kv);
    progress_show(&r->progress, NULL, (double)index / (double)r->count);
}

void plan_read_present(const struct plan *p, const struct plan_reader *reader)
{
    struct lookup lookup = {.c = p->c,
                            .client = ctl_client(p->c),
                            .ops_max = batch_ops_max(&p->c->line),
                            .omits_values = reader->omits_values};
    struct reading r = {.p = p,
                        .reader = reader,
                        .objects = arena_alloc(&p->c->arena, p->count * sizeof *r.objects),
                        .progress.what = "comparing"};
    struct bytes *keys = arena_alloc(&p->c->arena, p->count * sizeof *keys);
    const char *why;

    for (struct plan_object *o = p->objects; o < p->objects + p->count; o++) {
        if (!reader->wants(p, o))
            continue;
        keys[r.count] = o->key;
        r.objects[r.count++] = o;
    }
    why = lookup_keys(&lookup, keys, r.count, take_present, &r);
    progress_end(&r.progress);
    if (why != NULL)
        ctl_fail(CTL_ERROR, "%s", why);
}

struct plan_object *plan_find_covered(const struct plan *p, struct bytes key)
{
    struct plan_object *o = find_key(p, key);

    if (o == NULL || !o->covered)
        return NULL;
    look_up(p, o);
    return o;
}

/* --- fates ------------------------------------------------------------------------------------ */

static bool has_text(struct bytes value, const char *text)
{
    return value.len > 0 && memmem(value.data, value.len, text, strlen(text)) != NULL;
}

static bool is_made_again(const struct plan_object *o)
{
    if (object_is(&o->name, "pods", "endpointslices"))
        return o->meta.controlled || !o->meta.readable;
    if (object_is(&o->name, "services/endpoints"))
        return has_text(o->plain, "endpoints.kubernetes.io/");
    if (object_is(&o->name, "configmaps"))
        return bytes_eq(o->name.name, BYTES_LIT("kube-root-ca.crt"));
    return object_is(&o->name, "events", "leases");
}

/* The garbage collector has removed it after a deletion that is not undone, and would do so again. */
static bool has_outlived_owner(const struct plan *p, const struct plan_object *o)
{
    bool has_owner = false;

    for (size_t i = 0; i < o->meta.owner_count; i++)
        has_owner |= find_owner(p, o, i) != NULL;
    return o->is_forerunner && o->meta.controlled && !has_owner;
}

static bool may_return(const struct plan *p, const struct plan_object *o)
{
    return o->covered && !o->expired && !o->meta.deleting && !is_made_again(o) && !has_outlived_owner(p, o);
}

static bool needs_look_up(const struct plan *p, const struct plan_object *o)
{
    return !o->now.known && may_return(p, o);
}

static void decide(struct plan *p, struct plan_object *o);

/* Whether its key exists once the plan is carried out. */
static bool will_exist(struct plan *p, struct plan_object *o)
{
    decide(p, o);
    look_up(p, o);
    return o->fate == FATE_WRITE || (o->now.mod_revision != 0 && !o->now.meta.deleting);
}

/* One of its owners, if the garbage collector would find none of them. */
static const struct plan_object *lost_owner(struct plan *p, const struct plan_object *o)
{
    struct plan_object *owner = NULL;

    for (size_t i = 0; i < o->meta.owner_count; i++) {
        owner = find_owner(p, o, i);
        if (owner == NULL || (will_exist(p, owner) && (owner->fate == FATE_WRITE || !owner->now.meta.readable ||
                                                       bytes_eq(owner->now.meta.uid, owner->meta.uid))))
            return NULL;
    }
    return owner;
}

struct plan_object *plan_find_crd(const struct plan *p, const struct plan_object *o)
{
    const struct bytes name = object_crd_name(&p->c->arena, o->name.resource);

    return name.len == 0 ? NULL : find_key(p, plan_key(p, OBJECT_CRDS, name));
}

/* NULL: nothing is in its way. */
static const char *obstacle(struct plan *p, const struct plan_object *o)
{
    struct plan_object *space =
        o->name.space.len == 0 ? NULL : find_key(p, plan_key(p, OBJECT_NAMESPACES, o->name.space));
    struct plan_object *crd = plan_find_crd(p, o);
    const char *missing_key = guard_missing_key(p->guard, o->key, o->value);
    const struct plan_object *owner;

    if (missing_key != NULL)
        return ctl_text(p->c, "it needs %s; see docs/operate/undo.md", missing_key);
    if (space != NULL && !will_exist(p, space))
        return ctl_text(p->c, "its namespace was deleted; restore --namespace %.*s, and repeat this command",
                        TEXT(o->name.space));
    if (crd != NULL && !will_exist(p, crd))
        return ctl_text(p->c, "its CRD was deleted; restore --crd %.*s, and repeat this command", TEXT(crd->name.name));
    owner = lost_owner(p, o);
    return owner == NULL
               ? NULL
               : ctl_text(p->c,
                          "the garbage collector would remove it, because its owner is gone or has another UID: %.*s",
                          TEXT(owner->key));
}

static void place(const struct plan *p, struct plan_object *o);

static void decide(struct plan *p, struct plan_object *o)
{
    if (!o->covered || o->fate != FATE_UNDECIDED)
        return;
    o->fate = FATE_LEFT_OUT;
    if (!may_return(p, o))
        return;
    look_up(p, o);
    if (o->now.created_again && !o->now.same)
        o->note = plan_volume_at_risk(p, o);
    if (o->now.mod_revision != 0 && (o->now.same || o->note != NULL || !line_has(&p->c->line, "overwrite"))) {
        o->fate = o->now.same ? FATE_SAME : FATE_DIFFERS;
        return;
    }
    o->fate = FATE_WRITE; /* already, because owners can form a cycle */
    o->note = obstacle(p, o);
    if (o->note != NULL)
        o->fate = FATE_BLOCKED;
    else
        plan_check_losses(p, o);
    place(p, o);
}

static bool may_be_opaque_dependent(const struct plan *p, const struct plan_object *o)
{
    return !o->covered && !o->meta.readable && !o->expired && o->name.space.len > 0 && !is_made_again(o) &&
           has_text(buf_bytes(&p->spaces), ctl_text(p->c, "/%.*s/", TEXT(o->name.space)));
}

static void block_if_missing(const struct plan *p, struct plan_object *o, const struct orlop_kv *kv)
{
    (void)p;
    if (kv != NULL)
        return;
    o->fate = FATE_BLOCKED;
    o->note = "it was deleted too, but is encrypted, so its owner is not known. If it belongs here, restore this "
              "key with --only-missing";
}

/* The garbage collector may have removed them with a CRD's objects. */
static void note_opaque_dependents(struct plan *p)
{
    for (const struct plan_object *o = p->objects; o < p->objects + p->count; o++)
        if (o->fate == FATE_WRITE && o->name.space.len > 0 && bytes_eq(o->name.resource, p->subject->resource) &&
            !has_text(buf_bytes(&p->spaces), ctl_text(p->c, "/%.*s/", TEXT(o->name.space))))
            buf_printf(&p->spaces, "/%.*s/", TEXT(o->name.space));
    if (p->spaces.len > 0)
        plan_read_present(p, &(struct plan_reader){may_be_opaque_dependent, block_if_missing, .omits_values = true});
}

/* --- the order -------------------------------------------------------------------------------- */

static unsigned rank_of(const struct plan *p, const struct plan_object *o)
{
    const struct object_name *n = &o->name;

    if (bytes_eq(o->key, p->subject->key))
        return PLAN_RANK_SUBJECT;
    if (object_is(n, "serviceaccounts") && bytes_eq(n->name, BYTES_LIT("default")))
        return PLAN_RANK_DEFAULT_ACCOUNT;
    if (plan_find_crd(p, o) != NULL)
        return 3;
    if (object_is(n, "deployments", "statefulsets", "daemonsets", "cronjobs"))
        return 4;
    if (!o->meta.readable && !object_is(n, "persistentvolumeclaims"))
        return 5;
    return object_is(n, "replicasets", "controllers", "jobs", "pods") ? 4 : 2;
}

static int by_family(const struct plan_object *a, const struct plan_object *b)
{
    return a->rank != b->rank ? (a->rank > b->rank) - (a->rank < b->rank) : (a->root > b->root) - (a->root < b->root);
}

/* It joins the last family among those of its owners. */
static void place(const struct plan *p, struct plan_object *o)
{
    const bool is_subject = bytes_eq(o->key, p->subject->key);

    o->rank = rank_of(p, o);
    o->root = o;
    for (size_t i = 0; !is_subject && i < o->meta.owner_count; i++) {
        struct plan_object *owner = find_owner(p, o, i);

        if (owner == NULL || owner == o || owner->fate != FATE_WRITE || owner->root == NULL)
            continue;
        if (o->depth == 0 || by_family(owner, o) > 0) {
            o->rank = owner->rank;
            o->root = owner->root;
        }
        o->depth = owner->depth >= o->depth ? owner->depth + 1 : o->depth;
    }
    o->wave = o->depth < 2 ? 1 : o->depth;
    if (p->subject->resource.len > 0 && is_subject)
        o->wave = 0;
}

static int by_order(const void *left, const void *right)
{
    const struct plan_object *a = *(const struct plan_object *const *)left,
                             *b = *(const struct plan_object *const *)right;

    if (a->wave != b->wave)
        return a->wave < b->wave ? -1 : 1;
    if (by_family(a, b) != 0)
        return by_family(a, b);
    return a->depth != b->depth ? (a->depth > b->depth) - (a->depth < b->depth) : (a > b) - (a < b);
}

/* --- all of it -------------------------------------------------------------------------------- */

static void check_subject(const struct plan *p, const struct past *past)
{
    const char *text = p->subject->text, *choice = past->is_snapshot ? "snapshot" : "time";
    struct plan_object *o = find_key(p, p->subject->key);

    if (o == NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: there was no %s at %s; check the name, or choose another %s", text,
                 past_text(past), choice);
    if (o->meta.deleting)
        ctl_fail(CTL_ERROR, "nothing was changed: %s was already being deleted at %s; choose an earlier %s", text,
                 past_text(past), choice);
    look_up(p, o);
    if (o->now.meta.deleting && !line_has(&p->c->line, "overwrite"))
        ctl_fail(
            CTL_ERROR,
            "nothing was changed: %s is still being deleted, so what is restored would be deleted again. Wait until "
            "it is gone, or pass --overwrite to cancel the deletion",
            text);
}

static bool covers_claim(const struct plan *p)
{
    for (const struct plan_object *o = p->objects; o < p->objects + p->count; o++)
        if (o->covered && object_is(&o->name, "persistentvolumeclaims"))
            return true;
    return false;
}

void plan_make(struct plan *p, struct past *past)
{
    struct progress progress = {.what = "comparing"};

    p->leases.c = p->c;
    read_objects(p, past);
    index_uids(p);
    cover_dependents(p);
    check_subject(p, past);
    plan_read_present(p, &(struct plan_reader){.wants = needs_look_up, .take = note_present});
    if (covers_claim(p))
        plan_read_volumes(p);
    p->writes = arena_alloc(&p->c->arena, p->count * sizeof *p->writes);
    for (size_t i = 0; i < p->count; i++) {
        decide(p, &p->objects[i]);
        if (p->objects[i].fate == FATE_WRITE)
            p->writes[p->write_count++] = &p->objects[i];
        progress_show(&progress, NULL, (double)i / (double)p->count);
    }
    note_opaque_dependents(p);
    progress_end(&progress);
    qsort(p->writes, p->write_count, sizeof *p->writes, by_order);
}

void plan_deinit(struct plan *p)
{
    mem_free(p->objects);
    mem_free(p->live);
    buf_deinit(&p->spaces);
    buf_deinit(&p->volumes);
    buf_deinit(&p->addresses);
    leases_deinit(&p->leases);
    *p = (struct plan){.c = p->c, .subject = p->subject, .guard = p->guard};
}
