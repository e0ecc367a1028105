#include "cmd/orlopctl/leases.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>

#include "base/min.h"
#include "base/os/clock.h"
#include "base/version.h"
#include "cmd/orlopctl/fail.h"
#include "proto/per_key_lease.h"
#include "proto/reason.h"

enum { CALLS_MAX = 256 }; /* in flight; grants share their fsyncs */

struct lease {
    int64_t id; /* in this store */
    bool is_asked, runs, is_new;
    int64_t granted_s, ends_s; /* as of the last response that has found it */
};

struct calls {
    struct leases *leases;
    const char *goal; /* for an error message */
    void (*take)(struct lease *lease, const struct orlop_reply *reply);
    struct {
        struct lease *lease;
        struct orlop_stream *stream;
    } open[CALLS_MAX];
    size_t count;
};

void leases_check_flags(const struct ctl *c)
{
    if (line_has(&c->line, "keep-leased") && line_has(&c->line, "skip-leased"))
        ctl_fail(CTL_BAD_ARGUMENTS, "pass only one of --keep-leased and --skip-leased");
}

void leases_deinit(struct leases *l)
{
    u64_map_deinit(&l->by_old_id);
    arena_deinit(&l->arena);
    *l = (struct leases){.c = l->c, .is_load = l->is_load};
}

static struct lease *lease_of(struct leases *l, int64_t old_id)
{
    struct lease *lease = u64_map_get(&l->by_old_id, (uint64_t)old_id);

    if (lease == NULL) {
        lease = arena_zalloc(&l->arena, sizeof *lease);
        lease->id = old_id;
        u64_map_set(&l->by_old_id, (uint64_t)old_id, lease);
    }
    return lease;
}

static int64_t now_s(void)
{
    return (int64_t)(clock_unix_ms() / 1000);
}

static bool is_clock_set(void)
{
    return now_s() >= ORLOP_RELEASE_UNIX_S;
}

/* --- concurrent calls ------------------------------------------------------------------------- */

static void finish_calls(struct calls *calls)
{
    for (size_t i = 0; i < calls->count; i++) {
        struct orlop_reply *reply = orlop_next(calls->open[i].stream, -1);

        if (orlop_code(reply) != ORLOP_OK && reason_of(orlop_text(reply)) != REASON_LEASE_EXISTS)
            ctl_fail(CTL_ERROR, "cannot %s: %s", calls->goal, ctl_note_error(orlop_text(reply)));
        calls->take(calls->open[i].lease, reply);
        orlop_reply_free(reply);
        orlop_close(calls->open[i].stream);
    }
    calls->count = 0;
}

static void add_call(struct calls *calls, struct lease *lease, struct orlop_request *request)
{
    calls->open[calls->count].lease = lease;
    calls->open[calls->count++].stream =
        orlop_open(orlop_with(request, ORLOP_TIMEOUT_MS, ctl_timeout_ms(calls->leases->c)), NULL, NULL);
    if (calls->count == CALLS_MAX)
        finish_calls(calls);
}

/* --- asking ----------------------------------------------------------------------------------- */

/* The server rounds the TTL down, and so does now_s(). */
static void take_ttl(struct lease *lease, const struct orlop_reply *reply)
{
    lease->runs = orlop_number(reply, ORLOP_TTL) >= 0;
    if (!lease->runs)
        return;
    lease->granted_s = orlop_number(reply, ORLOP_GRANTED_TTL);
    lease->ends_s = is_clock_set() ? now_s() + orlop_number(reply, ORLOP_TTL) + 1 : 0;
}

static void begin_asking(struct calls *calls, struct leases *l)
{
    calls->leases = l;
    calls->goal = "read the TTL of a key's lease";
    calls->take = take_ttl;
    calls->count = 0;
}

static void ask(struct calls *calls, int64_t old_id)
{
    struct lease *lease = old_id == 0 ? NULL : lease_of(calls->leases, old_id);

    if (lease == NULL || lease->is_asked)
        return;
    lease->is_asked = true;
    add_call(calls, lease, orlop_lease_ttl(ctl_client(calls->leases->c), lease->id));
}

void leases_look_up(struct leases *l, const struct old_lease *olds, size_t count)
{
    struct calls calls;

    begin_asking(&calls, l);
    for (size_t i = 0; i < count; i++)
        ask(&calls, olds[i].id);
    finish_calls(&calls);
}

void leases_look_ahead(struct leases *l, const struct pieces *p)
{
    const int64_t id = p->at == 0 ? 0 : p->kvs[p->at - 1].lease;
    struct calls calls;

    if (id == 0 || lease_of(l, id)->is_asked)
        return;
    begin_asking(&calls, l);
    for (size_t i = p->at - 1; i < min_size(p->count, p->at - 1 + CALLS_MAX); i++)
        ask(&calls, p->kvs[i].lease);
    finish_calls(&calls);
}

struct old_lease leases_describe(struct leases *l, int64_t id)
{
    leases_look_up(l, &(struct old_lease){.id = id}, 1);
    return (struct old_lease){id, lease_of(l, id)->granted_s, lease_of(l, id)->ends_s};
}

/* --- deciding --------------------------------------------------------------------------------- */

/* Programs can choose IDs, so a lease with another TTL is another lease. */
static bool serves(const struct lease *lease, const struct old_lease *old)
{
    return lease->runs && (lease->is_new || old->granted_s == 0 || old->granted_s == lease->granted_s);
}

