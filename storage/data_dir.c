#include "storage/data_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/close_on_fork.h"
#include "base/os/folders.h"
#include "base/os/shell.h"
#include "storage/disk/dir_files.h"
#include "storage/format/format_file.h"
#include "storage/wal/raft_log.h"
#include "storage/wal_starts.h"

#define DEFAULT_WAL  "member/wal"
#define LOG_DIR_PATH "member/orlop.log-dir"

enum { FILE_BYTES_MAX = 4096 };

struct data_dir {
    struct disk *disk;
    char *data_dir, *wal, *kv;
    int lock, log_lock; /* the second one only of a log that lies elsewhere */
    uint64_t incarnation;
    bool half_is_corrupt;
    char *report; /* of the caller, while opening */
};

__attribute__((format(printf, 3, 4))) static err_t refuse(struct data_dir *m, err_t err, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(m->report, DATA_DIR_REPORT_MAX, format, args);
    va_end(args);
    return err;
}

static err_t refuse_path(struct data_dir *m, err_t err, const char *action, const char *path)
{
    if (path[0] == '/')
        return refuse(m, err, "cannot %s %s: %s", action, path, err_text(err));
    return refuse(m, err, "cannot %s %s (under data directory %s): %s", action, path, m->data_dir, err_text(err));
}

/* --- directories and the lock --- */

static err_t make_data_dir(struct data_dir *m, struct logger *logger)
{
    struct stat st;
    char mode[8];
    err_t err = folders_make(m->data_dir, 0700);

    if (err == ERR_EXISTS && stat(m->data_dir, &st) == 0)
        return refuse(m, ERR_CONFIG, "data directory %s is not a directory", m->data_dir);
    if (err != OK || stat(m->data_dir, &st) != 0)
        return refuse(m, err_of_errno(errno), "cannot create data directory %s: %s", m->data_dir, strerror(errno));
    if ((st.st_mode & 0077) != 0) {
        snprintf(mode, sizeof mode, "%04o", st.st_mode & 07777u);
        log_warn(logger, "the data directory is accessible to other users; 0700 is recommended",
                 F_STR("data-dir", m->data_dir), F_STR("mode", mode));
    }
    m->disk = disk_posix_new(m->data_dir);
    if (m->disk == NULL)
        return refuse(m, err_of_errno(errno), "cannot open data directory %s: %s", m->data_dir, strerror(errno));
    return OK;
}

/* All of it is needed sooner or later, and then the member would have to stop. */
static err_t check_usable(struct data_dir *m, const char *path)
{
    char whole[DIR_PATH_MAX];
    err_t err = path[0] == '/' ? OK : dir_path(m->data_dir, path, whole);

    if (err != OK || faccessat(AT_FDCWD, path[0] == '/' ? path : whole, R_OK | W_OK | X_OK, AT_EACCESS) == 0)
        return err;
    return refuse(m, err_of_errno(errno), "cannot use directory %s: %s", path[0] == '/' ? path : whole,
                  strerror(errno));
}

static err_t make_dir(struct data_dir *m, const char *path)
{
    err_t err = m->disk->ops->mkdir(m->disk, path);

    if (err == OK)
        return check_usable(m, path);
    return refuse_path(m, err, "create directory", path);
}

static err_t make_wal_dir(struct data_dir *m)
{
    if (m->wal[0] == '/' && folders_make_above(m->wal, 0700) != OK)
        return refuse(m, err_of_errno(errno), "cannot create the parent directories of %s: %s", m->wal,
                      strerror(errno));
    return make_dir(m, m->wal);
}

static err_t sync_dir(struct data_dir *m, const char *path)
{
    err_t err = m->disk->ops->sync_dir(m->disk, path);

    if (err == OK)
        return OK;
    return refuse_path(m, err, "sync directory", path);
}

