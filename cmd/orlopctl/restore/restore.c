/* restore -- resets keys to their state at an earlier revision or time, from the cluster, its backup or a snapshot.
 *
 * The current and the earlier state, each at a fixed revision, are merged to show the changes. If those are too
 * many to keep in memory, the states are merged again to make them. Each write is conditional on the key's mod revision,
 * so a concurrent write is never overwritten.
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
#include "cmd/orlopctl/restore/undo/object.h"

enum { SHOWN_MAX = 50 }; /* changes that are shown before the question */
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
    uint64_t puts, deletes, left;
    uint64_t expired, dropped; /* as in leases_print_counts() */
    uint64_t overwrites;       /* of the puts */
    uint64_t staying;          /* of the expired keys: those that have another value now */
    uint64_t skipped;          /* by --skip-leased */
    bool only_missing, skips_leased;
    bool asks;        /* for confirmation */
    bool is_planning; /* next_change() lists and counts the keys that it leaves */
};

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

/* Whether the plan lists its next change. */
static bool is_shown(const struct restore *r)
{
    return !r->asks || r->puts + r->deletes < SHOWN_MAX;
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
    if (now != NULL && (r->staying++ < SHOWN_MAX || !r->asks))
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

/* Returns how many changes there are. */
static uint64_t show(struct restore *r)
{
    const struct orlop_kv *now, *then;
    struct old_lease lease;
    struct difference d;
    uint64_t count;

    open_states(r, &d);
    r->asks = ctl_can_ask() && !line_has(&r->c->line, "yes") && !line_has(&r->c->line, "dry-run");
    r->is_planning = true;
    while (next_change(r, &d, &now, &then, &lease)) {
        if (is_shown(r))
            difference_print_planned(r->c, now, then);
        if (then != NULL)
            guard_add_write(&r->guard, ctl_from(then->key), ctl_from(then->value));
        else
            guard_add_delete(&r->guard, ctl_from(now->key), ctl_from(now->value));
        keep_change(&r->kept, change_of(now, then, lease));
        r->puts += then != NULL;
        r->overwrites += then != NULL && now != NULL;
        r->deletes += then == NULL;
        r->dropped += leases_fate(&r->leases, &lease) == LEASE_DROPPED;
    }
    difference_close(&d);
    r->is_planning = false;
    count = r->puts + r->deletes;
    if (r->asks && count > SHOWN_MAX)
        printf("and %" PRIu64 " more; --dry-run shows all\n", count - SHOWN_MAX);
    return count;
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

        if (change.deletes == deletes)
            add_change(r, w, &change);
    }
    difference_close(&d);
}

static void print_result(struct restore *r, uint64_t done, uint64_t count)
{
    const uint64_t late = sub_or_zero(count, done + r->left); /* puts whose lease has ended since the plan */

    if (r->staying == 0)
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
static void change(struct restore *r, uint64_t count)
{
    struct writing w = {.progress.what = "restoring", .total = ctl_text(r->c, "%" PRIu64 " keys", count)};

    w.batch = (struct batch){.c = r->c,
                             .to = ctl_client(r->c),
                             .ops_max = batch_ops_max(&r->c->line),
                             .refused = "cannot restore",
                             .left = tell_left,
                             .ctx = r,
                             .leases = &r->leases};
    if (r->deletes > 0)
        add_changes(r, true, &w);
    if (r->puts > 0)
        add_changes(r, false, &w);
    batch_flush(&w.batch);
    progress_end(&w.progress);
    print_result(r, w.batch.done, count);
    batch_deinit(&w.batch);
}

static void tell_interrupted(int number)
{
    static const char text[] = "\nInterrupted: the restore is incomplete. Repeat it for the same state to finish it.\n";
    const ssize_t written = write(STDERR_FILENO, text, sizeof text - 1);

    (void)written;
    signal(number, SIG_DFL);
    raise(number);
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
    if (line_has(l, "overwrite") || line_given(l, "etcd-prefix"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--overwrite and --etcd-prefix require --namespace or --crd");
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

static void print_summary(const struct restore *r, uint64_t count)
{
    const struct line *l = &r->c->line;

    leases_print_skipped(r->skipped);
    if (count + r->skipped + r->expired == 0)
        fprintf(stderr, "Nothing %s from %s.%s\n", line_has(l, "only-missing") ? "is missing" : "differs",
                past_text(&r->then),
                is_one_key(l) ? " Only that key was compared; add --prefix for all keys that begin with it." : "");
    leases_print_counts(r->expired, r->dropped);
    if (r->then.is_short)
        fprintf(stderr, "Writes after %s were not compared, so the cluster may lack them: see the warning above.\n",
                past_text(&r->then));
}

void ctl_restore(struct ctl *c)
{
    struct restore r = {.c = c, .then.c = c, .leases.c = c};
    uint64_t count;

    check_source_flags(c);
    leases_check_flags(c);
    if (line_has(&c->line, "whole-cluster")) {
        ctl_restore_whole_cluster(c);
        return;
    }
    if (line_given(&c->line, "users"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--users requires --whole-cluster: a restore of keys changes no user");
    if (line_given(&c->line, "namespace") || line_given(&c->line, "crd")) {
        ctl_undo_deletion(c);
        return;
    }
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
    count = show(&r);
    if (count + r.skipped + r.expired == 0)
        require_keys(&r);
    print_summary(&r, count);
    guard_check_writes(&r.guard);
    guard_deinit(&r.guard);
    if (count > 0 && !line_has(&c->line, "dry-run")) {
        ctl_restore_begin(c, ctl_text(c, "Write %" PRIu64 " keys and delete %" PRIu64 "?", r.puts, r.deletes));
        change(&r, count);
    }
    drop_changes(&r.kept);
    past_close(&r.then);
    leases_deinit(&r.leases);
    if (r.left > 0)
        ctl_end(c, CTL_ERROR);
}
