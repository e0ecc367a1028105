/* own_data -- the data of this host's member, which a recovery must not replace with older data. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_OWN_DATA_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_OWN_DATA_H

#include "admin/recovery/newest.h"
#include "cmd/orlopctl/restore/point.h"

void own_data_refuse_during_heal(struct ctl *c, const struct managed *m);
bool own_data_exists(const struct managed *m); /* a database or a WAL, readable or not */
/* As far as its files reach with the backup `given` (may be NULL), or with the one in its settings. */
struct point own_data_read(struct ctl *c, const struct managed *m, const struct point *given);
enum newest own_data_compare(const struct managed *m, const struct point *data, const struct point *backup);

#endif
