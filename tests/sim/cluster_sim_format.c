/* Storage formats. In some seeds every start draws a --storage-format, so that members hold the change back at random.
 *
 * The simulator has no etcd files, so a snapshot for a member that is held at format 1 is lost, until the operator lifts the hold. */
#include "tests/lib/fake/old_release.h"
#include "tests/sim/cluster_sim.h"

static bool accepts(const struct cs_member *m)
{
    return m->up && stage_format_plan(m->booted.stage).accepted >= KV_FORMAT_REFERENCES;
}

unsigned cs_format_draw(struct cs_member *m)
{
    struct cs *s = m->sim;

    if (s->options.format_held == 0)
        return 0;
    /* Rarely at the first start, or few clusters would ever change. */
    if (!s->healing && tape_chance(&s->tape, TAPE_DISK, s->options.format_held / (m->life == 1 ? 4 : 1)))
        return KV_FORMAT_INLINE;
    return KV_FORMAT_REFERENCES;
}

void cs_format_started(struct cs_member *m)
{
    m->format_heard = 0;
    m->format_2_index = kv_view_format(node_view(m->node)) == KV_FORMAT_REFERENCES ? 0 : UINT64_MAX;
    if (accepts(m) || m->sim->options.format_held == 0)
        return;
    CS_CHECK(m->sim, "V2 rollback", old_release_opens(m->booted.tables) && old_release_misreads(m->booted.tables) == 0,
             "%s is held at format 1, and has rows of format 2", m->name);
}

/* Like the transport, it remembers a peer's last announcement while that peer is down. */
void cs_format_meet(struct cs_member *m, const struct cs_member *peer)
{
    m->format_heard = (m->format_heard & ~(1u << peer->place)) | (unsigned)accepts(peer) << peer->place;
}

bool cs_format_knows(void *ctx, uint64_t peer, const char *capability)
{
    struct cs_member *m = ctx;
    const struct cs_member *other = cs_member_by_id(m->sim, peer);

    if (strcmp(capability, CAPABILITY_FORMAT_2) != 0)
        return cs_net_knows(ctx, peer, capability);
    return other != NULL && (m->format_heard >> other->place & 1) != 0;
}

void cs_format_posted(struct cs_member *m, const struct stage_work *w)
{
    const struct cluster_info *c;

    if (m->format_2_index == UINT64_MAX && m->node != NULL &&
        kv_view_format(node_view(m->node)) == KV_FORMAT_REFERENCES)
        m->format_2_index = stage_applied_index(m->booted.stage);
    if (!w->upgrade_format)
        return;
    c = node_cluster(m->node);
    for (size_t i = 0; i < c->member_count; i++) {
        const struct cs_member *other = cs_member_by_id(m->sim, c->members[i].id);

        CS_CHECK(m->sim, "V1 format", other != NULL && accepts(other),
                 "%s changes to format 2 while member %" PRIx64 " is down or held at format 1", m->name,
                 c->members[i].id);
    }
    cs_cover(m->sim, CS_COVER_FORMAT_UPGRADES);
}

void cs_format_offered(struct cs_member *m, const struct cs_member *to, struct bytes offer)
{
    struct arena arena = {0};
    const Internalpb__SnapshotOffer *q =
        (Internalpb__SnapshotOffer *)pb_decode(&internalpb__snapshot_offer__descriptor, &arena, offer);
    struct kv_manifest manifest;
    bool format_2;

    CS_CHECK(m->sim, "codec", q != NULL && kv_manifest_decode(pb_bytes(q->manifest), &manifest) == OK,
             "%s sends a malformed offer", m->name);
    format_2 = manifest.at.index > m->format_2_index;
    kv_manifest_deinit(&manifest);
    arena_deinit(&arena);
    CS_CHECK(m->sim, "V1 format", !format_2 || (m->format_heard >> to->place & 1) != 0,
             "%s offers format 2 to %s, which does not accept it", m->name, to->name);
}

void cs_format_send_db(void *ctx, uint64_t to_id, uint64_t ask_id, struct kv_view *view, struct bytes message)
{
    struct cs_member *m = ctx, *to = cs_member_by_id(m->sim, to_id);

    (void)view;
    cs_cover(m->sim, CS_COVER_FORMAT_FALLBACKS);
    cs_net_ask(m, 0, ask_id, ASK_SNAPSHOT_DB, message, CS_ELECTION_MS);
    if (!m->sim->healing || to == NULL || !to->up || to->closing || accepts(to))
        return;
    to->closing = true;
    cs_schedule(m->sim, CS_REBOOT, 0, to);
}
