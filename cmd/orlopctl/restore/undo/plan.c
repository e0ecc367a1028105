#include "cmd/orlopctl/restore/undo/plan.h"

#include <stdlib.h>

#include "base/cli/progress.h"
#include "base/encoding/text.h"
#include "cmd/orlopctl/batch.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/restore/undo/splice.h"

#define TEXT(b) (int)(b).len, (const char *)(b).data

void plan_init(struct plan *p, struct past *past, struct leases *leases, struct bytes prefix)
{
    *p = (struct plan){
        .c = past->c, .past = past, .leases = leases, .prefix = prefix, .live = {.c = past->c, .prefix = prefix}};
}

void plan_deinit(struct plan *p)
{
    buf_deinit(&p->all);
    buf_deinit(&p->volumes);
    u64_map_deinit(&p->addresses);
    spool_deinit(&p->spool);
    arena_deinit(&p->scratch);
    live_deinit(&p->live);
}

/* --- its objects ------------------------------------------------------------------------------ */

struct plan_object *plan_add(struct plan *p, struct bytes key)
{
    struct plan_object o = {.key = arena_copy(&p->c->arena, key)};

    o.name = object_name_of(p->prefix, o.key);
    buf_append(&p->all, &o, sizeof o);
    p->objects = (void *)p->all.data;
    return &p->objects[p->count++];
}

struct plan_version plan_version_of(struct plan *p, const struct orlop_kv *kv, bool with_value)
{
    if (kv == NULL)
        return (struct plan_version){0};
    return (struct plan_version){.exists = true,
                                 .create_revision = kv->create_revision,
                                 .mod_revision = kv->mod_revision,
                                 .version = kv->version,
                                 .lease = kv->lease,
                                 .value =
                                     with_value ? spool_add(&p->spool, p->c, ctl_from(kv->value)) : (struct spooled){0},
                                 .meta = object_meta_of(&p->c->arena, ctl_from(kv->value))};
}

static int by_key(const void *left, const void *right)
{
    const struct plan_object *a = left, *b = right;

    return bytes_cmp(a->key, b->key);
}

static int by_uid(const void *left, const void *right)
{
    const struct plan_object *const *a = left, *const *b = right;

    return bytes_cmp((*a)->then.meta.uid, (*b)->then.meta.uid);
}

void plan_sort(struct plan *p)
{
    if (p->count == 0)
        return;
    qsort(p->objects, p->count, sizeof *p->objects, by_key);
    p->by_uid = arena_alloc(&p->c->arena, p->count * sizeof *p->by_uid);
    for (size_t i = 0; i < p->count; i++)
        p->by_uid[i] = &p->objects[i];
    qsort(p->by_uid, p->count, sizeof *p->by_uid, by_uid);
}

struct bytes plan_key(struct plan *p, const char *resource, struct bytes name)
{
    return bytes_str(text_printf(&p->scratch, "%.*s%s/%.*s", TEXT(p->prefix), resource, TEXT(name)));
}

struct plan_object *plan_find(const struct plan *p, struct bytes key)
{
    return p->count == 0 ? NULL
                         : bsearch(&(struct plan_object){.key = key}, p->objects, p->count, sizeof *p->objects, by_key);
}

struct plan_object *plan_find_uid(const struct plan *p, struct bytes uid)
{
    const struct plan_object *wanted = &(struct plan_object){.then.meta.uid = uid};
    struct plan_object **found = uid.len == 0 ? NULL : bsearch(&wanted, p->by_uid, p->count, sizeof *p->by_uid, by_uid);

    return found == NULL ? NULL : *found;
}

void plan_note(struct plan *p, struct plan_object *o, const char *note)
{
    o->note = o->note == NULL ? note : ctl_text(p->c, "%s; %s", o->note, note);
}

size_t plan_count(const struct plan *p, enum fate fate)
{
    size_t count = 0;

    PLAN_EACH(o, p)
        count += o->fate == fate;
    return count;
}

