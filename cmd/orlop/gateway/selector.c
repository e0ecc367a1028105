#include "cmd/orlop/gateway/selector.h"

#include <assert.h>

#include "base/min.h"

enum {
    PROBE_MS = 500,
    UNUSED_PROBE_MS = 5000, /* of a ready member without connections */
    URGENT_PROBE_MS = 50,
    URGENT_MS = 10000, /* a longer outage is probed at the usual rate */
    SILENCE_MS = 1500, /* a cut fails the writes in flight, so it is as late as a delay of 2.5 s allows */
    LEAD_MS = 500,
    RETURN_MS = 3000,
    LAST_RESORT_MS = 3000,  /* an election is over by then */
    PACED_DRAIN_COUNT = 16, /* per probe */
    URGENT_DRAIN_COUNT = 4096,
    STOPPING_PROBE_MS = 100,
    STOPPING_DRAIN_COUNT = 8, /* per probe, together with the handshakes */
};

static uint64_t silence_ms(const struct selector *s, const struct selector_member *m)
{
    return m->unanswered_ms == 0 ? 0 : s->now_ms - m->unanswered_ms;
}

static bool responds(const struct selector *s, const struct selector_member *m)
{
    return m->result != PROBE_NONE && m->result != PROBE_FAILED && silence_ms(s, m) < PROBE_MS;
}

static bool is_ready(const struct selector *s, const struct selector_member *m)
{
    return m->is_listed && m->result == PROBE_READY && responds(s, m);
}

bool selector_holds(const struct selector *s)
{
    return !responds(s, &s->members[s->selected]);
}

static bool drains(const struct selector *s, size_t member)
{
    return member != s->selected && is_ready(s, &s->members[s->selected]);
}

size_t selector_drain_count(const struct selector *s, size_t member)
{
    if (!drains(s, member))
        return 0;
    if (s->members[member].result == PROBE_STOPPING)
        return STOPPING_DRAIN_COUNT - min_size(s->members[s->selected].handshakes, STOPPING_DRAIN_COUNT);
    return is_ready(s, &s->members[member]) ? PACED_DRAIN_COUNT : URGENT_DRAIN_COUNT;
}

/* --- events --- */

static void set_result(const struct selector *s, struct selector_member *m, enum probe_result result)
{
    if (m->result != result || !responds(s, m))
        m->since_ms = s->now_ms;
    m->latest_ms = m->asked_ms;
    m->result = result;
}

void selector_probed(struct selector *s, size_t member, enum probe_result result)
{
    struct selector_member *m = &s->members[member];

    assert(m->is_asked && result != PROBE_NONE);
    m->is_asked = false;
    set_result(s, m, result);
    if (result != PROBE_FAILED)
        m->unanswered_ms = 0;
}

void selector_lost(struct selector *s, size_t member)
{
    set_result(s, &s->members[member], PROBE_FAILED);
}

/* --- a step --- */

static bool is_gone_soon(const struct selector_member *m)
{
    return !m->is_listed || m->result == PROBE_FAILED || m->result == PROBE_STOPPING;
}

static bool is_better(const struct selector *s, const struct selector_member *m)
{
    const struct selector_member *selected = &s->members[s->selected];

    if (!is_ready(s, m))
        return false;
    if (is_gone_soon(selected) || silence_ms(s, selected) >= SILENCE_MS)
        return true;
    if (selected->result == PROBE_UNREADY)
        return min_u64(m->latest_ms, selected->latest_ms) >= max_u64(m->since_ms, selected->since_ms) + LEAD_MS;
    return m == &s->members[SELECTOR_OWN] && m->latest_ms >= m->since_ms + RETURN_MS;
}

static size_t select_member(const struct selector *s)
{
    for (size_t i = 0; i < SELECTOR_MEMBERS_MAX; i++)
        if (is_better(s, &s->members[i]))
            return i;
    if (silence_ms(s, &s->members[s->selected]) < LAST_RESORT_MS)
        return s->selected;
    for (size_t i = 0; i < SELECTOR_MEMBERS_MAX; i++)
        if (s->members[i].is_listed && responds(s, &s->members[i]))
            return i;
    return s->selected;
}

static bool needs_probes(const struct selector *s, size_t member)
{
    const struct selector_member *m = &s->members[member];

    return m->has_connections ||
           (m->is_listed && (member == SELECTOR_OWN || member == s->selected || s->doubted_ms != 0));
}

static uint64_t probe_interval_ms(const struct selector *s)
{
    if (s->doubted_ms != 0)
        return s->now_ms < s->doubted_ms + URGENT_MS ? URGENT_PROBE_MS : PROBE_MS;
    for (size_t i = 0; i < SELECTOR_MEMBERS_MAX; i++)
        if (s->members[i].has_connections)
            return PROBE_MS;
    return s->selected == SELECTOR_OWN ? UNUSED_PROBE_MS : PROBE_MS;
}

/* Another member that is unready or silent gets a moment, because a transfer of the leadership looks the same. */
static bool needs_delay(const struct selector *s, const struct selector_member *m)
{
    if (!m->has_undrained || (s->doubted_ms != 0 && s->now_ms >= s->doubted_ms + SILENCE_MS))
        return false;
    for (const struct selector_member *other = s->members; other < s->members + SELECTOR_MEMBERS_MAX; other++)
        if (other != m && !is_gone_soon(other))
            return true;
    return false;
}

/* Returns the milliseconds until the member needs a step again. */
static uint64_t plan_probe(const struct selector *s, struct selector_member *m, uint64_t interval_ms)
{
    const bool delays_stop = needs_delay(s, m);

    if (m->result == PROBE_STOPPING)
        interval_ms = min_u64(interval_ms, STOPPING_PROBE_MS);
    m->must_probe = !m->is_asked && (m->result == PROBE_NONE || s->now_ms >= m->asked_ms + interval_ms ||
                                     m->delays_stop != delays_stop);
    if (m->must_probe) {
        m->delays_stop = delays_stop;
        m->is_asked = true;
        m->asked_ms = s->now_ms;
        m->unanswered_ms = m->unanswered_ms ?: s->now_ms;
    }
    return m->is_asked ? min_u64(interval_ms, PROBE_MS) : m->asked_ms + interval_ms - s->now_ms;
}

static void advance_clock(struct selector *s, uint64_t real_ms)
{
    bool awaits_response = false;

    assert(real_ms > 0 && real_ms >= s->real_ms);
    for (size_t i = 0; i < SELECTOR_MEMBERS_MAX; i++)
        awaits_response |= s->members[i].unanswered_ms != 0;
    s->now_ms += min_u64(real_ms - s->real_ms, awaits_response ? PROBE_MS : UNUSED_PROBE_MS);
    s->real_ms = real_ms;
}

uint64_t selector_step(struct selector *s, uint64_t real_ms)
{
    uint64_t interval_ms, timeout_ms;

    advance_clock(s, real_ms);
    s->selected = select_member(s);
    s->doubted_ms = is_ready(s, &s->members[s->selected]) ? 0 : s->doubted_ms ?: s->now_ms;
    timeout_ms = interval_ms = probe_interval_ms(s);
    for (size_t i = 0; i < SELECTOR_MEMBERS_MAX; i++) {
        struct selector_member *m = &s->members[i];

        m->must_cut = m->has_connections && drains(s, i) && silence_ms(s, m) >= SILENCE_MS;
        if (needs_probes(s, i) || m->is_asked)
            timeout_ms = min_u64(timeout_ms, plan_probe(s, m, interval_ms));
        else
            *m = (struct selector_member){.is_listed = m->is_listed};
    }
    return timeout_ms;
}
