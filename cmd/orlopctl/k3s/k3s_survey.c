#include "cmd/orlopctl/k3s/k3s_survey.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <yaml.h>

#include "base/encoding/yaml_bounds.h"
#include "base/os/host_address.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/unit_file.h"
#include "server/dir/layout.h"

#define DEFAULT_CONFIG "/etc/rancher/k3s/config.yaml"
#define DEFAULT_DATA   "/var/lib/rancher/k3s"

struct survey {
    struct ctl *c;
    struct k3s k3s;
    struct unit unit;
    bool reads_drop_in; /* otherwise the settings are the user's alone */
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
    for (char **path = local_glob(s->c, pattern); *path != NULL; path++)
        take(s, *path);
}

static void take_foreign(struct survey *s, const char *path)
{
    refuse(s, ctl_text(s->c, "%s is not part of a k3s server that k3s's installer has set up for systemd", path));
}

static void take_variables(struct survey *s, const char *path)
{
    if (strcmp(path, local_path(s->c, K3S_ELECTIONS_VARIABLES)) != 0)
        (void)variables_parse(read_text(s, path), &s->unit.variables); /* systemd skips other lines too */
}

static bool runs_subcommand(struct ctl *c, const struct unit *u, const char *name)
{
    for (size_t i = 1; i < u->command_count; i++)
        if (strcmp(u->command[i], name) == 0 || strstr(u->command[i], ctl_text(c, "k3s %s", name)) != NULL)
            return true;
    return false;
}

/* A symbolic link to k3s.service is an alias. */
static void take_other_unit(struct survey *s, const char *path)
{
    const char *own = *local_glob(s->c, UNIT_DIRS "/k3s.service");
    const struct unit u = unit_read_file(s->c, path);
    struct stat a, b;

    if (strcmp(basename(path), "k3s.service") == 0 ||
        (own != NULL && stat(own, &a) == 0 && stat(path, &b) == 0 && a.st_ino == b.st_ino))
        return;
    if (runs_subcommand(s->c, &u, "server")) {
        take_foreign(s, path);
        s->k3s.server_unit = path;
    } else if (runs_subcommand(s->c, &u, "agent")) {
        take_foreign(s, path);
        s->k3s.agent_unit = path;
    }
}

static void find_role_of_unit(struct survey *s)
{
    const char *path = *local_glob(s->c, UNIT_DIRS "/k3s.service") ?: "k3s.service";

    if (runs_subcommand(s->c, &s->unit, "agent") && !runs_subcommand(s->c, &s->unit, "server"))
        s->k3s.agent_unit = path;
    else if (s->unit.command_count > 0 || s->unit.error != NULL)
        s->k3s.server_unit = path;
    s->k3s.server_unit = s->k3s.server_unit ?: *local_glob(s->c, "/etc/init.d/k3s");
}

/* k3s's uninstaller leaves a server's files if an agent is installed too. */
bool k3s_has_server(const struct k3s *k)
{
    return k->server_unit != NULL || (k->has_run && k->agent_unit == NULL);
}

bool k3s_brings_data(const struct k3s *k)
{
    return k->db != NULL || k->external != NULL;
}

static void take_unit(struct survey *s)
{
    struct ctl *c = s->c;

    s->unit = unit_load(c, "k3s");
    refuse(s, s->unit.error);
    if (!line_given(&c->line, "root") && !local_exists(K3S_UNIT_DROP_IN) && unit_is_outdated(c, "k3s", &s->unit))
        refuse(s, "its unit has changed since systemd has read it (`systemctl daemon-reload`)");
    /* Those that the installer's unit will have. */
    if (*s->unit.variable_files == '\0' || strcmp(s->unit.variable_files, "\n" K3S_ELECTIONS_VARIABLES) == 0)
        s->unit.variable_files = "/etc/{default/k3s,sysconfig/k3s,systemd/system/k3s.service.env}";
    for (char **pattern = text_split(&c->arena, s->unit.variable_files, "\n"); *pattern != NULL; pattern++)
        each_file(s, *pattern, take_variables);
}

