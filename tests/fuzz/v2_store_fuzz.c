/* etcd 3.5's v2 store: the first line is the JSON of a .snap file, whose checksum is added here. WAL entries follow, as
 * protobuf fields whose number gives their type. */
#include <assert.h>

#include "base/crc32c.h"
#include "proto/wire.h"
#include "server/etcd/v2_store.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_listed(void *ctx, uint64_t id)
{
    (void)ctx;
    return id % 2 == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = memchr(data, '\n', size);
    const size_t len = end == NULL ? size : (size_t)(end + 1 - data);
    struct bytes rest = {data + len, size - len};
    struct buf snapshot = {0}, file = {0};
    struct v2_store store = {0};
    struct wire_field field;
    const char *why;
    err_t err;

    wire_append_bytes(&snapshot, WIRE_TAG(1), bytes_of(data, len));
    wire_append_uint(&file, 1, crc32c_update(0, snapshot.data, snapshot.len));
    wire_append_bytes(&file, WIRE_TAG(2), buf_bytes(&snapshot));
    err = v2_store_load(&store, buf_bytes(&file), &(struct raft_conf){.voters = {1}, .voter_count = 1});
    while (err == OK && wire_read_field(&rest, &field, &why) == OK && field.kind == WIRE_BYTES) {
        const struct raft_log_entry entry = {
            .term = 1, .index = 1, .type = (uint32_t)(field.number % 3), .data = field.bytes};

        if (v2_store_is_client_request(&entry))
            v2_store_note_client_write(&store, &entry);
        if (v2_store_concerns(&entry))
            err = v2_store_apply(&store, &entry, is_listed, NULL);
    }
    assert(err == OK || err == ERR_CORRUPT);
    v2_store_deinit(&store);
    buf_deinit(&snapshot);
    buf_deinit(&file);
    return 0;
}
