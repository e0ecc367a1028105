/* backup_stored -- what one writer has put, and how much of it a catalog still shows. Pure. */
#ifndef ORLOP_SERVER_BACKUP_STORED_H
#define ORLOP_SERVER_BACKUP_STORED_H

#include "server/backup/catalog.h"

enum { BACKUP_SIZES_MAX = 1024 };

struct backup_stored {
    struct backup_object newest; /* log; its `bytes` as it was put */
    struct backup_size {
        uint64_t first, last, unix_ms, bytes;
    } sizes[BACKUP_SIZES_MAX]; /* of the newest logs; a ring */
    size_t count;
    struct backup_object cut; /* out: the oldest log that is not as long as it was put; `writer` 0: none */
};

/* `merged`: how many of the last ones it takes the place of. */
void backup_stored_add(struct backup_stored *s, const struct backup_object *log, size_t merged);

/* What a writer's check needs of a catalog. It does not grow with the backup's age, so the event loop can judge it. */
struct backup_excerpt {
    struct backup_catalog own;  /* the writer's link, and its recent logs, also those that were merged */
    struct backup_object start; /* the newest base backup, advanced by the logs of earlier writers; `writer` 0: none */
    size_t names;               /* of the whole catalog */
};
/* `c` has been through backup_copies_check(). */
void backup_excerpt_take(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, struct backup_excerpt *out);
void backup_excerpt_deinit(struct backup_excerpt *e);

struct backup_end {
    uint64_t last, unix_ms; /* 0: there is none */
};
/* The newest moment of this writer's history that can be restored. */
struct backup_end backup_stored_find_end(struct backup_stored *s, const struct backup_excerpt *e, uint64_t writer);

#endif
