#include "admin/health/verdict_private.h"

#include "base/encoding/text.h"
#include "base/known_texts.h"

const struct verdict_member *verdict_leader(const struct verdict_input *in)
{
    EACH_MEMBER(m, in)
        if (m->is_leader)
            return m;
    return NULL;
}

int64_t verdict_quota_percent(const struct report *r)
{
    return r == NULL || r->quota_bytes <= 0 || r->db_bytes < 0
               ? REPORT_UNKNOWN
               : (int64_t)((double)r->db_bytes * 100 / (double)r->quota_bytes);
}

const char *verdict_revision(const struct verdict_input *in, struct verdict *v)
{
    const struct report *newest = NULL;

    EACH_MEMBER(m, in)
        if (m->report != NULL && (newest == NULL || m->report->revision > newest->revision))
            newest = m->report;
    return newest != NULL && newest->revision > newest->compact_revision ? verdict_number(v, newest->revision) : NULL;
}

/* --- service ---------------------------------------------------------------------------------- */

static enum condition_id full_disk_condition(const struct report *r)
{
    const bool deletes_help = r->takes_deletes == 1 && verdict_store_fills_disk(r);

    if (r->sends_clients_away == 1)
        return CONDITION_DISK_FULL_SENDS_AWAY;
    if (r->others_have_room == 1)
        return deletes_help ? CONDITION_DISK_FULL_BY_STORE_NEEDS_OTHERS : CONDITION_DISK_FULL_NEEDS_OTHERS;
    if (r->takes_deletes != 1)
        return CONDITION_DISK_FULL;
    return deletes_help ? CONDITION_DISK_FULL_BY_STORE : CONDITION_DISK_FULL_FOR_PUTS;
}

/* What can stop a running member. These findings come first, because most others may follow from them. */
static void check_causes(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    const struct report *r = m->report;

    if (r->other_history_peers > 0)
        VERDICT_ADD(v, m, CONDITION_TWO_HISTORIES, .count = verdict_number(v, r->other_history_peers));
    if (r->rival[0] != '\0')
        VERDICT_ADD(v, m, CONDITION_SEPARATE_CLUSTERS, .reason = r->rival);
    if (r->refused_copy[0] != '\0')
        VERDICT_ADD(v, m, CONDITION_MEMBER_COPIED, .reason = r->refused_copy);
    for (const struct report_link *link = r->links; link < r->links + r->link_count; link++)
        if (link->unconfirmed == 1)
            VERDICT_ADD(v, m, CONDITION_MEMBER_UNCONFIRMED, .other = verdict_hex(v, link->id));
    if (r->disk_hangs == 1 && r->long_request[0] != '\0')
        VERDICT_ADD(v, m, CONDITION_LONG_REQUEST, .what = r->long_request);
    else if (r->disk_hangs == 1 && r->takes_deletes != 0) /* otherwise a shortage, below, is what holds up its writes */
        VERDICT_ADD(v, m, CONDITION_DISK_HANGS);
    if (r->disk_problem[0] != '\0')
        VERDICT_ADD(v, m, CONDITION_DISK_FAILS, .reason = r->disk_problem);
    if (r->shortage[0] != '\0')
        VERDICT_ADD(v, m, CONDITION_FILES_UNAVAILABLE, .reason = r->shortage);
    if (r->disk_full == 1)
        VERDICT_ADD(v, m, full_disk_condition(r),
                    .size = r->disk_shortfall_bytes > 0 ? verdict_size(v, r->disk_shortfall_bytes) : NULL,
                    .revision = verdict_revision(in, v));
}

enum witness_role { WITNESS_OFF, WITNESS_FAILS, WITNESS_STANDS_BY, WITNESS_VOTES };

static const char *other_voter(const struct verdict_input *in, const struct verdict_member *m)
{
    EACH_MEMBER(other, in)
        if (other != m && !other->is_learner)
            return other->name;
    return "another voter";
}

static enum witness_role check_witness(const struct verdict_input *in, struct verdict *v)
{
    bool configured = false, ready = true, one_copy = false;

