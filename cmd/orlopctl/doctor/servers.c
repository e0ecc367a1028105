/* The servers of a managed cluster, as their peer ports show them. Those respond without a quorum or data too. */
#include <stdlib.h>
#include <sys/statvfs.h>

#include "admin/managed/last_failure.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/doctor/doctor.h"
#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/host/members.h"
#include "server/dir/layout.h"

#define REJOIN       "run `orlopctl token create` on a server that works, and `orlopctl join TOKEN` here"
#define NOT_RUNNING  "the member on this host does not run"
#define START        "Run `systemctl start orlop`. If it stops again, `journalctl -u orlop` says why."
#define REMOVE_CAUSE "Remove that cause, and run `systemctl start orlop`."
#define GIVE_UP_DATA                                                                                                   \
    "To give up its data while the others have a quorum, run `orlopctl leave --force`, and then `orlopctl join "       \
    "TOKEN`."

enum { CLOCK_WRONG_S = 86400, START_BYTES_MIN = 1 << 20 };

struct site {
    struct doctor *d;
    struct managed m;
    const char *url;
    struct member_reply own;
    uint64_t cluster_id; /* of the members that share this host's state */
    size_t count, serving, with_data;
    const char *refusal; /* why a member does not share its state with this host; NULL: none refuses */
    const char *clock;   /* how a member's differs from this host's; NULL: none is far off */
};

void doctor_add_cause(struct doctor *d, const char *who, const char *text, const char *help)
{
    d->verdict.findings = NULL;
    doctor_add(d, VERDICT_BAD, VERDICT_SERVICE, who, text, help);
}

/* A guest's request ignores the dates of certificates. */
static void check_clock(struct site *s, const struct managed_member *one)
{
    struct ctl *c = s->d->c;
    const struct http_request request = {.path = "/version",
                                         .to_peer_url = true,
                                         .server_name = JOIN_SERVER_NAME,
                                         .ca_digest = issue_inspect(&c->arena, s->m.shared.peer_ca, NULL).sha256};
    struct http_facts facts;
    struct buf page = {0};

    if (http_send(c, one->peer_url, &request, &page, &facts) == NULL &&
        llabs(facts.now_s - clock_unix_s()) > CLOCK_WRONG_S)
        s->clock = ctl_text(c, "this host's clock says %s, and that of %s says %s", local_time(c, clock_unix_s()),
                            one->name, local_time(c, facts.now_s));
    buf_deinit(&page);
}

static void check_settings(struct site *s, const char *name, const struct managed_message *said)
{
    struct doctor *d = s->d;

    if (*said->store_problem != '\0')
        doctor_add(d, VERDICT_WARN, VERDICT_OTHER, name,
                   ctl_text(d->c, "cannot store settings, revocations or certificates: %s", said->store_problem),
                   "Repair that disk or file. Until then it may accept revoked certificates.");
    else if (*said->restart_problem != '\0')
        doctor_add(
            d, VERDICT_WARN, VERDICT_OTHER, name,
            ctl_text(d->c, "keeps its old settings, because it would not start again: %s", said->restart_problem),
            "Correct that on its host. It then restarts by itself.");
    else if (said->awaits_restart)
        doctor_add(d, VERDICT_WARN, VERDICT_OTHER, name, "has not restarted with the new settings yet",
                   "It does when the other members can keep a quorum.");
    if (settings_are_corrected(&s->m.shared, name))
        doctor_add(d, VERDICT_WARN, VERDICT_OTHER, name, "has settings of its own, which were set without a quorum",
                   "When the cluster has a quorum, repeat that `orlopctl settings set` to make them the cluster's.");
}

static void add_second_cluster(struct site *s, const char *url)
{
    doctor_add(
        s->d, VERDICT_BAD, VERDICT_SPLIT, url,
        "there are two clusters: this server runs one from before the recovery, or from another recovery, and "
        "may take writes",
        "Decide which one to keep, and run `orlopctl token create` there. Then run `orlopctl join TOKEN` on each "
        "server of the other, which keeps its data aside.");
}

/* Release 0.6.0 only refuses the state. */
static bool may_serve(const struct member_reply *r)
{
    return r->said.serves || (r->status == 409 && r->said.protocol == MANAGED_PROTOCOL_0_6);
}

static void note_kept_data(struct site *s, const struct managed_member *one)
{
    struct ctl *c = s->d->c;

    for (char **path = text_split(&c->arena, members_inspect(c, &s->m, one->peer_url).said.kept, "\n"); *path != NULL;
         path++)
        doctor_add(s->d, VERDICT_NOTE, VERDICT_OTHER, one->name,
                   ctl_text(c, "keeps replaced data in %s, which may have writes that the cluster lacks", *path),
                   "To return to that data, pass its path to `orlopctl restore --whole-cluster` on that server.");
}

