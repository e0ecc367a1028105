/* What a static program takes from the system it runs on, which may be any Linux distribution. */
#include <nss.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/err.h"

/* Host and user names come from the files in /etc and from DNS, as in a static Go program. Any other
 * module in /etc/nsswitch.conf is a shared library made for that system's C library. */
__attribute__((constructor)) static void use_built_in_name_services(void)
{
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("services", "files");
}

/* The bundled OpenSSL looks in /usr/lib/ssl, which only Debian has. */
__attribute__((constructor)) static void find_certificate_authorities(void)
{
    static const char *const bundles[] = {
        "/etc/ssl/certs/ca-certificates.crt", /* Debian, Alpine, Arch */
        "/etc/pki/tls/certs/ca-bundle.crt",   /* Red Hat */
        "/etc/ssl/ca-bundle.pem",             /* SUSE */
        "/etc/ssl/cert.pem",
    };

    for (size_t i = 0; i < ARRAY_LEN(bundles) && getenv("SSL_CERT_FILE") == NULL; i++)
        if (access(bundles[i], R_OK) == 0)
            setenv("SSL_CERT_FILE", bundles[i], 1);
}
