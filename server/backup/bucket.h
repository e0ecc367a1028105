/* backup_bucket -- what a member knows about its cluster's directory in S3, where listings are slow and billed.
 *
 * It remembers the last listing, and applies the member's own uploads and removals to it. That answers every listing of
 * the directory until one of these holds:
 *   1. It has reached an age that grows with its length, which keeps the daily download constant.
 *   2. An object that it shows could not be read, while no removal was under way.
 *   3. backup_bucket_forget() was called.
 * A listing without a base backup is not reused, so the first one is always seen in the bucket itself.
 *
 * A bucket may forbid deleting and overwriting. A denied removal is left to its lifecycle rule, and counts as done. So
 * does a denied upload of an object that it already has. Targets on several threads share one backup_bucket. */
#ifndef ORLOP_SERVER_BACKUP_BUCKET_H
#define ORLOP_SERVER_BACKUP_BUCKET_H

#include "base/logger.h"
#include "server/backup/target.h"

struct backup_bucket *backup_bucket_new(uint64_t age_ms_max, struct logger *logger);
/* How long to wait before a listing of so many names is repeated. */
uint64_t backup_bucket_pause_ms(size_t names);

/* These take NULL, which stands for a target that is no bucket. */
void backup_bucket_free(struct backup_bucket *b);
void backup_bucket_set_cluster(struct backup_bucket *b, uint64_t cluster); /* before the first use of a target */
bool backup_bucket_denies_removal(struct backup_bucket *b);
void backup_bucket_forget(struct backup_bucket *b);
struct backup_target *backup_bucket_wrap(struct backup_bucket *b, struct backup_target *behind); /* takes `behind` */

#endif
