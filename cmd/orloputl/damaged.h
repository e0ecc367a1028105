/* damaged -- opens a stopped member for a command, even if its files are damaged (server/builder/salvage.h). */
#ifndef ORLOP_CMD_ORLOPUTL_DAMAGED_H
#define ORLOP_CMD_ORLOPUTL_DAMAGED_H

#include "cmd/orloputl/member_source.h"
#include "server/builder/salvage.h"

struct damaged {
    struct salvage salvage; /* without `dir`, the member is intact, and `member` is the original */
    struct backup_keys *keys;
    struct member_copy copy; /* zeroed: the directory itself is open */
    bool is_source;          /* the command recovers nothing */
    bool recovers;           /* an intact member of a cluster is compared with its backup */
    bool is_behind;          /* it is intact, and was rebuilt because the backup is ahead */
};

/* As stored_member_open(), with the command's --wal-dir. With --target and --backup-key-file, that backup takes the place
 * of the member's own, and the credentials are those of the environment. */
MUST_CHECK err_t damaged_open(struct utl *u, const char *data_dir, struct damaged *out);
/* The same on a copy, for a plan: it checks the directory and its lock, and changes nothing there. */
MUST_CHECK err_t damaged_open_for_plan(struct utl *u, const char *data_dir, struct damaged *out);
/* The same for a command that only reads a source (member_source.h). `place` is as in struct member_copy. */
MUST_CHECK err_t damaged_open_source(struct utl *u, const struct data_source *source, const char *place,
                                     struct damaged *out);
/* Likewise, but it refuses the damage that a start would find, and names `orloputl export --salvage`. */
MUST_CHECK err_t damaged_open_if_intact(struct utl *u, const struct data_source *source, const char *place,
                                        struct damaged *out);
void damaged_advise_salvage(struct utl *u, const struct data_source *source); /* appends that to the report */
/* For the result of a later read of that member, which it returns. Damage gets the same advice. */
MUST_CHECK err_t damaged_explain_read(struct utl *u, const struct data_source *source, const struct damaged *d,
                                      err_t err);
/* For --end-log, by which orlopctl reads data that no quorum will continue. It works on a copy. With --in-use, a damaged
 * member holds the lock. */
MUST_CHECK err_t damaged_open_copy(struct utl *u, const struct data_source *source, struct damaged *out);
/* Applies the entries of that copy that are not known to be committed. Each was acknowledged, or never answered. */
MUST_CHECK err_t damaged_end_log(struct utl *u, struct damaged *d);
/* Why the backup may have writes that the rebuilt member lacks; NULL: it has none. */
const char *damaged_backup_problem(struct utl *u, const struct salvage *s);
/* What each source reaches, what is kept, and what is lost. */
void damaged_print(struct utl *u, const struct damaged *d);
void damaged_print_sources(const struct damaged *d);
void damaged_print_warnings(FILE *out, const struct salvage *s); /* of what is kept */
void damaged_close(struct damaged *d);

#endif
