/* Names of hosts and users in a static program: from the files of /etc and from name servers, as
 * static programs of Go have it. Whatever else /etc/nsswitch.conf names would be loaded, and is
 * made for the C library of that system. */
#include <nss.h>

__attribute__((constructor)) static void use_what_is_built_in(void)
{
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("services", "files");
}