static err_t take_lock(struct data_dir *m)
{
    char path[DIR_PATH_MAX];

    snprintf(path, sizeof path, "%s/member/LOCK", m->data_dir);
    m->lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (m->lock < 0)
        return refuse(m, err_of_errno(errno), "cannot open %s: %s", path, strerror(errno));
    close_on_fork(m->lock);
    if (flock(m->lock, LOCK_EX | LOCK_NB) == 0)
        return OK;
    if (errno == EWOULDBLOCK)
        return refuse(m, ERR_LOCKED, "data directory %s is in use by another process (it holds the lock %s)",
                      m->data_dir, path);
    return refuse(m, err_of_errno(errno), "cannot lock %s: %s", path, strerror(errno));
}

/* --- small files --- */

/* ERR_NOT_FOUND without a word in the report. */
static err_t read_file(struct data_dir *m, const char *path, char out[FILE_BYTES_MAX])
{
    struct disk_file *f;
    size_t got = 0;
    err_t err = m->disk->ops->open(m->disk, path, DISK_READ_ONLY, &f);

    if (err == ERR_NOT_FOUND)
        return err;
    if (err == OK) {
        err = m->disk->ops->read(m->disk, f, 0, out, FILE_BYTES_MAX - 1, &got);
        m->disk->ops->close(m->disk, f);
    }
    if (err != OK)
        return refuse_path(m, err, "read", path);
    out[got] = 0;
    return OK;
}

/* The caller syncs the directory. */
static err_t write_file(struct data_dir *m, const char *path, const char *text)
{
    err_t err = dir_file_write(m->disk, path, bytes_str(text));

    if (err != OK)
        return refuse_path(m, err, "write", path);
    return OK;
}

static err_t exists(struct data_dir *m, const char *path, bool *out)
{
    const err_t err = dir_file_exists(m->disk, path, out);

    return err == OK ? OK : refuse_path(m, err, "open", path);
}

static err_t refuse_etcds_data(struct data_dir *m)
{
    struct arena arena = {0};
    const err_t err =
        refuse(m, ERR_CONFIG,
               "data directory %s holds an etcd database (member/snap/db). Convert it with `orloputl import %s "
               "--data-dir NEW-DIR` (add --from-wal-dir if etcd had --wal-dir), and start orlop on NEW-DIR without "
               "etcd's --wal-dir",
               m->data_dir, shell_word(&arena, m->data_dir));

    arena_deinit(&arena);
    return err;
}

/* --- whose directory is it --- */

/* In a directory of orlop, member/snap/db is left over from an attempt to start etcd there, and is ignored. */
static err_t refuse_etcd(struct data_dir *m)
{
    bool ours, db = false;
    err_t err = exists(m, FORMAT_FILE_PATH, &ours);

    if (err == OK && !ours)
        err = exists(m, "member/snap/db", &db);
    if (err == ERR_DENIED) /* those files need not be there: say which directory it is */
        (void)(check_usable(m, "member") != OK || check_usable(m, "member/snap") != OK);
    if (err != OK || !db)
        return err;
    return refuse_etcds_data(m);
}

static err_t write_format(struct data_dir *m)
{
    const err_t err = format_file_write(m->disk, (struct format_file){1, FORMAT_FILE_AUTO_UPGRADE});

    if (err != OK)
        return refuse(m, err, "cannot write " FORMAT_FILE_PATH " (under data directory %s): %s", m->data_dir,
                      err_text(err));
    return OK;
}

static err_t check_format(struct data_dir *m, bool *found)
{
    struct format_file f;
    const err_t err = format_file_read(m->disk, m->data_dir, m->report, DATA_DIR_REPORT_MAX, &f);

    *found = err == OK;
    return err == ERR_NOT_FOUND ? OK : err;
}

/* 0: no such file. */
static err_t read_incarnation(struct data_dir *m, const char *path, uint64_t *out)
{
    char text[FILE_BYTES_MAX];
    int end = -1;
    err_t err = read_file(m, path, text);

    *out = 0;
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    if (sscanf(text, "%16" SCNx64 "\n%n", out, &end) != 1 || end != 17 || text[end] != 0 || *out == 0)
        return refuse(m, ERR_CORRUPT, "%s (of data directory %s) does not contain a valid incarnation id", path,
                      m->data_dir);
    return OK;
}

