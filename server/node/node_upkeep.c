/* Background maintenance of the WAL and the database: periodically the storage thread flushes, records its position,
 * and trims the WAL. It also upgrades to storage format 2 once every member accepts that (format_change.h). */
#include "base/mem.h"
#include "base/mutant.h"
#include "base/period.h"
#include "server/node/health/node_readiness.h"
#include "server/node/node_pacer.h"
#include "server/node/node_private.h"

enum {
    EVERY_MS = 1000,
    EVERY_ENTRIES = 5000, /* so that a crash never has much more than that to replay */
    RETRY_EVERY_MS = 200,
    POSTPONE_MS_MAX = 5 * 60 * 1000,
    /* Maintenance flushes and trims for space, so it runs when writes have taken this part of the disk's room. */
    ROOM_PART = 8,
    GROWTH_BYTES_MIN = 1 << 20,
    CONNECT_ELECTIONS = 3, /* members that start together are connected within so many election timeouts */
};

struct holdout { /* a member that holds back format 2 */
    uint64_t id; /* 0: none */
    bool connected;
};

struct upkeep {
    bool posted, trims;
    bool hurried;             /* for the change of format */
    uint64_t due_ms, entries; /* applied since the last time */
    int64_t db_bytes;         /* at that time */
    struct holdout logged;
    uint64_t started_ms;
    uint64_t whole_ms; /* the last maintenance that postponed nothing */
};

static struct upkeep *upkeep_of(const struct node *n)
{
    return n->parts[PART_UPKEEP];
}

static void post_trim(struct node *n, struct stage_work *maintained)
{
    struct stage_work *w = mem_zalloc(sizeof *w);

    w->kind = STAGE_TRIM;
    w->lane = LANE_WAL;
    w->trim = maintained->trim;
    maintained->trim.state = NULL;
    upkeep_of(n)->trims = true;
    node_post_upkeep(n, w);
}

void node_upkeep_done(struct node *n, struct stage_work *w)
{
    const bool retries_wal = w->lane == LANE_DATABASE && !disk_takes_writes(node_disk(n));

    if (w->kind == STAGE_TRIM) {
        upkeep_of(n)->trims = false;
        return;
    }
    if ((w->leaves_trim || retries_wal) && !upkeep_of(n)->trims && n->life < LIFE_FAILED)
        post_trim(n, w);
    if (kv_view_converting(n->view) && node_disk(n).level == DISK_HAS_ROOM)
        upkeep_of(n)->due_ms = n->now_ms + 1 + pacer_pause_ms(node_pacer(n), PACER_OPTIONAL, w->took_ns);
    upkeep_of(n)->posted = false;
}

/* Before it is ready a member may not know all the others. */
static bool wants_format_2(const struct node *n)
{
    const struct format_plan plan = stage_format_plan(n->o.stage);

    return plan.accepted >= KV_FORMAT_REFERENCES && kv_view_format(n->view) < KV_FORMAT_REFERENCES &&
           n->life == LIFE_READY && (plan.at_once || kv_view_has_large_values(n->view));
}

/* Learners too. A member that is down may come back with an older release, whatever it said before. */
static struct holdout find_holdout(const struct node *n)
{
    for (size_t i = 0; i < n->cluster->member_count; i++) {
        const uint64_t id = n->cluster->members[i].id;

        if (node_connected_ms(n, id) == 0 && !MUTANT(FORMAT_ABSENT_AGREES))
            return (struct holdout){.id = id};
        if (!node_member_knows(n, id, CAPABILITY_FORMAT_2) && !MUTANT(FORMAT_NOT_AGREED))
            return (struct holdout){.id = id, .connected = true};
    }
    return (struct holdout){0};
}

