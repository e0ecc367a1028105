/* trend -- when will the room that is left be used up, at the present rate?
 *
 * Time is divided into blocks, of several lengths. There is a trend if the least room shrank from each of four
 * consecutive blocks to the next, so neither one large import nor the sawtooth of regular compactions makes one.
 * Short blocks can only predict a short time ahead. */
#ifndef ORLOP_ADMIN_HEALTH_TREND_H
#define ORLOP_ADMIN_HEALTH_TREND_H

#include <stddef.h>
#include <stdint.h>

enum { TREND_SCALES = 4, TREND_BLOCKS = 4 };

struct trend { /* zeroed: no sample yet */
    int64_t room;
    struct trend_scale {
        struct trend_block {
            uint64_t began_ms;
            int64_t least;
        } blocks[TREND_BLOCKS + 1]; /* the first is under way, the others are older and older */
        size_t count;
    } scales[TREND_SCALES];
};

void trend_note(struct trend *t, uint64_t now_ms, int64_t room); /* every few seconds */
/* -1: no end within a day is in sight. `own` is the room under the member's quota, sampled at the same times. Other
 * programs write to a disk in bursts, so short blocks count only if the member's own growth can explain them. */
int64_t trend_left_s(const struct trend *t, const struct trend *own);

#endif
