/* The list of a command's changes, and its commit. */
#include "cmd/orlopctl/host/host.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/folders.h"
#include "base/os/mounts.h"
#include "base/os/shell.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/unit_file.h"

#define UNITS       "/etc/systemd/system"
#define FINISH_UNIT "orlop-finish.service"

/* k3s and orlop require the unit, so that neither starts on a host that is half changed. */
static const char *const finish_links[] = {UNITS "/multi-user.target.wants/" FINISH_UNIT,
                                           UNITS "/k3s.service.requires/" FINISH_UNIT,
                                           UNITS "/orlop.service.requires/" FINISH_UNIT};

struct host_change {
    struct host_change *next;
    enum { REPLACE, REPLACE_DIRECTORY, MOVE, SET_ASIDE, REMOVE, REMOVE_EMPTY, COMMAND } kind;
    const char *from, *path;
    const char *command;
};

static void add(struct host_changes *h, struct host_change change)
{
    struct host_change *added = memcpy(arena_alloc(&h->c->arena, sizeof change), &change, sizeof change);

    *(h->last == NULL ? &h->first : &h->last->next) = added;
    h->last = added;
}

/* --- files --- */

const char *host_replace(struct host_changes *h, const char *path)
{
    const char *staged = host_stage(ctl_text(h->c, "%s" HOST_STAGED, path));

    add(h, (struct host_change){.kind = REPLACE, .from = staged, .path = path});
    return staged;
}

const char *host_replace_directory(struct host_changes *h, const char *path)
{
    const char *staged = host_replace(h, path);

    host_check_movable(h->c, path);
    h->last->kind = REPLACE_DIRECTORY;
    return staged;
}

bool host_write(struct host_changes *h, const char *path, const char *text, mode_t mode)
{
    const char *before = whole_file_text(&h->c->arena, path);

    if (before != NULL && strcmp(before, text) == 0)
        return false;
    local_write(host_replace(h, path), text, mode);
    return true;
}

