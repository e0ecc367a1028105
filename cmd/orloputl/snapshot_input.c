#include "cmd/orloputl/snapshot_input.h"

#include <sys/stat.h>

#include "base/encoding/text.h"
#include "base/os/scratch_dir.h"
#include "base/os/shell.h"
#include "cmd/orloputl/k3s/zip.h"
#include "server/etcd/etcd_db_hash.h"
#include "storage/disk/disk_posix.h"

enum { STEP_BYTES = 4 << 20 };

static err_t extract(struct utl *u, struct snapshot_input *in)
{
    err_t err = output_file_begin(u, text_printf(&u->task.arena, "%s.db", utl_scratch_path(u)), &in->extracted);

    task_progress_begin(&u->task, "extracting");
    if (err == OK)
        err = zip_extract(u, in->path, in->extracted.fd);
    task_progress_end(&u->task);
    if (err == OK)
        disk_posix_show_as(in->disk, in->extracted.part, in->path);
    if (err != ERR_NO_SPACE && in->extracted.part != NULL)
        return err;
    return utl_fail(u, err, "cannot extract %s in %s: %s. TMPDIR selects another directory", in->path, scratch_dir(),
                    err_text(err));
}

err_t snapshot_input_open(struct utl *u, const char *given, struct snapshot_input *out)
{
    struct data_source source;
    const err_t err = utl_find_source(u, given, &source);

    *out = (struct snapshot_input){.path = given, .disk = disk_posix_new(".")};
    if (err != OK)
        return err;
    if (data_source_is_directory(&source))
        return utl_fail(u, ERR_IS_DIRECTORY,
                        "%s is a directory. To make a snapshot file of it, run `orloputl export --data-dir %s FILE`",
                        given, shell_word(&u->task.arena, given));
    return source.kind == DATA_SOURCE_ZIPPED ? extract(u, out) : OK;
}

void snapshot_input_close(struct snapshot_input *in)
{
    disk_destroy(in->disk);
    output_file_deinit(&in->extracted);
}

/* etcd's database consists of whole pages, which are multiples of 512 bytes. */
bool snapshot_input_has_hash(const struct snapshot_input *in)
{
    struct stat status;

    return stat(in->extracted.part ?: in->path, &status) != 0 || status.st_size % 512 != 0;
}

err_t snapshot_input_check_hash(struct utl *u, struct disk *d, const char *path)
{
    struct etcd_db_hash *h;
    uint64_t done, total;
    bool more = true;
    err_t err = etcd_db_hash_new(d, path, &h);

    task_progress_begin(&u->task, "hashing");
    while (err == OK && more) {
        err = etcd_db_hash_step(h, STEP_BYTES, &more);
        etcd_db_hash_progress(h, &done, &total);
        if (err == OK && (err = task_progress(&u->task, done, total)) != OK)
            break;
    }
    task_progress_end(&u->task);
    if (err != OK && err != ERR_STOPPED)
        (void)utl_fail(u, err, "%s: %s", path, etcd_db_hash_report(h));
    etcd_db_hash_free(h);
    return err;
}
