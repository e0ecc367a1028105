/* config_file -- flags from a YAML or JSON file.
 *
 * etcd turns YAML into JSON and JSON into typed fields. What follows from that, and is kept:
 * keys are found without regard to case, unknown keys are ignored, null leaves the default, "5"
 * is not a number, 1e2 is one, a time is an integer of nanoseconds, lists of URLs are one string
 * with commas, cipher-suites and log-outputs are lists. etcd ignores orlop's own keys, so those may
 * have units. */
#include "server/config/config_private.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <yaml.h>

#include "base/encoding/yaml_bounds.h"
#include "base/mem.h"
#include "base/os/whole_file.h"
#include "base/out_of_memory.h"

/* a configuration is a page; whatever is bigger is a mistake */
enum { FILE_BYTES_MAX = 1024 * 1024 };
enum { LIST_COUNT_MAX = 1024 };

/* --- what a scalar is (YAML 1.1, as etcd reads it) --- */

enum scalar { SCALAR_NULL, SCALAR_BOOL, SCALAR_INT, SCALAR_FLOAT, SCALAR_STR };

static bool is_one_of(const char *text, const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(text, words[i]) == 0)
            return true;
    return false;
}

static bool is_bool(const char *text, bool *value)
{
    static const char *const yes[] = {"y", "Y", "yes", "Yes", "YES", "true", "True", "TRUE", "on", "On", "ON"};
    static const char *const no[] = {"n", "N", "no", "No", "NO", "false", "False", "FALSE", "off", "Off", "OFF"};

    *value = is_one_of(text, yes, ARRAY_LEN(yes));
    return *value || is_one_of(text, no, ARRAY_LEN(no));
}

/* An integer or a float, as long as it can be told apart from a word; `magnitude` and `negative`
 * for a whole number that fits, whichever way it is written. */
static enum scalar number_of(const char *text, uint64_t *magnitude, bool *negative)
{
    char plain[64];
    size_t n = 0;
    char *end;
    double value;

    if (!isdigit((unsigned char)text[0]) && strchr("+-.", text[0]) == NULL)
        return SCALAR_STR;
    for (const char *p = text; *p != '\0'; p++) {
        if (n + 1 == sizeof plain)
            return SCALAR_STR;
        if (*p != '_')
            plain[n++] = *p;
    }
    plain[n] = '\0';
    *negative = plain[0] == '-';
    if (value_parse_uint(plain + (plain[0] == '-' || plain[0] == '+'), UINT64_MAX, magnitude) == NULL)
        return SCALAR_INT;
    if (plain[0 + (plain[0] == '-' || plain[0] == '+')] == '.' && isalpha((unsigned char)plain[n - 1]))
        return strcasecmp(plain + (plain[0] != '.') + 1, "inf") == 0 || strcasecmp(plain, ".nan") == 0 ? SCALAR_FLOAT
                                                                                                       : SCALAR_STR;
    if (strspn(plain, "+-.0123456789eE") != n)
        return SCALAR_STR;
    errno = 0;
    value = strtod(plain, &end);
    if (end == plain || *end != '\0')
        return SCALAR_STR;
    value = value < 0 ? -value : value;
    if (value >= 18446744073709551616.0 || value != (double)(uint64_t)value)
        return SCALAR_FLOAT;
    *magnitude = (uint64_t)value;
    return SCALAR_INT;
}

static enum scalar scalar_of(const yaml_node_t *node, bool *truth, uint64_t *magnitude, bool *negative)
{
    static const char *const nulls[] = {"", "~", "null", "Null", "NULL"};
    const char *text = (const char *)node->data.scalar.value;
    bool default_tag = strcmp((const char *)node->tag, YAML_DEFAULT_SCALAR_TAG) == 0;
    bool plain = node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;

    if (strlen(text) != node->data.scalar.length)
        return SCALAR_STR;
    if (strcmp((const char *)node->tag, YAML_BOOL_TAG) == 0 && is_bool(text, truth))
        return SCALAR_BOOL;
    if (!plain || (default_tag && node->data.scalar.length == 0 && !plain))
        return SCALAR_STR;
    if (!default_tag)
        return strcmp((const char *)node->tag, YAML_INT_TAG) == 0 ? number_of(text, magnitude, negative) : SCALAR_STR;
    if (is_one_of(text, nulls, ARRAY_LEN(nulls)))
        return SCALAR_NULL;
    if (is_bool(text, truth))
        return SCALAR_BOOL;
    return number_of(text, magnitude, negative);
}

