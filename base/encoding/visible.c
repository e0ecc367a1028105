#include "base/encoding/visible.h"

#include <stddef.h>

#include "base/err.h"

/* In pairs: the first code point of a visible range, and the first one after it. */
static const uint32_t edges[] = {
#include "base/encoding/visible_table.inc"
};

/* A binary search without a branch, which binary values would make unpredictable. */
bool visible_is_point(uint32_t point)
{
    size_t at = 0;

    for (size_t left = ARRAY_LEN(edges); left > 1; left -= left / 2)
        at += edges[at + left / 2] <= point ? left / 2 : 0;
    return edges[at] <= point && at % 2 == 0;
}
