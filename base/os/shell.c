#include "base/os/shell.h"

#include "base/buf.h"
#include "base/utf8.h"

const char *shell_word(struct arena *arena, const char *text)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./:@%+,=-";
    const uint8_t *p = (const uint8_t *)text;
    struct buf out = {0};
    struct bytes copy;

    if (*text != '\0' && text[strspn(text, plain)] == '\0')
        return text;
    buf_append_byte(&out, '\'');
    for (size_t left = strlen(text), len; left > 0; p += len, left -= len) {
        len = *p < 0x20 || *p == 0x7f ? 0 : utf8_length(p, left);
        if (len == 0)
            buf_append_byte(&out, '?');
        else if (*p == '\'')
            buf_append_str(&out, "'\\''");
        else
            buf_append(&out, p, len);
        len = len == 0 ? 1 : len;
    }
    buf_append(&out, "'", 2);
    copy = arena_copy(arena, buf_bytes(&out));
    buf_deinit(&out);
    return (const char *)copy.data;
}
