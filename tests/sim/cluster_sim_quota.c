/* The quota: its alarm clears itself, an operator's alarm stays, and history makes room only near the quota. */
#include <inttypes.h>

#include "base/min.h"
#include "server/node/node_alarms.h"
#include "tests/sim/cluster_sim.h"

enum {
    OPERATOR_WAITS_US = (NOSPACE_CLEARS_AFTER_MS + 3000) * 1000, /* before an operator's alarm is disarmed */
    CLEAR_DUE_US = NOSPACE_CLEARS_AFTER_MS * 1100,               /* by a clock that may be slow */
    OVERDUE_US_MAX = 500000,
    TURN_US_MAX = 100000, /* that counts between two turns: a longer gap is a pause */
};

bool cs_quota_compacts(const struct cs *s)
{
    return s->options.quota_bytes != 0 && s->options.quota_bytes % 3 == 0;
}

enum operator_kind { DISARMS_AT_ONCE, SETS_ALARMS, IS_AWAY, OPERATOR_KINDS };

static enum operator_kind operator_of(const struct cs *s)
{
    return (enum operator_kind)(s->options.quota_bytes / 3 % OPERATOR_KINDS);
}

/* --- the operator ----------------------------------------------------------------------------- */

static const struct alarm *find_alarm(const struct cluster_info *c, bool by_quota)
{
    for (size_t i = 0; i < c->alarm_count; i++)
        if (c->alarms[i].by_quota == by_quota)
            return &c->alarms[i];
    return NULL;
}

/* The first alarm, while the quota still has room. */
bool cs_quota_operator_intervenes(struct cs *s)
{
    return operator_of(s) == SETS_ALARMS && s->model.operator_alarm_us == 0 && tape_draw(&s->tape, TAPE_LOAD, 50) == 49;
}

bool cs_quota_operator_acts(struct cs *s, const struct cluster_info *c)
{
    if (operator_of(s) != SETS_ALARMS)
        return operator_of(s) == DISARMS_AT_ONCE;
    if (find_alarm(c, false) != NULL)
        return s->now_us > s->model.operator_alarm_us + OPERATOR_WAITS_US;
    return tape_draw(&s->tape, TAPE_LOAD, 4) == 3;
}

/* An operator who sets an alarm uses the ID of the quota's, if there is one. */
struct bytes cs_quota_alarm_request(struct cs *s, const struct cluster_info *c, struct arena *arena)
{
    Etcdserverpb__AlarmRequest q = ETCDSERVERPB__ALARM_REQUEST__INIT;
    const struct alarm *own = find_alarm(c, false), *alarm = own != NULL ? own : find_alarm(c, true);

    q.action = operator_of(s) == SETS_ALARMS && own == NULL ? ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE
                                                            : ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
    q.alarm = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    q.memberid = alarm == NULL ? 1 : alarm->member_id;
    return pb_encode_arena(&q.base, arena);
}

/* --- the model -------------------------------------------------------------------------------- */

static void activate(struct cs *s, uint64_t member_id, bool by_quota)
{
    struct cs_model *m = &s->model;

    if (!by_quota) {
        u64_map_remove(&m->quota_alarms, member_id);
        m->operator_alarm_us = s->now_us;
    } else if (u64_map_get(&m->alarms, member_id) == NULL) {
        CS_CHECK(s, "S7 quota", !cs_quota_compacts(s) || m->live_bytes_max > s->options.quota_bytes / 2,
                 "history raises an alarm although it could be compacted");
        u64_map_set(&m->quota_alarms, member_id, m);
    }
    u64_map_set(&m->alarms, member_id, m);
    cs_cover(s, CS_COVER_ALARMS);
}

static void deactivate(struct cs *s, uint64_t member_id, bool by_quota)
{
    const bool was_quotas = u64_map_remove(&s->model.quota_alarms, member_id) != NULL;

    if (u64_map_remove(&s->model.alarms, member_id) == NULL)
        return;
    CS_CHECK(s, "S7 quota", was_quotas || !by_quota, "the leader disarms the operator's alarm of %" PRIx64, member_id);
    cs_cover(s, by_quota ? CS_COVER_ALARMS_CLEARED : CS_COVER_DISARMED);
}

void cs_quota_alarm_entry(struct cs *s, const Etcdserverpb__AlarmRequest *q, bool by_quota)
{
    CS_CHECK(s, "S3 alarm", q->alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE, "somebody raises alarm %d", (int)q->alarm);
    if (q->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE)
        activate(s, q->memberid, by_quota);
    else
        deactivate(s, q->memberid, by_quota);
}

bool cs_quota_explains_compaction(struct cs *s)
{
    if (!cs_quota_compacts(s) || s->model.db_bytes_max <= s->options.quota_bytes / 2)
        return false;
    cs_cover(s, CS_COVER_QUOTA_COMPACTIONS);
    return true;
}

/* --- the members ------------------------------------------------------------------------------ */

void cs_quota_compare(const struct cs_member *m, const struct cs_commit *commit)
{
    const struct cluster_info *c = node_cluster(m->node);
    uint32_t by_quota = 0;

    for (size_t i = 0; i < c->alarm_count; i++)
        by_quota += c->alarms[i].by_quota;
    CS_CHECK(m->sim, "S3 alarm", c->alarm_count == commit->alarms && by_quota == commit->quota_alarms,
             "%s shows %zu alarms, %u of them the quota's, not %u and %u", m->name, c->alarm_count, by_quota,
             commit->alarms, commit->quota_alarms);
}

/* A removed leader can propose nothing until it stops. */
static bool leads_with_room(const struct cs_member *m, const struct raft_status *raft)
{
    return raft->role == RAFT_LEADER && raft->transferee == 0 && node_is_ready(m->node) &&
           node_term(m->node) == raft->term && !cluster_info_was_removed(node_cluster(m->node), m->id) &&
           kv_view_db_bytes(node_view(m->node)) < m->sim->options.quota_bytes / 8 * 7;
}

/* Counts only the time in which the member runs; once the alarm is due, only the time in which its whole log is
 * applied. */
void cs_quota_turn(struct cs_member *m)
{
    struct cs *s = m->sim;
    const struct kv_view *view = node_view(m->node);
    const int64_t db_bytes = kv_view_db_bytes(view), live_bytes = kv_view_db_bytes_in_use(view);
    const uint64_t gap_us = min_u64(s->now_us - m->quota.turn_us, TURN_US_MAX);
    struct raft_status raft;

    s->model.db_bytes_max = db_bytes > s->model.db_bytes_max ? db_bytes : s->model.db_bytes_max;
    s->model.live_bytes_max = live_bytes > s->model.live_bytes_max ? live_bytes : s->model.live_bytes_max;
    m->quota.turn_us = s->now_us;
    node_raft_status(m->node, &raft);
    if (!leads_with_room(m, &raft) || find_alarm(node_cluster(m->node), true) == NULL)
        m->quota.room_us = 0;
    else if (m->quota.room_us < CLEAR_DUE_US || kv_view_applied_index(view) == raft.last_index)
        m->quota.room_us += gap_us;
    CS_CHECK(s, "LV quota", m->quota.room_us < CLEAR_DUE_US + OVERDUE_US_MAX,
             "%s leaves the alarm although the quota has room", m->name);
}