static err_t write_incarnation(struct data_dir *m, const char *path)
{
    char text[32];

    snprintf(text, sizeof text, "%016" PRIx64 "\n", m->incarnation);
    return write_file(m, path, text);
}

/* Two lines: where the log lies, and where this directory was then. A copy of it has a log of its
 * own, or none. */
static void describe_log(const char *data_dir, const char *wal, char out[2 * DIR_PATH_MAX])
{
    char *here = realpath(data_dir, NULL);

    snprintf(out, 2 * DIR_PATH_MAX, "%s\n%s\n", wal, here != NULL ? here : data_dir);
    free(here);
}

/* No directory was named, and none of ours has a log: it may lie where it was the last time. */
static err_t find_log(struct data_dir *m, struct logger *logger)
{
    char noted[FILE_BYTES_MAX], path[FILE_BYTES_MAX], expected[2 * DIR_PATH_MAX], in_log[DIR_PATH_MAX];
    uint64_t here, there = 0;
    err_t err = m->wal[0] == '/' ? ERR_NOT_FOUND : read_incarnation(m, DEFAULT_WAL "/" INCARNATION_NAME, &here);

    if (err == OK && here == 0)
        err = read_file(m, LOG_DIR_PATH, noted);
    if (err != OK || here != 0)
        return err == ERR_NOT_FOUND ? OK : err;
    snprintf(path, sizeof path, "%.*s", (int)strcspn(noted, "\n"), noted);
    describe_log(m->data_dir, path, expected);
    if (path[0] == '/' && strcmp(noted, expected) == 0 && dir_path(path, INCARNATION_NAME, in_log) == OK)
        err = read_incarnation(m, in_log, &there);
    if (err != OK || there == 0)
        return err;
    log_warn(logger, "--wal-dir is not set; using the WAL directory of the last start", F_STR("wal-dir", path));
    mem_free(m->wal);
    m->wal = mem_strdup(path);
    return OK;
}

/* Copies of a data directory may name the same log. */
static err_t lock_log(struct data_dir *m)
{
    char path[DIR_PATH_MAX];
    err_t err = m->wal[0] == '/' ? dir_path(m->wal, INCARNATION_NAME, path) : OK;

    if (m->wal[0] != '/' || err != OK)
        return err;
    m->log_lock = open(path, O_RDWR | O_CLOEXEC);
    if (m->log_lock < 0)
        return refuse(m, err_of_errno(errno), "cannot open %s: %s", path, strerror(errno));
    close_on_fork(m->log_lock);
    if (flock(m->log_lock, LOCK_EX | LOCK_NB) == 0)
        return OK;
    if (errno != EWOULDBLOCK)
        return refuse(m, err_of_errno(errno), "cannot lock %s: %s", path, strerror(errno));
    return refuse(m, ERR_LOCKED, "the WAL in %s is in use by another process, whose data directory is not %s", m->wal,
                  m->data_dir);
}

static err_t note_log(struct data_dir *m)
{
    char before[FILE_BYTES_MAX], now[2 * DIR_PATH_MAX];
    err_t err = m->wal[0] == '/' ? read_file(m, LOG_DIR_PATH, before) : OK;

    if (m->wal[0] != '/' || (err != OK && err != ERR_NOT_FOUND))
        return err;
    describe_log(m->data_dir, m->wal, now);
    return err == OK && strcmp(before, now) == 0 ? OK : write_file(m, LOG_DIR_PATH, now);
}

