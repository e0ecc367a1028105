/* Which objects return when a namespace or CRD is restored: the subject, its contents, and all that these own. The plan
 * also gets the metadata of the objects that they depend on (scope.h), and the newer objects, which stay. */
#include "base/cli/progress.h"
#include "base/encoding/text.h"
#include "cmd/orlopctl/restore/undo/plan.h"
#include "cmd/orlopctl/restore/undo/scope.h"

#define TEXT(b) (int)(b).len, (const char *)(b).data

/* --- the two states --------------------------------------------------------------------------- */

/* Events are many, and never return, so the server is not asked about their leases. */
static bool has_expired(struct plan *p, const struct plan_object *o)
{
    return o->lease.id != 0 && (!o->covered || object_is(&o->name, "events") || line_has(&p->c->line, "skip-leased") ||
                                leases_fate(p->leases, &o->lease) == LEASE_EXPIRED);
}

static void add_earlier(struct plan *p, const struct orlop_kv *kv, enum scope_need need)
{
    struct plan_object *o = plan_add(p, ctl_from(kv->key));

    o->lease = past_lease(p->past, kv);
    o->is_forerunner = past_is_forerunner(p->past, kv);
    o->covered = subject_covers(p->subject, o->key, &o->name);
    o->expired = has_expired(p, o);
    o->then = o->expired ? (struct plan_version){.exists = true} : plan_version_of(p, kv, need == SCOPE_VALUE);
}

static void read_earlier(struct plan *p)
{
    struct progress progress = {.what = "loading"};
    const struct orlop_kv *kv;
    struct pieces pieces;
    struct scope scope;

    scope_init(&scope, p->subject, p->past);
    past_open(p->past, &pieces);
    for (size_t i = 0; (kv = pieces_next(&pieces)) != NULL; i++) {
        const enum scope_need need = scope_need_of(&scope, i, kv);

        if (need != SCOPE_NOTHING)
            add_earlier(p, kv, need);
        progress_show(&progress, NULL, (double)i / (double)scope.count);
    }
    progress_end(&progress);
    pieces_close(&pieces);
    scope_deinit(&scope);
}

/* Adds the subject's live keys that the earlier state lacks. Both are in order. */
static void add_newer(struct plan *p)
{
    const struct bytes prefix =
        p->subject->space.len > 0 ? p->prefix
                                  : bytes_str(ctl_text(p->c, "%.*s%.*s/", TEXT(p->prefix), TEXT(p->subject->resource)));
    const size_t earlier_count = p->count;
    const struct orlop_kv *kv;
    struct pieces keys;
    size_t at = 0;

    pieces_open(&keys, orlop_with(orlop_with(orlop_get(ctl_client(p->c), ctl_bytes(prefix)), ORLOP_PREFIX, 1),
                                  ORLOP_KEYS_ONLY, 1));
    while ((kv = pieces_next(&keys)) != NULL) {
        const struct bytes key = ctl_from(kv->key);
        const struct object_name name = object_name_of(p->prefix, key);

        while (at < earlier_count && bytes_cmp(p->objects[at].key, key) < 0)
            at++;
        if (subject_contains(p->subject, &name) && !object_is(&name, "events", "leases") &&
            (at == earlier_count || !bytes_eq(p->objects[at].key, key)))
            plan_add(p, key)->covered = true;
    }
    pieces_close(&keys);
}

static void cover_dependents(struct plan *p)
{
    for (bool grew = true; grew;) {
        grew = false;
        PLAN_EACH(o, p) {
            for (size_t i = 0; !o->covered && i < o->then.meta.owner_count; i++) {
                const struct plan_object *owner = plan_find_uid(p, o->then.meta.owners[i].uid);

                o->covered = owner != NULL && owner->covered;
                grew |= o->covered;
            }
        }
    }
}

/* --- what is skipped -------------------------------------------------------------------------- */

static bool has_text(struct bytes value, const char *text)
{
    return value.len > 0 && memmem(value.data, value.len, text, strlen(text)) != NULL;
}

static bool is_made_again(struct plan *p, const struct plan_object *o, const struct plan_version *v)
{
    if (object_is(&o->name, "pods", "endpointslices"))
        return v->meta.controlled || !v->meta.readable;
    if (object_is(&o->name, "services/endpoints"))
        return has_text(object_plain(&p->scratch, plan_read(p, v)), "endpoints.kubernetes.io/");
    if (object_is(&o->name, "configmaps"))
        return bytes_eq(o->name.name, BYTES_LIT("kube-root-ca.crt"));
    return object_is(&o->name, "events", "leases");
}

/* The garbage collector has removed it after a deletion that is not undone, and would do so again. */
static bool has_outlived_owner(const struct plan *p, const struct plan_object *o)
{
    bool has_owner = false;

    for (size_t i = 0; i < o->then.meta.owner_count; i++)
        has_owner |= plan_find_uid(p, o->then.meta.owners[i].uid) != NULL;
    return o->is_forerunner && o->then.meta.controlled && !has_owner;
}

