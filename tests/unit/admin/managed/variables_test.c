#include "admin/managed/variables.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

TestSuite(variables, .fini = leak_check);

Test(variables, a_value_reads_back_or_is_refused)
{
    static const char special[] = " \t\v\n\r\"'#=\\$a";
    struct arena a = {0};
    struct prng random;

    prng_init(&random, 1);
    for (int i = 0; i < 5000; i++) {
        struct variables read = {&a, NULL};
        struct buf line = {0};
        char value[6] = "";
        const char *text;
        bool is_written;

        for (uint64_t left = prng_below(&random, sizeof value); left > 0; left--)
            value[left - 1] = prng_below(&random, 4) == 0 ? (char)(1 + prng_below(&random, 255))
                                                          : special[prng_below(&random, strlen(special))];
        is_written = variables_append(&line, "NAME", value);
        text = arena_take_text(&a, &line);
        cr_assert_eq(is_written, strpbrk(value, "\r\n") == NULL, "value %d", i);
        cr_assert_null(variables_parse(text, &read), "value %d", i);
        cr_assert_null(variables_find_comment(&a, text), "value %d", i);
        cr_assert_str_eq(variables_get(&read, "NAME"), is_written ? value : "", "value %d", i);
    }
    arena_deinit(&a);
}
