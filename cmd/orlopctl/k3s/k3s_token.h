/* k3s_token -- k3s's server token.
 *
 * Its password encrypts k3s's own keys under /bootstrap/HASH, so the data shows which token it needs. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_K3S_TOKEN_H
#define ORLOP_CMD_ORLOPCTL_K3S_K3S_TOKEN_H

#include "cmd/orlopctl/host/setup.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"

enum { K3S_TOKEN_HASH_LEN = 12 }; /* the hexadecimal digits of HASH */

const char *k3s_token_password(const char *token);
const char *k3s_token_key(struct arena *a, const char *token); /* /bootstrap/HASH */
bool k3s_same_password(const char *token, const char *other);
bool k3s_token_is_overridden(const struct k3s *k, const char *token); /* if k3s starts with that one */
/* The present or earlier token that opens one of these bootstrap keys. NULL: none does. */
const char *k3s_token_for(const struct managed *m, const struct k3s *k, const char *keys);
bool k3s_token_replace(struct shared_state *s, const char *token); /* false: it has the same password */
void k3s_token_take(struct ctl *c, struct managed *m);             /* from --k3s-token-file, into m->shared */
void k3s_token_match(struct setup *s, const struct k3s *k, const char *keys); /* to the founder's data */

#endif
