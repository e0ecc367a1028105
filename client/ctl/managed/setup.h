/* setup -- `init`, `join` and `leave`. Each checks what it can, lists its steps, asks, and runs them.
 *
 * Writing the file `cluster` is the commit point. Before it, a repeated command starts over; after it, it only completes
 * the host's files and starts the services, and so never builds data again. Changes to the host are recorded, and a
 * failure or a signal undoes them, until host_keep_changes(). Data is moved aside, and never deleted. */
#ifndef ORLOP_CLIENT_CTL_MANAGED_SETUP_H
#define ORLOP_CLIENT_CTL_MANAGED_SETUP_H

#include <stdio.h>

#include "client/ctl/managed/k3s_survey.h"

#define ORLOP_DROP_IN "/etc/systemd/system/orlop.service.d/managed.conf"
#define DATA_DROP_IN  "/etc/systemd/system/orlop.service.d/data-dir.conf" /* its own file, which 0.6.0 leaves alone */
#define WORDS(...)    ((const char *const[]){__VA_ARGS__, NULL})

enum { SETUP_STEPS_MAX = 32 };

struct setup {
    struct ctl *c;
    struct managed m;    /* what this host will be */
    struct managed *old; /* what it is; NULL: no member */
    bool is_new;         /* it gets another identity than `old` */
    bool has_systemd;    /* false with --root */
    bool with_k3s;
    struct k3s k3s;
    struct point *point;        /* what a restore brings back */
    bool owns_data;             /* it is no member, but its data directory is of the cluster that it recovers */
    int64_t first_revision;     /* of the data that was imported from k3s; 0: none was */
    uint64_t removed_id;        /* of the member that leaves or is replaced */
    bool needs_restart;         /* a file of the service has changed */
    bool stages_files;          /* a failure is undone, although the member is not new */
    bool had_open_metrics;      /* in k3s's embedded etcd */
    bool has_turn;              /* of an upgrade */
    const char *member_env;     /* the text of that file before the command; NULL: no member */
    const char *program_source; /* the directory to install from; NULL: that of this program */
    const char *notes;          /* lines that follow the plan */
    struct setup_step {
        const char *text; /* NULL: part of the step before */
        void (*run)(struct setup *s);
    } steps[SETUP_STEPS_MAX];
    size_t step_count;
};

/* --- setup.c --- */

struct setup *setup_begin(struct ctl *c);
void setup_choose_identity(struct setup *s);
void setup_plan(struct setup *s, void (*run)(struct setup *s), const char *text);
void setup_note(struct setup *s, const char *text);
bool setup_founds(const struct setup *s);
/* Polls until `why_not` returns NULL, and prints each new reason. Returns the last one when --wait has passed. */
const char *setup_await(struct setup *s, const char *(*why_not)(struct setup *s));
/* The steps before and after the first data is staged. */
void setup_plan_preparation(struct setup *s);
void setup_plan_start(struct setup *s);
void setup_run(struct setup *s); /* ends the program with --dry-run, or if the user declines */
/* Runs orloputl with these words, so that it builds this member in `staged`. Returns its output. */
const char *setup_stage(struct setup *s, const char *const *words);
const char *setup_stage_in(struct setup *s, const char *parent, const char *const *environment,
                           const char *const *words);
void setup_stage_empty(struct setup *s); /* the member then retires its data, and gets that of the others */
void setup_print_outcome(struct setup *s);
const char *setup_peer_url(const struct setup *s);

/* --- init.c, init_recover.c, rehearse.c --- */

void init_create_keys(struct shared_state *state);
void init_begin_cluster(struct setup *s);
void init_create_cluster(struct setup *s); /* with new keys, and no target */
void init_choose_k3s(struct setup *s, bool by_default);
void init_check_recovery_flags(struct ctl *c);
const char *init_recovery_goal(struct ctl *c);
void init_take_point(struct setup *s, struct point p); /* ends the program if that has an error */
void init_plan_recovery(struct setup *s);
void rehearse_run(struct setup *s);

/* --- host.c: changes that can be undone --- */

void host_record_changes(struct ctl *c);
void host_keep_changes(void);
bool host_can_undo(void);
bool host_write(const char *path, const char *text, mode_t mode); /* false: it had that content */
void host_remove(const char *path);
void host_move(const char *from, const char *to);
const char *host_set_aside(const char *path);        /* to PATH.aside-N, if it exists; returns that */
const char *host_movable_data(const char *data_dir); /* that, or its `member` if it is a mount point or a link */
void host_will_create(const char *path);             /* an undo sets it aside */
void host_will_stage(const char *path);              /* removes it, now and in an undo: it holds only copies */
void host_will_start(const char *unit);              /* an undo stops it */
void host_stop(const char *unit);
bool host_is_active(struct ctl *c, const char *unit);
bool host_try(struct subprocess *p);
const char *host_run(const char *const *words); /* returns the output */
void host_pause(void);                          /* in a loop that polls */

