/* config_cluster -- --initial-cluster: parsed into names and URLs, and compared with what this
 * member advertises.
 *
 * A name may stand several times, once for each of its URLs. URLs are the same when their texts
 * are, or when they resolve to the same addresses; names are only resolved when the texts
 * differ. */
#include "server/config/config_private.h"

#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "base/os/resolve.h"

/* --- parsing ---------------------------------------------------------------------------------- */

struct peer {
    const char *name, *url;
};

/* "name=url,name=url", with the empty parts etcd allows. The array is the caller's, also on
 * failure. */
static const char *parse(struct config *c, struct peer **peers, size_t *count)
{
    const char *why = NULL;

    *count = 0;
    *peers = NULL;
    for (const char *p = c->initial_cluster; *p != '\0' && why == NULL;) {
        size_t len = strcspn(p, ","), name_len = strcspn(p, "=,");
        struct bytes url = name_len < len ? bytes_of(p + name_len + 1, len - name_len - 1) : BYTES_LIT("");
        struct peer peer = {0};

        if (len > 0) {
            peer.name = config_printf(c, "%.*s", (int)name_len, p);
            why = config_url_parse(c, url, &peer.url);
        }
        if (len > 0 && why == NULL) {
            *peers = mem_realloc_array(*peers, *count + 1, sizeof **peers);
            (*peers)[(*count)++] = peer;
        }
        p += len + (p[len] == ',');
    }
    return why;
}

static int by_name(const void *a, const void *b)
{
    const struct peer *x = a, *y = b;
    int order = strcmp(x->name, y->name);

    return order != 0 ? order : strcmp(x->url, y->url);
}

/* Sorted peers -> one member for each name. A URL given twice to one name stays twice: it is
 * refused when it matters. */
static void group(struct config *c, const struct peer *peers, size_t count)
{
    struct config_peer *members = arena_zalloc(&c->arena, (count + 1) * sizeof *members);
    const char **urls = arena_alloc(&c->arena, (count + 1) * sizeof *urls);
    size_t n = 0;

    for (size_t i = 0; i < count; i++) {
        urls[i] = peers[i].url;
        if (n == 0 || strcmp(members[n - 1].name, peers[i].name) != 0)
            members[n++] = (struct config_peer){.name = peers[i].name, .urls = {.items = &urls[i]}};
        members[n - 1].urls.count++;
    }
    c->initial_members = members;
    c->initial_member_count = n;
}

/* Why it is no list of members, or NULL. */
static const char *set_cluster(struct config *c)
{
    struct peer *peers;
    size_t count;
    const char *why = parse(c, &peers, &count), *plain = "";

    if (why == NULL && count > 0) {
        qsort(peers, count, sizeof *peers, by_name);
        group(c, peers, count);
    }
    for (size_t i = 0; i < count; i++)
        plain = config_printf(c, "%s%s%s=%s", plain, i == 0 ? "" : ",", peers[i].name, peers[i].url);
    mem_free(peers);
    if (why == NULL)
        c->initial_cluster = plain;
    return why;
}

bool config_check_cluster(struct config *c, struct config_exit *exit)
{
    const char *why = set_cluster(c);

    if (why != NULL)
        return config_refuse(c, exit, "error setting up initial cluster: %s (--initial-cluster)", why);
    if (strcmp(c->initial_cluster_state, "new") != 0 && strcmp(c->initial_cluster_state, "existing") != 0)
        return config_refuse(c, exit, "unexpected clusterState \"%s\"", c->initial_cluster_state);
    return true;
}

err_t config_use_cluster(const struct config *c, const char *cluster, const char *token, char *report,
                         size_t report_size, struct config *out)
{
    const char *why;

    *out = *c;
    out->arena = (struct arena){0};
    out->initial_cluster = cluster;
    out->initial_cluster_token = token;
    out->initial_members = NULL;
    out->initial_member_count = 0;
    why = set_cluster(out);
    if (why == NULL)
        return OK;
    snprintf(report, report_size, "error setting up initial cluster: %s", why);
    return ERR_CONFIG;
}

void config_forget_cluster(struct config *out)
{
    arena_deinit(&out->arena);
}

/* --- the same places -------------------------------------------------------------------------- */

enum { ADDRESS_BYTES_MAX = 128 };

