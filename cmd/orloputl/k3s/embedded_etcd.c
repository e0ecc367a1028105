/* The embedded etcd of k3s and RKE2. Its members and their URLs belong to k3s, so the data goes into
 * a new cluster, as a restored snapshot does. A directory or a zip file first becomes a snapshot
 * file. That file is inside the unfinished data directory, where a killed run's files are removed. */
#include <inttypes.h>
#include <limits.h>
#include <string.h>

#include "base/encoding/text.h"
#include "cmd/orloputl/k3s/import_job.h"
#include "cmd/orloputl/k3s/zip.h"
#include "cmd/orloputl/output_file.h"
#include "cmd/orloputl/snapshot_input.h"
#include "server/builder/db_file.h"
#include "server/builder/etcd/etcd_member.h"
#include "server/builder/stored_member.h"
#include "storage/disk/disk_posix.h"

struct scratch_path {
    char text[DIR_PATH_MAX + 32];
};

static struct scratch_path scratch_path(const struct import_job *job, const char *name)
{
    struct scratch_path path;

    snprintf(path.text, sizeof path.text, "%s/%s", job->member.path, name);
    return path;
}

static err_t load_snapshot(struct import_job *job, const char *path)
{
    const struct etcd_db_load_options o = {.disk = disk_posix_new("."),
                                           .path = job->source,
                                           .new_cluster = job->cluster,
                                           .bump_revision = job->bump_revision};
    struct etcd_db_summary summary;
    err_t err;

    disk_posix_show_as(o.disk, path, job->source);
    err = new_member_load_snapshot(&job->u->task, &job->member, o, &summary);
    if (err == OK && summary.has_corrupt_alarm)
        buf_printf(&job->warnings, NEW_MEMBER_CORRUPT_WARNING);
    disk_destroy(o.disk);
    return err;
}

err_t import_etcd_snapshot(struct import_job *job)
{
    return load_snapshot(job, job->source);
}

err_t import_zipped_snapshot(struct import_job *job)
{
    const struct scratch_path path = scratch_path(job, "snapshot");
    struct output_file snapshot = {0};
    err_t err = output_file_begin(job->u, path.text, &snapshot);

    if (err == OK)
        err = zip_extract(job->u, job->source, snapshot.fd);
    if (err == OK)
        err = load_snapshot(job, snapshot.part);
    output_file_deinit(&snapshot);
    return err;
}

/* The whole WAL was applied, so the term is that of its last entry. */
static void describe_source(struct import_job *job, const struct booted *b)
{
    const struct cluster_info *c = b->first->cluster;
    struct arena *a = &job->u->task.arena;

    job->result.source_member = text_printf(a, "%" PRIx64, b->member_id);
    job->result.source_term = kv_view_term(b->first->view);
    for (const struct member_info *m = c->members; m < c->members + c->member_count; m++) {
        job->result.has_other_voters |= m->id != b->member_id && !m->is_learner;
        if (m->peer_url_count > 0)
            variables_set(&job->source_members, text_printf(a, "%" PRIx64, m->id),
                          text_printf(a, "%s=%s", m->name, m->peer_urls[0]));
    }
}

static err_t save_snapshot(struct import_job *job, const char *data_dir, const char *path)
{
    struct stored_member m;
    struct disk *here;
    err_t err = stored_member_open(&job->u->task, (struct data_dir_options){.data_dir = data_dir}, &m);

    if (err != OK)
        return err;
    if (job->u->request != NULL)
        describe_source(job, &m.booted);
    else if (m.booted.first->cluster->member_count > 1)
        buf_printf(
            &job->warnings,
            "Warning: %s is one of %zu members, and may lack writes that the others have, even if it stopped last. "
            "Keep all of them stopped, import each, and use the result with the highest term, then the highest "
            "index. This one has term %" PRIu64 " and index %" PRIu64 ".\n",
            job->source, m.booted.first->cluster->member_count, kv_view_term(m.booted.first->view),
            m.booted.first->applied_index);
    here = disk_posix_new(".");
    err = db_file_write(&job->u->task, here, path, m.booted.first->view, true);
    disk_destroy(here);
    stored_member_close(&m);
    return err;
}

/* etcd's database file lags behind its WAL, so the member is recovered first. */
static err_t recover_to_snapshot(struct import_job *job, const char *snapshot)
{
    const struct scratch_path path = scratch_path(job, "recovered"),
                              data_dir = scratch_path(job, "recovered.part/data");
    struct output_file recovered = {0};
    struct etcd_member_options o = {.from = job->source,
                                    .from_wal_dir = job->u->options.from_wal_dir,
                                    .wal_dir = "",
                                    .drop_v2_data = job->u->options.drops_v2_data,
                                    .commit_all = true};
    struct etcd_member_result result;
    err_t err = output_dir_begin(job->u, path.text, &recovered);

    o.data_dir = data_dir.text;
    if (err == OK)
        err = etcd_member_import(&job->u->task, &o, &result);
    if (err == ERR_LOCKED)
        (void)utl_fail(job->u, err, "%s is in use: stop k3s, RKE2 or etcd first", job->source);
    if (err == OK && result.dropped_v2_data)
        buf_printf(&job->warnings, "Warning: the data of the v2 API was not imported (--drop-v2-data).\n");
    if (err == OK && result.has_short_wal)
        buf_printf(&job->warnings, ETCD_SHORT_WAL_WARNING);
    if (err == OK)
        err = save_snapshot(job, data_dir.text, snapshot);
    output_file_deinit(&recovered);
    return err;
}

err_t import_etcd_directory(struct import_job *job)
{
    const struct scratch_path path = scratch_path(job, "snapshot");
    struct output_file snapshot = {0};
    err_t err = output_file_begin(job->u, path.text, &snapshot);

    if (err == OK)
        err = recover_to_snapshot(job, snapshot.part);
    if (err == OK)
        err = load_snapshot(job, snapshot.part);
    output_file_deinit(&snapshot);
    return err;
}
