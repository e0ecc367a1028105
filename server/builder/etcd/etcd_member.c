#include "server/builder/etcd/etcd_member.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/free_space.h"
#include "base/os/shell.h"
#include "server/builder/etcd/etcd_v2_state.h"
#include "server/builder/etcd/etcd_wal_match.h"
#include "server/builder/new_member.h"
#include "server/builder/stored_member.h"
#include "server/dir/layout.h"
#include "server/etcd/etcd_db_peek.h"
#include "storage/disk/disk_posix.h"
#include "storage/wal/raft_log_walk.h"

enum { BATCH_BYTES = 1 << 20, BATCH_ENTRIES = 1000 };

struct source {
    const char *dir;
    char wal[4096], db[4096];
    struct disk *disk;
    int lock; /* of member/snap/db: a running etcd holds it */
    uint64_t member_id, cluster_id;
    struct raft_hard_state state;
    struct raft_log_snapshot snapshot; /* newest one that counts */
    uint64_t last_index, entry_bytes;
    bool has_short_wal;
    struct v2_store v2; /* empty unless the data is of etcd 3.5, or of a restore by 3.4 */
};

/* --- locks ------------------------------------------------------------------------------------------------- */

/* An etcd that failed to start in a directory of orlop leaves a database with nothing applied. */
static err_t refuse_orlop(struct task *task, const struct source *s)
{
    char format[sizeof s->db];

    snprintf(format, sizeof format, "%s/member/" DIR_FORMAT_NAME, s->dir);
    if (access(format, F_OK) != 0 || etcd_db_applied_index(s->disk, s->db) > 0)
        return OK;
    return task_fail(task, ERR_EXISTS, "%s is already an orlop data directory: start orlop on it", s->dir);
}

static err_t refuse_source(struct task *task, const struct source *s, int error)
{
    if (error == ENOTDIR)
        return task_fail(task, ERR_NOT_DIRECTORY,
                         "%s is a file, not a data directory: use `orloputl snapshot restore` for a snapshot file",
                         s->dir);
    if (error == ENOENT)
        return task_fail(task, ERR_NOT_FOUND, "%s is not an etcd data directory: %s does not exist", s->dir, s->db);
    return task_fail(task, err_of_errno(error), "cannot open %s: %s", s->db, strerror(error));
}

/* `alone`: nobody else may read it either, because it will be moved. */
static err_t take_lock(struct task *task, struct source *s, bool alone)
{
    int64_t waited_ms = 0;
    err_t err = OK;

    s->lock = open(s->db, (alone ? O_RDWR : O_RDONLY) | O_CLOEXEC);
    if (s->lock < 0)
        return refuse_source(task, s, errno);
    while (err == OK && flock(s->lock, (alone ? LOCK_EX : LOCK_SH) | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK)
            return task_fail(task, err_of_errno(errno), "cannot lock %s: %s", s->db, strerror(errno));
        err = task_wait_for_lock(task, &waited_ms);
    }
    return err == ERR_LOCKED ? task_fail(task, err, "%s is in use: stop etcd first", s->dir) : err;
}

/* --- its raft log ------------------------------------------------------------------------------------------- */

struct snapshots { /* records of the log, until it is known which of them count */
    struct raft_log_snapshot *items;
    size_t count, cap;
};

static void note_snapshot(struct snapshots *all, const struct raft_log_snapshot *s)
{
    if (all->count == all->cap) {
        all->cap = all->cap == 0 ? 16 : 2 * all->cap;
        all->items = mem_realloc_array(all->items, all->cap, sizeof *all->items);
    }
    all->items[all->count++] = *s;
}

static err_t walk_error(struct task *task, const struct raft_log_walk *w, err_t err)
{
    return task_fail(task, err, "etcd's WAL %s: %s", err == ERR_CORRUPT ? "is corrupt" : "cannot be read",
                     raft_log_walk_report(w));
}

