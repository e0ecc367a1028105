/* Every row of the flag table means the same as a flag, as an environment variable and in the file, and an invalid
 * value is rejected in all three. A new row is tested automatically, unless only certain values are valid. */
#include <criterion/criterion.h>

#include <stdio.h>

#include "server/config/config_private.h"
#include "tests/unit/support/leak_check.h"

TestSuite(config_flags, .fini = leak_check);

enum { TEXT_MAX = 4096 };

#define DISCOVERY_FILE "discovery-config: {token: word, client: {endpoints: [127.0.0.1:7]}}\n"
#define PEER_TLS_FILE  "peer-transport-security: {cert-file: word, key-file: word}\n"

/* A valid value for a flag, and the other flag that it requires. `wrong`: rejected, although its type accepts any text.
 * `file`: both are in one map of the file. */
static const struct sample {
    const char *name, *value, *wrong, *with, *with_value, *file;
} samples[] = {
    {.name = "heartbeat-interval", .value = "50"},
    {"enable-dashboard", "true", NULL, "listen-metrics-urls", "http://127.0.0.1:9", NULL},
    {"auto-restore", "true", NULL, "backup-target", "file:///backup", NULL},
    {.name = "storage-format", .value = "2", .wrong = "3"},
    {.name = "backup-local-dir", .value = "/backup"},
    {.name = "election-timeout", .value = "2000"},
    {.name = "memory-budget", .value = "99MiB"},
    {.name = "memory-budget-bytes", .value = "99999999"},
    {"listen-client-urls", "http://127.0.0.1:7", NULL, "advertise-client-urls", "http://127.0.0.1:8", NULL},
    {.name = "initial-cluster", .value = "default=http://127.0.0.1:7", .wrong = "default"},
    {"discovery-token", "word", NULL, "discovery-endpoints", "127.0.0.1:7", DISCOVERY_FILE},
    {"discovery-endpoints", "127.0.0.1:7", NULL, "discovery-token", "word", DISCOVERY_FILE},
    {"peer-cert-file", "word", NULL, "peer-key-file", "word", PEER_TLS_FILE},
    {"peer-key-file", "word", NULL, "peer-cert-file", "word", PEER_TLS_FILE},
    {.name = "discovery-fallback", .value = "exit"},
    {.name = "auto-compaction-mode", .value = "revision", .wrong = "word"},
    {.name = "auto-compaction-retention", .value = "5h", .wrong = "word"},
    {.name = "cipher-suites",
     .value = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
     .wrong = "ROT13"},
    {.name = "tls-min-version", .value = "TLS1.3", .wrong = "TLS1.1"},
    {.name = "tls-max-version", .value = "TLS1.2", .wrong = "SSLv3"},
    {.name = "auth-token", .value = "simple,a=b", .wrong = "word"},
    {.name = "logger", .value = "zap", .wrong = "word"},
    {.name = "witness", .value = "file:///w"},
    {.name = "log-level", .value = "debug", .wrong = "loud"},
    {.name = "log-format", .value = "console", .wrong = "xml"},
    {.name = "log-outputs", .value = "stdout,stderr", .wrong = "default,stderr"},
    {.name = "feature-gates", .value = "SetMemberLocalAddr=true,FastLeaseKeepAlive=false"},
};

static const struct {
    const char *value, *wrong;
} by_type[] = {
    [TYPE_BOOL] = {NULL, "maybe"},
    [TYPE_UINT] = {"7", "-1"},
    [TYPE_UINT32] = {"7", "4294967296"},
    [TYPE_INT] = {"7", "seven"},
    [TYPE_SIZE] = {"7MiB", "7 bytes"},
    [TYPE_DURATION] = {"7s", "7 seconds"},
    [TYPE_STR] = {"word", NULL},
    [TYPE_CHOICE] = {NULL, "nothing of it"},
    [TYPE_URLS] = {"http://127.0.0.1:7", "nonsense"},
    [TYPE_ORIGINS] = {"http://127.0.0.1:7", "nonsense"},
    [TYPE_SET] = {"a,b", NULL},
    [TYPE_WORDS] = {"a,b", NULL},
    [TYPE_GATES] = {NULL, "Nothing=true"},
    [TYPE_IGNORED] = {NULL, NULL},
};

static struct sample sample_of(const struct config_flag *f)
{
    struct sample s = {.name = f->name};

    for (size_t i = 0; i < ARRAY_LEN(samples); i++)
        if (strcmp(samples[i].name, f->name) == 0)
            s = samples[i];
    if (s.value == NULL)
        s.value = f->type == TYPE_BOOL     ? (strcmp(f->initial, "true") == 0 ? "false" : "true")
                  : f->type == TYPE_CHOICE ? strrchr(f->choices, '|') + 1
                                           : by_type[f->type].value;
    if (s.wrong == NULL)
        s.wrong = by_type[f->type].wrong;
    return s;
}

