#include "server/log/log_outputs.h"

#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mem.h"

struct output {
    enum { TO_FD, TO_FILE, TO_JOURNAL } kind;
    int fd;
    bool torn; /* the last line is only partly there */
    struct log_file *file;
};

static void write_fd(struct output *o, struct bytes line)
{
    while (line.len > 0) {
        const ssize_t n = write(o->fd, line.data, line.len);

        if (n > 0) {
            line = bytes_of(line.data + n, line.len - (size_t)n);
            o->torn = line.len > 0;
        } else if (n < 0 && errno == EAGAIN) { /* another process has made the shared descriptor non-blocking */
            poll(&(struct pollfd){.fd = o->fd, .events = POLLOUT}, 1, -1);
        } else if (n == 0 || errno != EINTR) {
            return;
        }
    }
}

static void write_stream(struct output *o, struct bytes line)
{
    if (o->torn)
        write_fd(o, BYTES_LIT("\n"));
    if (!o->torn)
        write_fd(o, line);
}

/* journald's own protocol: NAME=value lines in one datagram; a value that could hold a line end as
 * its length and bytes. */
static void write_journal(int fd, enum log_level level, struct bytes line)
{
    static const char priorities[] = {'7', '6', '4', '3', '2', '2'};
    char head[] = "PRIORITY=6\nSYSLOG_IDENTIFIER=etcd\nMESSAGE\n";
    uint64_t len = htole64(line.len - 1); /* without the line's end, which ends the field */
    struct iovec parts[] = {{head, sizeof head - 1}, {&len, sizeof len}, {(void *)(uintptr_t)line.data, line.len}};
    struct msghdr msg = {.msg_iov = parts, .msg_iovlen = 3};

    head[9] = priorities[level];
    (void)!sendmsg(fd, &msg, MSG_NOSIGNAL);
}

/* The line and its newline leave in one write, so that no other writer gets between them. */
static void write_output(void *ctx, enum log_level level, const char *text)
{
    struct output *o = ctx;
    struct buf line = {0};

    buf_append(&line, text, strlen(text));
    buf_append_byte(&line, '\n');
    if (o->kind == TO_FILE)
        log_file_write(o->file, buf_bytes(&line));
    else if (o->kind == TO_JOURNAL)
        write_journal(o->fd, level, buf_bytes(&line));
    else
        write_stream(o, buf_bytes(&line));
    buf_deinit(&line);
}

static void close_output(void *ctx)
{
    struct output *o = ctx;

    log_file_close(o->file);
    if (o->kind == TO_JOURNAL)
        close(o->fd);
    mem_free(o);
}

static err_t open_journal(struct output *o, char *report, size_t report_size)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "/run/systemd/journal/socket"};

    o->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (o->fd >= 0 && connect(o->fd, (struct sockaddr *)&address, sizeof address) == 0)
        return OK;
    snprintf(report, report_size, "can't find journal (%s: %s)", address.sun_path, strerror(errno));
    if (o->fd >= 0)
        close(o->fd);
    return ERR_CONFIG;
}

err_t log_output_open(const char *name, const struct log_rotation *rotation, char *report, size_t report_size,
                      struct log_output *out)
{
    struct output *o = mem_zalloc(sizeof *o);
    err_t err = OK;

    if (strcmp(name, "default") == 0 || strcmp(name, "stderr") == 0) {
        o->fd = STDERR_FILENO;
    } else if (strcmp(name, "stdout") == 0) {
        o->fd = STDOUT_FILENO;
    } else if (strcmp(name, "systemd/journal") == 0) {
        o->kind = TO_JOURNAL;
        err = open_journal(o, report, report_size);
    } else {
        o->kind = TO_FILE;
        err = log_file_open(name, rotation, report, report_size, &o->file);
    }
    if (err == OK)
        *out = (struct log_output){write_output, close_output, o};
    else
        mem_free(o);
    return err;
}
