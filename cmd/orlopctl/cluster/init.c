/* orlopctl init: founds a cluster, which is empty, or has the data of k3s or of a backup. */
#include "cmd/orlopctl/cluster/provision.h"

#include <errno.h>

#include "base/os/clock.h"
#include "base/os/shell.h"
#include "cmd/orlopctl/cluster/cert_access.h"
#include "cmd/orlopctl/cluster/founding.h"
#include "cmd/orlopctl/cluster/init_from.h"
#include "cmd/orlopctl/cluster/init_recover.h"
#include "cmd/orlopctl/cluster/settings.h"
#include "cmd/orlopctl/cluster/token.h"
#include "cmd/orlopctl/k3s/k3s_quota.h"
#include "cmd/orlopctl/k3s/k3s_token.h"
#include "cmd/orlopctl/k3s/migration.h"
#include "cmd/orlopctl/recover/recover.h"
#include "cmd/orlopctl/restore/recovery_file.h"
#include "server/dir/layout.h"

enum { TOKEN_TTL_S = 86400 };

struct init {
    struct member_setup member;
    struct point point;        /* of a recovery */
    struct init_source source; /* of --from */
};

/* --- a new cluster --- */

static struct member_survey survey_new(struct init *i, const struct provision_file *f)
{
    struct member_setup *ms = &i->member;
    struct setup *s = ms->s;
    struct shared_state *state = &s->m.shared;
    struct member_survey survey;

    founding_create_cluster(s);
    settings_take_targets(s->c, state);
    if (f != NULL)
        founding_take_provision_file(state, f);
    if (member_setup_wants_k3s(ms, f != NULL && f->with_k3s))
        member_setup_take_k3s(ms);
    if (ms->source != NULL)
        k3s_token_match(s, &ms->k3s, i->source.bootstrap);
    survey = member_setup_survey(ms);
    if (ms->with_k3s)
        k3s_quota_announce(s, k3s_brings_data(&ms->k3s));
    printf("Founding a cluster with the member %s at %s:\n", s->m.name, s->m.address);
    return survey;
}

static void create_empty(const struct member_setup *ms)
{
    Orloputl__Member member = setup_stage_member(ms->s);
    struct orloputl u = host_orloputl();

    if (ms->with_k3s)
        k3s_quota_add_rules(ms->s, &member);
    host_require(&u,
                 call_for(&u, (Orloputl__Request){.operation = ORLOPUTL__OPERATION__CREATE, .member = &member}, NULL));
}

/* --- a repeated command --- */

static bool has_lost_only_copy(const struct managed *m)
{
    return strchr(managed_members_with_self(m), ',') == NULL && !local_exists(managed_state_path(m, "staged/data")) &&
           !local_exists(managed_data_path(m, DIR_KV_CURRENT_PATH));
}

static struct member_survey survey_repeat(struct member_setup *ms)
{
    struct setup *s = ms->s;
    struct member_survey survey;
    const char *before = shared_settings_digest(&s->old->shared);

    s->m.shared = shared_copy(s->m.arena, &s->old->shared);
    settings_take_targets(s->c, &s->m.shared);
    if (strcmp(s->m.name, s->old->name) != 0)
        ctl_fail(CTL_ERROR, "this host is already the member %s; run `orlopctl leave` first", s->old->name);
    if (strcmp(before, shared_settings_digest(&s->m.shared)) != 0)
        ctl_fail(CTL_ERROR,
                 "this host is already a member; change the backup target or the witness with `orlopctl settings set`");
    if (has_lost_only_copy(s->old))
        ctl_fail(CTL_ERROR,
                 "this host is the only member of its cluster, and %s has lost its data. Mount its disk, or run "
                 "`orlopctl recover`. To give the cluster up, run `orlopctl leave --force`",
                 s->old->data_dir);
    if (member_setup_wants_k3s(ms, local_exists(local_path(s->c, K3S_UNIT_DROP_IN)))) {
        member_setup_take_k3s(ms);
        cert_access_check_new_k3s(s->c, s->old, true); /* last, because k3s itself may still use such a certificate */
    }
    survey = member_setup_survey(ms);
    if (line_given(&s->c->line, "recover"))
        setup_note(
            s,
            "This recovery is already done, and NOTHING is restored or replaced. To recover again, stop orlop first.");
    if (line_given(&s->c->line, "from"))
        setup_note(
            s, "NOTHING is imported. To replace the cluster's data, run `orlopctl restore --whole-cluster SOURCE`.");
    printf("This host is already the member %s, and keeps its data:\n", s->m.name);
    return survey;
}

/* --- the command --- */

