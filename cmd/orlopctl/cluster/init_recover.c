/* orlopctl init --recover: founds a cluster from its recovery file and its backup. */
#include "cmd/orlopctl/cluster/init_recover.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/managed/settings_record.h"
#include "base/os/clock.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/cluster/cert_access.h"
#include "cmd/orlopctl/cluster/founding.h"
#include "cmd/orlopctl/cluster/init_sources.h"
#include "cmd/orlopctl/cluster/settings.h"
#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/k3s/k3s_common.h"
#include "cmd/orlopctl/k3s/k3s_encryption.h"
#include "cmd/orlopctl/k3s/k3s_keys.h"
#include "cmd/orlopctl/recover/old_disk.h"
#include "cmd/orlopctl/recover/recover.h"
#include "cmd/orlopctl/restore/recovery_file.h"
#include "server/dir/layout.h"

#define RECOVERED_BY "recovered-by"

/* The first ones name a point. */
static const char *const restore_flags[] = {"time",         "revision",       "history",           "cluster",
                                            "bucket-as-of", "allow-diverged", "allow-unencrypted", "rehearse"};
enum { POINT_FLAGS = 5 };
enum { RUNNING_SILENCE_S = 75 }; /* even an idle leader uploads once a minute */

/* A relative time must not move while the plan waits for an answer. */
Orloputl__Moment init_recovery_goal(struct ctl *c)
{
    const struct line *l = &c->line;

    return (Orloputl__Moment){.time = line_given(l, "time") ? point_time(c, line_text(l, "time")) : NULL,
                              .has_revision = line_given(l, "revision"),
                              .revision = line_int(l, "revision")};
}

static bool names_point(const struct line *l)
{
    for (size_t i = 0; i < POINT_FLAGS; i++)
        if (line_given(l, restore_flags[i]) && strcmp(line_text(l, restore_flags[i]), "now") != 0)
            return true;
    return false;
}

void init_note_access(struct setup *s, const struct point *p)
{
    if (p->newest != NULL)
        setup_note(s, strcmp(point_users(s->c) ?: "", "then") == 0
                          ? "Users, roles, quota rules and authentication go back to the restored point."
                          : "Users, roles, quota rules and authentication stay as they are in this host's data, which "
                            "is newer than the backup.");
    else if (p->kind == POINT_BACKUP && names_point(&s->c->line))
        point_preview_access(s, p);
}

static void note_other_members(const struct setup *s, const struct point *p)
{
    if (strchr(p->facts.members, ',') != NULL && !names_point(&s->c->line))
        fprintf(stderr,
                "Note: the members were %s. If another one still has its data, that may be newer: start it, and run "
                "`orlopctl recover` there instead.\n",
                p->facts.members);
}

static void note_consequences(struct setup *s, const struct point *p)
{
    const int64_t silent_s = clock_unix_s() - p->facts.written_unix_ms / 1000;

    setup_note(
        s, ctl_text(s->c,
                    "This cluster replaces the old one. Old servers that reach it will discard their later writes, and "
                    "keep their data aside.%s",
                    s->old == NULL ? " For a test, pass --rehearse." : ""));
    if (text_after(line_text(&s->c->line, "backup-target"), "file://") != NULL)
        setup_note(s, "Every server will back up to that directory, so it must be a share. If it is on a lost server's "
                      "disk, leave out --backup-target, and add that disk's directory to this command. If it is only a "
                      "copy of a server's backup, move it to " STATE_DIR "/backup instead.");
    if (*shared_get(&s->m.shared, SHARED_BACKUP_RETENTION) == '\0')
        setup_note(s, "New restore points will be kept for a week, because the recovery file sets no retention. If the "
                      "cluster had a longer one, use a newer file, or run `orlopctl settings set --backup-retention` "
                      "afterwards.");
    if (!p->backup.is_local && silent_s < RUNNING_SILENCE_S)
        setup_note(s, ctl_text(s->c,
                               "WARNING: the target may still be written to: its last upload is %" PRId64 " s old. "
                               "Make sure that the old cluster no longer runs.",
                               silent_s > 0 ? silent_s : 0));
}

/* Of the flags that choose the data and the keys, and of the cluster that they gave. */
static const char *command_digest(struct ctl *c, const struct managed *m)
{
    const char *text =
        ctl_text(c, "%s %d %s", m->shared.id, line_has(&c->line, "new-keys"), line_text(&c->line, "backup-target"));

    for (size_t i = 0; i < ARRAY_LEN(restore_flags); i++)
        text = ctl_text(c, "%s\n%s", text, line_text(&c->line, restore_flags[i]));
    text = ctl_text(c, "%s%s", text, line_text(&c->line, "users"));
    for (size_t i = 0; i < c->line.arg_count; i++)
        text = ctl_text(c, "%s\n%s", text, c->line.args[i]);
    return text_sha256(&c->arena, bytes_str(text));
}

