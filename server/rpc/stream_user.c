#include "server/rpc/stream_user.h"

#include "server/rpc/caller.h"

void stream_user_deinit(struct stream_user *s)
{
    buf_deinit(&s->name);
    buf_deinit(&s->password_hash);
    *s = (struct stream_user){0};
}

void stream_user_set(struct stream_user *s, const struct grpc_call *call, const struct auth_user *user)
{
    buf_clear(&s->name);
    buf_append_bytes(&s->name, user->item.name);
    buf_clear(&s->password_hash);
    buf_append_bytes(&s->password_hash, pb_bytes(user->m->password));
    s->by_token = rpc_token(call).data != NULL;
}

bool stream_user_is_revoked(const struct stream_user *s, const struct auth_user *user)
{
    return s->by_token && !bytes_eq(buf_bytes(&s->password_hash), pb_bytes(user->m->password));
}
