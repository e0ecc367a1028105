#include "admin/managed/orloputl.h"

#include <assert.h>
#include <inttypes.h>

#include "base/encoding/text.h"
#include "base/json/read.h"
#include "base/os/subprocess.h"

enum { WORDS_MAX = 26 }; /* a restore from a backup has up to 22 */

struct call {
    struct orloputl *u;
    const char *words[WORDS_MAX];
    size_t count;
    const char *out;
};

const char *orloputl_path(struct arena *a)
{
    return subprocess_sibling(a, "orloputl");
}

/* --- arguments --- */

static void add(struct call *c, const char *word)
{
    assert(word != NULL && c->count + 1 < WORDS_MAX);
    c->words[c->count++] = word;
}

static void add_text(struct call *c, const char *flag, const char *value)
{
    if (value != NULL)
        add(c, text_printf(c->u->arena, "--%s=%s", flag, value));
}

static void add_int(struct call *c, const char *flag, int64_t value)
{
    add(c, text_printf(c->u->arena, "--%s=%" PRId64, flag, value));
}

static struct call call_of(struct orloputl *u, const char *command)
{
    struct call c = {.u = u};

    add(&c, orloputl_path(u->arena));
    for (char **word = text_split(u->arena, command, " "); *word != NULL; word++)
        add(&c, *word);
    return c;
}

static void add_backup(struct call *c, const struct orloputl_backup *b)
{
    add_text(c, "target", b->target);
    add_text(c, "backup-key-file", b->key_file);
    add_text(c, "cluster", b->cluster);
    add_text(c, "history", b->history);
    add_text(c, "bucket-as-of", b->bucket_as_of);
    add_text(c, "time", b->goal.time);
    if (b->goal.has_revision)
        add_int(c, "revision", b->goal.revision);
    if (b->allows_diverged)
        add(c, "--allow-diverged");
    if (b->allows_unencrypted)
        add(c, "--allow-unencrypted");
}

static void add_sources(struct call *c, struct orloputl_dir dir)
{
    add_text(c, "wal-dir", dir.wal_dir);
    add_text(c, "target", dir.target);
    add_text(c, "backup-key-file", dir.key_file);
    if (dir.ends_log)
        add(c, "--end-log");
    if (dir.is_in_use)
        add(c, "--in-use");
}

static void add_member(struct call *c, const struct orloputl_member *m)
{
    add_text(c, "data-dir", m->data_dir);
    if (m->name != NULL) {
        add_text(c, "name", m->name);
        add_text(c, "initial-advertise-peer-urls", m->peer_url);
        add_text(c, "initial-cluster", text_printf(c->u->arena, "%s=%s", m->name, m->peer_url));
        add_text(c, "initial-cluster-token", m->cluster_token);
    }
    if (m->bump != 0) {
        add_int(c, "bump-revision", m->bump);
        add_text(c, "raise-to-time", "now");
    }
}

/* --- results --- */

/* The message becomes the caller's error, so the warnings that orloputl printed first go to its end. */
static const char *error_first(struct arena *a, const char *printed)
{
    static const char mark[] = "\nError: ";
    const char *error = strstr(printed, mark);

    return error == NULL ? printed : text_printf(a, "%s\n%.*s", error + strlen(mark), (int)(error - printed), printed);
}

/* `path` is the command's argument, or NULL. */
static enum orloputl_code run(struct call *c, const char *path)
{
    struct orloputl *u = c->u;
    struct subprocess p = {
        .words = c->words, .environment = u->environment, .timeout_ms = u->timeout_ms, .stop = u->stop};
    bool ok;

    if (path != NULL) {
        add(c, "--");
        add(c, path);
    }
    ok = subprocess_run(u->arena, &p);
    u->message = error_first(u->arena, p.error);
    c->out = p.out;
    if (ok)
        return ORLOPUTL_OK;
    if (p.exit_status >= ORLOPUTL_OTHER_CLUSTERS && p.exit_status <= ORLOPUTL_NEEDS_USERS)
        return (enum orloputl_code)p.exit_status;
    return ORLOPUTL_FAILED;
}

/* The result must have the field `required`, unless that is NULL. The caller frees it. */
static enum orloputl_code run_for_json(struct call *c, const char *path, const char *required, struct json_object **out)
{
    struct json_object *json;
    enum orloputl_code code;

    add_text(c, "write-out", "json");
    code = run(c, path);
    if (code != ORLOPUTL_OK)
        return code;
    json = json_read(bytes_str(c->out));
    if (required != NULL && !json_has(json, required)) {
        json_read_free(json);
        c->u->message = "orloputl gave no result; install the same release of it as of orlopctl";
        return ORLOPUTL_FAILED;
    }
    *out = json;
    return ORLOPUTL_OK;
}

