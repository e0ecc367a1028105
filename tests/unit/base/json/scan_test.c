#include <criterion/criterion.h>

#include "base/json/scan.h"
#include "tests/unit/support/leak_check.h"

TestSuite(json_scan, .fini = leak_check, .timeout = 60);

/* The text of each token and a space, or ! for a flawed one. Ends with ? unless the input is one value. */
static void expect_tokens(struct bytes in, struct bytes want)
{
    struct json_scanner s;
    struct json_token t;
    struct buf got = {0};

    json_scan_init(&s, in);
    while (json_scan_next(&s, &t)) {
        buf_append_bytes(&got, t.flaw == JSON_FLAW_NONE ? t.text : BYTES_LIT("!"));
        buf_append_byte(&got, ' ');
    }
    if (!json_scan_is_whole(&s))
        buf_append_byte(&got, '?');
    cr_expect(bytes_eq(buf_bytes(&got), want), "%.*s: %.*s", (int)in.len, in.data, (int)got.len, got.data);
    json_scan_deinit(&s);
    buf_deinit(&got);
}

Test(json_scan, tokens_end_at_the_first_error)
{
    static const char *const rows[][2] = {
        {" {\"a\" : [1 , -0.5E+3,true,null],\"a\":{}}\n", "{ a [ 1 -0.5E+3 true null ] a { } } "},
        {"18446744073709551616", "18446744073709551616 "},
        {"\"\\u00e9\\u20ac\\ud83d\\ude00\\/\"", "\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80/ "},
        {"[\"\\ud800\\u0041\",\"\\udc00\",\"\xc0\x80\",\"\xc3\"]", "[ ! ! ! ! ] "},
        {"", "?"},
        {"{}{}", "{ } ?"},
        {"[1,]", "[ 1 ?"},
        {"{\"a\":1,}", "{ a 1 ?"},
        {"{\"a\":}", "{ a ?"},
        {"[1}", "[ 1 ?"},
        {"[01]", "[ 0 ?"},
        {"\"a\\", "?"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        expect_tokens(bytes_str(rows[i][0]), bytes_str(rows[i][1]));
    expect_tokens(BYTES_LIT("{\"a\\u0000b\":\"\\u0000\"}"), BYTES_LIT("{ a\0b \0 } "));
}

Test(json_scan, every_byte_is_checked_at_every_position_in_a_string)
{
    for (size_t at = 1; at < 20; at++) {
        for (unsigned c = 0; c < 256; c++) {
            char in[] = "\"xxxxxxxxxxxxxxxxxxx\"";
            struct json_scanner s;
            struct json_token t;
            bool valid;

            in[at] = (char)c;
            json_scan_init(&s, bytes_of(in, sizeof in - 1));
            valid = json_scan_next(&s, &t) && json_scan_is_whole(&s) && t.flaw == JSON_FLAW_NONE;
            cr_assert_eq(valid, c >= 0x20 && c < 0x80 && c != '"' && c != '\\', "byte %u at %zu", c, at);
            json_scan_deinit(&s);
        }
    }
}

Test(json_scan, objects_and_arrays_nest_up_to_the_limit)
{
    for (size_t depth = JSON_DEPTH_MAX; depth <= JSON_DEPTH_MAX + 1; depth++) {
        struct buf in = {0};
        struct json_scanner s;
        struct json_token t;

        for (size_t i = 0; i < depth; i++)
            buf_append_str(&in, i % 3 == 0 ? "{\"a\":" : "[");
        buf_append_byte(&in, '0');
        for (size_t i = depth; i-- > 0;)
            buf_append_byte(&in, i % 3 == 0 ? '}' : ']');
        json_scan_init(&s, buf_bytes(&in));
        while (json_scan_next(&s, &t))
            continue;
        cr_expect_eq(json_scan_is_whole(&s), depth == JSON_DEPTH_MAX);
        json_scan_deinit(&s);
        buf_deinit(&in);
    }
}
