/* value -- numbers, times and switches as people write them, in the server's settings and on the
 * command lines.
 *
 * They are what Go's strconv and time take, since scripts rely on it: 0x10, 1_000, "1h30m", "T".
 * Each function returns what is wrong, in Go's words, or NULL; on an error `out` is untouched. */
#ifndef ORLOP_BASE_VALUE_H
#define ORLOP_BASE_VALUE_H

#include <stdbool.h>
#include <stdint.h>

const char *value_parse_uint(const char *text, uint64_t max, uint64_t *out);
const char *value_parse_int(const char *text, int64_t *out);
const char *value_parse_bool(const char *text, bool *out);
const char *value_parse_duration(const char *text, int64_t *ns);
/* A duration that may also have days and weeks, for orlop's own settings: 168h, 7d, 1w. */
const char *value_parse_period(const char *text, int64_t *ns);
/* Bytes: 536870912, 512MiB, 512Mi, 1.5GiB. As in Kubernetes, a unit without "i" is decimal: 500M, 500MB. */
const char *value_parse_size(const char *text, int64_t *bytes);

#endif
