#include "server/net/conn/client_history.h"

#include <stdio.h>

#include "base/fnv.h"
#include "base/mem.h"
#include "base/min.h"

enum { ROWS_MAX = 64, MINUTE_MS = 60000, MINUTES = 6 }; /* five whole minutes, and the one that is running */

struct row {
    uint64_t hash;           /* of the name and the host */
    struct client_line line; /* its values are the sums of `minutes` */
    uint64_t minutes[MINUTES][CLIENT_RATES];
    uint64_t example_work_us, example_minute;
};

struct client_history {
    struct row rows[ROWS_MAX];
    size_t count;
    uint64_t began_ms, now_ms; /* of the first sample and of the latest */
    uint64_t minute;           /* since the first sample */
};

struct client_history *client_history_new(void)
{
    return mem_zalloc(sizeof(struct client_history));
}

void client_history_free(struct client_history *h)
{
    mem_free(h);
}

static void begin_minute(struct client_history *h)
{
    h->minute++;
    for (size_t i = h->count; i-- > 0;) {
        struct row *r = &h->rows[i];
        uint64_t *oldest = r->minutes[h->minute % MINUTES];

        for (size_t k = 0; k < CLIENT_RATES; k++) {
            r->line.values[k] -= oldest[k];
            oldest[k] = 0;
        }
        if (r->example_minute + MINUTES <= h->minute)
            r->example_work_us = 0;
        if (r->line.values[CLIENT_WORK_US] == 0)
            *r = h->rows[--h->count];
    }
}

void client_history_advance(struct client_history *h, uint64_t now_ms)
{
    if (h->began_ms == 0)
        h->began_ms = now_ms;
    h->now_ms = now_ms;
    while (h->minute < (now_ms - h->began_ms) / MINUTE_MS)
        begin_minute(h);
}

static struct row *row_for(struct client_history *h, const char *name, struct bytes host)
{
    const uint64_t hash = 31 * fnv_hash(bytes_str(name)) + fnv_hash(host);
    struct row *least = h->rows;

    for (struct row *r = h->rows; r < h->rows + h->count; r++) {
        if (r->hash == hash)
            return r;
        least = r->line.values[CLIENT_WORK_US] < least->line.values[CLIENT_WORK_US] ? r : least;
    }
    if (h->count < ROWS_MAX)
        least = &h->rows[h->count++];
    *least = (struct row){.hash = hash, .line.is_closed = true};
    snprintf(least->line.name, sizeof least->line.name, "%s", name);
    snprintf(least->line.address, sizeof least->line.address, "%.*s", (int)host.len, (const char *)host.data);
    return least;
}

void client_history_add(struct client_history *h, const struct client_line *line, struct bytes host)
{
    const uint64_t work_us = line->values[CLIENT_WORK_US];
    struct row *r;

    if (work_us == 0)
        return;
    r = row_for(h, line->name, host);
    for (size_t k = 0; k < CLIENT_RATES; k++) {
        r->line.values[k] += line->values[k];
        r->minutes[h->minute % MINUTES][k] += line->values[k];
    }
    if (work_us >= r->example_work_us) {
        strcpy(r->line.example, line->example);
        r->example_work_us = work_us;
        r->example_minute = h->minute;
    }
}

struct client_lines client_history_read(const struct client_history *h, struct arena *arena)
{
    const uint64_t forgotten_ms = sub_or_zero(h->minute, MINUTES - 1) * MINUTE_MS;
    const struct client_lines out = {arena_alloc(arena, (h->count + 1) * sizeof *out.items), h->count,
                                     h->now_ms - h->began_ms - forgotten_ms};

    for (size_t i = 0; i < h->count; i++)
        out.items[i] = h->rows[i].line;
    return out;
}
