/* Carries out a plan. Each write is conditional, so an interrupted run can simply be repeated. */
#include <time.h>

#include "base/cli/progress.h"
#include "cmd/orlopctl/batch.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/restore/undo/plan.h"

enum { SETTLE_S = 2, ATTEMPTS_MAX = 10 };

struct writing {
    struct plan *p;
    struct batch batch;
    size_t contested; /* since the last reading of such keys */
};

void plan_settle(void)
{
    nanosleep(&(struct timespec){.tv_sec = SETTLE_S}, NULL);
}

/* --- the subject ------------------------------------------------------------------------------ */

/* Writes the first `count` objects at once, if the subject's key has this create revision. */
static bool write_first(struct plan *p, size_t count, int64_t create_revision)
{
    struct orlop_client *client = ctl_client(p->c);
    struct orlop_request *txn = orlop_txn(client);
    const Etcdserverpb__TxnResponse *response;

    for (size_t i = 0; i < count; i++) {
        const struct plan_object *o = p->writes[i];

        orlop_txn_if(txn, ctl_bytes(o->key), (struct orlop_bytes){0},
                     i == 0 ? ORLOP_CREATE_REVISION_OF : ORLOP_MOD_REVISION_OF, ORLOP_EQUAL,
                     i == 0 ? create_revision : o->now.mod_revision);
        leases_prepare(p->leases, &o->lease, 1);
        orlop_txn_then(txn, orlop_with(orlop_put(client, ctl_bytes(o->key), ctl_bytes(plan_new_value(p, o))),
                                       ORLOP_LEASE, leases_id_for(p->leases, &o->lease)));
    }
    response = ctl_call(p->c, txn, &etcdserverpb__txn_response__descriptor);
    return response->succeeded;
}

/* Nothing may be written without the subject. A controller that is deleting it updates it all the time, and may have
 * removed it by now, so any version of it is replaced. A plain update of it is written like any other. */
size_t plan_write_subject(struct plan *p)
{
    const struct plan_object *o = p->write_count == 0 ? NULL : p->writes[0];

    if (o == NULL || p->subject == NULL || !bytes_eq(o->key, p->subject->key) || (o->merges && !o->cancels_deletion))
        return 0;
    for (size_t count = p->write_count > 1 && p->writes[1]->rank == PLAN_RANK_DEFAULT_ACCOUNT ? 2 : 1; count > 0;
         count--)
        if (write_first(p, count, o->now.create_revision) || write_first(p, count, 0))
            return count;
    ctl_fail(CTL_ERROR, "the restore stopped, because %s was created again meanwhile; repeat the command",
             p->subject->text);
}

/* --- keys that were written since the plan ---------------------------------------------------- */

static void add_write(struct writing *w, const struct plan_object *o)
{
    const bool deletes = o->action == ACTION_DELETE;

    batch_add(&w->batch, &(struct batch_change){.key = o->key,
                                                .value = deletes ? (struct bytes){0} : plan_new_value(w->p, o),
                                                .deletes = deletes,
                                                .lease = o->lease,
                                                .guard = o->action == ACTION_REPLACE ? 0 : o->now.mod_revision});
    arena_reset(&w->p->scratch);
}

static void note_contested(void *ctx, struct bytes key)
{
    struct writing *w = ctx;

    plan_find(w->p, key)->is_contested = true;
    w->contested++;
}

static bool is_contested(const struct plan *p, const struct plan_object *o)
{
    (void)p;
    return o->is_contested;
}

/* A controller makes the same revision of a workload again, so that is no loss. */
static void give_up(struct plan *p, struct plan_object *o)
{
    o->is_contested = false;
    o->lost = o->action != ACTION_CREATE || !object_is(&o->name, "replicasets", "controllerrevisions");
    fprintf(stderr, "skipped, because another client changed it meanwhile: %s\n", print_key(p->c, o->key));
}

/* Controllers write a status all the time. The write stands if they have changed only what an update keeps. */
static void rebase(struct plan *p, struct plan_object *o, const struct orlop_kv *kv)
{
    const bool is_same_key = kv != NULL && kv->create_revision == o->now.create_revision && kv->lease == o->now.lease;

    if (kv == NULL && o->action == ACTION_DELETE) {
        o->is_contested = false;
        p->done++;
    } else if (is_same_key && (o->merges || o->action == ACTION_DELETE) &&
               (o->cancels_deletion || !plan_update(p, o, plan_read(p, &o->now), ctl_from(kv->value)).differs)) {
        o->now = plan_version_of(p, kv, true);
    } else {
        give_up(p, o);
    }
}

