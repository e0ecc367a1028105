/* config_url -- URLs as etcd takes them: scheme://host:port and nothing behind, or unix://path.
 *
 * The texts are those of Go's parser and etcd, because people search for them. */
#include "server/config/config_private.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>

struct bytes config_url_authority(const char *url)
{
    const char *begin = strstr(url, "://") + 3, *end, *at;

    end = url_is_unix(url) ? begin + strlen(begin) : begin + strcspn(begin, "/?#");
    at = memrchr(begin, '@', (size_t)(end - begin));
    if (at != NULL && !url_is_unix(url))
        begin = at + 1;
    return bytes_of(begin, (size_t)(end - begin));
}

struct bytes config_url_host(const char *url)
{
    struct bytes host = {0}, port = {0};

    return url_split(config_url_authority(url), &host, &port) ? host : (struct bytes){0};
}

struct bytes config_url_port(const char *url)
{
    struct bytes host = {0}, port = {0};

    return url_split(config_url_authority(url), &host, &port) ? port : (struct bytes){0};
}

/* What Go says about the text between "//" and the path. */
static const char *check_authority(struct config *c, struct bytes text, struct bytes a)
{
    const uint8_t *port;

    for (size_t i = 0; i < a.len; i++) {
        if (a.data[i] == '%' && memchr(a.data, '[', i) == NULL)
            return config_printf(c, "parse \"%.*s\": invalid URL escape \"%.*s\"", (int)text.len, text.data,
                                 (int)(a.len - i < 3 ? a.len - i : 3), a.data + i);
        if (a.data[i] != '%' && !url_is_host_byte(a.data[i]))
            return config_printf(c, "parse \"%.*s\": invalid character \"%c\" in host name", (int)text.len, text.data,
                                 a.data[i]);
    }
    if (a.len > 0 && a.data[0] == '[' && memchr(a.data, ']', a.len) == NULL)
        return config_printf(c, "parse \"%.*s\": missing ']' in host", (int)text.len, text.data);
    port = a.len == 0 ? NULL : memrchr(a.data, ':', a.len);
    for (const uint8_t *p = port == NULL ? NULL : port + 1; p != NULL && p < a.data + a.len; p++)
        if (!isdigit(*p) && memchr(p, ']', (size_t)(a.data + a.len - p)) == NULL)
            return config_printf(c, "parse \"%.*s\": invalid port \"%.*s\" after host", (int)text.len, text.data,
                                 (int)(a.data + a.len - port), port);
    return NULL;
}

static size_t scheme_length(struct bytes t)
{
    size_t n = 0;

    while (n < t.len && (isalnum(t.data[n]) || (n > 0 && strchr("+-.", t.data[n]) != NULL && t.data[n] != 0)))
        n++;
    return n < t.len && t.data[n] == ':' && !isdigit(t.data[0]) ? n : 0;
}

static const char *no_host_port(struct config *c, struct bytes t)
{
    return config_printf(c, "URL address does not have the form \"host:port\": %.*s", (int)t.len, t.data);
}

static const char *parse_inet(struct config *c, struct bytes t, const char *scheme, const char **out)
{
    const char *url, *why, *rest;
    struct bytes authority, host, port;
    size_t scheme_len = scheme_length(t);

    if (t.len < scheme_len + 3 || memcmp(t.data + scheme_len, "://", 3) != 0)
        return no_host_port(c, t);
    url = config_printf(c, "%s%.*s", scheme, (int)(t.len - scheme_len), t.data + scheme_len);
    authority = config_url_authority(url);
    why = check_authority(c, t, authority);
    if (why != NULL)
        return why;
    if (!url_split(authority, &host, &port))
        return no_host_port(c, t);
    rest = (const char *)authority.data + authority.len;
    if (*rest == '/')
        return config_printf(c, "URL must not contain a path: %.*s", (int)t.len, t.data);
    *out = url;
    return NULL;
}

/* unix:PATH, as gRPC writes it, becomes unix://PATH. */
static const char *parse_unix(struct config *c, struct bytes t, const char *scheme, const char **out)
{
    size_t at = scheme_length(t) + 1;

    if (t.len >= at + 2 && memcmp(t.data + at, "//", 2) == 0)
        at += 2;
    if (at == t.len)
        return config_printf(c, "URL has no socket path: %.*s", (int)t.len, t.data);
    *out = config_printf(c, "%s://%.*s", scheme, (int)(t.len - at), t.data + at);
    return NULL;
}

const char *config_url_parse(struct config *c, struct bytes t, const char **out)
{
    size_t scheme_len;
    const char *scheme;

    while (t.len > 0 && isspace(t.data[0]))
        t = bytes_of(t.data + 1, t.len - 1);
    while (t.len > 0 && isspace(t.data[t.len - 1]))
        t.len--;
    for (size_t i = 0; i < t.len; i++)
        if (t.data[i] < 0x20 || t.data[i] == 0x7f)
            return config_printf(c, "parse \"%.*s\": net/url: invalid control character in URL", (int)i, t.data);
    scheme_len = scheme_length(t);
    if (scheme_len == 0 && memchr(t.data, ':', t.len) != NULL)
        return config_printf(c, "parse \"%.*s\": first path segment in URL cannot contain colon: write http://%.*s",
                             (int)t.len, t.data, (int)t.len, t.data);
    scheme = url_scheme(bytes_of(t.data, scheme_len));
    if (scheme == NULL)
        return config_printf(c, "URL scheme must be http, https, unix, or unixs: %.*s", (int)t.len, t.data);
    return scheme[0] == 'h' ? parse_inet(c, t, scheme, out) : parse_unix(c, t, scheme, out);
}

const char *config_url_check_listen(struct config *c, const char *url)
{
    struct bytes host = config_url_host(url), port = config_url_port(url);
    uint8_t address[16];
    char text[64];

    if (url_is_unix(url))
        return NULL;
    if (!bytes_eq(host, BYTES_LIT("localhost"))) {
        if (host.len == 0 || !bytes_to_str(host, text, sizeof text))
            return config_printf(c, "expected IP in URL for binding (%s)", url);
        text[strcspn(text, "%")] = '\0'; /* a zone */
        if (inet_pton(AF_INET, text, address) != 1 && inet_pton(AF_INET6, text, address) != 1)
            return config_printf(c, "expected IP in URL for binding (%s)", url);
    }
    while (port.len > 1 && port.data[0] == '0')
        port = bytes_of(port.data + 1, port.len - 1);
    if (port.len > 5 || strtoul((const char *)port.data, NULL, 10) > 65535)
        return config_printf(c, "listen tcp: address %.*s: invalid port", (int)port.len, port.data);
    return NULL;
}