    EACH_MEMBER(m, in)
        configured = configured || (m->report != NULL && m->report->has_witness == 1);
    EACH_MEMBER(m, in) {
        const struct report *r = m->report;

        if (r == NULL || m->is_learner || !configured)
            continue;
        if (r->lacks_writes == 1)
            VERDICT_ADD(v, m, CONDITION_LACKS_WRITES, .other = other_voter(in, m));
        if (r->one_copy == 1)
            VERDICT_ADD(v, m, CONDITION_ONE_COPY, .other = other_voter(in, m));
        if (r->witness_problem[0] != '\0')
            VERDICT_ADD(v, m, CONDITION_WITNESS_AWAY, .reason = r->witness_problem);
        ready = ready && r->has_witness == 1 && r->witness_problem[0] == '\0' && r->lacks_writes != 1;
        one_copy = one_copy || r->one_copy == 1;
    }
    return !configured ? WITNESS_OFF : one_copy ? WITNESS_VOTES : ready ? WITNESS_STANDS_BY : WITNESS_FAILS;
}

static const char *missing_voters(const struct verdict_input *in, struct verdict *v)
{
    const char *names = "";

    EACH_MEMBER(m, in)
        if (!m->is_learner && !m->is_up)
            names = verdict_list(v, names, "", m->name);
    return names;
}

static bool is_out_of_space(const struct verdict_member *m)
{
    const struct report *r = m->report;

    return m->waits_for_space ||
           (r != NULL && r->disk_full == 1 && (r->takes_deletes == 0 || r->sends_clients_away == 1));
}

/* The voters whose space has run out, if the others are no quorum and would be one with them. Otherwise NULL. */
static const char *voters_that_need_space(const struct verdict_input *in, struct verdict *v)
{
    const char *names = "";
    size_t storing = 0, full = 0;

    EACH_MEMBER(m, in) {
        if (m->is_learner)
            continue;
        storing += m->is_up && !is_out_of_space(m);
        full += is_out_of_space(m);
        if (is_out_of_space(m))
            names = verdict_list(v, names, "", m->name);
    }
    return v->voters > 1 && storing < v->quorum && storing + full >= v->quorum ? names : NULL;
}

/* Returns whether the cluster has a leader and a quorum, as far as is known. */
static bool check_quorum(const struct verdict_input *in, struct verdict *v)
{
    const enum witness_role witness = check_witness(in, v);
    size_t usable = 0, led = 0, leaderless = 0;
    const char *full;

    EACH_MEMBER(m, in) {
        const struct report *r = m->report;

        led += r != NULL && r->has_leader == 1;
        leaderless += r != NULL && r->has_leader == 0;
        v->voters += !m->is_learner;
        v->voters_up += !m->is_learner && m->is_up;
        usable += !m->is_learner && m->is_up && (r == NULL || !verdict_has_bad_disk(r));
    }
    v->quorum = witness >= WITNESS_STANDS_BY ? 1 : v->voters / 2 + 1;
    v->may_fail = usable > v->quorum && witness != WITNESS_VOTES ? usable - v->quorum : 0;
    v->can_fail_over = witness == WITNESS_STANDS_BY && v->may_fail > 0 && led == in->member_count;
    if (v->voters == 1)
        VERDICT_ADD(v, NULL, CONDITION_ONE_VOTER);
    else if (v->voters % 2 == 0 && witness == WITNESS_OFF)
        VERDICT_ADD(v, NULL, v->voters == 2 ? CONDITION_TWO_VOTERS : CONDITION_EVEN_VOTERS,
                    .total = verdict_number(v, (int64_t)v->voters),
                    .count = verdict_number(v, (int64_t)v->voters / 2 - 1),
                    .other = verdict_number(v, (int64_t)v->voters - 1));
    full = voters_that_need_space(in, v);
    if (full != NULL)
        VERDICT_ADD(v, NULL, CONDITION_QUORUM_NEEDS_SPACE, .other = full);
    else if (v->voters_up < v->quorum && !in->has_quorum)
        VERDICT_ADD(v, NULL, CONDITION_QUORUM_LOST, .count = verdict_number(v, (int64_t)v->voters_up),
                    .total = verdict_number(v, (int64_t)v->voters), .other = missing_voters(in, v));
    else if (leaderless > 0 && led == 0)
        VERDICT_ADD(v, NULL, CONDITION_NO_LEADER);
    else
        return true;
    return false;
}