static void finish_writes(struct writing *w)
{
    batch_flush(&w->batch);
    for (unsigned attempt = 1; w->contested > 0; attempt++) {
        w->contested = 0;
        plan_read_present(w->p, &(struct plan_reader){.wants = is_contested, .take = rebase});
        PLAN_EACH(o, w->p) {
            if (o->is_contested && attempt == ATTEMPTS_MAX)
                give_up(w->p, o);
            if (!o->is_contested)
                continue;
            o->is_contested = false;
            add_write(w, o);
        }
        batch_flush(&w->batch);
    }
}

/* --- all objects ------------------------------------------------------------------------------ */

/* Controllers update a new object all the time, so any version of it is deleted. */
static void delete_successor(const struct plan *p, const struct plan_object *o)
{
    struct orlop_client *client = ctl_client(p->c);
    struct orlop_request *txn = orlop_txn(client);

    orlop_txn_if(txn, ctl_bytes(o->key), (struct orlop_bytes){0}, ORLOP_CREATE_REVISION_OF, ORLOP_EQUAL,
                 o->now.create_revision);
    orlop_txn_then(txn, orlop_delete(client, ctl_bytes(o->key)));
    ctl_call(p->c, txn, &etcdserverpb__txn_response__descriptor);
}

/* Writes the objects that have the root and the wave of p->writes[first], and returns the position after them. Those
 * that were created again are deleted just before: the garbage collector does not notice that an update changes a UID. */
static size_t write_family(struct writing *w, size_t first)
{
    const struct plan *p = w->p;
    const struct plan_object *head = p->writes[first];
    bool replaces = false;
    size_t end = first;

    for (; end < p->write_count && p->writes[end]->root == head->root && p->writes[end]->wave == head->wave; end++) {
        if (p->writes[end]->action != ACTION_REPLACE)
            continue;
        batch_flush(&w->batch);
        delete_successor(p, p->writes[end]);
        replaces = true;
    }
    for (size_t i = first; i < end; i++)
        add_write(w, p->writes[i]);
    if (replaces)
        batch_flush(&w->batch);
    return end;
}

static bool ends_wave(const struct plan *p, size_t end)
{
    return end > 0 && end < p->write_count && p->writes[end - 1]->action != ACTION_DELETE &&
           p->writes[end]->wave != p->writes[end - 1]->wave;
}

void plan_write(struct plan *p)
{
    struct progress progress = {.what = "restoring"};
    struct writing w = {.p = p};
    size_t first;

    w.batch = (struct batch){.c = p->c,
                             .to = ctl_client(p->c),
                             .ops_max = batch_ops_max(&p->c->line),
                             .refused = "cannot restore; repeat the command to continue",
                             .left = note_contested,
                             .ctx = &w,
                             .leases = p->leases};
    plan_retain_volumes(p);
    first = plan_write_subject(p);
    for (size_t i = first; i < p->write_count; i = write_family(&w, i)) {
        if (ends_wave(p, i)) {
            finish_writes(&w);
            plan_settle();
        }
        progress_show(&progress, NULL, (double)i / (double)p->write_count);
    }
    finish_writes(&w);
    progress_end(&progress);
    p->done += first + w.batch.done;
    p->expired = w.batch.expired;
    p->dropped = w.batch.dropped;
    batch_deinit(&w.batch);
}

/* --- afterwards ------------------------------------------------------------------------------- */

/* Among named keys, the rules leave a doubt only about those whose owner or account they do not know. */
static bool should_exist(const struct plan *p, const struct plan_object *o)
{
    if (!o->then.exists || o->lease.id != 0 || (o->now.meta.deleting && !o->cancels_deletion))
        return false;
    if (p->subject != NULL)
        return o->fate >= FATE_WRITE && o->fate <= FATE_STAYS;
    return o->fate == FATE_WRITE && !o->lost && (!o->now.exists || o->created_again) && !object_is(&o->name, "pods") &&
           (o->needs_account || !o->then.meta.readable);
}

static void note_if_missing(struct plan *p, struct plan_object *o, const struct orlop_kv *kv)
{
    (void)p;
    o->is_deleted_again = kv == NULL;
}

/* A deletion that was still under way, or an owner that could not be seen, removes objects again. */
void plan_check_written(struct plan *p)
{
    size_t doubtful = 0, missing = 0;

    PLAN_EACH(o, p)
        doubtful += should_exist(p, o);
    if (doubtful == 0)
        return;
    plan_settle();
    plan_read_present(p, &(struct plan_reader){should_exist, note_if_missing, .omits_values = true});
    PLAN_EACH(o, p) {
        if (o->is_deleted_again)
            fprintf(stderr, "deleted again: %s\n", print_key(p->c, o->key));
        missing += o->is_deleted_again;
    }
    if (missing > 0)
        ctl_fail(CTL_ERROR,
                 "a controller deleted %zu objects during the restore; repeat the command if they should exist",
                 missing);
}
