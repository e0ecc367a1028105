#include "server/dir/data_dir.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/close_on_fork.h"
#include "base/os/folders.h"
#include "base/os/shared_access.h"
#include "base/os/whole_file.h"
#include "server/dir/legacy.h"
#include "server/dir/replace.h"
#include "server/dir/stamp.h"
#include "server/dir/wal_starts.h"
#include "server/dir/whereabouts.h"
#include "storage/disk/disk_posix.h"
#include "storage/format/format_file.h"

enum lock { LOCK_OF_DIR, LOCK_OF_MEMBER, LOCK_OF_WAL, LOCK_COUNT };

struct data_dir {
    struct disk *disk;
    char path[DIR_PATH_MAX], wal_dir[DIR_PATH_MAX]; /* the options, as dir_classify() takes them */
    char name[DIR_PATH_MAX];
    const char *denied_advice;
    size_t path_existed, wal_existed; /* for folders_unmake() */
    bool read_only, is_member, is_kept, is_staged;
    int locks[LOCK_COUNT];
    struct dir_state state;
};

__attribute__((format(printf, 3, 4))) static err_t fail(char *report, err_t err, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(report, DIR_REPORT_MAX, format, args);
    va_end(args);
    return err;
}

static err_t fail_errno(const struct data_dir *m, char *report, const char *action, const char *path)
{
    const int number = errno;
    const err_t err = err_of_errno(number);
    char name[DIR_PATH_MAX];

    return fail(report, err, "cannot %s %s: %s%s", action, disk_posix_name(m->disk, path, name), strerror(number),
                err == ERR_DENIED ? m->denied_advice : "");
}

static err_t fail_to_create(char *report, const char *path)
{
    const err_t err = err_of_errno(errno);

    if (errno == EEXIST)
        return fail(report, err, "cannot create data directory %s: a link in that path leads nowhere; mount its disk",
                    path);
    return fail(report, err, "cannot create data directory %s: %s%s", path, strerror(errno),
                err == ERR_DENIED ? "; mount its disk, or create it for the user that runs orlop (mkdir, chown)" : "");
}

/* For the result of calls on the disk, which knows the file. */
static err_t explain(const struct data_dir *m, err_t err, const char *action, char *report)
{
    char why[DIR_REPORT_MAX / 2];

    if (err == OK)
        return OK;
    return fail(report, err, "cannot %s data directory %s: %s%s", action, m->name,
                disk_why(m->disk, why, sizeof why) == err ? why : err_text(err),
                err == ERR_DENIED ? m->denied_advice : "");
}

/* "" if the WAL moves with `member`. */
static const char *separate_wal(const struct data_dir *m)
{
    const size_t len = strlen(m->path);
    const char *wal = m->state.wal;

    return wal[0] != '/' || (strncmp(wal, m->path, len) == 0 && strncmp(wal + len, "/member/", 8) == 0) ? "" : wal;
}

/* --- locks --- */

/* close() alone keeps the lock while a child of an embedding program has not yet started its own program. */
static void unlock(struct data_dir *m, enum lock lock)
{
    if (m->locks[lock] < 0)
        return;
    flock(m->locks[lock], LOCK_UN);
    close(m->locks[lock]);
    m->locks[lock] = -1;
}

