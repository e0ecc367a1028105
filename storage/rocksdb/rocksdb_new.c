/* RocksDB takes longer to create a store than to open an existing one: it creates the column families one by one, and
 * verifies an options file each time. */
#include <errno.h>
#include <sys/stat.h>

#include "storage/disk/dir_files.h"
#include "storage/rocksdb/rocksdb_private.h"

/* What RocksDB 7.8 writes for an empty store with our families, a record on each line. */
static const char manifest[] =
    "V\371\270\370\034\000\001\001\032leveldb.BytewiseComparator"
    "\364\003\014Z\004\000\001\002\000\004\000"
    "\374,&\371\006\000\001\011\000\003\006\004\000"
    "St\035\227.\000\001\001\032leveldb.BytewiseComparator\002\004\003\006\004\000\310\001\001\311\001\006latest"
    "a\033\365\010/\000\001\001\032leveldb.BytewiseComparator\002\004\003\010\004\000\310\001\002\311\001\007history"
    "w\325\214\2503\000\001\001\032leveldb.BytewiseComparator\002\004\003\012\004\000\310\001\003\311\001\013key_"
    "history"
    "\010\235\234`,\000\001\001\032leveldb.BytewiseComparator\002\004\003\014\004\000\310\001\004\311\001\004meta";
static const struct bytes current = BYTES_LIT("MANIFEST-000005\n");

/* CURRENT is written last, once the manifest that it names is durable. */
static err_t write_files(struct disk *d)
{
    err_t err = dir_file_write(d, "MANIFEST-000005", bytes_of(manifest, sizeof manifest - 1));

    if (err == OK)
        err = dir_file_write(d, "CURRENT", current);
    return err == OK ? d->ops->sync_dir(d, ".") : err;
}

void kv_rocksdb_begin(const char *path)
{
    struct disk *d;
    struct buf there = {0};

    if (mkdir(path, 0700) != 0 && errno != EEXIST)
        return;
    d = disk_posix_new(path);
    if (dir_file_read(d, "CURRENT", DIR_PATH_MAX, &there) == ERR_NOT_FOUND)
        (void)!write_files(d);
    buf_deinit(&there);
    disk_destroy(d);
}
