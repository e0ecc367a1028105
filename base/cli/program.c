#include "base/cli/program.h"

#include <stdio.h>
#include <string.h>

#include "base/cli/completion.h"
#include "base/cli/help.h"
#include "base/cli/line.h"
#include "base/version.h"

const struct command *program_command(const char *name)
{
    for (const struct command *c = program.commands; c->name != NULL; c++) {
        if (strcmp(c->name, name) == 0)
            return c;
    }
    return NULL;
}

bool command_is_of(const struct command *command, const char *group)
{
    size_t len = strlen(group);

    if (len == 0)
        return strchr(command->name, ' ') == NULL;
    return strncmp(command->name, group, len) == 0 && command->name[len] == ' ';
}

bool command_is_for_host(const struct command *command)
{
    for (const char *const *name = program.for_host; name != NULL && *name != NULL; name++)
        if (strcmp(command->name, *name) == 0 || command_is_of(command, *name))
            return true;
    return false;
}

bool command_is_group(const struct command *command)
{
    return command[1].name != NULL && command_is_of(&command[1], command->name);
}

const char *command_word(const struct command *command)
{
    const char *blank = strrchr(command->name, ' ');

    return blank == NULL ? command->name : blank + 1;
}

err_t program_run(const struct line *l, char *why, size_t why_size)
{
    const char *name = l->command->name;

    if (strcmp(name, "help") == 0)
        return help_of(l->args, l->arg_count, why, why_size);
    else if (command_is_group(l->command) || line_has(l, "help"))
        help_command(l->command);
    else if (strcmp(name, "options") == 0)
        help_options();
    else if (strcmp(name, "manual") == 0)
        help_manual();
    else if (strcmp(name, "version") == 0)
        printf("%s version: " ORLOP_VERSION "\nAPI version: " ETCD_VERSION_SHORT "\n", program.name);
    else if (strcmp(name, "completion") == 0)
        return completion_print(l->args, l->arg_count, why, why_size);
    else
        return ERR_NOT_FOUND;
    return OK;
}
