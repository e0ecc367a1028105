#include "cmd/orlopctl/recover/recover.h"

#include <stdio.h>
#include <unistd.h>

#include "base/encoding/printable.h"
#include "base/encoding/text.h"
#include "cmd/orlopctl/cluster/init_recover.h"
#include "cmd/orlopctl/host/local_activity.h"
#include "cmd/orlopctl/k3s/k3s_keys.h"
#include "cmd/orlopctl/probe.h"

enum {
    POLL_MS = 250,
    /* A member may believe in a dead leader for an election timeout, and in a dead link for --raft-read-timeout. */
    SETTLE_MS = 8000,
};

/* This host's member accepts the host's certificate. If it has given no report, it is usually just exiting. */
static bool may_change_soon(const struct ranking *r)
{
    return r->verdict == RANKING_UNSEEN_MEMBER || r->verdict == RANKING_QUORUM_RUNS ||
           (r->verdict == RANKING_UNASKED_MEMBER && r->cause->is_own) ||
           (r->verdict == RANKING_HAS_LEADER && r->running_voters <= r->voters / 2);
}

static void survey_until_settled(struct ctl *c, struct survey *s)
{
    const int64_t until_ms = ctl_now_ms() + SETTLE_MS;

    for (bool last = false, told = false;; usleep(POLL_MS * 1000)) {
        survey_members(c, s);
        if (!ranking_guards(&s->ranking) && s->ranking.member != NULL &&
            s->ranking.member->report.partner == WITNESS_PARTNER_UNKNOWN) {
            if (!told)
                fprintf(stderr, "Watching the witness, to see whether the other server still serves ...\n");
            told = true;
        } else if (last || !may_change_soon(&s->ranking)) {
            return;
        }
        last = ctl_now_ms() >= until_ms;
    }
}

/* A member that leads with the witness's vote may be cut off on its peer port only. `best` sees its pulse only while it
 * can read the witness, so the endpoints are asked too. NULL: nothing shows such a member. */
static const char *lone_leader_refusal(struct ctl *c, const struct survivor *best)
{
    c->seeks_the_dead = true;
    if (best->partner == WITNESS_PARTNER_SERVES)
        return RECOVER_OTHER_SERVES;
    if (best->ran_alone == 0)
        return NULL;
    for (const char **endpoint = ctl_endpoints(c); *endpoint != NULL; endpoint++) {
        struct probe p = {.endpoint = *endpoint};

        probe_status(c, &p, 1);
        if (p.status != NULL && p.status->leader == best->ran_alone)
            return refusal_message(c, CONDITION_RECOVERY_HAS_LONE_LEADER, (struct condition_facts){.name = *endpoint});
    }
    return NULL;
}

static void refuse_if_healing(struct ctl *c, const char *endpoint)
{
    const struct local_activity found = local_activity_find(&c->arena, endpoint);
    const struct installation usual = probe_input(c, NULL, 0).installation;
    const struct installation embedded = {INSTALLED_EMBEDDED, .place = found.data_dir};
    const char *refusal = activity_heal_refusal(
        &c->arena, &found.activity, found.activity.member.installation == INSTALLED_EMBEDDED ? &embedded : &usual);

    if (refusal != NULL)
        ctl_fail(CTL_ERROR, "%s", refusal);
}

/* A member that heals responds on no port, so the survey would take it for lost. */
static void refuse_during_heal(struct ctl *c)
{
    if (line_given(&c->line, "peer-urls")) {
        for (char **url = text_split(&c->arena, line_text(&c->line, "peer-urls"), ","); *url != NULL; url++)
            refuse_if_healing(c, *url);
    } else if (local_is_dialled(c)) {
        stored_refuse_during_heal(c, c->managed);
    } else {
        for (const char **endpoint = ctl_endpoints(c); *endpoint != NULL; endpoint++)
            refuse_if_healing(c, *endpoint);
    }
}

static struct survey *begin_survey(struct ctl *c)
{
    struct survey *s = arena_zalloc(&c->arena, sizeof *s);

    if (local_is_dialled(c) && !line_given(&c->line, "peer-urls"))
        s->host = c->managed;
    if (c->line.arg_count > SURVEY_DIRECTORIES_MAX)
        ctl_fail(CTL_BAD_ARGUMENTS, "recover takes at most %d directories", SURVEY_DIRECTORIES_MAX);
    if (c->line.arg_count > 0 && strstr(c->line.args[0], "://") != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "the arguments of recover are directories; pass peer URLs as --peer-urls");
    if ((c->line.arg_count > 0 || line_given(&c->line, "root")) && !local_is_member(c))
        new_host_refuse(c);
    if (c->line.arg_count > 0 && s->host == NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "recover takes directories only for this host's cluster, so leave out --endpoints "
                                    "and --peer-urls. For another stopped member, run `orloputl recover DIR`");
    s->options.ignores_backup = line_has(&c->line, "ignore-backup");
    if (s->host != NULL)
        s->options.host_backup = stored_backup_of(s->host);
    return s;
}

