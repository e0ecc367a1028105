/* migration -- the import of k3s's own datastore. migration.c describes how several servers agree on the first data. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_MIGRATION_H
#define ORLOP_CMD_ORLOPCTL_K3S_MIGRATION_H

#include "cmd/orlopctl/host/setup.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"

bool migration_is_pending(const struct managed *m);
void migration_import(struct setup *s, const struct k3s *k);
void migration_import_snapshot(struct setup *s, const char *file); /* of another store; no other server has a copy */
void migration_give_up_on(struct setup *s);                        /* the servers in --without */
bool migration_is_decidable(const struct managed *m);              /* it is pending, and every server has reported */
void migration_name_founder(struct managed *m);                    /* if so */
/* Likewise, together with the other members. Returns those that it needs and does not reach, or "". */
const char *migration_decide(struct ctl *c, struct managed *m);
/* The revision of the imported data, while only this host has it and k3s could return to its own datastore; else 0. */
int64_t migration_revocable_revision(const struct setup *s, const struct k3s *k);
bool migration_may_have_served(struct setup *s, int64_t imported); /* k3s, since that revision */
const char *migration_awaited(const struct managed *m);
void migration_withdraw(struct setup *s);

#endif
