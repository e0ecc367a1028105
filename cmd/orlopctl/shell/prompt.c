#include "cmd/orlopctl/shell/prompt.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <histedit.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/os/folders.h"
#include "cmd/orlopctl/clusters.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/formats.h"

static char self[] = "/proc/self/exe";

struct prompt {
    char **flags; /* of the prompt's own command line */
    size_t flag_count;
    const char *text;         /* "prod> " */
    History *history, *saved; /* all lines of this session, and those that are saved */
    const char *history_file; /* NULL: none */
};

/* --- processes -------------------------------------------------------------------------------- */

/* With `out` other than -1, the command writes there instead of the terminal, and its errors are discarded. Ctrl-C
 * reaches only the command. */
static pid_t start(char **words, int out)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t interrupts;
    pid_t pid;
    int error;

    sigemptyset(&interrupts);
    sigaddset(&interrupts, SIGINT);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &interrupts);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    posix_spawn_file_actions_init(&files);
    if (out >= 0) {
        posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
        posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
        posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO);
    }
    error = posix_spawn(&pid, self, &files, &attributes, words, environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attributes);
    if (error != 0)
        fprintf(stderr, "Error: cannot start a command: %s\n", strerror(error));
    return error == 0 ? pid : -1;
}

static void await(pid_t pid)
{
    int status = 0;

    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (WIFSIGNALED(status)) /* its output has no final newline */
        puts("");
}

/* --- completion ------------------------------------------------------------------------------- */

/* The output of --offer for the line up to the cursor, preceded by the prompt's flags. */
static void read_offers(const struct prompt *p, struct bytes typed, struct buf *out)
{
    struct buf line = {0};
    char option[] = "--offer", *words[] = {self, option, NULL, NULL};
    int ends[2];
    ssize_t len;
    pid_t pid;

    buf_append_str(&line, "orlopctl ");
    for (size_t i = 0; i < p->flag_count; i++) {
        if (strchr(p->flags[i], '\'') == NULL)
            buf_printf(&line, "'%s' ", p->flags[i]);
    }
    buf_append_bytes(&line, typed);
    buf_append_byte(&line, 0);
    words[2] = (char *)line.data;
    if (pipe2(ends, O_CLOEXEC) == 0) {
        pid = start(words, ends[1]);
        close(ends[1]);
        while ((len = read(ends[0], buf_reserve(out, 4096), 4096)) > 0)
            buf_advance(out, (size_t)len);
        close(ends[0]);
        await(pid);
    }
    buf_deinit(&line);
}

/* The length of the common prefix of all lines. */
static size_t common_len(const char *lines, size_t *count)
{
    size_t common = strcspn(lines, "\n");

    *count = 0;
    for (const char *line = lines; *line != '\0'; line = strchr(line, '\n') + 1) {
        size_t len = 0;

        while (len < common && line[len] == lines[len])
            len++;
        common = len;
        ++*count;
    }
    return common;
}

static unsigned char complete(EditLine *editor, int key)
{
    const LineInfo *line = el_line(editor);
    struct bytes typed = bytes_of(line->buffer, (size_t)(line->cursor - line->buffer));
    struct buf offers = {0};
    struct prompt *p;
    size_t begun = 0, common, count;
    char *more;

    (void)key;
    el_get(editor, EL_CLIENTDATA, &p);
    while (begun < typed.len && !isspace(typed.data[typed.len - begun - 1]))
        begun++;
    read_offers(p, typed, &offers);
    buf_append_byte(&offers, 0);
    more = (char *)offers.data;
    common = common_len(more, &count);
    if (count > 1 && common <= begun) { /* nothing to add, so the candidates are listed */
        printf("\n%s", more);
        fflush(stdout);
        buf_deinit(&offers);
        return CC_REDISPLAY;
    }
    if (count == 1 && common > 0 && more[common - 1] != '/')
        more[common++] = ' '; /* the word is complete; a space replaces its newline */
    more[common] = '\0';
    if (common > begun)
        el_insertstr(editor, more + begun);
    buf_deinit(&offers);
    return count == 0 ? CC_ERROR : CC_REFRESH;
}

/* --- lines ------------------------------------------------------------------------------------ */

static char *prompt_text(EditLine *editor)
{
    struct prompt *p;

    el_get(editor, EL_CLIENTDATA, &p);
    return (char *)(uintptr_t)p->text;
}