/* --- the three ways --------------------------------------------------------------------------- */

struct loaded {
    struct config *c;
    struct config_exit exit;
    enum config_outcome outcome;
};

static void flag_text(char *out, const char *name, const char *value)
{
    snprintf(out, TEXT_MAX, "--%s=%s", name, value);
}

static void variable_text(char *out, const char *name, const char *value)
{
    size_t n = (size_t)snprintf(out, TEXT_MAX, "ETCD_%s=", name);

    for (char *p = out; *p != '='; p++)
        *p = *p == '-' ? '_' : *p >= 'a' && *p <= 'z' ? (char)(*p - 32) : *p;
    snprintf(out + n, TEXT_MAX - n, "%s", value);
}

static struct loaded by_flag(const struct sample *s, const char *value)
{
    char flag[TEXT_MAX], with[TEXT_MAX], *argv[] = {(char *)"orlop", flag, with, NULL}, *env[] = {NULL};
    struct loaded l = {0};

    flag_text(flag, s->name, value);
    if (s->with != NULL)
        flag_text(with, s->with, s->with_value);
    l.outcome = config_load(s->with == NULL ? 2 : 3, argv, env, &l.c, &l.exit);
    return l;
}

static struct loaded by_variable(const struct sample *s, const char *value)
{
    char variable[TEXT_MAX], with[TEXT_MAX], *argv[] = {(char *)"orlop", NULL};
    char *env[] = {variable, s->with == NULL ? NULL : with, NULL};
    struct loaded l = {0};

    variable_text(variable, s->name, value);
    if (s->with != NULL)
        variable_text(with, s->with, s->with_value);
    l.outcome = config_load(1, argv, env, &l.c, &l.exit);
    return l;
}

/* A value in the file's syntax: durations are nanoseconds, and lists are YAML lists. */
static void append_value(struct buf *b, const struct config_flag *f, const char *value)
{
    int64_t ns;

    if (f->type == TYPE_DURATION && value_parse_duration(value, &ns) == NULL)
        buf_printf(b, "%lld", (long long)ns);
    else if (f->type == TYPE_BOOL || f->type == TYPE_UINT || f->type == TYPE_UINT32 || f->type == TYPE_INT)
        buf_append_str(b, value);
    else if (f->type == TYPE_WORDS)
        buf_printf(b, "[%s]", value);
    else
        buf_printf(b, "\"%s\"", value);
}

/* a.b.c -> a: {b: {c: value}}. `raw`: text that replaces the value. */
static void append_key(struct buf *b, const char *name, const char *value, const char *raw)
{
    const struct config_flag *f = config_table_find(bytes_str(name));
    const char *key = f->key == NULL ? f->name : f->key;
    size_t depth = 0;

    for (const char *dot; (dot = strchr(key, '.')) != NULL; key = dot + 1, depth++)
        buf_printf(b, "%.*s: {", (int)(dot - key), key);
    buf_printf(b, "%s: ", key);
    if (raw != NULL)
        buf_append_str(b, raw);
    else
        append_value(b, f, value);
    for (; depth > 0; depth--)
        buf_append_byte(b, '}');
    buf_append_byte(b, '\n');
}

static struct loaded by_file(const struct sample *s, const char *value)
{
    struct loaded l = {.c = config_new()};
    struct buf text = {0};

    l.c->config_file = "FILE";
    if (s->file != NULL)
        buf_append_str(&text, s->file);
    else
        append_key(&text, s->name, value, NULL);
    if (s->with != NULL && s->file == NULL)
        append_key(&text, s->with, s->with_value, NULL);
    l.outcome =
        config_file_parse(l.c, buf_bytes(&text), &l.exit) && config_check(l.c, &l.exit) ? CONFIG_OK : CONFIG_EXIT;
    buf_deinit(&text);
    return l;
}

/* --- the results ------------------------------------------------------------------------------ */

static void append_list(struct buf *b, const struct config_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        buf_printf(b, "%s,", list->items[i]);
}

