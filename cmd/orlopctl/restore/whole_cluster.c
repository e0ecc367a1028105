/* orlopctl restore --whole-cluster: founds the running cluster's successor on this host (admin/managed/succession.h).
 *
 * The new data is built first, under the successor's ID. The commit point is the first member's acceptance of the
 * successor's state. From there the members complete the restore without this command: each passes the state on, and
 * this host's serves the new data only after it has told all others. */
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/os/free_space.h"
#include "base/os/shell.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/service.h"
#include "cmd/orlopctl/host/store.h"
#include "cmd/orlopctl/k3s/api_servers.h"
#include "cmd/orlopctl/k3s/k3s_encryption.h"
#include "cmd/orlopctl/k3s/k3s_keys.h"
#include "cmd/orlopctl/k3s/k3s_token.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/past/point.h"
#include "cmd/orlopctl/restore/recovery_file.h"
#include "cmd/orlopctl/restore/running_access.h"

#define WRITES_OTHER_KEYS "would write into the restored data with keys that it lacks"

enum { SILENCE_MS = 60000 }; /* a member that does not respond for this long has failed to restart */

enum { AWAIT_NO_K3S, STOP_MEMBERS, AWAIT_MEMBERS }; /* the steps */

struct restore {
    struct setup *s;
    uint64_t cluster_id;   /* of the new data */
    const char *bootstrap; /* likewise */
    bool changes_keys;     /* k3s's token or keys differ in it */
    struct running_access access;
    const struct managed_member *reached;
    int64_t heard_ms; /* when all of those last responded */
};

static void check_member(struct setup *s, const struct managed_member *one)
{
    const struct managed_message said = members_inspect(s->c, s->old, one->peer_url).said;

    if (*said.restore_problem != '\0' || *said.store_problem != '\0')
        ctl_fail(CTL_ERROR, "nothing was changed: %s could not restart with the restored data: %s. Correct that first",
                 one->name, *said.restore_problem != '\0' ? said.restore_problem : said.store_problem);
}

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

        if (r.status == 409)
            ctl_fail(CTL_ERROR, "nothing was changed: %s says that %s. Run `orlopctl doctor`", one->name, r.error);
        if (r.error == NULL) {
            check_member(s, one);
            buf_printf(&list, "%s=%s,", one->name, one->peer_url);
        }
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
    p = past_find_on_host(&then);
    p.is_as_is = true; /* the running cluster is newer */
    if (*p.warnings != '\0')
        fprintf(stderr, "%s\n", p.warnings);
    return p;
}

/* In place of orloputl's message, whose steps are those of a recovery. */
static const char *why_unreadable(struct ctl *c, const struct point *p)
{
    if (p->code == ORLOPUTL_NEEDS_BACKUP)
        return ctl_text(
            c,
            "its files are damaged, and the backup in %s, which may complete them, cannot be read. `orloputl backup "
            "list` says why. Repair the backup and repeat the command, or restore other data",
            p->completed_from);
    if (p->code == ORLOPUTL_NOTHING_LEFT)
        return "its files are damaged, and neither they nor the backup reach any of its writes. Restore other data, "
               "such as a point of the backup with --time";
    return p->error;
}

static struct point choose_point(struct setup *s)
{
    static const char *const of_keys[] = {"prefix",      "from-key",     "namespace",   "crd",        "overwrite",
                                          "etcd-prefix", "only-missing", "skip-leased", "keep-leased"};
    const struct line *l = &s->c->line;
    struct point p;

