/* orlopctl join: prepares this host. The member itself joins, or replaces its namesake, through --auto-join. */
#include "admin/conditions/condition.h"
#include "cmd/orlopctl/cluster/identity.h"
#include "cmd/orlopctl/cluster/join_private.h"
#include "cmd/orlopctl/cluster/member_setup.h"
#include "cmd/orlopctl/cluster/token_input.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/k3s/k3s_elections.h"
#include "cmd/orlopctl/k3s/migration.h"

struct join {
    struct member_setup member;
    struct join_survey survey;
    uint64_t replaced_id; /* of survey.replaced */
};

static bool runs(struct setup *s, const char *name, const char *peer_url)
{
    const struct member_reply r = members_ask(s->c, &s->m, peer_url, MANAGED_MERGE_PATH);

    return r.error == NULL && strcmp(r.name, name) == 0;
}

static void refuse_namesake(struct setup *s, const char *name, const char *peer_url)
{
    if (strcmp(name, s->m.name) == 0 && strcmp(peer_url, setup_peer_url(s)) != 0 && runs(s, name, peer_url))
        ctl_fail(CTL_ERROR, "the member %s runs at %s; give this host another name with --name", name, peer_url);
}

static struct orlop_client *client_of_others(struct setup *s)
{
    return members_client(s->c, &s->m, members_endpoints(&s->m, NULL));
}

static void survey_member(struct join *j, const Etcdserverpb__Member *m)
{
    struct setup *s = j->member.s;
    const bool has_address = strcmp(m->peerurls[0], setup_peer_url(s)) == 0;

    refuse_namesake(s, m->name, m->peerurls[0]);
    if (strcmp(m->name, s->m.name) == 0) {
        printf("This host replaces the member %s, which does not respond.\n", m->name);
    } else if (has_address || strcmp(m->name, line_text(&s->c->line, "replace")) == 0) {
        if (runs(s, m->name, m->peerurls[0]))
            ctl_fail(CTL_ERROR,
                     "the member %s is running, so this host does not replace it; `orlopctl doctor` names a dead one",
                     m->name);
        if (j->replaced_id != 0)
            ctl_fail(CTL_ERROR,
                     "--replace names one member, and this host has the address of another; leave the flag out");
        j->replaced_id = m->id;
        j->survey.replaced = m->name;
    } else if (!runs(s, m->name, m->peerurls[0])) {
        printf("The member %s does not respond. If this host takes its place, pass --replace %s.\n", m->name, m->name);
    }
}

static void survey_membership(struct join *j, bool is_barred)
{
    struct setup *s = j->member.s;
    const Etcdserverpb__MemberListResponse *list = members_list(s->c, client_of_others(s));
    const char *replaced = line_text(&s->c->line, "replace");
    /* An interrupted run may have removed it. */
    bool is_known =
        *replaced == '\0' || *shared_get(&s->m.shared, ctl_text(s->c, SHARED_SERVER "%s", replaced)) != '\0';

    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *m = list->members[i];

        is_known |= strcmp(m->name, replaced) == 0;
        if (m->n_peerurls > 0 && *m->name != '\0')
            survey_member(j, m);
        else if (m->n_peerurls > 0 && strcmp(m->peerurls[0], setup_peer_url(s)) == 0)
            is_barred = false; /* an interrupted run has added it */
    }
    if (!is_known)
        ctl_fail(CTL_BAD_ARGUMENTS, "--replace: the cluster has no member %s; see `orlopctl member list` on a member",
                 replaced);
    if (is_barred)
        j->survey.barred = s->m.name;
}

static void note_slow_failover(struct setup *s)
{
    const struct condition slow = {CONDITION_K3S_SLOW_FAILOVER, .facts.other = k3s_elections_slow_server(&s->m)};

    if (slow.facts.other != NULL && strcmp(slow.facts.other, s->m.name) != 0)
        setup_note(s, ctl_text(s->c, "%s.", condition_message(&s->c->arena, &slow, &installation_by_init)));
}

static void survey_new_member(struct join *j, bool is_barred)
{
    struct setup *s = j->member.s;
    const struct k3s *k = &j->member.k3s;

    if (migration_is_pending(&s->m) && !k->uses_etcd)
        ctl_fail(CTL_ERROR, "the cluster still waits for the data of %s; join those servers first",
                 migration_awaited(&s->m));
    if (k->db != NULL && (!k->uses_etcd || shared_find(s->m.shared.entries, SHARED_OLD_SERVER) == NULL))
        ctl_fail(CTL_ERROR,
                 "k3s has a datastore of its own in %s. To keep its data, run `orlopctl init --k3s` here, and let "
                 "the other servers join; to give it up, stop k3s and move %s away",
                 k->db, k->server_dir);
    if (!migration_is_pending(&s->m))
        survey_membership(j, is_barred);
    if (j->member.with_k3s)
        note_slow_failover(s);
}

