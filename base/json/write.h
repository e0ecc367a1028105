/* json/write -- the JSON writer: appends compact JSON to a buffer.
 *
 * Each call writes one member of the open object, or with `name` NULL a bare value: the document, an array element, or
 * the value after json_write_name(). Names are the program's own and are not escaped.
 *
 * The writer keeps no state. It adds a comma unless the buffer is empty or ends with `{`, `[`, `:`, `,` or white space,
 * so a document must begin at such a place. */
#ifndef ORLOP_BASE_JSON_WRITE_H
#define ORLOP_BASE_JSON_WRITE_H

#include "base/buf.h"

/* Every style escapes quotes, backslashes and bytes below 0x20. */
enum json_style {
    JSON_STYLE_PLAIN,    /* all other bytes are copied; stored data depends on this form */
    JSON_STYLE_HTML,     /* also escapes <, > and &, like Go's encoding/json */
    JSON_STYLE_LOG,      /* like etcd's log: no \b or \f, and \ufffd for a byte that is not UTF-8 */
    JSON_STYLE_TERMINAL, /* no \b, \f or \r; what is not printable, or not UTF-8, becomes \uXXXX */
};

void json_write_name(struct buf *out, const char *name);
void json_begin_object(struct buf *out, const char *name);
void json_end_object(struct buf *out);
void json_begin_array(struct buf *out, const char *name);
void json_end_array(struct buf *out);

void json_write_styled(struct buf *out, const char *name, struct bytes text, enum json_style style);
void json_write_text(struct buf *out, const char *name, const char *text); /* JSON_STYLE_PLAIN */
void json_write_texts(struct buf *out, const char *name, char *const *texts, size_t count);
void json_write_base64(struct buf *out, const char *name, struct bytes data);
void json_write_hex(struct buf *out, const char *name, uint64_t id); /* a string, without leading zeros */
void json_write_int(struct buf *out, const char *name, int64_t value);
void json_write_uint(struct buf *out, const char *name, uint64_t value);
/* As strings, which is protobuf's form of 64-bit integers. */
void json_write_quoted_int(struct buf *out, const char *name, int64_t value);
void json_write_quoted_uint(struct buf *out, const char *name, uint64_t value);
void json_write_bool(struct buf *out, const char *name, bool value);
void json_write_null(struct buf *out, const char *name);
/* `json` is already a JSON value, such as a formatted fraction. */
void json_write_raw(struct buf *out, const char *name, const char *json);

#endif
