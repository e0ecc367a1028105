#include "admin/recovery/ranking.h"

#include "base/mutant.h"

bool ranking_is_removed(const struct survivor *all, size_t count, const struct survivor *s)
{
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; all[i].cluster_id == s->cluster_id && k < all[i].removed_count; k++)
            if (all[i].removed[k] == s->id)
                return true;
    return false;
}

static bool has_report(const struct survivor *all, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++)
        if (all[i].id == id)
            return true;
    return false;
}

static const struct survivor *find_best(const struct survivor *all, size_t count)
{
    const struct survivor *best = NULL;

    for (const struct survivor *s = all; s < all + count; s++) {
        if (*s->unusable != '\0' || ranking_is_removed(all, count, s))
            continue;
        if (best == NULL || (log_end_is_newer(&s->end, &best->end) && !MUTANT(RECOVERY_TAKES_ANY)))
            best = s;
    }
    return best;
}

static void count_voters(const struct survivor *all, size_t count, struct ranking *r)
{
    for (size_t i = 0; i < r->best->member_count; i++) {
        const struct known_member *m = &r->best->members[i];

        r->voters += !m->is_learner;
        r->running_voters += !m->is_learner && !m->unconfirmed && has_report(all, count, m->id);
    }
}

static const struct known_member *find_unseen(const struct survivor *all, size_t count, const struct survivor *s)
{
    for (size_t i = 0; i < s->member_count; i++)
        if (s->members[i].connected && !has_report(all, count, s->members[i].id))
            return &s->members[i];
    return NULL;
}

static enum ranking_verdict judge(const struct survivor *all, size_t count, struct ranking *r)
{
    for (r->cause = all; r->cause < all + count; r->cause++)
        if (r->cause->leader != 0 && !MUTANT(RECOVERY_BESIDE_QUORUM))
            return RANKING_HAS_LEADER;
    for (r->cause = all; r->cause < all + count; r->cause++) {
        if (r->best != NULL && r->cause->cluster_id != r->best->cluster_id)
            return RANKING_SEVERAL_CLUSTERS;
        r->unseen = find_unseen(all, count, r->cause);
        if (r->unseen != NULL)
            return RANKING_UNSEEN_MEMBER;
    }
    r->cause = NULL;
    if (r->best == NULL)
        return RANKING_NO_DATA;
    return r->running_voters > r->voters / 2 && !MUTANT(RECOVERY_BESIDE_QUORUM) ? RANKING_QUORUM_RUNS : RANKING_RECOVER;
}

struct ranking ranking_make(const struct survivor *all, size_t count)
{
    struct ranking r = {.best = find_best(all, count)};

    if (r.best != NULL)
        count_voters(all, count, &r);
    r.verdict = judge(all, count, &r);
    return r;
}
