#include "cmd/orlopctl/k3s/k3s_common.h"

#include <arpa/inet.h>
#include <assert.h>
#include <fnmatch.h>
#include <sys/stat.h>

#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/k3s/k3s.h"

#define PUBLIC_SETTINGS                                                                                                \
    "@(secrets-encryption?(-provider)|cluster-@(cidr|dns|domain)|service-cidr|egress-selector-mode|"                   \
    "flannel-@(backend|external-ip|ipv6-masq)|embedded-registry|supervisor-metrics|"                                   \
    "disable?(-@(cloud-controller|helm-controller|network-policy|kube-proxy)))"
#define COMMON_SETTINGS  "@(agent-token|" PUBLIC_SETTINGS ")"
#define COMMON_VARIABLES "K3S_FLANNEL_" /* how they begin. They have no flag, so no drop-in can set them */
#define DROP_IN_KEYS     "@(agent-token-file|" PUBLIC_SETTINGS ")?(+)"

#define FILE_HEAD                                                                                                      \
    "# All k3s servers need equal values for these settings, so orlopctl copied them here for k3s's first start.\n"    \
    "# You may edit this file, but all users can read it. A setting that you give to k3s elsewhere is removed from "   \
    "it.\n"

/* --- values in one form --- */

static bool has_item(struct arena *a, const char *list, const char *item)
{
    return strstr(text_printf(a, ",%s,", list), text_printf(a, ",%s,", item)) != NULL;
}

/* Without duplicates. The order matters only for networks, where the first one is the primary. */
static const char *normal_list(struct arena *a, const char *list, bool sorts)
{
    struct variables items = {a, NULL};
    const char *in_order = "", *sorted = "";

    for (char **item = text_split(a, list, ", "); *item != NULL; item++) {
        if (!has_item(a, in_order, *item))
            in_order = text_printf(a, "%s,%s", in_order, *item);
        variables_set(&items, *item, *item);
    }
    VARIABLES_EACH(e, &items, "")
        sorted = text_printf(a, "%s,%s", sorted, e->key);
    return text_after(sorts ? sorted : in_order, ",") ?: "";
}

/* A block of YAML has line breaks, at least at its end. */
static void set_normal(struct variables *v, const char *key, const char *given)
{
    char *value = text_printf(v->arena, "%s", given);

    for (char *at = value; (at = strpbrk(at, "\r\n")) != NULL;)
        *at = ' ';
    value = text_trim(value);
    variables_set(v, key, k3s_is_list(key) ? normal_list(v->arena, value, strcmp(key, "disable") == 0) : value);
}

static struct variables own_settings(const struct k3s *k)
{
    struct variables own = {k->settings.arena, NULL};

    VARIABLES_EACH(e, &k->settings, "")
        if (fnmatch(COMMON_SETTINGS, e->key, FNM_EXTMATCH) == 0 && k3s_is_on(k, e->key))
            set_normal(&own, e->key, e->value);
    VARIABLES_EACH(e, &k->environment, COMMON_VARIABLES)
        set_normal(&own, e->key, e->value);
    return own;
}

/* Of `disable`, release 0.7.0 recorded only one item, as a setting of its own. */
static struct variables decode(struct arena *a, const char *record)
{
    struct variables lines = {a, NULL}, settings = {a, NULL};

    (void)variables_parse(record, &lines);
    VARIABLES_EACH(e, &lines, "") {
        if (strcmp(e->key, "disable-servicelb") == 0)
            set_normal(&settings, "disable", "servicelb");
        else
            set_normal(&settings, e->key, e->value);
    }
    return settings;
}

static const char *encode(struct variables settings)
{
    struct buf text = {0};

    VARIABLES_EACH(e, &settings, "")
        if (!variables_append(&text, e->key, e->value))
            assert(!managed_is_name(e->key)); /* k3s has no such setting */
    return arena_take_text(settings.arena, &text);
}

static const char *items_not_in(struct arena *a, const char *list, const char *other)
{
    const char *rest = "";

    for (char **item = text_split(a, list, ", "); *item != NULL; item++)
        if (!has_item(a, normal_list(a, other, false), *item))
            rest = text_printf(a, "%s,%s", rest, *item);
    return normal_list(a, rest, false);
}

/* --- k3s's defaults --- */

/* The tenth address of each network. */
static const char *default_dns(struct arena *a, const char *service_cidr)
{
    const char *list = "";

    for (char **network = text_split(a, service_cidr, ","); *network != NULL; network++) {
        const int family = strchr(*network, ':') == NULL ? AF_INET : AF_INET6;
        char text[INET6_ADDRSTRLEN];
        uint8_t address[16];

        if (inet_pton(family, strsep(network, "/"), address) != 1)
            continue;
        address[family == AF_INET ? 3 : 15] += 10;
        list = text_printf(a, "%s,%s", list, inet_ntop(family, address, text, sizeof text));
    }
    return normal_list(a, list, false);
}

