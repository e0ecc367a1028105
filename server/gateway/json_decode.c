#include "server/gateway/json_decode.h"

#include <assert.h>
#include <stdio.h>
#include <yajl/yajl_parse.h>

#include "base/mem.h"
#include "proto/wire.h"
#include "server/gateway/json_fault.h"
#include "server/gateway/json_name.h"
#include "server/gateway/json_value.h"
#include "server/net/codec/grpc_text.h"

enum {
    MESSAGES_MAX = 300, /* in one another: as deep as gRPC's clients may go (proto/pb.c) */
    LENGTH_BYTES = 5,   /* of room for the length of a message */
};

/* Room for a length, of which the last `unused` bytes will go. */
struct gap {
    size_t at;
    uint8_t unused;
};

struct frame { /* a message that is open */
    const ProtobufCMessageDescriptor *kind;
    const ProtobufCFieldDescriptor *field; /* whose value is next; NULL: we do not know it */
    uint64_t seen;                         /* fields, by index */
    size_t gap;                            /* its own */
    size_t contents, unused;               /* where they begin; what will go of them */
    bool has_union;                        /* a member of its oneof is set; none of our messages has two */
    bool in_list;
};

struct decoder {
    const ProtobufCMessageDescriptor *kind;
    struct bytes in;
    struct buf *out, *why;
    yajl_handle yajl;
    bool at_end;          /* yajl has seen all of `in` */
    struct frame *frames; /* MESSAGES_MAX */
    size_t frame_count;
    struct buf gaps;        /* struct gap */
    size_t depth, skipping; /* values in values; of one that is not for us */
    size_t name_end;        /* of the field's name in `in` */
    /* Of the first value that does not fit; SIZE_MAX: all did. From there on only the form is
     * checked. */
    size_t fault_at;
};

/* --- faults ------------------------------------------------------------------------------------------------------ */

static bool is_word(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || c == 'E' || c == '+' || c == '-' || c == '.';
}

/* Where the token begins that ends at `end`. In a string every quote but the first and the last has
 * a backslash. */
static size_t token_start(struct bytes in, size_t end)
{
    size_t at = end - 1, slashes;

    if (in.data[at] != '"') {
        while (at > 0 && is_word(in.data[at]) && is_word(in.data[at - 1]))
            at--;
        return at;
    }
    do {
        slashes = 0;
        do
            at--;
        while (in.data[at] != '"');
        while (slashes < at && in.data[at - slashes - 1] == '\\')
            slashes++;
    } while (slashes % 2 == 1);
    return at;
}

static void append_position(struct buf *out, struct bytes in, size_t at)
{
    size_t line = 1, column = 1;

    for (size_t i = 0; i < at; i++) {
        column += (in.data[i] & 0xc0) != 0x80; /* characters, not bytes */
        if (in.data[i] == '\n') {
            line++;
            column = 1;
        }
    }
    buf_printf(out, "(line %zu:%zu): ", line, column);
}

/* Begins the text about the token that ends at `end`; gives the token. */
static struct bytes begin_fault(struct decoder *d, const char *kind, size_t end)
{
    size_t start = token_start(d->in, end);

    d->fault_at = start;
    buf_printf(d->why, "proto: %s", kind);
    append_position(d->why, d->in, start);
    return bytes_of(d->in.data + start, end - start);
}

/* Where the token ends that yajl tells of. A number at the very end is told of once the end is
 * known. */
static size_t here(const struct decoder *d)
{
    return d->at_end ? d->in.len : yajl_get_bytes_consumed(d->yajl);
}

static void unexpected_token(struct decoder *d, size_t end)
{
    struct bytes token;

    if (d->fault_at != SIZE_MAX)
        return;
    token = begin_fault(d, "syntax error ", end);
    buf_append_str(d->why, "unexpected token ");
    buf_append_bytes(d->why, token);
}

static const char *type_name(ProtobufCType type)
{
    switch (type) {
    case PROTOBUF_C_TYPE_INT32:
        return "int32";
    case PROTOBUF_C_TYPE_UINT32:
        return "uint32";
    case PROTOBUF_C_TYPE_INT64:
        return "int64";
    case PROTOBUF_C_TYPE_UINT64:
        return "uint64";
    case PROTOBUF_C_TYPE_BOOL:
        return "bool";
    case PROTOBUF_C_TYPE_ENUM:
        return "enum";
    case PROTOBUF_C_TYPE_STRING:
        return "string";
    default:
        return "bytes";
    }
}

