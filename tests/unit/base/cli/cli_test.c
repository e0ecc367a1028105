/* What people type, and what the tools make of it: over a small program of the test's own. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "base/cli/line.h"
#include "base/cli/terminal.h"
#include "tests/unit/support/leak_check.h"

static const struct flag get_flags[] = {
    {"prefix", 0, FLAG_SWITCH, NULL, ""},
    {"limit", 0, FLAG_INT, NULL, ""},
    {NULL, 0, FLAG_TEXT, NULL, NULL},
};
static const struct flag global_flags[] = {
    {"endpoints", 0, FLAG_LIST, "", ""},
    {"timeout", 0, FLAG_DURATION, "", ""},
    {"help", 'h', FLAG_SWITCH, NULL, ""},
    {NULL, 0, FLAG_TEXT, NULL, NULL},
};
static const struct command commands[] = {
    {"get", "", "", {NULL}, get_flags, NULL},    {"del", "", "", {NULL}, NULL, NULL},
    {"defrag", "", "", {NULL}, NULL, NULL},      {"diff", "", "", {NULL}, NULL, NULL},
    {"txn", "", "", {NULL}, NULL, NULL},         {"top", "", "", {NULL}, NULL, NULL},
    {"watch", "", "", {NULL}, NULL, NULL},       {"compaction", "", "", {NULL}, NULL, NULL},
    {"member", "", "", {NULL}, NULL, NULL},      {"member add", "", "", {NULL}, NULL, NULL},
    {"member list", "", "", {NULL}, NULL, NULL}, {"lease", "", "", {NULL}, NULL, NULL},
    {"lease grant", "", "", {NULL}, NULL, NULL}, PROGRAM_COMMANDS("tool"),
};
static const char *const etcds[] = {"get",    "del",   "defrag", "txn",     "watch", "compaction",
                                    "member", "lease", "help",   "version", NULL};
static const char *const elsewhere[] = {"other restore", "other member add-many", NULL};
struct program program = {.elsewhere = elsewhere,
                          .name = "tool",
                          .commands = commands,
                          .flags = global_flags,
                          .environment = {"TOOL_"},
                          .etcds = etcds};

static struct arena arena;

static void free_arena(void)
{
    arena_deinit(&arena);
    leak_check();
}

TestSuite(cli, .fini = free_arena);

static err_t read_line(const char *typed, struct line *l, char *why, size_t why_size)
{
    size_t count;
    char **words = line_split(&arena, typed, &count);

    why[0] = '\0';
    return line_read(l, words, count, &arena, why, why_size);
}

static const struct {
    const char *typed, *command;
    size_t args;
} understood[] = {
    {"get a", "get", 1},
    {"g a b", "get", 2},
    {"compac 2", "compaction", 1},
    {"mem list", "member list", 0},
    {"member l", "member list", 0},
    {"m a x", "member add", 1},
    {"--endpoints mem mem li", "member list", 0}, /* a flag's value is no command */
    {"mem", "member", 0},
    {"di", "diff", 0},
    {"t", "txn", 0}, /* `top` is not etcd's */
    {"lease help", "lease", 1},
    {"", "help", 0},
};

Test(cli, takes_a_command_by_its_beginning)
{
    for (size_t i = 0; i < ARRAY_LEN(understood); i++) {
        struct line l;
        char why[256];

        cr_expect_eq(read_line(understood[i].typed, &l, why, sizeof why), OK, "%s: %s", understood[i].typed, why);
        cr_assert_not_null(l.command, "%s", understood[i].typed);
        cr_expect_str_eq(l.command->name, understood[i].command, "%s", understood[i].typed);
        cr_expect_eq(l.arg_count, understood[i].args, "%s", understood[i].typed);
    }
}

