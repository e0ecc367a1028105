/* `orloputl backup dump`: the keys of a backup at one point. A request may name a later point too.
 *
 * If the log leads from the first to the later one, one replay serves both, and only the values that differ are read. */
#include <inttypes.h>

#include "base/encoding/text.h"
#include "base/json/write.h"
#include "cmd/orloputl/reading.h"
#include "server/backup/fetch.h"
#include "server/builder/lease_date.h"

enum { REPLAY_COST = 4 }; /* a byte of a log takes about so much longer than a byte of a base backup */

struct dump {
    struct reading r;
    uint32_t moment;          /* the one that is being read */
    struct backup_job *later; /* NULL: there is none left to read */
    struct backup_route way;  /* from the first point's base backup to the later point; zeroed: none is worth it */
};

/* --- one state --- */

static bool take_lease(void *ctx, struct bytes, struct bytes row)
{
    Orloputl__Pair *p = ctx;
    const struct lease_date date = lease_date_of_row(row);

    p->lease_ttl = date.ttl_s;
    p->lease_end = lease_date_end_unix_s(date);
    return false;
}

static err_t print_pair(struct reading *r, const Orloputl__Pair *p)
{
    json_begin_object(&r->line, NULL);
    reading_write_bytes(&r->line, "key", pb_bytes(p->key));
    reading_write_bytes(&r->line, "value", pb_bytes(p->value));
    json_write_int(&r->line, "create_revision", p->create_revision);
    json_write_int(&r->line, "mod_revision", p->mod_revision);
    json_write_int(&r->line, "version", p->version);
    if (p->lease != 0)
        json_write_hex(&r->line, "lease", (uint64_t)p->lease);
    if (p->lease_ttl != 0)
        json_write_int(&r->line, "lease_ttl", p->lease_ttl);
    if (p->lease_end != 0)
        json_write_int(&r->line, "lease_expires", p->lease_end);
    else if (p->lease != 0)
        json_write_null(&r->line, "lease_expires");
    json_end_object(&r->line);
    return reading_print_line(r);
}

static err_t write_pair(struct reading *r, struct kv_view *view, uint32_t moments, Orloputl__Pair p)
{
    uint8_t id[sizeof p.lease];
    err_t err;

    be64_encode(id, (uint64_t)p.lease);
    err = p.lease == 0 ? OK : kv_view_meta_scan(view, KV_META_LEASE, bytes_of(id, sizeof id), take_lease, &p);
    p.moments = moments;
    r->count++;
    return err ?: r->u->request != NULL ? reading_send(r, (Orloputl__Result){.pair = &p}) : print_pair(r, &p);
}

