#include <criterion/criterion.h>

#include "base/prng.h"
#include "proto/pb.h"
#include "proto/pb_read.h"
#include "proto/wire_next.h"
#include "tests/unit/support/leak_check.h"

TestSuite(pb, .fini = leak_check);

static bool decodes(const ProtobufCMessageDescriptor *kind, struct bytes in, bool *bad_utf8)
{
    struct arena a = {0};
    const bool stored = pb_decode(kind, &a, in) != NULL;
    const bool ok = pb_decode_request(kind, &(struct pb_place){&a, false}, &in, bad_utf8) != NULL;

    cr_expect_eq(stored, ok);
    arena_deinit(&a);
    return ok;
}

Test(pb, equal_messages_give_equal_bytes_and_zero_fields_are_left_out)
{
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;
    struct buf out = {0};

    kv.key = pb_binary(BYTES_LIT("k"));
    kv.mod_revision = 2;
    pb_encode(&kv.base, &out);
    cr_expect(bytes_eq(buf_bytes(&out), BYTES_LIT("\x0a\x01k\x18\x02")));
    buf_deinit(&out);
}

Test(pb, refuses_bad_utf8_in_strings_but_not_in_bytes)
{
    bool bad;

    cr_expect(decodes(&etcdserverpb__put_request__descriptor, BYTES_LIT("\x0a\x01\xff"), &bad));
    cr_expect_not(decodes(&etcdserverpb__auth_user_get_request__descriptor, BYTES_LIT("\x0a\x01\xff"), &bad));
    cr_expect(bad);
    cr_expect_not(decodes(&etcdserverpb__put_request__descriptor, BYTES_LIT("\x0a\x05k"), &bad));
    cr_expect_not(bad);
}

Test(pb, a_known_field_of_another_wire_type_is_skipped)
{
    struct arena a = {0};
    /* key as a varint, then a real key, then value as fixed64 */
    Etcdserverpb__PutRequest *q = (Etcdserverpb__PutRequest *)pb_decode(
        &etcdserverpb__put_request__descriptor, &a, BYTES_LIT("\x08\x05\x0a\x01k\x11\x01\x02\x03\x04\x05\x06\x07\x08"));

    cr_assert_not_null(q);
    cr_expect_eq(q->key.len, 1);
    cr_expect_eq(q->value.len, 0);
    arena_deinit(&a);
}

/* etcd members stop at such bytes in the log. orlop still reads them, because its older versions have written them. */
Test(pb, a_request_is_judged_as_strictly_as_by_etcd)
{
    static const struct bytes rows[] = {
        BYTES_LIT("\x0a\x01r\x78\xff\xff\xff\xff\xff\xff\xff\xff\xff\x7f"), /* more than 64 bits */
        BYTES_LIT("\x0a\x01r\x7b\x74"),                                     /* the end of another group */
        BYTES_LIT("\x0a\x01\xff\x0a\x01r"),                                 /* invalid UTF-8, then repeated */
        BYTES_LIT("\x0a\x03r\x00\xff"),                                     /* invalid UTF-8 after a zero byte */
    };
    const ProtobufCMessageDescriptor *const kind = &etcdserverpb__auth_role_add_request__descriptor;
    struct arena a = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct bytes in = rows[i];
        bool bad_utf8;

        cr_expect_null(pb_decode_request(kind, &(struct pb_place){&a, false}, &in, &bad_utf8), "%zu", i);
        cr_expect_eq(bad_utf8, i >= 2, "%zu", i);
        cr_expect_not_null(pb_decode(kind, &a, rows[i]), "%zu", i);
    }
    arena_deinit(&a);
}

/* Members of neighbouring versions apply the same entries, so these results may never change. */
Test(pb, an_old_log_entry_keeps_its_meaning)
{
    static const struct {
        const char *name;
        struct bytes in, meaning; /* an operation of a transaction */
    } rows[] = {
        {"field number 0 in a group", BYTES_LIT("\x12\x07\x7b\x00\x01\x7c\x0a\x01k"), BYTES_LIT("\x12\x03\x0a\x01k")},
        {"a tag of six bytes", BYTES_LIT("\x12\x08\x8a\x80\x80\x80\x80\x00\x01k"), BYTES_LIT("\x12\x03\x0a\x01k")},
        {"a flag in bit 65", BYTES_LIT("\x7b\x7c\x12\x0b\x20\x80\x80\x80\x80\x80\x80\x80\x80\x80\x02"),
         BYTES_LIT("\x12\x02\x20\x01")},
        {"a later piece", BYTES_LIT("\x7b\x7c\x12\x03\x12\x01v\x12\x03\x0a\x01k"), BYTES_LIT("\x12\x03\x0a\x01k")},
    };
    struct arena a = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const ProtobufCMessage *const m = pb_decode(&etcdserverpb__request_op__descriptor, &a, rows[i].in);

        cr_assert_not_null(m, "%s", rows[i].name);
        cr_expect(bytes_eq(pb_encode_arena(m, &a), rows[i].meaning), "%s", rows[i].name);
    }
    arena_deinit(&a);
}

