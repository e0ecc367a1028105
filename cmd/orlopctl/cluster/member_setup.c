#include "cmd/orlopctl/cluster/member_setup.h"

#include <assert.h>

#include "base/os/clock.h"
#include "base/os/shell.h"
#include "cmd/orlopctl/cluster/identity.h"
#include "cmd/orlopctl/cluster/leave.h"
#include "cmd/orlopctl/cluster/programs.h"
#include "cmd/orlopctl/cluster/releases.h"
#include "cmd/orlopctl/cluster/settings.h"
#include "cmd/orlopctl/host/checks.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/service.h"
#include "cmd/orlopctl/k3s/gateway.h"
#include "cmd/orlopctl/k3s/k3s.h"
#include "cmd/orlopctl/k3s/k3s_common.h"
#include "cmd/orlopctl/k3s/k3s_elections.h"
#include "cmd/orlopctl/k3s/k3s_encryption.h"
#include "cmd/orlopctl/k3s/k3s_keys.h"
#include "cmd/orlopctl/k3s/k3s_token.h"
#include "cmd/orlopctl/k3s/migration.h"
#include "cmd/orlopctl/past/point.h"
#include "cmd/orlopctl/restore/recovery_file.h"
#include "server/dir/layout.h"

/* --- the survey --- */

struct member_setup member_setup_begin(struct ctl *c)
{
    struct setup *s = setup_begin(c, SETUP_NEWEST_RELEASE);

    identity_choose(s);
    if (line_given(&c->line, "expose-metrics"))
        s->metrics = line_has(&c->line, "expose-metrics") ? SETUP_METRICS_OPEN : SETUP_METRICS_CLOSED;
    return (struct member_setup){.s = s};
}

bool member_setup_wants_k3s(const struct member_setup *ms, bool by_default)
{
    const struct line *l = &ms->s->c->line;

    return line_given(l, "k3s") ? line_has(l, "k3s") : by_default;
}

void member_setup_take_k3s(struct member_setup *ms)
{
    ms->with_k3s = true;
    ms->k3s = k3s_survey(ms->s->c);
    ms->k3s.external = ms->source;
    k3s_check(ms->s, &ms->k3s);
}

static void check_host(const struct member_setup *ms)
{
    struct ctl *c = ms->s->c;
    const struct k3s *k = &ms->k3s;
    const struct check_options o = {
        .client_dir = ms->with_k3s ? local_path(c, "/etc/rancher/k3s") : "",
        .import_file = k->uses_etcd ? ctl_text(c, "%s/" DIR_ETCD_DB_PATH, k->source) : k->source,
        .source = ms->source,
        .port_holder = k->uses_etcd ? "k3s" : NULL,
        .owns_data = ms->owns_data,
        .restores = ms->restores,
    };

    checks_before_changes(ms->s, &o);
}

/* For --k3s=false. A server keeps the drop-in: it would otherwise start an empty cluster on SQLite. */
static const char *unused_drop_in(struct setup *s)
{
    const char *path = local_path(s->c, K3S_DROP_IN);
    struct k3s k3s;

    if (!local_exists(path) && !local_exists(local_path(s->c, K3S_UNIT_DROP_IN)))
        return NULL;
    k3s = k3s_survey(s->c);
    if (!k3s_has_server(&k3s))
        return path;
    setup_note(s, ctl_text(s->c, "%s stays, because this host has a k3s server: see %s.", path,
                           k3s.server_unit ?: k3s.server_dir));
    return NULL;
}

struct member_survey member_setup_survey(struct member_setup *ms)
{
    struct setup *s = ms->s;
    struct member_survey v = {
        .has_systemd = s->has_systemd, .is_new = s->is_new, .dir = s->m.dir, .state_dir = s->m.state_dir};