/* Ctrl-C discards the line. */
static unsigned char forget(EditLine *editor, int key)
{
    const LineInfo *line = el_line(editor);

    (void)key;
    puts("^C");
    el_cursor(editor, (int)(line->lastchar - line->cursor));
    el_deletestr(editor, (int)(line->lastchar - line->buffer));
    return CC_REDISPLAY;
}

static History *open_history(const char *file)
{
    History *h = history_init();
    HistEvent event;

    history(h, &event, H_SETSIZE, 1000);
    history(h, &event, H_SETUNIQUE, 1);
    if (file != NULL)
        history(h, &event, H_LOAD, file);
    return h;
}

static EditLine *open_editor(struct prompt *p)
{
    EditLine *editor = el_init("orlopctl", stdin, stdout, stderr);

    if (editor == NULL)
        return NULL;
    el_set(editor, EL_CLIENTDATA, p);
    el_set(editor, EL_PROMPT, prompt_text);
    el_set(editor, EL_EDITOR, "emacs");
    el_set(editor, EL_HIST, history, p->history);
    /* the narrow variant leaks copies of the names */
    el_wset(editor, EL_ADDFN, L"complete", L"complete the word", complete);
    el_set(editor, EL_BIND, "^I", "complete", NULL);
    el_wset(editor, EL_ADDFN, L"forget", L"forget the line", forget);
    el_set(editor, EL_BIND, "^C", "forget", NULL);
    el_set(editor, EL_BIND, "^R", "em-inc-search-prev", NULL);
    el_set(editor, EL_SETTY, "-d", "-isig", NULL); /* Ctrl-C is a key here */
    el_source(editor, NULL);
    return editor;
}

/* The typed words as a command. False: they are not a valid one. */
static bool parse(struct ctl *c, char **typed, size_t count, struct line *out)
{
    char **words = arena_zalloc(&c->arena, (count + 1) * sizeof *words), why[256];

    memcpy(words, typed, count * sizeof *words);
    return line_read(out, words, count, &c->arena, why, sizeof why) == OK;
}

/* The parsed command is tested, because its name may be abbreviated; the text too, for the arguments of programs. */
static bool may_hold_secret(const struct line *l, const char *text)
{
    static const char *const signs[] = {"passw", "--user", "--dest-user", "--auth-jwt-token"};

    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        if (strstr(text, signs[i]) != NULL)
            return true;
    }
    return l != NULL && (l->command->run.ctl == ctl_user_add || l->command->run.ctl == ctl_user_passwd);
}

/* `l` NULL: the line is invalid. It can be recalled and corrected, but is not saved: it may be a mistyped `user add`. */
static void remember(const struct prompt *p, const struct line *l, const char *text)
{
    HistEvent event;

    if (may_hold_secret(l, text))
        return;
    history(p->history, &event, H_ENTER, text);
    if (l == NULL || p->history_file == NULL)
        return;
    history(p->saved, &event, H_ENTER, text);
    history(p->saved, &event, H_SAVE, p->history_file);
}

/* Whether a flag of the prompt's own command line applies to the command `l`. A command that names its own address or
 * cluster must not reach the prompt's. */
static bool applies(const char *flag, const struct line *l)
{
    if (strcmp(flag, "write-out") == 0)
        return !formats_has_only_text(l);
    if (strcmp(flag, "hex") == 0 || strcmp(flag, "debug") == 0)
        return true;
    if (line_typed(l, "cluster-name") || command_is_of(l->command, "cluster"))
        return false;
    return !clusters_has_address(l) || (strcmp(flag, "endpoints") != 0 && strcmp(flag, "discovery-srv") != 0);
}

static void run_command(struct ctl *c, const struct line *l, char **typed, size_t count)
{
    char **words = arena_zalloc(&c->arena, (LINE_FLAGS_MAX + count + 2) * sizeof *words);
    size_t at = 0;

    if (l != NULL && l->command->run.ctl == ctl_cluster_use &&
        (clusters_has_address(&c->line) || line_typed(&c->line, "cluster-name"))) {
        fputs("Error: this prompt is bound to the cluster that it was started with; use -c NAME on a command, or exit "
              "first\n",
              stderr);
        return;
    }
    words[at++] = (char *)(uintptr_t)program.name;
    for (const struct flag *f = program.flags; f->name != NULL; f++) {
        if (line_typed(&c->line, f->name) && (l == NULL || applies(f->name, l)))
            words[at++] = (char *)(uintptr_t)ctl_text(c, "--%s=%s", f->name, line_text(&c->line, f->name));
    }
    memcpy(words + at, typed, count * sizeof *words);
    await(start(words, -1));
}

