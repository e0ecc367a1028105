#include "server/node/node_alarms.h"

#include "base/mutant.h"
#include "server/node/health/node_readiness.h"
#include "server/node/node_private.h"

enum { CLEAR_RETRY_MS = 50 };

struct alarms {
    struct cluster_info *logged; /* the alarms that the log output has told of */
    struct own_request raise, clear;
    uint64_t clear_ms;      /* when an alarm is due to be disarmed; 0: it is not */
    bool clear_due;         /* that time has come */
    uint64_t barrier_index; /* no alarm request lies behind it in the log; 0: unknown */
    bool proposal_seen;     /* of an alarm request, since the barrier was set */
};

static struct alarms *alarms_of(const struct node *n)
{
    return n->parts[PART_ALARMS];
}

static const struct alarm *find(const struct cluster_info *c, struct alarm alarm)
{
    for (size_t i = 0; i < c->alarm_count; i++)
        if (c->alarms[i].member_id == alarm.member_id && c->alarms[i].type == alarm.type)
            return &c->alarms[i];
    return NULL;
}

bool node_alarm_active(const struct node *n, uint32_t type)
{
    for (size_t i = 0; i < n->cluster->alarm_count; i++)
        if (n->cluster->alarms[i].type == type)
            return true;
    return false;
}

const struct alarm *node_alarms(const struct node *n, struct arena *arena, size_t *count)
{
    const struct cluster_info *c = n->cluster;
    const struct alarm own = {.member_id = n->o.member_id, .type = ALARM_NOSPACE};
    /* A client that the quota has just refused must find the alarm, although it may not be committed yet. */
    const bool rejects_writes =
        (node_disk(n).level >= DISK_FULL && node_others_room(n) == OTHERS_LACK_ROOM) || alarms_of(n)->raise.in_flight;
    struct alarm *all;

    *count = c->alarm_count;
    if (!rejects_writes || find(c, own) != NULL)
        return c->alarms;
    all = arena_alloc(arena, (c->alarm_count + 1) * sizeof *all);
    for (size_t i = 0; i < c->alarm_count; i++)
        all[i] = c->alarms[i];
    all[(*count)++] = own;
    return all;
}

/* --- the log ---------------------------------------------------------------------------------- */

static const char *type_name(uint32_t type)
{
    return type == ALARM_NOSPACE ? "NOSPACE" : type == ALARM_CORRUPT ? "CORRUPT" : "UNKNOWN";
}

static void log_active(const struct node *n, const char *message, const struct alarm *a)
{
    log_warn(n->o.logger, message, F_STR("alarm", type_name(a->type)), F_ID("from", a->member_id),
             F_STR("until", a->by_quota ? "the quota has room again" : "an operator runs alarm disarm"));
}

static void log_changes(const struct node *n, const struct cluster_info *before)
{
    for (size_t i = 0; i < n->cluster->alarm_count; i++) {
        const struct alarm *a = &n->cluster->alarms[i], *old = find(before, *a);

        if (old == NULL || old->by_quota != a->by_quota)
            log_active(n, "alarm raised", a);
    }
    for (size_t i = 0; i < before->alarm_count; i++)
        if (find(n->cluster, before->alarms[i]) == NULL)
            log_info(n->o.logger, "alarm disarmed", F_STR("alarm", type_name(before->alarms[i].type)),
                     F_ID("from", before->alarms[i].member_id), F_UINT("alarms-left", n->cluster->alarm_count));
}

/* --- raising and disarming -------------------------------------------------------------------- */

static void propose(struct node *n, struct own_request *r, Etcdserverpb__AlarmRequest__AlarmAction action,
                    struct alarm alarm)
{
    Etcdserverpb__AlarmRequest q = ETCDSERVERPB__ALARM_REQUEST__INIT;

    q.action = action;
    q.memberid = alarm.member_id;
    q.alarm = (Etcdserverpb__AlarmType)alarm.type;
    r->request.by_quota = alarm.type == ALARM_NOSPACE;
    node_propose_own(n, r, REQUEST_ALARM, &q.base);
}

void node_raise_nospace(struct node *n)
{
    struct own_request *raise = &alarms_of(n)->raise;

    if (raise->in_flight || node_alarm_active(n, ALARM_NOSPACE))
        return;
    propose(n, raise, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE,
            (struct alarm){.member_id = n->o.member_id, .type = ALARM_NOSPACE});
    if (raise->in_flight)
        log_warn(n->o.logger, "message exceeded backend quota; raising alarm",
                 F_INT("quota-size-bytes", n->o.quota_bytes), F_INT("db-size-bytes", kv_view_db_bytes(n->view)),
                 F_INT("live-bytes", kv_view_db_bytes_in_use(n->view)));
}

