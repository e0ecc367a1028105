#include "cmd/orlopctl/past/past.h"

#include <inttypes.h>
#include <sys/param.h>

#include "admin/managed/data_source.h"
#include "base/encoding/printable.h"
#include "base/moment.h"
#include "base/os/clock.h"
#include "base/value.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/fail.h"
#include "cmd/orlopctl/past/coverage.h"
#include "proto/reason.h"

enum { LEASES_AT_ONCE = 256 };
enum { UNIX_S_MIN = 1000000000 }; /* 2001 */

/* --- which state ------------------------------------------------------------------------------ */

/* Revision 0: only this host's backup can tell. */
static struct ctl_time look_up(struct ctl *c, const char *text)
{
    return past_has_own_backup(c) ? ctl_time_if_recorded(c, text) : ctl_time_of(c, text);
}

/* Says which moment was understood: "14:30" typed at 14:29 is yesterday. */
static void tell_choice(struct ctl_time then)
{
    const uint64_t now_ms = clock_unix_ms(), ago_s = now_ms > then.unix_ms ? (now_ms - then.unix_ms) / 1000 : 0;
    char when[MOMENT_TEXT_BYTES];

    if (then.revision == 0) /* the read of the backup will say it */
        return;
    moment_text(then.unix_ms, when);
    fprintf(stderr, "At %s (%" PRIu64 "h%02" PRIu64 "m%02" PRIu64 "s ago) the cluster had revision %" PRId64 ".\n",
            when, ago_s / 3600, ago_s / 60 % 60, ago_s % 60, then.revision);
}

static int64_t revision_at(struct ctl *c, const char *text)
{
    const struct ctl_time then = look_up(c, text);
    char when[MOMENT_TEXT_BYTES];

    moment_text(then.unix_ms, when);
    if (then.before_cluster)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the cluster did not exist at %s, so every key would be deleted; give a later "
                 "time, or restore from a backup",
                 when);
    tell_choice(then);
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

    return backup_flags_given(l) != NULL || (undoes && !p->only_reads && past_has_own_backup(p->c));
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
    p->snapshot = line_text(l, "snapshot");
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

        tell_choice(then);
        p->revision = then.revision;
        p->history_error = then.error;
    }
    if (p->revision <= 0 && (is_time || wants_backup(p)))
        p->time = is_time ? point_time(p->c, moment) : "now";
}

void past_name_snapshot(struct past *p, const char *path)
{
    p->is_snapshot = p->only_reads = true;
    p->snapshot = path;
}

void past_name_by_flags(struct past *p)
{
    const struct line *l = &p->c->line;
    const bool is_snapshot = snapshot_is_given(l, (const char *const[]){"rev", NULL});

    backup_flags_check(p->c);
    if (is_snapshot)
        past_name_snapshot(p, line_text(l, "snapshot"));
    else
        past_name(p, line_text(l, "rev"));
}

const char *past_text(const struct past *p)
{
    if (p->is_snapshot)
        return ctl_text(p->c, "revision %" PRId64 " of %s", p->revision, p->snapshot);
    return p->revision != 0 ? ctl_text(p->c, "revision %" PRId64, p->revision) : "that point of the backup";
}

/* --- its keys --------------------------------------------------------------------------------- */

static bool next_key(struct past *p)
{
    struct bytes key;

    while (results_next_key(&p->results, &key))
        if (key_range_contains(p->range, key))
            return true;
    return false;
}

