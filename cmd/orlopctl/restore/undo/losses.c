/* What does not simply return with an object: the volume of a claim, the load balancer of a Service, and the progress of
 * a Job or of Helm. Field numbers are those of the stable APIs. */
#include "base/json/read.h"
#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/restore/undo/plan.h"
#include "proto/wire.h"

#define TEXT(b) (int)(b).len, (const char *)(b).data

enum { STATUS = 3, JOB_CONDITIONS = 1, CONDITION_TYPE = 1 };

/* The claim is restored in any case: without it, a StatefulSet would start on an empty volume. */
static void note_volume(struct plan *p, struct plan_object *o)
{
    const char *loss = plan_volume_loss(p, o);

    o->lost = loss != NULL;
    if (o->lost)
        plan_note(p, o, ctl_text(p->c, "its %s; the claim will be Lost", loss));
    else if (o->volume.key.len > 0)
        plan_note(p, o,
                  ctl_text(p->c,
                           "the new volume %.*s is kept, with the policy Retain; restart any pod that still uses it",
                           TEXT(object_name_of(p->prefix, o->volume.key).name)));
}

static bool ends_job(struct bytes condition)
{
    return bytes_eq(condition, BYTES_LIT("Complete")) || bytes_eq(condition, BYTES_LIT("Failed"));
}

static bool is_finished(struct bytes job)
{
    struct bytes status =
        kubernetes_is_object(job) ? kubernetes_field(kubernetes_body(job), STATUS) : (struct bytes){0};
    struct json_object *document = json_read_large(job);
    const struct json_object *conditions = json_get(json_get(document, "status"), "conditions");
    bool finished = false;
    struct wire_field f;
    const char *why;

    while (status.len > 0 && wire_read_field(&status, &f, &why) == OK)
        finished |=
            f.number == JOB_CONDITIONS && f.kind == WIRE_BYTES && ends_job(kubernetes_field(f.bytes, CONDITION_TYPE));
    for (size_t i = 0; i < json_count(conditions); i++)
        finished |= ends_job(json_as_bytes(json_get(json_at(conditions, i), "type")));
    json_read_free(document);
    return finished;
}

/* For an object that does not keep a live status. */
static void note_new_start(struct plan *p, struct plan_object *o, struct bytes plain)
{
    static const struct object_field service_type[] = {{2, "spec"}, {4, "type"}, {0}};
    const bool is_claim = object_is(&o->name, "persistentvolumeclaims"),
               is_service = object_is(&o->name, OBJECT_SERVICES);

    if (object_is(&o->name, "jobs") && !is_finished(plain))
        plan_note(p, o,
                  o->then.meta.readable ? "this Job had not finished, so it runs again"
                                        : "this Job runs again if it had not finished");
    if ((is_claim || is_service) && !o->then.meta.readable)
        plan_note(p, o,
                  ctl_text(p->c, "it is encrypted or cannot be decoded, so check yourself that %s",
                           is_claim ? "its volume still exists" : "no other Service has its addresses"));
    else if (is_claim)
        note_volume(p, o);
    else if (is_service && bytes_eq(object_text(&p->scratch, plain, service_type), BYTES_LIT("LoadBalancer")))
        plan_note(p, o, "its load balancer is created again, and may get another address");
}

void plan_note_losses(struct plan *p, struct plan_object *o)
{
    const struct bytes plain = object_plain(&p->scratch, plan_read(p, &o->then));

    if (o->is_forerunner)
        plan_note(p, o, "it was deleted in the minute before, and returns as it was last");
    if (o->action == ACTION_REPLACE)
        plan_note(p, o,
                  ctl_text(p->c,
                           "it was %screated again, and the garbage collector will delete what the new object owns",
                           o->then.meta.readable && o->now.meta.readable ? "" : "perhaps "));
    if (o->lacks_namespace)
        plan_note(p, o, "it is encrypted or cannot be decoded, and its namespace is missing; restore that too");
    if (o->lost_owners != NULL)
        plan_note(p, o, "some of its owners are gone, so it returns without those references");
    if (o->merges ? o->now.meta.deleting && !o->cancels_deletion : o->then.meta.deleting)
        plan_note(p, o, o->merges ? "it is being deleted, and that goes on" : "it was being deleted at that point");
    if (object_is_uninstalling(&o->name, plain))
        plan_note(p, o, "Helm was uninstalling this release, and cannot upgrade it; restore an earlier state");
    if (!o->merges)
        note_new_start(p, o, plain);
}