/* --- finding a key --- */

struct file {
    struct config *config;
    struct config_exit *exit;
    yaml_document_t document;
};

static bool is_null(const yaml_node_t *node)
{
    bool truth, negative;
    uint64_t magnitude;

    return node == NULL ||
           (node->type == YAML_SCALAR_NODE && scalar_of(node, &truth, &magnitude, &negative) == SCALAR_NULL);
}

/* The value of the last key that is `name` in any case; NULL when there is none. */
static const yaml_node_t *find_even_null(struct file *f, const yaml_node_t *map, struct bytes name)
{
    const yaml_node_t *found = NULL;

    for (yaml_node_pair_t *p = map->data.mapping.pairs.start; p < map->data.mapping.pairs.top; p++) {
        const yaml_node_t *key = yaml_document_get_node(&f->document, p->key);

        if (key != NULL && key->type == YAML_SCALAR_NODE && key->data.scalar.length == name.len &&
            strncasecmp((const char *)key->data.scalar.value, (const char *)name.data, name.len) == 0)
            found = yaml_document_get_node(&f->document, p->value);
    }
    return found;
}

/* A null counts as none. */
static const yaml_node_t *find(struct file *f, const yaml_node_t *map, struct bytes name)
{
    const yaml_node_t *found = find_even_null(f, map, name);

    return is_null(found) ? NULL : found;
}

static bool wrong_type(struct file *f, const char *key, const char *wanted, const yaml_node_t *node)
{
    return config_refuse(f->config, f->exit, "%s: line %zu: %s must be %s", f->config->config_file,
                         node->start_mark.line + 1, key, wanted);
}

/* Follows "map.map.key". *node stays NULL when the file does not say. */
static bool lookup(struct file *f, const yaml_node_t *map, const char *path, const yaml_node_t **node)
{
    const char *key = path, *dot;

    *node = NULL;
    for (; (dot = strchr(key, '.')) != NULL; key = dot + 1) {
        map = find(f, map, bytes_of(key, (size_t)(dot - key)));
        if (map == NULL)
            return true;
        if (map->type != YAML_MAPPING_NODE)
            return wrong_type(f, config_printf(f->config, "%.*s", (int)(dot - path), path), "a map", map);
    }
    *node = find(f, map, bytes_str(key));
    return true;
}

/* --- using a value --- */

static const char *wanted_number(struct file *f, const struct config_flag *flag, const yaml_node_t *node)
{
    const char *text = node->type == YAML_SCALAR_NODE ? (const char *)node->data.scalar.value : "";

    if (flag->type == TYPE_SIZE)
        return "a number of bytes, or a size such as 512MiB";
    if (flag->is_own)
        return "a duration such as 30s, 12h or 7d";
    return config_printf(f->config, "an integer%s%s", flag->type == TYPE_DURATION ? " number of nanoseconds" : "",
                         config_value_advice(f->config, flag, text, true));
}

static bool use_number(struct file *f, const struct config_flag *flag, const char *key, const yaml_node_t *node)
{
    bool truth, negative;
    uint64_t magnitude, max;
    void *field = (char *)f->config + flag->offset;
    bool is_signed = flag->type == TYPE_INT || flag->type == TYPE_SIZE || flag->type == TYPE_DURATION;

    if (node->type != YAML_SCALAR_NODE || scalar_of(node, &truth, &magnitude, &negative) != SCALAR_INT)
        return wrong_type(f, key, wanted_number(f, flag, node), node);
    max = is_signed ? (uint64_t)INT64_MAX + negative : flag->type == TYPE_UINT32 ? UINT32_MAX : UINT64_MAX;
    if (magnitude > max || (negative && !is_signed && magnitude != 0))
        return wrong_type(f, key, "a number within the flag's range", node);
    if (is_signed)
        *(int64_t *)field = negative ? (int64_t)(0 - magnitude) : (int64_t)magnitude;
    else if (flag->type == TYPE_UINT32)
        *(uint32_t *)field = (uint32_t)magnitude;
    else
        *(uint64_t *)field = magnitude;
    return true;
}