bool config_url_resolve(const char *url, char *out, size_t size)
{
    struct bytes host = config_url_host(url), port = config_url_port(url);
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found = NULL;
    char name[256], service[16], address[ADDRESS_BYTES_MAX];
    bool ok;

    if (url_is_unix(url) || host.len == 0 || !bytes_to_str(host, name, sizeof name) ||
        !bytes_to_str(port, service, sizeof service)) {
        snprintf(out, size, "%s", url);
        return true;
    }
    ok = resolve(name, service, &hints, &found) == 0 &&
         getnameinfo(found->ai_addr, found->ai_addrlen, address, sizeof address, NULL, 0, NI_NUMERICHOST) == 0;
    if (found != NULL)
        freeaddrinfo(found);
    if (ok)
        snprintf(out, size, "%.*s://%s:%s", (int)strcspn(url, ":"), url, address, service);
    return ok;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static const char **sorted_copy(const char *const *urls, size_t count, bool resolved)
{
    const char **out = mem_zalloc((count + 1) * sizeof *out);
    char text[512];

    for (size_t i = 0; i < count; i++)
        out[i] = mem_strdup(resolved && config_url_resolve(urls[i], text, sizeof text) ? text : urls[i]);
    qsort(out, count, sizeof *out, by_text);
    return out;
}

static void free_copy(const char **urls, size_t count)
{
    for (size_t i = 0; i < count; i++)
        mem_free((char *)(uintptr_t)urls[i]);
    mem_free(urls);
}

static bool same(const char *const *a, const char *const *b, size_t count, bool resolved)
{
    const char **x = sorted_copy(a, count, resolved), **y = sorted_copy(b, count, resolved);
    bool equal = true;

    for (size_t i = 0; i < count; i++)
        equal = equal && strcmp(x[i], y[i]) == 0;
    free_copy(x, count);
    free_copy(y, count);
    return equal;
}

bool config_same_urls(const char *const *a, size_t a_count, const char *const *b, size_t b_count)
{
    return a_count == b_count && (same(a, b, a_count, false) || same(a, b, a_count, true));
}

/* --- this member in it ------------------------------------------------------------------------ */

static bool contains(const struct config_list *list, const char *item)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->items[i], item) == 0)
            return true;
    return false;
}

/* Every item of `list` that `other` has not, as "<name>=<url>" or "<url>", joined by commas. */
static void append_missing(struct buf *out, const char *name, const struct config_list *list,
                           const struct config_list *other)
{
    for (size_t i = 0; i < list->count; i++)
        if (other == NULL || !contains(other, list->items[i]))
            buf_printf(out, "%s%s%s%s", out->len == 0 ? "" : ",", name, *name == '\0' ? "" : "=", list->items[i]);
}

static const char *text_of(struct buf *b)
{
    buf_append_byte(b, '\0');
    return (const char *)b->data;
}

static err_t refuse_urls(const struct config *c, const struct config_list *listed, char *report, size_t size)
{
    const struct config_list *advertised = &c->initial_advertise_peer_urls;
    struct buf missing = {0}, all = {0};

    append_missing(&missing, c->name, listed, advertised);
    if (missing.len > 0) {
        append_missing(&all, "", advertised, NULL);
        snprintf(report, size, "--initial-cluster has %s but missing from --initial-advertise-peer-urls=%s",
                 text_of(&missing), text_of(&all));
    } else {
        append_missing(&missing, "", advertised, listed);
        append_missing(&all, c->name, advertised, NULL);
        snprintf(report, size, "--initial-advertise-peer-urls has %s but missing from --initial-cluster=%s",
                 text_of(&missing), text_of(&all));
    }
    buf_deinit(&missing);
    buf_deinit(&all);
    return ERR_CONFIG;
}

err_t config_check_bootstrap(const struct config *c, char *report, size_t report_size)
{
    const struct config_list *advertised = &c->initial_advertise_peer_urls;

    for (size_t i = 0; i < c->initial_member_count; i++) {
        const struct config_peer *p = &c->initial_members[i];
        if (strcmp(p->name, c->name) != 0)
            continue;
        if (config_same_urls(p->urls.items, p->urls.count, advertised->items, advertised->count))
            return OK;
        return refuse_urls(c, &p->urls, report, report_size);
    }
    snprintf(report, report_size, "couldn't find local name \"%s\" in the initial cluster configuration", c->name);
    return ERR_CONFIG;
}
