#include "base/cli/width.h"

#include <wchar.h>

enum { TAB_COLUMNS = 8 }; /* at most */

/* Returns the length in bytes of the character at `at`. */
static size_t measure(struct bytes text, size_t at, size_t *columns)
{
    mbstate_t state = {0};
    wchar_t c = 0;
    size_t len = mbrtowc(&c, (const char *)text.data + at, text.len - at, &state);
    int width = wcwidth(c);

    if (len == 0 || len > text.len) { /* not a valid character in this locale */
        *columns = (text.data[at] & 0xc0) != 0x80;
        return 1;
    }
    *columns = c == L'\t' ? TAB_COLUMNS : width < 0 ? 1 : (size_t)width;
    return len;
}

size_t width_of(struct bytes text)
{
    size_t all = 0, columns;

    for (size_t i = 0; i < text.len; all += columns)
        i += measure(text, i, &columns);
    return all;
}

size_t width_fit(struct bytes text, size_t columns)
{
    size_t used = 0, here, next;

    for (size_t i = 0; i < text.len; i = next) {
        next = i + measure(text, i, &here);
        if (used + here > columns)
            return i;
        used += here;
    }
    return text.len;
}
