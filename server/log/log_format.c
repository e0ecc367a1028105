/* log_format -- JSON: level, ts, caller, msg, then the fields. Console: the same, separated by
 * tabs, fields as JSON. */
#include "server/log/log_format.h"

#include <stdio.h>

#include "base/duration.h"
#include "base/json/write.h"

enum { TIME_TEXT_BYTES = 64 };

static const char *const level_names[] = {"debug", "info", "warn", "error", "panic", "fatal"};

static void append_string(struct buf *b, const char *name, const char *text)
{
    json_write_styled(b, name, bytes_str(text == NULL ? "" : text), JSON_STYLE_LOG);
}

static void append_field(struct buf *b, const struct log_field *f)
{
    char text[DURATION_TEXT_BYTES];

    switch (f->kind) {
    case LOG_STR:
        append_string(b, f->key, f->str);
        break;
    case LOG_INT:
        json_write_int(b, f->key, f->i);
        break;
    case LOG_UINT:
        json_write_uint(b, f->key, f->u);
        break;
    case LOG_HEX_ID:
        json_write_hex(b, f->key, f->u);
        break;
    case LOG_BOOL:
        json_write_bool(b, f->key, f->b);
        break;
    case LOG_DURATION_NS:
        append_string(b, f->key, duration_text(f->i, text));
        break;
    case LOG_STRS:
        json_begin_array(b, f->key);
        for (size_t i = 0; i < f->strs.count; i++)
            append_string(b, NULL, f->strs.items[i]);
        json_end_array(b);
        break;
    }
}

/* 2026-01-31T12:00:00.000000Z, or +hhmm */
static const char *time_text(const struct timespec *t, char out[TIME_TEXT_BYTES])
{
    struct tm tm;
    size_t len;

    localtime_r(&t->tv_sec, &tm);
    len = strftime(out, TIME_TEXT_BYTES, "%Y-%m-%dT%H:%M:%S", &tm);
    len += (size_t)snprintf(out + len, TIME_TEXT_BYTES - len, ".%06ld", t->tv_nsec / 1000);
    strftime(out + len, TIME_TEXT_BYTES - len, tm.tm_gmtoff == 0 ? "Z" : "%z", &tm);
    return out;
}

/* The file and the folder it is in. */
static const char *short_caller(const char *caller)
{
    const char *slash = strrchr(caller, '/');

    while (slash != NULL && slash > caller && slash[-1] != '/')
        slash--;
    return slash == NULL ? caller : slash;
}

void log_format_json(struct buf *b, const struct log_line *line)
{
    char time[TIME_TEXT_BYTES];

    json_begin_object(b, NULL);
    json_write_text(b, "level", level_names[line->level]);
    json_write_text(b, "ts", time_text(&line->time, time));
    append_string(b, "caller", short_caller(line->caller));
    append_string(b, "msg", line->msg);
    for (size_t i = 0; i < line->count; i++)
        append_field(b, &line->fields[i]);
    json_end_object(b);
    buf_append_byte(b, '\n');
}

void log_format_console(struct buf *b, const struct log_line *line)
{
    char time[TIME_TEXT_BYTES];

    buf_printf(b, "%s\t%s\t%s\t%s", time_text(&line->time, time), level_names[line->level], short_caller(line->caller),
               line->msg);
    for (size_t i = 0; i < line->count; i++) {
        buf_append_str(b, i == 0 ? "\t{" : ", ");
        append_field(b, &line->fields[i]);
    }
    buf_append_str(b, line->count > 0 ? "}\n" : "\n");
}