/* A member's report has only the message of a link's error, which begins with its cause. */
static bool is_refusal(struct bytes error)
{
    return bytes_start_with(error, BYTES_LIT(TEXT_TLS_ALERT)) ||
           bytes_start_with(error, BYTES_LIT(TEXT_CLOSED_BY_PEER));
}

/* Something listens at its peer URL, and ends TLS connections. In TLS 1.3 the alert may be lost with the connection. */
static bool check_refusal(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    EACH_MEMBER(other, in) {
        const char *error = verdict_link_error(other, m, REPORT_DIAL);

        if (error != NULL && other->report->certificate_left_s[REPORT_PEER_CERTIFICATE] > 0 &&
            is_refusal(bytes_str(error))) {
            VERDICT_ADD(v, m, CONDITION_MEMBER_REFUSES, .other = other->name, .reason = error);
            return true;
        }
    }
    return false;
}

/* By --auto-join, which the other kinds of installation always use, and which etcd lacks. */
static bool rejoins_by_itself(const struct verdict_input *in, const struct verdict_member *member)
{
    bool has = false;

    EACH_MEMBER(m, in)
        has |= m->report != NULL && m->report->auto_join == 1;
    return has && in->installation.kind == INSTALLED_BY_HAND && !verdict_is_etcd(member);
}

static void check_learner(const struct verdict_member *m, bool cluster_serves, struct verdict *v)
{
    enum { IN_FLIGHT_MAX = 100 }; /* log entries; under load, every member lacks a few */
    const bool follows = cluster_serves && m->is_up && (m->report == NULL || m->report->has_leader != 0);

    if (follows && m->lag != REPORT_UNKNOWN && m->lag <= IN_FLIGHT_MAX)
        VERDICT_ADD(v, m, CONDITION_LEARNER_CAUGHT_UP);
    else
        VERDICT_ADD(v, m, CONDITION_LEARNER, .count = m->lag > 0 ? verdict_number(v, m->lag) : NULL);
}

static void check_service(const struct verdict_input *in, const struct verdict_member *m, bool cluster_serves,
                          struct verdict *v)
{
    const enum condition_id down = !cluster_serves            ? CONDITION_MEMBER_DOWN_WITHOUT_QUORUM
                                   : rejoins_by_itself(in, m) ? CONDITION_MEMBER_DOWN_WITH_AUTO_JOIN
                                                              : CONDITION_MEMBER_DOWN;

    if (!m->is_up && !m->is_explained && !check_refusal(in, m, v))
        VERDICT_ADD(v, m, down, .reason = m->error, .url = m->peer_url);
    if (m->is_up && m->makes_no_report)
        VERDICT_ADD(v, m, CONDITION_OTHER_PROGRAM);
    else if (m->is_up && m->report == NULL && !m->is_explained)
        VERDICT_ADD(v, m, CONDITION_NO_REPORT);
    if (m->report != NULL && m->error != NULL)
        VERDICT_ADD(v, m, CONDITION_MEMBER_ERROR, .reason = m->error);
    if (m->report != NULL && m->report->has_leader == 0)
        VERDICT_ADD(v, m, CONDITION_MEMBER_LEADERLESS);
    if (m->is_up && m->lag > VERDICT_LAG_MAX)
        VERDICT_ADD(v, m, CONDITION_MEMBER_LAGS, .count = verdict_number(v, m->lag));
    if (m->is_learner)
        check_learner(m, cluster_serves, v);
}

