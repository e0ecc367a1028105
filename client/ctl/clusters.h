/* clusters -- settings by name, so that nobody types endpoints and certificates twice.
 *
 * They are in $XDG_CONFIG_HOME/orlopctl/clusters (~/.config), which only its owner can read:
 *
 *   current = prod
 *
 *   [prod]
 *   endpoints = https://10.0.0.1:2379
 *   cert = /home/me/prod.crt
 *
 * Values may be in quotes, and a comment starts at a # or ; after a blank.
 *
 * A cluster counts as a whole: what it says nothing of is not taken from the environment, which may
 * speak of another one. Only flags on the command line come before it. Passwords are not kept.
 *
 * On a host of kubeadm's, where nobody names anything, etcd's certificates there are taken. */
#ifndef ORLOP_CLIENT_CTL_CLUSTERS_H
#define ORLOP_CLIENT_CTL_CLUSTERS_H

#include "client/ctl/ctl.h"

/* Sets the flags of the cluster that is meant: by -c, by $ORLOPCTL_CLUSTER, or, where nothing else
 * says who to talk to, the current one. Ends the program when it is not known. */
void clusters_apply(struct ctl *c);
bool clusters_has_address(const struct line *l); /* --endpoints or --discovery-srv is on the command line */
/* Each name, with `begun` as it is. */
void clusters_names(struct ctl *c, const char *begun, void (*each)(const char *begun, const char *name));

#endif
