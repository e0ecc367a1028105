/* config -- a config with its defaults, and the way from argv and environment to a checked one. */
#include "server/config/config_private.h"

#include <assert.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/cli/similar.h"
#include "base/mem.h"
#include "base/min.h"
#include "server/config/redact.h"

const char *config_printf(struct config *c, const char *format, ...)
{
    va_list args;
    char *text;
    int len;

    va_start(args, format);
    len = vsnprintf(NULL, 0, format, args);
    va_end(args);
    text = arena_alloc(&c->arena, (size_t)len + 1);
    va_start(args, format);
    vsnprintf(text, (size_t)len + 1, format, args);
    va_end(args);
    return text;
}

void config_note(struct config *c, enum log_level level, const char *msg, const char *key, const char *value,
                 const char *key2, const char *value2)
{
    if (c->note_count == c->note_cap) {
        c->note_cap = c->note_cap == 0 ? 16 : c->note_cap * 2;
        c->notes = mem_realloc_array(c->notes, c->note_cap, sizeof *c->notes);
    }
    c->notes[c->note_count++] = (struct config_note){level, msg, key, value, key2, value2};
}

bool config_refuse(struct config *c, struct config_exit *exit, const char *format, ...)
{
    char text[2048];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    *exit = (struct config_exit){.status = 1,
                                 .log_msg = "failed to verify flags",
                                 .log_level = LOG_WARN,
                                 .log_key = "error",
                                 .log_value = config_printf(c, "%s", text)};
    return false;
}

static bool is_list(enum config_type type)
{
    return type == TYPE_URLS || type == TYPE_ORIGINS || type == TYPE_SET || type == TYPE_WORDS;
}

struct config *config_new(void)
{
    struct config *c = mem_zalloc(sizeof *c);
    const char *why;

    c->given = arena_zalloc(&c->arena, config_table_count * sizeof *c->given);
    for (size_t i = 0; i < config_table_count; i++) {
        const struct config_flag *f = &config_table[i];

        if (is_list(f->type) && *f->initial == '\0')
            continue;
        why = config_value_set(c, f, f->initial);
        assert(why == NULL);
    }
    return c;
}

void config_free(struct config *c)
{
    if (c == NULL)
        return;
    mem_free(c->notes);
    arena_deinit(&c->arena);
    mem_free(c);
}

bool config_given(const struct config *c, const char *flag)
{
    const struct config_flag *f = config_table_find(bytes_str(flag));

    assert(f != NULL);
    return c->given[config_table_index(f)];
}

bool config_lists_member(const struct config *c, const char *name)
{
    for (size_t i = 0; i < c->initial_member_count; i++)
        if (strcmp(c->initial_members[i].name, name) == 0)
            return true;
    return false;
}

struct memory_shares config_memory(const struct config *c)
{
    return memory_budget_shares((struct memory_budget){(uint64_t)c->memory_budget_bytes, c->cache_basis_bytes},
                                clamp_size(c->max_request_bytes));
}

err_t config_close_listeners(struct config *c, char *report, size_t report_size)
{
    if (!config_given(c, "listen-client-urls")) {
        c->listen_client_urls = (struct config_list){0};
        c->advertise_client_urls = (struct config_list){0};
        c->io_threads = 1;
    }
    if (config_given(c, "listen-peer-urls"))
        return OK;
    c->listen_peer_urls = (struct config_list){0};
    if (c->initial_member_count <= 1 && strcmp(c->initial_cluster_state, "existing") != 0 &&
        *c->discovery_srv == '\0' && *c->discovery_token == '\0')
        return OK;
    snprintf(report, report_size, "a member of a multi-member cluster needs --listen-peer-urls");
    return ERR_CONFIG;
}

void config_log_notes(const struct config *c, struct logger *logger)
{
    for (size_t i = 0; i < c->note_count; i++) {
        const struct config_note *n = &c->notes[i];

        if (n->key2 != NULL)
            LOG_AT(logger, n->level, n->msg, F_STR(n->key, n->value), F_STR(n->key2, n->value2));
        else if (n->key != NULL)
            LOG_AT(logger, n->level, n->msg, F_STR(n->key, n->value));
        else
            LOG_AT0(logger, n->level, n->msg);
    }
}

struct log_options config_log_options(const struct config *c)
{
    return (struct log_options){
        .level = c->log_level,
        .console = strcmp(c->log_format, "console") == 0,
        .outputs = c->log_outputs.items,
        .output_count = c->log_outputs.count,
        .rotation = c->enable_log_rotation ? c->log_rotation_config_json : NULL,
    };
}

