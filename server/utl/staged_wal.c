#include "server/utl/staged_wal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/data_dir.h"
#include "storage/wal_starts.h"

err_t staged_wal_check(struct utl *u, const char *data_dir, const char *wal_dir)
{
    const err_t err = aside_check_empty(u, wal_dir);
    char unfinished[PATH_MAX], starts[PATH_MAX], report[DATA_DIR_REPORT_MAX];

    snprintf(unfinished, sizeof unfinished, "%s/" ASIDE_PART_IN_DIR, data_dir);
    snprintf(starts, sizeof starts, "%s/" WAL_STARTS_NAME, wal_dir); /* exists once a server has run on that WAL */
    if (err != ERR_EXISTS || access(starts, F_OK) == 0 || data_dir_check_wal(unfinished, wal_dir, report) != OK)
        return err;
    return utl_fail(u, err,
                    "%s holds the WAL of a run that was killed before it finished. Delete " INCARNATION_NAME
                    " and the .wal files there, and run this command again",
                    wal_dir);
}

bool staged_wal_is_separate(const char *data_dir, const char *wal_dir)
{
    static const char usual[] = "member/wal";
    char parent[PATH_MAX];
    struct stat a, b;
    size_t len = strlen(wal_dir);

    while (len > 1 && wal_dir[len - 1] == '/')
        len--;
    if (len < strlen(usual) || strncmp(wal_dir + len - strlen(usual), usual, strlen(usual)) != 0)
        return len > 0;
    snprintf(parent, sizeof parent, "%.*s.", (int)(len - strlen(usual)), wal_dir);
    return stat(parent, &a) != 0 || stat(data_dir, &b) != 0 || a.st_dev != b.st_dev || a.st_ino != b.st_ino;
}

struct wal_move {
    int from, to; /* directories */
    struct dirent **files;
    int count, moved_count;
};

static int is_visible(const struct dirent *e)
{
    return e->d_name[0] != '.';
}

static int incarnation_first(const struct dirent **a, const struct dirent **b)
{
    return (strcmp((*b)->d_name, INCARNATION_NAME) == 0) - (strcmp((*a)->d_name, INCARNATION_NAME) == 0);
}

/* Never replaces a file: a member may have been started on the directory since it was checked. */
static bool move_next(struct wal_move *m)
{
    const char *name = m->files[m->moved_count]->d_name;
    struct stat st;

    if (fstatat(m->to, name, &st, AT_SYMLINK_NOFOLLOW) == 0) {
        errno = EEXIST;
        return false;
    }
    if (renameat(m->from, name, m->to, name) != 0)
        return false;
    m->moved_count++;
    return fsync(m->to) == 0;
}

/* False: errno says why. */
static bool move_all(struct wal_move *m, const struct aside *wal)
{
    m->to = open(wal->to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (m->to < 0 || (m->count = scandir(wal->part, &m->files, is_visible, incarnation_first)) < 0)
        return false;
    while (m->moved_count < m->count)
        if (!move_next(m))
            return false;
    return fsync(m->from) == 0;
}

static void move_back(struct wal_move *m)
{
    while (m->moved_count > 0) {
        const char *name = m->files[--m->moved_count]->d_name;

        if (renameat(m->to, name, m->from, name) != 0)
            return;
    }
}

static void wal_move_deinit(struct wal_move *m)
{
    for (int i = 0; i < m->count; i++)
        free(m->files[i]);
    free(m->files);
    if (m->to >= 0)
        close(m->to);
}

err_t staged_wal_commit(struct utl *u, struct aside *wal, struct aside *data)
{
    struct wal_move m = {.from = wal->lock, .to = -1};
    const err_t err = move_all(&m, wal) ? aside_commit(u, data)
                                        : utl_fail(u, err_of_errno(errno), "cannot move the WAL into %s: %s", wal->to,
                                                   strerror(errno));

    wal->committed = data->committed;
    if (!wal->committed)
        move_back(&m);
    wal_move_deinit(&m);
    return err;
}
