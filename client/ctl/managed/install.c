/* The programs, the user and the unit on this host. They come from the packages, or else from loose files. */
#include "client/ctl/managed/setup.h"

#include <errno.h>
#include <unistd.h>

#include "base/os/folders.h"
#include "base/os/whole_file.h"
#include "client/ctl/managed/unit_file.h"
#include "packaged_service.h" /* PACKAGED_UNIT and PACKAGED_USER, from debian/ */

#define PACKAGE_DIR "/usr/bin"
#define LOOSE_UNIT  "/etc/systemd/system/orlop.service"
#define LOOSE_USER  "/etc/sysusers.d/orlop.conf"

static const char *const programs[] = {"orlop", "orlopctl", "orloputl"};
static const char *const loose_dirs[] = {"/usr/local/bin", "/opt/bin"}; /* as k3s's installer chooses */

static bool has_packages(void)
{
    return local_exists("/lib/systemd/system/orlop.service");
}

/* Where orlopctl has installed loose programs. NULL: nowhere. */
static const char *present_loose_dir(struct ctl *c)
{
    const char *unit = whole_file_text(&c->arena, LOOSE_UNIT) ?: "";

    for (size_t i = 0; i < ARRAY_LEN(loose_dirs) && local_exists(LOOSE_USER); i++)
        if (strstr(unit, ctl_text(c, "\nExecStart=%s/orlop\n", loose_dirs[i])) != NULL)
            return loose_dirs[i];
    return NULL;
}

const char *install_dir(struct ctl *c)
{
    const char *present = has_packages() ? PACKAGE_DIR : present_loose_dir(c);

    if (present != NULL)
        return present;
    for (size_t i = 0; i < ARRAY_LEN(loose_dirs); i++)
        if (access(ctl_text(c, "/%.*s", (int)folders_existing_length(loose_dirs[i]), loose_dirs[i]), W_OK) == 0)
            return loose_dirs[i];
    ctl_fail(CTL_IO, "cannot install the programs: %s and %s are read-only; make one writable", loose_dirs[0],
             loose_dirs[1]);
}

static const char *source_of(const struct setup *s, const char *name)
{
    return s->program_source != NULL ? ctl_text(s->c, "%s/%s", s->program_source, name)
                                     : subprocess_sibling(&s->c->arena, name);
}

static const char *installed(struct ctl *c, const char *name)
{
    return ctl_text(c, "%s/%s", install_dir(c), name);
}

static bool files_equal(const char *path, const char *other)
{
    struct arena a = {0};
    const struct bytes content = whole_file_read(&a, path, INT32_MAX);
    const bool equal = content.data != NULL && bytes_eq(content, whole_file_read(&a, other, INT32_MAX));

    arena_deinit(&a);
    return equal;
}

/* The copy must run in its new place before it replaces a program that works. */
static void copy_program(const char *from, const char *to)
{
    struct arena a = {0};
    const struct bytes content = whole_file_read(&a, from, INT32_MAX);
    const char *copy = text_printf(&a, "%s.new", to);
    struct subprocess trial = {.words = WORDS(copy, "--help")};

    if (content.data == NULL || folders_make_above(to, 0755) != OK || !whole_file_write(copy, content, 0755))
        ctl_fail(CTL_IO, "cannot install %s: %s", to, strerror(errno));
    if (!host_try(&trial)) {
        host_remove(copy);
        ctl_fail(CTL_ERROR, "%s does not run on this host: %s. Use the tarball for its architecture", from,
                 trial.error);
    }
    if (!whole_file_rename(copy, to))
        ctl_fail(CTL_IO, "cannot install %s: %s", to, strerror(errno));
    arena_deinit(&a);
}

static void install_loose(struct setup *s)
{
    struct ctl *c = s->c;
    struct buf unit = {0};

    for (size_t i = 0; i < ARRAY_LEN(programs); i++)
        if (!files_equal(source_of(s, programs[i]), installed(c, programs[i])))
            copy_program(source_of(s, programs[i]), installed(c, programs[i]));
    local_write(LOOSE_USER, PACKAGED_USER, 0644);
    host_run(WORDS("systemd-sysusers", LOOSE_USER));
    for (char **line = text_split(&c->arena, PACKAGED_UNIT, "\n"); *line != NULL; line++) {
        if (text_after(*line, "ExecStart=") != NULL)
            buf_printf(&unit, "ExecStart=%s\n", installed(c, "orlop"));
        else if (text_after(*line, "ExecStartPre=") == NULL)
            buf_printf(&unit, "%s\n", *line);
    }
    s->needs_restart |= host_write(LOOSE_UNIT, arena_take_text(&c->arena, &unit), 0644);
}

