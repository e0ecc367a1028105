/* The objects of a witness, one per line, in the order in which they are read: an address, then a record. */
#include <assert.h>

#include "server/witness/store.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct objects {
    struct backup_target target;
    struct bytes rest;
};

static err_t get(struct backup_target *t, const char *name, err_t (*take)(void *ctx, struct bytes part), void *ctx)
{
    struct objects *o = (struct objects *)t;
    const struct bytes all = o->rest;
    const uint8_t *end = memchr(all.data, '\n', all.len);
    const size_t len = end == NULL ? all.len : (size_t)(end + 1 - all.data);

    assert(bytes_start_with(bytes_str(name), BYTES_LIT("witness/")));
    o->rest = bytes_of(all.data + len, all.len - len);
    return len == 0 ? ERR_NOT_FOUND : take(ctx, bytes_of(all.data, len));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct backup_target_ops ops = {.get = get};
    struct objects objects = {{.ops = &ops}, {data, size}};
    char first[BACKUP_NAME_MAX + 1] = "";
    const err_t err = witness_store_find(&objects.target, "http://member.invalid:2380", first);

    assert((err == OK) == (first[0] != '\0'));
    return 0;
}
