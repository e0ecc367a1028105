#include "server/net/codec/http_reader.h"

#include <assert.h>
#ifdef HAVE_LLHTTP
#include <llhttp.h>
#else
#include <http_parser.h>
#endif

#include "base/min.h"
#include "server/net/codec/http_head.h"

/* Limits a head including white space and line ends, and the bytes between two parts of a body. llhttp has no such
 * limit, and that of http_parser is 80 KiB. */
enum { FRAMING_BYTES_MAX = 80 * 1024 - HTTP_METHOD_BYTES_MAX };

#ifdef HAVE_LLHTTP
typedef llhttp_t parser_t;
typedef llhttp_settings_t settings_t;
#else
typedef http_parser parser_t;
typedef http_parser_settings settings_t;
#endif
static_assert(sizeof(parser_t) <= sizeof((struct http_reader *)NULL)->parser, "the parser must fit into the reader");

static const settings_t settings;

static parser_t *parser_of(struct http_reader *r)
{
    return (parser_t *)(void *)r->parser;
}

/* --- where the libraries differ ---------------------------------------------------------------------------------- */

#ifdef HAVE_LLHTTP

/* The lenient modes accept what http_parser and etcd accept. */
static void parser_start(parser_t *p, bool is_response)
{
    llhttp_init(p, is_response ? HTTP_RESPONSE : HTTP_REQUEST, &settings);
    llhttp_set_lenient_version(p, 1);
    llhttp_set_lenient_spaces_after_chunk_size(p, 1);
}

/* Not before the first name, where a blank is an error. This mode also skips checks of the bytes of names and values,
 * which on_name() and on_value() make instead. */
static int allow_folded_lines(parser_t *p)
{
    llhttp_set_lenient_headers(p, 1);
    return 0;
}

/* Returns the result for on_complete(). */
static int parser_end_message(parser_t *p, bool *keep_alive)
{
    *keep_alive = llhttp_should_keep_alive(p) != 0;
    return HPE_PAUSED;
}

/* Anything but HTTP_READ_MORE also if a callback stopped it. */
static enum http_read parser_run(parser_t *p, struct bytes in, size_t *used)
{
    const llhttp_errno_t error = llhttp_execute(p, (const char *)in.data, in.len);

    *used = error == HPE_PAUSED ? (size_t)(llhttp_get_error_pos(p) - (const char *)in.data) : in.len;
    return error == HPE_OK ? HTTP_READ_MORE : HTTP_READ_MALFORMED;
}

#else

static void parser_start(parser_t *p, bool is_response)
{
    http_parser_init(p, is_response ? HTTP_RESPONSE : HTTP_REQUEST);
}

static int parser_end_message(parser_t *p, bool *keep_alive)
{
    *keep_alive = http_should_keep_alive(p) != 0;
    http_parser_pause(p, 1);
    return 0;
}

static enum http_read parser_run(parser_t *p, struct bytes in, size_t *used)
{
    *used = http_parser_execute(p, &settings, (const char *)in.data, in.len);
    if (HTTP_PARSER_ERRNO(p) == HPE_HEADER_OVERFLOW)
        return HTTP_READ_HEAD_TOO_LARGE;
    return HTTP_PARSER_ERRNO(p) == HPE_OK ? HTTP_READ_MORE : HTTP_READ_MALFORMED;
}

#endif

/* --- callbacks of the library: 0 continues, -1 stops ------------------------------------------------------------- */

static int stop(struct http_reader *r, enum http_read why)
{
    r->message.state = why;
    return -1;
}

static int collect(struct http_reader *r, const char *at, size_t len)
{
    r->message.head_bytes += len;
    if (r->message.head_bytes > HTTP_HEAD_BYTES_MAX)
        return stop(r, HTTP_READ_HEAD_TOO_LARGE);
    buf_append(&r->text, at, len);
    return 0;
}

static int on_target(parser_t *p, const char *at, size_t len)
{
    struct http_reader *r = p->data;
    const int result = collect(r, at, len);

    r->message.target_len = r->text.len;
    return result;
}

