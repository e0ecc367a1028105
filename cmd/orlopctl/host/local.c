#include "cmd/orlopctl/host/local.h"

#include <errno.h>
#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/os/folders.h"
#include "base/os/shell.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/unit_file.h"

const char *local_path(struct ctl *c, const char *path)
{
    const char *root = line_text(&c->line, "root");
    char directory[PATH_MAX];
    size_t len;

    if (line_given(&c->line, "root") && (*root == '\0' || strpbrk(root, "\r\n") != NULL))
        ctl_fail(CTL_BAD_ARGUMENTS, "--root needs a directory");
    if (*root != '\0' && *root != '/') {
        if (getcwd(directory, sizeof directory) == NULL)
            ctl_fail(CTL_IO, "cannot find the current directory: %s", strerror(errno));
        root = ctl_text(c, "%s/%s", directory, root);
    }
    for (len = strlen(root); len > 0 && root[len - 1] == '/';)
        len--;
    return ctl_text(c, "%.*s%s", (int)len, root, path);
}

bool local_exists(const char *path)
{
    struct stat status;

    return lstat(path, &status) == 0;
}

char **local_glob_in(struct arena *a, const char *dir, const char *pattern)
{
    struct buf escaped = {0};
    glob_t found = {0};
    char **paths;

    for (const char *p = dir; *p != '\0'; p++)
        buf_printf(&escaped, "%s%c", strchr("\\*?[{", *p) != NULL ? "\\" : "", *p);
    buf_append_str(&escaped, pattern);
    glob(arena_take_text(a, &escaped), GLOB_BRACE, NULL, &found);
    paths = arena_zalloc(a, (found.gl_pathc + 1) * sizeof *paths);
    for (size_t i = 0; i < found.gl_pathc; i++)
        paths[i] = text_printf(a, "%s", found.gl_pathv[i]);
    globfree(&found);
    return paths;
}

char **local_glob(struct ctl *c, const char *pattern)
{
    return local_glob_in(&c->arena, local_path(c, ""), pattern);
}

bool local_has_match(struct arena *a, const char *dir, const char *pattern)
{
    return *local_glob_in(a, dir, text_printf(a, "/%s", pattern)) != NULL;
}

bool local_is_member(struct ctl *c)
{
    const char *dir = local_path(c, MANAGED_DIR);

    if (local_exists(dir) && access(dir, X_OK) != 0)
        ctl_fail(CTL_IO, "cannot read this host's certificates in %s: %s; run the command as root", dir,
                 strerror(errno));
    return local_exists(local_path(c, MANAGED_DIR "/cluster"));
}

bool local_lacks_cluster(struct ctl *c)
{
    return !line_given(&c->line, "endpoints") && !line_given(&c->line, "discovery-srv") && !local_is_member(c);
}

struct variables local_service_variables(struct ctl *c)
{
    struct unit u = unit_read_installed(c, "orlop");

    if (*u.variable_files == '\0')
        u.variable_files = MANAGED_OVERRIDES;
    return unit_environment(c, &u);
}

struct managed *local_load(struct ctl *c)
{
    const struct variables overrides = local_service_variables(c);
    struct managed *m = arena_alloc(&c->arena, sizeof *m);
    const char *dir = local_path(c, MANAGED_DIR), *why;

    if (!local_is_member(c))
        ctl_fail(CTL_ERROR,
                 "%s has no cluster: run this on a server that `orlopctl init` or `join` has set up. If this one was, "
                 "run `echo TOKEN | orlopctl join`, or `orlopctl init --recover FILE` if no other server has the data",
                 dir);
    why = managed_load(&c->arena, dir, &overrides, m);
    if (why != NULL)
        ctl_fail(CTL_IO, "%s. " MANAGED_UNREADABLE_ADVICE, why);
    return m;
}

void local_write(const char *path, const char *text, mode_t mode)
{
    if (folders_make_above(path, 0755) != OK || !whole_file_write(path, bytes_str(text), mode))
        ctl_fail(CTL_IO, "cannot write %s: %s", path, strerror(errno));
}

void local_sync_parent(const char *path)
{
    char copy[PATH_MAX];

    snprintf(copy, sizeof copy, "%s", path);
    if (folders_sync(dirname(copy)) != OK)
        ctl_fail(CTL_IO, "cannot sync the directory of %s: %s", path, strerror(errno));
}

void local_move(const char *from, const char *to)
{
    if (!whole_file_rename(from, to))
        ctl_fail(CTL_IO, "cannot move %s to %s: %s", from, to, strerror(errno));
}

void local_remove(const char *path)
{
    if (!local_exists(path))
        return;
    if (!whole_file_remove_tree(path))
        ctl_fail(CTL_IO, "cannot remove %s: %s", path, strerror(errno));
    local_sync_parent(path);
}

const char *local_time(struct ctl *c, int64_t unix_s)
{
    const time_t seconds = unix_s;
    char text[32] = "";
    struct tm utc;

    if (gmtime_r(&seconds, &utc) != NULL)
        strftime(text, sizeof text, "%FT%TZ", &utc);
    return ctl_text(c, "%s", text);
}

