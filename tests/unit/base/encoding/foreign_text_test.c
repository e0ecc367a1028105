/* Random bytes, written by each function that puts foreign text into a message, a command or JSON. */
#include <criterion/criterion.h>

#include "base/encoding/printable.h"
#include "base/encoding/quote.h"
#include "base/encoding/text.h"
#include "base/encoding/visible.h"
#include "base/json/scan.h"
#include "base/json/write.h"
#include "base/os/shell.h"
#include "base/os/subprocess.h"
#include "base/prng.h"
#include "base/utf8.h"
#include "tests/unit/support/leak_check.h"

TestSuite(foreign_text, .fini = leak_check);

/* Without a zero byte. */
static const char *random_text(struct arena *a, struct prng *random)
{
    static const char *const pieces[] = {
        "a",  "-", " ", "'", "\"", "\\",      "`",        "$(x)",     "%s",       "\n",           "\r",
        "\t", "#", "*", "~", "7",  "\x1b[2J", "\xc2\x9b", "\xc2\xa0", "\xc3\xa9", "\xe2\x80\xae", "\xf0\x9f\x99\x82"};
    struct buf text = {0};

    for (uint64_t left = prng_below(random, 8); left > 0; left--) {
        if (prng_below(random, 4) == 0)
            buf_append_byte(&text, (uint8_t)(1 + prng_below(random, 255)));
        else
            buf_append_str(&text, pieces[prng_below(random, ARRAY_LEN(pieces))]);
    }
    return arena_take_text(a, &text);
}

Test(foreign_text, a_message_has_no_control_character)
{
    static const char *const rows[][2] = {{"a\\b \xc3\xa9", "a\\b \xc3\xa9"},
                                          {"\x1b[7m\n\x7f", "\\x1b[7m\\x0a\\x7f"},
                                          {"\xc2\x9b", "\\xc2\\x9b"},
                                          {"\x9b\xc3", "\\x9b\\xc3"}};
    struct arena a = {0};
    struct prng random;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_str_eq(printable_text(&a, bytes_str(rows[i][0])), rows[i][1]);
    prng_init(&random, 1);
    for (int i = 0; i < 2000; i++) {
        const char *text = random_text(&a, &random), *shown = printable_text(&a, bytes_str(text));

        cr_assert(printable_is(bytes_str(shown), ""), "text %d", i);
        cr_assert_eq(strcmp(shown, text) == 0, printable_is(bytes_str(text), ""), "text %d", i);
    }
    arena_deinit(&a);
}

Test(foreign_text, quoted_bytes_read_back)
{
    struct arena a = {0};
    struct prng random;

    prng_init(&random, 2);
    for (int i = 0; i < 2000; i++) {
        const char *text = random_text(&a, &random), *at;
        const struct bytes with_zero = bytes_of(text, strlen(text) + 1);
        struct buf quoted = {0}, read = {0};

        quote_append(&quoted, with_zero);
        cr_assert(printable_is(buf_bytes(&quoted), ""), "text %d", i);
        at = arena_take_text(&a, &quoted);
        cr_assert(quote_read(&at, &read) && *at == '\0' && bytes_eq(buf_bytes(&read), with_zero), "text %d", i);
        buf_deinit(&read);
    }
    arena_deinit(&a);
}

Test(foreign_text, every_visible_code_point_is_printable)
{
    for (uint32_t point = 0; point <= 0x10ffff; point++)
        if (visible_is_point(point) && !printable_is_point(point))
            cr_assert_fail("U+%04X", point);
}

static void quote_simply(struct buf *out, struct bytes text)
{
    static const char escaped[] = "\a\b\f\n\r\t\v\"\\", letters[] = "abfnrtv\"\\";

    buf_append_byte(out, '"');
    for (size_t at = 0, len; at < text.len; at += len ?: 1) {
        const uint8_t *p = text.data + at;
        const char *found = memchr(escaped, *p, strlen(escaped));

        len = utf8_length(p, text.len - at);
        if (found != NULL)
            buf_printf(out, "\\%c", letters[found - escaped]);
        else if (len > 0 && visible_is_point(utf8_decode(p, len)))
            buf_append(out, p, len);
        else if (len > 1)
            buf_printf(out, len < 4 ? "\\u%04x" : "\\U%08x", utf8_decode(p, len));
        else
            buf_printf(out, "\\x%02x", *p);
    }
    buf_append_byte(out, '"');
}

