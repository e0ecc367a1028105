#include "cmd/orlopctl/overview.h"

#include <assert.h>
#include <stdio.h>

#include "cmd/orlopctl/ctl.h"

enum { TASK_COMMANDS_MAX = 12, NAME_WIDTH = 15 };

/* Each top-level command of commands.c is in exactly one task, which tests/docs/reference.py checks. */
static const struct task {
    const char *title;
    const char *commands[TASK_COMMANDS_MAX];
} tasks[] = {
    {"Set up and maintain servers",
     {"init", "join", "upgrade", "leave", "uninstall", "settings", "token", "provision-file", "provision",
      "k3s-prepare"}},
    {"Check health and load", {"doctor", "dashboard", "endpoint", "alarm", "top", "du", "check"}},
    {"Back up and recover", {"restore", "recover", "recovery-file", "snapshot"}},
    {"Read and write keys", {"get", "put", "del", "ls", "edit", "watch", "diff", "txn"}},
    {"Coordinate programs", {"lease", "lock", "elect"}},
    {"Control access", {"cert", "auth", "user", "role", "client"}},
    {"Limit and free space", {"quota", "compaction", "defrag"}},
    {"Migrate and copy data", {"adopt", "downgrade", "dump", "load", "make-mirror"}},
    {"Manage members by hand", {"member", "move-leader"}},
    {"Use this program", {"cluster", "completion", "options", "help", "manual", "version"}},
};

static void print_task(const struct task *task)
{
    printf("\n%s:\n", task->title);
    for (size_t i = 0; i < TASK_COMMANDS_MAX && task->commands[i] != NULL; i++) {
        const struct command *command = program_command(task->commands[i]);

        assert(command != NULL);
        printf("  %-*s %s\n", NAME_WIDTH, command->name, command->help);
    }
}

void overview_print(void)
{
    printf("orlopctl: %s\n%s\nUsage: orlopctl [FLAGS] COMMAND [ARGUMENTS]\n", program.purpose, program.about);
    for (size_t i = 0; i < ARRAY_LEN(tasks); i++)
        print_task(&tasks[i]);
    puts("\nHelp for a command: orlopctl COMMAND --help. Global flags: orlopctl options");
}
