/* ignored_flags -- warns when the --initial-* flags describe another cluster than the data directory does.
 *
 * As in etcd, these flags apply only to an empty data directory. A member that was once started alone, as the Debian
 * package does on installation, stays alone whatever --initial-cluster says later. */
#ifndef ORLOP_SERVER_IGNORED_FLAGS_H
#define ORLOP_SERVER_IGNORED_FLAGS_H

#include "server/apply/applier.h"
#include "server/config/config.h"

/* Call it once the member has caught up: before that, `cluster` may lack members. */
void ignored_flags_warn(const struct config *c, const struct cluster_info *cluster, uint64_t member_id,
                        struct logger *logger);

#endif