/* Every switch is off by default. */
static struct variables with_defaults(const struct managed *m, struct variables given)
{
    const bool is_ipv6 = strchr(m->address, ':') != NULL;
    struct variables all = {m->arena, NULL};

    variables_set(&all, "cluster-cidr", is_ipv6 ? "fd00:42::/56" : "10.42.0.0/16");
    variables_set(&all, "service-cidr", is_ipv6 ? "fd00:43::/112" : "10.43.0.0/16");
    variables_set(&all, "cluster-domain", "cluster.local");
    variables_set(&all, "flannel-backend", "vxlan");
    variables_set(&all, "egress-selector-mode", "agent");
    variables_set(&all, "secrets-encryption-provider", "aescbc");
    variables_set_all(&all, given);
    if (*variables_get(&all, "cluster-dns") == '\0')
        variables_set(&all, "cluster-dns", default_dns(m->arena, variables_get(&all, "service-cidr")));
    return all;
}

/* --- comparing --- */

static struct variables cluster_settings(const struct managed *m)
{
    return decode(m->arena, m->shared.k3s_settings);
}

/* Each after a space. Messages have no values, because one is a token. */
static const char *names_of(struct variables settings)
{
    struct buf names = {0};

    VARIABLES_EACH(e, &settings, "")
        buf_printf(&names, " %s", e->key);
    return arena_take_text(settings.arena, &names);
}

/* Only of settings that one side has given: a default may differ merely as a result of another setting. */
static struct variables differences(const struct managed *m, struct variables own)
{
    struct variables given = cluster_settings(m), different = {m->arena, NULL};
    const struct variables theirs = with_defaults(m, given), ours = with_defaults(m, own);

    variables_set_all(&given, own);
    VARIABLES_EACH(e, &given, "")
        if (strcmp(variables_get(&theirs, e->key), variables_get(&ours, e->key)) != 0)
            variables_set(&different, e->key, e->value);
    return different;
}

static bool has(const struct variables *v, const char *key)
{
    return *variables_get(v, key) != '\0';
}

static struct variables settings_to_copy(const struct managed *m, const struct k3s *k)
{
    const struct variables common = cluster_settings(m);
    struct variables missing = {m->arena, NULL};

    if (!k->is_first_start)
        return missing;
    VARIABLES_EACH(e, &common, "")
        if (!has(&k->settings, e->key) && !has(&k->elsewhere, e->key) && text_after(e->key, COMMON_VARIABLES) == NULL)
            variables_set(&missing, e->key, e->value);
    if (!has(&k->replaced, "disable") && !has(&k->copies, "disable") && !has(&k->copies, "disable+"))
        variables_set(
            &missing, "disable",
            items_not_in(m->arena, variables_get(&common, "disable"), variables_get(&k->elsewhere, "disable")));
    return missing;
}

/* Those that the copies will not resolve. */
static struct variables lasting_differences(const struct managed *m, const struct k3s *k)
{
    const struct variables copied = settings_to_copy(m, k);
    struct variables own = own_settings(k);

    VARIABLES_EACH(e, &copied, "")
        set_normal(&own, e->key,
                   has(&own, e->key) ? text_printf(m->arena, "%s,%s", variables_get(&own, e->key), e->value)
                                     : e->value);
    return differences(m, own);
}

/* --- the records --- */

static const char *record_key(const struct managed *m, const char *name)
{
    return text_printf(m->arena, SHARED_K3S_SERVER "%s", name);
}

bool k3s_common_is_recorded(const struct managed *m)
{
    return *m->shared.k3s_settings != '\0' || shared_find(m->shared.entries, SHARED_K3S_SERVER) != NULL;
}

const char *k3s_common_differences(const struct managed *m, const char *name)
{
    const char *record = shared_get(&m->shared, record_key(m, name));

    return *record == '\0' ? "" : names_of(differences(m, decode(m->arena, record)));
}

/* A server that last started under release 0.7.0 has no record. A new server does not overrule it. */
static bool other_server_keeps_settings(const struct managed *m, const struct k3s *k)
{
    MEMBERS_EACH(one, m) {
        const bool has_record = *shared_get(&m->shared, record_key(m, one->name)) != '\0';

        if (strcmp(one->name, m->name) == 0)
            continue;
        if (has_record ? *k3s_common_differences(m, one->name) == '\0'
                       : k->is_first_start && *m->shared.k3s_settings != '\0')
            return true;
    }
    return false;
}

