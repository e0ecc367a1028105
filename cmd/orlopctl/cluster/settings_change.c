/* orlopctl settings set: a change goes through the leader, or without one applies to this host (settings_record.h). */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/orlopctl/cluster/settings.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/restore/recovery_file.h"

enum { ELECTION_WAIT_MS = 15000, EFFECT_WAIT_MS = 120000, POLL_US = 200000 };

struct census {
    size_t count, running, serving;
    const char *serving_members; /* as SHARED_MEMBERS */
    const char *leader_url;      /* NULL: there is none */
    struct managed_message leader;
};

static struct census take_census(struct ctl *c, struct managed *m)
{
    struct census n = {.serving_members = ""};

    MEMBERS_EACH(one, m) {
        const struct member_reply r = members_ask(c, m, one->peer_url, MANAGED_MERGE_PATH);

        if (r.said.verdict == MANAGED_LEFT || r.said.verdict == MANAGED_REPLACED)
            ctl_fail(CTL_ERROR, "nothing was changed: %s. Run this on a member", r.error);
        n.count++;
        n.running += r.error == NULL;
        if (!r.serves)
            continue;
        n.serving++;
        n.serving_members = ctl_text(c, "%s%s=%s,", n.serving_members, one->name, one->peer_url);
        if (r.said.leads) {
            n.leader_url = one->peer_url;
            n.leader = r.said;
        }
    }
    return n;
}

static struct census await_leader(struct ctl *c, struct managed *m)
{
    for (const int64_t until_ms = ctl_now_ms() + ELECTION_WAIT_MS;; usleep(POLL_US)) {
        const struct census n = take_census(c, m);

        if (n.leader_url != NULL || managed_awaits_founder(m) || (n.serving == 0 && 2 * n.running <= n.count))
            return n;
        if (ctl_now_ms() < until_ms)
            continue;
        if (n.serving > 0)
            ctl_fail(CTL_ERROR, "nothing was changed: the leader does not respond to this host; run `orlopctl doctor`");
        return n;
    }
}

static void correct(struct ctl *c, struct managed *m, const struct shared_state *wanted)
{
    if (!shared_agree(&m->shared, wanted, SHARED_BACKUP_KEYS))
        ctl_fail(CTL_ERROR, "nothing was changed: a new key needs a quorum; run `orlopctl doctor`");
    settings_correct(&m->shared, m->name, wanted);
    (void)members_sync(c, m);
    printf("The cluster has no quorum, so the change applies only to %s. Repeat this command when it has one.\n",
           m->name);
}

/* A stored witness takes effect at any restart, so it must not change while the cluster may depend on the old one. */
static void announce_restarts(struct ctl *c, const struct census *n)
{
    const bool pauses = n->serving <= n->count / 2 + 1;

    if ((pauses && n->serving < n->count) || n->leader.has_one_copy)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the members must restart for this, and too few of them are up to date to keep "
                 "a quorum meanwhile. Bring the others back, or remove them with `orlopctl leave NAME`");
    puts(pauses ? "Each member restarts for this. With fewer than three, requests pause for a few seconds each time."
                : "The members restart one at a time.");
    if (pauses && ctl_is_typed() && ctl_can_ask() && !ctl_confirm(c, "Continue?"))
        ctl_fail(CTL_ERROR, "nothing was changed");
}

static void propose(struct ctl *c, struct managed *wanted, const struct census *n, uint64_t base)
{
    const struct member_reply r = members_propose(c, wanted, n->leader_url, base);

    if (r.said.verdict != MANAGED_MERGED)
        ctl_fail(CTL_ERROR, "nothing was changed: %s. Run this again", r.error);
    if (r.error != NULL)
        ctl_fail(CTL_ERROR, "the leader has not confirmed the change: %s. Check `orlopctl settings show`", r.error);
}

/* The next change reads from a quorum, so it builds on this one once a quorum has it. */
static void await_effect(struct ctl *c, struct managed *m, const char *members)
{
    const int64_t until_ms = ctl_now_ms() + EFFECT_WAIT_MS;

    for (const char *late = ""; late != NULL; usleep(POLL_US)) {
        if (ctl_now_ms() >= until_ms)
            ctl_fail(CTL_ERROR, "the settings are stored, but %s does not use them yet; run `orlopctl doctor`", late);
        late = NULL;
        for (const struct managed_member *one = managed_members(&c->arena, members); one->name != NULL; one++) {
            const struct member_reply r = members_ask(c, m, one->peer_url, MANAGED_MERGE_PATH);

            if (*r.said.store_problem != '\0' || *r.said.restart_problem != '\0')
                ctl_fail(CTL_ERROR,
                         "the settings have changed, but %s cannot take them: %s. It does when that is fixed",
                         one->name, *r.said.store_problem != '\0' ? r.said.store_problem : r.said.restart_problem);
            if (!r.is_settled && *managed_member_url(&m->shared, one->name) != '\0')
                late = one->name;
        }
    }
}

static void change(struct ctl *c, const struct managed *m, struct managed *wanted, const struct census *n)
{
    const char *digest = shared_digest(&wanted->shared, SHARED_SETTING);

    if (n->leader_url != NULL &&
        strcmp(settings_restart_digest(&m->shared), settings_restart_digest(&wanted->shared)) != 0)
        announce_restarts(c, n);
    MEMBERS_EACH(one, m)
        if (strcmp(one->name, m->name) != 0 && settings_are_corrected(&m->shared, one->name))
            fprintf(stderr, "Warning: this replaces what was set on %s without a quorum.\n", one->name);
    fflush(stdout);
    settings_stamp(&wanted->shared, n->leader.term, (uint16_t)strtoul(issue_secret(&c->arena, 2), NULL, 16));
    if (n->leader_url != NULL)
        propose(c, wanted, n, settings_serial(&m->shared));
    members_publish(c, wanted);
    await_effect(c, wanted, n->serving_members);
    if (strcmp(digest, shared_digest(&wanted->shared, SHARED_SETTING)) != 0)
        ctl_fail(CTL_ERROR, "the settings were changed again on another member; check `orlopctl settings show`");
    puts(n->serving > 0 ? "The settings are in effect." : "The settings are stored.");
    recovery_file_remind(c, wanted);
}

void ctl_settings_set(struct ctl *c)
{
    const struct line *l = &c->line;
    const bool has_target = line_given(l, "backup-target") || line_given(l, "witness");
    struct managed *m, wanted;
    struct census n;
    const char *why;

    local_expect_arguments(c, 0, 0);
    if (!has_target && !line_has(l, "new-backup-key") && !line_given(l, "backup-delay") &&
        !line_given(l, "backup-retention") && !line_given(l, "k3s-token-file"))
        ctl_fail(CTL_BAD_ARGUMENTS, "there is nothing to set; see `orlopctl settings set --help`");
    m = local_load(c);
    n = await_leader(c, m);
    wanted = *m;
    wanted.shared = settings_effective(&c->arena, &m->shared, m->name);
    settings_take_flags(c, &wanted);
    if (has_target)
        settings_claim_directories(c, &wanted.shared);
    why = !has_target     ? NULL
          : n.running > 0 ? settings_test_on_members(c, &wanted)
                          : managed_test_targets(&wanted.shared, wanted.settings, NULL);
    if (why != NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: %s", why);
    if (n.leader_url != NULL || n.count == 1 || managed_awaits_founder(m))
        change(c, m, &wanted, &n);
    else
        correct(c, m, &wanted.shared);
}