static bool all_have_room(const struct verdict_input *in)
{
    EACH_MEMBER(m, in) {
        const int64_t percent = verdict_quota_percent(m->report);

        if (percent == REPORT_UNKNOWN || percent >= VERDICT_QUOTA_PERCENT || m->report->disk_full == 1)
            return false;
    }
    return true;
}

static void add_no_space(const struct verdict_input *in, const struct verdict_member *owner, struct verdict *v)
{
    static const enum condition_id rows[] = {[QUOTA_RAISE] = CONDITION_ALARM_NOSPACE,
                                             [QUOTA_RAISE_OR_COMPACT] = CONDITION_ALARM_NOSPACE_WITH_HISTORY,
                                             [QUOTA_MAKE_ROOM] = CONDITION_ALARM_NOSPACE_WITHOUT_ROOM};
    const struct report *r = owner == NULL ? NULL : owner->report;

    if (all_have_room(in))
        VERDICT_ADD(v, owner, CONDITION_ALARM_NOSPACE_WITH_ROOM);
    else
        VERDICT_ADD(v, owner, rows[verdict_quota_remedy(in, r)], .count = verdict_larger_quota(in, v),
                    .revision = verdict_revision(in, v));
}

/* A member is replaced only if the others go on without it. */
static enum condition_id corrupt_member(const struct verdict_input *in, const struct verdict_member *m,
                                        const struct verdict *v)
{
    if (v->voters == 1 && !m->is_learner)
        return CONDITION_ALARM_CORRUPT_ALONE;
    if (v->voters_up - (m->is_up && !m->is_learner) < v->quorum)
        return CONDITION_ALARM_CORRUPT_WHILE_NEEDED;
    return rejoins_by_itself(in, m) ? CONDITION_ALARM_CORRUPT_WITH_AUTO_JOIN : CONDITION_ALARM_CORRUPT;
}

static void check_alarm(const struct verdict_input *in, const struct verdict_alarm *alarm, struct verdict *v)
{
    const struct verdict_member *owner = NULL;

    EACH_MEMBER(m, in)
        owner = m->id == alarm->member ? m : owner;
    if (alarm->no_space)
        add_no_space(in, owner, v);
    else if (!alarm->is_corrupt)
        VERDICT_ADD(v, owner, CONDITION_ALARM);
    else if (alarm->member == 0)
        VERDICT_ADD(v, NULL, CONDITION_ALARM_CORRUPT_WITHOUT_MAJORITY);
    else if (owner == NULL)
        VERDICT_ADD(v, NULL, CONDITION_ALARM_CORRUPT_OF_REMOVED, .other = verdict_hex(v, alarm->member));
    else
        VERDICT_ADD(v, owner, corrupt_member(in, owner, v), .url = owner->peer_url);
}

/* Its comparisons with the other running members. */
static void check_data(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    enum report_data worst = REPORT_DATA_VERIFIED;

    EACH_MEMBER(other, in) {
        const struct report_link *link = report_link(m->report, other->id);
        const enum report_data unsaid = verdict_has_proofs(m) ? REPORT_DATA_UNKNOWN : REPORT_DATA_PARTIAL;
        const enum report_data data = link == NULL ? unsaid : (enum report_data)link->data;

        if (other == m || !other->is_up)
            continue;
        worst = data > worst ? data : worst;
    }
    if (worst == REPORT_DATA_DIFFERENT)
        VERDICT_ADD(v, m, CONDITION_DATA_DIFFERS);
    v->data = worst > v->data ? worst : v->data;
}

/* --- settings --------------------------------------------------------------------------------- */

