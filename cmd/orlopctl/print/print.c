#include "cmd/orlopctl/print/print.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/encoding/size.h"
#include "base/json/write.h"
#include "cmd/orlopctl/objects/readable.h"
#include "cmd/orlopctl/print/object_view.h"

enum { FIELDS_BYTES = 384 }; /* the names and numbers of a pair, and some escapes */

static const char *const format_names[] = {"simple", "fields", "json", "protobuf", "table", "jsonl", "object"};

void print_refuse(const struct ctl *c)
{
    ctl_fail(CTL_BAD_FEATURE, "%s not supported as output format", format_names[c->format]);
}

bool print_reply(struct ctl *c, const ProtobufCMessage *m, print_fields_fn *fields)
{
    struct buf out = {0};

    if (c->format == CTL_SIMPLE)
        return false;
    if (c->format == CTL_TABLE || (c->format == CTL_FIELDS && fields == NULL))
        print_refuse(c);
    if (c->format == CTL_FIELDS) {
        fields(c, m);
    } else if (c->format == CTL_JSON) {
        json_print_message(m);
    } else if (c->format == CTL_JSONL) {
        jsonl_reply(m);
    } else {
        pb_encode(m, &out);
        fwrite(out.data, 1, out.len, stdout);
        buf_deinit(&out);
    }
    return true;
}

Mvccpb__KeyValue pair_message(const struct orlop_kv *kv)
{
    Mvccpb__KeyValue m = MVCCPB__KEY_VALUE__INIT;

    m.key = pb_binary(ctl_from(kv->key));
    m.value = pb_binary(ctl_from(kv->value));
    m.create_revision = kv->create_revision;
    m.mod_revision = kv->mod_revision;
    m.version = kv->version;
    m.lease = kv->lease;
    return m;
}

void print_object(struct ctl *c, const Mvccpb__KeyValue *kv)
{
    struct arena arena = {0};
    const struct readable r = readable_whole(&arena, pb_bytes(kv->value));
    struct buf out = {0};

    if (r.flaw == NULL) {
        tree_write(&out, r.tree);
        json_print(&out);
    }
    arena_deinit(&arena);
    if (r.flaw != NULL)
        ctl_fail(CTL_ERROR, "cannot print %s as an object, because %s. `get -w jsonl` prints its bytes",
                 print_key(c, pb_bytes(kv->key)), r.flaw);
}

/* --- simple ----------------------------------------------------------------------------------- */

void print_stored(const struct ctl *c, struct bytes b)
{
    struct buf quoted = {0};

    if (c->at_terminal && !printable_is(b, "\n\t")) {
        quote_append(&quoted, b);
        b = buf_bytes(&quoted);
    }
    if (b.len > 0)
        fwrite(b.data, 1, b.len, stdout);
    buf_deinit(&quoted);
}

const char *print_name(struct ctl *c, const char *name)
{
    return c->at_terminal ? print_escaped(c, name) : name;
}

void print_bytes(const struct ctl *c, ProtobufCBinaryData b)
{
    struct buf out = {0};

    if (c->hex) {
        quote_append_hex(&out, pb_bytes(b));
        json_print(&out);
    } else {
        print_stored(c, pb_bytes(b));
        putchar('\n');
    }
}

void print_kv(const struct ctl *c, const Mvccpb__KeyValue *kv, bool with_value)
{
    print_bytes(c, kv->key);
    if (with_value)
        print_bytes(c, kv->value);
}

void print_got(const struct ctl *c, const Mvccpb__KeyValue *kv, bool has_key)
{
    struct buf object = {0};

    if (has_key)
        print_bytes(c, kv->key);
    if (has_key && c->at_terminal && !c->hex && object_view_whole(&object, pb_bytes(kv->key), pb_bytes(kv->value)))
        json_print(&object);
    else
        print_bytes(c, kv->value);
}

const char *print_size(struct arena *arena, uint64_t bytes)
{
    char text[SIZE_TEXT_BYTES];

    size_text(bytes, text);
    return (const char *)arena_copy(arena, bytes_of(text, strlen(text) + 1)).data;
}

/* --- fields ----------------------------------------------------------------------------------- */

const char *print_escaped(struct ctl *c, const char *text)
{
    return printable_text(&c->arena, bytes_str(text));
}

void field_text(const char *name, const char *value)
{
    field_bytes(name, pb_binary(bytes_str(value)));
}

