/* json -- messages as etcdctl writes them: proto names, 64-bit numbers as numbers, bytes in base64,
 * what is zero left out. */
#include "client/ctl/print/print.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>

void json_text(struct buf *out, const char *text)
{
    buf_append_byte(out, '"');
    for (const char *p = text; *p != '\0'; p++) {
        if (*p == '"' || *p == '\\')
            buf_printf(out, "\\%c", *p);
        else if (*p == '\n' || *p == '\t' || *p == '\r')
            buf_printf(out, "\\%c", *p == '\n' ? 'n' : *p == '\t' ? 't' : 'r');
        else if ((uint8_t)*p < 0x20 || strchr("<>&", *p) != NULL)
            buf_printf(out, "\\u%04x", (unsigned)*p);
        else
            buf_append_byte(out, (uint8_t)*p);
    }
    buf_append_byte(out, '"');
}

void json_bytes(struct buf *out, ProtobufCBinaryData b)
{
    buf_append_byte(out, '"');
    /* One more for the NUL that it writes. */
    buf_advance(out, (size_t)EVP_EncodeBlock(buf_reserve(out, (b.len + 2) / 3 * 4 + 1), b.data, (int)b.len));
    buf_append_byte(out, '"');
}

void json_header(struct buf *out, const Etcdserverpb__ResponseHeader *h)
{
    buf_printf(out,
               "\"cluster_id\":%" PRIu64 ",\"member_id\":%" PRIu64 ",\"revision\":%" PRId64 ",\"raft_term\":%" PRIu64,
               h->cluster_id, h->member_id, h->revision, h->raft_term);
}

void json_prefix(const struct ctl *c, struct buf *out, struct bytes prefix)
{
    buf_append_byte(out, '{');
    if (prefix.data != NULL && c->format == CTL_JSONL) {
        jsonl_bytes(out, "prefix", prefix);
        return;
    }
    jsonl_name(out, "prefix");
    if (prefix.data == NULL)
        buf_append_str(out, "null");
    else
        json_bytes(out, pb_binary(prefix));
}

void json_print(struct buf *out)
{
    buf_append_byte(out, '\n');
    fwrite(out->data, 1, out->len, stdout);
    buf_deinit(out);
}

/* What lies at `at`: one value of the field. */
static void append_value(struct buf *out, const ProtobufCFieldDescriptor *f, const void *at, bool hex_ids)
{
    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        json_message(out, *(ProtobufCMessage *const *)at, hex_ids);
        return;
    case PROTOBUF_C_TYPE_STRING:
        json_text(out, *(char *const *)at);
        return;
    case PROTOBUF_C_TYPE_BYTES:
        json_bytes(out, *(const ProtobufCBinaryData *)at);
        return;
    case PROTOBUF_C_TYPE_BOOL:
        buf_append_str(out, *(const protobuf_c_boolean *)at ? "true" : "false");
        return;
    case PROTOBUF_C_TYPE_UINT64:
        buf_printf(out, hex_ids && strcasestr(f->name, "id") != NULL ? "\"%" PRIx64 "\"" : "%" PRIu64,
                   *(const uint64_t *)at);
        return;
    case PROTOBUF_C_TYPE_INT64:
        buf_printf(out, "%" PRId64, *(const int64_t *)at);
        return;
    case PROTOBUF_C_TYPE_UINT32:
        buf_printf(out, "%" PRIu32, *(const uint32_t *)at);
        return;
    default: /* enums; the API has no other kinds */
        buf_printf(out, "%" PRId32, *(const int32_t *)at);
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

void json_message(struct buf *out, const ProtobufCMessage *m, bool hex_ids)
{
    /* Go writes the one of several under the name that they have together; the answers have it in
     * one place only. */
    bool together = m->descriptor == &etcdserverpb__response_op__descriptor;
    const char *before = together ? "{\"Response\":{" : "{";

    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        const uint8_t *at = (const uint8_t *)m + f->offset;

        if (is_empty(m, f))
            continue;
        buf_printf(out, "%s\"%s\":", before, f->name);
        before = ",";
        if (f->label == PROTOBUF_C_LABEL_REPEATED) {
            size_t count = *(const size_t *)(const void *)((const uint8_t *)m + f->quantifier_offset);
            const uint8_t *values = *(const uint8_t *const *)(const void *)at;

            for (size_t n = 0; n < count; n++) {
                buf_append_byte(out, n == 0 ? '[' : ',');
                append_value(out, f, values + n * value_bytes(f), hex_ids);
            }
            buf_append_byte(out, ']');
        } else {
            append_value(out, f, at, hex_ids);
        }
    }
    if (*before != ',')
        buf_append_str(out, before);
    buf_append_str(out, together ? "}}" : "}");
}
