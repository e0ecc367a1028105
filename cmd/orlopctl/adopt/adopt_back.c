/* orlop refuses an etcd under a member ID that it has known as orlop, because that could be a member that has lost
 * its data. A member therefore keeps its data in a rollback only if all others run etcd. Otherwise it is removed,
 * and joins again empty. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

#include "cmd/orlopctl/adopt/adopt.h"
#include "proto/reason.h"

enum { JOIN_MS = 60 * 1000, END_MS = 15 * 1000, PAUSE_MS = 1000 };

static struct probe *find(const struct adopt *a, const char *name)
{
    for (struct probe *p = a->members; p < a->members + a->count; p++) {
        if (strcmp(p->member->name, name) == 0)
            return p;
    }
    return NULL;
}

static bool has_other_orlop(const struct adopt *a, const struct probe *but)
{
    for (const struct probe *p = a->members; p < a->members + a->count; p++) {
        if (p != but && p->kind == PROBE_ORLOP)
            return true;
    }
    return false;
}

/* "m1=http://10.0.0.1:2380,...", with this name for the member that has none yet. */
static const char *cluster_of(const struct adopt *a, const char *name)
{
    const char *all = "";

    for (const struct probe *p = a->members; p < a->members + a->count; p++) {
        for (size_t i = 0; i < p->member->n_peerurls; i++)
            all = ctl_text(a->c, "%s%s%s=%s", all, *all == '\0' ? "" : ",",
                           *p->member->name == '\0' ? name : p->member->name, p->member->peerurls[i]);
    }
    return all;
}

/* --- as the same member ----------------------------------------------------------------------- */

static void go_back(struct adopt *a, struct probe *p)
{
    const uint64_t id = p->member->id;

    if (adopt_leads(p) && a->count > 1) {
        adopt_move_lead(a, p);
        adopt_settle(a);
        p = adopt_member(a, id);
    }
    adopt_work(a, p, ADOPT_EXPORT, NULL);
    adopt_settle(a);
    adopt_compare(a, adopt_member(a, id));
}

/* --- as a new member -------------------------------------------------------------------------- */

/* etcd refuses a membership change for a few seconds after the last one, and refuses to promote a lagging learner.
 * An attempt whose response was lost may have succeeded; the next one then fails with `done`. */
