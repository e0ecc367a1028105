/* restore -- resets keys to their state at an earlier revision or time.
 *
 * The current and the earlier state, each at a fixed revision, are merged twice: once to show the changes, and once to
 * make them. Each write is conditional on the key's mod revision, so a concurrent write is never overwritten. */
#include <inttypes.h>
#include <stdio.h>

#include "base/cli/progress.h"
#include "base/moment.h"
#include "base/os/clock.h"
#include "base/value.h"
#include "client/ctl/batch.h"
#include "client/ctl/commands.h"
#include "client/ctl/extra/difference.h"
#include "client/ctl/print/print.h"

enum {
    SHOWN_MAX = 50,          /* changes that are shown before the question */
    UNIX_S_MIN = 1000000000, /* 2001 */
};

struct restore {
    struct ctl *c;
    int64_t now, then;
    uint64_t puts, deletes, leases, left;
    uint64_t skipped; /* by --skip-leased */
};

static void open_states(const struct restore *r, struct difference *d)
{
    const struct line *l = &r->c->line;
    struct orlop_request *states[2];

    for (size_t i = 0; i < 2; i++) {
        states[i] = ctl_with_range(orlop_get(ctl_client(r->c), orlop_str(l->args[0])), l);
        orlop_with(states[i], ORLOP_REVISION, i == 0 ? r->now : r->then);
    }
    difference_open(d, states[0], states[1]);
}

/* The next key with another value, or with a lease that it did not have then and that would delete it. */
static bool next_change(struct restore *r, struct difference *d, const struct orlop_kv **now,
                        const struct orlop_kv **then)
{
    while (difference_next(d, now, then)) {
        if (*now != NULL && *then != NULL && bytes_eq(ctl_from((*now)->value), ctl_from((*then)->value)) &&
            ((*now)->lease == 0 || (*now)->lease == (*then)->lease))
            continue;
        if (!line_has(&r->c->line, "skip-leased") ||
            ((*now == NULL || (*now)->lease == 0) && (*then == NULL || (*then)->lease == 0)))
            return true;
        r->skipped++;
    }
    return false;
}

/* Returns how many changes there are. */
static uint64_t show(struct restore *r)
{
    bool asks = ctl_can_ask() && !line_has(&r->c->line, "yes") && !line_has(&r->c->line, "dry-run");
    const struct orlop_kv *now, *then;
    struct difference d;
    uint64_t count;

    open_states(r, &d);
    while (next_change(r, &d, &now, &then)) {
        if (!asks || r->puts + r->deletes < SHOWN_MAX)
            difference_print(r->c, now, then);
        r->puts += then != NULL;
        r->deletes += then == NULL;
        r->leases += then != NULL && then->lease != 0;
    }
    difference_close(&d);
    count = r->puts + r->deletes;
    if (asks && count > SHOWN_MAX)
        printf("and %" PRIu64 " more; --dry-run shows all\n", count - SHOWN_MAX);
    return count;
}

static void tell_left(void *ctx, struct bytes key)
{
    struct restore *r = ctx;

    fprintf(stderr, "skipped, because another client changed it meanwhile: %.*s\n", (int)key.len,
            (const char *)key.data);
    r->left++;
}

static void change(struct restore *r, uint64_t count)
{
    struct progress progress = {.what = "restoring"};
    const struct orlop_kv *now, *then;
    struct difference d;
    struct batch batch = {.c = r->c,
                          .to = ctl_client(r->c),
                          .ops_max = batch_ops_max(&r->c->line),
                          .refused = "cannot restore",
                          .left = tell_left,
                          .ctx = r};
    char text[32];

    open_states(r, &d);
    snprintf(text, sizeof text, "%" PRIu64 " keys", count);
    while (next_change(r, &d, &now, &then)) {
        const struct orlop_kv *either = then == NULL ? now : then;
        struct batch_change one = {.key = ctl_from(either->key),
                                   .value = then == NULL ? bytes_of(NULL, 0) : ctl_from(then->value),
                                   .deletes = then == NULL,
                                   .guard = now == NULL ? 0 : now->mod_revision};

        batch_add(&batch, &one);
        progress_show(&progress, text, (double)(batch.done + r->left) / (double)count);
    }
    batch_flush(&batch);
    progress_end(&progress);
    difference_close(&d);
    fprintf(stderr, "%" PRIu64 " of %" PRIu64 " keys are as they were at revision %" PRId64 ".\n", batch.done, count,
            r->then);
    batch_deinit(&batch);
}

