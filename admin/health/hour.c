#include "admin/health/hour.h"

#include <stdio.h>

#include "base/err.h"
#include "base/json/write.h"

void hour_add(struct hour_buckets *b, const struct histogram *h)
{
    b->like = h;
    for (size_t i = 0; i <= h->buckets; i++)
        b->counts[i] += atomic_load_explicit(&h->counts[i], memory_order_relaxed);
}

/* Interpolates linearly within a bucket, as Prometheus does. A value above the last bound counts as that bound.
 * -1: there are fewer than `count_min` observations. */
static float quantile_ms(const struct hour_buckets *now, const struct hour_buckets *before, double part,
                         uint64_t count_min)
{
    uint64_t total = 0, below = 0;
    double low = 0, high, wanted;

    if (now->like == NULL)
        return -1;
    for (size_t i = 0; i <= now->like->buckets; i++)
        total += now->counts[i] - before->counts[i];
    if (total < count_min)
        return -1;
    wanted = (double)total * part;
    high = (double)now->like->first;
    for (size_t i = 0; i < now->like->buckets; i++, low = high, high *= 2) {
        uint64_t here = now->counts[i] - before->counts[i];

        if (here > 0 && (double)(below + here) >= wanted)
            return (float)((low + (high - low) * (wanted - (double)below) / (double)here) / 1e6);
        below += here;
    }
    return (float)(low / 1e6);
}

bool hour_is_due(const struct hour *h, uint64_t now_ms)
{
    enum { JITTER_MS = 100 }; /* of the caller's timer */

    return h->at_ms == 0 || now_ms + JITTER_MS >= h->at_ms + HOUR_EVERY_MS;
}

void hour_push(struct hour *h, const struct hour_sample *s)
{
    h->samples[h->next] = *s;
    h->next = (h->next + 1) % HOUR_SAMPLES;
    h->count += h->count < HOUR_SAMPLES;
}

bool hour_newest(const struct hour *h, struct hour_sample *out)
{
    if (h->count > 0)
        *out = h->samples[(h->next + HOUR_SAMPLES - 1) % HOUR_SAMPLES];
    return h->count > 0;
}

void hour_note(struct hour *h, uint64_t now_ms, const struct hour_counts *now)
{
    struct hour_sample s;
    double seconds = (double)(now_ms - h->at_ms) / 1000;

    if (h->at_ms != 0) {
        for (size_t i = 0; i < HOUR_COUNTERS; i++)
            s.per_second[i] = (float)((double)(now->counters[i] - h->before.counters[i]) / seconds);
        for (size_t i = 0; i < HOUR_TIMES; i++) {
            s.median_ms[i] = quantile_ms(&now->times[i], &h->before.times[i], 0.5, 1);
            s.slowest_ms[i] = quantile_ms(&now->times[i], &h->before.times[i], 0.99, 1);
        }
        h->db_bytes[h->next] = now->db_bytes;
        hour_push(h, &s);
        if (h->next % HOUR_SYNC_WINDOW == 0) {
            h->syncs[0] = h->syncs[1];
            h->syncs[1] = now->times[HOUR_SYNC];
        }
    }
    h->before = *now;
    h->at_ms = now_ms;
}

/* Too few fsyncs for a quantile still prove a slow disk if several took very long. */
static bool has_very_slow_syncs(const struct hour_buckets *now, const struct hour_buckets *before)
{
    enum { VERY_SLOW_NS = 500 * 1000 * 1000, COUNT_MIN = 3 };
    uint64_t count = 0;

    for (size_t i = 1; i <= now->like->buckets; i++)
        if (now->like->first << (i - 1) >= VERY_SLOW_NS)
            count += now->counts[i] - before->counts[i];
    return count >= COUNT_MIN;
}

int64_t hour_sync_p99_us(const struct hour *h, const struct histogram *syncs)
{
    struct hour_buckets now = {0};
    float ms;

    hour_add(&now, syncs);
    ms = quantile_ms(&now, &h->syncs[0], 0.99, has_very_slow_syncs(&now, &h->syncs[0]) ? 1 : HOUR_SYNCS_MIN);
    return ms < 0 ? -1 : (int64_t)(ms * 1000);
}

/* Where the ring has sample `i`, counted from the oldest. */
static size_t place_of(const struct hour *h, size_t i)
{
    return (h->next + HOUR_SAMPLES - h->count + i) % HOUR_SAMPLES;
}

void hour_sizes_json(const struct hour *h, const char *name, struct buf *out)
{
    json_begin_array(out, name);
    for (size_t i = 0; i < h->count; i++)
        json_write_int(out, NULL, h->db_bytes[place_of(h, i)]);
    json_end_array(out);
}

/* `at` is the offset of the value in a sample. */
static void append_list(const struct hour *h, const char *name, const char *end, size_t at, struct buf *out)
{
    char text[64];

    snprintf(text, sizeof text, "%s%s", name, end);
    json_begin_array(out, text);
    for (size_t i = 0; i < h->count; i++) {
        const struct hour_sample *s = &h->samples[place_of(h, i)];
        float value;

        memcpy(&value, (const char *)s + at, sizeof value);
        snprintf(text, sizeof text, "%.4g", (double)value);
        json_write_raw(out, NULL, value < 0 ? "null" : text);
    }
    json_end_array(out);
}

void hour_json(const struct hour *h, struct buf *out)
{
#define HOUR_WORD(id, word) word,
    static const char *const counters[] = {HOUR_COUNTER_LIST(HOUR_WORD)}, *const times[] = {HOUR_TIME_LIST(HOUR_WORD)};
#undef HOUR_WORD

    json_begin_object(out, NULL);
    for (size_t i = 0; i < HOUR_COUNTERS; i++)
        append_list(h, counters[i], "", offsetof(struct hour_sample, per_second) + i * sizeof(float), out);
    for (size_t i = 0; i < HOUR_TIMES; i++) {
        append_list(h, times[i], "_p50", offsetof(struct hour_sample, median_ms) + i * sizeof(float), out);
        append_list(h, times[i], "_p99", offsetof(struct hour_sample, slowest_ms) + i * sizeof(float), out);
    }
    json_end_object(out);
}