static err_t new_incarnation(struct data_dir *m)
{
    char in_log[DIR_PATH_MAX];
    err_t err;

    snprintf(in_log, sizeof in_log, "%s/" INCARNATION_NAME, m->wal);
    do
        if (getrandom(&m->incarnation, sizeof m->incarnation, 0) != sizeof m->incarnation)
            return refuse(m, ERR_IO, "cannot get random numbers: %s", strerror(errno));
    while (m->incarnation == 0);
    err = m->disk->ops->unlink(m->disk, WAL_STARTS_PATH); /* it names a start on the previous WAL */
    if (err == OK || err == ERR_NOT_FOUND)
        err = write_incarnation(m, in_log);
    if (err == OK)
        err = sync_dir(m, m->wal);
    if (err == OK)
        err = note_log(m);
    if (err == OK)
        err = write_incarnation(m, "member/" INCARNATION_NAME);
    return err;
}

static err_t read_incarnations(struct data_dir *m, uint64_t *of_wal)
{
    char in_log[DIR_PATH_MAX];
    const err_t err = read_incarnation(m, "member/" INCARNATION_NAME, &m->incarnation);

    snprintf(in_log, sizeof in_log, "%s/" INCARNATION_NAME, m->wal);
    return err == OK ? read_incarnation(m, in_log, of_wal) : err;
}

static err_t check_starts(struct data_dir *m)
{
    bool fits;
    const err_t err = wal_starts_check(m->disk, m->wal, &fits);

    if (err != OK)
        return refuse(m, err, "cannot read " WAL_STARTS_NAME " in %s/member or in %s: %s", m->data_dir, m->wal,
                      err_text(err));
    if (fits)
        return OK;
    return refuse(
        m, ERR_CONFIG,
        "the WAL in %s is an outdated copy: it does not list the last start or stop of %s. Mount the disk of the WAL "
        "that was used then, or pass that as --wal-dir. If it is lost, remove the member and add it again, or restore "
        "a backup. To try this WAL anyway, without any writes that it lacks, delete " WAL_STARTS_PATH,
        m->wal, m->data_dir);
}

static err_t refuse_foreign(struct data_dir *m, uint64_t log)
{
    const uint64_t data = m->incarnation;

    if (data == 0 && log == 0)
        return refuse(
            m, ERR_CONFIG,
            "neither the data directory %s nor the WAL in %s has an incarnation id (the file " INCARNATION_NAME
            "); pass the directories this member had, with their disks mounted",
            m->data_dir, m->wal);
    if (data == 0 || log == 0)
        return refuse(
            m, ERR_CONFIG,
            "the WAL in %s and the data directory %s do not belong together: only %s has an incarnation id (the "
            "file " INCARNATION_NAME "); pass the directories this member had, with their disks mounted. A new "
            "--wal-dir must hold the files of the old WAL directory. If one of them is lost, remove the member and add "
            "it again; if it is the only member, move both away and restore a backup",
            m->wal, m->data_dir, data == 0 ? "the WAL" : "the data directory");
    return refuse(
        m, ERR_CONFIG,
        "the WAL in %s and the data directory %s do not belong together: their incarnation ids are %016" PRIx64
        " and %016" PRIx64
        "; pass the directories this member had, with their disks mounted, or remove the member and add it again",
        m->wal, m->data_dir, log, data);
}

/* Adds to a refusal where else the WAL may be. */
static void name_last_wal_dir(struct data_dir *m)
{
    const size_t len = strlen(m->report);
    struct buf noted = {0};

    if (dir_file_read(m->disk, LOG_DIR_PATH, FILE_BYTES_MAX, &noted) == OK) {
        buf_append_byte(&noted, 0);
        noted.data[strcspn((const char *)noted.data, "\n")] = 0;
        if (strcmp((const char *)noted.data, m->wal) != 0)
            snprintf(m->report + len, DATA_DIR_REPORT_MAX - len, ". The last --wal-dir was %s",
                     (const char *)noted.data);
    }
    buf_deinit(&noted);
}

/* ERR_CONFIG: the WAL, whose incarnation is `log`, is not the one that the data directory last had. */
static err_t check_pair(struct data_dir *m, uint64_t log)
{
    const err_t err = m->incarnation != 0 && m->incarnation == log ? check_starts(m) : refuse_foreign(m, log);

    if (err == ERR_CONFIG)
        name_last_wal_dir(m);
    return err;
}

