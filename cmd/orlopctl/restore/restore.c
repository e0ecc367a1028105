/* restore -- resets keys to their state at an earlier revision or time, from the cluster, its backup or a snapshot.
 *
 * The current and the earlier state, each at a fixed revision, are merged to show the changes. If those are too
 * many to keep in memory, the states are merged again to make them. Each write is conditional on the key's mod revision,
 * so a concurrent write is never overwritten.
 *
 * Kubernetes' objects go into a plan instead, one for each cluster (undo/plan.h).
 *
 * A key whose earlier lease has ended is not written, and if it exists now, it stays as it is. */
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "base/cli/progress.h"
#include "base/min.h"
#include "cmd/orlopctl/batch.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/restore/undo/guard.h"
#include "cmd/orlopctl/restore/undo/plan.h"

enum { KEPT_BYTES_MAX = 64 << 20 };

struct kept_changes {
    struct buf deletes, puts; /* struct batch_change */
    struct arena arena;
    bool are_dropped; /* they are too many, or will not be made */
};

struct restore {
    struct ctl *c;
    int64_t now;
    struct past then;
    struct guard guard;
    struct leases leases;
    struct kept_changes kept;
    struct buf plans;             /* struct plan */
    uint64_t puts, deletes, left; /* of the keys that are in no plan */
    uint64_t room;                /* for further changes in the list */
    uint64_t expired, dropped;    /* as in leases_print_counts() */
    uint64_t overwrites;          /* of the puts */
    uint64_t staying;             /* of the expired keys: those that have another value now */
    uint64_t skipped;             /* by --skip-leased */
    bool only_missing, skips_leased;
    bool asks;        /* for confirmation */
    bool is_planning; /* next_change() lists and counts the keys that it leaves */
};

#define EACH_PLAN(p, r)                                                                                                \
    for (struct plan *p = (void *)(r)->plans.data; p != NULL && (uint8_t *)p < (r)->plans.data + (r)->plans.len; p++)

static struct orlop_request *get_present(const struct restore *r)
{
    const struct line *l = &r->c->line;

    return orlop_with(ctl_with_range(orlop_get(ctl_client(r->c), orlop_str(l->args[0])), l), ORLOP_REVISION, r->now);
}

static void open_states(struct restore *r, struct difference *d)
{
    struct pieces now, then;

    past_open(&r->then, &then);
    pieces_open(&now, get_present(r));
    difference_open(d, now, then);
}

/* The lease on which the earlier value returns. */
static struct old_lease lease_for(struct restore *r, const struct difference *d, const struct orlop_kv *now,
                                  const struct orlop_kv *then)
{
    if (then == NULL || then->lease == 0)
        return (struct old_lease){0};
    leases_look_ahead(&r->leases, &d->after);
    if (now == NULL || now->create_revision != then->create_revision)
        return past_lease(&r->then, then);
    leases_look_ahead(&r->leases, &d->before);
    return leases_of_rewritten(&r->leases, past_lease(&r->then, then), now->lease);
}

/* A key with the same value is written only if it can get its earlier lease back, or if it had none. */
static bool is_unchanged(const struct orlop_kv *now, const struct orlop_kv *then, const struct old_lease *lease,
                         enum lease_fate fate)
{
    return now != NULL && then != NULL && bytes_eq(ctl_from(now->value), ctl_from(then->value)) &&
           (now->lease == lease->id || (fate != LEASE_NONE && fate != LEASE_RUNS));
}

/* Counts a key whose earlier lease has ended, and names it if it exists. */
static void plan_expired(struct restore *r, const struct orlop_kv *now)
{
    r->expired++;
    if (now != NULL && (r->staying++ < PLAN_SHOWN_MAX || !r->asks))
        fprintf(stderr, "stays as it is, because its earlier lease has ended or is unknown here: %s\n",
                print_key(r->c, ctl_from(now->key)));
}

