/* orlopctl init --recover --rehearse: restores the backup into an unrelated cluster, and only reads the backup. */
#include "cmd/orlopctl/cluster/init_recover.h"
#include "cmd/orlopctl/cluster/init_sources.h"

#include "cmd/orlopctl/cluster/founding.h"
#include "cmd/orlopctl/cluster/settings.h"
#include "cmd/orlopctl/restore/recovery_file.h"

struct rehearsal {
    struct member_setup member;
    struct point point;
};

static void check(struct setup *s)
{
    static const char *const excluded[] = {"k3s", "witness", "new-keys", "without"};

    for (size_t i = 0; i < ARRAY_LEN(excluded); i++)
        if (line_has(&s->c->line, excluded[i]))
            ctl_fail(CTL_BAD_ARGUMENTS, "--rehearse founds an unrelated cluster without k3s, and takes no --%s",
                     excluded[i]);
    if (s->old != NULL)
        ctl_fail(CTL_ERROR,
                 "this host is the member %s, which a rehearsal would replace; use another machine. If that member is "
                 "an earlier rehearsal, remove it with `orlopctl leave --force`",
                 s->old->name);
    if (local_exists(s->m.backup_dir))
        ctl_fail(CTL_ERROR, "%s holds the backup of a member; rehearse on another machine, or move it away",
                 s->m.backup_dir);
}

/* The data may need the limits of its cluster. */
static void take_limits(struct shared_state *trial, const struct shared_state *source)
{
    SHARED_EACH(e, source, SHARED_DEFAULT)
        shared_set(trial, e->key, e->value);
    SHARED_EACH(e, source, SHARED_SETTING)
        if (strstr(e->key, "_BYTES") != NULL)
            shared_set(trial, e->key, e->value);
}

static void restore(struct setup *s, const struct point *point)
{
    const int64_t began_ms = ctl_now_ms();
    const char *restored = point_stage(s, *point, 0);

    printf("%s. That took %.1f s.\n", restored, (double)(ctl_now_ms() - began_ms) / 1000);
}

static void run_step(void *ctx, int step)
{
    struct rehearsal *r = ctx;

    if (step == STEP_RESTORE)
        restore(r->member.s, &r->point);
    else
        member_setup_run_step(&r->member, step);
}

void rehearse_run(struct ctl *c)
{
    struct rehearsal r = {.member = member_setup_begin(c)};
    struct setup *s = r.member.s;
    struct managed source = s->m;
    struct init_survey survey = {.rehearses = true};
    struct host_plan plan;

    check(s);
    s->is_new = s->founds = r.member.restores = true;
    source.shared = recovery_file_read(c, line_text(&c->line, "recover"));
    settings_drop_corrections(&source.shared);
    settings_take_targets(c, &source.shared);
    if (*source.shared.backup_target == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS, "that cluster keeps its backup on its servers; copy " STATE_DIR "/backup from one, "
                                    "and pass the copy as --backup-target file:///DIR");
    r.point = init_require_point(point_in_backup(c, &source, init_recovery_goal(c), 0));
    init_note_access(s, &r.point);
    founding_create_cluster(s);
    take_limits(&s->m.shared, &source.shared);
    recovery_parts_record(&s->m); /* it needs no such file */
    survey.member = member_setup_survey(&r.member);
    survey.point = point_text(c, &r.point);
    plan = init_plan(&c->arena, &survey);
    printf("Rehearsing a recovery with the member %s at %s. The real cluster and its backup stay as they are:\n",
           s->m.name, s->m.address);
    member_setup_run(&r.member, &plan, run_step, &r);
    puts("Look at the data with `orlopctl get`. To end the rehearsal, run `orlopctl leave --force`, and delete the "
         "directories that it names.");
}