/* The next key that is wanted, in `pair`. At the end that has no key. */
static err_t next_pair(struct reading *r, struct kv_scan *scan, struct kv_pair *pair)
{
    err_t err;

    while ((err = kv_scan_next(scan, pair)) == OK && bytes_start_with(pair->key, r->prefix)) {
        if (reading_has_text(pair->key, r->contains))
            return OK;
        if ((err = task_progress(&r->u->task, 0, 0)) != OK)
            return err;
    }
    err = err == OK ? kv_scan_check(scan, pair->key) : err;
    *pair = (struct kv_pair){0};
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t open_state(struct reading *r, struct kv_view *view, uint32_t moment, bool with_values,
                        struct kv_scan **out)
{
    const struct bytes zero = bytes_of("", 1);

    return reading_send_state(r, moment, kv_view_revision(view))
               ?: kv_scan_open(view, (struct kv_range){r->prefix.len > 0 ? r->prefix : zero, zero}, 0, with_values,
                               out);
}

static err_t write_state(struct reading *r, struct kv_view *view, uint32_t moment)
{
    struct kv_scan *scan = NULL;
    struct kv_pair pair;
    err_t err = open_state(r, view, moment, true, &scan);

    while (err == OK && (err = next_pair(r, scan, &pair)) == OK && pair.key.len > 0)
        err = write_pair(r, view, moment, utl_pair(&pair, !r->keys->omits_values));
    kv_scan_close(scan);
    return err;
}

/* --- two states of one replay --- */

struct side {
    struct kv_view *view;
    uint32_t moment;
    struct kv_scan *scan;
    struct kv_pair pair;
};

static err_t write_with_value(struct reading *r, struct side *s)
{
    struct kv_pair whole;

    arena_reset(&r->arena);
    return kv_view_get(s->view, s->pair.key, 0, &r->arena, &whole)
               ?: write_pair(r, s->view, s->moment, utl_pair(&whole, true)) ?: next_pair(r, s->scan, &s->pair);
}

/* Within one history, the same revision is the same write. */
static err_t write_next(struct reading *r, struct side *a, struct side *b)
{
    const int order = a->pair.key.len == 0 ? 1 : b->pair.key.len == 0 ? -1 : bytes_cmp(a->pair.key, b->pair.key);
    const struct kv_pair bare = {.key = a->pair.key, .mod_rev = a->pair.mod_rev};

    if (order != 0 || a->pair.mod_rev != b->pair.mod_rev)
        return write_with_value(r, order <= 0 ? a : b);
    return write_pair(r, a->view, a->moment | b->moment, utl_pair(&bare, true))
               ?: next_pair(r, a->scan, &a->pair) ?: next_pair(r, b->scan, &b->pair);
}

static err_t write_both(struct reading *r, struct kv_view *first, struct kv_view *later)
{
    struct side a = {.view = first, .moment = CALL_FIRST_MOMENT}, b = {.view = later, .moment = CALL_LATER_MOMENT};
    err_t err = open_state(r, first, a.moment, false, &a.scan) ?: open_state(r, later, b.moment, false, &b.scan)
                ?: next_pair(r, a.scan, &a.pair) ?: next_pair(r, b.scan, &b.pair);

    while (err == OK && (a.pair.key.len > 0 || b.pair.key.len > 0))
        err = write_next(r, &a, &b);
    kv_scan_close(a.scan);
    kv_scan_close(b.scan);
    return err;
}

/* If the replay cannot go on, the later point is restored by itself, which succeeds or says why not. */
static err_t write_restored(void *ctx, const struct backup_restore *restored)
{
    struct dump *d = ctx;
    struct kv_view *later;
    err_t err = d->way.writer == 0
                    ? ERR_NOT_FOUND
                    : backup_restore_later(restored, &d->way, d->later->goal, &later, &d->later->unix_ms);

    if (err != OK)
        return err == ERR_STOPPED ? err : write_state(&d->r, restored->view, d->moment);
    d->later->revision = kv_view_revision(later);
    err = write_both(&d->r, restored->view, later);
    kv_view_unref(later);
    d->later = NULL;
    return err;
}

/* Whether `way` reaches the later point's own base backup, and costs less than that. */
static bool is_shortcut(const struct backup_job *first, const struct backup_job *later, const struct backup_route *way)
{
    struct kv_manifest base = {0};
    uint64_t log_bytes = 0;
    bool is_shorter;

    if (way->copy.writer != first->route.copy.writer || way->copy.last != first->route.copy.last)
        return false;
    for (const struct backup_stretch *s = way->logs; s < way->logs + way->count; s++)
        if (s->last > first->route.last && s->last <= later->route.copy.last)
            log_bytes += backup_known_bytes(s->log.bytes);
    is_shorter = log_bytes == 0 || (backup_fetch_manifest(first->target, &later->route.copy, &base) == OK &&
                                    REPLAY_COST * log_bytes <= kv_manifest_bytes(&base));
    kv_manifest_deinit(&base);
    return is_shorter;
}

static err_t find_way(struct dump *d, const struct backup_job *first)
{
    struct backup_catalog c = {0};
    struct backup_goal goal;
    char unused[64];
    err_t err;

    d->later->target = first->target;
    err = utl_backup_find_route(d->r.u, d->later);
    backup_route_deinit(&d->way);
    d->way = (struct backup_route){0};
    if (err != OK || d->later->route.writer != first->route.writer)
        return err;
    goal = d->later->goal;
    goal.writer = first->route.writer;
    goal.copies_before = first->route.copy.last + 1;
    err = utl_backup_catalog(d->r.u, first->target, &c);
    if (err == OK && backup_route_find(&c, &goal, unused, sizeof unused, &d->way) == OK &&
        !is_shortcut(first, d->later, &d->way))
        d->way.writer = 0;
    backup_catalog_deinit(&c);
    return err;
}

/* --- the command --- */

/* A revision gets no time: that of its mark can be later than the time that `backup log` shows for the next one. */
static const char *point_text(struct utl *u, const struct backup_job *j)
{
    char when[32];

    backup_time_text(j->unix_ms, when);
    return text_printf(&u->task.arena, "revision %" PRId64 "%s%s", j->revision, j->goal.revision == 0 ? ", as of " : "",
                       j->goal.revision == 0 ? when : "");
}

static err_t dump_point(struct utl *u, struct backup_job *j, void *ctx)
{
    struct dump *d = ctx;
    const struct backup_job *later = d->later;
    const err_t err = reading_restore(&d->r, j, write_restored, d);

    task_progress_end(&u->task);
    if (err == OK && later != d->later)
        fprintf(stderr, "Read both moments from the backup: %s, and %s.\n", point_text(u, j), point_text(u, later));
    else if (err == OK)
        fprintf(stderr, "Read %" PRIu64 " keys from the backup: %s.\n", d->r.count, point_text(u, j));
    return err;
}

static err_t dump_points(struct utl *u, struct backup_job *j, void *ctx)
{
    struct dump *d = ctx;
    const err_t err = (d->later == NULL ? OK : find_way(d, j)) ?: dump_point(u, j, d);

    if (err != OK || d->later == NULL)
        return err;
    d->moment = CALL_LATER_MOMENT;
    d->way.writer = d->r.count = 0;
    return utl_backup_on_route(u, d->later, dump_point, d);
}

err_t utl_backup_dump(struct utl *u)
{
    struct backup_job later = {0};
    struct dump d = {reading_begin(u), CALL_FIRST_MOMENT,
                     .later = u->request != NULL && u->request->later != NULL ? &later : NULL};
    const err_t err = (d.later == NULL ? OK : utl_backup_goal(u, u->request->later, &later.goal))
                          ?: utl_backup_at_point(u, &(struct backup_job){0}, "reading the backup", dump_points, &d);

    backup_route_deinit(&later.route);
    backup_route_deinit(&d.way);
    return reading_end(&d.r, err);
}
