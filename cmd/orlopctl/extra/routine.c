#include "cmd/orlopctl/extra/routine.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/encoding/text.h"
#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/objects/compare.h"

static const char *const resources[] = {"leases", "masterleases", "peerserverleases", "events"};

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
    for (size_t i = 0; i < ARRAY_LEN(resources); i++)
        if (bytes_eq(resource, bytes_str(resources[i])))
            return true;
    return false;
}

char **routine_prefixes(struct arena *arena, const char *cluster_prefix, size_t *count)
{
    char **prefixes = arena_alloc(arena, sizeof resources);

    for (*count = 0; *count < ARRAY_LEN(resources); ++*count)
        prefixes[*count] = text_printf(arena, "%s%s/", cluster_prefix, resources[*count]);
    return prefixes;
}

static void put_status_back(struct tree *object, struct tree *status)
{
    if (status == NULL)
        return;
    status->next = NULL;
    tree_add(object, status->name, status);
}

static bool differ_only_in_status(struct tree *a, struct tree *b)
{
    struct tree *of_a = tree_take(a, "status"), *of_b = tree_take(b, "status");
    const bool result = compare_trees(of_a, of_b, NULL, NULL) > 0 && compare_trees(a, b, NULL, NULL) == 0;

    put_status_back(a, of_a);
    put_status_back(b, of_b);
    return result;
}

bool routine_includes(struct bytes key, const struct readable *before, const struct readable *after)
{
    const enum readable_kind kind = (after ?: before)->kind;

    if (is_lease_or_event(resource_of(key)))
        return kind != READABLE_OTHER && kind != READABLE_JSON;
    return before != NULL && after != NULL && before->kind == READABLE_OBJECT && kind == READABLE_OBJECT &&
           differ_only_in_status(before->tree, after->tree);
}

bool routine_hides(const struct ctl *c, struct bytes prefix, const struct orlop_kv *before,
                   const struct orlop_kv *after)
{
    const struct bytes key = ctl_from((after ?: before)->key), resource = resource_of(key);
    struct arena arenas[2] = {0};
    struct readable a, b;
    bool hides;

    if (!difference_shows_fields(c) || prefix.len >= (size_t)(resource.data - key.data) + resource.len)
        return false;
    if (before != NULL)
        a = readable_shown(&arenas[0], key, ctl_from(before->value));
    if (after != NULL)
        b = readable_shown(&arenas[1], key, ctl_from(after->value));
    hides = routine_includes(key, before == NULL ? NULL : &a, after == NULL ? NULL : &b);
    arena_deinit(&arenas[0]);
    arena_deinit(&arenas[1]);
    return hides;
}

void routine_print_count(uint64_t count)
{
    if (count > 0)
        printf("Not shown: %" PRIu64
               " %s of Leases, Events or status alone. A prefix such as /registry/events/ shows them.\n",
               count, count == 1 ? "change" : "changes");
}
