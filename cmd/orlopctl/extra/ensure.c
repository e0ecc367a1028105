/* member ensure -- adds the members that are missing as learners, for automation that may run more than once. */
#include <stdio.h>

#include "base/encoding/printable.h"
#include "base/url.h"
#include "cmd/orlopctl/commands.h"
#include "proto/reason.h"

enum { PAUSE_MS = 500 };

static bool has_member_at(struct ctl *c, const char *url)
{
    const Etcdserverpb__MemberListResponse *m = ctl_current_members(c, ctl_client(c));

    for (size_t i = 0; i < m->n_members; i++) {
        for (size_t n = 0; n < m->members[i]->n_peerurls; n++) {
            if (strcmp(m->members[i]->peerurls[n], url) == 0)
                return true;
        }
    }
    return false;
}

/* If another client removes members meanwhile, the remaining additions are no longer wanted. */
static void check_still_members(struct ctl *c, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!has_member_at(c, c->line.args[i]))
            ctl_fail(CTL_ERROR, "%s was removed meanwhile; run this command again if you still want all members",
                     c->line.args[i]);
    }
}

/* A cluster takes one learner at a time, and none while a voter is unreachable. */
static void add_learner(struct ctl *c, size_t index)
{
    const char *url = c->line.args[index], *why, *reported = "";

    while (ctl_try(c, orlop_with(orlop_member_add(ctl_client(c), url), ORLOP_LEARNER, 1),
                   &etcdserverpb__member_add_response__descriptor, &why) == NULL) {
        if (reason_of(why) == REASON_PEER_URL_EXISTS || has_member_at(c, url))
            break;
        if (reason_of(why) != REASON_CLUSTER_UNHEALTHY && reason_of(why) != REASON_TOO_MANY_LEARNERS)
            ctl_fail(CTL_ERROR, "cannot add %s: %s; run this command again to continue", url, why);
        if (strcmp(why, reported) != 0)
            printable_fprintf(stderr, "Waiting to add %s: %s\n", url, why);
        reported = why;
        (void)ctl_next(c, NULL, NULL, PAUSE_MS);
        check_still_members(c, index);
    }
    printf("%s was added\n", url);
}

void ctl_member_ensure(struct ctl *c)
{
    struct url parsed;

    if (c->line.arg_count == 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "member ensure needs the peer URL of each member");
    for (size_t i = 0; i < c->line.arg_count; i++) {
        if (!url_parse(c->line.args[i], &parsed) || strchr(c->line.args[i], ',') != NULL)
            ctl_fail(CTL_BAD_ARGUMENTS, "\"%s\" is not one peer URL, such as https://10.0.0.4:2380", c->line.args[i]);
    }
    for (size_t i = 0; i < c->line.arg_count; i++) {
        if (has_member_at(c, c->line.args[i]))
            printf("%s is a member\n", c->line.args[i]);
        else
            add_learner(c, i);
        fflush(stdout);
    }
}
