#include "cmd/orloputl/snapshot_input.h"

#include <assert.h>
#include <string.h>
#include <sys/stat.h>

#include "cmd/orloputl/k3s/zip.h"
#include "server/etcd/etcd_db_hash.h"

enum { START_BYTES = 512, STEP_BYTES = 4 << 20 };

static const struct format {
    size_t at;
    const char *magic, *what, *advice;
} formats[] = {
    {0, ZIP_MAGIC, "a zip archive", "extract the snapshot first, or use `orloputl import`"},
    {0, "\x1f\x8b\x08", "compressed with gzip", "unpack it first, with `gzip -dk`"},
    {0, "\x28\xb5\x2f\xfd", "compressed with zstd", "unpack it first, with `zstd -d`"},
    {0, "\xfd\x37zXZ", "compressed with xz", "unpack it first, with `xz -dk`"},
    {0, "BZh", "compressed with bzip2", "unpack it first, with `bzip2 -dk`"},
    {0, "\x04\x22\x4d\x18", "compressed with lz4", "unpack it first, with `lz4 -d`"},
    {257, "ustar", "a tar archive", "unpack it first, with `tar -xf`"},
    {0, "age-encryption.org/", "encrypted with age", "decrypt it first"},
    {0, "Salted__", "encrypted with OpenSSL", "decrypt it first"},
    {0, "SQLite format 3", "a SQLite database, not a snapshot", "convert it with `orloputl import`"},
};

err_t snapshot_input_check_format(struct utl *u, const char *path)
{
    char start[START_BYTES];
    struct stat st;
    FILE *file = stat(path, &st) == 0 && S_ISREG(st.st_mode) ? fopen(path, "rbe") : NULL;
    size_t len;

    if (file == NULL)
        return OK;
    len = fread(start, 1, sizeof start, file);
    fclose(file);
    for (const struct format *f = formats; f < formats + ARRAY_LEN(formats); f++) {
        const size_t magic_len = strlen(f->magic);

        assert(f->at + magic_len <= sizeof start);
        if (f->at + magic_len <= len && memcmp(start + f->at, f->magic, magic_len) == 0)
            return utl_fail(u, ERR_MALFORMED, "%s is %s: %s", path, f->what, f->advice);
    }
    return OK;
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
        utl_fail(u, err, "%s: %s", path, etcd_db_hash_report(h));
    etcd_db_hash_free(h);
    return err;
}

void snapshot_input_report_as(struct utl *u, const char *path, const char *source)
{
    char reason[sizeof u->task.report];

    if (strncmp(u->task.report, path, strlen(path)) != 0)
        return;
    snprintf(reason, sizeof reason, "%s", u->task.report + strlen(path));
    utl_fail(u, ERR_CORRUPT, "%s%s", source, reason);
}
