/* format_file -- member/orlop.format, which says what a program must know to open a data directory.
 *
 * It holds "version N" and three sets of feature bits in hex. An unknown compatible bit is ignored, an unknown read-only bit
 * means that only readers may open the directory, an unknown incompatible bit that nobody may.
 *
 * Invariant: the version is at least the format of the database in use, and of a received one that the WAL refers to. */
#ifndef ORLOP_STORAGE_FORMAT_FORMAT_FILE_H
#define ORLOP_STORAGE_FORMAT_FORMAT_FILE_H

#include "storage/disk/disk.h"

#define FORMAT_FILE_PATH "member/orlop.format"

enum {
    /* A compatible bit: the directory may change to format 2 without a flag. New directories have it. Those of earlier
     * releases lack it, so that an upgrade can be rolled back. */
    FORMAT_FILE_AUTO_UPGRADE = 1,
};

struct format_file {
    unsigned version;
    uint64_t compatible;
};

/* The disk's root is the data directory, and `data_dir` its name for the report. ERR_NOT_FOUND leaves `report` alone.
 * ERR_VERSION: it belongs to a newer program. */
MUST_CHECK err_t format_file_read(struct disk *d, const char *data_dir, char *report, size_t report_size,
                                  struct format_file *out);
/* Atomic. The caller syncs the directory. */
MUST_CHECK err_t format_file_write(struct disk *d, struct format_file f);

#endif
