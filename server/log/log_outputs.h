/* log_outputs -- the outputs that --log-outputs can name: standard streams, the journal and files. Their writes block. */
#ifndef ORLOP_SERVER_LOG_LOG_OUTPUTS_H
#define ORLOP_SERVER_LOG_LOG_OUTPUTS_H

#include "server/log/log.h"
#include "server/log/log_file.h"

/* `rotation` applies to a file, and may be NULL. On error `report` says what is wrong. */
MUST_CHECK err_t log_output_open(const char *name, const struct log_rotation *rotation, char *report,
                                 size_t report_size, struct log_output *out);

#endif
