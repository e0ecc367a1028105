#include "server/peers/peer_http.h"

#include <string.h>

#include "base/mem.h"

enum { HEADERS_USUAL = 16, HEADERS_MAX = 2048, VERSION_PARTS = 3, NUMBER_MAX = 1000000 };

static int begin_message(http_parser *parser)
{
    struct peer_http *h = parser->data;

    h->began = true;
    return 0;
}

static int append(struct peer_http *h, const char *at, size_t len, bool lower)
{
    if (h->text.len + len > PEER_HEAD_BYTES_MAX)
        return 1;
    for (size_t i = 0; i < len; i++)
        buf_append_byte(&h->text, (uint8_t)(lower && at[i] >= 'A' && at[i] <= 'Z' ? at[i] + 32 : at[i]));
    return 0;
}

static int on_url(http_parser *parser, const char *at, size_t len)
{
    struct peer_http *h = parser->data;

    h->target_len += len;
    return append(h, at, len, false);
}

static void add_header(struct peer_http *h)
{
    if (h->header_count == h->header_cap) {
        h->header_cap = h->header_cap == 0 ? HEADERS_USUAL : 2 * h->header_cap;
        h->headers = mem_realloc_array(h->headers, h->header_cap, sizeof *h->headers);
    }
    h->headers[h->header_count++] = (struct peer_header){.name = (uint32_t)h->text.len};
    h->in_value = false;
}

static int on_name(http_parser *parser, const char *at, size_t len)
{
    struct peer_http *h = parser->data;

    if (h->in_value || h->header_count == 0)
        add_header(h);
    h->headers[h->header_count - 1].name_len += (uint32_t)len;
    return h->header_count > HEADERS_MAX || !http_is_name(bytes_of(at, len)) || append(h, at, len, true);
}

static int on_value(http_parser *parser, const char *at, size_t len)
{
    struct peer_http *h = parser->data;

    if (h->header_count == 0)
        return 1;
    if (!h->in_value)
        h->headers[h->header_count - 1].value = (uint32_t)h->text.len;
    h->in_value = true;
    h->headers[h->header_count - 1].value_len += (uint32_t)len;
    return append(h, at, len, false);
}

static int on_head(http_parser *parser)
{
    struct peer_http *h = parser->data;

    parser->upgrade = 0;
    h->stopped = !h->ops->head(h);
    return h->stopped ? -1 : 0;
}

static int on_body(http_parser *parser, const char *at, size_t len)
{
    struct peer_http *h = parser->data;

    h->stopped = !h->ops->body(h, bytes_of(at, len));
    return h->stopped ? 1 : 0;
}

static int on_complete(http_parser *parser)
{
    struct peer_http *h = parser->data;

    h->whole = true;
    http_parser_pause(parser, 1);
    return 0;
}

static const http_parser_settings settings = {
    .on_message_begin = begin_message,
    .on_url = on_url,
    .on_header_field = on_name,
    .on_header_value = on_value,
    .on_headers_complete = on_head,
    .on_body = on_body,
    .on_message_complete = on_complete,
};

void peer_http_init(struct peer_http *h, bool response, const struct peer_http_ops *ops, void *owner)
{
    *h = (struct peer_http){.ops = ops, .owner = owner, .response = response};
    http_parser_init(&h->parser, response ? HTTP_RESPONSE : HTTP_REQUEST);
    h->parser.data = h;
}

void peer_http_deinit(struct peer_http *h)
{
    buf_deinit(&h->text);
    mem_free(h->headers);
    h->headers = NULL;
    h->header_count = h->header_cap = 0;
}

void peer_http_next(struct peer_http *h)
{
    buf_clear(&h->text);
    h->header_count = h->target_len = 0;
    h->method = (struct http_method_word){0};
    h->in_value = h->began = h->whole = h->stopped = false;
    if (HTTP_PARSER_ERRNO(&h->parser) == HPE_PAUSED)
        http_parser_pause(&h->parser, 0);
}

/* The word that a request begins with, apart from the rest. False: it is none. */
static bool feed_method(struct peer_http *h, struct bytes *in)
{
    struct bytes known;

    if (!http_method_take(&h->method, in))
        return false;
    if (!h->method.whole)
        return true;
    known = http_method_known(&h->method);
    return http_parser_execute(&h->parser, &settings, (const char *)known.data, known.len) == known.len;
}

err_t peer_http_feed(struct peer_http *h, struct bytes in, size_t *used)
{
    size_t all = in.len;

    *used = 0;
    if (h->whole || h->stopped || in.len == 0)
        return OK;
    if (!h->response && !h->method.whole && !feed_method(h, &in))
        return ERR_MALFORMED;
    *used = all - in.len;
    if (in.len == 0)
        return OK;
    *used += http_parser_execute(&h->parser, &settings, (const char *)in.data, in.len);
    if (h->stopped)
        return OK;
    if (h->whole) {
        h->ops->complete(h);
        return OK;
    }
    return HTTP_PARSER_ERRNO(&h->parser) == HPE_OK ? OK : ERR_MALFORMED;
}

struct bytes peer_http_target(const struct peer_http *h)
{
    return bytes_of(h->text.data, h->target_len);
}

static bool has_name(const struct peer_http *h, size_t i, const char *name)
{
    return bytes_eq(bytes_of(h->text.data + h->headers[i].name, h->headers[i].name_len), bytes_str(name));
}

struct bytes peer_http_header(const struct peer_http *h, const char *name)
{
    for (size_t i = 0; i < h->header_count; i++) {
        if (has_name(h, i, name))
            return bytes_of(h->text.data + h->headers[i].value, h->headers[i].value_len);
    }
    return (struct bytes){0};
}

size_t peer_http_header_count(const struct peer_http *h, const char *name)
{
    size_t count = 0;

    for (size_t i = 0; i < h->header_count; i++)
        count += has_name(h, i, name);
    return count;
}

int peer_http_status(const struct peer_http *h)
{
    return (int)h->parser.status_code;
}

bool peer_http_keep_alive(const struct peer_http *h)
{
    return http_should_keep_alive(&h->parser) != 0;
}

/* --- numbers in heads ---------------------------------------------------------------------------------------------- */

static unsigned hex_digit(uint8_t c)
{
    if (c >= '0' && c <= '9')
        return c - (unsigned)'0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - (unsigned)'a' + 10 : 16;
}

bool peer_parse_hex(struct bytes text, uint64_t *out)
{
    uint64_t v = 0;

    for (size_t i = 0; i < text.len; i++) {
        unsigned digit = hex_digit(text.data[i]);
        if (digit == 16 || v >> 60 != 0)
            return false;
        v = v << 4 | digit;
    }
    *out = v;
    return text.len > 0;
}

bool peer_parse_version(struct bytes text, uint32_t *major, uint32_t *minor)
{
    uint32_t parts[VERSION_PARTS] = {0};
    size_t at = 0;

    for (size_t part = 0; part < VERSION_PARTS; part++) {
        size_t digits = 0;
        for (; at < text.len && text.data[at] >= '0' && text.data[at] <= '9'; at++, digits++) {
            parts[part] = parts[part] * 10 + (uint32_t)(text.data[at] - '0');
            if (parts[part] > NUMBER_MAX)
                return false;
        }
        if (digits == 0)
            return false;
        if (part + 1 < VERSION_PARTS && (at == text.len || text.data[at++] != '.'))
            return false;
    }
    if (at < text.len && text.data[at] != '-' && text.data[at] != '+')
        return false;
    *major = parts[0];
    *minor = parts[1];
    return true;
}
