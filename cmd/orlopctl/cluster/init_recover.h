/* init_recover -- `orlopctl init --recover`, and its rehearsal. */
#ifndef ORLOP_CMD_ORLOPCTL_CLUSTER_INIT_RECOVER_H
#define ORLOP_CMD_ORLOPCTL_CLUSTER_INIT_RECOVER_H

#include "cmd/orlopctl/cluster/member_setup.h"
#include "cmd/orlopctl/past/point.h"

void init_check_recovery_flags(struct ctl *c);
Orloputl__Moment init_recovery_goal(struct ctl *c);
bool init_has_recovered(struct setup *s); /* the member on this host is the result of the same command */
/* Chooses the point, unless it has a place already. */
struct member_survey init_survey_recovery(struct member_setup *ms, struct point *point);
void init_note_access(struct setup *s, const struct point *p); /* if the flags name an earlier point */
void init_stage_recovery(struct setup *s, const struct point *point);

/* For `recover --yes`: goes on as `init --recover`, with this host's keys. */
void init_found_successor(struct ctl *c, struct point point);

void rehearse_run(struct ctl *c);

#endif
