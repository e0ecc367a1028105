/* program -- what a command line program can do: its commands and their flags, as tables.
 *
 * orlopctl and orloputl each have one. Everything else here is made from it: line.h reads the words
 * of a person by it, help.c explains it, on the screen and as a manual page, and completion.c lets
 * shells complete it. */
#ifndef ORLOP_BASE_CLI_PROGRAM_H
#define ORLOP_BASE_CLI_PROGRAM_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"

enum flag_kind { FLAG_SWITCH, FLAG_TEXT, FLAG_INT, FLAG_DURATION, FLAG_LIST, FLAG_REVISION /* or a time */ };

struct flag {
    const char *name;
    char letter; /* 0: none */
    enum flag_kind kind;
    const char *preset; /* NULL: "", 0 or false */
    const char *help;   /* NULL: it is only for orlop's own programs, and no help or completion shows it */
};

#define FLAGS_EACH_SHOWN(f, flags)                                                                                     \
    for (const struct flag *f = (flags); f != NULL && f->name != NULL; f++)                                            \
        if (f->help != NULL)

struct ctl;
struct utl;

struct command {
    const char *name;      /* "lease grant"; one before it with the name "lease" groups them */
    const char *arguments; /* "TTL" */
    const char *help;      /* one line */
    union {                /* of the program's own; NULL: program_run() knows it */
        void (*ctl)(struct ctl *c);
        err_t (*utl)(struct utl *u);
    } run;
    const struct flag *flags; /* ends with an empty one; NULL: none */
    const char *more;         /* what else people should know, in lines; NULL: nothing */
};

/* The end of a table of commands: those of program_run(). */
#define PROGRAM_COMMANDS(program)                                                                                      \
    {"version", "", "print the version", {NULL}, NULL, NULL},                                                          \
        {"options", "", "list the global flags", {NULL}, NULL, NULL},                                                  \
        {"completion",                                                                                                 \
         "bash|zsh|fish",                                                                                              \
         "print a shell completion script",                                                                            \
         {NULL},                                                                                                       \
         NULL,                                                                                                         \
         "  bash   source <(" program " completion bash)\n"                                                            \
         "  zsh    " program " completion zsh > \"${fpath[1]}/_" program "\"\n"                                        \
         "  fish   " program " completion fish > ~/.config/fish/completions/" program ".fish\n"},                      \
        {"manual", "", "print the manual page in roff format", {NULL}, NULL, NULL},                                    \
        {"help", "[COMMAND]", "show help for a command", {NULL}, NULL, NULL},                                          \
    {                                                                                                                  \
        NULL, NULL, NULL, {NULL}, NULL, NULL                                                                           \
    }

/* The one of this process. It does not change once the command line is read. */
extern struct program {
    const char *name;               /* "orlopctl" */
    const char *purpose;            /* "talk to an orlop or etcd cluster" */
    const char *about;              /* the first things to know, in lines */
    const struct command *commands; /* ends with an empty one; in the order of the help */
    const struct flag *flags;       /* that every command knows; ends with an empty one */
    /* what stands before their names there: "ORLOPCTL_"; NULL: they are not looked for */
    const char *environment[2];
    /* the first words that etcd's own tool knows; ends with NULL; NULL: it matters nowhere */
    const char *const *etcds;
    /* what people look for here and another program has: "orloputl import"; ends with NULL, or is */
    const char *const *elsewhere;
    const char *const
        *for_host;      /* commands that manage this server, and so ignore any saved cluster; ends with NULL, or is */
    bool offers;        /* `NAME --offer LINE` prints what may stand at its end */
    bool lists_all;     /* in its help; otherwise groups stand for their commands */
    const char *manual; /* the end of the manual page, as man reads it */
} program;

struct line;

const struct command *program_command(const char *name); /* NULL: there is none */
/* "lease grant" is of "lease", and "lease" and "get" are of "". */
bool command_is_of(const struct command *command, const char *group);
bool command_is_group(const struct command *command);
bool command_is_for_host(const struct command *command); /* it, or its group, is in program.for_host */
const char *command_word(const struct command *command); /* "grant" */

/* Does what every program can: explain itself (--help, help, options, manual, version), and
 * completion. ERR_NOT_FOUND: the command is the program's own. Another error is of the command
 * line, and `why` says what is wrong. */
MUST_CHECK err_t program_run(const struct line *l, char *why, size_t why_size);

#endif