/* The first character outside quotes that a shell would take for an operator; 0: none. The quotes must be complete. Inside a
 * word, as in a URL, ';' and '&' are text. */
static char shell_operator(const char *text)
{
    char quote = 0;

    for (; *text != '\0'; text++) {
        const bool ends_word = text[1] == '\0' || isspace((unsigned char)text[1]);

        if (quote == '"' && *text == '\\')
            text++;
        else if (quote != 0)
            quote = *text == quote ? '\0' : quote;
        else if (*text == '"' || *text == '\'')
            quote = *text;
        else if (strchr("|<>", *text) != NULL || (ends_word && strchr(";&", *text) != NULL))
            return *text;
    }
    return 0;
}

/* False: the prompt should exit. */
static bool run(struct ctl *c, const struct prompt *p, const char *text)
{
    size_t count;
    char **typed = line_split(&c->arena, text, &count);
    struct line parsed;
    const struct line *l;

    if (typed == NULL) {
        remember(p, NULL, text);
        fputs("Error: unterminated quote or invalid escape sequence\n", stderr);
        return true;
    }
    if (shell_operator(text) != 0) { /* `get KEY | grep x` would read a range of keys, and `del KEY > log` delete one */
        remember(p, NULL, text);
        fprintf(stderr,
                "Error: the prompt is not a shell, and does not support %c. Run orlopctl from a shell, or put quotes "
                "around an "
                "argument that has this character\n",
                shell_operator(text));
        return true;
    }
    if (count == 0)
        return true;
    if (count == 1 && (strcmp(typed[0], "exit") == 0 || strcmp(typed[0], "quit") == 0))
        return false;
    if (strcmp(typed[0], program.name) == 0) { /* a habit */
        typed++;
        count--;
    }
    l = parse(c, typed, count, &parsed) ? &parsed : NULL;
    remember(p, l, text);
    run_command(c, l, typed, count);
    return true;
}

/* --- the whole -------------------------------------------------------------------------------- */

bool prompt_is_possible(void)
{
    return isatty(STDIN_FILENO) && terminal_draws(STDOUT_FILENO);
}

static const char *history_file(struct ctl *c)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME"), *file;

    if ((state == NULL || *state != '/') && home == NULL)
        return NULL;
    file = state != NULL && *state == '/' ? ctl_text(c, "%s/orlopctl/history", state)
                                          : ctl_text(c, "%s/.local/state/orlopctl/history", home);
    return folders_make_above(file, 0700) == OK ? file : NULL;
}

void prompt(struct ctl *c, char **flags, size_t count)
{
    const char *cluster = line_text(&c->line, "cluster-name"), *line;
    struct prompt p = {.flags = flags, .flag_count = count, .history_file = history_file(c)};
    EditLine *editor;
    int len;

    p.history = open_history(p.history_file);
    p.saved = open_history(p.history_file);
    setenv(CTL_PROMPT_PID, ctl_text(c, "%d", (int)getpid()), 1);
    p.text = ctl_text(c, "%s> ", *cluster == '\0' ? program.name : cluster);
    signal(SIGINT, SIG_IGN); /* it belongs to the running command */
    editor = open_editor(&p);
    if (editor == NULL)
        ctl_fail(CTL_ERROR, "cannot open the interactive prompt on this terminal; `%s --help` lists the commands",
                 program.name);
    puts("Type `help` to list the commands. Tab completes commands and keys. Ctrl-D exits.");
    while ((line = el_gets(editor, &len)) != NULL && len > 0) {
        char *typed = (char *)(uintptr_t)ctl_text(c, "%.*s", (int)strcspn(line, "\r\n"), line);

        if (!run(c, &p, typed))
            break;
    }
    if (line == NULL)
        puts("");
    el_end(editor);
    history_end(p.history);
    history_end(p.saved);
    ctl_end(c, CTL_OK);
}
