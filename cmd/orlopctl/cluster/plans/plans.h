/* plans -- which steps each command takes on a host. Pure: a survey goes in, and a plan comes out.
 *
 * A command refuses an impossible request while it surveys the host, so every survey has a plan. */
#ifndef ORLOP_CMD_ORLOPCTL_CLUSTER_PLANS_PLANS_H
#define ORLOP_CMD_ORLOPCTL_CLUSTER_PLANS_PLANS_H

#include "cmd/orlopctl/host/host_plan.h"
#include "cmd/orlopctl/host/install.h"

/* By the file that runs them. */
enum step {
    /* programs.c */
    STEP_TRY_PROGRAMS,
    STEP_AWAIT_TURN,
    STEP_INSTALL_PROGRAMS,
    STEP_SWITCH_TO_PACKAGES,
    STEP_START_ORLOP,
    STEP_END_TURN,
    /* member_setup.c */
    STEP_TEST_TARGETS,
    STEP_STOP_SERVICES,
    STEP_STAGE_DIRECTORIES,
    STEP_CONFIGURE_ORLOP,
    STEP_IMPORT,
    STEP_MATCH_TOKEN,
    STEP_CONFIGURE_K3S,
    STEP_UNCONFIGURE_K3S,
    STEP_COMMIT_MEMBER,
    STEP_AWAIT_MEMBER,
    STEP_TEST_TARGETS_IN_SERVICE,
    STEP_START_K3S,
    /* init.c, rehearse.c */
    STEP_CREATE,
    STEP_RESTORE,
    STEP_IMPORT_SOURCE,
    STEP_GIVE_UP_ON_SERVERS,
    /* join.c */
    STEP_REMOVE_REPLACED,
    STEP_LIFT_BAR,
    STEP_RETIRE_DATA,
    /* upgrade.c */
    STEP_COMMIT_UPGRADE,
    STEP_AWAIT_UPGRADE,
    /* leave.c */
    STEP_WITHDRAW,
    STEP_STAGE_SNAPSHOT,
    STEP_REMOVE_MEMBER,
    STEP_FORGET_ABSENT,
    STEP_FIT_KEYS,
    STEP_STOP_K3S,
    STEP_DISABLE_K3S,
    STEP_DISABLE_ORLOP,
    STEP_RETURN_DATASTORE,
    STEP_FREE_AGENT,
    STEP_SET_FILES_ASIDE,
    STEP_STAGE_INSTRUCTIONS,
    STEP_ENABLE_K3S,
    STEP_COMMIT_DEPARTURE,
    /* uninstall.c */
    STEP_REMOVE_PROGRAMS,
    STEP_REMOVE_PACKAGES,
};

/* --- upgrade_plan.c --- */

struct programs_survey {
    struct install_survey install;
    bool awaits_turn; /* the restart waits until the cluster can spare this member */
};
void programs_plan(struct host_plan *p, const struct programs_survey *v);

struct upgrade_survey {
    struct programs_survey programs;
    bool orlop_runs;
};
struct host_plan upgrade_plan(struct arena *a, const struct upgrade_survey *v);

/* --- member_plan.c: the steps that `init` and `join` share --- */

struct member_survey {
    struct programs_survey programs;
    bool has_systemd, is_new;
    const char *dir, *state_dir;
    const char *present_data; /* NULL: there is no data directory */
    struct {
        const char *drop_in;        /* NULL: k3s is left alone */
        const char *unused_drop_in; /* it is removed, because there is no k3s server; or NULL */
        const char *source, *kept;  /* its own datastore, and where that goes; NULL: it has none */
        bool has_unit, runs, uses_etcd;
    } k3s;
};
void member_plan_preparation(struct host_plan *p, const struct member_survey *v);
void member_plan_start(struct host_plan *p, const struct member_survey *v);

/* --- init_plan.c --- */

struct init_survey {
    struct member_survey member;
    const char *backup_target; /* NULL: none */
    const char *point;         /* describes the data to restore; NULL: none */
    const char *source;        /* describes the data of --from; NULL: none */
    const char *without;       /* the servers that a migration gives up on; NULL: none */
    bool rehearses;
    bool has_stated_loss; /* the plan of `recover` has come before */
};
struct host_plan init_plan(struct arena *a, const struct init_survey *v);

/* --- join_plan.c --- */

struct join_survey {
    struct member_survey member;
    const char *replaced; /* the dead member of another name whose place this host takes; NULL: none */
    const char *barred;   /* this member's name, if the cluster must first admit it again; or NULL */
    bool has_other_history;
};
struct host_plan join_plan(struct arena *a, const struct join_survey *v);

/* --- leave_plan.c --- */

struct leave_survey {
    enum { LEAVE_NOBODY, LEAVE_THIS_HOST, LEAVE_OTHER_HOST } who;
    bool has_systemd, has_k3s_unit;
    bool has_only_agent;                      /* k3s's agent reads the settings for a server that is not installed */
    bool withdraws;                           /* from a migration that has not completed */
    bool rolls_back;                          /* k3s returns to its own datastore */
    bool fits_keys;                           /* k3s may have rotated its token or keys since it has left that */
    const char *removed;                      /* the member to take off the member list; NULL: none */
    size_t remaining;                         /* on that list */
    const char *absent;                       /* the server that the cluster stops waiting for; NULL: none */
    const char *hand_back_dir, *etcd_version; /* NULL: the data is not handed back */
};
struct host_plan leave_plan(struct arena *a, const struct leave_survey *v);

struct uninstall_survey {
    struct leave_survey leave;
    const char *loose_dir; /* NULL: there are no loose programs */
    bool has_packages;
};
struct host_plan uninstall_plan(struct arena *a, const struct uninstall_survey *v);

#endif
