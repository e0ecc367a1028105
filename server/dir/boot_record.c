#include "server/dir/boot_record.h"

#include <string.h>

#include "server/dir/wal_starts.h"
#include "storage/disk/dir_files.h"

#define RECORD_PATH WAL_STARTS_PATH "-boot" /* older releases accept names with this prefix */

enum { RECORD_BYTES = BOOT_ID_BYTES + 8 };

bool boot_record_differs(struct disk *d, struct boot_record *now)
{
    struct buf stored = {0};
    const err_t err = dir_file_read(d, RECORD_PATH, RECORD_BYTES, &stored);
    const bool is_same = err == OK && stored.len >= BOOT_ID_BYTES && memcmp(stored.data, now->id, BOOT_ID_BYTES) == 0;

    if (is_same && stored.len == RECORD_BYTES)
        now->offset_ms = (int64_t)be64_decode(stored.data + BOOT_ID_BYTES);
    buf_deinit(&stored);
    return err != ERR_NOT_FOUND && !is_same;
}

err_t boot_record_save(struct disk *d, const struct boot_record *r)
{
    uint8_t encoded[RECORD_BYTES];
    const struct bytes record = bytes_of(encoded, sizeof encoded);
    struct buf stored = {0};
    bool is_same;

    memcpy(encoded, r->id, BOOT_ID_BYTES);
    be64_encode(encoded + BOOT_ID_BYTES, (uint64_t)r->offset_ms);
    is_same = dir_file_read(d, RECORD_PATH, RECORD_BYTES, &stored) == OK && bytes_eq(buf_bytes(&stored), record);
    buf_deinit(&stored);
    return is_same ? OK : dir_file_write(d, RECORD_PATH, record);
}
