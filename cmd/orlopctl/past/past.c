#include "cmd/orlopctl/past/past.h"

#include <inttypes.h>

#include "admin/managed/orloputl.h"
#include "base/encoding/printable.h"
#include "base/moment.h"
#include "base/os/clock.h"
#include "base/value.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/fail.h"
#include "cmd/orlopctl/past/coverage.h"
#include "cmd/orlopctl/past/point.h"
#include "cmd/orlopctl/reader.h"
#include "proto/reason.h"

enum { LEASES_AT_ONCE = 256 };
enum { UNIX_S_MIN = 1000000000 }; /* 2001 */

/* --- which state ------------------------------------------------------------------------------ */

/* Revision 0: only this host's backup can tell. */
static struct ctl_time look_up(struct ctl *c, const char *text)
{
    return past_uses_host(c) ? ctl_time_if_recorded(c, text) : ctl_time_of(c, text);
}

/* Says which moment was understood: "14:30" typed at 14:29 is yesterday. */
static int64_t revision_at(struct ctl *c, const char *text)
{
    const struct ctl_time then = look_up(c, text);
    const uint64_t now_ms = clock_unix_ms(), ago_s = now_ms > then.unix_ms ? (now_ms - then.unix_ms) / 1000 : 0;
    char when[MOMENT_TEXT_BYTES];

    if (then.revision == 0)
        return 0;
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

/* The cluster's error; NULL: it has that revision. */
static const char *compaction_error(const struct past *p)
{
    struct orlop_request *r =
        orlop_get(ctl_client(p->c), p->range.key.len > 0 ? ctl_bytes(p->range.key) : orlop_str("/"));
    const char *why;

    orlop_with(orlop_with(r, ORLOP_REVISION, p->revision), ORLOP_COUNT_ONLY, 1);
    if (ctl_try(p->c, r, &etcdserverpb__range_response__descriptor, &why) != NULL)
        return NULL;
    return reason_of(why) == REASON_COMPACTED ? why : NULL;
}

/* Plain keys are restored from the store's own history, while it has them. */
static bool wants_backup(const struct past *p)
{
    const struct line *l = &p->c->line;
    const bool undoes = line_given(l, "namespace") || line_given(l, "crd") || line_given(l, "whole-cluster");

    return backup_flags_given(l) != NULL || (undoes && !p->only_reads && past_uses_host(p->c));
}

bool past_is_named(const struct ctl *c)
{
    return line_given(&c->line, "rev") || line_given(&c->line, "time") || line_given(&c->line, "snapshot");
}

void past_choose(struct past *p)
{
    const struct line *l = &p->c->line;
    const char *rev = line_text(l, "rev"), *time = line_text(l, "time"), *text = *rev == '\0' ? time : rev;
    const bool in_backup = wants_backup(p);
    bool is_time;
    int64_t newest;

    p->is_snapshot = line_given(l, "snapshot");
    if (p->is_snapshot)
        return;
    if ((*rev == '\0') == (*time == '\0'))
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "pass exactly one of --rev and --time, to say which state to restore, or pass --snapshot");
    is_time = value_parse_int(text, &p->revision) != NULL || (text == time && p->revision >= UNIX_S_MIN);
    if (!is_time && text == time)
        ctl_fail(CTL_BAD_ARGUMENTS, "--time %s has no unit: write %sm for minutes ago, or --rev %s for a revision",
                 text, text, text);
    if (is_time)
        p->revision = in_backup ? 0 : revision_at(p->c, text);
    if (is_time && p->revision == 0) {
        p->time = point_time(p->c, text);
        return;
    }
    if (in_backup && p->revision > 0)
        return;
    newest = ctl_revision_now(p->c);
    if (p->revision <= 0 || p->revision > newest)
        ctl_fail(CTL_BAD_ARGUMENTS, "there is no revision %" PRId64 "; the newest one is %" PRId64, p->revision,
                 newest);
}