/* Reading can take minutes, in which servers may return. And stored data may list members that nobody has asked. */
static void survey_stored(struct ctl *c, struct survey *s, void (*add)(struct ctl *c, struct survey *s))
{
    const size_t count = s->source_count;

    if (s->host != NULL && !ranking_guards(&s->ranking))
        add(c, s);
    if (s->source_count > count)
        survey_until_settled(c, s);
    survey_rank(c, s);
}

/* Whether this host's files are a source depends on the state of its member. False: that state has changed meanwhile. */
static bool survey_all_stored(struct ctl *c, struct survey *s)
{
    const struct peer *own = survey_own_peer(s);
    const struct peer before = own != NULL ? *own : (struct peer){0};

    survey_stored(c, s, stored_add_files);
    survey_stored(c, s, stored_add_host_backup);
    return own == NULL || own->state == before.state;
}

/* NULL: it must be repeated. */
static struct survey *survey_all(struct ctl *c)
{
    struct survey *s = begin_survey(c);

    refuse_during_heal(c);
    survey_add_first_peers(c, s);
    survey_until_settled(c, s);
    /* A damaged member that was just starting has had its ports, and may have begun to heal meanwhile. */
    if (!ranking_acts(&s->ranking))
        refuse_during_heal(c);
    if (!survey_all_stored(c, s))
        return NULL;
    if (!ranking_guards(&s->ranking) && source_member_reads_backup(&s->input, s->ranking.member))
        survey_backup_of_member(c, s);
    survey_rank(c, s);
    return s;
}

/* Only the default endpoint was asked, and nothing runs there. */
static bool finds_no_cluster(struct ctl *c, const struct survey *s)
{
    for (const struct peer *p = s->peers; p < s->peers + s->peer_count; p++)
        if (p->state != PEER_DOWN)
            return false;
    return s->host == NULL && !survey_has_given_peers(c) && local_lacks_cluster(c);
}

/* The survivor may have missed a rotation of k3s's keys, which the files of a returning server have. */
static void tell_k3s_servers(struct ctl *c)
{
    struct shared_state state = shared_copy(&c->arena, &c->managed->shared);
    const char *why;

    k3s_keys_note_restore(&state);
    why = managed_store_state(c->managed->dir, &state);
    if (why != NULL)
        fprintf(stderr, "Warning: %s. If k3s does not start, see docs/operate/k3s.md#go-back-across-a-rotation.\n",
                why);
}

static void carry_out(struct ctl *c, const struct survey *s)
{
    const enum ranking_verdict verdict = s->ranking.verdict;

    if (verdict != RANKING_ORDER && line_given(&c->line, "root") && survey_own_peer(s)->state != PEER_DOWN)
        ctl_fail(CTL_ERROR, "%s", refusal_message(c, CONDITION_RECOVERY_NEEDS_STOP, (struct condition_facts){0}));
    if (verdict == RANKING_ORDER) {
        order_recovery(c, s);
    } else if (verdict == RANKING_REBUILD) {
        rebuild_own_member(c, s);
    } else {
        init_found_successor(c, stored_chosen_point(c, s));
        printable_fprintf(stdout, "\nRecovered: %s is a cluster of one, with the data of %s.\n", s->host->name,
                          s->ranking.best->kind == RECOVERY_BACKUP ? "the backup" : s->ranking.best->name);
        return;
    }
    if (s->host != NULL && *s->host->shared.k3s_token != '\0')
        tell_k3s_servers(c);
}

void ctl_recover(struct ctl *c)
{
    struct survey *s;
    const char *refusal;

    while ((s = survey_all(c)) == NULL)
        fprintf(stderr, "The member on this host has started or stopped; asking again ...\n");
    if (finds_no_cluster(c, s))
        new_host_refuse(c);
    plan_print_sources(c, s);
    fflush(stdout);
    refusal = refusal_of(c, s);
    if (refusal == NULL && s->ranking.member != NULL)
        refusal = lone_leader_refusal(c, &s->ranking.member->report);
    if (refusal != NULL)
        ctl_fail(CTL_ERROR, "%s", refusal);
    plan_print(c, s);
    if (s->ranking.verdict != RANKING_FOUND && s->host != NULL && *s->host->shared.k3s_token != '\0')
        puts("Note: " K3S_KEYS_RETURN_NOTE);
    fflush(stdout);
    if (line_has(&c->line, "yes"))
        carry_out(c, s);
    else
        printf("Nothing was changed. To recover, run this again with --yes.\n");
}
