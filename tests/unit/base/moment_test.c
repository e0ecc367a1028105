#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/moment.h"

TestSuite(moment);

#define NOW_S  1769862645 /* Saturday, 2026-01-31T12:30:45Z */
#define NOW_MS (NOW_S * UINT64_C(1000) + 500)
enum { HOUR = 3600, DAY = 24 * HOUR };

struct example {
    const char *zone, *text;
    uint64_t unix_ms;
};

static void check(const struct example *examples, size_t count, uint64_t now_ms)
{
    for (size_t i = 0; i < count; i++) {
        const struct example *e = &examples[i];
        uint64_t m = 0;
        char why[200] = "";

        setenv("TZ", e->zone, 1);
        cr_expect_eq(moment_parse(e->text, now_ms, &m, why, sizeof why), OK, "%s: %s", e->text, why);
        cr_expect_eq(m, e->unix_ms, "%s (%s): %lu instead of %lu", e->text, e->zone, m, e->unix_ms);
    }
}

#define SECOND(s) ((s) * UINT64_C(1000))

Test(moment, is_taken_as_people_have_it)
{
    const uint64_t noon = 1769860800; /* 2026-01-31T12:00:00Z */
    const struct example examples[] = {
        {"UTC", "now", NOW_MS},
        {"UTC", "4s", NOW_MS - 4000},
        {"UTC", "10m", NOW_MS - 600000},
        {"UTC", "2h", NOW_MS - 2 * HOUR * 1000},
        {"UTC", "3d", NOW_MS - 3 * UINT64_C(1000) * DAY},
        {"UTC", "1d12h", NOW_MS - 36 * HOUR * 1000},
        {"UTC", "1h30m", NOW_MS - 90 * 60000},
        {"UTC", "@1769860800", SECOND(noon)},
        {"UTC", "@1769860800.25", noon * 1000 + 250},
        {"UTC", "2026-01-31T12:00:00Z", SECOND(noon)},
        {"CET-1", "2026-01-31T12:00:00.123Z", noon * 1000 + 123},
        {"CET-1", "2026-01-31T12:00:00.123456Z", noon * 1000 + 123},
        {"UTC", "2026-01-31T13:00:00.123+0100", noon * 1000 + 123},
        {"UTC", "2026-01-31T13:00:00.5+01:00", noon * 1000 + 500},
        {"UTC", "2026-01-31T17:30:00+05:30", SECOND(noon)},
        {"UTC", "2026-01-31T07:00:00-05", SECOND(noon)},
        {"UTC", "2026-01-31 13:00:00 +0100", SECOND(noon)},
        {"UTC", "2026-01-31T12:00", SECOND(noon)},
        {"CET-1", "2026-01-31 13:00", SECOND(noon)},
        {"CET-1", "2026-01-31 13:00:00", SECOND(noon)},
        {"CET-1", "2026-01-31", SECOND(noon - 13 * HOUR)},
        {"CET-1", "Sat Jan 31 13:00:00 CET 2026", SECOND(noon)},
        {"CET-1", "Sat Jan 31 12:00:00 UTC 2026", SECOND(noon)},
        {"CET-1", "Sat Jan 31 01:00:00 PM CET 2026", SECOND(noon)},
        {"UTC", "Sat Jan 31 12:00:00 AM UTC 2026", SECOND(noon - 12 * HOUR)},
        {"UTC", "Sat, 31 Jan 2026 13:00:00 +0100", SECOND(noon)},
        {"<+03>-3", "Sat Jan 31 15:00:00 +03 2026", SECOND(noon)},
        {"UTC", "12:00", SECOND(noon)},
        /* the rest of this second is still to come */
        {"UTC", "12:30:45", SECOND(NOW_S)},
        {"UTC", "12:31", SECOND(noon + 31 * 60 - DAY)},
        {"CET-1", "14:00", SECOND(noon + HOUR - DAY)},
        {"UTC", "13:00+01:00", SECOND(noon)},
        {"UTC", "2024-02-29", SECOND(1709164800)},
        {"UTC", "2 hours ago", NOW_MS - 2 * HOUR * 1000},
        {"UTC", "1 day 1 min", NOW_MS - (DAY + 60) * UINT64_C(1000)},
        {"UTC", "-1.5h", NOW_MS - 90 * 60000},
        {"UTC", "300ms ago", NOW_MS - 300},
        {"UTC", "1769860800", SECOND(noon)},
        {"UTC", "1769860800.25", noon * 1000 + 250},
        {"UTC", "1769860800250", noon * 1000 + 250},
        {"CET-1", "yesterday", SECOND(noon - 13 * HOUR - DAY)},
        {"CET-1", "yesterday 13:00", SECOND(noon - DAY)},
        {"CET-1", "today 13:00:00", SECOND(noon)},
        {"<+13>-13", "yesterday 12:00Z", SECOND(noon - DAY)},
        {"<+13>-13", "yesterday 01:00", SECOND(noon - DAY)},
        {"CET-1", "2026-1-5", SECOND(noon - 13 * HOUR - 26 * DAY)},
        {"CET-1", "2026/01/31 13:00:00", SECOND(noon)},
        {"CET-1", "31.1.2026 13:00", SECOND(noon)},
        {"UTC", "31/Jan/2026:13:00:00 +0100", SECOND(noon)},
        {"UTC", "31-Jan-2026 12:00", SECOND(noon)},
        {"UTC", "Jan 31 12:00:00", SECOND(noon)},
        {"UTC", "Wed Dec 31 12:00:00", SECOND(noon - 31 * DAY)},
        /* as Go prints it */
        {"UTC", "2026-01-31 13:00:00.123456789 +0100 CET", noon * 1000 + 123},
        /* and a browser */
        {"UTC", "Sat Jan 31 2026 13:00:00 GMT+0100", SECOND(noon)},
    };
    check(examples, ARRAY_LEN(examples), NOW_MS);
}

