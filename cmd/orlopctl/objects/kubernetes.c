#include "cmd/orlopctl/objects/kubernetes.h"

#include <inttypes.h>
#include <time.h>

#include "base/json/write.h"
#include "cmd/orlopctl/objects/tree.h"
#include "cmd/orlopctl/print/print.h"
#include "proto/wire.h"

static const struct bytes magic = {(const uint8_t *)"k8s", 4};

bool kubernetes_is_object(struct bytes value)
{
    return bytes_start_with(value, magic);
}

struct bytes kubernetes_field(struct bytes message, uint64_t number)
{
    struct wire_field f;
    const char *why;

    while (message.len > 0 && wire_read_field(&message, &f, &why) == OK) {
        if (f.number == number && f.kind == WIRE_BYTES)
            return f.bytes;
    }
    return bytes_of(NULL, 0);
}

static struct bytes meta_of(struct bytes object)
{
    return kubernetes_field(kubernetes_field(object, 2), 1);
}

static struct bytes unwrap(struct bytes value)
{
    return bytes_of(value.data + magic.len, value.len - magic.len);
}

struct bytes kubernetes_body(struct bytes value)
{
    return kubernetes_field(unwrap(value), 2);
}

uint64_t kubernetes_number(struct bytes message, uint64_t number)
{
    struct wire_field f;
    const char *why;

    while (message.len > 0 && wire_read_field(&message, &f, &why) == OK) {
        if (f.number == number && f.kind == WIRE_VARINT)
            return f.value;
    }
    return 0;
}

/* --- ObjectMeta ------------------------------------------------------------------------------- */

enum kind { TEXT, NUMBER, TIME, MAP, LIST, ANNOTATIONS };

/* The commonly needed metadata, by field number. */
static const struct {
    uint64_t number;
    const char *name;
    enum kind kind;
} fields[] = {
    {1, "name", TEXT},
    {2, "generateName", TEXT},
    {3, "namespace", TEXT},
    {5, "uid", TEXT},
    {7, "generation", NUMBER},
    {8, "creationTimestamp", TIME},
    {9, "deletionTimestamp", TIME},
    {10, "deletionGracePeriodSeconds", NUMBER},
    {11, "labels", MAP},
    {12, "annotations", ANNOTATIONS},
    {14, "finalizers", LIST},
};

static void append_time(struct buf *out, const char *name, struct bytes time)
{
    struct wire_field f;
    struct tm utc;
    const char *why;
    char text[32];
    time_t seconds;

    if (time.len == 0 || wire_read_field(&time, &f, &why) != OK || f.number != 1 || f.kind != WIRE_VARINT)
        return;
    seconds = (time_t)f.value;
    if (gmtime_r(&seconds, &utc) != NULL && strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &utc) > 0)
        jsonl_text(out, name, text);
}

const char *const kubernetes_applied_copies[] = {"kubectl.kubernetes.io/last-applied-configuration",
                                                 "kapp.k14s.io/original", "objectset.rio.cattle.io/applied", NULL};

static bool is_listed(struct bytes name, const char *const *list)
{
    while (*list != NULL && !bytes_eq(name, bytes_str(*list)))
        list++;
    return *list != NULL;
}

bool kubernetes_is_harmless_annotation(struct bytes name)
{
    static const char *const names[] = {"kubernetes.io/service-account.name", "kubernetes.io/service-account.uid",
                                        "meta.helm.sh/release-name",          "meta.helm.sh/release-namespace",
                                        "cert-manager.io/certificate-name",   NULL};

    return is_listed(name, names);
}

enum hiding { HIDES_NOTHING, HIDES_COPIES, HIDES_COPIES_AND_VALUES }; /* of annotations */

/* All fields with this number: map entries, or strings. */
static void append_all(struct buf *out, const char *name, struct bytes meta, uint64_t number, bool is_map,
                       enum hiding hiding)
{
    struct wire_field f;
    const char *why;
    size_t count = 0;

