/* k3s_keys -- makes k3s's `token`, `cred` and `tls` fit data that has replaced the one they belong to.
 *
 * k3s stores its CAs, passwords and encryption keys below /bootstrap, and refuses to start with files that are newer. If
 * `cred` and `tls` are missing, it writes them from there. But if /bootstrap is empty too, it creates new CAs and locks
 * every agent out. So they are moved aside only if a known token opens a /bootstrap that is not empty. None is deleted.
 *
 * A restore or recovery that may change /bootstrap gives SHARED_K3S_REPLACED a new value.
 * K3S_KEYS_FILE has the last such value that this host has
 * dealt with, and a digest of /bootstrap and the files from when they last fitted. That covers the files because a
 * rotation changes both while k3s runs, and a restore then brings back exactly the /bootstrap of the last start.
 *
 * `bootstrap` is the result of store_digests(), or orloputl's fact of that name. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_K3S_KEYS_H
#define ORLOP_CMD_ORLOPCTL_K3S_K3S_KEYS_H

#include "cmd/orlopctl/host/setup.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"

void k3s_keys_note_restore(struct shared_state *state);
void k3s_keys_prepare(struct ctl *c, const struct managed *m, const struct k3s *k); /* before each start of k3s */
void k3s_keys_record(struct ctl *c, const struct managed *m, const struct k3s *k);  /* after one that succeeded */
/* These take effect at the commit. The second ends the program if k3s would lack the old datastore's token. */
void k3s_keys_record_import(struct setup *s, const struct k3s *k, const char *bootstrap);
void k3s_keys_roll_back(struct setup *s, const struct k3s *k);

#endif
