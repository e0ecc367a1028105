#include "base/cli/help.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/cli/find.h"
#include "base/version.h"

enum { NAME_WIDTH = 18, WHOLE_WIDTH = 30 };

/* "-w, --write-out TEXT" */
static int flag_names(const struct flag *f, char *out, size_t size)
{
    static const char *const values[] = {"", " TEXT", " N", " TIME", " TEXT", " N|TIME"};

    if (f->letter != 0)
        return snprintf(out, size, "-%c, --%s%s", f->letter, f->name, values[f->kind]);
    return snprintf(out, size, "    --%s%s", f->name, values[f->kind]);
}

static void print_flags(const struct flag *flags)
{
    char names[64];
    int width = 0;

    FLAGS_EACH_SHOWN(f, flags) {
        int len = flag_names(f, names, sizeof names);
        width = len > width ? len : width;
    }
    FLAGS_EACH_SHOWN(f, flags) {
        flag_names(f, names, sizeof names);
        printf("  %-*s  %s", width, names, f->help);
        if (f->preset != NULL)
            printf(" (default %s)", f->preset);
        puts("");
    }
}

/* PROGRAM_COMMANDS */
static bool is_of_every_program(const struct command *c)
{
    return c->run.ctl == NULL && !command_is_group(c);
}

/* The commands of a group; "": the groups, and the commands without one, or all. */
static void print_commands(const char *group)
{
    bool whole = program.lists_all && *group == '\0';

    for (const struct command *c = program.commands; c->name != NULL; c++) {
        char usage[64];

        if (whole ? command_is_group(c) : !command_is_of(c, group) || is_of_every_program(c))
            continue;
        snprintf(usage, sizeof usage, "%s %s", c->name, whole ? c->arguments : "");
        printf("  %-*s %s\n", whole ? WHOLE_WIDTH : NAME_WIDTH, usage + (*group == '\0' ? 0 : strlen(group) + 1),
               c->help);
    }
}

void help_command(const struct command *c)
{
    printf("%s: %s\n\n", c->name, c->help);
    printf("  %s %s%s%s%s\n", program.name, c->name, c->flags != NULL ? " [FLAGS]" : "",
           *c->arguments != '\0' ? " " : "", c->arguments);
    if (c->more != NULL)
        printf("\n%s", c->more);
    if (c->flags != NULL || command_is_group(c))
        puts("");
    if (command_is_group(c))
        print_commands(c->name);
    print_flags(c->flags);
    printf("\nGlobal flags: %s options\n", program.name);
}

static void help_with_all_commands(void)
{
    printf("%s: %s\nUsage: %s [FLAGS] COMMAND [ARGUMENTS]\n%s\n", program.name, program.purpose, program.name,
           program.about);
    print_commands("");
    printf("\nHelp for a command: %s COMMAND --help. Global flags: %s options\n", program.name, program.name);
}

err_t help_of(char **words, size_t count, char *why, size_t why_size)
{
    const struct command *command;
    err_t err = find_command(words, &count, &command, why, why_size);

    if (err != OK)
        return err;
    if (command != NULL) {
        help_command(command);
        return OK;
    }
    help_with_all_commands();
    return OK;
}

void help_options(void)
{
    puts("Global flags, accepted by every command.");
    if (program.environment[0] != NULL)
        printf("Each can also be set by a variable, for example --write-out by %sWRITE_OUT or %sWRITE_OUT.\n"
               "A flag overrides its variable.\n",
               program.environment[0], program.environment[1]);
    puts("");
    print_flags(program.flags);
}

/* --- the manual page ---------------------------------------------------------------------------------------------- */

/* With '-' and '\' as roff wants them, and no line that it takes for an order. */
static void roff(const char *text)
{
    bool line_begins = true;

    for (; *text != '\0'; text++) {
        if (line_begins && (*text == '.' || *text == '\''))
            printf("\\&");
        if (*text == '-' || *text == '\\')
            printf(*text == '-' ? "\\-" : "\\e");
        else
            putchar(*text);
        line_begins = *text == '\n';
    }
}

static void roff_flags(const struct flag *flags)
{
    FLAGS_EACH_SHOWN(f, flags) {
        printf(".TP\n.B ");
        if (f->letter != 0)
            printf("\\-%c, ", f->letter);
        printf("\\-\\-");
        roff(f->name);
        puts("");
        roff(f->help);
        if (f->preset != NULL) {
            printf(" (default: ");
            roff(f->preset);
            printf(")");
        }
        puts("");
    }
}

static void roff_command(const struct command *c)
{
    printf(".SS ");
    roff(c->name);
    printf(" ");
    roff(c->arguments);
    puts("");
    roff(c->help);
    puts(".");
    if (c->more != NULL) {
        puts(".PP\n.nf");
        roff(c->more);
        puts(".fi");
    }
    roff_flags(c->flags);
}

void help_manual(void)
{
    printf(".TH ");
    for (const char *p = program.name; *p != '\0'; p++)
        putchar(toupper((unsigned char)*p));
    printf(" 1 \"\" \"orlop " ORLOP_VERSION "\"\n.SH NAME\n%s \\- %s\n.SH SYNOPSIS\n.B %s\n"
           "[\\fIFLAGS\\fR] \\fICOMMAND\\fR [\\fIARGUMENTS\\fR]\n.SH DESCRIPTION\n",
           program.name, program.purpose, program.name);
    roff(program.about);
    puts(".SH COMMANDS");
    for (const struct command *c = program.commands; c->name != NULL; c++) {
        if (!command_is_group(c))
            roff_command(c);
    }
    puts(".SH GLOBAL FLAGS");
    roff_flags(program.flags);
    fputs(program.manual, stdout);
}
