/* The sources as a table, and the plan in plain words. */
#include <inttypes.h>
#include <stdio.h>

#include "admin/kept/kept.h"
#include "base/cli/table.h"
#include "base/encoding/printable.h"
#include "base/moment.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/recover/recover.h"

enum { COLUMNS = 6, ROWS_MAX = SURVEY_PEERS_MAX + SURVEY_SOURCES_MAX + 1 };

static const char *time_text(struct ctl *c, uint64_t unix_ms)
{
    char text[MOMENT_TEXT_BYTES] = "";

    if (unix_ms != 0)
        moment_text(unix_ms, text);
    return ctl_text(c, "%s", text);
}

const char *plan_name(struct ctl *c, const struct recovery_source *source)
{
    const struct point *p = source->origin;

    if (source->kind == RECOVERY_DIRECTORY && !source->is_own && *(source->report.name ?: "") != '\0')
        return ctl_text(c, "%s (the data of %s)", source->name, source->report.name);
    if (source->kind != RECOVERY_BACKUP)
        return source->name;
    if (source->is_remote)
        return ctl_text(c, "the %s", source->name);
    return p->place == NULL ? "the backup" : ctl_text(c, "the backup in %s", p->place);
}

int64_t plan_revision(const struct recovery_source *source)
{
    return source->last_revision ?: source->report.end.revision;
}

const char *plan_last_write(struct ctl *c, const struct recovery_source *source)
{
    return source->report.end.unix_ms == 0 ? "" : ctl_text(c, " (%s)", time_text(c, source->report.end.unix_ms));
}

/* Its files are listed instead. */
static bool is_read_here(const struct survey *s, const struct peer *p)
{
    SURVEY_EACH(source, s)
        if (p->is_own && source->kind != RECOVERY_MEMBER && source->is_own)
            return true;
    return false;
}

/* --- the table --- */

struct table {
    const char *cells[ROWS_MAX * COLUMNS];
    size_t rows;
};

static const char *state_of(struct ctl *c, const struct survey *s, const struct recovery_source *source)
{
    const struct ranking *r = &s->ranking;
    const enum recovery_standing standing = source_standing(&s->input, source);
    const bool is_newest = source == r->best && r->verdict != RANKING_UNKNOWN && r->verdict != RANKING_FORKED;
    const char *kind = source->is_damaged                   ? "damaged"
                       : source->kind == RECOVERY_MEMBER    ? "runs"
                       : source->kind == RECOVERY_OWN_FILES ? "stopped"
                                                            : "readable";

    if (standing == STANDING_RUINED)
        return "unusable: its files are too damaged";
    if (source->problem != NULL)
        return source->kind != RECOVERY_MEMBER ? "unreadable" : source->is_damaged ? "damaged" : "cannot be asked";
    if (standing == STANDING_INCLUDED)
        return "included";
    if (source_is_removed(&s->input, source))
        return "was removed";
    if (source->report.has_diverged)
        return "has another history";
    if (*source->report.unusable != '\0')
        return ctl_text(c, "unusable: %s", source->report.unusable);
    if (source->report.leader != 0)
        return source->report.leader == source->report.id ? "leader" : "follower";
    return is_newest ? ctl_text(c, "%s, newest", kind) : source->is_replaced ? "from before a restore" : kind;
}

/* A damaged member knows only the revision of its database. */
static void add_row(struct ctl *c, struct table *t, const char *name, const char *state,
                    const struct recovery_source *source)
{
    const char **row = t->cells + COLUMNS * t->rows++;
    const struct log_end *end = source == NULL || source->report.end.index == 0 ? NULL : &source->report.end;

    row[0] = name;
    row[1] = state;
    row[2] = end == NULL ? "" : ctl_text(c, "%" PRIu64, end->term);
    row[3] = end == NULL ? "" : ctl_text(c, "%" PRIu64, end->index);
    row[4] = end == NULL || source_is_claim(source) ? "" : ctl_text(c, "%" PRId64, plan_revision(source));
    row[5] = end == NULL ? "" : time_text(c, end->unix_ms);
}

