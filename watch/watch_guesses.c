#include "watch/watch_guesses.h"

#include "base/crc32c.h"
#include "base/mem.h"

enum { WAYS = 4 }; /* slots that a key may use */

struct watch_guess {
    int64_t rev; /* 0: unused */
    uint32_t sub;
    uint32_t key_hash;
};

void watch_guesses_init(struct watch_guesses *g, size_t bytes)
{
    g->count = bytes / sizeof *g->slots / WAYS * WAYS;
    g->slots = mem_zalloc(g->count * sizeof *g->slots);
}

void watch_guesses_deinit(struct watch_guesses *g)
{
    mem_free(g->slots);
    *g = (struct watch_guesses){0};
}

size_t watch_guesses_bytes(const struct watch_guesses *g)
{
    return g->count * sizeof *g->slots;
}

/* The key's own slot, or else the one with the oldest change. */
static struct watch_guess *slot_of(const struct watch_guesses *g, uint32_t key_hash)
{
    struct watch_guess *const ways = &g->slots[key_hash % (g->count / WAYS) * WAYS];
    struct watch_guess *oldest = ways;

    for (struct watch_guess *slot = ways; slot < ways + WAYS; slot++) {
        if (slot->key_hash == key_hash)
            return slot;
        if (slot->rev < oldest->rev)
            oldest = slot;
    }
    return oldest;
}

void watch_guesses_pass(struct watch_guesses *g, struct watch_event *e)
{
    struct watch_guess *slot;
    uint32_t hash;

    if (g->count == 0)
        return;
    hash = crc32c_update(0, e->key.data, e->key.len);
    slot = slot_of(g, hash);
    if (slot->key_hash == hash && slot->rev > 0 && slot->rev < e->rev && e->rev - slot->rev <= UINT32_MAX) {
        e->guess.revs_back = (uint32_t)(e->rev - slot->rev);
        e->guess.sub = slot->sub;
    }
    *slot = (struct watch_guess){e->rev, e->sub, hash};
}
