/* backup_notes -- what is known about the base backups of a target, stored there as empty objects (catalog.h), so that
 * it outlives the leader that found it out. The calls that take a target block. */
#ifndef ORLOP_SERVER_BACKUP_NOTES_H
#define ORLOP_SERVER_BACKUP_NOTES_H

#include "server/backup/catalog.h"

uint64_t backup_token_hash(const char *token);
MUST_CHECK err_t backup_note_put(struct backup_target *t, const struct backup_object *note);
MUST_CHECK err_t backup_note_remove(struct backup_target *t, const struct backup_object *note);

/* Sets `trust` of every base backup. */
void backup_notes_apply(struct backup_catalog *c);
/* A verification failed or a CORRUPT alarm was raised, and no verification has succeeded since. */
bool backup_notes_have_doubt(const struct backup_catalog *c);
/* The last entry of the newest verified base backup in this history; UINT64_MAX: there is none. */
uint64_t backup_notes_verified(const struct backup_catalog *c, const struct backup_history *h);
/* Stores this BACKUP_VERIFIED note, and removes the doubts and the older notes of its kind. */
MUST_CHECK err_t backup_notes_settle(struct backup_target *t, const struct backup_object *verified);

#endif
