#include "cmd/orlopctl/cluster/releases.h"

#include <ctype.h>

#include "admin/health/report.h"
#include "admin/managed/settings_record.h"
#include "base/value.h"
#include "cmd/orlopctl/host/members.h"

#define PREVIOUS_RELEASE "0.12.0"

static bool is_too_old(const char *release)
{
    return release != NULL && isdigit((unsigned char)*release) && strverscmp(release, PREVIOUS_RELEASE) < 0;
}

/* NULL: the member does not respond. Its peer port would report only to another member. */
static const char *release_of_member(struct setup *s, const struct managed_member *one)
{
    const char *endpoint = managed_url(&s->c->arena, one->address, MANAGED_CLIENT_PORT);
    struct report *report = arena_zalloc(&s->c->arena, sizeof *report);
    struct buf page = {0};
    bool has_report;

    members_authenticate(s->c, &s->m, false);
    has_report = http_get(s->c, endpoint, "/orlop/status", &page) == NULL &&
                 report_decode(bytes_str((const char *)page.data), report);
    buf_deinit(&page);
    return has_report ? report->version : NULL;
}

/* The previous release ignores the shared retention, and would delete the restore points that are older than its own. */
static void require_own_retention(const struct managed *m)
{
    const char *shared = shared_get(&m->shared, SHARED_BACKUP_RETENTION);
    int64_t own_ns = BACKUP_RETENTION_DEFAULT_MS * INT64_C(1000000), shared_ns;

    (void)value_parse_period(variables_get(&m->settings, "ETCD_BACKUP_RETENTION"), &own_ns);
    if (value_parse_period(shared, &shared_ns) == NULL && shared_ns > own_ns)
        ctl_fail(CTL_ERROR,
                 "nothing was changed, because orlop " PREVIOUS_RELEASE " ignores the cluster's backup retention, and "
                 "would delete restore points. First set ETCD_BACKUP_RETENTION=%s in %s",
                 shared, managed_path(m, "member.env"));
}

void releases_refuse_old(struct setup *s, const char *next_release)
{
    if (is_too_old(next_release))
        ctl_fail(CTL_ERROR,
                 "nothing was changed, because orlop %s could misread this member's data. You can go back only to "
                 "%s",
                 next_release, PREVIOUS_RELEASE);
    if (next_release != NULL && strcmp(next_release, PREVIOUS_RELEASE) == 0) {
        require_own_retention(&s->m);
        return;
    }
    MEMBERS_EACH(one, &s->m) {
        const char *release = strcmp(one->name, s->m.name) == 0 ? NULL : release_of_member(s, one);

        if (is_too_old(release))
            ctl_fail(CTL_ERROR,
                     "nothing was changed, because the member %s runs orlop %s, which cannot work beside this release. "
                     "Upgrade every server through each release up to %s first, or stop orlop on all servers, and "
                     "then upgrade each",
                     one->name, release, PREVIOUS_RELEASE);
    }
}
