#include "tests/fuzz/member_input.h"

#include "base/min.h"
#include "proto/wire.h"

enum { DEPTH_MAX = 6, REPEATS_MAX = 3, LARGE_BYTES = 100000 };

size_t input_choose(struct input *in, size_t count)
{
    if (in->rest.len == 0)
        return 0;
    in->rest.len--;
    return *in->rest.data++ % count;
}

struct bytes input_raw(struct input *in)
{
    const size_t wanted = input_choose(in, 64), len = (size_t)min_u64(wanted, in->rest.len);
    const struct bytes raw = {in->rest.data, len};

    in->rest = bytes_of(raw.data + len, in->rest.len - len);
    return raw;
}

static struct bytes choose_bytes(struct input *in)
{
    static const char *const keys[] = {"a", "b", "a/", "a0", "a/9", "s", "s/9", "z"};
    static const uint8_t zeros[LARGE_BYTES];
    const size_t choice = input_choose(in, 32);

    if (choice == 31)
        return input_raw(in);
    if (choice >= 24)
        return bytes_of(zeros, choice == 24 ? sizeof zeros : 1);
    return bytes_str(keys[choice % ARRAY_LEN(keys)]);
}

static struct bytes choose_text(struct input *in)
{
    static const char *const texts[] = {"guest",
                                        "root",
                                        "p",
                                        "other",
                                        "3.6",
                                        "orlop-quota:keys=1,prefix=a",
                                        "unix://peer:1",
                                        "/orlop/status",
                                        "/orlop/clients",
                                        "/orlop/quotas",
                                        "/orlop/usage",
                                        "/metrics",
                                        "/orlop/revision?time=1"};

    return bytes_str(texts[input_choose(in, ARRAY_LEN(texts))]);
}

static uint64_t choose_number(struct input *in, ProtobufCType type)
{
    const uint64_t numbers[] = {1, 2, 3, 4, 5, 9, 9, 9, 600, INT64_MAX, (uint64_t)INT64_MIN, UINT64_MAX, in->member_id};

    if (type == PROTOBUF_C_TYPE_BOOL)
        return input_choose(in, 2);
    return type == PROTOBUF_C_TYPE_ENUM ? input_choose(in, 6) : numbers[input_choose(in, ARRAY_LEN(numbers))];
}

static void add_fields(struct input *in, const ProtobufCMessageDescriptor *kind, int depth, struct buf *out)
{
    for (size_t i = 0; i < kind->n_fields && depth < DEPTH_MAX; i++) {
        const ProtobufCFieldDescriptor *f = &kind->fields[i];
        /* The first field is usually required, and the others are options. */
        size_t count = f->label == PROTOBUF_C_LABEL_REPEATED ? input_choose(in, REPEATS_MAX)
                                                             : (input_choose(in, 4) == 1) != (i == 0);

        while (count-- > 0) {
            struct buf nested = {0};

            if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
                add_fields(in, f->descriptor, depth + 1, &nested);
                wire_append_bytes(out, WIRE_TAG(f->id), buf_bytes(&nested));
            } else if (f->type == PROTOBUF_C_TYPE_BYTES || f->type == PROTOBUF_C_TYPE_STRING) {
                wire_append_bytes(out, WIRE_TAG(f->id),
                                  f->type == PROTOBUF_C_TYPE_BYTES ? choose_bytes(in) : choose_text(in));
            } else {
                wire_append_uint(out, f->id, choose_number(in, f->type));
            }
            buf_deinit(&nested);
        }
    }
}

void input_message(struct input *in, const ProtobufCMessageDescriptor *kind, struct buf *out)
{
    add_fields(in, kind, 0, out);
}
