#include "server/builder/own_backup.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/thread.h"
#include "server/backup/fetch.h"
#include "server/backup/log.h"
#include "server/backup/memory.h"
#include "server/backup/notes.h"
#include "server/dir/layout.h"
#include "storage/disk/dir_files.h"

enum {
    POLL_US = 500,
    LOCAL_TIMEOUT_MS = 60000, /* the member's own disk may be slow, but is never out of reach */
};

/* --- the listing --- */

struct listing {
    struct own_backup *backup;
    uint64_t cluster;
    err_t err;
    atomic_bool is_done;
};

static void *list(void *ctx)
{
    struct listing *l = ctx;

    l->err = backup_catalog_read(l->backup->target, l->cluster, &l->backup->catalog);
    l->is_done = true;
    return NULL;
}

/* With a task, it waits as long as the listing advances, and the task is not cancelled. */
static void await(struct task *task, const struct listing *l, uint64_t timeout_ms)
{
    uint64_t since_ms = clock_monotonic_ms();
    size_t seen = 0;

    while (!l->is_done && clock_monotonic_ms() - since_ms < timeout_ms) {
        if (task != NULL && task_progress(task, 0, 0) != OK)
            return;
        if (task != NULL && l->backup->progress != seen) {
            seen = l->backup->progress;
            since_ms = clock_monotonic_ms();
        }
        usleep(POLL_US);
    }
}

static err_t list_within(struct task *task, struct own_backup *b, uint64_t cluster, uint64_t timeout_ms)
{
    struct listing l = {.backup = b, .cluster = cluster};
    pthread_t thread;
    const err_t err = thread_start(&thread, list, &l);

    if (err != OK)
        return err;
    await(task, &l, timeout_ms);
    b->stop = !l.is_done;
    pthread_join(thread, NULL);
    return b->stop ? ERR_STOPPED : l.err;
}

/* The member remembers another target, and has not got far enough since the change to create this one. */
static bool never_existed(const struct own_backup *b, struct disk *disk)
{
    const char *dir = text_after(b->access.url, "file://");
    struct backup_memory memory;
    err_t err = OK;

    return b->is_local && dir != NULL && access(dir, F_OK) != 0 && errno == ENOENT &&
           dir_has(disk, DIR_BACKUP_PATH, &err) && backup_memory_load(disk, b->access.url, &memory) == OK &&
           memory.writer == 0;
}

/* 0: the target has nothing of that writer. */
static uint64_t cluster_of_writer(const struct own_backup *b, uint64_t writer)
{
    for (size_t i = 0; i < b->catalog.count; i++)
        if (b->catalog.objects[i].writer == writer)
            return b->catalog.objects[i].cluster;
    return 0;
}

/* A backup has another URL on a mounted disk, or in a copy. A writer's ID is unique, so it identifies the backup there. */
static uint64_t writer_under_other_url(const struct own_backup *b, struct disk *disk)
{
    const uint64_t writer = backup_memory_last_writer(disk);

    return cluster_of_writer(b, writer) != 0 ? writer : 0;
}

static void open_and_list(struct task *task, struct own_backup *b, struct disk *disk, uint64_t cluster,
                          uint64_t timeout_ms)
{
    struct backup_memory memory;
    err_t err;

    b->access.progress = &b->progress;
    if (b->access.url == NULL || b->target != NULL || b->problem[0] != '\0' || never_existed(b, disk) ||
        backup_target_open(&b->access, &b->stop, b->problem, sizeof b->problem, &b->target) != OK)
        return;
    if (backup_memory_load(disk, b->access.url, &memory) == OK)
        b->writer = memory.writer;
    err = list_within(task, b, cluster, b->is_local ? LOCAL_TIMEOUT_MS : timeout_ms);
    if (err == OK && b->catalog.count == 0 && b->writer != 0 && (!b->is_local || memory.on_other_disk))
        snprintf(b->problem, sizeof b->problem, "it is empty, although the member has written to it");
    if (err == OK) {
        b->writer = b->writer ?: writer_under_other_url(b, disk);
        return;
    }
    snprintf(b->problem, sizeof b->problem, "%s", b->stop ? "it does not respond" : backup_target_why(b->target, err));
    own_backup_close(b);
}

void own_backup_list(struct own_backup *b, struct disk *disk, uint64_t cluster, uint64_t timeout_ms)
{
    open_and_list(NULL, b, disk, cluster, timeout_ms);
}

err_t own_backup_await_list(struct task *task, struct own_backup *b, struct disk *disk, uint64_t cluster,
                            uint64_t timeout_ms)
{
    open_and_list(task, b, disk, cluster, timeout_ms);
    return task_progress(task, 0, 0);
}

bool own_backup_may_be_ahead(const struct own_backup *b, uint64_t index, uint64_t revision)
{
    for (size_t i = 0; i < b->catalog.count; i++) {
        const struct backup_object *o = &b->catalog.objects[i];

        if (o->last > index && (o->revision > revision || (b->is_local && o->writer == b->writer)))
            return true;
    }
    return false;
}

