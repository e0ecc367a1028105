#include "cmd/orlopctl/past/backup_flags.h"

#include <inttypes.h>

#include "cmd/orlopctl/host/local.h"
#include "cmd/orlopctl/snapshot.h"

static const struct backup_flag {
    const char *name, *in_orloputl;
    bool is_switch, is_for_list;
} backup_flags[] = {
    {"backup-target", "target", false, true},
    {"backup-key-file", "backup-key-file", false, false},
    {"backup-s3-instance-role", "backup-s3-instance-role", true, true},
    {"cluster", "cluster", false, false},
    {"backup-history", "history", false, false},
    {"allow-unencrypted", "allow-unencrypted", true, false},
    {"allow-diverged", "allow-diverged", true, false},
    {"bucket-as-of", "bucket-as-of", false, true},
};

bool past_uses_host(const struct ctl *c)
{
    return c->managed != NULL && !line_given(&c->line, "backup-target");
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
        if (line_given(l, backup_flags[i].name))
            return backup_flags[i].name;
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
    if (*target == '\0' && c->managed == NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "--%s requires --backup-target", given);
    if (c->managed != NULL && *target != '\0' &&
        (strcmp(target, managed_backup_of(c->managed).place) == 0 ||
         strcmp(target, managed_backup_of(c->managed).earlier ?: "") == 0))
        local_use_backup(c, target);
}

bool backup_flags_name_other_data(struct ctl *c)
{
    const struct line *l = &c->line;
    uint64_t id;

    return line_given(l, "backup-history") || line_given(l, "bucket-as-of") ||
           (line_given(l, "cluster") && (!line_read_id(line_text(l, "cluster"), &id) || id != past_cluster_id(c)));
}

size_t backup_flags_add_words(struct ctl *c, bool is_list, const char **words)
{
    const struct line *l = &c->line;
    size_t count = 0;

    for (const struct backup_flag *f = backup_flags; f < backup_flags + ARRAY_LEN(backup_flags); f++) {
        if (is_list && !f->is_for_list)
            continue;
        if (f->is_switch && line_has(l, f->name))
            words[count++] = ctl_text(c, "--%s", f->in_orloputl);
        else if (!f->is_switch && line_given(l, f->name))
            words[count++] = ctl_text(c, "--%s=%s", f->in_orloputl, line_text(l, f->name));
    }
    if (!is_list && !line_given(l, "cluster") && !line_given(l, "backup-history"))
        words[count++] = ctl_text(c, "--cluster=%" PRIx64, past_cluster_id(c));
    return count;
}
