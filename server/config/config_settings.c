/* config_settings -- the flags that were set, in a form that does not depend on their order or spelling. */
#include <inttypes.h>

#include "server/config/config_private.h"
#include "server/config/redact.h"

static void append_value(const struct config *c, const struct config_flag *f, struct buf *out)
{
    const void *field = (const char *)c + f->offset;
    const struct config_list *list = field;

    switch (f->type) {
    case TYPE_BOOL:
        buf_append_str(out, *(const bool *)field ? "true" : "false");
        break;
    case TYPE_UINT:
        buf_printf(out, "%" PRIu64, *(const uint64_t *)field);
        break;
    case TYPE_UINT32:
        buf_printf(out, "%" PRIu32, *(const uint32_t *)field);
        break;
    case TYPE_INT:
    case TYPE_SIZE:
    case TYPE_DURATION:
        buf_printf(out, "%" PRId64 "%s", *(const int64_t *)field, f->type == TYPE_DURATION ? "ns" : "");
        break;
    case TYPE_STR:
    case TYPE_CHOICE:
        buf_append_str(out, *(const char *const *)field ?: "");
        break;
    case TYPE_URLS:
    case TYPE_ORIGINS:
    case TYPE_SET:
    case TYPE_WORDS:
        for (size_t i = 0; i < list->count; i++)
            buf_printf(out, "%s%s", i > 0 ? "," : "", list->items[i]);
        break;
    case TYPE_GATES:
        buf_append_str(out, c->feature_gates);
        break;
    case TYPE_IGNORED:
        break;
    }
}

static bool is_of_member(const struct config_flag *f)
{
    return strncmp(f->name, "log", 3) != 0 && strcmp(f->name, "enable-log-rotation") != 0 &&
           strcmp(f->name, "data-dir") != 0 && strcmp(f->name, "config-file") != 0;
}

const char *config_settings(struct config *c)
{
    struct buf lines = {0};

    for (size_t i = 0; i < config_table_count; i++) {
        const struct config_flag *f = &config_table[i];
        struct buf value = {0};

        if (!c->given[i] || !is_of_member(f))
            continue;
        append_value(c, f, &value);
        buf_printf(&lines, "--%s=%s\n", f->name,
                   redact_value(&c->arena, bytes_str(f->name), arena_take_text(&c->arena, &value)));
    }
    return arena_take_text(&c->arena, &lines);
}