void past_name(struct past *p, const char *moment)
{
    const bool is_time = *moment != '\0' && value_parse_int(moment, &p->revision) != NULL;

    p->only_reads = true;
    if (is_time && !wants_backup(p)) {
        const struct ctl_time then = look_up(p->c, moment);

        p->revision = then.revision;
        p->lookup_error = then.error;
    }
    if (p->revision <= 0 && (is_time || wants_backup(p)))
        p->time = is_time ? point_time(p->c, moment) : "now";
}

void past_name_by_flags(struct past *p)
{
    p->is_snapshot = snapshot_is_given(&p->c->line, (const char *const[]){"rev", NULL});
    backup_flags_check(p->c);
    past_name(p, line_text(&p->c->line, "rev"));
}

const char *past_text(const struct past *p)
{
    if (p->snapshot != NULL)
        return ctl_text(p->c, "revision %" PRId64 " of %s", p->revision, line_text(&p->c->line, "snapshot"));
    return p->revision != 0 ? ctl_text(p->c, "revision %" PRId64, p->revision) : "that point of the backup";
}

/* --- its keys --------------------------------------------------------------------------------- */

static const struct orlop_kv *next_of_snapshot(void *ctx)
{
    const struct past *p = ctx;
    struct bytes key;

    while (snapshot_next(p->snapshot, &key))
        if (key_range_contains(p->range, key))
            return snapshot_get(p->snapshot);
    return NULL;
}

/* Into p->kv. False: the dump has ended. */
static bool read_dump(struct past *p)
{
    struct past_lines *l = &p->dump;

    while (past_lines_next(l)) {
        p->kv = past_lines_pair(l);
        if (p->kv.key.len == 0) /* the line of --print-revision */
            p->revision = past_lines_int(l, "revision");
        else if (key_range_contains(p->range, ctl_from(p->kv.key)))
            return true;
    }
    return false;
}

static const struct orlop_kv *next_of_dump(void *ctx)
{
    struct past *p = ctx;
    const struct orlop_kv *early;
    int order;

    p->holds_kv = p->holds_kv || read_dump(p);
    early = p->next_forerunner < p->forerunner_count ? &p->forerunners[p->next_forerunner] : NULL;
    if (!p->holds_kv && early == NULL)
        return NULL;
    order = early == NULL ? 1 : !p->holds_kv ? -1 : bytes_cmp(ctl_from(early->key), ctl_from(p->kv.key));
    p->next_forerunner += order <= 0;
    p->holds_kv &= order < 0;
    return order < 0 || (order == 0 && early->create_revision == p->kv.create_revision) ? early : &p->kv;
}

bool past_is_forerunner(const struct past *p, const struct orlop_kv *kv)
{
    return p->next_forerunner > 0 && kv == &p->forerunners[p->next_forerunner - 1];
}

static struct orlop_request *request_of(const struct past *p)
{
    struct orlop_request *r = orlop_get(ctl_client(p->c), ctl_bytes(p->range.key));

    r = p->range.end.len > 0 ? orlop_until(r, ctl_bytes(p->range.end)) : orlop_with(r, ORLOP_FROM_KEY, 1);
    return orlop_with(orlop_with(r, ORLOP_KEYS_ONLY, p->omits_values), ORLOP_REVISION, p->revision);
}

static const char *goal_of(const struct past *p)
{
    return p->time != NULL ? ctl_text(p->c, "--time=%s", p->time) : ctl_text(p->c, "--revision=%" PRId64, p->revision);
}

/* The revision that the point must have: `--time now` undoes no write, unless it names other data. */
static int64_t revision_required(const struct past *p)
{
    const struct line *l = &p->c->line;
    const bool names_data =
        line_given(l, "backup-history") || line_given(l, "cluster") || line_given(l, "bucket-as-of");

    return p->time != NULL && strcmp(p->time, "now") == 0 && !names_data && past_uses_host(p->c)
               ? ctl_revision_now(p->c)
               : 0;
}