/* The libraries allow blanks in a name. A proxy in front of the server might read "Host :" differently. */
static int on_name(parser_t *p, const char *at, size_t len)
{
    struct http_reader *r = p->data;

    if (!r->message.in_name)
        buf_append_byte(&r->text, '\n');
    r->message.in_name = true;
    if (collect(r, at, len) != 0)
        return -1;
    for (size_t i = r->text.len - len; i < r->text.len; i++) {
        uint8_t *b = &r->text.data[i];

        if (!http_is_token_byte(*b))
            return stop(r, HTTP_READ_MALFORMED);
        if (*b >= 'A' && *b <= 'Z')
            *b += 'a' - 'A';
    }
    return 0;
}

static int on_value(parser_t *p, const char *at, size_t len)
{
    struct http_reader *r = p->data;

    for (size_t i = 0; i < len; i++) {
        if (((uint8_t)at[i] < ' ' && at[i] != '\t') || at[i] == 0x7f)
            return stop(r, HTTP_READ_MALFORMED);
    }
    if (r->message.in_name)
        buf_append_byte(&r->text, ':');
    r->message.in_name = false;
    return collect(r, at, len);
}

static int on_head(parser_t *p)
{
    struct http_reader *r = p->data;
    const bool is_chunked = (p->flags & F_CHUNKED) != 0;
    const bool has_length = !is_chunked && http_reader_header(r, "content-length").data != NULL;

    p->upgrade = 0;
    r->message.head_complete = true;
    r->message.status = (int)p->status_code;
    r->message.major = (uint8_t)p->http_major;
    r->message.minor = (uint8_t)p->http_minor;
    r->message.has_body = is_chunked || (has_length && p->content_length > 0);
    r->message.body_bytes = has_length ? p->content_length : UINT64_MAX;
    r->message.framing_bytes = 0;
    return r->ops->head(r) ? 0 : stop(r, HTTP_READ_STOPPED);
}

static int on_body(parser_t *p, const char *at, size_t len)
{
    struct http_reader *r = p->data;

    r->message.framing_bytes = 0;
    return r->ops->body(r, bytes_of(at, len)) ? 0 : stop(r, HTTP_READ_STOPPED);
}

static int on_complete(parser_t *p)
{
    struct http_reader *r = p->data;

    r->message.state = HTTP_READ_COMPLETE;
    return parser_end_message(p, &r->message.keep_alive);
}

static const settings_t settings = {
    .on_url = on_target,
    .on_header_field = on_name,
    .on_header_value = on_value,
    .on_headers_complete = on_head,
    .on_body = on_body,
    .on_message_complete = on_complete,
#ifdef HAVE_LLHTTP
    .on_header_field_complete = allow_folded_lines,
#endif
};

/* --- reading ----------------------------------------------------------------------------------------------------- */

static void advance(struct bytes *in, size_t len)
{
    *in = bytes_of(in->data + len, in->len - len);
}

/* Parses up to `len` bytes. */
static void parse(struct http_reader *r, struct bytes *in, size_t len)
{
    enum http_read result = HTTP_READ_HEAD_TOO_LARGE;
    size_t used = 0;

    len = min_size(len, FRAMING_BYTES_MAX - r->message.framing_bytes);
    r->message.framing_bytes += len;
    if (len > 0)
        result = parser_run(parser_of(r), bytes_of(in->data, len), &used);
    if (r->message.state == HTTP_READ_MORE)
        r->message.state = result;
    advance(in, used);
}

/* Each library rejects the methods that are not on its list, so the method is read here and the library gets a
 * substitute. Only CONNECT changes the syntax, of the target. */
static void read_method(struct http_reader *r, struct bytes *in)
{
    struct bytes substitute;

    while (r->message.method_len == 0 && in->len > 0 && (in->data[0] == '\r' || in->data[0] == '\n'))
        advance(in, 1);
    while (in->len > 0 && http_is_token_byte(in->data[0]) && r->message.method_len < HTTP_METHOD_BYTES_MAX) {
        r->message.method[r->message.method_len++] = (char)in->data[0];
        advance(in, 1);
    }
    if (in->len == 0)
        return;
    r->message.method_complete = true;
    substitute = http_reader_method_is(r, "CONNECT") ? BYTES_LIT("CONNECT") : BYTES_LIT("PATCH");
    if (r->message.method_len == 0 || in->data[0] != ' ')
        r->message.state = HTTP_READ_MALFORMED;
    else
        parse(r, &substitute, substitute.len);
}