static void insist(struct adopt *a, struct orlop_request *(*request)(struct adopt *a, const void *what),
                   const void *what, const ProtobufCMessageDescriptor *kind, enum reason done, const char *otherwise)
{
    int64_t until_ms = ctl_now_ms() + JOIN_MS;
    const char *why;

    while (ctl_try(a->c, request(a, what), kind, &why) == NULL && reason_of(why) != done) {
        if (ctl_now_ms() > until_ms)
            ctl_fail(CTL_ERROR, "%s. To continue, run: %s", why, otherwise);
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

static struct orlop_request *disarming(struct adopt *a, const void *id)
{
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;

    request.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
    request.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    request.memberid = *(const uint64_t *)id;
    return ctl_raw(ctl_client(a->c), "/etcdserverpb.Maintenance/Alarm", &request.base);
}

/* An alarm outlives its member, and blocks all writes. */
static void disarm(struct adopt *a, const struct probe *removed)
{
    if (!adopt_is_corrupt(a, removed))
        return;
    insist(a, disarming, &removed->member->id, &etcdserverpb__alarm_response__descriptor, REASON_MEMBER_NOT_FOUND,
           ctl_text(a->c, "orlopctl alarm disarm && orlopctl adopt --back %s", removed->name));
    printf("The CORRUPT alarm of the removed member was disarmed.\n");
}

/* Not by gRPC, which would wait for a member that has just exited to come back. */
static bool is_listening(struct ctl *c, const struct probe *p)
{
    struct http_facts facts;
    struct buf page = {0};

    if (*p->endpoint == '\0')
        return false;
    (void)http_send(c, p->endpoint, &(struct http_request){.path = "/version"}, &page, &facts);
    buf_deinit(&page);
    return !facts.unreachable;
}

/* A removed member exits by itself. Until then it would receive the messages for its successor, which has the same
 * URL. */
static void await_end(struct adopt *a, const struct probe *p)
{
    int64_t until_ms = ctl_now_ms() + END_MS;

    while (is_listening(a->c, p) && ctl_now_ms() < until_ms)
        (void)ctl_next(a->c, NULL, NULL, PAUSE_MS);
}

/* Between the removal and the addition only this process knows the URLs, so signals are deferred. */
static void leave_and_join(struct adopt *a, const struct probe *p)
{
    const char *urls = "";
    sigset_t all, before;

    for (size_t i = 0; i < p->member->n_peerurls; i++)
        urls = ctl_text(a->c, "%s%s%s", urls, i == 0 ? "" : ",", p->member->peerurls[i]);
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    insist(a, removal, &p->member->id, &etcdserverpb__member_remove_response__descriptor, REASON_MEMBER_NOT_FOUND,
           ctl_text(a->c, "orlopctl adopt --back %s", p->name));
    await_end(a, p);
    insist(a, addition, urls, &etcdserverpb__member_add_response__descriptor, REASON_PEER_URL_EXISTS,
           ctl_text(a->c, "orlopctl member add %s --learner --peer-urls %s && orlopctl adopt --back %s", p->name,
                    adopt_word(a->c, urls), p->name));
    sigprocmask(SIG_SETMASK, &before, NULL);
    printf("%s has left the cluster and was added again as a learner.\n", p->name);
}

static struct probe *newcomer(const struct adopt *a)
{
    for (struct probe *p = a->members; p < a->members + a->count; p++) {
        if (*p->member->name == '\0')
            return p;
    }
    return NULL;
}

static void expect_name(struct ctl *c, uint64_t id, const char *name)
{
    const Etcdserverpb__MemberListResponse *m =
        ctl_call(c, orlop_members(ctl_client(c)), &etcdserverpb__member_list_response__descriptor);

    for (size_t i = 0; i < m->n_members; i++) {
        const char *got = m->members[i]->name;

        if (m->members[i]->id == id && *got != '\0' && strcmp(got, name) != 0)
            ctl_fail(CTL_ERROR,
                     "the new member has started as %s, not as %s, so it was neither promoted nor verified. If that is "
                     "intended, run: orlopctl member promote %" PRIx64 " && orlopctl adopt --back %s",
                     adopt_word(c, got), adopt_word(c, name), id, adopt_word(c, got));
    }
}

static void take_in(struct adopt *a, struct probe *p, const char *name, bool votes)
{
    uint64_t id = p->member->id;
    Etcdserverpb__Member *named = arena_alloc(&a->c->arena, sizeof *named);
    const char *cluster = cluster_of(a, name);

    *named = *p->member;
    named->name = (char *)(uintptr_t)name;
    p->member = named;
    p->name = adopt_word(a->c, name);
    adopt_work(a, p, ADOPT_EMPTY, cluster);
    expect_name(a->c, id, name);
    if (votes)
        insist(a, promotion, &id, &etcdserverpb__member_promote_response__descriptor, REASON_NOT_A_LEARNER,
               ctl_text(a->c, "orlopctl member promote %" PRIx64, id));
    adopt_settle(a);
    adopt_compare(a, adopt_member(a, id));
}

static void replace(struct adopt *a, struct probe *p)
{
    const char *name = p->member->name, *settings = p->vars;
    bool votes = !p->is_learner;

    if (!line_has(&a->c->line, "yes")) {
        if (!ctl_can_ask())
            ctl_fail(CTL_ERROR,
                     "%s must be removed from the cluster and added again, which requires --yes; nothing was changed",
                     p->name);
        if (!ctl_confirm(a->c, "Remove %s from the cluster and add it again?", p->name))
            ctl_fail(CTL_INTERRUPTED, "cancelled; nothing was changed");
    }
    if (adopt_leads(p))
        adopt_move_lead(a, p);
    leave_and_join(a, p);
    adopt_look(a);
    disarm(a, p);
    p = newcomer(a);
    if (p == NULL)
        ctl_fail(CTL_ERROR, "the membership was changed by another client meanwhile; check `orlopctl member list`");
    p->vars = settings;
    take_in(a, p, name, votes);
}

/* --- choosing the method ---------------------------------------------------------------------- */

/* Why the member cannot go back with its own data; NULL: it can, and its hash is noted. */
static const char *reason_to_replace(struct adopt *a, const struct probe *p)
{
    const char *why = "";
    enum adopt_verdict verdict;

    if (adopt_is_corrupt(a, p)) {
        if (!adopt_others_agree(a, p))
            ctl_fail(CTL_ERROR,
                     "%s has a CORRUPT alarm, but the other members could not be verified to agree; no step was "
                     "started. Compare them with `orlopctl endpoint hashkv --cluster`",
                     p->name);
        return "its data differs from that of the other members";
    }
    if (has_other_orlop(a, p))
        return "other members run orlop too";
    if (p->status == NULL)
        return NULL;
    verdict = adopt_note_hash(a, &why);
    if (verdict == ADOPT_DIFFERENT && !p->is_learner && adopt_others_agree(a, p))
        return "its data differs from that of the other members";
    adopt_expect_agreement(a, verdict, why);
    verdict = p->is_learner ? ADOPT_SAME : adopt_compare_auth(a, p, &why);
    if (verdict == ADOPT_DIFFERENT)
        return why;
    adopt_expect_agreement(a, verdict, why);
    return NULL;
}

static void warn_of_backup(struct adopt *a, const struct probe *p)
{
    struct probe asked = *p;

    if (p->status != NULL)
        probe_report(a->c, &asked);
    if (asked.report != NULL && asked.report->has_backup == 1)
        puts("etcd has no continuous backup. It pauses while an etcd member leads, and ends with the last orlop "
             "member, so\n"
             "save snapshots from now on.");
}

static void roll_back(struct adopt *a, struct probe *p, const char *name)
{
    const bool has_left = *p->member->name == '\0';
    const char *reason = has_left ? NULL : reason_to_replace(a, p);
    const enum adopt_step step = has_left || reason != NULL ? ADOPT_EMPTY : ADOPT_EXPORT;

    if (reason != NULL)
        printf("%s must be removed and added again as a new member, because %s.\n"
               "A request that it is serving at its removal can fail.\n",
               p->name, reason);
    warn_of_backup(a, p);
    adopt_explain_version(a, step);
    if (line_has(&a->c->line, "dry-run")) {
        adopt_explain(a, p, step, cluster_of(a, name));
        puts("Nothing was changed.");
        return;
    }
    adopt_save_snapshot(a, step == ADOPT_EMPTY ? p : NULL);
    if (has_left)
        take_in(a, p, name, true);
    else if (reason != NULL)
        replace(a, p);
    else
        go_back(a, p);
}

/* --- the command ------------------------------------------------------------------------------ */

/* An earlier run may have ended because the member's data was wrong. */
static void recheck(struct adopt *a, const struct probe *p)
{
    if (p->is_learner)
        ctl_fail(
            CTL_ERROR,
            "%s already runs etcd, but as a learner, so its data cannot be verified. If a rollback was interrupted, "
            "run: orlopctl member promote %" PRIx64 " && orlopctl adopt --back %s. A member that is meant to be a "
            "learner needs no further step",
            p->name, p->member->id, p->name);
    printf("%s already runs etcd.\n", p->name);
    adopt_skip_snapshot(a);
    if (!adopt_warn_if_alone(a))
        adopt_compare(a, p);
}

/* An interrupted run leaves a learner that has no name yet. NULL: there is none. */
static struct probe *find_interrupted(struct adopt *a, const char *name)
{
    struct probe *p = newcomer(a);

    if (p == NULL)
        return NULL;
    printf("No member is named %s. Assuming that an interrupted rollback has left it as the unstarted\nmember %" PRIx64
           " at %s.\n",
           adopt_word(a->c, name), p->member->id,
           adopt_word(a->c, p->member->n_peerurls > 0 ? p->member->peerurls[0] : ""));
    if (ctl_can_ask() && !line_has(&a->c->line, "yes") && !line_has(&a->c->line, "dry-run") &&
        !ctl_confirm(a->c, "Is that right?"))
        ctl_fail(CTL_INTERRUPTED, "cancelled; nothing was changed");
    return p;
}

void adopt_back(struct adopt *a, const char *name)
{
    struct probe *p;

    a->goes_back = true;
    adopt_look(a);
    p = find(a, name);
    if (p == NULL)
        p = find_interrupted(a, name);
    if (p == NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "no member is named %s; see `orlopctl member list`", adopt_word(a->c, name));
    if (*adopt_trouble(a, p) != '\0') {
        fputs(adopt_trouble(a, p), stdout);
        ctl_fail(CTL_ERROR, "no step was started: all other members must be healthy first");
    }
    if (p->kind == PROBE_ETCD)
        recheck(a, p);
    else
        roll_back(a, p, name);
}
