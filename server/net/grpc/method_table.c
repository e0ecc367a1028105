#include "server/net/grpc/method_table.h"

#include "base/mem.h"

/* FNV-1a over the last bytes: method names differ there, packages do not. */
static size_t path_hash(struct bytes path)
{
    uint32_t h = 2166136261u ^ (uint32_t)path.len;
    size_t from = path.len > 16 ? path.len - 16 : 0;

    for (size_t i = from; i < path.len; i++)
        h = (h ^ path.data[i]) * 16777619u;
    return h ^ (h >> 15);
}

void method_table_init(struct method_table *t, const struct grpc_method *methods, size_t count)
{
    size_t cap = 16;

    while (cap < 4 * count)
        cap *= 2;
    *t = (struct method_table){.methods = methods, .method_count = count, .mask = cap - 1};
    t->slots = mem_zalloc(cap * sizeof *t->slots);
    for (size_t i = 0; i < count; i++) {
        struct buf path = {0};
        size_t at;

        buf_printf(&path, "/%s/%s", methods[i].service, methods[i].name);
        at = path_hash(buf_bytes(&path)) & t->mask;
        while (t->slots[at].path != NULL)
            at = (at + 1) & t->mask;
        t->slots[at] = (struct method_slot){(char *)path.data, path.len, i};
    }
}

void method_table_deinit(struct method_table *t)
{
    for (size_t i = 0; t->slots != NULL && i <= t->mask; i++)
        mem_free(t->slots[i].path);
    mem_free(t->slots);
    *t = (struct method_table){0};
}

const struct grpc_method *method_table_find(const struct method_table *t, struct bytes path)
{
    if (t->slots == NULL)
        return NULL;
    for (size_t at = path_hash(path) & t->mask; t->slots[at].path != NULL; at = (at + 1) & t->mask) {
        const struct method_slot *s = &t->slots[at];
        if (s->path_len == path.len && memcmp(s->path, path.data, path.len) == 0)
            return &t->methods[s->index];
    }
    return NULL;
}

bool method_table_has_service(const struct method_table *t, struct bytes service)
{
    for (size_t i = 0; i < t->method_count; i++) {
        if (bytes_eq(bytes_str(t->methods[i].service), service))
            return true;
    }
    return false;
}
