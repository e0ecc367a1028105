#include <inttypes.h>
#include <stdio.h>

#include "base/cli/table.h"
#include "base/moment.h"
#include "cmd/orlopctl/probe.h"
#include "cmd/orlopctl/recover/recover.h"

enum { COLUMNS = 6 };

static const char *time_text(struct ctl *c, uint64_t unix_ms)
{
    char text[MOMENT_TEXT_BYTES] = "";

    if (unix_ms != 0)
        moment_text(unix_ms, text);
    return ctl_text(c, "%s", text);
}

static const char *name_of(const struct survey *s, const struct survivor *report)
{
    return survey_peer(s, report)->name;
}

static bool is_outdated(const struct survey *s, const struct survivor *report)
{
    return ranking_is_removed(s->survivors, s->survivor_count, report);
}

static const char *state_of(struct ctl *c, const struct survey *s, const struct peer *p)
{
    static const char *const states[] = {[PEER_DOWN] = "unreachable",
                                         [PEER_EMPTY] = "has no data",
                                         [PEER_CORRUPT] = "has corrupt data",
                                         [PEER_UNKNOWN] = "cannot be asked"};

    if (p->state != PEER_SURVIVOR)
        return states[p->state];
    if (is_outdated(s, p->report))
        return "was removed";
    if (*p->report->unusable != '\0')
        return ctl_text(c, "unusable: %s", p->report->unusable);
    if (p->report->leader != 0)
        return p->report->leader == p->report->id ? "leader" : "follower";
    return p->report == s->ranking.best ? "best survivor" : "survivor";
}

static void fill_row(struct ctl *c, const char **row, const char *name, const char *state, const struct log_end *end)
{
    row[0] = name;
    row[1] = state;
    row[2] = end == NULL ? "" : ctl_text(c, "%" PRIu64, end->term);
    row[3] = end == NULL ? "" : ctl_text(c, "%" PRIu64, end->index);
    row[4] = end == NULL ? "" : ctl_text(c, "%" PRId64, end->revision);
    row[5] = end == NULL ? "" : time_text(c, end->unix_ms);
}

void plan_print_survivors(struct ctl *c, const struct survey *s)
{
    static const char *const titles[COLUMNS] = {"SOURCE", "STATE", "TERM", "INDEX", "REVISION", "LAST WRITE"};
    const char *cells[(SURVEY_PEERS_MAX + 1) * COLUMNS];
    size_t rows = 0;

    for (const struct peer *p = s->peers; p < s->peers + s->peer_count; p++)
        if (p->state != PEER_SURVIVOR || p->report != NULL)
            fill_row(c, cells + COLUMNS * rows++, p->name, state_of(c, s, p),
                     p->report == NULL ? NULL : &p->report->end);
    if (s->backup.state == BACKUP_FOUND)
        fill_row(c, cells + COLUMNS * rows++, "backup", survey_backup_is_newest(s) ? "newest" : "has nothing newer",
                 &s->backup.end);
    else if (s->backup.state != BACKUP_NONE)
        fill_row(c, cells + COLUMNS * rows++, "backup", s->backup.state == BACKUP_IGNORED ? "ignored" : "unreadable",
                 NULL);
    print_table(titles, COLUMNS, cells, rows);
}

/* --- refusals --- */

const char *plan_message(struct ctl *c, enum condition_id id, struct condition_facts facts)
{
    const struct installation where = probe_input(c, NULL, 0).installation;

    return condition_message(&c->arena, &(struct condition){id, .facts = facts}, &where);
}

static const char *ranking_refusal(struct ctl *c, const struct survey *s)
{
    const struct ranking *r = &s->ranking;

    switch (r->verdict) {
    case RANKING_HAS_LEADER:
        return plan_message(c, CONDITION_RECOVERY_HAS_LEADER, (struct condition_facts){.name = name_of(s, r->cause)});
    case RANKING_SEVERAL_CLUSTERS:
        return plan_message(c, CONDITION_RECOVERY_SEVERAL_CLUSTERS,
                            (struct condition_facts){.name = name_of(s, r->best),
                                                     .id = ctl_text(c, "%" PRIx64, r->best->cluster_id),
                                                     .other = name_of(s, r->cause),
                                                     .what = ctl_text(c, "%" PRIx64, r->cause->cluster_id)});
    case RANKING_UNSEEN_MEMBER:
        return plan_message(c, CONDITION_RECOVERY_UNSEEN_MEMBER,
                            (struct condition_facts){
                                .name = name_of(s, r->cause), .other = r->unseen->name, .url = r->unseen->peer_url});
    case RANKING_QUORUM_RUNS:
        return plan_message(c, CONDITION_RECOVERY_QUORUM_RUNS,
                            (struct condition_facts){.count = ctl_text(c, "%zu", r->running_voters),
                                                     .total = ctl_text(c, "%zu", r->voters)});
    case RANKING_NO_DATA:
        return plan_message(c, CONDITION_RECOVERY_NO_DATA, (struct condition_facts){0});
    case RANKING_RECOVER:
        break;
    }
    return NULL;
}

