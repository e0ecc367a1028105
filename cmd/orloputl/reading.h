/* reading -- what `backup dump` and `backup log` share: a scratch copy of a point, and output in lines or in results.
 *
 * Only a replay shows which transactions succeeded. So both restore a base backup into a scratch directory.
 * That may be on the disk of a member, so they measure its free space as they go, and stop at half of what they found. */
#ifndef ORLOP_CMD_ORLOPUTL_READING_H
#define ORLOP_CMD_ORLOPUTL_READING_H

#include "cmd/orloputl/backup.h"

struct reading {
    struct utl *u;
    FILE *out; /* gets the results of a request, or else lines */
    const Orloputl__Keys *keys;
    struct bytes prefix, contains; /* of those */
    struct buf line;
    uint64_t count; /* of pairs or changes */
    int write_errno;
    uint64_t free_bytes;      /* in the scratch directory, at the start */
    uint64_t unchecked_bytes; /* printed since the last look at the free space */
    struct arena arena;       /* lasts as long as one pair or change */
};

struct reading reading_begin(struct utl *u);
err_t reading_end(struct reading *r, err_t err);
/* As backup_job_restore(). It needs only r->u. */
err_t reading_restore(struct reading *r, struct backup_job *j,
                      err_t (*use)(void *ctx, const struct backup_restore *restored), void *ctx);

bool reading_has_text(struct bytes b, struct bytes text);
void reading_write_bytes(struct buf *out, const char *name, struct bytes b); /* as `orlopctl dump` does */
err_t reading_print_line(struct reading *r);
/* These do nothing without a request. */
err_t reading_send(struct reading *r, Orloputl__Result result);
err_t reading_send_state(struct reading *r, uint32_t moments, int64_t revision);

#endif
