#include "base/url.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/err.h"
#include "base/mem.h"

static const struct {
    const char *name;
    bool secure, is_unix;
} schemes[] = {
    {"http", false, false},
    {"https", true, false},
    {"unix", false, true},
    {"unixs", true, true},
};

bool url_parse(const char *text, struct url *out)
{
    for (size_t i = 0; i < ARRAY_LEN(schemes); i++) {
        size_t n = strlen(schemes[i].name);
        if (strncmp(text, schemes[i].name, n) == 0 && strncmp(text + n, "://", 3) == 0 && text[n + 3] != '\0') {
            *out = (struct url){schemes[i].secure, schemes[i].is_unix, text + n + 3};
            return true;
        }
    }
    return false;
}

bool url_is_secure(const char *text)
{
    struct url url;

    return url_parse(text, &url) && url.secure;
}

bool url_is_unix(const char *text)
{
    struct url url;

    return url_parse(text, &url) && url.is_unix;
}

const char *url_scheme(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_LEN(schemes); i++) {
        if (strlen(schemes[i].name) == name.len && strncasecmp(schemes[i].name, (const char *)name.data, name.len) == 0)
            return schemes[i].name;
    }
    return NULL;
}

bool url_split(struct bytes a, struct bytes *host, struct bytes *port)
{
    const uint8_t *colon = a.len == 0 ? NULL : memrchr(a.data, ':', a.len);
    struct bytes h;

    if (colon == NULL)
        return false;
    h = bytes_of(a.data, (size_t)(colon - a.data));
    if (h.len >= 2 && h.data[0] == '[' && h.data[h.len - 1] == ']')
        h = bytes_of(h.data + 1, h.len - 2);
    else if (h.len > 0 && memchr(h.data, ':', h.len) != NULL)
        return false;
    if (h.len > 0 && (memchr(h.data, '[', h.len) != NULL || memchr(h.data, ']', h.len) != NULL))
        return false;
    *host = h;
    *port = bytes_of(colon + 1, (size_t)(a.data + a.len - colon - 1));
    return true;
}

bool url_is_host_byte(const uint8_t c)
{
    return isalnum(c) || c >= 0x80 || (c != 0 && strchr("-._~!$&'()*+,;=:[]<>\"", c) != NULL);
}

static bool is_escape(const char *const p)
{
    return p[0] == '%' && isxdigit((unsigned char)p[1]) && isxdigit((unsigned char)p[2]);
}

static size_t unescape(struct bytes text, uint8_t plus, uint8_t *out)
{
    size_t len = 0;

    for (size_t i = 0; i < text.len; i++) {
        const char *at = (const char *)text.data + i;

        if (text.len - i > 2 && is_escape(at)) {
            out[len++] = (uint8_t)strtoul((const char[]){at[1], at[2], '\0'}, NULL, 16);
            i += 2;
        } else {
            out[len++] = *at == '+' ? plus : text.data[i];
        }
    }
    return len;
}

size_t url_unescape(struct bytes text, uint8_t *out)
{
    return unescape(text, '+', out);
}

size_t url_unescape_query(struct bytes text, uint8_t *out)
{
    return unescape(text, ' ', out);
}

bool url_has_broken_escape(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] == '%' && (text.len - i <= 2 || !is_escape((const char *)text.data + i)))
            return true;
    return false;
}

/* What stands in brackets: an address of IPv6, and perhaps its zone. */
static bool is_ipv6(const struct bytes host)
{
    char text[128], *zone;
    uint8_t address[16];

    if (!bytes_to_str(host, text, sizeof text))
        return false;
    zone = strchr(text, '%');
    if (zone != NULL && (strncmp(zone, "%25", 3) != 0 || zone[3] == '\0' || strchr(zone + 1, '%') != NULL))
        return false;
    text[strcspn(text, "%")] = '\0';
    return inet_pton(AF_INET6, text, address) == 1;
}

/* In a host only the percent sign and what is no ASCII may be escaped. */
static bool is_authority(const char *const text, const size_t len)
{
    struct bytes host, port;

    for (const char *p = text; p < text + len; p++)
        if (!url_is_host_byte((uint8_t)*p) && !(is_escape(p) && (p[1] >= '8' || (p[1] == '2' && p[2] == '5'))))
            return false;
    if (!url_split(bytes_of(text, len), &host, &port))
        return strcspn(text, ":[]") >= len;
    return strspn((const char *)port.data, "0123456789") == port.len && (text[0] != '[' || is_ipv6(host));
}

bool url_is_well_formed(const struct url *const url)
{
    for (const char *p = url->rest; *p != '\0'; p++)
        if ((uint8_t)*p < 0x20 || *p == 0x7f || (*p == '%' && !is_escape(p)))
            return false;
    return is_authority(url->rest, strcspn(url->rest, "/?#"));
}

bool url_socket_path(const struct url *url, char *out, size_t out_size)
{
    uint8_t *path = mem_alloc(strlen(url->rest));
    const bool fits = bytes_to_str(bytes_of(path, url_unescape(bytes_str(url->rest), path)), out, out_size);

    mem_free(path);
    return fits;
}
