/* jsonl -- answers for jq and scripts: one object on a line for each key, event or member.
 *
 * Bytes are text where they are UTF-8, else base64 under the name with "_base64" behind it; ids are
 * texts as the other commands take them. What is zero stands there, too, so that every line of a
 * kind has the same fields. */
#include "client/ctl/print/print.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/base64.h"
#include "client/ctl/print/kubernetes.h"

void jsonl_name(struct buf *out, const char *name)
{
    if (out->len > 0 && out->data[out->len - 1] != '{')
        buf_append_byte(out, ',');
    buf_printf(out, "\"%s\":", name);
}

/* A 0 byte is no text: what reads the line may end there. */
bool print_is_text(struct bytes b)
{
    for (size_t i = 0; i < b.len;) {
        size_t len = b.data[i] > 0 && b.data[i] < 0x80 ? 1 : print_character(b.data + i, b.len - i);

        if (len == 0)
            return false;
        i += len;
    }
    return true;
}

void jsonl_string(struct buf *out, struct bytes b)
{
    buf_append_byte(out, '"');
    for (size_t i = 0, len; i < b.len; i += len) {
        len = print_character(b.data + i, b.len - i);
        if (b.data[i] == '"' || b.data[i] == '\\')
            buf_printf(out, "\\%c", b.data[i]);
        else if (b.data[i] == '\n' || b.data[i] == '\t')
            buf_append_str(out, b.data[i] == '\n' ? "\\n" : "\\t");
        else if (len == 0)
            buf_printf(out, "\\u%04x", b.data[i]);
        else
            buf_append(out, b.data + i, len);
        len = len == 0 ? 1 : len;
    }
    buf_append_byte(out, '"');
}

void jsonl_bytes(struct buf *out, const char *name, struct bytes b)
{
    if (print_is_text(b)) {
        jsonl_name(out, name);
        jsonl_string(out, b);
        return;
    }
    if (out->len > 0 && out->data[out->len - 1] != '{')
        buf_append_byte(out, ',');
    buf_printf(out, "\"%s_base64\":\"", name);
    buf_reserve(out, base64_text_bytes(b.len));
    buf_advance(out, (size_t)(base64_encode(b, out->data + out->len) - (out->data + out->len)));
    buf_append_byte(out, '"');
}

void jsonl_text(struct buf *out, const char *name, const char *text)
{
    jsonl_bytes(out, name, bytes_str(text));
}

void jsonl_number(struct buf *out, const char *name, int64_t number)
{
    jsonl_name(out, name);
    buf_printf(out, "%" PRId64, number);
}

void jsonl_kv(struct buf *out, const Mvccpb__KeyValue *kv, bool with_value)
{
    jsonl_bytes(out, "key", pb_bytes(kv->key));
    if (with_value) {
        jsonl_bytes(out, "value", pb_bytes(kv->value));
        if (kubernetes_is_object(pb_bytes(kv->value))) {
            jsonl_name(out, "object");
            kubernetes_json(out, pb_bytes(kv->value));
        }
    }
    jsonl_number(out, "create_revision", kv->create_revision);
    jsonl_number(out, "mod_revision", kv->mod_revision);
    jsonl_number(out, "version", kv->version);
    if (kv->lease != 0) {
        jsonl_name(out, "lease");
        buf_printf(out, "\"%016" PRIx64 "\"", (uint64_t)kv->lease);
    }
}

void jsonl_event(struct buf *out, const Mvccpb__Event *e)
{
    bool deleted = e->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;

    jsonl_text(out, "type", deleted ? "DELETE" : "PUT");
    if (e->kv != NULL && deleted) {
        jsonl_bytes(out, "key", pb_bytes(e->kv->key));
        jsonl_number(out, "mod_revision", e->kv->mod_revision);
    } else if (e->kv != NULL) {
        jsonl_kv(out, e->kv, true);
    }
    if (e->prev_kv != NULL) {
        jsonl_name(out, "prev");
        buf_append_byte(out, '{');
        jsonl_kv(out, e->prev_kv, true);
        buf_append_byte(out, '}');
    }
}

/* --- any message ------------------------------------------------------------------------------ */

static bool is_id(const ProtobufCFieldDescriptor *f)
{
    size_t len = strlen(f->name);

    return strcmp(f->name, "lease") == 0 || strcmp(f->name, "leader") == 0 ||
           (len >= 2 && strcasecmp(f->name + len - 2, "id") == 0);
}

static void append_field(struct buf *out, const ProtobufCFieldDescriptor *f, const void *at)
{
    const char *name = f->name;

    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        if (*(ProtobufCMessage *const *)at == NULL)
            return;
        jsonl_name(out, name);
        buf_append_byte(out, '{');
        jsonl_message(out, *(ProtobufCMessage *const *)at);
        buf_append_byte(out, '}');
        return;
    case PROTOBUF_C_TYPE_STRING:
        jsonl_text(out, name, *(char *const *)at);
        return;
    case PROTOBUF_C_TYPE_BYTES:
        jsonl_bytes(out, name, pb_bytes(*(const ProtobufCBinaryData *)at));
        return;
    case PROTOBUF_C_TYPE_BOOL:
        jsonl_name(out, name);
        buf_append_str(out, *(const protobuf_c_boolean *)at ? "true" : "false");
        return;
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_INT64:
        jsonl_name(out, name);
        if (is_id(f)) /* those of leases are signed, and have 16 digits everywhere */
            buf_printf(out, f->type == PROTOBUF_C_TYPE_INT64 ? "\"%016" PRIx64 "\"" : "\"%" PRIx64 "\"",
                       *(const uint64_t *)at);
        else
            buf_printf(out, f->type == PROTOBUF_C_TYPE_INT64 ? "%" PRId64 : "%" PRIu64, *(const uint64_t *)at);
        return;
    case PROTOBUF_C_TYPE_ENUM:
        jsonl_text(out, name,
                   protobuf_c_enum_descriptor_get_value(f->descriptor, *(const int32_t *)at) == NULL
                       ? "UNKNOWN"
                       : protobuf_c_enum_descriptor_get_value(f->descriptor, *(const int32_t *)at)->name);
        return;
    default:
        jsonl_number(out, name, *(const uint32_t *)at);
    }
}