Test(pb, a_request_is_made_plain)
{
    static const struct {
        const char *name;
        struct bytes in, plain; /* an operation of a transaction */
    } rows[] = {
        {"unknown fields", BYTES_LIT("\x12\x05\x0a\x01k\x78\x01\x7b\x73\x74\x7c"), BYTES_LIT("\x12\x03\x0a\x01k")},
        {"a flag as bytes", BYTES_LIT("\x12\x06\x0a\x01k\x2a\x01\x01"), BYTES_LIT("\x12\x03\x0a\x01k")},
        {"pieces", BYTES_LIT("\x12\x06\x12\x01v\x0a\x01j\x12\x03\x0a\x01k"), BYTES_LIT("\x12\x06\x0a\x01k\x12\x01v")},
        {"another one between", BYTES_LIT("\x12\x03\x12\x01v\x0a\x00\x12\x03\x0a\x01k"),
         BYTES_LIT("\x12\x03\x0a\x01k")},
        {"an empty range_end", BYTES_LIT("\x1a\x05\x0a\x01k\x12\x00"), BYTES_LIT("\x1a\x03\x0a\x01k")},
        {"emptied later", BYTES_LIT("\x1a\x08\x0a\x01k\x12\x01z\x12\x00"), BYTES_LIT("\x1a\x03\x0a\x01k")},
        {"a zero", BYTES_LIT("\x12\x05\x0a\x01k\x18\x00"), BYTES_LIT("\x12\x03\x0a\x01k")},
        {"in a nested transaction", BYTES_LIT("\x22\x09\x12\x07\x0a\x05\x0a\x01k\x12\x00"),
         BYTES_LIT("\x22\x07\x12\x05\x0a\x03\x0a\x01k")},
        {"a comparison keeps its empty value", BYTES_LIT("\x22\x07\x0a\x05\x3a\x00\x82\x04\x00"),
         BYTES_LIT("\x22\x04\x0a\x02\x3a\x00")},
        {"and its version 0", BYTES_LIT("\x22\x06\x0a\x04\x08\x00\x20\x00"), BYTES_LIT("\x22\x04\x0a\x02\x20\x00")},
        {"an empty operation stays", BYTES_LIT("\x1a\x02\x12\x00"), BYTES_LIT("\x1a\x00")},
    };
    struct arena a = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct bytes in = rows[i].in;
        const ProtobufCMessage *const m =
            pb_decode_request(&etcdserverpb__request_op__descriptor, &(struct pb_place){&a, false}, &in, NULL);

        cr_assert_not_null(m, "%s", rows[i].name);
        cr_expect(bytes_eq(in, rows[i].plain), "%s", rows[i].name);
        cr_expect(bytes_eq(pb_encode_arena(m, &a), rows[i].plain), "%s", rows[i].name);
    }
    arena_deinit(&a);
}

Test(pb, a_large_request_that_is_plain_is_not_copied)
{
    static const uint8_t put[100004] = {0x12, 0xa0, 0x8d, 0x06};
    struct bytes in = bytes_of(put, sizeof put);
    struct arena a = {0};

    cr_expect_not_null(
        pb_decode_request(&etcdserverpb__put_request__descriptor, &(struct pb_place){&a, true}, &in, NULL));
    cr_expect_eq(in.data, put);
    arena_deinit(&a);
}

