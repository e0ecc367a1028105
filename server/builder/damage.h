/* damage -- the next step for a member whose files are damaged, for its failed start and for orloputl. */
#ifndef ORLOP_SERVER_BUILDER_DAMAGE_H
#define ORLOP_SERVER_BUILDER_DAMAGE_H

#include "admin/conditions/condition.h"
#include "server/dir/state.h"

/* For a directory that dir_decide() refuses: HOST_DAMAGED if `recover` can rebuild it, and HOST_DATA_LOST if not.
 * CONDITION_NONE: damage is not the reason. */
enum condition_id damage_of_directory(const struct dir_state *s, const struct installation *where);
/* Appends the step of `damage` to the reason in `report`, which is shortened if both do not fit. */
void damage_add_step(enum condition_id damage, const struct dir_state *s, const struct installation *where,
                     char report[DIR_REPORT_MAX]);

#endif