static void append_name(struct buf *out, const char *before, const char *name)
{
    uint8_t *const begin = buf_reserve(out, strlen(before) + strlen(name) + sizeof "\"\" : ");
    char *const end = stpcpy(stpcpy(stpcpy(stpcpy((char *)begin, "\""), before), name), "\" : ");

    buf_advance(out, (size_t)((uint8_t *)end - begin));
}

static void append_bytes(struct buf *out, const char *before, const char *name, ProtobufCBinaryData value)
{
    append_name(out, before, name);
    quote_append(out, pb_bytes(value));
    buf_append_byte(out, '\n');
}

static void append_int(struct buf *out, const char *before, const char *name, int64_t value)
{
    append_name(out, before, name);
    json_write_int(out, NULL, value);
    buf_append_byte(out, '\n');
}

static void append_lease(const struct ctl *c, struct buf *out, const char *before, const char *name, int64_t id)
{
    if (c->hex) {
        append_name(out, before, name);
        buf_printf(out, "%016" PRIx64 "\n", (uint64_t)id);
    } else {
        append_int(out, before, name, id);
    }
}

static void print_lines(struct buf *lines)
{
    fwrite(lines->data, 1, lines->len, stdout);
    buf_deinit(lines);
}

void field_bytes(const char *name, ProtobufCBinaryData value)
{
    struct buf out = {0};

    append_bytes(&out, "", name, value);
    print_lines(&out);
}

void field_int(const char *name, int64_t value)
{
    struct buf out = {0};

    append_int(&out, "", name, value);
    print_lines(&out);
}

void field_uint(const char *name, uint64_t value)
{
    printf("\"%s\" : %" PRIu64 "\n", name, value);
}

void field_bool(const char *name, bool value)
{
    printf("\"%s\" : %s\n", name, value ? "true" : "false");
}

void field_id(const struct ctl *c, const char *name, uint64_t id)
{
    if (c->hex)
        printf("\"%s\" : %" PRIx64 "\n", name, id);
    else
        field_uint(name, id);
}

void field_lease(const struct ctl *c, const char *name, int64_t id)
{
    struct buf out = {0};

    append_lease(c, &out, "", name, id);
    print_lines(&out);
}

void field_header(struct ctl *c, const Etcdserverpb__ResponseHeader *h)
{
    static const Etcdserverpb__ResponseHeader none = ETCDSERVERPB__RESPONSE_HEADER__INIT;

    if (h == NULL)
        h = &none;
    field_id(c, "ClusterID", h->cluster_id);
    field_id(c, "MemberID", h->member_id);
    if (h->revision > 0) /* answers about members have none */
        field_int("Revision", h->revision);
    field_uint("RaftTerm", h->raft_term);
}

void field_kv(struct ctl *c, const char *before, const Mvccpb__KeyValue *kv)
{
    struct buf out = {0};

    buf_reserve(&out, kv->key.len + kv->value.len + FIELDS_BYTES);
    append_bytes(&out, before, "Key", kv->key);
    append_int(&out, before, "CreateRevision", kv->create_revision);
    append_int(&out, before, "ModRevision", kv->mod_revision);
    append_int(&out, before, "Version", kv->version);
    append_bytes(&out, before, "Value", kv->value);
    append_lease(c, &out, before, "Lease", kv->lease);
    print_lines(&out);
}

void fields_header(struct ctl *c, const void *message)
{
    /* The header is the first field of every answer. */
    field_header(c, ((const Etcdserverpb__CompactionResponse *)message)->header);
}

void fields_range(struct ctl *c, const void *message)
{
    const Etcdserverpb__RangeResponse *m = message;

    field_header(c, m->header);
    for (size_t i = 0; i < m->n_kvs; i++)
        field_kv(c, "", m->kvs[i]);
    field_bool("More", m->more);
    field_int("Count", m->count);
}

void fields_put(struct ctl *c, const void *message)
{
    const Etcdserverpb__PutResponse *m = message;

    field_header(c, m->header);
    if (m->prev_kv != NULL)
        field_kv(c, "Prev", m->prev_kv);
}

void fields_delete(struct ctl *c, const void *message)
{
    const Etcdserverpb__DeleteRangeResponse *m = message;

    field_header(c, m->header);
    field_int("Deleted", m->deleted);
    for (size_t i = 0; i < m->n_prev_kvs; i++)
        field_kv(c, "Prev", m->prev_kvs[i]);
}
