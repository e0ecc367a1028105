/* The Downgrade RPC: requests a cluster that etcd members one minor version older can join
 * (docs/etcd/behaviour.md 5.9). The leader does the rest, in node_version.c. */
#include <stdio.h>

#include "base/version.h"
#include "server/rpc/locks/inner.h"

struct wanted {
    Etcdserverpb__DowngradeRequest *q;
    int64_t major, minor; /* of the target version */
};

/* --- versions --------------------------------------------------------------------------------- */

static const char *take_number(const char *text, int64_t *out)
{
    const char *at = text;

    for (*out = 0; *at >= '0' && *at <= '9'; at++)
        if (__builtin_mul_overflow(*out, 10, out) || __builtin_add_overflow(*out, *at - '0', out))
            return NULL;
    return at == text ? NULL : at;
}

/* Dot-separated identifiers of letters, digits and dashes, up to `end`. May be empty. */
static bool are_identifiers(const char *text, const char *end)
{
    static const char letters[] = "-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

    while (text < end) {
        size_t len = strspn(text, letters);

        text += len;
        if (len == 0 || (text < end && (*text != '.' || ++text == end)))
            return false;
    }
    return true;
}

/* After the patch number: -PRERELEASE+BUILD, both optional. */
static bool is_suffix(const char *text)
{
    const char *end = text + strlen(text), *build = strchrnul(text, '+');

    if (text < build && (*text != '-' || !are_identifiers(text + 1, build)))
        return false;
    return build == end || are_identifiers(build + 1, end);
}

/* MAJOR.MINOR, or MAJOR.MINOR.PATCH with an optional semver suffix. */
static bool parse_version(const char *text, int64_t *major, int64_t *minor)
{
    int64_t patch;

    text = take_number(text, major);
    if (text == NULL || *text != '.')
        return false;
    text = take_number(text + 1, minor);
    if (text == NULL || *text == '\0')
        return text != NULL;
    if (*text != '.')
        return false;
    text = take_number(text + 1, &patch);
    return text != NULL && is_suffix(text);
}

/* --- responses -------------------------------------------------------------------------------- */

static void reply(struct grpc_call *call, struct rpc_server *s, struct bytes applied, void *ctx)
{
    Etcdserverpb__DowngradeResponse r = ETCDSERVERPB__DOWNGRADE_RESPONSE__INIT;
    char version[sizeof node_cluster(s->node)->cluster_version];

    (void)applied, (void)ctx;
    snprintf(version, sizeof version, "%s", node_cluster(s->node)->cluster_version);
    if (strrchr(version, '.') != NULL)
        *strrchr(version, '.') = '\0'; /* removes the patch number */
    r.header = rpc_header(call, s);
    r.version = version;
    rpc_reply_pb(call, &r.base);
}

static void set(struct grpc_call *call, struct rpc_server *s, bool enabled, const char *version)
{
    Internalpb__DowngradeInfoSetRequest q = INTERNALPB__DOWNGRADE_INFO_SET_REQUEST__INIT;
    struct inner_write *w = inner_write_new(call, s, reply, NULL);
    struct bytes body;

    q.enabled = enabled;
    q.ver = (char *)(uintptr_t)version;
    body = pb_encode_arena(&q.base, grpc_call_arena(call));
    w->refuse = rpc_finish;
    inner_write_start(w, node_propose(s->node, &w->request, REQUEST_DOWNGRADE_INFO_SET, body, 0, true));
}

/* Needs the current state, so a linearizable read precedes it. */
static enum status check(const struct cluster_info *cluster, const struct wanted *w)
{
    int64_t major, minor;

    if (!parse_version(cluster->cluster_version, &major, &minor))
        return STATUS_DOWNGRADE_NO_VERSION;
    if (w->major != major || w->minor != minor - 1)
        return STATUS_DOWNGRADE_BAD_TARGET;
    if (cluster->downgrade.enabled)
        return STATUS_DOWNGRADE_RUNS;
    /* After a cancelled downgrade the cluster's version stays low until every member has answered. */
    if (!parse_version(ETCD_VERSION, &major, &minor) || w->major != major || w->minor != minor - 1)
        return STATUS_DOWNGRADE_BAD_TARGET;
    return STATUS_OK;
}

static void go_on(struct grpc_call *call, struct rpc_server *s, void *ctx)
{
    const struct wanted *w = ctx;
    enum status status = check(node_cluster(s->node), w);
    char version[sizeof node_cluster(s->node)->downgrade.target];

    if (status != STATUS_OK) {
        rpc_finish(call, status);
    } else if (w->q->action == ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__VALIDATE) {
        reply(call, s, (struct bytes){0}, NULL);
    } else {
        snprintf(version, sizeof version, "%d.%d.0", (int)w->major, (int)w->minor);
        set(call, s, true, version);
    }
}

static void cancel(struct grpc_call *call, struct rpc_server *s, void *ctx)
{
    (void)ctx;
    if (node_cluster(s->node)->downgrade.enabled)
        set(call, s, false, "");
    else
        reply(call, s, (struct bytes){0}, NULL);
}

void maintenance_downgrade(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    struct wanted *w = arena_zalloc(grpc_call_arena(call), sizeof *w);

    w->q = (Etcdserverpb__DowngradeRequest *)rpc_decode(call, &etcdserverpb__downgrade_request__descriptor, message);
    if (w->q == NULL)
        return;
    switch (w->q->action) {
    case ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__CANCEL:
        rpc_read(call, s, false, cancel, NULL);
        break;
    case ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__VALIDATE:
    case ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__ENABLE:
        if (!parse_version(w->q->version, &w->major, &w->minor))
            rpc_finish(call, STATUS_DOWNGRADE_BAD_FORMAT);
        else if (node_cluster(s->node)->cluster_version[0] == '\0')
            rpc_finish(call, STATUS_DOWNGRADE_NO_VERSION);
        else
            rpc_read(call, s, false, go_on, w);
        break;
    default:
        rpc_finish(call, STATUS_DOWNGRADE_BAD_ACTION);
    }
}