static void check_absent_servers(struct site *s)
{
    SHARED_EACH(e, &s->m.shared, SHARED_ABSENT)
        if (server_is_absent(&s->m.shared, e))
            doctor_add(s->d, VERDICT_WARN, VERDICT_SERVICE, shared_name(e),
                       "has not rejoined since the cluster was restored",
                       "Start it, and it rejoins by itself. If it is permanently lost, run `orlopctl leave NAME`.");
}

static void survey(struct site *s)
{
    MEMBERS_EACH(one, &s->m) {
        const struct member_reply r = members_ask(s->d->c, &s->m, one->peer_url, MANAGED_MERGE_PATH);

        if (s->count++ == 0)
            s->own = r;
        if (s->cluster_id == 0 && r.error == NULL)
            s->cluster_id = r.said.cluster_id;
        s->serving += r.serves && !r.said.cannot_store;
        s->with_data += r.error == NULL && (r.said.member_id != 0 || r.said.protocol == MANAGED_PROTOCOL_0_6);
        /* A stopped member that has missed a restore follows it at its next start. */
        if (r.said.verdict == MANAGED_LEFT || (r.said.verdict == MANAGED_REPLACED && !s->own.is_unreachable))
            s->refusal = r.error;
        else if (r.said.verdict == MANAGED_FOREIGN && r.said.serves)
            add_second_cluster(s, one->peer_url);
        else if (r.status == 0 && !r.is_unreachable)
            check_clock(s, one);
        check_settings(s, one->name, &r.said);
        if (r.serves)
            note_kept_data(s, one);
    }
}

static bool is_listed(const struct site *s, const struct managed_message *said)
{
    DOCTOR_EACH(p, s->d)
        if (p->member->id == said->member_id && said->cluster_id == s->cluster_id)
            return true;
    return false;
}

/* Nobody dials the servers that a recovery has left behind. */
static void check_former_servers(struct site *s)
{
    struct variables urls = {s->m.arena, NULL};

    SHARED_EACH(e, &s->m.shared, SHARED_SERVER)
        variables_set(&urls, e->value, server_url(&s->m.shared, shared_name(e)));
    for (const struct managed_member *old = managed_members(urls.arena, s->m.shared.predecessors); old->name != NULL;
         old++)
        variables_set(&urls, old->peer_url, old->peer_url);
    MEMBERS_EACH(one, &s->m)
        variables_set(&urls, one->peer_url, "");
    VARIABLES_EACH(e, &urls, "") {
        const struct member_reply r = members_probe(s->d->c, &s->m, e->value);

        if (may_serve(&r) && !is_listed(s, &r.said))
            add_second_cluster(s, e->value);
    }
}

static bool is_copy(const struct site *s)
{
    return managed_has_moved(&s->m) &&
           strcmp(members_probe(s->d->c, &s->m, managed_member_url(&s->m.shared, s->m.name)).name, s->m.name) == 0;
}

static void advise_on_outage(const struct site *s)
{
    struct doctor *d = s->d;
    const char *last_resort =
        s->with_data > 0
            ? "Only if their data is permanently lost, run `orlopctl recover`, which first shows its plan."
            : "Only if no server has its data, run `orlopctl init --recover FILE`, with the recovery file.";

    if (s->count == 1 && s->with_data == 0 && !local_exists(managed_data_path(&s->m, DIR_KV_CURRENT_PATH)))
        doctor_add_cause(
            d, s->m.name, ctl_text(d->c, "the only member has no data in %s", s->m.data_dir),
            ctl_text(d->c,
                     "Mount its disk. If the data is lost, `orlopctl init --recover FILE`, with the recovery "
                     "file, restores the backup in %s. If the cluster has grown and runs elsewhere, " REJOIN ".",
                     managed_backup_of(&s->m).place));
    else if (managed_has_moved(&s->m) && s->count > 1)
        doctor_add_cause(d, s->m.name, ctl_text(d->c, "has the new address %s, and finds no quorum", s->m.address),
                         ctl_text(d->c,
                                  "If the other servers have moved too, run `orlopctl token create` on one server, and "
                                  "`orlopctl join TOKEN` on each of the others. Otherwise start them. %s",
                                  last_resort));
    else
        doctor_add(d, VERDICT_BAD, VERDICT_SERVICE, NULL,
                   ctl_text(d->c, "no member serves: %zu of %zu run with their data", s->with_data, s->count),
                   ctl_text(d->c,
                            "Start the other servers, mount their disks, or repair the network. If the cluster "
                            "runs at other addresses, " REJOIN ". %s",
                            last_resort));
}

