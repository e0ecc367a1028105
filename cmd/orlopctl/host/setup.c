#include "cmd/orlopctl/host/setup.h"

#include <assert.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/install.h"
#include "cmd/orlopctl/host/service.h"

enum { WAIT_MS = 600000 }; /* also for a command without --wait */

/* An abstract socket, because a dry run creates no file. A child inherits it, and may outlive a killed command. */
static void lock(struct ctl *c)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "orlopctl-%s",
             text_sha256(&c->arena, bytes_str(local_path(c, "/"))));
    if (bind(socket(AF_UNIX, SOCK_STREAM, 0), (struct sockaddr *)&address, sizeof address) != 0)
        ctl_fail(CTL_ERROR, "another orlopctl command is changing this host; wait for it");
}

static void take_host(struct setup *s, enum setup_release release)
{
    static bool is_taken; /* `provision` goes on as another command */

    if (is_taken)
        return;
    is_taken = true;
    umask(022);
    setvbuf(stdout, NULL, _IOLBF, 0);
    host_begin(s->c);
    if (line_has(&s->c->line, "yes"))
        host_outlive_terminal();
    host_finish_interrupted(s->c);
    if (s->has_systemd && release == SETUP_NEWEST_RELEASE)
        install_defer_to_newer(s->c);
    lock(s->c);
}

struct setup *setup_begin(struct ctl *c, enum setup_release release)
{
    struct setup *s = arena_zalloc(&c->arena, sizeof *s);

    s->c = c;
    s->has_systemd = !line_given(&c->line, "root");
    if (s->has_systemd && geteuid() != 0)
        ctl_fail(CTL_ERROR, "%s changes this host's services; run it as root", c->line.command->name);
    if (s->has_systemd && !local_exists("/run/systemd/system"))
        ctl_fail(CTL_ERROR, "this host does not run systemd; pass `--root /` to write only the files");
    take_host(s, release);
    s->old = local_is_member(c) ? local_load(c) : NULL;
    s->m = managed_new(&c->arena, local_path(c, MANAGED_DIR));
    if (s->old != NULL)
        s->m.settings = s->old->settings;
    managed_set_state_dir(&s->m, s->old != NULL ? s->old->state_dir : local_path(c, STATE_DIR));
    s->member_env = s->old != NULL ? whole_file_text(&c->arena, managed_path(s->old, "member.env")) : NULL;
    s->notes = "";
    s->changes = (struct host_changes){.c = c, .jobs.arena = &c->arena};
    return s;
}

const char *setup_peer_url(const struct setup *s)
{
    return managed_url(&s->c->arena, s->m.address, MANAGED_PEER_PORT);
}

void setup_note(struct setup *s, const char *text)
{
    s->notes = ctl_text(s->c, "%sNote: %s\n", s->notes, text);
}

const char *setup_await(struct setup *s, const char *(*why_not)(void *ctx), void *ctx)
{
    const int64_t until_ms = ctl_now_ms() + (line_given(&s->c->line, "wait") ? line_ms(&s->c->line, "wait") : WAIT_MS);
    const char *why;

    for (const char *told = ""; (why = why_not(ctx)) != NULL && ctl_now_ms() < until_ms; told = why) {
        if (strcmp(why, told) != 0)
            printf("Waiting: %s.\n", why);
        sleep(1);
        host_pause();
    }
    return why;
}

static void confirm(struct setup *s, const struct host_plan *plan)
{
    fputs(host_plan_text(plan), stdout);
    fputs(s->notes, stdout);
    if (line_has(&s->c->line, "dry-run")) {
        puts("Nothing was changed (--dry-run).");
        ctl_end(s->c, CTL_OK);
    }
    if (!line_has(&s->c->line, "yes") && !ctl_can_ask())
        ctl_fail(CTL_ERROR, "nothing was changed: there is no terminal to confirm the plan; pass --yes");
    if (!line_has(&s->c->line, "yes") && !ctl_confirm(s->c, "Continue?"))
        ctl_fail(CTL_ERROR, "nothing was changed");
}

void setup_run(struct setup *s, const struct host_plan *plan, void (*run)(void *ctx, int step), void *ctx)
{
    assert(s->is_new || !s->founds);
    assert(s->changes.first == NULL);
    confirm(s, plan);
    host_outlive_terminal();
    host_catch_signals();
    for (size_t i = 0; i < plan->count; i++) {
        host_end_if_interrupted();
        run(ctx, plan->steps[i].id);
    }
    assert(s->changes.first == NULL);
}

const char *setup_staged_dir(const struct setup *s)
{
    return ctl_text(s->c, "%s" HOST_STAGED, s->m.dir);
}

const char *setup_staged_path(const struct setup *s, const char *name)
{
    return ctl_text(s->c, "%s/%s", setup_staged_dir(s), name);
}

Orloputl__Member setup_stage_member(struct setup *s)
{
    const char *dir = managed_state_path(&s->m, SETUP_SCRATCH "/data");

    service_make_directory(s, managed_state_path(&s->m, SETUP_SCRATCH));
    service_make_directory(s, dir);
    return (Orloputl__Member){
        .data_dir = dir, .name = s->m.name, .peer_url = setup_peer_url(s), .cluster_token = s->m.shared.id};
}
