/* url -- the URLs that etcd knows: http://HOST:PORT and https://HOST:PORT, and unix://PATH and
 * unixs://PATH for sockets.
 *
 * Everybody takes them apart here; what may be a host, and whether something may stand behind the
 * port, each user decides. */
#ifndef ORLOP_BASE_URL_H
#define ORLOP_BASE_URL_H

#include "base/bytes.h"

struct url {
    bool secure, is_unix;
    const char *rest; /* behind "://"; never empty; borrowed from the text */
};

/* False: it has another scheme, or nothing behind it. */
bool url_parse(const char *text, struct url *out);
bool url_is_secure(const char *text); /* false also for what is no URL */
bool url_is_unix(const char *text);
/* The scheme of this name, in whatever case, as it is written in a URL; NULL: there is none. */
const char *url_scheme(struct bytes name);

/* Parts "HOST:PORT" and "[IPV6]:PORT" at the last colon; both may be empty. False: there is none,
 * or another one outside of brackets. */
bool url_split(struct bytes host_port, struct bytes *host, struct bytes *port);

bool url_is_host_byte(uint8_t c);
/* Go's parser takes it, and it has no user. */
bool url_is_well_formed(const struct url *url);
/* Decodes %XX, and keeps any other percent sign. `out` has room for text.len bytes, and may be the text.
 * Returns the decoded length. */
size_t url_unescape(struct bytes text, uint8_t *out);
size_t url_unescape_query(struct bytes text, uint8_t *out); /* a plus sign is a space */
bool url_has_broken_escape(struct bytes text);
/* The path of a Unix socket's URL, with %XX decoded as etcd's client does. False: it does not fit. */
bool url_socket_path(const struct url *url, char *out, size_t out_size);

#endif
