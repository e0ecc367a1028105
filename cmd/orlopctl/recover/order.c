/* Orders a running member to become a cluster of one (server/drivers/peers/server_recover.h). */
#include "cmd/orlopctl/recover/recover.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/encoding/printable.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/http.h"

enum { POLL_MS = 250, GONE_MS = 30000, PROGRESS_MS = 10000 };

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

        if (survey_ask(c, &p, &now) && now.attempt == attempt && (now.leader != 0 || *now.attempt_error != '\0'))
            return now;
        if (p.state == PEER_DOWN && ctl_now_ms() - asked_ms >= ctl_timeout_ms(c))
            alive_ms = ctl_now_ms();
        if (ctl_now_ms() - alive_ms >= GONE_MS)
            ctl_fail(CTL_ERROR,
                     "%s has not confirmed the recovery. Read its log, make sure that it runs, and run this "
                     "again: that is safe",
                     p.name);
        if (ctl_now_ms() - told_ms >= PROGRESS_MS) {
            printable_fprintf(stderr, "Waiting for %s ...\n", p.name);
            told_ms = ctl_now_ms();
        }
    }
}

void order_recovery(struct ctl *c, const struct survey *s)
{
    const struct ranking *r = &s->ranking;
    const struct survivor *member = &r->member->report;
    const struct peer *p = r->member->origin;
    const struct recover_order order = {.attempt = clock_unix_ms() << 16 | (uint16_t)getpid(),
                                        .id = member->id,
                                        .cluster_id = member->cluster_id,
                                        .end = member->end,
                                        .backup = r->best != r->member ? r->best->report.end : (struct log_end){0}};
    struct survivor now;

    send_order(c, p, &order);
    now = await_outcome(c, *p, order.attempt);
    if (*now.attempt_error != '\0')
        ctl_fail(CTL_ERROR, "%s could not recover, and is still a member of the old cluster: %s. %s", p->name,
                 now.attempt_error,
                 order.backup.index == 0 ? "Run this again"
                 : s->host != NULL ? "Run this again on that server, for a plan that takes the backup alone"
                                   : "Restore the backup with `orloputl backup restore`, or pass --ignore-backup");
    printable_fprintf(stdout, "Recovered: %s is a cluster of one, at revision %" PRId64 ".\n", p->name,
                      now.end.revision);
    plan_print_next_steps(s, c->managed != NULL);
}
