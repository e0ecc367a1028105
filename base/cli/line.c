#include "base/cli/line.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cli/find.h"
#include "base/cli/similar.h"
#include "base/encoding/printable.h"
#include "base/moment.h"
#include "base/os/clock.h"
#include "base/value.h"

/* --- numbers ------------------------------------------------------------------------------------------------------ */

bool line_read_int(const char *text, int base, int64_t *out)
{
    char *end;
    long long value;

    if (*text == '\0' || isspace((unsigned char)*text))
        return false;
    errno = 0;
    value = strtoll(text, &end, base);
    if (errno != 0 || *end != '\0')
        return false;
    *out = value;
    return true;
}

bool line_read_id(const char *text, uint64_t *out)
{
    uint64_t id = 0;

    if (*text == '\0' || strlen(text) > 16)
        return false;
    for (; *text != '\0'; text++) {
        if (!isxdigit((unsigned char)*text))
            return false;
        id = id << 4 | (uint64_t)(isdigit((unsigned char)*text) ? *text - '0' : (*text | 0x20) - 'a' + 10);
    }
    *out = id;
    return true;
}

bool line_read_duration(const char *text, int64_t *ms)
{
    int64_t ns;

    if (value_parse_period(text, &ns) != NULL || ns < 0)
        return false;
    *ms = ns / 1000000 + (ns % 1000000 > 0);
    return true;
}

/* --- flags -------------------------------------------------------------------------------------------------------- */

/* Flag number `i` of the command and of all commands; NULL behind the last. */
static const struct flag *flag_at(const struct command *command, size_t i)
{
    const struct flag *f = command->flags;

    for (; f != NULL && f->name != NULL; f++) {
        if (i-- == 0)
            return f;
    }
    return program.flags[i].name == NULL ? NULL : &program.flags[i];
}

static const struct flag *find(const struct command *command, const char *name, size_t len, size_t *at)
{
    const struct flag *f;

    for (*at = 0; (f = flag_at(command, *at)) != NULL; ++*at) {
        assert(*at < LINE_FLAGS_MAX);
        if (strlen(f->name) == len && memcmp(f->name, name, len) == 0)
            return f;
    }
    return NULL;
}

static const struct flag *find_letter(const struct command *command, char letter, size_t *at)
{
    const struct flag *f;

    for (*at = 0; (f = flag_at(command, *at)) != NULL && f->letter != letter;)
        ++*at;
    return f;
}

bool line_is_moment(const char *text)
{
    uint64_t at_ms;
    char why[256];

    return moment_parse(text, clock_unix_ms(), &at_ms, why, sizeof why) == OK;
}

static const char *wanted(const struct flag *f, const char *value)
{
    int64_t number;
    bool on;

    switch (f->kind) {
    case FLAG_SWITCH:
        return value_parse_bool(value, &on) == NULL ? NULL : "expected true or false";
    case FLAG_INT:
        return value_parse_int(value, &number) == NULL ? NULL : "expected an integer";
    case FLAG_DURATION:
        return line_read_duration(value, &number) ? NULL : "expected a duration such as 5s or 300ms";
    case FLAG_REVISION:
        return value_parse_int(value, &number) == NULL || line_is_moment(value)
                   ? NULL
                   : "expected a revision, or a time such as 10m or 14:30";
    case FLAG_TEXT:
    case FLAG_LIST:
        return NULL;
    }
    return NULL;
}

static const char *join(struct arena *arena, const char *list, const char *more)
{
    size_t size = strlen(list) + strlen(more) + 2;
    char *both = arena_alloc(arena, size);

    snprintf(both, size, "%s%s%s", list, *list != '\0' && *more != '\0' ? "," : "", more);
    return both;
}

struct line_word {
    struct line_word *previous;
    const struct flag *flag;
    const char *value;
};

static void note_typed(struct line *l, const struct flag *f, const char *value)
{
    struct line_word *word = arena_alloc(l->arena, sizeof *word);

    *word = (struct line_word){l->typed, f, value};
    l->typed = word;
}

static err_t set(struct line *l, const struct flag *f, size_t at, const char *value, char *why, size_t why_size)
{
    const char *problem = wanted(f, value);

    if (problem != NULL) {
        if (f->letter != 0)
            snprintf(why, why_size, "invalid argument \"%s\" for \"-%c, --%s\" flag: %s", value, f->letter, f->name,
                     problem);
        else
            snprintf(why, why_size, "invalid argument \"%s\" for \"--%s\" flag: %s", value, f->name, problem);
        return ERR_CONFIG;
    }
    note_typed(l, f, value);
    l->args_before[at] = l->arg_count;
    l->values[at] = f->kind == FLAG_LIST && l->values[at] != NULL ? join(l->arena, l->values[at], value) : value;
    return OK;
}

