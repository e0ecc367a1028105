/* Collects the facts for disk_policy.h, and keeps what it needs of the past. */
#include "base/min.h"
#include "server/node/health/node_readiness.h"
#include "server/node/node_private.h"

struct space {
    int64_t db_bytes; /* the least since the disk became full, or since the last compaction or put */
    bool sends_clients_away;
};

static struct space *space_of(const struct node *n)
{
    return n->parts[PART_DISK_SPACE];
}

struct disk_state node_disk(const struct node *n)
{
    return stage_disk(n->o.stage);
}

bool node_sends_clients_away(const struct node *n)
{
    return space_of(n)->sends_clients_away;
}

/* It runs for every write, so the costlier facts are collected only at the levels at which they count. */
struct disk_verdict node_disk_verdict(const struct node *n, struct disk_write write)
{
    const struct disk_state disk = node_disk(n);
    const struct disk_facts facts = {
        .disk = disk,
        .others = node_others_room(n),
        .tombstone_bytes = sub_or_zero((uint64_t)kv_view_db_bytes(n->view), (uint64_t)space_of(n)->db_bytes),
        .outruns_disk = disk.level == DISK_BLOCKED && node_outruns_disk(n),
        .cannot_read = disk.level >= DISK_EXHAUSTED && (n->status.leader == 0 || node_is_stalled(n)),
        .lacks_entries = n->status.hears_leader && n->status.known_index > n->status.last_index,
        .sent_clients_away = space_of(n)->sends_clients_away};

    return disk_policy_judge(&facts, write);
}

static void judge_clients(struct node *n)
{
    struct space *s = space_of(n);
    const bool sends_away = node_disk_verdict(n, (struct disk_write){0}).sends_clients_away;

    if (sends_away && !s->sends_clients_away)
        log_warn0(n->o.logger, "this member is out of disk space, and the others have room: closing and refusing gRPC "
                               "connections, so that clients use another member");
    if (!sends_away && s->sends_clients_away)
        log_info(n->o.logger, "accepting gRPC connections again",
                 F_STR("reason", node_disk(n).level >= DISK_FULL ? "the other members are no quorum with room"
                                                                 : "the disk has space"));
    s->sends_clients_away = sends_away;
}

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    space_of(n)->db_bytes = kv_view_db_bytes(n->view);
}

static void turn(struct node *n)
{
    if (n->life == LIFE_READY) /* only then does it ask the others about their room */
        judge_clients(n);
    if (node_disk(n).level == DISK_HAS_ROOM || kv_view_db_bytes(n->view) < space_of(n)->db_bytes)
        space_of(n)->db_bytes = kv_view_db_bytes(n->view);
}

static void applied(struct node *n, const struct applied_run *run)
{
    /* A full member stores the puts that others have admitted. That growth is no tombstones. */
    if (run->compacted_to >= 0 || run->put_count > 0)
        space_of(n)->db_bytes = kv_view_db_bytes(n->view);
}

const struct node_part node_disk_space_part = {
    .bytes = sizeof(struct space),
    .init = init,
    .applied = applied,
    .turn = turn,
};
