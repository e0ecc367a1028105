#include "base/moment.h"

#include <ctype.h>
#include <locale.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

enum { DAY_S = 24 * 3600, ZONE_BYTES = 8, ZONE_HOURS_MAX = 14, YEAR_MIN = 1000 };
#define MS_MAX ((uint64_t)253402300800000) /* the year 10000 */

static const char *const weekdays[] = {"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"};

struct why {
    const char *input;
    char *text;
    size_t size;
};

static err_t wrong(const struct why *why, const char *format, ...) __attribute__((format(printf, 2, 3)));
static err_t wrong(const struct why *why, const char *format, ...)
{
    int len = snprintf(why->text, why->size, "\"%.60s\" is no timestamp: ", why->input);
    va_list args;

    va_start(args, format);
    if (len >= 0 && (size_t)len < why->size)
        vsnprintf(why->text + len, why->size - (size_t)len, format, args);
    va_end(args);
    return ERR_MALFORMED;
}

static err_t unknown(const struct why *why)
{
    return wrong(why, "expected 14:30, \"2026-01-31 14:30\", 2026-01-31T12:00:00Z, 10m (ago), now or @SECONDS");
}

/* --- reading --------------------------------------------------------------------------------------------------- */

struct parts {
    int year, month, day, weekday; /* month and weekday count from 0; -1: not given */
    int days_back;                 /* 0: "today"; -1: not given */
    int hour, minute, second, ms;
    enum { ZONE_LOCAL, ZONE_OFFSET, ZONE_NAME } zone;
    int offset_s;
    char zone_name[ZONE_BYTES];
};

static bool take_char(const char **at, const char *one_of)
{
    bool there = **at != '\0' && strchr(one_of, **at) != NULL;

    *at += there;
    return there;
}

/* Behind the seconds; what is finer than a millisecond is cut off. */
static bool take_fraction(const char **at, struct parts *p)
{
    size_t digits = strspn(*at, "0123456789");

    for (size_t i = 0; i < 3; i++)
        p->ms = p->ms * 10 + (i < digits ? (*at)[i] - '0' : 0);
    *at += digits;
    return digits > 0;
}

static bool is_word(const char *word, size_t len, const char *other)
{
    return len == strlen(other) && strncasecmp(word, other, len) == 0;
}

/* Takes the first of the formats that matches. Fields that it lacks are -1 in `out`. %Y also reads a short number, such
 * as the hour after "Jan 31", which is no match. */
static bool take_format(const char **at, const char *const *formats, struct tm *out)
{
    const locale_t english = newlocale(LC_ALL_MASK, "C", NULL);
    const char *rest = NULL;

    for (; rest == NULL && *formats != NULL; formats++) {
        *out = (struct tm){.tm_year = -1, .tm_mon = -1, .tm_mday = -1};
        rest = strptime_l(*at, *formats, out, english);
        if (rest != NULL && strstr(*formats, "%Y") != NULL && out->tm_year + 1900 < YEAR_MIN)
            rest = NULL;
    }
    freelocale(english);
    *at = rest ?: *at;
    return rest != NULL;
}

#define FORMATS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* 31/01/2026 is left out, because not everybody begins with the day. */
static void take_day(const char **at, struct parts *p)
{
    struct tm tm;

    if (take_format(at, FORMATS("today", "Today"), &tm))
        p->days_back = 0;
    else if (take_format(at, FORMATS("yesterday", "Yesterday"), &tm))
        p->days_back = 1;
    if (p->days_back >= 0)
        return;
    if (take_format(at, FORMATS("%a, ", "%a "), &tm))
        p->weekday = tm.tm_wday;
    if (!take_format(at,
                     FORMATS("%Y-%m-%d", "%Y/%m/%d", "%d.%m.%Y", "%d/%b/%Y", "%d-%b-%Y", "%d %b %Y", "%b %d %Y",
                             "%d %b", "%b %d"),
                     &tm))
        return;
    p->year = tm.tm_year == -1 ? -1 : tm.tm_year + 1900;
    p->month = tm.tm_mon;
    p->day = tm.tm_mday;
}

