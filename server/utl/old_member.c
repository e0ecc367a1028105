#include "server/utl/old_member.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static bool has(const struct old_member *m, const char *name)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", m->data_dir, name);
    return access(path, F_OK) == 0;
}

static err_t lock(struct utl *u, struct old_member *m)
{
    char path[PATH_MAX];
    struct stat member;

    snprintf(path, sizeof path, "%s/member", m->data_dir);
    if (lstat(path, &member) == 0 && S_ISLNK(member.st_mode))
        return utl_fail(
            u, ERR_EXISTS,
            "%s is a symbolic link, and the new data would be on another disk: move the old data away yourself", path);
    /* A running etcd does not hold this lock. */
    if (has(m, "member/snap/db") && !has(m, "member/orlop.format"))
        return utl_fail(u, ERR_EXISTS, "%s holds etcd's data: stop etcd, and move it away yourself", m->data_dir);
    if (has(m, "member/orlop.log-dir") && !has(m, "member/wal/orlop.incarnation"))
        return utl_fail(u, ERR_EXISTS, "%s was used with --wal-dir: move both directories away yourself", m->data_dir);
    snprintf(path, sizeof path, "%s/member/LOCK", m->data_dir);
    m->lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (m->lock < 0 ? errno == ENOENT : flock(m->lock, LOCK_EX | LOCK_NB) == 0)
        return OK;
    if (errno == EWOULDBLOCK)
        return utl_fail(u, ERR_LOCKED, "%s is in use by another process: stop the member first", m->data_dir);
    return utl_fail(u, err_of_errno(errno), "cannot lock %s: %s", path, strerror(errno));
}

static int is_foreign(const struct dirent *e)
{
    static const char *const own[] = {".",           "lost+found", "member.", ASIDE_PART_IN_PLACE, ASIDE_PART_IN_DIR,
                                      "auto-restore"};

    for (size_t i = 0; i < ARRAY_LEN(own); i++)
        if (strncmp(e->d_name, own[i], strlen(own[i])) == 0)
            return 0;
    return 1;
}

/* A directory without a member may be the parent of the one that was meant, or lie inside it. */
static err_t check_is_data_dir(struct utl *u, const struct old_member *m)
{
    struct dirent **foreign = NULL;
    const int count = has(m, "member") ? 0 : scandir(m->data_dir, &foreign, is_foreign, alphasort);
    const err_t err = count <= 0 ? OK
                                 : utl_fail(u, ERR_EXISTS,
                                            "%s is not a data directory: it has no member, but it has %s. Pass the "
                                            "server's --data-dir, or an empty directory",
                                            m->data_dir, foreign[0]->d_name);

    for (int i = 0; i < count; i++)
        free(foreign[i]);
    free(foreign);
    return err;
}

err_t old_member_open(struct utl *u, const char *data_dir, struct old_member *out)
{
    unsigned number = 0;
    err_t err;

    *out = (struct old_member){.data_dir = data_dir, .lock = -1};
    do
        snprintf(out->keep_as, sizeof out->keep_as, OLD_MEMBER_PREFIX "%u", ++number);
    while (has(out, out->keep_as));
    err = check_is_data_dir(u, out);
    return err == OK ? lock(u, out) : err;
}

err_t old_member_replace(struct utl *u, struct old_member *m, struct new_member *successor)
{
    err_t err = m->lock < 0 ? lock(u, m) : OK; /* a server may have created a member meanwhile */

    if (err != OK)
        return err;
    aside_forgo_settling(&successor->data, m->lock >= 0);
    err = new_member_commit(u, successor);
    if (err == OK && m->lock >= 0)
        printf("Moved the old data to %s/%s\n", m->data_dir, m->keep_as);
    return err;
}

void old_member_close(struct old_member *m)
{
    if (m->lock >= 0)
        close(m->lock);
    m->lock = -1;
}