bool own_backup_blames_object(struct own_backup *b, err_t err)
{
    const struct backup_target *t = b->target;
    const bool lacks_key = err == ERR_CONFIG && t->key_id != 0 && backup_keys_find(t->keys, t->key_id) == NULL;

    if (!lacks_key && (err == ERR_CORRUPT || err == ERR_NOT_FOUND || err == ERR_CONFIG))
        return true;
    if (err == ERR_STOPPED || err == ERR_NO_SPACE || t->report[0] == '\0')
        return false;
    snprintf(b->problem, sizeof b->problem, "%s", t->report);
    return true;
}

void own_backup_close(struct own_backup *b)
{
    backup_catalog_deinit(&b->catalog);
    backup_target_close(b->target);
    mem_free(b->proven);
    b->target = NULL;
    b->proven = NULL;
}

/* --- one history --- */

struct candidate {
    struct backup_history history;
    uint64_t last, revision;
    uint64_t shared; /* rule 1; 0: none */
    bool differs;
    bool continues; /* rule 2 */
};

/* backup_entry_hash() of an entry of the WAL; 0 also if it is not intact. */
static uint64_t own_hash(const struct own_log *log, uint64_t index)
{
    struct buf storage = {0};
    struct raft_log_entry e;
    const uint64_t hash = raft_log_salvaged_read(log->wal, index, &storage, &e) == OK ? backup_entry_hash(&e) : 0;

    buf_deinit(&storage);
    return hash;
}

/* 0: the WAL does not show it. */
static uint64_t last_request(const struct own_log *log)
{
    if (log->wal->last_index < log->applied_index)
        return 0;
    for (uint64_t index = log->wal->last_index; raft_log_salvaged_find(log->wal, index) != NULL; index--)
        if (own_hash(log, index) != 0)
            return index;
    return 0;
}

static void compare_entry(const struct own_log *log, const struct raft_log_entry *e, struct candidate *c)
{
    const struct raft_log_found *own = raft_log_salvaged_find(log->wal, e->index);
    const uint64_t hash = own == NULL ? 0 : backup_entry_hash(e);

    c->differs |= e->index == log->applied_index && e->term != log->term;
    if (own != NULL && (own->term != e->term || own_hash(log, e->index) != hash))
        c->differs = true;
    else if (hash != 0)
        c->shared = e->index;
}

static bool overlaps(const struct own_log *log, uint64_t first, uint64_t last)
{
    const struct raft_log_salvaged *wal = log->wal;

    return (first <= log->applied_index && log->applied_index <= last) ||
           (wal->entry_count > 0 && first <= min_u64(last, wal->last_index) && wal->entries[0].index <= last);
}

static bool wal_has_anchor(const struct own_backup *b, const struct own_log *log, const struct backup_object *o)
{
    return raft_log_salvaged_find(log->wal, o->anchor) != NULL &&
           backup_keys_is_anchor(b->access.keys, own_hash(log, o->anchor), o->anchor_hash);
}

/* Where the WAL has the anchor, the name is enough. */
static void compare_log(struct own_backup *b, const struct own_log *log, const struct backup_object *o, uint64_t last,
                        struct candidate *c)
{
    struct backup_log_reader reader = {0};
    struct backup_log_item item;
    struct bytes rest;

    if (o->anchor <= last && wal_has_anchor(b, log, o)) {
        c->shared = o->anchor;
        return;
    }
    if (overlaps(log, o->first, last) && backup_fetch_log(b->target, o, &reader, &rest) == OK)
        while (backup_log_next(&rest, &item) == OK)
            if (!item.is_mark && !item.is_setting && item.entry.index <= last)
                compare_entry(log, &item.entry, c);
    backup_log_reader_deinit(&reader);
}

/* The last entry of an object that is in this history, up to `limit`; 0: none. */
static uint64_t part_in(const struct own_backup *b, const struct candidate *c, const struct backup_object *o,
                        uint64_t limit)
{
    const uint64_t reach = o->cluster == b->cluster ? min_u64(limit, backup_history_reach(&c->history, o)) : 0;

    if (o->kind == BACKUP_COPY)
        return o->last <= reach && o->trust != BACKUP_DIVERGED ? o->last : 0;
    return o->kind == BACKUP_LOG && o->first <= min_u64(o->last, reach) ? min_u64(o->last, reach) : 0;
}

/* A base backup that no write has followed has such a log. Only its anchor ties the base backup to a WAL. */
static bool is_empty_log_in(const struct own_backup *b, const struct candidate *c, const struct backup_object *o)
{
    return o->kind == BACKUP_LOG && o->cluster == b->cluster && o->first > o->last &&
           o->anchor <= backup_history_reach(&c->history, o);
}

static struct candidate compare_history(struct own_backup *b, const struct own_log *log, uint64_t writer)
{
    struct candidate c = {0};

