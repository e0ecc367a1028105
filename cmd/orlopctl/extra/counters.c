#include "cmd/orlopctl/extra/counters.h"

#include "base/base64.h"
#include "base/json/read.h"
#include "base/key_prefix.h"
#include "cmd/orlopctl/http.h"
#include "cmd/orlopctl/print/print.h"

static const char page_path[] = "/orlop/usage";

static bool read_numbers(const struct json_object *object, struct counter *out)
{
    return json_as_uint(json_get(object, "keys"), &out->keys) && json_as_uint(json_get(object, "bytes"), &out->bytes) &&
           json_as_uint(json_get(object, "writes"), &out->writes) &&
           json_as_uint(json_get(object, "reads"), &out->reads);
}

static bool read_prefix(struct arena *arena, const struct json_object *object, struct counter *out)
{
    const char *encoded = json_as_text(json_get(object, "prefix"));
    uint8_t *name;
    size_t len;

    if (encoded == NULL)
        return false;
    name = arena_alloc(arena, strlen(encoded) + 1);
    if (!base64_decode(bytes_str(encoded), name, &len))
        return false;
    out->prefix = bytes_of(name, len);
    return read_numbers(object, out);
}

static bool read_page(struct arena *arena, const char *text, struct counters *out)
{
    struct json_object *page = json_read_large(bytes_str(text));
    const struct json_object *prefixes = json_get(page, "prefixes");
    uint64_t depth = 0;
    bool good = json_is_true(json_get(page, "counted")) && json_is_array(prefixes) &&
                json_as_uint(json_get(page, "depth"), &depth);

    *out = (struct counters){.depth = (unsigned)depth,
                             .items = arena_alloc(arena, (json_count(prefixes) + 1) * sizeof *out->items)};
    for (size_t i = 0; good && i < json_count(prefixes); i++)
        good = read_prefix(arena, json_at(prefixes, i), &out->items[out->count++]);
    good = good && read_numbers(json_get(page, "others"), &out->others);
    json_read_free(page);
    return good;
}

static void add_reads(struct counters *all, const struct counters *more)
{
    for (size_t i = 0, at = 0; i < more->count; i++) {
        while (at < all->count && bytes_cmp(all->items[at].prefix, more->items[i].prefix) < 0)
            at++;
        if (at < all->count && bytes_eq(all->items[at].prefix, more->items[i].prefix))
            all->items[at].reads += more->items[i].reads;
        else
            all->others.reads += more->items[i].reads;
    }
    all->others.reads += more->others.reads;
}

bool counters_read(struct ctl *c, struct arena *arena, struct counters *out)
{
    const char **endpoints = ctl_endpoints(c);
    bool good = true;

    http_log_in(c);
    for (size_t i = 0; good && endpoints[i] != NULL; i++) {
        struct counters one;
        struct buf page = {0};

        good = http_get(c, endpoints[i], page_path, &page) == NULL && read_page(arena, (const char *)page.data, &one);
        buf_deinit(&page);
        if (good && i == 0)
            *out = one;
        else if (good)
            add_reads(out, &one);
    }
    return good;
}

bool counters_tell(const struct counters *all, struct bytes prefix, int64_t depth, const char *separator)
{
    int64_t parts = 0;

    for (size_t i = 1; i < prefix.len; i++) /* a leading separator does not end a component */
        parts += prefix.data[i] == '/';
    return strcmp(separator, "/") == 0 && (prefix.len == 0 || prefix.data[prefix.len - 1] == '/') &&
           parts + depth <= (int64_t)all->depth;
}

struct bytes counters_group(const struct line *l, struct bytes key, size_t prefix_len)
{
    int64_t depth = line_int(l, "depth");

    return key_prefix(key, prefix_len, depth < 0 ? 0 : (unsigned)depth, bytes_str(line_text(l, "separator")));
}

void counters_print_prefix(const struct ctl *c, struct bytes prefix)
{
    struct buf quoted = {0};
    const bool text = printable_is(prefix, "");

    if (!text)
        quote_append(&quoted, prefix);
    print_bytes(c, pb_binary(prefix.len == 0 ? BYTES_LIT("(no prefix)") : text ? prefix : buf_bytes(&quoted)));
    buf_deinit(&quoted);
}
