/* Quotes stored bytes for a terminal, as Go does, and for JSON. */
#include <stdio.h>

#include "base/json/write.h"
#include "base/utf8.h"
#include "cmd/orlopctl/print/print.h"

const char *print_key(struct ctl *c, struct bytes key)
{
    struct buf out = {0};

    print_quote_if_needed(&out, key);
    return arena_take_text(&c->arena, &out);
}

const char *print_quoted(struct ctl *c, const char *text)
{
    struct buf out = {0};

    quote_append(&out, bytes_str(text));
    return arena_take_text(&c->arena, &out);
}

void print_quote_if_needed(struct buf *out, struct bytes b)
{
    const size_t begin = out->len;

    quote_append(out, b);
    if (out->len - begin == b.len + 2) { /* nothing had to be escaped */
        out->len = begin;
        buf_append_bytes(out, b);
    }
}

/* A zero byte counts as binary, because a reader may stop at it. */
bool print_is_text(struct bytes b)
{
    return (b.len == 0 || memchr(b.data, 0, b.len) == NULL) && utf8_is_valid(b);
}

void jsonl_string(struct buf *out, struct bytes b)
{
    json_write_styled(out, NULL, b, JSON_STYLE_TERMINAL);
}

void jsonl_bytes(struct buf *out, const char *name, struct bytes b)
{
    char suffixed[64];

    if (print_is_text(b)) {
        json_write_styled(out, name, b, JSON_STYLE_TERMINAL);
        return;
    }
    snprintf(suffixed, sizeof suffixed, "%s_base64", name);
    json_write_base64(out, suffixed, b);
}

void jsonl_text(struct buf *out, const char *name, const char *text)
{
    jsonl_bytes(out, name, bytes_str(text));
}
