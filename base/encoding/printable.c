#include "base/encoding/printable.h"

#include "base/buf.h"
#include "base/encoding/text.h"
#include "base/utf8.h"

size_t printable_length(const uint8_t *p, size_t left)
{
    const size_t len = utf8_length(p, left);

    return len > 0 && printable_is_point(utf8_decode(p, len)) ? len : 0;
}

static size_t allowed_length(struct bytes text, size_t at, const char *also)
{
    if (text.data[at] != 0 && text.data[at] < 0x20 && strchr(also, text.data[at]) != NULL)
        return 1;
    return printable_length(text.data + at, text.len - at);
}

bool printable_is(struct bytes text, const char *also)
{
    for (size_t at = 0, len; at < text.len; at += len) {
        len = allowed_length(text, at, also);
        if (len == 0)
            return false;
    }
    return true;
}

static const char *escape(struct arena *a, struct bytes text, const char *also)
{
    struct buf out = {0};

    for (size_t at = 0; at < text.len;) {
        const size_t len = allowed_length(text, at, also);

        if (len == 0)
            buf_printf(&out, "\\x%02x", text.data[at++]);
        buf_append(&out, text.data + at, len);
        at += len;
    }
    return arena_take_text(a, &out);
}

const char *printable_text(struct arena *a, struct bytes text)
{
    return escape(a, text, "");
}

void printable_fprintf(FILE *out, const char *format, ...)
{
    struct arena scratch = {0};
    va_list args;

    va_start(args, format);
    fputs(escape(&scratch, bytes_str(text_vprintf(&scratch, format, args)), "\n\t"), out);
    va_end(args);
    arena_deinit(&scratch);
}
