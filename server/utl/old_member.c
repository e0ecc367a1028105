#include "server/utl/old_member.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/file.h>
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

err_t old_member_open(struct utl *u, const char *data_dir, struct old_member *out)
{
    unsigned number = 0;

    *out = (struct old_member){.data_dir = data_dir, .lock = -1};
    do
        snprintf(out->keep_as, sizeof out->keep_as, "member.before-restore-%u", ++number);
    while (has(out, out->keep_as));
    return lock(u, out);
}

err_t old_member_set_aside(struct utl *u, struct old_member *m, struct aside *successor)
{
    err_t err = m->lock < 0 ? lock(u, m) : OK; /* a server may have created a member meanwhile */

    if (err == OK)
        err = aside_vacate(u, successor);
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