static bool next_change(struct restore *r, struct difference *d, const struct orlop_kv **now,
                        const struct orlop_kv **then, struct old_lease *lease)
{
    while (difference_next(d, now, then)) {
        enum lease_fate fate;

        *lease = lease_for(r, d, *now, *then);
        fate = leases_fate(&r->leases, lease);
        if (is_unchanged(*now, *then, lease, fate))
            continue;
        if (*now != NULL && r->only_missing) {
            if (*then != NULL && r->is_planning)
                fprintf(stderr, "exists with other content: %s\n", print_key(r->c, ctl_from((*now)->key)));
            continue;
        }
        if (r->skips_leased && (fate != LEASE_NONE || (*now != NULL && (*now)->lease != 0))) {
            r->skipped += r->is_planning;
            continue;
        }
        if (fate != LEASE_EXPIRED)
            return true;
        if (r->is_planning)
            plan_expired(r, *now);
    }
    return false;
}

/* It borrows from the two pairs. */
static struct batch_change change_of(const struct orlop_kv *now, const struct orlop_kv *then, struct old_lease lease)
{
    if (then == NULL)
        return (struct batch_change){.key = ctl_from(now->key), .deletes = true, .guard = now->mod_revision};
    return (struct batch_change){.key = ctl_from(then->key),
                                 .value = ctl_from(then->value),
                                 .lease = lease,
                                 .guard = now == NULL ? 0 : now->mod_revision};
}

static void drop_changes(struct kept_changes *k)
{
    buf_deinit(&k->deletes);
    buf_deinit(&k->puts);
    arena_deinit(&k->arena);
    k->are_dropped = true;
}

static void keep_change(struct kept_changes *k, struct batch_change change)
{
    if (k->are_dropped)
        return;
    change.key = arena_copy(&k->arena, change.key);
    change.value = arena_copy(&k->arena, change.value);
    buf_append(change.deletes ? &k->deletes : &k->puts, &change, sizeof change);
    if (k->arena.bytes + k->deletes.len + k->puts.len > KEPT_BYTES_MAX)
        drop_changes(k);
}

/* NULL: neither value is an object of Kubernetes. The result is valid until the next call. */
static struct plan *plan_for(struct restore *r, const struct orlop_kv *now, const struct orlop_kv *then)
{
    struct bytes prefix = {0};
    struct plan plan;

    if (then != NULL)
        prefix = guard_cluster_of(&r->guard, ctl_from(then->key), ctl_from(then->value));
    if (prefix.len == 0 && now != NULL)
        prefix = guard_cluster_of(&r->guard, ctl_from(now->key), ctl_from(now->value));
    if (prefix.len == 0)
        return NULL;
    EACH_PLAN(p, r)
        if (bytes_eq(p->prefix, prefix))
            return p;
    plan_init(&plan, &r->then, &r->leases, prefix);
    buf_append(&r->plans, &plan, sizeof plan);
    return (void *)(r->plans.data + r->plans.len - sizeof plan);
}

static bool is_in_plan(const struct restore *r, struct bytes key)
{
    EACH_PLAN(p, r)
        if (plan_find(p, key) != NULL)
            return true;
    return false;
}

static void add_object(struct plan *p, const struct orlop_kv *now, const struct orlop_kv *then, struct old_lease lease)
{
    struct plan_object *o = plan_add(p, change_of(now, then, lease).key);

    o->then = plan_version_of(p, then, true);
    o->now = plan_version_of(p, now, true);
    o->knows_now = true;
    o->lease = lease;
    plan_propose(p, o);
}

static void add_key(struct restore *r, const struct orlop_kv *now, const struct orlop_kv *then, struct old_lease lease)
{
    if (r->room > 0)
        plan_list_key(r->c, now, then);
    r->room -= r->room > 0;
    if (then != NULL)
        guard_add_write(&r->guard, ctl_from(then->key), ctl_from(then->value));
    else
        guard_add_delete(&r->guard, ctl_from(now->key), ctl_from(now->value));
    keep_change(&r->kept, change_of(now, then, lease));
    r->puts += then != NULL;
    r->deletes += then == NULL;
}

