/* orlopctl restore --whole-cluster: founds the running cluster's successor on this host (admin/managed/succession.h).
 *
 * The new data is built first, under the successor's ID. The commit point is the first member's acceptance of the
 * successor's state. From there the members complete the restore without this command: each passes the state on, and
 * this host's serves the new data only after it has told all others. */
#include "client/ctl/managed/setup.h"

#include <signal.h>

#include "base/os/shell.h"
#include "base/os/whole_file.h"
#include "client/ctl/managed/point.h"
#include "client/ctl/undo/coverage.h"
#include "client/ctl/undo/past.h"

#define UNCOMMITTED MANAGED_RESTORING "/part"

/* Returns the list of the members that respond. The others must be too few to go on alone. */
static const char *find_running(struct setup *s)
{
    struct buf list = {0};
    size_t count = 0, silent = 0;

    (void)members_sync(s->c, s->old);
    /* In this order, so that two restores at once ask the same member first. */
    for (const struct managed_member *one = managed_members(s->m.arena, s->old->shared.members); one->name != NULL;
         one++, count++) {
        const struct member_reply r = members_ask(s->c, s->old, one->peer_url, MANAGED_MERGE_PATH);

        if (r.status == 200 && r.said.protocol == MANAGED_PROTOCOL_0_6)
            ctl_fail(CTL_ERROR, "nothing was changed: %s runs orlop 0.6.0; upgrade every server first", one->name);
        if (r.status == 409)
            ctl_fail(CTL_ERROR, "nothing was changed: %s says that %s. Run `orlopctl doctor`", one->name, r.error);
        if (r.error == NULL)
            buf_printf(&list, "%s=%s,", one->name, one->peer_url);
        silent += r.error != NULL;
    }
    if (silent > count / 2 || !members_ask(s->c, s->old, setup_peer_url(s), MANAGED_MERGE_PATH).serves)
        ctl_fail(CTL_ERROR, "nothing was changed: this host's member must serve, with a quorum. Run `orlopctl doctor`. "
                            "If the cluster is lost, `orlopctl init --recover FILE` takes --time or --revision");
    return arena_take_text(s->m.arena, &list);
}

static struct point choose_in_backup(struct setup *s)
{
    struct past then = {.c = s->c};
    struct point p;

    past_choose(&then);
    p = point_in_backup(s->c, s->old, past_flag(&then));
    if (p.error != NULL && past_uses_host(s->c)) { /* it may not be uploaded yet */
        local_use_backup(s->c, p.place);
        coverage_await(s->c);
        p = point_in_backup(s->c, s->old, past_flag(&then));
    }
    if (p.error != NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: cannot read the backup in %s: %s%s", p.place, p.error,
                 *s->old->shared.backup_target == '\0' ? local_other_backups(s->c) : "");
    if (*p.warnings != '\0')
        fprintf(stderr, "%s\n", p.warnings);
    return p;
}

static struct point choose_point(struct setup *s)
{
    static const char *const of_keys[] = {"prefix",    "from-key",    "namespace",    "crd",
                                          "overwrite", "etcd-prefix", "only-missing", "skip-leased"};
    const struct line *l = &s->c->line;
    struct point p;

