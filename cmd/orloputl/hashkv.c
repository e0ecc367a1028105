/* HashKV of a file. It is about versions of keys and a file has them in the order of their
 * revisions; so the file is loaded into tables that are thrown away. One implementation of the hash
 * for all. */
#include <inttypes.h>
#include <string.h>

#include "base/encoding/text.h"
#include "cmd/orloputl/damaged.h"
#include "cmd/orloputl/snapshot_input.h"
#include "server/builder/new_member.h"

static err_t hash_view(struct utl *u, struct kv_view *view)
{
    struct utl_field f[] = {{"HASH", "Hash", "hash", .text = false},
                            {"HASH REVISION", "Hash revision", "hashRevision", .text = false},
                            {"COMPACT REVISION", "Compact revision", "compactRevision", .text = false}};
    int64_t compact_rev, hash_rev;
    uint32_t hash;
    err_t err = kv_view_hash_kv(view, line_int(&u->line, "rev"), &hash, &compact_rev, &hash_rev);

    if (err != OK)
        return utl_fail(u, err, "%s%s", err == ERR_COMPACTED || err == ERR_FUTURE_REV ? "mvcc: " : "", err_text(err));
    utl_number(&f[0], hash);
    utl_number(&f[1], hash_rev);
    utl_number(&f[2], compact_rev);
    utl_print(u, f, ARRAY_LEN(f));
    return OK;
}

static err_t hash_member(struct utl *u, const struct data_source *source)
{
    struct damaged d;
    err_t err = damaged_open(u, source, DAMAGED_READ, NULL, &d);

    if (err != OK)
        return err;
    member_source_warn_if_short(u, source, &d.salvage.member);
    err = damaged_explain_read(u, source, hash_view(u, d.salvage.member.booted.first->view));
    damaged_close(&d);
    return err;
}

static err_t hash_tables(struct utl *u, struct kv_backend *tables)
{
    struct kv_store_options o = {.backend = tables};
    struct kv_store *store;
    struct kv_view *view;
    err_t err = kv_store_open(&o, u->task.report, sizeof u->task.report, &store);

    if (err != OK)
        return err;
    view = kv_store_view(store);
    err = hash_view(u, view);
    kv_view_unref(view);
    kv_store_close(store);
    return err;
}

static err_t hash_file(struct utl *u, const struct snapshot_input *file)
{
    struct etcd_db_load_options load = {.disk = file->disk, .path = file->path};
    struct new_member m = {0};
    struct etcd_db_summary s;
    struct output_file scratch = {0};
    err_t err =
        output_dir_begin(u, utl_scratch_path(u), &scratch)
            ?: new_member_begin(&u->task, text_printf(&u->task.arena, "%s/data", scratch.part), "", DIR_RESTORE, &m);

    if (err == OK)
        err = new_member_open_database(&u->task, &m);
    task_progress_begin(&u->task, "reading");
    if (err == OK)
        err = (snapshot_input_has_hash(file) ? new_member_load_snapshot : new_member_load)(&u->task, &m, load, &s);
    task_progress_end(&u->task);
    if (err == OK)
        err = hash_tables(u, m.tables);
    new_member_deinit(&m);
    output_file_deinit(&scratch);
    return err;
}

err_t utl_hashkv(struct utl *u)
{
    struct snapshot_input file;
    struct data_source source;
    err_t err = utl_find_source(u, u->options.argument, &source);

    if (err != OK)
        return err;
    if (data_source_is_directory(&source))
        return hash_member(u, &source);
    err = snapshot_input_open(u, source.path, &file) ?: hash_file(u, &file);
    snapshot_input_close(&file);
    return err;
}