static bool take_clock(const char **at, struct parts *p)
{
    const char *clock = *at + (p->day >= 0 && strspn(*at, "Tt:") == 1);
    struct tm tm;

    if (!take_format(&clock, FORMATS("%I:%M:%S %p", "%I:%M %p", "%H:%M:%S", "%H:%M"), &tm))
        return false;
    *at = clock;
    p->hour = tm.tm_hour;
    p->minute = tm.tm_min;
    p->second = tm.tm_sec;
    if (take_char(&clock, ".,") && take_fraction(&clock, p))
        *at = clock;
    return true;
}

static void take_zone_name(const char **at, struct parts *p)
{
    const char *name = *at + strspn(*at, " ");
    size_t len = 0;

    while (isalpha((unsigned char)name[len]))
        len++;
    if (len == 0 || len >= sizeof p->zone_name || p->zone_name[0] != '\0')
        return;
    memcpy(p->zone_name, name, len);
    *at = name + len;
    if (p->zone == ZONE_LOCAL)
        p->zone =
            is_word(name, len, "Z") || is_word(name, len, "UTC") || is_word(name, len, "GMT") ? ZONE_OFFSET : ZONE_NAME;
}

/* An offset decides, also beside a name: "GMT+0100", "+0100 CET". */
static void take_zone(const char **at, struct parts *p)
{
    struct tm tm;

    take_zone_name(at, p);
    if (take_format(at, FORMATS("%z"), &tm)) {
        p->zone = ZONE_OFFSET;
        p->offset_s = (int)tm.tm_gmtoff;
    }
    take_zone_name(at, p);
}

static bool read_parts(const char *text, struct parts *p)
{
    struct tm tm;

    *p = (struct parts){.year = -1, .month = -1, .day = -1, .weekday = -1, .days_back = -1, .hour = -1};
    take_day(&text, p);
    if (take_clock(&text, p))
        take_zone(&text, p);
    if (p->day >= 0 && p->year < 0 && take_format(&text, FORMATS("%Y"), &tm)) /* `date` prints it last */
        p->year = tm.tm_year + 1900;
    if (text[strspn(text, " ")] != '\0' || abs(p->offset_s) > ZONE_HOURS_MAX * 3600 || p->second > 59)
        return false;
    return p->day >= 0 || (p->weekday < 0 && (p->hour >= 0 || p->days_back >= 0));
}

/* --- the calendar ------------------------------------------------------------------------------------------------ */

static struct tm tm_of(const struct parts *p)
{
    return (struct tm){.tm_year = p->year - 1900,
                       .tm_mon = p->month,
                       .tm_mday = p->day,
                       .tm_hour = p->hour < 0 ? 0 : p->hour,
                       .tm_min = p->minute,
                       .tm_sec = p->second};
}

struct instants {
    time_t at[2]; /* ascending */
    size_t count;
};

/* When the clocks showed this: not at all in an hour that they skipped, twice in one that was
 * repeated. */
static struct instants local_instants(const struct parts *p)
{
    struct tm day = tm_of(p), there;
    time_t utc = timegm(&day), around[] = {utc + DAY_S, utc - DAY_S}, at;
    struct instants found = {0};

    for (size_t i = 0; i < ARRAY_LEN(around); i++) {
        localtime_r(&around[i], &there);
        at = utc - there.tm_gmtoff;
        localtime_r(&at, &there);
        if (utc - there.tm_gmtoff != at || (found.count > 0 && found.at[0] == at) ||
            (p->zone == ZONE_NAME && strcasecmp(there.tm_zone, p->zone_name) != 0))
            continue;
        found.at[found.count++] = at;
    }
    if (found.count == 2 && found.at[0] > found.at[1])
        found = (struct instants){{found.at[1], found.at[0]}, 2};
    return found;
}

static struct instants instants_of(const struct parts *p)
{
    struct tm day = tm_of(p);

