#include "cmd/orlopctl/restore/running_access.h"

#include <stdlib.h>

#include "cmd/orlopctl/host/setup.h"
#include "cmd/orlopctl/output.h"

/* The keys may be many, or corrupt. */
static struct orlop_stream *open_snapshot(struct ctl *c)
{
    Etcdserverpb__SnapshotRequest request = ETCDSERVERPB__SNAPSHOT_REQUEST__INIT;

    request.without_keys = true;
    return orlop_open(orlop_raw(ctl_client(c), "/etcdserverpb.Maintenance/Snapshot",
                                ctl_bytes(pb_encode_arena(&request.base, &c->arena))),
                      NULL, NULL);
}

/* Returns why it failed, or NULL. */
static const char *receive_snapshot(struct ctl *c, const struct output *o)
{
    struct orlop_stream *stream = open_snapshot(c);
    struct orlop_reply *reply;
    const char *why = NULL;

    while (why == NULL && (reply = orlop_next(stream, -1)) != NULL) {
        struct arena arena = {0};

        if (orlop_code(reply) == ORLOP_OK) {
            const Etcdserverpb__SnapshotResponse *part =
                ctl_decode(&arena, reply, &etcdserverpb__snapshot_response__descriptor);

            output_write(o, pb_bytes(part->blob));
        } else {
            why = ctl_text(c, "%s", orlop_text(reply));
        }
        orlop_reply_free(reply);
        arena_deinit(&arena);
        host_end_if_interrupted();
    }
    orlop_close(stream);
    return why;
}

/* After a linearizable read, the member has every acknowledged write. */
static const Etcdserverpb__ResponseHeader *catch_up(struct ctl *c)
{
    const Etcdserverpb__RangeResponse *m =
        ctl_call(c, orlop_with(orlop_get(ctl_client(c), orlop_str("health")), ORLOP_COUNT_ONLY, 1),
                 &etcdserverpb__range_response__descriptor);

    return m->header;
}

/* The restore may be meant to replace corrupt data, so --users=then must work without a snapshot. */
static void save_snapshot(struct running_access *r)
{
    struct ctl *c = r->s->c;
    struct output o;
    const char *why;

    output_open(c, r->newest.snapshot, &o);
    why = receive_snapshot(c, &o);
    if (why == NULL) {
        output_commit(&o);
        return;
    }
    output_abandon(&o);
    if (strcmp(point_users(c) ?: "", "then") != 0)
        ctl_fail(CTL_ERROR,
                 "cannot read the users of the running cluster from a snapshot: %s. Run this on another server, or "
                 "pass --users=then to take those of the restored point",
                 why);
    fprintf(stderr,
            "Warning: cannot save a snapshot of the running cluster: %s. The users, roles and leases are those of the "
            "restored point.\n",
            why);
    r->newest.snapshot = NULL;
}

static const char *compare(struct running_access *r)
{
    return r->newest.snapshot == NULL ? "" : point_compare_access(r->s, &r->newest);
}

/* The ID of each state before this restore was the token of its cluster. */
static const char *predecessors(const struct setup *s)
{
    struct buf list = {0};

    SHARED_EACH(e, &s->m.shared, SHARED_REPLACES)
        buf_printf(&list, "%s,", shared_name(e));
    return arena_take_text(s->m.arena, &list);
}

static bool is_own_backup(const struct setup *s, const struct point *p, uint64_t running)
{
    for (char **id = text_split(s->m.arena, p->facts.relatives, ","); *id != NULL; id++)
        if (strtoull(*id, NULL, 16) == running ||
            *shared_get(&s->m.shared, ctl_text(s->c, SHARED_REPLACES "%s", *id)) != '\0')
            return true;
    return !line_given(&s->c->line, "backup-target");
}

/* As far as it is known here. orloputl judges a snapshot. */
static bool is_own(const struct setup *s, const struct point *p, uint64_t running)
{
    if (p->kind == POINT_DIRECTORY)
        return strtoull(p->facts.cluster, NULL, 16) == running || text_after(p->place, s->m.data_dir) != NULL;
    return p->kind == POINT_SNAPSHOT || is_own_backup(s, p, running);
}

/* Only then has the running cluster had the point's leases. It has not had those of data that it has put aside, or of the
 * history that its disks were rolled back from. Releases before 0.14.0 recorded no restore. */
static bool descends_from(const struct setup *s, const struct point *p, const Etcdserverpb__ResponseHeader *running)
{
    const enum succession_descent descent = succession_descent(&s->old->shared, running->revision, p->facts.revision);

    if (p->kind != POINT_BACKUP)
        return p->kind == POINT_SNAPSHOT && descent != SUCCESSION_NONE;
    if (strtoull(p->facts.cluster, NULL, 16) == running->cluster_id)
        return !line_given(&s->c->line, "backup-history");
    return is_own_backup(s, p, running->cluster_id) && descent == SUCCESSION_BY_RESTORE;
}

struct running_access running_access_plan(struct setup *s, const struct point *p)
{
    const Etcdserverpb__ResponseHeader *running = catch_up(s->c);
    struct running_access r = {s, .newest = {.snapshot = managed_state_path(&s->m, SETUP_SCRATCH "/running.db")}};

    r.newest.keeps_leases = !descends_from(s, p, running);
    if (p->kind == POINT_SNAPSHOT && !r.newest.keeps_leases) {
        r.newest.source = p->place;
        r.newest.tokens = predecessors(s);
    }
    save_snapshot(&r);
    r.planned = compare(&r);
    point_note_access(s, r.planned);
    point_record_restore(s, is_own(s, p, running->cluster_id) ? p : NULL);
    return r;
}

void running_access_take(struct running_access *r)
{
    struct ctl *c = r->s->c;
    const char *path = r->newest.snapshot, *taken;

    if (path == NULL)
        return;
    (void)catch_up(c);
    save_snapshot(r);
    r->newest.takes = true;
    taken = compare(r);
    local_remove(path);
    if (strcmp(taken, r->planned) != 0 && *taken != '\0')
        printf("The cluster has changed since the plan. %s", taken);
}
