#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/cli/wrap.h"
#include "base/encoding/text.h"
#include "base/json/write.h"
#include "base/min.h"
#include "cmd/orlopctl/doctor/doctor.h"
#include "cmd/orlopctl/print/print.h"

enum { LABEL_COLUMNS = 9 };

static void print_line(const char *label, const char *colour, const char *text)
{
    const bool has_colour = *colour != '\0' && terminal_has_colours(STDOUT_FILENO);

    printf("%s%-*s%s  ", has_colour ? colour : "", LABEL_COLUMNS - 2, label, has_colour ? "\033[0m" : "");
    wrap_print(text, LABEL_COLUMNS);
}

static void print_finding(struct ctl *c, const struct verdict_finding *f)
{
    const bool is_problem = f->level >= LEVEL_WARN;
    const char *label = is_problem ? "problem" : f->level == LEVEL_UNKNOWN ? "unknown" : "note";
    struct buf out = {0};

    if (c->format == CTL_SIMPLE) {
        print_line(label, is_problem ? "\033[31m" : "\033[33m",
                   print_escaped(c, f->who == NULL ? f->text : ctl_text(c, "%s: %s", f->who, f->text)));
        print_line("", "", print_escaped(c, f->help));
        return;
    }
    json_begin_object(&out, NULL);
    jsonl_text(&out, "level", label);
    if (f->who != NULL)
        jsonl_text(&out, "member", f->who);
    jsonl_text(&out, "what", f->text);
    jsonl_text(&out, "do", f->help);
    jsonl_text(&out, "code", f->code);
    jsonl_print(&out);
}

/* --- the summary ------------------------------------------------------------------------------ */

static int64_t earlier(int64_t a_s, int64_t b_s)
{
    return a_s == 0 || (b_s != 0 && b_s < a_s) ? b_s : a_s;
}

/* 0: there is no certificate. */
static int64_t first_expiry_s(const struct survey *s)
{
    int64_t first_s = earlier(s->ca.until_s, s->certificate.until_s);

    for (size_t i = 0; i < s->cluster.member_count; i++) {
        const struct report *r = s->cluster.members[i].report;

        if (r == NULL || r->certificate_left_s[REPORT_SERVER_CERTIFICATE] == REPORT_UNKNOWN)
            first_s = earlier(first_s, s->members[i].certificate.until_s);
        for (size_t k = 0; r != NULL && k < REPORT_CERTIFICATES; k++)
            if (r->certificate_left_s[k] != REPORT_UNKNOWN)
                first_s = earlier(first_s, s->members[i].asked_s + r->certificate_left_s[k]);
    }
    return first_s;
}

/* The age of the oldest of the members' last full passes. */
static void list_tables(const struct verdict_input *in, const struct verdict *v, struct buf *out)
{
    int64_t oldest_s = 0;

    for (size_t i = 0; i < in->member_count; i++) {
        const struct report *r = in->members[i].report;

        if (r == NULL || r->tables_verified_age_s == REPORT_UNKNOWN || r->tables_problem[0] != '\0')
            return;
        oldest_s = r->tables_verified_age_s > oldest_s ? r->tables_verified_age_s : oldest_s;
    }
    buf_printf(out, "; table files were verified %s ago", verdict_duration(v, oldest_s));
}

static const char *backup_state_text(const struct doctor *d, const struct verdict *v)
{
    const struct report *r = v->backup;
    const char *age = r->backup_age_s < 0 ? "the backup's age is unknown"
                                          : ctl_text(d->c, "the backup is %" PRId64 " s old", r->backup_age_s);

    if (r->backup_verified_unix_s <= 0)
        return age;
    return ctl_text(
        d->c, "%s; its last test restore was %s ago", age,
        verdict_duration(v, (int64_t)sub_or_zero((uint64_t)d->survey.now_s, (uint64_t)r->backup_verified_unix_s)));
}

/* It is a note, for scripts that take every line for a finding. */
static void print_backup_state(const struct doctor *d, const struct verdict *v)
{
    const struct report *r = v->backup;
    struct buf out = {0};

    json_begin_object(&out, NULL);
    jsonl_text(&out, "level", "note");
    jsonl_text(&out, "what", backup_state_text(d, v));
    jsonl_text(&out, "do", "No action is needed.");
    jsonl_text(&out, "code", "backup_state");
    if (r->backup_age_s >= 0)
        json_write_int(&out, "backup_age_seconds", r->backup_age_s);
    else
        json_write_null(&out, "backup_age_seconds");
    if (r->backup_verified_unix_s > 0)
        json_write_int(&out, "test_restore_unix_seconds", r->backup_verified_unix_s);
    else
        json_write_null(&out, "test_restore_unix_seconds");
    jsonl_print(&out);
}

/* "": they differ. */
static const char *common_text(const char *so_far, const char *text)
{
    return so_far == NULL || strcmp(so_far, text) == 0 ? text : "";
}

