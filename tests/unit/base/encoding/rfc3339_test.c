#include <criterion/criterion.h>

#include "base/encoding/rfc3339.h"
#include "base/err.h"
#include "tests/unit/support/leak_check.h"

TestSuite(rfc3339, .fini = leak_check);

Test(rfc3339, fractions_and_zones_are_read_and_anything_else_is_refused)
{
    static const struct {
        const char *text;
        long s, ns; /* s -1: refused */
    } rows[] = {{"2026-01-31T12:00:00Z", 1769860800, 0},
                {"2026-01-31T12:00:00", 1769860800, 0},
                {"2026-01-31T12:00:00.250Z", 1769860800, 250000000},
                {"2026-01-31T13:00:00.1234567891+01:00", 1769860800, 123456789},
                {"2026-01-31T06:30:00-05:30", 1769860800, 0},
                {"1969-12-31T23:59:59Z", -1, 0},
                {"2026-01-31T12:00:00 tomorrow", -1, 0},
                {"2026-01-31", -1, 0},
                {"", -1, 0}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct timespec time = {.tv_sec = -1};

        cr_expect_eq(rfc3339_parse(rows[i].text, &time), rows[i].s >= 0, "%s", rows[i].text);
        cr_expect(time.tv_sec == rows[i].s && time.tv_nsec == rows[i].ns, "%s", rows[i].text);
    }
}