/* --- the environment --- */

/* ETCD_LISTEN_CLIENT_URLS -> listen-client-urls. `name` is what stands before '=', without ETCD_. "":
 * no flag has such a name. */
static struct bytes flag_of_variable(struct config *c, const char *name)
{
    char *flag = arena_alloc(&c->arena, strlen(name) + 1);
    size_t len = 0;

    for (; *name != '\0'; name++) {
        if (islower((unsigned char)*name) || *name == '-')
            return (struct bytes){0};
        flag[len++] = *name == '_' ? '-' : (char)tolower((unsigned char)*name);
    }
    return bytes_of(flag, len);
}

static bool set_by_variable(struct config *c, const struct config_flag *f, const char *name, const char *value,
                            struct config_exit *exit)
{
    const char *why = config_value_set(c, f, value);

    if (why != NULL)
        return config_refuse(c, exit, "invalid value \"%s\" for %s: %s", value, name, why);
    c->given[config_table_index(f)] = true;
    config_note(c, LOG_INFO, "recognized and used environment variable", "variable-name", name, "variable-value",
                config_printf(c, "%s", redact_value(&c->arena, bytes_str(name), value)));
    return true;
}

/* It counts where nothing else does: many hosts have such variables, which 3.7 passes over. */
static bool use_old_variable(struct config *c, const struct config_old *old, const char *name, const char *value,
                             struct config_exit *exit)
{
    config_old_warn(c, old, name);
    return *value == '\0' || config_old_is_given(c, old) ||
           set_by_variable(c, old->flag, name, config_old_value(c, old, value), exit);
}

static bool use_variable(struct config *c, const bool *by_flag, const char *variable, struct config_exit *exit)
{
    const char *equals = strchr(variable, '='), *value, *name;
    const struct config_flag *f;
    struct config_old old;
    struct bytes flag;

    if (equals == NULL || strncmp(variable, "ETCD_", 5) != 0)
        return true;
    value = equals + 1;
    name = config_printf(c, "%.*s", (int)(equals - variable), variable);
    flag = flag_of_variable(c, name + 5);
    f = config_table_find(flag);
    if (f == NULL && config_old_find(flag, &old))
        return use_old_variable(c, &old, name, value, exit);
    if (f == NULL) {
        config_note(c, LOG_WARN, "unrecognized environment variable", "environment-variable",
                    redact_assignment(&c->arena, variable), NULL, NULL);
        return true;
    }
    if (strcmp(f->name, "version") == 0) {
        config_note(c, LOG_WARN, "cannot set special environment variable", "key", name, "value",
                    config_printf(c, "%s", value));
        return true;
    }
    if (by_flag[config_table_index(f)]) {
        *exit = (struct config_exit){.status = 1,
                                     .log_level = LOG_FATAL,
                                     .log_key = "environment-variable",
                                     .log_value = name,
                                     .log_msg = "conflicting environment variable is shadowed by corresponding "
                                                "command-line flag (either unset environment variable or disable "
                                                "flag))"};
        return false;
    }
    return *value == '\0' || set_by_variable(c, f, name, value, exit);
}

static bool use_environment(struct config *c, char *const *env, struct config_exit *exit)
{
    bool *by_flag = arena_alloc(&c->arena, config_table_count * sizeof *by_flag);

    memcpy(by_flag, c->given, config_table_count * sizeof *by_flag);
    for (; *env != NULL; env++)
        if (!use_variable(c, by_flag, *env, exit))
            return false;
    return true;
}

static const char *environment_value(char *const *env, const char *name)
{
    size_t len = strlen(name);

    for (; *env != NULL; env++)
        if (strncmp(*env, name, len) == 0 && (*env)[len] == '=')
            return *env + len + 1;
    return "";
}

/* --- the command line --- */

static bool malformed(struct config *c, struct config_exit *exit, const char *message)
{
    *exit = (struct config_exit){.status = 2, .err = config_printf(c, "%s\n%s", message, config_usage())};
    return false;
}

/* Where the parser stands. */
struct arguments {
    int argc, next;
    char *const *argv;
};

static bool is_switch(const struct config_flag *f)
{
    return f->type == TYPE_BOOL || f->type == TYPE_IGNORED;
}

/* `value` is what stands behind the equals sign, or NULL. Gives NULL when there is none at all. */
static const char *take_value(struct arguments *a, const char *value, bool needs_none)
{
    if (value != NULL)
        return value;
    if (needs_none)
        return "true";
    return a->next < a->argc ? a->argv[a->next++] : NULL;
}

