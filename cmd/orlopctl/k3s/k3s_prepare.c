/* orlopctl k3s-prepare: the hooks that k3s.service runs before and after each start.
 *
 * The first one waits while the cluster is down, because k3s could not start then, and would later find the Leases of its
 * last run. A hook that cannot do its job for another reason says so. It prevents the start only if k3s would not get
 * orlop's endpoint, or would use a key that the restored data lacks. */
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "admin/conditions/condition.h"
#include "base/os/folders.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/store.h"
#include "cmd/orlopctl/k3s/gateway.h"
#include "cmd/orlopctl/k3s/k3s.h"
#include "cmd/orlopctl/k3s/k3s_common.h"
#include "cmd/orlopctl/k3s/k3s_elections.h"
#include "cmd/orlopctl/k3s/k3s_keys.h"
#include "cmd/orlopctl/k3s/k3s_token.h"
#include "cmd/orlopctl/k3s/migration.h"

enum { FIRST_START_S = 180 }; /* after that, another server may go first */
enum { REMINDER_MS = 60000 };
enum { HOOK_MUST_WAIT = 75, HOOK_REFUSES }; /* exit statuses of a hook's process, beside those of enum ctl_exit */

enum hook { BEFORE_START, BEFORE_START_QUIETLY, AFTER_START };

/* In an arena of its own, because a migration may wait for days. */
static bool can_name_founder(struct ctl *c)
{
    struct arena a = {0};
    struct managed m;
    const bool can = managed_load(&a, local_path(c, MANAGED_DIR), NULL, &m) == NULL && migration_is_decidable(&m);

    arena_deinit(&a);
    return can;
}

/* The last `join` of a migration may have been interrupted before it named the founder. */
static void await_first_data(struct ctl *c)
{
    const char *staged = managed_state_path(local_load(c), "staged");

    if (local_exists(staged))
        fputs("Waiting until orlop has its first data; `orlopctl init` shows the servers that must still join.\n",
              stderr);
    for (; local_exists(staged); sleep(1))
        if (can_name_founder(c))
            (void)migration_decide(c, local_load(c));
}

/* A k3s with another datastore may not need the cluster. */
static void end_if_cluster_is_down(struct ctl *c, const struct k3s *k3s, bool is_quiet)
{
    const char *why =
        k3s->prefers_etcd || k3s_is_on(k3s, "datastore-endpoint") ? NULL : store_why_down(c, local_load(c));

    if (why == NULL)
        return;
    if (!is_quiet)
        fprintf(stderr, "Waiting until a member of orlop is reachable and has a leader: %s. Run `orlopctl doctor`.\n",
                why);
    ctl_end(c, HOOK_MUST_WAIT);
}

/* Servers that start together on an empty store would each create their own CAs, and would miss the settings of the
 * first. Returns the bootstrap keys, or NULL if they cannot be read. */
static const char *await_first_server(struct ctl *c, struct managed *m, const struct k3s *k3s, bool is_quiet)
{
    for (bool told = false;; told = true) {
        const char *why, *keys = store_keys(c, m, K3S_BOOTSTRAP, &why);

        if (k3s->is_first_start)
            (void)members_sync(c, m);
        if (keys == NULL)
            fprintf(stderr, "Warning: cannot prepare k3s's token, keys and Leases. Run `orlopctl doctor`: %s\n", why);
        if (keys == NULL || k3s->program == NULL ||
            (*keys != '\0' && (!k3s->is_first_start || k3s_common_is_recorded(m))))
            return keys;
        why = store_take_turn(c, m, "k3s-first-start", FIRST_START_S);
        if (why == NULL)
            return keys;
        if (!told)
            fprintf(stderr, "Waiting, because the first k3s must start alone: %s.\n", why);
        sleep(1);
        end_if_cluster_is_down(c, k3s, is_quiet);
    }
}

/* The user's token wins until the data needs one. After a rotation or a restore, that may not be the cluster's setting. */
static const char *choose_token(const struct managed *m, const struct k3s *k3s, const char *keys)
{
    if (keys != NULL && *keys == '\0' && k3s->is_first_start && *k3s->given_token != '\0')
        return k3s->given_token;
    return k3s_token_for(m, k3s, keys ?: "") ?: m->shared.k3s_token;
}

/* The member writes the cluster's token a moment after it has changed. */
static const char *provide_token_file(const struct managed *m, const char *token)
{
    if (k3s_same_password(token, whole_file_text(m->arena, managed_path(m, "k3s-token")) ?: ""))
        return "k3s-token";
    local_write(managed_path(m, "k3s-token-of-data"), token, 0600);
    return "k3s-token-of-data";
}

/* The survey is repeated, because k3s may just have got the cluster's settings. */
static void prepare_keys(struct ctl *c, const struct managed *m)
{
    const struct k3s k3s = k3s_survey(c);
    const char *why = k3s_keys_prepare(c, m, &k3s);

    if (why == NULL)
        return;
    fprintf(stderr, "Error: k3s must not start: %s.\n", why);
    ctl_end(c, HOOK_REFUSES);
}

