/* `orloputl backup dump` and `backup log`: the keys of a backup at one point, and their changes.
 *
 * Only a replay shows which transactions succeeded. So both restore a base backup into a scratch directory.
 * That may be on the disk of a member, so they leave it half of its free space. */
#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "base/json/write.h"
#include "base/os/free_space.h"
#include "base/os/scratch_dir.h"
#include "base/utf8.h"
#include "cmd/orloputl/backup.h"
#include "server/apply/request.h"
#include "server/backup/copy.h"
#include "server/backup/interval.h"

enum {
    LOG_GROWTH = 2, /* tables are compressed less than logs */
    SPACE_CHECK_BYTES = 256 << 10,
};

struct reading {
    struct utl *u;
    struct bytes prefix, contains;
    struct buf line;
    uint64_t count;
    int write_errno;
    uint64_t free_bytes;      /* in the scratch directory, at the start */
    uint64_t unchecked_bytes; /* printed since the last look at the free space */
    bool omits_values;        /* of `backup dump` */
    /* of `backup log` */
    bool json;
    uint64_t since_ms, mark_ms;
    struct backup_interval stamps;
    struct arena arena;
};

static struct reading reading_of(struct utl *u)
{
    signal(SIGPIPE, SIG_IGN); /* the scratch directory must be removed */
    return (struct reading){.u = u,
                            .prefix = bytes_str(u->line.arg_count > 0 ? u->line.args[0] : ""),
                            .contains = bytes_str(line_text(&u->line, "contains"))};
}

static bool has_text(struct bytes b, struct bytes text)
{
    return text.len == 0 || (b.len > 0 && memmem(b.data, b.len, text.data, text.len) != NULL);
}

/* What the route's logs add to its base backup. `backup log` may replay a week of them, but that replays the compactions
 * too. */
static uint64_t replay_bytes(const struct backup_job *j)
{
    uint64_t bytes = 0;

    for (size_t i = 0; j->observer == NULL && i < j->route.count; i++)
        if (j->route.logs[i].log.bytes != BACKUP_BYTES_UNKNOWN)
            bytes += LOG_GROWTH * j->route.logs[i].log.bytes;
    return bytes;
}

static err_t visit(struct reading *r, struct backup_job *j, err_t (*use)(void *ctx, struct kv_view *view))
{
    struct output_file dir = {0};
    err_t err = output_dir_begin(r->u, utl_scratch_path(r->u), &dir);

    if (err == OK) {
        r->free_bytes = r->free_bytes ?: free_space_of(dir.part).bytes;
        j->reserve_bytes = r->free_bytes == FREE_SPACE_UNKNOWN ? 0 : r->free_bytes / 2 + replay_bytes(j);
        err = backup_job_visit(&r->u->task, j, dir.part, use, r);
    }
    output_file_deinit(&dir);
    if (err != ERR_NO_SPACE)
        return err;
    return utl_fail(r->u, err,
                    "reading the backup would take more than half of the %" PRIu64
                    " MB that are free in %s; set TMPDIR to a directory on a disk with more space",
                    r->free_bytes / 1000000, scratch_dir());
}

/* orlopctl keeps the output beside the scratch directory, and its size cannot be known beforehand. */
static bool has_room_for(struct reading *r, size_t bytes)
{
    r->unchecked_bytes += bytes;
    if (r->unchecked_bytes < SPACE_CHECK_BYTES || r->free_bytes == FREE_SPACE_UNKNOWN)
        return true;
    r->unchecked_bytes = 0;
    return free_space_of(scratch_dir()).bytes >= r->free_bytes / 2 + bytes;
}

/* As `orlopctl dump` does. */
static void write_bytes(struct buf *out, const char *name, struct bytes b)
{
    char suffixed[32];

    if (b.len == 0 || (utf8_is_valid(b) && memchr(b.data, 0, b.len) == NULL)) {
        json_write_styled(out, name, b, JSON_STYLE_TERMINAL);
        return;
    }
    snprintf(suffixed, sizeof suffixed, "%s_base64", name);
    json_write_base64(out, suffixed, b);
}

static err_t print_line(struct reading *r)
{
    if (!has_room_for(r, r->line.len))
        return ERR_NO_SPACE;
    if (r->u->task.progress.drawn_ms != 0 && isatty(STDOUT_FILENO))
        task_progress_end(&r->u->task);
    buf_append_byte(&r->line, '\n');
    fwrite(r->line.data, 1, r->line.len, stdout);
    buf_clear(&r->line);
    r->count++;
    r->write_errno = ferror(stdout) ? errno : 0;
    return r->write_errno != 0 ? ERR_IO : task_progress(&r->u->task, 0, 0);
}

