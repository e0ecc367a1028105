#include "cmd/orlopctl/restore/undo/guard.h"

#include <assert.h>
#include <ctype.h>

#include "base/encoding/printable.h"
#include "cmd/orlopctl/k3s/k3s_token.h"
#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/restore/undo/object.h"
#include "proto/reason.h"

#define TEXT(b) (int)(b).len, (const char *)(b).data

struct key_use {
    struct bytes prefix;         /* of the cluster */
    struct bytes resource;       /* the prefix of its keys: "/registry/secrets/" */
    struct bytes encryption_key; /* of object_encryption_key() */
    const char *lack;            /* as from guard_missing_key() */
    bool is_written;
};

/* --- the cluster's identity ------------------------------------------------------------------- */

/* The value of kube-system. Empty if it is missing, or this user may not read it. */
static struct bytes read_kube_system(struct ctl *c, struct bytes prefix)
{
    const char *key = ctl_text(c, "%.*s" OBJECT_KUBE_SYSTEM, TEXT(prefix)), *why;
    const Etcdserverpb__RangeResponse *found =
        ctl_try(c, orlop_get(ctl_client(c), orlop_str(key)), &etcdserverpb__range_response__descriptor, &why);

    if (found == NULL && reason_of(why) != REASON_PERMISSION_DENIED)
        ctl_fail_call(why);
    if (found == NULL || found->n_kvs == 0)
        return (struct bytes){0};
    return bytes_of(found->kvs[0]->value.data, found->kvs[0]->value.len);
}

/* `saved` is the value of kube-system in the file, or empty. */
static void check_identity(struct ctl *c, struct bytes prefix, struct bytes saved)
{
    const char *key = ctl_text(c, "%.*s" OBJECT_KUBE_SYSTEM, TEXT(prefix)), *file = line_text(&c->line, "snapshot");
    const struct bytes then = object_meta_of(&c->arena, saved).uid;
    const struct bytes now = object_meta_of(&c->arena, read_kube_system(c, prefix)).uid;

    if (saved.len == 0 && now.len == 0) /* no sign of Kubernetes */
        return;
    if (then.len == 0 || now.len == 0)
        printable_fprintf(
            stderr,
            "Warning: cannot tell whether %s is from this Kubernetes cluster: the UID of %s cannot be read in the "
            "%s.\n",
            file, key, then.len == 0 ? "source" : "cluster");
    else if (!bytes_eq(then, now))
        ctl_fail(CTL_ERROR,
                 "nothing was changed: %s is from another Kubernetes cluster: kube-system has the UID %.*s there, and "
                 "%.*s here. Check --endpoints, or choose a snapshot of this cluster",
                 file, TEXT(then), TEXT(now));
}

static bool overlaps(const struct past *past, struct bytes prefix)
{
    return bytes_start_with(past->range.key, prefix) || key_range_contains(past->range, prefix);
}

static struct bytes add_cluster(struct guard *g, struct bytes prefix)
{
    assert(prefix.len > 0 && prefix.data[prefix.len - 1] == '/');
    prefix = arena_copy(&g->c->arena, prefix);
    buf_append(&g->prefixes, &prefix, sizeof prefix);
    return prefix;
}

void guard_init(struct guard *g, struct past *past, struct bytes prefix)
{
    bool has_prefix = false;
    struct bytes key;

    *g = (struct guard){.c = past->c, .versions.past = past};
    if (!past->is_snapshot) {
        add_cluster(g, prefix);
        return;
    }
    results_rewind(&past->results);
    while (results_next_key(&past->results, &key)) {
        const struct bytes found = object_cluster_prefix(key);

        has_prefix |= bytes_eq(found, prefix);
        if (found.len > 0 && overlaps(past, found)) {
            const struct bytes added = add_cluster(g, found);

            check_identity(g->c, added, ctl_from(results_pair(&past->results)->value));
        }
    }
    if (!has_prefix && overlaps(past, prefix))
        check_identity(g->c, add_cluster(g, prefix), (struct bytes){0});
}

void guard_deinit(struct guard *g)
{
    buf_deinit(&g->prefixes);
    buf_deinit(&g->misses);
    buf_deinit(&g->uses);
    versions_deinit(&g->versions);
}

/* --- the cluster of a key --------------------------------------------------------------------- */