/* k3s reads its endpoints only when it starts, and its uninstaller deletes the drop-in. */
static void before_start(struct ctl *c, bool is_quiet)
{
    struct managed *m;
    struct k3s k3s;
    const char *keys, *token;

    await_first_data(c);
    k3s = k3s_survey(c);
    end_if_cluster_is_down(c, &k3s, is_quiet);
    m = local_load(c); /* a member that has just come up may have learnt of a restore */
    keys = await_first_server(c, m, &k3s, is_quiet);
    gateway_restart_if_outdated(c);
    if (k3s.is_first_start)
        local_write(local_path(c, K3S_FIRST_START_FILE), "k3s has not started successfully on this host yet.\n", 0644);
    token = choose_token(m, &k3s, keys);
    local_write(local_path(c, K3S_DROP_IN), k3s_drop_in(c, m, &k3s, provide_token_file(m, token)), 0644);
    if (k3s_token_is_overridden(&k3s, token))
        fprintf(stderr, "Warning: %s.\n",
                condition_message(&c->arena, &(struct condition){.id = CONDITION_K3S_TOKEN_IGNORED},
                                  &installation_by_init));
    if (k3s.refusal == NULL)
        k3s_common_prepare(c, m, &k3s);
    else if (k3s.agent_unit != NULL)
        fprintf(stderr, "Warning: %s.\n", k3s_agent_message(c, &k3s));
    else
        fprintf(stderr, "Warning: %s.\n",
                condition_message(&c->arena,
                                  &(struct condition){.id = CONDITION_K3S_UNCHECKED, .facts.reason = k3s.refusal},
                                  &installation_by_init));
    if (k3s.prefers_etcd)
        fprintf(stderr, "Warning: k3s prefers its embedded etcd in %s to orlop. Run `orlopctl doctor`.\n", k3s.source);
    if (keys != NULL)
        prepare_keys(c, m);
    k3s_elections_prepare(c, m, &k3s, keys != NULL);
}

static void after_start(struct ctl *c)
{
    const struct k3s k3s = k3s_survey(c);
    struct managed *m = local_load(c);
    const char *before = shared_encode(&m->shared), *why;

    if (k3s.is_first_start)
        k3s_token_replace(&m->shared,
                          k3s_token_for(m, &k3s, store_keys(c, m, K3S_BOOTSTRAP, &why) ?: "") ?: m->shared.k3s_token);
    if (k3s.refusal == NULL)
        k3s_common_record(m, &k3s);
    SHARED_EACH(e, &m->shared, SHARED_IMPORTED) /* no later failure rolls the migration back */
        shared_set(&m->shared, e->key, "");
    if (strcmp(before, shared_encode(&m->shared)) != 0)
        (void)members_sync(c, m);
    local_remove(local_path(c, K3S_FIRST_START_FILE));
    k3s_keys_record(c, m, &k3s);
}

/* In a process of its own, because any error ends that. Returns its exit status. */
static int run_hook(struct ctl *c, enum hook hook)
{
    const pid_t pid = fork();
    int status;

    if (pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGTERM); /* k3s.service has KillMode=process */
        host_begin(c);
        if (hook == AFTER_START)
            after_start(c);
        else
            before_start(c, hook == BEFORE_START_QUIETLY);
        ctl_end(c, CTL_OK);
    }
    return pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) ? WEXITSTATUS(status) : CTL_ERROR;
}

/* Each try reads the managed directory again, because a recovery or a join may have replaced it. */
static int run_when_cluster_is_up(struct ctl *c)
{
    for (int64_t remind_ms = 0;; sleep(1)) {
        const bool is_quiet = ctl_now_ms() < remind_ms;
        const int status = run_hook(c, is_quiet ? BEFORE_START_QUIETLY : BEFORE_START);

        if (status != HOOK_MUST_WAIT)
            return status;
        if (!is_quiet)
            remind_ms = ctl_now_ms() + REMINDER_MS;
    }
}

static void report_failure(const char *path)
{
    fputs("Warning: orlop's hook has failed, so k3s keeps the endpoint and settings that it has.\n", stderr);
    if (folders_make_above(path, 0755) == OK)
        (void)whole_file_write(path, BYTES_LIT(""), 0644);
}

void ctl_k3s_prepare(struct ctl *c)
{
    const bool has_started = line_has(&c->line, "started");
    const char *failure_path = local_path(c, K3S_HOOK_FAILED_FILE), *why;
    int status;

    local_expect_arguments(c, 0, 0);
    if (!local_exists(local_path(c, K3S_UNIT_DROP_IN)))
        ctl_fail(CTL_ERROR, "k3s on this host was not set up by `orlopctl init --k3s` or `join`");
    umask(022); /* for config.yaml.d */
    status = has_started ? run_hook(c, AFTER_START) : run_when_cluster_is_up(c);
    if (status == HOOK_REFUSES)
        ctl_end(c, CTL_ERROR);
    if (status != CTL_OK)
        report_failure(failure_path);
    else if (!has_started)
        unlink(failure_path);
    why = has_started ? NULL : k3s_why_bypassing(c);
    if (why != NULL)
        ctl_fail(CTL_ERROR, "k3s must not start, because it would not use orlop: %s", why);
}