/* A second recovery would lose the writes since the first. One that is meant finds the member stopped, failing, or
 * without data. */
bool init_has_recovered(struct setup *s)
{
    const struct managed *m = s->old;
    const char *recorded = whole_file_text(m->arena, managed_path(m, RECOVERED_BY)) ?: "";

    return strcmp(recorded, command_digest(s->c, m)) == 0 && !stored_has_failed(m) &&
           (local_exists(managed_state_path(m, "staged/data")) ||
            local_exists(managed_data_path(m, DIR_KV_CURRENT_PATH))) &&
           (s->has_systemd ? host_is_active(s->c, "orlop") : address_listens(setup_peer_url(s)));
}

static void give_to_service(const char *dir, const char *consequence)
{
    struct subprocess p = {.words = WORDS("chown", "-hR", "orlop", dir)};

    if (local_exists(dir) && !host_try(&p))
        fprintf(stderr, "Warning: cannot give %s to the user orlop. Make sure that this user has access, or %s.\n", dir,
                consequence);
}

/* The user orlop may have had another ID on the lost servers. It must create the new cluster's directory, and read the
 * old ones to record that it replaces them. Groups and modes stay, because other hosts may depend on them. */
static void take_over_backup(struct setup *s, const struct point *point, const char *dir)
{
    const char *consequence = "the next recovery will need --history";

    if (managed_backup_of(&s->m).is_local) {
        give_to_service(dir, consequence);
        return;
    }
    host_try(&(struct subprocess){.words = WORDS("chown", "orlop", dir)});
    for (char **id = text_split(s->m.arena, point->facts.relatives, ","); *id != NULL; id++)
        give_to_service(ctl_text(s->c, "%s/%016llx", dir, strtoull(*id, NULL, 16)), consequence);
}

void init_stage_recovery(struct setup *s, const struct point *point)
{
    const char *dir = text_after(managed_backup_of(&s->m).place, "file://");
    const char *restored = point_stage(s, *point, point->newest != NULL ? point->newest->facts.revision : 0);

    if (point->newest != NULL)
        fputs(point_take_newest_access(s, point), stdout);
    point_record_restore(s, point);
    local_write(setup_staged_path(s, RECOVERED_BY), command_digest(s->c, &s->m), 0600);
    if (point->kind == POINT_BACKUP)
        printf("%s.\n", restored);
    if (!s->has_systemd)
        return;
    /* A copy from a lost server's disk has another owner, and the member must be able to move it aside. */
    give_to_service(s->m.data_dir, "the member will not start");
    if (dir != NULL)
        take_over_backup(s, point, dir);
}

/* Of the recovery file and this host's own state, the later one counts. */
static struct shared_state newest_state(struct setup *s, struct shared_state file)
{
    struct shared_state own;

    if (s->old == NULL)
        return file;
    own = shared_copy(s->m.arena, &s->old->shared);
    if (strcmp(file.cluster_token, own.cluster_token) != 0)
        ctl_fail(CTL_ERROR, "this host is a member of another cluster than the file's; run `orlopctl leave` first, "
                            "with --force if that cluster is a rehearsal");
    if (strcmp(file.id, own.id) == 0) {
        shared_merge(&own, &file);
    } else if (succession_replaces(&own, &file, 0)) {
        succession_inherit(&own, &file);
    } else {
        succession_inherit(&file, &own);
        return file;
    }
    return settings_effective(s->m.arena, &own, s->old->name);
}

/* The retention may have grown since the file was saved. The backup does not record it, but an old server's disk does. */
static void take_longest_retention(struct ctl *c, struct shared_state *state)
{
    for (size_t i = 0; i < c->line.arg_count; i++) {
        const char *file = old_disk_at(c, c->line.args[i]).recovery_file;
        struct shared_state old;

        if (file != NULL && managed_read_state(&c->arena, file, &old) == NULL &&
            shared_agree(&old, state, SHARED_CLUSTER_TOKEN) &&
            settings_retention_ms(&old, 0, false) > settings_retention_ms(state, BACKUP_RETENTION_DEFAULT_MS, false))
            shared_set(state, SHARED_BACKUP_RETENTION, shared_get(&old, SHARED_BACKUP_RETENTION));
    }
}

/* The file does not know the restores that came after it, but the backup has their clusters. */
static void replace_clusters(struct setup *s, const struct point *point)
{
    for (char **id = text_split(s->m.arena, point->facts.clusters, ","); *id != NULL; id++)
        succession_add_cluster(&s->m.shared, strtoull(*id, NULL, 16));
}

