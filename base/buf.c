#include "base/buf.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/encoding/varint.h"
#include "base/mem.h"

enum { SHORT_TEXT_BYTES = 128 }; /* most are, and are printed once */

void buf_deinit(struct buf *b)
{
    mem_free(b->data);
    *b = (struct buf){0};
}

uint8_t *buf_reserve(struct buf *b, size_t extra)
{
    size_t need;

    if (__builtin_add_overflow(b->len, extra, &need))
        abort(); /* no caller holds half the address space */
    if (need > b->cap) {
        size_t cap = b->cap < 64 ? 64 : b->cap;
        while (cap < need)
            cap *= 2;
        b->data = mem_realloc_array(b->data, cap, 1);
        b->cap = cap;
    }
    return b->data + b->len;
}

void buf_append(struct buf *b, const void *data, size_t len)
{
    if (len == 0)
        return;
    memcpy(buf_reserve(b, len), data, len);
    b->len += len;
}

void buf_append_bytes(struct buf *b, struct bytes s)
{
    buf_append(b, s.data, s.len);
}

void buf_append_str(struct buf *b, const char *s)
{
    buf_append(b, s, strlen(s));
}

void buf_append_byte(struct buf *b, uint8_t byte)
{
    *buf_reserve(b, 1) = byte;
    b->len++;
}

/* The length of the text, of which so much is there as there is room. */
static __attribute__((format(printf, 3, 0))) size_t print(struct buf *b, size_t room, const char *format, va_list args)
{
    int len = vsnprintf((char *)buf_reserve(b, room), room, format, args);

    if (len < 0)
        abort(); /* only a bad format string of ours */
    return (size_t)len;
}

void buf_printf(struct buf *b, const char *format, ...)
{
    va_list args;
    size_t len;

    va_start(args, format);
    len = print(b, SHORT_TEXT_BYTES, format, args);
    va_end(args);
    if (len >= SHORT_TEXT_BYTES) {
        va_start(args, format);
        len = print(b, len + 1, format, args);
        va_end(args);
    }
    b->len += len;
}

void buf_append_varint(struct buf *b, uint64_t v)
{
    uint8_t *const out = buf_reserve(b, VARINT_BYTES_MAX);

    b->len += (size_t)(varint_put(out, v) - out);
}