    while (meta.len > 0 && wire_read_field(&meta, &f, &why) == OK) {
        struct bytes entry;

        if (f.number != number || f.kind != WIRE_BYTES)
            continue;
        entry = is_map ? kubernetes_field(f.bytes, 1) : f.bytes;
        if (hiding != HIDES_NOTHING && is_listed(entry, kubernetes_applied_copies))
            continue;
        if (count++ == 0)
            (is_map ? json_begin_object : json_begin_array)(out, name);
        jsonl_string(out, entry);
        if (is_map) {
            const bool is_masked = hiding == HIDES_COPIES_AND_VALUES && !kubernetes_is_harmless_annotation(entry);

            buf_append_byte(out, ':');
            jsonl_string(out, is_masked ? BYTES_LIT(TREE_MASK) : kubernetes_field(f.bytes, 2));
        }
    }
    if (count > 0)
        (is_map ? json_end_object : json_end_array)(out);
}

static void append_number(struct buf *out, const char *name, struct bytes meta, uint64_t number)
{
    const uint64_t value = kubernetes_number(meta, number);

    if (value != 0)
        json_write_int(out, name, (int64_t)value);
}

static void append_text(struct buf *out, const char *name, struct bytes text)
{
    if (text.len == 0)
        return;
    json_write_name(out, name);
    jsonl_string(out, text);
}

static void append_meta(struct buf *out, struct bytes meta, enum hiding hiding)
{
    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        switch (fields[i].kind) {
        case TEXT:
            append_text(out, fields[i].name, kubernetes_field(meta, fields[i].number));
            break;
        case NUMBER:
            append_number(out, fields[i].name, meta, fields[i].number);
            break;
        case TIME:
            append_time(out, fields[i].name, kubernetes_field(meta, fields[i].number));
            break;
        case MAP:
        case LIST:
            append_all(out, fields[i].name, meta, fields[i].number, fields[i].kind == MAP, HIDES_NOTHING);
            break;
        case ANNOTATIONS:
            append_all(out, fields[i].name, meta, fields[i].number, true, hiding);
        }
    }
}

/* --- the whole -------------------------------------------------------------------------------- */

void kubernetes_json(struct buf *out, struct bytes value, bool is_for_people)
{
    struct bytes object = unwrap(value), type = kubernetes_field(object, 1);
    const bool is_secret = bytes_eq(kubernetes_field(type, 2), BYTES_LIT("Secret"));

    json_begin_object(out, NULL);
    append_text(out, "apiVersion", kubernetes_field(type, 1));
    append_text(out, "kind", kubernetes_field(type, 2));
    json_begin_object(out, "metadata");
    append_meta(out, meta_of(object),
                !is_for_people ? HIDES_NOTHING
                : is_secret    ? HIDES_COPIES_AND_VALUES
                               : HIDES_COPIES);
    json_end_object(out);
    json_end_object(out);
}

void kubernetes_title(struct buf *out, struct bytes value)
{
    struct bytes object = unwrap(value), type = kubernetes_field(object, 1), meta = meta_of(object);

    kubernetes_title_of(out, (struct kubernetes_name){kubernetes_field(type, 1), kubernetes_field(type, 2),
                                                      kubernetes_field(meta, 3), kubernetes_field(meta, 1)});
}

void kubernetes_title_of(struct buf *out, struct kubernetes_name n)
{
    struct bytes parts[] = {n.api_version, BYTES_LIT(" "), n.kind, BYTES_LIT(" "), n.space, BYTES_LIT("/"), n.name};
    struct buf title = {0}, quoted = {0};

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        if (i != 5 || parts[4].len > 0) /* no "/" without a namespace */
            buf_append_bytes(&title, parts[i]);
    }
    quote_append(&quoted, buf_bytes(&title));
    buf_append(out, quoted.data + 1, quoted.len - 2);
    buf_deinit(&title);
    buf_deinit(&quoted);
}
