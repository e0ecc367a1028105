/* arena -- memory that is freed all at once.
 *
 * One arena per request: the decoded request and the reply live there and go with one reset, so
 * handlers free nothing. Not for long-lived objects. Single-threaded. Under ASan every allocation
 * is its own malloc, so that use after reset is seen. A zeroed struct is an empty arena. */
#ifndef ORLOP_BASE_ARENA_H
#define ORLOP_BASE_ARENA_H

#include "base/bytes.h"

struct arena_block;
struct buf;
struct arena {
    struct arena_block *blocks; /* newest first */
    uint8_t *next, *end;        /* free part of the newest block */
    size_t bytes;               /* handed out since the last reset */
};

/* For an empty arena whose contents can be guessed: the first `size` bytes come from one block of
 * that size. */
void arena_reserve(struct arena *a, size_t size);
/* Aligned for any type. */
void *arena_alloc(struct arena *a, size_t size) __attribute__((returns_nonnull));
void *arena_zalloc(struct arena *a, size_t size) __attribute__((returns_nonnull));
struct bytes arena_copy(struct arena *a, struct bytes b);
/* Moves the contents of `text` into the arena as a C string, and frees the buffer. */
char *arena_take_text(struct arena *a, struct buf *text) __attribute__((returns_nonnull));
/* What `from` holds lives in `a` from now on; `from` is empty then. */
void arena_join(struct arena *a, struct arena *from);
/* Frees what was allocated; keeps one block of the default size for the next request. */
void arena_reset(struct arena *a);
void arena_deinit(struct arena *a);

#endif
