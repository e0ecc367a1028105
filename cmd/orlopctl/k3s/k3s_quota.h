/* k3s_quota -- the quota rule that a new cluster for k3s starts with, so that a flood of one resource cannot fill it.
 *
 * orloputl writes the rule into the first data. Any server's copy of an embedded etcd may become that data, so each
 * copy gets it. Existing clusters and recoveries are never changed. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_K3S_QUOTA_H
#define ORLOP_CMD_ORLOPCTL_K3S_K3S_QUOTA_H

#include "cmd/orlopctl/host/setup.h"

void k3s_quota_announce(struct setup *s, bool imports); /* in the notes of the plan */
struct orloputl_rule k3s_quota_rule(const struct setup *s);
void k3s_quota_report_obstacle(struct setup *s, const char *obstacle); /* for which an import has left the rule out */

#endif
