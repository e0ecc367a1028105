/* `restore --namespace` and `restore --crd`: undoes a deletion, or later changes, in a running Kubernetes cluster.
 *
 * The stored bytes are written back, so UIDs and encrypted values stay as they were. deletion.h finds the moment, and
 * plan.h the objects. */
#include <inttypes.h>

#include "cmd/orlopctl/batch.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/restore/undo/deletion.h"
#include "cmd/orlopctl/restore/undo/guard.h"
#include "cmd/orlopctl/restore/undo/plan.h"
#include "cmd/orlopctl/restore/undo/subject.h"

enum { NEARLY_EMPTY = 1 }; /* objects, beside those that Kubernetes creates */

static void check_flags(const struct ctl *c)
{
    const struct line *l = &c->line;

    if (line_given(l, "namespace") && line_given(l, "crd"))
        ctl_fail(CTL_BAD_ARGUMENTS, "pass only one of --namespace and --crd");
    if (l->arg_count > 0 || line_has(l, "prefix") || line_has(l, "from-key"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--namespace and --crd take no KEY, --prefix or --from-key");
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
        counts[o->fate == FATE_BLOCKED ? FATE_SKIPPED : o->fate]++;
        covered += o->fate != FATE_NONE;
        if (covered == 0 || (o + 1 < end && bytes_eq(o[1].name.resource, o->name.resource)))
            continue;
        cells[used++] = ctl_text(p->c, "%.*s", (int)o->name.resource.len, (const char *)o->name.resource.data);
        for (size_t fate = FATE_WRITE; fate <= FATE_SKIPPED; fate++)
            cells[used++] = counts[fate] == 0 ? "" : ctl_text(p->c, "%zu", counts[fate]);
        memset(counts, 0, sizeof counts);
        covered = 0;
    }
    print_table(titles, ARRAY_LEN(titles), cells, used / ARRAY_LEN(titles));
}

static void warn_if_nearly_empty(const struct plan *p)
{
    size_t count = 0;

    for (const struct plan_object *o = p->objects; o < p->objects + p->count; o++)
        count += o->covered && o->then.exists && o->fate != FATE_SKIPPED && !bytes_eq(o->key, p->subject->key) &&
                 !object_is(&o->name, "serviceaccounts");
    if (count <= NEARLY_EMPTY)
        fprintf(stderr,
                "Warning: %s was nearly empty at that point. If it had been emptied or created again, choose an "
                "earlier %s.\n",
                p->subject->text, line_given(&p->c->line, "snapshot") ? "snapshot" : "state with --rev or --time");
}

static void print_plan(struct plan *p)
{
    uint64_t room = ctl_restore_asks(p->c) ? PLAN_SHOWN_MAX : UINT64_MAX;

    if (p->c->format == CTL_SIMPLE) {
        print_resources(p);
        puts("Objects are left out if controllers create them again, or if they have expired or were being deleted.");
    }
    ctl_restore_tell_unlisted(p->c, plan_list(p, &room));
    warn_if_nearly_empty(p);
}

/* --- writing ---------------------------------------------------------------------------------- */

struct undo {
    struct subject subject;
    struct past past;
    struct leases leases;
    struct guard guard;
    struct plan plan;
};

static void make_plan(struct undo *u, bool cancels_deletions)
{
    plan_init(&u->plan, &u->past, &u->leases, u->subject.prefix);
    u->plan.subject = &u->subject;
    u->plan.cancels_deletions = cancels_deletions;
    plan_select(&u->plan, &u->guard);
    plan_decide(&u->plan);
    plan_block_opaque_dependents(&u->plan);
}

/* The controller deletes objects until it has seen this write, so the plan is made again. Returns how many objects were
 * written. */
static size_t cancel_deletion(struct undo *u)
{
    const size_t written = plan_write_subject(&u->plan);

    fprintf(stderr, "The deletion of %s is cancelled. Comparing again.\n", u->subject.text);
    plan_settle();
    plan_deinit(&u->plan);
    make_plan(u, true);
    plan_list_problems(&u->plan);
    return written;
}

static void carry_out(struct undo *u)
{
    struct plan *p = &u->plan;
    size_t early = 0;

    ctl_restore_begin(p->c, ctl_text(p->c, "Restore %zu objects of %s?", p->write_count, u->subject.text));
    if (bytes_eq(p->writes[0]->key, u->subject.key) && p->writes[0]->now.meta.deleting)
        early = cancel_deletion(u);
    else if (ctl_restore_asks(p->c))
        plan_decide_again(p);
    plan_write(p);
    leases_print_counts(p->expired, p->dropped);
    fprintf(stderr, "%" PRIu64 " of %zu objects were restored from %s.\n", early + p->done,
            early + p->write_count + plan_count(p, FATE_BLOCKED), past_text(&u->past));
    plan_check_written(p);
}

void ctl_undo_deletion(struct ctl *c)
{
    struct undo u = {.past.c = c, .leases.c = c};
    const char *advice = NULL;
    size_t failures;

    check_flags(c);
    batch_ops_max(&c->line);
    if (c->format == CTL_TABLE)
        c->format = CTL_SIMPLE;
    u.subject = subject_of_flags(c);
    u.past.range = key_range_of_prefix(c, u.subject.prefix);
    if (past_is_named(c))
        past_choose(&u.past);
    else
        advice = deletion_find(&u.past, &u.subject);
    past_read(&u.past);
    guard_init(&u.guard, &u.past, u.subject.prefix);
    make_plan(&u, !past_is_named(c));
    print_plan(&u.plan);
    plan_tell_guard(&u.plan, &u.guard, false);
    guard_check_writes(&u.guard);
    if (u.plan.write_count == 0)
        fprintf(stderr, "There is nothing to restore.\n");
    else if (!line_has(&c->line, "dry-run"))
        carry_out(&u);
    if (advice != NULL)
        fprintf(stderr, "%s\n", advice);
    failures = plan_count_failures(&u.plan);
    plan_deinit(&u.plan);
    leases_deinit(&u.leases);
    guard_deinit(&u.guard);
    past_close(&u.past);
    ctl_restore_end(c, failures);
}
