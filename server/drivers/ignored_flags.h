/* ignored_flags -- warns when flags describe another cluster than the data directory does.
 *
 * As in etcd, the --initial-* flags apply only to an empty data directory. A member that was once started alone, as the Debian
 * package does on installation, stays alone whatever --initial-cluster says later. */
#ifndef ORLOP_SERVER_DRIVERS_IGNORED_FLAGS_H
#define ORLOP_SERVER_DRIVERS_IGNORED_FLAGS_H

#include "server/apply/applier.h"
#include "server/config/config.h"

/* Call it once the member has caught up: before that, `cluster` may lack members. */
void ignored_flags_warn(const struct config *c, const struct cluster_info *cluster, uint64_t member_id,
                        struct logger *logger);

/* --force-new-cluster-on is set to a name that neither `cluster` nor --initial-cluster has. */
bool ignored_flags_force_names_nobody(const struct config *c, const struct cluster_info *cluster);
/* Call it at the start, because a member that needs this flag has no quorum, and never catches up. */
void ignored_flags_warn_of_force(const struct config *c, const struct cluster_info *cluster, struct logger *logger);

#endif
