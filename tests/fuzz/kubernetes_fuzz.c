/* The key or value of a Kubernetes object, which any client can write and orlopctl reads. Its title has no escape
 * character for the terminal, and an update with it is an object again. */
#include <assert.h>

#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/restore/undo/splice.h"
#include "cmd/orlopctl/restore/undo/update.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_update(struct arena *arena, struct bytes earlier, struct bytes live)
{
    const struct object_name name = {.resource = BYTES_LIT("pods")};
    const struct update update = update_make(arena, (struct update_request){&name, earlier, live, false});
    struct splice s;

    assert(!update.is_decoded || splice_open(&s, arena, update.value));
    assert(!update.is_decoded || !bytes_eq(earlier, live) || !update.differs);
}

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
    check_update(&arena, input, input);
    check_update(&arena, input, BYTES_LIT("{\"metadata\":{\"generation\":1},\"spec\":{\"nodeName\":\"n\"}}"));
    (void)object_addresses(&arena, input);
    buf_deinit(&out);
    arena_deinit(&arena);
    return 0;
}