/* The database of a young member is still empty on disk, so without its WAL the member would look new. */
static err_t check_never_started(struct data_dir *m)
{
    bool started;
    const err_t err = exists(m, WAL_STARTS_PATH, &started);

    if (err != OK || !started)
        return err;
    return refuse(
        m, ERR_CONFIG,
        "the WAL in %s is missing, but this member has run; put its .wal files back, or remove the whole data "
        "directory to start empty",
        m->wal);
}

static err_t check_incarnation(struct data_dir *m)
{
    uint64_t log;
    bool any_log = false;
    err_t err = read_incarnations(m, &log);

    if (err == OK)
        err = raft_log_exists(m->disk, m->wal, &any_log);
    if (err != OK)
        return err;
    if (m->incarnation == 0 && !any_log)
        return new_incarnation(m);
    err = check_pair(m, log);
    if (err == OK && !any_log)
        err = check_never_started(m);
    if (err != ERR_CONFIG || !m->half_is_corrupt)
        return err;
    err = log != 0 ? lock_log(m) : OK; /* a running member's WAL is never set aside */
    return err == OK ? ERR_CORRUPT : err;
}

/* --- open, close --- */

static err_t open_in_order(struct data_dir *m, struct logger *logger)
{
    static const char *const dirs[] = {"member", "member/snap", "member/kv"};
    bool known = false;
    err_t err = make_data_dir(m, logger);

    if (err == OK)
        err = refuse_etcd(m);
    for (size_t i = 0; err == OK && i < ARRAY_LEN(dirs); i++)
        err = make_dir(m, dirs[i]);
    if (err == OK)
        err = take_lock(m);
    if (err == OK)
        err = check_format(m, &known);
    if (err == OK)
        err = find_log(m, logger);
    if (err == OK)
        err = make_wal_dir(m);
    if (err == OK)
        err = check_incarnation(m);
    if (err == OK)
        err = lock_log(m);
    if (err == OK && !known)
        err = write_format(m);
    if (err == OK)
        err = sync_dir(m, "member");
    if (err == OK)
        err = sync_dir(m, ".");
    return err;
}

/* A path for the disk, whose root is not the working directory. */
static char *absolute(const char *path)
{
    char here[DIR_PATH_MAX], out[2 * DIR_PATH_MAX];

    if (path[0] == '/' || getcwd(here, sizeof here) == NULL)
        return mem_strdup(path);
    snprintf(out, sizeof out, "%s/%s", here, path);
    return mem_strdup(out);
}

err_t data_dir_open(const struct data_dir_options *o, char report[DATA_DIR_REPORT_MAX], struct data_dir **out)
{
    struct data_dir *m = mem_zalloc(sizeof *m);
    char kv[DIR_PATH_MAX];
    err_t err;

    report[0] = 0;
    m->lock = m->log_lock = -1;
    m->half_is_corrupt = o->half_is_corrupt;
    m->report = report;
    m->data_dir = absolute(o->data_dir);
    m->wal = o->wal_dir == NULL || o->wal_dir[0] == 0 ? mem_strdup(DEFAULT_WAL) : absolute(o->wal_dir);
    snprintf(kv, sizeof kv, "%s/member/kv", m->data_dir);
    m->kv = mem_strdup(kv);
    err = open_in_order(m, o->logger);
    m->report = NULL;
    if (err != OK) {
        if (report[0] == 0 && m->disk != NULL)
            disk_why(m->disk, report, DATA_DIR_REPORT_MAX);
        if (report[0] == 0)
            snprintf(report, DATA_DIR_REPORT_MAX, "cannot open data directory %s: %s", o->data_dir, err_text(err));
        data_dir_close(m);
        return err;
    }
    *out = m;
    return OK;
}

