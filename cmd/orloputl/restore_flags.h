/* restore_flags -- --raise-to-time and --drop-leases, which `snapshot restore` and `backup restore` share. */
#ifndef ORLOP_CMD_ORLOPUTL_RESTORE_FLAGS_H
#define ORLOP_CMD_ORLOPUTL_RESTORE_FLAGS_H

#include "cmd/orloputl/utl.h"
#include "server/builder/new_member.h"

/* `member_count` is that of the new cluster. */
MUST_CHECK err_t restore_flags_read(struct utl *u, size_t member_count, struct restore_flags *out);
/* After the restore: prints what becomes of the revision, and what --drop-leases did. */
void restore_flags_print(const struct restore_flags *f, uint64_t dropped_keys);

#endif