/* Clients send targets with unescaped UTF-8, which etcd accepts and llhttp rejects. Those bytes bypass the library. */
static void read_target(struct http_reader *r, struct bytes *in)
{
    size_t ascii = 0;

    while (ascii < in->len && in->data[ascii] > ' ' && in->data[ascii] < 0x80)
        ascii++;
    if (ascii > 0) {
        parse(r, in, ascii);
    } else if (r->message.target_len == 0) {
        parse(r, in, 1);
    } else if (in->data[0] >= 0x80 || in->data[0] == '\t' || in->data[0] == '\f') {
        (void)on_target(parser_of(r), (const char *)in->data, 1); /* an error is in the state */
        advance(in, 1);
    } else {
        r->message.target_complete = true;
    }
}

/* A line of the head may end in a bare LF, as in etcd. llhttp does not allow that after the request line even in its
 * lenient mode, so the library always gets CR LF. */
static void read_line(struct http_reader *r, struct bytes *in)
{
    const uint8_t *lf = memchr(in->data, '\n', in->len);
    const size_t len = lf == NULL ? in->len : (size_t)(lf - in->data);
    struct bytes cr = BYTES_LIT("\r");

    if (len > 0) {
        r->message.after_cr = in->data[len - 1] == '\r';
        parse(r, in, len);
    } else if (!r->message.after_cr) {
        r->message.after_cr = true;
        parse(r, &cr, 1);
    } else {
        r->message.after_cr = false;
        parse(r, in, 1);
    }
}

enum http_read http_reader_feed(struct http_reader *r, struct bytes *in)
{
    while (in->len > 0 && r->message.state == HTTP_READ_MORE) {
        if (r->message.head_complete)
            parse(r, in, in->len);
        else if (r->is_response || r->message.target_complete)
            read_line(r, in);
        else if (r->message.method_complete)
            read_target(r, in);
        else
            read_method(r, in);
    }
    return r->message.state;
}

void http_reader_next(struct http_reader *r)
{
    buf_clear(&r->text);
    memset(&r->message, 0, sizeof r->message);
    parser_start(parser_of(r), r->is_response);
    parser_of(r)->data = r;
}

void http_reader_init(struct http_reader *r, bool is_response, const struct http_reader_ops *ops, void *owner)
{
    *r = (struct http_reader){.ops = ops, .owner = owner, .is_response = is_response};
    http_reader_next(r);
}

void http_reader_deinit(struct http_reader *r)
{
    buf_deinit(&r->text);
}

/* --- the head ---------------------------------------------------------------------------------------------------- */

bool http_reader_next_header(const struct http_reader *r, size_t *at, struct bytes *name, struct bytes *value)
{
    const size_t start = r->message.target_len + *at + 1;
    const uint8_t *line, *end, *colon;

    if (start >= r->text.len)
        return false;
    line = r->text.data + start;
    end = memchr(line, '\n', r->text.len - start);
    if (end == NULL)
        end = r->text.data + r->text.len;
    colon = memchr(line, ':', (size_t)(end - line));
    if (colon == NULL) /* a trailer that is still arriving */
        return false;
    *name = bytes_of(line, (size_t)(colon - line));
    *value = bytes_of(colon + 1, (size_t)(end - colon) - 1);
    *at += (size_t)(end - line) + 1;
    return true;
}

struct bytes http_reader_header(const struct http_reader *r, const char *name)
{
    const struct bytes wanted = bytes_str(name);
    struct bytes found, value;

    for (size_t at = 0; http_reader_next_header(r, &at, &found, &value);) {
        if (bytes_eq(found, wanted))
            return value;
    }
    return (struct bytes){0};
}

size_t http_reader_header_count(const struct http_reader *r, const char *name)
{
    const struct bytes wanted = bytes_str(name);
    struct bytes found, value;
    size_t count = 0;

    for (size_t at = 0; http_reader_next_header(r, &at, &found, &value);)
        count += bytes_eq(found, wanted);
    return count;
}

enum http_expectation http_reader_expectation(const struct http_reader *r)
{
    struct bytes expect = http_reader_header(r, "expect");

    while (expect.len > 0 && (expect.data[expect.len - 1] == ' ' || expect.data[expect.len - 1] == '\t'))
        expect.len--;
    if (expect.len == 0 || r->message.minor == 0)
        return HTTP_EXPECTS_NOTHING;
    if (!http_expects_continue(expect))
        return HTTP_EXPECTS_TOO_MUCH;
    return r->message.has_body ? HTTP_EXPECTS_CONTINUE : HTTP_EXPECTS_NOTHING;
}