static void show(struct restore *r)
{
    const struct orlop_kv *now, *then;
    struct old_lease lease;
    struct difference d;
    uint64_t unlisted;

    open_states(r, &d);
    r->room = r->asks ? PLAN_SHOWN_MAX : UINT64_MAX;
    r->is_planning = true;
    while (next_change(r, &d, &now, &then, &lease)) {
        struct plan *p = plan_for(r, now, then);

        if (p != NULL)
            add_object(p, now, then, lease);
        else
            add_key(r, now, then, lease);
        r->overwrites += then != NULL && now != NULL;
        r->dropped += leases_fate(&r->leases, &lease) == LEASE_DROPPED;
    }
    difference_close(&d);
    r->is_planning = false;
    unlisted = r->asks ? sub_or_zero(r->puts + r->deletes, PLAN_SHOWN_MAX) : 0;
    EACH_PLAN(p, r) {
        plan_sort(p);
        plan_decide(p);
        unlisted += plan_list(p, &r->room);
    }
    ctl_restore_tell_unlisted(r->c, unlisted);
}

struct totals { /* of the keys and the objects */
    uint64_t changes, deletes, blocked, same, failures;
};

static struct totals totals_of(const struct restore *r)
{
    struct totals t = {.changes = r->puts + r->deletes, .deletes = r->deletes};

    EACH_PLAN(p, r) {
        t.changes += p->write_count;
        t.deletes += plan_count_deletes(p);
        t.blocked += plan_count(p, FATE_BLOCKED);
        t.same += plan_count(p, FATE_SAME);
        t.failures += plan_count_failures(p);
    }
    return t;
}

static void tell_left(void *ctx, struct bytes key)
{
    struct restore *r = ctx;

    fprintf(stderr, "skipped, because another client changed it meanwhile: %s\n", print_key(r->c, key));
    r->left++;
}

struct writing {
    struct batch batch;
    struct progress progress;
    const char *total; /* "12 keys" */
};

static void add_change(const struct restore *r, struct writing *w, const struct batch_change *change)
{
    batch_add(&w->batch, change);
    progress_show(&w->progress, w->total, (double)(w->batch.done + r->left) / (double)(r->puts + r->deletes));
}

static void add_changes(struct restore *r, bool deletes, struct writing *w)
{
    const struct buf *kept = deletes ? &r->kept.deletes : &r->kept.puts;
    const struct orlop_kv *now, *then;
    struct old_lease lease;
    struct difference d;

    for (size_t at = 0; at < kept->len; at += sizeof(struct batch_change))
        add_change(r, w, (const void *)(kept->data + at));
    if (!r->kept.are_dropped)
        return;
    open_states(r, &d);
    while (next_change(r, &d, &now, &then, &lease)) {
        const struct batch_change change = change_of(now, then, lease);

        if (change.deletes == deletes && !is_in_plan(r, change.key))
            add_change(r, w, &change);
    }
    difference_close(&d);
}

/* `late` are the puts whose lease has ended since the plan. */
static void print_result(struct restore *r, uint64_t done, uint64_t late)
{
    const struct totals t = totals_of(r);
    const uint64_t count = t.changes + t.blocked;

    if (r->staying + t.blocked == 0)
        fprintf(stderr, "%" PRIu64 " of %" PRIu64 " keys are as they were at %s.\n", done, count, past_text(&r->then));
    else
        fprintf(stderr,
                "%" PRIu64 " of %" PRIu64
                " changes were made. The keys that are left out are not as they were at %s.\n",
                done, count, past_text(&r->then));
    leases_print_counts(r->expired + late, 0);
    if (late > 0 && r->overwrites > 0) {
        fputs("A lease has ended since the plan, so its keys may still have their newer values. Repeat the restore.\n",
              stderr);
        r->left += late;
    }
}

/* Deletes come first, to make room under a quota. */
static void change(struct restore *r)
{
    struct writing w = {.progress.what = "restoring",
                        .total = ctl_text(r->c, "%" PRIu64 " keys", r->puts + r->deletes)};
    uint64_t done = 0, late = 0;

    w.batch = (struct batch){.c = r->c,
                             .to = ctl_client(r->c),
                             .ops_max = batch_ops_max(&r->c->line),
                             .refused = "cannot restore",
                             .left = tell_left,
                             .ctx = r,
                             .leases = &r->leases};
    if (r->deletes > 0)
        add_changes(r, true, &w);
    EACH_PLAN(p, r) {
        batch_flush(&w.batch);
        plan_write(p);
        done += p->done;
        late += p->expired;
    }
    if (r->puts > 0)
        add_changes(r, false, &w);
    batch_flush(&w.batch);
    progress_end(&w.progress);
    print_result(r, done + w.batch.done, late + sub_or_zero(r->puts + r->deletes, w.batch.done + r->left));
    batch_deinit(&w.batch);
    EACH_PLAN(p, r)
        plan_check_written(p);
}

