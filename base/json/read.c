#include "base/json/read.h"

#include <json-c/json_object.h>
#include <json-c/json_tokener.h>
#include <json-c/linkhash.h>
#include <limits.h>
#include <strings.h>

#include "base/json/scan.h"

/* --- parsing --- */

static bool is_oversized_integer(struct bytes number)
{
    const struct bytes limit =
        number.data[0] == '-' ? BYTES_LIT("-9223372036854775808") : BYTES_LIT("18446744073709551615");

    for (size_t i = 1; i < number.len; i++)
        if (number.data[i] < '0' || number.data[i] > '9')
            return false;
    return number.len > limit.len || (number.len == limit.len && memcmp(number.data, limit.data, limit.len) > 0);
}

/* json-c would cut the name, or replace the surrogate. */
static bool would_change(const struct json_token *t)
{
    return t->flaw == JSON_FLAW_LONE_SURROGATE ||
           (t->kind == JSON_NAME && memchr(t->text.data, 0, t->text.len) != NULL);
}

/* Checks `text` before a tree is allocated, and copies it. What json-c accepts beyond JSON depends on its version, and
 * all members must read a log entry alike. It also clamps an oversized integer, so the copy makes that a double. */
static bool prepare(struct bytes text, size_t tokens_max, struct buf *copy, size_t *depth)
{
    struct json_scanner s;
    struct json_token t;
    size_t tokens = 0;
    bool ok = true;

    json_scan_init(&s, text);
    for (size_t copied = 0; ok && json_scan_next(&s, &t); copied = s.at) {
        *depth = s.depth > *depth ? s.depth : *depth;
        ok = ++tokens <= tokens_max && *depth > 0 && *depth <= JSON_READ_DEPTH_MAX && !would_change(&t);
        buf_append(copy, text.data + copied, s.at - copied);
        if (t.kind == JSON_NUMBER && is_oversized_integer(t.text))
            buf_append_str(copy, ".0");
    }
    ok = ok && json_scan_is_whole(&s) && copy->len < INT_MAX;
    json_scan_deinit(&s);
    return ok;
}

static struct json_object *parse(struct bytes text, size_t tokens_max)
{
    struct buf copy = {0};
    size_t depth = 0;
    struct json_tokener *tokener =
        prepare(text, tokens_max, &copy, &depth) ? json_tokener_new_ex((int)depth + 1) : NULL;
    struct json_object *document = NULL;

    if (tokener != NULL) {
        document = json_tokener_parse_ex(tokener, (const char *)copy.data, (int)copy.len);
        json_tokener_free(tokener);
    }
    buf_deinit(&copy);
    return document;
}

struct json_object *json_read(struct bytes text)
{
    return parse(text, JSON_READ_TOKENS_MAX);
}

struct json_object *json_read_large(struct bytes text)
{
    return parse(text, SIZE_MAX);
}

void json_read_free(struct json_object *document)
{
    json_object_put(document);
}

/* --- objects and arrays --- */

bool json_is_object(const struct json_object *value)
{
    return json_object_is_type(value, json_type_object);
}

bool json_has(const struct json_object *object, const char *name)
{
    return json_object_object_get_ex(object, name, NULL);
}

const struct json_object *json_get(const struct json_object *object, const char *name)
{
    return json_object_object_get(object, name);
}

const struct json_object *json_get_any_case(const struct json_object *object, const char *name)
{
    const struct json_object *found = NULL;

    for (struct json_member m = {0}; json_next_member(object, &m);)
        if (strcasecmp(m.name, name) == 0)
            found = m.value;
    return found;
}

bool json_next_member(const struct json_object *object, struct json_member *member)
{
    const struct lh_entry *entry = member->entry;

    if (!json_is_object(object))
        return false;
    entry = entry == NULL ? json_object_get_object(object)->head : entry->next;
    if (entry != NULL)
        *member = (struct json_member){entry->k, entry->v, entry};
    return entry != NULL;
}

bool json_is_array(const struct json_object *value)
{
    return json_object_is_type(value, json_type_array);
}

size_t json_count(const struct json_object *array)
{
    return json_is_array(array) ? json_object_array_length(array) : 0;
}

const struct json_object *json_at(const struct json_object *array, size_t index)
{
    return index < json_count(array) ? json_object_array_get_idx(array, index) : NULL;
}

/* --- scalars --- */

struct bytes json_as_bytes(const struct json_object *value)
{
    if (!json_object_is_type(value, json_type_string))
        return (struct bytes){0};
    return bytes_of(json_object_get_string((struct json_object *)value), (size_t)json_object_get_string_len(value));
}

const char *json_as_text(const struct json_object *value)
{
    const struct bytes text = json_as_bytes(value);

    return text.data != NULL && memchr(text.data, 0, text.len) == NULL ? (const char *)text.data : NULL;
}

bool json_as_bool(const struct json_object *value, bool *out)
{
    if (!json_object_is_type(value, json_type_boolean))
        return false;
    *out = json_object_get_boolean(value);
    return true;
}

bool json_is_true(const struct json_object *value)
{
    bool is_true;

    return json_as_bool(value, &is_true) && is_true;
}

bool json_as_double(const struct json_object *value, double *out)
{
    if (!json_object_is_type(value, json_type_double) && !json_object_is_type(value, json_type_int))
        return false;
    *out = json_object_get_double(value);
    return true;
}

static bool is_integer(const struct json_object *value)
{
    double d;

    return json_object_is_type(value, json_type_int) ||
           (json_as_double(value, &d) && d > -0x1p53 && d < 0x1p53 && d == (double)(int64_t)d);
}

bool json_as_int(const struct json_object *value, int64_t *out)
{
    if (!is_integer(value) || json_object_get_uint64(value) > INT64_MAX)
        return false;
    *out = json_object_get_int64(value);
    return true;
}

bool json_as_uint(const struct json_object *value, uint64_t *out)
{
    if (!is_integer(value) || json_object_get_int64(value) < 0)
        return false;
    *out = json_object_get_uint64(value);
    return true;
}
