/* Changes to the host, and their undo. Errors end the program wherever they are found, so the undo runs at exit. */
#include "client/ctl/managed/setup.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/os/whole_file.h"

enum { PAUSE_US = 200000 };

struct change {
    struct change *earlier;
    enum { WROTE, MOVED, CREATED, STAGED, STARTED, ENABLED, STOPPED } kind;
    const char *name;   /* a path or a unit */
    const char *before; /* its earlier content or path; NULL: it did not exist */
    mode_t mode;
};

static struct {
    struct ctl *c;
    struct change *last;
    bool is_final;
    atomic_bool interrupted;
} journal;

static void record(struct change change)
{
    change.earlier = journal.last;
    if (!journal.is_final)
        journal.last = memcpy(arena_alloc(&journal.c->arena, sizeof change), &change, sizeof change);
}

static const char *aside_name(const char *path)
{
    return whole_file_aside_name(&journal.c->arena, path);
}

static bool systemctl(struct ctl *c, const char *verb, const char *unit)
{
    return subprocess_run(&c->arena, &(struct subprocess){.words = WORDS("systemctl", verb, unit)});
}

static bool undo(const struct change *x)
{
    struct ctl *c = journal.c;

    switch (x->kind) {
    case WROTE:
        return x->before == NULL ? unlink(x->name) == 0 : whole_file_write(x->name, bytes_str(x->before), x->mode);
    case MOVED: /* k3s creates an empty `db` at every start */
        return (!local_exists(x->before) || rmdir(x->before) == 0 ||
                whole_file_rename(x->before, aside_name(x->before))) &&
               whole_file_rename(x->name, x->before);
    case CREATED:
        return !local_exists(x->name) || rmdir(x->name) == 0 || whole_file_rename(x->name, aside_name(x->name));
    case STAGED:
        return whole_file_remove_tree(x->name);
    case STARTED:
        return systemctl(c, "stop", x->name);
    case ENABLED:
        return systemctl(c, "disable", x->name);
    case STOPPED:
        break;
    }
    return systemctl(c, "daemon-reload", NULL) &&
           subprocess_run(&c->arena, &(struct subprocess){.words = WORDS("systemctl", "start", "--no-block", x->name)});
}

/* It stops at a failure: k3s must not start without its datastore. */
static void undo_all(void)
{
    if (journal.last == NULL)
        return;
    for (; journal.last != NULL; journal.last = journal.last->earlier) {
        if (!undo(journal.last)) {
            fprintf(stderr, "Error: cannot undo the change to %s. No data was deleted; run the command again.\n",
                    journal.last->name);
            return;
        }
    }
    if (!line_given(&journal.c->line, "root"))
        systemctl(journal.c, "daemon-reload", NULL);
    fputs("The settings, data and services of this host are as they were before.\n", stderr);
}

static void note_signal(int number)
{
    (void)number;
    journal.interrupted = true;
}

/* Without SA_RESTART, so that Ctrl-C also ends a question. */
void host_record_changes(struct ctl *c)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};

    journal.c = c;
    atexit(undo_all);
    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        sigaction(signals[i], &(struct sigaction){.sa_handler = note_signal}, NULL);
}

void host_keep_changes(void)
{
    journal.last = NULL;
    journal.is_final = true;
}

bool host_can_undo(void)
{
    return !journal.is_final;
}

static void end_if_interrupted(void)
{
    if (journal.interrupted)
        ctl_fail(CTL_INTERRUPTED, "interrupted; run the same command again to complete it");
}

bool host_write(const char *path, const char *text, mode_t mode)
{
    const char *before = whole_file_text(&journal.c->arena, path);

    end_if_interrupted();
    if (before != NULL && strcmp(before, text) == 0)
        return false;
    local_write(path, text, mode);
    record((struct change){.kind = WROTE, .name = path, .before = before, .mode = mode});
    return true;
}

void host_remove(const char *path)
{
    if (unlink(path) != 0 && errno != ENOENT)
        ctl_fail(CTL_IO, "cannot remove %s: %s", path, strerror(errno));
}

void host_move(const char *from, const char *to)
{
    if (!whole_file_rename(from, to))
        ctl_fail(CTL_IO, "cannot move %s to %s: %s%s", from, to, strerror(errno),
                 errno == EBUSY ? "; mount the disk one directory higher" : "");
    record((struct change){.kind = MOVED, .name = to, .before = from});
}

const char *host_set_aside(const char *path)
{
    const char *to = aside_name(path);

    if (!local_exists(path))
        return NULL;
    host_move(path, to);
    printf("Moved %s to %s.\n", path, to);
    return to;
}

/* Only rmdir() tells every mount point, including one of the same file system. It removes nothing that holds data. */
const char *host_movable_data(const char *data_dir)
{
    return rmdir(data_dir) != 0 && (errno == EBUSY || errno == ENOTDIR) ? ctl_text(journal.c, "%s/member", data_dir)
                                                                        : data_dir;
}

void host_will_create(const char *path)
{
    if (!local_exists(path))
        record((struct change){.kind = CREATED, .name = path});
}

void host_will_stage(const char *path)
{
    if (!whole_file_remove_tree(path))
        ctl_fail(CTL_IO, "cannot remove %s: %s", path, strerror(errno));
    record((struct change){.kind = STAGED, .name = path});
}

void host_will_start(const char *unit)
{
    if (!systemctl(journal.c, "is-enabled", unit)) {
        record((struct change){.kind = ENABLED, .name = unit});
        host_run(WORDS("systemctl", "enable", unit));
    }
    record((struct change){.kind = STARTED, .name = unit});
}

bool host_is_active(struct ctl *c, const char *unit)
{
    struct subprocess p = {.words = WORDS("systemctl", "is-active", unit)};

    return subprocess_run(&c->arena, &p) || strstr(p.out, "activating") != NULL;
}

void host_stop(const char *unit)
{
    if (!host_is_active(journal.c, unit))
        return;
    record((struct change){.kind = STOPPED, .name = unit});
    host_run(WORDS("systemctl", "stop", unit));
}

bool host_try(struct subprocess *p)
{
    p->stop = &journal.interrupted;
    return subprocess_run(&journal.c->arena, p);
}

const char *host_run(const char *const *words)
{
    struct subprocess p = {.words = words};
    const bool ok = host_try(&p);

    end_if_interrupted();
    if (!ok)
        ctl_fail(CTL_ERROR, "`%s %s` failed: %s", words[0], words[1], p.error);
    return p.out;
}

void host_pause(void)
{
    usleep(PAUSE_US);
    end_if_interrupted();
}