static void append_field(struct buf *b, const struct config *c, const struct config_flag *f)
{
    const void *field = (const char *)c + f->offset;

    switch (f->type) {
    case TYPE_BOOL:
        buf_append_str(b, *(const bool *)field ? "true" : "false");
        break;
    case TYPE_UINT32:
        buf_printf(b, "%u", *(const uint32_t *)field);
        break;
    case TYPE_UINT:
    case TYPE_INT:
    case TYPE_SIZE:
    case TYPE_DURATION:
        buf_printf(b, "%lld", (long long)*(const int64_t *)field);
        break;
    case TYPE_STR:
    case TYPE_CHOICE:
        buf_append_str(b, *(const char *const *)field);
        break;
    case TYPE_GATES:
        buf_append_str(b, c->feature_gates);
        break;
    case TYPE_URLS:
    case TYPE_ORIGINS:
    case TYPE_SET:
    case TYPE_WORDS:
        append_list(b, field);
        break;
    case TYPE_IGNORED:
        break;
    }
}

static const char *words(const struct loaded *l)
{
    return l->exit.err != NULL ? l->exit.err : l->exit.log_value != NULL ? l->exit.log_value : "";
}

static void expect_field(const struct config_flag *f, const char *way, struct loaded l, const char *wanted)
{
    struct buf got = {0};

    cr_expect_eq(l.outcome, CONFIG_OK, "--%s, as a %s: %s", f->name, way, words(&l));
    append_field(&got, l.c, f);
    buf_append_byte(&got, 0);
    cr_expect_str_eq((const char *)got.data, wanted, "--%s, as a %s", f->name, way);
    buf_deinit(&got);
    config_free(l.c);
}

static void expect_refusal(const struct config_flag *f, const char *way, struct loaded l, const char *wrong)
{
    cr_expect_eq(l.outcome, CONFIG_EXIT, "--%s, as a %s: %s is taken", f->name, way, wrong);
    cr_expect(l.exit.status == 1 || l.exit.status == 2, "--%s, as a %s: status %d", f->name, way, l.exit.status);
    cr_expect(memmem(words(&l), strlen(words(&l)), wrong, strcspn(wrong, ",")) != NULL ||
                  strstr(words(&l), strchr(f->name, '-') + 1) != NULL,
              "--%s, as a %s: %s", f->name, way, words(&l));
    config_free(l.c);
}

/* These two select an action or a file to read, and are not settings. */
static bool is_setting(const struct config_flag *f)
{
    return f->type != TYPE_IGNORED && strcmp(f->name, "version") != 0 && strcmp(f->name, "config-file") != 0;
}

static bool has_key(const struct config_flag *f)
{
    return f->key == NULL || *f->key != '\0';
}

Test(config_flags, each_means_the_same_as_flag_variable_and_key)
{
    for (size_t i = 0; i < config_table_count; i++) {
        const struct config_flag *f = &config_table[i];
        struct sample s = sample_of(f);
        struct config *plain = config_new();
        struct buf wanted = {0};

        if (is_setting(f)) {
            cr_assert_null(config_value_set(plain, f, s.value), "--%s=%s", f->name, s.value);
            append_field(&wanted, plain, f);
            buf_append_byte(&wanted, 0);
            expect_field(f, "flag", by_flag(&s, s.value), (const char *)wanted.data);
            expect_field(f, "variable", by_variable(&s, s.value), (const char *)wanted.data);
            if (has_key(f))
                expect_field(f, "key", by_file(&s, s.value), (const char *)wanted.data);
        }
        buf_deinit(&wanted);
        config_free(plain);
    }
}

Test(config_flags, what_is_no_value_is_refused_with_a_word_about_it)
{
    for (size_t i = 0; i < config_table_count; i++) {
        const struct config_flag *f = &config_table[i];
        struct sample s = sample_of(f);

        if (!is_setting(f) || s.wrong == NULL)
            continue;
        expect_refusal(f, "flag", by_flag(&s, s.wrong), s.wrong);
        expect_refusal(f, "variable", by_variable(&s, s.wrong), s.wrong);
        if (has_key(f) && f->effect == EFFECT_FULL)
            expect_refusal(f, "key", by_file(&s, s.wrong), s.wrong);
    }
}

/* A list where one value belongs, and the other way round. */
Test(config_flags, a_value_of_another_kind_in_the_file_is_refused_with_its_line)
{
    for (size_t i = 0; i < config_table_count; i++) {
        const struct config_flag *f = &config_table[i];
        struct loaded l = {.c = config_new()};
        struct buf text = {0};

        l.c->config_file = "FILE";
        if (is_setting(f) && has_key(f)) {
            append_key(&text, f->name, NULL, f->type == TYPE_WORDS ? "7" : "[7]");
            cr_expect_not(config_file_parse(l.c, buf_bytes(&text), &l.exit), "--%s", f->name);
            cr_expect(strncmp(words(&l), "FILE: line 1: ", 14) == 0, "--%s: %s", f->name, words(&l));
        }
        buf_deinit(&text);
        config_free(l.c);
    }
}
