/* Two versions of a stored value, which any client can write and orlopctl shows. SEPARATOR parts them; without it the
 * value is compared with itself. Every view is printable, and a whole object is JSON that reads back unchanged. */
#include <assert.h>

#include "base/encoding/printable.h"
#include "cmd/orlopctl/objects/compare.h"
#include "cmd/orlopctl/objects/readable.h"
#include "cmd/orlopctl/print/object_view.h"

#define SEPARATOR "\n--\n"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_whole(struct bytes value)
{
    struct arena arena = {0}, again_arena = {0};
    const struct readable r = readable_whole(&arena, value);
    struct buf json = {0};

    assert(r.tree != NULL || r.flaw != NULL);
    if (r.flaw == NULL) {
        const struct tree *again;

        tree_write(&json, r.tree);
        again = tree_parse(&again_arena, buf_bytes(&json), TREE_DEPTH_MAX);
        assert(again != NULL || again_arena.bytes > TREE_BYTES_MAX);
        assert(again == NULL || compare_trees(r.tree, again, NULL, NULL) == 0);
    }
    buf_deinit(&json);
    arena_deinit(&again_arena);
    arena_deinit(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *separator = size == 0 ? NULL : memmem(data, size, SEPARATOR, strlen(SEPARATOR));
    struct object_change change = {.before = {data, size}, .after = {data, size}};
    struct buf out = {0};

    if (separator != NULL) {
        change.before.len = (size_t)(separator - data);
        change.after = bytes_of(separator + strlen(SEPARATOR), size - change.before.len - strlen(SEPARATOR));
    }
    check_whole(change.before);
    object_view_whole(&out, change.key, change.before);
    object_view_title(&out, change.key, change.after);
    object_view_change(&out, change);
    object_view_change_json(&out, change);
    assert(printable_is(buf_bytes(&out), "\n"));
    buf_deinit(&out);
    return 0;
}
