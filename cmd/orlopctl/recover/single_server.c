/* The only member of a managed cluster has no survivor to ask, so orloputl recovers its files. */
#include "cmd/orlopctl/recover/recover.h"

#include "admin/activity/activity.h"
#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/host/setup.h"

/* A member that fails at every start has its ports for a moment. */
bool single_server_is_down(struct ctl *c)
{
    const struct managed *m = c->managed;

    if (!local_is_dialled(c) || line_given(&c->line, "peer-urls") || strchr(managed_members_with_self(m), ',') != NULL)
        return false;
    return *activity_read(&c->arena, m->dir).failure.message != '\0' ||
           !address_listens(managed_url(&c->arena, local_dial_address(c, m), MANAGED_PEER_PORT));
}

/* The lock of the data directory keeps the service out meanwhile. */
void single_server_recover(struct ctl *c)
{
    const struct orloputl_recovery r = {.dir = {c->managed->data_dir, c->managed->wal_dir},
                                        .is_confirmed = line_has(&c->line, "yes"),
                                        .ignores_backup = line_has(&c->line, "ignore-backup")};
    struct subprocess restart = {.words = WORDS("systemctl", "restart", "orlop")};
    struct orloputl u = {.arena = &c->arena};
    const char *plan;
    const enum orloputl_code code = orloputl_recover(&u, &r, &plan);

    if (*plan != '\0')
        puts(plan);
    fflush(stdout);
    if (code != ORLOPUTL_OK)
        ctl_fail(CTL_ERROR, "%s", u.message);
    if (!r.is_confirmed || line_given(&c->line, "root"))
        return;
    if (!subprocess_run(&c->arena, &restart))
        ctl_fail(CTL_ERROR, "the data is recovered, but orlop did not start: %s. Run `orlopctl doctor`", restart.error);
    puts("Started orlop. The member serves again.");
}