static bool text_of(const yaml_node_t *node, const char **text)
{
    bool truth, negative;
    uint64_t magnitude;

    if (node == NULL || node->type != YAML_SCALAR_NODE ||
        scalar_of(node, &truth, &magnitude, &negative) != SCALAR_STR ||
        strlen((const char *)node->data.scalar.value) != node->data.scalar.length)
        return false;
    *text = (const char *)node->data.scalar.value;
    return true;
}

static bool use_text(struct file *f, const struct config_flag *flag, const char *key, const yaml_node_t *node)
{
    const char *text, *why;

    if (!text_of(node, &text))
        return wrong_type(f, key, "a string", node);
    if (*text == '\0' && (flag->type == TYPE_CHOICE || flag->type == TYPE_ORIGINS))
        return true; /* the default, as in etcd */
    why = config_value_set(f->config, flag, text);
    /* etcd does not look at some choices in a file; we refuse there, too, what would be refused
     * as a flag, unless it has no effect anyway. */
    if (why != NULL && flag->type == TYPE_CHOICE && flag->effect != EFFECT_FULL)
        return true;
    if (why != NULL)
        config_refuse(f->config, f->exit, "%s: line %zu: invalid value \"%s\" for %s: %s", f->config->config_file,
                      node->start_mark.line + 1, text, key, why);
    if (why != NULL && flag->type == TYPE_ORIGINS)
        f->exit->status = 2; /* as etcd does */
    return why == NULL;
}

static bool use_list(struct file *f, const struct config_flag *flag, const char *key, const yaml_node_t *node)
{
    const char *words[LIST_COUNT_MAX];
    size_t count = 0;

    if (node->type != YAML_SEQUENCE_NODE)
        return wrong_type(f, key, "a list of strings", node);
    for (yaml_node_item_t *i = node->data.sequence.items.start; i < node->data.sequence.items.top; i++) {
        if (count == LIST_COUNT_MAX)
            return wrong_type(f, key, "a shorter list", node);
        if (!text_of(yaml_document_get_node(&f->document, *i), &words[count++]))
            return wrong_type(f, key, "a list of strings", node);
    }
    /* An empty list is as good as none: etcd then stays with the default. */
    if (count > 0)
        *(struct config_list *)(void *)((char *)f->config + flag->offset) =
            config_value_list(f->config, words, count, false);
    return true;
}

/* etcd's timeouts in the same file are in milliseconds. A year of those, taken for nanoseconds, is half a minute. */
static bool use_nanoseconds(struct file *f, const struct config_flag *flag, const char *key, const yaml_node_t *node)
{
    const int64_t minute_ns = 60 * 1000000000LL;
    struct config *c = f->config;

    if (!use_number(f, flag, key, node))
        return false;
    if (flag->offset == offsetof(struct config, backup_retention))
        c->backup_retention_is_invalid = c->backup_retention > 0 && c->backup_retention < minute_ns;
    return true;
}

static bool use_node(struct file *f, const struct config_flag *flag, const char *key, const yaml_node_t *node)
{
    bool truth, negative;
    uint64_t magnitude;
    const char *text;

    switch (flag->type) {
    case TYPE_BOOL:
        if (node->type != YAML_SCALAR_NODE || scalar_of(node, &truth, &magnitude, &negative) != SCALAR_BOOL)
            return wrong_type(f, key, "true or false", node);
        *(bool *)((char *)f->config + flag->offset) = truth;
        return true;
    case TYPE_UINT:
    case TYPE_UINT32:
    case TYPE_INT:
        return use_number(f, flag, key, node);
    case TYPE_DURATION:
        return flag->is_own && text_of(node, &text) ? use_text(f, flag, key, node)
                                                    : use_nanoseconds(f, flag, key, node);
    case TYPE_SIZE:
        return text_of(node, &text) ? use_text(f, flag, key, node) : use_number(f, flag, key, node);
    case TYPE_WORDS:
        return use_list(f, flag, key, node);
    default:
        return use_text(f, flag, key, node);
    }
}

/* --- old names --- */