static void invalid_value(struct decoder *d, const ProtobufCFieldDescriptor *f)
{
    struct bytes token = begin_fault(d, "", here(d));

    buf_printf(d->why, "invalid value for %s field ", type_name(f->type));
    json_name_append(f->name, d->why);
    buf_append_str(d->why, ": ");
    buf_append_bytes(d->why, token);
}

/* protobuf-c keeps no names of oneofs. */
static const char *union_name(const ProtobufCMessageDescriptor *kind)
{
    static const char *const names[][2] = {
        {"Compare", "target_union"}, {"RequestOp", "request"}, {"WatchRequest", "request_union"}};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(kind->short_name, names[i][0]) == 0)
            return names[i][1];
    }
    return "";
}

static void union_is_set(struct decoder *d, const struct frame *top)
{
    struct bytes name = begin_fault(d, "", d->name_end);

    buf_append_str(d->why, "error parsing ");
    buf_append_bytes(d->why, name);
    buf_printf(d->why, ", oneof %s.%s is already set", top->kind->name, union_name(top->kind));
}

/* --- messages ------------------------------------------------------------------------------------------------------ */

static struct frame *top_frame(struct decoder *d)
{
    return &d->frames[d->frame_count - 1];
}

static void open_message(struct decoder *d, const ProtobufCMessageDescriptor *kind)
{
    struct gap gap = {.at = d->out->len};
    struct frame *f = &d->frames[d->frame_count++];

    assert(kind->n_fields <= 64);
    *f = (struct frame){.kind = kind, .gap = d->gaps.len};
    if (d->frame_count > 1) {
        buf_append(&d->gaps, &gap, sizeof gap);
        buf_reserve(d->out, LENGTH_BYTES);
        buf_advance(d->out, LENGTH_BYTES);
    }
    f->contents = d->out->len;
}

static void close_message(struct decoder *d)
{
    struct frame f = *top_frame(d);
    struct buf length = {0};
    struct gap gap;

    d->frame_count--;
    if (d->frame_count == 0)
        return;
    memcpy(&gap, d->gaps.data + f.gap, sizeof gap);
    buf_append_varint(&length, d->out->len - f.contents - f.unused);
    memcpy(d->out->data + gap.at, length.data, length.len);
    gap.unused = (uint8_t)(LENGTH_BYTES - length.len);
    memcpy(d->gaps.data + f.gap, &gap, sizeof gap);
    top_frame(d)->unused += f.unused + gap.unused;
    buf_deinit(&length);
}

static struct gap gap_at(const struct decoder *d, size_t i)
{
    struct gap gap;

    memcpy(&gap, d->gaps.data + i * sizeof gap, sizeof gap);
    return gap;
}

/* Moves everything together, once. */
static void close_gaps(struct decoder *d)
{
    size_t count = d->gaps.len / sizeof(struct gap), to = count == 0 ? 0 : gap_at(d, 0).at;
    uint8_t *data = d->out->data;

    for (size_t i = 0; i < count; i++) {
        struct gap gap = gap_at(d, i);
        size_t length = (size_t)(LENGTH_BYTES - gap.unused), from = gap.at + LENGTH_BYTES;
        size_t next = i + 1 < count ? gap_at(d, i + 1).at : d->out->len;

        memmove(data + to, data + gap.at, length);
        memmove(data + to + length, data + from, next - from);
        to += length + next - from;
    }
    if (count > 0)
        d->out->len = to;
}

/* The innermost message waits for a value, and it is for us. NULL: nobody looks at it. */
static struct frame *receiver(struct decoder *d)
{
    return d->fault_at != SIZE_MAX || d->skipping > 0 || top_frame(d)->field == NULL ? NULL : top_frame(d);
}

