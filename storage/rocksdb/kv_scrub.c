#include "storage/rocksdb/kv_scrub.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"
#include "storage/disk/dir_files.h"
#include "storage/rocksdb/kv_table_blocks.h"
#include "storage/rocksdb/kv_table_file.h"
#include "storage/rocksdb/rocksdb_private.h"

enum { STEP_BYTES = 240 << 10 /* below the size from which malloc() maps each block */ };

/* Moves to the first live file at or after the position. False: the pass has no more. */
static bool find_file(struct kv_scrub *s)
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(kv_rocksdb_self(s->tables)->db);
    uint64_t next = UINT64_MAX, last = 0;

    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        const uint64_t number = strtoull(rocksdb_livefiles_name(files, i) + strlen("/"), NULL, 10);

        last = max_u64(last, number);
        if (number >= s->at.file && number < next) {
            next = number;
            s->file_bytes = rocksdb_livefiles_size(files, i);
        }
    }
    rocksdb_livefiles_destroy(files);
    s->at = (struct kv_scrub_position){next, next == s->at.file ? min_u64(s->at.offset, s->file_bytes) : 0,
                                       s->at.last_file ?: last};
    return next <= s->at.last_file;
}

static err_t open_file(struct kv_scrub *s)
{
    const struct kv_dir_handle *dir = &kv_rocksdb_self(s->tables)->dir.own;
    char path[DIR_PATH_MAX], report[1];
    uint64_t bytes = 0;
    err_t err;

    snprintf(path, sizeof path, "%s/%06" PRIu64 ".sst", dir->location, s->at.file);
    err = s->disk->ops->open(s->disk, path, DISK_READ_ONLY | DISK_UNCACHED, &s->file);
    if (err == OK)
        err = s->disk->ops->size(s->disk, s->file, &bytes);
    if (err == OK)
        err = bytes < s->file_bytes ? ERR_CORRUPT : kv_table_blocks_open(s->disk, s->file, s->file_bytes, &s->blocks);
    if (err == OK && s->blocks == NULL) { /* the footer has no checksum */
        s->disk->ops->uncache(s->disk, s->file);
        snprintf(path, sizeof path, "%s/%06" PRIu64 ".sst", dir->path, s->at.file);
        err = kv_table_file_check(path, report, sizeof report) ?: ERR_VERSION;
    }
    return err;
}

void kv_scrub_close_file(struct kv_scrub *s)
{
    if (s->file != NULL)
        s->disk->ops->close(s->disk, s->file);
    kv_table_blocks_free(s->blocks);
    s->file = NULL;
    s->blocks = NULL;
}

static err_t verify_blocks(struct kv_scrub *s)
{
    const uint64_t at = s->at.offset;
    const size_t len = min_size(kv_table_blocks_next(s->blocks, at, STEP_BYTES), s->file_bytes - at);
    uint8_t *data = mem_alloc(len + 1);
    size_t got = 0;
    err_t err = s->disk->ops->read(s->disk, s->file, at, data, len, &got);

    if (err == OK && (got < len || !kv_table_blocks_good(s->blocks, at, bytes_of(data, len))))
        err = ERR_CORRUPT;
    mem_free(data);
    if (err != OK)
        return err;
    s->verified_bytes += len;
    s->at.offset += len;
    if (s->at.offset + KV_TABLE_FOOTER_BYTES >= s->file_bytes) {
        kv_scrub_close_file(s);
        s->at = (struct kv_scrub_position){s->at.file + 1, 0, s->at.last_file};
    }
    return OK;
}

/* A compaction may have replaced the file meanwhile. */
static err_t judge_failure(struct kv_scrub *s, err_t err)
{
    const uint64_t number = s->at.file;

    kv_scrub_close_file(s);
    if (!find_file(s) || s->at.file != number)
        return OK;
    return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
}

err_t kv_scrub_step(struct kv_scrub *s, bool *pass_ended)
{
    err_t err = OK;

    *pass_ended = s->file == NULL && !find_file(s);
    if (*pass_ended) {
        s->at = (struct kv_scrub_position){0};
        return OK;
    }
    if (s->file == NULL)
        err = open_file(s);
    if (err == OK)
        err = verify_blocks(s);
    return err == OK ? OK : judge_failure(s, err);
}