static void add_peer_row(struct ctl *c, const struct survey *s, const struct peer *p, struct table *t)
{
    const struct recovery_source *source = survey_source_of(s, p);

    if (is_read_here(s, p))
        return;
    if (source != NULL)
        add_row(c, t, p->name,
                ctl_text(c, "%s%s", state_of(c, s, source), source->report.is_disk_full ? ", disk full" : ""), source);
    else if (survey_has_no_data(s, p))
        add_row(c, t, p->name, "has no data", NULL);
    else if (p->state == PEER_DOWN && !p->is_former)
        add_row(c, t, p->name, "unreachable", NULL);
}

void plan_print_sources(struct ctl *c, const struct survey *s)
{
    static const char *const titles[COLUMNS] = {"SOURCE", "STATE", "TERM", "INDEX", "REVISION", "LAST WRITE"};
    struct table *t = arena_zalloc(&c->arena, sizeof *t);

    for (const struct peer *p = s->peers; p < s->peers + s->peer_count; p++)
        add_peer_row(c, s, p, t);
    SURVEY_EACH(source, s)
        if (source->kind != RECOVERY_MEMBER) /* the names in an included backup may promise more than it has */
            add_row(c, t, source->name, state_of(c, s, source),
                    source_standing(&s->input, source) == STANDING_INCLUDED ? NULL : source);
    if (s->options.ignores_backup)
        add_row(c, t, "backup", "ignored", NULL);
    print_table(titles, COLUMNS, t->cells, t->rows);
}

/* --- the plan --- */

/* As "m2, m3"; NULL: none. */
static const char *unreachable_servers(struct ctl *c, const struct survey *s)
{
    const char *list = NULL;

    for (const struct peer *p = s->peers; p < s->peers + s->peer_count; p++)
        if (!p->is_own && !p->is_former && p->state == PEER_DOWN)
            list = list == NULL ? p->name : ctl_text(c, "%s, %s", list, p->name);
    return list;
}

static void print_steps(struct ctl *c, const struct survey *s)
{
    const struct ranking *r = &s->ranking;
    const char *name = r->verdict == RANKING_ORDER ? r->member->name : s->host->name;
    int step = 1;

    if (r->member != NULL)
        printf("Quorum is lost: %zu of %zu voters %s data.\n", r->running_voters, r->voters,
               r->running_voters == 1 ? "runs with its" : "run with their");
    printable_fprintf(stdout, "The newest data is %s %s. The plan:\n",
                      r->best->kind == RECOVERY_MEMBER || r->verdict == RANKING_REBUILD ? "on" : "in",
                      plan_name(c, r->best));
    if (r->verdict == RANKING_ORDER && r->best != r->member)
        printable_fprintf(stdout,
                          "  %d. %s takes the writes that it lacks from the backup, up to revision %" PRId64 ".\n",
                          step++, name, plan_revision(r->best));
    if (r->verdict == RANKING_REBUILD)
        printable_fprintf(stdout, "  %d. %s is rebuilt from its intact files and its backup. The old files are kept.\n",
                          step++, name);
    if (r->verdict == RANKING_FOUND)
        printable_fprintf(
            stdout,
            "  %d. %s stops orlop and k3s, keeps any data of its own aside, and starts a new cluster of one from it.\n",
            step++, name);
    else if (s->peer_count > 1)
        printable_fprintf(stdout, "  %d. %s removes all other members, and becomes a cluster of one.\n", step++, name);
    printf("  %d. Its revision is raised and its history is compacted, so that watchers resync.\n", step);
}

static void print_kept(struct ctl *c, const struct survey *s)
{
    const struct ranking *r = &s->ranking;

    printf("Kept: every write up to revision %" PRId64 "%s%s.\n", plan_revision(r->best), plan_last_write(c, r->best),
           r->best == r->member ? ctl_text(c, ", and any later one in %s's WAL", r->member->name) : "");
}

