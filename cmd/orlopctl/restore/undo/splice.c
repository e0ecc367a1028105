#include "cmd/orlopctl/restore/undo/splice.h"

#include <inttypes.h>

#include "base/encoding/text.h"
#include "base/json/scan.h"
#include "base/value.h"
#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/objects/object_wrapping.h"
#include "cmd/orlopctl/objects/schema.h"
#include "proto/wire.h"

enum { MAGIC_BYTES = 4, UNKNOWN_TYPE = 1, UNKNOWN_RAW = 2, TYPE_VERSION = 1, TYPE_KIND = 2 }; /* objects/kubernetes.h */

struct splice_part {
    struct bytes name;                 /* in JSON */
    uint64_t number;                   /* in protobuf */
    struct bytes head, content;        /* the name and the colon, or the tag and the length; and the rest */
    uint64_t varint;                   /* of such a field, whose bytes are all in `head` */
    const struct schema_field *schema; /* of its fields */
    bool is_split;                     /* its fields or elements then stand for `content` */
    struct splice_part *first, *next;
};

static struct splice_part *new_part(const struct splice *s, struct splice_part part)
{
    return memcpy(arena_alloc(s->arena, sizeof part), &part, sizeof part);
}

static struct bytes between(const uint8_t *start, const uint8_t *end)
{
    return bytes_of(start, (size_t)(end - start));
}

/* --- reading ---------------------------------------------------------------------------------- */

static bool split_protobuf(const struct splice *s, struct splice_part *parent)
{
    struct splice_part **end = &parent->first;

    for (struct bytes rest = parent->content; rest.len > 0; end = &(*end)->next) {
        const uint8_t *start = rest.data;
        struct wire_field f = {0};
        const char *why;

        if (wire_read_field(&rest, &f, &why) != OK)
            return false;
        if (f.kind != WIRE_BYTES)
            f.bytes = bytes_of(rest.data, 0);
        *end = new_part(s, (struct splice_part){.number = f.number,
                                                .head = between(start, rest.data - f.bytes.len),
                                                .content = f.bytes,
                                                .varint = f.kind == WIRE_VARINT ? f.value : 0});
    }
    return true;
}

/* Reads the member or element that begins with this token. */
static struct splice_part *read_json_part(const struct splice *s, struct json_scanner *scanner, struct json_token t)
{
    struct splice_part *part = new_part(s, (struct splice_part){0});
    const uint8_t *start = t.source.data;

    if (t.kind == JSON_NAME) {
        part->name = arena_copy(s->arena, t.text);
        (void)json_scan_next(scanner, &t);
    }
    part->head = between(start, t.source.data);
    while (scanner->depth > 1 && json_scan_next(scanner, &t))
        continue;
    part->content = between(start + part->head.len, scanner->in.data + scanner->at);
    return part;
}

static bool split_json(const struct splice *s, struct splice_part *parent)
{
    struct splice_part **end = &parent->first;
    struct json_scanner scanner;
    struct json_token t;
    bool is_whole;

    json_scan_init(&scanner, parent->content);
    is_whole = json_scan_next(&scanner, &t) && scanner.depth == 1;
    while (is_whole && json_scan_next(&scanner, &t) && scanner.depth > 0) {
        *end = read_json_part(s, &scanner, t);
        end = &(*end)->next;
    }
    is_whole = is_whole && json_scan_is_whole(&scanner);
    json_scan_deinit(&scanner);
    return is_whole;
}

static bool split(const struct splice *s, struct splice_part *part)
{
    if (!part->is_split)
        part->is_split = s->is_json ? split_json(s, part) : split_protobuf(s, part);
    return part->is_split;
}

static bool open_object(struct splice *s, struct arena *arena, struct bytes value)
{
    struct bytes type;

    *s = (struct splice){.arena = arena, .plain = object_plain(arena, value), .is_known = true};
    s->is_json = bytes_start_with(s->plain, BYTES_LIT("{"));
    if (!s->is_json && !kubernetes_is_object(s->plain))
        return false;
    s->root = new_part(s, (struct splice_part){.content = s->is_json ? s->plain : kubernetes_body(s->plain)});
    if (!split(s, s->root))
        return false;
    if (s->is_json) {
        s->version = splice_text(s, (struct splice_path){NULL, "apiVersion"});
        return true;
    }
    type = kubernetes_field(bytes_of(s->plain.data + MAGIC_BYTES, s->plain.len - MAGIC_BYTES), UNKNOWN_TYPE);
    s->version = kubernetes_field(type, TYPE_VERSION);
    s->root->schema = schema_find(s->version, kubernetes_field(type, TYPE_KIND));
    s->is_known = s->root->schema != NULL;
    if (!s->is_known) /* this kind has metadata, and neither a spec nor a status */
        s->root->schema = schema_find(BYTES_LIT("v1"), BYTES_LIT("ConfigMap"));
    return true;
}