static const struct orlop_kv *next_of_results(void *ctx)
{
    struct past *p = ctx;
    const struct orlop_kv *early, *kv;
    int order;

    p->holds_kv = p->holds_kv || next_key(p);
    kv = p->holds_kv ? results_pair(&p->results) : NULL;
    early = p->next_forerunner < p->forerunner_count ? &p->forerunners[p->next_forerunner] : NULL;
    if (kv == NULL && early == NULL)
        return NULL;
    order = early == NULL ? 1 : kv == NULL ? -1 : bytes_cmp(ctl_from(early->key), ctl_from(kv->key));
    p->next_forerunner += order <= 0;
    p->holds_kv &= order < 0;
    return order < 0 || (order == 0 && early->create_revision == kv->create_revision) ? early : kv;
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

static Orloputl__Moment moment_of(const struct past *p)
{
    return (Orloputl__Moment){.time = p->time, .has_revision = p->time == NULL, .revision = p->revision};
}

static const char *failure_of(const struct past *p)
{
    return p->only_reads && p->history_error != NULL ? p->history_error : "nothing was changed";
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

static void find_on_host(struct past *p, bool reads_own_history)
{
    struct ctl *c = p->c;
    const int64_t required = revision_required(p);
    struct point *found = &p->source;

    *found = point_in_backup(c, c->managed, moment_of(p), past_cluster_id(c));
    if ((found->error != NULL || found->facts.revision < required) && past_uses_host(c)) {
        coverage_await(p); /* it may not be uploaded yet */
        *found = point_again(c, found);
    }
    if (reads_own_history)
        coverage_find_history(p);
    if (found->running.history != 0)
        *found = point_again(c, found);
    if (found->error != NULL)
        ctl_fail_explained(CTL_ERROR, ctl_text(c, "%s: cannot read the backup in %s: %s%s", failure_of(p), found->place,
                                               found->error, local_other_backups(c)));
    if (found->facts.revision < required)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the backup in %s ends at revision %" PRId64 ", but the cluster is at %" PRId64
                 ". `orlopctl doctor` says why. To give up the later writes, pass --rev %" PRId64,
                 found->place, found->facts.revision, required, found->facts.revision);
}

struct point past_find_on_host(struct past *p)
{
    find_on_host(p, false);
    return p->source;
}

/* On a host, the history that was found is not kept, so that the read repeats the warnings about it. */
void past_choose_backup(struct past *p)
{
    struct ctl *c = p->c;

    if (p->source.place != NULL)
        return;
    if (past_uses_host(c)) {
        find_on_host(p, true);
        p->source.facts.history = NULL;
    } else {
        p->source = point_at_place(c, backup_flags_target(c), past_cluster_id(c));
        coverage_find_history(p);
    }
}

/* The changes are read from wherever the backup begins, so the point only chooses among a host's places. */
void past_choose_log(struct past *p)
{
    struct ctl *c = p->c;

    if (!past_uses_host(c) || p->time != NULL) {
        past_choose_backup(p);
        return;
    }
    p->source = point_in_backup(c, c->managed, moment_of(p), past_cluster_id(c));
    p->source.facts = (Orloputl__Facts){};
    if (p->source.error != NULL)
        coverage_await(p); /* it may not be uploaded yet */
    coverage_find_history(p);
}

/* A listing also warns about parts of the target that are not read here, so only a failure shows its messages. */
void past_call(struct past *p, Orloputl__Request q, struct results *out)
{
    const struct results_call call = {ctl_text(p->c, "the backup in %s", p->source.place), failure_of(p),
                                      .is_quiet = q.keys == NULL};

    if (p->source.backup.environment != NULL) /* beside the user's other variables, such as TMPDIR */
        managed_backup_export(&p->source.backup);
    if (p->only_reads && !call.is_quiet)
        printable_fprintf(stderr, "%sReading %s, which changes nothing.\n",
                          p->history_error != NULL ? "The cluster lacks that history. " : "", call.source);
    results_call(out, p->c, call, q);
}

void past_read_changes(struct past *p, Orloputl__Keys keys, Orloputl__Period period, struct results *out)
{
    p->source.goal = (Orloputl__Moment){};
    past_call(p,
              (Orloputl__Request){.operation = ORLOPUTL__OPERATION__READ_CHANGES,
                                  .backup = point_source(p->c, &p->source),
                                  .keys = &keys,
                                  .period = &period},
              out);
}

static Orloputl__Keys keys_of(const struct past *p)
{
    return (Orloputl__Keys){
        .prefix = key_range_prefix(p->c, p->range), .contains = p->contains, .omits_values = p->omits_values};
}

/* A restore takes all of it, because its checks also read keys outside the range. */
static void read_snapshot(struct past *p)
{
    const char *path = p->snapshot;
    Orloputl__Keys keys = p->only_reads ? keys_of(p) : (Orloputl__Keys){};
    struct data_source source;
    const char *why = data_source_find(&p->c->arena, path, &source), *name;
    const Orloputl__State *state;

    if (why != NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: %s", why);
    name = ctl_text(p->c, "%s %s", data_source_is_directory(&source) ? "data in" : "snapshot", path);
    results_call(&p->results, p->c,
                 (struct results_call){.source = ctl_text(p->c, "the %s", name), .failure = failure_of(p)},
                 (Orloputl__Request){.operation = ORLOPUTL__OPERATION__READ_SOURCE, .keys = &keys, .file = path});
    state = results_rewind(&p->results);
    p->revision = state->revision;
    p->is_short = state->is_short;
    if (!p->only_reads)
        printable_fprintf(stderr, "The %s is intact, and has revision %" PRId64 ".\n", name, p->revision);
}

/* `later` is another state of that backup, or NULL. */
static void read_backup(struct past *p, struct past *later)
{
    Orloputl__Keys keys = keys_of(p);
    Orloputl__Moment moment = moment_of(later ?: p);

    past_choose_backup(p);
    p->source.goal = moment_of(p);
    past_call(p,
              (Orloputl__Request){.operation = ORLOPUTL__OPERATION__READ_STATES,
                                  .backup = point_source(p->c, &p->source),
                                  .later = later == NULL ? NULL : &moment,
                                  .keys = &keys},
              &p->results);
    if (p->only_reads)
        p->revision = results_rewind(&p->results)->revision;
    if (later == NULL)
        return;
    results_open_later(&later->results, &p->results);
    later->revision = results_rewind(&later->results)->revision;
}

static bool needs_backup(struct past *p)
{
    if (wants_backup(p) || p->time != NULL)
        return true;
    p->history_error = p->revision > 0 ? compaction_error(p) : NULL;
    if (p->history_error != NULL && !past_has_own_backup(p->c))
        ctl_fail_explained(CTL_ERROR, ctl_text(p->c, "%s; use " CTL_BACKUP_ADVICE, p->history_error));
    return p->history_error != NULL;
}

void past_read(struct past *p)
{
    if (p->is_snapshot)
        read_snapshot(p);
    else if (needs_backup(p))
        read_backup(p, NULL);
}

static bool is_later(const struct past *a, const struct past *b)
{
    return a->time != NULL && b->time != NULL ? strcmp(a->time, b->time) > 0
                                              : b->time == NULL && a->revision > b->revision;
}

/* A host may find the two in different places or clusters. */
static bool share_backup(struct past *first, struct past *later)
{
    past_choose_backup(later);
    if (!past_uses_host(first->c)) {
        first->source = later->source;
        return true;
    }
    past_choose_backup(first);
    return strcmp(first->source.place, later->source.place) == 0 &&
           strcmp(first->source.facts.cluster, later->source.facts.cluster) == 0;
}

void past_read_both(struct past *a, struct past *b)
{
    struct past *first = is_later(a, b) ? b : a, *later = first == a ? b : a;

    if (!a->is_snapshot && needs_backup(first) && needs_backup(later) && share_backup(first, later)) {
        read_backup(first, later);
        return;
    }
    past_read(a);
    past_read(b);
}

bool past_is_live(const struct past *p)
{
    return p->results.file == NULL;
}

uint64_t past_count(struct past *p)
{
    uint64_t count = 0;

    results_rewind(&p->results);
    while (next_key(p))
        count++;
    return count;
}

void past_open(struct past *p, struct pieces *out)
{
    if (past_is_live(p)) {
        pieces_open(out, request_of(p));
        return;
    }
    results_rewind(&p->results);
    p->next_forerunner = 0;
    p->holds_kv = false;
    *out = (struct pieces){.next = next_of_results, .ctx = p};
}

struct old_lease past_lease(const struct past *p, const struct orlop_kv *kv)
{
    const Orloputl__Pair *stored = kv == &p->results.kv ? p->results.current->pair : NULL;

    return stored == NULL ? (struct old_lease){.id = kv->lease}
                          : (struct old_lease){kv->lease, stored->lease_ttl, stored->lease_end};
}

void past_look_up_leases(struct past *p, struct leases *leases)
{
    struct old_lease olds[LEASES_AT_ONCE];
    size_t count = 0;

    if (past_is_live(p))
        return;
    results_rewind(&p->results);
    while (next_key(p)) {
        olds[count].id = p->results.current->pair->lease;
        count += olds[count].id != 0;
        if (count == LEASES_AT_ONCE) {
            leases_look_up(leases, olds, count);
            count = 0;
        }
    }
    leases_look_up(leases, olds, count);
}

void past_close(struct past *p)
{
    results_close(&p->results);
}