/* What the log says as a whole. */
static err_t survey(struct task *task, struct source *s)
{
    struct snapshots all = {0};
    struct raft_log_walk *w;
    struct raft_log_item i;
    err_t err = raft_log_walk_new(s->disk, s->wal, &w);

    if (err == ERR_NOT_FOUND)
        return task_fail(task, err,
                         "there is no WAL in %s. If etcd ran with --wal-dir, pass that directory to `orloputl import` "
                         "as --from-wal-dir",
                         s->wal);
    if (err != OK)
        return task_fail(task, err, "cannot read the WAL in %s: %s", s->wal, err_text(err));
    while ((err = raft_log_walk_next(w, &i)) == OK)
        if (i.kind == LOG_ITEM_STATE)
            s->state = i.state;
        else if (i.kind == LOG_ITEM_SNAPSHOT)
            note_snapshot(&all, &i.snapshot);
        else {
            s->last_index = i.entry.index;
            s->entry_bytes += i.entry.data.len;
        }
    if (err == ERR_NOT_FOUND) {
        err = OK;
        raft_log_walk_ids(w, &s->member_id, &s->cluster_id);
        s->has_short_wal = raft_log_walk_is_short(w);
        for (size_t k = 0; k < all.count; k++)
            if (all.items[k].index <= s->state.commit && all.items[k].index >= s->snapshot.index)
                s->snapshot = all.items[k];
    } else {
        (void)walk_error(task, w, err);
    }
    mem_free(all.items);
    raft_log_walk_free(w);
    return err;
}

/* --- our raft log ------------------------------------------------------------------------------------------- */

struct copy {
    struct task *task;
    struct raft_log *log;
    /* of all writes but the last one: it may not commit what is replaced further on */
    struct raft_hard_state state;
    uint64_t number, last_index;
    struct raft_log_entry entries[BATCH_ENTRIES];
    size_t count;
    struct buf data; /* of the entries, whose pointers are offsets until they are written */
};

static err_t write_batch(struct copy *c, struct raft_hard_state state, bool sync)
{
    struct raft_log_write w = {
        .entries = c->entries, .entry_count = c->count, .state = state, .number = c->number++, .sync = sync};
    err_t err;

    for (size_t i = 0; i < c->count; i++)
        c->entries[i].data.data = c->data.data + (uintptr_t)c->entries[i].data.data;
    err = raft_log_append(c->log, &w);
    c->count = 0;
    buf_clear(&c->data);
    return err == OK ? OK : task_fail(c->task, err, "cannot write the new WAL: %s", err_text(err));
}

static err_t copy_entry(struct copy *c, const struct raft_log_entry *e)
{
    err_t err = OK;

    if (e->index > c->last_index + 1)
        return task_fail(c->task, ERR_CORRUPT, "etcd's WAL is corrupt: entry %" PRIu64 " follows entry %" PRIu64,
                         e->index, c->last_index);
    if (c->count == BATCH_ENTRIES || c->data.len >= BATCH_BYTES || (c->count > 0 && e->index != c->last_index + 1))
        err = write_batch(c, c->state, false);
    c->last_index = e->index;
    c->entries[c->count] = *e;
    c->entries[c->count++].data.data = (const uint8_t *)(uintptr_t)c->data.len;
    if (v2_store_is_client_request(e))
        c->entries[c->count - 1].data.len = 0;
    else
        buf_append_bytes(&c->data, e->data);
    return err;
}

static err_t copy_item(struct copy *c, const struct source *s, const struct raft_log_walk *w,
                       const struct raft_log_item *i)
{
    uint64_t done, total;
    err_t err;

    /* Of an older term: what a deposed leader had not committed when it was sent the snapshot. */
    if (i->kind != LOG_ITEM_ENTRY || i->entry.index <= s->snapshot.index || i->entry.term < s->snapshot.term)
        return OK;
    err = copy_entry(c, &i->entry);
    raft_log_walk_progress(w, &done, &total);
    return err == OK ? task_progress(c->task, done, total) : err;
}

static err_t copy_entries(struct copy *c, const struct source *s)
{
    struct raft_log_walk *w;
    struct raft_log_item i;
    err_t err = raft_log_walk_new(s->disk, s->wal, &w), copied = OK;

    if (err != OK)
        return task_fail(c->task, err, "%s: %s", s->wal, err_text(err));
    while (copied == OK && (err = raft_log_walk_next(w, &i)) == OK)
        copied = copy_item(c, s, w, &i);
    if (copied == OK && err != ERR_NOT_FOUND)
        copied = walk_error(c->task, w, err);
    raft_log_walk_free(w);
    return copied;
}

