/* orlopctl uninstall: leaves the cluster, removes the programs, and lists the files that stay. */
#include "cmd/orlopctl/cluster/leave.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/k3s/hand_back.h"

static void add_remains(struct ctl *c, struct variables *all, const char *pattern, const char *what)
{
    for (char **path = local_glob(c, pattern); *path != NULL; path++)
        variables_set(all, *path, what);
}

static bool has_other_members(const struct managed *m)
{
    MEMBERS_EACH(one, m)
        if (strcmp(one->name, m->name) != 0)
            return true;
    return false;
}

/* Whether deleting this path or URL would delete one of the targets. */
static bool holds_any(const char *place, const struct variables *targets)
{
    VARIABLES_EACH(e, targets, "") {
        const char *rest = text_after(e->key, place) ?: text_after(text_after(e->key, "file://") ?: "", place);

        if (rest != NULL && (*rest == '\0' || *rest == '/'))
            return true;
    }
    return false;
}

static void print_remains(const struct variables *all, const struct variables *shared_targets)
{
    puts("orlop is uninstalled.");
    VARIABLES_EACH(e, shared_targets, "")
        printf("Keep the backup in %s: the cluster's other servers use it.\n", e->key);
    puts("The user orlop stays, and so does the following. Delete what you no longer need.");
    VARIABLES_EACH(e, all, "")
        if (!holds_any(e->key, shared_targets))
            printf("  %-9s %s\n", e->value, e->key);
}

static void list_remains(struct ctl *c)
{
    const size_t root_len = strlen(local_path(c, ""));
    struct variables all = {&c->arena, NULL}, shared_targets = {&c->arena, NULL};
    struct managed m;

    add_remains(c, &all, "/etc/orlop/*", "keys");
    add_remains(c, &all, K3S_AGENT_TOKEN_FILE, "keys");
    add_remains(c, &all, STATE_DIR "/*", "data");
    add_remains(c, &all, "/var/log/orlop/*", "log");
    add_remains(c, &all, "/etc/{default/orlop,rancher/k3s/config.yaml.d/*orlop*}", "settings");
    add_remains(c, &all, ctl_text(c, "%s/*-orlop*", k3s_survey(c).server_dir + root_len), "data");
    for (char **dir = local_glob(c, MANAGED_DIR "*"); *dir != NULL; dir++) {
        if (managed_load(&c->arena, *dir, NULL, &m) != NULL)
            continue;
        add_remains(c, &all, text_after(managed_state_path(&m, "*"), local_path(c, "")) ?: STATE_DIR, "data");
        add_remains(c, &all, text_after(ctl_text(c, "%s{,.aside-*}", m.data_dir), local_path(c, "")) ?: STATE_DIR,
                    "data");
        if (local_exists(m.wal_dir))
            variables_set(&all, m.wal_dir, "data");
        if (*m.shared.backup_target != '\0')
            variables_set(has_other_members(&m) ? &shared_targets : &all, m.shared.backup_target, "backup");
    }
    print_remains(&all, &shared_targets);
}

static struct uninstall_survey survey_host(const struct leave *l)
{
    struct uninstall_survey v = {.leave = l->survey};

    if (!l->s->has_systemd)
        return v;
    v.has_packages = install_has_packages();
    v.loose_dir = install_loose_dir(l->s->c);
    if (l->s->old == NULL && !v.has_packages && v.loose_dir == NULL && !leave_is_done(l->s))
        ctl_fail(CTL_ERROR, "nothing was changed: neither the packages nor `orlopctl init` have installed orlop here");
    return v;
}

static void run_step(void *ctx, int step)
{
    struct leave *l = ctx;

    switch (step) {
    case STEP_REMOVE_PROGRAMS:
        install_remove_loose(l->s);
        break;
    case STEP_REMOVE_PACKAGES:
        host_run(WORDS("dpkg", "--remove", "orlop-server", "orlop-client"));
        break;
    default:
        leave_run_step(l, step);
    }
}

void ctl_uninstall(struct ctl *c)
{
    struct leave l;
    struct uninstall_survey survey;
    struct host_plan plan;

    local_expect_arguments(c, 0, 0);
    l = leave_survey_this_host(setup_begin(c, SETUP_NEWEST_RELEASE));
    survey = survey_host(&l);
    plan = uninstall_plan(&c->arena, &survey);
    puts("Uninstalling orlop:");
    setup_run(l.s, &plan, run_step, &l);
    if (line_has(&c->line, "hand-back"))
        hand_back_print_steps(l.s, &l.k3s);
    list_remains(c);
}
