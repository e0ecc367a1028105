/* `orloputl describe`: whose data a directory holds. */
#include "base/encoding/text.h"
#include "base/json/write.h"
#include "cmd/orloputl/damaged.h"
#include "server/drivers/backup/backup_owner.h"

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

static err_t describe(struct arena *a, const struct salvage *s)
{
    const struct booted *b = &s->member.booted;
    struct buf json = {0}, voters = {0}, bootstrap = {0};
    const err_t err = list_bootstrap(a, b->first->view, &bootstrap);

    backup_owner_list_voters(b->first->cluster, &voters);
    json_begin_object(&json, NULL);
    json_write_hex(&json, "cluster", b->cluster_id);
    json_write_int(&json, "revision", kv_view_revision(b->first->view));
    json_write_text(&json, "members", arena_take_text(a, &voters));
    json_write_text(&json, "bootstrap", arena_take_text(a, &bootstrap));
    json_write_uint(&json, "index", b->first->applied_index);
    if (!s->choice.reaches_end && s->backup.problem[0] != '\0')
        json_write_text(&json, "backupProblem", s->backup.problem);
    json_end_object(&json);
    if (err == OK)
        printf("%.*s\n", (int)json.len, json.data);
    buf_deinit(&json);
    return err;
}

err_t utl_describe(struct utl *u)
{
    struct damaged d;
    err_t err = task_assume_owner(&u->task, u->line.args[0]);

    if (err == OK)
        err = damaged_open(u, u->line.args[0], &d);
    if (err != OK)
        return err;
    if (d.salvage.dir != NULL)
        fprintf(stderr,
                "Warning: the member is damaged. This is the data that its intact files and its backup reach.\n");
    err = describe(&u->task.arena, &d.salvage);
    damaged_close(&d);
    return err;
}
