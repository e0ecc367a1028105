#include "cmd/orlopctl/recover/recover.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/host/local_activity.h"
#include "cmd/orlopctl/http.h"
#include "cmd/orlopctl/probe.h"
#include "cmd/orlopctl/restore/own_data.h"

enum {
    POLL_MS = 250,
    /* A member may believe in a dead leader for an election timeout, and in a dead link for --raft-read-timeout. */
    SETTLE_MS = 8000,
    GONE_MS = 30000,
    PROGRESS_MS = 10000,
};

static bool may_change_soon(const struct ranking *r)
{
    return r->verdict == RANKING_UNSEEN_MEMBER || r->verdict == RANKING_QUORUM_RUNS ||
           (r->verdict == RANKING_HAS_LEADER && r->running_voters <= r->voters / 2);
}

static void survey_until_settled(struct ctl *c, struct survey *s)
{
    const char **urls = survey_first_urls(c);
    const int64_t until_ms = ctl_now_ms() + SETTLE_MS;

    for (bool last = false, told = false;; usleep(POLL_MS * 1000)) {
        survey_members(c, urls, s);
        if (s->ranking.verdict == RANKING_RECOVER && s->ranking.best->partner == WITNESS_PARTNER_UNKNOWN) {
            if (!told)
                fprintf(stderr, "Watching the witness, to see whether the other server still serves ...\n");
            told = true;
        } else if (last || !may_change_soon(&s->ranking)) {
            return;
        }
        last = ctl_now_ms() >= until_ms;
    }
}

/* A member that leads with the witness's vote may be cut off on its peer port only. Release 0.4.0 has no pulse,
 * so the endpoints are asked too. NULL: nothing shows such a member. */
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
            return plan_message(c, CONDITION_RECOVERY_HAS_LONE_LEADER, (struct condition_facts){.name = *endpoint});
    }
    return NULL;
}

/* Without a response the member may have taken the order, so only a refusal ends the command. */
static void send_order(struct ctl *c, const struct peer *p, const struct recover_order *order)
{
    struct buf body = {0}, page = {0};
    struct http_request request = {.path = RECOVER_PATH, .to_peer_url = true};
    struct http_facts facts;

    recover_order_encode(order, &body);
    buf_append_byte(&body, 0);
    request.body = (const char *)body.data;
    if (http_send(c, p->url, &request, &page, &facts) == NULL && facts.status != 202)
        ctl_fail(CTL_ERROR, "%s refused, and nothing was changed: %s", p->name, survey_first_line(c, &page));
    buf_deinit(&body);
    buf_deinit(&page);
}

/* A member that is busy with the recovery keeps its port open, and does not respond. */
static struct survivor await_outcome(struct ctl *c, struct peer p, uint64_t attempt)
{
    int64_t alive_ms = ctl_now_ms(), told_ms = alive_ms;

    for (;; usleep(POLL_MS * 1000)) {
        const int64_t asked_ms = ctl_now_ms();
        struct survivor now;

        survey_ask(c, &p, &now);
        if (p.state == PEER_SURVIVOR && now.attempt == attempt && (now.leader != 0 || *now.attempt_error != '\0'))
            return now;
        if (p.state == PEER_DOWN && ctl_now_ms() - asked_ms >= ctl_timeout_ms(c))
            alive_ms = ctl_now_ms();
        if (ctl_now_ms() - alive_ms >= GONE_MS)
            ctl_fail(CTL_ERROR,
                     "%s has not confirmed the recovery. Read its log, make sure that it runs, and run this "
                     "again: that is safe",
                     p.name);
        if (ctl_now_ms() - told_ms >= PROGRESS_MS) {
            fprintf(stderr, "Waiting for %s ...\n", p.name);
            told_ms = ctl_now_ms();
        }
    }
}

static void carry_out(struct ctl *c, const struct survey *s)
{
    const struct survivor *best = s->ranking.best;
    const struct peer *p = survey_peer(s, best);
    const struct recover_order order = {.attempt = clock_unix_ms() << 16 | (uint16_t)getpid(),
                                        .id = best->id,
                                        .cluster_id = best->cluster_id,
                                        .end = best->end,
                                        .backup = survey_backup_is_newest(s) ? s->backup.end : (struct log_end){0}};
    struct survivor now;

    send_order(c, p, &order);
    now = await_outcome(c, *p, order.attempt);
    if (*now.attempt_error != '\0')
        ctl_fail(CTL_ERROR, "%s could not recover, and is still a member of the old cluster: %s. %s", p->name,
                 now.attempt_error,
                 order.backup.index == 0
                     ? "Run this again"
                     : "Restore the backup with `orloputl backup restore`, or pass --ignore-backup");
    printf("Recovered: %s is a cluster of one, at revision %" PRId64 ".\n", p->name, now.end.revision);
    plan_print_next_steps(s, c->managed != NULL);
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
        own_data_refuse_during_heal(c, c->managed);
    } else {
        for (const char **endpoint = ctl_endpoints(c); *endpoint != NULL; endpoint++)
            refuse_if_healing(c, *endpoint);
    }
}

static bool recovers_single_server(struct ctl *c)
{
    refuse_during_heal(c);
    if (!single_server_is_down(c))
        return false;
    single_server_recover(c);
    return true;
}

void ctl_recover(struct ctl *c)
{
    struct survey *s = arena_alloc(&c->arena, sizeof *s);
    const char *refusal;

    if (c->line.arg_count > 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "recover takes no arguments; pass peer URLs as --peer-urls");
    if (recovers_single_server(c))
        return;
    survey_until_settled(c, s);
    /* A damaged member that was just starting has had its ports, and has failed or begun to heal meanwhile. */
    if (plan_refusal(c, s) != NULL && recovers_single_server(c))
        return;
    if (plan_refusal(c, s) == NULL)
        survey_backup(c, s);
    plan_print_survivors(c, s);
    fflush(stdout);
    refusal = plan_refusal(c, s) ?: lone_leader_refusal(c, s->ranking.best);
    if (refusal != NULL)
        ctl_fail(CTL_ERROR, "%s", refusal);
    plan_print(c, s);
    fflush(stdout);
    if (line_has(&c->line, "yes"))
        carry_out(c, s);
    else
        printf("Nothing was changed. To recover, run this again with --yes.\n");
}
