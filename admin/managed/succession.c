#include "admin/managed/succession.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/managed/managed_dir.h"
#include "base/buf.h"

#define LEFT "left "

enum { ID_BYTES = 8 };

/* --- servers --- */

static const char *server_key(const struct shared_state *s, const char *name)
{
    return text_printf(s->arena, SHARED_SERVER "%s", name);
}

const char *server_url(const struct shared_state *s, const char *name)
{
    const char *value = shared_get(s, server_key(s, name));

    return text_after(value, LEFT) == NULL ? value : "";
}

void server_set_url(struct shared_state *s, const char *name, const char *url)
{
    shared_set(s, server_key(s, name), url);
}

void server_set_left(struct shared_state *s, const char *name)
{
    if (*server_url(s, name) != '\0')
        server_set_url(s, name, text_printf(s->arena, LEFT "%s", server_url(s, name)));
}

bool server_is_absent(const struct shared_state *s, const struct shared_entry *absent)
{
    return *managed_member_url(s, shared_name(absent)) == '\0' && strstr(s->members, absent->value) == NULL;
}

const char *server_that_left_at(const struct shared_state *s, const char *url)
{
    SHARED_EACH(e, s, SHARED_SERVER)
        if (text_after(e->value, LEFT) != NULL && strcmp(e->value + strlen(LEFT), url) == 0)
            return shared_name(e);
    return "";
}

bool server_has_left(const struct shared_state *s, const struct shared_state *its, const char *name, const char *url)
{
    const char *key = server_key(s, name);
    struct shared_state merged = shared_copy(s->arena, its);

    shared_merge(&merged, s);
    return !shared_agree(&merged, its, key) && strcmp(shared_get(s, key), url) != 0 &&
           strcmp(managed_member_url(s, name), url) != 0;
}

/* --- clusters --- */

static void add_replaced(struct shared_state *s, const char *id)
{
    if (*id != '\0')
        shared_set(s, text_printf(s->arena, SHARED_REPLACES "%s", id), "replaced");
}

static void keep_servers(struct shared_state *s, const char *list)
{
    for (const struct managed_member *one = managed_members(s->arena, list); one->name != NULL; one++)
        server_set_url(s, one->name, one->peer_url);
}

void succession_begin(struct shared_state *s)
{
    add_replaced(s, s->id);
    shared_set(s, SHARED_ID, issue_secret(s->arena, ID_BYTES));
    shared_set(s, SHARED_FOUNDER, "");
    shared_outdate_recovery_file(s);
    SHARED_EACH(e, s, SHARED_SERVER)
        server_set_left(s, shared_name(e));
    keep_servers(s, s->predecessors);
    keep_servers(s, s->members);
}

void succession_inherit(struct shared_state *s, const struct shared_state *old)
{
    struct shared_state keys = shared_new(s->arena);

    add_replaced(s, old->id);
    SHARED_EACH(e, old, SHARED_REPLACES)
        shared_set(s, e->key, e->value);
    SHARED_EACH(e, old, SHARED_RESTORED)
        shared_set(s, e->key, e->value);
    SHARED_EACH(e, old, SHARED_REVOKED)
        shared_set(s, e->key, e->value);
    if (shared_agree(s, old, SHARED_CLIENT_CA))
        shared_set_horizon(s, shared_horizon_s(old));
    shared_put(&keys, SHARED_BACKUP_KEYS, old->backup_keys); /* in version 0 */
    shared_merge(s, &keys);
}

void succession_add_cluster(struct shared_state *s, uint64_t cluster_id)
{
    add_replaced(s, text_printf(s->arena, "%" PRIx64, cluster_id));
}

bool succession_replaces(const struct shared_state *s, const struct shared_state *other, uint64_t its_cluster_id)
{
    return !shared_agree(s, other, SHARED_ID) &&
           (*shared_get(s, text_printf(s->arena, SHARED_REPLACES "%s", other->id)) != '\0' ||
            *shared_get(s, text_printf(s->arena, SHARED_REPLACES "%" PRIx64, its_cluster_id)) != '\0');
}

/* --- revisions --- */

void succession_add_restore(struct shared_state *s, int64_t first_revision, int64_t point_revision)
{
    shared_set(s, text_printf(s->arena, SHARED_RESTORED "%" PRId64, first_revision),
               text_printf(s->arena, "%" PRId64, point_revision));
}

struct restore_record {
    int64_t first, point; /* revisions; `first` 0: there is none */
};

/* The restore that began the history with this revision. */
static struct restore_record restore_before(const struct shared_state *s, int64_t revision)
{
    struct restore_record found = {0};

    SHARED_EACH(e, s, SHARED_RESTORED) {
        const struct restore_record r = {strtoll(shared_name(e), NULL, 10), strtoll(e->value, NULL, 10)};

        if (r.first <= revision && r.first > found.first && r.point < r.first)
            found = r;
    }
    return found;
}

enum succession_descent succession_descent(const struct shared_state *s, int64_t revision, int64_t earlier)
{
    enum succession_descent descent = SUCCESSION_DIRECT;

    for (struct restore_record r; (r = restore_before(s, revision)).first > earlier && r.first > 0; revision = r.point)
        descent = SUCCESSION_BY_RESTORE;
    return earlier <= revision ? descent : SUCCESSION_NONE;
}

/* --- a new CA --- */

static const char *ca_secret(const struct shared_state *s)
{
    return text_sha256(s->arena, bytes_str(s->peer_ca_key));
}

/* Anybody can fetch it, so it is valid at one URL only. */
static const char *proof(struct arena *a, const char *secret, const char *url)
{
    return text_sha256(a, bytes_str(text_printf(a, "%s %s", url, secret)));
}

void succession_drop_ca(struct shared_state *s)
{
    if (*s->peer_ca_key != '\0')
        shared_set(s, text_printf(s->arena, SHARED_OLD_CA "%s", s->id), ca_secret(s));
}

const char *succession_proofs(const struct shared_state *s, const char *own_url)
{
    struct buf lines = {0};

    SHARED_EACH(e, s, SHARED_OLD_CA)
        buf_printf(&lines, "%s\n", proof(s->arena, e->value, own_url));
    return arena_take_text(s->arena, &lines);
}

bool succession_is_proven(const struct shared_state *old, const char *dialled_url, const char *proofs)
{
    return strstr(proofs, proof(old->arena, ca_secret(old), dialled_url)) != NULL;
}
