/* The manifest of a snapshot from another member: whatever is accepted keeps its caps, and says the
 * same when it is passed on. The checksum is put right here, or nothing would ever come past it. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "storage/snapshot/kv_snapshot.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const struct kv_manifest *m)
{
    struct buf first = {0}, second = {0};
    struct kv_manifest again;
    err_t err;

    assert(m->file_count > 0 && m->file_count <= KV_FILES_MAX);
    assert(kv_manifest_bytes(m) <= KV_SNAPSHOT_BYTES_MAX);
    for (size_t i = 0; i < m->file_count; i++) {
        assert(m->files[i].name[0] != 0 && m->files[i].name[0] != '.');
        assert(strpbrk(m->files[i].name, "/\\\n") == NULL);
        if (i > 0)
            assert(strcmp(m->files[i - 1].name, m->files[i].name) < 0);
    }
    kv_manifest_encode(m, &first);
    err = kv_manifest_decode(buf_bytes(&first), &again);
    assert(err == OK);
    kv_manifest_encode(&again, &second);
    assert(bytes_eq(buf_bytes(&first), buf_bytes(&second)));
    kv_manifest_deinit(&again);
    buf_deinit(&first);
    buf_deinit(&second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kv_manifest m;
    struct buf in = {0};
    uint8_t sha256[KV_SHA256_BYTES];

    digest_sha256(bytes_of(data, size), sha256);
    buf_append(&in, data, size);
    buf_append(&in, sha256, sizeof sha256);
    if (kv_manifest_decode(buf_bytes(&in), &m) == OK) {
        check(&m);
        kv_manifest_deinit(&m);
    }
    buf_deinit(&in);
    return 0;
}