size_t plan_count_deletes(const struct plan *p)
{
    size_t count = 0;

    PLAN_EACH(o, p)
        count += o->fate == FATE_WRITE && o->action == ACTION_DELETE;
    return count;
}

size_t plan_count_failures(const struct plan *p)
{
    size_t count = 0;

    PLAN_EACH(o, p)
        count += o->fate == FATE_BLOCKED || o->lost;
    return count;
}

/* --- their values ----------------------------------------------------------------------------- */

struct bytes plan_read(struct plan *p, const struct plan_version *v)
{
    return spool_read(&p->spool, &p->scratch, v->value);
}

struct update plan_update(struct plan *p, const struct plan_object *o, struct bytes earlier, struct bytes live)
{
    return update_make(&p->scratch, (struct update_request){&o->name, earlier, live, o->cancels_deletion});
}

struct bytes plan_new_value(struct plan *p, const struct plan_object *o)
{
    const struct bytes earlier = plan_read(p, &o->then);
    struct splice s;

    if (o->merges)
        return plan_update(p, o, earlier, plan_read(p, &o->now)).value;
    if (o->lost_owners == NULL || !splice_open(&s, &p->scratch, earlier))
        return earlier;
    splice_remove_elements(&s, (struct splice_path){"metadata", "ownerReferences"}, o->lost_owners,
                           o->then.meta.owner_count);
    return splice_value(&s);
}

void plan_tell_guard(struct plan *p, struct guard *guard, bool with_blocked)
{
    PLAN_EACH(o, p) {
        if (o->fate != FATE_WRITE && !(with_blocked && o->fate == FATE_BLOCKED))
            continue;
        if (o->action == ACTION_DELETE)
            guard_add_delete(guard, o->key, plan_read(p, &o->now));
        else
            guard_add_write(guard, o->key, plan_read(p, &o->then));
        arena_reset(&p->scratch);
    }
}

/* --- the cluster ------------------------------------------------------------------------------ */

void plan_look_up(struct plan *p, struct plan_object *o)
{
    const struct orlop_kv *kv;
    struct orlop_reply *reply;

    if (o->knows_now)
        return;
    reply = pieces_get(p->c, o->key, &kv);
    o->now = plan_version_of(p, kv, o->covered);
    o->knows_now = true;
    orlop_reply_free(reply);
}

struct reading {
    struct plan *p;
    const struct plan_reader *reader;
    struct buf objects; /* struct plan_object * */
    size_t count;
    struct progress progress;
};

static void take_present(void *ctx, size_t index, const struct orlop_kv *kv)
{
    struct reading *r = ctx;

    r->reader->take(r->p, ((struct plan_object **)(void *)r->objects.data)[index], kv);
    arena_reset(&r->p->scratch);
    progress_show(&r->progress, NULL, (double)index / (double)r->count);
}

void plan_read_present(struct plan *p, const struct plan_reader *reader)
{
    struct lookup lookup = {.c = p->c,
                            .client = ctl_client(p->c),
                            .ops_max = batch_ops_max(&p->c->line),
                            .omits_values = reader->omits_values};
    struct reading r = {.p = p, .reader = reader, .progress.what = "comparing"};
    struct buf keys = {0};
    const char *why;

    PLAN_EACH(o, p) {
        if (!reader->wants(p, o))
            continue;
        buf_append(&keys, &o->key, sizeof o->key);
        buf_append(&r.objects, &o, sizeof o);
        r.count++;
    }
    why = lookup_keys(&lookup, (const void *)keys.data, r.count, take_present, &r);
    progress_end(&r.progress);
    buf_deinit(&keys);
    buf_deinit(&r.objects);
    if (why != NULL)
        ctl_fail(CTL_ERROR, "%s", why);
}

/* --- fates ------------------------------------------------------------------------------------ */