static err_t unknown_flag(const struct command *command, const char *name, size_t len, char *why, size_t why_size)
{
    char typed[64];
    struct similar similar = {.typed = typed};
    const struct flag *f;

    snprintf(typed, sizeof typed, "%.*s", (int)len, name);
    snprintf(why, why_size, "unknown flag: --%s", typed);
    for (size_t i = 0; (f = flag_at(command, i)) != NULL; i++)
        if (f->help != NULL)
            similar_offer(&similar, f->name, f->name);
    similar_ask(&similar, "--", why, why_size);
    return ERR_CONFIG;
}

/* Takes the value of a flag from the word itself (`attached`) or from the next one. */
static err_t long_flag(struct line *l, char **words, size_t count, size_t *i, char *why, size_t why_size)
{
    const char *name = words[*i] + 2, *value = strchr(name, '=');
    size_t len = value != NULL ? (size_t)(value - name) : strlen(name), at;
    const struct flag *f = find(l->command, name, len, &at);

    if (f == NULL) {
        return unknown_flag(l->command, name, len, why, why_size);
    }
    if (value != NULL)
        value++;
    else if (f->kind == FLAG_SWITCH)
        value = "true";
    else if (*i + 1 < count)
        value = words[++*i];
    if (value == NULL) {
        snprintf(why, why_size, "flag needs an argument: --%s", f->name);
        return ERR_CONFIG;
    }
    return set(l, f, at, value, why, why_size);
}

static err_t short_flags(struct line *l, char **words, size_t count, size_t *i, char *why, size_t why_size)
{
    const char *word = words[*i];

    for (const char *p = word + 1; *p != '\0'; p++) {
        size_t at;
        const struct flag *f = find_letter(l->command, *p, &at);
        const char *value = "true";
        err_t err;

        if (f == NULL) {
            snprintf(why, why_size, "unknown shorthand flag: '%c' in %s", *p, word);
            return ERR_CONFIG;
        }
        if (f->kind != FLAG_SWITCH) {
            value = p[1] == '=' ? p + 2 : p + 1;
            if (*value == '\0' && *i + 1 >= count) {
                snprintf(why, why_size, "flag needs an argument: '%c' in %s", *p, word);
                return ERR_CONFIG;
            }
            if (*value == '\0')
                value = words[++*i];
        }
        err = set(l, f, at, value, why, why_size);
        if (err != OK || f->kind != FLAG_SWITCH)
            return err;
    }
    return OK;
}

enum { VARIABLE_BYTES = 64 };

/* `variable`: which of them said it. */
static const char *find_variable(const char *name, char variable[VARIABLE_BYTES])
{
    for (size_t i = 0; i < ARRAY_LEN(program.environment) && program.environment[i] != NULL; i++) {
        const char *value;
        int len = snprintf(variable, VARIABLE_BYTES, "%s%s", program.environment[i], name);

        assert(len > 0 && len < VARIABLE_BYTES);
        for (char *p = variable; *p != '\0'; p++)
            *p = *p == '-' ? '_' : (char)toupper((unsigned char)*p);
        value = getenv(variable);
        if (value != NULL && *value != '\0')
            return value;
    }
    return NULL;
}

const char *line_environment(const char *name)
{
    char variable[VARIABLE_BYTES];

    return find_variable(name, variable);
}

static err_t read_environment(struct line *l, char *why, size_t why_size)
{
    for (const struct flag *f = program.flags; f->name != NULL; f++) {
        char variable[VARIABLE_BYTES];
        const char *value, *problem;
        size_t at;

        if (find(l->command, f->name, strlen(f->name), &at) != f || l->values[at] != NULL)
            continue;
        value = find_variable(f->name, variable);
        problem = value == NULL ? NULL : wanted(f, value);
        if (problem != NULL) {
            snprintf(why, why_size, "%s is \"%s\": %s", variable, value, problem);
            return ERR_CONFIG;
        }
        l->values[at] = value;
        l->of_environment[at] = value != NULL;
    }
    return OK;
}

err_t line_parse(struct line *l, const struct command *command, char **words, size_t count, struct arena *arena,
                 char *why, size_t why_size)
{
    bool only_arguments = false;

    *l = (struct line){.command = command, .args = arena_zalloc(arena, (count + 1) * sizeof *l->args), .arena = arena};
    for (size_t i = 0; i < count; i++) {
        err_t err = OK;

        if (only_arguments || words[i][0] != '-' || words[i][1] == '\0') {
            l->args[l->arg_count++] = words[i];
        } else if (strcmp(words[i], "--") == 0) {
            only_arguments = true;
            l->dash = l->arg_count;
        } else if (words[i][1] == '-') {
            err = long_flag(l, words, count, &i, why, why_size);
        } else {
            err = short_flags(l, words, count, &i, why, why_size);
        }
        if (err != OK)
            return err;
    }
    if (!only_arguments)
        l->dash = l->arg_count;
    return read_environment(l, why, why_size);
}

struct bytes line_arg(const struct line *l, size_t i)
{
    return l->arg_lens == NULL ? bytes_str(l->args[i]) : bytes_of(l->args[i], l->arg_lens[i]);
}

