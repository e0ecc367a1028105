/* zip -- extracts the only file of a zip archive, of any size, as k3s and RKE2 write for a snapshot. */
#ifndef ORLOP_CMD_ORLOPUTL_K3S_ZIP_H
#define ORLOP_CMD_ORLOPUTL_K3S_ZIP_H

#include "cmd/orloputl/utl.h"

#define ZIP_MAGIC "PK\3\4"

/* Writes to the descriptor `out`, with progress, and verifies the CRC. A large file that is no snapshot is refused before
 * any of it is written. */
MUST_CHECK err_t zip_extract(struct utl *u, const char *path, int out);

#endif
