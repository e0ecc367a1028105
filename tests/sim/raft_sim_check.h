/* raft_sim_check -- what the files of the checks share. raft_sim_check.c says what is checked. */
#ifndef ORLOP_TESTS_SIM_RAFT_SIM_CHECK_H
#define ORLOP_TESTS_SIM_RAFT_SIM_CHECK_H

#include "tests/sim/raft_sim.h"

/* Room for `need` items; what is new is zero. */
void *sim_grow(void *items, size_t *cap, size_t need, size_t size);

/* R5: the history that ends in (index, term). sim_known_chain() fails when nobody ever wrote
 * that. */
struct sim_known *sim_find_known(struct sim_checks *c, uint64_t index, uint64_t term);
uint64_t sim_known_chain(struct sim_member *m, uint64_t index, uint64_t term);
void sim_know_entries(struct sim_member *m, uint64_t chain, const struct raft_entries *e);

/* After a step: before and after its commit index was looked at. */
void sim_check_vote(struct sim_member *m, uint64_t term, uint64_t vote); /* it counts from now on */
void sim_check_role(struct sim_member *m, const struct raft_event *event, const struct raft_status *before);
void sim_check_lead(struct sim_member *m, const struct raft_event *event);

#endif
