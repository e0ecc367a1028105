#include "base/os/shell.h"

#include "base/buf.h"
#include "base/encoding/printable.h"
#include "base/encoding/text.h"

static void append_quoted(struct buf *out, struct bytes text)
{
    buf_append_byte(out, '\'');
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '\'')
            buf_append_str(out, "'\\''");
        else
            buf_append_byte(out, text.data[i]);
    }
    buf_append_byte(out, '\'');
}

/* dash lacks $'...', so printf makes the bytes. A leading dash would be an option of printf. */
static void append_printed(struct buf *out, struct bytes text)
{
    buf_append_str(out, "\"$(printf '");
    for (size_t at = 0; at < text.len;) {
        const bool is_special = strchr(at == 0 ? "'\\%`-" : "'\\%`", text.data[at]) != NULL;
        const size_t len = is_special ? 0 : printable_length(text.data + at, text.len - at);

        if (len == 0)
            buf_printf(out, "\\%03o", text.data[at++]);
        buf_append(out, text.data + at, len);
        at += len;
    }
    buf_append_str(out, "')\"");
}

const char *shell_word(struct arena *arena, const char *text)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./:@%+,=-";
    struct bytes head = bytes_str(text);
    struct buf out = {0};

    /* zsh replaces a word that begins with "=" by the path of that command. */
    if (*text != '\0' && *text != '=' && text[strspn(text, plain)] == '\0')
        return text;
    while (head.len > 0 && text[head.len - 1] == '\n') /* $(...) would drop these */
        head.len--;
    if (printable_is(head, ""))
        append_quoted(&out, head);
    else
        append_printed(&out, head);
    if (text[head.len] != '\0')
        append_quoted(&out, bytes_str(text + head.len));
    return arena_take_text(arena, &out);
}

const char *shell_operand(struct arena *arena, const char *text)
{
    return *text == '-' ? text_printf(arena, "-- %s", shell_word(arena, text)) : shell_word(arena, text);
}