/* Appends what was checked and found in order, each after "; ". */
static void list_facts(const struct doctor *d, const struct verdict *v, struct buf *out)
{
    const struct verdict_input *in = &d->survey.cluster;
    const int64_t expiry_s = first_expiry_s(&d->survey);
    const struct verdict_member *leader = verdict_leader(in);
    const char *version = NULL, *release = NULL;
    int64_t quota = REPORT_UNKNOWN, fsync_us = REPORT_UNKNOWN;
    size_t reached = 0, proving = 0;
    struct tm day;

    for (size_t i = 0; i < d->count; i++) {
        const struct report *r = in->members[i].report;

        if (r == NULL)
            continue;
        reached++;
        proving += r->has_proofs == 1;
        version = common_text(version, d->members[i].status->version);
        release = common_text(release, r->version);
        quota = verdict_quota_percent(r) > quota ? verdict_quota_percent(r) : quota;
        fsync_us = r->fsync_p99_us > fsync_us ? r->fsync_p99_us : fsync_us;
    }
    if (reached == d->count)
        buf_printf(out, "; %s reachable",
                   reached == 1 ? "the member is" : ctl_text(d->c, "all %zu members are", reached));
    if (leader != NULL)
        buf_printf(out, "; %s is the leader", print_escaped(d->c, leader->name));
    if (reached > 1 && !v->has_problem[TOPIC_SERVICE] && !v->may_lag)
        buf_printf(out, "; no member is lagging");
    if (proving == d->count && !v->has_problem[TOPIC_SERVICE] && !v->has_problem[TOPIC_ALARM] &&
        v->level != LEVEL_BAD && !v->awaits_proofs)
        buf_printf(out, "; writes, reads and lease renewals work");
    if (proving == d->count && v->may_fail > 0 && !v->can_fail_over)
        buf_printf(out, "; %zu %smember%s may fail or restart", v->may_fail, v->voters_up < v->voters ? "more " : "",
                   v->may_fail == 1 ? "" : "s");
    if (v->can_fail_over)
        buf_printf(out, "; either member can take over");
    if (release != NULL && *release != '\0')
        buf_printf(out, "; orlop %s", print_escaped(d->c, release));
    if (version != NULL && *version != '\0')
        buf_printf(out, "; etcd version %s", print_escaped(d->c, version));
    if (reached > 1 && reached == d->count && v->data == REPORT_DATA_VERIFIED)
        buf_printf(out, "; all members have the same data");
    list_tables(in, v, out);
    if (quota >= 0 && quota < VERDICT_QUOTA_PERCENT)
        buf_printf(out, "; quota used: %" PRId64 " %%", quota);
    if (fsync_us >= 0 && fsync_us <= VERDICT_FSYNC_P99_MS * INT64_C(1000))
        buf_printf(out, "; p99 WAL fsync latency is at most %" PRId64 " ms", (fsync_us + 999) / 1000);
    if (rules_clocks_agree(&d->survey))
        buf_printf(out, "; clocks agree");
    if (v->backup != NULL && v->backup->backup_age_s >= 0 && !v->has_problem[TOPIC_BACKUP])
        buf_printf(out, "; %s", backup_state_text(d, v));
    if (proving == d->count && expiry_s > d->survey.now_s && gmtime_r(&expiry_s, &day) != NULL)
        buf_printf(out, "; certificates are valid until %d-%02d-%02d", day.tm_year + 1900, day.tm_mon + 1, day.tm_mday);
}

static void print_summary(const struct doctor *d, const struct verdict *v, size_t problems, size_t unknowns)
{
    struct buf facts = {0};
    const char *text;

    if (d->count > 0 && !v->has_problem[TOPIC_SPLIT]) /* of two clusters, it is unclear which one is meant */
        list_facts(d, v, &facts);
    text = arena_take_text(&d->c->arena, &facts);
    if (problems > 0)
        print_line("summary", "", ctl_text(d->c, "%zu problem%s%s", problems, problems == 1 ? "" : "s", text));
    else if (unknowns > 0)
        print_line("summary", "", ctl_text(d->c, "no problem was found, but not everything is proven%s", text));
    else if (*text != '\0')
        print_line("good", "", text + strlen("; "));
}

size_t doctor_print(const struct doctor *d, const struct verdict *v)
{
    size_t problems = 0, unknowns = 0;
    bool names_page = false;

    for (const struct verdict_finding *f = v->findings; f != NULL; f = f->next) {
        problems += f->level >= LEVEL_WARN;
        unknowns += f->level == LEVEL_UNKNOWN;
        names_page |= f->level >= LEVEL_UNKNOWN && strstr(f->help, "docs/") != NULL;
        print_finding(d->c, f);
    }
    if (d->c->format == CTL_SIMPLE && names_page)
        print_line("pages", "", "docs/ is in /usr/local/share/doc/orlop, in /usr/share/doc/orlop, or in the tarball.");
    if (d->c->format == CTL_SIMPLE)
        print_summary(d, v, problems, unknowns);
    else if (v->backup != NULL)
        print_backup_state(d, v);
    return problems + unknowns;
}

/* --- the catalogue ---------------------------------------------------------------------------- */

static const char *in_capitals(struct ctl *c, const char *name)
{
    char *text = text_printf(&c->arena, "%s", name);

    for (char *at = text; *at != '\0'; at++)
        *at = (char)toupper(*at);
    return text;
}

/* All facts are given, so that the optional parts of a row show too. */
void doctor_print_catalogue(struct ctl *c)
{
#define X(name) .name = in_capitals(c, #name),
    const struct condition_facts placeholders = {CONDITION_FACTS(X)};
#undef X

    for (enum condition_id id = CONDITION_NONE + 1; id < CONDITION_COUNT; id++) {
        const struct condition row = {id, .facts = placeholders};
        struct buf out = {0};

        json_begin_object(&out, NULL);
        jsonl_text(&out, "name", catalogue_entry(id)->name);
        jsonl_text(&out, "code", condition_code(&row));
        jsonl_text(&out, "level", condition_level_name(condition_level(&row)));
        jsonl_text(&out, "what", condition_text(&c->arena, &row));
        json_begin_object(&out, "do");
        for (enum installation_kind kind = 0; kind <= INSTALLED_ETCD; kind++)
            jsonl_text(&out, installation_name(kind),
                       condition_step(&c->arena, &row, &(struct installation){.kind = kind}));
        json_end_object(&out);
        jsonl_print(&out);
    }
}
