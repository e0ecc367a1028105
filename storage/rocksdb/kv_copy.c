#include "storage/rocksdb/kv_copy.h"

#include "storage/disk/dir_files.h"

static err_t copy_file(struct disk *d, const char *to, const char *name)
{
    char path[DIR_PATH_MAX];
    err_t err = dir_path(to, name, path);

    return err == OK ? dir_file_copy(d, name, path, UINT64_MAX) : err;
}

static bool is_table_file(const char *name)
{
    size_t len = strlen(name);

    return len > 4 && strcmp(name + len - 4, ".sst") == 0;
}

static err_t copy_tables(struct disk *d, const char *to)
{
    struct buf names = {0};
    err_t err = d->ops->list(d, ".", &names);

    for (size_t at = 0; err == OK && at < names.len; at += strlen((char *)names.data + at) + 1)
        if (is_table_file((char *)names.data + at))
            err = copy_file(d, to, (char *)names.data + at);
    buf_deinit(&names);
    return err;
}

err_t kv_copy_tables(struct disk *d, const char *to)
{
    char path[DIR_PATH_MAX];
    struct buf current = {0};
    err_t err = d->ops->mkdir(d, to);

    if (err == OK)
        err = dir_file_read(d, "CURRENT", 256, &current);
    if (err == OK && (current.len < 2 || current.data[current.len - 1] != '\n'))
        err = ERR_CORRUPT;
    if (err == OK) {
        current.data[current.len - 1] = 0;
        err = copy_file(d, to, (char *)current.data);
        current.data[current.len - 1] = '\n';
    }
    if (err == OK)
        err = copy_tables(d, to);
    if (err == OK)
        err = dir_path(to, "CURRENT", path);
    if (err == OK)
        err = dir_file_write(d, path, buf_bytes(&current));
    buf_deinit(&current);
    return err;
}
