/* jsonl -- output for jq and scripts: one JSON object per line for each key, event or member.
 *
 * Bytes are written as text if they are UTF-8, otherwise as base64 with "_base64" appended to the name. IDs are
 * strings in the form that other commands accept. Zero values are included, so all lines of a kind have the same
 * fields. */
#include "cmd/orlopctl/print/print.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/json/write.h"
#include "cmd/orlopctl/objects/kubernetes.h"

static void append_lease_id(struct buf *out, const char *name, int64_t id)
{
    char text[17];

    snprintf(text, sizeof text, "%016" PRIx64, (uint64_t)id);
    json_write_text(out, name, text);
}

void jsonl_kv(struct buf *out, const Mvccpb__KeyValue *kv, bool with_value)
{
    jsonl_bytes(out, "key", pb_bytes(kv->key));
    if (with_value) {
        jsonl_bytes(out, "value", pb_bytes(kv->value));
        if (kubernetes_is_object(pb_bytes(kv->value))) {
            json_write_name(out, "object");
            kubernetes_json(out, pb_bytes(kv->value), isatty(STDOUT_FILENO));
        }
    }
    json_write_int(out, "create_revision", kv->create_revision);
    json_write_int(out, "mod_revision", kv->mod_revision);
    json_write_int(out, "version", kv->version);
    if (kv->lease != 0)
        append_lease_id(out, "lease", kv->lease);
}

void jsonl_event(struct buf *out, const Mvccpb__Event *e)
{
    bool deleted = e->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;

    jsonl_text(out, "type", deleted ? "DELETE" : "PUT");
    if (e->kv != NULL && deleted) {
        jsonl_bytes(out, "key", pb_bytes(e->kv->key));
        json_write_int(out, "mod_revision", e->kv->mod_revision);
    } else if (e->kv != NULL) {
        jsonl_kv(out, e->kv, true);
    }
    if (e->prev_kv != NULL) {
        json_begin_object(out, "prev");
        jsonl_kv(out, e->prev_kv, true);
        json_end_object(out);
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
        json_begin_object(out, name);
        jsonl_message(out, *(ProtobufCMessage *const *)at);
        json_end_object(out);
        return;
    case PROTOBUF_C_TYPE_STRING:
        jsonl_text(out, name, *(char *const *)at);
        return;
    case PROTOBUF_C_TYPE_BYTES:
        jsonl_bytes(out, name, pb_bytes(*(const ProtobufCBinaryData *)at));
        return;
    case PROTOBUF_C_TYPE_BOOL:
        json_write_bool(out, name, *(const protobuf_c_boolean *)at);
        return;
    case PROTOBUF_C_TYPE_UINT64:
        (is_id(f) ? json_write_hex : json_write_uint)(out, name, *(const uint64_t *)at);
        return;
    case PROTOBUF_C_TYPE_INT64: /* the signed IDs are those of leases */
        (is_id(f) ? append_lease_id : json_write_int)(out, name, *(const int64_t *)at);
        return;
    case PROTOBUF_C_TYPE_ENUM:
        jsonl_text(out, name,
                   protobuf_c_enum_descriptor_get_value(f->descriptor, *(const int32_t *)at) == NULL
                       ? "UNKNOWN"
                       : protobuf_c_enum_descriptor_get_value(f->descriptor, *(const int32_t *)at)->name);
        return;
    default:
        json_write_int(out, name, *(const uint32_t *)at);
    }
}

/* Repeated fields hold messages, strings or bytes. */
static void append_item(struct buf *out, const ProtobufCFieldDescriptor *f, const uint8_t *values, size_t i)
{
    if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
        json_begin_object(out, NULL);
        jsonl_message(out, ((ProtobufCMessage *const *)(const void *)values)[i]);
        json_end_object(out);
    } else if (f->type == PROTOBUF_C_TYPE_STRING) {
        jsonl_string(out, bytes_str(((char *const *)(const void *)values)[i]));
    } else if (print_is_text(pb_bytes(((const ProtobufCBinaryData *)(const void *)values)[i]))) {
        jsonl_string(out, pb_bytes(((const ProtobufCBinaryData *)(const void *)values)[i]));
    } else {
        json_begin_object(out, NULL);
        jsonl_bytes(out, "bytes", pb_bytes(((const ProtobufCBinaryData *)(const void *)values)[i]));
        json_end_object(out);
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
        json_begin_array(out, f->name);
        for (size_t n = 0; n < count_of(m, f); n++)
            append_item(out, f, values_of(m, f), n);
        json_end_array(out);
    }
}

/* --- lines ------------------------------------------------------------------------------------ */

void jsonl_header(struct buf *out, const ProtobufCMessage *answer)
{
    /* The header is the first field of every response. */
    const Etcdserverpb__ResponseHeader *h = ((const Etcdserverpb__CompactionResponse *)(const void *)answer)->header;

    if (h == NULL)
        return;
    json_write_hex(out, "member_id", h->member_id);
    if (h->revision > 0) /* membership responses have none */
        json_write_int(out, "revision", h->revision);
}

void jsonl_print(struct buf *out)
{
    json_end_object(out);
    json_print(out);
}

/* The repeated field that is printed line by line; NULL: the response is one line. */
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
        json_begin_object(&out, NULL);
        jsonl_header(&out, m);
        jsonl_message(&out, m);
        jsonl_print(&out);
        return;
    }
    for (size_t i = 0; i < count_of(m, list); i++) {
        json_begin_object(&out, NULL);
        if (list->type == PROTOBUF_C_TYPE_STRING)
            jsonl_text(&out, "name", ((char *const *)(const void *)values_of(m, list))[i]);
        else
            jsonl_message(&out, ((ProtobufCMessage *const *)(const void *)values_of(m, list))[i]);
        jsonl_print(&out);
    }
}
