/* orlopctl leave: takes this server, or another, out of the cluster. */
#include "cmd/orlopctl/cluster/leave.h"

#include <assert.h>

#include "base/os/shell.h"
#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/service.h"
#include "cmd/orlopctl/k3s/gateway.h"
#include "cmd/orlopctl/k3s/hand_back.h"
#include "cmd/orlopctl/k3s/k3s.h"
#include "cmd/orlopctl/k3s/k3s_elections.h"
#include "cmd/orlopctl/k3s/k3s_keys.h"
#include "cmd/orlopctl/k3s/migration.h"
#include "cmd/orlopctl/restore/recovery_file.h"

/* --- the steps --- */

static void forget_absent(struct setup *s, const char *name)
{
    shared_set(&s->m.shared, ctl_text(s->c, SHARED_ABSENT "%s", name), "");
    server_set_left(&s->m.shared, name);
    members_publish(s->c, &s->m);
}

static void disable_orlop(struct setup *s)
{
    gateway_remove_unit(s);
    host_disable(&s->changes, "orlop");
}

static void start_k3s(struct setup *s)
{
    host_enable(&s->changes, "k3s");
    host_will_start(&s->changes, "k3s", false);
}

static void return_datastore(struct setup *s, const struct k3s *k)
{
    const char *db = ctl_text(s->c, "%s/db", k->server_dir);
    const char *kept = k->db ?: ctl_text(s->c, "%s/" K3S_DB_KEPT, k->server_dir);

    if (strcmp(kept, db) != 0)
        host_move(&s->changes, kept, db);
    host_remove(&s->changes, local_path(s->c, K3S_DROP_IN));
}

static void set_aside(struct setup *s, struct buf *way_back, const char *path)
{
    const char *kept = host_set_aside(&s->changes, path);

    if (kept != NULL)
        buf_printf(way_back, "  mv -T %s %s\n", shell_word(s->m.arena, kept), shell_word(s->m.arena, path));
}

/* Without its old datastore, k3s keeps its drop-in: it would otherwise start an empty cluster on SQLite. */
static const char *set_files_aside(struct setup *s)
{
    static const char *const files[] = {K3S_UNIT_DROP_IN, K3S_FIRST_START_FILE, K3S_KEYS_FILE, ORLOP_DROP_IN,
                                        DATA_DROP_IN};
    struct buf way_back = {0};

    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        host_remove(&s->changes, local_path(s->c, files[i]));
    k3s_elections_remove(s);
    host_remove(&s->changes, managed_state_path(&s->m, "staged"));
    host_remove(&s->changes, managed_state_path(&s->m, MANAGED_RESTORING));
    set_aside(s, &way_back, host_movable_data(s->c, s->m.data_dir));
    set_aside(s, &way_back, s->m.backup_dir);
    set_aside(s, &way_back, s->m.dir);
    if (*s->m.wal_dir != '\0')
        printf("The WAL of the member's data stays in %s.\n", s->m.wal_dir);
    return arena_take_text(s->m.arena, &way_back);
}

void leave_roll_back(struct setup *s)
{
    const struct k3s k3s = k3s_survey(s->c);

    disable_orlop(s);
    return_datastore(s, &k3s);
    set_files_aside(s);
    host_set_aside(&s->changes, local_path(s->c, RECOVERY_FILE));
    start_k3s(s);
    host_commit(&s->changes);
    fputs("The migration was rolled back: k3s's settings and data are as they were before.\n", stderr);
}

void leave_run_step(void *leave, int step)
{
    struct leave *l = leave;
    struct setup *s = l->s;

    switch (step) {
    case STEP_WITHDRAW:
        migration_withdraw(s);
        break;
    case STEP_STAGE_SNAPSHOT:
        hand_back_stage_snapshot(s, &l->k3s);
        break;
    case STEP_REMOVE_MEMBER:
        host_forbid_cancel();
        members_remove(s->c, s->c->client, l->removed_id);
        break;
    case STEP_FORGET_ABSENT:
        forget_absent(s, l->survey.absent);
        break;
    case STEP_FIT_KEYS:
        k3s_keys_roll_back(s, &l->k3s);
        break;
    case STEP_STOP_K3S:
        host_stop("k3s");
        break;
    case STEP_DISABLE_K3S:
        host_disable(&s->changes, "k3s");
        break;
    case STEP_DISABLE_ORLOP:
        disable_orlop(s);
        break;
    case STEP_RETURN_DATASTORE:
        return_datastore(s, &l->k3s);
        break;
    case STEP_FREE_AGENT:
        k3s_unconfigure(s);
        break;
    case STEP_SET_FILES_ASIDE:
        l->way_back = set_files_aside(s);
        break;
    case STEP_STAGE_INSTRUCTIONS:
        hand_back_stage_steps(s, &l->k3s, l->way_back ?: "");
        break;
    case STEP_ENABLE_K3S:
        start_k3s(s);
        break;
    case STEP_COMMIT_DEPARTURE:
        host_commit(&s->changes);
        break;
    default:
        assert(false && "a step of another command");
    }
}

