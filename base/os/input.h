/* input -- reads a descriptor up to a limit, whole or line by line.
 *
 * Input from outside may be endless, so each read names its limit, and the reader never holds more than one read beyond
 * it. A failure is never taken for the end. errno then says why: EFBIG is the limit, ENOMEM a lack of memory below it,
 * and EINTR a signal that the program catches. A zeroed struct reads standard input. */
#ifndef ORLOP_BASE_OS_INPUT_H
#define ORLOP_BASE_OS_INPUT_H

#include "base/bytes.h"
#include "base/err.h"

struct input {
    int fd;           /* borrowed */
    bool never_waits; /* input_line() returns INPUT_LATER where it would block */
    uint64_t taken;   /* bytes that were returned, with their line ends */
    uint64_t lines;   /* lines that were returned */
    uint8_t *data;    /* from `at` to `len` is what was read and not yet returned */
    size_t at, len, cap;
    size_t searched; /* bytes after `at` that hold no line end */
};

enum input_result { INPUT_LINE, INPUT_END, INPUT_LATER, INPUT_FAILED };

/* The next line, without its LF or CR LF, and the first one without a byte-order mark. The last line needs no line end.
 * A zero byte follows the line, which is borrowed until the next call. */
MUST_CHECK enum input_result input_line(struct input *in, size_t bytes_max, struct bytes *line);
/* All that is left, unchanged. A zero byte follows it, and it is borrowed until the next call. */
MUST_CHECK bool input_rest(struct input *in, size_t bytes_max, struct bytes *rest);
/* Forgets what was read, and leaves the descriptor open. Keeps errno. */
void input_deinit(struct input *in);

#endif
