/* The servers of a managed cluster, as their peer ports show them. Those respond without a quorum or data too. */
#include <stdlib.h>
#include <sys/statvfs.h>

#include "admin/kept/kept.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/doctor/doctor.h"
#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/host/members.h"
#include "server/dir/layout.h"

enum { CLOCK_WRONG_S = 86400, START_BYTES_MIN = 1 << 20 };

struct site {
    struct doctor *d;
    struct managed m;
    struct survey_site *out;
    uint64_t cluster_id; /* of the members that share this host's state */
};

static const char *or_null(const char *text)
{
    return *text == '\0' ? NULL : text;
}

/* A guest's request ignores the dates of certificates. */
static void survey_clock(struct site *s, const struct managed_member *one)
{
    struct ctl *c = s->d->c;
    const struct http_request request = {.path = "/version",
                                         .to_peer_url = true,
                                         .server_name = JOIN_SERVER_NAME,
                                         .ca_digest = issue_inspect(&c->arena, s->m.shared.peer_ca, NULL).sha256};
    struct http_facts facts;
    struct buf page = {0};

    if (http_send(c, one->peer_url, &request, &page, &facts) == NULL &&
        llabs(facts.now_s - clock_unix_s()) > CLOCK_WRONG_S) {
        s->out->clock_owner = one->name;
        s->out->own_time = local_time(c, clock_unix_s());
        s->out->its_time = local_time(c, facts.now_s);
    }
    buf_deinit(&page);
}

static const char **absent_servers(struct site *s)
{
    struct buf names = {0};

    SHARED_EACH(e, &s->m.shared, SHARED_ABSENT)
        if (server_is_absent(&s->m.shared, e))
            buf_printf(&names, "%s\n", shared_name(e));
    return (const char **)text_split(s->m.arena, arena_take_text(s->m.arena, &names), "\n");
}

/* This host's own member comes first. */
static void survey_server(struct site *s, const struct managed_member *one)
{
    const struct member_reply r = members_ask(s->d->c, &s->m, one->peer_url, MANAGED_MERGE_PATH);
    struct survey_site *out = s->out;
    struct survey_server *server = &out->servers[out->count];

    if (out->count++ == 0)
        out->own = (struct survey_own_member){.serves = r.serves,
                                              .responds = r.status != 0,
                                              .is_unreachable = r.is_unreachable,
                                              .is_restored = r.said.verdict == MANAGED_REPLACED};
    if (s->cluster_id == 0 && r.error == NULL)
        s->cluster_id = r.said.cluster_id;
    out->serving += r.serves && !r.said.cannot_store;
    out->with_data += r.error == NULL && r.said.member_id != 0;
    *server = (struct survey_server){.name = one->name,
                                     .peer_url = one->peer_url,
                                     .store_problem = or_null(r.said.store_problem),
                                     .restart_problem = or_null(r.said.restart_problem),
                                     .awaits_restart = r.said.awaits_restart,
                                     .has_own_settings = settings_are_corrected(&s->m.shared, one->name),
                                     .serves_second_cluster = r.said.verdict == MANAGED_FOREIGN && r.said.serves};
    /* A stopped member that has missed a restore follows it at its next start. */
    if (r.said.verdict == MANAGED_LEFT || (r.said.verdict == MANAGED_REPLACED && !out->own.is_unreachable))
        out->own.refusal = r.error;
    else if (r.status == 0 && !r.is_unreachable)
        survey_clock(s, one);
}

static bool is_listed(const struct site *s, const struct managed_message *said)
{
    DOCTOR_EACH(p, s->d)
        if (p->member->id == said->member_id && said->cluster_id == s->cluster_id)
            return true;
    return false;
}

