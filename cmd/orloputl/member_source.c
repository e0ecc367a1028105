#include "cmd/orloputl/member_source.h"

#include <inttypes.h>

#include "base/encoding/text.h"
#include "base/os/shell.h"
#include "cmd/orloputl/member_backup.h"
#include "server/node/health/node_survivor.h"

err_t member_source_find(struct utl *u, const char *given, const char *for_files, struct data_source *out)
{
    const err_t err = utl_find_source(u, given, out);

    if (err != OK || data_source_is_directory(out))
        return err;
    return utl_fail(u, ERR_CONFIG, "%s is not a directory. %s", given, for_files);
}

struct data_dir_options member_source_options(struct utl *u, const struct data_source *source)
{
    const bool is_kept = source->kind == DATA_SOURCE_KEPT;
    const char *wal_dir = u->options.wal_dir;

    if (is_kept && *wal_dir == '\0')
        wal_dir = member_copy_find_wal(u, source->path);
    return (struct data_dir_options){
        .data_dir = source->path, .wal_dir = wal_dir, .read_only = true, .is_member = is_kept, .is_for_tool = true};
}

const char *member_source_wal_flag(struct utl *u)
{
    const char *wal_dir = u->options.wal_dir;

    return *wal_dir == '\0' ? "" : text_printf(&u->task.arena, " --wal-dir %s", shell_word(&u->task.arena, wal_dir));
}

static err_t refuse_etcds(struct utl *u, const struct data_source *source)
{
    if (source->kind == DATA_SOURCE_KEPT)
        return utl_fail(u, ERR_CONFIG,
                        "%s holds etcd's data. Copy it to COPY/member, convert that with `orloputl import COPY "
                        "--data-dir NEW-DIR`, and read NEW-DIR",
                        source->path);
    return utl_fail(u, ERR_CONFIG,
                    "%s is not an orlop data directory: it holds etcd's data. Convert it with `orloputl import %s "
                    "--data-dir NEW-DIR`, and read NEW-DIR",
                    source->path, shell_word(&u->task.arena, source->path));
}

err_t member_source_check(struct utl *u, const struct data_source *source, const struct data_dir *dir)
{
    const err_t err = member_copy_check_settled(u, source);
    enum dir_action action;

    if (err != OK)
        return err;
    action = dir_decide(data_dir_state(dir), DIR_READ, &u->task.where, u->task.report);
    if (action == DIR_IMPORT)
        return refuse_etcds(u, source);
    return action == DIR_USE ? OK : ERR_CONFIG;
}

static struct member_end end_of(struct utl *u, const struct booted *b)
{
    return (struct member_end){b->cluster_id, booted_survivor(b, &u->task.arena).end.index,
                               kv_view_revision(b->first->view)};
}

bool member_source_has_lost_end(struct utl *u, const struct data_source *source, const struct stored_member *m)
{
    return member_backup_is_ahead(u, source, data_dir_disk(m->dir), end_of(u, &m->booted));
}

bool member_source_warn_of_lost_end(struct utl *u, const struct data_source *source, const struct stored_member *m)
{
    return member_backup_warn_if_ahead(u, source, data_dir_disk(m->dir), end_of(u, &m->booted));
}

/* --end-log applies nothing for a member that its own data does not list. */
static bool warn_of_tail(struct utl *u, const struct data_source *source, const struct booted *b)
{
    const uint64_t last = booted_survivor(b, &u->task.arena).end.index;
    const uint64_t applied = b->first->applied_index;

    if (last <= applied)
        return false;
    fprintf(stderr,
            "Warning: the WAL of %s ends with entries that are not known to be committed, so they are left out: "
            "%" PRIu64 " of them. They may include acknowledged writes.\n",
            source->path, last - applied);
    if (cluster_info_member(b->first->cluster, b->member_id) != NULL)
        fprintf(stderr,
                "To see them too, run `orloputl export --end-log --data-dir %s%s FILE`, and read FILE instead.\n",
                shell_word(&u->task.arena, source->path), member_source_wal_flag(u));
    return true;
}

bool member_source_warn_if_short(struct utl *u, const struct data_source *source, const struct stored_member *m)
{
    const bool has_lost_end = member_source_warn_of_lost_end(u, source, m);

    return warn_of_tail(u, source, &m->booted) || has_lost_end;
}
