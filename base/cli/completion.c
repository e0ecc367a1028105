#include "base/cli/completion.h"

#include <stdio.h>
#include <string.h>

static void print_flag_names(const struct flag *flags, bool with_value)
{
    FLAGS_EACH_SHOWN(f, flags) {
        if (!with_value || f->kind != FLAG_SWITCH)
            printf(" --%s", f->name);
        if (with_value && f->kind != FLAG_SWITCH && f->letter != 0)
            printf(" -%c", f->letter);
    }
}

/* The words that may follow `group`; "": the first ones. */
static void print_words(const char *group)
{
    for (const struct command *c = program.commands; c->name != NULL; c++) {
        if (command_is_of(c, group))
            printf(" %s", command_word(c));
    }
}

/* bash and zsh have the same words and differ in how they are offered. */
static void print_cases(void)
{
    puts("    case $found in");
    printf("    '') offer='");
    print_words("");
    puts("' ;;");
    for (const struct command *c = program.commands; c->name != NULL; c++) {
        printf("    '%s') offer='", c->name);
        if (command_is_group(c))
            print_words(c->name);
        printf("' flags+='");
        print_flag_names(c->flags, false);
        printf("' valued+='");
        print_flag_names(c->flags, true);
        puts("' ;;");
    }
    puts("    esac");
}

/* The function that completes: `words` are those before the one at hand, `offer` hands over what
 * $offer or $flags holds, `asks` what the program says where they hold nothing, `otherwise` is what is left. */
static void print_function(const char *words, const char *offer, const char *asks, const char *otherwise)
{
    printf("_%s() {\n    local found='' offer='' word='' flags='", program.name);
    print_flag_names(program.flags, false);
    printf("' valued='");
    print_flag_names(program.flags, true);
    /* What was found is the first words that are no flags, two at most: no command has more. */
    printf("'\n    for word in %s; do\n        case \"$found $word\" in\n", words);
    for (const struct command *c = program.commands; c->name != NULL; c++)
        printf("        '%s%s') found='%s' ;;\n", strchr(c->name, ' ') == NULL ? " " : "", c->name, c->name);
    puts("        esac\n    done");
    print_cases();
    /* Behind a flag stands its value, and it is a file if the shell can help at all. */
    printf("    [[ \"$valued \" == *\" ${word:-none} \"* ]] && offer='' flags=''\n%s%s%s}\n", offer,
           program.offers ? asks : "", otherwise);
}

/* fish has one rule for each word. */
static void print_rule(const char *kind, const char *word, const char *help)
{
    printf(" %s %s -d '", kind, word);
    for (; *help != '\0'; help++)
        printf(*help == '\'' ? "\\%c" : "%c", *help);
    puts("'");
}

static void print_fish_flags(const struct flag *flags, const struct command *command)
{
    FLAGS_EACH_SHOWN(f, flags) {
        printf("complete -c %s", program.name);
        if (command != NULL) {
            printf(" -n '__fish_seen_subcommand_from %.*s", (int)strcspn(command->name, " "), command->name);
            if (strchr(command->name, ' ') != NULL)
                printf("; and __fish_seen_subcommand_from%s", strchr(command->name, ' '));
            printf("'");
        }
        print_rule(f->kind == FLAG_SWITCH ? "-l" : "-r -l", f->name, f->help);
    }
}

static void print_fish(void)
{
    print_fish_flags(program.flags, NULL);
    if (program.offers) {
        printf("complete -c %s -n '__fish_seen_subcommand_from", program.name);
        for (const struct command *c = program.commands; c->name != NULL; c++) {
            if (c->run.ctl != NULL && *c->arguments != '\0' && strchr(c->name, ' ') == NULL)
                printf(" %s", c->name);
        }
        printf("' -a '(%s --offer (commandline -cp | string collect) 2>/dev/null </dev/null)'\n", program.name);
    }
    for (const struct command *c = program.commands; c->name != NULL; c++) {
        const char *word = strchr(c->name, ' ');
        char group[32];

        printf("complete -c %s -f -n '__fish_", program.name);
        if (word == NULL) {
            printf("use_subcommand'");
        } else {
            snprintf(group, sizeof group, "%.*s", (int)(word - c->name), c->name);
            printf("seen_subcommand_from %s; and not __fish_seen_subcommand_from", group);
            print_words(group);
            printf("'");
        }
        print_rule("-a", word == NULL ? c->name : word + 1, c->help);
        print_fish_flags(c->flags, c);
    }
}

/* bash cuts words at ':' and '=', too, and wants the last piece. Nothing of what comes is expanded. */
static const char bash_asks[] =
    "    if [[ -z $offer ]]; then\n"
    "        local line=${COMP_LINE:0:COMP_POINT} last=${COMP_WORDS[COMP_CWORD]}\n"
    "        [[ $last == [:=] ]] && last=''\n"
    "        word=${line##*[[:blank:]]}\n"
    "        mapfile -t COMPREPLY < <(\"${COMP_WORDS[0]}\" --offer \"$line\" 2>/dev/null </dev/null)\n"
    "        COMPREPLY=(\"${COMPREPLY[@]#\"${word%\"$last\"}\"}\")\n"
    "        [[ ${COMPREPLY[0]} == */ ]] && compopt -o nospace 2>/dev/null\n"
    "    fi\n";

static const char zsh_asks[] = "    if [[ -z $offer ]]; then\n"
                               "        local -a found=(${(f)\"$($words[1] --offer \"${(j: :)words[1,CURRENT-1]} "
                               "$PREFIX\" 2>/dev/null </dev/null)\"})\n"
                               "        compadd -S '' -- ${(M)found:#*/}\n"
                               "        compadd -- ${found:#*/}\n"
                               "        (( $#found )) && return\n"
                               "    fi\n";

static void print_bash(void)
{
    printf("# bash completion for %s\n", program.name);
    print_function("\"${COMP_WORDS[@]:1:COMP_CWORD-1}\"",
                   "    [[ ${COMP_WORDS[COMP_CWORD]} == -* ]] && offer=$flags\n"
                   "    mapfile -t COMPREPLY < <(compgen -W \"$offer\" -- \"${COMP_WORDS[COMP_CWORD]}\")\n",
                   bash_asks, "");
    printf("complete -o default -F _%s %s\n", program.name, program.name);
}

static void print_zsh(void)
{
    printf("#compdef %s\n", program.name);
    print_function("${words[2,CURRENT-1]}",
                   "    [[ $PREFIX == -* ]] && offer=$flags\n"
                   "    [[ -n $offer ]] && compadd -- ${=offer} && return\n",
                   zsh_asks, "    _files\n");
    printf("_%s \"$@\"\n", program.name);
}

err_t completion_print(char *const *words, size_t count, char *why, size_t why_size)
{
    static const struct {
        const char *shell;
        void (*print)(void);
    } scripts[] = {{"bash", print_bash}, {"zsh", print_zsh}, {"fish", print_fish}};

    if (count != 1) {
        snprintf(why, why_size, "accepts 1 arg(s), received %zu", count);
        return ERR_CONFIG;
    }
    for (size_t i = 0; i < ARRAY_LEN(scripts); i++) {
        if (strcmp(words[0], scripts[i].shell) == 0) {
            scripts[i].print();
            return OK;
        }
    }
    snprintf(why, why_size, "invalid argument \"%s\" for \"%s completion\": bash, zsh or fish", words[0], program.name);
    return ERR_CONFIG;
}
