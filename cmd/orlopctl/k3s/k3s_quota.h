/* k3s_quota -- the quota rules that a new cluster for k3s starts with, so that a flood of one resource cannot fill it.
 *
 * orloputl writes the rules into the first data. Any server's copy of an embedded etcd may become that data, so each
 * copy gets them. Existing clusters and recoveries are never changed. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_K3S_QUOTA_H
#define ORLOP_CMD_ORLOPCTL_K3S_K3S_QUOTA_H

#include "cmd/orlopctl/host/setup.h"

void k3s_quota_announce(struct setup *s, bool imports); /* in the notes of the plan */
void k3s_quota_add_rules(const struct setup *s, Orloputl__Member *member);
/* Names each rule that an import has left out. */
void k3s_quota_report_obstacles(struct setup *s, const struct variables *obstacles);

#endif