static void print_revision(struct reading *r, int64_t revision)
{
    if (!line_has(&r->u->line, "print-revision"))
        return;
    json_begin_object(&r->line, NULL);
    json_write_int(&r->line, "revision", revision);
    json_end_object(&r->line);
    puts(arena_take_text(&r->arena, &r->line));
}

/* A closed pipe now ends the program silently, as it does others. */
static err_t finish(struct reading *r, err_t err)
{
    arena_deinit(&r->arena);
    buf_deinit(&r->line);
    if (err == OK && fflush(stdout) != 0)
        r->write_errno = errno;
    signal(SIGPIPE, SIG_DFL);
    if (r->write_errno == EPIPE)
        raise(SIGPIPE);
    return r->write_errno == 0 ? err : utl_fail(r->u, ERR_IO, "cannot write the output: %s", strerror(r->write_errno));
}

/* --- dump --------------------------------------------------------------------------------------------------------- */

static bool write_lease_ttl(void *ctx, struct bytes id, struct bytes row)
{
    struct reading *r = ctx;
    const Internalpb__Lease *lease = (Internalpb__Lease *)pb_decode(&internalpb__lease__descriptor, &r->arena, row);

    (void)id;
    if (lease != NULL)
        json_write_int(&r->line, "lease_ttl", lease->ttl);
    arena_reset(&r->arena);
    return false;
}

/* Renewals are not logged, so a backup does not know when a lease expires. */
static err_t write_lease(struct reading *r, struct kv_view *view, int64_t lease)
{
    uint8_t id[sizeof lease];
    err_t err;

    be64_encode(id, (uint64_t)lease);
    json_write_hex(&r->line, "lease", (uint64_t)lease);
    err = kv_view_meta_scan(view, KV_META_LEASE, bytes_of(id, sizeof id), write_lease_ttl, r);
    json_write_null(&r->line, "lease_expires");
    return err;
}

static err_t print_pair(struct reading *r, struct kv_view *view, const struct kv_pair *p)
{
    err_t err = OK;

    json_begin_object(&r->line, NULL);
    write_bytes(&r->line, "key", p->key);
    if (r->omits_values)
        json_write_uint(&r->line, "value_bytes", p->value.len);
    else
        write_bytes(&r->line, "value", p->value);
    json_write_int(&r->line, "create_revision", p->create_rev);
    json_write_int(&r->line, "mod_revision", p->mod_rev);
    json_write_int(&r->line, "version", p->version);
    if (p->lease != 0)
        err = write_lease(r, view, p->lease);
    json_end_object(&r->line);
    return err == OK ? print_line(r) : err;
}