/* Sets the action for a key that exists in both states. Returns whether it would change the object. */
static bool compare_versions(struct plan *p, struct plan_object *o)
{
    const struct bytes earlier = plan_read(p, &o->then), live = plan_read(p, &o->now);
    const bool is_readable = o->then.meta.readable && o->now.meta.readable;
    struct update update;

    o->action = ACTION_UPDATE;
    if (bytes_eq(earlier, live))
        return false;
    o->created_again =
        is_readable ? !bytes_eq(o->then.meta.uid, o->now.meta.uid) : o->then.create_revision != o->now.create_revision;
    if (o->created_again && (is_readable || p->subject != NULL))
        o->action = ACTION_REPLACE;
    if (o->created_again || !is_readable)
        return true;
    o->cancels_deletion = p->cancels_deletions && o->now.meta.deleting && !o->then.meta.deleting;
    update = plan_update(p, o, earlier, live);
    o->merges = update.is_decoded;
    if (update.differs && !update.keeps_status)
        o->note = "its status is the earlier one, because its stored version has changed, or cannot be decoded";
    return update.differs;
}

static void leave_alone(struct plan *p, struct plan_object *o)
{
    const bool is_readable = o->then.meta.readable && o->now.meta.readable;

    o->fate = p->subject != NULL ? FATE_STAYS : FATE_BLOCKED;
    if (!o->created_again)
        o->note = "it exists with other content; pass --overwrite to restore it";
    else if (!is_readable)
        o->note = "it was perhaps created again; pass --overwrite to replace it";
    else
        o->note = ctl_text(p->c, "it was created again; pass --overwrite to replace it, or see its old content: %s",
                           plan_old_content(p, o));
}

void plan_propose(struct plan *p, struct plan_object *o)
{
    bool differs, is_futile;

    o->fate = FATE_WRITE;
    if (!o->then.exists || !o->now.exists) {
        o->action = o->then.exists ? ACTION_CREATE : ACTION_DELETE;
        return;
    }
    differs = compare_versions(p, o) || (p->subject == NULL && o->lease.id != o->now.lease);
    is_futile = !differs && o->now.meta.deleting && !o->then.meta.deleting;
    arena_reset(&p->scratch);
    if (is_futile) {
        o->fate = p->subject != NULL && !line_has(&p->c->line, "overwrite") ? FATE_STAYS : FATE_BLOCKED;
        o->note = "it is being deleted; repeat the command when it is gone";
    } else if (!differs) {
        o->fate = FATE_SAME;
    } else if (!line_has(&p->c->line, "overwrite") && (p->subject != NULL || o->action == ACTION_REPLACE)) {
        leave_alone(p, o);
    }
}

void plan_decide(struct plan *p)
{
    plan_apply_rules(p);
    PLAN_EACH(o, p) {
        if (o->fate == FATE_WRITE && o->action != ACTION_DELETE)
            plan_note_losses(p, o);
        arena_reset(&p->scratch);
    }
    plan_order(p);
}

void plan_decide_again(struct plan *p)
{
    if (p->is_forced)
        return;
    live_deinit(&p->live);
    buf_clear(&p->volumes);
    p->knows_volumes = false;
    PLAN_EACH(o, p)
        o->knows_now &= o->fate != FATE_NONE && o->fate != FATE_SAME && o->fate != FATE_STAYS;
    plan_apply_rules(p);
    for (size_t i = 0; i < p->write_count; i++)
        if (p->writes[i]->fate == FATE_BLOCKED)
            fprintf(stderr, "left out, because the cluster has changed since the plan: %s: %s\n",
                    print_key(p->c, p->writes[i]->key), print_escaped(p->c, p->writes[i]->note));
    plan_order(p);
}

const char *plan_force(struct plan *p)
{
    struct plan_object *o = p->objects;
    const char *harm;

    if (p->count != 1 || o->fate != FATE_BLOCKED)
        return NULL;
    p->is_forced = true;
    o->fate = FATE_WRITE;
    o->cancels_deletion = o->merges && o->now.meta.deleting && !o->then.meta.deleting;
    harm = plan_obstacle(p, o);
    plan_order(p);
    if (harm != NULL)
        return harm;
    return o->cancels_deletion ? "that cancels a deletion which controllers may have half done"
                               : "that replaces the new object with the old one";
}
