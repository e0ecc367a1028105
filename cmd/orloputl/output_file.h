/* output_file -- a file that is written as NAME.part, and renamed when it is complete.
 *
 * Missing parent directories are created. A NAME.part that a killed run left is deleted, unless another process has
 * locked it, it holds a path of the command line, or it is a directory where a file is expected or the reverse. A data
 * directory is built by new_member.h instead. */
#ifndef ORLOP_CMD_ORLOPUTL_OUTPUT_FILE_H
#define ORLOP_CMD_ORLOPUTL_OUTPUT_FILE_H

#include "cmd/orloputl/utl.h"

struct output_file { /* zeroed: none */
    char *part;      /* where to write */
    char *path, *parent;
    size_t parent_existed; /* for folders_unmake() */
    int fd;                /* of `part`, locked */
    bool committed;
};

/* `path` must not exist. */
MUST_CHECK err_t output_file_begin(struct utl *u, const char *path, struct output_file *out);
/* A scratch directory, which is never committed. */
MUST_CHECK err_t output_dir_begin(struct utl *u, const char *path, struct output_file *out);
/* A name for it in scratch_dir(). Also removes what killed runs of this user have left there, which may hold Secrets. */
const char *utl_scratch_path(struct utl *u);
/* A name for a scratch database beside that file, so that no other disk needs space. RocksDB insists on syncing its
 * directory, so on a share that cannot do that, it is utl_scratch_path(). */
const char *output_scratch_path(struct utl *u, const struct output_file *f, const char *suffix);
/* Renames it durably. The caller has synced the contents. */
MUST_CHECK err_t output_file_commit(struct utl *u, struct output_file *f);
void output_file_deinit(struct output_file *f); /* deletes what was not committed */

#endif
