#include "cmd/orlopctl/print/print.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/encoding/size.h"
#include "cmd/orlopctl/objects/readable.h"
#include "cmd/orlopctl/print/object_view.h"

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
        json_message(&out, m, false);
        json_print(&out);
    } else if (c->format == CTL_JSONL) {
        jsonl_reply(m);
    } else {
        pb_encode(m, &out);
        fwrite(out.data, 1, out.len, stdout);
        buf_deinit(&out);
    }
    return true;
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
    if (c->hex) {
        for (size_t i = 0; i < b.len; i++)
            printf("\\x%02x", b.data[i]);
    } else {
        print_stored(c, pb_bytes(b));
    }
    putchar('\n');
}

void print_kv(const struct ctl *c, const Mvccpb__KeyValue *kv, bool with_value)
{
    print_bytes(c, kv->key);
    if (with_value)
        print_bytes(c, kv->value);
}

void print_got(const struct ctl *c, const Mvccpb__KeyValue *kv)
{
    const bool has_key = !line_has(&c->line, "print-value-only");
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

void field_bytes(const char *name, ProtobufCBinaryData value)
{
    struct buf out = {0};

    quote_append(&out, pb_bytes(value));
    printf("\"%s\" : %.*s\n", name, (int)out.len, (const char *)out.data);
    buf_deinit(&out);
}

void field_int(const char *name, int64_t value)
{
    printf("\"%s\" : %" PRId64 "\n", name, value);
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
    if (c->hex)
        printf("\"%s\" : %016" PRIx64 "\n", name, (uint64_t)id);
    else
        field_int(name, id);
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
    char name[32];

#define NAME(n) (snprintf(name, sizeof name, "%s" n, before), name)
    field_bytes(NAME("Key"), kv->key);
    field_int(NAME("CreateRevision"), kv->create_revision);
    field_int(NAME("ModRevision"), kv->mod_revision);
    field_int(NAME("Version"), kv->version);
    field_bytes(NAME("Value"), kv->value);
    field_lease(c, NAME("Lease"), kv->lease);
#undef NAME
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