/* Without the witness's evidence, the plan only advises the comparison. */
static const char *corrupt_member_refusal(struct ctl *c, const struct survey *s)
{
    const struct survivor *best = s->ranking.best;

    for (const struct peer *p = s->peers; p < s->peers + s->peer_count; p++)
        if (p->state == PEER_CORRUPT && best->ran_alone != 0)
            return plan_message(c, CONDITION_RECOVERY_DAMAGED_MAY_BE_NEWER,
                                (struct condition_facts){.name = p->name,
                                                         .other = name_of(s, best),
                                                         .what = ctl_text(c, "%" PRIu64, best->end.term),
                                                         .count = ctl_text(c, "%" PRIu64, best->end.index)});
    return NULL;
}

const char *plan_refusal(struct ctl *c, const struct survey *s)
{
    for (const struct peer *p = s->peers; p < s->peers + s->peer_count; p++)
        if (p->state == PEER_UNKNOWN && s->ranking.verdict != RANKING_HAS_LEADER)
            return ctl_text(c, "cannot ask %s: %s", p->name, p->why);
    if (s->backup.state == BACKUP_UNREADABLE)
        return plan_message(c, CONDITION_RECOVERY_BACKUP_UNREAD,
                            (struct condition_facts){.name = name_of(s, s->ranking.best), .reason = s->backup.why});
    return ranking_refusal(c, s) ?: corrupt_member_refusal(c, s);
}

/* --- the plan --- */

/* "m2, m3"; NULL: none. */
static const char *names(struct ctl *c, const struct survey *s, bool down_only)
{
    const char *list = NULL;

    for (const struct peer *p = s->peers; p < s->peers + s->peer_count; p++)
        if (down_only ? p->state == PEER_DOWN : p->state != PEER_SURVIVOR)
            list = list == NULL ? p->name : ctl_text(c, "%s, %s", list, p->name);
    return list;
}

static void print_loss(struct ctl *c, const struct survey *s)
{
    const struct log_end *end = survey_backup_is_newest(s) ? &s->backup.end : &s->ranking.best->end;
    const char *lost = names(c, s, false);

    printf("Kept: every write up to revision %" PRId64 "%s, and any later one in %s's WAL.\n", end->revision,
           end->unix_ms == 0 ? "" : ctl_text(c, " (%s)", time_text(c, end->unix_ms)), name_of(s, s->ranking.best));
    if (lost != NULL)
        printf("Lost: later writes that reached only %s%s.\n", lost,
               s->backup.state == BACKUP_IGNORED ? " or the backup" : "");
    if (s->ranking.best->witness_problem != NULL)
        printf(RECOVER_WITNESS_UNREAD, s->ranking.best->witness_problem);
    if (s->ranking.best->ran_alone != 0)
        printf("The witness shows that the other server went on alone, or that this disk was rolled back. There may\n"
               "be any number of such writes.\n");
    for (const struct survivor *r = s->survivors; r < s->survivors + s->survivor_count; r++)
        if (*r->unusable != '\0' && !is_outdated(s, r) && log_end_is_newer(&r->end, end))
            printf("Lost: the entries up to index %" PRIu64 " that only %s has, because %s.\n", r->end.index,
                   name_of(s, r), r->unusable);
}

void plan_print(struct ctl *c, const struct survey *s)
{
    const struct survivor *best = s->ranking.best;
    const char *name = name_of(s, best), *down = names(c, s, true);
    int step = 1;

    printf("Quorum is lost: %zu of %zu voters %s data. The plan:\n", s->ranking.running_voters, s->ranking.voters,
           s->ranking.running_voters == 1 ? "runs with its" : "run with their");
    if (survey_backup_is_newest(s))
        printf("  %d. %s takes the writes that it lacks from the backup, up to revision %" PRId64 ".\n", step++, name,
               s->backup.end.revision);
    printf("  %d. %s removes all other members, and becomes a cluster of one.\n", step++, name);
    printf("  %d. Its revision grows by 1,000,000,000 and its history is compacted, so that watchers resync.\n", step);
    print_loss(c, s);
    if (names(c, s, false) != NULL)
        printf(RECOVER_COMPARE);
    if (down != NULL)
        printf("Unreachable: %s. If you can start a quorum again, do that instead: it loses nothing. Members that\n"
               "still run behind a network fault would go on as a second cluster.\n",
               down);
}

void plan_print_next_steps(const struct survey *s, bool is_managed)
{
    if (is_managed)
        printf("The other members were removed. One that returns rejoins by itself; a new server needs `orlopctl "
               "join`.\n");
    else if (s->ranking.best->auto_join)
        printf("The other members were removed. Start each with an empty data directory, and it rejoins by itself.\n");
    else
        printf("The other members were removed. For each, move its data away and run `orlopctl member add`.\n");
    printf("Until they are back, the cluster tolerates no failure.\n");
}
