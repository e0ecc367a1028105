#include "cmd/orlopctl/past/lines.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "admin/managed/orloputl.h"
#include "base/base64.h"
#include "base/json/scan.h"
#include "cmd/orlopctl/past/backup_flags.h"
#include "cmd/orlopctl/reader.h"

enum { WORDS_MAX = 24 };

struct field { /* a string or a number; its bytes are in the line or in the arena */
    struct bytes name, text;
    bool is_base64, is_string;
};

/* `backup list` also warns about parts of the target that are not read here, so only a failure shows its messages. */
void past_lines_open(struct past_lines *l, struct ctl *c, const char *command, uint64_t history,
                     const char *const *words)
{
    const char *all[WORDS_MAX] = {orloputl_path(&c->arena), "backup", command};
    const bool is_list = strcmp(command, "list") == 0;
    size_t count = 3 + backup_flags_add_words(c, is_list, all + 3);
    const char *source = ctl_text(c, "the backup in %s", line_text(&c->line, "backup-target"));

    if (history != 0)
        all[count++] = ctl_text(c, "--history=%" PRIx64, history);
    while (*words != NULL)
        all[count++] = *words++;
    *l = (struct past_lines){.file =
                                 reader_run(c, &(struct reader){.words = all, .source = source, .is_quiet = is_list})};
}

static struct bytes keep_text(struct past_lines *l, const struct json_token *t)
{
    const bool has_escapes = t->text.data != t->source.data + 1;

    return t->kind != JSON_NUMBER && has_escapes ? arena_copy(&l->arena, t->text) : t->text;
}

static struct field field_named(struct bytes name)
{
    const struct bytes suffix = BYTES_LIT("_base64");
    const bool is_base64 =
        name.len > suffix.len && bytes_eq(bytes_of(name.data + name.len - suffix.len, suffix.len), suffix);

    return (struct field){.name = bytes_of(name.data, name.len - (is_base64 ? suffix.len : 0)), .is_base64 = is_base64};
}

/* There is a line for every key, and a tree would take most of a command's time. False: it is no JSON. */
static bool read_fields(struct past_lines *l, struct bytes line)
{
    struct json_scanner s;
    struct json_token t;
    struct field f = {0};
    bool is_whole;

    json_scan_init(&s, line);
    while (json_scan_next(&s, &t)) {
        if (s.depth == 1 && t.kind == JSON_NAME) {
            f = field_named(keep_text(l, &t));
        } else if (s.depth == 1 && (t.kind == JSON_STRING || t.kind == JSON_NUMBER)) {
            f.text = keep_text(l, &t);
            f.is_string = t.kind == JSON_STRING;
            buf_append(&l->fields, &f, sizeof f);
        }
    }
    is_whole = json_scan_is_whole(&s);
    json_scan_deinit(&s);
    return is_whole;
}

static const struct field *find_field(const struct past_lines *l, const char *name)
{
    const struct field *fields = (const void *)l->fields.data;
    const struct bytes wanted = bytes_str(name);

    for (size_t i = 0; i < l->fields.len / sizeof *fields; i++)
        if (bytes_eq(fields[i].name, wanted))
            return &fields[i];
    return NULL;
}

bool past_lines_next(struct past_lines *l)
{
    const ssize_t len = getline(&l->text, &l->room, l->file);

    if (len < 0 && !feof(l->file)) /* a lack of memory does not set ferror() */
        ctl_fail(CTL_IO, "cannot read the output of orloputl: %s", strerror(errno));
    buf_clear(&l->fields);
    arena_reset(&l->arena);
    if (len > 0 && !read_fields(l, bytes_of(l->text, (size_t)len)))
        ctl_fail(CTL_IO, "cannot read the output of orloputl: use the one of this release");
    return len > 0;
}

struct bytes past_lines_bytes(struct past_lines *l, const char *name)
{
    const struct field *f = find_field(l, name);
    uint8_t *data;
    size_t len;

    if (f == NULL || !f->is_string)
        return (struct bytes){0};
    if (!f->is_base64)
        return f->text;
    data = arena_alloc(&l->arena, f->text.len + 1);
    if (!base64_decode(f->text, data, &len))
        ctl_fail(CTL_IO, "cannot read the output of orloputl: invalid base64");
    return bytes_of(data, len);
}

const char *past_lines_text(struct past_lines *l, const char *name)
{
    const struct bytes text = past_lines_bytes(l, name);

    return text.data == NULL ? NULL : memcpy(arena_zalloc(&l->arena, text.len + 1), text.data, text.len);
}

/* A comma or a brace ends the digits. */
int64_t past_lines_int(const struct past_lines *l, const char *name)
{
    const struct field *f = find_field(l, name);

    return f == NULL || f->is_string ? 0 : strtoll((const char *)f->text.data, NULL, 10);
}

void past_lines_close(struct past_lines *l)
{
    if (l->file != NULL)
        fclose(l->file);
    free(l->text);
    buf_deinit(&l->fields);
    arena_deinit(&l->arena);
}

struct orlop_kv past_lines_pair(struct past_lines *l)
{
    const char *lease = past_lines_text(l, "lease");
    const struct bytes value = past_lines_bytes(l, "value");

    return (struct orlop_kv){.key = ctl_bytes(past_lines_bytes(l, "key")),
                             .value = {value.data, value.len ?: (size_t)past_lines_int(l, "value_bytes")},
                             .create_revision = past_lines_int(l, "create_revision"),
                             .mod_revision = past_lines_int(l, "mod_revision") ?: past_lines_int(l, "revision"),
                             .version = past_lines_int(l, "version"),
                             .lease = lease == NULL ? 0 : (int64_t)strtoull(lease, NULL, 16)};
}
