/* member prune -- removes every member that is not named, for automation that knows names but no IDs. */
#include <inttypes.h>
#include <stdio.h>

#include "base/encoding/printable.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/probe.h"
#include "proto/reason.h"

enum { REFUSAL_MS = 30 * 1000, PAUSE_MS = 200 };

struct group {
    struct probe *members;
    size_t count;
};

static bool is_named(const struct ctl *c, const char *name)
{
    for (size_t i = 0; i < c->line.arg_count; i++) {
        if (*name != '\0' && strcmp(c->line.args[i], name) == 0)
            return true;
    }
    return false;
}

static void read_members(struct ctl *c, struct group *kept, struct group *surplus)
{
    const Etcdserverpb__MemberListResponse *m = ctl_current_members(c, ctl_client(c));

    *kept = (struct group){.members = arena_alloc(&c->arena, (m->n_members + 1) * sizeof *kept->members)};
    *surplus = (struct group){.members = arena_alloc(&c->arena, (m->n_members + 1) * sizeof *surplus->members)};
    for (size_t i = 0; i < m->n_members; i++) {
        struct group *g = is_named(c, m->members[i]->name) ? kept : surplus;

        probe_init(c, m->members[i], &g->members[g->count++]);
    }
}

/* A misspelled name would otherwise remove the member that it was meant to keep. */
static void check_names(const struct ctl *c, const struct group *kept)
{
    for (size_t i = 0; i < c->line.arg_count; i++) {
        bool found = false;

        for (size_t k = 0; k < kept->count; k++)
            found |= strcmp(kept->members[k].name, c->line.args[i]) == 0;
        if (!found)
            ctl_fail(CTL_ERROR, "no member was removed: \"%s\" is not a member; check `orlopctl member list`",
                     c->line.args[i]);
    }
}

/* NULL if the member can be part of a quorum. */
static const char *fault_of(const struct probe *p)
{
    if (p->is_learner)
        return "it is a learner";
    if (p->status == NULL)
        return p->why;
    if (p->status->header == NULL || p->status->header->member_id != p->member->id)
        return "its client URL leads to another member";
    return p->status->leader == 0 ? "it has no leader" : NULL;
}

static void check_health(struct ctl *c, struct group *kept)
{
    probe_status(c, kept->members, kept->count);
    for (const struct probe *p = kept->members; p < kept->members + kept->count; p++) {
        if (fault_of(p) != NULL)
            ctl_fail(CTL_ERROR, "no member was removed: %s would remain but is not healthy (%s); repair it first",
                     p->name, fault_of(p));
    }
}

/* Removing the leader would stop writes until the next election. */
static void transfer_leadership(struct ctl *c, const struct probe *from, const struct probe *to)
{
    struct orlop_client *client = ctl_client_of(c, from->endpoint);

    (void)ctl_call(c, orlop_move_leader(client, to->member->id), &etcdserverpb__move_leader_response__descriptor);
    orlop_client_free(client);
    printable_fprintf(stdout, "Leadership transferred from %s to %s\n", from->name, to->name);
}

/* The server refuses a removal until the members have been connected for a few seconds. */
static void remove_member(struct ctl *c, const struct probe *p, const struct probe *through)
{
    struct orlop_client *client = ctl_client_of(c, through->endpoint);
    const int64_t until_ms = ctl_now_ms() + REFUSAL_MS;
    const char *why;

    /* A new leader drops membership changes until it has applied its first entry. This read waits for that. */
    (void)ctl_current_members(c, client);
    while (ctl_try(c, orlop_member_remove(client, p->member->id), &etcdserverpb__member_remove_response__descriptor,
                   &why) == NULL) {
        if (reason_of(why) != REASON_CLUSTER_UNHEALTHY || ctl_now_ms() > until_ms)
            ctl_fail(CTL_ERROR, "cannot remove %s: %s; run this command again to continue", p->name, why);
        (void)ctl_next(c, NULL, NULL, PAUSE_MS);
    }
    orlop_client_free(client);
    printable_fprintf(stdout, "Member %s (%" PRIx64 ") removed\n", p->name, p->member->id);
    fflush(stdout);
}

/* Unreachable members go first, because the reachable ones may be needed for the quorum until then. */
static void remove_all(struct ctl *c, struct group *surplus, const struct probe *heir)
{
    const struct probe *end = surplus->members + surplus->count;

    probe_status(c, surplus->members, surplus->count);
    for (const struct probe *p = surplus->members; p < end; p++) {
        if (fault_of(p) == NULL && p->status->leader == p->member->id)
            transfer_leadership(c, p, heir);
    }
    for (const struct probe *p = surplus->members; p < end; p++) {
        if (fault_of(p) != NULL)
            remove_member(c, p, heir);
    }
    for (const struct probe *p = surplus->members; p < end; p++) {
        if (fault_of(p) == NULL)
            remove_member(c, p, heir);
    }
}

/* The leader if it remains, otherwise the member that takes over. */
static const struct probe *heir_among(const struct group *kept)
{
    for (const struct probe *p = kept->members; p < kept->members + kept->count; p++) {
        if (p->status->leader == p->member->id)
            return p;
    }
    return &kept->members[0];
}

static bool is_confirmed(struct ctl *c, const struct group *surplus)
{
    const char *names = surplus->members[0].name;

    for (size_t i = 1; i < surplus->count; i++)
        names = ctl_text(c, "%s, %s", names, surplus->members[i].name);
    return !ctl_is_typed() || !ctl_can_ask() || ctl_confirm(c, "Permanently remove %s?", names);
}

void ctl_member_prune(struct ctl *c)
{
    struct group kept, surplus;

    if (c->line.arg_count == 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "member prune needs the names of the members to keep");
    read_members(c, &kept, &surplus);
    if (surplus.count == 0) {
        puts("No member to remove");
        return;
    }
    check_names(c, &kept);
    c->seeks_the_dead = true;
    check_health(c, &kept);
    if (!is_confirmed(c, &surplus))
        ctl_fail(CTL_ERROR, "no member was removed");
    remove_all(c, &surplus, heir_among(&kept));
}
