/* get from a backup or a snapshot -- prints what `get` would print of a server that had this data.
 *
 * The response is never in memory as a whole. Every format is printed as its header, each pair, and the count. The
 * header has only the revision. */
#include <inttypes.h>
#include <stdio.h>

#include "base/json/write.h"
#include "base/min.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/print/view.h"

struct response {
    struct ctl *c;
    Etcdserverpb__ResponseHeader header;
    uint64_t count, shown; /* of the keys in the range, and of those within --limit */
    bool has_keys, has_values, has_more;
    struct view view;
    struct buf out; /* JSON that is not printed yet */
};

struct format {
    void (*begin)(struct response *r); /* this and `end` may be NULL */
    void (*add)(struct response *r, Mvccpb__KeyValue *kv);
    void (*end)(struct response *r);
};

/* --- simple --- */

static void add_simple(struct response *r, Mvccpb__KeyValue *kv)
{
    print_got(r->c, kv, r->has_keys);
}

static void end_simple(struct response *r)
{
    if (line_has(&r->c->line, "count-only"))
        printf("%" PRIu64 "\n", r->count);
}

static void begin_view(struct response *r)
{
    view_begin(&r->view, (size_t)r->shown, r->has_values);
}

static void add_view(struct response *r, Mvccpb__KeyValue *kv)
{
    view_add(&r->view, kv);
}

static void end_view(struct response *r)
{
    view_end(&r->view);
}

/* --- fields --- */

static void begin_fields(struct response *r)
{
    field_header(r->c, &r->header);
}

static void add_fields(struct response *r, Mvccpb__KeyValue *kv)
{
    field_kv(r->c, "", kv);
}

static void end_fields(struct response *r)
{
    field_bool("More", r->has_more);
    field_uint("Count", r->count);
}

/* --- json and jsonl --- */

static void begin_json(struct response *r)
{
    json_begin_object(&r->out, NULL);
    json_write_name(&r->out, "header");
    json_message(&r->out, &r->header.base, false);
    if (r->shown > 0)
        json_begin_array(&r->out, "kvs");
}

static void add_json(struct response *r, Mvccpb__KeyValue *kv)
{
    json_print_part(&r->out);
    json_message(&r->out, &kv->base, false);
}

static void end_json(struct response *r)
{
    if (r->shown > 0)
        json_end_array(&r->out);
    if (r->has_more)
        json_write_bool(&r->out, "more", true);
    if (r->count > 0)
        json_write_uint(&r->out, "count", r->count);
    json_end_object(&r->out);
    json_print(&r->out);
}

static void add_jsonl(struct response *r, Mvccpb__KeyValue *kv)
{
    struct buf out = {0};

    json_begin_object(&out, NULL);
    jsonl_kv(&out, kv, r->has_values);
    jsonl_print(&out);
}

static void add_object(struct response *r, Mvccpb__KeyValue *kv)
{
    print_object(r->c, kv);
}

/* --- protobuf: messages that follow each other are one message --- */

static void print_part(struct response *r, Etcdserverpb__RangeResponse part)
{
    part.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&etcdserverpb__range_response__descriptor);
    print_reply(r->c, &part.base, NULL);
}

static void begin_protobuf(struct response *r)
{
    print_part(r, (Etcdserverpb__RangeResponse){.header = &r->header});
}

static void add_protobuf(struct response *r, Mvccpb__KeyValue *kv)
{
    print_part(r, (Etcdserverpb__RangeResponse){.n_kvs = 1, .kvs = &kv});
}

static void end_protobuf(struct response *r)
{
    if (r->count > 0)
        print_part(r, (Etcdserverpb__RangeResponse){.more = r->has_more, .count = (int64_t)r->count});
}

/* --- the command --- */

static const struct format *format_of(const struct ctl *c)
{
    static const struct format view = {begin_view, add_view, end_view};
    static const struct format formats[] = {
        [CTL_SIMPLE] = {NULL, add_simple, end_simple}, [CTL_FIELDS] = {begin_fields, add_fields, end_fields},
        [CTL_JSON] = {begin_json, add_json, end_json}, [CTL_PROTOBUF] = {begin_protobuf, add_protobuf, end_protobuf},
        [CTL_JSONL] = {NULL, add_jsonl, NULL},         [CTL_OBJECT] = {NULL, add_object, NULL},
    };
    const struct line *l = &c->line;

    if (c->format == CTL_TABLE || (c->format == CTL_JSONL && line_has(l, "count-only")))
        print_refuse(c);
    if (view_is_wanted(c) && !line_has(l, "print-value-only") && !line_has(l, "count-only") && !line_has(l, "stream"))
        return &view;
    return &formats[c->format];
}

static void count_keys(struct response *r, struct past *p)
{
    const int64_t limit = line_int(&r->c->line, "limit");

    r->count = past_count(p);
    if (line_has(&r->c->line, "count-only"))
        return;
    r->shown = limit > 0 ? min_u64(r->count, (uint64_t)limit) : r->count;
    r->has_more = r->shown < r->count;
}

static void print_response(struct response *r, const struct format *format, struct past *p)
{
    const struct orlop_kv *next;
    struct pieces pieces;

    past_open(p, &pieces);
    if (format->begin != NULL)
        format->begin(r);
    for (uint64_t i = 0; i < r->shown && (next = pieces_next(&pieces)) != NULL; i++) {
        Mvccpb__KeyValue kv = pair_message(next);

        if (!r->has_values)
            kv.value = (ProtobufCBinaryData){0};
        format->add(r, &kv);
    }
    pieces_close(&pieces);
    if (format->end != NULL)
        format->end(r);
}

void past_print_get(struct past *p)
{
    const struct format *format = format_of(p->c);
    struct response r = {.c = p->c,
                         .header = ETCDSERVERPB__RESPONSE_HEADER__INIT,
                         .has_keys = !line_has(&p->c->line, "print-value-only"),
                         .has_values = !p->omits_values};

    count_keys(&r, p);
    r.header.revision = p->revision;
    print_response(&r, format, p);
}
