#include "server/backup/memory.h"

#include "server/backup/notes.h"
#include "storage/disk/dir_files.h"

#define MEMORY_DIR  "member"
#define MEMORY_FILE MEMORY_DIR "/orlop.backup"
enum { FORMAT = 1, FILE_BYTES = 32 };

err_t backup_memory_load(struct disk *disk, const char *target_url, struct backup_memory *m)
{
    struct buf file = {0};
    err_t err = dir_file_read(disk, MEMORY_FILE, FILE_BYTES, &file);

    *m = (struct backup_memory){.target = backup_token_hash(target_url)};
    if (err == OK && (file.len != FILE_BYTES || be64_decode(file.data) != FORMAT))
        err = ERR_CORRUPT;
    if (err == OK && be64_decode(file.data + 8) == m->target) {
        m->writer = be64_decode(file.data + 16);
        m->on_other_disk = be64_decode(file.data + 24);
    }
    buf_deinit(&file);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t backup_memory_save(struct disk *disk, const struct backup_memory *m)
{
    uint8_t file[FILE_BYTES];
    err_t err;

    be64_encode(file, FORMAT);
    be64_encode(file + 8, m->target);
    be64_encode(file + 16, m->writer);
    be64_encode(file + 24, m->on_other_disk);
    err = dir_file_write(disk, MEMORY_FILE, bytes_of(file, sizeof file));
    return err == OK ? disk->ops->sync_dir(disk, MEMORY_DIR) : err;
}