/* Logs the first member that does not accept it, whenever that member or its reason changes. */
static bool members_accept_format_2(const struct node *n)
{
    struct upkeep *u = upkeep_of(n);
    const struct holdout h = find_holdout(n);

    if (h.id != 0 && !h.connected && n->now_ms < u->started_ms + CONNECT_ELECTIONS * (uint64_t)n->o.raft.election_ms)
        return false;
    if (h.id != 0 && (h.id != u->logged.id || h.connected != u->logged.connected))
        log_info(n->o.logger, "a member holds back storage format 2", F_ID("member-id", h.id),
                 F_STR("member-name", cluster_info_member(n->cluster, h.id)->name),
                 F_STR("reason", h.connected ? "it does not accept format 2: run orlop on it, with --storage-format=2"
                                             : "it is not connected: start it, or remove it from the cluster"));
    u->logged = h;
    return h.id == 0;
}

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    upkeep_of(n)->started_ms = upkeep_of(n)->whole_ms = n->now_ms;
    upkeep_of(n)->db_bytes = kv_view_db_bytes(n->view);
    upkeep_of(n)->due_ms = n->now_ms + EVERY_MS;
}

static bool takes_much_room(const struct node *n)
{
    const int64_t growth = kv_view_db_bytes(n->view) - upkeep_of(n)->db_bytes;

    return growth >= GROWTH_BYTES_MIN && (uint64_t)growth > node_disk(n).room_bytes / ROOM_PART;
}

static void applied(struct node *n, const struct applied_run *run)
{
    struct upkeep *u = upkeep_of(n);

    u->entries += run->entry_count;
    if ((u->entries > EVERY_ENTRIES || takes_much_room(n)) && u->due_ms > n->now_ms)
        u->due_ms = n->now_ms;
    if (!u->hurried && wants_format_2(n)) {
        u->hurried = true;
        u->due_ms = n->now_ms;
    }
}

/* Maintenance can write files, on the thread that applies. So a WAL write that is under way must first show that the disk
 * still responds. */
static bool may_block_applying(const struct node *n)
{
    return n->status.applies_ahead && node_write_progress_ms(n) != 0 && node_written_ms(n) < upkeep_of(n)->due_ms &&
           disk_takes_writes(node_disk(n));
}

/* During a shortage work items are held, and each new item makes its thread retry them.
 * That includes the record of a received snapshot, which ends all other work. */
static bool is_wanted(const struct node *n)
{
    return n->life <= LIFE_RESTORING && !upkeep_of(n)->posted && !may_block_applying(n);
}

/* Resizing RocksDB's buffers and changing the storage format take a dozen fsyncs, on the thread that applies. */
static bool postpones(struct node *n)
{
    struct upkeep *u = upkeep_of(n);
    const bool may_wait = n->status.applies_ahead && node_wal_is_slow(n) && n->now_ms < u->whole_ms + POSTPONE_MS_MAX;

    if (!may_wait)
        u->whole_ms = n->now_ms;
    return may_wait;
}

static void timeout(struct node *n)
{
    struct upkeep *u = upkeep_of(n);
    const bool retries = node_disk(n).level >= DISK_FULL || !disk_takes_writes(node_disk(n));
    struct stage_work *w;

    if (n->now_ms < u->due_ms || !is_wanted(n))
        return;
    u->due_ms = period_next_ms(n->now_ms, retries ? RETRY_EVERY_MS : EVERY_MS);
    if (n->life == LIFE_RESTORING && !retries)
        return;
    u->entries = 0;
    u->db_bytes = kv_view_db_bytes(n->view);
    u->posted = true;
    w = mem_zalloc(sizeof *w);
    w->kind = STAGE_MAINTAIN;
    w->lane = LANE_DATABASE;
    w->now_ms = n->now_ms;
    w->postpones = postpones(n);
    w->upgrade_format = wants_format_2(n) && members_accept_format_2(n);
    node_post_upkeep(n, w);
}

static uint64_t deadline_ms(const struct node *n)
{
    return is_wanted(n) ? upkeep_of(n)->due_ms : UINT64_MAX;
}

const struct node_part node_upkeep_part = {
    .bytes = sizeof(struct upkeep),
    .init = init,
    .applied = applied,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
};