/* Long text is looked at in words and in parts, whose ends can fall anywhere. */
Test(foreign_text, long_text_is_escaped_as_its_characters_are)
{
    struct arena a = {0};
    struct prng random;

    prng_init(&random, 5);
    for (int i = 0; i < 2000; i++) {
        struct buf text = {0}, fast = {0}, simple = {0}, json = {0};

        for (uint64_t left = 1 + prng_below(&random, 12); left > 0; left--)
            buf_printf(&text, "%*s%s", (int)prng_below(&random, 20), "~", random_text(&a, &random));
        quote_append(&fast, buf_bytes(&text));
        quote_append_hex(&fast, buf_bytes(&text));
        quote_simply(&simple, buf_bytes(&text));
        for (size_t at = 0; at < text.len; at++)
            buf_printf(&simple, "\\x%02x", text.data[at]);
        cr_assert(bytes_eq(buf_bytes(&fast), buf_bytes(&simple)), "text %d", i);
        buf_deinit(&fast);
        buf_deinit(&simple);
        json_write_styled(&json, NULL, buf_bytes(&text), JSON_STYLE_TERMINAL);
        cr_assert(printable_is(buf_bytes(&json), ""), "text %d", i);
        buf_deinit(&json);
        buf_deinit(&text);
        arena_reset(&a);
    }
    arena_deinit(&a);
}

Test(foreign_text, an_escape_that_go_lacks_is_refused)
{
    static const char *const rows[] = {"\"a",      "\"\\",      "\"\\d\"",     "\"\\'\"",
                                       "\"\\x4\"", "\"\\400\"", "\"\\ud800\"", "\"\\U00110000\""};
    struct buf read = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_not(quote_read(&(const char *){rows[i]}, &read), "%s", rows[i]);
    buf_deinit(&read);
}

Test(foreign_text, json_for_a_terminal_is_printable_and_reads_back)
{
    struct arena a = {0};
    struct prng random;

    prng_init(&random, 3);
    for (int i = 0; i < 2000; i++) {
        const struct bytes text = bytes_str(random_text(&a, &random));
        struct json_scanner scanner;
        struct json_token token;
        struct buf json = {0};

        json_write_styled(&json, NULL, text, JSON_STYLE_TERMINAL);
        cr_assert(printable_is(buf_bytes(&json), ""), "text %d", i);
        json_scan_init(&scanner, buf_bytes(&json));
        cr_assert(json_scan_next(&scanner, &token) && (!utf8_is_valid(text) || bytes_eq(token.text, text)), "text %d",
                  i);
        json_scan_deinit(&scanner);
        buf_deinit(&json);
    }
    arena_deinit(&a);
}

Test(foreign_text, the_shell_reads_each_word_back)
{
    struct arena a = {0};
    struct buf script = {0}, wanted = {0};
    struct subprocess sh = {0};
    struct prng random;

    prng_init(&random, 4);
    buf_append_str(&script, "printf '<%s>'");
    for (int i = 0; i < 300; i++) {
        const char *text = random_text(&a, &random), *word = shell_word(&a, text);
        const bool ends_with_newline = *text != '\0' && text[strlen(text) - 1] == '\n';

        cr_assert(printable_is(bytes_str(word), ends_with_newline ? "\n" : ""), "text %d", i);
        buf_printf(&script, " %s", word);
        buf_printf(&wanted, "<%s>", text);
    }
    sh.words = (const char *const[]){"sh", "-c", arena_take_text(&a, &script), NULL};
    cr_assert(subprocess_run(&a, &sh), "%s", sh.error);
    cr_assert_str_eq(sh.out, arena_take_text(&a, &wanted));
    arena_deinit(&a);
}

Test(foreign_text, an_operand_is_no_flag)
{
    struct arena a = {0};

    cr_expect_str_eq(shell_operand(&a, "a-b/"), "a-b/");
    cr_expect_str_eq(shell_operand(&a, "-a b"), "-- '-a b'");
    arena_deinit(&a);
}
