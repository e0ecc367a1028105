#include "cmd/orlopctl/etcdctl/words.h"

#include "base/encoding/quote.h"
#include "base/encoding/text.h"
#include "base/utf8.h"

enum { WORDS_MAX = 4096 }; /* of one line; only the program of a watch has more than a few */

static bool is_space(uint32_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r') || c == 0x85 || c == 0xa0 || c == 0x1680 ||
           (c >= 0x2000 && c <= 0x200a) || c == 0x2028 || c == 0x2029 || c == 0x202f || c == 0x205f || c == 0x3000;
}

const char *words_trim(struct arena *a, struct bytes line)
{
    size_t begin = 0, end = 0;

    for (size_t at = 0; at < line.len;) {
        const size_t len = utf8_length(line.data + at, line.len - at);

        if (line.data[at] == 0)
            ctl_fail(CTL_BAD_INPUT, "the input has a zero byte; save it as UTF-8, and write such a byte as \"\\x00\"");
        if (len == 0 || !is_space(utf8_decode(line.data + at, len))) {
            begin = end == 0 ? at : begin;
            end = at + (len ?: 1);
        }
        at += len ?: 1;
    }
    return text_printf(a, "%.*s", (int)(end - begin), (const char *)line.data + begin);
}

static bool read_word(const char **text, const char *quotes, const char *ends, struct buf *out)
{
    const char *const at = *text;
    const bool is_quoted = *at != '\0' && strchr(quotes, *at) != NULL;
    const char *end;

    if (*at == '"')
        return quote_read(text, out);
    end = is_quoted ? strchr(at + 1, *at) : at + strcspn(at, ends);
    if (end == NULL || end == at)
        return false;
    buf_append(out, at + is_quoted, (size_t)(end - at) - is_quoted);
    *text = end + is_quoted;
    return true;
}

struct bytes words_take(struct arena *a, const char **text, const char *quotes, const char *ends)
{
    struct buf word = {0};
    const bool is_valid = read_word(text, quotes, ends, &word);
    const size_t len = word.len;
    const char *const kept = arena_take_text(a, &word);

    return is_valid ? bytes_of(kept, len) : (struct bytes){0};
}

struct words words_split(struct arena *a, const char *line)
{
    const size_t room = strnlen(line, WORDS_MAX);
    struct words w = {.texts = arena_alloc(a, room * sizeof *w.texts), .lens = arena_alloc(a, room * sizeof *w.lens)};

    for (const char *at = line; *(at += strspn(at, WORDS_BLANKS)) != '\0'; w.count++) {
        const struct bytes word = words_take(a, &at, "\"'", WORDS_BLANKS);

        if (word.data == NULL)
            ctl_fail(CTL_BAD_INPUT,
                     "invalid syntax: a quote has no end, or an escape is unknown, in: %.200s. Between double quotes, "
                     "write a backslash as \\\\",
                     at);
        if (w.count == room)
            ctl_fail(CTL_BAD_INPUT, "a line has more than %d words; put a value with spaces in quotes", WORDS_MAX);
        w.texts[w.count] = (char *)(uintptr_t)word.data;
        w.lens[w.count] = word.len;
    }
    return w;
}

void words_parse(struct arena *a, const struct words *w, const struct command *command, enum ctl_exit code,
                 struct line *out)
{
    size_t *const lens = arena_alloc(a, w->count * sizeof *lens), count = 0;
    char why[256];

    if (line_parse(out, command, w->texts + 1, w->count - 1, a, why, sizeof why) != OK)
        ctl_fail(code, "%s", why);
    for (size_t i = 0; i < w->count; i++) {
        if (count < out->arg_count && out->args[count] == w->texts[i])
            lens[count++] = w->lens[i];
        else if (strlen(w->texts[i]) != w->lens[i])
            ctl_fail(code, "only a key or a value can have a zero byte");
    }
    out->arg_lens = lens;
}