static err_t print_pairs(void *ctx, struct kv_view *view)
{
    struct reading *r = ctx;
    const struct bytes zero = bytes_of("", 1);
    struct kv_scan *scan = NULL;
    struct kv_pair pair;
    err_t err = kv_scan_open(view, (struct kv_range){r->prefix.len > 0 ? r->prefix : zero, zero}, 0, true, &scan);

    while (err == OK && (err = kv_scan_next(scan, &pair)) == OK && bytes_start_with(pair.key, r->prefix))
        err = has_text(pair.key, r->contains) ? print_pair(r, view, &pair) : task_progress(&r->u->task, 0, 0);
    if (err == OK)
        err = kv_scan_check(scan, pair.key);
    kv_scan_close(scan);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* A revision gets no time: that of its mark can be later than the time that `backup log` shows for the next one. */
static err_t dump(struct utl *u, struct backup_job *j, void *ctx)
{
    struct reading *r = ctx;
    const err_t err = visit(r, j, print_pairs);
    char when[32];

    task_progress_end(&u->task);
    backup_time_text(j->unix_ms, when);
    if (err == OK)
        print_revision(r, j->revision);
    if (err == OK)
        fprintf(stderr, "Read %" PRIu64 " keys from the backup: revision %" PRId64 "%s%s.\n", r->count, j->revision,
                j->goal.revision == 0 ? ", as of " : "", j->goal.revision == 0 ? when : "");
    return err;
}

err_t utl_backup_dump(struct utl *u)
{
    struct reading r = reading_of(u);

    r.omits_values = line_has(&u->line, "keys-only");
    return finish(&r, utl_backup_at_point(u, &(struct backup_job){0}, "reading the backup", dump, &r));
}

/* --- log ---------------------------------------------------------------------------------------------------------- */

/* Of the newest entry. Older releases made no stamps. */
static uint64_t time_of(const struct reading *r, const struct raft_log_entry *e)
{
    return r->stamps.stamp_term == e->term && r->stamps.stamp_ms != 0 ? r->stamps.stamp_ms : r->mark_ms;
}

static bool is_wanted(void *ctx, const struct backup_log_item *item)
{
    struct reading *r = ctx;
    const struct raft_log_entry *e = &item->entry;

    if (item->is_mark) {
        r->mark_ms = item->mark.unix_ms;
        return false;
    }
    backup_interval_add(&r->stamps, e, 0);
    if (e->type != RAFT_ENTRY_NORMAL || e->data.len == 0 || time_of(r, e) < r->since_ms)
        return false;
    arena_reset(&r->arena);
    return (has_text(e->data, r->prefix) && has_text(e->data, r->contains)) || !request_is_brief(e->data, &r->arena);
}

struct change {
    char time[40];
    uint64_t unix_ms;
    int64_t revision;
    struct bytes user, key;
    const char *type;
};

static err_t write_value(struct reading *r, struct kv_view *view, const char *name, struct bytes key, int64_t revision)
{
    struct kv_pair pair;
    const err_t err = kv_view_get(view, key, revision, &r->arena, &pair);

    if (err == OK)
        write_bytes(&r->line, name, pair.value);
    if (err == OK && revision == kv_view_revision(view)) {
        json_write_int(&r->line, "create_revision", pair.create_rev);
        json_write_int(&r->line, "version", pair.version);
        if (pair.lease != 0)
            json_write_hex(&r->line, "lease", (uint64_t)pair.lease);
    } else if (err == OK) {
        json_write_int(&r->line, "prev_create_revision", pair.create_rev);
        if (pair.lease != 0)
            json_write_hex(&r->line, "prev_lease", (uint64_t)pair.lease);
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t write_json(struct reading *r, struct kv_view *view, const struct change *c)
{
    err_t err;

    json_begin_object(&r->line, NULL);
    json_write_text(&r->line, "time", c->time);
    json_write_uint(&r->line, "unix_ms", c->unix_ms);
    json_write_int(&r->line, "revision", c->revision);
    write_bytes(&r->line, "user", c->user);
    json_write_text(&r->line, "type", c->type);
    write_bytes(&r->line, "key", c->key);
    err = write_value(r, view, "value", c->key, c->revision);
    if (err == OK)
        err = write_value(r, view, "prev_value", c->key, c->revision - 1);
    json_end_object(&r->line);
    return err;
}

/* In quotes, unless it is printable ASCII. */
static void write_word(struct buf *out, struct bytes b)
{
    size_t plain = 0;

    while (plain < b.len && b.data[plain] > ' ' && b.data[plain] < 0x7f)
        plain++;
    buf_append_str(out, ", ");
    if (plain == b.len)
        buf_append_bytes(out, b);
    else
        json_write_styled(out, NULL, b, JSON_STYLE_TERMINAL);
}

static err_t print_change(struct reading *r, struct kv_view *view, const struct change *c)
{
    const err_t err = r->json ? write_json(r, view, c) : OK;

    if (!r->json) {
        buf_printf(&r->line, "%s, %" PRId64, c->time, c->revision);
        write_word(&r->line, c->user.len > 0 ? c->user : BYTES_LIT("-"));
        write_word(&r->line, bytes_str(c->type));
        write_word(&r->line, c->key);
    }
    return err == OK ? print_line(r) : err;
}

static struct change change_of(struct reading *r, const struct raft_log_entry *e, int64_t revision)
{
    const Internalpb__InternalRaftRequest *q = (const Internalpb__InternalRaftRequest *)pb_decode(
        &internalpb__internal_raft_request__descriptor, &r->arena, e->data);
    struct change c = {.unix_ms = time_of(r, e), .revision = revision};

    if (q != NULL && q->header != NULL)
        c.user = pb_bytes(q->header->username);
    backup_time_text(c.unix_ms, c.time);
    sprintf(c.time + strlen(c.time) - 1, ".%03uZ", (unsigned)(c.unix_ms % 1000));
    return c;
}

static err_t print_changes(void *ctx, const struct raft_log_entry *e, struct kv_view *view)
{
    struct reading *r = ctx;
    struct change c = change_of(r, e, kv_view_revision(view));
    struct kv_history *history;
    struct kv_change next;
    err_t err = kv_history_open(view, c.revision, &history);

    if (err != OK)
        return err;
    while (err == OK && (err = kv_history_next(history, &next)) == OK) {
        c.key = next.key;
        c.type = next.tombstone ? "DELETE" : next.create_rev == next.main ? "CREATE" : "UPDATE";
        if (bytes_start_with(c.key, r->prefix) && has_text(c.key, r->contains))
            err = print_change(r, view, &c);
    }
    kv_history_close(history);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The base backup to replay from, after entry `after`: the last one before --since, or else the first. */
static const struct backup_object *next_copy(const struct reading *r, const struct backup_catalog *c,
                                             const struct backup_history *h, uint64_t after)
{
    const struct backup_object *found = NULL;

    for (const struct backup_object *o = c->objects; o < c->objects + c->count; o++) {
        if (o->kind != BACKUP_COPY || (o->trust == BACKUP_DIVERGED && !line_has(&r->u->line, "allow-diverged")) ||
            o->last <= after || o->last > backup_history_reach(h, o))
            continue;
        if (found != NULL && o->unix_ms > r->since_ms)
            break;
        found = o;
    }
    return found;
}

/* Old base backups may precede the encryption, or have partly expired. The newest stays, to give the error. */
static err_t skip_unusable_copies(struct reading *r, struct backup_job *j, struct backup_catalog *c,
                                  const struct backup_history *h)
{
    const struct backup_object *copy;
    char why[sizeof j->target->report] = "", when[32];
    bool whole;

    while ((copy = next_copy(r, c, h, 0)) != NULL && copy != backup_history_copy(h, c, j->goal.cluster)) {
        const err_t err = backup_copy_is_whole(j->target, c, copy, &whole);

        if (err != OK)
            return utl_fail(r->u, err, "%s", backup_target_why(j->target, err));
        if (whole)
            break;
        memcpy(why, j->target->report, sizeof why);
        backup_catalog_drop(c, copy);
    }
    if (copy != NULL && why[0] != '\0' && copy->unix_ms > r->since_ms) {
        backup_time_text(copy->unix_ms, when);
        task_progress_end(&r->u->task);
        fprintf(stderr, "Warning: changes before %s are not searched: %s\n", when, why);
    }
    return OK;
}

/* Replays each range of the history in which the log has no gap. */
static err_t replay_ranges(struct reading *r, struct backup_job *j, struct backup_catalog *c)
{
    const struct backup_object *copy;
    struct backup_history h;
    char when[32];
    err_t err;

    backup_history_find(c, j->goal.cluster, j->route.writer, &h);
    err = skip_unusable_copies(r, j, c, &h);
    while (err == OK && (copy = next_copy(r, c, &h, j->index)) != NULL) {
        backup_time_text(copy->unix_ms, when);
        task_progress_end(&r->u->task);
        if (j->index != 0)
            fprintf(stderr,
                    "Warning: the backup lacks the changes after revision %" PRId64 ", until revision %" PRIu64
                    ", %s\n",
                    j->revision, copy->revision, when);
        else if ((!r->json || line_has(&r->u->line, "print-revision")) && copy->unix_ms > r->since_ms)
            fprintf(stderr, "The backup has the changes after revision %" PRIu64 ", %s.\n", copy->revision, when);
        backup_route_deinit(&j->route);
        backup_route_from(c, &h, copy, &j->goal, &j->route);
        r->mark_ms = copy->unix_ms;
        err = visit(r, j, NULL);
    }
    backup_history_deinit(&h);
    return err;
}

static err_t mention_other_clusters(struct utl *u, const struct backup_job *j)
{
    struct backup_catalog c = {0};
    const err_t err = utl_backup_catalog(u, j->target, &c);

    if (err == OK && backup_has_other_cluster(&c, j->goal.cluster))
        fprintf(stderr,
                "Only cluster %" PRIx64
                " is searched. The target has backups of other clusters, such as the one before "
                "a restore: `orloputl backup list` shows them, and --cluster selects one.\n",
                j->goal.cluster);
    backup_catalog_deinit(&c);
    return err;
}

static err_t print_log(struct utl *u, struct backup_job *j, void *ctx)
{
    struct backup_catalog c = {0};
    err_t err = backup_catalog_read(j->target, j->goal.cluster, &c);

    if (err != OK)
        return utl_fail(u, err, "%s", backup_target_why(j->target, err));
    if (!line_given(&u->line, "cluster"))
        err = mention_other_clusters(u, j);
    if (err == OK)
        err = replay_ranges(ctx, j, &c);
    if (err == OK)
        print_revision(ctx, j->revision);
    if (j->copy_damaged)
        snprintf(u->task.report + strlen(u->task.report), sizeof u->task.report - strlen(u->task.report),
                 "; pass another --since, to start from another base backup");
    j->copy_damaged = j->log_damaged = false; /* a second attempt would print changes twice */
    backup_catalog_deinit(&c);
    return err;
}

err_t utl_backup_log(struct utl *u)
{
    struct reading r = reading_of(u);
    const struct backup_observer observer = {is_wanted, print_changes, &r};
    const char *format = line_text(&u->line, "write-out");
    err_t err;

    r.json = strcmp(format, "json") == 0;
    if (!r.json && strcmp(format, "simple") != 0)
        return utl_misused(u, "--write-out %s is not supported: use simple or json", format);
    err = utl_backup_time_flag(u, "since", &r.since_ms);
    if (err != OK)
        return err;
    err = utl_backup_at_point(u, &(struct backup_job){.observer = &observer}, "searching the backup", print_log, &r);
    if (err == OK && r.count == 0 && !r.json)
        fprintf(stderr, "No matching key has changed in that time.\n");
    return finish(&r, err);
}
