/* member_input -- turns a fuzzer's bytes into choices and requests. Names and numbers come from small sets, so that
 * requests are mostly valid, and refer to what earlier ones have created. */
#ifndef ORLOP_TESTS_FUZZ_MEMBER_INPUT_H
#define ORLOP_TESTS_FUZZ_MEMBER_INPUT_H

#include "proto/pb.h"

struct input {
    struct bytes rest; /* once it is empty, every choice is 0 */
    uint64_t member_id;
};

size_t input_choose(struct input *in, size_t count); /* below `count`, which is at most 256 */
struct bytes input_raw(struct input *in);
/* Appends a well-formed message, with its fields in order. */
void input_message(struct input *in, const ProtobufCMessageDescriptor *kind, struct buf *out);

#endif
