#include "base/encoding/rfc3339.h"

#include <ctype.h>

bool rfc3339_parse(const char *text, struct timespec *out)
{
    struct tm tm = {0}, zone = {0};
    const char *at = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);
    long ns = 0;

    if (at != NULL && *at == '.')
        for (long unit = 100000000; isdigit((unsigned char)*++at); unit /= 10)
            ns += unit * (*at - '0');
    if (at != NULL && *at != '\0')
        at = strptime(at, "%z", &zone);
    if (at == NULL || *at != '\0' || timegm(&tm) < zone.tm_gmtoff)
        return false;
    *out = (struct timespec){timegm(&tm) - zone.tm_gmtoff, ns};
    return true;
}
