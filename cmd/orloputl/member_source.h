/* member_source -- reads a stopped member, or one that was kept, without changing a byte of it.
 *
 * Its directory is locked for reading, so no member starts on it meanwhile. The WAL is replayed in a copy
 * (member_copy.h), as far as it is known to be committed. damaged.h also takes a damaged member. */
#ifndef ORLOP_CMD_ORLOPUTL_MEMBER_SOURCE_H
#define ORLOP_CMD_ORLOPUTL_MEMBER_SOURCE_H

#include "cmd/orloputl/member_copy.h"
#include "server/builder/stored_member.h"

/* data_source_find(), for a command that takes no file. `for_files` says what to do with one. */
MUST_CHECK err_t member_source_find(struct utl *u, const char *given, const char *for_files, struct data_source *out);
/* For reading only, with the command's --wal-dir. */
struct data_dir_options member_source_options(struct utl *u, const struct data_source *source);
const char *member_source_wal_flag(struct utl *u); /* that flag for an advised command, after a space; or "" */
/* Fails unless `dir`, opened with those options, holds a member that orlop can read. */
MUST_CHECK err_t member_source_check(struct utl *u, const struct data_source *source, const struct data_dir *dir);
/* Whether the local backup shows that the opened member lacks writes (member_backup.h). */
bool member_source_has_lost_end(struct utl *u, const struct data_source *source, const struct stored_member *m);
/* The same, with a warning. */
bool member_source_warn_of_lost_end(struct utl *u, const struct data_source *source, const struct stored_member *m);
/* The same, and also if the WAL has entries that the member has not applied. */
bool member_source_warn_if_short(struct utl *u, const struct data_source *source, const struct stored_member *m);

#endif
