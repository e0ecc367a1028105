#include "cmd/orlopctl/cluster/releases.h"

#include <ctype.h>

#include "admin/health/report.h"
#include "cmd/orlopctl/host/members.h"

#define PREVIOUS_RELEASE "0.14.0"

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

void releases_refuse_old(struct setup *s, const char *next_release)
{
    if (is_too_old(next_release))
        ctl_fail(CTL_ERROR,
                 "nothing was changed, because orlop %s could misread this member's data. You can go back only to "
                 "%s",
                 next_release, PREVIOUS_RELEASE);
    if (next_release != NULL && strcmp(next_release, PREVIOUS_RELEASE) == 0)
        return;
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
