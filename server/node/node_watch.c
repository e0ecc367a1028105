/* The member's watch hub: gives it access to the store, and tells Raft when a client here waits for new commits. */
#include "server/apply/event_history.h"
#include "server/node/node_private.h"

struct watch {
    struct watch_hub *hub;
    int64_t rev;      /* the hub has the events up to this revision */
    uint64_t tick_ms; /* 0: the first timeout asks the hub for the next */
    bool raft_told;
};

static struct watch *watch_of(const struct node *n)
{
    return n->parts[PART_WATCH];
}

struct watch_hub *node_watch_hub(struct node *n)
{
    return watch_of(n)->hub;
}

int node_watch_demand(const struct node *n)
{
    return watch_hub_demand(watch_of(n)->hub);
}

bool node_watch_raft_told(const struct node *n)
{
    return watch_of(n)->raft_told;
}

/* --- the hub's store -------------------------------------------------------------------------- */

static int64_t source_revision(void *ctx)
{
    return kv_view_revision(((struct node *)ctx)->view);
}

static int64_t source_compact_rev(void *ctx)
{
    return kv_view_compact_rev(((struct node *)ctx)->view);
}

static void *source_view(void *ctx)
{
    return ((struct node *)ctx)->view;
}

/* --- the part --------------------------------------------------------------------------------- */

static void leader_changed(struct node *n)
{
    watch_hub_set_leader(watch_of(n)->hub, node_header(n).leader_id);
}

static void init(struct node *n, const struct applied_run *first)
{
    struct watch *w = watch_of(n);
    const struct watch_hub_options hub = {
        .source = {source_revision, source_compact_rev, source_view, &event_history, n},
        .cluster_id = n->o.cluster_id,
        .member_id = n->o.member_id,
        .fragment_bytes = n->o.watch_fragment_bytes,
        .progress_interval_ms = n->o.watch_progress_ms,
        .seed = n->o.seed,
        .catch_up_bytes = n->o.watch_catch_up_bytes,
    };

    *w = (struct watch){.hub = watch_hub_new(&hub), .rev = kv_view_revision(n->view), .raft_told = true};
    stage_set_prev_ranges(n->o.stage, watch_hub_prev_ranges(w->hub));
    watch_hub_set_term(w->hub, first->term);
    leader_changed(n);
}

static void applied(struct node *n, const struct applied_run *run)
{
    struct watch *w = watch_of(n);
    int64_t rev = kv_view_revision(n->view);

    watch_hub_set_term(w->hub, run->term);
    if (run->events != NULL)
        watch_hub_notify(w->hub, run->events);
    else if (rev > w->rev)
        watch_hub_advance(w->hub);
    w->rev = rev;
}

/* The leader sends commit notifications early to a follower that has watchers or readers. */
static void tell_raft(struct node *n)
{
    struct watch *w = watch_of(n);
    bool wanted = watch_hub_demand(w->hub) > 0 || node_read_lately(n);

    if (wanted == w->raft_told || !n->raft_started)
        return;
    w->raft_told = wanted;
    node_step(n, &(struct raft_event){.type = wanted ? RAFT_WATCHED : RAFT_UNWATCHED, .now_ms = n->now_ms});
}

static void timeout(struct node *n)
{
    struct watch *w = watch_of(n);

    if (n->now_ms >= w->tick_ms)
        watch_hub_tick(w->hub, n->now_ms, &w->tick_ms);
}

static uint64_t deadline_ms(const struct node *n)
{
    return watch_of(n)->tick_ms;
}

bool node_watch_serve(struct node *n)
{
    enum { SLICE_BYTES = 1 << 20 };
    struct watch_hub *hub = watch_of(n)->hub;

    return watch_hub_behind(hub) && watch_hub_step(hub, n->now_ms, SLICE_BYTES);
}

static void deinit(struct node *n)
{
    watch_hub_free(watch_of(n)->hub);
}

static void check(const struct node *n)
{
    watch_hub_check(watch_of(n)->hub);
}

const struct node_part node_watch_part = {
    .bytes = sizeof(struct watch),
    .init = init,
    .applied = applied,
    .turn = tell_raft,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .leader_changed = leader_changed,
    .deinit = deinit,
    .check = check,
};
