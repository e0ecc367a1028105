/* `orloputl backup log`: the changes of the keys in a backup, with their previous values. */
#include <inttypes.h>
#include <stdarg.h>

#include "base/encoding/text.h"
#include "base/json/write.h"
#include "base/os/clock.h"
#include "cmd/orloputl/reading.h"
#include "server/apply/request.h"
#include "server/auth/auth_store.h"
#include "server/backup/copy.h"
#include "server/backup/interval.h"
#include "server/backup/origin.h"

enum { PROGRESS_MS = 100 };

struct search {
    struct reading r;
    bool json;
    Orloputl__Period period;
    bool is_past_period;
    bool has_replayed; /* any range, also of a cluster that a restore has replaced */
    uint64_t mark_ms;
    uint64_t told_ms; /* when the progress was last sent */
    struct backup_interval stamps;
    struct arena entry_arena; /* lasts as long as one log entry, which may make any number of changes */
};

/* Of the newest entry. Older releases made no stamps. */
static uint64_t time_of(const struct search *s, const struct raft_log_entry *e)
{
    return s->stamps.stamp_term == e->term && s->stamps.stamp_ms != 0 ? s->stamps.stamp_ms : s->mark_ms;
}

static bool is_past_period(const struct search *s, const struct raft_log_entry *e)
{
    return s->period.until_unix_ms != 0 && time_of(s, e) >= s->period.until_unix_ms;
}

/* It also sends the changes before it on their way. A reader that has gone is noticed at the next change. */
static void tell_progress(struct search *s, bool is_due)
{
    if (s->r.u->request == NULL || (!is_due && clock_monotonic_ms() - s->told_ms < PROGRESS_MS))
        return;
    s->told_ms = clock_monotonic_ms();
    if (reading_send(&s->r, (Orloputl__Result){.has_reached_unix_ms = true, .reached_unix_ms = s->mark_ms}) == OK)
        fflush(s->r.out);
}

/* Says what the backup lacks of the period. A reader that has gone is noticed at the next result. */
__attribute__((format(printf, 2, 3))) static void tell_lack(struct search *s, const char *format, ...)
{
    va_list args;
    char *text;

    va_start(args, format);
    text = text_vprintf(&s->r.u->task.arena, format, args);
    va_end(args);
    if (s->period.sends_notes)
        (void)reading_send(&s->r, (Orloputl__Result){.period_note = text});
    else
        fprintf(stderr, "%s\n", text);
}

static bool is_wanted_key(const struct reading *r, struct bytes key)
{
    for (size_t i = 0; i < r->keys->n_skipped_prefixes; i++)
        if (bytes_start_with(key, bytes_str(r->keys->skipped_prefixes[i])))
            return false;
    return bytes_start_with(key, r->prefix) && reading_has_text(key, r->contains);
}

