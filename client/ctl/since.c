/* since -- revisions by the time of day. etcd keeps no times; a member of orlop notes them
 * (server/revision_times.h). */
#include <inttypes.h>
#include <stdio.h>

#include "base/moment.h"
#include "base/value.h"
#include "client/ctl/commands.h"
#include "client/ctl/http.h"

/* What this member says of it. 0: nothing, -1: there is no answer; `why` says the reason. */
static int64_t ask(struct ctl *c, const char *endpoint, const char *path, char *why, size_t why_size)
{
    struct buf page = {0};
    const char *trouble = http_get(c, endpoint, path, &page);
    int64_t revision = 0;

    if (trouble != NULL)
        snprintf(why, why_size, "cannot read %s of %s: %s", path, endpoint, trouble);
    else if (sscanf((const char *)page.data, "{\"revision\":%" SCNd64 "}", &revision) != 1)
        snprintf(why, why_size, "this server keeps no times (only orlop does); use a revision");
    else if (revision == 0)
        snprintf(why, why_size,
                 "this member does not know its revision then: it was started later, or it is too long "
                 "ago; use a revision");
    buf_deinit(&page);
    return trouble != NULL ? -1 : revision;
}

int64_t ctl_revision_now(struct ctl *c)
{
    struct orlop_request *r = orlop_get(ctl_client(c), orlop_str("health"));
    struct orlop_reply *reply = orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    int64_t revision;

    if (orlop_code(reply) == ORLOP_PERMISSION_DENIED) { /* what the member has will do */
        orlop_reply_free(reply);
        reply = orlop_call(orlop_with(orlop_status(ctl_client(c)), ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    }
    if (orlop_code(reply) != ORLOP_OK)
        ctl_fail(CTL_ERROR, "%s", orlop_text(reply));
    revision = orlop_number(reply, ORLOP_HEADER_REVISION);
    orlop_reply_free(reply);
    return revision;
}

/* The newest revision that the store had when that moment began, or a few seconds before; never one of later. */
static int64_t revision_then(struct ctl *c, const char *text)
{
    const char **endpoint = ctl_endpoints(c);
    const uint64_t now_ms = moment_now_ms();
    struct moment since;
    char path[64], why[256];
    int64_t revision = 0;

    if (moment_parse(text, now_ms, &since, why, sizeof why) != OK)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s", why);
    if (since.from_ms == now_ms)
        return ctl_revision_now(c);
    snprintf(path, sizeof path, "/orlop/revision?time=%" PRIu64, since.from_ms / 1000);
    for (; *endpoint != NULL && revision <= 0; endpoint++)
        revision = ask(c, *endpoint, path, why, sizeof why);
    if (revision <= 0)
        ctl_fail(revision < 0 ? CTL_BAD_CONNECTION : CTL_ERROR, "%s", why);
    return revision;
}

int64_t ctl_revision_since(struct ctl *c, const char *text)
{
    return revision_then(c, text) + 1;
}

int64_t ctl_revision_of(struct ctl *c, const char *text)
{
    int64_t revision;

    return *text == '\0' ? 0 : value_parse_int(text, &revision) == NULL ? revision : revision_then(c, text);
}

int64_t ctl_revision(struct ctl *c, const struct line *l, const char *flag)
{
    return ctl_revision_of(c, line_text(l, flag));
}
