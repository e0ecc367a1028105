/* json/read -- reads a JSON document into a tree, with json-c.
 *
 * Integers are exact in the ranges of int64_t and uint64_t. Of duplicate names the last one counts. Strings may hold
 * zero bytes, and are not checked for UTF-8. Every function accepts NULL, which stands for a missing value and for null,
 * so lookups can be chained. Results are borrowed from the document. */
#ifndef ORLOP_BASE_JSON_READ_H
#define ORLOP_BASE_JSON_READ_H

#include "base/bytes.h"

struct json_object; /* any value */

enum {
    JSON_READ_DEPTH_MAX = 1000,   /* json-c frees a tree recursively */
    JSON_READ_TOKENS_MAX = 32768, /* an empty object takes 800 bytes, so this limits a tree to 13 MB plus its strings */
};

/* NULL: `text` is not exactly one object or array, exceeds a limit, or has a lone surrogate or a zero byte in a name. */
struct json_object *json_read(struct bytes text);
/* Without JSON_READ_TOKENS_MAX. Not for what a server receives. */
struct json_object *json_read_large(struct bytes text);
void json_read_free(struct json_object *document);

bool json_is_object(const struct json_object *value);
bool json_has(const struct json_object *object, const char *name); /* also if the value is null */
const struct json_object *json_get(const struct json_object *object, const char *name);
const struct json_object *json_get_any_case(const struct json_object *object, const char *name);

struct json_member {
    const char *name;
    const struct json_object *value;
    const void *entry; /* private */
};
/* Moves to the next member in the order of the text; a zeroed struct is before the first. False: there is none. */
bool json_next_member(const struct json_object *object, struct json_member *member);

bool json_is_array(const struct json_object *value);
size_t json_count(const struct json_object *array); /* 0 if it is not an array */
const struct json_object *json_at(const struct json_object *array, size_t index);

/* .data is NULL if the value is not a string. A zero byte follows the last byte. */
struct bytes json_as_bytes(const struct json_object *value);
/* NULL: not a string, or it holds a zero byte. */
const char *json_as_text(const struct json_object *value);
bool json_is_true(const struct json_object *value);
/* False: another type, or out of range. 1.0 and 1e3 are integers below 2^53. */
bool json_as_int(const struct json_object *value, int64_t *out);
bool json_as_uint(const struct json_object *value, uint64_t *out);
bool json_as_double(const struct json_object *value, double *out);
bool json_as_bool(const struct json_object *value, bool *out);

#endif
