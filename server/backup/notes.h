/* backup_notes -- facts about a backup that are stored in its target (catalog.h), so that they outlive the leader that
 * learned them. The calls that take a target block. */
#ifndef ORLOP_SERVER_BACKUP_NOTES_H
#define ORLOP_SERVER_BACKUP_NOTES_H

#include "server/backup/descent.h"

uint64_t backup_token_hash(const char *token);
MUST_CHECK err_t backup_note_put(struct backup_target *t, const struct backup_object *note);
/* Unless `there` has it: a bucket may keep each version, or forbid a second one. */
MUST_CHECK err_t backup_note_add(struct backup_target *t, const struct backup_catalog *there,
                                 const struct backup_object *note);
/* Uploads again what the history of this base backup needs and was stored before that time, so that no lifecycle rule
 * expires it: the notes of its writer, and the links to earlier writers that still have objects. */
MUST_CHECK err_t backup_notes_renew(struct backup_target *t, const struct backup_catalog *c,
                                    const struct backup_object *copy, uint64_t before_unix_ms);
MUST_CHECK err_t backup_note_remove(struct backup_target *t, const struct backup_object *note);

struct backup_identity {
    uint64_t cluster, writer;
    uint64_t token, owner_token; /* backup_token_hash(), and backup_owner.token */
    struct backup_start start;
    uint64_t applied;
    struct bytes members; /* the voters at that entry, as in --initial-cluster */
};
/* Stores the tokens, members and descent of a writer whose first log segment is in the target. */
MUST_CHECK err_t backup_identity_put(struct backup_target *t, const struct backup_identity *id);
/* The newest member list of a history. ERR_NOT_FOUND: an older release wrote it. */
MUST_CHECK err_t backup_members_get(struct backup_target *t, const struct backup_catalog *c, uint64_t cluster,
                                    uint64_t writer, char *out, size_t out_size);

/* Sets `trust` of every base backup. */
void backup_notes_apply(struct backup_catalog *c);
/* A verification failed or a CORRUPT alarm was raised, and no verification has succeeded since. */
bool backup_notes_have_doubt(const struct backup_catalog *c);
/* The last entry of the newest verified base backup in this history; UINT64_MAX: there is none. */
uint64_t backup_notes_verified(const struct backup_catalog *c, const struct backup_history *h);
/* When that base backup was made, which is just before its verification; 0: there is none. */
uint64_t backup_notes_verified_unix_ms(const struct backup_catalog *c, uint64_t cluster, uint64_t writer);
/* Stores this BACKUP_VERIFIED note, and removes the doubts and the older notes of its kind. */
MUST_CHECK err_t backup_notes_settle(struct backup_target *t, const struct backup_object *verified);

#endif
