#include "base/moment.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

enum { DAY_S = 24 * 3600, ZONE_BYTES = 8, ZONE_HOURS_MAX = 14 };
#define MS_MAX ((uint64_t)253402300800000) /* the year 10000 */

static const char *const months[] = {"January", "February", "March",     "April",   "May",      "June",
                                     "July",    "August",   "September", "October", "November", "December"};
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
    bool has_second, has_ms;
    enum { NO_HALF, AM, PM } half;
    enum { ZONE_LOCAL, ZONE_OFFSET, ZONE_NAME } zone;
    int offset_s;
    bool has_offset; /* in figures; a name beside it says nothing new */
    char zone_name[ZONE_BYTES];
};

/* Between `min` and `max` digits; -1: others. */
static int take_number(const char **at, size_t min, size_t max)
{
    size_t digits = strspn(*at, "0123456789");
    int number = 0;

    if (digits < min || digits > max)
        return -1;
    for (; digits > 0; digits--)
        number = number * 10 + *(*at)++ - '0';
    return number;
}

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
    p->has_ms = true;
    return digits > 0;
}

static bool take_clock(const char **at, struct parts *p)
{
    if (p->hour >= 0)
        return false;
    p->hour = take_number(at, 1, 2);
    if (!take_char(at, ":") || (p->minute = take_number(at, 2, 2)) < 0)
        return false;
    if (!take_char(at, ":"))
        return true;
    p->has_second = true;
    p->second = take_number(at, 2, 2);
    return p->second >= 0 && (!take_char(at, ".,") || take_fraction(at, p));
}

/* Its number among `names`, which may be cut to three letters; -1: none of them. */
static int name_number(const char *word, size_t len, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if ((len == 3 || len == strlen(names[i])) && strncasecmp(word, names[i], len) == 0)
            return (int)i;
    return -1;
}

static bool take_month(const char **at, struct parts *p)
{
    int number = take_number(at, 1, 2);

    /* month 0: refused with those above 12 */
    p->month = number > 0 ? number - 1 : (int)ARRAY_LEN(months);
    return number >= 0;
}

/* 2026-01-31, and the T that may follow; 2026/01/31. */
static bool take_date(const char **at, struct parts *p)
{
    const char sign[] = {(*at)[4], '\0'};

    if (p->year >= 0 || p->month >= 0 || p->day >= 0)
        return false;
    p->year = take_number(at, 4, 4);
    if (!take_char(at, sign) || !take_month(at, p) || !take_char(at, sign) || (p->day = take_number(at, 1, 2)) < 0)
        return false;
    return !take_char(at, "Tt") || isdigit((unsigned char)**at);
}

/* 31.01.2026; 31/Jan/2026:12:00:00 as web servers have it. 31/01/2026 is left alone: not everybody begins with the day. */
static bool take_day_first(const char **at, struct parts *p)
{
    size_t len = 0;

    if (p->year >= 0 || p->month >= 0 || p->day >= 0)
        return false;
    p->day = take_number(at, 1, 2);
    if (take_char(at, ".")) {
        if (!take_month(at, p) || !take_char(at, "."))
            return false;
    } else {
        ++*at;
        while (isalpha((unsigned char)(*at)[len]))
            len++;
        p->month = name_number(*at, len, months, ARRAY_LEN(months));
        *at += len;
        if (p->month < 0 || !take_char(at, "/-"))
            return false;
    }
    p->year = take_number(at, 4, 4);
    take_char(at, ":");
    return p->year >= 0;
}

/* +01:00, +0100, +01 */
static bool take_offset(const char **at, struct parts *p)
{
    int sign = **at == '-' ? -1 : 1, hours, minutes = 0;

    if (p->hour < 0 || p->has_offset)
        return false;
    ++*at;
    if (strspn(*at, "0123456789") == 4) {
        minutes = take_number(at, 4, 4);
        hours = minutes / 100;
        minutes %= 100;
    } else {
        hours = take_number(at, 2, 2);
        minutes = take_char(at, ":") ? take_number(at, 2, 2) : 0;
    }
    p->zone = ZONE_OFFSET;
    p->has_offset = true;
    p->offset_s = sign * (hours * 3600 + minutes * 60);
    return hours >= 0 && hours <= ZONE_HOURS_MAX && minutes >= 0 && minutes < 60;
}

static bool is_word(const char *word, size_t len, const char *other)
{
    return len == strlen(other) && strncasecmp(word, other, len) == 0;
}

static bool take_zone_name(const char *word, size_t len, struct parts *p)
{
    if (p->hour < 0 || p->zone_name[0] != '\0' || len >= sizeof p->zone_name)
        return false;
    memcpy(p->zone_name, word, len);
    if (!p->has_offset)
        p->zone =
            is_word(word, len, "Z") || is_word(word, len, "UTC") || is_word(word, len, "GMT") ? ZONE_OFFSET : ZONE_NAME;
    return true;
}

static bool take_word(const char **at, struct parts *p)
{
    const char *word = *at;
    size_t len = 0;
    int month, weekday;

    while (isalpha((unsigned char)word[len]))
        len++;
    *at += len;
    month = name_number(word, len, months, ARRAY_LEN(months));
    weekday = name_number(word, len, weekdays, ARRAY_LEN(weekdays));
    if (weekday >= 0 && p->weekday < 0) {
        p->weekday = weekday;
        take_char(at, ",");
    } else if (month >= 0 && p->month < 0) {
        p->month = month;
    } else if (p->days_back < 0 && (is_word(word, len, "today") || is_word(word, len, "yesterday"))) {
        p->days_back = tolower((unsigned char)*word) == 'y';
    } else if (p->hour >= 0 && p->half == NO_HALF && (is_word(word, len, "AM") || is_word(word, len, "PM"))) {
        p->half = toupper((unsigned char)*word) == 'A' ? AM : PM;
    } else {
        return take_zone_name(word, len, p);
    }
    return true;
}

