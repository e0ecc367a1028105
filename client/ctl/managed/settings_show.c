/* orlopctl settings show: each setting of this host's member once, below the place whose value counts. */
#include "client/ctl/managed/setup.h"

#include "base/os/whole_file.h"

static void show(struct shared_state *shown, const char *origin, const struct shared_state *settings,
                 const char *prefix)
{
    SHARED_EACH(e, settings, prefix) {
        const char *name = shared_name(e);
        const bool is_secret = strstr(name, "SECRET") != NULL || strstr(name, "SESSION") != NULL ||
                               strstr(name, "PASSWORD") != NULL || strchr(e->value, '@') != NULL;

        if (*shared_get(shown, name) != '\0')
            continue;
        if (origin != NULL)
            printf("# %s\n", origin);
        origin = NULL;
        shared_set(shown, name, e->value);
        printf("%s=%s\n", name,
               is_secret ? "(hidden)" : managed_expand(shown->arena, e->value, shared_get(shown, "ORLOP_ADDRESS")));
    }
}

static void show_lines(struct shared_state *shown, const char *origin, const char *lines)
{
    struct shared_state settings = {shown->arena, NULL};

    (void)managed_parse_variables(lines ?: "", &settings);
    show(shown, origin, &settings, "");
}

static void show_service(struct ctl *c, struct shared_state *shown)
{
    struct subprocess p = {.words = WORDS("systemctl", "show", "--value", "--property=Environment", "orlop")};
    const char *lines = "";

    if (line_given(&c->line, "root") || !subprocess_run(&c->arena, &p))
        return;
    for (char **word = text_split(&c->arena, p.out, " \n"); *word != NULL; word++)
        lines = ctl_text(c, "%s%s\n", lines, *word);
    show_lines(shown, "orlop.service; see `systemctl cat orlop`", lines);
}

void ctl_settings_show(struct ctl *c)
{
    struct shared_state shown = {&c->arena, NULL}, effective, corrected = shown;
    const char *defaults = local_path(c, "/etc/default/orlop");
    struct managed *m;

    local_expect_arguments(c, 0, 0);
    m = local_load(c);
    (void)members_sync(c, m);
    effective = settings_effective(&c->arena, &m->shared, m->name);
    for (const struct shared_entry *e = effective.entries; e != NULL; e = e->next)
        if (!shared_agree(&effective, &m->shared, e->key))
            shared_set(&corrected, e->key, *e->value != '\0' ? e->value : "none");
    shared_set(&effective, SHARED_SETTING "ETCD_INITIAL_CLUSTER", shared_get(&m->shared, SHARED_MEMBERS));
    show(&shown, "this host only, set without a quorum", &corrected, SHARED_SETTING);
    show(&shown, "the cluster; see `orlopctl settings set --help`", &effective, SHARED_SETTING);
    show_lines(&shown, "this host's network", ctl_text(c, "ORLOP_ADDRESS=%s", m->address));
    show_lines(&shown, defaults, whole_file_text(&c->arena, defaults));
    show_service(c, &shown);
    show(&shown, managed_path(m, "member.env"), &m->settings, "");
}