static void skip_objects(struct plan *p)
{
    PLAN_EACH(o, p) {
        if (o->covered && o->then.exists &&
            (o->expired || o->then.meta.deleting || is_made_again(p, o, &o->then) || has_outlived_owner(p, o)))
            o->fate = FATE_SKIPPED;
        arena_reset(&p->scratch);
    }
}

/* --- what is proposed ------------------------------------------------------------------------- */

static bool is_candidate(const struct plan *p, const struct plan_object *o)
{
    (void)p;
    return o->covered && o->fate != FATE_SKIPPED;
}

static bool belongs_to_pod(const struct object_meta *meta)
{
    return meta->owner_count > 0 && bytes_eq(meta->owners[0].kind, BYTES_LIT("Pod"));
}

static void propose(struct plan *p, struct plan_object *o, const struct orlop_kv *kv)
{
    o->now = plan_version_of(p, kv, true);
    o->knows_now = true;
    if (o->then.exists) {
        plan_propose(p, o);
    } else if (kv != NULL && !is_made_again(p, o, &o->now) &&
               (object_holds_data(&o->name) || !belongs_to_pod(&o->now.meta))) {
        o->action = ACTION_DELETE;
        o->fate = FATE_STAYS;
        o->note = "it is newer; if it should go, delete it with kubectl";
    }
}

static void block_unreadable(struct plan *p, struct guard *guard)
{
    PLAN_EACH(o, p) {
        const char *missing_key =
            o->fate == FATE_WRITE ? guard_missing_key(guard, o->key, plan_read(p, &o->then)) : NULL;

        arena_reset(&p->scratch);
        if (missing_key == NULL)
            continue;
        o->fate = FATE_BLOCKED;
        o->note = ctl_text(p->c, "it needs %s; see docs/operate/undo.md", missing_key);
    }
}

static void check_subject(struct plan *p)
{
    const char *text = p->subject->text, *choice = p->past->is_snapshot ? "snapshot" : "time";
    struct plan_object *o = plan_find(p, p->subject->key);

    if (o == NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: there was no %s at %s; check the name, or choose another %s", text,
                 past_text(p->past), choice);
    if (o->then.meta.deleting)
        ctl_fail(CTL_ERROR, "nothing was changed: %s was already being deleted at %s; choose an earlier %s", text,
                 past_text(p->past), choice);
    plan_look_up(p, o);
    if (o->now.meta.deleting && !line_has(&p->c->line, "overwrite"))
        ctl_fail(
            CTL_ERROR,
            "nothing was changed: %s is still being deleted, so what is restored would be deleted again. Wait until "
            "it is gone, or pass --overwrite to cancel the deletion",
            text);
    p->cancels_deletions |= o->now.meta.deleting;
}

void plan_select(struct plan *p, struct guard *guard)
{
    read_earlier(p);
    add_newer(p);
    plan_sort(p);
    cover_dependents(p);
    check_subject(p);
    skip_objects(p);
    plan_read_present(p, &(struct plan_reader){.wants = is_candidate, .take = propose});
    block_unreadable(p, guard);
}

/* --- opaque dependents ------------------------------------------------------------------------ */

static bool is_suspect(const struct plan *p, const struct plan_object *o)
{
    (void)p;
    return o->is_suspect;
}

static void block_if_missing(struct plan *p, struct plan_object *o, const struct orlop_kv *kv)
{
    (void)p;
    if (kv != NULL)
        return;
    o->action = ACTION_CREATE;
    o->fate = FATE_BLOCKED;
    o->note = "it was deleted too, but is encrypted, so its owner is not known. If it belongs here, restore this "
              "key with --only-missing";
}

/* The garbage collector may have removed them with a CRD's objects. */
void plan_block_opaque_dependents(struct plan *p)
{
    struct buf spaces = {0}; /* "/a//b/": the namespaces in which those return */

    PLAN_EACH(o, p) {
        const char *space = text_printf(&p->scratch, "/%.*s/", TEXT(o->name.space));

        if (o->fate == FATE_WRITE && o->name.space.len > 0 && bytes_eq(o->name.resource, p->subject->resource) &&
            !has_text(buf_bytes(&spaces), space))
            buf_append_str(&spaces, space);
        arena_reset(&p->scratch);
    }
    PLAN_EACH(o, p) {
        o->is_suspect = !o->covered && !o->then.meta.readable && !o->expired && o->name.space.len > 0 &&
                        !is_made_again(p, o, &o->then) &&
                        has_text(buf_bytes(&spaces), text_printf(&p->scratch, "/%.*s/", TEXT(o->name.space)));
        arena_reset(&p->scratch);
    }
    plan_read_present(p, &(struct plan_reader){is_suspect, block_if_missing, .omits_values = true});
    buf_deinit(&spaces);
}
