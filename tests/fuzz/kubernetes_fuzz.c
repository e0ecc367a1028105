/* The key or value of a Kubernetes object, which any client can write and orlopctl reads. Its title has no escape
 * character for the terminal. */
#include <assert.h>

#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/restore/undo/object.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = {data, size};
    const struct object_name name = object_name_of(BYTES_LIT("/registry/"), input);
    struct arena arena = {0};
    const struct object_meta meta = object_meta_of(&arena, input);
    struct buf out = {0};

    assert(name.resource.len + name.space.len + name.name.len <= size);
    assert(meta.readable || meta.owner_count == 0);
    if (kubernetes_is_object(input)) {
        kubernetes_title(&out, input);
        kubernetes_json(&out, input, true);
        assert(memchr(out.data, '\033', out.len) == NULL);
    }
    buf_deinit(&out);
    arena_deinit(&arena);
    return 0;
}