/* `applied`: what the tables hold. Its entry may be committed without the log saying so. */
static err_t copy_log(struct task *task, const struct source *s, const struct new_member *m, uint64_t applied,
                      bool commit_all)
{
    struct copy *c = mem_zalloc(sizeof *c);
    struct raft_log_write first = {.snapshot = &s->snapshot,
                                   .restore = true,
                                   .state = {s->snapshot.term, 0, s->snapshot.index},
                                   .number = 1,
                                   .sync = true};
    struct raft_log_options o = {.disk = m->disk,
                                 .dir = m->wal,
                                 .member_id = s->member_id,
                                 .cluster_id = s->cluster_id,
                                 .first = s->snapshot.index > 0 ? &first : NULL};
    struct raft_hard_state last = s->state;
    err_t err;

    *c = (struct copy){
        .task = task, .state = first.state, .number = s->snapshot.index > 0 ? 2 : 1, .last_index = s->snapshot.index};
    if (last.commit < applied)
        last.commit = applied;
    err = raft_log_create(&o, &c->log);
    if (err != OK)
        (void)task_fail(task, err, "cannot write the new WAL: %s", err_text(err));
    if (err == OK)
        err = copy_entries(c, s);
    if (err == OK && c->last_index < last.commit)
        err = task_fail(task, ERR_CORRUPT,
                        "etcd's WAL is incomplete, or belongs to another database: %s ends at entry %" PRIu64
                        ", but entry %" PRIu64 " was committed",
                        s->wal, c->last_index, last.commit);
    if (commit_all)
        last.commit = c->last_index;
    if (err == OK)
        err = write_batch(c, last, true);
    raft_log_close(c->log);
    buf_deinit(&c->data);
    mem_free(c);
    return err;
}

/* --- the backend file ------------------------------------------------------------------------------------------ */

/* Only what the bucket `meta` says. */
static err_t read_summary(struct task *task, const struct source *s, const struct new_member *m,
                          struct etcd_db_summary *out)
{
    struct etcd_db_load_options o = {.disk = s->disk, .path = s->db, .tables = m->tables};
    struct etcd_db_loader *l;
    err_t err = etcd_db_loader_new(&o, task->report, sizeof task->report, &l);

    if (err != OK)
        return err;
    *out = *etcd_db_loader_summary(l);
    etcd_db_loader_free(l);
    return OK;
}

/* A snapshot from the leader may have come when etcd stopped: then its file is beside the old one,
 * which it was about to replace. */
static err_t choose_file(struct task *task, struct source *s, const struct new_member *m, struct etcd_db_summary *out)
{
    err_t err = read_summary(task, s, m, out);

    if (err != OK || s->snapshot.index <= out->at.index)
        return err;
    snprintf(s->db, sizeof s->db, "%s/" DIR_SNAP_PATH "/%016" PRIx64 ".snap.db", s->dir, s->snapshot.index);
    if (access(s->db, F_OK) == 0)
        return read_summary(task, s, m, out);
    if (errno != ENOENT)
        return task_fail(task, err_of_errno(errno), "cannot open %s: %s", s->db, strerror(errno));
    return task_fail(
        task, ERR_CORRUPT,
        "etcd's data is incomplete: the WAL starts after entry %" PRIu64 ", the database ends at entry %" PRIu64
        ", and the snapshot between them (%s) is missing. Check that this WAL belongs to this database. If "
        "it does, restore a backup, or remove the member and add it again",
        s->snapshot.index, out->at.index, s->db);
}

/* --- the v2 store of etcd 3.5 --------------------------------------------------------------------------------- */

/* etcd 3.5 writes no storage version, but keeps the one that an export gave it. */
static bool is_of_3_5(const struct etcd_db_summary *file)
{
    return file->storage_version[0] == '\0' || strncmp(file->storage_version, "3.5.", strlen("3.5.")) == 0;
}

