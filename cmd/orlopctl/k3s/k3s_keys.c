#include "cmd/orlopctl/k3s/k3s_keys.h"

#include "base/json/read.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/store.h"
#include "cmd/orlopctl/k3s/k3s_token.h"

/* Those of which /bootstrap has a copy. */
#define STORED_FILES "{cred/{passwd,ipsec.psk,encryption-*.json},tls/{*-ca.crt,*-ca.key,service.key,etcd/*-ca.*}}"

enum { MARK_BYTES = 8 };

struct record {
    const char *replaced; /* as SHARED_K3S_REPLACED */
    const char *digest;   /* of digest_of() */
};

static struct record read_record(struct ctl *c)
{
    struct variables v = {&c->arena, NULL};

    (void)variables_parse(whole_file_text(&c->arena, local_path(c, K3S_KEYS_FILE)) ?: "", &v);
    return (struct record){variables_get(&v, "REPLACED"), variables_get(&v, "DIGEST")};
}

static const char *record_text(struct ctl *c, struct record r)
{
    return ctl_text(c,
                    "# Written by orlopctl, to tell when k3s's keys no longer fit its data.\nREPLACED=%s\nDIGEST=%s\n",
                    r.replaced, r.digest);
}

static void write_record(struct ctl *c, struct record r)
{
    local_write(local_path(c, K3S_KEYS_FILE), record_text(c, r), 0600);
}

static const char *digest_of(struct ctl *c, const struct k3s *k, const char *bootstrap)
{
    struct buf all = {0};

    buf_append_str(&all, bootstrap);
    for (char **path = local_glob_in(&c->arena, k->server_dir, "/" STORED_FILES); *path != NULL; path++)
        buf_printf(&all, "%s\n%s\n", *path + strlen(k->server_dir), whole_file_text(&c->arena, *path) ?: "");
    return text_sha256(&c->arena, bytes_str(arena_take_text(&c->arena, &all)));
}

static bool is_known_to_fit(struct ctl *c, const struct k3s *k, const char *bootstrap)
{
    return strcmp(read_record(c).digest, digest_of(c, k, bootstrap)) == 0;
}

/* --- the change. With `commit` NULL it takes effect at once. --- */

static void set_aside(struct ctl *c, struct host_changes *commit, const char *path)
{
    const char *to = whole_file_aside_name(&c->arena, path);

    if (commit != NULL) {
        host_set_aside(commit, path);
    } else if (local_exists(path)) {
        local_move(path, to);
        printf("Moved %s to %s, because k3s's data was replaced.\n", path, to);
    }
}

/* `token` opens the data. */
static void make_fit(struct ctl *c, struct host_changes *commit, const struct k3s *k, const char *token)
{
    const char *path = ctl_text(c, "%s/token", k->server_dir);

    set_aside(c, commit, ctl_text(c, "%s/cred", k->server_dir));
    set_aside(c, commit, ctl_text(c, "%s/tls", k->server_dir));
    /* Without the file, k3s gets its token from orlop's drop-in, which a rollback removes. */
    if ((*k->used_token == '\0' && commit == NULL) || k3s_same_password(k->used_token, token))
        return;
    set_aside(c, commit, path);
    local_write(commit != NULL ? host_replace(commit, path) : path, ctl_text(c, "%s\n", token), 0600);
}

/* --- after a restore --- */

void k3s_keys_note_restore(struct shared_state *state)
{
    shared_set(state, SHARED_K3S_REPLACED, issue_secret(state->arena, MARK_BYTES));
}