static void refuse(const char *zone, const char *text, uint64_t now_ms, const char *reason)
{
    uint64_t m = 1;
    char why[200] = "";

    setenv("TZ", zone, 1);
    cr_expect_eq(moment_parse(text, now_ms, &m, why, sizeof why), ERR_MALFORMED, "\"%s\"", text);
    cr_expect(strstr(why, reason) != NULL, "\"%s\": %s", text, why);
    cr_expect(m == 1);
}

Test(moment, that_does_not_exist_is_refused)
{
    static const struct {
        const char *text, *reason;
    } examples[] = {
        {"", "expected 14:30"},
        {" ", "expected 14:30"},
        {"0", "expected 14:30"},
        {"12", "expected 14:30"},
        {"1d2", "expected 14:30"},
        {"0x10s", "expected 14:30"},
        {"1.2.3s", "expected 14:30"},
        {"2 hours later", "expected 14:30"},
        {"3 months", "expected 14:30"},
        {"-", "expected 14:30"},
        {"ago", "expected 14:30"},
        {"176986080", "expected 14:30"},
        {"yesterday 2026-01-31", "expected 14:30"},
        {"today yesterday", "expected 14:30"},
        {"31/01/2026", "expected 14:30"},
        {"31.01", "expected 14:30"},
        {"2026-01/31", "expected 14:30"},
        {"2026", "expected 14:30"},
        {"01/02/03", "expected 14:30"},
        {"31.01.26", "expected 14:30"},
        {"Jan 2026", "expected 14:30"},
        {"today 12:31", "in the future"},
        {"2026-01-31T", "expected 14:30"},
        {"2026-01-31T12", "expected 14:30"},
        {"2026-01-31T12:00:00Zjunk", "Zjunk is not the local time zone"},
        {"2026-01-31T12:00:00.Z", "expected 14:30"},
        {"2026-01-31T12:00:00+25:00", "expected 14:30"},
        {"2026-01-31 12:00 13:00", "expected 14:30"},
        {"Sat 12:00", "expected 14:30"},
        {"@", "seconds since 1970"},
        {"@12x", "seconds since 1970"},
        {"@-5", "seconds since 1970"},
        {"2026-02-31T12:00:00Z", "that month has no day"},
        {"2025-02-29", "that month has no day"},
        {"1900-02-29", "that month has no day"},
        {"2025-04-31", "that month has no day 31"},
        {"2025-04-00", "expected 14:30"},
        {"2025-13-01", "expected 14:30"},
        {"2025-00-01", "expected 14:30"},
        {"25:00", "expected 14:30"},
        {"24:00", "expected 14:30"},
        {"12:60", "expected 14:30"},
        {"2026-01-31T12:00:60Z", "expected 14:30"},
        {"13:00 PM", "PM is not the local time zone"},
        {"Sun Jan 31 12:00:00 UTC 2026", "that date is a Saturday"},
        {"Sat Jan 31 12:00:00 IST 2026", "IST is not the local time zone"},
        {"2026-01-31T12:30:46Z", "in the future"},
        {"2026-02-01", "in the future"},
        {"@99999999999", "in the future"},
        {"1969-12-31T00:00:00Z", "before 1970"},
        {"99999d", "before 1970"},
    };
    for (size_t i = 0; i < ARRAY_LEN(examples); i++)
        refuse("UTC", examples[i].text, NOW_MS, examples[i].reason);
}

/* In 2025 the clocks of central Europe were put forward on 30 March at 2:00 and back on 26 October
 * at 3:00. */
Test(moment, knows_the_hours_that_clocks_skip_and_repeat)
{
    const char *zone = "CET-1CEST,M3.5.0,M10.5.0/3";
    const uint64_t spring = 1743296400, autumn = 1761440400; /* when they were changed, 01:00 UTC */
    const struct example examples[] = {
        {zone, "2025-03-30 01:59:59", SECOND(spring - 1)},
        {zone, "2025-03-30 03:00:00", SECOND(spring)},
        {zone, "2025-10-26 01:59:59", SECOND(autumn - HOUR - 1)},
        {zone, "2025-10-26 03:00:00", SECOND(autumn + HOUR)},
        {zone, "Sun Oct 26 02:30:00 CEST 2025", SECOND(autumn - HOUR / 2)},
        {zone, "Sun Oct 26 02:30:00 CET 2025", SECOND(autumn + HOUR / 2)},
        {zone, "2025-10-26 02:30:00+02:00", SECOND(autumn - HOUR / 2)},
    };
    const struct example after_spring[] = {{zone, "02:30", SECOND(spring - DAY + HOUR / 2)}};
    const struct example between[] = {{zone, "02:30", SECOND(autumn - HOUR / 2)}};
    const struct example after_autumn[] = {{zone, "02:30", SECOND(autumn + HOUR / 2)}};

    check(examples, ARRAY_LEN(examples), NOW_MS);
    refuse(zone, "2025-03-30 02:30", NOW_MS, "skipped it");
    refuse(zone, "2025-10-26 02:30", NOW_MS, "twice: add +0200 or +0100");
    refuse(zone, "Sun Mar 30 02:30:00 CET 2025", NOW_MS, "skipped it");
    check(after_spring, 1, (spring + 5 * HOUR) * 1000);
    check(between, 1, (autumn + 60) * 1000);
    check(after_autumn, 1, (autumn + 5 * HOUR) * 1000);
}