/* --- paths ------------------------------------------------------------------------------------ */

/* An empty field with that name. In protobuf, its number is 0 if the schema lacks the name. */
static struct splice_part field_named(const struct splice *s, const struct splice_part *parent, const char *name)
{
    if (s->is_json)
        return (struct splice_part){.name = bytes_str(name)};
    for (const struct schema_field *f = parent->schema; f != NULL && f->number != 0; f++)
        if (strcmp(f->name, name) == 0)
            return (struct splice_part){.number = f->number, .schema = f->message};
    return (struct splice_part){0};
}

static bool is_same_field(const struct splice_part *a, const struct splice_part *b)
{
    return a->number == b->number && bytes_eq(a->name, b->name);
}

static struct splice_part *find(const struct splice *s, const struct splice_part *parent, const char *name)
{
    const struct splice_part wanted = field_named(s, parent, name);

    for (struct splice_part *part = parent->first; part != NULL; part = part->next) {
        if (is_same_field(part, &wanted)) {
            part->schema = wanted.schema;
            return part;
        }
    }
    return NULL;
}

/* NULL: it is missing, or has no fields. */
static struct splice_part *find_parent(const struct splice *s, const char *name)
{
    struct splice_part *parent = name == NULL ? s->root : find(s, s->root, name);

    return parent != NULL && (!s->is_json || bytes_start_with(parent->content, BYTES_LIT("{"))) && split(s, parent)
               ? parent
               : NULL;
}

bool splice_open(struct splice *s, struct arena *arena, struct bytes value)
{
    return open_object(s, arena, value) && find_parent(s, "metadata") != NULL;
}

static struct splice_part *find_path(const struct splice *s, struct splice_path path)
{
    const struct splice_part *parent = find_parent(s, path.parent);

    return parent == NULL ? NULL : find(s, parent, path.name);
}

struct splice_part *splice_take(struct splice *s, struct splice_path path)
{
    struct splice_part *parent = find_parent(s, path.parent), *taken = NULL, **end = &taken, wanted;

    if (parent == NULL)
        return NULL;
    wanted = field_named(s, parent, path.name);
    for (struct splice_part **at = &parent->first; *at != NULL;) {
        if (!is_same_field(*at, &wanted)) {
            at = &(*at)->next;
            continue;
        }
        *end = *at;
        *at = (*at)->next;
        end = &(*end)->next;
    }
    *end = NULL;
    return taken;
}

/* Fields stay in the order of their numbers or names, as the API server writes them. */
static void insert(struct splice_part *parent, struct splice_part *field)
{
    struct splice_part **at = &parent->first, *last = field;

    while (*at != NULL && (*at)->number <= field->number && bytes_cmp((*at)->name, field->name) <= 0)
        at = &(*at)->next;
    while (last->next != NULL)
        last = last->next;
    last->next = *at;
    *at = field;
}

static struct splice_part *new_field(const struct splice *s, const struct splice_part *parent, const char *name)
{
    struct splice_part *field = new_part(s, field_named(s, parent, name));

    if (s->is_json)
        field->head = bytes_str(text_printf(s->arena, "\"%s\":", name));
    return field;
}

static struct splice_part *need_parent(struct splice *s, const char *name)
{
    struct splice_part *parent = find_parent(s, name);

    if (parent != NULL)
        return parent;
    (void)splice_take(s, (struct splice_path){NULL, name});
    parent = new_field(s, s->root, name);
    parent->content = BYTES_LIT("{}");
    parent->is_split = true;
    insert(s->root, parent);
    return parent;
}

void splice_put(struct splice *s, struct splice_path path, struct splice_part *field)
{
    if (field != NULL)
        insert(need_parent(s, path.parent), field);
}

bool splice_same(const struct splice_part *a, const struct splice_part *b)
{
    for (; a != NULL && b != NULL; a = a->next, b = b->next) {
        if (!is_same_field(a, b) || a->varint != b->varint)
            return false;
        if (a->is_split && b->is_split ? !splice_same(a->first, b->first) : !bytes_eq(a->content, b->content))
            return false;
    }
    return a == b;
}

bool splice_same_below(struct splice *a, struct splice *b, const char *parent)
{
    const struct splice_part *left = find_parent(a, parent), *right = find_parent(b, parent);

    return splice_same(left == NULL ? NULL : left->first, right == NULL ? NULL : right->first);
}

