/* member_setup -- the survey and the steps that `init` and `join` share: they make this host a member.
 *
 * If orlop or k3s fails to start, and only this host has the imported data, the migration is rolled back. */
#ifndef ORLOP_CMD_ORLOPCTL_CLUSTER_MEMBER_SETUP_H
#define ORLOP_CMD_ORLOPCTL_CLUSTER_MEMBER_SETUP_H

#include "cmd/orlopctl/cluster/plans/plans.h"
#include "cmd/orlopctl/host/setup.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"

struct member_setup {
    struct setup *s;
    bool with_k3s;
    struct k3s k3s;     /* zero without it */
    const char *source; /* the data of `init --from`; NULL: none */
    bool owns_data;     /* the host is no member, but its data directory is this cluster's */
    bool restores;      /* the first data is that of a lost cluster */
    bool frees_leases;  /* and the controllers of that cluster's k3s have ended with it */
    bool writes_recovery_file;
};

struct member_setup member_setup_begin(struct ctl *c);
bool member_setup_wants_k3s(const struct member_setup *ms, bool by_default); /* --k3s overrides the default */
void member_setup_take_k3s(struct member_setup *ms);
struct member_survey member_setup_survey(struct member_setup *ms); /* ends the program if the host is not fit */
/* As setup_run(), and prints the outcome. `run` passes the steps that are not its own to member_setup_run_step(). */
void member_setup_run(struct member_setup *ms, const struct host_plan *plan, void (*run)(void *ctx, int step),
                      void *ctx);
void member_setup_run_step(struct member_setup *ms, enum step step);

#endif
