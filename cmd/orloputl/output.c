#include <assert.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/cli/table.h"
#include "base/json/write.h"
#include "cmd/orloputl/utl.h"

enum { FIELDS_MAX = 8 };

void utl_number(struct utl_field *f, int64_t n)
{
    snprintf(f->shown, sizeof f->shown, "%lld", (long long)n);
    snprintf(f->exact, sizeof f->exact, "%lld", (long long)n);
}

static bool is(const struct utl *u, const char *format)
{
    return strcmp(line_text(&u->line, "write-out"), format) == 0;
}

/* Any other command prints only text. */
static const struct {
    const char *command;
    bool has_rows; /* so it accepts fields and table, besides json */
} with_json[] = {
    {"snapshot status", true},
    {"hashkv", true},
    {"backup list", true},
    {"backup keys", true},
    {"backup verify", false},
    {"backup restore", false},
    {"backup log", false},
    {"backup dump", false},
    {"backup test", false},
    {"check", false},
    {"describe", false},
    /* etcdutl ignores the format of these, so its scripts may pass any. */
    {"snapshot restore", true},
    {"defrag", true},
    {"migrate", true},
};

err_t utl_check_format(struct utl *u)
{
    bool has_json = false, has_rows = false;

    for (size_t i = 0; i < ARRAY_LEN(with_json) && !has_json; i++) {
        has_json = strcmp(with_json[i].command, u->line.command->name) == 0;
        has_rows = has_json && with_json[i].has_rows;
    }
    if (is(u, "simple") || (has_json && is(u, "json")) || (has_rows && (is(u, "fields") || is(u, "table"))))
        return OK;
    return utl_misused(u, "--write-out %s is not supported: use simple%s", line_text(&u->line, "write-out"),
                       has_rows   ? ", json, fields or table"
                       : has_json ? " or json"
                                  : "");
}

bool utl_wants_json(const struct utl *u)
{
    return is(u, "json");
}

void utl_print_json(struct buf *json)
{
    json_end_object(json);
    printf("%.*s\n", (int)json->len, (const char *)json->data);
    buf_deinit(json);
}

static void print_json(const struct utl_field *f, size_t count)
{
    struct buf out = {0};

    json_begin_object(&out, NULL);
    for (size_t i = 0; i < count; i++) {
        if (f[i].text)
            json_write_text(&out, f[i].json, f[i].exact);
        else
            json_write_raw(&out, f[i].json, f[i].exact);
    }
    utl_print_json(&out);
}

static void print_fields(const struct utl_field *f, size_t count)
{
    for (size_t i = 0; i < count; i++)
        printf("\"%s\" : %s\n", f[i].field, f[i].exact);
}

void utl_print(const struct utl *u, const struct utl_field *fields, size_t count)
{
    const char *titles[FIELDS_MAX], *cells[FIELDS_MAX];

    assert(count <= FIELDS_MAX);
    for (size_t i = 0; i < count; i++) {
        titles[i] = fields[i].title;
        cells[i] = fields[i].shown;
    }
    if (is(u, "json"))
        print_json(fields, count);
    else if (is(u, "fields"))
        print_fields(fields, count);
    else if (is(u, "table"))
        print_table(titles, count, cells, 1);
    else
        print_rows(count, cells, 1);
}

bool utl_is_for_people(const struct utl *u)
{
    return isatty(STDOUT_FILENO) || strcmp(line_text(&u->line, "write-out"), "table") == 0;
}