    backup_history_find(&b->catalog, b->cluster, writer, &c.history);
    for (size_t i = b->catalog.count; i-- > 0;) {
        const struct backup_object *o = &b->catalog.objects[i];
        const uint64_t last = part_in(b, &c, o, UINT64_MAX);

        if (c.shared == 0 && is_empty_log_in(b, &c, o) && wal_has_anchor(b, log, o))
            c.shared = o->anchor;
        if (last == 0)
            continue;
        c.last = max_u64(c.last, last);
        c.revision = max_u64(c.revision, last == o->last ? o->revision : 0);
        c.differs |= o->kind == BACKUP_COPY && last >= log->applied_index && o->revision < log->revision;
        if (o->kind == BACKUP_LOG && c.shared == 0)
            compare_log(b, log, o, last, &c);
    }
    c.continues = !c.differs && (backup_history_reach(&c.history, &(struct backup_object){.writer = b->writer}) != 0 ||
                                 (c.shared != 0 && c.shared == last_request(log)));
    return c;
}

/* --- all histories --- */

/* The names of these objects join writers, so they must be as authentic as the logs. */
static void drop_forged_links(struct own_backup *b)
{
    bool *dropped = mem_zalloc((b->catalog.count + 1) * sizeof *dropped);
    char name[BACKUP_NAME_MAX + 1];

    for (size_t i = b->catalog.count; i-- > 0 && b->access.keys != NULL;) {
        const struct backup_object *o = &b->catalog.objects[i];
        struct buf content = {0};
        err_t err;

        if (o->kind != BACKUP_AFTER || o->cluster != b->cluster)
            continue;
        backup_object_name(o, name);
        err = backup_target_get_bytes(b->target, name, BACKUP_PART_BYTES, &content);
        if (err != OK) {
            (void)own_backup_blames_object(b, err);
            dropped[i] = true;
        }
        buf_deinit(&content);
    }
    backup_catalog_drop_all(&b->catalog, dropped);
    mem_free(dropped);
}

static bool has_other_voters(const struct own_backup *b, uint64_t writer)
{
    char members[4096];

    return backup_members_get(b->target, &b->catalog, b->cluster, writer, members, sizeof members) == OK &&
           strchr(members, ',') != NULL;
}

bool own_backup_was_joined(struct own_backup *b, uint64_t cluster)
{
    bool was_joined = false;

    b->cluster = cluster;
    for (size_t i = 0; i < b->catalog.count; i++) {
        const struct backup_object *o = &b->catalog.objects[i];
        struct backup_history h;

        if (!backup_catalog_is_tip(&b->catalog, o) || !backup_history_ends(&b->catalog, o))
            continue;
        backup_history_find(&b->catalog, cluster, o->writer, &h);
        was_joined |= backup_history_reach(&h, &(struct backup_object){.writer = b->writer}) != 0 &&
                      has_other_voters(b, o->writer);
        backup_history_deinit(&h);
    }
    return was_joined;
}

/* Retention may have removed all that an old image shares with a later history. */
static void note_if_ahead(struct own_backup *b, const struct own_log *log, const struct candidate *c)
{
    const uint64_t writer = c->history.writers[0].writer;
    const bool is_later = !c->differs && b->writer != 0 && writer > b->writer;

    if ((c->continues || is_later) && c->last > max_u64(log->wal->last_index, log->applied_index) &&
        !has_other_voters(b, writer))
        b->ahead_revision = max_u64(b->ahead_revision, c->revision);
}

static void accept_history(struct own_backup *b, const struct candidate *c, bool is_fork)
{
    const bool is_whole = c->continues && (!is_fork || c->history.writers[0].writer == b->writer);

    for (size_t i = 0; i < b->catalog.count; i++)
        b->proven[i] = max_u64(b->proven[i], part_in(b, c, &b->catalog.objects[i], is_whole ? UINT64_MAX : c->shared));
}

void own_backup_prove(struct own_backup *b, const struct own_log *log)
{
    struct candidate *all = mem_alloc((b->catalog.count + 1) * sizeof *all);
    size_t count = 0, continuing = 0;

    assert(b->proven == NULL);
    b->cluster = log->wal->cluster_id ?: cluster_of_writer(b, b->writer);
    drop_forged_links(b);
    for (size_t i = 0; i < b->catalog.count; i++) {
        const struct backup_object *o = &b->catalog.objects[i];
        bool is_leaf;

        if (o->cluster != b->cluster)
            continue;
        b->highest_revision = max_u64(b->highest_revision, o->revision);
        if (i > 0 && o[-1].writer == o->writer)
            continue;
        is_leaf = backup_history_ends(&b->catalog, o) && o->contained_in == 0;
        if (is_leaf || o->writer == b->writer)
            all[count++] = compare_history(b, log, o->writer);
        continuing += is_leaf && all[count - 1].continues;
    }
    b->proven = mem_zalloc((b->catalog.count + 1) * sizeof *b->proven);
    for (size_t i = 0; i < count; i++) {
        accept_history(b, &all[i], continuing > 1);
        note_if_ahead(b, log, &all[i]);
        backup_history_deinit(&all[i].history);
    }
    mem_free(all);
}
