#include "cmd/orlopctl/adopt/adopt.h"

#include <stdio.h>

#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/print/print.h"

/* --- the order of the members ----------------------------------------------------------------- */

/* Learners come first, and the leader last. */
static int rank(const struct probe *p)
{
    return p->is_learner ? 0 : adopt_leads(p) ? 2 : 1;
}

/* The member after `last` in the order of steps, or the first one; NULL: there is none left. */
static struct probe *next_etcd(const struct adopt *a, const struct probe *last)
{
    struct probe *next = NULL;

    for (struct probe *p = a->members; p < a->members + a->count; p++) {
        bool is_later = last == NULL || rank(p) > rank(last) || (rank(p) == rank(last) && p > last);

        if (p->kind != PROBE_ORLOP && is_later && (next == NULL || rank(p) < rank(next)))
            next = p;
    }
    return next;
}

static size_t orlops(const struct adopt *a)
{
    size_t count = 0;

    for (size_t i = 0; i < a->count; i++)
        count += a->members[i].kind == PROBE_ORLOP;
    return count;
}

/* --- the plan --------------------------------------------------------------------------------- */

static void print_members(const struct adopt *a)
{
    static const char *const kinds[] = {"?", "etcd", "orlop"};

    for (const struct probe *p = a->members; p < a->members + a->count; p++) {
        printf("  %-10s %-5s %-8s %s%s%s\n", p->name, kinds[p->kind], p->status == NULL ? "" : p->status->version,
               adopt_word(a->c, p->endpoint), adopt_leads(p) ? ", leader" : "", p->is_learner ? ", learner" : "");
    }
    puts("");
}

static void print_plan(struct adopt *a)
{
    size_t step = orlops(a);

    if (step == a->count) {
        puts("There is nothing to migrate.");
        return;
    }
    for (const struct probe *p = next_etcd(a, NULL); p != NULL; p = next_etcd(a, p)) {
        printf("Step %zu of %zu: %s%s\n", ++step, a->count, p->name,
               adopt_leads(p) && a->count > 1 ? " (leadership is transferred first)" : "");
        adopt_warn_of_flags(a, p);
        adopt_explain(a, p, ADOPT_IMPORT, NULL);
    }
    adopt_explain_more(a, next_etcd(a, NULL), "NAME");
    adopt_warn_of_package(a);
    puts("Nothing was changed. Without --dry-run, adopt waits for each step and verifies\n"
         "the member's data before the next one.");
}

/* --- the migration ---------------------------------------------------------------------------- */

static void move(struct adopt *a, struct probe *p)
{
    uint64_t id = p->member->id;

    adopt_work(a, p, ADOPT_IMPORT, NULL);
    adopt_settle(a);
    adopt_compare(a, adopt_member(a, id));
    a->moved++;
}

static void expect_agreement(struct adopt *a)
{
    const char *why = "";
    const enum adopt_verdict verdict = adopt_note_hash(a, &why);

    adopt_expect_agreement(a, verdict, why);
    for (const struct probe *p = a->members; p < a->members + a->count; p++)
        if (p->kind == PROBE_ORLOP && !p->is_learner)
            adopt_expect_same_auth(a, p);
}

static void print_result(struct adopt *a)
{
    const char *who = a->count == 1 ? "The member is" : ctl_text(a->c, "All %zu members are", a->count);

    if (a->moved == 0) {
        printf("%s orlop: there is nothing to migrate.\n", who);
        adopt_warn_if_alone(a);
        return;
    }
    printf("\n%s orlop. Check the cluster with `orlopctl doctor`.\n"
           "etcd's old files are still on each host, as member.etcd if orlop converted them in\n"
           "place. Never start etcd on them; delete them when you no longer need them.\n\n",
           who);
    adopt_warn_of_package(a);
}

static void move_all(struct adopt *a)
{
    for (struct probe *p = next_etcd(a, NULL); p != NULL; p = next_etcd(a, NULL)) {
        if (adopt_leads(p) && a->count > 1) {
            adopt_move_lead(a, p);
            adopt_settle(a);
            continue; /* the new leader may be another etcd member */
        }
        expect_agreement(a);
        printf("\nStep %zu of %zu: %s\n", orlops(a) + 1, a->count, p->name);
        move(a, p);
    }
    if (a->moved == 0 && a->count > 1)
        expect_agreement(a); /* an earlier run may have ended because the last member differed */
    print_result(a);
}

/* A step may have been under way when this program was ended. */
static void go_on_or_end(struct adopt *a)
{
    struct probe *away = NULL;
    size_t count = 0;

    fputs(adopt_trouble(a, NULL), stdout);
    for (struct probe *p = a->members; p < a->members + a->count; p++) {
        if (p->status == NULL) {
            away = p;
            count++;
        }
    }
    if (count != 1 || *away->endpoint == '\0' || *adopt_trouble(a, away) != '\0' || !ctl_can_ask() ||
        line_has(&a->c->line, "run") || line_has(&a->c->line, "dry-run") ||
        !ctl_confirm(a->c, "Is %s down because it is being migrated?", away->name))
        ctl_fail(CTL_ERROR, "no step was started: all members must be healthy first");
    move(a, away);
}

static void confirm_run(struct ctl *c)
{
    const char *command = line_text(&c->line, "run");

    if (*command == '\0' || line_has(&c->line, "yes"))
        return;
    if (!ctl_can_ask())
        ctl_fail(CTL_ERROR, "--run requires --yes when there is no terminal to confirm on");
    if (!ctl_confirm(c, "This command will run on this machine once for each etcd member:\n    %s\nContinue?", command))
        ctl_fail(CTL_INTERRUPTED, "cancelled; nothing was changed");
}

void ctl_adopt(struct ctl *c)
{
    struct adopt a = {.c = c};
    const struct line *l = &c->line;

    if (l->arg_count > 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "adopt takes one argument, ENDPOINTS, separated by commas");
    if (l->arg_count == 1)
        (void)line_set(&c->line, "endpoints", l->args[0]);
    if (line_given(l, "back") && !line_has(l, "back"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--back is empty: give the name of the member to roll back");
    if (line_has(l, "back")) {
        adopt_back(&a, line_text(l, "back"));
        return;
    }
    adopt_look(&a);
    print_members(&a);
    if (*adopt_trouble(&a, NULL) != '\0')
        go_on_or_end(&a);
    if (line_has(l, "dry-run")) {
        expect_agreement(&a);
        print_plan(&a);
        return;
    }
    if (next_etcd(&a, NULL) != NULL) {
        confirm_run(c);
        if (!adopt_save_snapshot(&a, NULL) && orlops(&a) == 0)
            adopt_offer_snapshot(&a);
    } else {
        adopt_skip_snapshot(&a);
    }
    move_all(&a);
}
