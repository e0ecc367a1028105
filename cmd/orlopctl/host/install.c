#include "cmd/orlopctl/host/install.h"

#include <errno.h>
#include <libgen.h>
#include <unistd.h>

#include "base/os/folders.h"
#include "base/os/whole_file.h"
#include "base/version.h"
#include "cmd/orlopctl/host/setup.h"
#include "cmd/orlopctl/host/unit_file.h"
#include "packaged_service.h" /* PACKAGED_UNIT and PACKAGED_USER, from debian/ */

#define PACKAGE_DIR "/usr/bin"
#define LOOSE_UNIT  "/etc/systemd/system/orlop.service"
#define LOOSE_USER  "/etc/sysusers.d/orlop.conf"

static const char *const programs[] = {"orlop", "orlopctl", "orloputl"};
static const char *const loose_dirs[] = {"/usr/local/bin", "/opt/bin"}; /* as k3s's installer chooses */

bool install_has_packages(void)
{
    return local_exists("/lib/systemd/system/orlop.service");
}

const char *install_loose_dir(struct ctl *c)
{
    const char *unit = whole_file_text(&c->arena, LOOSE_UNIT) ?: "";

    for (size_t i = 0; i < ARRAY_LEN(loose_dirs) && local_exists(LOOSE_USER); i++)
        if (strstr(unit, ctl_text(c, "\nExecStart=%s/orlop\n", loose_dirs[i])) != NULL)
            return loose_dirs[i];
    return NULL;
}

/* Of a directory, or of the one in which it would be created. */
static bool is_writable(struct ctl *c, const char *dir)
{
    return access(ctl_text(c, "/%.*s", (int)folders_existing_length(dir), dir), W_OK) == 0;
}

const char *install_dir(struct ctl *c)
{
    const char *present = install_has_packages() ? PACKAGE_DIR : install_loose_dir(c);

    if (present != NULL)
        return present;
    for (size_t i = 0; i < ARRAY_LEN(loose_dirs); i++)
        if (is_writable(c, loose_dirs[i]))
            return loose_dirs[i];
    ctl_fail(CTL_IO, "cannot install the programs: %s and %s are read-only; make one writable", loose_dirs[0],
             loose_dirs[1]);
}

