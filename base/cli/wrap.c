#include "base/cli/wrap.h"

#include <stdio.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/cli/width.h"

static size_t word_bytes(const char *text)
{
    size_t len = 0;

    for (; text[len] != '\0' && text[len] != ' '; len++)
        if (text[len] == '`' && strchr(text + len + 1, '`') != NULL)
            len = (size_t)(strchr(text + len + 1, '`') - text);
    return len;
}

void wrap_text(struct buf *out, const char *text, size_t indent, size_t columns)
{
    for (size_t column = indent; *text != '\0';) {
        const size_t spaces = strspn(text, " "), len = word_bytes(text + spaces);
        const size_t width = width_of(bytes_of(text + spaces, len));

        if (column > indent && column + spaces + width > columns) {
            buf_printf(out, "\n%*s%.*s", (int)indent, "", (int)len, text + spaces);
            column = indent + width;
        } else {
            buf_append(out, text, spaces + len);
            column += spaces + width;
        }
        text += spaces + len;
    }
}

void wrap_print(const char *text, size_t indent)
{
    struct buf out = {0};

    wrap_text(&out, text, indent, terminal_columns(STDOUT_FILENO));
    buf_append_byte(&out, '\n');
    fwrite(out.data, 1, out.len, stdout);
    buf_deinit(&out);
}