err_t data_dir_will_be(struct data_dir *m, const char *data_dir, const char *wal_dir, char report[DATA_DIR_REPORT_MAX])
{
    char *wal = absolute(wal_dir), note[2 * DIR_PATH_MAX];
    err_t err;

    describe_log(data_dir, wal, note);
    m->report = report;
    err = write_file(m, LOG_DIR_PATH, note);
    if (err == OK)
        err = sync_dir(m, "member");
    m->report = NULL;
    mem_free(wal);
    return err;
}

err_t data_dir_drop_incarnation(struct data_dir *m, char report[DATA_DIR_REPORT_MAX])
{
    err_t err = m->disk->ops->unlink(m->disk, "member/" INCARNATION_NAME);

    m->report = report;
    if (err != OK)
        refuse(m, err, "cannot remove %s/member/" INCARNATION_NAME ": %s", m->data_dir, err_text(err));
    else
        err = sync_dir(m, "member");
    m->report = NULL;
    return err;
}

err_t data_dir_find_log(const char *data_dir, char report[DATA_DIR_REPORT_MAX], char out[DATA_DIR_PATH_MAX])
{
    struct data_dir m = {.disk = disk_posix_new(data_dir), .report = report};
    err_t err = m.disk == NULL ? err_of_errno(errno) : OK;

    if (err != OK)
        return refuse(&m, err, "cannot open data directory %s: %s", data_dir, strerror(errno));
    m.data_dir = absolute(data_dir);
    m.wal = mem_strdup(DEFAULT_WAL);
    err = find_log(&m, NULL);
    if (err == OK)
        snprintf(out, DATA_DIR_PATH_MAX, "%s%s%s", m.wal[0] == '/' ? "" : data_dir, m.wal[0] == '/' ? "" : "/", m.wal);
    disk_destroy(m.disk);
    mem_free(m.data_dir);
    mem_free(m.wal);
    return err;
}

err_t data_dir_check_wal(const char *data_dir, const char *wal_dir, char report[DATA_DIR_REPORT_MAX])
{
    struct data_dir m = {.disk = disk_posix_new(data_dir), .report = report};
    uint64_t log;
    err_t err;

    if (m.disk == NULL)
        return refuse(&m, err_of_errno(errno), "cannot open data directory %s: %s", data_dir, strerror(errno));
    m.data_dir = absolute(data_dir);
    m.wal = absolute(wal_dir);
    err = read_incarnations(&m, &log);
    if (err == OK)
        err = check_pair(&m, log);
    disk_destroy(m.disk);
    mem_free(m.data_dir);
    mem_free(m.wal);
    return err;
}

err_t data_dir_record_use(struct data_dir *m, char report[DATA_DIR_REPORT_MAX])
{
    err_t err;

    m->report = report;
    err = note_log(m);
    if (err == OK && (err = wal_starts_add(m->disk, m->wal)) != OK)
        refuse(m, err, "cannot update " WAL_STARTS_NAME " in %s/member or in %s: %s", m->data_dir, m->wal,
               err_text(err));
    m->report = NULL;
    return err;
}

/* close() alone keeps the lock while a child of an embedding program has not yet started its own program. */
static void release_lock(int fd)
{
    if (fd < 0)
        return;
    flock(fd, LOCK_UN);
    close(fd);
}

void data_dir_close(struct data_dir *m)
{
    if (m == NULL)
        return;
    release_lock(m->log_lock);
    release_lock(m->lock);
    disk_destroy(m->disk);
    mem_free(m->data_dir);
    mem_free(m->wal);
    mem_free(m->kv);
    mem_free(m);
}

struct disk *data_dir_disk(struct data_dir *m)
{
    return m->disk;
}

const char *data_dir_wal(const struct data_dir *m)
{
    return m->wal;
}

const char *data_dir_snap(const struct data_dir *m)
{
    (void)m;
    return "member/snap";
}

const char *data_dir_kv(const struct data_dir *m)
{
    return m->kv;
}

uint64_t data_dir_incarnation(const struct data_dir *m)
{
    return m->incarnation;
}
