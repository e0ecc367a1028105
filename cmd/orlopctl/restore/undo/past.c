#include "cmd/orlopctl/restore/undo/past.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "admin/managed/orloputl.h"
#include "base/base64.h"
#include "base/moment.h"
#include "base/os/clock.h"
#include "base/value.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/reader.h"
#include "cmd/orlopctl/restore/point.h"
#include "cmd/orlopctl/restore/undo/coverage.h"
#include "proto/reason.h"

enum {
    UNIX_S_MIN = 1000000000, /* 2001 */
    WORDS_MAX = 24,
};

/* They have the same names in orloputl. */
static const struct backup_flag {
    const char *name;
    bool is_switch, is_for_list;
} backup_flags[] = {
    {"backup-key-file", false, false}, {"backup-s3-instance-role", true, true}, {"cluster", false, false},
    {"history", false, false},         {"allow-unencrypted", true, false},      {"allow-diverged", true, false},
    {"bucket-as-of", false, true},
};

bool past_uses_host(const struct ctl *c)
{
    return c->managed != NULL && !line_given(&c->line, "backup-target");
}

static void check_snapshot_flags(const struct line *l)
{
    static const char *const others[] = {"rev", "revision", "time", "backup-target", NULL};

    if (!snapshot_is_given(l, others))
        return;
    if (line_has(l, "whole-cluster"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--whole-cluster takes the source as its argument, without --snapshot");
    for (size_t i = 0; i < ARRAY_LEN(backup_flags); i++)
        (void)snapshot_is_given(l, (const char *const[]){backup_flags[i].name, NULL});
}

void past_check_flags(struct ctl *c)
{
    struct line *l = &c->line;
    const char *target = line_text(l, "backup-target");

    check_snapshot_flags(l);
    if (line_given(l, "revision") && line_given(l, "rev"))
        ctl_fail(CTL_BAD_ARGUMENTS, "pass only one of --rev and --revision");
    if (line_given(l, "revision"))
        line_set(l, "rev", line_text(l, "revision"));
    if (line_given(l, "backup-target") && !line_has(l, "backup-target"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--backup-target is empty");
    for (size_t i = 0; i < ARRAY_LEN(backup_flags); i++)
        if (line_given(l, backup_flags[i].name) && !line_has(l, "backup-target") && c->managed == NULL)
            ctl_fail(CTL_BAD_ARGUMENTS, "--%s requires --backup-target", backup_flags[i].name);
    if (c->managed != NULL && *target != '\0' &&
        (strcmp(target, managed_backup_of(c->managed).place) == 0 ||
         strcmp(target, managed_backup_of(c->managed).earlier ?: "") == 0))
        local_use_backup(c, target);
}

/* --- orloputl --------------------------------------------------------------------------------- */

uint64_t past_cluster_id(struct ctl *c)
{
    const Etcdserverpb__StatusResponse *status =
        ctl_call(c, orlop_status(ctl_client(c)), &etcdserverpb__status_response__descriptor);

    return status->header == NULL ? 0 : status->header->cluster_id;
}

/* Returns how many words it has added. The backup of another cluster is read only on request. */
static size_t add_backup_flags(struct ctl *c, bool is_list, const char **words)
{
    const struct line *l = &c->line;
    size_t count = 0;

    words[count++] = ctl_text(c, "--target=%s", line_text(l, "backup-target"));
    for (const struct backup_flag *f = backup_flags; f < backup_flags + ARRAY_LEN(backup_flags); f++) {
        if (is_list && !f->is_for_list)
            continue;
        if (f->is_switch && line_has(l, f->name))
            words[count++] = ctl_text(c, "--%s", f->name);
        else if (!f->is_switch && line_given(l, f->name))
            words[count++] = ctl_text(c, "--%s=%s", f->name, line_text(l, f->name));
    }
    if (!is_list && !line_given(l, "cluster") && !line_given(l, "history"))
        words[count++] = ctl_text(c, "--cluster=%" PRIx64, past_cluster_id(c));
    return count;
}

/* `backup list` also warns about parts of the target that are not read here, so only a failure shows its messages. */
void past_lines_open(struct past_lines *l, struct ctl *c, const char *command, uint64_t history,
                     const char *const *words)
{
    const char *all[WORDS_MAX] = {orloputl_path(&c->arena), "backup", command};
    const bool is_list = strcmp(command, "list") == 0;
    size_t count = 3 + add_backup_flags(c, is_list, all + 3);
    const char *source = ctl_text(c, "the backup in %s", line_text(&c->line, "backup-target"));

    if (history != 0)
        all[count++] = ctl_text(c, "--history=%" PRIx64, history);
    while (*words != NULL)
        all[count++] = *words++;
    *l = (struct past_lines){.file =
                                 reader_run(c, &(struct reader){.words = all, .source = source, .is_quiet = is_list})};
}

bool past_lines_next(struct past_lines *l)
{
    const ssize_t len = getline(&l->text, &l->room, l->file);

    if (len < 0 && !feof(l->file)) /* a lack of memory does not set ferror() */
        ctl_fail(CTL_IO, "cannot read the output of orloputl: %s", strerror(errno));
    json_read_free(l->line);
    arena_reset(&l->arena);
    l->line = len > 0 ? json_read_large(bytes_of(l->text, (size_t)len)) : NULL;
    if (len > 0 && l->line == NULL)
        ctl_fail(CTL_IO, "cannot read the output of orloputl: use the one of this release");
    return len > 0;
}

struct bytes past_lines_bytes(struct past_lines *l, const char *name)
{
    char suffixed[32];
    struct bytes text;
    uint8_t *data;
    size_t len;

    snprintf(suffixed, sizeof suffixed, "%s_base64", name);
    text = json_as_bytes(json_get(l->line, suffixed));
    if (text.data == NULL)
        return json_as_bytes(json_get(l->line, name));
    data = arena_alloc(&l->arena, text.len + 1);
    if (!base64_decode(text, data, &len))
        ctl_fail(CTL_IO, "cannot read the output of orloputl: invalid base64");
    return bytes_of(data, len);
}

int64_t past_lines_int(const struct past_lines *l, const char *name)
{
    int64_t value;

    return json_as_int(json_get(l->line, name), &value) ? value : 0;
}

void past_lines_close(struct past_lines *l)
{
    if (l->file != NULL)
        fclose(l->file);
    free(l->text);
    json_read_free(l->line);
    arena_deinit(&l->arena);
}

/* --- which state ------------------------------------------------------------------------------ */

/* Says which moment was understood: "14:30" typed at 14:29 is yesterday. 0: only this host's backup can tell. */
static int64_t revision_at(struct ctl *c, const char *text)
{
    const struct ctl_time then = past_uses_host(c) ? ctl_time_if_recorded(c, text) : ctl_time_of(c, text);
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

static bool is_compacted(struct ctl *c, int64_t revision)
{
    struct orlop_request *r = orlop_with(orlop_get(ctl_client(c), orlop_str("/")), ORLOP_REVISION, revision);
    const char *why;

    return ctl_try(c, r, &etcdserverpb__range_response__descriptor, &why) == NULL && reason_of(why) == REASON_COMPACTED;
}

/* Plain keys are restored from the store's own history, while it has them. */
static bool wants_backup(const struct ctl *c)
{
    const struct line *l = &c->line;
    bool wants = line_given(l, "namespace") || line_given(l, "crd") || line_given(l, "whole-cluster");

    for (size_t i = 0; i < ARRAY_LEN(backup_flags); i++)
        wants |= line_given(l, backup_flags[i].name);
    return past_uses_host(c) ? wants : line_has(l, "backup-target");
}

bool past_is_named(const struct ctl *c)
{
    return line_given(&c->line, "rev") || line_given(&c->line, "time") || line_given(&c->line, "snapshot");
}

void past_choose(struct past *p)
{
    const struct line *l = &p->c->line;
    const char *rev = line_text(l, "rev"), *time = line_text(l, "time"), *text = *rev == '\0' ? time : rev;
    const bool in_backup = wants_backup(p->c);
    bool is_time;
    int64_t newest;

    if (line_given(l, "snapshot"))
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
        const struct bytes key = past_lines_bytes(l, "key");
        const char *lease = json_as_text(json_get(l->line, "lease"));

        if (!key_range_contains(p->range, key))
            continue;
        p->kv = (struct orlop_kv){.key = ctl_bytes(key),
                                  .value = ctl_bytes(past_lines_bytes(l, "value")),
                                  .create_revision = past_lines_int(l, "create_revision"),
                                  .mod_revision = past_lines_int(l, "mod_revision"),
                                  .version = past_lines_int(l, "version"),
                                  .lease = lease == NULL ? 0 : (int64_t)strtoull(lease, NULL, 16)};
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
    return orlop_with(r, ORLOP_REVISION, p->revision);
}

static const char *goal_of(const struct past *p)
{
    return p->time != NULL ? ctl_text(p->c, "--time=%s", p->time) : ctl_text(p->c, "--revision=%" PRId64, p->revision);
}

/* The revision that the point must have: `--time now` undoes no write, unless it names other data. */
static int64_t revision_required(const struct past *p)
{
    const struct line *l = &p->c->line;
    const bool names_data = line_given(l, "history") || line_given(l, "cluster") || line_given(l, "bucket-as-of");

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
        line_set(&p->c->line, "history", ctl_text(p->c, "%" PRIx64, history));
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
        ctl_fail(CTL_ERROR, "nothing was changed: cannot read the backup in %s: %s%s", found.place, found.error,
                 local_other_backups(c));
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

/* All of it, because the checks also read keys outside the range. */
static void read_snapshot(struct past *p)
{
    p->snapshot = snapshot_open(p->c, (struct snapshot_part){0});
    p->revision = snapshot_revision(p->snapshot);
    fprintf(stderr, "The %s %s is intact, and has revision %" PRId64 ".\n", snapshot_noun(p->snapshot),
            line_text(&p->c->line, "snapshot"), p->revision);
}

void past_read(struct past *p)
{
    struct ctl *c = p->c;
    const char *point = goal_of(p);

    if (line_given(&c->line, "snapshot")) {
        read_snapshot(p);
        return;
    }
    if (past_uses_host(c) && (wants_backup(c) || p->time != NULL || is_compacted(c, p->revision)))
        line_set(&c->line, "cluster", find_on_host(p, true).facts.cluster);
    else if (line_has(&c->line, "backup-target") && past_is_named(c))
        p->history = coverage_history_of(c, p->revision, p->time);
    if (line_has(&c->line, "backup-target"))
        past_lines_open(&p->dump, c, "dump", p->history,
                        (const char *[]){point, "--", key_range_prefix(c, p->range), NULL});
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

void past_close(struct past *p)
{
    snapshot_close(p->snapshot);
    past_lines_close(&p->dump);
}
