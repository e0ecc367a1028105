/* k3s -- points k3s at the cluster, and starts it. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_K3S_H
#define ORLOP_CMD_ORLOPCTL_K3S_K3S_H

#include "cmd/orlopctl/host/setup.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"

/* Refuses a k3s that cannot use this cluster, takes its token and settings over, and adds notes to the plan. */
void k3s_check(struct setup *s, const struct k3s *k);
void k3s_carry_settings(struct setup *s, const struct k3s *k); /* the part of that in k3s_fates.c */
void k3s_check_mounts(struct setup *s, const struct k3s *k);   /* the part in k3s_mounts.c; k3s has a datastore */
void k3s_configure(struct setup *s, const struct k3s *k);
void k3s_unconfigure(struct setup *s); /* removes what orlop has written for a k3s server, except the gateway */
const char *k3s_agent_message(struct ctl *c, const struct k3s *k);      /* for a host with an agent */
MUST_CHECK const char *k3s_start(struct setup *s, const struct k3s *k); /* returns why it did not start, or NULL */
void k3s_configure_unit(struct setup *s);
const char *k3s_drop_in(struct ctl *c, const struct managed *m, const struct k3s *k3s, const char *token_file);
void k3s_append_setting(struct buf *out, const char *name, const char *value); /* as YAML */

#endif
