/* `orloputl backup test` and `backup members`: what to know of a target before a cluster uses it. */
#include <inttypes.h>

#include "base/encoding/text.h"
#include "base/json/write.h"
#include "base/min.h"
#include "base/tls/issue.h"
#include "cmd/orloputl/backup.h"
#include "server/backup/choice.h"
#include "server/backup/descent.h"
#include "server/backup/newest.h"
#include "server/backup/notes.h"

enum { NAME_BYTES = 8, CONTENT_BYTES_MAX = 4096, MEMBERS_BYTES_MAX = 8192 };

static err_t check_owner(struct utl *u, const struct backup_catalog *c)
{
    const uint64_t other = backup_other_owner(c, backup_token_hash(line_text(&u->line, "initial-cluster-token")));

    if (other != 0)
        return utl_fail(u, ERR_EXISTS,
                        "it holds the backup of another cluster, %" PRIx64 ". Choose an empty directory or prefix, "
                        "also after a migration that was rolled back. Only if you have lost that cluster and want it "
                        "back, use `orlopctl init --recover`",
                        other);
    return OK;
}

/* A target need not allow deletion. */
static err_t write_and_read(struct utl *u, struct backup_target *t, bool is_witness)
{
    const char *name = text_printf(&u->task.arena, "test-%s", issue_secret(&u->task.arena, NAME_BYTES));
    struct buf read = {0};
    err_t err = (is_witness ? backup_target_create_bytes : backup_target_put_bytes)(t, name, bytes_str(name));

    if (err != OK)
        return utl_fail(u, err, "%s", backup_target_why(t, err));
    err = backup_target_get_bytes(t, name, CONTENT_BYTES_MAX, &read);
    if (err != OK)
        (void)utl_fail(u, err, "%s", backup_target_why(t, err));
    else if (!bytes_eq(buf_bytes(&read), bytes_str(name)))
        err = utl_fail(u, ERR_CORRUPT, "it returned other bytes than were written");
    else if (is_witness && backup_target_create_bytes(t, name, BYTES_LIT("again")) != ERR_EXISTS)
        err = utl_fail(u, ERR_CONFIG, "it let an object be created twice; a witness needs conditional writes");
    (void)t->ops->remove(t, name);
    buf_deinit(&read);
    return err;
}

static void print_passed(const struct utl *u)
{
    struct buf json = {0};

    if (!utl_wants_json(u)) {
        printf("%s can be listed, written and read.\n", u->backup.target);
        return;
    }
    json_begin_object(&json, NULL);
    json_write_text(&json, "result", "usable");
    json_write_text(&json, "target", u->backup.target);
    utl_print_json(&json);
}

err_t utl_backup_test(struct utl *u)
{
    struct backup_catalog c = {0};
    struct backup_target *t = NULL;
    err_t err = utl_backup_open(u, &t);

    if (err == OK)
        err = utl_backup_catalog(u, t, &c);
    if (err == OK && line_given(&u->line, "initial-cluster-token"))
        err = check_owner(u, &c);
    if (err == OK)
        err = write_and_read(u, t, line_has(&u->line, "witness"));
    if (err == OK)
        print_passed(u);
    backup_catalog_deinit(&c);
    utl_backup_close(t);
    return err;
}

static void add_members(struct utl *u, const char *list, struct buf *all)
{
    for (char **member = text_split(&u->task.arena, list, ","); *member != NULL; member++)
        if (all->len == 0 || memmem(all->data, all->len, *member, strlen(*member)) == NULL)
            buf_printf(all, "%s%s", all->len == 0 ? "" : ",", *member);
}

struct overview {                   /* of all histories in the target */
    const char *members, *clusters; /* separated by commas */
    const char *relatives;          /* those clusters that restores or a token connect with the given one */
    uint64_t unix_ms;               /* of the newest object */
};

static err_t read_overview(struct utl *u, struct backup_target *t, uint64_t cluster, struct overview *out)
{
    char list[MEMBERS_BYTES_MAX];
    struct backup_catalog c = {0};
    struct buf all = {0}, clusters = {0}, relatives = {0};
    uint64_t writer = 0;
    err_t err = utl_backup_catalog_or_deleted(u, t, &c);

    for (size_t i = 0; err == OK && i < c.count; i++) {
        const struct backup_object *o = &c.objects[i];

        out->unix_ms = max_u64(out->unix_ms, o->unix_ms);
        if (o->writer == writer || !backup_history_ends(&c, o))
            continue;
        writer = o->writer;
        buf_printf(&clusters, "%" PRIx64 ",", o->cluster);
        if (backup_descent_connects(&c, cluster, o->cluster))
            buf_printf(&relatives, "%" PRIx64 ",", o->cluster);
        err = backup_members_get(t, &c, o->cluster, o->writer, list, sizeof list);
        if (err == OK)
            add_members(u, list, &all);
        else
            err = err == ERR_NOT_FOUND ? OK : utl_fail(u, err, "%s", backup_target_why(t, err));
    }
    out->clusters = arena_take_text(&u->task.arena, &clusters);
    out->relatives = arena_take_text(&u->task.arena, &relatives);
    out->members = arena_take_text(&u->task.arena, &all);
    backup_catalog_deinit(&c);
    return err;
}

/* A route may lead past the point. Its end then bounds the point's revision or time, whichever was not asked for. */
static err_t send_point(struct utl *u, struct backup_job *j, void *)
{
    struct overview all = {0};
    const err_t err = read_overview(u, j->target, j->goal.cluster, &all);
    Orloputl__Facts f = {.cluster = text_printf(&u->task.arena, "%" PRIx64, j->goal.cluster),
                         .members = all.members,
                         .clusters = all.clusters,
                         .relatives = all.relatives,
                         .history = text_printf(&u->task.arena, "%" PRIx64, j->route.writer),
                         .revision = j->goal.revision ?: (int64_t)j->route.revision,
                         .revision_min = (int64_t)j->route.copy.revision,
                         .highest_revision = (int64_t)j->highest,
                         .index = j->route.last,
                         .committed_index = j->route.last,
                         .unix_ms = (int64_t)(backup_goal_is_time(&j->goal) ? j->goal.unix_ms : j->route.unix_ms),
                         .written_unix_ms = (int64_t)all.unix_ms};

    if (err != OK)
        return err;
    f.committed_revision = f.revision;
    (void)!backup_route_term(j->target, &j->route, &f.term); /* if it fails, the restore says what is left */
    return utl_send_facts(u, f);
}

err_t utl_backup_find(struct utl *u)
{
    u->founding = backup_token_hash(u->request->state_id);
    return utl_backup_at_point(u, &(struct backup_job){0}, "reading the backup", send_point, NULL);
}

err_t utl_backup_members(struct utl *u)
{
    struct backup_target *t = NULL;
    struct overview all = {.members = ""};
    err_t err = utl_backup_open(u, &t);

    if (err == OK)
        err = read_overview(u, t, 0, &all);
    if (err == OK && *all.members == '\0')
        err = utl_fail(u, ERR_NOT_FOUND, "it holds no backup with a member list");
    if (err == OK)
        puts(all.members);
    utl_backup_close(t);
    return err;
}