static const char *source_of(struct ctl *c, const char *source, const char *name)
{
    return source != NULL ? ctl_text(c, "%s/%s", source, name) : subprocess_sibling(&c->arena, name);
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
static void stage_program(struct setup *s, const char *from, const char *to)
{
    struct arena a = {0};
    const struct bytes content = whole_file_read(&a, from, INT32_MAX);
    const char *copy = host_replace(&s->changes, to);
    struct subprocess trial = {.words = WORDS(copy, "--help")};

    if (content.data == NULL || folders_make_above(to, 0755) != OK || !whole_file_write(copy, content, 0755))
        ctl_fail(CTL_IO, "cannot install %s: %s", to, strerror(errno));
    if (!host_try(&trial))
        ctl_fail(CTL_ERROR, "%s does not run on this host: %s. Use the tarball for its architecture", from,
                 trial.error);
    arena_deinit(&a);
}

/* The manual of the programs in PREFIX/bin is in PREFIX/share/doc/orlop. */
static const char *manual_dir(struct ctl *c, const char *bin)
{
    return ctl_text(c, "%.*s/share/doc/orlop", (int)(strrchr(bin, '/') - bin), bin);
}

/* Messages name its pages, and the user may delete the tarball. Installed programs and the tarballs of earlier releases
 * have no manual beside them, and a host works without one, so a read-only place is no error either. */
static void stage_manual(struct setup *s, const char *source)
{
    static const char copy[] = "mkdir -m 755 \"$2\"; cp -R \"$1/README.md\" \"$1/SECURITY.md\" \"$1/docs\" \"$2\"; "
                               "chmod -R a+rX \"$2\"; find \"$2\" -exec sync {} +";
    struct ctl *c = s->c;
    const char *from = dirname(text_printf(&c->arena, "%s", source_of(c, source, "orlop")));
    const char *to = manual_dir(c, install_dir(c));

    if (local_exists(ctl_text(c, "%s/docs/troubleshooting.md", from)) && is_writable(c, to) &&
        folders_make_above(to, 0755) == OK)
        host_run(WORDS("sh", "-ec", copy, "sh", from, host_replace_directory(&s->changes, to)));
}

void install_loose(struct setup *s, const char *source)
{
    struct ctl *c = s->c;
    struct buf unit = {0};

    local_remove(installed(c, "orlop" HOST_STAGED)); /* of a killed command */
    for (size_t i = 0; i < ARRAY_LEN(programs); i++)
        if (!files_equal(source_of(c, source, programs[i]), installed(c, programs[i])))
            stage_program(s, source_of(c, source, programs[i]), installed(c, programs[i]));
    stage_manual(s, source);
    if (host_write(&s->changes, LOOSE_USER, PACKAGED_USER, 0644)) /* the user must own the staged files */
        host_run(WORDS("systemd-sysusers", LOOSE_USER HOST_STAGED));
    else
        host_run(WORDS("systemd-sysusers", LOOSE_USER));
    for (char **line = text_split(&c->arena, PACKAGED_UNIT, "\n"); *line != NULL; line++) {
        if (text_after(*line, "ExecStart=") != NULL)
            buf_printf(&unit, "ExecStart=%s\n", installed(c, "orlop"));
        else if (text_after(*line, "ExecStartPre=") == NULL)
            buf_printf(&unit, "%s\n", *line);
    }
    s->needs_restart |= host_write(&s->changes, LOOSE_UNIT, arena_take_text(&c->arena, &unit), 0644);
}

void install_remove_loose(struct setup *s)
{
    const char *dir = install_loose_dir(s->c);

    host_remove(&s->changes, LOOSE_UNIT);
    host_remove(&s->changes, LOOSE_USER);
    host_remove(&s->changes, manual_dir(s->c, dir));
    for (size_t i = 0; i < ARRAY_LEN(programs); i++)
        host_remove(&s->changes, ctl_text(s->c, "%s/%s", dir, programs[i]));
}

/* The link that enables the service names the unit's file. */
void install_switch_to_packages(struct setup *s)
{
    install_remove_loose(s);
    host_reenable(&s->changes, "orlop");
    s->needs_restart = true;
}

bool install_is_hidden_by_packages(struct ctl *c, const char *source)
{
    return install_has_packages() && !files_equal(source_of(c, source, "orlop"), PACKAGE_DIR "/orlop");
}

/* --- releases --- */

/* The word after `mark` in what the program prints. NULL: it does not run. */
static const char *printed_release(struct ctl *c, const char *path, const char *argument, const char *mark)
{
    struct subprocess p = {.words = WORDS(path, argument)};
    const char *found = host_try(&p) ? strstr(p.out, mark) : NULL;

    return found == NULL ? NULL : *text_split(&c->arena, found + strlen(mark), " \n");
}

static const char *release_of(struct ctl *c, const char *server)
{
    return printed_release(c, server, "--version", "orlop-") ?: "(unknown release)";
}

static char **own_arguments(struct ctl *c)
{
    const struct bytes all = whole_file_read(&c->arena, "/proc/self/cmdline", INT32_MAX);
    char **words = arena_zalloc(&c->arena, (all.len + 1) * sizeof *words), **next = words;

    for (size_t at = 0; at < all.len; at += strlen(*next++) + 1)
        *next = text_printf(&c->arena, "%s", (const char *)all.data + at);
    return words;
}

/* A script may repeat its command with the tarball of the first day. That must undo no upgrade, not even of the units. */
void install_defer_to_newer(struct ctl *c)
{
    const char *dir = install_has_packages() ? PACKAGE_DIR : install_loose_dir(c),
               *path = ctl_text(c, "%s/orlopctl", dir ?: "");
    const char *release = dir == NULL ? NULL : printed_release(c, path, "version", "version: ");

    if (release == NULL || strverscmp(release, ORLOP_VERSION) <= 0)
        return;
    printf("This is orlopctl " ORLOP_VERSION ", and the host has %s, so %s takes over.\n", release, path);
    execv(path, own_arguments(c));
    ctl_fail(CTL_IO, "cannot run %s: %s", path, strerror(errno));
}

/* --- the survey --- */

const char *install_next_server(const struct setup *s)
{
    const char *staged;

    if (!s->has_systemd)
        return source_of(s->c, NULL, "orlop");
    staged = installed(s->c, "orlop" HOST_STAGED);
    return local_exists(staged) ? staged : installed(s->c, "orlop");
}

static const char *source_of_server(struct ctl *c, const char *source)
{
    return install_has_packages() ? PACKAGE_DIR "/orlop" : source_of(c, source, "orlop");
}

static bool note_restart(struct setup *s, const char *next)
{
    const char *running = ctl_text(s->c, "/proc/%s/exe", unit_property(s->c, "orlop", "MainPID") ?: "0");
    const bool switches = install_has_packages() && install_loose_dir(s->c) != NULL;

    if (!local_exists(running) || (!switches && files_equal(running, next)))
        return false;
    setup_note(s, ctl_text(s->c, "The member runs orlop %s, and restarts with %s.", release_of(s->c, running),
                           release_of(s->c, next)));
    return true;
}

static struct install_survey survey_loose(struct ctl *c, const char *next)
{
    const char *present = installed(c, "orlop");
    struct install_survey v = {.change = INSTALL_FIRST, .dir = install_dir(c), .next_release = release_of(c, next)};

    if (local_exists(present) && !files_equal(present, next)) {
        v.change = INSTALL_OTHER;
        v.release = release_of(c, present);
    } else if (local_exists(present) && install_loose_dir(c) != NULL) {
        v.change = INSTALL_SAME;
    }
    return v;
}

static struct install_survey survey_packages(struct ctl *c, const char *next)
{
    const char *dir = install_loose_dir(c);

    if (dir == NULL)
        return (struct install_survey){.change = INSTALL_NOTHING};
    return (struct install_survey){.change = INSTALL_HIDES_PACKAGES,
                                   .dir = dir,
                                   .release = release_of(c, ctl_text(c, "%s/orlop", dir)),
                                   .next_release = release_of(c, next)};
}

struct install_survey install_survey(struct setup *s, const char *source)
{
    struct ctl *c = s->c;
    const char *next = source_of_server(c, source);
    struct install_survey v;

    for (size_t i = 0; i < ARRAY_LEN(programs); i++)
        if (strchr(source_of(c, source, programs[i]), '/') == NULL ||
            access(source_of(c, source, programs[i]), X_OK) != 0)
            ctl_fail(CTL_ERROR, "%s is not in %s; install the package orlop-server, or unpack the whole tarball",
                     programs[i], source ?: "the directory of this program");
    if (!s->has_systemd)
        return (struct install_survey){.change = INSTALL_NOTHING};
    v = install_has_packages() ? survey_packages(c, next) : survey_loose(c, next);
    v.restarts = !s->is_new && note_restart(s, next);
    s->needs_restart |= v.restarts;
    return v;
}