static const struct {
    const char *name;
    struct bytes in;
    bool ok;
} field_numbers[] = {
    {"unknown", BYTES_LIT("\x98\x06\x01"), true},
    {"the largest", BYTES_LIT("\xf8\xff\xff\xff\x0f\x01"), true},
    {"one past the largest", BYTES_LIT("\x80\x80\x80\x80\x10\x01"), false},
    {"zero", BYTES_LIT("\x00\x01"), false},
    {"zero in four bytes", BYTES_LIT("\x80\x80\x80\x00\x01"), false},
    {"zero in four bytes, in an operation", BYTES_LIT("\x12\x05\x80\x80\x80\x00\x01"), false},
};

/* Found by tests/fuzz/requests_fuzz.c: a decoded message was encoded to bytes that did not decode. */
Test(pb, refuses_field_numbers_that_cannot_be)
{
    for (size_t i = 0; i < ARRAY_LEN(field_numbers); i++) {
        bool bad = true;
        cr_expect_eq(decodes(&etcdserverpb__txn_request__descriptor, field_numbers[i].in, &bad), field_numbers[i].ok,
                     "%s", field_numbers[i].name);
        cr_expect_not(bad);
    }
}

/* A txn in a txn in a txn ... `levels` deep. */
static struct bytes nested_txn(struct arena *a, int levels)
{
    Etcdserverpb__TxnRequest *inner = NULL;

    for (int i = 0; i < levels; i++) {
        Etcdserverpb__TxnRequest *t = arena_alloc(a, sizeof *t);
        etcdserverpb__txn_request__init(t);
        if (inner != NULL) {
            Etcdserverpb__RequestOp *op = arena_alloc(a, sizeof *op);
            etcdserverpb__request_op__init(op);
            op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
            op->request_txn = inner;
            t->success = arena_alloc(a, sizeof *t->success);
            t->success[0] = op;
            t->n_success = 1;
        }
        inner = t;
    }
    return pb_encode_arena(&inner->base, a);
}

Test(pb, nesting_has_an_end)
{
    struct arena a = {0};

    cr_expect(decodes(&etcdserverpb__txn_request__descriptor, nested_txn(&a, 140), NULL));
    cr_expect_not(decodes(&etcdserverpb__txn_request__descriptor, nested_txn(&a, 160), NULL));
    arena_deinit(&a);
}

/* `count` times the field of an operation, and in it that of a transaction. */
static struct bytes nested_fields(struct arena *const a, const uint8_t operation, const size_t count)
{
    struct bytes inner = {0};

    for (size_t i = 0; i < 2 * count; i++) {
        struct buf b = {0};

        buf_append_byte(&b, i % 2 == 0 ? 0x22 : operation);
        buf_append_varint(&b, inner.len);
        buf_append_bytes(&b, inner);
        inner = arena_copy(a, buf_bytes(&b));
        buf_deinit(&b);
    }
    return inner;
}

Test(pb, nesting_has_an_end_behind_a_group_and_in_answers)
{
    static const struct {
        const ProtobufCMessageDescriptor *kind;
        uint8_t operation;
    } rows[] = {{&etcdserverpb__txn_request__descriptor, 0x12}, {&etcdserverpb__txn_response__descriptor, 0x1a}};
    struct arena a = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        for (size_t count = 149; count <= 150; count++) {
            const struct bytes plain = nested_fields(&a, rows[i].operation, count);
            struct buf b = {0};

            buf_append_str(&b, "\x7b\x7c"); /* an empty group */
            buf_append_bytes(&b, plain);
            cr_expect_eq(decodes(rows[i].kind, plain, NULL), count == 149, "%zu: %zu", i, count);
            cr_expect_eq(decodes(rows[i].kind, buf_bytes(&b), NULL), count == 149, "%zu: %zu behind a group", i, count);
            buf_deinit(&b);
        }
    }
    arena_deinit(&a);
}

/* --- pb_read ---------------------------------------------------------------------------------- */

/* A transaction like those of Kubernetes, with every kind of field. */
static struct bytes sample_txn(struct arena *a)
{
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare, &compare, &compare};
    Etcdserverpb__RequestOp put = ETCDSERVERPB__REQUEST_OP__INIT, range = put, txn = put;
    Etcdserverpb__RequestOp *success[] = {&put, &txn}, *failure[] = {&range};
    Etcdserverpb__PutRequest p = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest r = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__TxnRequest inner = ETCDSERVERPB__TXN_REQUEST__INIT, q = inner;

    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare.key = p.key = r.key = pb_binary(BYTES_LIT("/registry/pods/default/a"));
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare.mod_revision = -5;
    p.value = pb_binary(BYTES_LIT("some value"));
    p.lease = INT64_MAX;
    p.ignore_lease = true;
    r.limit = 500;
    put.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    put.request_put = &p;
    range.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    range.request_range = &r;
    txn.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    txn.request_txn = &inner;
    inner.n_compare = 1;
    q.compare = inner.compare = compares;
    q.n_compare = ARRAY_LEN(compares);
    q.success = success;
    q.n_success = ARRAY_LEN(success);
    q.failure = failure;
    q.n_failure = ARRAY_LEN(failure);
    return pb_encode_arena(&q.base, a);
}

