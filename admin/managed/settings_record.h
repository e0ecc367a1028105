/* settings_record -- the entries of the shared state that change together: the settings, the backup keys, k3s's token.
 *
 * A change gives all of them one new version, also those that are not set. So a merge entry by entry takes one whole
 * record. The leader accepts a change only on top of its own record, which puts them in one order.
 *
 *   version:   counter, 20 bits | the leader's term, 20 | random, 12 | later changes of this entry alone, 12
 *
 * Without a leader, a host can make a correction. It applies to that host alone, until the record changes. */
#ifndef ORLOP_ADMIN_MANAGED_SETTINGS_RECORD_H
#define ORLOP_ADMIN_MANAGED_SETTINGS_RECORD_H

#include "admin/managed/shared_state.h"

#define SHARED_BACKUP_RETENTION SHARED_SETTING "ETCD_BACKUP_RETENTION"
enum { BACKUP_RETENTION_DEFAULT_MS = 7 * 24 * 3600 * 1000 }; /* of --backup-retention */

extern const char *const managed_s3_variables[]; /* those that members share; ends with NULL */

uint64_t settings_serial(const struct shared_state *s); /* grows with each change */
void settings_stamp(struct shared_state *s, uint64_t term, uint16_t random);

/* Records how the record of `wanted` differs from that of `s`. */
void settings_correct(struct shared_state *s, const char *name, const struct shared_state *wanted);
void settings_drop_corrections(struct shared_state *s);
bool settings_are_corrected(const struct shared_state *s, const char *name);
/* A copy with that member's correction. Merge it into another state only after settings_stamp(). */
struct shared_state settings_effective(struct arena *a, const struct shared_state *s, const char *name);

/* The backup's retention on a member. `own_ms` is that of its flags. If both are set, the longer one holds. */
uint64_t settings_retention_ms(const struct shared_state *s, uint64_t own_ms, bool own_is_set);
/* A member's own retention above the default is to become the shared one, so that a server that joins deletes no restore
 * point. It takes the place of a shorter one that was adopted too, but never of one from a change of the record.
 * Returns the new value, or NULL. */
const char *settings_retention_to_adopt(const struct shared_state *s, uint64_t own_ms);

bool settings_need_restart(const struct shared_entry *setting); /* a member reads it only when it starts */
const char *settings_restart_digest(const struct shared_state *s);
const char *settings_s3_variables(struct arena *a, const struct shared_state *s); /* as lines of NAME=VALUE */

#endif