static void print_warnings(const struct survey *s)
{
    const struct ranking *r = &s->ranking;
    const struct point *p = r->best->kind == RECOVERY_MEMBER ? NULL : r->best->origin;
    const struct recovery_source *own = survey_find(s, RECOVERY_OWN_FILES);

    if (r->member != NULL && r->member->report.witness_problem != NULL)
        printable_fprintf(stdout, RECOVER_WITNESS_UNREAD, r->member->report.witness_problem);
    if (r->member == NULL && *s->host->shared.witness != '\0' && s->peer_count > 1)
        printf(RECOVER_WITNESS_UNREAD, "only an intact member that runs reads it");
    if (p != NULL && p->warnings != NULL && *p->warnings != '\0')
        puts(p->warnings);
    if (r->verdict == RANKING_FOUND)
        puts("The cluster keeps its keys, and gets a new recovery file. Replace your copy of that file afterwards.");
    if (r->verdict == RANKING_REBUILD && s->peer_count == 1 && r->loss.items == NULL)
        puts("Nothing is missing, so the member may also heal by itself: first try `systemctl start orlop`.");
    if (own != NULL && own->remains != REMAINS_USABLE && s->options.ignores_backup)
        printf(
            "Warning: %s may have the newest writes, and only its backup can save them. Bring that back if you can.\n",
            s->host->name);
    if (r->best->is_replaced)
        puts(
            "Warning: this data is from before a restore. Any server of the restored cluster has newer data, so start\n"
            "one if you can.");
    if (r->best->report.cluster_id == 0)
        puts("The cluster ID was lost with the WAL, so the cluster may get a new one.");
    if (r->verdict == RANKING_REBUILD || (r->verdict == RANKING_FOUND && r->best->kind == RECOVERY_BACKUP) ||
        loss_has(r->loss, LOSS_NO_DATA))
        puts("A disk that is not mounted looks like lost files. Mounting it loses nothing, so check that first.");
}

/* A restore keeps the very writes that it has undone, so kept data is never ranked unasked. */
static void print_other_sources(struct ctl *c, const struct survey *s)
{
    struct report_kept *kept = arena_zalloc(&c->arena, sizeof *kept);

    kept_find_of_member(kept, s->host->data_dir, "", clock_unix_ms());
    for (size_t i = 0; i < kept->count; i++)
        printable_fprintf(stdout, "Not compared: %s, which was moved aside earlier. It counts only if you name it.\n",
                          kept->items[i].path);
    if (c->line.arg_count == 0 &&
        (loss_has(s->ranking.loss, LOSS_UNREACHABLE) || loss_has(s->ranking.loss, LOSS_NO_DATA)))
        puts("To compare the disk of a lost server too, mount it, and run `orlopctl recover DIR`, with its " STATE_DIR
             ".");
}

void plan_print(struct ctl *c, const struct survey *s)
{
    const char *down = unreachable_servers(c, s);

    print_steps(c, s);
    print_kept(c, s);
    puts(loss_text(&c->arena, s->ranking.loss));
    print_warnings(s);
    if (s->host != NULL)
        print_other_sources(c, s);
    else if (down != NULL)
        puts("If the disk of a lost member is readable, `orloputl recover DATA-DIR` shows whether it has more.");
    if (down != NULL)
        printable_fprintf(
            stdout,
            "Unreachable: %s. If you can start a quorum again, do that instead: it loses nothing. Members that\n"
            "still run behind a network fault would go on as a second cluster.\n",
            down);
}

void plan_print_next_steps(const struct survey *s, bool is_managed)
{
    if (is_managed)
        printf("The other members were removed. One that returns rejoins by itself; a new server needs `orlopctl "
               "join`.\n");
    else if (s->ranking.member->report.auto_join)
        printf("The other members were removed. Start each with an empty data directory, and it rejoins by itself.\n");
    else
        printf("The other members were removed. For each, move its data away and run `orlopctl member add`.\n");
    printf("Until they are back, the cluster tolerates no failure.\n");
}