/* Such a directory needs no move. A link to one is no directory. */
static bool is_empty_directory(const char *path)
{
    DIR *dir = fdopendir(open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    const struct dirent *entry;

    if (dir == NULL)
        return false;
    while ((entry = readdir(dir)) != NULL && (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0))
        continue;
    closedir(dir);
    return entry == NULL;
}

/* A move must not fail after the commit. */
void host_check_movable(struct ctl *c, const char *path)
{
    const int obstacle = local_exists(path) ? mounts_rename_obstacle(&c->arena, path) : 0;

    if (obstacle != 0)
        ctl_fail(CTL_IO, "cannot move or remove %s: %s%s", path, strerror(obstacle),
                 obstacle == EBUSY ? "; mount the disk one directory higher" : "");
}

const char *host_movable_data(struct ctl *c, const char *data_dir)
{
    struct stat status;
    const bool stays = lstat(data_dir, &status) == 0 &&
                       (!S_ISDIR(status.st_mode) || mounts_rename_obstacle(&c->arena, data_dir) == EBUSY);

    return stays ? ctl_text(c, "%s/member", data_dir) : data_dir;
}

const char *host_set_aside(struct host_changes *h, const char *path)
{
    const char *to = whole_file_aside_name(&h->c->arena, path);

    if (!local_exists(path))
        return NULL;
    host_check_movable(h->c, path);
    if (is_empty_directory(path)) {
        add(h, (struct host_change){.kind = REMOVE_EMPTY, .path = path});
        return NULL;
    }
    add(h, (struct host_change){.kind = SET_ASIDE, .from = path, .path = to});
    return to;
}

void host_install(struct host_changes *h, const char *staged, const char *path)
{
    if (is_empty_directory(path)) {
        host_check_movable(h->c, path);
        add(h, (struct host_change){.kind = REPLACE, .from = staged, .path = path});
        return;
    }
    host_set_aside(h, path);
    add(h, (struct host_change){.kind = MOVE, .from = staged, .path = path});
}

void host_move(struct host_changes *h, const char *from, const char *to)
{
    host_check_movable(h->c, from);
    if (!local_exists(from) || is_empty_directory(from))
        ctl_fail(CTL_IO, "cannot move %s to %s: it holds no data", from, to);
    host_install(h, from, to);
}

void host_remove(struct host_changes *h, const char *path)
{
    host_check_movable(h->c, path);
    if (local_exists(path))
        add(h, (struct host_change){.kind = REMOVE, .path = path});
}

void host_backdate(struct host_changes *h, const char *path)
{
    const char *word = shell_word(&h->c->arena, path);

    add(h, (struct host_change){.kind = COMMAND,
                                .path = path,
                                .command = ctl_text(h->c, "touch -d " HOST_BACKDATED " %s; sync %s", word, word)});
}

/* --- units --- */

/* systemctl also succeeds for a static unit, which has no [Install] section. */
static bool is_enabled(const char *unit)
{
    struct subprocess p = {.words = WORDS("systemctl", "is-enabled", unit)};

    return host_try(&p) && text_after(p.out, "static") == NULL;
}

/* systemctl does not sync its links. */
static void change_links(struct host_changes *h, const char *command)
{
    add(h, (struct host_change){.kind = COMMAND,
                                .command = ctl_text(h->c, "%s; sync " UNITS " " UNITS "/*.wants", command)});
}

void host_enable(struct host_changes *h, const char *unit)
{
    if (strcmp(unit_property(h->c, unit, "LoadState") ?: "", "masked") == 0)
        ctl_fail(CTL_ERROR, "%s.service is masked; run `systemctl unmask %s` first", unit, unit);
    if (!is_enabled(unit))
        change_links(h, ctl_text(h->c, "systemctl enable --no-reload %s", unit));
}

void host_reenable(struct host_changes *h, const char *unit)
{
    if (is_enabled(unit))
        change_links(h, ctl_text(h->c, "systemctl reenable --no-reload %s", unit));
}

/* When the script runs again, the unit may be gone. */
void host_disable(struct host_changes *h, const char *unit)
{
    host_stop(unit);
    variables_set(&h->jobs, unit, "stop");
    change_links(h,
                 ctl_text(h->c, "if systemctl is-enabled %s; then systemctl disable --no-reload %s; fi", unit, unit));
}

void host_will_start(struct host_changes *h, const char *unit, bool restarts)
{
    variables_set(&h->jobs, unit, restarts ? "restart" : "start");
}

/* --- the script, and the unit that runs it --- */

static const char *parent_word(struct arena *a, const char *path)
{
    return shell_word(a, dirname(text_printf(a, "%s", path)));
}

static const char *line_of(struct arena *a, const struct host_change *x)
{
    const char *from = shell_word(a, x->from ?: ""), *path = shell_word(a, x->path ?: "");

    switch (x->kind) {
    case REPLACE:
        return text_printf(a, "[ ! -e %s ] || mv -fT %s %s; sync %s", from, from, path, parent_word(a, x->path));
    case REPLACE_DIRECTORY:
        return text_printf(a, "[ ! -e %s ] || { rm -rf %s; mv -T %s %s; }; sync %s", from, path, from, path,
                           parent_word(a, x->path));
    case MOVE:
    case SET_ASIDE:
        return text_printf(a, "[ -e %s ] || mv -T %s %s; sync %s", path, from, path, parent_word(a, x->path));
    case REMOVE:
        return text_printf(a, "rm -rf %s; sync %s", path, parent_word(a, x->path));
    case REMOVE_EMPTY:
        return text_printf(a, "rmdir %s 2>/dev/null || :; sync %s", path, parent_word(a, x->path));
    case COMMAND:
        break;
    }
    return x->command;
}

static bool has_systemd(const struct host_changes *h)
{
    return !line_given(&h->c->line, "root");
}

/* $1 is the process of the command, which does this part itself unless it has been killed. A unit that is stopped here is
 * one whose start the boot has already queued. */
static void append_unit_lines(const struct host_changes *h, struct buf *script)
{
    buf_append_str(script, "set +e\nif [ $# = 1 ] && kill -0 \"$1\"; then exit 0; fi\nsystemctl daemon-reload\n");
    VARIABLES_EACH(e, &h->jobs, "")
        buf_printf(script, "systemctl %s --no-block %s\n", e->value, e->key);
    for (size_t i = 0; i < ARRAY_LEN(finish_links); i++)
        buf_printf(script, "rm -f %s; sync %s\n", finish_links[i], parent_word(&h->c->arena, finish_links[i]));
    buf_append_str(script, "rm -f " UNITS "/" FINISH_UNIT "\n");
}

static const char *script_of(const struct host_changes *h)
{
    struct buf script = {0};

    buf_printf(&script,
               "# The changes that `orlopctl %s` has committed. The next boot, or that command, finishes them.\n"
               "set -e\nexec 9<\"$0\"; flock 9; [ -e \"$0\" ] || exit 0\n",
               h->c->line.command->name);
    for (const struct host_change *x = h->first; x != NULL; x = x->next)
        buf_printf(&script, "%s\n", line_of(&h->c->arena, x));
    buf_append_str(&script, "rm \"$0\"; sync \"${0%/*}\"\n");
    if (has_systemd(h))
        append_unit_lines(h, &script);
    return arena_take_text(&h->c->arena, &script);
}

static void install_finish_unit(const struct host_changes *h)
{
    struct buf unit = {0};

    buf_append_str(&unit, "# Written by orlopctl, for the duration of a command.\n[Unit]\n"
                          "Description=Finish an interrupted orlopctl command\nConditionPathExists=" HOST_SCRIPT "\n"
                          "Before=k3s.service orlop.service orlop-gateway.service\nStartLimitIntervalSec=0\n");
    for (const struct host_change *x = h->first; x != NULL; x = x->next)
        if (x->path != NULL)
            buf_printf(&unit, "RequiresMountsFor=%s\n", parent_word(&h->c->arena, x->path));
    buf_append_str(&unit,
                   "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'sh " HOST_SCRIPT " || test ! -e " HOST_SCRIPT "'\n");
    local_write(UNITS "/" FINISH_UNIT, arena_take_text(&h->c->arena, &unit), 0644);
    for (size_t i = 0; i < ARRAY_LEN(finish_links); i++) {
        if (folders_make_above(finish_links[i], 0755) != OK ||
            (symlink(UNITS "/" FINISH_UNIT, finish_links[i]) != 0 && errno != EEXIST))
            ctl_fail(CTL_IO, "cannot create %s: %s", finish_links[i], strerror(errno));
        local_sync_parent(finish_links[i]);
    }
    host_run(WORDS("systemctl", "daemon-reload"));
}

static void remove_finish_unit(void)
{
    for (size_t i = 0; i < ARRAY_LEN(finish_links); i++)
        local_remove(finish_links[i]);
    local_remove(UNITS "/" FINISH_UNIT);
    host_run(WORDS("systemctl", "daemon-reload"));
}

/* --- the commit --- */

/* `argument` may be NULL. The script removes itself after its last change, also when the unit runs it first. Returns what
 * has failed, or NULL. */
static const char *run_script(const char *script, const char *argument)
{
    struct subprocess p = {.words = WORDS("sh", script, argument)};

    return host_try(&p) || !local_exists(script) ? NULL : p.error;
}

static void store_and_apply(const struct host_changes *h)
{
    const char *script = local_path(h->c, HOST_SCRIPT), *staged = host_stage(ctl_text(h->c, "%s" HOST_STAGED, script));
    const char *why;

    if (has_systemd(h))
        install_finish_unit(h);
    local_write(staged, script_of(h), 0600);
    local_move(staged, script);
    why = run_script(script, ctl_text(h->c, "%d", (int)getpid()));
    if (why != NULL)
        ctl_fail(CTL_IO, "%s", why);
    local_sync_parent(script); /* a script that comes back after a power cut would repeat its removals */
    for (const struct host_change *x = h->first; x != NULL; x = x->next)
        if (x->kind == SET_ASIDE)
            printf("Moved %s to %s.\n", x->from, x->path);
}

void host_commit(struct host_changes *h)
{
    host_forbid_cancel();
    if (h->first != NULL)
        store_and_apply(h);
    VARIABLES_EACH(e, &h->jobs, "")
        host_start_at_end(e->key, strcmp(e->value, "stop") != 0);
    if (has_systemd(h))
        remove_finish_unit();
    h->first = h->last = NULL;
    h->jobs.entries = NULL;
    host_catch_signals();
}

void host_finish_interrupted(struct ctl *c)
{
    const char *script = local_path(c, HOST_SCRIPT);
    const char *why;

    if (!local_exists(script))
        return;
    if (line_has(&c->line, "dry-run"))
        ctl_fail(CTL_ERROR,
                 "an interrupted command has left the changes in %s; without --dry-run, they are finished first",
                 script);
    puts("Finishing the changes of an interrupted command.");
    why = run_script(script, NULL);
    if (why != NULL)
        ctl_fail(CTL_ERROR, "cannot finish the changes in %s: %s\nRemove the cause, and run this command again", script,
                 why);
}
