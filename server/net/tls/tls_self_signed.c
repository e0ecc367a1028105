/* Certificates that a member makes for itself: --auto-tls and --peer-auto-tls. They encrypt;
 * they prove nothing. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/encoding/text.h"
#include "base/mem.h"
#include "base/os/clock.h"
#include "base/os/folders.h"
#include "base/os/whole_file.h"
#include "base/tls/issue.h"
#include "server/net/tls/tls_peer.h"

/* "[::1]:2380" is ::1. NULL: no certificate can name it. */
static const char *name_of(struct arena *a, const char *host)
{
    const char *end = host[0] == '[' ? strchr(host, ']') : strrchr(host, ':');
    const char *from = host[0] == '[' ? host + 1 : host;
    size_t len;

    if (host[0] != '[' && strchr(host, ':') != end) /* an address of IPv6 alone */
        end = NULL;
    len = end == NULL ? strlen(from) : (size_t)(end - from);
    return len == 0 || len > 255 || memchr(from, ',', len) != NULL ? NULL : text_printf(a, "%.*s", (int)len, from);
}

static char *join(const char *dir, const char *name)
{
    struct buf path = {0};

    buf_printf(&path, "%s/%s", dir, name);
    buf_append_byte(&path, '\0');
    return (char *)path.data;
}

static err_t make_pair(const char *dir, const char *const *hosts, size_t host_count, uint32_t years,
                       const char *cert_file, const char *key_file, char *report, size_t report_size)
{
    struct arena a = {0};
    const char **names = arena_zalloc(&a, (host_count + 1) * sizeof *names), **next = names, *cert;
    const int64_t now_s = clock_unix_s();
    const struct issue_request r = {.key = issue_key(&a),
                                    .organization = "etcd",
                                    .use = ISSUE_CLIENT_AND_SERVER,
                                    .hosts = names,
                                    .from_s = now_s,
                                    .until_s = now_s + (int64_t)years * 365 * 86400};
    err_t err = OK;

    for (size_t i = 0; i < host_count; i++)
        if ((*next = name_of(&a, hosts[i])) != NULL)
            next++;
    cert = issue_certificate(&a, &r);
    if (cert == NULL) {
        snprintf(report, report_size, "tls: cannot generate a certificate");
        err = ERR_CONFIG;
    } else if (folders_make(dir, 0700) != OK || !whole_file_write(key_file, bytes_str(r.key), 0600) ||
               !whole_file_write(cert_file, bytes_str(cert), 0600)) {
        snprintf(report, report_size, "tls: cannot write a certificate to %s: %s", dir, strerror(errno));
        err = ERR_IO;
    }
    arena_deinit(&a);
    return err;
}

err_t tls_self_signed(const char *dir, const char *const *hosts, size_t host_count, uint32_t years, char *report,
                      size_t report_size, char **cert_file, char **key_file)
{
    char *cert = join(dir, "cert.pem"), *key = join(dir, "key.pem");
    err_t err = OK;

    if (years == 0 || years > 100) {
        snprintf(report, report_size, "tls: certificate validity must be 1 to 100 years, not %u", years);
        err = ERR_CONFIG;
    } else if (access(cert, F_OK) != 0 || access(key, F_OK) != 0) {
        err = make_pair(dir, hosts, host_count, years, cert, key, report, report_size);
    }
    if (err != OK) {
        mem_free(cert);
        mem_free(key);
        return err;
    }
    *cert_file = cert;
    *key_file = key;
    return OK;
}