/* It is derived from a key that only members have, so that a repeated command can print the same token. */
static const char *first_secret(const struct shared_state *s)
{
    const char *seed = text_printf(s->arena, "token %s %s", s->id, s->peer_ca_key);

    return text_printf(s->arena, "%.*s", 2 * JOIN_SECRET_BYTES, text_sha256(s->arena, bytes_str(seed)));
}

/* The next server has no orlopctl in its PATH yet, unless this one had. */
static void print_first_token(struct setup *s)
{
    const char *secret = first_secret(&s->m.shared);
    const int64_t until_s = join_token_expiry_s(
        shared_get(&s->m.shared, ctl_text(s->c, SHARED_TOKEN "%s", text_sha256(&s->c->arena, bytes_str(secret)))));

    if (until_s > clock_unix_s())
        printf("To add a server, run this on it before %s. The token is a secret.\n\n  %s\n", local_time(s->c, until_s),
               token_join_command(s->m.arena, token_text(&s->m, secret), program_invocation_name));
    else
        puts("To add a server, run `orlopctl token create`.");
}

static struct init_survey survey_host(struct init *i, const struct provision_file *f)
{
    struct setup *s = i->member.s;
    const struct line *l = &s->c->line;
    struct init_survey v = {.without = line_has(l, "without") ? line_text(l, "without") : NULL};

    if (!s->is_new) {
        v.member = survey_repeat(&i->member);
    } else if (i->member.restores) {
        v.has_stated_loss = i->point.place != NULL;
        v.member = init_survey_recovery(&i->member, &i->point);
        v.point = point_text(s->c, &i->point);
    } else {
        if (line_given(l, "from")) {
            i->source = init_from_survey(s);
            i->member.source = i->source.path;
            v.source = i->source.text;
        }
        v.member = survey_new(i, f);
    }
    v.backup_target = *s->m.shared.backup_target != '\0' ? s->m.shared.backup_target : NULL;
    return v;
}

static void run_step(void *ctx, int step)
{
    struct init *i = ctx;
    struct setup *s = i->member.s;

    switch (step) {
    case STEP_CREATE:
        create_empty(&i->member);
        break;
    case STEP_RESTORE:
        init_stage_recovery(s, &i->point);
        break;
    case STEP_IMPORT_SOURCE:
        init_from_stage(s, &i->source);
        break;
    case STEP_GIVE_UP_ON_SERVERS:
        migration_give_up_on(s);
        break;
    default:
        member_setup_run_step(&i->member, step);
    }
}

/* `planned` is the point of a recovery, or zeroed. */
static void run(struct ctl *c, const struct provision_file *f, struct point planned)
{
    const bool recovers = line_given(&c->line, "recover");
    struct init i = {.point = planned};
    struct init_survey survey;
    struct host_plan plan;
    struct setup *s;

    local_expect_arguments(c, 0, SURVEY_DIRECTORIES_MAX);
    init_from_check_flags(c);
    init_check_recovery_flags(c);
    if (line_has(&c->line, "rehearse")) {
        rehearse_run(c);
        return;
    }
    i.member = member_setup_begin(c);
    s = i.member.s;
    s->founds = s->is_new = s->old == NULL || planned.place != NULL || (recovers && !init_has_recovered(s));
    i.member.restores = s->founds && recovers;
    i.member.frees_leases = i.member.restores && planned.place == NULL; /* after `recover`, other servers may run */
    i.member.writes_recovery_file = s->founds;
    survey = survey_host(&i, f);
    if (s->founds && f == NULL)
        join_token_add(&s->m.shared, first_secret(&s->m.shared), clock_unix_s(), TOKEN_TTL_S);
    plan = init_plan(&c->arena, &survey);
    member_setup_run(&i.member, &plan, run_step, &i);
    if (f == NULL)
        print_first_token(s);
}

void init_run(struct ctl *c, const struct provision_file *f)
{
    run(c, f, (struct point){0});
}

/* A recovery file is a copy of the shared state. */
void init_found_successor(struct ctl *c, struct point point)
{
    static const char *const kept[] = {"yes", "root", "command-timeout", "dial-timeout"};
    const struct line old = c->line;

    c->line = (struct line){.command = program_command("init"), .arena = old.arena};
    for (size_t i = 0; i < ARRAY_LEN(kept); i++)
        if (line_given(&old, kept[i]))
            line_set(&c->line, kept[i], line_text(&old, kept[i]));
    line_set(&c->line, "recover", managed_path(c->managed, "cluster"));
    run(c, NULL, point);
}

void ctl_init(struct ctl *c)
{
    init_run(c, NULL);
}
