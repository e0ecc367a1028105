#include "server/etcd/etcd_db_import.h"

#include <stdio.h>

#include "base/mem.h"
#include "server/etcd/etcd_db.h"

struct etcd_db_import {
    const struct kv_place *place;
    char path[256], scratch[256]; /* of the file, and beside it */
    enum { BEGIN, LOAD, HASH, COMPLETE } phase;
    struct kv_backend *tables;
    struct etcd_db_loader *loader;
    struct kv_send *copy;
    struct raft_log_snapshot at;
    int64_t revision;
};

struct etcd_db_import *etcd_db_import_new(const struct kv_place *p)
{
    struct etcd_db_import *s = mem_zalloc(sizeof *s);

    s->place = p;
    snprintf(s->path, sizeof s->path, "%s/" KV_LOAD_FILE, p->dir);
    snprintf(s->scratch, sizeof s->scratch, "%s/" KV_LOAD_SCRATCH, p->dir);
    return s;
}

static void close_tables(struct etcd_db_import *s)
{
    etcd_db_loader_free(s->loader);
    s->loader = NULL;
    if (s->tables != NULL)
        s->tables->ops->close(s->tables);
    s->tables = NULL;
}

void etcd_db_import_free(struct etcd_db_import *s)
{
    if (s == NULL)
        return;
    kv_send_free(s->copy);
    close_tables(s);
    mem_free(s);
}

/* The end, good or bad: nobody needs the file and what was made of it on the way. */
static void clean_up(struct etcd_db_import *s)
{
    err_t err;

    close_tables(s);
    err = kv_load_discard(s->place, true);
    (void)err; /* what stays is removed at the next start */
}

static err_t begin(struct etcd_db_import *s, char *report, size_t size)
{
    struct etcd_db_load_options o = {
        .disk = s->place->disk, .path = s->path, .scratch_disk = s->place->disk, .scratch = s->scratch};
    err_t err = kv_load_discard(s->place, false);

    snprintf(report, size, "cannot remove the files of an earlier snapshot");
    if (err == OK)
        err = s->place->open(s->place->ctx, KV_LOAD_NAME, false, report, size, &s->tables);
    o.tables = s->tables;
    if (err == OK)
        err = etcd_db_loader_new(&o, report, size, &s->loader);
    s->phase = LOAD;
    return err;
}

static err_t load(struct etcd_db_import *s, size_t bytes_max, char *report, size_t size)
{
    bool more;
    err_t err = etcd_db_load(s->loader, bytes_max, &more);

    if (err != OK) {
        snprintf(report, size, "%s", etcd_db_loader_report(s->loader));
        return err;
    }
    if (more)
        return OK;
    err = kv_send_to_stage(s->place, s->tables, report, size, &s->copy);
    close_tables(s);
    s->phase = HASH;
    return err;
}

static err_t hash(struct etcd_db_import *s, size_t bytes_max, char *report, size_t size)
{
    const struct kv_manifest *m;
    bool more;
    err_t err = kv_send_step(s->copy, bytes_max, &more);

    snprintf(report, size, "cannot read back the new database");
    if (err != OK || more)
        return err;
    m = kv_send_manifest(s->copy);
    s->at = m->at;
    s->revision = m->revision;
    s->phase = COMPLETE;
    return kv_incoming_adopt(s->place, m);
}

err_t etcd_db_import_step(struct etcd_db_import *s, size_t bytes_max, bool *more, char *report, size_t report_size)
{
    err_t err = OK;

    if (s->phase == BEGIN)
        err = begin(s, report, report_size);
    else if (s->phase == LOAD)
        err = load(s, bytes_max, report, report_size);
    else if (s->phase == HASH)
        err = hash(s, bytes_max, report, report_size);
    *more = s->phase != COMPLETE;
    if (err != OK || !*more)
        clean_up(s);
    if (err == OK && report_size > 0)
        report[0] = '\0';
    return err;
}

const struct raft_log_snapshot *etcd_db_import_at(const struct etcd_db_import *s, int64_t *revision)
{
    *revision = s->revision;
    return &s->at;
}
