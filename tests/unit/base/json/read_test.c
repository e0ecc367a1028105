#include <criterion/criterion.h>

#include "base/buf.h"
#include "base/json/read.h"
#include "tests/unit/support/leak_check.h"

TestSuite(json_read, .fini = leak_check, .timeout = 60);

Test(json_read, an_integer_is_exact_or_refused)
{
    struct json_object *list = json_read(BYTES_LIT("[18446744073709551615,-9223372036854775808,1e3,"
                                                   "18446744073709551616,-9223372036854775809,1.5,1e17,\"1\",null]"));
    uint64_t u;
    int64_t i;

    cr_assert_eq(json_count(list), 9);
    cr_expect(json_as_uint(json_at(list, 0), &u) && u == UINT64_MAX && !json_as_int(json_at(list, 0), &i));
    cr_expect(json_as_int(json_at(list, 1), &i) && i == INT64_MIN && !json_as_uint(json_at(list, 1), &u));
    cr_expect(json_as_int(json_at(list, 2), &i) && i == 1000);
    for (size_t n = 3; n <= json_count(list); n++)
        cr_expect(!json_as_int(json_at(list, n), &i) && !json_as_uint(json_at(list, n), &u), "element %zu", n);
    json_read_free(list);
}

Test(json_read, the_last_duplicate_counts_and_zero_bytes_stay)
{
    struct json_object *object = json_read(BYTES_LIT("{\"a\":\"x\",\"a\":\"y\\u0000z\",\"B\":true,\"c\":null}"));

    cr_expect(bytes_eq(json_as_bytes(json_get(object, "a")), BYTES_LIT("y\0z")));
    cr_expect_null(json_as_text(json_get(object, "a")));
    cr_expect(json_is_true(json_get_any_case(object, "b")) && !json_has(object, "b") && json_has(object, "c"));
    cr_expect_null(json_get(json_get(json_get(object, "a"), "x"), "y"));
    json_read_free(object);
}

Test(json_read, what_is_not_one_document_is_refused)
{
    static const char *const rows[] = {"",     "5",      "{} x",          "{'a':1}",          "[NaN]",
                                       "[1,]", "[/**/]", "[\"\\ud800\"]", "{\"a\\u0000b\":1}"};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        cr_expect_null(json_read(bytes_str(rows[i])), "%s", rows[i]);
}

static bool is_read(struct json_object *document)
{
    const bool found = document != NULL;

    json_read_free(document);
    return found;
}

Test(json_read, size_and_depth_are_limited)
{
    for (size_t excess = 0; excess <= 1; excess++) {
        struct buf wide = {0}, deep = {0};

        buf_append_str(&wide, "[0");
        for (size_t tokens = 3; tokens < JSON_READ_TOKENS_MAX + excess; tokens++)
            buf_append_str(&wide, ",0");
        buf_append_byte(&wide, ']');
        cr_expect_eq(is_read(json_read(buf_bytes(&wide))), excess == 0);
        cr_expect(is_read(json_read_large(buf_bytes(&wide))));
        for (size_t i = 0, depth = JSON_READ_DEPTH_MAX + excess; i <= 2 * depth; i++)
            buf_append_byte(&deep, i < depth ? '[' : i == depth ? '0' : ']');
        cr_expect_eq(is_read(json_read_large(buf_bytes(&deep))), excess == 0);
        buf_deinit(&wide);
        buf_deinit(&deep);
    }
}