static bool use_old_gate(struct file *f, const struct config_old *old, const char *name, const yaml_node_t *node)
{
    bool truth, negative;
    uint64_t magnitude;

    if (node->type != YAML_SCALAR_NODE || scalar_of(node, &truth, &magnitude, &negative) != SCALAR_BOOL)
        return wrong_type(f, name, "true or false", node);
    return config_value_set(f->config, old->flag, config_old_value(f->config, old, truth ? "true" : "false")) == NULL;
}

/* After all others: a new name has said what counts. */
static bool use_old_keys(struct file *f, const yaml_node_t *root)
{
    for (yaml_node_pair_t *p = root->data.mapping.pairs.start; p < root->data.mapping.pairs.top; p++) {
        const yaml_node_t *key = yaml_document_get_node(&f->document, p->key);
        const yaml_node_t *node = yaml_document_get_node(&f->document, p->value);
        struct config_old old;
        const char *name;

        if (key == NULL || key->type != YAML_SCALAR_NODE || is_null(node))
            continue;
        name = (const char *)key->data.scalar.value;
        if (!config_old_find(bytes_str(name), &old) || config_old_is_given(f->config, &old))
            continue;
        if (old.gate < GATE_COUNT ? !use_old_gate(f, &old, name, node) : !use_node(f, old.flag, name, node))
            return false;
        config_old_warn(f->config, &old, name);
        f->config->given[config_table_index(old.flag)] = true;
    }
    return true;
}

/* --- what counts for nothing --- */

/* etcd has this one in the file alone. */
static const struct config_flag client_allowed_cn = {.name = "client-transport-security.allowed-cn",
                                                     .type = TYPE_WORDS,
                                                     .offset = offsetof(struct config, client_cert_allowed_cn)};

static const char *path_of(const struct config_flag *flag)
{
    return flag->key == NULL ? flag->name : flag->key;
}

static bool leads_to(const char *path, const char *within, const char *key)
{
    size_t outer = strlen(within), len = strlen(key);

    if (outer > 0 && (strncasecmp(path, within, outer) != 0 || path[outer] != '.'))
        return false;
    path += outer > 0 ? outer + 1 : 0;
    return strncasecmp(path, key, len) == 0 && (path[len] == '\0' || path[len] == '.');
}

/* Is there a flag for `key`, or for what is in it? `within`: the map that it is in, or "". */
static bool is_known(const char *within, const char *key)
{
    struct config_old old;

    if (*within == '\0' && config_old_find(bytes_str(key), &old))
        return true;
    for (size_t i = 0; i < config_table_count; i++) {
        if (leads_to(path_of(&config_table[i]), within, key))
            return true;
    }
    return leads_to(path_of(&client_allowed_cn), within, key);
}

static void warn(struct file *f, const char *msg, const char *key, size_t line)
{
    config_note(f->config, LOG_WARN, msg, "key", config_printf(f->config, "%s", key), "line",
                config_printf(f->config, "%zu", line + 1));
}

/* etcd passes over both without a word; whoever wrote them hears of it here. */
static void look_for_mistakes(struct file *f, const yaml_node_t *map, const char *within)
{
    for (yaml_node_pair_t *p = map->data.mapping.pairs.start; p < map->data.mapping.pairs.top; p++) {
        const yaml_node_t *key = yaml_document_get_node(&f->document, p->key);
        const yaml_node_t *value = yaml_document_get_node(&f->document, p->value), *last;
        const char *name;

        if (key == NULL || key->type != YAML_SCALAR_NODE || value == NULL)
            continue;
        name = (const char *)key->data.scalar.value;
        if (!is_known(within, name)) {
            warn(f, "ignoring an unknown key in the configuration file", name, key->start_mark.line);
            continue;
        }
        last = find(f, map, bytes_of(name, key->data.scalar.length));
        if (last != NULL && last != value)
            warn(f, "duplicate key in the configuration file; using the last value", name, key->start_mark.line);
        else if (value->type == YAML_MAPPING_NODE)
            look_for_mistakes(f, value, *within == '\0' ? name : config_printf(f->config, "%s.%s", within, name));
    }
}

