#include "base/value.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"

#define DIGITS "0123456789"

static const char parse_error[] = "parse error";
static const char range_error[] = "value out of range";

static int digit_of(char ch)
{
    if (ch >= '0' && ch <= '9')
        return ch - '0';
    ch = (char)tolower((unsigned char)ch);
    return ch >= 'a' && ch <= 'z' ? ch - 'a' + 10 : 99;
}

/* Takes the prefix off `*text`, gives the base. Underscores are allowed only where a base prefix or
 * digits surround them, and in base 10 only because the base was not given. */
static unsigned take_base(const char **text)
{
    const char *t = *text;

    if (t[0] != '0')
        return 10;
    switch (tolower((unsigned char)t[1])) {
    case 'x':
        *text += 2;
        return 16;
    case 'b':
        *text += 2;
        return 2;
    case 'o':
        *text += 2;
        return 8;
    default:
        return t[1] == '\0' ? 10 : 8;
    }
}

const char *value_parse_uint(const char *text, uint64_t max, uint64_t *out)
{
    const char *t = text;
    unsigned base = take_base(&t);
    /* a prefix counts as one before '_' */
    bool digits = false, after_digit = t != text || base == 8;
    bool overflow = false;
    uint64_t value = 0;

    for (; *t != '\0'; t++) {
        int digit = digit_of(*t);

        if (*t == '_') {
            if (!after_digit || digit_of(t[1]) >= (int)base)
                return parse_error;
            after_digit = false;
            continue;
        }
        if (digit >= (int)base)
            return parse_error;
        digits = after_digit = true;
        if (__builtin_mul_overflow(value, (uint64_t)base, &value) ||
            __builtin_add_overflow(value, (uint64_t)digit, &value))
            overflow = true;
    }
    if (!digits)
        return parse_error;
    if (overflow || value > max)
        return range_error;
    *out = value;
    return NULL;
}

const char *value_parse_int(const char *text, int64_t *out)
{
    bool negative = text[0] == '-';
    uint64_t magnitude;
    const char *why;

    why = value_parse_uint(text + (text[0] == '-' || text[0] == '+'), (uint64_t)INT64_MAX + (negative ? 1 : 0),
                           &magnitude);
    if (why == NULL)
        *out = negative ? (int64_t)(0 - magnitude) : (int64_t)magnitude;
    return why;
}

/* The bytes of a unit; 0: `name` is none. "m" is left out, because it is a thousandth in Kubernetes and a MiB in Docker. */
static int64_t size_unit(const char *name)
{
    static const char prefixes[] = "kmgt";
    const char *prefix = strchr(prefixes, tolower((unsigned char)*name));
    int64_t bytes = 1, base;

    if (strcmp(name, "B") == 0)
        return 1;
    if (*name == '\0' || prefix == NULL || strcmp(name, "m") == 0)
        return 0;
    if (strcasecmp(name + 1, "i") == 0 || strcasecmp(name + 1, "iB") == 0)
        base = 1024;
    else if (name[1] == '\0' || strcasecmp(name + 1, "B") == 0)
        base = 1000;
    else
        return 0;
    for (; prefix >= prefixes; prefix--)
        bytes *= base;
    return bytes;
}

/* "1.5" of a unit. Digits beyond the sixth decimal place are refused, so the product cannot overflow. */
static const char *parse_fraction(const char *text, int64_t unit, int64_t *bytes)
{
    enum { PLACES_MAX = 6 };
    const size_t whole_len = strspn(text, DIGITS), places = strlen(text) - whole_len - 1;
    int64_t whole, fraction, scale = 1;

    if (whole_len == 0 || text[whole_len] != '.' || places == 0 || places > PLACES_MAX || unit == 1 ||
        strspn(text + whole_len + 1, DIGITS) != places)
        return parse_error;
    whole = strtoll(text, NULL, 10);
    fraction = strtoll(text + whole_len + 1, NULL, 10);
    for (size_t i = 0; i < places; i++)
        scale *= 10;
    if (__builtin_mul_overflow(whole, unit, &whole) || __builtin_add_overflow(whole, fraction * unit / scale, &whole))
        return range_error;
    *bytes = whole;
    return NULL;
}

