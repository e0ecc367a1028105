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

extern const char *const managed_s3_variables[]; /* those that members share; ends with NULL */

uint64_t settings_serial(const struct shared_state *s); /* grows with each change */
void settings_stamp(struct shared_state *s, uint64_t term, uint16_t random);

/* Records how the record of `wanted` differs from that of `s`. */
void settings_correct(struct shared_state *s, const char *name, const struct shared_state *wanted);
void settings_drop_corrections(struct shared_state *s);
bool settings_are_corrected(const struct shared_state *s, const char *name);
/* A copy with that member's correction. Merge it into another state only after settings_stamp(). */
struct shared_state settings_effective(struct arena *a, const struct shared_state *s, const char *name);

bool settings_need_restart(const struct shared_entry *setting); /* a member reads it only when it starts */
const char *settings_restart_digest(const struct shared_state *s);
const char *settings_s3_variables(struct arena *a, const struct shared_state *s); /* as lines of NAME=VALUE */

#endif
