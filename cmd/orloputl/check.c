/* `orloputl check` reads any source (admin/managed/data_source.h) and reports what is corrupt. It writes nothing, except
 * that it extracts a zip archive. The last write of a killed member may be torn, which is not corruption.
 *
 *   file                      the whole tree and every record; the SHA-256 at its end, if it has one
 *   data directory of etcd    the same for member/snap/db; the WAL; whether they fit together
 *   data directory of orlop   the WAL; every block and row of the database; whether they fit together */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/json/write.h"
#include "base/os/shell.h"
#include "cmd/orloputl/check_tables.h"
#include "cmd/orloputl/damaged.h"
#include "cmd/orloputl/member_backup.h"
#include "cmd/orloputl/snapshot_input.h"
#include "cmd/orloputl/status.h"
#include "server/builder/damage.h"
#include "server/builder/stored_member.h"
#include "server/dir/layout.h"
#include "server/etcd/etcd_db_peek.h"
#include "storage/disk/disk_posix.h"
#include "storage/snapshot/kv_snapshot.h"
#include "storage/wal/raft_log_walk.h"

struct check {
    struct utl *u;
    struct data_source source;
    struct disk *disk; /* at the working directory, or that of the data directory */
    unsigned damages;
    err_t unread;         /* why something could not be read, which is not corruption */
    uint64_t last_index;  /* of the WAL */
    uint64_t first_index; /* of its entries; 0: none */
    int64_t revision;     /* of the database */
    bool lacks_writes;    /* that its backup has */
    bool is_of_etcd;
    struct buf findings; /* lines, as pointers into the task's arena */
};

static void add_finding(struct check *c, const char *text)
{
    buf_append(&c->findings, &text, sizeof text);
}

static bool is_damage(err_t err)
{
    return err == ERR_CORRUPT || err == ERR_MALFORMED;
}

/* ERR_STOPPED ends the check. Any other error is reported, and the check goes on. */
static err_t found(struct check *c, err_t err)
{
    if (err == OK || err == ERR_STOPPED)
        return err;
    add_finding(c,
                text_printf(&c->u->task.arena, "%s", c->u->task.report[0] != '\0' ? c->u->task.report : err_text(err)));
    c->u->task.report[0] = '\0';
    if (is_damage(err))
        c->damages++;
    else
        c->unread = err;
    return OK;
}

/* To name a host's own directory to `orlopctl recover` would overrule the other members. The disk of another server cannot
 * always be told from a member without `init`. */
static const char *recovery_advice(struct utl *u, const char *data_dir)
{
    struct arena *a = &u->task.arena;
    const char *word = shell_word(a, data_dir);

    if (utl_installation_of(a, data_dir).kind == INSTALLED_BY_INIT)
        return "Run `systemctl start orlop`, because the member may heal by itself. If it stops again, run "
               "`orlopctl recover`, which first shows its plan";
    return text_printf(a,
                       "If other members have a quorum, remove the member and add it again. Otherwise recover it, "
                       "because it may have writes that the backup lacks: run `orlopctl recover %s` for the disk of a "
                       "server of `orlopctl init`, or else `orloputl recover %s%s`. Both first show their plan",
                       word, word, member_source_wal_flag(u));
}

static void advise_recovery(struct check *c)
{
    struct utl *u = c->u;

    (void)utl_fail(u, ERR_CORRUPT, "%s. Mount any missing disk. %s", text_printf(&u->task.arena, "%s", u->task.report),
                   recovery_advice(u, c->source.path));
}

/* --- files ----------------------------------------------------------------------------------------------------- */

static err_t check_file(struct check *c, const char *path, bool has_hash)
{
    struct utl_file_status s;
    err_t err = found(c, utl_read_status(c->u, c->disk, path, NULL, &s));

    if (err == OK && has_hash && c->unread == OK)
        err = found(c, snapshot_input_check_hash(c->u, c->disk, path));
    return err;
}

/* --- the WAL ------------------------------------------------------------------------------------------------------ */

static err_t check_item(struct check *c, const char *dir, const struct raft_log_item *i)
{
    if (i->kind == LOG_ITEM_SNAPSHOT && i->snapshot.index > c->last_index)
        c->last_index = i->snapshot.index;
    if (i->kind != LOG_ITEM_ENTRY)
        return OK;
    if (c->last_index != 0 && i->entry.index > c->last_index + 1)
        return utl_fail(c->u, ERR_CORRUPT, "%s: entry %" PRIu64 " follows entry %" PRIu64, dir, i->entry.index,
                        c->last_index);
    c->last_index = i->entry.index;
    if (c->first_index == 0)
        c->first_index = i->entry.index;
    return OK;
}

