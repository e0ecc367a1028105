#include "server/auth/auth_log_name.h"

#include <stdio.h>

#include "base/utf8.h"

enum { CHARACTER_BYTES_MAX = 4 };

const char *auth_log_name(struct bytes name, char out[AUTH_LOG_NAME_BYTES])
{
    size_t at = 0, len = 0;

    while (at < name.len && len + CHARACTER_BYTES_MAX + sizeof "..." <= AUTH_LOG_NAME_BYTES) {
        size_t bytes = name.data[at] == 0 ? 0 : utf8_length(name.data + at, name.len - at);

        if (bytes == 0) {
            len += (size_t)snprintf(out + len, CHARACTER_BYTES_MAX + 1, "\\x%02x", name.data[at++]);
        } else {
            memcpy(out + len, name.data + at, bytes);
            len += bytes;
            at += bytes;
        }
    }
    snprintf(out + len, AUTH_LOG_NAME_BYTES - len, "%s", at < name.len ? "..." : "");
    return out;
}