/* --- the survey --- */

struct others { /* the members beside one that leaves */
    size_t count, storing;
    const char *stuck; /* one that serves, but cannot store; NULL: none */
};

static struct others ask_others(struct setup *s, const char *leaver)
{
    struct others o = {0};

    MEMBERS_EACH(one, &s->m) {
        struct member_reply r;

        if (strcmp(one->name, leaver) == 0)
            continue;
        r = members_ask(s->c, &s->m, one->peer_url, MANAGED_MERGE_PATH);
        o.count++;
        o.storing += r.serves && !r.said.cannot_store;
        if (r.said.cannot_store)
            o.stuck = one->name;
    }
    return o;
}

/* The cluster itself checks only that the remaining members are connected. */
static void require_working_disks(struct setup *s, const char *leaver)
{
    const struct others o = ask_others(s, leaver);

    if (o.stuck != NULL && 2 * o.storing <= o.count)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the disk of %s hangs or is full, so there would be no quorum without %s. "
                 "Run `orlopctl doctor`",
                 o.stuck, leaver);
}

/* This host is found by its address: a clone has the name of a member that must stay. */
static void survey_removal(struct leave *l, const char *other)
{
    struct setup *s = l->s;
    const char *endpoints = members_endpoints(&s->m, other == NULL ? NULL : s->m.address);
    const Etcdserverpb__MemberListResponse *list;

    if (*endpoints == '\0')
        ctl_fail(CTL_ERROR, "this is the last member, so the cluster would end; pass --force to do that, --hand-back "
                            "to give today's data to k3s's embedded etcd, or "
                            "--roll-back to return a migrated k3s to its old datastore");
    list = members_list(s->c, members_client(s->c, &s->m, endpoints));
    for (size_t i = 0; i < list->n_members && l->removed_id == 0; i++) {
        const Etcdserverpb__Member *m = list->members[i];

        if (strcmp(m->name, other ?: s->m.name) != 0 || m->n_peerurls == 0)
            continue;
        if (other == NULL && strcmp(m->peerurls[0], setup_peer_url(s)) != 0) {
            printf("The member %s at %s stays: it is not this host.\n", m->name, m->peerurls[0]);
            continue;
        }
        if (!m->islearner)
            require_working_disks(s, m->name);
        l->removed_id = m->id;
        l->survey.removed = m->name;
        l->survey.remaining = list->n_members - 1;
    }
    if (other == NULL || l->removed_id != 0)
        return;
    if (*shared_get(&s->m.shared, ctl_text(s->c, SHARED_ABSENT "%s", other)) != '\0')
        l->survey.absent = other;
    else if (*shared_get(&s->m.shared, ctl_text(s->c, SHARED_SERVER "%s", other)) == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS, "the cluster has no member %s; see `orlopctl member list`", other);
}

static void load(struct setup *s)
{
    s->m = *local_load(s->c);
    (void)members_sync(s->c, &s->m);
}

/* With --force, the others keep counting this member. */
static void note_cost_of_force(struct setup *s)
{
    struct others o;

    if (strcmp(managed_member_url(&s->m.shared, s->m.name), setup_peer_url(s)) != 0)
        return;
    o = ask_others(s, s->m.name);
    if (o.storing == 0 && o.stuck == NULL)
        return;
    if (2 * o.storing <= o.count + 1 && (o.count != 1 || o.stuck != NULL || *s->m.shared.witness == '\0'))
        setup_note(s, "WARNING: the other members will LOSE THEIR QUORUM, and stop serving. To keep the cluster, leave "
                      "out --force.");
    else
        setup_note(
            s,
            ctl_text(s->c,
                     "This member still counts towards the quorum until you run `orlopctl leave %s` on another server.",
                     s->m.name));
}

static void survey_hand_back(struct leave *l)
{
    hand_back_check(l->s, &l->k3s);
    l->survey.etcd_version = hand_back_etcd_version(l->s, &l->k3s);
    l->survey.hand_back_dir = hand_back_path(l->s, &l->k3s, "");
}

