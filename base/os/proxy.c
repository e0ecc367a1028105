#include "base/os/proxy.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "base/url.h"
#include "base/value.h"

enum { DEFAULT_PORT = 443 }; /* as in gRPC's clients */
enum { HOST_BYTES = 256, PORT_BYTES = 32 };

struct place {
    char host[HOST_BYTES], port[PORT_BYTES]; /* port "": none was given */
};

static bool split(struct bytes text, struct place *out)
{
    struct bytes host, port;

    if (!url_split(text, &host, &port)) {
        const bool has_brackets = text.len > 2 && text.data[0] == '[' && text.data[text.len - 1] == ']';

        host = has_brackets ? bytes_of(text.data + 1, text.len - 2) : text;
        port = BYTES_LIT("");
    }
    return bytes_to_str(host, out->host, sizeof out->host) && bytes_to_str(port, out->port, sizeof out->port);
}

/* --- exceptions ------------------------------------------------------------------------------- */

/* The length of the address in bits; 0: `text` is not an address. */
static unsigned parse_address(const char *text, uint8_t out[16])
{
    return inet_pton(AF_INET, text, out) == 1 ? 32 : inet_pton(AF_INET6, text, out) == 1 ? 128 : 0;
}

/* `network` is an address, with or without /BITS. */
static bool is_in_network(const char *host, char *network)
{
    const char *first = strsep(&network, "/");
    uint8_t a[16], b[16];
    const unsigned size = parse_address(host, a);
    uint64_t bits = size;
    size_t whole;

    if (size == 0 || parse_address(first, b) != size ||
        (network != NULL && value_parse_uint(network, size, &bits) != NULL))
        return false;
    whole = (size_t)(bits / 8);
    return memcmp(a, b, whole) == 0 && (bits % 8 == 0 || (a[whole] ^ b[whole]) >> (8 - bits % 8) == 0);
}

static bool is_in_domain(const char *host, const char *domain)
{
    const char *suffix = strncmp(domain, "*.", 2) == 0 ? domain + 1 : domain;
    const size_t len = strlen(host), suffix_len = strlen(suffix);

    if (suffix_len == 0 || len < suffix_len || strcasecmp(host + len - suffix_len, suffix) != 0)
        return false;
    return *suffix == '.' || len == suffix_len || host[len - suffix_len - 1] == '.';
}

static bool matches(const struct place *endpoint, struct bytes exception)
{
    struct place e;
    uint8_t address[16];

    if (bytes_eq(exception, BYTES_LIT("*")))
        return true;
    if (!split(exception, &e) || (*e.port != '\0' && strcmp(e.port, endpoint->port) != 0))
        return false;
    return parse_address(endpoint->host, address) != 0 ? is_in_network(endpoint->host, e.host)
                                                       : is_in_domain(endpoint->host, e.host);
}

static bool is_listed(const struct place *endpoint, const char *list)
{
    static const char separators[] = ", \t";

    for (size_t len; *(list += strspn(list, separators)) != '\0'; list += len) {
        len = strcspn(list, separators);
        if (matches(endpoint, bytes_of(list, len)))
            return true;
    }
    return false;
}

/* Without a port, it has that of its scheme. False: it is no TCP endpoint. */
static bool place_of(const char *url, struct place *out)
{
    struct url parts;

    if (!url_parse(url, &parts) || parts.is_unix || !split(bytes_of(parts.rest, strcspn(parts.rest, "/?")), out))
        return false;
    if (*out->port == '\0')
        strcpy(out->port, parts.secure ? "443" : "80");
    return true;
}

bool proxy_is_exempt(const char *no_proxy, const char *url)
{
    struct place endpoint;

    return place_of(url, &endpoint) && is_listed(&endpoint, no_proxy ?: "");
}

bool proxy_applies(const char *proxy, const char *no_proxy, const char *url)
{
    struct place endpoint;

    if (proxy == NULL || *proxy == '\0' || !place_of(url, &endpoint))
        return false;
    return *endpoint.host != '\0' && strcasecmp(endpoint.host, "localhost") != 0 &&
           !is_listed(&endpoint, "127.0.0.0/8,::1") && !is_listed(&endpoint, no_proxy ?: "");
}

/* --- the proxy -------------------------------------------------------------------------------- */

struct bytes proxy_login(const char *proxy)
{
    const char *mark = strstr(proxy, "://"), *rest = mark == NULL ? proxy : mark + 3, *at = strrchr(rest, '@');

    return bytes_of(rest, at == NULL ? 0 : (size_t)(at - rest));
}

void proxy_url(const char *proxy, struct buf *out)
{
    const struct bytes login = proxy_login(proxy);
    const char *rest = (const char *)login.data + login.len + (login.data[login.len] == '@');
    const struct bytes authority = bytes_of(rest, strcspn(rest, "/"));
    struct bytes host, port;

    buf_append_str(out, "http://");
    buf_append_bytes(out, authority);
    if (!url_split(authority, &host, &port))
        buf_printf(out, ":%d", DEFAULT_PORT);
    buf_append_byte(out, 0);
}

static void append_login(struct buf *out, struct bytes login)
{
    struct buf plain = {0};

    buf_advance(&plain, url_unescape(login, buf_reserve(&plain, login.len)));
    if (memchr(login.data, ':', login.len) == NULL)
        buf_append_byte(&plain, ':');
    buf_append_str(out, "Proxy-Authorization: Basic ");
    base64_encode(buf_bytes(&plain), buf_reserve(out, base64_text_bytes(plain.len)));
    buf_advance(out, base64_text_bytes(plain.len));
    buf_append_str(out, "\r\n");
    buf_deinit(&plain);
}

void proxy_request(const char *proxy, const char *authority, struct buf *out)
{
    const struct bytes login = proxy_login(proxy);

    buf_printf(out, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n", authority, authority);
    if (login.len > 0)
        append_login(out, login);
    buf_append_str(out, "\r\n");
}