/* 0: it gets no new lease. The granted TTL also limits the harm of a clock that is behind. */
static int64_t new_ttl_s(const struct leases *l, const struct lease *lease, const struct old_lease *old)
{
    const int64_t granted_s = old->granted_s != 0 ? old->granted_s : lease->granted_s;
    const int64_t left_s = is_clock_set() && (l->is_load || lease_id_is_per_key(old->id)) ? old->ends_s - now_s() : 0;

    if (left_s > 0)
        return granted_s != 0 && granted_s < left_s ? granted_s : left_s;
    return line_has(&l->c->line, "keep-leased") ? granted_s : 0;
}

enum lease_fate leases_fate(struct leases *l, const struct old_lease *old)
{
    const struct lease *lease;

    if (old->id == 0)
        return LEASE_NONE;
    leases_look_up(l, old, 1);
    lease = lease_of(l, old->id);
    if (serves(lease, old))
        return lease->is_new ? LEASE_GRANTED_AGAIN : LEASE_RUNS;
    if (new_ttl_s(l, lease, old) > 0)
        return LEASE_GRANTED_AGAIN;
    return line_has(&l->c->line, "keep-leased") ? LEASE_DROPPED : LEASE_EXPIRED;
}

struct old_lease leases_of_rewritten(struct leases *l, struct old_lease old, int64_t present)
{
    const enum lease_fate fate = leases_fate(l, &old);

    return lease_id_is_per_key(old.id) && lease_id_is_per_key(present) &&
                   (fate == LEASE_EXPIRED || fate == LEASE_DROPPED)
               ? (struct old_lease){.id = present}
               : old;
}

/* --- writing ---------------------------------------------------------------------------------- */

/* 0: the server chooses. The others count up from a random start, because a server revokes neighbouring leases faster. */
static int64_t new_id(struct leases *l, const struct old_lease *old)
{
    if (!lease_id_is_per_key(old->id))
        return 0;
    if (l->per_key_number == 0 && getrandom(&l->per_key_number, sizeof l->per_key_number, 0) < 0)
        ctl_fail(CTL_ERROR, "cannot choose the ID of a lease: the system gives no random bytes");
    return per_key_lease_id(l->per_key_number++);
}

static void take_grant(struct lease *lease, const struct orlop_reply *reply)
{
    lease->runs = orlop_code(reply) == ORLOP_OK;
    if (lease->runs)
        lease->id = orlop_number(reply, ORLOP_LEASE_ID);
}

/* Returns whether any was needed. One whose ID was taken is still needed afterwards. */
static bool grant_needed(struct leases *l, const struct old_lease *olds, size_t count)
{
    struct calls calls = {.leases = l, .goal = "grant a lease for a key with a TTL", .take = take_grant};
    bool was_needed = false;

    for (const struct old_lease *old = olds; old < olds + count; old++) {
        struct lease *lease = old->id == 0 ? NULL : lease_of(l, old->id);
        const int64_t ttl_s = lease == NULL || serves(lease, old) ? 0 : new_ttl_s(l, lease, old);

        if (ttl_s == 0)
            continue;
        was_needed = lease->runs = lease->is_new = true;
        add_call(&calls, lease, orlop_lease_grant(ctl_client(l->c), ttl_s, new_id(l, old)));
    }
    finish_calls(&calls);
    return was_needed;
}

void leases_prepare(struct leases *l, const struct old_lease *olds, size_t count)
{
    leases_look_up(l, olds, count);
    for (bool is_repeated = false; grant_needed(l, olds, count); is_repeated = true)
        if (is_repeated)
            l->per_key_number = 0;
}

int64_t leases_id_for(const struct leases *l, const struct old_lease *old)
{
    const struct lease *lease = old->id == 0 ? NULL : u64_map_get(&l->by_old_id, (uint64_t)old->id);

    return lease != NULL && serves(lease, old) ? lease->id : 0;
}

static size_t count_served(const struct leases *l, const struct old_lease *olds, size_t count)
{
    size_t served = 0;

    for (size_t i = 0; i < count; i++)
        served += leases_id_for(l, &olds[i]) != 0;
    return served;
}

bool leases_check_again(struct leases *l, const struct old_lease *olds, size_t count)
{
    const size_t served = count_served(l, olds, count);

    for (size_t i = 0; i < count; i++)
        if (olds[i].id != 0)
            lease_of(l, olds[i].id)->is_asked = false;
    leases_look_up(l, olds, count);
    return count_served(l, olds, count) < served;
}

/* --- messages --------------------------------------------------------------------------------- */

static const char *keys(uint64_t count)
{
    return count == 1 ? "key" : "keys";
}

void leases_warn_of_clock(void)
{
    if (!is_clock_set())
        fputs("Warning: this machine's clock is not set, so the time at which a lease ends is unknown. Set the clock, "
              "and "
              "repeat the command.\n",
              stderr);
}

void leases_print_counts(uint64_t expired, uint64_t dropped)
{
    if (expired > 0)
        fprintf(stderr,
                "Left out: %" PRIu64 " %s whose lease has ended or is unknown here. --keep-leased writes such keys all "
                "the same.\n",
                expired, keys(expired));
    if (dropped > 0)
        fprintf(stderr,
                "%" PRIu64
                " %s had a lease whose TTL is unknown. Such keys will not expire, so a lock among them blocks "
                "until you delete it.\n",
                dropped, keys(dropped));
}

void leases_print_skipped(uint64_t count)
{
    if (count > 0)
        fprintf(stderr, "--skip-leased left out %" PRIu64 " %s with a lease.\n", count, keys(count));
}