void local_expect_arguments(struct ctl *c, size_t min, size_t max)
{
    const struct command *command = c->line.command;

    if (c->line.arg_count < min || c->line.arg_count > max)
        ctl_fail(CTL_BAD_ARGUMENTS, "usage: orlopctl %s %s", command->name, command->arguments);
    if (line_typed(&c->line, "endpoints") || line_typed(&c->line, "cluster-name"))
        ctl_fail(CTL_BAD_ARGUMENTS, "%s works on this host's cluster, and takes no --endpoints or --cluster-name",
                 command->name);
}

/* A name other than localhost cannot be bound. */
bool local_binds_all(struct ctl *c, const char *address)
{
    return !line_given(&c->line, "root") || (address_is_dns_name(address) && strcmp(address, "localhost") != 0);
}

const char *local_own_address(struct ctl *c, const struct managed *m)
{
    return local_binds_all(c, m->address) ? "127.0.0.1" : m->address;
}

const char *local_dial_address(struct ctl *c, const struct managed *m)
{
    return address_is_dns_name(m->address) || address_can_bind(m->address) ? m->address : local_own_address(c, m);
}

bool local_is_dialled(struct ctl *c)
{
    const struct managed *m = c->managed;

    return m != NULL && strcmp(line_text(&c->line, "endpoints"), members_endpoints(m, local_dial_address(c, m))) == 0;
}

/* Without the flags that belong to this host or its backup. */
static const char *restore_words(struct ctl *c)
{
    static const char *const kept[] = {"whole-cluster", "namespace",   "crd",    "etcd-prefix", "prefix",
                                       "from-key",      "rev",         "time",   "overwrite",   "only-missing",
                                       "skip-leased",   "keep-leased", "dry-run"};
    struct buf words = {0};

    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        if (line_given(&c->line, kept[i]))
            buf_printf(&words, " --%s=%s", kept[i], shell_word(&c->arena, line_text(&c->line, kept[i])));
    if (c->line.dash < c->line.arg_count)
        buf_append_str(&words, " --");
    for (size_t i = 0; i < c->line.arg_count; i++)
        buf_printf(&words, " %s", shell_word(&c->arena, c->line.args[i]));
    return arena_take_text(&c->arena, &words);
}

const char *local_other_backups(struct ctl *c)
{
    const char *names = "";

    if (*c->managed->shared.backup_target != '\0')
        return "";
    MEMBERS_EACH(one, c->managed)
        if (strcmp(one->name, c->managed->name) != 0)
            names = ctl_text(c, "%s%s%s (%s)", names, *names == '\0' ? "" : " or ", one->name, one->address);
    if (*names == '\0')
        return "";
    return ctl_text(c, ". Another server's local backup may have it: on %s, run %s", names,
                    strcmp(c->line.command->name, "restore") == 0
                        ? ctl_text(c, "`orlopctl restore%s`", restore_words(c))
                        : "this command");
}

static void set_default(struct ctl *c, const char *flag, const char *value)
{
    if (!line_typed(&c->line, flag))
        line_set(&c->line, flag, value);
}

static void default_certificates(struct ctl *c, const struct managed *m)
{
    set_default(c, "cacert", managed_path(m, "client-ca.crt"));
    set_default(c, "cert", managed_path(m, "admin.crt"));
    set_default(c, "key", managed_path(m, "admin.key"));
}

static bool is_at(struct arena *a, const char *endpoint, const char *address)
{
    const char *own = text_after(managed_url(a, address, MANAGED_CLIENT_PORT), "https://");
    const char *rest = text_after(text_after(endpoint, "https://") ?: endpoint, own);

    return rest != NULL && (*rest == '\0' || strcmp(rest, "/") == 0);
}

void local_recognize_endpoints(struct ctl *c, bool needs_certificates)
{
    struct arena *a = &c->arena;
    struct managed m;

    if (managed_load(a, local_path(c, MANAGED_DIR), NULL, &m) != NULL)
        return;
    for (char **endpoint = text_split(a, line_text(&c->line, "endpoints"), ", "); *endpoint != NULL; endpoint++) {
        bool is_own =
            is_at(a, *endpoint, "127.0.0.1") || is_at(a, *endpoint, "localhost") || is_at(a, *endpoint, "::1");

        MEMBERS_EACH(one, &m)
            is_own |= is_at(a, *endpoint, one->address);
        if (!is_own)
            return;
    }
    c->bypasses_proxy = true;
    if (needs_certificates)
        default_certificates(c, &m);
}

void local_apply_defaults(struct ctl *c, enum local_reach reach)
{
    const struct managed *m = local_load(c);

    c->managed = m;
    c->bypasses_proxy = true;
    set_default(c, "endpoints",
                reach == LOCAL_OWN_MEMBER ? managed_url(&c->arena, local_dial_address(c, m), MANAGED_CLIENT_PORT)
                                          : members_endpoints(m, local_dial_address(c, m)));
    default_certificates(c, m);
    if (reach == LOCAL_PEER_PORTS_TOO) {
        set_default(c, "peer-cacert", managed_path(m, "peer-ca.crt"));
        set_default(c, "peer-cert", managed_path(m, "peer.crt"));
        set_default(c, "peer-key", managed_path(m, "peer.key"));
    }
}
