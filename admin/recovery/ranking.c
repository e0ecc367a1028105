#include "admin/recovery/ranking.h"

#include "base/mutant.h"

/* How far a member's revision can lag behind its own log. A recovery adds more than the first, unless it comes within
 * 100 seconds of the last rise to the clock. The database of a damaged member may lack such a rise. */
enum { REVISION_LAG_MAX = 1000000, DAMAGED_REVISION_LAG_MAX = 500000000 };

static bool is_intact_member(const struct recovery_source *s)
{
    return s->kind == RECOVERY_MEMBER && !s->is_damaged && s->problem == NULL;
}

static bool is_ranked(const struct recovery_input *in, const struct recovery_source *s)
{
    return source_standing(in, s) == STANDING_RANKED;
}

/* --- the newest source --- */

/* The row in the header's table. `init --recover` needs no copy of a directory that adds nothing to the backup. */
static int preference(const struct recovery_input *in, const struct recovery_source *s)
{
    switch (s->kind) {
    case RECOVERY_MEMBER:
        return s->is_damaged ? 4 : 0;
    case RECOVERY_OWN_FILES:
        return s->is_damaged ? 4 : 2;
    case RECOVERY_BACKUP:
        return s->is_read_by_member || in->o.only_founds ? 1 : 5;
    case RECOVERY_DIRECTORY:
        break;
    }
    return 3;
}

/* Every host must order the local backups alike. A given copy comes first, because only this host sees it. */
static const char *name_in_order(const struct recovery_source *s)
{
    return s->kind != RECOVERY_BACKUP ? s->name : s->server ?: "";
}

/* Of two clusters that are both replaced, the backup's is the later one (server/backup/descent.h). */
static bool beats(const struct recovery_input *in, const struct recovery_source *a, const struct recovery_source *b)
{
    const int a_row = preference(in, a), b_row = preference(in, b);

    if (source_is_of_other_cluster(a, b) && a->is_replaced != b->is_replaced)
        return b->is_replaced;
    if (source_is_of_other_cluster(a, b) && (a->kind == RECOVERY_BACKUP) != (b->kind == RECOVERY_BACKUP))
        return a->kind == RECOVERY_BACKUP;
    if (log_end_is_newer(&a->report.end, &b->report.end))
        return !MUTANT(RECOVERY_TAKES_ANY);
    if (log_end_is_newer(&b->report.end, &a->report.end))
        return false;
    if (a_row == b_row && a->report.is_out_of_space != b->report.is_out_of_space)
        return b->report.is_out_of_space;
    return a_row != b_row ? a_row < b_row : strcmp(name_in_order(a), name_in_order(b)) < 0;
}

static void find_best(const struct recovery_input *in, struct ranking *r)
{
    SOURCES_EACH(s, in)
        if (is_intact_member(s) && is_ranked(in, s) && (r->member == NULL || beats(in, s, r->member)))
            r->member = s;
    r->best = r->member;
    SOURCES_EACH(s, in)
        if (is_ranked(in, s) && (r->best == NULL || beats(in, s, r->best)))
            r->best = s;
}

static void find_full(const struct recovery_input *in, struct ranking *r)
{
    SOURCES_EACH(s, in)
        if (s->report.is_disk_full && (r->full == NULL || s->report.is_out_of_space > r->full->report.is_out_of_space))
            r->full = s;
}

/* --- the guards against a split --- */

static const struct recovery_source *find_voting(const struct recovery_input *in, uint64_t id)
{
    SOURCES_EACH(s, in)
        if (s->votes && s->report.id == id)
            return s;
    return NULL;
}

/* A damaged member never campaigns, and votes for no log that is older than its own. */
static void count_voters(const struct recovery_input *in, struct ranking *r)
{
    const struct survivor *own = &r->member->report;

    for (const struct known_member *m = own->members; m < own->members + own->member_count; m++) {
        const struct recovery_source *s = find_voting(in, m->id);

        r->voters += !m->is_learner;
        r->running_voters += !m->is_learner && !m->unconfirmed && s != NULL &&
                             !(s->is_damaged && log_end_is_newer(&s->report.end, &own->end));
    }
}

static const struct known_member *find_unseen(const struct recovery_input *in, const struct survivor *s)
{
    for (size_t i = 0; i < s->member_count; i++)
        if (s->members[i].connected && find_voting(in, s->members[i].id) == NULL)
            return &s->members[i];
    return NULL;
}

static bool conclude(struct ranking *r, enum ranking_verdict verdict, const struct recovery_source *cause)
{
    r->verdict = verdict;
    r->cause = cause;
    return true;
}

static bool finds_split(const struct recovery_input *in, struct ranking *r)
{
    SOURCES_EACH(s, in)
        if (is_intact_member(s) && in->o.only_founds)
            return conclude(r, RANKING_MEMBER_RUNS, s);
    SOURCES_EACH(s, in)
        if (s->report.leader != 0 && !MUTANT(RECOVERY_BESIDE_QUORUM))
            return conclude(r, RANKING_HAS_LEADER, s);
    SOURCES_EACH(s, in)
        if (s->kind == RECOVERY_MEMBER && !s->is_damaged && s->problem != NULL)
            return conclude(r, RANKING_UNASKED_MEMBER, s);
    SOURCES_EACH(s, in) {
        if (s->votes && r->member != NULL && s->report.cluster_id != r->member->report.cluster_id)
            return conclude(r, RANKING_SEVERAL_CLUSTERS, s);
        r->unseen = find_unseen(in, &s->report);
        if (r->unseen != NULL)
            return conclude(r, RANKING_UNSEEN_MEMBER, s);
    }
    return r->running_voters > r->voters / 2 && !MUTANT(RECOVERY_BESIDE_QUORUM) &&
           conclude(r, RANKING_QUORUM_RUNS, NULL);
}