    return p->zone == ZONE_OFFSET ? (struct instants){{timegm(&day) - p->offset_s}, 1} : local_instants(p);
}

static void offset_text(time_t at, char out[8])
{
    struct tm there;

    localtime_r(&at, &there);
    strftime(out, 8, "%z", &there);
}

static err_t find_date(const struct parts *p, const struct why *why, time_t *out)
{
    struct instants found = instants_of(p);
    struct parts local = *p;
    struct tm day = tm_of(p);
    char first[8], second[8];

    timegm(&day);
    if (day.tm_mday != p->day)
        return wrong(why, "that month has no day %d", p->day);
    if (p->weekday >= 0 && p->weekday != day.tm_wday)
        return wrong(why, "that date is a %s", weekdays[day.tm_wday]);
    local.zone = ZONE_LOCAL;
    if (found.count == 0 && p->zone == ZONE_NAME && local_instants(&local).count > 0)
        return wrong(why, "%s is not the local time zone on that date; use an offset such as +01:00", p->zone_name);
    if (found.count == 0)
        return wrong(why, "a daylight saving change skipped it; add an offset such as +01:00");
    if (found.count == 2) {
        offset_text(found.at[0], first);
        offset_text(found.at[1], second);
        return wrong(why, "a daylight saving change made it occur twice: add %s or %s", first, second);
    }
    *out = found.at[0];
    return OK;
}

/* The day that it was there at `at`, or so many days before. */
static void set_day(struct parts *p, time_t at, int days_back)
{
    struct tm there;
    time_t shown;

    localtime_r(&at, &there);
    shown = at + (p->zone == ZONE_OFFSET ? p->offset_s : there.tm_gmtoff) - (time_t)days_back * DAY_S;
    gmtime_r(&shown, &there);
    p->year = there.tm_year + 1900;
    p->month = there.tm_mon;
    p->day = there.tm_mday;
}

/* What was left out: the day of "yesterday", the year of a syslog. */
static void complete(struct parts *p, time_t now)
{
    struct parts today = *p;

    set_day(&today, now, p->days_back > 0);
    if (p->days_back >= 0)
        *p = today;
    else if (p->year < 0 && p->month >= 0)
        p->year = today.year - (p->month > today.month || (p->month == today.month && p->day > today.day));
}

/* The last time before `now` that the clock showed it. */
static err_t find_clock(struct parts *p, const struct why *why, time_t now, time_t *out)
{
    for (time_t day = now + DAY_S; day > now - 4 * DAY_S; day -= DAY_S) {
        struct instants found;

        set_day(p, day, 0);
        for (found = instants_of(p); found.count > 0; found.count--)
            if (found.at[found.count - 1] <= now) {
                *out = found.at[found.count - 1];
                return OK;
            }
    }
    return wrong(why, "%s is not the local time zone; use an offset such as +01:00", p->zone_name);
}

/* --- all forms --------------------------------------------------------------------------------------------------- */

static double unit_ms(const char *word, size_t len)
{
    static const struct {
        const char *name; /* an s may follow the long ones */
        double ms;
    } units[] = {{"ns", 1e-6},         {"us", 1e-3},       {"ms", 1},
                 {"s", 1e3},           {"sec", 1e3},       {"second", 1e3},
                 {"m", 6e4},           {"min", 6e4},       {"minute", 6e4},
                 {"h", 36e5},          {"hour", 36e5},     {"d", DAY_S * 1e3},
                 {"day", DAY_S * 1e3}, {"w", DAY_S * 7e3}, {"week", DAY_S * 7e3}};

    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (is_word(word, len, units[i].name) ||
            (strlen(units[i].name) > 2 && word[len - 1] == 's' && is_word(word, len - 1, units[i].name)))
            return units[i].ms;
    return 0;
}

