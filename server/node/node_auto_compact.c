/* Automatic compaction. The leader proposes it. Followers sample revisions too, so that a new leader can continue.
 *
 * The samples begin anew at each start, and the program of a lone store may never run for a whole retention. So until they
 * span it, such a store looks the revision up by the wall clock (server/apply/revision_times.h). A pause between two runs
 * cannot be told from a clock that was set ahead, and a compaction cannot be undone. So the longest one does not count. */
#include <assert.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/apply/revision_times.h"
#include "server/node/node_clocks.h"
#include "server/node/node_private.h"

enum {
    REVISION_MODE_EVERY_MS = 5 * 60 * 1000,
    SAMPLES_PER_PERIOD = 10,
};

struct lookup {
    struct kv_view *view; /* NULL: none is under way */
    struct time_stamp now;
    uint64_t oldest_ms; /* a retention before now */
    uint64_t period_ms;
    int64_t revision; /* 0: the store cannot tell */
};

struct auto_compaction {
    struct lookup lookup; /* the last one */
    struct own_request request;
    uint64_t sample_ms;  /* when the next sample is due */
    uint64_t compact_ms; /* the earliest time for the next compaction */
    int64_t *samples;    /* revisions, oldest first */
    size_t sample_count;
};

static struct auto_compaction *auto_of(const struct node *n)
{
    return n->parts[PART_AUTO_COMPACTION];
}

static void propose_compaction(struct node *n, int64_t revision)
{
    Etcdserverpb__CompactionRequest q = ETCDSERVERPB__COMPACTION_REQUEST__INIT;

    if (revision <= 0 || revision <= kv_view_compact_rev(n->view))
        return;
    q.revision = revision;
    log_info(n->o.logger, "starting auto compaction", F_INT("revision", revision));
    node_propose_own(n, &auto_of(n)->request, REQUEST_COMPACTION, &q.base);
}

static uint64_t period_ms(const struct node *n)
{
    enum { HOUR_MS = 3600 * 1000 };
    return n->o.auto_compact_ms < HOUR_MS ? n->o.auto_compact_ms : HOUR_MS;
}

/* The revision is sampled ten times per period, and the samples must span the whole retention time. */
static size_t samples_wanted(const struct node *n)
{
    const uint64_t interval_ms = period_ms(n) / SAMPLES_PER_PERIOD;

    return (size_t)((n->o.auto_compact_ms + interval_ms - 1) / interval_ms) + 1;
}

/* The time is rounded down to a period, so that a store that is opened every few seconds still compacts once per period. */
static void find_revision(void *ctx)
{
    struct lookup *l = &auto_of(ctx)->lookup;
    struct time_answer answer;
    uint64_t jump_ms, unix_ms;

    if (revision_times_longest_jump(l->view, &l->now, l->oldest_ms, &jump_ms) != OK || jump_ms > l->oldest_ms)
        return;
    unix_ms = (l->oldest_ms - jump_ms) / l->period_ms * l->period_ms;
    if (revision_times_find(l->view, &l->now, unix_ms, &answer) == OK && answer.verdict == TIME_KNOWN)
        l->revision = answer.revision;
}

static void found_revision(void *ctx)
{
    struct node *n = ctx;
    struct lookup *l = &auto_of(n)->lookup;

    kv_view_unref(l->view);
    l->view = NULL;
    if (n->life == LIFE_READY)
        propose_compaction(n, l->revision);
}

static void look_up_revision(struct node *n)
{
    struct lookup *l = &auto_of(n)->lookup;
    const struct time_stamp now = node_stamp_now(n);
    const uint64_t oldest_ms = now.unix_ms - min_u64(now.unix_ms, n->o.auto_compact_ms);

    if (l->view != NULL || oldest_ms / period_ms(n) == l->oldest_ms / period_ms(n))
        return;
    *l = (struct lookup){.view = kv_view_ref(n->view), .now = now, .oldest_ms = oldest_ms, .period_ms = period_ms(n)};
    node_call_aside(n, find_revision, found_revision, n);
}

static void sample_periodic(struct node *n)
{
    struct auto_compaction *a = auto_of(n);
    size_t wanted = samples_wanted(n);

    a->sample_ms = n->now_ms + period_ms(n) / SAMPLES_PER_PERIOD;
    if (a->sample_count == wanted)
        memmove(a->samples, a->samples + 1, (wanted - 1) * sizeof *a->samples);
    else
        a->samples = mem_realloc_array(a->samples, ++a->sample_count, sizeof *a->samples);
    a->samples[a->sample_count - 1] = kv_view_revision(n->view);
    if (a->sample_count < wanted && node_is_lone_store(n) && n->o.wall_ms != NULL)
        look_up_revision(n);
    if (a->sample_count == wanted && n->status.role == RAFT_LEADER && n->now_ms >= a->compact_ms) {
        a->compact_ms = n->now_ms + period_ms(n);
        propose_compaction(n, a->samples[MUTANT(COMPACTS_YOUNG) ? wanted - 1 : 0]);
    }
}

static void timeout(struct node *n)
{
    struct auto_compaction *a = auto_of(n);

    if (n->o.auto_compact == AUTO_COMPACT_OFF || n->now_ms < a->sample_ms || n->life != LIFE_READY)
        return;
    if (n->o.auto_compact == AUTO_COMPACT_PERIODIC) {
        sample_periodic(n);
        return;
    }
    if (a->sample_ms != 0 && n->status.role == RAFT_LEADER)
        propose_compaction(n, kv_view_revision(n->view) - n->o.auto_compact_revisions);
    a->sample_ms = n->now_ms + REVISION_MODE_EVERY_MS;
}

/* Until the member is ready a timeout would do nothing, and the loop would spin on an expired deadline. */
static uint64_t deadline_ms(const struct node *n)
{
    return n->o.auto_compact != AUTO_COMPACT_OFF && n->life == LIFE_READY ? auto_of(n)->sample_ms : UINT64_MAX;
}

static void deinit(struct node *n)
{
    kv_view_unref(auto_of(n)->lookup.view);
    mem_free(auto_of(n)->samples);
}

static void check(const struct node *n)
{
    const struct auto_compaction *a = auto_of(n);

    for (size_t i = 1; i < a->sample_count; i++)
        assert(a->samples[i - 1] <= a->samples[i]);
}

const struct node_part node_auto_compaction_part = {
    .bytes = sizeof(struct auto_compaction),
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .deinit = deinit,
    .check = check,
};
