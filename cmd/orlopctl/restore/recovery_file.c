/* orlopctl recovery-file: a copy of the shared state, for the loss of all servers. */
#include "cmd/orlopctl/restore/recovery_file.h"

#include <stdio.h>
#include <unistd.h>

#include "base/os/shell.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/output.h"
#include "cmd/orlopctl/past/point.h"

struct shared_state recovery_file_read(struct ctl *c, const char *path)
{
    struct shared_state state;
    const char *why = managed_read_state(&c->arena, path, &state);

    if (why != NULL && point_at_path(c, path).error == NULL)
        ctl_fail(
            CTL_BAD_ARGUMENTS,
            "that is a snapshot or a data directory, and --recover takes a recovery file. On a running cluster, or "
            "after `orlopctl init`, restore it with `orlopctl restore --whole-cluster %s`",
            shell_operand(&c->arena, path));
    if (why == NULL && shared_lack(&state) != NULL)
        why = "a provision file lacks the cluster's keys";
    if (why != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s; --recover takes the file that `orlopctl init` or `recovery-file` wrote", why);
    return state;
}

const char *recovery_file_text(struct managed *m)
{
    recovery_parts_record(m);
    return text_printf(m->arena,
                       "# The keys of an orlop cluster and of its backup. Keep this file secret, and off the servers.\n"
                       "# After the loss of all servers, run: orlopctl init --recover THIS-FILE\n%s",
                       shared_encode(&m->shared));
}

void recovery_file_announce(FILE *out, const char *path)
{
    fprintf(out, "The recovery file is %s. Keep a copy off the servers: a recovery needs it.\n", path);
}

void recovery_file_write(struct ctl *c, struct managed *m, const char *path)
{
    struct output o;

    output_open(c, output_follow_links(c, path), &o);
    output_write(&o, bytes_str(recovery_file_text(m)));
    output_commit(&o);
    (void)members_sync(c, m);
    recovery_file_announce(output_messages(&o), path);
}

struct recovery_changes recovery_file_changes(struct ctl *c, const struct managed *m)
{
    struct shared_state kept;
    const bool has_one = managed_read_state(&c->arena, local_path(c, RECOVERY_FILE), &kept) == NULL;

    return recovery_parts_since_newest(m, has_one ? &kept : NULL);
}

struct recovery_changes recovery_file_changes_here(struct ctl *c, const struct managed *m)
{
    const char *path = local_path(c, RECOVERY_FILE);
    struct shared_state kept;

    if (access(path, R_OK) != 0)
        return (struct recovery_changes){0};
    if (managed_read_state(&c->arena, path, &kept) != NULL)
        return (struct recovery_changes){.vital = RECOVERY_UNKNOWN_PARTS};
    return recovery_parts_since(m, &kept);
}

void recovery_file_remind(struct ctl *c, const struct managed *m)
{
    if (recovery_file_changes(c, m).vital != NULL)
        puts("The recovery file is now stale. Run `orlopctl recovery-file`, and replace your copy.");
}

void ctl_recovery_file(struct ctl *c)
{
    struct managed *m;
    const char *path;

    local_expect_arguments(c, 0, 1);
    m = local_load(c);
    (void)members_sync(c, m);
    path = c->line.arg_count == 1 ? c->line.args[0] : local_path(c, RECOVERY_FILE);
    recovery_file_write(c, m, strcmp(path, "-") == 0 ? "/dev/stdout" : path);
}