/* --- values ----------------------------------------------------------------------------------- */

struct bytes splice_text(struct splice *s, struct splice_path path)
{
    const struct splice_part *field = find_path(s, path);

    if (field == NULL)
        return (struct bytes){0};
    if (s->is_json && bytes_start_with(field->content, BYTES_LIT("\"")))
        return bytes_of(field->content.data + 1, field->content.len - 2);
    return field->content;
}

int64_t splice_number(struct splice *s, struct splice_path path)
{
    const struct splice_part *field = find_path(s, path);
    char digits[24];
    int64_t number;

    if (field == NULL || !s->is_json)
        return field == NULL ? 0 : (int64_t)field->varint;
    return bytes_to_str(field->content, digits, sizeof digits) && value_parse_int(digits, &number) == NULL ? number : 0;
}

static struct splice_part *need_field(struct splice *s, struct splice_path path)
{
    struct splice_part *parent = need_parent(s, path.parent), *field = find(s, parent, path.name);

    if (field == NULL)
        insert(parent, field = new_field(s, parent, path.name));
    return field;
}

static void set_protobuf_head(const struct splice *s, struct splice_part *field, uint64_t tag, uint64_t number)
{
    struct buf head = {0};

    buf_append_varint(&head, tag);
    buf_append_varint(&head, number);
    field->head = arena_copy(s->arena, buf_bytes(&head));
    buf_deinit(&head);
}

void splice_set_text(struct splice *s, struct splice_path path, const char *text)
{
    struct splice_part *field = need_field(s, path);

    field->content = bytes_str(s->is_json ? text_printf(s->arena, "\"%s\"", text) : text);
    if (!s->is_json)
        set_protobuf_head(s, field, WIRE_TAG(field->number), field->content.len);
}

void splice_set_number(struct splice *s, struct splice_path path, int64_t number)
{
    struct splice_part *field = need_field(s, path);

    field->content = bytes_str(s->is_json ? text_printf(s->arena, "%" PRId64, number) : "");
    if (!s->is_json)
        set_protobuf_head(s, field, field->number << 3 | WIRE_VARINT, (uint64_t)number);
}

void splice_remove_elements(struct splice *s, struct splice_path path, const bool *marks, size_t count)
{
    struct splice_part *field = splice_take(s, path), **at = &field;

    if (s->is_json && field != NULL && split(s, field))
        at = &field->first;
    for (size_t i = 0; i < count && *at != NULL; i++) {
        if (marks[i])
            *at = (*at)->next;
        else
            at = &(*at)->next;
    }
    splice_put(s, path, field);
}

/* --- writing ---------------------------------------------------------------------------------- */

static void write_json(struct buf *out, const struct splice_part *part)
{
    buf_append_bytes(out, part->head);
    if (!part->is_split) {
        buf_append_bytes(out, part->content);
        return;
    }
    buf_append_byte(out, part->content.data[0]);
    for (const struct splice_part *child = part->first; child != NULL; child = child->next) {
        write_json(out, child);
        buf_append_str(out, child->next != NULL ? "," : "");
    }
    buf_append_byte(out, part->content.data[0] == '{' ? '}' : ']');
}

static void write_protobuf(struct buf *out, uint64_t number, const struct splice_part *message)
{
    struct buf fields = {0};

    for (const struct splice_part *field = message->first; field != NULL; field = field->next) {
        if (field->is_split) {
            write_protobuf(&fields, field->number, field);
        } else {
            buf_append_bytes(&fields, field->head);
            buf_append_bytes(&fields, field->content);
        }
    }
    wire_append_bytes(out, WIRE_TAG(number), buf_bytes(&fields));
    buf_deinit(&fields);
}

static void write_envelope(struct buf *out, const struct splice *s)
{
    struct bytes rest = bytes_of(s->plain.data + MAGIC_BYTES, s->plain.len - MAGIC_BYTES);
    struct wire_field f;
    const char *why;

    buf_append(out, s->plain.data, MAGIC_BYTES);
    for (const uint8_t *at = rest.data; rest.len > 0 && wire_read_field(&rest, &f, &why) == OK; at = rest.data) {
        if (f.number == UNKNOWN_RAW)
            write_protobuf(out, UNKNOWN_RAW, s->root);
        else
            buf_append_bytes(out, between(at, rest.data));
    }
}

struct bytes splice_value(const struct splice *s)
{
    struct buf out = {0};
    struct bytes value;

    if (s->is_json)
        write_json(&out, s->root);
    else
        write_envelope(&out, s);
    value = arena_copy(s->arena, buf_bytes(&out));
    buf_deinit(&out);
    return value;
}
