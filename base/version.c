#include "base/version.h"

#include <stddef.h>

/* Returns the text after the number; NULL: there is no number. */
static const char *read_number(const char *text, unsigned *out)
{
    unsigned number = 0;
    const char *at = text;

    for (; *at >= '0' && *at <= '9'; at++)
        number = number * 10 + (unsigned)(*at - '0');
    *out = number;
    return at == text ? NULL : at;
}

/* Avoids sscanf(): the node calls this in every loop iteration, and that would be a seventh of the cost of a write. */
bool version_parse(const char *text, unsigned *major, unsigned *minor)
{
    unsigned first, second;
    const char *dot = read_number(text, &first);

    if (dot == NULL || *dot != '.' || read_number(dot + 1, &second) == NULL)
        return false;
    *major = first;
    *minor = second;
    return true;
}