    assert(s->is_new || s->old != NULL);
    assert(s->founds || !ms->restores);
    check_host(ms);
    v.present_data = local_exists(s->m.data_dir) ? s->m.data_dir : NULL;
    v.programs.install = install_survey(s, NULL);
    if (v.programs.install.restarts)
        releases_refuse_old(s, v.programs.install.next_release);
    /* These commands also repair a member, which cannot wait for its own health. */
    v.programs.awaits_turn =
        v.programs.install.restarts && members_ask(s->c, &s->m, setup_peer_url(s), MANAGED_MERGE_PATH).serves;
    if (ms->with_k3s) {
        v.k3s.drop_in = local_path(s->c, K3S_DROP_IN);
        v.k3s.source = ms->k3s.source;
        v.k3s.kept = ctl_text(s->c, "%s/" K3S_DB_KEPT, ms->k3s.server_dir);
        v.k3s.has_unit = ms->k3s.program != NULL;
        v.k3s.runs = s->has_systemd && host_is_active(s->c, "k3s");
        v.k3s.uses_etcd = ms->k3s.uses_etcd;
    } else if (line_given(&s->c->line, "k3s")) {
        v.k3s.unused_drop_in = unused_drop_in(s);
    }
    return v;
}

/* --- the preparation --- */

static void test_targets(struct setup *s)
{
    const char *why;

    if (s->has_systemd)
        service_make_directory(s, STATE_DIR);
    settings_claim_directories(s->c, &s->m.shared);
    why = managed_test_targets(&s->m.shared, s->m.settings, NULL);
    if (why != NULL)
        ctl_fail(CTL_ERROR, "%s", why);
}

static void stop_services(const struct member_setup *ms)
{
    if (ms->with_k3s)
        host_stop("k3s");
    host_stop("orlop");
    check_ports(ms->s);
}

/* Then the member replaces that data itself, after the commit. */
static bool has_own_data(const struct member_setup *ms)
{
    return ms->s->old != NULL || ms->owns_data;
}

/* The member then retires its data, and gets that of the others. */
static void stage_empty_data(struct setup *s)
{
    const char *empty = host_stage(managed_state_path(&s->m, MANAGED_RESTORING "/empty"));

    service_make_directory(s, empty);
    host_install(&s->changes, empty, managed_next_data_path(&s->m));
}

/* A recovery continues the local backup. */
static void stage_directories(const struct member_setup *ms)
{
    struct setup *s = ms->s;

    if (!has_own_data(ms))
        host_set_aside(&s->changes, host_movable_data(s->c, s->m.data_dir));
    if (!ms->restores)
        host_set_aside(&s->changes, s->m.backup_dir);
    service_make_directory(s, s->m.state_dir);
    service_make_directory(s, managed_state_path(&s->m, MANAGED_RESTORING));
    service_make_directory(s, host_stage(setup_staged_dir(s)));
    host_stage(managed_state_path(&s->m, SETUP_SCRATCH));
}

static void match_k3s(const struct member_setup *ms)
{
    struct setup *s = ms->s;
    const Orloputl__Facts data = point_of_staged(s).facts;
    const char *encryption;

    k3s_token_match(s, &ms->k3s, data.bootstrap);
    if (ms->k3s.db != NULL)
        k3s_keys_record_import(s, &ms->k3s, data.bootstrap);
    if (ms->frees_leases)
        k3s_elections_note_recovery(&s->m.shared, data.revision);
    encryption = ms->restores ? k3s_encryption_plan(&s->m, &ms->k3s, &data, s->m.shared.k3s_token) : NULL;
    if (encryption != NULL)
        printf("Note: %s\n", encryption);
}

static void unconfigure_k3s(struct setup *s)
{
    if (s->has_systemd)
        gateway_remove_unit(s);
    k3s_unconfigure(s);
    k3s_common_forget(&s->m);
}

/* --- the commit --- */

static void share_metrics_flag(struct setup *s)
{
    const char *value = service_exposes_metrics(s) ? "true" : "";

    if (!line_given(&s->c->line, "expose-metrics") || strcmp(value, s->m.shared.open_metrics) == 0)
        return;
    shared_set(&s->m.shared, SHARED_OPEN_METRICS, value);
    shared_outdate_recovery_file(&s->m.shared);
}