/* Nobody dials the servers that a recovery has left behind. */
static const char **serving_former_servers(struct site *s)
{
    struct variables urls = {s->m.arena, NULL};
    struct buf serving = {0};

    SHARED_EACH(e, &s->m.shared, SHARED_SERVER)
        variables_set(&urls, e->value, server_url(&s->m.shared, shared_name(e)));
    for (const struct managed_member *old = managed_members(urls.arena, s->m.shared.predecessors); old->name != NULL;
         old++)
        variables_set(&urls, old->peer_url, old->peer_url);
    MEMBERS_EACH(one, &s->m)
        variables_set(&urls, one->peer_url, "");
    VARIABLES_EACH(e, &urls, "") {
        const struct member_reply r = members_probe(s->d->c, &s->m, e->value);

        if (r.said.serves && !is_listed(s, &r.said))
            buf_printf(&serving, "%s\n", e->value);
    }
    return (const char **)text_split(s->m.arena, arena_take_text(s->m.arena, &serving), "\n");
}

static bool is_copy(const struct site *s)
{
    return managed_has_moved(&s->m) &&
           strcmp(members_probe(s->d->c, &s->m, managed_member_url(&s->m.shared, s->m.name)).name, s->m.name) == 0;
}

/* On a full disk, the member may not get far enough to note its failure. */
static const char *full_disk(const struct managed *m)
{
    struct statvfs disk;

    if (statvfs(m->data_dir, &disk) != 0 || disk.f_blocks == 0 ||
        (uint64_t)disk.f_bavail * disk.f_frsize >= START_BYTES_MIN)
        return NULL;
    return text_printf(m->arena, "the disk of %s is full", m->data_dir);
}

/* An activity that has ended during the survey still explains the requests that got no response. */
static void survey_activity(const struct site *s, struct survey_own_member *own)
{
    const struct activity now = activity_read(s->m.arena, s->m.dir);
    const bool has_ended = now.id == CONDITION_NONE && *now.failure.message == '\0';
    const struct activity *shown = has_ended ? &s->d->first_activity : &now;

    own->activity = shown->id;
    own->waits_for = shown->waits_for;
    own->percent = shown->percent;
    if (own->responds)
        return;
    own->failure = or_null(now.failure.reason ?: now.failure.message) ?: full_disk(&s->m);
    own->damage = now.failure.damage;
}

static bool runs_without_address(const struct site *s)
{
    const char *dialled = local_dial_address(s->d->c, &s->m);

    return strcmp(dialled, s->m.address) != 0 && address_listens(managed_url(s->m.arena, dialled, MANAGED_CLIENT_PORT));
}

static bool has_set_data_aside(const char *data_dir)
{
    struct report_kept kept = {0};

    kept_find_of_member(&kept, data_dir, "", clock_unix_ms());
    for (size_t i = 0; i < kept.count; i++)
        if (strstr(kept.items[i].path, "/" DIR_KEPT_BY_AUTO_JOIN) != NULL)
            return true;
    return false;
}

static void survey_own_member(const struct site *s, struct survey_own_member *own)
{
    own->address = s->m.address;
    own->data_dir = s->m.data_dir;
    own->backup_place = managed_backup_of(&s->m).place;
    own->is_dismissed = managed_is_dismissed(&s->m);
    own->is_sole_copy = managed_is_refused_sole_copy(&s->m);
    own->is_copy = !own->serves && is_copy(s);
    own->has_moved = managed_has_moved(&s->m);
    own->has_data = local_exists(managed_data_path(&s->m, DIR_KV_CURRENT_PATH));
    own->has_set_data_aside = !own->has_data && has_set_data_aside(s->m.data_dir);
    own->runs_without_address = runs_without_address(s);
    own->listens_for_clients =
        own->is_unreachable && address_listens(managed_url(s->m.arena, s->m.address, MANAGED_CLIENT_PORT));
    survey_activity(s, own);
}

void doctor_survey_servers(struct doctor *d)
{
    struct site s = {.d = d, .m = *d->c->managed, .out = &d->survey.site};
    const struct managed_member *members;
    size_t count = 0;

    s.m.shared = shared_copy(s.m.arena, &s.m.shared);
    members = managed_members(s.m.arena, managed_members_with_self(&s.m));
    while (members[count].name != NULL)
        count++;
    s.out->servers = arena_alloc(s.m.arena, count * sizeof *s.out->servers);
    for (size_t i = 0; i < count; i++)
        survey_server(&s, &members[i]);
    s.out->absent = absent_servers(&s);
    survey_own_member(&s, &s.out->own);
    if (!s.out->own.is_copy)
        s.out->former_urls = serving_former_servers(&s);
}
