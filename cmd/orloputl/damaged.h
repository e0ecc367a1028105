/* damaged -- opens a stopped member for a command, even if its files are damaged (server/builder/salvage.h). */
#ifndef ORLOP_CMD_ORLOPUTL_DAMAGED_H
#define ORLOP_CMD_ORLOPUTL_DAMAGED_H

#include "cmd/orloputl/member_source.h"
#include "server/builder/salvage.h"

enum damaged_use {
    DAMAGED_RECOVER, /* the directory itself. An intact member of a cluster is compared with its backup */
    DAMAGED_PLAN,    /* the same on a copy, which checks the directory and its lock, and changes nothing there */
    DAMAGED_SALVAGE, /* a copy, for a command that only reads a source (member_source.h) */
    DAMAGED_READ,    /* likewise, but it refuses the damage that a start would find, and names `export --salvage` */
    /* A copy of data that no quorum will continue, with all of its WAL. */
    DAMAGED_END_LOG,
};

struct damaged {
    enum damaged_use use;
    struct salvage salvage; /* without `dir`, the member is intact, and `member` is the original */
    struct backup_keys *keys;
    struct member_copy copy; /* zeroed: the directory itself is open */
    bool is_source;          /* the command recovers nothing */
    bool is_behind;          /* it is intact, and was rebuilt because the backup is ahead */
};

/* As stored_member_open(), with the command's --wal-dir. A target in u->backup takes the place
 * of the member's own, and the credentials are those of the environment. `place` is as in struct member_copy. */
MUST_CHECK err_t damaged_open(struct utl *u, const struct data_source *source, enum damaged_use use, const char *place,
                              struct damaged *out);
void damaged_advise_salvage(struct utl *u, const struct data_source *source); /* appends that command to the report */
/* For the result of a later read of a DAMAGED_READ member, which it returns. Damage gets the same advice. */
MUST_CHECK err_t damaged_explain_read(struct utl *u, const struct data_source *source, err_t err);
/* Applies the entries of a DAMAGED_END_LOG copy that are not known to be committed. Each was acknowledged, or never answered. */
MUST_CHECK err_t damaged_end_log(struct utl *u, struct damaged *d);
/* Why the backup may have writes that the rebuilt member lacks; NULL: it has none. */
const char *damaged_backup_problem(struct utl *u, const struct salvage *s);
/* What each source reaches, what is kept, and what is lost. */
void damaged_print(struct utl *u, const struct damaged *d);
void damaged_print_sources(const struct damaged *d);
void damaged_print_warnings(FILE *out, const struct salvage *s); /* of what is kept */
void damaged_close(struct damaged *d);

#endif