static bool take_part(const char **at, struct parts *p)
{
    size_t digits = strspn(*at, "0123456789");
    int *number = digits == 4 ? &p->year : &p->day;

    if (digits == 0)
        return **at == '+' || **at == '-' ? take_offset(at, p) : isalpha((unsigned char)**at) && take_word(at, p);
    if ((*at)[digits] == ':')
        return take_clock(at, p);
    if (digits == 4 && ((*at)[4] == '-' || (*at)[4] == '/'))
        return take_date(at, p);
    if (digits < 3 && (*at)[digits] != '\0' && strchr("./-", (*at)[digits]) != NULL)
        return take_day_first(at, p);
    if (*number >= 0)
        return false;
    *number = digits == 3 ? -1 : take_number(at, 1, 4);
    return *number >= 0;
}

static bool read_parts(const char *text, struct parts *p)
{
    *p = (struct parts){.year = -1, .month = -1, .day = -1, .weekday = -1, .days_back = -1, .hour = -1};
    while (*text != '\0') {
        if (!take_part(&text, p))
            return false;
        while (*text == ' ')
            text++;
    }
    if (p->month >= 0 && p->day >= 0) /* without a year in a syslog */
        return p->days_back < 0;
    return p->year < 0 && p->month < 0 && p->day < 0 && p->weekday < 0 && (p->hour >= 0 || p->days_back >= 0);
}

/* --- the calendar ------------------------------------------------------------------------------------------------ */

static int days_in(int year, int month)
{
    bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);

    return month == 1 ? 28 + leap : month == 3 || month == 5 || month == 8 || month == 10 ? 30 : 31;
}

static err_t check_parts(struct parts *p, const struct why *why)
{
    if (p->half != NO_HALF) {
        if (p->hour < 1 || p->hour > 12)
            return wrong(why, "hour %d is out of range for %s", p->hour, p->half == AM ? "AM" : "PM");
        p->hour = p->hour % 12 + (p->half == PM ? 12 : 0);
    }
    if (p->hour > 23 || p->minute > 59 || p->second > 59)
        return wrong(why, "%02d:%02d:%02d is out of range", p->hour, p->minute, p->second);
    if (p->year < 0)
        return OK;
    if (p->month >= (int)ARRAY_LEN(months))
        return wrong(why, "the month must be 01 to 12");
    if (p->day < 1 || p->day > days_in(p->year, p->month))
        return wrong(why, "%s %d has days 1 to %d", months[p->month], p->year, days_in(p->year, p->month));
    return OK;
}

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
static bool read_count(const char *text, struct moment *out)
{
    size_t digits = strspn(text, "0123456789");
    struct parts p = {0};
    uint64_t n = 0;

    if (digits == 0 || digits > MS_DIGITS)
        return false;
    for (size_t i = 0; i < digits; i++)
        n = n * 10 + (uint64_t)(*text++ - '0');
    if (digits == MS_DIGITS) {
        *out = (struct moment){n, n};
        return *text == '\0';
    }
    if (take_char(&text, ".") && !take_fraction(&text, &p))
        return false;
    *out = (struct moment){n * 1000 + (uint64_t)p.ms, n * 1000 + (uint64_t)(p.has_ms ? p.ms : 999)};
    return *text == '\0';
}

static err_t read_calendar(const char *text, uint64_t now_ms, const struct why *why, struct moment *out)
{
    struct parts p;
    time_t at = 0;
    err_t err;

    if (!read_parts(text, &p))
        return unknown(why);
    complete(&p, (time_t)(now_ms / 1000));
    err = check_parts(&p, why);
    if (err == OK)
        err = p.year < 0 ? find_clock(&p, why, (time_t)(now_ms / 1000), &at) : find_date(&p, why, &at);
    if (err != OK)
        return err;
    if (at < 0)
        return wrong(why, "it is before 1970");
    *out =
        (struct moment){(uint64_t)at * 1000 + (uint64_t)p.ms, (uint64_t)at * 1000 + (uint64_t)(p.has_ms ? p.ms : 999)};
    return OK;
}

void moment_text(uint64_t unix_ms, char out[MOMENT_TEXT_BYTES])
{
    const time_t seconds = (time_t)(unix_ms / 1000);
    struct tm local;

    if (localtime_r(&seconds, &local) == NULL || strftime(out, MOMENT_TEXT_BYTES, "%Y-%m-%d %H:%M:%S %z", &local) == 0)
        snprintf(out, MOMENT_TEXT_BYTES, "@%lld", (long long)seconds);
}

err_t moment_parse(const char *text, uint64_t now_ms, struct moment *out, char *why, size_t why_size)
{
    const struct why reason = {text, why, why_size};
    struct moment m = {now_ms, now_ms};
    uint64_t ago_ms = 0;
    err_t err = OK;

    tzset();
    if (text[0] == '@' || is_count(text)) {
        if (!read_count(text + (text[0] == '@'), &m))
            return wrong(&reason, "@ must be followed by the seconds since 1970");
    } else if (strcmp(text, "now") != 0 && !read_ago(text, &ago_ms)) {
        err = read_calendar(text, now_ms, &reason, &m);
    } else if (ago_ms > now_ms) {
        err = wrong(&reason, "it is before 1970");
    } else {
        m = (struct moment){now_ms - ago_ms, now_ms - ago_ms};
    }
    if (err != OK)
        return err;
    if (m.from_ms > now_ms || m.from_ms >= MS_MAX)
        return wrong(&reason, "it is in the future");
    m.to_ms = m.to_ms < now_ms ? m.to_ms : now_ms;
    *out = m;
    return OK;
}