static bool may_change_wanted(const struct reading *r, Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (ops[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE &&
            (ops[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT ||
             is_wanted_key(r, pb_bytes(ops[i]->request_put->key))))
            return true;
    return false;
}

/* Most writes of Kubernetes renew a Lease, and an entry that is not observed is applied in a batch. */
static bool only_puts_skipped_keys(const struct reading *r, struct arena *arena, struct bytes entry)
{
    const Internalpb__InternalRaftRequest *q = r->keys->n_skipped_prefixes == 0
                                                   ? NULL
                                                   : (const Internalpb__InternalRaftRequest *)pb_decode_in_place(
                                                         &internalpb__internal_raft_request__descriptor, arena, entry);

    if (q != NULL && q->put != NULL)
        return !is_wanted_key(r, pb_bytes(q->put->key));
    return q != NULL && q->txn != NULL && !may_change_wanted(r, q->txn->success, q->txn->n_success) &&
           !may_change_wanted(r, q->txn->failure, q->txn->n_failure);
}

static bool is_wanted(void *ctx, const struct backup_log_item *item)
{
    struct search *s = ctx;
    const struct raft_log_entry *e = &item->entry;

    if (item->is_mark) {
        s->mark_ms = item->mark.unix_ms;
        tell_progress(s, false);
        return false;
    }
    backup_interval_add(&s->stamps, e, 0);
    if (e->type != RAFT_ENTRY_NORMAL || e->data.len == 0 || time_of(s, e) < s->period.since_unix_ms)
        return false;
    arena_reset(&s->entry_arena);
    if (only_puts_skipped_keys(&s->r, &s->entry_arena, e->data))
        return false;
    return (reading_has_text(e->data, s->r.prefix) && reading_has_text(e->data, s->r.contains)) ||
           !request_is_brief(e->data, &s->entry_arena);
}

static const char *type_of(const Orloputl__Change *c)
{
    return c->after == NULL ? "DELETE" : c->after->create_revision == c->revision ? "CREATE" : "UPDATE";
}

static void write_json(struct buf *out, const Orloputl__Change *c, const char *time)
{
    json_begin_object(out, NULL);
    json_write_text(out, "time", time);
    json_write_uint(out, "unix_ms", c->unix_ms);
    json_write_int(out, "revision", c->revision);
    reading_write_bytes(out, "user", pb_bytes(c->user));
    json_write_text(out, "type", type_of(c));
    reading_write_bytes(out, "key", pb_bytes(c->key));
    if (c->after != NULL) {
        reading_write_bytes(out, "value", pb_bytes(c->after->value));
        json_write_int(out, "create_revision", c->after->create_revision);
        json_write_int(out, "version", c->after->version);
        if (c->after->lease != 0)
            json_write_hex(out, "lease", (uint64_t)c->after->lease);
    }
    if (c->before != NULL) {
        reading_write_bytes(out, "prev_value", pb_bytes(c->before->value));
        json_write_int(out, "prev_create_revision", c->before->create_revision);
        if (c->before->lease != 0)
            json_write_hex(out, "prev_lease", (uint64_t)c->before->lease);
    }
    json_end_object(out);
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

static err_t print_change(struct search *s, const Orloputl__Change *c)
{
    char time[32];

    backup_range_time_text(c->unix_ms, time);
    if (s->json) {
        write_json(&s->r.line, c, time);
    } else {
        buf_printf(&s->r.line, "%s, %" PRId64, time, c->revision);
        write_word(&s->r.line, c->user.len > 0 ? pb_bytes(c->user) : BYTES_LIT("-"));
        write_word(&s->r.line, bytes_str(type_of(c)));
        write_word(&s->r.line, pb_bytes(c->key));
    }
    return reading_print_line(&s->r);
}

/* `*out` stays NULL if the key did not exist then. */
static err_t read_pair(struct search *s, struct kv_view *view, struct bytes key, int64_t revision, Orloputl__Pair **out)
{
    struct kv_pair pair;
    const err_t err = kv_view_get(view, key, revision, &s->r.arena, &pair);

    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    pair.key = (struct bytes){0};
    *out = arena_alloc(&s->r.arena, sizeof **out);
    **out = utl_pair(&pair, true);
    return OK;
}

static err_t write_change(struct search *s, struct kv_view *view, Orloputl__Change c, const struct kv_change *k)
{
    Orloputl__Pair bare = {.create_revision = k->create_rev};
    err_t err = OK;

    arena_reset(&s->r.arena);
    c.key = pb_binary(k->key);
    if (s->json || s->r.u->request != NULL)
        err = read_pair(s, view, k->key, c.revision, &c.after) ?: read_pair(s, view, k->key, c.revision - 1, &c.before);
    else if (!k->tombstone)
        c.after = &bare;
    s->r.count++;
    return err ?: s->r.u->request != NULL ? reading_send(&s->r, (Orloputl__Result){.change = &c}) : print_change(s, &c);
}

static err_t write_changes(void *ctx, const struct raft_log_entry *e, struct kv_view *view)
{
    struct search *s = ctx;
    const Internalpb__InternalRaftRequest *q = (const Internalpb__InternalRaftRequest *)pb_decode(
        &internalpb__internal_raft_request__descriptor, &s->entry_arena, e->data);
    Orloputl__Change c = {.unix_ms = time_of(s, e), .revision = kv_view_revision(view)};
    struct kv_history *history;
    struct kv_change next;
    err_t err;

    s->is_past_period = is_past_period(s, e);
    err = s->is_past_period ? ERR_STOPPED : kv_history_open(view, c.revision, &history);
    if (err != OK)
        return err;
    if (q != NULL && q->header != NULL) {
        c.user = q->header->username;
        c.is_expiry = q->lease_revoke != NULL && q->header->auth_revision == auth_member.revision;
    }
    while (err == OK && (err = kv_history_next(history, &next)) == OK)
        if (is_wanted_key(&s->r, next.key))
            err = write_change(s, view, c, &next);
    kv_history_close(history);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The base backup to replay from, after entry `after`: the last one before --since, or else the first. */
static const struct backup_object *next_copy(const struct search *s, const struct backup_catalog *c,
                                             const struct backup_history *h, uint64_t after)
{
    const struct backup_object *found = NULL;

    for (const struct backup_object *o = c->objects; o < c->objects + c->count; o++) {
        if (o->kind != BACKUP_COPY || (o->trust == BACKUP_DIVERGED && !s->r.u->backup.allows_diverged) ||
            o->last <= after || o->last > backup_history_reach(h, o))
            continue;
        if (found != NULL && o->unix_ms > s->period.since_unix_ms)
            break;
        found = o;
    }
    return found;
}

/* Old base backups may precede the encryption, or have partly expired. The newest stays, to give the error. */
static err_t skip_unusable_copies(struct search *s, struct backup_job *j, struct backup_catalog *c,
                                  const struct backup_history *h)
{
    const struct backup_object *copy;
    char why[sizeof j->target->report] = "", when[32];
    bool whole;

    while ((copy = next_copy(s, c, h, 0)) != NULL && copy != backup_history_copy(h, c, j->goal.cluster)) {
        const err_t err = backup_copy_is_whole(j->target, c, copy, &whole);

        if (err != OK)
            return utl_fail(s->r.u, err, "%s", backup_target_why(j->target, err));
        if (whole)
            break;
        memcpy(why, j->target->report, sizeof why);
        backup_catalog_drop(c, copy);
    }
    if (copy != NULL && why[0] != '\0' && copy->unix_ms > s->period.since_unix_ms) {
        backup_time_text(copy->unix_ms, when);
        task_progress_end(&s->r.u->task);
        tell_lack(s, "Warning: changes before %s are not searched: %s", when, why);
    }
    return OK;
}

static err_t ignore_state(void *, const struct backup_restore *)
{
    return OK;
}

/* The revision from which the changes before `copy` are missing, or that of `copy` if none is. A restored cluster
 * serves before it has a base backup, and a route cannot always begin at its origin. */
static int64_t gap_start(const struct search *s, const struct backup_job *j, const struct backup_catalog *c,
                         const struct backup_object *copy)
{
    const struct backup_object *origin;

    if (j->index != 0)
        return j->revision;
    origin = s->has_replayed ? backup_descent_origin(c, j->goal.cluster, j->route.writer) : NULL;
    return (int64_t)(origin != NULL ? origin->revision : copy->revision);
}

/* `copy` may also be the history's origin. */
static err_t replay_from(struct search *s, struct backup_job *j, const struct backup_catalog *c,
                         const struct backup_history *h, const struct backup_object *copy)
{
    const int64_t known = gap_start(s, j, c, copy);
    const uint64_t writer = j->route.writer;
    char when[32];

    backup_time_text(copy->unix_ms, when);
    task_progress_end(&s->r.u->task);
    if (j->index != 0 || known < (int64_t)copy->revision)
        tell_lack(s, "Warning: the backup lacks the changes after revision %" PRId64 ", until revision %" PRIu64 ", %s",
                  known, copy->revision, when);
    else if (s->period.tells_start && !s->has_replayed && copy->unix_ms > s->period.since_unix_ms)
        tell_lack(s, "The backup has the changes after revision %" PRIu64 ", %s.", copy->revision, when);
    backup_route_deinit(&j->route);
    backup_route_from(c, h, copy, &j->goal, &j->route);
    j->route.writer = writer;
    s->mark_ms = copy->unix_ms;
    s->has_replayed = true;
    tell_progress(s, true);
    return reading_restore(&s->r, j, ignore_state, NULL);
}

/* Replays from the origin, if the period may have changes before the first base backup. */
static err_t replay_origin(struct search *s, struct backup_job *j, const struct backup_catalog *c,
                           const struct backup_history *h)
{
    const struct backup_object *copy = next_copy(s, c, h, 0);
    const uint64_t count = s->r.count;
    struct backup_origin origin;
    err_t err;

    if (!backup_origin_find(c, j->goal.cluster, h, &origin) ||
        (copy != NULL && (copy->unix_ms <= s->period.since_unix_ms || copy->revision == origin.base.revision)))
        return OK;
    err = replay_from(s, j, c, h, &origin.base);
    if (copy == NULL || s->r.count != count || (err != ERR_EXISTS && err != ERR_CORRUPT && err != ERR_CONFIG))
        return err;
    tell_lack(s, "Warning: %s", s->r.u->task.report); /* the later changes matter more */
    return OK;
}

/* A base backup can be uploaded before the log that leads to it. */
static bool is_log_at_end(const struct backup_job *j, const struct backup_catalog *c, const struct backup_history *h)
{
    const struct backup_span all = backup_catalog_cluster(c, j->goal.cluster);

    BACKUP_SPAN_EACH(o, all)
        if (o->kind == BACKUP_LOG && o->last > j->index && o->last <= backup_history_reach(h, o))
            return false;
    return j->index != 0;
}

/* Replays each range of the history in which the log has no gap. */
static err_t replay_ranges(struct search *s, struct backup_job *j, struct backup_catalog *c)
{
    const struct backup_object *copy;
    struct backup_history h;
    err_t err;

    backup_history_find(c, j->goal.cluster, j->route.writer, &h);
    err = skip_unusable_copies(s, j, c, &h) ?: replay_origin(s, j, c, &h);
    while (err == OK && (copy = next_copy(s, c, &h, j->index)) != NULL &&
           !(s->period.ends_with_log && is_log_at_end(j, c, &h)))
        err = replay_from(s, j, c, &h, copy);
    backup_history_deinit(&h);
    return err;
}

/* Of the clusters that a restore has replaced, the next one that ends in the period, above revision `after` and below
 * `before`. A restore raises the revision, so that is their order. False: there is none. */
static bool find_replaced(const struct search *s, const struct backup_catalog *c, uint64_t own, uint64_t before,
                          struct backup_current *found)
{
    const uint64_t after = found->revision;
    struct backup_current h;
    char unused[64];

    for (const struct backup_object *o = c->objects; o < c->objects + c->count; o++) {
        if (o->cluster == own || (o > c->objects && o->cluster == o[-1].cluster) ||
            backup_descent_current(c, o->cluster, unused, sizeof unused, &h) != OK)
            continue;
        if (h.revision > after && h.revision < before && h.unix_ms >= s->period.since_unix_ms &&
            backup_descent_connects(c, own, h.cluster) && backup_descent_was_replaced(c, h.cluster, h.writer)) {
            *found = h;
            before = h.revision;
        }
    }
    return found->revision != after;
}

/* The cluster's own changes matter more, so a backup that cannot be read gives only a warning here. */
static err_t replay_replaced(struct search *s, const struct backup_job *own, struct backup_catalog *c)
{
    struct backup_current h = {0};
    err_t err = OK;

    while (err == OK && find_replaced(s, c, own->goal.cluster, own->route.revision, &h)) {
        struct backup_job j = {
            .target = own->target, .goal.cluster = h.cluster, .route.writer = h.writer, .observer = own->observer};

        err = replay_ranges(s, &j, c);
        backup_route_deinit(&j.route);
        if (err == ERR_CORRUPT || err == ERR_CONFIG || err == ERR_EXISTS) {
            tell_lack(s, "Warning: changes before a restore are left out: %s", s->r.u->task.report);
            err = OK;
        }
    }
    return err;
}

static void mention_other_clusters(const struct backup_catalog *c, uint64_t cluster)
{
    if (backup_has_other_cluster(c, cluster) && !backup_descent_is_one_tree(c))
        fprintf(stderr,
                "The target also has backups of clusters that are not related to cluster %" PRIx64
                ", and are not searched: `orloputl backup list` shows them, and --cluster selects one.\n",
                cluster);
}

static err_t print_log(struct utl *u, struct backup_job *j, void *ctx)
{
    struct search *s = ctx;
    struct backup_catalog c = {0};
    err_t err = utl_backup_catalog(u, j->target, &c);

    if (err != OK)
        return err;
    if (u->request == NULL && u->backup.cluster == NULL)
        mention_other_clusters(&c, j->goal.cluster);
    err = (s->period.follows_restores ? replay_replaced(s, j, &c) : OK) ?: replay_ranges(s, j, &c);
    if (err == OK)
        tell_progress(s, true);
    if (err == OK || (err == ERR_STOPPED && s->is_past_period))
        err = reading_send_state(&s->r, CALL_FIRST_MOMENT, j->revision);
    if (j->copy_damaged)
        snprintf(u->task.report + strlen(u->task.report), sizeof u->task.report - strlen(u->task.report),
                 "; pass another --since, to start from another base backup");
    j->copy_damaged = j->log_damaged = false; /* a second attempt would print changes twice */
    backup_catalog_deinit(&c);
    return err;
}

err_t utl_backup_log(struct utl *u)
{
    struct search s = {.r = reading_begin(u)};
    const struct backup_observer observer = {is_wanted, write_changes, &s};
    err_t err;

    s.json = utl_wants_json(u);
    s.period = u->request != NULL
                   ? *u->request->period
                   : (Orloputl__Period){.follows_restores = u->backup.cluster == NULL && u->backup.history == NULL,
                                        .tells_start = !s.json};
    if (line_given(&u->line, "since") &&
        (err = utl_backup_time_flag(u, "since", line_text(&u->line, "since"), &s.period.since_unix_ms)) != OK)
        return err;
    err = utl_backup_at_point(u, &(struct backup_job){.observer = &observer}, "searching the backup", print_log, &s);
    if (err == OK && s.r.count == 0 && !s.json && u->request == NULL)
        fprintf(stderr, "No matching key has changed in that time.\n");
    arena_deinit(&s.entry_arena);
    return reading_end(&s.r, err);
}
