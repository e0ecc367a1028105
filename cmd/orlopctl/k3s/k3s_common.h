/* k3s_common -- the settings that all servers of k3s need in common, such as its networks. They belong to the user.
 *
 * A server's settings are recorded only once k3s has run with them. Until its k3s first starts successfully, a server
 * gets those that it lacks in K3S_COMMON_FILE. Afterwards that file only loses what the user sets elsewhere, because it
 * would override config.yaml. As in k3s, a flag or `KEY+` adds to a list, and a missing setting means the default. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_K3S_COMMON_H
#define ORLOP_CMD_ORLOPCTL_K3S_K3S_COMMON_H

#include "cmd/orlopctl/host/setup.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"

void k3s_common_plan(struct setup *s, const struct k3s *k);
void k3s_common_prepare(struct ctl *c, const struct managed *m, const struct k3s *k); /* before each start of k3s */
void k3s_common_record(struct managed *m, const struct k3s *k);                       /* in m->shared */
void k3s_common_forget(struct managed *m);                                            /* this server's record */
bool k3s_common_is_recorded(const struct managed *m);                                 /* by any server */
bool k3s_common_has(const struct managed *m, const char *setting);                    /* among the cluster's */
void k3s_common_drop(struct managed *m, const char *setting); /* from those, so that no new server gets it */
/* The settings in which that server's last start differed from the cluster's, each after a space. */
const char *k3s_common_differences(const struct managed *m, const char *name);
/* Those of the settings in `state` that are not k3s's defaults. */
struct variables k3s_common_chosen(const struct managed *m, const struct shared_state *state);
bool k3s_common_is_component(const char *setting); /* it only turns a part of k3s on or off */

#endif
