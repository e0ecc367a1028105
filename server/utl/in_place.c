#include "server/utl/in_place.h"

#include <dirent.h>
#include <string.h>
#include <sys/stat.h>

#include "server/utl/aside.h"
#include "server/utl/etcd/etcd_member.h"
#include "server/utl/old_member.h"
#include "server/utl/stored_member.h"

#define KEPT_AS "member.etcd"
enum { LOCK_TIMEOUT_MS = 1 }; /* a start does not wait for another orlop either */

static bool look_at(const char *data_dir, const char *name, struct stat *out)
{
    char path[4096];

    return (size_t)snprintf(path, sizeof path, "%s/%s", data_dir, name) < sizeof path && lstat(path, out) == 0;
}

static bool is_orlops(const char *data_dir)
{
    struct stat format;

    return look_at(data_dir, "member/orlop.format", &format);
}

static bool is_for_us(const char *data_dir, const char *wal_dir)
{
    struct stat db, member, dir;

    return look_at(data_dir, "member/snap/db", &db) && !is_orlops(data_dir) && wal_dir[0] == '\0' &&
           look_at(data_dir, "member", &member) && S_ISDIR(member.st_mode) && stat(data_dir, &dir) == 0 &&
           dir.st_dev == member.st_dev;
}

static void tell(const struct utl *u, const char *data_dir, const struct etcd_member_result *r)
{
    char kept[4096];

    snprintf(kept, sizeof kept, "%s/" KEPT_AS, data_dir);
    log_warn(
        u->logger,
        "imported etcd's data; etcd's old files are kept until you delete them, and etcd must not be started on them",
        F_STR("kept", kept), F_STR("to-go-back", "orlopctl adopt --back MEMBER-NAME"),
        F_ID("local-member-id", r->member_id), F_ID("cluster-id", r->cluster_id), F_INT("revision", r->revision));
}

static err_t import(struct utl *u, const char *data_dir)
{
    const struct etcd_member_options o = {
        .from = data_dir, .from_wal_dir = "", .data_dir = data_dir, .wal_dir = "", .keep_as = KEPT_AS};
    struct etcd_member_result r;
    err_t err;

    log_info(u->logger, "the data directory belongs to etcd: importing it", F_STR("data-dir", data_dir));
    err = etcd_member_import(u, &o, &r);
    if (err == OK)
        tell(u, data_dir, &r);
    return err;
}

static err_t refuse_leftover(struct utl *u, const char *data_dir, const char *name)
{
    if (strcmp(name, ASIDE_PART_IN_DIR) == 0 || strcmp(name, ASIDE_PART_IN_PLACE) == 0)
        return utl_fail(
            u, ERR_CONFIG,
            "data directory %s has no member, but it has %s, so no empty cluster is started: a restore or an "
            "import is running or was killed. Let it finish, or run it again. To start empty, delete %s",
            data_dir, name, name);
    if (strcmp(name, "orlop.format") == 0)
        return utl_fail(u, ERR_CONFIG,
                        "%s holds the files of a member, such as %s, so no empty cluster is started. Name it member, "
                        "and pass its parent as --data-dir",
                        data_dir, name);
    return OK;
}

static bool is_kept_data(const char *name)
{
    return strcmp(name, KEPT_AS) == 0 || strncmp(name, OLD_MEMBER_PREFIX, strlen(OLD_MEMBER_PREFIX)) == 0;
}

static err_t refuse_kept_data(struct utl *u, const char *data_dir, const struct buf *names)
{
    return utl_fail(u, ERR_CONFIG,
                    "data directory %s has no member, but it has %.*s, so no empty cluster is started. Put the right "
                    "data back as member: a restore that completed has printed where it kept the old data. To start "
                    "empty, move that data out of the directory",
                    data_dir, (int)names->len, (const char *)names->data);
}

/* A directory with such leftovers and no member is in the middle of a manual step. Joining a cluster from there is harmless. */
static err_t refuse_empty_start(struct utl *u, const struct config *c)
{
    struct stat member;
    const struct dirent *e;
    DIR *dir = c->auto_join || strcmp(c->initial_cluster_state, "new") != 0 || look_at(c->data_dir, "member", &member)
                   ? NULL
                   : opendir(c->data_dir);
    struct buf kept = {0};
    err_t err = OK;

    if (dir == NULL)
        return OK;
    while (err == OK && (e = readdir(dir)) != NULL) {
        err = refuse_leftover(u, c->data_dir, e->d_name);
        if (is_kept_data(e->d_name))
            buf_printf(&kept, "%s%s", kept.len > 0 ? " and " : "", e->d_name);
    }
    closedir(dir);
    if (err == OK && kept.len > 0)
        err = refuse_kept_data(u, c->data_dir, &kept);
    buf_deinit(&kept);
    return err;
}

err_t import_in_place(const struct config *c, struct logger *logger, char *report, size_t report_size,
                      const atomic_int *signal)
{
    const char *data_dir = c->data_dir;
    struct utl u = {.logger = logger, .lock_timeout_ms = LOCK_TIMEOUT_MS, .told = signal};
    err_t err = aside_settle(&u, data_dir, KEPT_AS, "snap/db");

    if (err == OK)
        err = refuse_empty_start(&u, c);
    if (err == OK && is_orlops(data_dir))
        err = stored_member_check_current(&u, data_dir);
    if (err != OK)
        snprintf(report, report_size, "%s", u.report);
    if (err == OK && is_for_us(data_dir, c->wal_dir)) {
        err = import(&u, data_dir);
        if (err != OK)
            snprintf(report, report_size, "cannot import etcd's data directory %s: %s", data_dir,
                     u.report[0] != '\0' ? u.report : err_text(err));
    }
    arena_deinit(&u.arena);
    return err;
}
