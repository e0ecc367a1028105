/* orlopctl settings show: each setting of this host's member once, below the place whose value counts. */
#include "base/os/whole_file.h"
#include "base/value.h"
#include "cmd/orlopctl/host/host.h"
#include "cmd/orlopctl/host/members.h"

static void show(struct variables *shown, const char *origin, const struct variables *settings)
{
    VARIABLES_EACH(e, settings, "") {
        const char *name = e->key;
        const bool is_secret = strstr(name, "SECRET") != NULL || strstr(name, "SESSION") != NULL ||
                               strstr(name, "PASSWORD") != NULL || strchr(e->value, '@') != NULL;

        if (*variables_get(shown, name) != '\0')
            continue;
        if (origin != NULL)
            printf("# %s\n", origin);
        origin = NULL;
        variables_set(shown, name, e->value);
        printf("%s=%s\n", name,
               is_secret ? "(hidden)" : managed_expand(shown->arena, e->value, variables_get(shown, "ORLOP_ADDRESS")));
    }
}

static void show_lines(struct variables *shown, const char *origin, const char *lines)
{
    struct variables settings = {shown->arena, NULL};

    (void)variables_parse(lines ?: "", &settings);
    show(shown, origin, &settings);
}

static void show_service(struct ctl *c, struct variables *shown)
{
    struct subprocess p = {.words = WORDS("systemctl", "show", "--value", "--property=Environment", "orlop")};
    const char *lines = "";

    if (line_given(&c->line, "root") || !subprocess_run(&c->arena, &p))
        return;
    for (char **word = text_split(&c->arena, p.out, " \n"); *word != NULL; word++)
        lines = ctl_text(c, "%s%s\n", lines, *word);
    show_lines(shown, "orlop.service; see `systemctl cat orlop`", lines);
}

/* The longer retention holds. */
static bool is_overridden(const struct managed *m, const struct shared_entry *e)
{
    int64_t shared_ns, own_ns;

    return strcmp(e->key, SHARED_BACKUP_RETENTION) == 0 && value_parse_period(e->value, &shared_ns) == NULL &&
           value_parse_period(variables_get(&m->settings, shared_name(e)), &own_ns) == NULL && own_ns > shared_ns;
}

void ctl_settings_show(struct ctl *c)
{
    struct variables shown = {&c->arena, NULL}, common = shown, corrected = shown;
    struct shared_state effective;
    const char *defaults = local_path(c, MANAGED_OVERRIDES);
    struct managed *m;

    local_expect_arguments(c, 0, 0);
    m = local_load(c);
    (void)members_sync(c, m);
    effective = settings_effective(&c->arena, &m->shared, m->name);
    for (const struct shared_entry *e = effective.entries; e != NULL; e = e->next)
        if (text_after(e->key, SHARED_SETTING) != NULL && !shared_agree(&effective, &m->shared, e->key) &&
            !is_overridden(m, e))
            variables_set(&corrected, shared_name(e), *e->value != '\0' ? e->value : "none");
    SHARED_EACH(e, &effective, SHARED_SETTING)
        if (!is_overridden(m, e))
            variables_set(&common, shared_name(e), e->value);
    variables_set(&common, "ETCD_INITIAL_CLUSTER", m->shared.members);
    show(&shown, "this host only, set without a quorum", &corrected);
    show(&shown, "the cluster; see `orlopctl settings set --help`", &common);
    show_lines(&shown, "this host's network", ctl_text(c, "ORLOP_ADDRESS=%s", m->address));
    show_lines(&shown, "where this member keeps its data", ctl_text(c, "ETCD_DATA_DIR=%s", m->data_dir));
    show_lines(&shown, defaults, whole_file_text(&c->arena, defaults));
    show_service(c, &shown);
    show(&shown, managed_path(m, "member.env"), &m->settings);
}