static const char *text_of(struct arena *a, struct json_object *json, const char *name, const char *otherwise)
{
    return text_printf(a, "%s", json_as_text(json_get(json, name)) ?: otherwise);
}

static int64_t int_of(struct json_object *json, const char *name, int64_t otherwise)
{
    int64_t value;

    return json_as_int(json_get(json, name), &value) ? value : otherwise;
}

/* The members of an object whose values are strings. */
static struct variables texts_of(struct arena *a, struct json_object *json, const char *name)
{
    struct variables texts = {a, NULL};

    for (struct json_member one = {0}; json_next_member(json_get(json, name), &one);)
        variables_set(&texts, one.name, json_as_text(one.value) ?: "");
    return texts;
}

static void read_member_facts(struct arena *a, struct json_object *json, struct orloputl_facts *out)
{
    out->member = text_of(a, json, "member", "");
    out->name = text_of(a, json, "name", "");
    out->removed = text_of(a, json, "removed", "");
    out->unusable = text_of(a, json, "unusable", "");
    out->last_write_unix_ms = int_of(json, "lastWriteUnixMs", 0);
    out->is_damaged = json_is_true(json_get(json, "damaged"));
    out->has_lost_cluster = json_is_true(json_get(json, "clusterLost"));
    out->backup_problem = json_has(json, "backupProblem") ? text_of(a, json, "backupProblem", "") : NULL;
    out->has_all_of_backup = json_is_true(json_get(json, "hasAllOfBackup"));
    out->reaches_end = json_is_true(json_get(json, "reachesEnd"));
    out->lost_entries = (uint64_t)int_of(json, "lostEntries", 0);
}

static void read_facts(struct arena *a, struct json_object *json, struct orloputl_facts *out)
{
    out->cluster = text_of(a, json, "cluster", "");
    out->members = text_of(a, json, "members", "");
    out->clusters = text_of(a, json, "clusters", out->cluster);
    out->relatives = text_of(a, json, "relatives", out->cluster);
    out->bootstrap = text_of(a, json, "bootstrap", "");
    out->history = text_of(a, json, "history", "");
    out->revision = int_of(json, "lastRevision", int_of(json, "revision", 0));
    out->revision_min = int_of(json, "baseRevision", out->revision);
    out->highest_revision = int_of(json, "highestRevision", out->revision);
    out->term = (uint64_t)int_of(json, "lastTerm", 0);
    out->index = (uint64_t)int_of(json, "lastIndex", int_of(json, "index", 0));
    out->committed_index = (uint64_t)int_of(json, "committedIndex", int_of(json, "index", 0));
    out->committed_revision = int_of(json, "committedRevision", int_of(json, "revision", 0));
    out->unix_ms = int_of(json, "unixMs", 0);
    out->written_unix_ms = int_of(json, "writtenUnixMs", 0);
    read_member_facts(a, json, out);
}

static enum orloputl_code run_for_facts(struct call *c, const char *path, const char *required,
                                        struct orloputl_facts *out)
{
    struct json_object *json;
    const enum orloputl_code code = run_for_json(c, path, required, &json);

    if (code != ORLOPUTL_OK)
        return code;
    read_facts(c->u->arena, json, out);
    json_read_free(json);
    return ORLOPUTL_OK;
}

/* --- the calls --- */

enum orloputl_code orloputl_find_point(struct orloputl *u, const struct orloputl_backup *b, const char *state_id,
                                       struct orloputl_facts *out)
{
    struct call c = call_of(u, "backup members");

    add_text(&c, "point-for", state_id);
    add_backup(&c, b);
    return run_for_facts(&c, NULL, "revision", out);
}

enum orloputl_code orloputl_describe_snapshot(struct orloputl *u, const char *file, struct orloputl_facts *out)
{
    struct call c = call_of(u, "snapshot status");

    return run_for_facts(&c, file, "revision", out);
}

enum orloputl_code orloputl_describe_dir(struct orloputl *u, struct orloputl_dir dir, struct orloputl_facts *out)
{
    struct call c = call_of(u, "describe --timeout=1s");

    add_sources(&c, dir);
    return run_for_facts(&c, dir.data_dir, "revision", out);
}

enum orloputl_code orloputl_read_revision(struct orloputl *u, const char *data_dir, int64_t *out)
{
    struct call c = call_of(u, "hashkv --timeout=1ms");
    struct json_object *json;
    const enum orloputl_code code = run_for_json(&c, data_dir, "hashRevision", &json);

    if (code != ORLOPUTL_OK)
        return code;
    *out = int_of(json, "hashRevision", 0);
    json_read_free(json);
    return ORLOPUTL_OK;
}

enum orloputl_code orloputl_test_target(struct orloputl *u, const char *url, const char *cluster_token)
{
    struct call c = call_of(u, "backup test");