static void check_settings(const struct verdict_member *m, const struct report *r, struct verdict *v)
{
    if (r->unsafe_no_fsync == 1)
        VERDICT_ADD(v, m, CONDITION_NO_FSYNC);
    if (r->invalid_retention == 1)
        VERDICT_ADD(v, m, CONDITION_INVALID_RETENTION);
    if (r->retention_minutes > 0)
        VERDICT_ADD(v, m, CONDITION_RETENTION_IN_MINUTES, .count = verdict_number(v, r->retention_minutes),
                    .duration = text_printf(v->arena, "%sd", verdict_number(v, r->retention_minutes * 30)),
                    .other = text_printf(v->arena, "%ss", verdict_number(v, r->retention_minutes * 60)));
    if (r->force_new_cluster == 1)
        VERDICT_ADD(v, m, CONDITION_FORCED);
    if (r->force_names_nobody == 1)
        VERDICT_ADD(v, m, CONDITION_FORCED_ON_NOBODY);
    if (r->split_members > 0)
        VERDICT_ADD(v, m, r->split_members == 1 ? CONDITION_CAN_SPLIT : CONDITION_CAN_SPLIT_TOGETHER);
    if (r->urls_pending == 1)
        VERDICT_ADD(v, m, CONDITION_URLS_PENDING);
    if (r->peer_port_admits_clients == 1) /* without authentication, clients have full access anyway */
        verdict_add(v, m,
                    (struct condition){CONDITION_SHARED_CA, .level = r->auth_enabled == 1 ? LEVEL_USUAL : LEVEL_NOTE});
    if (r->debug_logging == 1)
        VERDICT_ADD(v, m, CONDITION_DEBUG_LOGGING);
}

/* Only --auto-join and --auto-restore read the token once a cluster exists. */
static bool uses_token(const struct report *r)
{
    return r != NULL && r->token_hash != REPORT_UNKNOWN && (r->auto_join == 1 || r->auto_restore == 1);
}

/* A member with the most common token; NULL: no member uses one. */
static const struct verdict_member *with_usual_token(const struct verdict_input *in)
{
    const struct verdict_member *usual = NULL;
    size_t most = 0;

    EACH_MEMBER(m, in) {
        size_t same = 0;

        EACH_MEMBER(other, in)
            same += uses_token(m->report) && uses_token(other->report) &&
                    m->report->token_hash == other->report->token_hash;
        usual = same > most ? m : usual;
        most = same > most ? same : most;
    }
    return usual;
}

/* Compares each member with the first one that has the setting. */
static void check_agreement(const struct verdict_input *in, struct verdict *v)
{
    const struct verdict_member *versioned = NULL, *joins = NULL, *restores = NULL, *has_token = with_usual_token(in);

    EACH_MEMBER(m, in) {
        versioned = versioned ?: m->version != NULL ? m : NULL;
        joins = joins ?: m->report != NULL && m->report->auto_join == 1 ? m : NULL;
        restores = restores ?: m->report != NULL && m->report->auto_restore == 1 ? m : NULL;
    }
    EACH_MEMBER(m, in) {
        for (const struct verdict_member *other = in->members; other < m; other++)
            if (strcmp(other->name, m->name) == 0)
                VERDICT_ADD(v, m, CONDITION_SAME_NAME, .other = verdict_hex(v, other->id));
        if (versioned != NULL && m->version != NULL && strcmp(m->version, versioned->version) != 0)
            VERDICT_ADD(v, m, CONDITION_VERSION_DIFFERS, .version = m->version, .other = versioned->name,
                        .what = versioned->version);
        if (has_token != NULL && uses_token(m->report) && m->report->token_hash != has_token->report->token_hash)
            VERDICT_ADD(v, m, CONDITION_TOKEN_DIFFERS, .other = has_token->name);
        if (joins != NULL && m->report != NULL && m->report->auto_join == 0)
            VERDICT_ADD(v, m, CONDITION_SETTING_DIFFERS, .flag = "auto-join", .other = joins->name);
        if (restores != NULL && m->report != NULL && m->report->auto_restore == 0)
            VERDICT_ADD(v, m, CONDITION_SETTING_DIFFERS, .flag = "auto-restore", .other = restores->name);
    }
}

static void check_quotas(const struct verdict_input *in, struct verdict *v)
{
    const struct verdict_member *least = NULL;

    EACH_MEMBER(m, in)
        if (m->report != NULL && m->report->quota_bytes > 0 &&
            (least == NULL || m->report->quota_bytes < least->report->quota_bytes))
            least = m;
    EACH_MEMBER(m, in) {
        if (least == NULL || m->report == NULL || m->report->quota_bytes == REPORT_UNKNOWN ||
            m->report->quota_bytes == least->report->quota_bytes)
            continue;
        VERDICT_ADD(v, least, CONDITION_QUOTA_DIFFERS, .count = verdict_number(v, least->report->quota_bytes),
                    .other = m->name);
        return;
    }
}