/* Says which moment was understood: "14:30" typed at 14:29 is yesterday. */
static int64_t revision_at(struct ctl *c, const char *text)
{
    const struct ctl_time then = ctl_time_of(c, text);
    const uint64_t now_ms = clock_unix_ms(), ago_s = now_ms > then.unix_ms ? (now_ms - then.unix_ms) / 1000 : 0;
    char when[MOMENT_TEXT_BYTES];

    moment_text(then.unix_ms, when);
    if (then.before_cluster)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the cluster did not exist at %s, so every key would be deleted; give a later "
                 "time, or restore from a backup",
                 when);
    fprintf(stderr, "At %s (%" PRIu64 "h%02" PRIu64 "m%02" PRIu64 "s ago) the cluster had revision %" PRId64 ".\n",
            when, ago_s / 3600, ago_s / 60 % 60, ago_s % 60, then.revision);
    return then.revision;
}

/* --rev or --time. */
static int64_t wanted_revision(struct ctl *c)
{
    const char *rev = line_text(&c->line, "rev"), *time = line_text(&c->line, "time");
    const char *text = *rev == '\0' ? time : rev;
    int64_t revision;

    if ((*rev == '\0') == (*time == '\0'))
        ctl_fail(CTL_BAD_ARGUMENTS, "pass exactly one of --rev and --time, to say which state to restore");
    if (value_parse_int(text, &revision) != NULL || (text == time && revision >= UNIX_S_MIN))
        return revision_at(c, text);
    if (text == time)
        ctl_fail(CTL_BAD_ARGUMENTS, "--time %s has no unit: write %sm for minutes ago, or --rev %s for a revision",
                 text, text, text);
    return revision;
}

void ctl_restore(struct ctl *c)
{
    const struct line *l = &c->line;
    struct restore r = {.c = c};
    uint64_t count;

    difference_check_format(c);
    if (l->arg_count == 0 || l->arg_count > 2)
        ctl_fail(CTL_BAD_ARGUMENTS, "restore takes a KEY, or KEY and END, or --prefix KEY");
    ctl_check_range(l);
    if (l->arg_count == 2 && *l->args[1] != '\0' && strcmp(l->args[0], l->args[1]) >= 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "the range is empty: END must sort after KEY");
    r.then = wanted_revision(c);
    r.now = ctl_revision_now(c);
    if (r.then <= 0 || r.then > r.now)
        ctl_fail(CTL_BAD_ARGUMENTS, "there is no revision %" PRId64 "; the newest one is %" PRId64, r.then, r.now);
    count = show(&r);
    if (r.skipped > 0)
        fprintf(stderr, "%" PRIu64 " keys differ, but have or had a lease and are left out.\n", r.skipped);
    if (count == 0 && r.skipped > 0)
        return;
    if (count == 0) {
        fprintf(stderr, "Nothing differs from revision %" PRId64 ".%s\n", r.then,
                l->arg_count > 1 || line_has(l, "prefix") || line_has(l, "from-key")
                    ? ""
                    : " Only that key was compared; add --prefix for all keys that begin with it.");
        return;
    }
    if (r.leases > 0)
        fprintf(stderr,
                "%" PRIu64 " of them had a lease. They are restored without one and will not expire, so a lock among "
                "them blocks until you delete it. --skip-leased leaves such keys out.\n",
                r.leases);
    if (line_has(l, "dry-run"))
        return;
    if (!line_has(l, "yes")) {
        if (!ctl_can_ask())
            ctl_fail(CTL_ERROR, "nothing was changed: there is no terminal to confirm on, so pass --yes");
        if (!ctl_confirm(c, "Write %" PRIu64 " keys and delete %" PRIu64 "?", r.puts, r.deletes))
            ctl_fail(CTL_INTERRUPTED, "nothing was changed");
    }
    change(&r, count);
    if (r.left > 0)
        ctl_end(c, CTL_ERROR);
}
