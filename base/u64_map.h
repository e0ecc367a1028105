/* u64_map -- a hash table from non-zero 64-bit ids to pointers or to non-zero numbers (open addressing, linear probing).
 *
 * For requests by id, leases by id, streams by id. Iteration order depends on the ids only, never
 * on pointers, but not in any useful way: sort before it can matter. A zeroed struct is an empty
 * map. */
#ifndef ORLOP_BASE_U64_MAP_H
#define ORLOP_BASE_U64_MAP_H

#include <stddef.h>
#include <stdint.h>

struct u64_map_slot {
    uint64_t id; /* 0 = free */
    uint64_t value;
};

struct u64_map {
    struct u64_map_slot *slots;
    size_t count, cap; /* cap is a power of two, or 0 */
};

void u64_map_deinit(struct u64_map *m);                  /* values are the caller's */
void *u64_map_get(const struct u64_map *m, uint64_t id); /* NULL: not there */
/* Inserts or replaces. `value` must not be NULL, `id` not 0. */
void u64_map_set(struct u64_map *m, uint64_t id, void *value);
void *u64_map_remove(struct u64_map *m, uint64_t id); /* the value that was there, or NULL */
/* Iteration: start with *at = 0; NULL at the end. The map must not change meanwhile. */
void *u64_map_next(const struct u64_map *m, size_t *at, uint64_t *id);

/* The same for numbers, which need not fit into a pointer. 0 takes the place of NULL. */
uint64_t u64_map_get_number(const struct u64_map *m, uint64_t id);
void u64_map_set_number(struct u64_map *m, uint64_t id, uint64_t value);
uint64_t u64_map_remove_number(struct u64_map *m, uint64_t id);

#endif
