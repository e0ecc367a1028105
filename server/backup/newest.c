#include "server/backup/newest.h"

#include <stdio.h>

#include "base/min.h"
#include "server/backup/fetch.h"
#include "server/backup/log.h"
#include "storage/snapshot/kv_snapshot.h"

static err_t target_failed(struct backup_target *t, err_t err, char *report, size_t size)
{
    if (err != OK)
        snprintf(report, size, "%s", backup_target_why(t, err));
    return err;
}

/* Appends the log's entries in [from, last] to `entries`. They borrow from `reader`. */
static err_t read_log(struct backup_target *t, const struct backup_object *log, uint64_t from, uint64_t last,
                      struct backup_log_reader *reader, struct buf *entries)
{
    struct backup_log_item item;
    struct bytes rest;
    err_t err = backup_fetch_log(t, log, reader, &rest);

    while (err == OK && (err = backup_log_next(&rest, &item)) == OK)
        if (!item.is_mark && !item.is_setting && item.entry.index >= from && item.entry.index <= last)
            buf_append(entries, &item.entry, sizeof item.entry);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* The catalog has the logs of a history in the order of their indexes. */
err_t backup_newest_read(const struct backup_newest *n, uint64_t from,
                         err_t (*take)(void *ctx, const struct raft_log_entry *entries, size_t count), void *ctx,
                         char *report, size_t size)
{
    struct backup_log_reader reader = {0};
    struct backup_history h;
    err_t err = OK;

    backup_history_find(&n->catalog, n->route.copy.cluster, n->route.writer, &h);
    for (size_t i = 0; i < n->catalog.count && err == OK; i++) {
        const struct backup_object *o = &n->catalog.objects[i];
        const uint64_t reach = backup_history_reach(&h, o), last = min_u64(o->last, reach);
        struct buf entries = {0};

        if (o->kind != BACKUP_LOG || reach == 0 || last < from || o->first > last)
            continue;
        err = target_failed(n->target, read_log(n->target, o, from, last, &reader, &entries), report, size);
        if (err == OK)
            err = take(ctx, (void *)entries.data, entries.len / sizeof(struct raft_log_entry));
        from = last + 1;
        buf_deinit(&entries);
    }
    backup_history_deinit(&h);
    backup_log_reader_deinit(&reader);
    return err;
}

static err_t read_term_of_base(struct backup_target *t, const struct backup_object *copy, uint64_t *term)
{
    struct kv_manifest m = {0};
    const err_t err = backup_fetch_manifest(t, copy, &m);

    if (err == OK)
        *term = m.at.term;
    kv_manifest_deinit(&m);
    return err;
}

err_t backup_object_term(struct backup_target *t, const struct backup_object *o, uint64_t index, uint64_t *term)
{
    struct backup_log_reader reader = {0};
    struct buf entries = {0};
    err_t err;

    if (o->kind == BACKUP_COPY)
        return read_term_of_base(t, o, term);
    err = read_log(t, o, index, index, &reader, &entries);
    if (err == OK)
        *term = entries.len == 0 ? 0 : ((const struct raft_log_entry *)(void *)entries.data)->term;
    buf_deinit(&entries);
    backup_log_reader_deinit(&reader);
    return err;
}

err_t backup_route_term(struct backup_target *t, const struct backup_route *route, uint64_t *term)
{
    const struct backup_object *last = &route->copy;

    for (size_t i = 0; route->last > route->copy.last && i < route->count; i++)
        if (route->logs[i].log.first <= route->last && route->last <= route->logs[i].last)
            last = &route->logs[i].log;
    return backup_object_term(t, last, route->last, term);
}

err_t backup_newest_open(struct backup_target *t, uint64_t cluster, char *report, size_t size,
                         struct backup_newest *out)
{
    struct backup_newest n = {.target = t};
    err_t err = target_failed(t, backup_catalog_read(t, cluster, &n.catalog), report, size);

    if (err == OK)
        err = backup_route_find(&n.catalog, &(struct backup_goal){.cluster = cluster}, report, size, &n.route);
    if (err == OK)
        err = target_failed(t, backup_route_term(t, &n.route, &n.term), report, size);
    if (err == OK && n.term == 0) {
        snprintf(report, size, "the backup lacks its last log entry");
        err = ERR_CORRUPT;
    }
    if (err == OK)
        *out = n;
    else
        backup_newest_close(&n);
    return err;
}

void backup_newest_close(struct backup_newest *n)
{
    backup_route_deinit(&n->route);
    backup_catalog_deinit(&n->catalog);
}
