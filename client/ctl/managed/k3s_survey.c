#include "client/ctl/managed/k3s_survey.h"

#include <ctype.h>
#include <errno.h>
#include <glob.h>
#include <yaml.h>

#include "base/os/whole_file.h"

struct survey {
    struct ctl *c;
    struct k3s k3s;
    struct shared_state variables;
    struct shared_state settings; /* by the name of the flag; stronger sources are read later */
    char **command;               /* of the unit */
    size_t command_count;
};

static void refuse(struct survey *s, const char *why)
{
    s->k3s.refusal = s->k3s.refusal ?: why;
}

static const char *read_text(struct survey *s, const char *path)
{
    const char *text = whole_file_text(&s->c->arena, path);

    if (text == NULL && errno != ENOENT)
        refuse(s, ctl_text(s->c, "cannot read %s: %s", path, strerror(errno)));
    return text ?: "";
}

static void each_file(struct survey *s, const char *pattern, void (*take)(struct survey *s, const char *path))
{
    glob_t found = {0};

    glob(local_path(s->c, pattern), GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        take(s, found.gl_pathv[i]);
    globfree(&found);
}

static void take_foreign(struct survey *s, const char *path)
{
    refuse(s, ctl_text(s->c, "%s is not part of a k3s server that k3s's installer has set up for systemd", path));
}

static void take_variables(struct survey *s, const char *path)
{
    (void)managed_parse_variables(read_text(s, path), &s->variables); /* systemd skips other lines too */
}

static void take_unit(struct survey *s, const char *path)
{
    char *text = text_printf(&s->c->arena, "%s", read_text(s, path));

    for (char *at = text; (at = strstr(at, "\\\n")) != NULL;)
        at[0] = at[1] = ' ';
    for (char **line = text_split(&s->c->arena, text, "\n"); *line != NULL; line++) {
        const char *name = text_trim(strsep(line, "="));
        size_t count = 0;
        char **words = *line == NULL ? NULL : line_split(&s->c->arena, *line, &count);

        if (strcmp(name, "ExecStart") == 0) {
            if (words == NULL || strchr(*line, '$') != NULL)
                refuse(s, ctl_text(s->c, "ExecStart in %s has variables or quotes that orlopctl cannot follow", path));
            s->command = words;
            s->command_count = words == NULL ? 0 : count;
        }
        for (size_t i = 0; words != NULL && i < count; i++) {
            if (strcmp(name, "Environment") == 0)
                (void)managed_parse_variables(words[i], &s->variables);
            else if (strcmp(name, "EnvironmentFile") == 0)
                take_variables(s, local_path(s->c, words[i] + (*words[i] == '-')));
        }
    }
}

static void apply_variables(struct survey *s)
{
    SHARED_EACH(e, &s->variables, "K3S_") {
        char *flag = text_printf(&s->c->arena, "%s", e->key + strlen("K3S_"));

        for (char *p = flag; *p != '\0'; p++)
            *p = *p == '_' ? '-' : (char)tolower((unsigned char)*p);
        shared_set(&s->settings,
                   strcmp(flag, "url") == 0           ? "server"
                   : strcmp(flag, "config-file") == 0 ? "config"
                                                      : flag,
                   e->value);
    }
}

/* A list gives its scalars with commas between them. */
static const char *value_of(struct survey *s, yaml_document_t *document, const yaml_node_t *node)
{
    struct buf all = {0};

    if (node->type == YAML_SCALAR_NODE)
        return (const char *)node->data.scalar.value;
    for (const yaml_node_item_t *i = node->data.sequence.items.start;
         node->type == YAML_SEQUENCE_NODE && i < node->data.sequence.items.top; i++)
        if (yaml_document_get_node(document, *i)->type == YAML_SCALAR_NODE)
            buf_printf(&all, "%s,", yaml_document_get_node(document, *i)->data.scalar.value);
    return arena_take_text(&s->c->arena, &all);
}

static void set(struct survey *s, const char *flag, const char *value, bool overrides_drop_in)
{
    if (text_after(flag, "kube-apiserver-arg") != NULL && strstr(value, "etcd-servers") != NULL)
        refuse(s, "its kube-apiserver-arg sets etcd-servers");
    if (overrides_drop_in && text_after(flag, "datastore-") != NULL)
        refuse(s, ctl_text(s->c, "it has its own setting %s", flag));
    shared_set(&s->settings, flag, value);
}

static void take_yaml(struct survey *s, const char *path)
{
    const char *text = read_text(s, path), *suffix = strrchr(path, '.');
    const int order = strcmp(path, local_path(s->c, K3S_DROP_IN));
    yaml_document_t document;
    yaml_parser_t parser;
    const yaml_node_t *top;

    if (order == 0 || (strcasecmp(suffix, ".yaml") != 0 && strcasecmp(suffix, ".yml") != 0))
        return;
    yaml_parser_initialize(&parser);
    yaml_parser_set_input_string(&parser, (const unsigned char *)text, strlen(text));
    if (yaml_parser_load(&parser, &document) == 1) {
        top = yaml_document_get_root_node(&document);
        if (top != NULL && top->type == YAML_MAPPING_NODE)
            for (const yaml_node_pair_t *p = top->data.mapping.pairs.start; p < top->data.mapping.pairs.top; p++)
                set(s, value_of(s, &document, yaml_document_get_node(&document, p->key)),
                    value_of(s, &document, yaml_document_get_node(&document, p->value)), order > 0);
        yaml_document_delete(&document);
    } else {
        refuse(s, ctl_text(s->c, "%s, line %zu, is not valid YAML", path, parser.problem_mark.line + 1));
    }
    yaml_parser_delete(&parser);
}

static void apply_command(struct survey *s)
{
    static const char *const short_flags[][2] = {{"c", "config"}, {"d", "data-dir"}, {"s", "server"}, {"t", "token"}};
    bool is_server = false;

    for (size_t i = 1; i < s->command_count; i++) {
        char *value = s->command[i] + strspn(s->command[i], "-");
        const char *flag;

        if (value == s->command[i]) {
            is_server |= strcmp(value, "server") == 0;
            continue;
        }
        flag = strsep(&value, "=");
        for (size_t k = 0; k < ARRAY_LEN(short_flags); k++)
            flag = strcmp(flag, short_flags[k][0]) == 0 ? short_flags[k][1] : flag;
        set(s, flag, value ?: i + 1 < s->command_count && *s->command[i + 1] != '-' ? s->command[i + 1] : "true", true);
    }
    if (s->command_count > 0 && !is_server)
        refuse(s, "its unit does not run `k3s server`");
    s->k3s.program = s->command_count > 0 ? s->command[0] : NULL;
}

static void check_settings(struct survey *s)
{
    static const char *const unsupported[] = {"datastore-endpoint", "disable-etcd", "disable-apiserver",
                                              "cluster-reset",      "rootless",     "config"};

    for (size_t i = 0; i < ARRAY_LEN(unsupported); i++) {
        const char *value = shared_get(&s->settings, unsupported[i]);

        if (*value != '\0' && strcasecmp(value, "false") != 0 && strcmp(value, "/etc/rancher/k3s/config.yaml") != 0)
            refuse(s, ctl_text(s->c, "it has the setting %s", unsupported[i]));
    }
}

/* As k3s does, it prefers embedded etcd. */
static void find_datastore(struct survey *s, const char *name)
{
    const char *db = ctl_text(s->c, "%s/%s", s->k3s.server_dir, name);
    const bool uses_etcd = local_exists(ctl_text(s->c, "%s/etcd/member/wal", db));
    const char *source = ctl_text(s->c, "%s/%s", db, uses_etcd ? "etcd" : "state.db");

    if (!local_exists(source))
        return;
    if (s->k3s.db != NULL)
        refuse(s, ctl_text(s->c, "both %s and %s hold a datastore", s->k3s.db, db));
    s->k3s.db = db;
    s->k3s.source = source;
    s->k3s.uses_etcd = uses_etcd;
}

static const char *read_token(struct survey *s, const char *path)
{
    return text_trim(text_printf(&s->c->arena, "%s", read_text(s, path)));
}

static void read_data_directory(struct survey *s)
{
    const char *dir = shared_get(&s->settings, "data-dir"), *token_file = shared_get(&s->settings, "token-file");
    struct k3s *k = &s->k3s;

    if (*dir != '\0' && *dir != '/')
        refuse(s, "its data-dir is not an absolute path");
    k->server_dir = local_path(s->c, ctl_text(s->c, "%s/server", *dir == '/' ? dir : "/var/lib/rancher/k3s"));
    k->used_token = read_token(s, ctl_text(s->c, "%s/token", k->server_dir));
    k->given_token =
        *token_file != '\0' ? read_token(s, local_path(s->c, token_file)) : shared_get(&s->settings, "token");
    k->has_run = local_exists(ctl_text(s->c, "%s/tls/dynamic-cert.json", k->server_dir)) ||
                 local_exists(ctl_text(s->c, "%s/cred/passwd", k->server_dir));
    k->has_server_url = *shared_get(&s->settings, "server") != '\0';
    find_datastore(s, "db");
    find_datastore(s, K3S_DB_MIGRATING);
}

struct k3s k3s_survey(struct ctl *c)
{
    struct survey s = {.c = c, .variables.arena = &c->arena, .settings.arena = &c->arena};

    each_file(&s,
              "{/etc/systemd/system/k3s-*.service.env,/etc/systemd/system/k3s-agent.service,/etc/init.d/k3s,/var/lib/"
              "rancher/rke2/server}",
              take_foreign);
    each_file(&s, "{/usr/lib,/usr/local/lib,/etc}/systemd/system/k3s.service", take_unit);
    each_file(&s, "/etc/systemd/system/k3s.service.d/*.conf", take_unit);
    each_file(&s, "/etc/{default/k3s,sysconfig/k3s,systemd/system/k3s.service.env}", take_variables);
    apply_variables(&s);
    each_file(&s, "/etc/rancher/k3s/config.yaml{,.d/*}", take_yaml);
    apply_command(&s);
    check_settings(&s);
    read_data_directory(&s);
    return s.k3s;
}

/* A full token is K10HASH::USER:PASSWORD. */
static const char *password_of(const char *token)
{
    const char *user = text_after(token, "K10") == NULL ? NULL : strstr(token, "::");
    const char *colon = user == NULL ? NULL : strchr(user + 2, ':');

    return colon == NULL ? token : colon + 1;
}

bool k3s_same_password(const char *token, const char *other)
{
    return strcmp(password_of(token), password_of(other)) == 0;
}
