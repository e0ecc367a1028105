/* orlopctl init --recover: founds a cluster from its recovery file and its backup. */
#include "client/ctl/managed/setup.h"

#include <inttypes.h>

#include "base/moment.h"
#include "base/os/clock.h"
#include "client/ctl/managed/point.h"

/* The first ones name a point. */
static const char *const restore_flags[] = {"time",         "revision",       "history",          "cluster",
                                            "bucket-as-of", "allow-diverged", "allow-unencrypted"};
enum { POINT_FLAGS = 5 };

/* A relative time must not move while the plan waits for an answer. */
static const char *goal_of(struct ctl *c)
{
    const char *revision =
        line_given(&c->line, "revision") ? ctl_text(c, "--revision=%" PRId64, line_int(&c->line, "revision")) : "";
    const uint64_t now_ms = clock_unix_ms();
    struct moment at;
    char why[256];

    if (!line_given(&c->line, "time"))
        return revision;
    if (moment_parse(line_text(&c->line, "time"), now_ms, &at, why, sizeof why) != OK)
        ctl_fail(CTL_BAD_ARGUMENTS, "--time: %s", why);
    if (at.to_ms == now_ms)
        return ctl_text(c, "--time=now %s", revision);
    return ctl_text(c, "--time=@%" PRIu64 " %s", at.from_ms == at.to_ms ? at.to_ms : at.from_ms / 1000, revision);
}

static bool names_point(const struct line *l)
{
    for (size_t i = 0; i < POINT_FLAGS; i++)
        if (line_given(l, restore_flags[i]))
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

/* A host that has lost only its settings has all writes in its data directory. Returns the newer of the two. */
static struct point compare_with_data(struct setup *s, struct point backup)
{
    struct ctl *c = s->c;
    const char *dir = s->m.data_dir;
    const bool has_backup = backup.error == NULL;
    struct point data;

    if (s->old != NULL || !local_exists(ctl_text(c, "%s/member", dir)))
        return backup;
    data = point_at_path(c, dir);
    if (data.error != NULL || data.revision <= 1)
        return backup;
    if (has_backup)
        s->owns_data = strcmp(data.cluster, backup.cluster) == 0 ||
                       (data.revision < backup.revision && shares_member(c, data.members, backup.members));
    else
        s->owns_data = shares_member(c, data.members, s->m.shared.members);
    if (!s->owns_data || names_point(&c->line) || (has_backup && data.revision <= backup.revision))
        return backup;
    data.highest_revision = backup.highest_revision > data.revision ? backup.highest_revision : data.revision;
    data.warnings = has_backup ? "" : ctl_text(c, "Warning: cannot tell whether the backup is newer: %s", backup.error);
    return data;
}

static void choose_point(struct setup *s)
{
    struct ctl *c = s->c;
    const struct point p = compare_with_data(s, point_in_backup(c, &s->m, goal_of(c)));

    if (p.error != NULL)
        ctl_fail(
            CTL_ERROR,
            "cannot read the backup in %s: %s\nAn unknown key means that a newer recovery file exists. For another "
            "place or other credentials, pass --backup-target. If someone has changed a versioned bucket, pass "
            "--bucket-as-of TIME%s",
            p.place, p.error,
            local_earlier_backup(&s->m) == NULL ? ""
                                                : ". For this host's earlier local backup, pass --backup-target none");
    if (*p.warnings != '\0')
        fprintf(stderr, "%s\n", p.warnings);
    if (strchr(p.members, ',') != NULL && !names_point(&c->line))
        fprintf(stderr,
                "Note: the members were %s. If another one still has its data, that may be newer: start it, and run "
                "`orlopctl recover` there instead.\n",
                p.members);
    s->point = memcpy(arena_alloc(&c->arena, sizeof p), &p, sizeof p);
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
                "--whole-cluster` there. To rehearse, block port 2380 here, and pass a copy of the backup",
                one->name, one->address);
    }
}

/* The user orlop may have had another ID on the lost servers. */
static void restore(struct setup *s)
{
    const char *dir = text_after(local_backup_target(&s->m), "file://");

    if (s->point->kind == POINT_DIRECTORY)
        s->point->place = s->data_aside;
    point_stage(s, *s->point, managed_state_path(&s->m, "staged"), 0);
    if (dir != NULL && s->has_systemd)
        host_try(&(struct subprocess){.words = WORDS("chown", "orlop:", dir)});
}

void init_plan_recovery(struct setup *s)
{
    struct ctl *c = s->c;
    const char *why = managed_read_state(&c->arena, line_text(&c->line, "recover"), &s->m.shared);

    if (why != NULL && point_at_path(c, line_text(&c->line, "recover")).error == NULL)
        ctl_fail(
            CTL_BAD_ARGUMENTS,
            "that is a snapshot or a data directory, and --recover takes a recovery file. On a running cluster, or "
            "after `orlopctl init`, restore it with `orlopctl restore --whole-cluster %s`",
            line_text(&c->line, "recover"));
    if (why == NULL && shared_lack(&s->m.shared) != NULL)
        why = "a provision file lacks the cluster's keys";
    if (why != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s; --recover takes the file that `orlopctl init` or `recovery-file` wrote", why);
    if (s->old != NULL && !shared_agree(&s->m.shared, &s->old->shared, SHARED_CLUSTER_TOKEN))
        ctl_fail(CTL_ERROR, "this host is a member of another cluster than the file's; run `orlopctl leave` first");
    if (s->old != NULL && shared_agree(&s->m.shared, &s->old->shared, SHARED_ID))
        shared_merge(&s->m.shared, &s->old->shared);
    else if (s->old != NULL)
        succession_inherit(&s->m.shared, &s->old->shared);
    settings_take_targets(c, &s->m.shared);
    choose_point(s);
    /* The recovery file knows only the members of its own time. */
    shared_set(&s->m.shared, SHARED_PREDECESSORS, *s->point->members != '\0' ? s->point->members : s->m.shared.members);
    refuse_survivors(s, s->m.shared.predecessors);
    init_begin_cluster(s);
    if (line_has(&c->line, "new-keys"))
        init_create_keys(&s->m.shared);
    init_choose_k3s(s, *s->m.shared.k3s_token != '\0');
    if (s->k3s.db != NULL)
        ctl_fail(CTL_ERROR, "k3s has a datastore of its own on this host; stop it, and move %s away",
                 s->k3s.server_dir);
    setup_plan_preparation(s);
    setup_plan(s, restore, ctl_text(c, "Restore %s. Any later writes are lost.", point_text(c, s->point)));
    if (text_after(line_text(&c->line, "backup-target"), "s3://") != NULL)
        printf("The members will keep the S3 access key %s; `orlopctl settings set --backup-target URL` changes it.\n",
               shared_get(&s->m.shared, SHARED_SETTING "AWS_ACCESS_KEY_ID"));
    printf("Recovering the cluster with the member %s at %s:\n", s->m.name, s->m.address);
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
