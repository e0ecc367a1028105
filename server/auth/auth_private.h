/* Shared by auth_store.c (the state) and auth_change.c (the transitions). */
#ifndef ORLOP_SERVER_AUTH_AUTH_PRIVATE_H
#define ORLOP_SERVER_AUTH_AUTH_PRIVATE_H

#include "server/auth/auth_store.h"

/* Returns one reference. NULL: the row cannot be decoded. */
struct auth_role *auth_role_new(struct bytes row);
/* Resolves the user's permissions from `roles`. */
struct auth_user *auth_user_new(struct bytes row, uint64_t password_since, const struct auth_set *roles);
/* A private, mutable copy that shares all users and roles with `s`. */
struct auth_state *auth_state_copy(const struct auth_state *s);

#define AUTH_ROOT "root" /* the user, and the role */

#endif
