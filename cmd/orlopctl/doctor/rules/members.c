/* What only a client sees of the members. */
#include "base/encoding/text.h"
#include "base/min.h"
#include "cmd/orlopctl/doctor/rules/rules.h"
#include "proto/reason.h"

enum { CLOCK_S = 2 };

/* --- access ----------------------------------------------------------------------------------- */

enum condition_id rules_access_problem(const char *error)
{
    const enum reason reason = reason_of(error);

    if (reason == REASON_LOGIN_REQUIRED || reason == REASON_LOGIN_FAILED || reason == REASON_PERMISSION_DENIED ||
        reason == REASON_INVALID_TOKEN)
        return CONDITION_NEEDS_LOGIN;
    if (reason == REASON_LEARNER)
        return CONDITION_LEARNER_REFUSES_LOGIN;
    if (reason == REASON_MEMORY_LIMIT)
        return CONDITION_REFUSES_CALLS;
    if (reason == REASON_CERTIFICATE_EXPIRED)
        return CONDITION_TLS_EXPIRED;
    return reason == REASON_HANDSHAKE_FAILED ? CONDITION_TLS_FAILS : CONDITION_NONE;
}

static bool is_seen_by_peers(const struct verdict_input *in, uint64_t id)
{
    for (size_t i = 0; i < in->member_count; i++) {
        const struct report_link *link = report_link(in->members[i].report, id);

        if (link != NULL && link->connected == 1 && link->proofs[REPORT_MESSAGES].error[0] == '\0')
            return true;
    }
    return false;
}

/* Behind a forwarded port or a tunnel, an advertised URL may work for clients although it does not from here. */
static void check_responding(const struct survey_member *seen, const struct verdict_member *m, struct verdict *v)
{
    const bool is_gone = m->report != NULL && m->report->advertises_foreign_address == 1 && !seen->shares_url;

    if (seen->advertised_error != NULL)
        VERDICT_ADD(v, m, is_gone ? CONDITION_ADVERTISED_URL_GONE : CONDITION_ADVERTISED_URL_UNREACHABLE,
                    .url = seen->advertised_url, .reason = seen->advertised_error);
    if (seen->lacks_report)
        VERDICT_ADD(v, m, seen->lacks_call ? CONDITION_REPORT_ONLY_OVER_HTTP : CONDITION_REPORT_UNREAD);
}

/* For a member that does not respond. CONDITION_NONE: it is down. */
static enum condition_id why_unchecked(const struct survey *s, const struct survey_member *seen, uint64_t id)
{
    const enum condition_id access = rules_access_problem(seen->error);

    if (access != CONDITION_NONE || !is_seen_by_peers(&s->cluster, id))
        return access;
    if (seen->shares_url && seen->advertised_error == NULL)
        return CONDITION_MEMBER_BEHIND_BALANCER;
    if (seen->has_no_client_port)
        return CONDITION_MEMBER_WITHOUT_PORT;
    return seen->advertised_url != NULL ? CONDITION_MEMBER_OUT_OF_REACH : CONDITION_MEMBER_JOINING;
}

bool rules_add_activity(const struct survey_activity *a, const struct verdict_member *m, const char *name,
                        struct verdict *v)
{
    if (a->id != CONDITION_NONE)
        VERDICT_ADD(v, m, a->id, .name = name, .percent = a->percent, .other = a->waits_for, .reason = a->failure);
    else if (a->failure != NULL)
        VERDICT_ADD(v, m, a->damage ?: CONDITION_HOST_FAILED, .name = name, .reason = a->failure, .path = a->data_dir,
                    .other = a->wal_dir);
    return a->id != CONDITION_NONE || a->failure != NULL;
}

enum condition_id rules_wait_condition(const char *reason)
{
    return reason_of(reason) == REASON_DISK_FULL ? CONDITION_DISK_FULL_AT_START : CONDITION_MEMBER_WAITS;
}

