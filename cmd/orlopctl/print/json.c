/* json -- messages as etcdctl writes them: proto names, 64-bit numbers as numbers, bytes in base64,
 * what is zero left out. */
#include "cmd/orlopctl/print/print.h"

#include <stdio.h>

#include "base/json/write.h"

enum { PART_BYTES = 64 * 1024 };

void json_text(struct buf *out, const char *name, const char *text)
{
    json_write_styled(out, name, bytes_str(text), JSON_STYLE_HTML);
}

void json_fraction(struct buf *out, const char *name, double value, int decimals)
{
    char text[64];

    snprintf(text, sizeof text, "%.*f", decimals, value);
    json_write_raw(out, name, text);
}

void json_header(struct buf *out, const Etcdserverpb__ResponseHeader *h)
{
    json_write_uint(out, "cluster_id", h->cluster_id);
    json_write_uint(out, "member_id", h->member_id);
    json_write_int(out, "revision", h->revision);
    json_write_uint(out, "raft_term", h->raft_term);
}

void json_prefix(const struct ctl *c, struct buf *out, struct bytes prefix)
{
    json_begin_object(out, NULL);
    if (prefix.data == NULL)
        json_write_null(out, "prefix");
    else if (c->format == CTL_JSONL)
        jsonl_bytes(out, "prefix", prefix);
    else
        json_write_base64(out, "prefix", prefix);
}

void json_print(struct buf *out)
{
    buf_append_byte(out, '\n');
    fwrite(out->data, 1, out->len, stdout);
    buf_deinit(out);
}

/* The last byte stays, because it tells the writer whether a comma is due. */
void json_print_part(struct buf *out)
{
    if (out->len < PART_BYTES)
        return;
    fwrite(out->data, 1, out->len - 1, stdout);
    out->data[0] = out->data[out->len - 1];
    out->len = 1;
}

struct manner {
    bool hex_ids;
    bool prints; /* `out` goes to standard output as it grows */
};

static void append_message(struct buf *out, const ProtobufCMessage *m, struct manner how);

/* What lies at `at`: one value of the field. */
static void append_value(struct buf *out, const ProtobufCFieldDescriptor *f, const void *at, struct manner how)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        append_message(out, *(ProtobufCMessage *const *)at, how);
        return;
    case PROTOBUF_C_TYPE_STRING:
        json_text(out, NULL, *(char *const *)at);
        return;
    case PROTOBUF_C_TYPE_BYTES:
        json_write_base64(out, NULL, pb_bytes(*(const ProtobufCBinaryData *)at));
        return;
    case PROTOBUF_C_TYPE_BOOL:
        json_write_bool(out, NULL, *(const protobuf_c_boolean *)at);
        return;
    case PROTOBUF_C_TYPE_UINT64:
        if (how.hex_ids && strcasestr(f->name, "id") != NULL)
            json_write_hex(out, NULL, *(const uint64_t *)at);
        else
            json_write_uint(out, NULL, *(const uint64_t *)at);
        return;
    case PROTOBUF_C_TYPE_INT64:
        json_write_int(out, NULL, *(const int64_t *)at);
        return;
    case PROTOBUF_C_TYPE_UINT32:
        json_write_uint(out, NULL, *(const uint32_t *)at);
        return;
    default: /* enums; the API has no other kinds */
        json_write_int(out, NULL, *(const int32_t *)at);
    }
}

static size_t value_bytes(const ProtobufCFieldDescriptor *f)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
    case PROTOBUF_C_TYPE_STRING:
        return sizeof(void *);
    case PROTOBUF_C_TYPE_BYTES:
        return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_INT64:
        return 8;
    default:
        return 4;
    }
}

static bool is_empty(const ProtobufCMessage *m, const ProtobufCFieldDescriptor *f)
{
    static const uint8_t zeros[16];
    const uint8_t *at = (const uint8_t *)m + f->offset;

    if (f->label == PROTOBUF_C_LABEL_REPEATED)
        return *(const size_t *)(const void *)((const uint8_t *)m + f->quantifier_offset) == 0;
    if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF)
        return *(const uint32_t *)(const void *)((const uint8_t *)m + f->quantifier_offset) != f->id;
    if (f->type == PROTOBUF_C_TYPE_STRING)
        return **(char *const *)(const void *)at == '\0';
    if (f->type == PROTOBUF_C_TYPE_BYTES)
        return ((const ProtobufCBinaryData *)(const void *)at)->len == 0;
    return memcmp(at, zeros, value_bytes(f)) == 0;
}

static void append_message(struct buf *out, const ProtobufCMessage *m, struct manner how)
{
    /* Go writes the one of several under the name that they have together; the answers have it in
     * one place only. */
    bool together = m->descriptor == &etcdserverpb__response_op__descriptor;

    json_begin_object(out, NULL);
    if (together)
        json_begin_object(out, "Response");
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        const uint8_t *at = (const uint8_t *)m + f->offset;

        if (is_empty(m, f) || !pb_field_is_in_json(m->descriptor, f))
            continue;
        json_write_name(out, f->name);
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            size_t count = *(const size_t *)(const void *)((const uint8_t *)m + f->quantifier_offset);
            const uint8_t *values = *(const uint8_t *const *)(const void *)at;

            json_begin_array(out, NULL);
            for (size_t n = 0; n < count; n++) {
                append_value(out, f, values + n * value_bytes(f), how);
                if (how.prints)
                    json_print_part(out);
            }
            json_end_array(out);
        } else {
            append_value(out, f, at, how);
        }
    }
    if (together)
        json_end_object(out);
    json_end_object(out);
}

void json_message(struct buf *out, const ProtobufCMessage *m, bool hex_ids)
{
    append_message(out, m, (struct manner){.hex_ids = hex_ids});
}

void json_print_message(const ProtobufCMessage *m)
{
    struct buf out = {0};

    append_message(&out, m, (struct manner){.prints = true});
    json_print(&out);
}
