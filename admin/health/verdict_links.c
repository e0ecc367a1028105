/* Links that fail. One bad host breaks many links, so the member with the most of them gets one finding for all. */
#include "admin/health/verdict_private.h"
#include "base/encoding/text.h"

enum { CONNECT_S = 5 /* a member that has just started is still dialling its peers, and they it */ };

enum fault { FAULT_DOWN, FAULT_MESSAGES, FAULT_DIAL, FAULT_NONE }; /* the worst first */

static bool has_just_started(const struct report *r)
{
    return r != NULL && r->uptime_s != REPORT_UNKNOWN && r->uptime_s < CONNECT_S;
}

const char *verdict_link_error(const struct verdict_member *m, const struct verdict_member *other,
                               enum report_link_proof which)
{
    const struct report_link *link = report_link(m->report, other->id);

    if (link == NULL || !verdict_has_proofs(m) || has_just_started(other->report))
        return NULL;
    return link->proofs[which].error[0] == '\0' ? NULL : link->proofs[which].error;
}

/* As `m` sees it. */
static enum fault fault_from(const struct verdict_member *m, const struct verdict_member *other)
{
    const struct report_link *link = report_link(m->report, other->id);

    if (link == NULL || m == other || !other->is_up)
        return FAULT_NONE;
    if (link->connected == 0 && other->report != NULL && !has_just_started(m->report) &&
        !has_just_started(other->report))
        return FAULT_DOWN;
    if (verdict_link_error(m, other, REPORT_MESSAGES) != NULL)
        return FAULT_MESSAGES;
    return verdict_link_error(m, other, REPORT_DIAL) != NULL ? FAULT_DIAL : FAULT_NONE;
}

static enum fault fault_between(const struct verdict_member *a, const struct verdict_member *b)
{
    return fault_from(a, b) < fault_from(b, a) ? fault_from(a, b) : fault_from(b, a);
}

struct search { /* for one kind of fault */
    const struct verdict_input *in;
    enum fault fault;
    bool *has_finding; /* by member; it covers all its links */
};

static bool is_open(const struct search *s, const struct verdict_member *a, const struct verdict_member *b)
{
    return !s->has_finding[a - s->in->members] && !s->has_finding[b - s->in->members] &&
           fault_between(a, b) == s->fault;
}

/* NULL: no link is left. */
static const struct verdict_member *with_most_faults(const struct search *s)
{
    const struct verdict_member *worst = NULL;
    size_t most = 0;

    EACH_MEMBER(m, s->in) {
        size_t count = 0;

        EACH_MEMBER(other, s->in)
            count += is_open(s, m, other);
        worst = count > most ? m : worst;
        most = count > most ? count : most;
    }
    return worst;
}

static void add_finding(const struct search *s, const struct verdict_member *m, bool writes_fail, struct verdict *v)
{
    static const enum condition_id ids[] = {[FAULT_DOWN] = CONDITION_LINK_DOWN,
                                            [FAULT_MESSAGES] = CONDITION_LINK_LOSES_MESSAGES,
                                            [FAULT_DIAL] = CONDITION_LINK_REFUSES_CONNECTIONS};
    const enum report_link_proof which = s->fault == FAULT_MESSAGES ? REPORT_MESSAGES : REPORT_DIAL;
    struct condition c = {ids[s->fault], .facts.other = ""};
    const struct verdict_member *from = NULL, *to = NULL;

    EACH_MEMBER(other, s->in) {
        if (!is_open(s, m, other))
            continue;
        c.facts.other = verdict_list(v, c.facts.other, "", other->name);
        if (verdict_link_error(m, other, which) != NULL)
            from = m, to = other;
        else if (verdict_link_error(other, m, which) != NULL)
            from = other, to = m;
    }
    if (writes_fail && s->fault != FAULT_DIAL) /* a cause stands before its effect */
        c.level = LEVEL_BAD;
    if (from != NULL)
        c.facts.reason =
            text_printf(v->arena, "from %s to %s: %s", from->name, to->name, verdict_link_error(from, to, which));
    verdict_add(v, m, c);
}

bool verdict_check_links(const struct verdict_input *in, struct verdict *v)
{
    const bool writes_fail = verdict_leader(in) == NULL || verdict_commits_fail(in);
    bool voters_are_linked = true;

    for (enum fault fault = 0; fault < FAULT_NONE; fault++) {
        const struct search s = {in, fault, arena_zalloc(v->arena, in->member_count + 1)};
        const struct verdict_member *m;

        while ((m = with_most_faults(&s)) != NULL) {
            add_finding(&s, m, writes_fail, v);
            s.has_finding[m - in->members] = true;
        }
    }
    EACH_MEMBER(a, in)
        EACH_MEMBER(b, in)
            voters_are_linked &= a->is_learner || b->is_learner || fault_from(a, b) == FAULT_NONE;
    return voters_are_linked;
}