void rules_check_access(const struct survey *s, struct verdict_member *members, struct verdict *v)
{
    for (size_t i = 0; i < s->cluster.member_count; i++) {
        const struct survey_member *seen = &s->members[i];
        struct verdict_member *m = &members[i];
        const enum condition_id unchecked = seen->error == NULL ? CONDITION_NONE : why_unchecked(s, seen, m->id);

        if (seen->error == NULL)
            check_responding(seen, m, v);
        if (rules_add_activity(&seen->wait.local, m, m->name, v)) {
            m->is_explained = true;
        } else if (seen->wait.reason != NULL) {
            VERDICT_ADD(v, m, rules_wait_condition(seen->wait.reason), .reason = seen->wait.reason);
            m->waits_for_space = reason_of(seen->wait.reason) == REASON_DISK_FULL;
            m->is_explained = true;
        } else if (unchecked != CONDITION_NONE) {
            VERDICT_ADD(v, m, unchecked, .reason = seen->error, .url = seen->endpoint);
            m->is_up = m->is_explained = true;
        }
    }
}

/* --- certificates ----------------------------------------------------------------------------- */

struct expiry {
    enum condition_id soon, past;
    const char *what;
    struct survey_period period;
};

static void check_expiry(const struct survey *s, const struct verdict_member *m, struct expiry e, struct verdict *v)
{
    const int64_t left_s = e.period.until_s - s->now_s;

    if (e.period.until_s == 0)
        return;
    if (left_s < 0)
        verdict_add(v, m, (struct condition){e.past, {.what = e.what}, .level = LEVEL_BAD});
    else if (period_ends_soon(left_s, e.period.until_s - e.period.from_s))
        VERDICT_ADD(v, m, e.soon, .what = e.what, .duration = verdict_duration(v, left_s));
}

static bool is_plain_and_remote(const char *url)
{
    const char *host = text_after(url, "http://");

    return host != NULL && text_after(host, "127.") == NULL && text_after(host, "localhost") == NULL &&
           text_after(host, "[::1]") == NULL;
}

/* A CA is rotated by hand, so a short lifetime does not shorten its warning. */
void rules_check_tls(const struct survey *s, struct verdict *v)
{
    const struct expiry ca = {CONDITION_CA_EXPIRES,
                              CONDITION_CA_EXPIRED,
                              text_printf(v->arena, "the CA certificate %s", s->ca_file ?: ""),
                              {0, s->ca.until_s}};
    const struct expiry own = {CONDITION_OWN_CERTIFICATE_EXPIRES, CONDITION_OWN_CERTIFICATE_EXPIRED,
                               text_printf(v->arena, "the client certificate %s", s->certificate_file ?: ""),
                               s->certificate};

    check_expiry(s, NULL, ca, v);
    check_expiry(s, NULL, own, v);
    for (size_t i = 0; i < s->cluster.member_count; i++) {
        const struct verdict_member *m = &s->cluster.members[i];
        const struct expiry shown = {CONDITION_CERTIFICATE_EXPIRES, CONDITION_CERTIFICATE_EXPIRED,
                                     "its server certificate", s->members[i].certificate};

        /* The verdict judges those that a member reports. */
        if (m->report == NULL || m->report->certificate_left_s[REPORT_SERVER_CERTIFICATE] == REPORT_UNKNOWN)
            check_expiry(s, m, shown, v);
        if (is_plain_and_remote(s->members[i].endpoint))
            VERDICT_ADD(v, m, CONDITION_NOT_ENCRYPTED);
    }
}

/* --- clocks, reads and space ------------------------------------------------------------------ */

/* 0: it agrees with this host's, or is unknown. */
static int64_t clock_error_s(const struct survey *s, const struct survey_member *seen)
{
    const int64_t off_s = seen->its_time_s - seen->asked_s;

    return seen->its_time_s == 0 || (off_s >= -CLOCK_S && off_s <= CLOCK_S + s->timeout_s) ? 0 : off_s;
}

bool rules_clocks_agree(const struct survey *s)
{
    for (size_t i = 0; i < s->cluster.member_count; i++)
        if (s->members[i].its_time_s == 0 || clock_error_s(s, &s->members[i]) != 0)
            return false;
    return true;
}

