#include "cmd/orlopctl/formats.h"

enum { JSON = 1 << CTL_JSON | 1 << CTL_JSONL, TABLE = 1 << CTL_TABLE, AS_ETCDCTL = -1 };

static const struct {
    const char *command;
    const char *flag; /* the row counts only with it; NULL: always */
    int formats;      /* besides text */
} rows[] = {
    {"diff", NULL, JSON},
    {"restore", "whole-cluster", 0},
    {"restore", "namespace", JSON | TABLE},
    {"restore", "crd", JSON | TABLE},
    {"restore", NULL, JSON},
    {"ls", NULL, JSON},
    {"dump", NULL, JSON},
    {"load", "dry-run", JSON},
    {"du", NULL, JSON},
    {"top", NULL, JSON},
    {"quota set", NULL, JSON},
    {"quota list", NULL, JSON},
    {"doctor", NULL, JSON},
    {"cluster list", NULL, JSON},
    /* etcdctl has their groups, but not them. */
    {"member ensure", NULL, 0},
    {"member prune", NULL, 0},
    {"auth ensure", NULL, 0},
};

static int formats_of(const struct line *l)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (strcmp(rows[i].command, l->command->name) == 0 && (rows[i].flag == NULL || line_has(l, rows[i].flag)))
            return rows[i].formats;
    for (const char *const *word = program.etcds; *word != NULL; word++)
        if (strcmp(l->command->name, *word) == 0 || command_is_of(l->command, *word))
            return AS_ETCDCTL;
    return 0;
}

bool formats_has_only_text(const struct line *l)
{
    return formats_of(l) == 0;
}

static enum ctl_format format_named(const struct line *l, const char *name)
{
    static const char *const names[] = {"simple", "fields", "json", "protobuf", "table", "jsonl"};

    if (strcmp(name, "object") == 0) {
        if (strcmp(l->command->name, "get") != 0 || line_has(l, "history") || line_has(l, "keys-only") ||
            line_has(l, "count-only"))
            ctl_fail(CTL_BAD_FEATURE, "-w object is only for `get`, without --history, --keys-only or --count-only");
        return CTL_OBJECT;
    }
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (strcmp(name, names[i]) == 0)
            return (enum ctl_format)i;
    }
    ctl_fail(CTL_BAD_FEATURE,
             "unsupported output format -- use simple, fields, json, jsonl, object, protobuf or table");
}

enum ctl_format formats_read(const struct line *l)
{
    const int formats = formats_of(l);
    const char *name = formats == 0 && !line_typed(l, "write-out") ? "simple" : line_text(l, "write-out");
    const enum ctl_format format = format_named(l, name);

    if (format != CTL_SIMPLE && (formats & 1 << format) == 0)
        ctl_fail(CTL_BAD_FEATURE, "%s not supported as output format: use simple%s", name,
                 formats == JSON ? ", json or jsonl"
                 : formats != 0  ? ", json, jsonl or table"
                                 : "");
    return format;
}