static void survey_departure(struct leave *l)
{
    struct setup *s = l->s;
    struct ctl *c = s->c;
    const bool hands_back = line_has(&c->line, "hand-back");
    bool rolls_back;

    load(s);
    l->survey.withdraws = migration_is_pending(&s->m);
    rolls_back = l->survey.rolls_back = l->survey.withdraws || line_has(&c->line, "roll-back");
    if (hands_back && rolls_back)
        ctl_fail(CTL_BAD_ARGUMENTS, "--hand-back works neither with --roll-back, nor before a migration has completed");
    if (!hands_back && line_given(&c->line, "etcd-version"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--etcd-version requires --hand-back");
    if (rolls_back || hands_back || local_exists(local_path(c, K3S_DROP_IN)))
        l->k3s = k3s_survey(c);
    if (rolls_back && l->k3s.db == NULL && !local_exists(ctl_text(c, "%s/" K3S_DB_KEPT, l->k3s.server_dir)))
        ctl_fail(CTL_ERROR, "there is no %s/" K3S_DB_KEPT " to roll back to", l->k3s.server_dir);
    l->survey.fits_keys = rolls_back && !l->survey.withdraws && l->k3s.db == NULL && l->k3s.kept_source != NULL;
    if (hands_back)
        survey_hand_back(l);
    else if (!rolls_back && !line_has(&c->line, "force"))
        survey_removal(l, NULL);
    else if (!rolls_back)
        note_cost_of_force(s);
    if (!s->has_systemd && !hands_back && l->removed_id == 0 && address_listens(setup_peer_url(s)))
        ctl_fail(CTL_ERROR, "the member still runs; stop it first");
}

bool leave_is_done(const struct setup *s)
{
    return s->old == NULL && *local_glob(s->c, MANAGED_DIR ".aside-*") != NULL;
}

static void survey_repeat(struct leave *l)
{
    struct setup *s = l->s;
    const bool rolls_back = line_has(&s->c->line, "roll-back"), hands_back = line_has(&s->c->line, "hand-back");

    if (!rolls_back && !hands_back)
        return;
    l->k3s = k3s_survey(s->c);
    if (!leave_is_done(s) || local_exists(local_path(s->c, K3S_DROP_IN)) || (rolls_back && l->k3s.db == NULL) ||
        (hands_back && !hand_back_is_done(s, &l->k3s)))
        ctl_fail(CTL_BAD_ARGUMENTS, "this host is no member, so it has nothing to return to k3s");
    l->survey.rolls_back = rolls_back;
}

struct leave leave_survey_this_host(struct setup *s)
{
    struct leave l = {.s = s, .survey.who = s->old != NULL ? LEAVE_THIS_HOST : LEAVE_NOBODY};

    if (s->old != NULL)
        survey_departure(&l);
    else
        survey_repeat(&l);
    l.survey.has_systemd = s->has_systemd;
    l.survey.has_only_agent = l.k3s.agent_unit != NULL && !k3s_has_server(&l.k3s);
    l.survey.has_k3s_unit = s->has_systemd && l.k3s.program != NULL && !l.survey.has_only_agent;
    return l;
}

static struct leave survey_other_host(struct setup *s, const char *name)
{
    const struct line *line = &s->c->line;
    struct leave l = {.s = s, .survey.who = LEAVE_OTHER_HOST};

    if (line_has(line, "force") || line_has(line, "roll-back") || line_has(line, "hand-back"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--force, --roll-back and --hand-back apply only to this host");
    load(s);
    survey_removal(&l, name);
    return l;
}

static const char *name_of_leaver(const struct setup *s)
{
    if (s->c->line.arg_count == 1)
        return s->c->line.args[0];
    return leave_is_done(s) ? "This host" : local_load(s->c)->name;
}

void ctl_leave(struct ctl *c)
{
    struct setup *s;
    struct leave l;
    struct host_plan plan;
    const char *name;

    local_expect_arguments(c, 0, 1);
    s = setup_begin(c, SETUP_NEWEST_RELEASE);
    name = name_of_leaver(s);
    if (c->line.arg_count == 0 || strcmp(name, local_load(c)->name) == 0)
        l = leave_survey_this_host(s);
    else
        l = survey_other_host(s, name);
    plan = leave_plan(&c->arena, &l.survey);
    printf(s->old != NULL ? "Taking %s out:\n" : "%s is no longer a member, and its data is already set aside.\n",
           name);
    setup_run(s, &plan, leave_run_step, &l);
    if (line_has(&c->line, "hand-back"))
        hand_back_print_steps(s, &l.k3s);
    else
        printf("%s has left.\n", name);
}
