#include "cmd/orlopctl/input.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/encoding/text.h"
#include "cmd/orlopctl/ctl.h"

enum { ANSWER_BYTES_MAX = 1 << 20 }; /* of a password, a token or an answer to a question */

struct input *ctl_stdin(void)
{
    static struct input in;

    return &in;
}

static _Noreturn void fail_line(const struct input *in, const char *name, size_t bytes_max)
{
    if (errno == EFBIG)
        ctl_fail(CTL_BAD_INPUT,
                 "%s, line %" PRIu64 ": the line is longer than %zu MiB; check that this is the right input", name,
                 in->lines + 1, bytes_max >> 20);
    ctl_fail(CTL_IO, "cannot read %s, line %" PRIu64 ": %s", name, in->lines + 1, strerror(errno));
}

enum input_result ctl_input_line(struct input *in, const char *name, size_t bytes_max, struct bytes *line)
{
    const enum input_result result = input_line(in, bytes_max, line);

    if (result == INPUT_FAILED)
        fail_line(in, name, bytes_max);
    return result;
}

void ctl_fail_value(const char *name)
{
    if (errno == EFBIG)
        ctl_fail(CTL_BAD_INPUT, "%s is larger than %d MiB, the limit for a value; split it among several keys", name,
                 CTL_INPUT_BYTES_MAX >> 20);
    ctl_fail(CTL_IO, "cannot read %s: %s", name, strerror(errno));
}

char *ctl_read_line(struct ctl *c)
{
    struct bytes line = BYTES_LIT("");

    fflush(stdout); /* the question */
    /* A signal or a lost terminal gives no answer, so that the caller declines and undoes its preparations. */
    if (input_line(ctl_stdin(), ANSWER_BYTES_MAX, &line) == INPUT_FAILED && errno == EFBIG)
        fail_line(ctl_stdin(), CTL_STDIN_NAME, ANSWER_BYTES_MAX);
    return text_printf(&c->arena, "%s", (const char *)line.data);
}
