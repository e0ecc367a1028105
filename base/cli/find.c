#include "base/cli/find.h"

#include <stdio.h>
#include <string.h>

#include "base/cli/similar.h"

/* A command of a group is as old as the group. */
static bool is_of_etcd(const struct command *command)
{
    for (const char *const *name = program.etcds; name != NULL && *name != NULL; name++) {
        if (strcmp(command->name, *name) == 0 || command_is_of(command, *name))
            return true;
    }
    return false;
}

static const struct command *find_named(const char *group, const char *word)
{
    const struct command *found = NULL;
    size_t len = strlen(word), rivals = 0;

    for (const struct command *c = program.commands; c->name != NULL; c++) {
        const char *name = command_word(c);

        if (!command_is_of(c, group) || len == 0 || strncmp(name, word, len) != 0)
            continue;
        if (name[len] == '\0')
            return c;
        if (found != NULL && is_of_etcd(found) == is_of_etcd(c)) {
            rivals++;
        } else if (found == NULL || is_of_etcd(c)) {
            found = c;
            rivals = 0;
        }
    }
    return rivals == 0 ? found : NULL;
}

/* NULL: no other program has it either. */
static const char *find_elsewhere(const struct command *group, const char *word)
{
    char name[64];

    snprintf(name, sizeof name, "%s%s%s", group == NULL ? "" : group->name, group == NULL ? "" : " ", word);
    for (const char *const *e = program.elsewhere; e != NULL && *e != NULL; e++)
        if (strcmp(strchr(*e, ' ') + 1, name) == 0)
            return *e;
    return NULL;
}

static err_t refuse(const struct command *group, const char *word, char *why, size_t why_size)
{
    struct similar similar = {.typed = word};
    const char *elsewhere = find_elsewhere(group, word);

    snprintf(why, why_size, "unknown command \"%s\" for \"%s%s%s\"", word, program.name, group == NULL ? "" : " ",
             group == NULL ? "" : group->name);
    if (elsewhere != NULL)
        similar_offer(&similar, word, elsewhere);
    for (const struct command *c = program.commands; elsewhere == NULL && c->name != NULL; c++) {
        if (command_is_of(c, group == NULL ? "" : group->name))
            similar_offer(&similar, command_word(c), command_word(c));
        else if (strcmp(command_word(c), word) == 0 && strcmp(c->name, word) != 0)
            similar_offer(&similar, word, c->name); /* `grant` is one of `lease` */
    }
    similar_ask(&similar, "", why, why_size);
    return ERR_CONFIG;
}

static const struct flag *find_flag(const struct flag *flags, const char *word)
{
    for (const struct flag *f = flags; f != NULL && f->name != NULL; f++)
        if (word[1] == '-' ? strcmp(word + 2, f->name) == 0 : word[1] == f->letter && word[2] == '\0')
            return f;
    return NULL;
}

/* Whether `next` is the value of the flag `word`, which comes before its command. If the flag is unknown, or a switch
 * only in some commands, that is so unless `next` is a command of `group`. */
static bool takes_next(const char *word, const char *next, const char *group)
{
    const struct flag *f = find_flag(program.flags, word);
    bool is_switch = false, has_value = false;

    if (f != NULL)
        return f->kind != FLAG_SWITCH;
    for (const struct command *c = program.commands; c->name != NULL; c++) {
        f = find_flag(c->flags, word);
        is_switch |= f != NULL && f->kind == FLAG_SWITCH;
        has_value |= f != NULL && f->kind != FLAG_SWITCH;
    }
    if (is_switch != has_value)
        return has_value;
    return word[1] == '-' && strchr(word, '=') == NULL && *next != '-' && find_named(group, next) == NULL;
}

err_t find_command(char **words, size_t *count, const struct command **out, char *why, size_t why_size)
{
    *out = NULL;
    for (size_t i = 0; i < *count;) {
        const char *group = *out == NULL ? "" : (*out)->name;
        const struct command *next;

        if (strcmp(words[i], "--") == 0)
            break;
        if (words[i][0] == '-' && words[i][1] != '\0') {
            i += i + 1 < *count && takes_next(words[i], words[i + 1], group) ? 2 : 1;
            continue;
        }
        next = find_named(group, words[i]);
        if (next == NULL && *out != NULL && strcmp(words[i], "help") == 0)
            break;
        if (next == NULL)
            return refuse(*out, words[i], why, why_size);
        *out = next;
        memmove(words + i, words + i + 1, (*count - i - 1) * sizeof *words);
        --*count;
        if (!command_is_group(next))
            break;
    }
    return OK;
}
