/* clusters -- named connection settings, so that endpoints and certificates are typed only once.
 *
 * They are in $XDG_CONFIG_HOME/orlopctl/clusters (~/.config), which only its owner can read:
 *
 *   current = prod
 *
 *   [prod]
 *   endpoints = https://10.0.0.1:2379
 *   cert = /home/me/prod.crt
 *   backup-target = s3://bucket/prod
 *
 * Values may be in quotes, and a comment starts at a # or ; after a blank.
 *
 * A cluster's settings apply as a whole: missing ones are not taken from the environment, which may describe
 * another cluster. Only flags on the command line override them. Passwords are not stored.
 *
 * Without any settings, a host of a managed cluster uses that cluster, and a kubeadm host kubeadm's etcd. */
#ifndef ORLOP_CMD_ORLOPCTL_CLUSTERS_H
#define ORLOP_CMD_ORLOPCTL_CLUSTERS_H

#include "cmd/orlopctl/ctl.h"

/* Sets the flags of the selected cluster: by -c, by $ORLOPCTL_CLUSTER, or the current one if no endpoint is given
 * otherwise. Ends the program if the name is unknown. */
void clusters_apply(struct ctl *c);
bool clusters_has_address(const struct line *l); /* --endpoints or --discovery-srv is on the command line */
/* Calls the function with each cluster name, and passes `begun` through. */
void clusters_names(struct ctl *c, const char *begun, void (*each)(const char *begun, const char *name));

#endif
