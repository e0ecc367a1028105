/* Runs the next server's trial (cmd/orlop/trial.h) with the user, the environment and the flags of orlop.service. The
 * unit's sandbox does not apply. */
#include "cmd/orlopctl/host/service.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>

#include "base/os/shell.h"
#include "cmd/orlopctl/host/install.h"
#include "cmd/orlopctl/host/unit_file.h"

#define LOG_DIR "/var/log/orlop"

enum { TRIAL_MS = 60000, GROUPS_MAX = 256 };

/* --- the service's process --- */

/* Until the first commit, systemd may know no such unit. NULL: the trial runs as the user of this command. */
static const struct subprocess_user *service_user(struct ctl *c)
{
    const char *name = unit_property(c, "orlop", "User") ?: "";
    const char *added = ctl_text(c, "%s %s", unit_property(c, "orlop", "Group") ?: "",
                                 unit_property(c, "orlop", "SupplementaryGroups") ?: "");
    const struct passwd *entry = getpwnam(*name != '\0' ? name : "orlop");
    struct subprocess_user *user = arena_alloc(&c->arena, sizeof *user);
    gid_t *groups = arena_alloc(&c->arena, GROUPS_MAX * sizeof *groups);
    int count = GROUPS_MAX;

    if (entry == NULL)
        return NULL;
    if (getgrouplist(entry->pw_name, entry->pw_gid, groups, &count) < 0)
        count = GROUPS_MAX;
    for (char **word = text_split(&c->arena, added, " "); *word != NULL && count < GROUPS_MAX; word++) {
        const struct group *group = getgrnam(*word);

        if (group != NULL)
            groups[count++] = group->gr_gid;
    }
    *user = (struct subprocess_user){entry->pw_uid, entry->pw_gid, groups, (size_t)count,
                                     local_exists(STATE_DIR) ? STATE_DIR : "/"};
    return user;
}

/* Without systemd, the user starts the member from this shell. */
static struct variables service_environment(const struct setup *s)
{
    struct variables all = {&s->c->arena, NULL};

    if (!s->has_systemd)
        return variables_of_process(all.arena);
    (void)variables_parse(host_run(WORDS("systemctl", "show-environment")), &all);
    variables_set_all(&all, local_service_variables(s->c));
    return all;
}

/* A drop-in may have replaced the command, to add flags. Those of a wrapper mean something else. */
static const char *const *trial_command(const struct setup *s)
{
    const struct unit u = unit_read_installed(s->c, "orlop");
    const bool has_flags = u.error == NULL && u.command_count > 1 && strcmp(basename(u.command[0]), "orlop") == 0;
    const char **words = arena_zalloc(&s->c->arena, (u.command_count + 3) * sizeof *words);

    words[0] = install_next_server(s);
    words[1] = s->is_new ? "--trial=setup" : "--trial=restart";
    for (size_t i = 1; has_flags && i < u.command_count; i++)
        words[i + 1] = u.command[i];
    return words;
}

/* --- a new member's files --- */

static const char *with_directory(struct ctl *c, const char *settings, const char *from, const char *to)
{
    const char *mark = ctl_text(c, "=%s/", from);

    for (const char *at; (at = strstr(settings, mark)) != NULL;)
        settings = ctl_text(c, "%.*s=%s/%s", (int)(at - settings), settings, to, at + strlen(mark));
    return settings;
}

/* The trial derives the certificates itself. A later step stages this directory again, for the commit. */
static const char *stage_files(const struct setup *s, const struct variables *environment)
{
    const char *dir = host_stage(setup_staged_dir(s));

    service_make_directory(s, dir);
    service_make_directory(s, s->m.state_dir);
    VARIABLES_EACH(e, environment, "ETCD_")
        if (s->has_systemd && strstr(e->value, LOG_DIR "/") != NULL) /* systemd creates it only at the first start */
            service_make_directory(s, LOG_DIR);
    local_write(setup_staged_path(s, "member.env"), with_directory(s->c, service_settings(s), s->m.dir, dir), 0600);
    local_write(setup_staged_path(s, "cluster"), shared_encode(&s->m.shared), 0600);
    return dir;
}

/* --- the trial --- */

/* An error names the file, although the cause may be a directory above it. NULL: there is no such directory. */
static const char *private_parent(struct ctl *c, const struct subprocess_user *user, const char *path)
{
    for (const char *slash = path; user != NULL && (slash = strchr(slash + 1, '/')) != NULL;) {
        const char *dir = ctl_text(c, "%.*s", (int)(slash - path), path);
        struct stat st;

        if (stat(dir, &st) == 0 && st.st_uid != user->uid && st.st_gid != user->gid && (st.st_mode & S_IXOTH) == 0)
            return dir;
    }
    return NULL;
}

static const char *advice(const struct setup *s, const struct subprocess *trial)
{
    const char *const paths[] = {trial->words[0], s->m.dir, s->m.data_dir};

    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        const char *dir = private_parent(s->c, trial->user, paths[i]);

        if (dir != NULL)
            return ctl_text(s->c, "The service's user must be able to enter %s: run `chmod o+x %s`", dir,
                            shell_word(&s->c->arena, dir));
    }
    return ctl_text(s->c, "Check %s and %s", s->old != NULL ? managed_path(s->old, "member.env") : "k3s's etcd-arg",
                    s->has_systemd ? MANAGED_OVERRIDES : "the ETCD_ variables of this shell");
}

static bool passes(const struct setup *s, struct subprocess *trial)
{
    struct variables environment = service_environment(s);

    variables_set(&environment, "ETCD_MANAGED_DIR", s->is_new ? stage_files(s, &environment) : s->m.dir);
    trial->words = trial_command(s);
    trial->environment = (const char *const *)variables_as_environment(&environment);
    trial->user = s->has_systemd ? service_user(s->c) : NULL;
    return host_try(trial);
}

void service_try(const struct setup *s)
{
    struct subprocess trial = {.words = WORDS(install_next_server(s)), .timeout_ms = TRIAL_MS};

    if (passes(s, &trial))
        return;
    host_discard_staged();
    ctl_fail(CTL_ERROR, "nothing was changed, because orlop would not start: %s\n%s", trial.error, advice(s, &trial));
}