/* Empty if the key is not that of an object of a known cluster. */
static struct bytes known_cluster(const struct guard *g, struct bytes key)
{
    const struct bytes *prefixes = (const void *)g->prefixes.data;

    for (size_t i = 0; i < g->prefixes.len / sizeof *prefixes; i++)
        if (object_name_of(prefixes[i], key).name.len > 0)
            return prefixes[i];
    return (struct bytes){0};
}

static bool is_like_object(struct bytes value)
{
    struct arena scratch = {0};
    const bool is_like = kubernetes_is_object(value) || object_encryption_key(value).len > 0 ||
                         object_meta_of(&scratch, value).readable || object_is_cbor(object_plain(&scratch, value));

    arena_deinit(&scratch);
    return is_like;
}

/* Keys come in order, so a prefix that this key lacks will not be asked about again. */
static bool is_cluster(struct guard *g, struct bytes key, struct bytes prefix)
{
    struct bytes *misses = (void *)g->misses.data;
    size_t kept = 0;
    bool is_missed = false;

    for (size_t i = 0; i < g->misses.len / sizeof *misses; i++) {
        is_missed |= bytes_eq(misses[i], prefix);
        if (bytes_start_with(key, misses[i]))
            misses[kept++] = misses[i];
    }
    g->misses.len = kept * sizeof *misses;
    if (is_missed)
        return false;
    if (read_kube_system(g->c, prefix).len > 0)
        return true;
    prefix = arena_copy(&g->c->arena, prefix);
    buf_append(&g->misses, &prefix, sizeof prefix);
    return false;
}

/* An API server can have any --etcd-prefix. The value is looked at first, so that other keys cost no request. */
static struct bytes find_cluster(struct guard *g, struct bytes key, struct bytes value)
{
    const struct bytes known = known_cluster(g, key);

    if (known.len > 0 || !bytes_start_with(key, BYTES_LIT("/")) || !is_like_object(value))
        return known;
    for (size_t len = 1; len < key.len; len++) {
        const struct bytes prefix = bytes_of(key.data, len);

        if (key.data[len - 1] == '/' && object_name_of(prefix, key).name.len > 0 && is_cluster(g, key, prefix))
            return add_cluster(g, prefix);
    }
    return (struct bytes){0};
}

struct bytes guard_cluster_of(struct guard *g, struct bytes key, struct bytes value)
{
    const struct bytes prefix = find_cluster(g, key, value);

    return prefix.len > 0 && is_like_object(value) ? prefix : (struct bytes){0};
}

/* --- encryption keys -------------------------------------------------------------------------- */

enum usage { NO_OBJECTS, OTHER_KEYS_ONLY, IN_USE };

static enum usage find_usage(struct ctl *c, struct bytes resource, struct bytes encryption_key)
{
    enum usage usage = NO_OBJECTS;
    const struct orlop_kv *kv;
    struct pieces live;

    pieces_open(&live, orlop_with(orlop_get(ctl_client(c), ctl_bytes(resource)), ORLOP_PREFIX, 1));
    while (usage != IN_USE && (kv = pieces_next(&live)) != NULL)
        usage = object_same_encryption_key(object_encryption_key(ctl_from(kv->value)), encryption_key)
                    ? IN_USE
                    : OTHER_KEYS_ONLY;
    pieces_close(&live);
    return usage;
}

static const char *find_lack(struct ctl *c, const struct key_use *use)
{
    const bool is_encrypted = use->encryption_key.len > 0;
    enum usage usage = find_usage(c, use->resource, use->encryption_key);
    const bool by_secrets = usage == NO_OBJECTS && is_encrypted;

    if (by_secrets)
        usage = find_usage(c, bytes_str(ctl_text(c, "%.*ssecrets/", TEXT(use->prefix))), use->encryption_key);
    if (usage != OTHER_KEYS_ONLY)
        return NULL;
    return ctl_text(c, "%s, which no live %s uses",
                    is_encrypted ? ctl_text(c, "the encryption key %.*s", TEXT(use->encryption_key))
                                 : "the provider identity (no encryption)",
                    by_secrets ? "Secret" : "object of that resource");
}

/* The result is valid until the next call. */
static struct key_use *key_use_of(struct guard *g, struct bytes prefix, struct bytes key, struct bytes value)
{
    struct key_use *uses = (void *)g->uses.data;
    const size_t count = g->uses.len / sizeof *uses;
    struct key_use use = {prefix, bytes_of(key.data, prefix.len + object_name_of(prefix, key).resource.len + 1),
                          .encryption_key = object_encryption_key(value)};

