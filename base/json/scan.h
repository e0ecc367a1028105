/* json/scan -- splits one JSON value (RFC 8259) into tokens, without building a tree.
 *
 * It is for input that a tree cannot represent or afford: the gateway's requests, and the lines of `orlopctl load`. The
 * caller sees duplicate names, the digits of numbers and the position of each token. The only allocation is one copy of
 * the longest string that has escapes. Everything else uses base/json/read.h. */
#ifndef ORLOP_BASE_JSON_SCAN_H
#define ORLOP_BASE_JSON_SCAN_H

#include "base/buf.h"

enum { JSON_DEPTH_MAX = 10000 }; /* nested objects and arrays, as in etcd */

enum json_token_kind {
    JSON_NULL,
    JSON_BOOL,
    JSON_NUMBER,
    JSON_STRING,
    JSON_NAME,
    JSON_OBJECT,
    JSON_OBJECT_END,
    JSON_ARRAY,
    JSON_ARRAY_END,
};

/* The grammar allows these in a string, but they are not Unicode text. */
enum json_flaw { JSON_FLAW_NONE, JSON_FLAW_NOT_UTF8, JSON_FLAW_LONE_SURROGATE };

struct json_token {
    enum json_token_kind kind;
    struct bytes source; /* the token in the input */
    struct bytes text;   /* of a string or name: unescaped, borrowed until the next call; otherwise the source */
    enum json_flaw flaw; /* the first one */
    size_t flaw_end;     /* the offset after it in the input */
};

struct json_scanner {
    struct bytes in;
    size_t at;      /* the offset after the last token, or of the syntax error */
    size_t depth;   /* open objects and arrays */
    char error[48]; /* empty, or where the byte at `at` is invalid: "after array element" */
    /* private */
    int expected;
    struct buf unescaped;
    uint8_t is_object[JSON_DEPTH_MAX / 8 + 1]; /* a bit for each depth */
};

static inline bool json_is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

void json_scan_init(struct json_scanner *s, struct bytes in); /* borrows `in` */
void json_scan_deinit(struct json_scanner *s);
/* False: the value is complete, or `error` is set. Nothing after the value is read. */
bool json_scan_next(struct json_scanner *s, struct json_token *out);
/* Whether the value is complete and only white space follows it. */
bool json_scan_is_whole(const struct json_scanner *s);

#endif
