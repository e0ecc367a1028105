/* What orlop has met under an id as one of orlop never may be an etcd again: it could be one that
 * has lost its data. So a member goes back as it is only where all others are etcd; among others of
 * orlop it leaves the cluster and joins it anew, with nothing. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

#include "base/status.h"
#include "client/ctl/adopt.h"

enum { JOIN_MS = 60 * 1000, END_MS = 15 * 1000, PAUSE_MS = 1000 };

static struct patient *find(const struct adopt *a, const char *name)
{
    for (struct patient *p = a->members; p < a->members + a->count; p++) {
        if (strcmp(p->member->name, name) == 0)
            return p;
    }
    return NULL;
}

static bool has_other_orlop(const struct adopt *a, const struct patient *but)
{
    for (const struct patient *p = a->members; p < a->members + a->count; p++) {
        if (p != but && p->kind == PATIENT_ORLOP)
            return true;
    }
    return false;
}

/* "m1=http://10.0.0.1:2380,...", with this name for the member that has none yet. */
static const char *cluster_of(const struct adopt *a, const char *name)
{
    const char *all = "";

    for (const struct patient *p = a->members; p < a->members + a->count; p++) {
        for (size_t i = 0; i < p->member->n_peerurls; i++)
            all = ctl_text(a->c, "%s%s%s=%s", all, *all == '\0' ? "" : ",",
                           *p->member->name == '\0' ? name : p->member->name, p->member->peerurls[i]);
    }
    return all;
}

/* --- as the same member ----------------------------------------------------------------------- */

static void go_back(struct adopt *a, struct patient *p)
{
    const char *name = p->member->name;

    if (adopt_leads(p) && a->count > 1) {
        adopt_move_lead(a, p);
        adopt_settle(a);
        p = find(a, name);
    }
    if (p->status != NULL)
        adopt_note_hash(a);
    adopt_work(a, p, ADOPT_EXPORT, NULL);
    adopt_settle(a);
    adopt_compare(a, find(a, name));
}

/* --- as a new one ----------------------------------------------------------------------------- */

/* An etcd refuses changes for some seconds after the last one, and learners that are behind. A try whose answer was
 * lost may have taken effect: the next one is then refused with `done`. */
static void insist(struct adopt *a, struct orlop_request *(*request)(struct adopt *a, const void *what),
                   const void *what, const ProtobufCMessageDescriptor *kind, const enum status done,
                   const char *otherwise)
{
    int64_t until_ms = ctl_now_ms() + JOIN_MS;
    const char *why;

    while (ctl_try(a->c, request(a, what), kind, &why) == NULL && strcmp(why, status_text(done)) != 0) {
        if (ctl_now_ms() > until_ms)
            ctl_fail(CTL_ERROR, "%s -- go on with: %s", why, otherwise);
        (void)ctl_next(a->c, NULL, NULL, PAUSE_MS);
    }
}

static struct orlop_request *removal(struct adopt *a, const void *id)
{
    return orlop_member_remove(ctl_client(a->c), *(const uint64_t *)id);
}

static struct orlop_request *addition(struct adopt *a, const void *urls)
{
    return orlop_with(orlop_member_add(ctl_client(a->c), urls), ORLOP_LEARNER, 1);
}

static struct orlop_request *promotion(struct adopt *a, const void *id)
{
    return orlop_member_promote(ctl_client(a->c), *(const uint64_t *)id);
}

/* It ends by itself. Until then messages for its successor, at the same URL, would reach it. */
static void await_end(struct adopt *a, const struct patient *p)
{
    int64_t until_ms = ctl_now_ms() + END_MS;

    while (doctor_kind(a->c, p) != PATIENT_UNKNOWN && ctl_now_ms() < until_ms)
        (void)ctl_next(a->c, NULL, NULL, PAUSE_MS);
}