static void tell_interrupted(int number)
{
    static const char text[] = "\nInterrupted: the restore is incomplete. Repeat it for the same state to finish it.\n";
    const ssize_t written = write(STDERR_FILENO, text, sizeof text - 1);

    (void)written;
    signal(number, SIG_DFL);
    raise(number);
}

bool ctl_restore_asks(const struct ctl *c)
{
    return ctl_can_ask() && !line_has(&c->line, "yes") && !line_has(&c->line, "dry-run");
}

void ctl_restore_tell_unlisted(const struct ctl *c, uint64_t count)
{
    if (count > 0)
        fprintf(c->format == CTL_SIMPLE ? stdout : stderr, "and %" PRIu64 " more; --dry-run shows all\n", count);
}

void ctl_restore_end(struct ctl *c, uint64_t failures)
{
    if (failures > 0)
        ctl_fail(CTL_ERROR, "%" PRIu64 " of the objects or their volumes %s; the lines above say why", failures,
                 line_has(&c->line, "dry-run") ? "would not be restored" : "could not be restored");
}

void ctl_restore_begin(struct ctl *c, const char *question)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP};

    if (!line_has(&c->line, "yes") && !ctl_can_ask())
        ctl_fail(CTL_ERROR, "nothing was changed: there is no terminal to confirm on, so pass --yes");
    if (!line_has(&c->line, "yes") && !ctl_confirm(c, "%s", question))
        ctl_fail(CTL_INTERRUPTED, "nothing was changed");
    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        if (signal(signals[i], tell_interrupted) == SIG_IGN)
            signal(signals[i], SIG_IGN);
}

static void take_synonym(struct line *l, const char *synonym, const char *flag)
{
    if (line_given(l, synonym) && line_given(l, flag))
        ctl_fail(CTL_BAD_ARGUMENTS, "pass only one of --%s and --%s", flag, synonym);
    if (line_given(l, synonym))
        line_set(l, flag, line_text(l, synonym));
}

