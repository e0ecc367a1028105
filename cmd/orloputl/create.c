/* `orloputl create`: the data directory of an empty cluster, for a member that must never form one by itself. */
#include <inttypes.h>

#include "admin/quota/quota_rule.h"
#include "cmd/orloputl/first_rule.h"
#include "cmd/orloputl/new_cluster.h"
#include "server/builder/first_state.h"
#include "server/builder/new_member.h"
#include "server/builder/stored_member.h"

static err_t write_first_state(struct utl *u, const struct new_member *m, const struct bootstrap *cluster)
{
    struct variables obstacles; /* an empty store has none */
    struct kv_store *store;
    err_t err =
        kv_store_open(&(struct kv_store_options){.backend = m->tables}, u->task.report, sizeof u->task.report, &store);

    if (err != OK)
        return err;
    err = first_rules_write(u, store, QUOTA_NO_LIMIT, &obstacles);
    if (err == OK)
        err = first_state_write(store, &(struct first_state){.cluster = cluster});
    kv_store_close(store);
    return err;
}

/* A restore may take the place beside a kept member, but an empty cluster may not. */
static err_t refuse_kept_data(struct utl *u, const struct new_member *m)
{
    const struct dir_state *state = data_dir_state(m->target);

    return state->kind == DIR_KEPT && dir_decide(state, DIR_FORM, &u->task.where, u->task.report) == DIR_REFUSE
               ? ERR_EXISTS
               : OK;
}

err_t utl_create(struct utl *u)
{
    const char *dir = u->options.data_dir;
    struct new_cluster cluster = {0};
    struct new_member m = {0};
    struct kv_store_status status;
    err_t err = *dir == '\0' ? utl_misused(u, "create requires --data-dir") : new_cluster_init(u, &cluster);

    if (err == OK)
        err = task_assume_owner(&u->task, dir);
    if (err == OK)
        err = new_member_begin(&u->task, dir, "", DIR_RESTORE, &m);
    if (err == OK)
        err = refuse_kept_data(u, &m) ?: new_member_open_database(&u->task, &m);
    if (err == OK)
        err = write_first_state(u, &m, &cluster.bootstrap);
    if (err == OK)
        err = new_member_write_wal(&u->task, &m, &cluster.bootstrap);
    if (err == OK)
        err = new_member_verify(&u->task, &m, &status);
    if (err == OK)
        err = new_member_commit(&u->task, &m);
    if (err == OK)
        printf("Created %s: member %" PRIx64 " of the new cluster %" PRIx64 "\n", dir, cluster.bootstrap.member_id,
               cluster.bootstrap.cluster_id);
    new_member_deinit(&m);
    new_cluster_deinit(&cluster);
    return err;
}