/* A missing file needs no lock. */
static err_t take_lock(struct data_dir *m, enum lock lock, const char *dir, const char *name, char *report)
{
    char path[DIR_PATH_MAX];
    int *fd = &m->locks[lock];
    struct disk_at at;
    err_t err;

    if (*fd >= 0 || dir_path(dir, name, path) != OK)
        return OK;
    at = disk_posix_at(m->disk, path);
    *fd = openat(at.dir, at.name, (lock == LOCK_OF_DIR || m->read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC | O_NONBLOCK);
    if (*fd < 0)
        return errno == ENOENT ? OK : fail_errno(m, report, "open", path);
    close_on_fork(*fd);
    if (flock(*fd, (m->read_only ? LOCK_SH : LOCK_EX) | LOCK_NB) == 0)
        return OK;
    err = errno != EWOULDBLOCK ? fail_errno(m, report, "lock", path)
                               : fail(report, ERR_LOCKED, "%s %s is in use by another process: stop that first",
                                      lock == LOCK_OF_WAL ? "the WAL in" : "data directory", dir);
    unlock(m, lock);
    return err;
}

/* --- pins --- */

/* A directory that is missing is pinned once it is created, and other errors show when it is read. */
static void pin(struct data_dir *m, const char *path)
{
    if (path[0] != '\0')
        (void)disk_posix_pin(m->disk, path, m->disk);
}

/* Before `member` is renamed, or after an operator has removed it. */
static void unpin_member(struct data_dir *m)
{
    disk_posix_unpin(m->disk, "member");
}

/* For a member that is not running. If its files are gone, it continues as a new process would. */
static err_t check_whereabouts(struct data_dir *m, char *report)
{
    char why[DIR_REPORT_MAX];

    if (!m->is_staged && data_dir_check_paths(m, why) == ERR_EXISTS)
        return fail(report, ERR_CONFIG, "%s", why);
    if (whereabouts_has_left(m->disk, "member")) {
        unpin_member(m);
        unlock(m, LOCK_OF_MEMBER);
    }
    return OK;
}

void data_dir_pin_database(struct data_dir *m)
{
    pin(m, DIR_KV_PATH);
}

void data_dir_unpin_database(struct data_dir *m)
{
    disk_posix_unpin(m->disk, DIR_KV_PATH);
}

err_t data_dir_check_present(const struct data_dir *m, char *report, size_t report_size)
{
    return whereabouts_check_files(m->disk, &m->state, report, report_size);
}

err_t data_dir_check_paths(const struct data_dir *m, char report[DIR_REPORT_MAX])
{
    return whereabouts_check_paths(m->disk, m->state.wal, report, DIR_REPORT_MAX);
}

/* --- the state --- */

static err_t classify(struct data_dir *m, char *report)
{
    char last_wal[DIR_PATH_MAX];
    err_t err;

    memcpy(last_wal, m->state.wal, sizeof last_wal);
    pin(m, "member");
    pin(m, m->wal_dir);
    err = take_lock(m, LOCK_OF_MEMBER, m->path, DIR_LOCK_PATH, report);
    if (err == OK)
        err = explain(m, dir_classify(m->disk, m->path, m->wal_dir, &m->state), "read", report);
    if (err != OK)
        return err;
    m->state.is_kept = m->is_kept;
    if (m->is_member && m->state.kind == DIR_INSIDE_MEMBER)
        m->state.kind = m->state.has_wal ? DIR_MEMBER : DIR_EMPTY;
    if (last_wal[0] != '\0' && strcmp(last_wal, m->state.wal) != 0)
        disk_posix_unpin(m->disk, last_wal);
    pin(m, m->state.wal);
    return m->state.wal[0] == '/' ? take_lock(m, LOCK_OF_WAL, m->state.wal, DIR_INCARNATION_NAME, report) : OK;
}

err_t data_dir_classify(struct data_dir *m, char report[DIR_REPORT_MAX])
{
    return check_whereabouts(m, report) ?: classify(m, report);
}

/* After the files that were locked may have been replaced. */
static err_t lock_again(struct data_dir *m, char *report)
{
    unlock(m, LOCK_OF_MEMBER);
    unlock(m, LOCK_OF_WAL);
    return classify(m, report);
}

/* --- open, close --- */

/* The disk's root is not the working directory. */
static void make_absolute(const char *path, char out[DIR_PATH_MAX])
{
    char here[DIR_PATH_MAX];

    if (path[0] == '/' || getcwd(here, sizeof here) == NULL || dir_path(here, path, out) != OK)
        snprintf(out, DIR_PATH_MAX, "%s", path);
    for (size_t len = strlen(out); len > 1 && out[len - 1] == '/'; len--)
        out[len - 1] = '\0';
}

static void set_wal_dir(struct data_dir *m, const char *wal_dir)
{
    const size_t suffix = strlen("/" DIR_WAL_PATH);
    char parent[DIR_PATH_MAX];
    size_t len;

    make_absolute(wal_dir, m->wal_dir);
    len = strlen(m->wal_dir);
    m->wal_existed = folders_existing_length(m->wal_dir);
    snprintf(parent, sizeof parent, "%.*s", (int)(len > suffix ? len - suffix : 0), m->wal_dir);
    if (len > suffix && strcmp(m->wal_dir + len - suffix, "/" DIR_WAL_PATH) == 0 && folders_are_same(parent, m->path))
        strcpy(m->wal_dir, DIR_WAL_PATH);
}

static err_t open_root(struct data_dir *m, const struct data_dir_options *o, char *report)
{
    struct stat st;
    char mode[8];

    if (stat(m->path, &st) == 0 && !S_ISDIR(st.st_mode))
        return fail(report, ERR_CONFIG, "data directory %s is not a directory", m->path);
    if (o->create && folders_make(m->path, 0700) != OK)
        return fail_to_create(report, m->path);
    if (stat(m->path, &st) != 0 || (m->disk = disk_posix_new(m->path)) == NULL ||
        (m->is_member && !disk_posix_pin_root_as(m->disk, "member")))
        return fail_errno(m, report, "open data directory", m->name);
    if (m->is_kept)
        disk_posix_set_name(m->disk, "member", m->name);
    disk_posix_set_name(m->disk, m->path, m->name);
    snprintf(mode, sizeof mode, "%04o", st.st_mode & 07777u);
    if ((st.st_mode & 0077) != 0)
        log_warn(o->logger, "the data directory is accessible to other users; 0700 is recommended",
                 F_STR("data-dir", m->path), F_STR("mode", mode));
    return take_lock(m, LOCK_OF_DIR, m->path, ".", report);
}

static err_t open_paths(struct data_dir *m, const struct data_dir_options *o, char *report)
{
    err_t err;

    make_absolute(o->data_dir, m->path);
    snprintf(m->name, sizeof m->name, "%s", o->original.data_dir ?: m->path);
    m->path_existed = folders_existing_length(m->path);
    err = open_root(m, o, report);
    if (err == OK && o->original.data_dir != NULL)
        disk_posix_skip_syncs(m->disk);
    if (err == OK && o->wal_dir != NULL && o->wal_dir[0] != '\0')
        set_wal_dir(m, o->wal_dir);
    if (err == OK && m->wal_dir[0] == '/' && o->original.data_dir != NULL)
        disk_posix_set_name(m->disk, m->wal_dir, o->original.wal_dir);
    return err;
}

/* Through the disk of `outer`, because the paths may lead elsewhere by now. */
static err_t open_staging(struct data_dir *m, const struct data_dir *outer, char *report)
{
    const char *wal = outer->state.wal;
    char wal_name[DIR_PATH_MAX];
    err_t err = dir_path(outer->path, DIR_STAGING_PATH, m->path);

    if (err == OK && wal[0] == '/')
        err = separate_wal(outer)[0] == '\0' ? ERR_CONFIG : dir_path(wal, DIR_WAL_STAGING_NAME, m->wal_dir);
    if (err != OK)
        return fail(report, err, "cannot build a member in %s with its WAL in %s", outer->name, outer->state.wal_name);
    m->is_staged = true;
    disk_posix_name(outer->disk, m->path, m->name);
    m->disk = disk_posix_new_in(outer->disk, m->path);
    if (m->disk == NULL)
        return fail_errno(m, report, "open data directory", m->name);
    if (wal[0] == '/')
        disk_posix_set_name(m->disk, m->wal_dir, disk_posix_name(outer->disk, m->wal_dir, wal_name));
    disk_posix_set_name(m->disk, m->path, m->name);
    if (wal[0] == '/' && !disk_posix_pin(m->disk, m->wal_dir, outer->disk))
        return fail_errno(m, report, "open", m->wal_dir);
    return take_lock(m, LOCK_OF_DIR, m->path, ".", report);
}

static err_t recover(struct data_dir *m, struct logger *logger, char *report)
{
    bool completed = false;
    err_t err;

    unpin_member(m);
    err = legacy_settle(m->disk, m->state.wal);
    if (err == OK)
        err = replace_recover(m->disk, &completed);
    if (err == ERR_NOT_FOUND)
        return fail(report, err,
                    "cannot complete the interrupted replacement of %s/member: its staged files are missing. Mount "
                    "the disk of --wal-dir. If they are lost, delete " DIR_RETIRING_PATH " or " DIR_INSTALLING_PATH,
                    m->name);
    if (explain(m, err, "complete an interrupted operation in", report) != OK || (err = lock_again(m, report)) != OK)
        return err;
    if (completed)
        log_warn(logger, "completed an interrupted replacement of the member", F_STR("data-dir", m->path));
    if (completed && m->state.kind == DIR_MEMBER)
        strcpy(m->state.detail,
               " (an interrupted restore or import has now been completed there; to use it, start the member)");
    return OK;
}

err_t data_dir_open(const struct data_dir_options *o, char report[DIR_REPORT_MAX], struct data_dir **out)
{
    struct data_dir *m = mem_zalloc(sizeof *m);
    err_t err;

    memset(m->locks, -1, sizeof m->locks);
    assert(o->read_only || !o->is_member);
    m->read_only = o->read_only;
    m->is_member = o->is_member;
    m->is_kept = o->is_member || o->original.is_member;
    m->denied_advice = o->is_for_tool ? "; run this as root, or as the owner of the files" : DIR_DENIED_ADVICE;
    err = o->staged_in != NULL ? open_staging(m, o->staged_in, report) : open_paths(m, o, report);
    if (err == OK)
        err = classify(m, report);
    if (err == OK && !o->read_only && m->state.kind != DIR_NEWER)
        err = recover(m, o->logger, report);
    if (err != OK) {
        data_dir_close(m);
        return err;
    }
    if (m->wal_dir[0] == '\0' && m->state.wal[0] == '/')
        log_warn(o->logger, "--wal-dir is not set; using the WAL directory of the last start",
                 F_STR("wal-dir", m->state.wal));
    *out = m;
    return OK;
}

/* The empty directories that the open has created, unless others have taken their paths. */
static void remove_unused(struct data_dir *m)
{
    const int wal = disk_posix_pinned(m->disk, m->wal_dir);

    if (m->wal_dir[0] == '/' && folders_is_at(wal, AT_FDCWD, m->wal_dir))
        folders_unmake(m->wal_dir, m->wal_existed);
    if (folders_is_at(m->locks[LOCK_OF_DIR], AT_FDCWD, m->path))
        folders_unmake(m->path, m->path_existed);
}

void data_dir_close(struct data_dir *m)
{
    if (m == NULL)
        return;
    if (m->locks[LOCK_OF_DIR] >= 0 && !m->is_staged)
        remove_unused(m);
    for (enum lock lock = LOCK_COUNT; lock > 0; lock--)
        unlock(m, lock - 1);
    disk_destroy(m->disk);
    mem_free(m);
}

/* --- the member --- */

/* Only a new WAL directory outside the data directory has to be found by its path. */
static bool create_dir(struct data_dir *m, const char *name)
{
    const struct disk_at at = disk_posix_at(m->disk, name);
    const bool is_in_place = folders_is_at(m->locks[LOCK_OF_DIR], AT_FDCWD, m->path);

    if (disk_posix_pinned(m->disk, name) >= 0)
        return true;
    if (name[0] == '/' && (at.name[0] == '/' || is_in_place))
        return folders_make(name, 0700) == OK;
    return mkdirat(at.dir, at.name, 0700) == 0 || errno == EEXIST;
}

/* A directory that cannot be written would stop the member later. */
static err_t make_dir(struct data_dir *m, const char *name, bool pinned, char *report)
{
    char path[2 * DIR_PATH_MAX];
    struct disk_at at;

    snprintf(path, sizeof path, "%s%s%s", name[0] == '/' ? "" : m->path, name[0] == '/' ? "" : "/", name);
    if (!create_dir(m, name) || !disk_posix_pin(m->disk, name, m->disk))
        return fail_errno(m, report, "create directory", path);
    at = disk_posix_at(m->disk, name);
    if (name[0] != '/' && shared_access_is_multiuser(m->locks[LOCK_OF_DIR]))
        shared_access_grant_at(m->locks[LOCK_OF_DIR], at.dir, at.name);
    if (faccessat(at.dir, at.name, R_OK | W_OK | X_OK, AT_EACCESS) != 0)
        return fail_errno(m, report, "use directory", path);
    if (!pinned)
        disk_posix_unpin(m->disk, name);
    return OK;
}

/* A member writes its incarnation first. Without that, a file with a name of the WAL is somebody else's. */
static err_t check_wal_names_are_free(const struct data_dir *m, char *report)
{
    const char *wal = separate_wal(m);
    struct buf names = {0};
    uint64_t incarnation;
    err_t err;

    if (wal[0] == '\0' || m->state.kind > DIR_UNWRITTEN)
        return OK;
    err = dir_read_incarnation(m->disk, wal, &incarnation);
    if (err == OK && incarnation == 0)
        err = m->disk->ops->list(m->disk, wal, &names);
    err = explain(m, err == ERR_NOT_FOUND ? OK : err, "read the WAL of", report);
    DIR_EACH_NAME(name, &names)
        if (dir_role_of(DIR_IN_WAL, name) == DIR_ROLE_MEMBER && strcmp(name, DIR_INCARNATION_NAME ".tmp") != 0)
            err = fail(report, ERR_CONFIG,
                       "cannot create a WAL in %s, because it would replace a file that is not this member's: move "
                       "%s/%s away, or choose another --wal-dir",
                       m->state.wal_name, m->state.wal_name, name);
    buf_deinit(&names);
    return err;
}

static err_t write_file(struct disk *d, const char *dir, const char *name, const char *text)
{
    char path[DIR_PATH_MAX];
    err_t err = dir_path(dir, name, path);

    if (err == OK)
        err = dir_file_write(d, path, bytes_str(text));
    return err == OK ? d->ops->sync_dir(d, dir) : err;
}

/* Writes the WAL directory of `m` into the member on `d`. */
static err_t write_wal_note(const struct data_dir *m, struct disk *d)
{
    char last[DIR_PATH_MAX], note[2 * DIR_PATH_MAX + 2];
    const char *here = disk_posix_real_root(m->disk);

    if (m->state.wal[0] != '/' || (dir_read_wal_note(d, DIR_WAL_NOTE_PATH, last) && strcmp(last, m->state.wal) == 0))
        return OK;
    snprintf(note, sizeof note, "%s\n%s\n", m->state.wal, here[0] != '\0' ? here : m->path);
    return write_file(d, "member", &DIR_WAL_NOTE_PATH[strlen("member/")], note);
}

/* After a crash the member has no incarnation, or the same one as the WAL directory. */
static err_t write_incarnation(struct data_dir *m, uint64_t id)
{
    char text[32];
    err_t err = dir_remove_tree(m->disk, "member/" DIR_INCARNATION_NAME);

    while (id == 0)
        if (getrandom(&id, sizeof id, 0) != sizeof id)
            return ERR_IO;
    snprintf(text, sizeof text, "%016" PRIx64 "\n", id);
    if (err == OK)
        err = m->disk->ops->sync_dir(m->disk, "member");
    if (err == OK)
        err = write_file(m->disk, m->state.wal, DIR_INCARNATION_NAME, text);
    if (err == OK)
        err = write_wal_note(m, m->disk);
    return err == OK ? write_file(m->disk, "member", DIR_INCARNATION_NAME, text) : err;
}

static err_t write_missing_files(struct data_dir *m, uint64_t incarnation)
{
    const struct dir_state *s = &m->state;
    err_t err = OK;

    if (!s->has_wal && (s->incarnation == 0 || (incarnation != 0 && incarnation != s->incarnation)))
        err = write_incarnation(m, incarnation);
    if (!dir_has(m->disk, FORMAT_FILE_PATH, &err) && err == OK)
        err = format_file_write(m->disk, (struct format_file){1, FORMAT_FILE_AUTO_UPGRADE});
    if (err == OK) {
        (void)!m->disk->ops->mkdir(m->disk, DIR_ETCD_BAR_PATH); /* a member on a full disk starts without it */
        err = m->disk->ops->sync_dir(m->disk, "member");
    }
    return err == OK ? m->disk->ops->sync_dir(m->disk, ".") : err;
}

err_t data_dir_init_member(struct data_dir *m, uint64_t incarnation, char report[DIR_REPORT_MAX])
{
    const struct {
        const char *name;
        bool pinned;
    } dirs[] = {{"member", true}, {DIR_SNAP_PATH, false}, {DIR_KV_PATH, false}, {m->state.wal, true}};
    struct disk_file *lock;
    err_t err = check_whereabouts(m, report) ?: check_wal_names_are_free(m, report);

    for (size_t i = 0; err == OK && i < ARRAY_LEN(dirs); i++)
        err = make_dir(m, dirs[i].name, dirs[i].pinned, report);
    if (err != OK ||
        (err = explain(m, m->disk->ops->open(m->disk, DIR_LOCK_PATH, DISK_CREATE, &lock), "lock", report)) != OK)
        return err;
    m->disk->ops->close(m->disk, lock);
    err = take_lock(m, LOCK_OF_MEMBER, m->path, DIR_LOCK_PATH, report);
    if (err == OK)
        err = explain(m, write_missing_files(m, incarnation), "write to", report);
    if (err != OK || m->state.has_wal)
        return err;
    unlock(m, LOCK_OF_WAL);
    return classify(m, report);
}

err_t data_dir_record_use(struct data_dir *m, char report[DIR_REPORT_MAX])
{
    const err_t err = write_wal_note(m, m->disk);

    if (err == OK)
        stamp_renew(m->disk, m->state.incarnation);
    return explain(m, err == OK ? wal_starts_add(m->disk, m->state.wal) : err, "record the start in", report);
}

/* Older releases accept a file of this name, in case a crash leaves it behind. */
static err_t write_probe(struct disk *d, const char *dir)
{
    const struct bytes content = BYTES_LIT("probe");
    char path[DIR_PATH_MAX];
    struct disk_file *f;
    err_t err = dir_path(dir, DIR_INCARNATION_NAME ".probe", path);

    if (err != OK || (err = d->ops->open(d, path, DISK_CREATE, &f)) != OK)
        return err;
    err = d->ops->unlink(d, path);
    if (err == OK)
        err = d->ops->write(d, f, 0, &content, 1);
    if (err == OK)
        err = d->ops->sync(d, f);
    d->ops->close(d, f);
    return err;
}

/* After an I/O error a file system can be read-only although statvfs() does not say so. */
static err_t open_for_writing(struct disk *d, const char *dir)
{
    char path[DIR_PATH_MAX];
    struct disk_file *f;
    err_t err = dir_path(dir, DIR_INCARNATION_NAME, path);

    if (err == OK && (err = d->ops->open(d, path, 0, &f)) == OK)
        d->ops->close(d, f);
    return err == ERR_DENIED ? OK : err; /* the member never writes to this file */
}

static err_t probe(struct disk *d, const char *dir, bool syncs)
{
    const err_t err = syncs ? write_probe(d, dir) : open_for_writing(d, dir);

    return err == ERR_NO_SPACE || err == ERR_NO_SPACE_LATE || err == ERR_TOO_MANY_FILES ? OK : err;
}

err_t data_dir_probe(const struct data_dir *m, bool syncs)
{
    const err_t err = probe(m->disk, m->state.wal, syncs);

    return err == OK && m->state.wal[0] == '/' ? probe(m->disk, "member", syncs) : err;
}

/* --- replacing the member --- */

static err_t check_replaceable(const struct data_dir *m, char *report)
{
    if (!m->state.is_pinned)
        return OK;
    return fail(report, ERR_CONFIG,
                "%s/member is a symbolic link or a mount point, and cannot be replaced: move its data away yourself",
                m->name);
}

static bool is_free(const struct data_dir *m, const char *dir, const char *name)
{
    char path[DIR_PATH_MAX];
    bool empty;

    return dir_path(dir, name, path) == OK && dir_is_empty(m->disk, path, &empty) == OK && empty;
}

/* Counts the entries PREFIX1, PREFIX2, ... of `dir` that are not empty, and raises *highest to their numbers. */
static err_t count_kept(const struct data_dir *m, const char *dir, const char *prefix, unsigned *count,
                        uint64_t *highest)
{
    struct buf names = {0};
    const err_t err = m->disk->ops->list(m->disk, dir, &names);

    DIR_EACH_NAME(name, &names) {
        const uint64_t number = whole_file_number_after(name, prefix);

        if (number != 0 && !is_free(m, dir, name)) {
            ++*count;
            *highest = max_u64(*highest, number);
        }
    }
    buf_deinit(&names);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t data_dir_name_kept(struct data_dir *m, const char *prefix, unsigned count_max, char report[DIR_REPORT_MAX],
                         char name[DIR_PATH_MAX])
{
    const char *wal = separate_wal(m);
    unsigned members = 0, wals = 0;
    uint64_t highest = 0;
    err_t err = count_kept(m, ".", prefix, &members, &highest);

    if (err == OK && wal[0] != '\0')
        err = count_kept(m, wal, prefix + strlen("member."), &wals, &highest);
    if (err != OK)
        return explain(m, err, "read", report);
    snprintf(name, DIR_PATH_MAX, "%s%" PRIu64, prefix, highest + 1);
    if (members < count_max && wals < count_max)
        return check_replaceable(m, report);
    return fail(report, ERR_CONFIG,
                "cannot set the data aside, because %u earlier copies exist; check the disk, and delete those that you "
                "do not need: %s/%sN%s%s",
                count_max, m->path, prefix, wal[0] == '\0' ? "" : ", and their WALs in ", wal);
}

static err_t open_staged(struct data_dir *m, uint64_t incarnation, char *report, struct data_dir **out)
{
    err_t err = data_dir_open(&(struct data_dir_options){.staged_in = m}, report, out);

    if (err != OK)
        return err;
    err = data_dir_init_member(*out, incarnation, report);
    if (err == OK)
        err = explain(*out, write_wal_note(m, (*out)->disk), "write to", report);
    if (err != OK) {
        data_dir_close(*out);
        *out = NULL;
    }
    return err;
}

err_t data_dir_stage(struct data_dir *m, uint64_t incarnation, char report[DIR_REPORT_MAX], struct data_dir **staged)
{
    const char *wal = separate_wal(m);
    err_t err = check_replaceable(m, report) ?: check_wal_names_are_free(m, report);

    if (err == OK && wal[0] != '\0')
        err = make_dir(m, wal, true, report);
    if (err == OK)
        err = explain(m, dir_remove_tree(m->disk, DIR_OLD_IMPORT_PATH), "clean up", report);
    if (err != OK)
        return err;
    err = explain(m, replace_stage(m->disk, wal), "write to", report);
    if (err == OK && staged != NULL)
        err = open_staged(m, incarnation, report, staged);
    if (err != OK)
        data_dir_unstage(m);
    return err;
}

/* Other programs do not know the lock of the directory, so the state is checked again before anything is deleted. */
err_t data_dir_replace(struct data_dir *m, const char *keep_as, char report[DIR_REPORT_MAX])
{
    char name[DIR_PATH_MAX];
    err_t err = data_dir_classify(m, report);

    if (err == OK && keep_as[0] == '\0' && m->state.kind > DIR_UNWRITTEN)
        err = fail(report, ERR_EXISTS, "another program has written to %s meanwhile: stop it, and try again", m->name);
    if (err == OK && keep_as[0] == '\0' && m->state.has_foreign) {
        err = data_dir_name_kept(m, DIR_KEPT_BY_RESTORE, DIR_KEPT_MAX, report, name);
        keep_as = name;
    }
    if (err != OK)
        return err;
    unpin_member(m);
    err = explain(m, replace_commit(m->disk, separate_wal(m), keep_as), "replace the member in", report);
    if (err == OK)
        err = lock_again(m, report);
    /* A restore that has never run may be copied over what a copy of it has become. */
    if (err == OK && (m->state.kind == DIR_MEMBER || m->state.kind == DIR_UNWRITTEN))
        stamp_renew(m->disk, m->state.incarnation);
    return err;
}

void data_dir_unstage(struct data_dir *m)
{
    (void)!replace_unstage(m->disk, separate_wal(m));
}

const struct dir_state *data_dir_state(const struct data_dir *m)
{
    return &m->state;
}

struct disk *data_dir_disk(struct data_dir *m)
{
    return m->disk;
}

const char *data_dir_path(const struct data_dir *m)
{
    return m->path;
}

const char *data_dir_name(const struct data_dir *m)
{
    return m->name;
}

const char *data_dir_wal(const struct data_dir *m)
{
    return m->state.wal;
}

uint64_t data_dir_incarnation(const struct data_dir *m)
{
    return m->state.incarnation;
}