/* Sets the flags for this host's backup in `place`. Returns whether they now name a history. */
static bool select_own_history(const struct past *p, const char *place)
{
    uint64_t history;

    local_use_backup(p->c, place);
    history = coverage_history_of(p->c, p->revision, p->time);
    if (history != 0)
        line_set(&p->c->line, "backup-history", ctl_text(p->c, "%" PRIx64, history));
    return history != 0;
}

static struct point find_on_host(const struct past *p, bool reads_own_history)
{
    struct ctl *c = p->c;
    const uint64_t running = past_cluster_id(c);
    const struct orloputl_goal goal = {.time = p->time, .has_revision = p->time == NULL, .revision = p->revision};
    const int64_t required = revision_required(p);
    struct point found = point_in_backup(c, c->managed, goal, running);
    const char *reason = found.reason;

    if ((found.error != NULL || found.facts.revision < required) &&
        past_uses_host(c)) { /* it may not be uploaded yet */
        local_use_backup(c, found.place);
        coverage_await(c);
        found = point_in_backup(c, c->managed, goal, running);
        found.reason = reason;
    }
    if (reads_own_history && select_own_history(p, found.place))
        found = point_in_backup(c, c->managed, goal, running);
    if (found.error != NULL)
        ctl_fail_explained(CTL_ERROR, ctl_text(c, "%s: cannot read the backup in %s: %s%s", reader_failure(c),
                                               found.place, found.error, local_other_backups(c)));
    if (found.facts.revision < required)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the backup in %s ends at revision %" PRId64 ", but the cluster is at %" PRId64
                 ". `orlopctl doctor` says why. To give up the later writes, pass --rev %" PRId64,
                 found.place, found.facts.revision, required, found.facts.revision);
    return found;
}

struct point past_find_on_host(const struct past *p)
{
    return find_on_host(p, false);
}

/* A restore takes all of it, because its checks also read keys outside the range. */
static void read_snapshot(struct past *p)
{
    p->snapshot = snapshot_open(p->c, p->only_reads ? (struct snapshot_part){p->range, p->omits_values}
                                                    : (struct snapshot_part){0});
    p->revision = snapshot_revision(p->snapshot);
    if (!p->only_reads)
        printable_fprintf(stderr, "The %s %s is intact, and has revision %" PRId64 ".\n", snapshot_noun(p->snapshot),
                          line_text(&p->c->line, "snapshot"), p->revision);
}

/* Sets the flags to the place, the cluster and the history that have the state. */
static void select_backup(struct past *p)
{
    struct ctl *c = p->c;

    if (past_uses_host(c))
        line_set(&c->line, "cluster", find_on_host(p, true).facts.cluster);
    else if (p->only_reads || past_is_named(c))
        p->history = coverage_history_of(c, p->revision, p->time);
}

/* `error` says why the cluster cannot serve it, or is NULL. A command that only reads may go on to another state, so it
 * gets its flags back. */
static void read_backup(struct past *p, const char *error, const char *command, const char **words,
                        struct past_lines *out)
{
    struct ctl *c = p->c;
    const struct line typed = c->line;

    c->history_error = p->only_reads ? error : NULL;
    select_backup(p);
    if (p->only_reads)
        printable_fprintf(stderr, "%sReading the backup in %s, which changes nothing.\n",
                          error != NULL ? "The cluster lacks that history. " : "",
                          line_text(&c->line, "backup-target"));
    past_lines_open(out, c, command, p->history, words);
    c->history_error = NULL;
    if (p->only_reads)
        c->line = typed;
}