static err_t check_log(struct check *c, const char *dir)
{
    struct raft_log_walk *w;
    struct raft_log_item i;
    uint64_t done, total;
    err_t err = raft_log_walk_new(c->disk, dir, &w), checked = OK;

    if (err != OK)
        return utl_fail(c->u, err, "%s: %s", dir,
                        err == ERR_NOT_FOUND ? "no WAL found; if it is in another directory, pass --wal-dir"
                                             : err_text(err));
    task_progress_begin(&c->u->task, "reading the WAL");
    while (checked == OK && (err = raft_log_walk_next(w, &i)) == OK) {
        raft_log_walk_progress(w, &done, &total);
        checked = check_item(c, dir, &i);
        if (checked == OK)
            checked = task_progress(&c->u->task, done, total);
    }
    task_progress_end(&c->u->task);
    if (checked == OK && err != ERR_NOT_FOUND)
        checked = utl_fail(c->u, err, "%s", raft_log_walk_report(w));
    raft_log_walk_free(w);
    return checked;
}

/* A WAL that could not be read proves nothing. */
static err_t check_position(struct check *c, const char *tables, uint64_t applied)
{
    if (applied <= c->last_index || c->unread != OK)
        return OK;
    return utl_fail(c->u, ERR_CORRUPT,
                    "%s: the database has applied entry %" PRIu64 ", but the WAL ends at entry %" PRIu64, tables,
                    applied, c->last_index);
}

/* A member that was killed while it installed a snapshot closes the gap at its next start. */
static err_t check_no_gap(struct check *c, const char *tables, uint64_t applied)
{
    const uint64_t before_wal = c->first_index != 0 ? c->first_index - 1 : c->last_index;
    err_t err = OK;

    if (applied >= before_wal || dir_has(c->disk, "member/" KV_INCOMING_NAME, &err))
        return OK;
    return utl_fail(c->u, ERR_CORRUPT,
                    "%s: the database ends at entry %" PRIu64 ", but the WAL starts after entry %" PRIu64
                    ". If the data directory has its own disk, first check that it is mounted",
                    tables, applied, before_wal);
}

/* --- directories ---------------------------------------------------------------------------------------------------- */

static err_t check_store(struct check *c, const char *path, struct kv_backend *tables)
{
    struct kv_store_options o = {.backend = tables};
    struct kv_store_status status;
    struct kv_store *store;
    struct kv_view *view;
    char report[1024];
    err_t err = tables->ops->verify(tables, NULL, report, sizeof report);

    if (err != OK)
        return utl_fail(c->u, err, "%s: %s", path, report);
    err = kv_store_open(&o, report, sizeof report, &store);
    if (err != OK)
        return utl_fail(c->u, err, "%s: %s", path, report);
    kv_store_status(store, &status);
    view = kv_store_view(store);
    c->revision = kv_view_revision(view);
    err = check_tables_agree(c->u, path, view);
    kv_view_unref(view);
    kv_store_close(store);
    if (err == OK)
        err = check_no_gap(c, path, status.applied_index);
    return err != OK ? err : check_position(c, path, status.applied_index);
}

/* The absolute path of `member/NAME`. A kept member has no directory `member`. */
static const char *in_member(struct check *c, const char *dir, const char *path)
{
    struct arena *a = &c->u->task.arena;

    return text_printf(a, "%s%s", data_source_member(a, &(struct data_source){c->source.kind, dir}),
                       text_after(path, "member"));
}

static err_t check_tables(struct check *c, const char *dir)
{
    const char *path = in_member(c, dir, DIR_KV_PATH);
    struct kv_backend *tables;
    err_t err;

    err = task_tables_open(&c->u->task, c->disk, path, true, &tables);
    if (err != OK)
        return err;
    err = check_store(c, path, tables);
    tables->ops->close(tables);
    return err;
}

