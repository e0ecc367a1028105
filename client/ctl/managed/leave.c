/* orlopctl leave: takes this server, or another, out of the cluster. */
#include "client/ctl/managed/setup.h"

static void remove_member(struct setup *s)
{
    members_remove(s->c, s->c->client, s->removed_id);
}

static void forget_absent(struct setup *s)
{
    const char *name = s->c->line.args[0];

    shared_set(&s->m.shared, ctl_text(s->c, SHARED_ABSENT "%s", name), "");
    server_set_left(&s->m.shared, name);
    members_publish(s->c, &s->m);
}

/* This host is found by its address: a clone has the name of a member that must stay. */
static void plan_removal(struct setup *s, const char *other)
{
    const char *endpoints = members_endpoints(&s->m, other == NULL ? NULL : s->m.address);
    const Etcdserverpb__MemberListResponse *list;

    if (*endpoints == '\0')
        ctl_fail(CTL_ERROR, "this is the last member, so the cluster would end; pass --force to do that, --hand-back "
                            "to give today's data to k3s's embedded etcd, or "
                            "--roll-back to return a migrated k3s to its old datastore");
    list = members_list(s->c, members_client(s->c, &s->m, endpoints));
    for (size_t i = 0; i < list->n_members && s->removed_id == 0; i++) {
        const Etcdserverpb__Member *m = list->members[i];

        if (strcmp(m->name, other ?: s->m.name) != 0 || m->n_peerurls == 0)
            continue;
        if (other == NULL && strcmp(m->peerurls[0], setup_peer_url(s)) != 0) {
            printf("The member %s at %s stays: it is not this host.\n", m->name, m->peerurls[0]);
            continue;
        }
        s->removed_id = m->id;
        setup_plan(s, remove_member,
                   ctl_text(s->c, "Remove %s from the cluster, which then has %zu member%s.", m->name,
                            list->n_members - 1, list->n_members == 2 ? "" : "s"));
    }
    if (other == NULL || s->removed_id != 0)
        return;
    if (*shared_get(&s->m.shared, ctl_text(s->c, SHARED_ABSENT "%s", other)) == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS, "the cluster has no member %s; see `orlopctl member list`", other);
    setup_plan(s, forget_absent,
               ctl_text(s->c, "Stop waiting for %s, which has not rejoined since the restore.", other));
}

static void stop_services(struct setup *s)
{
    if (s->k3s.program != NULL)
        host_run(WORDS("systemctl", "disable", "--now", "k3s"));
    host_run(WORDS("systemctl", "disable", "--now", "orlop"));
}

static void return_datastore(struct setup *s)
{
    const char *db = ctl_text(s->c, "%s/db", s->k3s.server_dir);
    const char *kept = s->k3s.db ?: ctl_text(s->c, "%s/" K3S_DB_KEPT, s->k3s.server_dir);

    if (strcmp(kept, db) != 0) {
        host_set_aside(db);
        host_move(kept, db);
    }
    host_remove(local_path(s->c, K3S_DROP_IN));
}

/* Without its old datastore, k3s keeps its drop-in: it would otherwise start an empty cluster on SQLite. */
static void set_files_aside(struct setup *s)
{
    host_remove(local_path(s->c, K3S_UNIT_DROP_IN));
    host_remove(local_path(s->c, GATEWAY_UNIT_FILE));
    host_remove(local_path(s->c, ORLOP_DROP_IN));
    host_remove(local_path(s->c, DATA_DROP_IN));
    host_will_stage(managed_state_path(&s->m, "staged"));
    host_set_aside(host_movable_data(s->m.data_dir));
    if (*s->m.wal_dir != '\0')
        printf("The WAL of that data stays in %s.\n", s->m.wal_dir);
    host_set_aside(s->m.backup_dir);
    host_set_aside(s->m.dir);
    if (s->has_systemd)
        host_run(WORDS("systemctl", "daemon-reload"));
}

static void start_k3s(struct setup *s)
{
    (void)s;
    host_run(WORDS("systemctl", "enable", "--now", "--no-block", "k3s"));
}

static void load(struct setup *s)
{
    s->m = *local_load(s->c);
    (void)members_sync(s->c, &s->m);
}

void leave_plan_this_host(struct setup *s)
{
    struct ctl *c = s->c;
    const bool hands_back = line_has(&c->line, "hand-back");
    bool is_pending, rolls_back;

    load(s);
    is_pending = migration_is_pending(&s->m);
    rolls_back = is_pending || line_has(&c->line, "roll-back");
    if (hands_back && rolls_back)
        ctl_fail(CTL_BAD_ARGUMENTS, "--hand-back works neither with --roll-back, nor before a migration has completed");
    if (!hands_back && line_given(&c->line, "etcd-version"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--etcd-version requires --hand-back");
    if (rolls_back || hands_back || local_exists(local_path(c, K3S_DROP_IN)))
        s->k3s = k3s_survey(c);
    if (rolls_back && s->k3s.db == NULL && !local_exists(ctl_text(c, "%s/" K3S_DB_KEPT, s->k3s.server_dir)))
        ctl_fail(CTL_ERROR, "there is no %s/" K3S_DB_KEPT " to roll back to", s->k3s.server_dir);
    if (is_pending)
        setup_plan(s, migration_withdraw, "Withdraw from the migration.");
    else if (hands_back)
        hand_back_plan(s);
    else if (!rolls_back && !line_has(&c->line, "force"))
        plan_removal(s, NULL);
    if (s->has_systemd)
        setup_plan(s, stop_services,
                   s->k3s.program != NULL ? "Stop and disable k3s and orlop." : "Stop and disable orlop.");
    else if (!hands_back && s->removed_id == 0 && check_listens(setup_peer_url(s)))
        ctl_fail(CTL_ERROR, "the member still runs; stop it first");
    if (rolls_back)
        setup_plan(s, return_datastore,
                   is_pending ? "Return k3s to its own datastore."
                              : "Return k3s to its own datastore. It lacks EVERYTHING written since the migration.");
    if (s->has_systemd || !hands_back) /* otherwise the member still runs */
        setup_plan(s, set_files_aside,
                   "Move the member's data and keys aside. Delete them before the host leaves your hands.");
    if (hands_back)
        setup_plan(s, hand_back_finish, "Remove orlop from k3s's settings, and print the remaining steps.");
    if (rolls_back && s->has_systemd && s->k3s.program != NULL)
        setup_plan(s, start_k3s, "Enable and start k3s, without waiting for it.");
}

void ctl_leave(struct ctl *c)
{
    struct setup *s;
    const char *name;

    local_expect_arguments(c, 0, 1);
    s = setup_begin(c);
    name = c->line.arg_count == 1 ? c->line.args[0] : local_load(c)->name;
    if (strcmp(name, local_load(c)->name) == 0) {
        leave_plan_this_host(s);
    } else if (line_has(&c->line, "force") || line_has(&c->line, "roll-back") || line_has(&c->line, "hand-back")) {
        ctl_fail(CTL_BAD_ARGUMENTS, "--force, --roll-back and --hand-back apply only to this host");
    } else {
        load(s);
        plan_removal(s, name);
    }
    printf("Taking %s out:\n", name);
    setup_run(s);
    if (!line_has(&c->line, "hand-back"))
        printf("%s has left.\n", name);
}
