/* orlopctl init --recover: founds a cluster from its recovery file and its backup. */
#include "cmd/orlopctl/cluster/init_recover.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "admin/activity/activity.h"
#include "admin/conditions/condition.h"
#include "base/os/clock.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/cluster/founding.h"
#include "cmd/orlopctl/cluster/settings.h"
#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/restore/own_data.h"
#include "cmd/orlopctl/restore/recovery_file.h"
#include "server/dir/layout.h"

#define RECOVERED_BY "recovered-by"

/* The first ones name a point. */
static const char *const restore_flags[] = {"time",         "revision",       "history",           "cluster",
                                            "bucket-as-of", "allow-diverged", "allow-unencrypted", "rehearse"};
enum { POINT_FLAGS = 5 };
enum { RUNNING_SILENCE_S = 75 }; /* even an idle leader uploads once a minute */

/* A relative time must not move while the plan waits for an answer. */
struct orloputl_goal init_recovery_goal(struct ctl *c)
{
    const struct line *l = &c->line;

    return (struct orloputl_goal){.time = line_given(l, "time") ? point_time(c, line_text(l, "time")) : NULL,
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

static bool shares_member(struct ctl *c, const char *members, const char *others)
{
    for (char **one = text_split(&c->arena, members, ","); *one != NULL; one++)
        if (strstr(ctl_text(c, ",%s,", others), ctl_text(c, ",%s,", *one)) != NULL)
            return true;
    return false;
}

static bool has_failed(const struct managed *m)
{
    return *activity_read(m->arena, m->dir).failure.message != '\0';
}

static struct point read_own_data(struct setup *s, const struct point *backup)
{
    if (s->has_systemd && s->old != NULL && has_failed(s->old)) /* each of its attempts locks the directory */
        host_stop("orlop");
    return own_data_read(s->c, &s->m, s->old == NULL || line_given(&s->c->line, "backup-target") ? backup : NULL);
}

/* For a host that has lost its settings. */
static bool is_of_cluster(struct setup *s, const struct point *data, const struct point *backup)
{
    if (backup->error != NULL)
        return shares_member(s->c, data->facts.members, s->m.shared.members);
    return strcmp(data->facts.cluster, backup->facts.cluster) == 0 ||
           (own_data_compare(&s->m, data, backup) == NEWEST_BACKUP &&
            shares_member(s->c, data->facts.members, backup->facts.members));
}

static struct point with_facts_of_backup(struct ctl *c, struct point data, const struct point *backup)
{
    const bool has_backup = backup->error == NULL;

    if (has_backup) {
        data.facts.clusters = ctl_text(c, "%s,%s", data.facts.cluster, backup->facts.clusters);
        data.facts.relatives = backup->facts.relatives;
        data.facts.written_unix_ms = backup->facts.written_unix_ms;
        data.backup = backup->backup;
    }
    data.facts.highest_revision = MAX(backup->facts.highest_revision, data.facts.revision);
    data.warnings =
        has_backup ? "" : ctl_text(c, "Warning: cannot tell whether the backup is newer: %s", backup->error);
    return data;
}

/* A local backup that does not exist has nothing to compare. */
static bool is_given_up(const struct setup *s, const struct point *backup)
{
    return backup->backup.is_local &&
           (strcmp(line_text(&s->c->line, "backup-target"), "none") == 0 || !local_exists(s->m.backup_dir));
}

/* Returns the newer of the backup and this host's data, which orloputl completes from the backup if it is damaged.
 * If they cannot be compared, that is the backup if it can be read, and `doubt` says why. */
static struct point compare_with_data(struct member_setup *ms, struct point backup, struct condition *doubt)
{
    struct setup *s = ms->s;
    struct ctl *c = s->c;
    const bool has_backup = backup.error == NULL;
    const bool may_have_data = local_exists(managed_data_path(&s->m, "member")) || *s->m.wal_dir != '\0';
    struct point data;
    enum newest newest;

    if (!may_have_data || (s->old != NULL && (!has_backup || names_point(&c->line))))
        return backup;
    data = read_own_data(s, &backup);
    if (data.error != NULL && s->old != NULL && own_data_exists(&s->m))
        *doubt = (struct condition){CONDITION_HOST_DATA_UNREAD, .facts.reason = data.error};
    if (data.error != NULL || (data.facts.revision <= 1 && !data.facts.lacks_backup))
        return backup;
    ms->owns_data = s->old == NULL && is_of_cluster(s, &data, &backup);
    if ((s->old == NULL && !ms->owns_data) || names_point(&c->line))
        return backup;
    /* Damaged files alone are the newest data only if the target is lost, which --backup-target none says. */
    if (!has_backup && data.facts.lacks_backup && !backup.backup.is_local)
        return backup;
    if (!has_backup && !is_given_up(s, &backup))
        *doubt =
            (struct condition){CONDITION_HOST_BACKUP_UNREAD, .facts = {.url = backup.place, .reason = backup.error}};
    if (!has_backup)
        return with_facts_of_backup(c, data, &backup);
    newest = own_data_compare(&s->m, &data, &backup);
    if (newest == NEWEST_DATA)
        return with_facts_of_backup(c, data, &backup);
    if (data.facts.lacks_backup)
        *doubt = (struct condition){CONDITION_HOST_DATA_UNREAD,
                                    .facts.reason = "it is damaged, and its backup failed to complete it"};
    else if (newest != NEWEST_BACKUP)
        *doubt = (struct condition){CONDITION_HOST_DATA_UNRELATED,
                                    .facts = {.revision = ctl_text(c, "%" PRId64, data.facts.revision),
                                              .other = ctl_text(c, "%" PRId64, backup.facts.revision)}};
    return backup;
}

/* Only a named point, or a person who has read the plan, may give up data that could be newer. */
static void refuse_doubt(struct setup *s, struct condition doubt, const struct point *backup)
{
    struct ctl *c = s->c;

    if (doubt.id == CONDITION_NONE || names_point(&c->line))
        return;
    doubt.facts.history = backup->facts.history;
    if (line_has(&c->line, "yes"))
        ctl_fail(CTL_ERROR, "nothing was changed: %s", condition_message(&c->arena, &doubt, &installation_by_init));
    setup_note(s, ctl_text(c, "WARNING: %s.", condition_message(&c->arena, &doubt, &installation_by_init)));
}

struct point init_require_point(struct point p)
{
    if (p.error != NULL)
        ctl_fail(
            CTL_ERROR,
            "cannot read the backup in %s: %s\nIf it is on another disk or a share, mount that. "
            "An unknown key means that a newer recovery file exists. For another "
            "place or other credentials, pass --backup-target; that place must already have the backup. If someone "
            "has changed a versioned bucket, pass --bucket-as-of TIME%s",
            p.place, p.error,
            p.backup.earlier == NULL ? ". If it is lost for good, see \"No backup is left\" in the manual"
                                     : ". Only if that backup is lost: this host has an outdated local one, for "
                                       "which you pass --backup-target none");
    if (*p.warnings != '\0')
        fprintf(stderr, "%s\n", p.warnings);
    return p;
}

static void note_consequences(struct setup *s, const struct point *p)
{
    const int64_t silent_s = clock_unix_s() - p->facts.written_unix_ms / 1000;

    if (strchr(p->facts.members, ',') != NULL && !names_point(&s->c->line))
        fprintf(stderr,
                "Note: the members were %s. If another one still has its data, that may be newer: start it, and run "
                "`orlopctl recover` there instead.\n",
                p->facts.members);
    setup_note(s, "This cluster replaces the old one. Old servers that reach it will discard their later writes, and "
                  "keep their data aside. For a test, pass --rehearse.");
    if (text_after(line_text(&s->c->line, "backup-target"), "file://") != NULL)
        setup_note(s, "Every server will back up to that directory, so it must be a share. If it is only a copy of a "
                      "server's backup, move it to " STATE_DIR "/backup, and leave out --backup-target.");
    if (!p->backup.is_local && silent_s < RUNNING_SILENCE_S)
        setup_note(s, ctl_text(s->c,
                               "WARNING: the target may still be written to: its last upload is %" PRId64 " s old. "
                               "Make sure that the old cluster no longer runs.",
                               silent_s > 0 ? silent_s : 0));
}

/* Only a member that has its data serves this page. */
static void refuse_survivors(struct setup *s, const char *members)
{
    members_authenticate(s->c, &s->m, true);
    for (const struct managed_member *one = managed_members(&s->c->arena, members); one->name != NULL; one++) {
        struct buf page = {0};
        struct http_facts facts;

        (void)http_send(s->c, one->peer_url, &(struct http_request){.path = "/members", .to_peer_url = true}, &page,
                        &facts);
        buf_deinit(&page);
        if (facts.status == 200)
            ctl_fail(
                CTL_ERROR,
                "the member %s still runs at %s, and has newer data than the backup. Add servers with `orlopctl join`; "
                "without quorum, first run `orlopctl recover` there. To go back to the backup, run `orlopctl restore "
                "--whole-cluster` there. To test the backup, pass --rehearse",
                one->name, one->address);
    }
}

/* Of the flags that choose the data and the keys, and of the cluster that they gave. */
static const char *command_digest(struct ctl *c, const struct managed *m)
{
    const char *text =
        ctl_text(c, "%s %d %s", m->shared.id, line_has(&c->line, "new-keys"), line_text(&c->line, "backup-target"));

    for (size_t i = 0; i < ARRAY_LEN(restore_flags); i++)
        text = ctl_text(c, "%s\n%s", text, line_text(&c->line, restore_flags[i]));
    return text_sha256(&c->arena, bytes_str(text));
}

/* A second recovery would lose the writes since the first. One that is meant finds the member stopped, failing, or
 * without data. */
bool init_has_recovered(struct setup *s)
{
    const struct managed *m = s->old;
    const char *recorded = whole_file_text(m->arena, managed_path(m, RECOVERED_BY)) ?: "";

    return strcmp(recorded, command_digest(s->c, m)) == 0 && !has_failed(m) &&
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
    const char *restored = point_stage(s, *point, 0);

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

/* The file does not know the restores that came after it, but the backup has their clusters. */
static void replace_clusters(struct setup *s, const struct point *point)
{
    for (char **id = text_split(s->m.arena, point->facts.clusters, ","); *id != NULL; id++)
        succession_add_cluster(&s->m.shared, strtoull(*id, NULL, 16));
}

struct member_survey init_survey_recovery(struct member_setup *ms, struct point *point)
{
    struct setup *s = ms->s;
    struct ctl *c = s->c;
    struct condition doubt = {0};
    struct member_survey survey;

    if (s->old != NULL && !names_point(&c->line))
        own_data_refuse_during_heal(c, s->old);
    s->m.shared = newest_state(s, recovery_file_read(c, line_text(&c->line, "recover")));
    settings_drop_corrections(&s->m.shared);
    settings_take_targets(c, &s->m.shared);
    *point = init_require_point(compare_with_data(ms, point_in_backup(c, &s->m, init_recovery_goal(c), 0), &doubt));
    /* The recovery file knows only the members of its own time. */
    shared_set(&s->m.shared, SHARED_PREDECESSORS,
               *point->facts.members != '\0' ? point->facts.members : s->m.shared.members);
    refuse_survivors(s, s->m.shared.predecessors);
    refuse_doubt(s, doubt, point);
    note_consequences(s, point);
    founding_begin_cluster(s);
    replace_clusters(s, point);
    if (line_has(&c->line, "new-keys"))
        founding_create_keys(&s->m.shared);
    if (member_setup_wants_k3s(ms, *s->m.shared.k3s_token != '\0'))
        member_setup_take_k3s(ms);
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

void init_check_recovery_flags(struct ctl *c)
{
    const bool recovers = line_given(&c->line, "recover");

    for (size_t i = 0; i < ARRAY_LEN(restore_flags); i++)
        if (!recovers && line_given(&c->line, restore_flags[i]))
            ctl_fail(CTL_BAD_ARGUMENTS, "--%s requires --recover", restore_flags[i]);
    if (!recovers && line_has(&c->line, "new-keys"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--new-keys requires --recover");
}
