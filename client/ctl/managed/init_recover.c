/* orlopctl init --recover: founds a cluster from its recovery file and its backup. */
#include "client/ctl/managed/setup.h"

static const char *key_flag(struct setup *s)
{
    return ctl_text(s->c, "--backup-key-file=%s",
                    members_memory_file(s->c, shared_get(&s->m.shared, SHARED_BACKUP_KEYS)));
}

/* Flags that have the same name in orloputl. */
static const char *const restore_flags[] = {"time", "history", "bucket-as-of"};

static const char *passed_on(const struct setup *s, const char *flag)
{
    return line_given(&s->c->line, flag) ? ctl_text(s->c, "--%s=%s", flag, line_text(&s->c->line, flag)) : NULL;
}

/* The recovery file knows only the members of its own time. */
static const char *members_in_backup(struct setup *s)
{
    struct subprocess p = {.words = WORDS(subprocess_sibling(&s->c->arena, "orloputl"), "backup", "members", "--target",
                                          local_backup_target(&s->m), key_flag(s), passed_on(s, "bucket-as-of")),
                           .environment = managed_s3_environment(&s->m.shared)};

    if (!subprocess_run(&s->c->arena, &p))
        ctl_fail(
            CTL_ERROR,
            "cannot read the backup in %s: %s\nA missing key means that a newer recovery file exists. For another "
            "place or other "
            "credentials, pass --backup-target. If someone has changed a versioned bucket, pass --bucket-as-of TIME",
            local_backup_target(&s->m), p.error);
    return p.out;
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
                "without quorum, first run `orlopctl recover` there. To go back to the backup, stop orlop on all "
                "servers",
                one->name, one->address);
    }
}

/* The user orlop may have had another ID on the lost servers. */
static void restore(struct setup *s)
{
    const char *target = local_backup_target(&s->m), *dir = text_after(target, "file://");
    const char *given[ARRAY_LEN(restore_flags)] = {0}, **next = given, *said;

    for (size_t i = 0; i < ARRAY_LEN(restore_flags); i++)
        if ((*next = passed_on(s, restore_flags[i])) != NULL)
            next++;
    /* The lost cluster may have had a recovery of its own that the backup lacks, and with it any bumped revision. */
    said = setup_stage(s, WORDS("backup", "restore", "--target", target, key_flag(s), "--raise-to-time=now", given[0],
                                given[1], given[2]));
    printf("%.*s\n", (int)strcspn(said, "\n"), said);
    if (dir != NULL && s->has_systemd)
        host_try(&(struct subprocess){.words = WORDS("chown", "orlop:", dir)});
}

void init_plan_recovery(struct setup *s)
{
    struct ctl *c = s->c;
    const char *why = managed_read_state(&c->arena, line_text(&c->line, "recover"), &s->m.shared);

    if (why != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s; --recover takes the file that `orlopctl init` or `recovery-file` wrote", why);
    if (s->old != NULL && !shared_agree(&s->m.shared, &s->old->shared, SHARED_CLUSTER_TOKEN))
        ctl_fail(CTL_ERROR, "this host is a member of another cluster than the file's; run `orlopctl leave` first");
    if (s->old != NULL && shared_agree(&s->m.shared, &s->old->shared, SHARED_ID))
        shared_merge(&s->m.shared, &s->old->shared);
    else if (s->old != NULL)
        succession_inherit(&s->m.shared, &s->old->shared);
    settings_take_targets(c, &s->m.shared);
    shared_set(&s->m.settings, "ETCD_BACKUP_LOCAL_DIR", local_path(c, STATE_DIR "/backup"));
    shared_set(&s->m.shared, SHARED_PREDECESSORS, members_in_backup(s));
    refuse_survivors(s, shared_get(&s->m.shared, SHARED_PREDECESSORS));
    init_begin_cluster(s);
    if (line_has(&c->line, "new-keys"))
        init_create_keys(&s->m.shared);
    init_choose_k3s(s, *shared_get(&s->m.shared, SHARED_K3S_TOKEN) != '\0');
    if (s->k3s.db != NULL)
        ctl_fail(CTL_ERROR, "k3s has a datastore of its own on this host; stop it, and move %s away",
                 s->k3s.server_dir);
    setup_plan_preparation(s);
    setup_plan(s, restore, ctl_text(c, "Restore the backup in %s. Later writes are lost.", local_backup_target(&s->m)));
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