/* --- checks.c --- */

void checks_before_changes(struct setup *s);
const char *check_data_dir(const struct setup *s, const char *given); /* returns it below --root */
void check_ports(struct setup *s);
const char *check_other_store(const struct setup *s); /* its data directory; NULL: none has been written to */
int check_open_socket(const char *host, const char *port, bool binds); /* or connects; with timeouts. -1: see errno */
bool check_can_bind(const char *address);
bool check_is_dns_name(const char *address);
bool check_listens(const char *url);

/* --- install.c, upgrade.c --- */

const char *install_dir(struct ctl *c); /* where the service's programs are, or will be */
bool install_is_hidden_by_packages(const struct setup *s);
void install_plan(struct setup *s);
void upgrade_plan_turn(struct setup *s);
void upgrade_end_turn(struct setup *s);

/* --- leave.c, hand_back.c --- */

void leave_plan_this_host(struct setup *s);
void hand_back_plan(struct setup *s);
void hand_back_finish(struct setup *s);

/* --- store.c --- */

/* The keys with this prefix that have a value, with spaces between them. NULL: see *why. */
const char *store_keys(struct ctl *c, const struct managed *m, const char *prefix, const char **why);
/* Lets one host at a time do a task. Returns why this one must wait, or NULL. */
const char *store_take_turn(struct ctl *c, const struct managed *m, const char *task, int64_t ttl_s);
void store_end_turn(struct ctl *c, const struct managed *m, const char *task);

/* --- service.c --- */

enum { DASHBOARD_PORT = 2383 }; /* of a member whose metrics port is plain HTTP */

bool service_exposes_metrics(const struct setup *s);     /* by a flag, or as a new member's default */
const char *service_share_metrics_flag(struct setup *s); /* as that default; returns what failed, or NULL */
void service_configure(struct setup *s);
void service_make_directory(const struct setup *s, const char *path);
void service_start(struct setup *s);
void service_await(struct setup *s);

/* --- gateway.c --- */

#define GATEWAY_UNIT      "orlop-gateway"
#define GATEWAY_UNIT_FILE "/etc/systemd/system/" GATEWAY_UNIT ".service"
#define GATEWAY_URL       "https://127.0.0.1:23790"

void gateway_configure_unit(struct setup *s);
bool gateway_runs(struct ctl *c);
bool gateway_is_used(struct ctl *c); /* by k3s, since its last start */

/* --- k3s.c --- */

void k3s_check(struct setup *s);
void k3s_configure(struct setup *s);
void k3s_keep_old_datastore(struct setup *s);
void k3s_start(struct setup *s);
void k3s_configure_unit(struct setup *s);
const char *k3s_drop_in(struct ctl *c, const struct managed *m, const struct k3s *k3s, const char *token_file);
void k3s_append_setting(struct buf *out, const char *name, const char *value); /* as YAML */

/* --- k3s_fates.c, k3s_token.c --- */

#define K3S_TOKEN_OVERRIDDEN "k3s ignores the token in its own settings, because the cluster has another one"
#define K3S_TOKEN_ADVICE     "Give agents the token in k3s's file server/token, and remove that setting."

void k3s_plan_settings(struct setup *s);
bool k3s_token_is_overridden(const struct k3s *k, const char *token); /* if k3s starts with that one */
/* The present or earlier token that opens one of these bootstrap keys. NULL: none does. */
const char *k3s_token_for(const struct managed *m, const struct k3s *k, const char *keys);
bool k3s_token_replace(struct shared_state *s, const char *token); /* false: it has the same password */
void k3s_token_match_staged(struct setup *s);

/* --- migration.c --- */

bool migration_is_pending(const struct managed *m);
void migration_plan_import(struct setup *s);
void migration_give_up_on(struct setup *s); /* the servers in --without */
void migration_decide(struct setup *s);     /* names the founder, once every server has reported */
const char *migration_awaited(const struct managed *m);
void migration_withdraw(struct setup *s);

/* --- rejoin.c --- */

/* True: the token's server has this cluster's state but no leader, and s->old now has the URLs of both. */
bool rejoin_without_leader(struct setup *s, const struct join_token *token);
bool rejoin_has_other_history(struct setup *s, const struct join_token *token); /* than the cluster; after enroll() */
void rejoin_retire_data(struct setup *s);

/* --- enroll.c --- */

/* Fetches the shared state. Returns whether the cluster bars this member's name. */
bool enroll(struct setup *s, const struct join_token *token);

#endif
