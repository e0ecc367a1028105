#include "server/node/node_clocks.h"

#include <stdlib.h>

#include "base/mutant.h"
#include "server/node/node_private.h"

enum { MEASUREMENT_AGE_MS_MAX = 60 * 1000 };

/* The voters' wall clocks, relative to this member's own. */
struct survey {
    struct clock_reading own;
    size_t near_count, far_count;
    /* For each near clock, this member's among them: the most that it can be ahead, and behind. */
    int64_t ahead_ms[RAFT_VOTERS_MAX], behind_ms[RAFT_VOTERS_MAX];
    bool has_far_behind;
};

static void note_clock(struct survey *s, int64_t ahead_ms, int64_t error_ms, int64_t near_ms)
{
    if (llabs(ahead_ms) + error_ms > near_ms) {
        s->far_count++;
        s->has_far_behind |= ahead_ms < 0;
        return;
    }
    s->ahead_ms[s->near_count] = error_ms + ahead_ms;
    s->behind_ms[s->near_count++] = error_ms - ahead_ms;
}

static void measure_peer(const struct node *n, uint64_t peer, int64_t near_ms, struct survey *s)
{
    struct peer_clock theirs;
    int64_t age_ms;

    if (n->o.peer_clock == NULL || !n->o.peer_clock(n->o.ctx, peer, &theirs))
        return;
    age_ms = (int64_t)(s->own.uptime_ms - theirs.uptime_ms);
    if (age_ms <= MEASUREMENT_AGE_MS_MAX)
        note_clock(s, (int64_t)(theirs.unix_ms - s->own.unix_ms) + age_ms, (int64_t)theirs.error_ms, near_ms);
}

static struct survey survey_clocks(const struct node *n, int64_t near_ms)
{
    struct survey s = {.own = n->o.read_clocks == NULL ? (struct clock_reading){0} : n->o.read_clocks(n->o.ctx)};

    for (uint32_t i = 0; i < n->conf.voter_count; i++) {
        if (n->conf.voters[i] == n->o.member_id)
            note_clock(&s, 0, 0, near_ms);
        else
            measure_peer(n, n->conf.voters[i], near_ms, &s);
    }
    return s;
}

static size_t majority(const struct node *n)
{
    return n->conf.voter_count / 2 + 1;
}

static bool is_agreed(const struct node *n, const struct survey *s)
{
    return s->own.unix_ms != 0 && s->near_count >= majority(n);
}

static int ascending(const void *a, const void *b)
{
    const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

/* The least bound that holds for a majority, and for this member. It sorts `ms`. */
static uint64_t majority_bound_ms(const struct node *n, int64_t *ms, size_t count)
{
    qsort(ms, count, sizeof *ms, ascending);
    return ms[majority(n) - 1] > 0 ? (uint64_t)ms[majority(n) - 1] : 0;
}

uint64_t node_agreed_unix_ms(struct node *n)
{
    const struct survey s = survey_clocks(n, CLOCK_READING_SKEW_MS);

    return n->status.role == RAFT_LEADER && is_agreed(n, &s) ? s.own.unix_ms : 0;
}

struct clock_dissent node_clock_dissent(const struct node *n)
{
    const struct survey s = survey_clocks(n, CLOCKS_NEAR_MS);

    return (struct clock_dissent){s.own, n->conf.voter_count - s.far_count < majority(n), s.has_far_behind};
}

bool node_is_lone_store(const struct node *n)
{
    return n->o.keeps_ttls && n->alone;
}

/* etcd publishes client URLs, and no incarnation. A database that came from etcd lacks the incarnations of the other orlop
 * members too, but those announce capabilities. */
bool node_has_etcd_member(const struct node *n)
{
    for (const struct member_info *m = n->cluster->members; m < n->cluster->members + n->cluster->member_count; m++)
        if (m->client_url_count > 0 && m->incarnation == 0 && !node_member_knows(n, m->id, CAPABILITY_FAILOVER))
            return !MUTANT(DATED_BESIDE_ETCD);
    return false;
}

struct lease_time node_lease_time(const struct node *n)
{
    struct lease_time t = {.now_ms = node_fresh_ms(n),
                           .is_lone = node_is_lone_store(n),
                           .election_ms = n->alone ? 0 : n->o.raft.election_ms};
    struct survey s = survey_clocks(n, MUTANT(SKEW_NOT_TOLERATED) ? CLOCK_READING_SKEW_MS : CLOCKS_NEAR_MS);

    if (node_has_etcd_member(n))
        return t;
    if (t.is_lone || MUTANT(CLOCK_UNCHECKED)) {
        t.clocks = s.own;
    } else if (is_agreed(n, &s)) {
        t.ahead_ms = MUTANT(LATER_CLOCK_IGNORED) ? 0 : majority_bound_ms(n, s.ahead_ms, s.near_count);
        t.behind_ms = majority_bound_ms(n, s.behind_ms, s.near_count);
        t.clocks = clock_reading_moved(&s.own, (int64_t)t.ahead_ms);
    }
    return t;
}
