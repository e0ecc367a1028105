#include "server/start/start_private.h"

#include <stdio.h>
#include <sys/random.h>

#include "server/builder/etcd/etcd_member.h"

enum { LOCK_TIMEOUT_MS = 1 }; /* a start does not wait for etcd, as it does not for another orlop */

static err_t import_in_place(struct start *m)
{
    const char *data_dir = m->config->data_dir;
    const struct etcd_member_options o = {
        .from = data_dir, .from_wal_dir = "", .data_dir = data_dir, .in_place = m->dir};
    struct task task = {.logger = m->logger,
                        .lock_timeout_ms = LOCK_TIMEOUT_MS,
                        .told = &m->stop,
                        .memory_bytes = m->config->cache_basis_bytes};
    struct etcd_member_result r;
    char kept[DIR_PATH_MAX];
    err_t err;

    log_info(m->logger, "the data directory belongs to etcd: importing it", F_STR("data-dir", data_dir));
    start_set_stoppable(m, true);
    err = etcd_member_import(&task, &o, &r);
    if (err == OK)
        snprintf(kept, sizeof kept, "%s/%s", data_dir, r.kept_as);
    arena_deinit(&task.arena);
    if (err != OK) {
        snprintf(m->why, sizeof m->why, "cannot import etcd's data directory %s: %.900s", data_dir,
                 task.report[0] != '\0' ? task.report : err_text(err));
        return err;
    }
    log_warn(m->logger,
             "imported etcd's data; etcd's old files are kept until you delete them, and will lack every later write",
             F_STR("kept", kept), F_STR("to-go-back", "orlopctl adopt --back MEMBER-NAME"),
             F_ID("local-member-id", r.member_id), F_ID("cluster-id", r.cluster_id), F_INT("revision", r.revision));
    return OK;
}

err_t start_prepare(struct start *m)
{
    const struct config *c = m->config;
    const struct data_dir_options dir = {
        .data_dir = c->data_dir, .wal_dir = c->wal_dir, .create = true, .logger = m->logger};
    err_t err;

    if (c->auto_join && getrandom(&m->auto_join.nonce, sizeof m->auto_join.nonce, 0) != sizeof m->auto_join.nonce)
        return ERR_IO;
    err = data_dir_open(&dir, m->why, &m->dir);
    if (err == OK && dir_decide(data_dir_state(m->dir), DIR_START, &m->installation, m->why) == DIR_IMPORT)
        err = import_in_place(m);
    if (err == OK) {
        start_read_boot(m);
        start_set_busy(m, &(struct condition){.id = CONDITION_HOST_STARTING});
        err = server_tls_open(c, m->why, sizeof m->why, &m->tls);
    }
    if (err == OK)
        err = server_ports_bind(c, m->o.socket_mode, m->logger, m->why, sizeof m->why, &m->ports);
    if (err == OK && m->o.bound != NULL)
        m->o.bound(m->o.host.ctx, &m->ports);
    return err;
}
