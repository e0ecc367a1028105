/* `restore --namespace` and `restore --crd`: undoes a deletion in a running Kubernetes cluster.
 *
 * The stored bytes are written back, so UIDs and encrypted values stay as they were. deletion.h finds the moment, and
 * plan.h the objects. Each write is conditional, so an interrupted run can simply be repeated. */
#include <inttypes.h>
#include <time.h>

#include "base/cli/progress.h"
#include "cmd/orlopctl/batch.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/restore/undo/deletion.h"
#include "cmd/orlopctl/restore/undo/guard.h"
#include "cmd/orlopctl/restore/undo/plan.h"
#include "cmd/orlopctl/restore/undo/subject.h"

enum { SETTLE_S = 2 };     /* for controllers to see a write, and to act on it */
enum { NEARLY_EMPTY = 1 }; /* objects, beside those that Kubernetes creates */

static void check_flags(const struct ctl *c)
{
    const struct line *l = &c->line;

    if (line_given(l, "namespace") && line_given(l, "crd"))
        ctl_fail(CTL_BAD_ARGUMENTS, "pass only one of --namespace and --crd");
    if (l->arg_count > 0 || line_has(l, "prefix") || line_has(l, "from-key"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--namespace and --crd take no KEY, --prefix or --from-key");
    if (line_has(l, "overwrite") && line_has(l, "only-missing"))
        ctl_fail(CTL_BAD_ARGUMENTS, "pass only one of --overwrite and --only-missing");
    if (!past_is_named(c) && !line_has(l, "backup-target") && !past_has_own_backup(c))
        ctl_fail(CTL_BAD_ARGUMENTS, "pass --backup-target to search the backup for the deletion, or name an earlier "
                                    "state with --snapshot, --rev or --time");
}

/* --- the preview ------------------------------------------------------------------------------ */

static void print_resources(const struct plan *p)
{
    static const char *const titles[] = {"RESOURCE", "TO RESTORE", "UNCHANGED", "DIFFERENT", "LEFT OUT"};
    const char **cells = arena_alloc(&p->c->arena, p->count * sizeof titles);
    size_t counts[ARRAY_LEN(titles)] = {0}, used = 0, covered = 0;

    for (const struct plan_object *o = p->objects, *end = o + p->count; o < end; o++) {
        counts[o->fate == FATE_BLOCKED ? FATE_LEFT_OUT : o->fate]++;
        covered += o->fate != FATE_UNDECIDED;
        if (covered == 0 || (o + 1 < end && bytes_eq(o[1].name.resource, o->name.resource)))
            continue;
        cells[used++] = ctl_text(p->c, "%.*s", (int)o->name.resource.len, (const char *)o->name.resource.data);
        for (size_t fate = FATE_WRITE; fate <= FATE_LEFT_OUT; fate++)
            cells[used++] = counts[fate] == 0 ? "" : ctl_text(p->c, "%zu", counts[fate]);
        memset(counts, 0, sizeof counts);
        covered = 0;
    }
    print_table(titles, ARRAY_LEN(titles), cells, used / ARRAY_LEN(titles));
}

enum list {
    LIST_CREATED,
    LIST_FORERUNNERS,
    LIST_REPLACED,
    LIST_DIFFERENT,
    LIST_PROTECTED,
    LIST_BLOCKED,
    LIST_INCOMPLETE,
    LIST_OPAQUE_PODS
};

static bool is_listed(const struct plan *p, const struct plan_object *o, enum list list)
{
    switch (list) {
    case LIST_CREATED:
        return o->fate == FATE_WRITE && o->now.mod_revision == 0 && line_has(&p->c->line, "dry-run");
    case LIST_FORERUNNERS:
        return o->fate == FATE_WRITE && o->is_forerunner;
    case LIST_REPLACED:
        return o->fate == FATE_WRITE && o->now.mod_revision != 0;
    case LIST_DIFFERENT:
        return o->fate == FATE_DIFFERS && o->note == NULL;
    case LIST_PROTECTED:
        return o->fate == FATE_DIFFERS && o->note != NULL;
    case LIST_BLOCKED:
        return o->fate == FATE_BLOCKED;
    case LIST_INCOMPLETE:
        return o->fate == FATE_WRITE && o->note != NULL;
    case LIST_OPAQUE_PODS:
        return o->fate == FATE_LEFT_OUT && !o->meta.readable && object_is(&o->name, "pods");
    }
    return false;
}

static void print_list(const struct plan *p, enum list list, const char *title)
{
    size_t count = 0;

    for (const struct plan_object *o = p->objects; o < p->objects + p->count; o++) {
        if (!is_listed(p, o, list))
            continue;
        if (count++ == 0)
            printf("%s:\n", title);
        printf("  ");
        print_short(ctl_bytes(o->key));
        if (list == LIST_PROTECTED || list == LIST_BLOCKED || list == LIST_INCOMPLETE)
            printf(": %s", print_escaped(p->c, o->note));
        else if (o->now.created_again)
            printf(" (%screated again)%s", o->meta.readable && o->now.meta.readable ? "" : "perhaps ",
                   list == LIST_REPLACED ? ": the garbage collector will delete what the new object owns" : "");
        putchar('\n');
    }
}

static void print_losses(const struct plan *p)
{
    print_list(p, LIST_BLOCKED, "These cannot be restored");
    print_list(p, LIST_INCOMPLETE, "These are restored, but need attention");
    fflush(stdout);
}

static void warn_if_nearly_empty(const struct plan *p)
{
    size_t count = 0;

    for (const struct plan_object *o = p->objects; o < p->objects + p->count; o++)
        count += o->covered && o->fate != FATE_LEFT_OUT && !bytes_eq(o->key, p->subject->key) &&
                 !object_is(&o->name, "serviceaccounts");
    if (count <= NEARLY_EMPTY)
        fprintf(stderr,
                "Warning: %s was nearly empty at that point. If it had been emptied or created again, choose an "
                "earlier %s.\n",
                p->subject->text, line_given(&p->c->line, "snapshot") ? "snapshot" : "state with --rev or --time");
}

static void print_plan(const struct plan *p)
{
    print_resources(p);
    puts("Objects are left out if controllers create them again, or if they have expired or were being deleted.");
    print_list(p, LIST_CREATED, "To be created");
    print_list(p, LIST_FORERUNNERS, "These were deleted in the minute before, and return as they were last");
    print_list(p, LIST_REPLACED, "To be overwritten");
    print_list(p, LIST_DIFFERENT, "These exist with other content, and stay unless you pass --overwrite");
    print_list(p, LIST_PROTECTED, "These were created again, and stay even with --overwrite");
    print_list(p, LIST_OPAQUE_PODS, "These pods are encrypted, and return only if they had a controller");
    print_losses(p);
    warn_if_nearly_empty(p);
}

/* --- writing ---------------------------------------------------------------------------------- */

static void settle(void)
{
    nanosleep(&(struct timespec){.tv_sec = SETTLE_S}, NULL);
}

/* A controller makes the same revision of a workload again, so that is no loss. */
static void tell_left(void *ctx, struct bytes key)
{
    struct plan *p = ctx;
    struct plan_object *o = plan_find_covered(p, key);

    o->lost = !object_is(&o->name, "replicasets", "controllerrevisions");
    fprintf(stderr, "skipped, because another client wrote it meanwhile: %s\n", print_key(p->c, key));
}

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
        leases_prepare(&p->leases, &o->lease, 1);
        orlop_txn_then(txn, orlop_with(orlop_put(client, ctl_bytes(o->key), ctl_bytes(o->value)), ORLOP_LEASE,
                                       leases_id_for(&p->leases, &o->lease)));
    }
    response = ctl_call(p->c, txn, &etcdserverpb__txn_response__descriptor);
    return response->succeeded;
}

