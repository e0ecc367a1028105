/* k3s_keys -- makes k3s's `token`, `cred` and `tls` fit data that has replaced the one they belong to.
 *
 * k3s stores its CAs, passwords and encryption keys below /bootstrap. It overwrites a file that differs from the stored
 * one, but refuses to start if the file is newer. So both directories are copied aside, and those files get a time in
 * 1970. Other files in them may be the owner's, and stay as they are. The token is moved aside, and none is deleted. All
 * this happens only if a known token opens a /bootstrap that is not empty.
 *
 * A restore or recovery that may change /bootstrap gives SHARED_K3S_REPLACED a new value. K3S_KEYS_FILE has the last such
 * value that this host has dealt with, and a digest of /bootstrap and the files from when they last fitted. That covers
 * the files because a rotation changes both while k3s runs, and a restore then brings back exactly the /bootstrap of the
 * last start.
 *
 * `bootstrap` is the result of store_digests(), or orloputl's fact of that name. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_K3S_KEYS_H
#define ORLOP_CMD_ORLOPCTL_K3S_K3S_KEYS_H

#include "admin/conditions/condition.h"
#include "cmd/orlopctl/host/setup.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"

/* For the plan of a restore or a recovery. */
#define K3S_KEYS_RETURN_NOTE                                                                                           \
    "k3s's token, CAs and encryption keys of that time are valid again. If one has leaked, rotate it again "           \
    "(docs/operate/k3s.md#go-back-across-a-rotation)."

void k3s_keys_note_restore(struct shared_state *state);
/* Before each start of k3s. Returns why it must not start, or NULL. */
MUST_CHECK const char *k3s_keys_prepare(struct ctl *c, const struct managed *m, const struct k3s *k);
void k3s_keys_record(struct ctl *c, const struct managed *m, const struct k3s *k); /* after a start that succeeded */
struct condition k3s_keys_fault(struct ctl *c, const struct managed *m, const struct k3s *k); /* of k3s_encryption.h */
/* These take effect at the commit. The second ends the program if k3s would lack the old datastore's token. */
void k3s_keys_record_import(struct setup *s, const struct k3s *k, const char *bootstrap);
void k3s_keys_roll_back(struct setup *s, const struct k3s *k);

#endif