/* The field may have a value, a list or another one. */
static bool may_have(struct decoder *d, struct frame *top, bool list)
{
    const ProtobufCFieldDescriptor *f = top->field;

    if (!top->in_list && (f->label == PROTOBUF_C_LABEL_REPEATED) != list) {
        if (list && f->type != PROTOBUF_C_TYPE_MESSAGE)
            invalid_value(d, f);
        else
            unexpected_token(d, here(d));
        return false;
    }
    if ((f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
        if (top->has_union) {
            union_is_set(d, top);
            return false;
        }
        top->has_union = true;
    }
    return true;
}

/* --- what yajl says -------------------------------------------------------------------------------------------------- */

static int on_scalar(struct decoder *d, enum json_token token, struct bytes text)
{
    struct frame *top;

    if (d->frame_count == 0) {
        unexpected_token(d, here(d));
        return 1;
    }
    top = receiver(d);
    if (top == NULL || (token == JSON_NULL && !top->in_list)) /* null: as if it were not there */
        return 1;
    if (!may_have(d, top, false))
        return 1;
    if (top->field->type == PROTOBUF_C_TYPE_MESSAGE)
        unexpected_token(d, here(d));
    else if (!json_value_append(d->out, top->field, token, text))
        invalid_value(d, top->field);
    return 1;
}

static int on_null(void *ctx)
{
    return on_scalar(ctx, JSON_NULL, (struct bytes){0});
}

static int on_boolean(void *ctx, int value)
{
    return on_scalar(ctx, JSON_BOOL, value != 0 ? BYTES_LIT("true") : BYTES_LIT("false"));
}

static int on_number(void *ctx, const char *text, size_t len)
{
    return on_scalar(ctx, JSON_NUMBER, bytes_of(text, len));
}

/* yajl makes something of half a character; it is nothing. Only a string with escapes is a copy. */
static void check_escapes(struct decoder *d, const unsigned char *text)
{
    enum { SHOWN_BYTES = 6 };
    size_t start, behind;
    struct arena a = {0};

    if (d->fault_at != SIZE_MAX || (text >= d->in.data && text < d->in.data + d->in.len))
        return;
    start = token_start(d->in, here(d));
    if (!json_half_character(bytes_of(d->in.data + start, here(d) - start), &behind))
        return;
    behind += start;
    d->fault_at = start;
    if (d->in.len - behind < SHOWN_BYTES) {
        buf_append_str(d->why, "proto: unexpected EOF");
        return;
    }
    buf_append_str(d->why, "proto: syntax error ");
    append_position(d->why, d->in, start);
    buf_printf(d->why, "invalid escape code %s in string", grpc_quote(&a, bytes_of(d->in.data + behind, SHOWN_BYTES)));
    arena_deinit(&a);
}

static int on_string(void *ctx, const unsigned char *text, size_t len)
{
    check_escapes(ctx, text);
    return on_scalar(ctx, JSON_STRING, bytes_of(text, len));
}

static int on_map(void *ctx)
{
    struct decoder *d = ctx;
    struct frame *top;

    if (++d->depth > JSON_DEPTH_MAX)
        return 0;
    if (d->depth == 1) {
        open_message(d, d->kind);
        return 1;
    }
    top = d->frame_count == 0 ? NULL : receiver(d);
    if (top == NULL || !may_have(d, top, false)) {
        d->skipping++;
    } else if (top->field->type != PROTOBUF_C_TYPE_MESSAGE) {
        invalid_value(d, top->field);
        d->skipping++;
    } else if (d->frame_count == MESSAGES_MAX) {
        begin_fault(d, "", here(d));
        buf_append_str(d->why, "exceeded max recursion depth");
        d->skipping++;
    } else {
        json_value_tag(d->out, top->field, WIRE_BYTES);
        open_message(d, top->field->descriptor);
    }
    return 1;
}

static int on_map_end(void *ctx)
{
    struct decoder *d = ctx;

    d->depth--;
    if (d->skipping > 0)
        d->skipping--;
    else if (d->frame_count > 0)
        close_message(d);
    return 1;
}

static int on_list(void *ctx)
{
    struct decoder *d = ctx;
    struct frame *top;

    if (++d->depth > JSON_DEPTH_MAX)
        return 0;
    if (d->frame_count == 0)
        unexpected_token(d, here(d));
    top = d->frame_count == 0 ? NULL : receiver(d);
    if (top != NULL && top->in_list) { /* a list in a list */
        if (top->field->type == PROTOBUF_C_TYPE_MESSAGE)
            unexpected_token(d, here(d));
        else
            invalid_value(d, top->field);
    }
    if (top == NULL || top->in_list || !may_have(d, top, true))
        d->skipping++;
    else
        top->in_list = true;
    return 1;
}

static int on_list_end(void *ctx)
{
    struct decoder *d = ctx;

    d->depth--;
    if (d->skipping > 0)
        d->skipping--;
    else if (d->frame_count > 0)
        top_frame(d)->in_list = false;
    return 1;
}

static void duplicate_field(struct decoder *d)
{
    struct bytes name = begin_fault(d, "", here(d));

    buf_append_str(d->why, "duplicate field ");
    buf_append_bytes(d->why, name);
}

static int on_name(void *ctx, const unsigned char *text, size_t len)
{
    struct decoder *d = ctx;
    struct frame *top;

    check_escapes(d, text);
    if (d->frame_count == 0 || d->skipping > 0 || d->fault_at != SIZE_MAX)
        return 1;
    top = top_frame(d);
    top->field = NULL;
    d->name_end = here(d);
    for (unsigned i = 0; i < top->kind->n_fields; i++) {
        if (!json_name_is(top->kind->fields[i].name, bytes_of(text, len)))
            continue;
        if ((top->seen >> i & 1) != 0)
            duplicate_field(d);
        top->seen |= (uint64_t)1 << i;
        top->field = &top->kind->fields[i];
        break;
    }
    return 1;
}

/* --- the whole ------------------------------------------------------------------------------------------------------- */

static void *yajl_take(void *ctx, size_t size)
{
    (void)ctx;
    return mem_alloc(size);
}

static void *yajl_resize(void *ctx, void *p, size_t size)
{
    (void)ctx;
    return mem_realloc_array(p, size, 1);
}

static void yajl_give(void *ctx, void *p)
{
    (void)ctx;
    mem_free(p);
}

/* Runs the parser over the first value, and says how much it took. */
static bool parse(struct decoder *d, size_t *taken)
{
    static const yajl_callbacks callbacks = {
        .yajl_null = on_null,
        .yajl_boolean = on_boolean,
        .yajl_number = on_number,
        .yajl_string = on_string,
        .yajl_start_map = on_map,
        .yajl_map_key = on_name,
        .yajl_end_map = on_map_end,
        .yajl_start_array = on_list,
        .yajl_end_array = on_list_end,
    };
    yajl_alloc_funcs memory = {yajl_take, yajl_resize, yajl_give, NULL};
    bool ok;

    d->yajl = yajl_alloc(&callbacks, &memory, d);
    yajl_config(d->yajl, yajl_allow_trailing_garbage, 1);
    ok = yajl_parse(d->yajl, d->in.data, d->in.len) == yajl_status_ok;
    *taken = here(d);
    d->at_end = true;
    ok = ok && yajl_complete_parse(d->yajl) == yajl_status_ok;
    yajl_free(d->yajl);
    return ok;
}

/* yajl took it for no JSON, or for text that is not UTF-8. */
static void explain(struct decoder *d)
{
    struct buf why = {0};
    size_t bad_string;

    if (json_fault(d->in, &why, &bad_string)) {
        buf_clear(d->why);
        buf_append_bytes(d->why, buf_bytes(&why));
    } else if (bad_string < d->fault_at) {
        buf_clear(d->why);
        buf_append_str(d->why, "proto: syntax error ");
        append_position(d->why, d->in, bad_string);
        buf_append_str(d->why, "invalid UTF-8 in string");
    }
    buf_deinit(&why);
}

bool json_more(struct bytes *in)
{
    while (in->len > 0 && json_is_blank(in->data[0]))
        *in = bytes_of(in->data + 1, in->len - 1);
    return in->len > 0;
}

err_t json_decode(const ProtobufCMessageDescriptor *kind, struct bytes *in, struct buf *out, struct buf *why)
{
    struct frame frames[MESSAGES_MAX];
    struct decoder d = {.kind = kind, .frames = frames, .out = out, .why = why, .fault_at = SIZE_MAX};
    size_t taken, before = out->len;
    bool ok;

    if (!json_more(in))
        return OK;
    d.in = *in;
    ok = parse(&d, &taken);
    if (!ok)
        explain(&d);
    ok = ok && d.fault_at == SIZE_MAX;
    if (ok) {
        close_gaps(&d);
        *in = bytes_of(in->data + taken, in->len - taken);
    } else {
        out->len = before;
    }
    buf_deinit(&d.gaps);
    return ok ? OK : ERR_MALFORMED;
}
