/* The input as a key file, as an object in the target, and as a change to an encrypted object. With a key, nothing
 * but the original content may ever be returned. */
#include <stdlib.h>

#include "server/backup/cipher.h"
#include "tests/unit/support/backup_target_memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void expect(bool condition)
{
    if (!condition)
        abort();
}

static void read_key_file(struct bytes in)
{
    struct backup_keys *keys = NULL;
    char report[256];

    if (backup_keys_parse(in, report, sizeof report, &keys) == OK)
        expect(keys->count > 0 && backup_keys_find(keys, keys->all[0].id) == keys->all);
    backup_keys_free(keys);
}

static void read_objects(struct bytes in)
{
    static const struct backup_keys keys = {.encrypts = true, .count = 1, .all = {{.id = 1}}};
    struct memory_target *memory = memory_target_new();
    struct backup_target *t = target_encrypted_new(&memory->base, &keys);
    struct buf got = {0}, *stored = &memory->objects[0].content;

    expect(backup_target_put_bytes(t, "a", in) == OK);
    expect(backup_target_get_bytes(t, "a", SIZE_MAX, &got) == OK && bytes_eq(buf_bytes(&got), in));
    if (in.len >= 5 && in.data[4] != 0) {
        stored->data[be32_decode(in.data) % stored->len] ^= in.data[4];
        expect(backup_target_get_bytes(t, "a", SIZE_MAX, &got) != OK);
    }
    buf_clear(stored);
    buf_append_bytes(stored, in);
    expect(backup_target_get_bytes(t, "a", SIZE_MAX, &got) != OK && got.len == 0);
    buf_deinit(&got);
    backup_target_close(t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_key_file(bytes_of(data, size));
    read_objects(bytes_of(data, size));
    return 0;
}
