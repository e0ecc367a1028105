#include "server/revision_times.h"

#include <string.h>

#include "base/mem.h"

void revision_times_deinit(struct revision_times *t)
{
    mem_free(t->notes);
    *t = (struct revision_times){0};
}

void revision_times_note(struct revision_times *t, uint64_t unix_ms, int64_t revision)
{
    const int64_t unix_s = (int64_t)(unix_ms / 1000) + 1; /* the first second at whose beginning it was so */
    const struct revision_time *last = t->count == 0 ? NULL : &t->notes[t->count - 1];

    if (last != NULL && (last->revision == revision || unix_s < last->unix_s))
        return;
    if (t->count == REVISION_TIMES_MAX) { /* half at once: moving them is rare */
        t->count /= 2;
        memmove(t->notes, t->notes + t->count, t->count * sizeof *t->notes);
    }
    if (t->count == t->cap) {
        t->cap = t->cap == 0 ? 64 : t->cap * 2;
        t->notes = mem_realloc_array(t->notes, t->cap, sizeof *t->notes);
    }
    t->notes[t->count++] = (struct revision_time){unix_s, revision};
}

int64_t revision_times_at(const struct revision_times *t, int64_t unix_s)
{
    size_t low = 0, high = t->count; /* notes before `low` are not later than that */

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (t->notes[middle].unix_s <= unix_s)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == 0) /* before anything was written there was nothing to miss */
        return t->count > 0 && t->notes[0].revision <= 1 ? 1 : 0;
    return t->notes[low - 1].revision;
}
