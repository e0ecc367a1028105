/* auth_change -- applies the replicated requests of the Auth service to an auth state (docs/etcd/behaviour.md 6.4).
 *
 * The functions are pure: equal states and requests give equal states and errors, and errors are checked in etcd's
 * order. On STATUS_OK *out is a new reference to the next state, which is `s` itself if nothing changes. */
#ifndef ORLOP_SERVER_AUTH_AUTH_CHANGE_H
#define ORLOP_SERVER_AUTH_AUTH_CHANGE_H

#include "server/auth/auth_store.h"

enum status auth_change_enable(struct auth_state *s, struct auth_state **out);
enum status auth_change_disable(struct auth_state *s, struct auth_state **out);
/* A password comes as the base64 of its hash. False: `text` is not base64. */
bool auth_decode_hash(struct bytes text, struct arena *arena, ProtobufCBinaryData *out);
enum status auth_change_user_add(struct auth_state *s, const Internalpb__AuthUserAdd *q, struct auth_state **out);
enum status auth_change_user_delete(struct auth_state *s, const Internalpb__AuthNames *q, struct auth_state **out);
enum status auth_change_password(struct auth_state *s, const Internalpb__AuthPasswordChange *q,
                                 struct auth_state **out);
enum status auth_change_user_grant_role(struct auth_state *s, const Internalpb__AuthNames *q, struct auth_state **out);
enum status auth_change_user_revoke_role(struct auth_state *s, const Internalpb__AuthNames *q, struct auth_state **out);
enum status auth_change_role_add(struct auth_state *s, const Internalpb__AuthNames *q, struct auth_state **out);
enum status auth_change_role_delete(struct auth_state *s, const Internalpb__AuthNames *q, struct auth_state **out);
enum status auth_change_role_grant_permission(struct auth_state *s, const Internalpb__AuthPermissionGrant *q,
                                              struct auth_state **out);
enum status auth_change_role_revoke_permission(struct auth_state *s, const Internalpb__AuthPermissionRevoke *q,
                                               struct auth_state **out);

#endif
