#include "cmd/orlopctl/cluster/token_input.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "cmd/orlopctl/input.h"

enum {
    PEEK_BYTES = 16,     /* the token's prefix, after a byte-order mark or a few spaces */
    PIPE_WAIT_MS = 2000, /* ssh and many supervisors pass a pipe that stays open and empty */
};

static ssize_t peek_at_pipe(char start[PEEK_BYTES])
{
    int copy[2];
    ssize_t len;

    if (pipe2(copy, O_CLOEXEC) != 0)
        return -1;
    len = tee(STDIN_FILENO, copy[1], PEEK_BYTES, 0);
    if (len > 0)
        len = read(copy[0], start, PEEK_BYTES);
    close(copy[0]);
    close(copy[1]);
    return len;
}

/* It consumes nothing, because standard input may be the rest of the script that runs this command. */
static ssize_t peek_at_stdin(char start[PEEK_BYTES])
{
    struct stat st;

    if (fstat(STDIN_FILENO, &st) != 0)
        return -1;
    if (S_ISFIFO(st.st_mode))
        return peek_at_pipe(start);
    if (S_ISSOCK(st.st_mode))
        return recv(STDIN_FILENO, start, PEEK_BYTES, MSG_PEEK);
    return pread(STDIN_FILENO, start, PEEK_BYTES, lseek(STDIN_FILENO, 0, SEEK_CUR));
}

bool token_is_given(const struct ctl *c)
{
    char start[PEEK_BYTES];
    ssize_t len;

    if (c->line.arg_count == 1 || isatty(STDIN_FILENO))
        return c->line.arg_count == 1;
    if (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, PIPE_WAIT_MS) == 0) {
        fputs("Continuing without a token, which a member does not need. To wait for one on standard input, run "
              "`orlopctl join -`.\n",
              stderr);
        return false;
    }
    len = peek_at_stdin(start);
    return len > 0 && memmem(start, (size_t)len, JOIN_TOKEN_PREFIX, strlen(JOIN_TOKEN_PREFIX)) != NULL;
}

/* Whatever followed the token in the pipe is dropped, so that it answers no question. */
static void switch_to_terminal(void)
{
    const int terminal = open("/dev/tty", O_RDONLY | O_CLOEXEC);

    if (terminal < 0)
        return;
    dup2(terminal, STDIN_FILENO);
    close(terminal);
    input_deinit(ctl_stdin());
}

struct join_token token_read(struct ctl *c)
{
    const bool is_argument = c->line.arg_count == 1 && strcmp(c->line.args[0], "-") != 0;
    const bool is_piped = !is_argument && !isatty(STDIN_FILENO);
    const char *text = is_argument ? c->line.args[0] : is_piped ? ctl_read_line(c) : ctl_ask_password(c, "Token: ");
    /* People also paste the whole command that `init` has printed. */
    char *word = text_printf(&c->arena, "%s", strstr(text, JOIN_TOKEN_PREFIX) ?: "");
    struct join_token token;

    word[strcspn(word, "|")] = '\0';
    if (!join_token_decode(&c->arena, text_trim(word), &token))
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "that is not a complete join token; `orlopctl token create` on a member prints one");
    if (is_piped && isatty(STDERR_FILENO))
        switch_to_terminal();
    return token;
}
