/* How a command ends, and its texts. */
#include "cmd/orlopctl/ctl.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/encoding/printable.h"
#include "base/encoding/text.h"
#include "cmd/orlopctl/fail.h"
#include "proto/reason.h"

/* The last error of a call, which a command may quote in its own. */
static _Thread_local struct {
    enum reason reason;
    char start[128];
} last_error;

const char *ctl_note_error(const char *why)
{
    last_error.reason = reason_of(why);
    snprintf(last_error.start, sizeof last_error.start, "%s", why);
    return why;
}

/* etcd's errors do not say what to do. */
static const char *advice(const char *text)
{
    switch (reason_of(text) ?: strstr(text, last_error.start) != NULL ? last_error.reason : REASON_NONE) {
    case REASON_COMPACTED:
        return "use a newer revision; with --backup-target, `get` and `restore` read the old one from a backup";
    case REASON_PROXY_FAILED:
        return "check HTTPS_PROXY, or add the endpoint to NO_PROXY";
    case REASON_CONNECTION_REFUSED:
        return "check that the member is running, and that --endpoints, ETCDCTL_ENDPOINTS or the saved cluster has its "
               "address";
    case REASON_MEMBER_NOT_FOUND:
        return "`orlopctl member list` shows the IDs";
    case REASON_NOT_A_VOTER:
        return "choose a voting member; `orlopctl member list` shows the IDs";
    case REASON_LEASE_NOT_FOUND:
        return "it may have expired; `orlopctl lease list` shows the current leases";
    case REASON_LOGIN_REQUIRED:
        return "authentication is enabled; log in with --user NAME";
    case REASON_LOGIN_FAILED:
        return "check the user name and password in --user, --password or ORLOPCTL_USER";
    case REASON_PERMISSION_DENIED:
        return "`orlopctl user get NAME --detail` shows a user's permissions";
    case REASON_ROOT_USER_MISSING:
        return "create it with `orlopctl user add root`";
    case REASON_AUTH_DISABLED:
        return "enable it with `orlopctl auth enable`";
    case REASON_INVALID_TOKEN:
        return "the token has expired or belongs to another cluster; get a new one";
    default:
        return NULL;
    }
}

static _Noreturn void fail(enum ctl_exit code, const char *text, const char *more)
{
    fflush(stdout);
    printable_fprintf(stderr, "Error: %s%s%s\n", text, more == NULL ? "" : " -- ", more == NULL ? "" : more);
    exit((int)code);
}

void ctl_fail_explained(enum ctl_exit code, const char *text)
{
    fail(code, text, NULL);
}

void ctl_fail(enum ctl_exit code, const char *format, ...)
{
    char *text = NULL;
    va_list args;

    va_start(args, format);
    if (vasprintf(&text, format, args) < 0)
        abort();
    va_end(args);
    fail(code, text, advice(text));
}

const char *ctl_text(struct ctl *c, const char *format, ...)
{
    const char *text;
    va_list args;

    va_start(args, format);
    text = text_vprintf(&c->arena, format, args);
    va_end(args);
    return text;
}

void ctl_end(struct ctl *c, int code)
{
    orlop_reply_free(c->last_reply);
    orlop_client_free(c->client);
    arena_deinit(&c->arena);
    if (fflush(stdout) != 0 || ferror(stdout))
        ctl_fail(CTL_IO, "cannot write the output: %s", strerror(errno));
    exit(code);
}
