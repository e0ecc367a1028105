#include "admin/health/trend.h"

#include <string.h>

enum { BURST_BLOCK_S = 60, DISK_BYTES_PER_BYTE_MAX = 8 };

static const struct {
    uint64_t block_s;
    double horizon_s;
} scales[TREND_SCALES] = {{4, 5 * 60}, {20, 10 * 60}, {5 * 60, 3 * 3600}, {15 * 60, 24 * 3600}};

void trend_note(struct trend *t, uint64_t now_ms, int64_t room)
{
    t->room = room;
    for (size_t i = 0; i < TREND_SCALES; i++) {
        struct trend_scale *s = &t->scales[i];

        if (s->count == 0 || now_ms >= s->blocks[0].began_ms + scales[i].block_s * 1000) {
            memmove(s->blocks + 1, s->blocks, TREND_BLOCKS * sizeof *s->blocks);
            s->blocks[0] = (struct trend_block){now_ms, room};
            s->count += s->count <= TREND_BLOCKS;
        }
        s->blocks[0].least = room < s->blocks[0].least ? room : s->blocks[0].least;
    }
}

/* Per second, between the two finished blocks in which the room shrank least. */
static double slowest_rate(const struct trend_scale *s)
{
    double slowest = 0;

    for (size_t i = 1; i < TREND_BLOCKS; i++) {
        const double rate = (double)(s->blocks[i + 1].least - s->blocks[i].least) * 1000 /
                            (double)(s->blocks[i - 1].began_ms - s->blocks[i].began_ms);

        slowest = i == 1 || rate < slowest ? rate : slowest;
    }
    return slowest;
}

int64_t trend_left_s(const struct trend *t, const struct trend *own)
{
    for (size_t i = 0; i < TREND_SCALES; i++) {
        const struct trend_scale *s = &t->scales[i];
        const double rate = s->count > TREND_BLOCKS && t->room < s->blocks[TREND_BLOCKS].least ? slowest_rate(s) : 0;

        if (rate <= 0 || t->room <= 0 || (double)t->room / rate > scales[i].horizon_s)
            continue;
        if (scales[i].block_s > BURST_BLOCK_S || slowest_rate(&own->scales[i]) * DISK_BYTES_PER_BYTE_MAX >= rate)
            return (int64_t)((double)t->room / rate);
    }
    return -1;
}
