#include "cmd/orloputl/restore_access.h"

#include "base/encoding/text.h"
#include "cmd/orloputl/reading.h"
#include "cmd/orloputl/snapshot_input.h"
#include "server/apply/ids.h"
#include "server/apply/member_json.h"
#include "server/builder/offline_run.h"
#include "server/builder/stored_member.h"
#include "server/dir/layout.h"
#include "server/etcd/etcd_db_peek.h"
#include "storage/disk/disk_posix.h"
#include "storage/kv/kv_origin.h"

err_t restore_access_read_users(struct utl *u, struct access_choice *c)
{
    const char *text = u->options.users.choice;

    c->serves_k3s = u->options.users.serves_k3s;
    if (text == NULL)
        c->users = ACCESS_USERS_DEFAULT;
    else if (strcmp(text, "now") == 0)
        c->users = ACCESS_USERS_NOW;
    else if (strcmp(text, "then") == 0)
        c->users = ACCESS_USERS_THEN;
    else
        return utl_misused(u, "--users must be then or now, not \"%s\"", text);
    return OK;
}

/* --- from a backup --- */

static bool names_point(const struct utl *u, const struct backup_goal *goal)
{
    return goal->revision != 0 || goal->unix_ms != 0 || u->backup.history != NULL || u->backup.cluster != NULL;
}

void restore_access_from_backup(struct utl *u, struct backup_job *j)
{
    j->founding = u->founding;
    if (names_point(u, &j->goal))
        j->newer = u->options.users.is_as_is ? BACKUP_NEWER_LEASES : BACKUP_NEWER_ACCESS;
}

struct preview {
    struct utl *u;
    struct access_choice *choice;
};

static err_t choose_for_point(void *ctx, const struct backup_restore *restored)
{
    const struct preview *p = ctx;
    const err_t err = access_choose(&p->u->task, p->choice, restored->view);

    if (err == ERR_EXISTS)
        p->u->failure = ORLOPUTL_NEEDS_USERS;
    return err;
}

static err_t preview(struct utl *u, struct backup_job *j, void *)
{
    const err_t err = restore_access_read_users(u, &j->choice);

    restore_access_from_backup(u, j);
    if (err != OK || j->newer == BACKUP_NEWER_NOTHING)
        return err;
    return reading_restore(&(struct reading){.u = u}, j, choose_for_point, &(struct preview){u, &j->choice});
}

err_t restore_access_preview(struct utl *u)
{
    struct backup_job j = {0};
    const err_t err = utl_backup_at_point(u, &j, "comparing the users", preview, NULL);

    access_deinit(&j.choice.access);
    return err ?: utl_send(u, (Orloputl__Result){.access = j.choice.text ?: ""});
}

/* --- whose snapshot it is --- */

struct kinship {
    struct arena *arena;
    struct disk *disk;
    const char *source, *newest;
    char **tokens;
    bool is_found;
};

static bool is_in_both(const struct kinship *k, uint64_t id)
{
    return etcd_db_lists_member(k->disk, k->source, id) && etcd_db_lists_member(k->disk, k->newest, id);
}

/* A restore gives every member a new ID. But that of a cluster's founder follows from its peer URL and the token. */
static err_t check_member(void *ctx, struct bytes key, struct bytes json)
{
    struct kinship *k = ctx;
    struct member_context m;

    (void)key;
    if (!member_json_decode(k->arena, json, &m))
        return ERR_CORRUPT;
    k->is_found |= is_in_both(k, m.member->id);
    for (char **token = k->tokens; *token != NULL; token++) {
        const uint64_t founder = member_id_of((const char **)m.member->peerurls, m.member->n_peerurls, *token);

        k->is_found |= etcd_db_lists_member(k->disk, k->source, founder);
    }
    return OK;
}

/* A snapshot has no cluster ID, so its members tell. */
static err_t is_of_running_cluster(struct utl *u, bool *out)
{
    struct snapshot_input file;
    err_t err = snapshot_input_open(u, u->request->newest->source, &file);
    struct kinship k = {&u->task.arena, file.disk, file.path, u->request->newest->snapshot,
                        .tokens = text_split(&u->task.arena, u->request->newest->tokens, ",")};

    if (err == OK) {
        err = etcd_db_visit(k.disk, k.source, "members", check_member, &k)
                  ?: etcd_db_visit(k.disk, k.newest, "members", check_member, &k);
        if (err != OK)
            (void)utl_fail(u, err, "cannot compare the members in %s with the cluster's: %s", file.path, err_text(err));
    }
    snapshot_input_close(&file);
    *out = k.is_found;
    return err;
}

/* --- a restored member --- */

static err_t read_running_cluster(struct utl *u, struct access_choice *c)
{
    const err_t err =
        restore_access_read_users(u, c) ?: access_of_file(&u->task, u->request->newest->snapshot, &c->access);

    c->source = u->request->newest->is_stopped ? "this host's data" : "the running cluster";
    c->access.has_leases = !u->request->newest->keeps_leases;
    return err == OK && u->request->newest->source != NULL ? is_of_running_cluster(u, &c->access.has_leases) : err;
}

/* The cluster ID does not show this change, so the restore must not be repeated from the backup (origin_replay.h). */
static err_t forget_origin_index(struct kv_store *store)
{
    struct kv_view *view = kv_store_view(store);
    struct kv_origin origin;
    const err_t err = kv_origin_get(view, &origin);

    kv_view_unref(view);
    if (err != OK || origin.cluster == 0)
        return err;
    origin.index = 0;
    kv_run_begin(store);
    kv_origin_put(store, &origin);
    return offline_run_commit(store);
}

static err_t choose_for_store(struct utl *u, struct access_choice *c, struct kv_store *store)
{
    struct kv_view *view = kv_store_view(store);
    err_t err = access_choose(&u->task, c, view);

    kv_view_unref(view);
    if (err != OK || !u->request->newest->takes)
        return err;
    err = access_write(&c->access, store, INT64_MAX, &c->effect.ended_keys);
    if (err == OK && (c->effect.digest != 0 || c->effect.ended_keys != 0))
        err = forget_origin_index(store);
    err = err ?: kv_store_flush(store);
    return err == OK ? OK : utl_fail(u, err, "cannot write the users into the new database: %s", err_text(err));
}

static err_t choose_for_directory(struct utl *u, struct access_choice *c, const char *path)
{
    struct data_dir *dir = NULL;
    struct kv_backend *tables = NULL;
    struct kv_store *store = NULL;
    err_t err = task_assume_owner(&u->task, path) ?: task_dir_open(&u->task, path, "", &dir);

    if (err == OK)
        err = stored_member_check(&u->task, dir)
                  ?: task_tables_open(&u->task, data_dir_disk(dir), DIR_KV_PATH, false, &tables);
    if (err == OK)
        err =
            kv_store_open(&(struct kv_store_options){.backend = tables}, u->task.report, sizeof u->task.report, &store);
    if (err == OK)
        err = choose_for_store(u, c, store);
    kv_store_close(store);
    if (tables != NULL)
        tables->ops->close(tables);
    data_dir_close(dir);
    return err;
}

err_t restore_access_of_member(struct utl *u)
{
    struct access_choice choice = {0};
    const err_t err = read_running_cluster(u, &choice) ?: choose_for_directory(u, &choice, u->options.argument);

    access_deinit(&choice.access);
    return err ?: utl_send(u, (Orloputl__Result){.access = choice.text});
}
