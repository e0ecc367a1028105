/* `orloputl describe`: whose data a directory holds. */
#include <inttypes.h>

#include "base/encoding/text.h"
#include "base/json/write.h"
#include "cmd/orloputl/damaged.h"
#include "server/drivers/backup/backup_owner.h"
#include "server/node/health/node_survivor.h"

/* k3s keeps its CAs and keys there, encrypted with its token. */
static err_t add_bootstrap(struct arena *a, struct kv_view *view, Orloputl__Facts *f)
{
    enum { VALUES_MAX = 8 }; /* k3s has one */
    struct kv_scan *scan = NULL;
    struct buf lines = {0};
    struct kv_pair p;
    err_t err =
        kv_scan_open(view, (struct kv_range){BYTES_LIT("/bootstrap/"), BYTES_LIT("/bootstrap0")}, 0, true, &scan);

    f->bootstrap_values = arena_alloc(a, VALUES_MAX * sizeof *f->bootstrap_values);
    while (err == OK && (err = kv_scan_next(scan, &p)) == OK) {
        if (p.value.len == 0) /* it is only k3s's lock */
            continue;
        buf_printf(&lines, "%.*s=%s\n", (int)p.key.len, p.key.data, text_sha256(a, p.value));
        if (f->n_bootstrap_values < VALUES_MAX)
            f->bootstrap_values[f->n_bootstrap_values++] = pb_binary(arena_copy(a, p.value));
    }
    kv_scan_close(scan);
    f->bootstrap = arena_take_text(a, &lines);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t find_encrypted_secret(struct kv_view *view, Orloputl__Facts *f)
{
    const struct kv_range secrets = {BYTES_LIT("/registry/secrets/"), BYTES_LIT("/registry/secrets0")};
    struct kv_scan *scan = NULL;
    struct kv_pair p;
    err_t err = kv_scan_open(view, secrets, 0, true, &scan);

    while (err == OK && !f->has_encrypted_secrets && (err = kv_scan_next(scan, &p)) == OK)
        f->has_encrypted_secrets = bytes_start_with(p.value, BYTES_LIT("k8s:enc:"));
    kv_scan_close(scan);
    return err == ERR_NOT_FOUND ? OK : err;
}

static Orloputl__Facts facts_of_member(struct arena *a, const struct stored_member *m)
{
    const struct booted *b = &m->booted;
    const struct survivor s = booted_survivor(b, a);
    struct buf voters = {0}, removed = {0};

    backup_owner_list_voters(b->first->cluster, &voters);
    for (size_t i = 0; i < s.removed_count; i++)
        buf_printf(&removed, "%s%" PRIx64, i == 0 ? "" : ",", s.removed[i]);
    return (Orloputl__Facts){.cluster = text_printf(a, "%" PRIx64, s.cluster_id),
                             .members = arena_take_text(a, &voters),
                             .revision = s.end.revision,
                             .term = s.end.term,
                             .index = s.end.index,
                             .committed_index = b->first->applied_index,
                             .committed_revision = s.end.revision,
                             .member = text_printf(a, "%" PRIx64, s.id),
                             .name = text_printf(a, "%s", s.name),
                             .removed = arena_take_text(a, &removed),
                             .unusable = data_dir_state(m->dir)->kind == DIR_REMOVED ? "it was removed from the cluster"
                                                                                     : text_printf(a, "%s", s.unusable),
                             .last_write_unix_ms = (int64_t)s.end.unix_ms};
}

/* A rebuild applies every entry that it reaches, but only a sole member is known to have committed them. */
static void add_damage(struct utl *u, const struct salvage *s, Orloputl__Facts *f)
{
    const bool is_unread = s->backup.problem[0] != '\0';

    f->is_damaged = true;
    f->has_lost_cluster = s->backup.cluster == 0;
    f->reaches_end = s->choice.reaches_end;
    f->lost_entries = s->choice.lost_count;
    f->has_all_of_backup = is_unread ? s->choice.reaches_end : damaged_backup_problem(u, s) == NULL;
    if (is_unread && !s->choice.reaches_end)
        f->backup_problem = s->backup.problem;
    if (s->member.booted.first->cluster->member_count > 1) {
        f->committed_index = 0;
        f->committed_revision = s->database_revision;
    }
}

static void print_facts(const Orloputl__Facts *f, uint64_t applied_index)
{
    struct buf json = {0};

    json_begin_object(&json, NULL);
    json_write_text(&json, "cluster", f->cluster);
    json_write_int(&json, "revision", f->revision);
    json_write_text(&json, "members", f->members);
    json_write_uint(&json, "index", applied_index);
    json_write_text(&json, "member", f->member);
    json_write_text(&json, "name", f->name);
    json_write_text(&json, "removed", f->removed);
    json_write_text(&json, "unusable", f->unusable);
    json_write_uint(&json, "lastTerm", f->term);
    json_write_uint(&json, "lastIndex", f->index);
    json_write_int(&json, "lastWriteUnixMs", f->last_write_unix_ms);
    if (f->is_damaged)
        json_write_bool(&json, "damaged", true);
    json_write_text(&json, "bootstrap", f->bootstrap);
    utl_print_json(&json);
}

static err_t describe(struct utl *u, struct damaged *d)
{
    struct arena *a = &u->task.arena;
    const struct booted *b = &d->salvage.member.booted;
    Orloputl__Facts f = facts_of_member(a, &d->salvage.member);
    err_t err;

    if (d->salvage.dir != NULL)
        add_damage(u, &d->salvage, &f);
    err = (u->options.ends_log ? damaged_end_log(u, d) : OK) ?: add_bootstrap(a, b->first->view, &f);
    if (err == OK && f.n_bootstrap_values > 0)
        err = find_encrypted_secret(b->first->view, &f);
    if (err == OK && u->options.ends_log)
        f.revision = kv_view_revision(b->first->view);
    if (err == OK && u->request == NULL)
        print_facts(&f, b->first->applied_index);
    return err == OK && u->request != NULL ? utl_send_facts(u, f) : err;
}

static err_t open_member(struct utl *u, const struct data_source *source, struct damaged *d)
{
    if (!u->options.ends_log)
        return damaged_open(u, source, DAMAGED_SALVAGE, NULL, d);
    return task_assume_owner(&u->task, source->path) ?: damaged_open(u, source, DAMAGED_END_LOG, NULL, d);
}

err_t utl_describe(struct utl *u)
{
    struct data_source source;
    struct damaged d;
    err_t err;

    err = member_source_find(u, u->options.argument, "For a snapshot file, run `orloputl snapshot status`", &source)
              ?: open_member(u, &source, &d);
    if (err != OK)
        return err;
    if (d.salvage.dir != NULL && !u->options.ends_log)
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
