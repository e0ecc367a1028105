#include "cmd/orlopctl/restore/undo/subject.h"

#include "cmd/orlopctl/pieces.h"

static const char *find_prefix(struct ctl *c)
{
    const char *prefix = NULL;
    const struct orlop_kv *kv;
    struct pieces keys;

    pieces_open(&keys,
                orlop_with(orlop_with(orlop_get(ctl_client(c), orlop_str("/")), ORLOP_PREFIX, 1), ORLOP_KEYS_ONLY, 1));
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
