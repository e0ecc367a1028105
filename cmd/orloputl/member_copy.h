/* member_copy -- a scratch copy of a member and its WAL, because opening a member writes to its files.
 *
 * The original is only read, so it may be on a read-only mount. A block that the disk cannot read is corrupt in the copy.
 * An open never changes a table file, or a WAL segment other than the last, so those need not take space:
 *
 *                         table files                    earlier segments   the original
 *   member_copy_link()    symbolic links                 symbolic links     stays locked
 *   member_copy_make()    hard links, or else copies     copies             may be in use */
#ifndef ORLOP_CMD_ORLOPUTL_MEMBER_COPY_H
#define ORLOP_CMD_ORLOPUTL_MEMBER_COPY_H

#include "admin/managed/data_source.h"
#include "cmd/orloputl/utl.h"
#include "server/dir/data_dir.h"

struct member_copy {         /* starts zeroed, but for the fields that the caller sets; texts are in the task's arena */
    const char *place;       /* may be set by the caller: the name for the scratch directory, in place of $TMPDIR */
    struct data_dir *locked; /* set by the caller of member_copy_link(): the original, which the copy takes */

    struct output_file scratch;
    const char *data_dir, *wal_dir; /* `wal_dir` "": the WAL is inside */
    const char *original, *original_member, *original_wal;
};

/* Remove the copy also after an error of these two. */
MUST_CHECK err_t member_copy_link(struct utl *u, const struct data_source *source, struct member_copy *c);
/* `wal_dir` "": the member knows where its WAL is. Unless it `is_in_use`, a locked directory is refused. */
MUST_CHECK err_t member_copy_make(struct utl *u, const struct data_source *source, const char *wal_dir, bool is_in_use,
                                  struct member_copy *c);
struct data_dir_options member_copy_options(const struct member_copy *c); /* to open it under the original's name */
/* For an error in the use of the copy: a lack of space is that of the scratch directory. */
void member_copy_explain(struct utl *u, const struct member_copy *c, err_t err);
void member_copy_remove(struct member_copy *c);

/* The separate WAL of the member whose files are in `member`. "": it is inside, or lost, which prints a warning. */
const char *member_copy_find_wal(struct utl *u, const char *member);
/* Refuses a data directory in the middle of a replacement, which only an open for writing completes. */
MUST_CHECK err_t member_copy_check_settled(struct utl *u, const struct data_source *source);

#endif
