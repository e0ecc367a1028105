#include "base/os/input.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/min.h"

enum { READ_BYTES = 64 << 10 };

/* Makes room for one read and a zero byte. It does not use mem.h, whose failure aborts: whoever supplies the input
 * decides on this size. */
static bool make_room(struct input *in, size_t bytes_max)
{
    size_t need, cap;
    uint8_t *data;

    if (in->at > 0) {
        in->len -= in->at;
        memmove(in->data, in->data + in->at, in->len);
        in->at = 0;
    }
    need = in->len + READ_BYTES + 1;
    if (need <= in->cap)
        return true;
    cap = min_size(2 * need, bytes_max + READ_BYTES + 1);
    data = realloc(in->data, cap);
    if (data == NULL)
        return false;
    in->data = data;
    in->cap = cap;
    return true;
}

/* Returns as read() does. */
static ssize_t read_more(struct input *in, size_t bytes_max)
{
    const ssize_t got = make_room(in, bytes_max) ? read(in->fd, in->data + in->len, READ_BYTES) : -1;

    if (got > 0)
        in->len += (size_t)got;
    return got;
}

/* Takes `len` bytes, and skips the `end_len` bytes that follow them. */
static struct bytes take(struct input *in, size_t len, size_t end_len)
{
    uint8_t *const start = in->data + in->at;

    start[len] = '\0';
    in->at += len + end_len;
    in->taken += len + end_len;
    in->searched = 0;
    return bytes_of(start, len);
}

/* Advances `searched` to the next LF. False: none was read yet. */
static bool find_line_end(struct input *in)
{
    const size_t held = in->len - in->at;
    const uint8_t *end =
        held > in->searched ? memchr(in->data + in->at + in->searched, '\n', held - in->searched) : NULL;

    in->searched = end == NULL ? held : (size_t)(end - in->data) - in->at;
    return end != NULL;
}

static struct bytes take_line(struct input *in, bool has_end)
{
    const bool has_cr = in->searched > 0 && in->data[in->at + in->searched - 1] == '\r';
    const struct bytes line = take(in, in->searched - has_cr, (size_t)has_cr + has_end);
    const struct bytes mark = BYTES_LIT("\xef\xbb\xbf");

    if (in->lines++ == 0 && bytes_start_with(line, mark))
        return bytes_of(line.data + mark.len, line.len - mark.len);
    return line;
}

enum input_result input_line(struct input *in, size_t bytes_max, struct bytes *line)
{
    bool has_end;

    while (!(has_end = find_line_end(in)) && in->searched <= bytes_max) {
        ssize_t got;

        if (in->never_waits && poll(&(struct pollfd){.fd = in->fd, .events = POLLIN}, 1, 0) <= 0)
            return INPUT_LATER;
        got = read_more(in, bytes_max);
        if (got < 0)
            return INPUT_FAILED;
        if (got == 0 && in->searched == 0)
            return INPUT_END;
        if (got == 0)
            break;
    }
    if (in->searched > bytes_max) {
        errno = EFBIG;
        return INPUT_FAILED;
    }
    *line = take_line(in, has_end);
    return INPUT_LINE;
}

bool input_rest(struct input *in, size_t bytes_max, struct bytes *rest)
{
    while (in->len - in->at <= bytes_max) {
        const ssize_t got = read_more(in, bytes_max);

        if (got == 0)
            *rest = take(in, in->len - in->at, 0);
        if (got <= 0)
            return got == 0;
    }
    errno = EFBIG;
    return false;
}

void input_deinit(struct input *in)
{
    const int error = errno;

    free(in->data);
    *in = (struct input){.fd = in->fd};
    errno = error;
}