/* 90s, 1h30m, 1.5h, 1d12h, -1h, 2 hours ago */
static bool read_ago(const char *text, uint64_t *ms)
{
    const char *start = text += *text == '-', *word;
    char number[24], *end;
    double sum = 0;

    while (isdigit((unsigned char)*text)) {
        size_t digits = strspn(text, "0123456789.");
        if (digits >= sizeof number)
            return false;
        snprintf(number, sizeof number, "%.*s", (int)digits, text);
        text += digits;
        text += strspn(text, " ");
        for (word = text; isalpha((unsigned char)*text);)
            text++;
        if (text == word || unit_ms(word, (size_t)(text - word)) == 0)
            return false;
        sum += strtod(number, &end) * unit_ms(word, (size_t)(text - word));
        if (*end != '\0')
            return false;
        text += strspn(text, " ");
    }
    *ms = sum < (double)MS_MAX ? (uint64_t)(sum + 0.5) : MS_MAX;
    return text != start && (*text == '\0' || strcasecmp(text, "ago") == 0);
}

enum { SECONDS_DIGITS = 10, MS_DIGITS = 13 }; /* of these years: nothing else looks like that */

static bool is_count(const char *text)
{
    size_t digits = strspn(text, "0123456789");

    return digits == SECONDS_DIGITS || (digits == MS_DIGITS && text[digits] == '\0');
}

/* "1769860800", "1769860800.5" and the milliseconds "1769860800500" */
static bool read_count(const char *text, uint64_t *out)
{
    size_t digits = strspn(text, "0123456789");
    struct parts p = {0};
    uint64_t n = 0;

    if (digits == 0 || digits > MS_DIGITS)
        return false;
    for (size_t i = 0; i < digits; i++)
        n = n * 10 + (uint64_t)(*text++ - '0');
    if (digits == MS_DIGITS) {
        *out = n;
        return *text == '\0';
    }
    if (take_char(&text, ".") && !take_fraction(&text, &p))
        return false;
    *out = n * 1000 + (uint64_t)p.ms;
    return *text == '\0';
}

static err_t read_calendar(const char *text, uint64_t now_ms, const struct why *why, uint64_t *out)
{
    struct parts p;
    time_t at = 0;
    err_t err;

    if (!read_parts(text, &p))
        return unknown(why);
    complete(&p, (time_t)(now_ms / 1000));
    err = p.year < 0 ? find_clock(&p, why, (time_t)(now_ms / 1000), &at) : find_date(&p, why, &at);
    if (err != OK)
        return err;
    if (at < 0)
        return wrong(why, "it is before 1970");
    *out = (uint64_t)at * 1000 + (uint64_t)p.ms;
    return OK;
}

void moment_text(uint64_t unix_ms, char out[MOMENT_TEXT_BYTES])
{
    const time_t seconds = (time_t)(unix_ms / 1000);
    struct tm local;

    if (localtime_r(&seconds, &local) == NULL || strftime(out, MOMENT_TEXT_BYTES, "%Y-%m-%d %H:%M:%S %z", &local) == 0)
        snprintf(out, MOMENT_TEXT_BYTES, "@%lld", (long long)seconds);
}

err_t moment_parse(const char *text, uint64_t now_ms, uint64_t *unix_ms, char *why, size_t why_size)
{
    const struct why reason = {text, why, why_size};
    uint64_t at_ms = now_ms;
    uint64_t ago_ms = 0;
    err_t err = OK;

    tzset();
    if (text[0] == '@' || is_count(text)) {
        if (!read_count(text + (text[0] == '@'), &at_ms))
            return wrong(&reason, "@ must be followed by the seconds since 1970");
    } else if (strcmp(text, "now") != 0 && !read_ago(text, &ago_ms)) {
        err = read_calendar(text, now_ms, &reason, &at_ms);
    } else if (ago_ms > now_ms) {
        err = wrong(&reason, "it is before 1970");
    } else {
        at_ms = now_ms - ago_ms;
    }
    if (err != OK)
        return err;
    if (at_ms > now_ms || at_ms >= MS_MAX)
        return wrong(&reason, "it is in the future");
    *unix_ms = at_ms;
    return OK;
}