/* The cluster's settings change when the last server that had them has started with others. */
void k3s_common_record(struct managed *m, const struct k3s *k)
{
    const char *own = encode(own_settings(k));

    shared_set(&m->shared, record_key(m, m->name), text_printf(m->arena, "# started\n%s", own));
    if (strcmp(own, encode(cluster_settings(m))) != 0 && !other_server_keeps_settings(m, k))
        shared_set(&m->shared, SHARED_K3S_SETTINGS, own);
}

void k3s_common_forget(struct managed *m)
{
    shared_set(&m->shared, record_key(m, m->name), "");
}

bool k3s_common_has(const struct managed *m, const char *setting)
{
    const struct variables common = cluster_settings(m);

    return has(&common, setting);
}

void k3s_common_drop(struct managed *m, const char *setting)
{
    struct variables common = cluster_settings(m);

    variables_set(&common, setting, "");
    shared_set(&m->shared, SHARED_K3S_SETTINGS, encode(common));
}

struct variables k3s_common_chosen(const struct managed *m, const struct shared_state *state)
{
    const struct variables given = decode(m->arena, state->k3s_settings);
    struct variables chosen = {m->arena, NULL};

    VARIABLES_EACH(e, &given, "") {
        struct variables others = {m->arena, NULL};

        variables_set_all(&others, given);
        variables_set(&others, e->key, "");
        others = with_defaults(m, others);
        if (strcmp(variables_get(&others, e->key), e->value) != 0)
            variables_set(&chosen, e->key, e->value);
    }
    return chosen;
}

bool k3s_common_is_component(const char *setting)
{
    return fnmatch("@(disable?(-*)|embedded-registry|supervisor-metrics)", setting, FNM_EXTMATCH) == 0;
}

/* --- the plan --- */

/* Another list of components does not break a server. Only the user can set a variable, perhaps with k3s's installer. */
static void refuse_conflicts(struct variables different)
{
    VARIABLES_EACH(e, &different, "")
        if (strcmp(e->key, "disable") != 0 && text_after(e->key, COMMON_VARIABLES) == NULL)
            ctl_fail(CTL_ERROR,
                     "k3s on this host has another value for %s than the cluster's servers. Remove that setting here, "
                     "and k3s gets the cluster's",
                     e->key);
}

void k3s_common_plan(struct setup *s, const struct k3s *k)
{
    const struct variables copied = settings_to_copy(&s->m, k), different = lasting_differences(&s->m, k);

    if (k->is_first_start && !s->founds && k3s_common_is_recorded(&s->m))
        refuse_conflicts(different);
    if (copied.entries != NULL)
        setup_note(s,
                   ctl_text(s->c, "At its first start, k3s gets these settings of the cluster, unless you set them:%s.",
                            names_of(copied)));
    if (different.entries != NULL && k3s_common_is_recorded(&s->m))
        setup_note(s, ctl_text(s->c, "These settings of k3s must be equal on all servers, and differ here:%s.",
                               names_of(different)));
    if (k3s_brings_data(k) && s->founds)
        k3s_common_record(&s->m, k);
}

/* --- the file --- */

static bool share_ip_family(const char *list, const char *other)
{
    return (strchr(list, '.') != NULL && strchr(other, '.') != NULL) ||
           (strchr(list, ':') != NULL && strchr(other, ':') != NULL);
}

/* What stays of a line whose setting `key` the user also gives elsewhere. Kubernetes refuses two networks of one IP
 * family. Release 0.7.0 wrote `disable+: servicelb` in addition to the user's list. */
static const char *remainder_of(const struct k3s *k, const char *key, const struct variable *line)
{
    const char *given = variables_get(&k->elsewhere, key);
    const bool appends = strchr(line->key, '+') != NULL;

    if (fnmatch(COMMON_SETTINGS, key, FNM_EXTMATCH) != 0)
        return appends ? line->value : "";
    if (!k3s_is_list(key) || (has(&k->replaced, key) && !(appends && strcmp(line->value, "servicelb") == 0)))
        return "";
    return share_ip_family(line->value, given) ? "" : items_not_in(k->settings.arena, line->value, given);
}

/* Returns the settings whose lines go, and puts their remainders into `added`. */
static struct variables superseded_settings(const struct k3s *k, struct variables *added)
{
    struct variables superseded = {added->arena, NULL};

    variables_set_all(&superseded, k->elsewhere);
    VARIABLES_EACH(line, &k->copies, "") {
        const char *key = text_printf(added->arena, "%.*s", (int)strcspn(line->key, "+"), line->key);
        const char *rest = remainder_of(k, key, line);

        if (strchr(line->key, '+') != NULL && strcmp(rest, line->value) == 0)
            variables_set(&superseded, key, "");
        else if (has(&superseded, key))
            variables_set(added, key, rest);
    }
    return superseded;
}

