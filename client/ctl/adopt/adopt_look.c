#include <inttypes.h>
#include <stdio.h>

#include "client/ctl/adopt/adopt.h"

enum {
    BEHIND_MAX = 1000,      /* entries: who has much to do is always a few behind */
    OLDEST_MINOR = 6,       /* 3.6: an older one does not say of which revision its hash is; */
    OLDEST_MINOR_ALONE = 5, /* there is nobody to compare with */
    SETTLE_MS = 30 * 1000,
    PAUSE_MS = 500,
};

/* The member that stops next is not the one to ask. */
static void talk_to_all(struct ctl *c, const Etcdserverpb__MemberListResponse *m)
{
    const char *all = "";

    for (size_t i = 0; i < m->n_members; i++) {
        if (m->members[i]->n_clienturls > 0)
            all = ctl_text(c, "%s%s%s", all, *all == '\0' ? "" : ",", m->members[i]->clienturls[0]);
    }
    if (*all == '\0' || strcmp(all, line_text(&c->line, "endpoints")) == 0)
        return;
    orlop_client_free(c->client);
    c->client = NULL;
    (void)line_set(&c->line, "discovery-srv", NULL);
    (void)line_set(&c->line, "endpoints", all);
}

void adopt_look(struct adopt *a)
{
    struct ctl *c = a->c;
    const Etcdserverpb__MemberListResponse *m =
        ctl_call(c, orlop_members(ctl_client(c)), &etcdserverpb__member_list_response__descriptor);

    a->count = m->n_members;
    a->members = arena_zalloc(&c->arena, (a->count + 1) * sizeof *a->members);
    for (size_t i = 0; i < a->count; i++) {
        doctor_admit(c, m->members[i], &a->members[i]);
        a->members[i].name = adopt_word(c, a->members[i].name);
    }
    talk_to_all(c, m);
    doctor_ask(c, a->members, a->count);
    for (size_t i = 0; i < a->count; i++) {
        a->members[i].kind = doctor_kind(c, &a->members[i]);
        a->members[i].settings = doctor_settings(c, &a->members[i]);
    }
}

struct patient *adopt_member(const struct adopt *a, uint64_t id)
{
    struct patient *p = a->members;

    while (p < a->members + a->count && p->member->id != id)
        p++;
    if (p == a->members + a->count)
        ctl_fail(CTL_ERROR, "member %" PRIx64 " is no longer in the cluster; check `orlopctl member list`", id);
    return p;
}

bool adopt_leads(const struct patient *p)
{
    return p->status != NULL && p->status->leader == p->member->id;
}

uint64_t adopt_behind(const struct adopt *a, const struct patient *p)
{
    uint64_t newest = p->status == NULL ? 0 : p->status->raftappliedindex, own = newest;

    for (size_t i = 0; i < a->count; i++) {
        const Etcdserverpb__StatusResponse *s = a->members[i].status;

        newest = s != NULL && s->raftappliedindex > newest ? s->raftappliedindex : newest;
    }
    return newest - own;
}

/* --- what forbids a step ---------------------------------------------------------------------- */

static bool is_older(const char *version, int than)
{
    int major = 0, minor = 0;

    return sscanf(version, "%d.%d", &major, &minor) == 2 && (major < 3 || (major == 3 && minor < than));
}

/* Every member lists the alarms of all, as "memberID:1234 alarm:CORRUPT". */
static bool is_corrupt_alarm_of(const char *error, const struct patient *p)
{
    char id[32];

    snprintf(id, sizeof id, "memberID:%" PRIu64 " ", p->member->id);
    return strstr(error, id) != NULL && strstr(error, "alarm:CORRUPT") != NULL;
}

bool adopt_is_corrupt(const struct adopt *a, const struct patient *p)
{
    for (const struct patient *other = a->members; other < a->members + a->count; other++) {
        for (size_t i = 0; other != p && other->status != NULL && i < other->status->n_errors; i++) {
            if (is_corrupt_alarm_of(other->status->errors[i], p))
                return true;
        }
    }
    return false;
}

/* A rollback of `but` replaces its data, so its CORRUPT alarm is no obstacle. NULL: there is no other alarm. */
static const char *alarm_at(const struct adopt *a, const struct patient *p, const struct patient *but)
{
    for (size_t i = 0; i < p->status->n_errors; i++) {
        if (!a->goes_back || but == NULL || !is_corrupt_alarm_of(p->status->errors[i], but))
            return p->status->errors[i];
    }
    return NULL;
}

/* NULL: nothing. */
static const char *trouble_of(struct adopt *a, const struct patient *p, const struct patient *but)
{
    const Etcdserverpb__StatusResponse *s = p->status;
    int oldest = a->count == 1 ? OLDEST_MINOR_ALONE : OLDEST_MINOR;

    if (*p->endpoint == '\0')
        return ctl_text(a->c, "has not been started yet. Start it, or run: orlopctl member remove %" PRIx64,
                        p->member->id);
    if (s == NULL)
        return ctl_text(a->c, "does not respond: %s", p->why);
    if (s->header->member_id != p->member->id)
        return ctl_text(a->c, "is not the member that responds at %s", p->endpoint);
    if (s->leader == 0)
        return "has no leader";
    if (alarm_at(a, p, but) != NULL)
        return ctl_text(a->c, "has an alarm: %s", alarm_at(a, p, but));
    if (adopt_behind(a, p) > BEHIND_MAX)
        return ctl_text(a->c, "is %" PRIu64 " entries behind", adopt_behind(a, p));
    if (s->downgradeinfo != NULL && s->downgradeinfo->enabled && !a->goes_back)
        return "is in a downgrade; end it with `orlopctl downgrade cancel`";
    if (p->kind == PATIENT_UNKNOWN)
        return ctl_text(a->c, "does not serve HTTP at %s, so adopt cannot tell whether it runs etcd or orlop",
                        p->endpoint);
    if (is_older(s->version, oldest))
        return ctl_text(a->c, "runs version %s; upgrade the cluster to etcd 3.%d first", s->version, oldest);
    return NULL;
}

bool adopt_is_well(struct adopt *a, const struct patient *but)
{
    for (const struct patient *p = a->members; p < a->members + a->count; p++) {
        if (p != but && trouble_of(a, p, but) != NULL)
            return false;
    }
    return true;
}

void adopt_tell_trouble(struct adopt *a, const struct patient *but)
{
    for (const struct patient *p = a->members; p < a->members + a->count; p++) {
        const char *trouble = p == but ? NULL : trouble_of(a, p, but);

        if (trouble != NULL)
            printf("%s %s.\n", p->name, trouble);
        if (p != but && p->kind == PATIENT_ORLOP && adopt_is_corrupt(a, p))
            printf("%s has different data than the other members. Replace it with a new etcd member: orlopctl adopt "
                   "--back %s\n",
                   p->name, p->name);
    }
}

void adopt_settle(struct adopt *a)
{
    int64_t until_ms = ctl_now_ms() + SETTLE_MS;

    for (;;) {
        adopt_look(a);
        if (adopt_is_well(a, NULL))
            return;
        if (ctl_now_ms() > until_ms)
            break;
        (void)ctl_next(a->c, NULL, NULL, PAUSE_MS);
    }
    adopt_tell_trouble(a, NULL);
    ctl_fail(CTL_ERROR, "stopped because the cluster is not healthy; run this command again when it is");
}
