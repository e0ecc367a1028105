#include "cmd/orlopctl/host/unit_file.h"

#include <errno.h>

#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/host.h"

/* Joins continued lines. As in systemd, a comment between them is skipped, and an empty line ends them. */
static char **logical_lines(struct arena *a, const char *text)
{
    struct buf all = {0};

    for (char *rest = text_printf(a, "%s", text), *line; (line = strsep(&rest, "\n")) != NULL;) {
        const int len = (int)strcspn(line, "\r");
        const bool continues = len > 0 && line[len - 1] == '\\';
        const char first = line[strspn(line, " \t")];

        if (first != '#' && first != ';')
            buf_printf(&all, "%.*s%c", len - continues, line, continues ? ' ' : '\n');
    }
    return text_split(a, arena_take_text(a, &all), "\n");
}

/* An empty value resets the setting. */
static void assign(struct ctl *c, struct unit *u, const char *name, const char *value)
{
    size_t count = 0;
    char **words = line_split(&c->arena, value, &count);

    count = words == NULL ? 0 : count;
    if (strcmp(name, "ExecStart") == 0) {
        u->command = words;
        u->command_count = count;
    } else if (strcmp(name, "EnvironmentFile") == 0) {
        u->variable_files = *value == '\0' ? "" : ctl_text(c, "%s\n%s", u->variable_files, value + (*value == '-'));
    } else if (strcmp(name, "Environment") == 0) {
        if (count == 0)
            u->variables.entries = NULL;
        for (size_t i = 0; i < count; i++)
            (void)variables_parse(words[i], &u->variables);
    } else {
        return;
    }
    if (words == NULL)
        u->error = ctl_text(c, "%s in its unit has quotes that orlopctl cannot follow", name);
}

/* Expands the specifiers for the unit's name. Any other stays. */
static const char *with_name(struct ctl *c, const char *text, const char *name)
{
    for (const char *at; (at = strstr(text, "%N") ?: strstr(text, "%p") ?: strstr(text, "%n")) != NULL;)
        text = ctl_text(c, "%.*s%s%s%s", (int)(at - text), text, name, at[1] == 'n' ? ".service" : "", at + 2);
    return text;
}

static void take_file(struct ctl *c, struct unit *u, const char *path, const char *name)
{
    const char *text = whole_file_text(&c->arena, path), *section = "";

    if (text == NULL)
        u->error = ctl_text(c, "cannot read %s: %s", path, strerror(errno));
    for (char **line = logical_lines(&c->arena, with_name(c, text ?: "", name)); *line != NULL; line++) {
        const char *key = text_trim(strsep(line, "="));

        if (*key == '[')
            section = key;
        else if (*line != NULL && strcmp(section, "[Service]") == 0)
            assign(c, u, key, text_trim(*line));
    }
}

struct unit unit_read_file(struct ctl *c, const char *path)
{
    struct unit u = {.variables.arena = &c->arena, .variable_files = ""};

    take_file(c, &u, path, "");
    return u;
}

const char *unit_property(struct ctl *c, const char *name, const char *property)
{
    struct subprocess p = {.words = WORDS("systemctl", "show", "--value", "--property", property, name)};

    return subprocess_run(&c->arena, &p) ? p.out : NULL;
}

static char **files_from_systemd(struct ctl *c, const char *name)
{
    const char *unit = unit_property(c, name, "FragmentPath"), *drop_ins = unit_property(c, name, "DropInPaths");

    return unit == NULL || drop_ins == NULL ? NULL : text_split(&c->arena, ctl_text(c, "%s %s", unit, drop_ins), " ");
}

/* Drop-ins apply in the order of their names, whatever their directories. */
static char **files_on_disk(struct ctl *c, const char *name)
{
    const char *list = *local_glob(c, ctl_text(c, UNIT_DIRS "/%s.service", name)) ?: "";
    struct variables by_name = {&c->arena, NULL};

    for (char **path = local_glob(c, ctl_text(c, UNIT_DIRS "/%s.service.d/*.conf", name)); *path != NULL; path++)
        if (*variables_get(&by_name, basename(*path)) == '\0')
            variables_set(&by_name, basename(*path), *path);
    VARIABLES_EACH(e, &by_name, "")
        list = ctl_text(c, "%s\n%s", list, e->value);
    return text_split(&c->arena, list, "\n");
}

struct variables unit_environment(struct ctl *c, const struct unit *u)
{
    struct variables all = {&c->arena, NULL};

