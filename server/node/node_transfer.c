/* Handing the lead over: asked for by an operator, or before a stop. */
#include <assert.h>

#include "server/node/node_private.h"

static struct list *transfers_of(const struct node *n)
{
    return n->parts[PART_TRANSFERS];
}

static struct node_transfer *transfer_of(struct list *link)
{
    return LIST_ENTRY(link, struct node_transfer, link);
}

static bool is_voter(const struct node *n, uint64_t id)
{
    for (uint32_t i = 0; i < n->conf.voter_count; i++)
        if (n->conf.voters[i] == id)
            return true;
    return false;
}

enum status node_move_leader(struct node *n, struct node_transfer *t, uint64_t target)
{
    struct raft_event event = {.type = RAFT_TRANSFER, .now_ms = n->now_ms, .peer = target};

    if (n->status.role != RAFT_LEADER)
        return STATUS_NOT_LEADER;
    if (!is_voter(n, target))
        return STATUS_BAD_TRANSFEREE;
    if (target != n->o.member_id && node_try_step(n, &event) != OK)
        return STATUS_BAD_TRANSFEREE;
    t->target = target;
    t->deadline_ms = node_request_deadline_ms(n);
    list_add_tail(transfers_of(n), &t->link);
    return STATUS_OK;
}

void node_transfer_forget(struct node_transfer *t)
{
    list_remove(&t->link);
}

static void finish(struct node_transfer *t, enum status status)
{
    list_remove(&t->link);
    t->done(t, status);
}

bool node_hand_over(struct node *n)
{
    struct raft_event event = {.type = RAFT_TRANSFER, .now_ms = n->now_ms};

    if (node_try_step(n, &(struct raft_event){.type = RAFT_STOPPING, .now_ms = n->now_ms}) != OK ||
        n->status.role != RAFT_LEADER)
        return false;
    event.peer = raft_successor(n->raft);
    return (event.peer != 0 && node_try_step(n, &event) == OK) ||
           (n->status.witness.one_copy && !n->status.witness.claimed);
}

/* --- the part --------------------------------------------------------------------------------- */

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    list_init(transfers_of(n));
}

/* The target was heard as leader; or raft has given up, which it does after one election
 * timeout. */
static void turn(struct node *n)
{
    LIST_EACH_SAFE(it, next, transfers_of(n)) {
        struct node_transfer *t = transfer_of(it);

        if (n->status.leader == t->target)
            finish(t, STATUS_OK);
        else if (n->now_ms >= t->deadline_ms || (n->status.role == RAFT_LEADER && n->status.transferee != t->target))
            finish(t, STATUS_TIMEOUT_TRANSFER);
    }
}

static uint64_t deadline_ms(const struct node *n)
{
    return list_empty(transfers_of(n)) ? UINT64_MAX : transfer_of(transfers_of(n)->next)->deadline_ms;
}

static void stop(struct node *n)
{
    while (!list_empty(transfers_of(n)))
        finish(transfer_of(transfers_of(n)->next), STATUS_STOPPED);
}

static void check(const struct node *n)
{
    LIST_EACH(it, transfers_of(n)) {
        assert(it->next->prev == it);
        assert(transfer_of(it)->target != 0);
    }
}

const struct node_part node_transfers_part = {
    .bytes = sizeof(struct list),
    .init = init,
    .turn = turn,
    .timeout = turn,
    .deadline_ms = deadline_ms,
    .stop = stop,
    .check = check,
};