static void remove_loose(struct setup *s)
{
    const char *dir = present_loose_dir(s->c);

    host_remove(LOOSE_UNIT);
    host_remove(LOOSE_USER);
    for (size_t i = 0; i < ARRAY_LEN(programs); i++)
        host_remove(ctl_text(s->c, "%s/%s", dir, programs[i]));
    host_run(WORDS("systemctl", "daemon-reload"));
}

/* The link that enables the service names the unit's file. */
static void switch_to_packages(struct setup *s)
{
    const bool is_enabled = host_try(&(struct subprocess){.words = WORDS("systemctl", "is-enabled", "orlop")});

    remove_loose(s);
    if (is_enabled)
        host_run(WORDS("systemctl", "reenable", "orlop"));
    s->needs_restart = true;
}

bool install_is_hidden_by_packages(const struct setup *s)
{
    return has_packages() && !files_equal(source_of(s, "orlop"), PACKAGE_DIR "/orlop");
}

static bool changes_running_server(const struct setup *s)
{
    const char *running = ctl_text(s->c, "/proc/%s/exe", unit_property(s->c, "orlop", "MainPID") ?: "0");

    return local_exists(running) &&
           ((has_packages() && present_loose_dir(s->c) != NULL) ||
            !files_equal(running, has_packages() ? PACKAGE_DIR "/orlop" : source_of(s, "orlop")));
}

void install_plan(struct setup *s)
{
    struct ctl *c = s->c;

    for (size_t i = 0; i < ARRAY_LEN(programs); i++)
        if (strchr(source_of(s, programs[i]), '/') == NULL || access(source_of(s, programs[i]), X_OK) != 0)
            ctl_fail(CTL_ERROR, "%s is not in %s; install the package orlop-server, or unpack the whole tarball",
                     programs[i], s->program_source ?: "the directory of this program");
    if (!s->has_systemd)
        return;
    if (!s->is_new && changes_running_server(s))
        upgrade_plan_turn(s);
    if (!has_packages())
        setup_plan(s, install_loose,
                   ctl_text(c, "Install the programs in %s, the user orlop and orlop.service.", install_dir(c)));
    else if (present_loose_dir(c) != NULL)
        setup_plan(s, switch_to_packages,
                   ctl_text(c, "Remove the programs in %s, which hide the packages.", present_loose_dir(c)));
}

/* --- orlopctl uninstall --- */

static void remove_packages(struct setup *s)
{
    (void)s;
    host_run(WORDS("dpkg", "--remove", "orlop-server", "orlop-client"));
}

static void disable(struct setup *s)
{
    (void)s;
    host_run(WORDS("systemctl", "disable", "--now", "orlop"));
}

static void add_remains(struct ctl *c, struct variables *all, const char *pattern, const char *what)
{
    for (char **path = local_glob(c, pattern); *path != NULL; path++)
        variables_set(all, *path, what);
}

static void list_remains(struct ctl *c)
{
    const size_t root_len = strlen(local_path(c, ""));
    struct variables all = {&c->arena, NULL};
    struct managed m;

    add_remains(c, &all, "/etc/orlop/*", "keys");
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
            variables_set(&all, m.shared.backup_target, "backup");
    }
    puts("orlop is uninstalled. Its user stays, and so does the following. Delete what you no longer need.");
    VARIABLES_EACH(e, &all, "")
        printf("  %-9s %s\n", e->value, e->key);
}

void ctl_uninstall(struct ctl *c)
{
    struct setup *s;

    local_expect_arguments(c, 0, 0);
    s = setup_begin(c);
    if (s->old != NULL)
        leave_plan_this_host(s);
    else if (line_has(&c->line, "roll-back") || line_has(&c->line, "hand-back"))
        ctl_fail(CTL_BAD_ARGUMENTS, "this host is no member, so it has nothing to return to k3s");
    else if (s->has_systemd && !has_packages() && present_loose_dir(c) == NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: neither the packages nor `orlopctl init` have installed orlop here");
    else if (s->has_systemd)
        setup_plan(s, disable, "Stop and disable orlop.");
    if (s->has_systemd && present_loose_dir(c) != NULL)
        setup_plan(s, remove_loose, ctl_text(c, "Remove orlop.service, and the programs in %s.", present_loose_dir(c)));
    if (s->has_systemd && has_packages())
        setup_plan(s, remove_packages, "Remove the packages orlop-server and orlop-client.");
    puts("Uninstalling orlop:");
    setup_run(s);
    list_remains(c);
}
