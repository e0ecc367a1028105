#include "cmd/orlopctl/extra/routine.h"

#include <inttypes.h>
#include <stdio.h>

#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/objects/compare.h"
#include "cmd/orlopctl/objects/readable.h"

/* The second word of "/registry/leases/...". For a custom resource that is its group. Borrows. */
static struct bytes resource_of(struct bytes key)
{
    const uint8_t *const end = key.data + key.len;
    const uint8_t *before = key.len < 2 ? NULL : memchr(key.data + 1, '/', key.len - 1);
    const uint8_t *after = before == NULL ? NULL : memchr(before + 1, '/', (size_t)(end - before - 1));

    return after == NULL ? bytes_of(key.data, 0) : bytes_of(before + 1, (size_t)(after - before - 1));
}

/* By the key, because the value may be encrypted. */
static bool is_lease_or_event(struct bytes resource)
{
    return bytes_eq(resource, BYTES_LIT("leases")) || bytes_eq(resource, BYTES_LIT("masterleases")) ||
           bytes_eq(resource, BYTES_LIT("peerserverleases")) || bytes_eq(resource, BYTES_LIT("events"));
}

static bool is_kubernetes(struct bytes key, struct bytes value)
{
    struct arena arena = {0};
    const enum readable_kind kind = readable_shown(&arena, key, value).kind;

    arena_deinit(&arena);
    return kind != READABLE_OTHER && kind != READABLE_JSON;
}

static bool differ_only_in_status(struct bytes key, struct bytes before, struct bytes after)
{
    struct arena arenas[2] = {0};
    const struct readable a = readable_shown(&arenas[0], key, before), b = readable_shown(&arenas[1], key, after);
    const bool result = a.kind == READABLE_OBJECT && b.kind == READABLE_OBJECT &&
                        compare_trees(tree_take(a.tree, "status"), tree_take(b.tree, "status"), NULL, NULL) > 0 &&
                        compare_trees(a.tree, b.tree, NULL, NULL) == 0;

    arena_deinit(&arenas[0]);
    arena_deinit(&arenas[1]);
    return result;
}

bool routine_hides(const struct ctl *c, struct bytes prefix, const struct orlop_kv *before,
                   const struct orlop_kv *after)
{
    const struct orlop_kv *either = after != NULL ? after : before;
    const struct bytes key = ctl_from(either->key), resource = resource_of(key);

    if (!difference_shows_fields(c) || prefix.len >= (size_t)(resource.data - key.data) + resource.len)
        return false;
    if (is_lease_or_event(resource))
        return is_kubernetes(key, ctl_from(either->value));
    return before != NULL && after != NULL &&
           differ_only_in_status(key, ctl_from(before->value), ctl_from(after->value));
}

void routine_print_count(uint64_t count)
{
    if (count > 0)
        printf("Not shown: %" PRIu64
               " %s of Leases, Events or status alone. A prefix such as /registry/events/ shows them.\n",
               count, count == 1 ? "change" : "changes");
}
