/* What does not simply return with an object: the volume of a claim, the addresses of a Service, and the progress of a
 * Job or of Helm. Field numbers are those of the stable APIs. */
#include <inttypes.h>

#include "base/json/read.h"
#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/restore/undo/plan.h"
#include "proto/wire.h"

enum {
    SPEC = 2,
    STATUS = 3,
    JOB_CONDITIONS = 1,
    CONDITION_TYPE = 1,
    SERVICE_PORTS = 1,
    SERVICE_TYPE = 4,
    SERVICE_CLUSTER_IPS = 18,
    PORT_NODE_PORT = 5,
};

/* Empty unless the value is protobuf. */
static struct bytes spec_of(struct bytes value)
{
    return kubernetes_is_object(value) ? kubernetes_field(kubernetes_body(value), SPEC) : (struct bytes){0};
}

/* The claim is restored in any case: without it, a StatefulSet would start on an empty volume. */
static void check_claim(struct plan *p, struct plan_object *o)
{
    const char *loss = plan_volume_loss(p, o);

    o->lost = loss != NULL;
    if (o->lost)
        o->note = ctl_text(p->c, "its %s; the claim will be Lost", loss);
    else if (o->volume.key.len > 0)
        o->note =
            ctl_text(p->c, "the new volume %.*s is kept, with the policy Retain; restart any pod that still uses it",
                     (int)o->now.volume_name.len, (const char *)o->now.volume_name.data);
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

struct address {
    const char *text; /* "cluster IP 10.0.0.5", "node port 30080" */
    struct bytes key; /* of its Service */
};

static void add_addresses(struct ctl *c, struct bytes key, struct bytes value, struct buf *out)
{
    struct bytes spec = spec_of(value);
    struct wire_field f;
    const char *why;

    while (spec.len > 0 && wire_read_field(&spec, &f, &why) == OK) {
        const uint64_t port =
            f.number == SERVICE_PORTS && f.kind == WIRE_BYTES ? kubernetes_number(f.bytes, PORT_NODE_PORT) : 0;
        struct address a = {.key = key};

        if (port != 0)
            a.text = ctl_text(c, "node port %" PRIu64, port);
        else if (f.number == SERVICE_CLUSTER_IPS && f.kind == WIRE_BYTES && !bytes_eq(f.bytes, BYTES_LIT("None")))
            a.text = ctl_text(c, "cluster IP %.*s", (int)f.bytes.len, (const char *)f.bytes.data);
        if (a.text != NULL)
            buf_append(out, &a, sizeof a);
    }
}

static void read_addresses(struct plan *p)
{
    const struct bytes prefix = plan_key(p, "services/specs", BYTES_LIT(""));
    const struct orlop_kv *kv;
    struct pieces pieces;

    pieces_open(&pieces, orlop_with(orlop_get(ctl_client(p->c), ctl_bytes(prefix)), ORLOP_PREFIX, 1));
    while ((kv = pieces_next(&pieces)) != NULL)
        add_addresses(p->c, arena_copy(&p->c->arena, ctl_from(kv->key)),
                      object_plain(&p->c->arena, ctl_from(kv->value)), &p->addresses);
    pieces_close(&pieces);
    p->knows_addresses = true;
}

/* NULL: no other Service has it. */
static const struct address *find_holder(const struct plan *p, const struct address *wanted)
{
    const struct address *all = (const void *)p->addresses.data;

    for (size_t i = 0; i < p->addresses.len / sizeof *all; i++)
        if (strcmp(all[i].text, wanted->text) == 0 && !bytes_eq(all[i].key, wanted->key))
            return &all[i];
    return NULL;
}

/* A second Service with the same address would take the traffic of the first. */
static void check_service(struct plan *p, struct plan_object *o)
{
    const struct address *holder = NULL;
    struct buf own = {0};

    if (!p->knows_addresses)
        read_addresses(p);
    add_addresses(p->c, o->key, o->plain, &own);
    for (size_t at = 0; holder == NULL && at < own.len; at += sizeof *holder)
        holder = find_holder(p, (const void *)(own.data + at));
    buf_deinit(&own);
    if (holder != NULL) {
        o->fate = FATE_BLOCKED;
        o->note = ctl_text(p->c, "its %s was given to %.*s; create the Service again", holder->text,
                           (int)holder->key.len, (const char *)holder->key.data);
    } else if (bytes_eq(kubernetes_field(spec_of(o->plain), SERVICE_TYPE), BYTES_LIT("LoadBalancer"))) {
        o->note = "its load balancer is created again, and may get another address";
    }
}

void plan_check_losses(struct plan *p, struct plan_object *o)
{
    const bool is_claim = object_is(&o->name, "persistentvolumeclaims");

    if (object_is(&o->name, "jobs") && !is_finished(o->plain))
        o->note = o->meta.readable ? "this Job had not finished, so it runs again"
                                   : "this Job runs again if it had not finished";
    if (object_is_uninstalling(&o->name, o->plain))
        o->note = "Helm was uninstalling this release, and cannot upgrade it; restore an earlier state";
    if (!is_claim && !object_is(&o->name, "services/specs"))
        return;
    if (is_claim ? !o->meta.readable : !kubernetes_is_object(o->plain))
        o->note = ctl_text(p->c, "its value cannot be decoded, so check yourself that %s",
                           is_claim ? "its volume still exists" : "no other Service has its addresses");
    else
        (is_claim ? check_claim : check_service)(p, o);
}