static void read_state(struct past *p, const char *error)
{
    const char *words[7] = {goal_of(p)};
    size_t count = 1;

    if (p->only_reads)
        words[count++] = "--print-revision";
    if (p->omits_values)
        words[count++] = "--keys-only";
    if (p->contains != NULL)
        words[count++] = ctl_text(p->c, "--contains=%s", p->contains);
    words[count++] = "--";
    words[count] = key_range_prefix(p->c, p->range);
    read_backup(p, error, "dump", words, &p->dump);
}

void past_read(struct past *p)
{
    const char *error;

    if (p->is_snapshot) {
        read_snapshot(p);
    } else if (wants_backup(p) || p->time != NULL) {
        read_state(p, p->lookup_error);
    } else if (p->revision > 0 && (error = compaction_error(p)) != NULL) {
        if (!past_uses_host(p->c))
            ctl_fail_explained(CTL_ERROR, ctl_text(p->c, "%s; use " CTL_BACKUP_ADVICE, error));
        read_state(p, error);
    }
}

void past_read_changes(struct past *p, const char *time, struct past_lines *out)
{
    const char *words[6] = {"--write-out=json", "--print-revision"};
    size_t count = 2;

    if (time != NULL)
        words[count++] = ctl_text(p->c, "--since=%s", time);
    words[count++] = "--";
    words[count] = key_range_prefix(p->c, p->range);
    read_backup(p, p->lookup_error, "log", words, out);
}

bool past_is_live(const struct past *p)
{
    return p->snapshot == NULL && p->dump.file == NULL;
}

uint64_t past_count(struct past *p)
{
    struct pieces pieces;
    struct bytes key;
    uint64_t count = 0;

    past_open(p, &pieces);
    while (p->snapshot != NULL ? snapshot_next(p->snapshot, &key) : pieces_next(&pieces) != NULL)
        count++;
    pieces_close(&pieces);
    return count;
}

void past_open(struct past *p, struct pieces *out)
{
    if (p->snapshot != NULL) {
        snapshot_rewind(p->snapshot);
        *out = (struct pieces){.next = next_of_snapshot, .ctx = p};
    } else if (p->dump.file != NULL) {
        rewind(p->dump.file);
        p->next_forerunner = 0;
        p->holds_kv = false;
        *out = (struct pieces){.next = next_of_dump, .ctx = p};
    } else {
        pieces_open(out, request_of(p));
    }
}

struct old_lease past_lease(const struct past *p, const struct orlop_kv *kv)
{
    struct old_lease lease = {.id = kv->lease};

    if (p->snapshot != NULL)
        lease.granted_s = snapshot_lease_ttl(p->snapshot);
    else if (p->dump.file != NULL)
        lease.granted_s = past_lines_int(&p->dump, "lease_ttl");
    return lease;
}

/* The lease of the next key, for which a snapshot reads no value. False: there is no more. */
static bool next_lease(struct past *p, struct pieces *pieces, int64_t *id)
{
    const struct orlop_kv *kv;
    struct bytes key;

    if (p->snapshot != NULL) {
        if (!snapshot_next(p->snapshot, &key))
            return false;
        *id = key_range_contains(p->range, key) ? snapshot_lease(p->snapshot) : 0;
        return true;
    }
    kv = pieces_next(pieces);
    *id = kv == NULL ? 0 : kv->lease;
    return kv != NULL;
}

void past_look_up_leases(struct past *p, struct leases *leases)
{
    struct old_lease olds[LEASES_AT_ONCE];
    struct pieces pieces;
    size_t count = 0;
    int64_t id;

    if (past_is_live(p))
        return;
    past_open(p, &pieces);
    while (next_lease(p, &pieces, &id)) {
        olds[count].id = id;
        count += id != 0;
        if (count == LEASES_AT_ONCE) {
            leases_look_up(leases, olds, count);
            count = 0;
        }
    }
    leases_look_up(leases, olds, count);
    pieces_close(&pieces);
}

void past_close(struct past *p)
{
    snapshot_close(p->snapshot);
    past_lines_close(&p->dump);
}
