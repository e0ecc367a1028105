#include "cmd/orlopctl/adopt/adopt.h"

#include <stdio.h>

enum { LEAD_MS = 20 * 1000, PAUSE_MS = 200 };

/* Prefers an orlop member, which will not be restarted, and then the most advanced one. */
static const struct probe *heir(const struct adopt *a, const struct probe *from)
{
    const struct probe *best = NULL;

    for (const struct probe *p = a->members; p < a->members + a->count; p++) {
        bool can = p != from && p->status != NULL && !p->is_learner;

        if (can && (best == NULL || p->kind > best->kind ||
                    (p->kind == best->kind && p->status->raftappliedindex > best->status->raftappliedindex)))
            best = p;
    }
    return best;
}

/* A new leader that is etcd drops membership changes without an answer until it has applied an
 * entry of its own term. A linearizable read waits for that entry. */
static bool has_settled(struct adopt *a, const struct probe *leader)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    struct orlop_client *client = ctl_client_of(a->c, leader->endpoint);
    const char *why;
    bool settled;

    request.linearizable = true;
    settled = ctl_try(a->c, ctl_raw(client, "/etcdserverpb.Cluster/MemberList", &request.base),
                      &etcdserverpb__member_list_response__descriptor, &why) != NULL;
    orlop_client_free(client);
    return settled;
}

void adopt_move_lead(struct adopt *a, const struct probe *from)
{
    const struct probe *to = heir(a, from);
    struct orlop_client *client;
    int64_t until_ms = ctl_now_ms() + LEAD_MS;
    const char *why;

    if (to == NULL)
        return;
    client = ctl_client_of(a->c, from->endpoint); /* only the leader accepts this request */
    if (ctl_try(a->c, orlop_move_leader(client, to->member->id), &etcdserverpb__move_leader_response__descriptor,
                &why) == NULL)
        ctl_fail(CTL_ERROR, "cannot transfer leadership from %s to %s: %s", from->name, to->name, why);
    orlop_client_free(client);
    do {
        probe_status(a->c, a->members, a->count);
        if (to->status != NULL && to->status->leader != 0 && to->status->leader != from->member->id &&
            has_settled(a, to)) {
            printf("Leadership was transferred from %s to %s.\n", from->name, to->name);
            return;
        }
        (void)ctl_next(a->c, NULL, NULL, PAUSE_MS);
    } while (ctl_now_ms() < until_ms);
    ctl_fail(CTL_ERROR, "%s has not taken over from %s, so that step was not started; run this command again", to->name,
             from->name);
}
