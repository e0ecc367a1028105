#include "cmd/orlopctl/restore/undo/subject.h"

#include "cmd/orlopctl/pieces.h"
#include "proto/reason.h"

static struct orlop_request *get_all(struct ctl *c, enum orlop_option without_values)
{
    return orlop_with(orlop_with(orlop_get(ctl_client(c), orlop_str("/")), ORLOP_PREFIX, 1), without_values, 1);
}

/* The default is no safe guess, because such a user may have access to several clusters. */
static void need_access_to_all(struct ctl *c)
{
    struct orlop_reply *reply =
        orlop_call(orlop_with(get_all(c, ORLOP_COUNT_ONLY), ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));

    if (reason_of(orlop_text(reply)) == REASON_PERMISSION_DENIED)
        ctl_fail(CTL_ERROR,
                 "%s: this user may not list all keys below /, so the cluster's prefix cannot be detected; pass the "
                 "API server's, such as --etcd-prefix=/registry",
                 orlop_text(reply));
    if (orlop_code(reply) != ORLOP_OK)
        ctl_fail(CTL_ERROR, "%s", orlop_text(reply));
    orlop_reply_free(reply);
}

const char *subject_find_prefix(struct ctl *c, struct pieces keys)
{
    const char *prefix = NULL;
    const struct orlop_kv *kv;

    while ((kv = pieces_next(&keys)) != NULL) {
        const struct bytes cluster = object_cluster_prefix(ctl_from(kv->key));
        const char *found;

        if (cluster.len == 0)
            continue;
        found = ctl_text(c, "%.*s", (int)cluster.len, (const char *)cluster.data);
        if (prefix != NULL)
            ctl_fail(CTL_BAD_ARGUMENTS,
                     "there are several Kubernetes clusters, such as %s and %s: choose one with --etcd-prefix", prefix,
                     found);
        prefix = found;
    }
    pieces_close(&keys);
    if (prefix == NULL)
        ctl_fail(
            CTL_ERROR,
            "found no Kubernetes cluster in this store: check --endpoints, or pass the API server's --etcd-prefix");
    return prefix;
}

static const char *find_prefix(struct ctl *c)
{
    struct pieces keys;

    need_access_to_all(c);
    pieces_open(&keys, get_all(c, ORLOP_KEYS_ONLY));
    return subject_find_prefix(c, keys);
}

/* The API server accepts its prefix with and without slashes at the ends. */
static const char *read_prefix(struct ctl *c)
{
    const char *text = line_text(&c->line, "etcd-prefix");
    size_t len;

    if (!line_given(&c->line, "etcd-prefix"))
        return find_prefix(c);
    text += strspn(text, "/");
    for (len = strlen(text); len > 0 && text[len - 1] == '/';)
        len--;
    return len == 0 ? "/" : ctl_text(c, "/%.*s/", (int)len, text);
}

struct subject subject_of_flags(struct ctl *c)
{
    const bool is_crd = line_given(&c->line, "crd");
    const char *name = line_text(&c->line, is_crd ? "crd" : "namespace"), *dot = strchr(name, '.'), *prefix;
    struct subject s = {.text = ctl_text(c, "%s %s", is_crd ? "CRD" : "namespace", name)};

    if (*name == '\0' || name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-.")] != '\0' ||
        is_crd != (dot != NULL))
        ctl_fail(CTL_BAD_ARGUMENTS, "\"%s\" is not the name of a %s", name,
                 is_crd ? "CRD: write PLURAL.GROUP, such as widgets.example.com" : "namespace");
    prefix = read_prefix(c);
    s.prefix = bytes_str(prefix);
    s.key = bytes_str(ctl_text(c, "%s%s/%s", prefix, is_crd ? OBJECT_CRDS : OBJECT_NAMESPACES, name));
    if (is_crd)
        s.resource = bytes_str(ctl_text(c, "%s/%.*s", dot + 1, (int)(dot - name), name));
    else
        s.space = bytes_str(name);
    return s;
}