static void write_certificates(struct managed m, const char *dir)
{
    int64_t due_s;
    const char *why;

    m.dir = dir;
    why = managed_files_refresh(&m, clock_unix_s(), &due_s);
    if (why != NULL)
        ctl_fail(CTL_IO, "%s", why);
}

static void stage_new_member(const struct member_setup *ms)
{
    struct setup *s = ms->s;
    const char *scratch = managed_state_path(&s->m, SETUP_SCRATCH), *first = managed_state_path(&s->m, "staged");

    if (s->founds)
        migration_name_founder(&s->m);
    if (ms->writes_recovery_file) {
        host_set_aside(&s->changes, local_path(s->c, RECOVERY_FILE));
        local_write(host_replace(&s->changes, local_path(s->c, RECOVERY_FILE)), recovery_file_text(&s->m), 0600);
    }
    write_certificates(s->m, setup_staged_dir(s));
    local_write(setup_staged_path(s, "cluster"), shared_encode(&s->m.shared), 0600);
    if (local_exists(scratch))
        host_install(&s->changes, scratch, first);
    else
        host_remove(&s->changes, first);
    if (has_own_data(ms) && !s->founds)
        stage_empty_data(s);
    else
        host_remove(&s->changes, managed_state_path(&s->m, MANAGED_RESTORING));
    host_install(&s->changes, setup_staged_dir(s), s->m.dir);
    if (ms->k3s.db != NULL && s->has_systemd && host_is_active(s->c, "k3s"))
        ctl_fail(CTL_ERROR,
                 "k3s was started during the import, which may lack its last writes; run this command again");
}

/* The running member shares this file, so it is merged and not replaced. */
static void store_state(struct setup *s)
{
    const char *why;

    host_forbid_cancel();
    why = managed_store_state(s->m.dir, &s->m.shared);
    if (why != NULL)
        ctl_fail(CTL_IO, "%s", why);
    write_certificates(s->m, s->m.dir);
}

static void enable_services(const struct member_setup *ms)
{
    struct setup *s = ms->s;

    host_enable(&s->changes, "orlop");
    host_will_start(&s->changes, "orlop", s->needs_restart);
    if (ms->k3s.program != NULL) {
        host_enable(&s->changes, "k3s");
        host_will_start(&s->changes, "k3s", false);
    }
}

static void commit_member(const struct member_setup *ms)
{
    struct setup *s = ms->s;
    const char *missed;

    share_metrics_flag(s);
    if (s->has_systemd)
        enable_services(ms);
    if (s->is_new)
        stage_new_member(ms);
    else
        store_state(s);
    host_commit(&s->changes);
    missed = migration_decide(s->c, &s->m);
    if (*missed != '\0')
        ctl_fail(CTL_ERROR, "cannot complete the migration without %s; start orlop there, and run this command again",
                 missed);
}

/* --- the start --- */

/* The service has another user than this command, and a sandbox. */
static void test_targets_in_service(struct setup *s)
{
    const char *why = migration_is_pending(&s->m) ? NULL : settings_test_on_members(s->c, &s->m);

    if (why != NULL)
        fprintf(stderr, "Warning: %s\n", why);
}

static void await_member(const struct member_setup *ms)
{
    struct setup *s = ms->s;
    const char *why = service_await(s);

    if (why == NULL)
        return;
    if (s->is_new && migration_revocable_revision(s, &ms->k3s) != 0 && !host_is_active(s->c, "k3s"))
        leave_roll_back(s);
    ctl_fail(CTL_ERROR, "%s", why);
}

/* A k3s that serves is left running. Any other may begin to serve until it has stopped. */
static bool stop_k3s_if_revocable(const struct member_setup *ms)
{
    const int64_t imported = migration_revocable_revision(ms->s, &ms->k3s);

    if (imported == 0 || migration_may_have_served(ms->s, imported))
        return false;
    host_stop("k3s");
    return !migration_may_have_served(ms->s, imported);
}

