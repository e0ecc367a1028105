#include "admin/managed/variables.h"

#include <ctype.h>
#include <unistd.h>

#include "admin/managed/join_token.h"

const char *variables_get(const struct variables *v, const char *key)
{
    for (const struct variable *e = v->entries; e != NULL; e = e->next)
        if (strcmp(e->key, key) == 0)
            return e->value;
    return "";
}

void variables_set(struct variables *v, const char *key, const char *value)
{
    struct variable **link = &v->entries, *added;

    while (*link != NULL && strcmp((*link)->key, key) < 0)
        link = &(*link)->next;
    if (*link != NULL && strcmp((*link)->key, key) == 0)
        *link = (*link)->next;
    if (*value == '\0')
        return;
    added = arena_alloc(v->arena, sizeof *added);
    *added = (struct variable){*link, text_printf(v->arena, "%s", key), text_printf(v->arena, "%s", value)};
    *link = added;
}

const struct variable *variables_find(const struct variable *e, const char *prefix)
{
    while (e != NULL && text_after(e->key, prefix) == NULL)
        e = e->next;
    return e;
}

static bool is_quoted(const char *value)
{
    const size_t len = strlen(value);

    return len >= 2 && (*value == '"' || *value == '\'') && value[len - 1] == *value;
}

static bool seems_commented(const char *value)
{
    return strstr(value, " #") != NULL || strstr(value, "\t#") != NULL;
}

static const char *unquote(char *value)
{
    if (!is_quoted(value))
        return value;
    value[strlen(value) - 1] = '\0';
    return value + 1;
}

const char *variables_parse(const char *text, struct variables *v)
{
    const char *invalid = NULL;

    for (char **line = text_split(v->arena, text, "\r\n"); *line != NULL; line++) {
        char *value = *line;
        const char *name = text_trim(strsep(&value, "="));

        if (value != NULL && managed_is_name(name))
            variables_set(v, name, unquote(text_trim(value)));
        else if (invalid == NULL && *name != '\0' && *name != '#')
            invalid = name;
    }
    return invalid;
}

const char *variables_find_comment(struct arena *a, const char *text)
{
    for (char **line = text_split(a, text, "\r\n"); *line != NULL; line++) {
        char *value = *line;
        const char *name = text_trim(strsep(&value, "="));

        if (value == NULL || !managed_is_name(name))
            continue;
        value = text_trim(value);
        if (!is_quoted(value) && seems_commented(value))
            return name;
    }
    return NULL;
}

bool variables_append(struct buf *out, const char *name, const char *value)
{
    const bool is_padded =
        *value != '\0' && (isspace((unsigned char)*value) || isspace((unsigned char)value[strlen(value) - 1]));
    const char *quote = is_padded || is_quoted(value) || seems_commented(value) ? "'" : "";

    if (!managed_is_name(name) || strpbrk(value, "\r\n") != NULL)
        return false;
    buf_printf(out, "%s=%s%s%s\n", name, quote, value, quote);
    return true;
}

void variables_set_all(struct variables *v, struct variables added)
{
    VARIABLES_EACH(e, &added, "")
        variables_set(v, e->key, e->value);
}

struct variables variables_of_list(struct arena *a, char *const *list, size_t count)
{
    struct variables all = {a, NULL};

    for (char *const *v = list; count-- > 0 && *v != NULL; v++)
        if (strchr(*v, '=') != NULL)
            variables_set(&all, text_printf(a, "%.*s", (int)strcspn(*v, "="), *v), strchr(*v, '=') + 1);
    return all;
}

struct variables variables_of_process(struct arena *a)
{
    return variables_of_list(a, environ, SIZE_MAX);
}

char **variables_as_environment(const struct variables *v)
{
    size_t count = 0;
    char **list;

    VARIABLES_EACH(e, v, "")
        count++;
    list = arena_zalloc(v->arena, (count + 1) * sizeof *list);
    count = 0;
    VARIABLES_EACH(e, v, "")
        list[count++] = text_printf(v->arena, "%s=%s", e->key, e->value);
    return list;
}
