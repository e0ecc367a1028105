#include "server/rpc/services/watch_rights.h"

#include "server/rpc/caller.h"

void watch_rights_init(struct watch_rights *r, struct grpc_call *call, struct watch_stream *stream)
{
    struct rpc_server *s = grpc_call_server_ctx(call);

    *r = (struct watch_rights){.call = call, .stream = stream};
    list_add_tail(&s->watches, &r->link);
}

void watch_rights_deinit(struct watch_rights *r)
{
    list_remove(&r->link);
    stream_user_deinit(&r->user);
}

const char *watch_denial_text(enum status status)
{
    switch (status) {
    case STATUS_OK:
        return NULL;
    case STATUS_AUTH_BAD_TOKEN:
        return "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
    case STATUS_AUTH_OLD_REVISION:
        return "rpc error: code = InvalidArgument desc = etcdserver: revision of auth store is old";
    case STATUS_AUTH_USER_EMPTY:
        return "rpc error: code = InvalidArgument desc = etcdserver: user name is empty";
    default:
        return "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    }
}

/* An empty key means the smallest key, as in the hub. */
static enum status check_range(const struct auth_user *user, struct bytes key, struct bytes end)
{
    if (user == NULL || auth_user_may(user, AUTH_READ, key.len == 0 ? BYTES_LIT("\0") : key, end))
        return STATUS_OK;
    return STATUS_AUTH_DENIED;
}

enum status watch_rights_check(struct watch_rights *r, struct bytes key, struct bytes end)
{
    const struct auth_user *user;
    enum status status = rpc_user(r->call, grpc_call_server_ctx(r->call), &user);

    if (status == STATUS_OK)
        status = check_range(user, key, end);
    if (status == STATUS_OK && user != NULL)
        stream_user_set(&r->user, r->call, user);
    return status;
}

struct review {                   /* of the watchers of one stream */
    const struct auth_user *user; /* NULL: deleted */
    bool must_log_in, has_watchers;
};

static const char *denied(void *ctx, struct bytes key, struct bytes end)
{
    struct review *v = ctx;

    v->has_watchers = true;
    if (v->must_log_in)
        return NULL;
    return watch_denial_text(v->user == NULL ? STATUS_AUTH_DENIED : check_range(v->user, key, end));
}

static void review_stream(struct watch_rights *r, struct rpc_server *s)
{
    struct review v = {0};

    if (r->user.name.len > 0) {
        v.user = auth_state_user(rpc_auth(s), buf_bytes(&r->user.name));
        v.must_log_in = v.user != NULL && stream_user_is_revoked(&r->user, v.user);
    } else { /* it began while authentication was off */
        const enum status status = rpc_user(r->call, s, &v.user);

        v.must_log_in = status != STATUS_OK && status != STATUS_AUTH_DENIED;
        if (v.user != NULL)
            stream_user_set(&r->user, r->call, v.user);
    }
    watch_stream_expel(r->stream, denied, &v);
    if (v.must_log_in && v.has_watchers && !grpc_call_finished(r->call))
        grpc_call_finish(r->call, GRPC_UNAVAILABLE,
                         "orlop: authentication was enabled or the password was changed: log in and resume the watch");
}

void watch_rights_turn(struct rpc_server *s)
{
    const struct auth_state *auth = rpc_auth(s);

    if (auth->revision == s->rights_revision && auth->enabled == s->rights_asked)
        return;
    s->rights_revision = auth->revision;
    s->rights_asked = auth->enabled;
    LIST_EACH_SAFE(it, next, &s->watches) {
        struct watch_rights *r = LIST_ENTRY(it, struct watch_rights, link);
        if (auth->enabled)
            review_stream(r, s);
        else
            stream_user_deinit(&r->user);
    }
}
