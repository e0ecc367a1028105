/* kv_sort -- rows in the order of their keys, however many there are.
 *
 * They are collected in memory. When that is full they are sorted and appended to a scratch file,
 * as a run; in the end all runs are merged while they are read. So every row goes to the file and
 * back once at most, always in long strokes, and what fits into memory never sees a disk.
 *
 * The scratch file loses its name as soon as it is open: whatever happens, it does not stay
 * behind. */
#ifndef ORLOP_STORAGE_KV_SORT_H
#define ORLOP_STORAGE_KV_SORT_H

#include "storage/disk/disk.h"

struct kv_sort;

/* `disk` and `scratch`, a path on it that is nobody else's, are borrowed. `memory_bytes` are for rows; their order takes 32
 * bytes for each, and a row that is larger than that its own size. */
struct kv_sort *kv_sort_new(struct disk *disk, const char *scratch, size_t memory_bytes);
void kv_sort_free(struct kv_sort *s); /* NULL is fine */
/* The value is the two parts one after the other. Copies them. */
MUST_CHECK err_t kv_sort_put(struct kv_sort *s, struct bytes key, struct bytes value1, struct bytes value2);
/* After the last put: the next row, borrowed until the next call. Of equal keys the one that was
 * put last comes first. ERR_NOT_FOUND: the end. */
MUST_CHECK err_t kv_sort_next(struct kv_sort *s, struct bytes *key, struct bytes *value);

#endif
