#include "cmd/orlopctl/k3s/k3s_keys.h"

#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/store.h"
#include "cmd/orlopctl/k3s/k3s_encryption.h"
#include "cmd/orlopctl/k3s/k3s_token.h"

/* Those of which /bootstrap has a copy. The owner may keep others beside them, such as oidc-ca.crt. */
#define CAS "{client,request-header,server}-ca"
#define STORED_FILES                                                                                                   \
    "/{cred/{passwd,ipsec.psk,encryption-{config,state}.json},"                                                        \
    "tls/{" CAS ".crt," CAS ".key,service.key,etcd/{peer,server}-ca.{crt,key}}}"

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
    for (char **path = local_glob_in(&c->arena, k->server_dir, STORED_FILES); *path != NULL; path++)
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

static bool has_stored_files_of(struct ctl *c, const struct k3s *k, const char *copy, const char *dir)
{
    for (char **path = local_glob_in(&c->arena, k->server_dir, STORED_FILES); *path != NULL; path++) {
        const char *name = text_after(*path, dir);
        const char *copied = name == NULL ? NULL : whole_file_text(&c->arena, ctl_text(c, "%s%s", copy, name));

        if (name != NULL && strcmp(copied ?: "", whole_file_text(&c->arena, *path) ?: "") != 0)
            return false;
    }
    return true;
}

/* It follows links, because k3s would write through them. */
static void copy_aside(struct ctl *c, struct host_changes *commit, const struct k3s *k, const char *name)
{
    const char *dir = ctl_text(c, "%s/%s", k->server_dir, name), *to = whole_file_aside_name(&c->arena, dir), *staged;
    struct subprocess copy;

    if (!local_exists(dir))
        return;
    staged = commit != NULL ? host_replace(commit, to) : ctl_text(c, "%s" HOST_STAGED, to);
    local_remove(staged);
    copy = (struct subprocess){.words = WORDS("cp", "-RLp", dir, staged)};
    /* cp also fails for a link of the owner's that leads nowhere. Only the files that k3s overwrites need a copy. */
    if (!host_try(&copy) && !has_stored_files_of(c, k, staged, dir))
        ctl_fail(CTL_IO, "cannot copy %s, so k3s's keys stay as they are: %s", dir, copy.error);
    for (char **path = local_glob_in(&c->arena, staged, "{/*/*,/*,/}"); *path != NULL; path++)
        host_run(WORDS("sync", *path));
    if (commit == NULL)
        local_move(staged, to);
    printf("Copied %s to %s, because k3s will replace its keys with those of the data.\n", dir, to);
}

static void backdate(struct host_changes *commit, const char *path)
{
    if (commit != NULL) {
        host_backdate(commit, path);
    } else {
        host_run(WORDS("touch", "-d", HOST_BACKDATED, path));
        host_run(WORDS("sync", path));
    }
}

/* `token` opens the data. */
static void make_fit(struct ctl *c, struct host_changes *commit, const struct k3s *k, const char *token)
{
    const char *path = ctl_text(c, "%s/token", k->server_dir);

    copy_aside(c, commit, k, "cred");
    copy_aside(c, commit, k, "tls");
    for (char **stored = local_glob_in(&c->arena, k->server_dir, STORED_FILES); *stored != NULL; stored++)
        backdate(commit, *stored);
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

static bool has_missed_restore(struct ctl *c, const struct managed *m)
{
    return strcmp(shared_get(&m->shared, SHARED_K3S_REPLACED), read_record(c).replaced) != 0;
}

/* NULL: k3s may not use the cluster, or that does not respond. */
static const char *bootstrap_of_cluster(struct ctl *c, const struct managed *m, const struct k3s *k)
{
    const char *why;

    return k->refusal != NULL || k->prefers_etcd ? NULL : store_digests(c, m, K3S_BOOTSTRAP, &why);
}

/* Without a response or the token, or after a refusal, the next start tries again. An empty /bootstrap gets this server's
 * files. */
const char *k3s_keys_prepare(struct ctl *c, const struct managed *m, const struct k3s *k)
{
    const char *bootstrap = has_missed_restore(c, m) ? bootstrap_of_cluster(c, m, k) : NULL;
    const char *token = bootstrap == NULL ? NULL : k3s_token_for(m, k, bootstrap);

    if (bootstrap == NULL || (token == NULL && *bootstrap != '\0'))
        return NULL;
    if (token != NULL && !is_known_to_fit(c, k, bootstrap)) {
        const struct condition fault = k3s_encryption_fault(c, m, k, token, true);

        if (fault.id != CONDITION_NONE && fault.id != CONDITION_K3S_KEY_UNSAVED)
            return condition_message(&c->arena, &fault, &installation_by_init);
        make_fit(c, NULL, k, token);
    }
    write_record(c, (struct record){shared_get(&m->shared, SHARED_K3S_REPLACED), digest_of(c, k, bootstrap)});
    return NULL;
}

struct condition k3s_keys_fault(struct ctl *c, const struct managed *m, const struct k3s *k)
{
    const char *bootstrap = k3s_is_on(k, K3S_ENCRYPTION) ? bootstrap_of_cluster(c, m, k) : NULL;
    const char *token = bootstrap == NULL ? NULL : k3s_token_for(m, k, bootstrap);

    if (token == NULL)
        return (struct condition){0};
    return k3s_encryption_fault(c, m, k, token, has_missed_restore(c, m) && !is_known_to_fit(c, k, bootstrap));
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
static const Orloputl__Facts *read_old_datastore(struct setup *s, const struct k3s *k, struct orloputl *u)
{
    const char *scratch = host_stage(ctl_text(s->c, "%s/" K3S_DB_KEPT ".part", k->server_dir));
    Orloputl__Member member = {
        .data_dir = scratch, .name = s->m.name, .peer_url = setup_peer_url(s), .cluster_token = s->m.shared.id};
    const Orloputl__Request import = {.operation = ORLOPUTL__OPERATION__IMPORT,
                                      .member = &member,
                                      .file = k->kept_source,
                                      .file_wal_dir = k->etcd_wal_dir};
    const Orloputl__Request describe = {.operation = ORLOPUTL__OPERATION__DESCRIBE_DIR,
                                        .dir = &(Orloputl__Dir){.data_dir = scratch}};
    Orloputl__Result result;
    const bool is_read = call_for(u, import, &result) == ORLOPUTL_OK && call_for(u, describe, &result) == ORLOPUTL_OK;

    host_end_if_interrupted();
    local_remove(scratch);
    return is_read ? result.facts : NULL;
}

void k3s_keys_roll_back(struct setup *s, const struct k3s *k)
{
    struct orloputl u = host_orloputl();
    const Orloputl__Facts *old = read_old_datastore(s, k, &u);
    const char *bootstrap = old == NULL ? NULL : old->bootstrap, *token;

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
    k3s_encryption_warn_of_rollback(s->c, k, old, token);
    if (!is_known_to_fit(s->c, k, bootstrap) || !k3s_same_password(k->used_token, token))
        make_fit(s->c, &s->changes, k, token);
}