/* On a full disk, the member may not get far enough to note its failure. */
static const char *why_down(const struct managed *m)
{
    const char *failure = last_failure_read(m->arena, m->dir);
    struct statvfs disk;

    if (*failure != '\0' || statvfs(m->data_dir, &disk) != 0 || disk.f_blocks == 0)
        return failure;
    return (uint64_t)disk.f_bavail * disk.f_frsize < START_BYTES_MIN
               ? text_printf(m->arena, "the disk of %s is full", m->data_dir)
               : "";
}

/* The member's own advice is for a host without `init`. */
static void advise_on_failure(const struct site *s, const char *failure)
{
    struct ctl *c = s->d->c;
    const char *advice = strstr(failure, "run `orloputl recover");
    const char *text = ctl_text(c, NOT_RUNNING ": %s", failure);

    if (s->count > 1)
        doctor_add(s->d, VERDICT_BAD, VERDICT_SERVICE, s->m.name, text, REMOVE_CAUSE " " GIVE_UP_DATA);
    else if (advice == NULL)
        doctor_add_cause(s->d, s->m.name, text, REMOVE_CAUSE);
    else
        doctor_add_cause(
            s->d, s->m.name, ctl_text(c, "%.*srecover it", (int)(strlen(text) - strlen(advice)), text),
            "Run `orlopctl recover`. It first shows what the database, the backup and the WAL still have.");
}

static bool runs_without_address(const struct site *s)
{
    const char *dialled = local_dial_address(s->d->c, &s->m);

    return strcmp(dialled, s->m.address) != 0 && address_listens(managed_url(s->m.arena, dialled, MANAGED_CLIENT_PORT));
}

static void check_own_member(const struct site *s)
{
    struct doctor *d = s->d;
    const char *name = s->m.name, *failure = why_down(&s->m);

    if (managed_is_dismissed(&s->m) || s->refusal != NULL)
        doctor_add_cause(d, name, s->refusal ?: MANAGED_DISMISSED, MANAGED_DISMISSED_ADVICE ".");
    else if (managed_is_refused_sole_copy(&s->m))
        doctor_add_cause(d, name, MANAGED_SOLE_COPY, MANAGED_SOLE_COPY_ADVICE ".");
    else if (!s->own.serves && is_copy(s))
        doctor_add_cause(d, name, "this host is a copy of a member that runs elsewhere",
                         "Run `orlopctl leave --force` here.");
    else if (s->own.status == 0 && s->clock == NULL && *failure != '\0')
        advise_on_failure(s, failure);
    else if (runs_without_address(s))
        doctor_add_cause(d, name,
                         ctl_text(d->c, "the member runs, but this host no longer has its address %s", s->m.address),
                         "Run `orlopctl join --address ADDRESS` here, with the new one.");
    else if (s->own.is_unreachable && address_listens(managed_url(&d->c->arena, s->m.address, MANAGED_CLIENT_PORT)))
        doctor_add(d, VERDICT_BAD, VERDICT_SERVICE, name,
                   "the member on this host runs, but does not respond on its peer port",
                   "Allow TCP port 2380 in this host's firewall, and read `journalctl -u orlop`.");
    else if (s->own.is_unreachable && s->count == 1)
        doctor_add_cause(d, name, NOT_RUNNING, START);
    else if (s->own.is_unreachable)
        doctor_add(d, VERDICT_BAD, VERDICT_SERVICE, name, NOT_RUNNING, START " " GIVE_UP_DATA);
    else if (s->clock != NULL)
        doctor_add_cause(d, NULL, s->clock,
                         "Set the wrong clock, and run doctor again. Until then these two refuse each other.");
    else if (s->serving == 0 && !s->own.serves)
        advise_on_outage(s);
    else if (!s->own.serves)
        doctor_add(d, VERDICT_WARN, VERDICT_SERVICE, name, "the cluster serves, but the member on this host does not",
                   "This is normal while it starts or catches up. Otherwise check the network, or " REJOIN ".");
}

void doctor_check_servers(struct doctor *d)
{
    struct site s = {.d = d, .m = *d->c->managed};

    s.m.shared = shared_copy(s.m.arena, &s.m.shared);
    s.url = managed_url(s.m.arena, s.m.address, MANAGED_PEER_PORT);
    survey(&s);
    check_absent_servers(&s);
    check_own_member(&s);
    if (s.own.serves || !is_copy(&s))
        check_former_servers(&s);
}
