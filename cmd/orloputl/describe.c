/* `orloputl describe`: whose data a directory holds. */
#include <inttypes.h>

#include "base/encoding/text.h"
#include "base/json/write.h"
#include "cmd/orloputl/damaged.h"
#include "cmd/orloputl/restore_access.h"
#include "server/drivers/backup/backup_owner.h"
#include "server/node/health/node_survivor.h"

/* k3s keeps its CAs and keys there, encrypted with its token. */
static err_t list_bootstrap(struct arena *a, struct kv_view *view, struct buf *out)
{
    struct kv_scan *scan = NULL;
    struct kv_pair p;
    err_t err =
        kv_scan_open(view, (struct kv_range){BYTES_LIT("/bootstrap/"), BYTES_LIT("/bootstrap0")}, 0, true, &scan);

    while (err == OK && (err = kv_scan_next(scan, &p)) == OK)
        buf_printf(out, "%.*s=%s\n", (int)p.key.len, p.key.data, text_sha256(a, p.value));
    kv_scan_close(scan);
    return err == ERR_NOT_FOUND ? OK : err;
}

static void write_member(struct arena *a, const struct stored_member *m, struct buf *json)
{
    const struct booted *b = &m->booted;
    const struct survivor s = booted_survivor(b, a);
    struct buf voters = {0}, removed = {0};

    backup_owner_list_voters(b->first->cluster, &voters);
    for (size_t i = 0; i < s.removed_count; i++)
        buf_printf(&removed, "%s%" PRIx64, i == 0 ? "" : ",", s.removed[i]);
    json_write_hex(json, "cluster", s.cluster_id);
    json_write_int(json, "revision", s.end.revision);
    json_write_text(json, "members", arena_take_text(a, &voters));
    json_write_uint(json, "index", b->first->applied_index);
    json_write_hex(json, "member", s.id);
    json_write_text(json, "name", s.name);
    json_write_text(json, "removed", arena_take_text(a, &removed));
    json_write_text(json, "unusable",
                    data_dir_state(m->dir)->kind == DIR_REMOVED ? "it was removed from the cluster" : s.unusable);
    json_write_uint(json, "lastTerm", s.end.term);
    json_write_uint(json, "lastIndex", s.end.index);
    json_write_uint(json, "lastWriteUnixMs", s.end.unix_ms);
}

/* A rebuild applies every entry that it reaches, but only a sole member is known to have committed them. */
static void write_damage(struct utl *u, const struct salvage *s, struct buf *json)
{
    const bool is_unread = s->backup.problem[0] != '\0';

    json_write_bool(json, "damaged", true);
    json_write_bool(json, "clusterLost", s->backup.cluster == 0);
    json_write_bool(json, "reachesEnd", s->choice.reaches_end);
    json_write_uint(json, "lostEntries", s->choice.lost_count);
    json_write_bool(json, "hasAllOfBackup", is_unread ? s->choice.reaches_end : damaged_backup_problem(u, s) == NULL);
    if (is_unread && !s->choice.reaches_end)
        json_write_text(json, "backupProblem", s->backup.problem);
    if (s->member.booted.first->cluster->member_count > 1) {
        json_write_uint(json, "committedIndex", 0);
        json_write_int(json, "committedRevision", s->database_revision);
    }
}

static err_t describe(struct utl *u, struct damaged *d)
{
    struct arena *a = &u->task.arena;
    const struct booted *b = &d->salvage.member.booted;
    const bool ends_log = line_has(&u->line, "end-log");
    struct buf json = {0}, bootstrap = {0};
    err_t err;

    json_begin_object(&json, NULL);
    write_member(a, &d->salvage.member, &json);
    if (d->salvage.dir != NULL)
        write_damage(u, &d->salvage, &json);
    err = ends_log ? damaged_end_log(u, d) : OK;
    if (err == OK && ends_log)
        json_write_int(&json, "lastRevision", kv_view_revision(b->first->view));
    if (err == OK)
        err = list_bootstrap(a, b->first->view, &bootstrap);
    json_write_text(&json, "bootstrap", arena_take_text(a, &bootstrap));
    json_end_object(&json);
    if (err == OK)
        printf("%.*s\n", (int)json.len, json.data);
    buf_deinit(&json);
    return err;
}

static err_t open_member(struct utl *u, const struct data_source *source, struct damaged *d)
{
    if (!line_has(&u->line, "end-log"))
        return damaged_open(u, source, DAMAGED_SALVAGE, NULL, d);
    return task_assume_owner(&u->task, source->path) ?: damaged_open(u, source, DAMAGED_END_LOG, NULL, d);
}

err_t utl_describe(struct utl *u)
{
    const bool ends_log = line_has(&u->line, "end-log");
    struct data_source source;
    struct damaged d;
    err_t err;

    if (line_has(&u->line, "newest"))
        return restore_access_of_member(u);
    err = member_source_find(u, u->line.args[0], "For a snapshot file, run `orloputl snapshot status`", &source)
              ?: open_member(u, &source, &d);
    if (err != OK)
        return err;
    if (d.salvage.dir != NULL && !ends_log)
        fprintf(stderr,
                "Warning: the member is damaged. This is the data that its intact files and its backup reach.\n");
    if (d.salvage.dir != NULL)
        damaged_print_warnings(stderr, &d.salvage);
    if (d.is_source)
        member_source_warn_if_short(u, &source, &d.salvage.member);
    err = describe(u, &d);
    damaged_close(&d);
    return err;
}