static bool is_in_cluster_of(struct setup *s, const struct join_token *token)
{
    return strcmp(issue_inspect(&s->c->arena, s->old->shared.peer_ca, NULL).sha256 ?: "", token->ca_digest) == 0;
}

/* A member that works needs no token, so a script can repeat its command after the token has expired. */
static bool works_with(struct setup *s, const struct join_token *token)
{
    return strstr(shared_encode(&s->old->shared), text_sha256(&s->c->arena, bytes_str(token->secret))) != NULL &&
           members_ask(s->c, s->old, setup_peer_url(s), MANAGED_MERGE_PATH).is_settled;
}

struct standing {
    bool is_barred; /* this member's name, in the cluster */
    bool has_other_history;
};

static struct standing learn_cluster(struct setup *s)
{
    const bool is_member = s->old != NULL && strcmp(s->old->name, s->m.name) == 0 && !managed_is_dismissed(s->old);
    const bool wants_token = !is_member || token_is_given(s->c);
    const struct join_token token = wants_token ? token_read(s->c) : (struct join_token){0};
    bool is_barred;

    if (is_member && (!wants_token ||
                      (is_in_cluster_of(s, &token) && (works_with(s, &token) || rejoin_without_leader(s, &token))))) {
        s->m.shared = shared_copy(s->m.arena, &s->old->shared);
        return (struct standing){0};
    }
    is_barred = enroll(s, &token);
    identity_face_cluster(s);
    if (s->old != NULL && !shared_agree(&s->m.shared, &s->old->shared, SHARED_CLUSTER_TOKEN))
        ctl_fail(CTL_ERROR, "this host is a member of another cluster; run `orlopctl leave` first");
    s->is_new = !is_member || is_barred || !shared_agree(&s->m.shared, &s->old->shared, SHARED_ID);
    s->needs_restart = true; /* a removed member asks again only after a start */
    return (struct standing){is_barred, !s->is_new && rejoin_has_other_history(s, &token)};
}

static void choose_k3s(struct member_setup *ms)
{
    const struct setup *s = ms->s;
    const bool has_k3s_token = *s->m.shared.k3s_token != '\0';

    if (!member_setup_wants_k3s(ms, s->is_new ? has_k3s_token : local_exists(local_path(s->c, K3S_UNIT_DROP_IN))))
        return;
    if (!has_k3s_token)
        ctl_fail(CTL_ERROR, "the cluster was founded without --k3s; run `orlopctl init --k3s` on a member first");
    member_setup_take_k3s(ms);
}

static void survey_host(struct join *j)
{
    struct setup *s = j->member.s;
    const struct standing standing = learn_cluster(s);

    for (const struct managed_member *one = managed_members(s->m.arena, s->m.shared.members);
         one->name != NULL && (s->is_new || strcmp(one->address, s->old->address) != 0); one++)
        refuse_namesake(s, one->name, one->peer_url);
    choose_k3s(&j->member);
    j->member.owns_data = *server_url(&s->m.shared, s->m.name) != '\0'; /* it may have lost only its settings */
    j->survey.member = member_setup_survey(&j->member);
    j->survey.has_other_history = standing.has_other_history;
    if (s->is_new)
        survey_new_member(j, standing.is_barred);
}

static void run_step(void *ctx, int step)
{
    struct join *j = ctx;
    struct setup *s = j->member.s;

    switch (step) {
    case STEP_REMOVE_REPLACED:
        host_forbid_cancel();
        members_remove(s->c, client_of_others(s), j->replaced_id);
        break;
    case STEP_LIFT_BAR:
        host_forbid_cancel();
        members_add_learner(s->c, client_of_others(s), setup_peer_url(s));
        break;
    case STEP_RETIRE_DATA:
        rejoin_retire_data(s);
        break;
    default:
        member_setup_run_step(&j->member, step);
    }
}

void ctl_join(struct ctl *c)
{
    struct join j = {0};
    struct host_plan plan;
    struct setup *s;

    local_expect_arguments(c, 0, 1);
    j.member = member_setup_begin(c);
    s = j.member.s;
    survey_host(&j);
    plan = join_plan(&c->arena, &j.survey);
    printf(s->is_new || j.survey.has_other_history ? "Joining the cluster as %s at %s:\n"
                                                   : "This host is already the member %s, and keeps its data, at %s:\n",
           s->m.name, s->m.address);
    member_setup_run(&j.member, &plan, run_step, &j);
    if (strchr(managed_members_with_self(&s->m), ',') != NULL &&
        managed_members(&c->arena, managed_members_with_self(&s->m))[2].name == NULL && *s->m.shared.witness == '\0' &&
        !migration_is_pending(&s->m))
        puts("Two members stop if either fails. Join a third, or run `orlopctl settings set --witness URL`.");
}