    for (size_t i = 0; i < ARRAY_LEN(of_keys); i++)
        if (line_given(l, of_keys[i]))
            ctl_fail(CTL_BAD_ARGUMENTS, "--whole-cluster restores all keys, and takes no --%s", of_keys[i]);
    if (l->arg_count + line_given(l, "rev") + line_given(l, "time") != 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "--whole-cluster takes one of --time, --rev, a snapshot file or a data directory");
    if (l->arg_count == 0)
        return choose_in_backup(s);
    p = point_at_path(s->c, l->args[0]);
    if (p.error != NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: cannot read %s: %s", p.place, p.error);
    return p;
}

static void note_k3s(struct setup *s, const char *bootstrap, const Etcdserverpb__RangeResponse *present)
{
    const char *now = "", *token;

    for (size_t i = 0; i < present->n_kvs; i++)
        now = ctl_text(s->c, "%s%.*s=%s\n", now, (int)present->kvs[i]->key.len, present->kvs[i]->key.data,
                       text_sha256(s->m.arena, bytes_of(present->kvs[i]->value.data, present->kvs[i]->value.len)));
    if (strcmp(now, bootstrap) == 0)
        return;
    s->k3s = k3s_survey(s->c);
    token = k3s_token_for(&s->m, &s->k3s, bootstrap);
    if (*bootstrap == '\0') {
        setup_note(s, "That data has nothing below " K3S_BOOTSTRAP ", so k3s would begin a new cluster on it.");
        return;
    }
    if (token == NULL)
        setup_note(s, ctl_text(s->c,
                               "k3s cannot start without the server token of %.*s, which this cluster lacks. "
                               "Afterwards, pass it to `orlopctl settings set --k3s-token-file`.",
                               (int)strcspn(bootstrap, "="), bootstrap));
    else if (k3s_token_replace(&s->m.shared, token))
        setup_note(s, ctl_text(s->c, "k3s needs an earlier server token, and will find it in %s.",
                               managed_path(&s->m, "k3s-token")));
    setup_note(s, ctl_text(s->c,
                           "k3s's keys differ in that data. Before you restart k3s, move `cred` and `tls` out of %s on "
                           "every server.",
                           s->k3s.server_dir));
}

static void prepare_data(struct setup *s, struct point p)
{
    struct ctl *c = s->c;
    const char *scratch = managed_state_path(&s->m, UNCOMMITTED);
    const Etcdserverpb__RangeResponse *present =
        ctl_call(c, orlop_with(orlop_get(ctl_client(c), orlop_str(K3S_BOOTSTRAP)), ORLOP_PREFIX, 1),
                 &etcdserverpb__range_response__descriptor);
    struct point staged;

    fputs("Preparing the data, while the cluster keeps serving.\n", stderr);
    host_record_changes(c);
    service_make_directory(s, managed_state_path(&s->m, MANAGED_RESTORING));
    host_will_stage(scratch);
    point_stage(s, p, scratch, present->header->revision);
    staged = point_at_path(c, managed_state_path(&s->m, UNCOMMITTED "/data"));
    if (staged.error != NULL)
        ctl_fail(CTL_ERROR, "cannot read the new data: %s", staged.error);
    note_k3s(s, staged.bootstrap, present);
}

static void stop_members(struct setup *s)
{
    const char *settings = shared_settings_digest(&s->old->shared);
    const struct managed_member *running = managed_members(s->m.arena, find_running(s));
    struct member_reply first;

    if (strcmp(settings, shared_settings_digest(&s->old->shared)) != 0 ||
        !shared_agree(&s->m.shared, &s->old->shared, SHARED_MEMBERS))
        ctl_fail(CTL_ERROR, "the members or the settings have changed meanwhile; run the command again");
    host_move(managed_state_path(&s->m, UNCOMMITTED "/data"), managed_restored_path(&s->m));
    host_keep_changes();
    first = members_ask(s->c, &s->m, running->peer_url, MANAGED_MERGE_PATH);
    if (first.said.verdict != MANAGED_FOLLOWS)
        ctl_fail(CTL_ERROR, "%s did not confirm the restore: %s. Run `orlopctl doctor`, and look at the data",
                 running->name, first.error);
    signal(SIGINT, SIG_DFL);
    s->rejoining = running;
    while ((++running)->name != NULL)
        (void)members_ask(s->c, &s->m, running->peer_url, MANAGED_MERGE_PATH);
    puts("The old data is no longer served. The members complete the restore even if this command ends.");
}

static const char *why_incomplete(struct setup *s)
{
    if (!members_ask(s->c, &s->m, setup_peer_url(s), MANAGED_MERGE_PATH).is_settled)
        return ctl_text(s->c, "%s does not serve the restored data yet", s->m.name);
    for (const struct managed_member *one = s->rejoining; one->name != NULL; one++)
        if (!members_ask(s->c, &s->m, one->peer_url, MANAGED_MERGE_PATH).is_settled)
            return ctl_text(s->c, "%s has not rejoined yet", one->name);
    return NULL;
}

static void await_members(struct setup *s)
{
    const char *why = setup_await(s, why_incomplete);

    if (why != NULL)
        ctl_fail(CTL_ERROR, "the restore is incomplete: %s. Run `orlopctl doctor`", why);
    (void)whole_file_remove_tree(managed_state_path(&s->m, MANAGED_RESTORING));
}

void ctl_restore_whole_cluster(struct ctl *c)
{
    const char *running, *aside;
    struct setup *s;
    struct point p;

    if (c->managed == NULL ||
        strcmp(line_text(&c->line, "endpoints"), members_endpoints(c->managed, c->managed->address)) != 0)
        ctl_fail(
            CTL_BAD_ARGUMENTS,
            "--whole-cluster works on a server of `orlopctl init`, without --endpoints or other connection settings");
    s = setup_begin(c);
    s->m = *local_load(c);
    if (*variables_get(&s->m.settings, "ETCD_WAL_DIR") != '\0')
        ctl_fail(CTL_ERROR, "--whole-cluster does not work with ETCD_WAL_DIR; use `orlopctl init --recover FILE`");
    running = find_running(s);
    (void)members_client(c, s->old, members_endpoints(s->old, s->m.address));
    p = choose_point(s);
    s->m.shared = shared_copy(s->m.arena, &s->old->shared);
    shared_set(&s->m.shared, SHARED_PREDECESSORS, s->m.shared.members);
    succession_begin(&s->m.shared);
    SHARED_EACH(e, &s->old->shared, SHARED_SERVER) /* a server may have been off since an earlier restore */
        shared_set(&s->m.shared, e->key, e->value);
    shared_set(&s->m.shared, SHARED_FOUNDER, s->m.name);
    prepare_data(s, p);
    aside = whole_file_aside_name(s->m.arena, s->m.data_dir);
    MEMBERS_EACH(one, s->old)
        if (strstr(running, one->peer_url) == NULL)
            setup_note(s, ctl_text(c, "%s does not respond. It rejoins when it returns.", one->name));
    setup_plan(s, stop_members, ctl_text(c, "Stop all members. Each keeps its data aside, here as %s.", aside));
    setup_plan(s, await_members, ctl_text(c, "Restore %s. All later writes are undone.", point_text(c, &p)));
    s->stages_files = true;
    puts("Restoring the whole cluster:");
    setup_run(s);
    printf("The cluster serves the restored data. Restart k3s on every server now, and any other client.\n%s"
           "To return to the replaced data, run: orlopctl restore --whole-cluster %s\n",
           s->notes, shell_word(s->m.arena, aside));
}