    for (size_t i = count; i-- > 0;) {
        if (!bytes_eq(uses[i].resource, use.resource) ||
            !object_same_encryption_key(uses[i].encryption_key, use.encryption_key))
            continue;
        if (use.encryption_key.len < uses[i].encryption_key.len) /* the longer name ends with ciphertext */
            uses[i].encryption_key.len = use.encryption_key.len;
        return &uses[i];
    }
    use.resource = arena_copy(&g->c->arena, use.resource);
    use.encryption_key = arena_copy(&g->c->arena, use.encryption_key);
    use.lack = find_lack(g->c, &use);
    buf_append(&g->uses, &use, sizeof use);
    return (struct key_use *)(void *)g->uses.data + count;
}

/* Returns whether it has warned. */
static bool warn_of_key(const struct key_use *use)
{
    if (!use->is_written || use->lack == NULL)
        return false;
    printable_fprintf(stderr,
                      "Warning: objects to restore in %.*s need %s. If the API server lacks it, every list of that "
                      "resource will fail. First check its --encryption-provider-config.\n",
                      TEXT(use->resource), use->lack);
    return true;
}

const char *guard_missing_key(struct guard *g, struct bytes key, struct bytes value)
{
    const struct bytes prefix = find_cluster(g, key, value);

    return prefix.len == 0 ? NULL : key_use_of(g, prefix, key, value)->lack;
}

/* --- k3s's keys ------------------------------------------------------------------------------- */

/* Its name is the start of a token's hash. */
static bool is_bootstrap_key(struct bytes key)
{
    const size_t start = strlen(K3S_BOOTSTRAP);
    bool is_like = key.len == start + K3S_TOKEN_HASH_LEN && bytes_start_with(key, BYTES_LIT(K3S_BOOTSTRAP));

    for (size_t i = start; is_like && i < key.len; i++)
        is_like = isxdigit(key.data[i]);
    return is_like;
}

/* Returns whether it has warned. */
static bool warn_of_bootstrap(const struct guard *g)
{
    const Etcdserverpb__RangeResponse *live;

    if (!g->changes_bootstrap)
        return false;
    live = ctl_call(g->c, orlop_with(orlop_get(ctl_client(g->c), orlop_str(K3S_BOOTSTRAP)), ORLOP_PREFIX, 1),
                    &etcdserverpb__range_response__descriptor);
    if (live->n_kvs > 0)
        fputs("Warning: this changes k3s's token or keys below " K3S_BOOTSTRAP ", and k3s would not start again with "
              "today's files. Restore only " OBJECT_DEFAULT_PREFIX ", or go back with --whole-cluster.\n",
              stderr);
    return live->n_kvs > 0;
}

/* --- the changes ------------------------------------------------------------------------------ */

void guard_add_write(struct guard *g, struct bytes key, struct bytes value)
{
    const struct bytes prefix = find_cluster(g, key, value);

    g->changes_bootstrap |= is_bootstrap_key(key);
    if (prefix.len == 0)
        return;
    key_use_of(g, prefix, key, value)->is_written = true;
    versions_add_change(&g->versions, prefix, key, value);
}

void guard_add_delete(struct guard *g, struct bytes key, struct bytes value)
{
    const struct bytes prefix = find_cluster(g, key, value);

    g->changes_bootstrap |= is_bootstrap_key(key);
    if (prefix.len > 0)
        versions_add_change(&g->versions, prefix, key, (struct bytes){0});
}

void guard_check_writes(const struct guard *g)
{
    const struct key_use *uses = (const void *)g->uses.data;
    const struct line *l = &g->c->line;
    bool is_doubtful;

    fflush(stdout);
    is_doubtful = versions_warn(&g->versions);
    is_doubtful |= warn_of_bootstrap(g);
    for (size_t i = 0; i < g->uses.len / sizeof *uses; i++)
        is_doubtful |= warn_of_key(&uses[i]);
    if (is_doubtful && (line_has(l, "dry-run") || line_has(l, "yes") || !ctl_can_ask()))
        ctl_fail(CTL_ERROR, "nothing was changed: the API server may be unable to read these objects. Follow the "
                            "warnings above, then repeat the command on a terminal, without --yes or --dry-run");
}