/* Of lists there are those of messages, texts and bytes. */
static void append_item(struct buf *out, const ProtobufCFieldDescriptor *f, const uint8_t *values, size_t i)
{
    if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
        buf_append_byte(out, '{');
        jsonl_message(out, ((ProtobufCMessage *const *)(const void *)values)[i]);
        buf_append_byte(out, '}');
    } else if (f->type == PROTOBUF_C_TYPE_STRING) {
        jsonl_string(out, bytes_str(((char *const *)(const void *)values)[i]));
    } else if (print_is_text(pb_bytes(((const ProtobufCBinaryData *)(const void *)values)[i]))) {
        jsonl_string(out, pb_bytes(((const ProtobufCBinaryData *)(const void *)values)[i]));
    } else {
        buf_append_byte(out, '{');
        jsonl_bytes(out, "bytes", pb_bytes(((const ProtobufCBinaryData *)(const void *)values)[i]));
        buf_append_byte(out, '}');
    }
}

static size_t count_of(const ProtobufCMessage *m, const ProtobufCFieldDescriptor *f)
{
    return *(const size_t *)(const void *)((const uint8_t *)m + f->quantifier_offset);
}

static const uint8_t *values_of(const ProtobufCMessage *m, const ProtobufCFieldDescriptor *f)
{
    return *(const uint8_t *const *)(const void *)((const uint8_t *)m + f->offset);
}

void jsonl_message(struct buf *out, const ProtobufCMessage *m)
{
    if (m->descriptor == &mvccpb__key_value__descriptor) {
        jsonl_kv(out, (const Mvccpb__KeyValue *)(const void *)m, true);
        return;
    }
    if (m->descriptor == &mvccpb__event__descriptor) {
        jsonl_event(out, (const Mvccpb__Event *)(const void *)m);
        return;
    }
    for (unsigned i = 0; i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        bool chosen = !(f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) ||
                      *(const uint32_t *)(const void *)((const uint8_t *)m + f->quantifier_offset) == f->id;

        if (!chosen || f->descriptor == &etcdserverpb__response_header__descriptor)
            continue;
        if (f->label != PROTOBUF_C_LABEL_REPEATED) {
            append_field(out, f, (const uint8_t *)m + f->offset);
            continue;
        }
        jsonl_name(out, f->name);
        buf_append_byte(out, '[');
        for (size_t n = 0; n < count_of(m, f); n++) {
            if (n > 0)
                buf_append_byte(out, ',');
            append_item(out, f, values_of(m, f), n);
        }
        buf_append_byte(out, ']');
    }
}

/* --- lines ------------------------------------------------------------------------------------ */

void jsonl_header(struct buf *out, const ProtobufCMessage *answer)
{
    /* The header is the first field of every answer. */
    const Etcdserverpb__ResponseHeader *h = ((const Etcdserverpb__CompactionResponse *)(const void *)answer)->header;

    if (h == NULL)
        return;
    jsonl_name(out, "member_id");
    buf_printf(out, "\"%" PRIx64 "\"", h->member_id);
    if (h->revision > 0) /* answers about members have none */
        jsonl_number(out, "revision", h->revision);
}

void jsonl_print(struct buf *out)
{
    buf_append_byte(out, '}');
    json_print(out);
}

/* The list that an answer is about; NULL: it is about itself. */
static const ProtobufCFieldDescriptor *list_of(const ProtobufCMessage *m)
{
    static const struct {
        const ProtobufCMessageDescriptor *kind;
        const char *list;
    } lists[] = {
        {&etcdserverpb__range_response__descriptor, "kvs"},
        {&etcdserverpb__watch_response__descriptor, "events"},
        {&etcdserverpb__member_list_response__descriptor, "members"},
        {&etcdserverpb__lease_leases_response__descriptor, "leases"},
        {&etcdserverpb__alarm_response__descriptor, "alarms"},
        {&etcdserverpb__auth_user_list_response__descriptor, "users"},
        {&etcdserverpb__auth_role_list_response__descriptor, "roles"},
    };

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        if (lists[i].kind == m->descriptor)
            return protobuf_c_message_descriptor_get_field_by_name(m->descriptor, lists[i].list);
    }
    return NULL;
}

void jsonl_reply(const ProtobufCMessage *m)
{
    const ProtobufCFieldDescriptor *list = list_of(m);
    struct buf out = {0};

    if (list == NULL) {
        buf_append_byte(&out, '{');
        jsonl_header(&out, m);
        jsonl_message(&out, m);
        jsonl_print(&out);
        return;
    }
    for (size_t i = 0; i < count_of(m, list); i++) {
        buf_append_byte(&out, '{');
        if (list->type == PROTOBUF_C_TYPE_STRING)
            jsonl_text(&out, "name", ((char *const *)(const void *)values_of(m, list))[i]);
        else
            jsonl_message(&out, ((ProtobufCMessage *const *)(const void *)values_of(m, list))[i]);
        jsonl_print(&out);
    }
}
