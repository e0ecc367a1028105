#include "server/dir/boot_record.h"

#include "server/dir/wal_starts.h"
#include "storage/disk/dir_files.h"

#define RECORD_PATH WAL_STARTS_PATH "-boot" /* older releases accept names with this prefix */

/* ERR_NOT_FOUND: there is no record. */
static err_t compare(struct disk *d, struct bytes boot_id, bool *is_same)
{
    struct buf record = {0};
    const err_t err = dir_file_read(d, RECORD_PATH, boot_id.len, &record);

    *is_same = err == OK && bytes_eq(buf_bytes(&record), boot_id);
    buf_deinit(&record);
    return err;
}

bool boot_record_differs(struct disk *d, struct bytes boot_id)
{
    bool is_same;

    return compare(d, boot_id, &is_same) != ERR_NOT_FOUND && !is_same;
}

err_t boot_record_save(struct disk *d, struct bytes boot_id)
{
    bool is_same;

    return compare(d, boot_id, &is_same) == OK && is_same ? OK : dir_file_write(d, RECORD_PATH, boot_id);
}