    variables_set_all(&all, u->variables);
    for (char **pattern = text_split(&c->arena, u->variable_files, "\n"); *pattern != NULL; pattern++)
        for (char **path = local_glob(c, *pattern); *path != NULL; path++)
            (void)variables_parse(whole_file_text(&c->arena, *path) ?: "", &all);
    return all;
}

static const char *with_variables(struct ctl *c, const struct variables *all, const char *word)
{
    const char *start = strstr(word, "${"), *end = start == NULL ? NULL : strchr(start, '}');
    const char *value = end == NULL ? "" : variables_get(all, ctl_text(c, "%.*s", (int)(end - start - 2), start + 2));

    return *value == '\0' ? word
                          : ctl_text(c, "%.*s%s%s", (int)(start - word), word, value, with_variables(c, all, end + 1));
}

/* As in systemd, ${NAME} stays within its word, and a word $NAME is split. A variable without a value stays as it is,
 * because it may get one by the start. */
static void expand_command(struct ctl *c, struct unit *u)
{
    const struct variables all = unit_environment(c, u);
    struct buf words = {0};

    for (size_t i = 0; i < u->command_count; i++) {
        const char *value = variables_get(&all, text_after(u->command[i], "$") ?: "");
        char *word = text_printf(&c->arena, "%s", with_variables(c, &all, u->command[i]));
        size_t count;
        char **split = *value == '\0' ? NULL : line_split(&c->arena, value, &count);

        buf_append(&words, split ?: &word, (split == NULL ? 1 : count) * sizeof word);
    }
    u->command_count = words.len / sizeof *u->command;
    u->command = arena_zalloc(&c->arena, words.len + sizeof *u->command);
    if (words.len > 0)
        memcpy(u->command, words.data, words.len);
    buf_deinit(&words);
}

static struct unit read_files(struct ctl *c, const char *name, char **files)
{
    struct unit u = {.variables.arena = &c->arena, .variable_files = ""};

    if (files == NULL)
        u.error = ctl_text(c, "`systemctl show %s` has failed", name);
    for (; files != NULL && *files != NULL; files++)
        take_file(c, &u, *files, name);
    u.written_arguments = "";
    for (size_t i = 1; i < u.command_count; i++)
        u.written_arguments = ctl_text(c, "%s %s", u.written_arguments, u.command[i]);
    if (strchr(u.written_arguments, '$') != NULL)
        expand_command(c, &u);
    for (size_t i = 0; i < u.command_count; i++)
        if (strpbrk(u.command[i], "$\\") != NULL)
            u.error = "ExecStart in its unit has variables or escapes that orlopctl cannot follow";
    if (strchr(u.variable_files, '%') != NULL)
        u.error = "EnvironmentFile in its unit has a specifier that orlopctl cannot follow";
    return u;
}

struct unit unit_read_installed(struct ctl *c, const char *name)
{
    return read_files(c, name, files_on_disk(c, name));
}

struct unit unit_load(struct ctl *c, const char *name)
{
    return line_given(&c->line, "root") ? unit_read_installed(c, name)
                                        : read_files(c, name, files_from_systemd(c, name));
}

static bool has_in_property(struct ctl *c, const char *name, const char *property, const char *text)
{
    return strstr(unit_property(c, name, property) ?: "", text) != NULL;
}

static bool is_loaded_as(struct ctl *c, const char *name, const struct unit *u)
{
    for (char **path = local_glob(c, ctl_text(c, UNIT_DIRS "/%s.service.d/*.conf", name)); *path != NULL; path++)
        if (!has_in_property(c, name, "DropInPaths", strrchr(*path, '/')))
            return false;
    VARIABLES_EACH(e, &u->variables, "")
        if (!has_in_property(c, name, "Environment", ctl_text(c, "%s=%s", e->key, e->value)))
            return false;
    return has_in_property(c, name, "ExecStart", ctl_text(c, "%s ;", u->written_arguments));
}

/* From systemd 255 on, `systemctl enable --no-reload` of any unit sets NeedDaemonReload on all, even on one without a file. */
bool unit_is_outdated(struct ctl *c, const char *name, const struct unit *u)
{
    return u->command_count > 0 && has_in_property(c, name, "NeedDaemonReload", "yes") &&
           (!has_in_property(c, "init.scope", "NeedDaemonReload", "yes") || !is_loaded_as(c, name, u));
}
