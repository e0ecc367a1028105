#include "server/net/codec/grpc_text.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/utf8.h"

const char *grpc_printf(struct arena *a, const char *format, ...)
{
    va_list args;
    char *out;
    int n;

    va_start(args, format);
    n = vsnprintf(NULL, 0, format, args);
    va_end(args);
    if (n < 0)
        abort(); /* only a bad format string of ours */
    out = arena_alloc(a, (size_t)n + 1);
    va_start(args, format);
    vsnprintf(out, (size_t)n + 1, format, args);
    va_end(args);
    return out;
}

static bool is_plain(uint8_t b)
{
    return b >= 0x20 && b <= 0x7e && b != '%';
}

/* How much of `text` fits into `bytes_max` when it is encoded; a character is not cut. */
static size_t encoded_prefix(struct bytes text, size_t bytes_max)
{
    size_t at = 0, size = 0;

    while (at < text.len) {
        size_t n = utf8_length(text.data + at, text.len - at);
        size += is_plain(text.data[at]) ? 1 : 3 * (n == 0 ? 1 : n);
        if (size > bytes_max)
            break;
        at += n == 0 ? 1 : n;
    }
    return at;
}

struct bytes grpc_percent_encode(struct arena *a, struct bytes text, size_t bytes_max)
{
    static const char hex[] = "0123456789ABCDEF";
    size_t more = 0;
    uint8_t *out;

    if (text.len > bytes_max / 3)
        text.len = encoded_prefix(text, bytes_max);
    for (size_t i = 0; i < text.len; i++)
        more += is_plain(text.data[i]) ? 0 : 2;
    if (more == 0)
        return text;
    out = arena_alloc(a, text.len + more);
    for (size_t i = 0, at = 0; i < text.len; i++) {
        uint8_t b = text.data[i];
        if (is_plain(b)) {
            out[at++] = b;
            continue;
        }
        out[at++] = '%';
        out[at++] = (uint8_t)hex[b >> 4];
        out[at++] = (uint8_t)hex[b & 15];
    }
    return bytes_of(out, text.len + more);
}

const char *grpc_quote(struct arena *a, struct bytes text)
{
    char *out = arena_alloc(a, text.len * 4 + 3), *at = out;
    static const char escapes[] = "abtnvfr"; /* 7..13 */

    *at++ = '"';
    for (size_t i = 0; i < text.len;) {
        uint8_t b = text.data[i];
        size_t n = utf8_length(text.data + i, text.len - i);
        if (b == '"' || b == '\\') {
            *at++ = '\\';
            *at++ = (char)b;
        } else if (b >= 7 && b <= 13) {
            *at++ = '\\';
            *at++ = escapes[b - 7];
        } else if (n == 0 || b < 0x20 || b == 0x7f) {
            at += snprintf(at, 5, "\\x%02x", b);
        } else {
            memcpy(at, text.data + i, n);
            at += n;
            i += n - 1;
        }
        i++;
    }
    *at++ = '"';
    *at = '\0';
    return out;
}

static const struct {
    char unit;
    uint64_t ns;
} timeout_units[] = {
    {'H', 3600000000000u}, {'M', 60000000000u}, {'S', 1000000000u}, {'m', 1000000u}, {'u', 1000u}, {'n', 1u},
};

err_t grpc_timeout_decode(struct arena *a, struct bytes value, uint64_t *ms, const char **why)
{
    uint64_t unit_ns = 0, n = 0;

    if (value.len < 2) {
        *why = grpc_printf(a, "transport: timeout string is too short: %s", grpc_quote(a, value));
        return ERR_MALFORMED;
    }
    if (value.len > 9) {
        *why = grpc_printf(a, "transport: timeout string is too long: %s", grpc_quote(a, value));
        return ERR_MALFORMED;
    }
    for (size_t i = 0; i < ARRAY_LEN(timeout_units); i++) {
        if (value.data[value.len - 1] == (uint8_t)timeout_units[i].unit)
            unit_ns = timeout_units[i].ns;
    }
    if (unit_ns == 0) {
        *why = grpc_printf(a, "transport: timeout unit is not recognized: %s", grpc_quote(a, value));
        return ERR_MALFORMED;
    }
    for (size_t i = 0; i + 1 < value.len; i++) {
        if (value.data[i] < '0' || value.data[i] > '9') {
            *why = grpc_printf(a, "strconv.ParseUint: parsing %s: invalid syntax",
                               grpc_quote(a, bytes_of(value.data, value.len - 1)));
            return ERR_MALFORMED;
        }
        n = n * 10 + (value.data[i] - '0');
    }
    /* 99999999 hours do not fit into 64 bits of nanoseconds; the reference caps at its largest duration. */
    if (__builtin_mul_overflow(n, unit_ns, &n) || n > INT64_MAX)
        n = INT64_MAX;
    /* Below what a request takes anyway it has expired already. */
    *ms = n < 100000 ? 0 : (n + 999999) / 1000000;
    return OK;
}

static bool is_base64(uint8_t b)
{
    return (b >= 'A' && b <= 'Z') || (b >= 'a' && b <= 'z') || (b >= '0' && b <= '9') || b == '+' || b == '/';
}

err_t grpc_base64_check(struct arena *a, struct bytes value, const char **why)
{
    size_t at = 0;

    while (at < value.len && is_base64(value.data[at]))
        at++;
    /* With padding only when the whole length is a multiple of four. */
    if (value.len % 4 == 0) {
        if (at == value.len || (value.len - at == 1 && value.data[at] == '=') ||
            (value.len - at == 2 && value.data[at] == '=' && value.data[at + 1] == '='))
            return OK;
    } else if (at == value.len && value.len % 4 != 1) {
        return OK;
    }
    if (at == value.len && value.len % 4 == 1)
        at--; /* one digit left over */
    *why = grpc_printf(a, "illegal base64 data at input byte %zu", at);
    return ERR_MALFORMED;
}
