/* log -- lines for the user's logger, as etcd writes them. */
#include <stdio.h>
#include <time.h>

#include "base/json/write.h"
#include "base/os/clock.h"
#include "client/orlop_private.h"

void handle_log(struct orlop_client *c, enum orlop_level level, const char *message, const char *key, const char *value)
{
    static const char *const names[] = {"debug", "info", "warn", "error", "fatal"};
    struct buf line = {0};
    struct timespec now;
    struct tm utc;
    char ts[96];

    if (c->log == NULL)
        return;
    now = clock_unix();
    gmtime_r(&now.tv_sec, &utc);
    snprintf(ts, sizeof ts, "%04d-%02d-%02dT%02d:%02d:%02d.%06ldZ", utc.tm_year + 1900, utc.tm_mon + 1, utc.tm_mday,
             utc.tm_hour, utc.tm_min, utc.tm_sec, now.tv_nsec / 1000);
    json_begin_object(&line, NULL);
    json_write_text(&line, "level", names[level]);
    json_write_text(&line, "ts", ts);
    json_write_styled(&line, "msg", bytes_str(message), JSON_STYLE_LOG);
    json_write_styled(&line, key, bytes_str(value), JSON_STYLE_LOG);
    json_end_object(&line);
    buf_append_byte(&line, '\0');
    c->log(c->log_ctx, level, (const char *)line.data);
    buf_deinit(&line);
}
