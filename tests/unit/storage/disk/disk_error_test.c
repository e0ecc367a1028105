/* What the system refuses, and what comes of it: an error with a name, and a sentence with the
 * file. */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/etcd/bbolt.h"
#include "storage/disk/dir_files.h"
#include "storage/wal/raft_log.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/unit/support/leak_check.h"

TestSuite(disk_error, .fini = leak_check);

/* In place of the system's own. */
static int sync_error;

int fdatasync(int fd)
{
    (void)fd;
    errno = sync_error;
    return sync_error == 0 ? 0 : -1;
}

struct place {
    char root[32];
    struct disk *disk;
};

static struct place place_new(void)
{
    struct place p = {.root = "/tmp/orlop-disk-XXXXXX"};

    temp_dir_make(p.root);
    p.disk = disk_posix_new(p.root);
    cr_assert_not_null(p.disk);
    return p;
}

static void place_remove(struct place *p)
{
    disk_destroy(p->disk);
    temp_dir_remove(p->root);
}

static void expect_why(struct place *p, err_t want, const char *file, const char *words)
{
    char why[512];

    cr_expect_eq(disk_why(p->disk, why, sizeof why), want, "%s", why);
    cr_expect(strstr(why, p->root) != NULL && strstr(why, file) != NULL && strstr(why, words) != NULL, "%s", why);
}

Test(disk_error, what_is_no_file_is_said_to_be_none)
{
    struct place p = place_new();
    char path[64], report[256];
    struct bbolt_reader *r;
    struct disk_file *f;

    cr_expect_eq(disk_why(p.disk, report, sizeof report), OK);
    cr_expect_eq(p.disk->ops->open(p.disk, "missing", DISK_READ_ONLY, &f), ERR_NOT_FOUND);
    cr_expect_eq(disk_why(p.disk, report, sizeof report), OK, "that is an answer, no failure");

    cr_assert_eq(p.disk->ops->mkdir(p.disk, "folder"), OK);
    cr_expect_eq(p.disk->ops->open(p.disk, "folder", DISK_READ_ONLY, &f), ERR_IS_DIRECTORY);
    expect_why(&p, ERR_IS_DIRECTORY, "folder", "Is a directory");
    snprintf(path, sizeof path, "%s/pipe", p.root);
    cr_assert_eq(mkfifo(path, 0600), 0);
    cr_expect_eq(p.disk->ops->open(p.disk, "pipe", DISK_READ_ONLY, &f), ERR_NOT_REGULAR, "and it did not wait");
    expect_why(&p, ERR_NOT_REGULAR, "pipe", "not a regular file");
    cr_expect_eq(p.disk->ops->mkdir(p.disk, "pipe/x"), ERR_NOT_DIRECTORY);

    cr_expect_eq(bbolt_open(p.disk, "folder", report, sizeof report, &r), ERR_IS_DIRECTORY);
    cr_expect_str_eq(report, "folder: it cannot be opened: is a directory");
    place_remove(&p);
}

Test(disk_error, a_file_of_somebody_else_is_not_damaged)
{
    struct place p = place_new();
    struct disk_file *f;

    cr_assert_eq(dir_file_write(p.disk, "secret", BYTES_LIT("x")), OK);
    cr_assert_eq(chmod(p.root, 0755), 0);
    cr_assert(getuid() != 0 || seteuid(65534) == 0);
    if (getuid() != 0) {
        char path[64];

        snprintf(path, sizeof path, "%s/secret", p.root);
        cr_assert_eq(chmod(path, 0), 0);
    }
    cr_expect_eq(p.disk->ops->open(p.disk, "secret", DISK_READ_ONLY, &f), ERR_DENIED);
    expect_why(&p, ERR_DENIED, "secret", "Permission denied");
    cr_assert(getuid() != 0 || seteuid(0) == 0);
    place_remove(&p);
}

static const struct {
    int number;
    err_t want;
    const char *words;
} syncs[] = {{ENOSPC, ERR_NO_SPACE_LATE, "No space left on device"},
             {EDQUOT, ERR_NO_SPACE_LATE, "Disk quota exceeded"},
             {EIO, ERR_IO, "Input/output error"}};

/* No retry can tell what is on the platter; but who reads why must not replace a good disk. */
Test(disk_error, a_failed_sync_ends_the_log_and_names_its_cause)
{
    for (size_t i = 0; i < ARRAY_LEN(syncs); i++) {
        struct place p = place_new();
        struct raft_log_options o = {.disk = p.disk, .dir = "wal", .member_id = 1, .cluster_id = 2};
        struct raft_log_write w = {.state = {1, 1, 0}, .number = 1, .sync = true};
        struct raft_log *log;

        cr_assert_eq(raft_log_create(&o, &log), OK);
        sync_error = syncs[i].number;
        cr_expect_eq(raft_log_append(log, &w), syncs[i].want, "%s", syncs[i].words);
        expect_why(&p, syncs[i].want, "wal/0000000000000000-0000000000000000.wal", syncs[i].words);
        sync_error = 0;
        cr_expect_neq(raft_log_append(log, &w), OK, "for good");
        raft_log_close(log);
        place_remove(&p);
    }
}

/* A file that is written anew can be tried again. */
Test(disk_error, a_small_file_survives_a_quota)
{
    struct place p = place_new();
    struct buf text = {0};

    cr_assert_eq(dir_file_write(p.disk, "f", BYTES_LIT("old")), OK);
    sync_error = EDQUOT;
    cr_expect_eq(dir_file_write(p.disk, "f", BYTES_LIT("new")), ERR_NO_SPACE);
    sync_error = 0;
    cr_assert_eq(dir_file_read(p.disk, "f", 100, &text), OK);
    cr_expect(bytes_eq(buf_bytes(&text), BYTES_LIT("old")));
    buf_clear(&text);
    cr_assert_eq(dir_file_write(p.disk, "f", BYTES_LIT("new")), OK);
    cr_assert_eq(dir_file_read(p.disk, "f", 100, &text), OK);
    cr_expect(bytes_eq(buf_bytes(&text), BYTES_LIT("new")));
    buf_deinit(&text);
    place_remove(&p);
}