static const char *parse_units(const char *text, int64_t unit, int64_t *bytes)
{
    int64_t number;
    const char *why;

    if (strchr(text, '.') != NULL)
        return parse_fraction(text, unit, bytes);
    while (text[0] == '0' && isdigit((unsigned char)text[1])) /* not octal */
        text++;
    why = value_parse_int(text, &number);
    if (why == NULL && __builtin_mul_overflow(number, unit, &number))
        why = range_error;
    if (why == NULL)
        *bytes = number;
    return why;
}

const char *value_parse_size(const char *text, int64_t *bytes)
{
    enum { UNIT_LEN_MAX = 3 };
    const size_t len = strlen(text);
    char number[32];

    for (size_t at = len > UNIT_LEN_MAX ? len - UNIT_LEN_MAX : 1; at < len && at < sizeof number; at++) {
        const int64_t unit = size_unit(text + at);

        if (unit != 0) {
            snprintf(number, sizeof number, "%.*s", (int)(at - (text[at - 1] == ' ')), text);
            return parse_units(number, unit, bytes);
        }
    }
    return value_parse_int(text, bytes);
}

const char *value_parse_bool(const char *text, bool *out)
{
    static const char *const yes[] = {"1", "t", "T", "true", "TRUE", "True"};
    static const char *const no[] = {"0", "f", "F", "false", "FALSE", "False"};

    for (size_t i = 0; i < ARRAY_LEN(yes); i++) {
        if (strcmp(text, yes[i]) == 0 || strcmp(text, no[i]) == 0) {
            *out = strcmp(text, yes[i]) == 0;
            return NULL;
        }
    }
    return parse_error;
}

/* One "12.5ms" of a duration. */
static bool take_duration_part(const char **text, bool with_days, uint64_t *ns)
{
    static const struct {
        const char *name;
        uint64_t ns;
        bool is_days; /* Go has no such unit */
    } units[] = {{"ns", 1, false},
                 {"us", 1000, false},
                 {"\xc2\xb5s", 1000, false},
                 {"\xce\xbcs", 1000, false},
                 {"ms", 1000000, false},
                 {"s", 1000000000, false},
                 {"m", 60000000000, false},
                 {"h", 3600000000000, false},
                 {"d", 86400000000000, true},
                 {"w", 604800000000000, true}};
    const char *t = *text, *begin = t;
    uint64_t whole = 0, fraction = 0, scale = 1, part;
    size_t len;

    for (; isdigit((unsigned char)*t); t++)
        if (__builtin_mul_overflow(whole, 10u, &whole) || __builtin_add_overflow(whole, (uint64_t)(*t - '0'), &whole))
            return false;
    if (t == begin && (*t != '.' || !isdigit((unsigned char)t[1])))
        return false;
    if (*t == '.') {
        for (t++; isdigit((unsigned char)*t); t++) {
            if (scale < 100000000000000) { /* what is behind a hundredth of a picohour changes nothing */
                fraction = fraction * 10 + (uint64_t)(*t - '0');
                scale *= 10;
            }
        }
    }
    len = strcspn(t, "." DIGITS);
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        if (strlen(units[i].name) != len || strncmp(units[i].name, t, len) != 0 || (units[i].is_days && !with_days))
            continue;
        if (__builtin_mul_overflow(whole, units[i].ns, &part))
            return false;
        part += (uint64_t)((long double)fraction * ((long double)units[i].ns / (long double)scale));
        *text = t + len;
        return !__builtin_add_overflow(*ns, part, ns) && *ns <= (uint64_t)INT64_MAX + 1;
    }
    return false;
}

static const char *parse_duration(const char *text, bool with_days, int64_t *out)
{
    bool negative = text[0] == '-';
    uint64_t ns = 0;

    text += text[0] == '-' || text[0] == '+';
    if (strcmp(text, "0") == 0) {
        *out = 0;
        return NULL;
    }
    do {
        if (!take_duration_part(&text, with_days, &ns))
            return parse_error;
    } while (*text != '\0');
    if (ns > (uint64_t)INT64_MAX + (negative ? 1 : 0))
        return parse_error;
    *out = negative ? (int64_t)(0 - ns) : (int64_t)ns;
    return NULL;
}

const char *value_parse_duration(const char *text, int64_t *ns)
{
    return parse_duration(text, false, ns);
}

const char *value_parse_period(const char *text, int64_t *ns)
{
    return parse_duration(text, true, ns);
}