static struct bytes sample_user(struct arena *a)
{
    Etcdserverpb__AuthUserAddRequest q = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;

    q.name = (char[]){"alice"};
    q.hashedpassword = (char[]){""};
    options.no_password = true;
    q.options = &options;
    return pb_encode_arena(&q.base, a);
}

static void spoil(struct prng *p, uint8_t *data, size_t *len)
{
    for (uint64_t n = prng_below(p, 4); n > 0 && *len > 0; n--) {
        size_t at = (size_t)prng_below(p, *len);
        if (prng_below(p, 4) == 0)
            *len = at;
        else if (prng_below(p, 2) == 0)
            data[at] ^= (uint8_t)(1 << prng_below(p, 8));
        else
            data[at] = (uint8_t)prng_below(p, 256);
    }
}

/* True: pb_read() accepted it. */
static bool agrees(const ProtobufCMessageDescriptor *kind, struct arena *a, struct bytes in)
{
    const struct pb_place place = {a, in.len % 2 == 0};
    const ProtobufCMessage *m = pb_read(kind, &place, in, 300);
    ProtobufCMessage *want;
    struct buf out = {0}, want_out = {0};

    if (m == NULL)
        return false;
    want = protobuf_c_message_unpack(kind, NULL, in.len, in.data);
    cr_assert_not_null(want, "protobuf-c refuses what was taken");
    pb_encode(m, &out);
    pb_encode(want, &want_out);
    cr_assert(bytes_eq(buf_bytes(&out), buf_bytes(&want_out)), "protobuf-c reads something else");
    protobuf_c_message_free_unpacked(want, NULL);
    buf_deinit(&out);
    buf_deinit(&want_out);
    return true;
}

Test(pb, what_is_read_in_one_pass_is_what_protobuf_c_reads)
{
    struct arena samples = {0}, a = {0};
    const struct {
        const ProtobufCMessageDescriptor *kind;
        struct bytes in;
    } rows[] = {{&etcdserverpb__txn_request__descriptor, sample_txn(&samples)},
                {&etcdserverpb__auth_user_add_request__descriptor, sample_user(&samples)}};
    struct prng p;
    size_t taken = 0;

    prng_init(&p, 7);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect(agrees(rows[i].kind, &a, rows[i].in), "as it was encoded");
    for (int i = 0; i < 100000; i++) {
        uint8_t data[512];
        size_t row = (size_t)prng_below(&p, ARRAY_LEN(rows)), len = rows[row].in.len;

        cr_assert(len <= sizeof data);
        memcpy(data, rows[row].in.data, len);
        spoil(&p, data, &len);
        taken += agrees(rows[row].kind, &a, bytes_of(data, len));
        arena_reset(&a);
    }
    cr_expect_gt(taken, 10000);
    arena_deinit(&a);
    arena_deinit(&samples);
}

Test(pb, the_inline_reader_of_fields_agrees_with_the_general_one)
{
    struct prng prng;

    prng_init(&prng, 1);
    for (int round = 0; round < 200000; round++) {
        uint8_t data[14];
        struct bytes a = bytes_of(data, 1 + prng_below(&prng, sizeof data)), b = a;
        struct wire_field f, g;
        const char *why;
        bool ok;

        for (size_t i = 0; i < sizeof data; i++)
            data[i] =
                (uint8_t)(prng_below(&prng, round % 2 ? 256 : 20) | (round % 3 == 0 && i > 0 && i < 10 ? 0x80 : 0));
        ok = wire_read_field(&a, &f, &why) == OK;
        if (wire_next(&b, &g) != ok || (ok && (a.len != b.len || f.number != g.number || f.kind != g.kind ||
                                               f.value != g.value || !bytes_eq(f.bytes, g.bytes))))
            cr_assert_fail("round %d", round);
    }
}
