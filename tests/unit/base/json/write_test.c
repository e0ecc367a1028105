#include <criterion/criterion.h>

#include "base/json/write.h"
#include "tests/unit/support/leak_check.h"

TestSuite(json_write, .fini = leak_check, .timeout = 60);

static void expect_written(struct buf *out, const char *want)
{
    buf_append_byte(out, '\0');
    cr_expect_str_eq((const char *)out->data, want);
    buf_deinit(out);
}

Test(json_write, commas_separate_members_and_elements)
{
    struct buf out = {0};

    json_begin_object(&out, NULL);
    json_write_text(&out, "a", "{");
    json_begin_array(&out, "b");
    json_begin_object(&out, NULL);
    json_end_object(&out);
    json_write_null(&out, NULL);
    json_write_base64(&out, NULL, BYTES_LIT("\0\xff"));
    json_end_array(&out);
    json_write_name(&out, "c");
    json_write_bool(&out, NULL, false);
    json_write_texts(&out, "d", NULL, 0);
    json_end_object(&out);
    expect_written(&out, "{\"a\":\"{\",\"b\":[{},null,\"AP8=\"],\"c\":false,\"d\":[]}");
}

Test(json_write, integers_keep_all_64_bits)
{
    struct buf out = {0};

    json_write_int(&out, NULL, 0);
    json_write_quoted_int(&out, NULL, INT64_MIN);
    json_write_uint(&out, NULL, UINT64_MAX);
    json_write_hex(&out, NULL, UINT64_MAX - 1);
    expect_written(&out, "0,\"-9223372036854775808\",18446744073709551615,\"fffffffffffffffe\"");
}

Test(json_write, each_style_has_its_escapes)
{
    static const char *const want[] = {
        [JSON_STYLE_PLAIN] = "\"\\\"\\\\\\n\\t\\u0000\\r\\b\\f<&>\x7f\xc3\xa9\xff\"",
        [JSON_STYLE_HTML] = "\"\\\"\\\\\\n\\t\\u0000\\r\\b\\f\\u003c\\u0026\\u003e\x7f\xc3\xa9\xff\"",
        [JSON_STYLE_LOG] = "\"\\\"\\\\\\n\\t\\u0000\\r\\u0008\\u000c<&>\x7f\xc3\xa9\\ufffd\"",
        [JSON_STYLE_TERMINAL] = "\"\\\"\\\\\\n\\t\\u0000\\u000d\\u0008\\u000c<&>\\u007f\xc3\xa9\\u00ff\"",
    };

    for (size_t style = 0; style < sizeof want / sizeof want[0]; style++) {
        struct buf out = {0};

        json_write_styled(&out, NULL, BYTES_LIT("\"\\\n\t\0\r\b\f<&>\x7f\xc3\xa9\xff"), (enum json_style)style);
        expect_written(&out, want[style]);
    }
}
