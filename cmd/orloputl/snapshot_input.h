/* snapshot_input -- what the commands share for a file that is given as a snapshot. */
#ifndef ORLOP_CMD_ORLOPUTL_SNAPSHOT_INPUT_H
#define ORLOP_CMD_ORLOPUTL_SNAPSHOT_INPUT_H

#include "admin/managed/data_source.h"
#include "cmd/orloputl/utl.h"
#include "storage/disk/disk.h"

struct snapshot_input { /* zeroed: none */
    const char *path;   /* as it was given */
    struct disk *disk;  /* on which that leads to the file, or to what was extracted from it in $TMPDIR */
    struct output_file extracted;
};

/* Refuses a directory. Close it also after an error. */
MUST_CHECK err_t snapshot_input_open(struct utl *u, const char *given, struct snapshot_input *out);
void snapshot_input_close(struct snapshot_input *in);
bool snapshot_input_has_hash(const struct snapshot_input *in); /* a copy of etcd's database has none */
/* Compares the file with the SHA-256 at its end, with progress. */
MUST_CHECK err_t snapshot_input_check_hash(struct utl *u, struct disk *d, const char *path);

#endif
