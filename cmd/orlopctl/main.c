/* main -- finds the command, reads its flags, runs it. */
#include "cmd/orlopctl/clusters.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/formats.h"
#include "cmd/orlopctl/host/local.h"
#include "cmd/orlopctl/overview.h"
#include "cmd/orlopctl/piped_tls_files.h"
#include "cmd/orlopctl/shell/offer.h"
#include "cmd/orlopctl/shell/prompt.h"

#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

/* With --snapshot, only `restore` and a `diff` of one source connect. The others must work where the host's certificates
 * cannot be read. */
static bool needs_cluster(struct ctl *c)
{
    const struct line *l = &c->line;
    void (*const run)(struct ctl *) = l->command->run.ctl;

    if (run == ctl_dashboard)
        return line_typed(l, "cluster-name") || !local_is_member(c);
    if (line_given(l, "snapshot") && (run == ctl_get || run == ctl_ls || run == ctl_dump || run == ctl_du))
        return false;
    if (run == ctl_diff && line_given(l, "snapshot") && line_texts(l, "snapshot")[1] != NULL)
        return false;
    return !command_is_of(l->command, "cluster") && !command_is_for_host(l->command);
}

int main(int argc, char **argv)
{
    struct ctl c = {.signal_fd = -1, .at_terminal = isatty(STDOUT_FILENO)};
    static char output[64 * 1024]; /* a pipe holds as much; libc would write 4 KiB at a time */
    char why[256];
    err_t err;

    setlocale(LC_CTYPE, "C.UTF-8"); /* what is typed and shown, whatever the terminal was told about languages */
    signal(SIGCHLD, SIG_DFL);       /* if the caller ignores it, no child would have an exit status */
    if (!c.at_terminal)
        setvbuf(stdout, output, _IOFBF, sizeof output);
    if (argc == 3 && strcmp(argv[1], "--offer") == 0) {
        offer_words(&c, argv[2]);
        ctl_end(&c, CTL_OK);
    }
    if (argc == 2 && strcmp(argv[1], "--version") == 0)
        argv[1] += strlen("--");
    err = line_read(&c.line, argv + 1, (size_t)argc - 1, &c.arena, why, sizeof why);

    if (err != OK) {
        line_refuse(&c.line, why);
        ctl_end(&c, CTL_ERROR);
    }
#ifdef ORLOP_PROMPT
    if (c.line.is_empty && prompt_is_possible())
        prompt(&c, argv + 1, (size_t)argc - 1);
#endif
    if (c.line.command == program_command("help") && c.line.arg_count == 0) {
        overview_print();
        ctl_end(&c, CTL_OK);
    }
    err = program_run(&c.line, why, sizeof why);
    if (err == ERR_NOT_FOUND) {
        c.format = formats_read(&c.line);
        c.hex = line_has(&c.line, "hex");
        if (needs_cluster(&c))
            clusters_apply(&c);
        piped_tls_files_keep(&c);
        c.line.command->run.ctl(&c);
    } else if (err != OK) {
        ctl_fail(CTL_ERROR, "%s", why);
    }
    ctl_end(&c, CTL_OK);
}