/* The lost data is not there to show whether k3s's keys have changed, or whether an API server still runs. */
static void prepare_k3s_servers(struct setup *s)
{
    k3s_keys_note_restore(&s->m.shared);
    setup_note(s, K3S_KEYS_RETURN_NOTE);
    if (names_point(&s->c->line) && k3s_common_has(&s->m, K3S_ENCRYPTION))
        setup_note(s, "If that point is from before " K3S_ENCRYPTION " was switched on, k3s starts only once you have "
                      "removed that setting. The command says so when it has read the data.");
    if (names_point(&s->c->line) && strchr(s->m.shared.predecessors, ',') != NULL)
        setup_note(s, "First run `systemctl stop k3s` on the old servers that still run. If k3s's keys were rotated "
                      "after that point, they would write Secrets that the restored keys do not open.");
}

struct member_survey init_survey_recovery(struct member_setup *ms, struct point *point)
{
    struct setup *s = ms->s;
    struct ctl *c = s->c;
    struct member_survey survey;

    if (s->old != NULL && !names_point(&c->line))
        stored_refuse_during_heal(c, s->old);
    s->m.shared = newest_state(s, recovery_file_read(c, line_text(&c->line, "recover")));
    settings_drop_corrections(&s->m.shared);
    take_longest_retention(c, &s->m.shared);
    settings_take_targets(c, &s->m.shared);
    if (point->place == NULL) {
        const struct point backup = point_in_backup(c, &s->m, init_recovery_goal(c), 0);

        *point = init_choose_point(ms, &backup, names_point(&c->line));
        note_other_members(s, point);
    }
    /* The recovery file knows only the members of its own time. */
    shared_set(&s->m.shared, SHARED_PREDECESSORS,
               *point->facts.members != '\0' ? point->facts.members : s->m.shared.members);
    note_consequences(s, point);
    init_note_access(s, point);
    founding_begin_cluster(s);
    replace_clusters(s, point);
    if (*s->m.shared.k3s_token != '\0')
        prepare_k3s_servers(s);
    if (line_has(&c->line, "new-keys"))
        founding_create_keys(&s->m.shared);
    if (member_setup_wants_k3s(ms, *s->m.shared.k3s_token != '\0')) {
        cert_access_check_new_k3s(c, &s->m, false);
        member_setup_take_k3s(ms);
    }
    if (ms->k3s.db != NULL)
        ctl_fail(CTL_ERROR, "k3s has a datastore of its own on this host; stop it, and move %s away",
                 ms->k3s.server_dir);
    survey = member_setup_survey(ms);
    if (text_after(line_text(&c->line, "backup-target"), "s3://") != NULL)
        printf("The members will keep the S3 access key %s; `orlopctl settings set --backup-target URL` changes it.\n",
               shared_get(&s->m.shared, SHARED_SETTING "AWS_ACCESS_KEY_ID"));
    printf("Recovering the cluster with the member %s at %s:\n", s->m.name, s->m.address);
    return survey;
}

static void check_directories(struct ctl *c)
{
    const struct old_disk d = old_disk_at(c, line_text(&c->line, "recover"));

    if (d.recovery_file != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "--recover takes a recovery file, and %s is a server's disk. Run `%s`%s", d.path,
                 old_disk_command(c, d.recovery_file, WORDS(old_disk_has_data(&d) ? d.path : NULL)),
                 d.file_note == NULL ? "" : ctl_text(c, ". %s", d.file_note));
    if (c->line.arg_count > 0 && (names_point(&c->line) || line_has(&c->line, "rehearse")))
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "a rehearsal, or a point that a flag names, is taken from the backup alone, so leave out %s. If the "
                 "backup is on that disk, copy its " STATE_DIR "/backup to the same path on this host",
                 c->line.args[0]);
}

void init_check_recovery_flags(struct ctl *c)
{
    const bool recovers = line_given(&c->line, "recover");

    for (size_t i = 0; i < ARRAY_LEN(restore_flags); i++)
        if (!recovers && line_given(&c->line, restore_flags[i]))
            ctl_fail(CTL_BAD_ARGUMENTS, "--%s requires --recover", restore_flags[i]);
    if (!recovers && line_has(&c->line, "new-keys"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--new-keys requires --recover");
    if (!recovers && line_given(&c->line, "users"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--users requires --recover");
    (void)point_users(c);
    if (!recovers && c->line.arg_count > 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "init takes a directory only with --recover FILE");
    if (recovers)
        check_directories(c);
}
