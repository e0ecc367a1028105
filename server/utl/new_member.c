#include "server/utl/new_member.h"

#include "server/utl/hash_check.h"
#include "server/utl/staged_wal.h"
#include "server/utl/stored_member.h"
#include "storage/format/format_change.h"

enum { STEP_BYTES = 4 << 20 };

err_t new_member_begin(struct utl *u, const char *data_dir, const char *wal_dir, const char *keep_as,
                       struct new_member *out)
{
    struct new_member m = {0};
    struct data_dir_options dir = {0};
    char report[DATA_DIR_REPORT_MAX];
    err_t err = wal_dir[0] != '\0' ? staged_wal_check(u, data_dir, wal_dir) : OK;

    if (err == OK)
        err = aside_data_dir(u, data_dir, wal_dir, keep_as, &m.data);
    if (err == OK && staged_wal_is_separate(data_dir, wal_dir))
        err = aside_wal_dir(u, wal_dir, &m.log);
    if (err == OK) {
        dir.data_dir = m.data.part;
        dir.wal_dir = m.log.part;
        err = data_dir_open(&dir, report, &m.dir);
        if (err == OK && m.log.part != NULL)
            err = data_dir_will_be(m.dir, data_dir, wal_dir, report);
        if (err != OK)
            utl_fail(u, err, "%s", report);
    }
    if (err == OK) {
        m.disk = data_dir_disk(m.dir);
        m.wal = data_dir_wal(m.dir);
        err = utl_tables_open(u, data_dir_kv(m.dir), false, &m.tables);
    }
    if (err == OK)
        *out = m;
    else
        new_member_deinit(&m);
    return err;
}

static err_t load_all(struct utl *u, struct new_member *m, struct etcd_db_loader *l)
{
    uint64_t done, total;
    bool more = true;
    err_t err = OK;

    while (err == OK && more) {
        err = etcd_db_load(l, STEP_BYTES, &more);
        etcd_db_loader_progress(l, &done, &total);
        if (err != OK)
            utl_fail(u, err, "%s", etcd_db_loader_report(l));
        else
            err = utl_progress(u, done, total);
    }
    if (err == OK && (err = format_change_admit(m->disk, etcd_db_loader_format(l), NULL)) != OK)
        utl_fail(u, err, "cannot write " FORMAT_FILE_PATH ": %s", err_text(err));
    return err;
}

static err_t load(struct utl *u, struct new_member *m, struct etcd_db_load_options o, bool hashed,
                  struct etcd_db_summary *out)
{
    struct hash_check *check = NULL;
    struct etcd_db_loader *l;
    err_t err;

    o.tables = m->tables;
    o.scratch_disk = m->disk;
    o.scratch = "member/rows";
    err = etcd_db_loader_new(&o, u->report, sizeof u->report, &l);
    if (err != OK)
        return err;
    if (hashed)
        err = hash_check_start(u, o.disk, o.path, &check);
    if (err == OK)
        err = load_all(u, m, l);
    /* A wrong hash explains whatever else is wrong with the file. */
    if (check != NULL && err != ERR_STOPPED) {
        const err_t checked = hash_check_finish(u, check);

        err = checked != OK ? checked : err;
    }
    if (err == OK)
        *out = *etcd_db_loader_summary(l);
    hash_check_free(check);
    etcd_db_loader_free(l);
    return err;
}

err_t new_member_load(struct utl *u, struct new_member *m, struct etcd_db_load_options o, struct etcd_db_summary *out)
{
    return load(u, m, o, false, out);
}

err_t new_member_load_snapshot(struct utl *u, struct new_member *m, struct etcd_db_load_options o,
                               struct etcd_db_summary *out)
{
    return load(u, m, o, true, out);
}

void new_member_close(struct new_member *m)
{
    if (m->tables != NULL)
        m->tables->ops->close(m->tables);
    data_dir_close(m->dir);
    m->tables = NULL;
    m->dir = NULL;
}

err_t new_member_verify(struct utl *u, struct new_member *m, struct kv_store_status *out)
{
    struct stored_member stored;
    err_t err;

    new_member_close(m);
    err = stored_member_open(u, m->data.part, m->log.part != NULL ? m->log.part : "", &stored);
    if (err != OK)
        return err;
    kv_store_status(stored.booted.store, out);
    stored_member_close(&stored);
    return OK;
}

err_t new_member_commit(struct utl *u, struct new_member *m)
{
    new_member_close(m);
    return m->log.part != NULL ? staged_wal_commit(u, &m->log, &m->data) : aside_commit(u, &m->data);
}

void new_member_deinit(struct new_member *m)
{
    new_member_close(m);
    aside_deinit(&m->log);
    aside_deinit(&m->data);
}