static void start_k3s(const struct member_setup *ms)
{
    struct setup *s = ms->s;
    const char *why = k3s_start(s, &ms->k3s);

    if (why == NULL)
        return;
    if (!stop_k3s_if_revocable(ms))
        ctl_fail(CTL_ERROR,
                 "orlop runs and has the data, but k3s did not start: %s\nRead `journalctl -u k3s`, and run this "
                 "command again",
                 why);
    leave_roll_back(s);
    if (*s->m.shared.backup_target != '\0')
        printf("%s may hold a backup of this attempt. Empty it before the next one, or name another target.\n",
               s->m.shared.backup_target);
    ctl_fail(CTL_ERROR, "k3s did not start on orlop: %s\nRead `journalctl -u k3s`", why);
}

/* --- running the plan --- */

void member_setup_run_step(struct member_setup *ms, enum step step)
{
    struct setup *s = ms->s;

    switch (step) {
    case STEP_TEST_TARGETS:
        test_targets(s);
        break;
    case STEP_STOP_SERVICES:
        stop_services(ms);
        break;
    case STEP_STAGE_DIRECTORIES:
        stage_directories(ms);
        break;
    case STEP_CONFIGURE_ORLOP:
        service_configure(s);
        break;
    case STEP_IMPORT:
        migration_import(s, &ms->k3s);
        break;
    case STEP_MATCH_TOKEN:
        match_k3s(ms);
        break;
    case STEP_CONFIGURE_K3S:
        k3s_configure(s, &ms->k3s);
        break;
    case STEP_UNCONFIGURE_K3S:
        unconfigure_k3s(s);
        break;
    case STEP_COMMIT_MEMBER:
        commit_member(ms);
        break;
    case STEP_AWAIT_MEMBER:
        await_member(ms);
        break;
    case STEP_TEST_TARGETS_IN_SERVICE:
        test_targets_in_service(s);
        break;
    case STEP_START_K3S:
        start_k3s(ms);
        break;
    default:
        programs_run_step(s, NULL, step);
    }
}

static void print_outcome(const struct member_setup *ms)
{
    struct setup *s = ms->s;
    struct arena *a = &s->c->arena;

    if (local_exists(local_path(s->c, RECOVERY_FILE)) && recovery_file_changes_here(s->c, &s->m).vital == NULL)
        recovery_file_announce(stdout, local_path(s->c, RECOVERY_FILE));
    if (!s->has_systemd)
        printf("Start the member with:\n\n  %s --managed-dir %s\n\n", shell_word(a, subprocess_sibling(a, "orlop")),
               shell_word(a, s->m.dir));
    else if (!migration_is_pending(&s->m))
        printf("%s is a voting member, at %s.\n", s->m.name, s->m.address);
    if (migration_is_pending(&s->m))
        printf(
            "The cluster and k3s wait until these servers have joined: %s.\n"
            "If one is gone for good, run `orlopctl init --without NAME` here. To cancel, run `orlopctl leave` on each "
            "server that has joined.\n",
            migration_awaited(&s->m));
    else if (ms->with_k3s && (ms->k3s.program == NULL || !s->has_systemd))
        printf("%s k3s as a server now. It needs no flags for its datastore or token.\nAll its servers need the "
               "same flags.\n",
               ms->k3s.program == NULL && !k3s_brings_data(&ms->k3s) ? "Install" : "Then start");
    if (!s->has_systemd && ms->with_k3s)
        puts("Run `orlopctl k3s-prepare` before each start of k3s, and the same with --started once it is ready.");
    if (!s->has_systemd && ms->k3s.uses_etcd)
        puts("Once k3s runs, remove the finalizers of its etcd from Nodes and ETCDSnapshotFiles; see "
             "docs/migrate/k3s-other-sources.md#remove-the-finalizers-of-embedded-etcd.");
}

void member_setup_run(struct member_setup *ms, const struct host_plan *plan, void (*run)(void *ctx, int step),
                      void *ctx)
{
    struct setup *s = ms->s;

    service_note_network(s);
    setup_run(s, plan, run, ctx);
    print_outcome(ms);
}