/* --- the verdict ------------------------------------------------------------------------------ */

void verdict_make(const struct verdict_input *in, struct verdict *v)
{
    size_t up = 0;
    bool serves, is_sound = true;

    v->installation = in->installation;
    v->level = v->level ?: LEVEL_GOOD;
    EACH_MEMBER(m, in) {
        if (m->report == NULL)
            continue;
        check_causes(in, m, v);
        is_sound &= verdict_check_restart(m, v);
    }
    is_sound &= verdict_check_links(in, v);
    serves = check_quorum(in, v);
    for (size_t i = 0; i < in->alarm_count; i++)
        check_alarm(in, &in->alarms[i], v);
    EACH_MEMBER(m, in) {
        up += m->is_up;
        v->may_lag |= in->member_count > 1 && is_out_of_space(m);
        check_service(in, m, serves, v);
    }
    if (!serves || !verdict_check_proofs(in, v) || !is_sound) {
        v->may_fail = 0;
        v->can_fail_over = false;
    }
    EACH_MEMBER(m, in) {
        if (m->report == NULL)
            continue;
        check_data(in, m, v);
        verdict_check_resources(in, m, v);
        check_settings(m, m->report, v);
    }
    check_agreement(in, v);
    check_quotas(in, v);
    verdict_check_backup(in, v);
    EACH_MEMBER(m, in)
        if (m->report != NULL)
            verdict_check_clients(in, m, v);
    if (up < 2 && in->member_count > 1)
        v->data = REPORT_DATA_UNKNOWN; /* nothing to compare with; the members that are down are findings already */
    else if (v->may_lag && v->data != REPORT_DATA_DIFFERENT)
        v->data = REPORT_DATA_UNKNOWN; /* the last comparison says nothing of the writes that a full member lacks */
    else if (v->data == REPORT_DATA_UNKNOWN)
        VERDICT_ADD(v, NULL, CONDITION_DATA_UNVERIFIED);
    else if (v->data == REPORT_DATA_PARTIAL)
        VERDICT_ADD(v, NULL, CONDITION_DATA_PARTIAL);
}

static float higher(float a, float b)
{
    return a > b ? a : b;
}

struct hour_sample verdict_load(const struct verdict_input *in)
{
    const struct verdict_member *leader = verdict_leader(in);
    struct hour_sample unknown, sum;
    bool is_complete = true;

    for (size_t i = 0; i < HOUR_COUNTERS; i++)
        unknown.per_second[i] = -1;
    for (size_t i = 0; i < HOUR_TIMES; i++)
        unknown.median_ms[i] = unknown.slowest_ms[i] = -1;
    if (leader != NULL && leader->report != NULL && leader->report->has_sample)
        unknown.per_second[HOUR_WRITES] = leader->report->sample.per_second[HOUR_WRITES];
    sum = unknown;
    sum.per_second[HOUR_READS] = sum.per_second[HOUR_EVENTS] = 0;
    for (size_t i = 0; i < in->member_count; i++) {
        const struct report *r = in->members[i].report;

        if (r == NULL || !r->has_sample) {
            is_complete = is_complete && !in->members[i].is_up;
            continue;
        }
        sum.per_second[HOUR_READS] += r->sample.per_second[HOUR_READS];
        sum.per_second[HOUR_EVENTS] += r->sample.per_second[HOUR_EVENTS];
        for (size_t t = 0; t < HOUR_TIMES; t++) {
            sum.median_ms[t] = higher(sum.median_ms[t], r->sample.median_ms[t]);
            sum.slowest_ms[t] = higher(sum.slowest_ms[t], r->sample.slowest_ms[t]);
        }
    }
    return is_complete ? sum : unknown;
}
