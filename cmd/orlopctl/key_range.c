#include "cmd/orlopctl/key_range.h"

struct key_range key_range_of_prefix(struct ctl *c, struct bytes prefix)
{
    return (struct key_range){prefix, ctl_prefix_end(&c->arena, prefix)};
}

struct key_range key_range_of_line(struct ctl *c)
{
    const struct line *l = &c->line;
    const struct bytes key = bytes_str(l->args[0]);

    if (line_has(l, "prefix"))
        return key_range_of_prefix(c, key);
    if (l->arg_count > 1 && *l->args[1] != '\0')
        return (struct key_range){key, bytes_str(l->args[1])};
    if (line_has(l, "from-key"))
        return (struct key_range){.key = key};
    return (struct key_range){key, bytes_of(key.data, key.len + 1)}; /* with its zero byte */
}

bool key_range_contains(struct key_range r, struct bytes key)
{
    return bytes_cmp(key, r.key) >= 0 && (r.end.len == 0 || bytes_cmp(key, r.end) < 0);
}

const char *key_range_prefix(struct ctl *c, struct key_range r)
{
    size_t len = 0;

    if (r.key.len > 0 && bytes_eq(r.end, ctl_prefix_end(&c->arena, r.key)))
        len = r.key.len;
    while (len < r.key.len && len < r.end.len && r.key.data[len] == r.end.data[len])
        len++;
    return len == 0 ? "" : ctl_text(c, "%.*s", (int)len, (const char *)r.key.data);
}

struct bytes key_range_after(struct arena *arena, struct bytes key)
{
    return bytes_of(memcpy(arena_zalloc(arena, key.len + 1), key.data, key.len), key.len + 1);
}
