/* Raises the revision of a restored cluster to the clock (base/revision_raise.h), if its origin asks for that.
 * With a clock that cannot be used, it adds the fixed bump, which the restore may have left out.
 *
 * Members that are restored separately must begin with the same revision, so the restore cannot use their clocks. Their
 * leader does it instead, before it accepts any other proposal. A member serves clients only after it has published
 * itself, which is such a proposal. So once any member is published, the whole rise is committed, and none follows a
 * client's write. Until then each new leader rises again, because it may have only a part of its predecessor's entries. */
#include "server/node/node_rise.h"

#include <string.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "base/revision_raise.h"
#include "server/node/node_private.h"
#include "storage/kv/kv_origin.h"

struct rise {
    bool is_due;
    int64_t restored; /* the cluster's first revision */
    uint64_t term;    /* in which this member has appended its rise */
};

static struct rise *rise_of(const struct node *n)
{
    return n->parts[PART_RISE];
}

static bool has_published_member(const struct cluster_info *c)
{
    for (const struct member_info *m = c->members; m < c->members + c->member_count; m++)
        if (m->incarnation != 0 || m->client_url_count > 0)
            return !MUTANT(RISE_AFTER_SERVING);
    return false;
}

bool node_rise_is_due(const struct node *n)
{
    return rise_of(n)->is_due;
}

static bool is_pending(const struct node *n)
{
    return rise_of(n)->is_due && n->status.role == RAFT_LEADER && rise_of(n)->term != n->status.term;
}

bool node_rise_holds_proposals(const struct node *n)
{
    return is_pending(n) && !MUTANT(RISE_HOLDS_NOTHING);
}

static struct raft_proposal proposal_of(struct bytes entry)
{
    struct raft_block *block = raft_block_new(entry.len);

    memcpy(block->data, entry.data, entry.len);
    return (struct raft_proposal){RAFT_ENTRY_NORMAL, bytes_of(block->data, block->len), block};
}

static err_t propose_rise(struct node *n, int64_t from, int64_t to)
{
    const size_t count = (size_t)((to - from + UINT32_MAX - 1) / UINT32_MAX);
    struct raft_proposal *proposals = mem_realloc_array(NULL, count, sizeof *proposals);
    struct arena arena = {0};
    err_t err;

    for (size_t i = 0; i < count; i++) {
        const uint64_t left = (uint64_t)(to - from) - (uint64_t)i * UINT32_MAX;

        proposals[i] = proposal_of(request_revision_bump(&arena, (uint32_t)min_u64(left, UINT32_MAX), from));
    }
    node_stamp(n, proposals[0].type, &proposals[0].data, &proposals[0].block);
    err = node_try_step(
        n, &(struct raft_event){.type = RAFT_PROPOSE, .now_ms = n->now_ms, .propose = {proposals, count, true}});
    node_stamp_settle(n);
    for (size_t i = 0; err != OK && i < count; i++)
        raft_block_unref(proposals[i].block);
    mem_free(proposals);
    arena_deinit(&arena);
    return err;
}

/* ERR_STOPPED: Raft takes no proposal now. The clock is judged by the restored revision, because an earlier leader may
 * have risen to a clock that is a little ahead of this one. */
static err_t rise_to_clock(struct node *n)
{
    const uint64_t unix_ms = n->o.wall_ms(n->o.ctx);
    const int64_t from = kv_view_revision(n->view), restored = rise_of(n)->restored;
    const int64_t to = revision_raise(restored, restored + REVISION_BUMP_OF_RESTORE, unix_ms);
    err_t err;

    if (!revision_is_behind_clock(restored, unix_ms))
        log_warn(n->o.logger, "the clock is not ahead of the restored revision, so revisions may be used again",
                 F_STR("advice", "if this data was restored before, restart all clients"));
    if (to <= from)
        return OK;
    err = propose_rise(n, from, to);
    if (err == OK)
        log_info(n->o.logger, "first start after a restore: raising the revision", F_INT("from", from),
                 F_INT("to", to));
    return err;
}

/* --- the part --------------------------------------------------------------------------------- */

static void init(struct node *n, const struct applied_run *first)
{
    struct kv_origin origin = {0};

    (void)first;
    rise_of(n)->is_due = n->o.wall_ms != NULL && !has_published_member(n->cluster) &&
                         kv_origin_get(n->view, &origin) == OK && origin.leader_rises;
    rise_of(n)->restored = (int64_t)min_u64(origin.first_revision, INT64_MAX - REVISION_BUMP_OF_RESTORE);
}

static void applied(struct node *n, const struct applied_run *run)
{
    if (rise_of(n)->is_due && run->cluster != NULL && has_published_member(n->cluster))
        rise_of(n)->is_due = false;
    if (MUTANT(RISE_NOT_RESUMED) && run->compacted_to > 0)
        rise_of(n)->is_due = false;
}

/* A leader knows the revision, and who is published, once it has applied an entry of its own term. */
static void turn(struct node *n)
{
    const uint64_t term = n->status.term;
    err_t err;

    if (!is_pending(n) || node_term(n) != term || n->life > LIFE_READY)
        return;
    err = rise_to_clock(n);
    if (err == OK)
        rise_of(n)->term = term;
    else if (err != ERR_STOPPED)
        node_raft_failed(n, err);
}

const struct node_part node_rise_part = {
    .bytes = sizeof(struct rise),
    .init = init,
    .applied = applied,
    .turn = turn,
};
