#include "cmd/orloputl/options.h"

#include <string.h>

#include "base/encoding/text.h"
#include "base/revision_raise.h"

/* NULL: it is neither given nor preset, or the command has no such flag. */
static const char *text_of(const struct line *l, const char *flag)
{
    if (line_given(l, flag))
        return line_text(l, flag);
    for (const struct flag *f = l->command->flags; f != NULL && f->name != NULL; f++)
        if (strcmp(f->name, flag) == 0)
            return f->preset;
    return NULL;
}

static bool is_on(const struct line *l, const char *flag)
{
    return line_given(l, flag) && line_has(l, flag);
}

static int64_t number_of(const struct line *l, const char *flag)
{
    return text_of(l, flag) != NULL ? line_int(l, flag) : 0;
}

struct options options_of_line(const struct line *l)
{
    const char *argument = l->arg_count > 0 ? l->args[0] : NULL;

    return (struct options){.argument = argument,
                            .data_dir = text_of(l, "data-dir") ?: "",
                            .wal_dir = text_of(l, "wal-dir") ?: "",
                            .from_wal_dir = text_of(l, "from-wal-dir") ?: "",
                            .root = text_of(l, "root"),
                            .name = text_of(l, "name"),
                            .initial_cluster = text_of(l, "initial-cluster"),
                            .cluster_token = text_of(l, "initial-cluster-token"),
                            .peer_urls = text_of(l, "initial-advertise-peer-urls"),
                            .storage_format = text_of(l, "storage-format"),
                            .keys = {.prefix = argument ?: "", .contains = text_of(l, "contains") ?: ""},
                            .users = {.choice = text_of(l, "users")},
                            .bump = number_of(l, "bump-revision"),
                            .has_bump = line_given(l, "bump-revision"),
                            .skips_hash_check = is_on(l, "skip-hash-check"),
                            .drops_leases = is_on(l, "drop-leases"),
                            .drops_v2_data = is_on(l, "drop-v2-data"),
                            .sets_aside = is_on(l, "set-aside"),
                            .writes_directory = is_on(l, "directory"),
                            .disables_auth = is_on(l, "disable-auth"),
                            .salvages = is_on(l, "salvage"),
                            .ends_log = is_on(l, "end-log"),
                            .is_confirmed = is_on(l, "yes"),
                            .ignores_backup = is_on(l, "ignore-backup")};
}

Orloputl__Backup options_backup_of_line(const struct line *l)
{
    Orloputl__Moment *m = arena_alloc(l->arena, sizeof *m);

    *m = (Orloputl__Moment){
        .time = text_of(l, "time"), .has_revision = line_given(l, "revision"), .revision = number_of(l, "revision")};
    return (Orloputl__Backup){.target = text_of(l, "target") ?: text_of(l, "backup-target"),
                              .key_file = text_of(l, "backup-key-file"),
                              .cluster = text_of(l, "cluster"),
                              .history = text_of(l, "history"),
                              .bucket_as_of = text_of(l, "bucket-as-of"),
                              .moment = m,
                              .uses_instance_role = is_on(l, "backup-s3-instance-role"),
                              .allows_diverged = is_on(l, "allow-diverged"),
                              .allows_unencrypted = is_on(l, "allow-unencrypted")};
}

struct options options_of_request(struct arena *a, const Orloputl__Request *q)
{
    const Orloputl__Dir dir = q->dir != NULL ? *q->dir : (Orloputl__Dir){};
    const Orloputl__Member m = q->member != NULL ? *q->member : (Orloputl__Member){};
    const Orloputl__Keys keys = q->keys != NULL ? *q->keys : (Orloputl__Keys){};
    const Orloputl__Users users = q->users != NULL ? *q->users : (Orloputl__Users){};

    return (struct options){.argument = q->file ?: dir.data_dir,
                            .data_dir = m.data_dir ?: dir.data_dir ?: "",
                            .wal_dir = dir.wal_dir ?: "",
                            .from_wal_dir = q->file_wal_dir ?: "",
                            .name = m.name,
                            .initial_cluster = m.name == NULL ? NULL : text_printf(a, "%s=%s", m.name, m.peer_url),
                            .cluster_token = m.cluster_token,
                            .peer_urls = m.peer_url,
                            .storage_format = "auto",
                            .keys = keys,
                            .users = users,
                            .bump = m.bump != 0 ? m.bump : REVISION_BUMP_OF_RESTORE,
                            .has_bump = m.bump != 0,
                            .salvages = q->operation == ORLOPUTL__OPERATION__EXPORT,
                            .ends_log = dir.ends_log,
                            .is_confirmed = true};
}