static bool matches(const char *pattern, const char *text)
{
    return fnmatch(pattern, text, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

bool k3s_is_list(const char *setting)
{
    return matches("@(*-arg|disable|node-ip|*-cidr|cluster-dns)", setting);
}

/* k3s reads YAML 1.1. */
static const char *scalar_of(const yaml_node_t *node)
{
    const char *text = (const char *)node->data.scalar.value;

    if (node->data.scalar.style != YAML_PLAIN_SCALAR_STYLE)
        return text;
    return matches("@(null|~)", text)           ? ""
           : matches("@(false|no|n|off)", text) ? "false"
           : matches("@(true|yes|y|on)", text)  ? "true"
                                                : text;
}

/* A list gives its scalars with commas between them. */
static const char *value_of(struct survey *s, yaml_document_t *document, const yaml_node_t *node)
{
    struct buf all = {0};

    if (node->type == YAML_SCALAR_NODE)
        return scalar_of(node);
    for (const yaml_node_item_t *i = node->data.sequence.items.start;
         node->type == YAML_SEQUENCE_NODE && i < node->data.sequence.items.top; i++)
        if (yaml_document_get_node(document, *i)->type == YAML_SCALAR_NODE)
            buf_printf(&all, "%s%s", all.len > 0 ? "," : "", scalar_of(yaml_document_get_node(document, *i)));
    return arena_take_text(&s->c->arena, &all);
}

/* The last one is the command line, or a file that comes after K3S_DROP_IN. */
enum source { FROM_COMMON_FILE, BELOW_DROP_IN, ABOVE_DROP_IN };

/* Stronger sources are read later. A name that ends with + appends. */
static void set(struct survey *s, const char *name, const char *value, enum source source)
{
    const bool overrides_drop_in = source == ABOVE_DROP_IN;
    const char *flag = ctl_text(s->c, "%.*s", (int)strcspn(name, "+"), name),
               *before = variables_get(&s->k3s.settings, flag);

    if (strcmp(flag, "<<") == 0)
        refuse(s, "its YAML has a merge key, which orlopctl cannot follow");
    if (strcmp(flag, "kube-apiserver-arg") == 0 && matches("*etcd-@(servers|cafile|certfile|keyfile)*", value))
        refuse(s, "its kube-apiserver-arg sets etcd-servers, or their certificates");
    if (overrides_drop_in && text_after(flag, "datastore-") != NULL)
        refuse(s, ctl_text(s->c, "it has its own setting %s", flag));
    if (source != FROM_COMMON_FILE && strchr(name, '+') == NULL)
        variables_set(&s->k3s.replaced, flag, "true");
    if (source == FROM_COMMON_FILE)
        variables_set(&s->k3s.copies, name, value);
    else
        variables_set(&s->k3s.elsewhere, flag, ctl_text(s->c, "%s,%s", variables_get(&s->k3s.elsewhere, flag), value));
    s->k3s.keeps_token_file |= overrides_drop_in && strcmp(flag, "token-file") == 0;
    variables_set(&s->k3s.settings, flag,
                  strchr(name, '+') != NULL && *before != '\0' ? ctl_text(s->c, "%s,%s", before, value) : value);
}

/* k3s's installer saves every K3S_ variable, but only some flags have one. */
static void apply_variables(struct survey *s)
{
    VARIABLES_EACH(e, &s->unit.variables, "K3S_") {
        char *flag = text_printf(&s->c->arena, "%s", e->key + strlen("K3S_"));

        for (char *p = flag; *p != '\0'; p++)
            *p = *p == '_' ? '-' : (char)tolower((unsigned char)*p);
        if (strcmp(flag, "url") == 0)
            set(s, "server", e->value, BELOW_DROP_IN);
        else if (strcmp(flag, "config-file") == 0)
            set(s, "config", e->value, BELOW_DROP_IN);
        else if (matches("@(?(agent-)token?(-file)|vpn-auth?(-file)|data-dir|datastore-*|cluster-@(init|reset))", flag))
            set(s, flag, e->value, BELOW_DROP_IN);
    }
}

static void take_yaml(struct survey *s, const char *path)
{
    const char *text = read_text(s, path), *excess = yaml_bounds_exceeded(bytes_str(text));
    const int order = strcmp(path, local_path(s->c, K3S_DROP_IN));
    const enum source source = strcmp(path, local_path(s->c, K3S_COMMON_FILE)) == 0 ? FROM_COMMON_FILE
                               : order > 0                                          ? ABOVE_DROP_IN
                                                                                    : BELOW_DROP_IN;
    yaml_document_t document;
    yaml_parser_t parser;
    const yaml_node_t *top;

    if (order == 0 && !s->reads_drop_in)
        return;
    if (excess != NULL) {
        refuse(s, ctl_text(s->c, "%s %s", path, excess));
        return;
    }
    yaml_parser_initialize(&parser);
    yaml_parser_set_input_string(&parser, (const unsigned char *)text, strlen(text));
    if (yaml_parser_load(&parser, &document) == 1) {
        top = yaml_document_get_root_node(&document);
        if (top != NULL && top->type != YAML_MAPPING_NODE && *value_of(s, &document, top) != '\0')
            refuse(s, ctl_text(s->c, "%s is not a YAML mapping", path));
        if (top != NULL && top->type == YAML_MAPPING_NODE)
            for (const yaml_node_pair_t *p = top->data.mapping.pairs.start; p < top->data.mapping.pairs.top; p++)
                set(s, value_of(s, &document, yaml_document_get_node(&document, p->key)),
                    value_of(s, &document, yaml_document_get_node(&document, p->value)), source);
        yaml_document_delete(&document);
    } else {
        refuse(s, ctl_text(s->c, "%s, line %zu, is not valid YAML", path, parser.problem_mark.line + 1));
    }
    yaml_parser_delete(&parser);
}

static void take_drop_in(struct survey *s, const char *path)
{
    if (matches("*.y?(a)ml", path) && strcmp(path, local_path(s->c, K3S_ELECTIONS_DROP_IN)) != 0)
        take_yaml(s, path);
}

static void apply_command(struct survey *s)
{
    static const char *const short_flags[][2] = {
        {"c", "config"}, {"d", "data-dir"}, {"i", "node-ip"}, {"s", "server"}, {"t", "token"}};
    bool is_server = false;

    for (size_t i = 1; i < s->unit.command_count; i++) {
        char *value = s->unit.command[i] + strspn(s->unit.command[i], "-");
        const char *flag;

        if (value == s->unit.command[i]) {
            is_server |= strcmp(value, "server") == 0;
            continue;
        }
        flag = strsep(&value, "=");
        for (size_t k = 0; k < ARRAY_LEN(short_flags); k++)
            flag = strcmp(flag, short_flags[k][0]) == 0 ? short_flags[k][1] : flag;
        if (k3s_is_list(flag))
            flag = ctl_text(s->c, "%s+", flag);
        set(s, flag,
            value
                ?: i + 1 < s->unit.command_count && (*s->unit.command[i + 1] != '-' || strchr(flag, '+') != NULL)
                   ? s->unit.command[i + 1]
                   : "true",
            ABOVE_DROP_IN);
    }
    if (s->unit.command_count > 0 && !is_server)
        refuse(s, "its unit does not run `k3s server`");
    s->k3s.program = s->unit.command_count > 0 ? s->unit.command[0] + strspn(s->unit.command[0], "-+!") : NULL;
}

bool k3s_is_on(const struct k3s *k, const char *setting)
{
    return !matches("?(false|0)", variables_get(&k->settings, setting));
}

const char *k3s_argument(const struct k3s *k, const char *setting, const char *flag)
{
    struct arena *a = k->settings.arena;
    const char *value = NULL;

    for (char **item = text_split(a, variables_get(&k->settings, setting), ","); *item != NULL; item++)
        value = text_after(*item + strspn(*item, "- "), text_printf(a, "%s=", flag)) ?: value;
    return value;
}

const char *k3s_path(struct ctl *c, const struct k3s *k, const char *path)
{
    return *path == '/' ? local_path(c, path) : ctl_text(c, "%s/%s", k->server_dir, path);
}

/* As k3s does, it prefers an embedded etcd that has run. Its WAL may be on another disk. NULL: that directory has no
 * datastore. */
static const char *source_in(const struct survey *s, const char *db)
{
    const char *etcd = ctl_text(s->c, "%s/etcd", db), *sqlite = ctl_text(s->c, "%s/state.db", db);

    if (local_exists(ctl_text(s->c, "%s/" DIR_WAL_PATH, etcd)))
        return etcd;
    if (local_exists(ctl_text(s->c, "%s/" DIR_ETCD_DB_PATH, etcd)) &&
        (s->k3s.etcd_wal_dir != NULL || !local_exists(sqlite)))
        return etcd;
    return local_exists(sqlite) ? sqlite : NULL;
}

static void find_datastore(struct survey *s, const char *name)
{
    const char *db = ctl_text(s->c, "%s/%s", s->k3s.server_dir, name), *source = source_in(s, db);

    if (source == NULL)
        return;
    if (s->k3s.db != NULL)
        refuse(s, ctl_text(s->c, "both %s and %s hold a datastore", s->k3s.db, db));
    s->k3s.db = db;
    s->k3s.source = source;
    s->k3s.uses_etcd = strcmp(basename(source), "etcd") == 0;
    s->k3s.prefers_etcd = s->k3s.uses_etcd && local_exists(ctl_text(s->c, "%s/" DIR_WAL_PATH, source));
}

static const char *read_token(struct survey *s, const char *path)
{
    return text_trim(text_printf(&s->c->arena, "%s", read_text(s, path)));
}

static void read_data_directory(struct survey *s)
{
    const char *dir = variables_get(&s->k3s.settings, "data-dir"),
               *token_file = variables_get(&s->k3s.settings, "token-file");
    const char *wal_dir = k3s_argument(&s->k3s, "etcd-arg", "wal-dir") ?: "";
    struct k3s *k = &s->k3s;

    if (*dir != '\0' && (*dir != '/' || strchr(dir, '%') != NULL))
        refuse(s, "its data-dir is not a plain, absolute path");
    k->server_dir = local_path(s->c, ctl_text(s->c, "%s/server", *dir == '/' ? dir : DEFAULT_DATA));
    k->used_token = read_token(s, ctl_text(s->c, "%s/token", k->server_dir));
    k->given_token =
        *token_file != '\0' ? read_token(s, local_path(s->c, token_file)) : variables_get(&s->k3s.settings, "token");
    k->has_run = local_has_match(&s->c->arena, k->server_dir, "{tls/dynamic-cert.json,cred/passwd,cred.aside-*}");
    k->etcd_wal_dir = *wal_dir == '\0' ? NULL : k3s_path(s->c, k, wal_dir);
    find_datastore(s, "db");
    find_datastore(s, K3S_DB_MIGRATING);
    k->kept_source = source_in(s, ctl_text(s->c, "%s/" K3S_DB_KEPT, k->server_dir));
    k->is_first_start = k->db == NULL && (!k->has_run || local_exists(local_path(s->c, K3S_FIRST_START_FILE)));
}

/* Finding no data must not pass for a fresh host while something says that it is elsewhere. */
static void find_traces(struct survey *s)
{
    const char *other = *local_glob(s->c, DEFAULT_DATA "/server/db/{state.db,etcd/member}");
    char *path = text_printf(&s->c->arena, "%s/db", s->k3s.server_dir);

    if (s->k3s.db != NULL)
        return;
    s->k3s.trace = *local_glob(s->c, "/etc/rancher/k3s/k3s.yaml");
    if (other != NULL && !s->k3s.has_run)
        refuse(s, ctl_text(s->c, "%s has no data, but %s exists", s->k3s.server_dir, other));
    for (struct stat status; *path != '\0'; *strrchr(path, '/') = '\0')
        if (local_exists(path) && stat(path, &status) != 0)
            refuse(s, ctl_text(s->c, "the link %s leads nowhere, perhaps to a disk that is not mounted", path));
}

/* Gives each setting one form, however it was written. */
static void normalize(struct survey *s)
{
    struct variables *all = &s->k3s.settings;

    if (strcmp(variables_get(all, "config"), DEFAULT_CONFIG) == 0)
        variables_set(all, "config", "");
    if (k3s_is_on(&s->k3s, "agent-token-file"))
        set(s, "agent-token", read_token(s, local_path(s->c, variables_get(all, "agent-token-file"))),
            *variables_get(&s->k3s.elsewhere, "agent-token-file") != '\0' ? BELOW_DROP_IN : FROM_COMMON_FILE);
}

/* Tailscale is the only VPN that vpn-auth knows. */
static void find_address(struct k3s *k)
{
    struct arena *a = k->settings.arena;

    if (k3s_is_on(k, "vpn-auth") || k3s_is_on(k, "vpn-auth-file"))
        k->interface = "tailscale0";
    else if (k3s_is_on(k, "flannel-iface"))
        k->interface = variables_get(&k->settings, "flannel-iface");
    k->address = *text_split(a, variables_get(&k->settings, "node-ip"), ", ");
    if (k->address == NULL && k->interface != NULL)
        k->address = host_address_of_interface(a, k->interface);
}

static void read_settings(struct survey *s, const char *config)
{
    struct k3s *k = &s->k3s;

    k->settings = k->elsewhere = k->replaced = k->copies = (struct variables){&s->c->arena, NULL};
    k->environment = s->unit.variables;
    apply_variables(s);
    each_file(s, config, take_yaml);
    each_file(s, ctl_text(s->c, "%s.d/*", config), take_drop_in);
    apply_command(s);
    normalize(s);
}

/* Any https endpoint may be orlop's, such as a load balancer in front of the members. */
const char *k3s_why_bypassing(struct ctl *c)
{
    struct survey s = {.c = c, .reads_drop_in = true};
    const char *config, *endpoint;

    take_unit(&s);
    read_settings(&s, DEFAULT_CONFIG);
    config = variables_get(&s.k3s.settings, "config");
    if (*config != '\0')
        read_settings(&s, *config == '/' ? config : ctl_text(c, "/%s", config));
    endpoint = variables_get(&s.k3s.settings, "datastore-endpoint");
    if (text_after(endpoint, "https://") != NULL || *endpoint == '$' || strpbrk(config, "$%") != NULL)
        return NULL;
    if (*config != '\0')
        return ctl_text(c,
                        "it reads %s, and so ignores " K3S_DROP_IN ". Move its settings to " DEFAULT_CONFIG
                        ", and remove --config or K3S_CONFIG_FILE",
                        config);
    if (!local_exists(local_path(c, K3S_DROP_IN)))
        return K3S_DROP_IN " is missing. Run `orlopctl join` here";
    return "its own datastore-endpoint overrides " K3S_DROP_IN ". Remove that setting, or run `orlopctl leave`";
}

struct k3s k3s_survey(struct ctl *c)
{
    struct survey s = {.c = c};

    each_file(&s,
              "{/etc/systemd/system/k3s-*.service.env,/etc/systemd/system/k3s-agent.service,/etc/init.d/k3s,/var/lib/"
              "rancher/rke2/server}",
              take_foreign);
    each_file(&s, UNIT_DIRS "/*k3s*.service", take_other_unit);
    take_unit(&s);
    find_role_of_unit(&s);
    read_settings(&s, DEFAULT_CONFIG);
    find_address(&s.k3s);
    if (k3s_refused_setting(&s.k3s) != NULL)
        refuse(&s, ctl_text(c, "it has the setting %s", k3s_refused_setting(&s.k3s)));
    read_data_directory(&s);
    find_traces(&s);
    return s.k3s;
}