/* Only etcd 3.4 writes a snapshot record without the members. Its restore of a newer snapshot file leaves that file's
 * storage version, members and term in the database. */
static bool has_record_of_3_4(const struct source *s)
{
    return s->snapshot.index > 0 && s->snapshot.conf.voter_count == 0;
}

/* If the WAL ends before that entry, copy_log() says so. */
static err_t read_term(struct task *task, const struct source *s, uint64_t index, uint64_t *out)
{
    struct raft_log_walk *w;
    struct raft_log_item i;
    uint64_t term = s->snapshot.term;
    err_t err = raft_log_walk_new(s->disk, s->wal, &w);

    if (err != OK)
        return task_fail(task, err, "cannot read the WAL in %s: %s", s->wal, err_text(err));
    while ((err = raft_log_walk_next(w, &i)) == OK)
        if (i.kind == LOG_ITEM_ENTRY && i.entry.index == index && index > s->snapshot.index)
            term = i.entry.term;
    err = err == ERR_NOT_FOUND ? OK : walk_error(task, w, err);
    raft_log_walk_free(w);
    if (err == OK)
        *out = term;
    return err;
}

static err_t read_v2_store(struct task *task, const struct etcd_member_options *o, struct source *s, uint64_t applied)
{
    const struct etcd_v2_source from = {
        .disk = s->disk, .dir = s->dir, .wal = s->wal, .db = s->db, .snapshot = &s->snapshot, .applied_index = applied};
    err_t err = etcd_v2_state_read(task, &from, &s->v2);

    if (err != OK || s->v2.client_key[0] == '\0' || o->drop_v2_data)
        return err;
    return task_fail(task, ERR_VERSION,
                     "clients have written to etcd's v2 store (for example %s), and orlop has no v2 API. Copy what you "
                     "need to the v3 API with etcd, then import without the v2 data: `orloputl import %s --data-dir "
                     "NEW-DIR --drop-v2-data`",
                     s->v2.client_key, shell_word(&task->arena, s->dir));
}

/* --- all of it --------------------------------------------------------------------------------------------------- */

/* The import takes long, and must not read from a directory that takes the path meanwhile. Errors show at the first read. */
static void pin_source(const struct source *s)
{
    char member[DIR_PATH_MAX];

    if (dir_path(s->dir, "member", member) == OK)
        (void)disk_posix_pin(s->disk, member, s->disk);
    (void)disk_posix_pin(s->disk, s->wal, s->disk);
}

static err_t open_source(struct task *task, const struct etcd_member_options *o, struct source *s)
{
    err_t err;

    s->dir = o->from;
    s->lock = -1;
    s->disk = disk_posix_new(".");
    snprintf(s->db, sizeof s->db, "%s/" DIR_ETCD_DB_PATH, s->dir);
    if (o->from_wal_dir[0] != '\0')
        snprintf(s->wal, sizeof s->wal, "%s", o->from_wal_dir);
    else
        snprintf(s->wal, sizeof s->wal, "%s/" DIR_WAL_PATH, s->dir);
    pin_source(s);
    err = refuse_orlop(task, s);
    if (err == OK)
        err = take_lock(task, s, o->in_place != NULL);
    return err == OK ? survey(task, s) : err;
}

static void close_source(struct source *s)
{
    if (s->lock >= 0)
        close(s->lock);
    disk_destroy(s->disk);
    v2_store_deinit(&s->v2);
}

/* Values are in two tables, compressed if they can be: no more than this is needed, and mostly
 * less. */
static err_t check_space(struct task *task, const struct source *s, const char *data_dir)
{
    struct stat db;
    uint64_t needed, there;

    if (stat(s->db, &db) != 0)
        return task_fail(task, err_of_errno(errno), "cannot determine the size of %s: %s", s->db, strerror(errno));
    needed = 2 * (uint64_t)db.st_size + s->entry_bytes;
    there = free_space_of(data_dir).bytes;
    if (there >= needed)
        return OK;
    return task_fail(
        task, ERR_NO_SPACE,
        "no space left on its disk: the import needs up to %" PRIu64 " MiB and %" PRIu64
        " MiB are free. Free some space, or import to another disk with `orloputl import %s --data-dir NEW-DIR`",
        (needed >> 20) + 1, there >> 20, shell_word(&task->arena, s->dir));
}

