#include "cmd/orlopctl/past/backup_flags.h"

static const char *const backup_flags[] = {"backup-target",  "backup-key-file", "backup-s3-instance-role",
                                           "cluster",        "backup-history",  "allow-unencrypted",
                                           "allow-diverged", "bucket-as-of"};

bool snapshot_is_given(const struct line *l, const char *const *needs_server)
{
    if (!line_given(l, "snapshot"))
        return false;
    if (*line_text(l, "snapshot") == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS, "--snapshot is empty");
    for (; *needs_server != NULL; needs_server++)
        if (line_given(l, *needs_server))
            ctl_fail(CTL_BAD_ARGUMENTS,
                     "--snapshot reads the newest state of its source in key order, and takes no --%s", *needs_server);
    return true;
}

bool past_uses_host(const struct ctl *c)
{
    return c->managed != NULL && !line_given(&c->line, "backup-target");
}

bool past_has_own_backup(const struct ctl *c)
{
    return (c->managed != NULL || c->saved.backup_target != NULL) && !line_given(&c->line, "backup-target");
}

const char *backup_flags_target(const struct ctl *c)
{
    return line_given(&c->line, "backup-target") ? line_text(&c->line, "backup-target") : c->saved.backup_target;
}

uint64_t past_cluster_id(struct ctl *c)
{
    const Etcdserverpb__StatusResponse *status =
        ctl_call(c, orlop_status(ctl_client(c)), &etcdserverpb__status_response__descriptor);

    return status->header == NULL ? 0 : status->header->cluster_id;
}

const char *backup_flags_given(const struct line *l)
{
    for (size_t i = 0; i < ARRAY_LEN(backup_flags); i++)
        if (line_given(l, backup_flags[i]))
            return backup_flags[i];
    return NULL;
}

void backup_flags_check(struct ctl *c)
{
    const struct line *l = &c->line;
    const char *target = line_text(l, "backup-target"), *given = backup_flags_given(l);

    if (snapshot_is_given(l, (const char *const[]){given, NULL}) || given == NULL)
        return;
    if (line_given(l, "backup-target") && *target == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS, "--backup-target is empty");
    if (*target == '\0' && !past_has_own_backup(c))
        ctl_fail(CTL_BAD_ARGUMENTS, "--%s requires --backup-target", given);
}

bool backup_flags_name_other_data(struct ctl *c)
{
    const struct line *l = &c->line;
    uint64_t id;

    return line_given(l, "backup-history") || line_given(l, "bucket-as-of") ||
           (line_given(l, "cluster") && (!line_read_id(line_text(l, "cluster"), &id) || id != past_cluster_id(c)));
}