/* --- sources that may have other writes --- */

static bool lists(const struct survivor *s, uint64_t id)
{
    for (size_t i = 0; i < s->member_count; i++)
        if (id != 0 && s->members[i].id == id)
            return true;
    return false;
}

/* Only the server that has the files writes the local backup beside them. */
static bool is_local_backup_of(const struct recovery_source *backup, const struct recovery_source *files)
{
    return backup->is_local && backup->files != NULL && backup->files == files->origin;
}

/* A member that responds with this cluster's keys belongs to it. For files, only another source can vouch. */
static bool is_unrelated(const struct recovery_source *best, const struct recovery_source *other)
{
    if (best->report.cluster_id == 0)
        return !source_is_claim(best);
    if (other->report.cluster_id == 0)
        return !source_is_claim(other) && !lists(&best->report, other->report.id) && !is_local_backup_of(best, other);
    return source_is_of_other_cluster(best, other) && !other->is_replaced;
}

/* Within one history, the newest log has all that any other has committed. A claim is checked on its own host. */
static bool contradicts(const struct recovery_source *best, const struct recovery_source *other)
{
    const int64_t revision = other->report.end.revision;
    const int64_t lag_max = best->is_damaged ? DAMAGED_REVISION_LAG_MAX : REVISION_LAG_MAX;

    if (source_is_claim(best) || source_is_of_other_cluster(best, other))
        return false;
    if (source_has_removed(other, best) || other->committed_index > best->report.end.index)
        return true;
    if (best->last_revision != 0)
        return revision > best->last_revision;
    return revision > lag_max && revision - lag_max > best->report.end.revision;
}

/* Beside an unrelated source the best one is arbitrary, so that source is named before any fork. */
static bool finds_doubt(const struct recovery_input *in, struct ranking *r)
{
    SOURCES_EACH(s, in)
        if (source_standing(in, s) == STANDING_FOREIGN)
            return conclude(r, RANKING_FOREIGN, s);
    SOURCES_EACH(s, in)
        if (source_standing(in, s) == STANDING_UNREAD || source_standing(in, s) == STANDING_LACKS_BACKUP ||
            (source_awaits_backup(in, s) && s != r->best))
            return conclude(r, RANKING_UNKNOWN, s);
    if (r->best == NULL)
        return conclude(r, RANKING_NO_DATA, NULL);
    SOURCES_EACH(s, in)
        if (s != r->best && is_ranked(in, s) && is_unrelated(r->best, s))
            return conclude(r, RANKING_FORKED, s);
    SOURCES_EACH(s, in)
        if (s != r->best && is_ranked(in, s) && contradicts(r->best, s))
            return conclude(r, RANKING_FORKED, s);
    return false;
}

/* --- the plan --- */

static enum ranking_verdict choose_action(const struct ranking *r)
{
    switch (r->best->kind) {
    case RECOVERY_MEMBER:
        return r->best->is_damaged ? RANKING_ELSEWHERE : RANKING_ORDER;
    case RECOVERY_OWN_FILES:
        return r->best->is_damaged ? RANKING_REBUILD : RANKING_START;
    case RECOVERY_BACKUP:
        return r->best->is_read_by_member ? RANKING_ORDER : RANKING_FOUND;
    case RECOVERY_DIRECTORY:
        break;
    }
    return RANKING_FOUND;
}

/* NULL: this host. Every server can read the cluster's target. */
static const char *other_founder(const struct recovery_input *in, const struct recovery_source *best)
{
    const char *first = NULL;

    if (best->is_remote)
        return best->server;
    if (best->server == NULL || best->is_local || in->o.only_founds)
        return NULL;
    for (size_t i = 0; i < in->silent_count; i++)
        if (in->silent[i].runs && strcmp(in->silent[i].name, first ?: best->server) < 0)
            first = in->silent[i].name;
    return first;
}

struct ranking ranking_make(struct arena *a, const struct recovery_input *in)
{
    struct ranking r = {0};

    find_best(in, &r);
    find_full(in, &r);
    if (r.member != NULL)
        count_voters(in, &r);
    if (!finds_split(in, &r) && !finds_doubt(in, &r))
        r.verdict = choose_action(&r);
    if (r.verdict == RANKING_ORDER && r.member != NULL && r.member->report.is_out_of_space)
        r.verdict = RANKING_NEEDS_SPACE;
    if (r.verdict == RANKING_FOUND && (r.founder = other_founder(in, r.best)) != NULL)
        r.verdict = RANKING_OTHER_FOUNDER;
    if (ranking_acts(&r))
        r.loss = loss_find(a, in, r.best);
    return r;
}