static bool cause_is_gone(const struct node *n, const struct alarm *a)
{
    if (a->type == ALARM_CORRUPT)
        return cluster_info_was_removed(n->cluster, a->member_id);
    return (a->by_quota || MUTANT(ALARM_OF_OPERATOR_CLEARED)) && node_quota_has_room(n);
}

/* NULL: none, or this member may not clear it now. */
static const struct alarm *clearable_alarm(const struct node *n)
{
    if (n->life != LIFE_READY || n->status.role != RAFT_LEADER || n->status.transferee != 0 ||
        node_term(n) != n->status.term)
        return NULL;
    for (size_t i = 0; i < n->cluster->alarm_count; i++)
        if (cause_is_gone(n, &n->cluster->alarms[i]))
            return &n->cluster->alarms[i];
    return NULL;
}

void node_alarms_see_proposal(struct node *n, struct bytes entry)
{
    if (request_is_alarm(entry))
        alarms_of(n)->proposal_seen = true;
}

/* An alarm request that is not applied yet may be an operator's, which takes the alarm over. Disarming cannot depend on
 * that when it is applied, because etcd and older releases would apply it differently. So it waits behind them all. */
static bool alarm_requests_are_applied(struct node *n)
{
    struct alarms *a = alarms_of(n);

    if (a->proposal_seen) { /* it is in the log by the next turn */
        a->proposal_seen = false;
        a->barrier_index = 0;
        return false;
    }
    if (a->barrier_index == 0)
        a->barrier_index = n->status.last_index;
    return kv_view_applied_index(n->view) >= a->barrier_index;
}

/* In the turn, so that no other proposal gets between the decision and the log. */
static void turn(struct node *n)
{
    struct alarms *a = alarms_of(n);
    const struct alarm *alarm = clearable_alarm(n);

    if (alarm == NULL) {
        a->clear_ms = a->barrier_index = 0;
        a->clear_due = a->proposal_seen = false;
        return;
    }
    if (a->clear_ms == 0)
        a->clear_ms = n->now_ms + NOSPACE_CLEARS_AFTER_MS;
    if (!a->clear_due)
        return;
    a->clear_due = false;
    a->clear_ms = n->now_ms + CLEAR_RETRY_MS;
    if (!alarm_requests_are_applied(n) || a->clear.in_flight || MUTANT(ALARM_NEVER_CLEARED))
        return;
    propose(n, &a->clear, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE, *alarm);
    if (a->clear.in_flight && alarm->type == ALARM_CORRUPT)
        log_info(n->o.logger, "the corrupt member was removed; disarming alarm", F_ID("from", alarm->member_id));
    else if (a->clear.in_flight)
        log_info(n->o.logger, "the quota has room again; disarming alarm", F_ID("from", alarm->member_id),
                 F_INT("quota-size-bytes", n->o.quota_bytes), F_INT("db-size-bytes", kv_view_db_bytes(n->view)));
}

/* --- the part --------------------------------------------------------------------------------- */

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    alarms_of(n)->clear.as_leader = true;
    alarms_of(n)->logged = cluster_info_ref(n->cluster);
    for (size_t i = 0; i < n->cluster->alarm_count; i++)
        log_active(n, "an alarm is active, so writes are rejected", &n->cluster->alarms[i]);
}

static void applied(struct node *n, const struct applied_run *run)
{
    struct alarms *a = alarms_of(n);

    (void)run;
    if (a->logged == n->cluster)
        return;
    log_changes(n, a->logged);
    cluster_info_unref(a->logged);
    a->logged = cluster_info_ref(n->cluster);
}

static void timeout(struct node *n)
{
    struct alarms *a = alarms_of(n);

    a->clear_due = a->clear_ms != 0 && n->now_ms >= a->clear_ms;
}

static uint64_t deadline_ms(const struct node *n)
{
    return alarms_of(n)->clear_ms == 0 || alarms_of(n)->clear_due ? UINT64_MAX : alarms_of(n)->clear_ms;
}

static void deinit(struct node *n)
{
    cluster_info_unref(alarms_of(n)->logged);
}

const struct node_part node_alarms_part = {
    .bytes = sizeof(struct alarms),
    .init = init,
    .applied = applied,
    .turn = turn,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .deinit = deinit,
};
