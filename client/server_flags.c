/* server_flags -- translates the named options of an embedded server into flags.
 *
 * They come before the program's own flags, and the last value of a flag wins. */
#include <arpa/inet.h>
#include <inttypes.h>

#include "base/os/shared_socket.h"
#include "base/url.h"
#include "client/orlop_private.h"

enum { NAMED_FLAGS_MAX = 18 };

struct flags {
    struct arena *arena;
    const char **items;
    size_t count;
};

static void add(struct flags *f, const char *name, const char *value)
{
    struct buf text = {0};

    if (value == NULL)
        return;
    buf_printf(&text, "--%s=%s", name, value);
    f->items[f->count++] = arena_take_text(f->arena, &text);
}

static bool can_listen_on(struct bytes host)
{
    struct in_addr address;
    char text[INET_ADDRSTRLEN];

    return bytes_eq(host, BYTES_LIT("localhost")) || memchr(host.data, ':', host.len) != NULL ||
           (bytes_to_str(host, text, sizeof text) && inet_pton(AF_INET, text, &address) == 1);
}

/* A listener needs an IP address. The server reports a malformed URL. */
static const char *listen_url(struct arena *arena, const char *advertised)
{
    struct bytes host, port;
    struct buf text = {0};
    struct url url;

    if (!url_parse(advertised, &url) || url.is_unix || !url_split(bytes_str(url.rest), &host, &port) ||
        can_listen_on(host))
        return advertised;
    buf_printf(&text, "%s://0.0.0.0:%.*s", url.secure ? "https" : "http", (int)port.len, (const char *)port.data);
    return arena_take_text(arena, &text);
}

/* Returns the URL of this member, or NULL after adding to `wrong`. */
static const char *read_peers(const struct orlop_server_options *o, struct arena *arena, struct buf *wrong)
{
    char *left = (char *)(uintptr_t)arena_copy(arena, bytes_of(o->peers, strlen(o->peers) + 1)).data;
    const char *own = NULL;

    while (left != NULL && wrong->len == 0) {
        char *url = strsep(&left, ",");
        const char *name = strsep(&url, "=");
        const bool is_own = o->name != NULL && strcmp(name, o->name) == 0;

        if (url == NULL)
            buf_printf(wrong, "peers: \"%s\" is not NAME=URL, such as a=http://10.0.0.1:2380", name);
        else if (o->cert_file != NULL && !url_is_secure(url))
            buf_printf(wrong, "peers: TLS files are set, but %s would not use TLS: begin it with https://", url);
        else if (is_own && own != NULL)
            buf_printf(wrong, "peers: \"%s\" is listed twice: give each member its own name", name);
        else if (is_own)
            own = url;
    }
    if (wrong->len == 0 && own == NULL)
        buf_printf(wrong, "this member is not in peers: set name to one of the names in \"%s\"", o->peers);
    return wrong->len == 0 ? own : NULL;
}

static void add_peers(struct flags *f, const struct orlop_server_options *o, struct buf *wrong)
{
    const char *own = read_peers(o, f->arena, wrong);

    if (own == NULL)
        return;
    add(f, "initial-cluster", o->peers);
    add(f, "initial-advertise-peer-urls", own);
    add(f, "listen-peer-urls", listen_url(f->arena, own));
    add(f, "auto-join", "true");
}

static bool is_set(const char *text)
{
    return text != NULL && *text != 0;
}

static void add_tls(struct flags *f, const struct orlop_server_options *o, struct buf *wrong)
{
    if (!is_set(o->ca_file) || !is_set(o->cert_file) || !is_set(o->key_file)) {
        buf_append_str(wrong, "TLS needs a CA file, a certificate file and a key file: set all three, or none");
        return;
    }
    add(f, "peer-trusted-ca-file", o->ca_file);
    add(f, "peer-cert-file", o->cert_file);
    add(f, "peer-key-file", o->key_file);
    add(f, "peer-client-cert-auth", "true");
    add(f, "trusted-ca-file", o->ca_file);
    add(f, "cert-file", o->cert_file);
    add(f, "key-file", o->key_file);
}

static void add_named(struct flags *f, const struct orlop_server_options *o, struct buf *wrong)
{
    add(f, "name", o->name);
    add(f, "backup-target", o->backup_target);
    if (o->memory_budget != 0) {
        struct buf text = {0};

        buf_printf(&text, "%" PRIu64, o->memory_budget);
        add(f, "memory-budget", arena_take_text(f->arena, &text));
    }
    if (o->ca_file != NULL || o->cert_file != NULL || o->key_file != NULL)
        add_tls(f, o, wrong);
    if (o->peers != NULL && wrong->len == 0)
        add_peers(f, o, wrong);
}

/* With it, the server ignores every other flag. */
static bool is_config_file(const char *flag)
{
    const char *name = flag + strspn(flag, "-");

    return name != flag && bytes_eq(bytes_of(name, strcspn(name, "=")), BYTES_LIT("config-file"));
}

const char *const *server_flags(const struct orlop_server_options *o, struct arena *arena, struct buf *wrong)
{
    struct flags f = {.arena = arena};
    size_t given = 0, named;

    while (o->flags != NULL && o->flags[given] != NULL)
        given++;
    f.items = arena_zalloc(arena, (NAMED_FLAGS_MAX + given + 1) * sizeof *f.items);
    add_named(&f, o, wrong);
    named = f.count;
    if (o->client_socket && !o->shared) { /* so that the program may set either flag without the other */
        add(&f, "listen-client-urls", SOCKET_PLACEHOLDER_URL);
        add(&f, "advertise-client-urls", SOCKET_PLACEHOLDER_URL);
    }
    for (size_t i = 0; i < given; i++) {
        if (named > 0 && wrong->len == 0 && is_config_file(o->flags[i]))
            buf_append_str(wrong, "--config-file would override the named options: move them into the file");
        f.items[f.count++] = o->flags[i];
    }
    return f.items;
}