    for (size_t i = 0; i < ARRAY_LEN(of_keys); i++)
        if (line_given(l, of_keys[i]))
            ctl_fail(CTL_BAD_ARGUMENTS, "--%s applies only to a restore of keys, not to --whole-cluster", of_keys[i]);
    if (l->arg_count + line_given(l, "rev") + line_given(l, "time") != 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "--whole-cluster takes one of --time, --rev, a snapshot file or a data directory");
    if (l->arg_count == 0)
        return choose_in_backup(s);
    p = point_at_path(s->c, l->args[0]);
    if (p.error != NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: cannot read %s: %s", p.place, why_unreadable(s->c, &p));
    return p;
}

static const char *present_bootstrap(struct setup *s)
{
    const char *why, *bootstrap = store_digests(s->c, s->old, K3S_BOOTSTRAP, &why);

    if (bootstrap == NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: cannot read the current data: %s. Run `orlopctl doctor`", why);
    return bootstrap;
}

static void note_returning_keys(struct setup *s, const struct k3s *k3s, const Orloputl__Facts *data, const char *token)
{
    const char *encryption = k3s_encryption_plan(&s->m, k3s, data, token);

    if (k3s_token_replace(&s->m.shared, token))
        setup_note(s, ctl_text(s->c, "k3s needs an earlier server token, and will find it in %s.",
                               managed_path(&s->m, "k3s-token")));
    if (encryption != NULL)
        setup_note(s, encryption);
}

/* For data with another /bootstrap. The hook on each server makes k3s's files fit it. */
static void prepare_k3s(struct setup *s, const Orloputl__Facts *data)
{
    const struct k3s k3s = k3s_survey(s->c);
    const char *bootstrap = data->bootstrap, *token = k3s_token_for(&s->m, &k3s, bootstrap);

    k3s_keys_note_restore(&s->m.shared);
    if (*bootstrap == '\0') {
        setup_note(s, "That data has nothing below " K3S_BOOTSTRAP ", so k3s would begin a new cluster on it.");
        return;
    }
    if (token == NULL)
        setup_note(s, ctl_text(s->c,
                               "k3s cannot start without the server token of %.*s, which this cluster lacks. "
                               "Afterwards, pass it to `orlopctl settings set --k3s-token-file`.",
                               (int)strcspn(bootstrap, "="), bootstrap));
    else
        note_returning_keys(s, &k3s, data, token);
    setup_note(s, K3S_KEYS_RETURN_NOTE);
}

/* The member copies the new data if its data directory is on another disk. */
static void check_space(struct setup *s, const char *staged)
{
    const uint64_t needed = strtoull(host_run(WORDS("du", "-sk", staged)), NULL, 10) << 10;
    struct stat from, to;

    if (stat(staged, &from) == 0 && stat(s->m.data_dir, &to) == 0 && from.st_dev != to.st_dev &&
        free_space_of(s->m.data_dir).bytes < needed)
        ctl_fail(CTL_IO, "the disk of %s needs %d MiB free for the restored data", s->m.data_dir,
                 (int)(needed >> 20) + 1);
}

static void prepare_data(struct restore *r, struct point p)
{
    struct setup *s = r->s;
    struct ctl *c = s->c;
    const char *scratch = managed_state_path(&s->m, SETUP_SCRATCH);
    const Etcdserverpb__RangeResponse *present =
        ctl_call(c, orlop_get(ctl_client(c), orlop_str(K3S_BOOTSTRAP)), &etcdserverpb__range_response__descriptor);
    struct point staged;

    fputs("Preparing the data, while the cluster keeps serving.\n", stderr);
    host_catch_signals();
    service_make_directory(s, managed_state_path(&s->m, MANAGED_RESTORING));
    host_stage(scratch);
    point_stage(s, p, present->header->revision);
    staged = point_of_staged(s);
    check_space(s, staged.place);
    r->cluster_id = strtoull(staged.facts.cluster, NULL, 16);
    r->bootstrap = staged.facts.bootstrap;
    r->changes_keys = strcmp(r->bootstrap, present_bootstrap(s)) != 0;
    if (r->changes_keys && *s->m.shared.k3s_token != '\0')
        prepare_k3s(s, &staged.facts);
}

/* Just before the commit, because the plan may have waited long for its answer. */
static void check_k3s_again(const struct restore *r)
{
    if (r->changes_keys)
        api_servers_require_none(r->s, WRITES_OTHER_KEYS);
    else if (strcmp(r->bootstrap, present_bootstrap(r->s)) != 0)
        ctl_fail(CTL_ERROR, "k3s's keys have changed meanwhile; run the command again");
}

static void stop_members(struct restore *r)
{
    struct setup *s = r->s;
    const char *settings = shared_settings_digest(&s->old->shared);
    const struct managed_member *running = managed_members(s->m.arena, find_running(s));
    struct member_reply first;

    if (strcmp(settings, shared_settings_digest(&s->old->shared)) != 0 ||
        !shared_agree(&s->m.shared, &s->old->shared, SHARED_MEMBERS))
        ctl_fail(CTL_ERROR, "the members or the settings have changed meanwhile; run the command again");
    running_access_take(&r->access);
    check_k3s_again(r);
    host_forbid_cancel();
    local_move(managed_state_path(&s->m, SETUP_SCRATCH "/data"), managed_next_data_path(&s->m));
    first = members_ask(s->c, &s->m, running->peer_url, MANAGED_MERGE_PATH);
    if (first.said.verdict != MANAGED_FOLLOWS)
        ctl_fail(CTL_ERROR, "%s did not confirm the restore: %s. Run `orlopctl doctor`, and look at the data",
                 running->name, first.error);
    signal(SIGINT, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    r->reached = running;
    while ((++running)->name != NULL)
        (void)members_ask(s->c, &s->m, running->peer_url, MANAGED_MERGE_PATH);
    puts("The old data is no longer served. The members complete the restore even if this command ends.");
}

/* The member on this host is silent while it copies the data. */
static const char *why_incomplete(void *ctx)
{
    struct restore *r = ctx;
    struct setup *s = r->s;
    const char *late = "", *silent = NULL;

    for (const struct managed_member *one = r->reached; one->name != NULL; one++) {
        const struct member_reply reply = members_ask(s->c, &s->m, one->peer_url, MANAGED_MERGE_PATH);

        if (reply.serves && reply.said.cluster_id != r->cluster_id)
            ctl_fail(CTL_ERROR,
                     "the restore has failed on %s, which still serves its old data. Upgrade orlop there, and run "
                     "`orlopctl doctor`",
                     one->name);
        if (!reply.is_settled)
            late = ctl_text(s->c, "%s%s%s", late, *late == '\0' ? "" : ", ", one->name);
        if (reply.is_unreachable)
            silent = one->name;
    }
    if (silent == NULL || managed_has_next_data(&s->m))
        r->heard_ms = ctl_now_ms();
    else if (ctl_now_ms() - r->heard_ms > SILENCE_MS)
        ctl_fail(CTL_ERROR,
                 "the restore is incomplete: %s does not respond any more. Read its log, and run `orlopctl doctor`",
                 silent);
    return *late == '\0' ? NULL : ctl_text(s->c, "the restored data is not served yet by %s", late);
}

static void await_members(struct restore *r)
{
    const char *why;

    r->heard_ms = ctl_now_ms();
    why = setup_await(r->s, why_incomplete, r);
    if (why != NULL)
        ctl_fail(CTL_ERROR, "the restore is incomplete: %s. Run `orlopctl doctor`", why);
}

static void run_step(void *ctx, int step)
{
    struct restore *r = ctx;

    if (step == AWAIT_NO_K3S)
        api_servers_await_none(r->s, WRITES_OTHER_KEYS);
    else if (step == STOP_MEMBERS)
        stop_members(r);
    else
        await_members(r);
}

static struct shared_state successor_of(const struct managed *old)
{
    struct shared_state next = shared_copy(old->arena, &old->shared);

    shared_set(&next, SHARED_PREDECESSORS, next.members);
    succession_begin(&next);
    SHARED_EACH(e, &old->shared, SHARED_SERVER) /* a server may have been off since an earlier restore */
        shared_set(&next, e->key, e->value);
    MEMBERS_EACH(one, old)
        shared_set(&next, text_printf(old->arena, SHARED_ABSENT "%s", one->name), one->peer_url);
    shared_set(&next, SHARED_FOUNDER, old->name);
    return next;
}

static void print_outcome(struct setup *s, const char *kept_before)
{
    const char *kept = members_inspect(s->c, &s->m, setup_peer_url(s)).said.kept;

    printf("The cluster serves the restored data. Restart k3s on every server now.\n%s", s->notes);
    SHARED_EACH(e, &s->m.shared, SHARED_ABSENT)
        if (server_is_absent(&s->m.shared, e))
            printf("%s has not rejoined. If it is gone for good, run `orlopctl leave %s`.\n", shared_name(e),
                   shared_name(e));
    recovery_file_remind(s->c, &s->m);
    for (char **path = text_split(s->m.arena, kept, "\n"); *path != NULL; path++)
        if (strstr(kept_before, ctl_text(s->c, "%s\n", *path)) == NULL)
            printf("To return to the replaced data, run: orlopctl restore --whole-cluster %s%s\n",
                   shell_word(s->m.arena, *path), strcmp(point_users(s->c) ?: "", "then") == 0 ? " --users=then" : "");
}

void ctl_restore_whole_cluster(struct ctl *c)
{
    struct restore r = {0};
    struct host_plan plan = {.arena = &c->arena};
    struct setup *s;
    const char *running, *kept;
    struct point p;

    if (!local_is_dialled(c))
        ctl_fail(
            CTL_BAD_ARGUMENTS,
            "--whole-cluster works on a server of `orlopctl init`, without --endpoints or other connection settings");
    (void)point_users(c);
    s = r.s = setup_begin(c, SETUP_NEWEST_RELEASE);
    s->m = *local_load(c);
    c->managed = s->old; /* which gets the members' newest settings */
    running = find_running(s);
    kept = members_inspect(c, s->old, setup_peer_url(s)).said.kept;
    (void)members_client(c, s->old, members_endpoints(s->old, s->m.address));
    p = choose_point(s);
    s->m.shared = successor_of(s->old);
    prepare_data(&r, p);
    r.access = running_access_plan(s, &p);
    MEMBERS_EACH(one, s->old)
        if (strstr(running, one->peer_url) == NULL)
            setup_note(s, ctl_text(c, "%s does not respond. It rejoins when it returns%s.", one->name,
                                   r.changes_keys ? ", so make sure that k3s does not run there" : ""));
    if (r.changes_keys)
        host_plan_add(&plan, AWAIT_NO_K3S,
                      "Check that k3s is stopped on all servers, because its keys differ in that data.");
    host_plan_add(&plan, STOP_MEMBERS, "Stop all members. Each keeps its data aside, here in %s.", s->m.data_dir);
    host_plan_add(&plan, AWAIT_MEMBERS, "Restore %s. All later writes are undone.", point_text(c, &p));
    puts("Restoring the whole cluster:");
    setup_run(s, &plan, run_step, &r);
    print_outcome(s, kept);
}