static err_t check_wal_matches(struct task *task, const struct etcd_member_options *o, const struct source *s,
                               const struct new_member *m, const struct etcd_db_summary *summary)
{
    const struct etcd_wal_match match = {.disk = s->disk,
                                         .wal = s->wal,
                                         .db = s->db,
                                         .tables = m->tables,
                                         .summary = summary,
                                         .snapshot = &s->snapshot,
                                         .is_named = o->from_wal_dir[0] != '\0',
                                         .trusts_members = !is_of_3_5(summary)};

    return etcd_wal_match_check(task, &match);
}

static err_t fill(struct task *task, const struct etcd_member_options *o, struct source *s, struct new_member *m)
{
    struct etcd_db_load_options load = {.disk = s->disk, .path = s->db};
    struct etcd_db_summary summary;
    err_t err = new_member_open_database(task, m) ?: choose_file(task, s, m, &summary);

    if (err == OK && summary.at.term == 0)
        err = task_fail(
            task, ERR_VERSION,
            "%s was written by etcd 3.4 or older, or by an etcd that was killed before its first commit: start "
            "etcd 3.5 or later on it, stop it cleanly, and try again",
            s->db);
    if (err == OK && has_record_of_3_4(s))
        err = read_term(task, s, summary.at.index, &load.applied_term);
    if (err == OK && (is_of_3_5(&summary) || has_record_of_3_4(s))) {
        err = read_v2_store(task, o, s, summary.at.index);
        load.membership = &s->v2.membership;
    }
    if (err == OK)
        err = new_member_load(task, m, load, &summary);
    if (err == OK)
        err = copy_log(task, s, m, summary.at.index, o->commit_all);
    return err == OK ? check_wal_matches(task, o, s, m, &summary) : err;
}

static err_t begin_in_place(struct task *task, struct data_dir *dir, struct new_member *m)
{
    char keep_as[DIR_PATH_MAX];
    err_t err = data_dir_name_kept(dir, DIR_KEPT_BY_LATER_IMPORT, DIR_KEPT_MAX, task->report, keep_as);

    /* The name without a number is the oldest, so it is not used again while a numbered one exists. */
    if (err == OK && strcmp(keep_as, DIR_KEPT_BY_LATER_IMPORT "1") == 0 &&
        !dir_has(data_dir_disk(dir), DIR_KEPT_BY_IMPORT, &err))
        strcpy(keep_as, DIR_KEPT_BY_IMPORT);
    return err == OK ? new_member_begin_in(task, dir, keep_as, 0, m) : err;
}

err_t etcd_member_import(struct task *task, const struct etcd_member_options *o, struct etcd_member_result *out)
{
    struct source s = {0};
    struct new_member m = {0};
    struct kv_store_status status;
    err_t err;

    task_progress_begin(task, "importing");
    err = open_source(task, o, &s);
    if (err == OK && o->in_place != NULL) /* a server does not fill its disk to find out */
        err = check_space(task, &s, o->data_dir);
    if (err == OK)
        err = o->in_place != NULL ? begin_in_place(task, o->in_place, &m)
                                  : new_member_begin(task, o->data_dir, o->wal_dir, DIR_RESTORE, &m);
    if (err == OK)
        err = fill(task, o, &s, &m);
    if (err == OK)
        err = new_member_verify(task, &m, &status);
    task_progress_end(task);
    if (err == OK)
        err = new_member_commit(task, &m);
    if (err == OK)
        *out = (struct etcd_member_result){
            .member_id = s.member_id,
            .cluster_id = s.cluster_id,
            .revision = status.revision,
            .dropped_v2_data = s.v2.client_key[0] != '\0',
            .has_short_wal = s.has_short_wal,
            .kept_as = (const char *)arena_copy(&task->arena, bytes_of(m.keep_as, strlen(m.keep_as) + 1)).data};
    new_member_deinit(&m);
    close_source(&s);
    return err;
}
