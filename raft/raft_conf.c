/* Who is a member. A configuration is in force once its entry is applied (the caller says so by
 * RAFT_CONFIGURE), one change at a time, so the quorums of successive ones overlap. */
#include "proto/wire.h"
#include "raft/raft_private.h"

static bool ids_ascend(const uint64_t *ids, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (ids[i] == 0 || ids[i] >= RAFT_ID_MAX || (i > 0 && ids[i] <= ids[i - 1]))
            return false;
    return true;
}

bool raft_ids_contain(const uint64_t *ids, uint32_t count, uint64_t id)
{
    for (uint32_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

bool raft_conf_valid(const struct raft_conf *c)
{
    if (c->voter_count > RAFT_VOTERS_MAX || c->learner_count > RAFT_LEARNERS_MAX ||
        !ids_ascend(c->voters, c->voter_count) || !ids_ascend(c->learners, c->learner_count))
        return false;
    for (uint32_t i = 0; i < c->learner_count; i++)
        if (raft_ids_contain(c->voters, c->voter_count, c->learners[i]))
            return false;
    return c->witness == 0 || c->voter_count == 2;
}

bool raft_conf_votes(const struct raft_conf *c, uint64_t id)
{
    return raft_ids_contain(c->voters, c->voter_count, id);
}

bool raft_conf_has(const struct raft_conf *c, uint64_t id)
{
    return raft_conf_votes(c, id) || raft_ids_contain(c->learners, c->learner_count, id);
}

struct voter_change raft_voter_change_at(const struct raft *r, uint64_t index)
{
    enum { FIELD_TYPE = 2, FIELD_NODE_ID = 3, TYPE_ADD_NODE = 0, TYPE_REMOVE_NODE = 1 }; /* of raftpb.ConfChange */
    const struct raft_entry *e = raft_tail_at(r, index);
    struct bytes rest = e->data;
    uint64_t type = TYPE_ADD_NODE, id = 0;
    struct wire_field f;
    const char *why;

    while (e->type != RAFT_ENTRY_NORMAL && rest.len > 0 && wire_read_field(&rest, &f, &why) == OK) {
        if (f.kind == WIRE_VARINT && f.number == FIELD_TYPE)
            type = f.value;
        if (f.kind == WIRE_VARINT && f.number == FIELD_NODE_ID)
            id = f.value;
    }
    if (raft_conf_votes(&r->conf, id))
        return (struct voter_change){.removes = type == TYPE_REMOVE_NODE ? id : 0};
    return (struct voter_change){.adds = type == TYPE_ADD_NODE ? id : 0};
}

bool raft_voters_change_after(const struct raft *r, uint64_t index)
{
    for (uint64_t i = raft_tail_last(r); i > raft_max(index, r->commit); i--) {
        const struct voter_change change = raft_voter_change_at(r, i);

        if (change.adds != 0 || change.removes != 0)
            return true;
    }
    return false;
}

bool raft_sole_voter(const struct raft *r)
{
    return r->conf.voter_count == 1 && r->conf.voters[0] == r->id;
}

bool raft_alone(const struct raft *r)
{
    return r->peer_count == 0;
}

struct peer *raft_peer(struct raft *r, uint64_t id)
{
    for (size_t i = 0; i < r->peer_count; i++)
        if (r->peers[i].id == id)
            return &r->peers[i];
    return NULL;
}

/* Those who stay keep their progress. #7830: a new one counts as active, or a leader that adds two
 * to two would step down before they could answer. #11037: it is probed at once. */
void raft_conf_set(struct raft *r, const struct raft_conf *c)
{
    struct peer old[PEERS_MAX];
    size_t old_count = r->peer_count;
    uint64_t next = raft_tail_last(r) > 1 ? raft_tail_last(r) : 1;

    memcpy(old, r->peers, old_count * sizeof old[0]);
    if (c->witness != r->conf.witness || c->voter_count != r->conf.voter_count)
        raft_witness_reset(r);
    r->conf = *c;
    r->peer_count = 0;
    for (uint32_t i = 0; i < c->voter_count + c->learner_count; i++) {
        bool learner = i >= c->voter_count;
        uint64_t id = learner ? c->learners[i - c->voter_count] : c->voters[i];
        struct peer *p;

        if (id == r->id)
            continue;
        p = &r->peers[r->peer_count++];
        *p = (struct peer){.id = id, .learner = learner};
        raft_progress_init(p, next);
        p->recent_active = true;
        for (size_t j = 0; j < old_count; j++) {
            if (old[j].id != id)
                continue;
            *p = old[j];
            p->learner = learner;
            old[j].inflights = NULL; /* moved */
            old[j].id = 0;
        }
    }
    for (size_t j = 0; j < old_count; j++)
        raft_progress_deinit(&old[j]);
}

uint64_t raft_quorum_number(const struct raft *r, uint64_t own, uint64_t (*of)(const struct peer *p))
{
    uint64_t numbers[PEERS_MAX];
    size_t n = 0;

    if (raft_conf_votes(&r->conf, r->id))
        numbers[n++] = own;
    for (size_t i = 0; i < r->peer_count; i++)
        if (!r->peers[i].learner || MUTANT(LEARNER_IN_QUORUM))
            numbers[n++] = of(&r->peers[i]);
    if (n == 0)
        return 0;
    for (size_t i = 1; i < n; i++) { /* highest first; there are few */
        uint64_t v = numbers[i];
        size_t j = i;

        for (; j > 0 && numbers[j - 1] < v; j--)
            numbers[j] = numbers[j - 1];
        numbers[j] = v;
    }
    return numbers[n / 2];
}

err_t raft_on_configure(struct raft *r, const struct raft_conf *c)
{
    bool was_sole = raft_sole_voter(r);

    if (!raft_conf_valid(c) || c->voter_count == 0) {
        trace(r->tracer, "configure %u voters, %u learners -> refuse", c->voter_count, c->learner_count);
        return ERR_CONFIG;
    }
    if (r->restoring && !MUTANT(SNAPSHOT_CONF_OVERRULED)) {
        /* It is of an entry that the snapshot contains; the snapshot's own configuration is newer,
         * and in force. */
        trace(r->tracer, "configure: the snapshot %" PRIu64 " is newer -> ignore", r->restore.index);
        return OK;
    }
    raft_conf_set(r, c);
    if (raft_alone(r) && raft_sole_voter(r))
        trace(r->tracer, "configure -> voter %" PRIx64, c->voters[0]);
    else
        trace(r->tracer, "configure -> %u voters, %u learners%s", c->voter_count, c->learner_count,
              raft_conf_has(c, r->id) ? "" : ", without this member");
    if (r->role == RAFT_LEADER) {
        if (was_sole)
            r->confirmed_ms = r->now_ms; /* until now nobody else could lead */
        if (r->transferee != 0 && !raft_conf_votes(c, r->transferee))
            raft_abort_transfer(r, "its target votes no more"); /* #11417 */
        /* a smaller quorum may have it all */
        raft_commit_by_quorum(r);
    } else {
        raft_poll(r);
    }
    return OK;
}
