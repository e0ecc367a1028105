#include "admin/managed/state_lines.h"

#include <criterion/criterion.h>
#include <inttypes.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

TestSuite(state_lines, .fini = leak_check);

static const char *random_hex(struct arena *a, struct prng *random)
{
    return text_sha256(a, bytes_str(text_printf(a, "%" PRIu64, prng_next(random))));
}

static const char *random_state(struct arena *a, struct prng *random)
{
    struct shared_state s = shared_new(a);
    const char *gone = text_printf(a, SHARED_TOKEN "%s", random_hex(a, random));

    shared_set(&s, SHARED_ID, random_hex(a, random));
    shared_set(&s, SHARED_FOUNDER, "grid");
    shared_set(&s, SHARED_LIFETIME, "31536000");
    shared_set(&s, SHARED_MEMBERS, "grid=https://10.0.0.1:2380,id=https://10.0.0.2:2380");
    shared_set(&s, SHARED_SERVER "grid", "https://10.0.0.1:2380");
    shared_set(&s, SHARED_K3S_SERVER "grid", "# started\n");
    shared_set(&s, SHARED_RECOVERY, random_hex(a, random));
    shared_set(&s, SHARED_RECOVERY_PARTS, random_hex(a, random));
    shared_set(&s, text_printf(a, SHARED_TOKEN "%s", random_hex(a, random)), "1700000000 1700003600");
    shared_set(&s, gone, "1 2");
    shared_set(&s, gone, "");
    shared_set(&s, SHARED_BACKUP_TARGET, "s3://bucket/default/server/");
    shared_set(&s, SHARED_CLUSTER_TOKEN, random_hex(a, random));
    shared_set(&s, SHARED_CLIENT_CA_KEY,
               text_printf(a, "-----BEGIN KEY-----\n%s\n-----END KEY-----\n", random_hex(a, random)));
    return shared_encode(&s);
}

static char *joined(struct arena *a, const char *text, const char *between)
{
    struct buf out = {0};

    for (char **line = text_split(a, text, "\n"); *line != NULL; line++)
        buf_printf(&out, "%s%s", *line, between);
    return arena_take_text(a, &out);
}

/* With `at_spaces`, a break replaces a space in the second half of a line. */
static char *wrapped(struct arena *a, const char *text, size_t width, bool at_spaces)
{
    struct buf out = {0};

    for (size_t column = 0; *text != '\0'; text++) {
        const bool breaks = *text == '\n' || (at_spaces && *text == ' ' && column > width / 2);

        if (!breaks && column == width) {
            buf_append_byte(&out, '\n');
            column = 0;
        }
        buf_append_byte(&out, breaks ? '\n' : (uint8_t)*text);
        column = breaks ? 0 : column + 1;
    }
    return arena_take_text(a, &out);
}

Test(state_lines, joined_and_wrapped_lines_are_read)
{
    struct arena a = {0};
    struct prng random;

    prng_init(&random, 1);
    for (size_t width = 40; width < 140; width++) {
        const char *state = random_state(&a, &random),
                   *file = text_printf(&a, "# Run orlopctl init\n%sRegards\n", state);
        const char *const forms[] = {joined(&a, file, " "),
                                     joined(&a, file, ""),
                                     joined(&a, file, "\r\n> "),
                                     wrapped(&a, file, width, false),
                                     wrapped(&a, joined(&a, file, " "), width, false),
                                     wrapped(&a, joined(&a, file, ""), width, false),
                                     wrapped(&a, file, width, true),
                                     wrapped(&a, joined(&a, file, " "), 3 * width, true),
                                     joined(&a, wrapped(&a, file, width, false), " ")};

        for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
            struct shared_state s;
            const char *why = state_lines_decode(&a, forms[i], &s);

            cr_expect(why == NULL && strcmp(shared_encode(&s), state) == 0, "form %zu, width %zu: %s", i, width, why);
        }
        arena_reset(&a);
    }
    arena_deinit(&a);
}

Test(state_lines, a_changed_or_doubled_file_is_refused)
{
    struct arena a = {0};
    struct shared_state s;
    struct prng random;
    const char *line;

    prng_init(&random, 2);
    line = joined(&a, random_state(&a, &random), " ");
    for (size_t i = strlen("orlop-cluster 1 "); line[i] != '\0'; i++)
        if (line[i] != ' ')
            cr_assert_str_eq(state_lines_decode(&a, text_printf(&a, "%.*s%s", (int)i, line, line + i + 1), &s) ?: "",
                             "it is incomplete, or was changed", "without byte %zu", i);
    cr_expect_not_null(state_lines_decode(&a, text_printf(&a, "%s%s", line, line), &s));
    arena_deinit(&a);
}
