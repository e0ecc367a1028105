#include "cmd/orlopctl/past/lines.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "admin/managed/orloputl.h"
#include "base/base64.h"
#include "cmd/orlopctl/past/backup_flags.h"
#include "cmd/orlopctl/reader.h"

enum { WORDS_MAX = 24 };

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

bool past_lines_next(struct past_lines *l)
{
    const ssize_t len = getline(&l->text, &l->room, l->file);

    if (len < 0 && !feof(l->file)) /* a lack of memory does not set ferror() */
        ctl_fail(CTL_IO, "cannot read the output of orloputl: %s", strerror(errno));
    json_read_free(l->line);
    arena_reset(&l->arena);
    l->line = len > 0 ? json_read_large(bytes_of(l->text, (size_t)len)) : NULL;
    if (len > 0 && l->line == NULL)
        ctl_fail(CTL_IO, "cannot read the output of orloputl: use the one of this release");
    return len > 0;
}

struct bytes past_lines_bytes(struct past_lines *l, const char *name)
{
    char suffixed[32];
    struct bytes text;
    uint8_t *data;
    size_t len;

    snprintf(suffixed, sizeof suffixed, "%s_base64", name);
    text = json_as_bytes(json_get(l->line, suffixed));
    if (text.data == NULL)
        return json_as_bytes(json_get(l->line, name));
    data = arena_alloc(&l->arena, text.len + 1);
    if (!base64_decode(text, data, &len))
        ctl_fail(CTL_IO, "cannot read the output of orloputl: invalid base64");
    return bytes_of(data, len);
}

int64_t past_lines_int(const struct past_lines *l, const char *name)
{
    int64_t value;

    return json_as_int(json_get(l->line, name), &value) ? value : 0;
}

void past_lines_close(struct past_lines *l)
{
    if (l->file != NULL)
        fclose(l->file);
    free(l->text);
    json_read_free(l->line);
    arena_deinit(&l->arena);
}

struct orlop_kv past_lines_pair(struct past_lines *l)
{
    const char *lease = json_as_text(json_get(l->line, "lease"));
    const struct bytes value = past_lines_bytes(l, "value");

    return (struct orlop_kv){.key = ctl_bytes(past_lines_bytes(l, "key")),
                             .value = {value.data, value.len ?: (size_t)past_lines_int(l, "value_bytes")},
                             .create_revision = past_lines_int(l, "create_revision"),
                             .mod_revision = past_lines_int(l, "mod_revision") ?: past_lines_int(l, "revision"),
                             .version = past_lines_int(l, "version"),
                             .lease = lease == NULL ? 0 : (int64_t)strtoull(lease, NULL, 16)};
}
