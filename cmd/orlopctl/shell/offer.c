#include "cmd/orlopctl/shell/offer.h"

#include <ctype.h>
#include <stdio.h>

#include "base/cli/find.h"
#include "base/encoding/printable.h"
#include "cmd/orlopctl/clusters.h"
#include "cmd/orlopctl/commands.h"

/* `begun` is the part of the word that has been typed. */
static void offer(const char *begun, const char *word)
{
    if (strncmp(word, begun, strlen(begun)) == 0)
        puts(word);
}

/* --- flags ------------------------------------------------------------------------------------ */

static const struct flag *flag_in(const struct flag *flags, const char *word)
{
    for (const struct flag *f = flags; f != NULL && f->name != NULL; f++) {
        if (word[1] == '-' ? strcmp(word + 2, f->name) == 0 : word[1] == f->letter && word[2] == '\0')
            return f;
    }
    return NULL;
}

/* The flag whose value is the next word; NULL: there is none. */
static const struct flag *flag_before(const struct command *command, const char *word)
{
    const struct flag *f = word[0] != '-' ? NULL : command == NULL ? NULL : flag_in(command->flags, word);

    if (f == NULL && word[0] == '-')
        f = flag_in(program.flags, word);
    return f == NULL || f->kind == FLAG_SWITCH ? NULL : f;
}

static void offer_values(struct ctl *c, const char *flag, const char *begun)
{
    static const struct {
        const char *flag, *values[8];
    } lists[] = {
        {"write-out", {"simple", "fields", "json", "jsonl", "object", "protobuf", "table"}},
        {"order", {"ASCEND", "DESCEND"}},
        {"sort-by", {"CREATE", "KEY", "MODIFY", "VALUE", "VERSION"}},
        {"consistency", {"l", "s"}},
        {"load", {"s", "m", "l", "xl"}},
    };

    if (strcmp(flag, "cluster-name") == 0)
        clusters_names(c, begun, offer);
    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        for (size_t n = 0; strcmp(lists[i].flag, flag) == 0 && lists[i].values[n] != NULL; n++)
            offer(begun, lists[i].values[n]);
    }
}

static void offer_flags(struct ctl *c, const struct flag *flags, const char *begun)
{
    FLAGS_EACH_SHOWN(f, flags)
        offer(begun, ctl_text(c, "--%s", f->name));
}

/* --- arguments -------------------------------------------------------------------------------- */

static void offer_commands(const char *group, const char *begun)
{
    for (const struct command *c = program.commands; c->name != NULL; c++) {
        if (command_is_of(c, group))
            offer(begun, command_word(c));
    }
}

static bool takes_keys(const struct command *command)
{
    static const char *const names[] = {"KEY", "PREFIX", "PATH"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (strstr(command->arguments, names[i]) != NULL)
            return true;
    }
    return false;
}

/* Keys with shell metacharacters are not offered, because the shell would interpret them. */
static bool is_harmless(const char *key)
{
    for (; *key != '\0'; key++) {
        if (!isalnum((unsigned char)*key) && strchr("/._-:@%+,=", *key) == NULL && (uint8_t)*key < 0x80)
            return false;
    }
    return true;
}

static void offer_key(const char *begun, const char *key)
{
    if (is_harmless(key) && printable_is(bytes_str(key), ""))
        offer(begun, key);
}

static void offer_keys(struct ctl *c, const struct command *command, char **words, size_t count, const char *begun)
{
    char why[256];

    if (line_parse(&c->line, command, words, count, &c->arena, why, sizeof why) != OK)
        return;
    clusters_apply(c);
    if (*line_text(&c->line, "user") != '\0' && strchr(line_text(&c->line, "user"), ':') == NULL &&
        *line_text(&c->line, "password") == '\0')
        return; /* completion cannot prompt for it */
    line_set(&c->line, "dial-timeout", "1s");
    line_set(&c->line, "command-timeout", "1s");
    ctl_ls_names(c, begun, offer_key);
}

/* --- all of it -------------------------------------------------------------------------------- */

void offer_words(struct ctl *c, const char *line)
{
    size_t len = strlen(line), count;
    char **words = line_split(&c->arena, line, &count), why[256];
    bool begins = len == 0 || isspace((unsigned char)line[len - 1]);
    const char *begun, *before;
    const struct command *command;
    const struct flag *flag;

    if (words == NULL || count == 0 || (count == 1 && !begins))
        return;
    begun = begins ? "" : words[--count];
    before = words[count - 1];
    words++; /* the program's name */
    count--;
    if (find_command(words, &count, &command, why, sizeof why) != OK)
        return;
    flag = count > 0 ? flag_before(command, before) : NULL;
    if (flag != NULL) {
        offer_values(c, flag->name, begun);
    } else if (*begun == '-') {
        offer_flags(c, command == NULL ? NULL : command->flags, begun);
        offer_flags(c, program.flags, begun);
    } else if (command == NULL || command_is_group(command)) {
        offer_commands(command == NULL ? "" : command->name, begun);
    } else if (strcmp(command->name, "cluster use") == 0 || strcmp(command->name, "cluster remove") == 0) {
        clusters_names(c, begun, offer);
    } else if (takes_keys(command)) {
        offer_keys(c, command, words, count, begun);
    }
}