/* A running etcd holds an exclusive lock on its database. */
static err_t check_etcds_dir(struct check *c, const char *dir, const char *wal)
{
    const char *path = in_member(c, dir, DIR_ETCD_DB_PATH);
    const struct disk_at db = disk_posix_at(c->disk, DIR_ETCD_DB_PATH);
    int fd;
    err_t err;

    fd = openat(db.dir, db.name, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return utl_fail(c->u, err_of_errno(errno), "cannot open %s: %s", path, strerror(errno));
    err = flock(fd, LOCK_SH | LOCK_NB) == 0 ? found(c, check_log(c, wal))
                                            : utl_fail(c->u, ERR_LOCKED, "%s is in use: stop the member first", path);
    if (err == OK)
        err = check_file(c, path, false);
    if (err == OK && c->damages == 0)
        err = found(c, check_position(c, path, etcd_db_applied_index(c->disk, path)));
    close(fd);
    return err;
}

/* The report has the reason. Kept data needs no recovery. */
static err_t refuse_member(struct check *c, const struct data_dir *dir)
{
    if (c->source.kind == DATA_SOURCE_KEPT)
        return ERR_CONFIG;
    if (damage_of_directory(data_dir_state(dir), &c->u->task.where) != CONDITION_HOST_DAMAGED)
        return stored_member_check(&c->u->task, dir);
    advise_recovery(c);
    return ERR_CONFIG;
}

static err_t check_member(struct check *c, const char *dir, const struct data_dir *opened)
{
    const struct dir_state *s = data_dir_state(opened);
    const enum dir_action action = dir_decide(s, DIR_READ, &c->u->task.where, c->u->task.report);
    const char *wal = s->wal[0] == '/' ? s->wal : in_member(c, dir, s->wal);
    err_t err;

    c->is_of_etcd = action == DIR_IMPORT;
    if (c->is_of_etcd)
        return check_etcds_dir(c, dir, wal);
    if (s->kind == DIR_CORRUPT)
        return found(c, ERR_CORRUPT);
    if (action == DIR_REFUSE)
        return refuse_member(c, opened);
    if (s->kind == DIR_UNWRITTEN)
        add_finding(c, text_printf(&c->u->task.arena, "%s was never written, and counts as empty", dir));
    if (s->kind == DIR_REMOVED)
        add_finding(c, text_printf(&c->u->task.arena, "%s does not start: its member %s", dir, s->detail));
    err = found(c, check_log(c, wal)) ?: found(c, check_tables(c, dir));
    if (err == OK && c->damages == 0 && c->unread == OK)
        c->lacks_writes = member_backup_warn_if_ahead(
            c->u, &c->source, c->disk, (struct member_end){.index = c->last_index, .revision = c->revision});
    return err;
}

static err_t check_dir(struct check *c)
{
    const struct data_dir_options o = member_source_options(c->u, &c->source);
    struct data_dir *dir = NULL;
    err_t err = data_dir_open(&o, c->u->task.report, &dir);

    if (err == OK) {
        c->disk = data_dir_disk(dir);
        err = check_member(c, data_dir_path(dir), dir);
    }
    data_dir_close(dir);
    return err;
}

/* --- the command ------------------------------------------------------------------------------------------------------ */

static err_t check_snapshot(struct check *c)
{
    struct snapshot_input file;
    err_t err = snapshot_input_open(c->u, c->source.path, &file);

    c->disk = file.disk;
    if (err == OK)
        err = check_file(c, file.path, !c->u->options.skips_hash_check);
    snapshot_input_close(&file);
    return err;
}

static err_t refuse_corrupt(struct check *c, const char *path)
{
    struct utl *u = c->u;

    if (!data_source_is_directory(&c->source))
        return utl_fail(u, ERR_CORRUPT, "%s is corrupt: use another backup", path);
    if (c->is_of_etcd)
        return utl_fail(u, ERR_CORRUPT,
                        "%s is corrupt: restore a backup, or in a cluster remove the member and add it again", path);
    (void)utl_fail(u, ERR_CORRUPT, "%s is corrupt", path);
    if (c->source.kind != DATA_SOURCE_KEPT)
        advise_recovery(c);
    damaged_advise_salvage(u, &c->source);
    return ERR_CORRUPT;
}

static void print_as_text(const struct check *c, const char *path, err_t err)
{
    const char *const *findings = (const void *)c->findings.data;

    for (size_t i = 0; i < c->findings.len / sizeof *findings; i++)
        puts(findings[i]);
    if (err == OK)
        printf("%s %s\n", path,
               c->lacks_writes ? "has no corrupt file, but lacks writes that its backup has" : "is intact");
}

static void print_as_json(const struct check *c, const char *path, err_t err)
{
    const char *const *findings = (const void *)c->findings.data;
    struct buf json = {0};

    json_begin_object(&json, NULL);
    json_write_text(&json, "result",
                    c->damages > 0 || is_damage(err) ? "corrupt"
                    : err != OK                      ? "unverified"
                    : c->lacks_writes                ? "lacks_writes"
                                                     : "intact");
    json_write_text(&json, "path", path);
    json_begin_array(&json, "findings");
    for (size_t i = 0; i < c->findings.len / sizeof *findings; i++)
        json_write_text(&json, NULL, findings[i]);
    json_end_array(&json);
    if (err != OK)
        json_write_text(&json, "error", c->u->task.report);
    utl_print_json(&json);
}

err_t utl_check(struct utl *u)
{
    struct check c = {.u = u};
    const char *path = u->options.argument;
    err_t err = utl_find_source(u, path, &c.source);

    if (err == OK)
        err = data_source_is_directory(&c.source) ? check_dir(&c) : check_snapshot(&c);
    if (err == OK && c.damages > 0)
        err = refuse_corrupt(&c, path);
    else if (err == OK && c.unread != OK)
        err = utl_fail(u, c.unread, "%s could not be read completely, so it was not verified", path);
    (utl_wants_json(u) ? print_as_json : print_as_text)(&c, path, err);
    buf_deinit(&c.findings);
    return err;
}
