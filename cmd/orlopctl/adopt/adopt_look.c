#include <inttypes.h>
#include <stdio.h>

#include "base/version.h"
#include "cmd/orlopctl/adopt/adopt.h"

enum {
    OLDEST_MINOR = 6,       /* before etcd 3.6, HashKV does not return the revision that it covers */
    OLDEST_MINOR_ALONE = 5, /* a single member needs no comparison */
    SETTLE_MS = 30 * 1000,
    PAUSE_MS = 500,
};

/* Any member may be the next to stop, so the client uses all of them. */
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
        probe_init(c, m->members[i], &a->members[i]);
        a->members[i].name = adopt_word(c, a->members[i].name);
    }
    talk_to_all(c, m);
    probe_status(c, a->members, a->count);
    for (size_t i = 0; i < a->count; i++) {
        a->members[i].kind = probe_find_kind(c, &a->members[i]);
        a->members[i].vars = a->members[i].status == NULL ? "" : probe_page(c, &a->members[i], "/debug/vars");
    }
}

struct probe *adopt_member(const struct adopt *a, uint64_t id)
{
    struct probe *p = a->members;

    while (p < a->members + a->count && p->member->id != id)
        p++;
    if (p == a->members + a->count)
        ctl_fail(CTL_ERROR, "member %" PRIx64 " is no longer in the cluster; check `orlopctl member list`", id);
    return p;
}

bool adopt_leads(const struct probe *p)
{
    return p->status != NULL && p->status->leader == p->member->id;
}

uint64_t adopt_behind(const struct adopt *a, const struct probe *p)
{
    return probe_lag(a->members, a->count, p);
}

/* --- what forbids a step ---------------------------------------------------------------------- */

static bool is_older(const char *version, int than)
{
    int major = 0, minor = 0;

    return sscanf(version, "%d.%d", &major, &minor) == 2 && (major < 3 || (major == 3 && minor < than));
}

/* The import refuses the data of such an etcd. */
static bool is_too_new(const char *version)
{
    unsigned major, minor, own_major, own_minor;

    return version_parse(version, &major, &minor) && version_parse(ETCD_VERSION, &own_major, &own_minor) &&
           (major > own_major || (major == own_major && minor > own_minor));
}

bool adopt_is_corrupt(const struct adopt *a, const struct probe *p)
{
    const struct verdict_input in = probe_input(a->c, a->members, a->count);

    for (size_t i = 0; i < in.alarm_count; i++)
        if (in.alarms[i].is_corrupt && in.alarms[i].member == p->member->id)
            return a->count > 1 || in.members[0].id != p->member->id;
    return false;
}

/* What forbids a step although the member is healthy; NULL: nothing. */
static const char *obstacle_of(struct adopt *a, const struct probe *p)
{
    const Etcdserverpb__StatusResponse *s = p->status;
    const int oldest = a->count == 1 ? OLDEST_MINOR_ALONE : OLDEST_MINOR;

    if (*p->endpoint == '\0')
        return ctl_text(a->c, "must be started, or removed with: orlopctl member remove %" PRIx64, p->member->id);
    if (s == NULL)
        return NULL;
    if (s->downgradeinfo != NULL && s->downgradeinfo->enabled && !a->goes_back)
        return "is in a downgrade; end it with `orlopctl downgrade cancel`";
    if (p->kind == PROBE_UNKNOWN)
        return ctl_text(a->c,
                        "does not serve HTTP at %s, so adopt cannot tell whether it runs etcd or orlop; if it has "
                        "--listen-client-http-urls, restart it without that flag",
                        p->endpoint);
    if (is_older(s->version, oldest))
        return ctl_text(a->c, "runs version %s; upgrade the cluster to etcd 3.%d first", s->version, oldest);
    if (!a->goes_back && is_too_new(s->version))
        return ctl_text(a->c, "runs version %s, whose data orlop cannot read; downgrade the cluster to etcd %s first",
                        s->version, ETCD_VERSION_SHORT);
    return NULL;
}

/* `but` is about to be stopped, or is stopped already. Its rollback replaces its data, and so ends its CORRUPT alarm. */
static bool forbids_step(const struct adopt *a, const struct verdict_finding *f, const struct probe *but)
{
    const bool is_its_own = but != NULL && f->member == but->member->id;

    if (f->topic == TOPIC_ALARM)
        return !(is_its_own && a->goes_back && strcmp(f->code, "alarm_corrupt") == 0);
    return f->topic == TOPIC_SERVICE && f->level >= LEVEL_WARN && !is_its_own && (but == NULL || a->count > 1);
}

struct verdict adopt_judge(const struct adopt *a)
{
    const struct verdict_input in = probe_input(a->c, a->members, a->count);
    struct verdict v = {.arena = &a->c->arena};

    verdict_make(&in, &v);
    return v;
}

const char *adopt_trouble(struct adopt *a, const struct probe *but)
{
    const char *all = "";

    for (const struct verdict_finding *f = adopt_judge(a).findings; f != NULL; f = f->next)
        if (forbids_step(a, f, but))
            all = ctl_text(a->c, "%s%s%s%s.\n", all, f->who ?: "", f->who == NULL ? "" : ": ", f->text);
    for (const struct probe *p = a->members; p < a->members + a->count; p++) {
        if (p != but && obstacle_of(a, p) != NULL)
            all = ctl_text(a->c, "%s%s %s.\n", all, p->name, obstacle_of(a, p));
        if (p != but && p->kind == PROBE_ORLOP && adopt_is_corrupt(a, p))
            all = ctl_text(a->c,
                           "%s%s has different data than the other members. Replace it with a new etcd member: "
                           "orlopctl adopt --back %s\n",
                           all, p->name, p->name);
    }
    return all;
}

void adopt_settle(struct adopt *a)
{
    int64_t until_ms = ctl_now_ms() + SETTLE_MS;

    for (;;) {
        adopt_look(a);
        if (*adopt_trouble(a, NULL) == '\0')
            return;
        if (ctl_now_ms() > until_ms)
            break;
        (void)ctl_next(a->c, NULL, NULL, PAUSE_MS);
    }
    fputs(adopt_trouble(a, NULL), stdout);
    ctl_fail(CTL_ERROR, "stopped because the cluster is not healthy; run this command again when it is");
}
