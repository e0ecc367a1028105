/* k3s_encryption -- whether k3s's data has the key of `secrets-encryption`.
 *
 * With that setting and data without a key, each server uses the key in its own file, or creates one. It does not store
 * that key, so no backup has it. Removing the setting is a remedy only while no Secret is encrypted.
 *
 * The value below /bootstrap is SALT:BASE64. The decoded bytes are a nonce, and then AES-GCM's ciphertext and tag. The key
 * comes from the token's password. The plain text is a JSON object with a member for each of k3s's files.
 * Nothing is reported about a value that `token` does not open. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_K3S_ENCRYPTION_H
#define ORLOP_CMD_ORLOPCTL_K3S_K3S_ENCRYPTION_H

#include "admin/conditions/condition.h"
#include "cmd/orlopctl/host/call.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"

#define K3S_ENCRYPTION "secrets-encryption"

/* Of the running cluster. `is_restored`: this k3s has not run with that data's keys yet. CONDITION_NONE: all is well, as
 * far as is known. */
struct condition k3s_encryption_fault(struct ctl *c, const struct managed *m, const struct k3s *k, const char *token,
                                      bool is_restored);
/* What to do before k3s starts on the restored `data`, or NULL. If the setting must go, it leaves m->shared. */
const char *k3s_encryption_plan(struct managed *m, const struct k3s *k, const Orloputl__Facts *data, const char *token);
void k3s_encryption_warn_of_rollback(struct ctl *c, const struct k3s *k, const Orloputl__Facts *data,
                                     const char *token);

#endif