static void check_source_flags(struct ctl *c)
{
    static const char *const others[] = {"rev", "revision", "time", "history", NULL};

    if (snapshot_is_given(&c->line, others) && line_has(&c->line, "whole-cluster"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--whole-cluster takes the source as its argument, without --snapshot");
    take_synonym(&c->line, "revision", "rev");
    take_synonym(&c->line, "history", "backup-history");
    backup_flags_check(c);
}

static void check_arguments(const struct ctl *c)
{
    const struct line *l = &c->line;

    if (l->arg_count == 0 || l->arg_count > 2)
        ctl_fail(CTL_BAD_ARGUMENTS, "restore takes a KEY, or KEY and END, or --prefix KEY, or --namespace or --crd");
    if (line_given(l, "etcd-prefix"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--etcd-prefix requires --namespace or --crd");
    ctl_check_range(l);
    if (l->arg_count == 2 && *l->args[1] != '\0' && strcmp(l->args[0], l->args[1]) >= 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "the range is empty: END must sort after KEY");
}

static bool is_one_key(const struct line *l)
{
    return l->arg_count == 1 && !line_has(l, "prefix") && !line_has(l, "from-key");
}

/* If nothing differs and the range is empty now, it was empty then too, so its name is probably wrong. */
static void require_keys(const struct restore *r)
{
    const struct line *l = &r->c->line;
    const Etcdserverpb__RangeResponse *found =
        ctl_call(r->c, orlop_with(orlop_with(get_present(r), ORLOP_KEYS_ONLY, 1), ORLOP_LIMIT, 1),
                 &etcdserverpb__range_response__descriptor);

    if (found->n_kvs == 0)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: there is no key %s\"%s\", either at %s or now. Check the name with `orlopctl "
                 "ls`, %sor choose an earlier state",
                 is_one_key(l)           ? ""
                 : line_has(l, "prefix") ? "with the prefix "
                                         : "in the range from ",
                 l->args[0], past_text(&r->then),
                 is_one_key(l) ? "add --prefix for all keys that begin with it, " : "");
}

static void print_summary(const struct restore *r)
{
    const struct line *l = &r->c->line;
    const struct totals t = totals_of(r);
    const bool is_empty = t.changes + t.blocked + t.same + r->skipped + r->expired == 0;

    if (is_empty)
        require_keys(r);
    leases_print_skipped(r->skipped);
    if (t.same > 0)
        fprintf(stderr, "%" PRIu64 " objects differ only in what a restore keeps, such as their status.\n", t.same);
    if (is_empty)
        fprintf(stderr, "Nothing %s from %s.%s\n", line_has(l, "only-missing") ? "is missing" : "differs",
                past_text(&r->then),
                is_one_key(l) ? " Only that key was compared; add --prefix for all keys that begin with it." : "");
    leases_print_counts(r->expired, r->dropped);
    if (r->then.is_short)
        fprintf(stderr, "Writes after %s were not compared, so the cluster may lack them: see the warning above.\n",
                past_text(&r->then));
}

/* On a terminal, the user can overrule the plan for one key. Returns the question, or NULL if there is nothing to ask. */
static const char *question_of(struct restore *r)
{
    const struct totals t = totals_of(r);
    const char *harm = r->asks && is_one_key(&r->c->line) && t.blocked > 0 ? plan_force((void *)r->plans.data) : NULL;

    if (harm != NULL)
        return ctl_text(r->c, "Warning: %s.\nRestore this key all the same?", print_escaped(r->c, harm));
    if (t.changes == 0 || line_has(&r->c->line, "dry-run"))
        return NULL;
    return ctl_text(r->c, "Write %" PRIu64 " keys and delete %" PRIu64 "?", t.changes - t.deletes, t.deletes);
}

static void restore_range(struct restore *r)
{
    const char *question;

    show(r);
    print_summary(r);
    question = question_of(r);
    EACH_PLAN(p, r)
        plan_tell_guard(p, &r->guard, is_one_key(&r->c->line));
    guard_check_writes(&r->guard);
    if (question == NULL)
        return;
    ctl_restore_begin(r->c, question);
    EACH_PLAN(p, r)
        if (r->asks)
            plan_decide_again(p);
    change(r);
}

static void restore_keys(struct ctl *c)
{
    struct restore r = {.c = c, .then.c = c, .leases.c = c, .asks = ctl_restore_asks(c)};
    uint64_t failures;

    check_arguments(c);
    r.only_missing = line_has(&c->line, "only-missing");
    r.skips_leased = line_has(&c->line, "skip-leased");
    r.kept.are_dropped = line_has(&c->line, "dry-run");
    r.then.range = key_range_of_line(c);
    past_choose(&r.then);
    past_read(&r.then);
    guard_init(&r.guard, &r.then, BYTES_LIT(OBJECT_DEFAULT_PREFIX));
    past_look_up_leases(&r.then, &r.leases);
    r.now = ctl_revision_now(c);
    restore_range(&r);
    failures = totals_of(&r).failures;
    EACH_PLAN(p, &r)
        plan_deinit(p);
    buf_deinit(&r.plans);
    guard_deinit(&r.guard);
    drop_changes(&r.kept);
    past_close(&r.then);
    leases_deinit(&r.leases);
    ctl_restore_end(c, failures);
    if (r.left > 0)
        ctl_end(c, CTL_ERROR);
}

void ctl_restore(struct ctl *c)
{
    check_source_flags(c);
    leases_check_flags(c);
    if (line_has(&c->line, "whole-cluster")) {
        ctl_restore_whole_cluster(c);
        return;
    }
    if (line_given(&c->line, "users"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--users requires --whole-cluster: a restore of keys changes no user");
    if (line_has(&c->line, "overwrite") && line_has(&c->line, "only-missing"))
        ctl_fail(CTL_BAD_ARGUMENTS, "pass only one of --overwrite and --only-missing");
    if (line_given(&c->line, "namespace") || line_given(&c->line, "crd"))
        ctl_undo_deletion(c);
    else
        restore_keys(c);
}
