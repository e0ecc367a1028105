/* log_file -- a log file that starts anew when it has grown too large, or when somebody else has
 * renamed or removed it.
 *
 * The full file is renamed to name-TIME.ext; old ones are compressed and removed as told.
 * Compressing runs on a thread of its own, at most one at a time. For one thread at a time. */
#ifndef ORLOP_SERVER_LOG_LOG_FILE_H
#define ORLOP_SERVER_LOG_LOG_FILE_H

#include "base/bytes.h"
#include "base/err.h"

struct log_file;

struct log_rotation {
    uint64_t bytes_max;    /* 0: never rotate */
    uint32_t age_days_max; /* 0: any age */
    uint32_t backups_max;  /* 0: any number */
    bool local_time, compress;
};

/* Reads --log-rotation-config-json. */
MUST_CHECK err_t log_rotation_parse(const char *json, struct log_rotation *out, char *report, size_t report_size);

/* Missing folders are made. `rotation` may be NULL. Later files get the mode of this one. */
MUST_CHECK err_t log_file_open(const char *path, const struct log_rotation *rotation, char *report, size_t report_size,
                               struct log_file **out);
size_t log_file_write(struct log_file *f, struct bytes line); /* returns the bytes that were written */
void log_file_close(struct log_file *f);                      /* NULL is fine */

#endif