    add_text(&c, "target", url);
    add_text(&c, "initial-cluster-token", cluster_token);
    if (cluster_token == NULL)
        add(&c, "--witness");
    return run(&c, NULL);
}

enum orloputl_code orloputl_create(struct orloputl *u, const struct orloputl_member *m)
{
    struct call c = call_of(u, "create");

    add_member(&c, m);
    add_text(&c, "first-quota-rule", m->rules.roles);
    return run(&c, NULL);
}

enum orloputl_code orloputl_import(struct orloputl *u, const char *source, const struct orloputl_member *m,
                                   struct orloputl_import *out)
{
    struct call c = call_of(u, "import");
    struct json_object *json;
    enum orloputl_code code;

    add_member(&c, m);
    add_text(&c, "first-quota-rule", m->rules.roles);
    if (m->rules.roles != NULL)
        add_int(&c, "quota-backend-bytes", m->rules.quota_bytes);
    code = run_for_json(&c, source, "revision", &json);
    if (code != ORLOPUTL_OK)
        return code;
    *out = (struct orloputl_import){.revision = int_of(json, "revision", 0),
                                    .quota_bytes = int_of(json, "quotaBackendBytes", 0),
                                    .request_bytes = int_of(json, "maxRequestBytes", 0),
                                    .source_member = text_of(u->arena, json, "sourceMember", ""),
                                    .rule_obstacles = texts_of(u->arena, json, "quotaRuleObstacles"),
                                    .source_term = (uint64_t)int_of(json, "sourceTerm", 0),
                                    .source_members = texts_of(u->arena, json, "sourceMembers")};
    json_read_free(json);
    return ORLOPUTL_OK;
}

enum orloputl_code orloputl_restore_snapshot(struct orloputl *u, const char *file, const struct orloputl_member *m)
{
    struct call c = call_of(u, "snapshot restore");

    add_member(&c, m);
    return run(&c, file);
}

static void add_users(struct call *c, const char *users, bool serves_k3s)
{
    add_text(c, "users", users);
    if (serves_k3s)
        add(c, "--serves-k3s");
}

enum orloputl_code orloputl_restore_backup(struct orloputl *u, const struct orloputl_backup *b,
                                           const struct orloputl_member *m, struct orloputl_facts *out)
{
    struct call c = call_of(u, "backup restore");

    add_backup(&c, b);
    add_users(&c, b->users, b->serves_k3s);
    if (b->is_as_is)
        add(&c, "--as-is");
    add_member(&c, m);
    return run_for_facts(&c, NULL, NULL, out);
}

static enum orloputl_code run_for_access(struct call *c, const char *path, const char **lines)
{
    struct json_object *json;
    const enum orloputl_code code = run_for_json(c, path, "access", &json);

    if (code != ORLOPUTL_OK)
        return code;
    *lines = text_of(c->u->arena, json, "access", "");
    json_read_free(json);
    return ORLOPUTL_OK;
}

enum orloputl_code orloputl_preview_access(struct orloputl *u, const struct orloputl_backup *b, const char **lines)
{
    struct call c = call_of(u, "backup restore --preview");

    add_backup(&c, b);
    add_users(&c, b->users, b->serves_k3s);
    return run_for_access(&c, NULL, lines);
}

enum orloputl_code orloputl_compare_access(struct orloputl *u, const char *data_dir, const struct orloputl_newest *n,
                                           const char **lines)
{
    struct call c = call_of(u, "describe");

    add_text(&c, "newest", n->snapshot);
    add_users(&c, n->users, n->serves_k3s);
    if (n->is_stopped)
        add(&c, "--stopped");
    add_text(&c, "source", n->source);
    add_text(&c, "tokens", n->tokens);
    if (n->keeps_leases)
        add(&c, "--keep-leases");
    if (n->takes)
        add(&c, "--take");
    return run_for_access(&c, data_dir, lines);
}

enum orloputl_code orloputl_export(struct orloputl *u, struct orloputl_dir dir, const char *file,
                                   const char *k3s_etcd_version)
{
    struct call c = call_of(u, "export");

    add_text(&c, "data-dir", dir.data_dir);
    add_sources(&c, dir);
    add_text(&c, "etcd-version", k3s_etcd_version);
    add(&c, k3s_etcd_version != NULL ? "--disable-auth" : "--salvage");
    return run(&c, file);
}

enum orloputl_code orloputl_recover(struct orloputl *u, const struct orloputl_recovery *r, const char **outcome)
{
    struct call c = call_of(u, "recover --timeout=30s --yes");
    enum orloputl_code code;

    add_text(&c, "wal-dir", r->dir.wal_dir);
    add_int(&c, "planned-term", (int64_t)r->term);
    add_int(&c, "planned-index", (int64_t)r->index);
    code = run(&c, r->dir.data_dir);
    if (code == ORLOPUTL_OK)
        *outcome = c.out;
    return code;
}