static const char *about(const struct survey_space *space, uint64_t bytes, struct verdict *v)
{
    return text_printf(v->arena, "%s%s", space->is_estimate ? "about " : "", verdict_size(v, (int64_t)bytes));
}

static const char *count_of(uint64_t count, const char *noun, struct verdict *v)
{
    return text_printf(v->arena, "%s %s%s", verdict_number(v, (int64_t)count), noun, count == 1 ? "" : "s");
}

/* The estimate is too high for a key that has grown. */
static void add_history(const struct survey *s, struct verdict *v)
{
    const struct survey_history *h = &s->space.history;

    VERDICT_ADD(v, NULL, CONDITION_LARGEST_HISTORY,
                .what = text_printf(v->arena, "the %s %s", h->is_key ? "key" : "prefix", h->name),
                .size = verdict_size(v, (int64_t)min_u64(h->bytes, s->space.db_bytes)),
                .count = count_of(h->versions, "old version", v), .total = verdict_size(v, (int64_t)s->space.db_bytes),
                .revision = verdict_revision(&s->cluster, v));
}

static bool quota_rejects_writes(const struct verdict *v)
{
    for (const struct verdict_finding *f = v->findings; f != NULL; f = f->next)
        if (f->condition.id == CONDITION_ALARM_NOSPACE || f->condition.id == CONDITION_ALARM_NOSPACE_WITH_HISTORY ||
            f->condition.id == CONDITION_ALARM_NOSPACE_WITHOUT_ROOM)
            return true;
    return false;
}

/* Kubernetes' objects are deleted through its API, which also stops their pods and frees their volumes. */
static enum condition_id largest_live_data(const struct survey_space *space, const struct verdict *v)
{
    if (text_after(space->plain_prefix, "/registry/") == NULL)
        return CONDITION_LARGEST_PREFIX;
    return quota_rejects_writes(v) && text_after(space->plain_prefix, "/registry/events/") != NULL
               ? CONDITION_LARGEST_EVENTS_AT_ALARM
               : CONDITION_LARGEST_RESOURCE;
}

static void check_space(const struct survey *s, struct verdict *v)
{
    const struct survey_space *space = &s->space;
    const bool names_history = space->history.bytes > space->db_bytes / (space->history.is_complete ? 10 : 3);
    const bool may_be_history = !names_history && space->is_complete && space->all_bytes < space->db_bytes / 2;

    if (names_history)
        add_history(s, v);
    /* Beside the history, a prefix with little data would be blamed wrongly. */
    if (names_history && space->bytes < space->db_bytes / 4)
        return;
    /* Keys without a prefix, or those that were not reached, may hold the data; and an estimate may be far off. */
    if (space->bytes == 0 || space->bytes < (space->is_complete ? space->all_bytes / 10 : space->db_bytes / 2) ||
        space->bytes > space->db_bytes * 2)
        return;
    VERDICT_ADD(v, NULL, may_be_history ? CONDITION_LARGEST_PREFIX_AND_HISTORY : largest_live_data(space, v),
                .what = space->prefix, .path = space->plain_prefix, .size = about(space, space->bytes, v),
                .count = count_of(space->keys, "key", v), .total = verdict_size(v, (int64_t)space->db_bytes),
                .other = about(space, space->all_bytes, v), .revision = verdict_revision(&s->cluster, v));
}

void rules_check_members(const struct survey *s, struct verdict *v)
{
    for (size_t i = 0; i < s->cluster.member_count; i++) {
        const struct verdict_member *m = &s->cluster.members[i];
        const int64_t off_s = clock_error_s(s, &s->members[i]);

        if (s->members[i].read_error != NULL && (m->report == NULL || m->report->proofs[REPORT_READS].error[0] == '\0'))
            VERDICT_ADD(v, m, CONDITION_READ_TIMES_OUT, .reason = s->members[i].read_error);
        if (off_s != 0)
            VERDICT_ADD(v, m, CONDITION_CLOCK_DIFFERS, .count = verdict_number(v, off_s < 0 ? -off_s : off_s),
                        .what = off_s < 0 ? "behind" : "ahead of");
    }
    check_space(s, v);
}