static bool use_document(struct file *f)
{
    const yaml_node_t *root = yaml_document_get_root_node(&f->document), *node;

    if (is_null(root))
        return true;
    if (root->type != YAML_MAPPING_NODE)
        return wrong_type(f, "the file", "a map of keys and values", root);
    if (find(f, root, BYTES_LIT("<<")) != NULL)
        return config_refuse(f->config, f->exit, "%s: the merge key << is not supported", f->config->config_file);
    if (!lookup(f, root, client_allowed_cn.name, &node) ||
        (node != NULL && !use_node(f, &client_allowed_cn, client_allowed_cn.name, node)))
        return false;
    for (size_t i = 0; i < config_table_count; i++) {
        const struct config_flag *flag = &config_table[i];
        const char *key = path_of(flag);

        if (*key == '\0')
            continue;
        if (!lookup(f, root, key, &node))
            return false;
        if (node == NULL)
            continue;
        if (!use_node(f, flag, key, node))
            return false;
        f->config->given[i] = true;
    }
    node = find_even_null(f, root, BYTES_LIT("data-dir"));
    f->config->has_null_data_dir = node != NULL && is_null(node);
    look_for_mistakes(f, root, "");
    return use_old_keys(f, root);
}

/* --- what is no YAML at all --- */

/* The line of a byte, from 1; libyaml counts lines of what it could decode, and decodes ahead.
 * UTF-16 has a byte-order mark. */
static size_t line_at(struct bytes text, size_t offset)
{
    size_t unit = text.len >= 2 && (text.data[0] ^ text.data[1]) == (0xfe ^ 0xff) ? 2 : 1, line = 1;
    size_t low = unit == 2 && text.data[0] == 0xfe ? 1 : 0;

    for (size_t at = 0; at + unit <= text.len && at < offset; at += unit)
        line += text.data[at + low] == '\n' && (unit == 1 || text.data[at + 1 - low] == 0);
    return line;
}

static bool refuse_text(struct config *c, const yaml_parser_t *p, struct bytes text, struct config_exit *exit)
{
    const char *problem = p->problem == NULL ? "invalid YAML" : p->problem;

    if (p->error == YAML_READER_ERROR && p->problem_value >= 0)
        return config_refuse(c, exit, "%s: line %zu: %s (0x%02x): the file must be UTF-8 text", c->config_file,
                             line_at(text, p->problem_offset), problem, (unsigned)p->problem_value);
    if (p->error == YAML_READER_ERROR)
        return config_refuse(c, exit, "%s: line %zu: %s: the file must be UTF-8 text", c->config_file,
                             line_at(text, p->problem_offset), problem);
    if (p->context != NULL && p->context_mark.line < p->problem_mark.line)
        return config_refuse(c, exit, "%s: line %zu: %s, %s starting at line %zu", c->config_file,
                             p->problem_mark.line + 1, problem, p->context, p->context_mark.line + 1);
    return config_refuse(c, exit, "%s: line %zu: %s", c->config_file, p->problem_mark.line + 1, problem);
}

bool config_file_parse(struct config *c, struct bytes text, struct config_exit *exit)
{
    struct file f = {.config = c, .exit = exit};
    const char *const excess = yaml_bounds_exceeded(text);
    yaml_parser_t parser;
    bool ok;

    if (excess != NULL)
        return config_refuse(c, exit, "%s %s; check that this is the right file", c->config_file, excess);
    if (!yaml_parser_initialize(&parser))
        out_of_memory();
    yaml_parser_set_input_string(&parser, text.data, text.len);
    ok = yaml_parser_load(&parser, &f.document) != 0;
    if (ok) {
        ok = use_document(&f);
        yaml_document_delete(&f.document);
    } else {
        refuse_text(c, &parser, text, exit);
    }
    yaml_parser_delete(&parser);
    return ok;
}

bool config_file_read(struct config *c, const char *path, struct config_exit *exit)
{
    struct arena scratch = {0};
    const struct bytes text = whole_file_read(&scratch, path, FILE_BYTES_MAX);
    bool ok;

    if (text.data != NULL)
        ok = config_file_parse(c, text, exit);
    else if (errno == EFBIG)
        ok = config_refuse(c, exit, "%s is larger than %d bytes", path, FILE_BYTES_MAX);
    else
        ok = config_refuse(c, exit, "%s %s: %s", errno == EISDIR ? "read" : "open", path, strerror(errno));
    arena_deinit(&scratch);
    return ok;
}
