#include "server/net/codec/http_head.h"

#include <strings.h>
#include <time.h>

#include "base/os/clock.h"

bool http_is_host(struct bytes host)
{
    for (size_t i = 0; i < host.len; i++) {
        if (!http_is_token_byte(host.data[i]) && strchr("()*,:;=[]@/", host.data[i]) == NULL)
            return false;
    }
    return true;
}

struct bytes http_target_path(struct bytes target)
{
    const uint8_t *host = target.len == 0 || target.data[0] == '/' ? NULL : memmem(target.data, target.len, "://", 3);
    const uint8_t *end = target.data + target.len, *path;

    if (host == NULL)
        return target;
    path = memchr(host + 3, '/', (size_t)(end - host) - 3);
    return path == NULL ? BYTES_LIT("/") : bytes_of(path, (size_t)(end - path));
}

bool http_expects_continue(struct bytes expect)
{
    static const char word[] = "100-continue";

    return expect.len == sizeof word - 1 && strncasecmp((const char *)expect.data, word, expect.len) == 0;
}

void http_date(char out[HTTP_DATE_BYTES])
{
    time_t now = clock_unix_s();
    struct tm utc;

    gmtime_r(&now, &utc);
    strftime(out, HTTP_DATE_BYTES, "%a, %d %b %Y %H:%M:%S GMT", &utc);
}