/* Nothing may be written without the subject. A controller that is deleting it updates it all the time, and may have
 * removed it by now, so any version of it is replaced. Returns how many of the plan's first writes it has made. */
static size_t write_subject(struct plan *p)
{
    if (p->write_count == 0 || !bytes_eq(p->writes[0]->key, p->subject->key))
        return 0;
    for (size_t count = p->write_count > 1 && p->writes[1]->rank == PLAN_RANK_DEFAULT_ACCOUNT ? 2 : 1; count > 0;
         count--)
        if (write_first(p, count, p->writes[0]->now.create_revision) || write_first(p, count, 0))
            return count;
    ctl_fail(CTL_ERROR, "the restore stopped, because %s was created again meanwhile; repeat the command",
             p->subject->text);
}

/* The controller deletes objects until it has seen this write, so the plan is made again. Returns how many objects were
 * written. */
static size_t cancel_deletion(struct plan *p, struct past *past)
{
    const size_t written = write_subject(p);

    fprintf(stderr, "The deletion of %s is cancelled. Comparing again.\n", p->subject->text);
    settle();
    plan_deinit(p);
    plan_make(p, past);
    print_losses(p);
    return written;
}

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
static size_t write_family(const struct plan *p, size_t first, struct batch *batch)
{
    const struct plan_object *head = p->writes[first];
    bool replaces = false;
    size_t end = first;

    for (; end < p->write_count && p->writes[end]->root == head->root && p->writes[end]->wave == head->wave; end++) {
        if (!p->writes[end]->now.created_again)
            continue;
        batch_flush(batch);
        delete_successor(p, p->writes[end]);
        replaces = true;
    }
    for (size_t i = first; i < end; i++) {
        const struct plan_object *o = p->writes[i];

        batch_add(batch, &(struct batch_change){.key = o->key,
                                                .value = o->value,
                                                .lease = o->lease,
                                                .guard = o->now.created_again ? 0 : o->now.mod_revision});
    }
    if (replaces)
        batch_flush(batch);
    return end;
}