/* Without a response or the token, the next start tries again. An empty /bootstrap gets this server's files. */
void k3s_keys_prepare(struct ctl *c, const struct managed *m, const struct k3s *k)
{
    const char *replaced = shared_get(&m->shared, SHARED_K3S_REPLACED), *bootstrap, *token, *why;

    if (strcmp(replaced, read_record(c).replaced) == 0 || k->refusal != NULL || k->uses_etcd)
        return;
    bootstrap = store_digests(c, m, K3S_BOOTSTRAP, &why);
    if (bootstrap == NULL)
        return;
    token = k3s_token_for(m, k, bootstrap);
    if (token == NULL && *bootstrap != '\0')
        return;
    if (token != NULL && !is_known_to_fit(c, k, bootstrap))
        make_fit(c, NULL, k, token);
    write_record(c, (struct record){replaced, digest_of(c, k, bootstrap)});
}

/* If a restore has come during the start, k3s has checked its files against other data. */
void k3s_keys_record(struct ctl *c, const struct managed *m, const struct k3s *k)
{
    const struct record before = read_record(c);
    const char *why, *bootstrap = store_digests(c, m, K3S_BOOTSTRAP, &why);

    if (bootstrap != NULL && strcmp(before.replaced, shared_get(&m->shared, SHARED_K3S_REPLACED)) == 0)
        write_record(c, (struct record){before.replaced, digest_of(c, k, bootstrap)});
}

/* --- the migration, and its rollback --- */

void k3s_keys_record_import(struct setup *s, const struct k3s *k, const char *bootstrap)
{
    host_write(&s->changes, local_path(s->c, K3S_KEYS_FILE),
               record_text(s->c, (struct record){"", digest_of(s->c, k, bootstrap)}), 0600);
}

/* Only an import reads SQLite. Its result lies beside k3s's data, because orlop's disk may be why the user goes back.
 * NULL: see u->message. */
static const char *bootstrap_of_old_datastore(struct setup *s, const struct k3s *k, struct orloputl *u)
{
    const char *scratch = host_stage(ctl_text(s->c, "%s/" K3S_DB_KEPT ".part", k->server_dir));
    const bool is_read = orloputl_run(u, WORDS("import", "--data-dir", scratch, "--initial-cluster-token",
                                               s->m.shared.id, "--", k->kept_source)) == ORLOPUTL_OK &&
                         orloputl_run(u, WORDS("describe", "--", scratch)) == ORLOPUTL_OK;
    struct json_object *facts = json_read(bytes_str(u->out));
    const char *bootstrap = ctl_text(s->c, "%s", json_as_text(json_get(facts, "bootstrap")) ?: "");

    json_read_free(facts);
    host_end_if_interrupted();
    local_remove(scratch);
    return is_read ? bootstrap : NULL;
}

void k3s_keys_roll_back(struct setup *s, const struct k3s *k)
{
    struct orloputl u = host_orloputl();
    const char *bootstrap = bootstrap_of_old_datastore(s, k, &u), *token;

    if (bootstrap == NULL)
        fprintf(stderr,
                "Warning: cannot check k3s's token, cred and tls against the old datastore: %s\nIf you have rotated "
                "k3s's token or keys since the migration, see docs/migrate/back-to-k3s.md#if-k3s-does-not-start.\n",
                u.message);
    if (bootstrap == NULL || *bootstrap == '\0')
        return;
    token = k3s_token_for(&s->m, k, bootstrap);
    if (token == NULL)
        ctl_fail(CTL_ERROR,
                 "no known server token opens the old datastore, so k3s could not start on it. Put the token from "
                 "before the migration into %s/token, and repeat this command",
                 k->server_dir);
    if (*k->given_token != '\0' && !k3s_same_password(k->given_token, token))
        ctl_fail(CTL_ERROR,
                 "k3s's own settings have a token that does not open the old datastore, so k3s could not start on it. "
                 "Remove `token`, `token-file` and K3S_TOKEN from k3s's configuration and unit, run `systemctl "
                 "daemon-reload`, and repeat this command. It puts the right token into %s/token",
                 k->server_dir);
    if (!is_known_to_fit(s->c, k, bootstrap) || !k3s_same_password(k->used_token, token))
        make_fit(s->c, &s->changes, k, token);
}