/* Nobody but us knows the URLs in between, so no signal ends the program there. */
static void leave_and_join(struct adopt *a, const struct patient *p)
{
    const char *urls = "";
    sigset_t all, before;

    for (size_t i = 0; i < p->member->n_peerurls; i++)
        urls = ctl_text(a->c, "%s%s%s", urls, i == 0 ? "" : ",", p->member->peerurls[i]);
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    insist(a, removal, &p->member->id, &etcdserverpb__member_remove_response__descriptor, STATUS_MEMBER_NOT_FOUND,
           ctl_text(a->c, "orlopctl adopt --back %s", p->name));
    await_end(a, p);
    insist(a, addition, urls, &etcdserverpb__member_add_response__descriptor, STATUS_PEER_URL_EXISTS,
           ctl_text(a->c, "orlopctl member add %s --learner --peer-urls %s, and orlopctl adopt --back %s", p->name,
                    urls, p->name));
    sigprocmask(SIG_SETMASK, &before, NULL);
    printf("%s has left the cluster, and may join it anew.\n", p->name);
}

static struct patient *newcomer(const struct adopt *a)
{
    for (struct patient *p = a->members; p < a->members + a->count; p++) {
        if (*p->member->name == '\0')
            return p;
    }
    return NULL;
}

static void take_in(struct adopt *a, struct patient *p, const char *name, bool votes)
{
    uint64_t id = p->member->id;
    Etcdserverpb__Member *named = arena_alloc(&a->c->arena, sizeof *named);
    const char *cluster = cluster_of(a, name);

    *named = *p->member;
    named->name = (char *)(uintptr_t)name;
    p->member = named;
    p->name = adopt_word(a->c, name);
    adopt_work(a, p, ADOPT_EMPTY, cluster);
    if (votes)
        insist(a, promotion, &id, &etcdserverpb__member_promote_response__descriptor, STATUS_MEMBER_NOT_LEARNER,
               ctl_text(a->c, "orlopctl member promote %" PRIx64, id));
    adopt_settle(a);
    adopt_compare(a, find(a, name));
}

static void replace(struct adopt *a, struct patient *p)
{
    const char *name = p->member->name, *settings = p->settings;
    bool votes = !p->is_learner;

    if (!line_has(&a->c->line, "yes")) {
        if (!ctl_can_ask())
            ctl_fail(CTL_ERROR, "nothing was changed: --yes says that %s may leave the cluster and join it anew",
                     p->name);
        if (!ctl_confirm(a->c, "Other members are orlop, too, so %s has to leave the cluster and join it anew.\nNow?",
                         p->name))
            ctl_fail(CTL_INTERRUPTED, "nothing was changed");
    }
    if (adopt_leads(p))
        adopt_move_lead(a, p);
    leave_and_join(a, p);
    adopt_look(a);
    p = newcomer(a);
    if (p == NULL)
        ctl_fail(CTL_ERROR, "somebody else changes the members, too; look at orlopctl member list");
    p->settings = settings;
    take_in(a, p, name, votes);
}

/* What would be typed. */
static void show(struct adopt *a, const struct patient *p, const char *name)
{
    bool joins = *p->member->name == '\0' || has_other_orlop(a, p);

    if (*p->member->name != '\0' && joins)
        printf("%s leaves the cluster, because others are orlop, too, and may join it anew.\n", p->name);
    adopt_explain(a, p, joins ? ADOPT_EMPTY : ADOPT_EXPORT, cluster_of(a, name));
    puts("Nothing was changed.");
}

/* --- the command ------------------------------------------------------------------------------ */

void adopt_back(struct adopt *a, const char *name)
{
    struct patient *p;

    a->goes_back = true;
    adopt_look(a);
    p = find(a, name);
    if (p == NULL)
        p = newcomer(a);
    if (p == NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "no member is called %s; orlopctl member list names them", adopt_word(a->c, name));
    if (!adopt_is_well(a, p)) {
        adopt_tell_trouble(a, p);
        ctl_fail(CTL_ERROR, "nothing was begun: first all others must be well");
    }
    if (p->kind == PATIENT_ETCD)
        printf("%s is etcd%s.\n", p->name,
               p->is_learner ? ctl_text(a->c, ", and has no vote: orlopctl member promote %" PRIx64, p->member->id)
                             : "");
    else if (line_has(&a->c->line, "dry-run"))
        show(a, p, name);
    else if (*p->member->name == '\0')
        take_in(a, p, name, true);
    else if (has_other_orlop(a, p))
        replace(a, p);
    else
        go_back(a, p);
}