static const char *value_of(const struct line *l, const char *name, const struct flag **flag)
{
    size_t at;

    *flag = find(l->command, name, strlen(name), &at);
    assert(*flag != NULL);
    return l->values[at] != NULL ? l->values[at] : (*flag)->preset;
}

const char **line_texts(const struct line *l, const char *name)
{
    size_t at, count = 0;
    const struct flag *f = find(l->command, name, strlen(name), &at);
    const char **texts;

    assert(f != NULL);
    for (const struct line_word *word = l->typed; word != NULL; word = word->previous)
        count += word->flag == f;
    texts = arena_zalloc(l->arena, (count + 1) * sizeof *texts);
    for (const struct line_word *word = l->typed; word != NULL; word = word->previous)
        if (word->flag == f)
            texts[--count] = word->value;
    return texts;
}

bool line_given(const struct line *l, const char *name)
{
    size_t at;

    return find(l->command, name, strlen(name), &at) != NULL && l->values[at] != NULL;
}

bool line_typed(const struct line *l, const char *name)
{
    size_t at;

    return find(l->command, name, strlen(name), &at) != NULL && l->values[at] != NULL && !l->of_environment[at];
}

size_t line_args_before(const struct line *l, const char *name)
{
    size_t at;

    return find(l->command, name, strlen(name), &at) == NULL ? 0 : l->args_before[at];
}

const char *line_set(struct line *l, const char *name, const char *value)
{
    size_t at;
    const struct flag *f = find(l->command, name, strlen(name), &at);
    const char *problem = value == NULL ? NULL : wanted(f, value);

    if (problem == NULL)
        l->values[at] = value;
    return problem;
}

bool line_has(const struct line *l, const char *name)
{
    const struct flag *f;
    const char *value = value_of(l, name, &f);
    bool on = value != NULL && *value != '\0';

    if (on && f->kind == FLAG_SWITCH)
        (void)value_parse_bool(value, &on);
    return on;
}

const char *line_text(const struct line *l, const char *name)
{
    const struct flag *f;
    const char *value = value_of(l, name, &f);

    return value == NULL ? "" : value;
}

int64_t line_int(const struct line *l, const char *name)
{
    int64_t number = 0;

    (void)value_parse_int(line_text(l, name), &number);
    return number;
}

int64_t line_ms(const struct line *l, const char *name)
{
    int64_t ms = 0;

    line_read_duration(line_text(l, name), &ms);
    return ms;
}

/* --- the whole line -------------------------------------------------------------------------------------------------- */

err_t line_read(struct line *l, char **words, size_t count, struct arena *arena, char *why, size_t why_size)
{
    const struct command *command;
    err_t err = find_command(words, &count, &command, why, why_size);

    *l = (struct line){.command = command};
    if (err != OK)
        return err;
    err = line_parse(l, command == NULL ? program_command("help") : command, words, count, arena, why, why_size);
    l->is_empty = err == OK && command == NULL && !line_has(l, "help");
    return err;
}

void line_refuse(const struct line *l, const char *why)
{
    bool none = l->command == NULL || l->command == program_command("help");
    const char *command = none ? "" : l->command->name;

    printable_fprintf(stderr, "Error: %s\nRun '%s %s%s--help' for usage.\n", why, program.name, command,
                      *command == '\0' ? "" : " ");
}

/* --- words -------------------------------------------------------------------------------------------------------- */

/* The character that a backslash in double quotes stands for; -1: there is no such one. Moves *text
 * to its last character. */
static int escaped(const char **text)
{
    static const char names[] = "n\nt\tr\r";
    const char *at = *text, *name = *at == '\0' ? NULL : strchr(names, *at);
    char digits[3] = {0};

    if (name != NULL && (name - names) % 2 == 0)
        return name[1];
    if (*at != 'x')
        return *at == '\0' ? -1 : *at;
    if (!isxdigit((unsigned char)at[1]) || !isxdigit((unsigned char)at[2]))
        return -1;
    memcpy(digits, at + 1, 2);
    *text += 2;
    return strcmp(digits, "00") == 0 ? -1 : (int)strtol(digits, NULL, 16);
}

char **line_split(struct arena *arena, const char *text, size_t *count)
{
    size_t len = strlen(text);
    char *out = arena_alloc(arena, len + 1), **words = arena_alloc(arena, (len / 2 + 2) * sizeof *words);
    char quote = 0;
    bool in_word = false;

    *count = 0;
    for (; *text != '\0'; text++) {
        if (quote == 0 && isspace((unsigned char)*text)) {
            if (in_word)
                *out++ = '\0';
            in_word = false;
            continue;
        }
        if (!in_word)
            words[(*count)++] = out;
        in_word = true;
        if (quote == 0 && (*text == '"' || *text == '\'')) {
            quote = *text;
        } else if (*text == quote) {
            quote = 0;
        } else if (quote == '"' && *text == '\\') {
            int c = (text++, escaped(&text));

            if (c < 0)
                return NULL;
            *out++ = (char)c;
        } else {
            *out++ = *text;
        }
    }
    *out = '\0';
    return quote == 0 ? words : NULL;
}