/* Returns how many objects were written. */
static uint64_t write_objects(struct plan *p)
{
    struct progress progress = {.what = "restoring"};
    struct batch batch = {.c = p->c,
                          .to = ctl_client(p->c),
                          .ops_max = batch_ops_max(&p->c->line),
                          .refused = "cannot restore; repeat the command to continue",
                          .left = tell_left,
                          .ctx = p,
                          .leases = &p->leases};
    size_t first;

    plan_retain_volumes(p);
    first = write_subject(p);
    for (size_t i = 0; i < p->write_count;) {
        i = i < first ? i + 1 : write_family(p, i, &batch);
        progress_show(&progress, NULL, (double)i / (double)p->write_count);
        if (i == p->write_count || p->writes[i]->wave != p->writes[i - 1]->wave) {
            batch_flush(&batch);
            settle();
        }
    }
    progress_end(&progress);
    leases_print_counts(batch.expired, batch.dropped);
    batch_deinit(&batch);
    return first + batch.done;
}

static bool should_exist(const struct plan *p, const struct plan_object *o)
{
    (void)p;
    return o->fate >= FATE_WRITE && o->fate <= FATE_DIFFERS && o->lease.id == 0;
}

static void note_if_missing(const struct plan *p, struct plan_object *o, const struct orlop_kv *kv)
{
    (void)p;
    o->is_deleted_again = kv == NULL;
}

/* A deletion that was still under way, or an owner that could not be seen, removes objects again. */
static void check_objects(const struct plan *p)
{
    size_t missing = 0;

    plan_read_present(p, &(struct plan_reader){should_exist, note_if_missing, .omits_values = true});
    for (const struct plan_object *o = p->objects; o < p->objects + p->count; o++) {
        if (o->is_deleted_again)
            fprintf(stderr, "deleted again: %s\n", print_key(p->c, o->key));
        missing += o->is_deleted_again;
    }
    if (missing > 0)
        ctl_fail(CTL_ERROR,
                 "a controller deleted %zu objects during the restore; repeat the command if they should exist",
                 missing);
}

/* The objects that should return, and are not written. */
static size_t count_impossible(const struct plan *p)
{
    size_t count = 0;

    for (const struct plan_object *o = p->objects; o < p->objects + p->count; o++)
        count += o->fate == FATE_BLOCKED || (o->fate == FATE_DIFFERS && line_has(&p->c->line, "overwrite"));
    return count;
}

static void fail_if_incomplete(const struct plan *p)
{
    uint64_t count = count_impossible(p);

    for (size_t i = 0; i < p->write_count; i++)
        count += p->writes[i]->lost;
    if (count > 0)
        ctl_fail(CTL_ERROR, "%" PRIu64 " of the objects or their volumes could not return; the lines above say why",
                 count);
}

static void carry_out(struct plan *p, struct past *past)
{
    size_t early = 0;
    uint64_t written;

    ctl_restore_begin(p->c, ctl_text(p->c, "Restore %zu objects of %s?", p->write_count, p->subject->text));
    if (bytes_eq(p->writes[0]->key, p->subject->key) && p->writes[0]->now.meta.deleting)
        early = cancel_deletion(p, past);
    written = write_objects(p);
    fprintf(stderr, "%" PRIu64 " of %zu objects were restored from %s.\n", early + written,
            early + p->write_count + count_impossible(p), past_text(past));
    check_objects(p);
}

void ctl_undo_deletion(struct ctl *c)
{
    struct subject subject;
    struct past past = {.c = c};
    struct guard guard;
    struct plan plan = {.c = c, .subject = &subject, .guard = &guard};
    const char *advice = NULL;

    check_flags(c);
    batch_ops_max(&c->line);
    subject = subject_of_flags(c);
    past.range = key_range_of_prefix(c, subject.prefix);
    if (past_is_named(c))
        past_choose(&past);
    else
        advice = deletion_find(&past, &subject);
    past_read(&past);
    guard_init(&guard, &past, subject.prefix);
    plan_make(&plan, &past);
    print_plan(&plan);
    for (size_t i = 0; i < plan.write_count; i++)
        guard_add_write(&guard, plan.writes[i]->key, plan.writes[i]->value);
    guard_check_writes(&guard);
    if (plan.write_count == 0)
        fprintf(stderr, "There is nothing to restore.\n");
    else if (!line_has(&c->line, "dry-run"))
        carry_out(&plan, &past);
    if (advice != NULL)
        fprintf(stderr, "%s\n", advice);
    if (!line_has(&c->line, "dry-run"))
        fail_if_incomplete(&plan);
    plan_deinit(&plan);
    guard_deinit(&guard);
    past_close(&past);
}