static const struct {
    const char *typed, *why;
} refused[] = {
    {"wacth a", "unknown command \"wacth\" for \"tool\"\n\nDid you mean this?\n\twatch\n"},
    {"delete a", "unknown command \"delete\" for \"tool\"\n\nDid you mean this?\n\tdel\n"},
    {"de a", "unknown command \"de\" for \"tool\"\n\nDid you mean this?\n\tdel\n\tdefrag\n"},
    {"grant 10", "unknown command \"grant\" for \"tool\"\n\nDid you mean this?\n\tlease grant\n"},
    {"member ls", "unknown command \"ls\" for \"tool member\"\n\nDid you mean this?\n\tlist\n"},
    {"member lsit", "unknown command \"lsit\" for \"tool member\"\n\nDid you mean this?\n\tlist\n"},
    {"restore x", "unknown command \"restore\" for \"tool\"\n\nDid you mean this?\n\tother restore\n"},
    {"member add-many",
     "unknown command \"add-many\" for \"tool member\"\n\nDid you mean this?\n\tother member add-many\n"},
    {"--data-dir new restore x", "unknown command \"restore\" for \"tool\"\n\nDid you mean this?\n\tother restore\n"},
    {"--data-dir new get a", "unknown flag: --data-dir"},
    {"--nothing get a", "unknown flag: --nothing"},
    {"lease nonsense", "unknown command \"nonsense\" for \"tool lease\""},
    {"qqqqqq", "unknown command \"qqqqqq\" for \"tool\""},
    {"'' a", "unknown command \"\" for \"tool\""},
    {"get --prefx a", "unknown flag: --prefx\n\nDid you mean this?\n\t--prefix\n"},
    {"get --nothing=1", "unknown flag: --nothing"},
};

Test(cli, answers_a_mistake_with_what_was_meant)
{
    for (size_t i = 0; i < ARRAY_LEN(refused); i++) {
        struct line l;
        char why[256];

        cr_expect_eq(read_line(refused[i].typed, &l, why, sizeof why), ERR_CONFIG, "%s", refused[i].typed);
        cr_expect_str_eq(why, refused[i].why, "%s: %s", refused[i].typed, why);
    }
}

Test(cli, takes_all_values_of_a_list)
{
    struct line l;
    char why[256];

    cr_assert_eq(read_line("--endpoints a get --endpoints=b,c --limit 1 x --limit 2 --endpoints=", &l, why, sizeof why),
                 OK, "%s", why);
    cr_expect_str_eq(line_text(&l, "endpoints"), "a,b,c");
    cr_expect_eq(line_int(&l, "limit"), 2);
}

Test(cli, a_mistake_in_the_environment_names_the_variable)
{
    struct line l;
    char why[256];

    setenv("TOOL_TIMEOUT", "5s", 1);
    cr_assert_eq(read_line("get a", &l, why, sizeof why), OK, "%s", why);
    cr_expect_eq(line_ms(&l, "timeout"), 5000);
    setenv("TOOL_TIMEOUT", "5", 1);
    cr_expect_eq(read_line("get a", &l, why, sizeof why), ERR_CONFIG);
    cr_expect_str_eq(why, "TOOL_TIMEOUT is \"5\": expected a duration such as 5s or 300ms");
    cr_expect_eq(read_line("get a --timeout 1s", &l, why, sizeof why), OK, "%s", why);
}

Test(cli, does_not_draw_into_files)
{
    setenv("TERM", "xterm", 1);
    cr_expect_not(terminal_draws(-1));
    cr_expect_not(terminal_has_colours(-1));
}

Test(cli, every_value_of_a_repeated_flag_is_kept_as_typed)
{
    struct line l;
    char why[256];
    const char **texts;

    cr_assert_eq(read_line("get --endpoints a,b --limit 1 --endpoints= k --endpoints=c", &l, why, sizeof why), OK);
    texts = line_texts(&l, "endpoints");
    cr_expect_str_eq(texts[0], "a,b");
    cr_expect_str_eq(texts[1], "");
    cr_expect_str_eq(texts[2], "c");
    cr_expect_null(texts[3]);
    cr_expect_null(*line_texts(&l, "timeout"));
}