static bool use_flag(struct config *c, const struct config_flag *f, const char *value, struct config_exit *exit)
{
    const char *why;

    if (value == NULL)
        return malformed(c, exit, config_printf(c, "flag needs an argument: -%s", f->name));
    why = config_value_set(c, f, value);
    if (why != NULL && f->type == TYPE_BOOL)
        return malformed(c, exit, config_printf(c, "invalid boolean value \"%s\" for -%s: %s", value, f->name, why));
    if (why != NULL)
        return malformed(c, exit, config_printf(c, "invalid value \"%s\" for flag -%s: %s", value, f->name, why));
    c->given[config_table_index(f)] = true;
    return true;
}

static bool use_old_flag(struct config *c, const struct config_old *old, const char *name, const char *value,
                         struct config_exit *exit)
{
    config_old_warn(c, old, name);
    return use_flag(c, old->flag, value == NULL ? NULL : config_old_value(c, old, value), exit);
}

static bool refuse_unknown(struct config *c, const char *name, struct config_exit *exit)
{
    struct similar near = {.typed = name};
    char question[256] = "";

    for (size_t i = 0; i < config_table_count; i++)
        similar_offer(&near, config_table[i].name, config_table[i].name);
    similar_ask(&near, "--", question, sizeof question);
    return malformed(c, exit, config_printf(c, "flag provided but not defined: -%s%s", name, question));
}

/* One argument that begins with a dash. */
static bool use_argument(struct config *c, struct arguments *a, struct config_exit *exit)
{
    const char *arg = a->argv[a->next++], *name = arg + 1 + (arg[1] == '-'), *equals = strchr(name, '=');
    struct bytes word = bytes_of(name, equals == NULL ? strlen(name) : (size_t)(equals - name));
    const char *value = equals == NULL ? NULL : equals + 1;
    const struct config_flag *f;
    struct config_old old;

    if (word.len == 0 || name[0] == '-')
        return malformed(c, exit, config_printf(c, "bad flag syntax: %s", arg));
    f = config_table_find(word);
    if (f != NULL)
        return use_flag(c, f, take_value(a, value, is_switch(f)), exit);
    if (bytes_eq(word, BYTES_LIT("help")) || bytes_eq(word, BYTES_LIT("h"))) {
        config_show_help(c, false, exit);
        return false;
    }
    if (bytes_eq(word, BYTES_LIT("help-all"))) {
        config_show_help(c, true, exit);
        return false;
    }
    name = config_printf(c, "%.*s", (int)word.len, word.data);
    if (!config_old_find(word, &old))
        return refuse_unknown(c, name, exit);
    value = take_value(a, value, old.gate < GATE_COUNT || is_switch(old.flag));
    return use_old_flag(c, &old, name, value, exit);
}

static bool use_arguments(struct config *c, int argc, char *const *argv, struct config_exit *exit)
{
    struct arguments a = {argc, 1, argv};

    while (a.next < argc) {
        const char *arg = argv[a.next];

        if (strcmp(arg, "--") == 0) {
            a.next++;
            break;
        }
        if (arg[0] != '-' || arg[1] == '\0')
            break;
        if (!use_argument(c, &a, exit))
            return false;
    }
    if (a.next < argc)
        return config_refuse(c, exit, "\"%s\" is not a valid flag", argv[a.next]);
    return true;
}

static bool load(int argc, char *const *argv, char *const *env, struct config **c, struct config_exit *exit)
{
    const char *path;

    if (!use_arguments(*c, argc, argv, exit))
        return false;
    if ((*c)->version) {
        config_show_version(*c, exit);
        return false;
    }
    path = *(*c)->config_file != '\0' ? (*c)->config_file : environment_value(env, "ETCD_CONFIG_FILE");
    if (*path == '\0')
        return use_environment(*c, env, exit) && config_check(*c, exit);

    /* The file alone counts; the flags were only checked. */
    struct config *from_file = config_new();

    from_file->config_file = config_printf(from_file, "%s", path);
    if (config_given(*c, "data-dir"))
        from_file->ignored_data_dir = config_printf(from_file, "%s", (*c)->data_dir);
    config_free(*c);
    *c = from_file;
    return config_file_read(*c, (*c)->config_file, exit) && config_check(*c, exit);
}

enum config_outcome config_load(int argc, char *const *argv, char *const *env, struct config **out,
                                struct config_exit *exit)
{
    *out = config_new();
    *exit = (struct config_exit){0};
    return load(argc, argv, env, out, exit) ? CONFIG_OK : CONFIG_EXIT;
}