/* It works on lines, so that comments and formatting stay. */
static const char *without_keys(struct arena *a, const struct variables *others, const char *yaml)
{
    struct buf kept = {0};
    bool drops = false;

    for (const char *line; *yaml != '\0'; yaml += strlen(line)) {
        line = text_printf(a, "%.*s", (int)strcspn(yaml, "\n") + 1, yaml);
        if (strchr(" \t\r\n#-]", *line) == NULL)
            drops = has(others, *text_split(a, line, "+\"': \r\n") ?: "");
        if (!drops || *line == '#')
            buf_append_str(&kept, line);
    }
    return arena_take_text(a, &kept);
}

/* A setting that is commented out counts too. */
static bool may_hold_secret(struct arena *a, const char *yaml)
{
    for (char **line = text_split(a, yaml, "\r\n"); *line != NULL; line++) {
        const char *key = *text_split(a, *line, "#\"': \t") ?: "";

        if (strchr(*line, ':') != NULL && strcmp(key, "-") != 0 && fnmatch(DROP_IN_KEYS, key, FNM_EXTMATCH) != 0)
            return true;
    }
    return false;
}

/* Makes the file readable by all, unless the user has added a setting, which may be a secret. */
static void write_drop_in(struct ctl *c, const char *path, const char *yaml)
{
    struct stat status;
    const mode_t before = stat(path, &status) == 0 ? status.st_mode & 0777 : 0600;
    const mode_t mode = may_hold_secret(&c->arena, yaml) ? before : 0644;

    if (mode != before || strcmp(whole_file_text(&c->arena, path) ?: "", yaml) != 0)
        local_write(path, yaml, mode);
    if ((mode & S_IROTH) == 0)
        printf(
            "%s stays private, because the lines that you have added may hold a secret. To use kubectl without root, "
            "remove any secret from it, and run `chmod 644` on it.\n",
            path);
}

/* In k3s, a token's file would win over the user's token. */
static const char *without_agent_token(struct arena *a, const char *yaml)
{
    struct variables keys = {a, NULL};

    variables_set(&keys, "agent-token", "any");
    variables_set(&keys, "agent-token-file", "any");
    return without_keys(a, &keys, yaml);
}

/* Up to release 0.8.0, the token itself was in K3S_COMMON_FILE. "": it is not. */
static const char *inline_agent_token(const struct k3s *k)
{
    return *variables_get(&k->elsewhere, "agent-token") != '\0' || k3s_is_on(k, "agent-token-file")
               ? ""
               : variables_get(&k->settings, "agent-token");
}

static void append_copy(struct ctl *c, struct buf *yaml, const char *key, const char *value)
{
    if (strcmp(key, "agent-token") == 0) {
        local_write(local_path(c, K3S_AGENT_TOKEN_FILE), value, 0600);
        k3s_append_setting(yaml, "agent-token-file", K3S_AGENT_TOKEN_FILE);
    } else {
        k3s_append_setting(yaml, key, value);
    }
}

static void update_file(struct ctl *c, const struct k3s *k, struct variables added)
{
    const char *path = local_path(c, K3S_COMMON_FILE), *before = whole_file_text(&c->arena, path);
    const struct variables superseded = superseded_settings(k, &added);
    const char *kept = without_keys(&c->arena, &superseded, before ?: FILE_HEAD);
    struct buf text = {0};

    if (before == NULL && added.entries == NULL)
        return;
    if (*inline_agent_token(k) != '\0')
        variables_set(&added, "agent-token", inline_agent_token(k));
    if (*variables_get(&added, "agent-token") != '\0' || *variables_get(&k->elsewhere, "agent-token") != '\0')
        kept = without_agent_token(&c->arena, kept);
    buf_printf(&text, "%s%s", kept, added.entries == NULL ? "" : "\n");
    VARIABLES_EACH(e, &added, "")
        append_copy(c, &text, has(&k->elsewhere, e->key) ? ctl_text(c, "%s+", e->key) : e->key, e->value);
    write_drop_in(c, path, arena_take_text(&c->arena, &text));
}

void k3s_common_prepare(struct ctl *c, const struct managed *m, const struct k3s *k)
{
    const char *copied = names_of(settings_to_copy(m, k));
    struct k3s updated;
    const char *different;

    update_file(c, k, settings_to_copy(m, k));
    if (*copied != '\0')
        printf("Copied these settings of the cluster to %s:%s\n", local_path(c, K3S_COMMON_FILE), copied);
    updated = k3s_survey(c);
    different = names_of(lasting_differences(m, &updated));
    if (*different != '\0' && k3s_common_is_recorded(m))
        fprintf(stderr, "Warning: these settings of k3s must be equal on all servers, and differ here:%s\n", different);
}
