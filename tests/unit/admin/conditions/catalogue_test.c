/* Every condition, for every kind of installation. */
#include <criterion/criterion.h>
#include <ctype.h>

#include "admin/conditions/catalogue.h"
#include "base/encoding/text.h"
#include "base/err.h"
#include "tests/unit/support/leak_check.h"

TestSuite(catalogue, .fini = leak_check);

enum { TEXT_WORDS_MAX = 40, STEP_WORDS_MAX = 55 };

#define EACH_ID(id)     for (enum condition_id id = CONDITION_NONE + 1; id < CONDITION_COUNT; id++)
#define EACH_KIND(kind) for (enum installation_kind kind = 0; kind <= INSTALLED_ETCD; kind++)

static const struct condition_facts all_facts = {
#define X(name) .name = "x",
    CONDITION_FACTS(X)
#undef X
};

/* A command counts as one. */
static size_t words(const char *text)
{
    size_t count = 1;

    for (bool in_command = false; *text != '\0'; text++) {
        in_command ^= *text == '`';
        count += *text == ' ' && !in_command;
    }
    return count;
}

static bool names_command_outside_backticks(const char *text)
{
    for (bool in_command = false; *text != '\0'; text++) {
        in_command ^= *text == '`';
        if (!in_command && (strncmp(text, "orlopctl ", 9) == 0 || strncmp(text, "orloputl ", 9) == 0 ||
                            strncmp(text, "systemctl ", 10) == 0 || strncmp(text, "kubectl ", 8) == 0))
            return true;
    }
    return false;
}

Test(catalogue, every_condition_has_a_short_sentence_and_a_step_for_every_installation)
{
    struct arena arena = {0};

    EACH_ID(id) {
        const struct condition c = {id, .facts = all_facts};
        const char *name = catalogue_entry(id)->name, *text = condition_text(&arena, &c);

        cr_expect_eq(catalogue_find(name), id);
        cr_expect_eq(strspn(condition_code(&c), "abcdefghijklmnopqrstuvwxyz3_"), strlen(condition_code(&c)), "%s",
                     name);
        cr_expect(*text != '\0' && words(text) <= TEXT_WORDS_MAX && strpbrk(text, "{}[]`") == NULL &&
                      text[strlen(text) - 1] != '.',
                  "%s: %s", name, text);
        EACH_KIND(kind) {
            const char *step = condition_step(&arena, &c, &(struct installation){kind, "place", "pod"});

            cr_expect((isupper(*step) || *step == '`' || strncmp(step, "etcd", 4) == 0) &&
                          step[strlen(step) - 1] == '.' && words(step) <= STEP_WORDS_MAX &&
                          strpbrk(step, "{}[]") == NULL && !names_command_outside_backticks(step),
                      "%s, %s: %s", name, installation_name(kind), step);
        }
    }
    arena_deinit(&arena);
}

/* The rows from HOST_LOST_SETTINGS on are raised only on a server of `init`. For a damaged member with peers, `init` has
 * no command of its own. */
Test(catalogue, no_installation_gets_the_commands_of_another)
{
    static const struct {
        enum installation_kind kind;
        const char *command;
    } foreign[] = {
        {INSTALLED_BY_INIT, "orlopctl member "},
        {INSTALLED_BY_INIT, "orloputl recover"},
        {INSTALLED_BY_INIT, "kubeadm"},
        {INSTALLED_BY_INIT, "kubectl -n"},
        {INSTALLED_BY_INIT, "--peer-urls"},
        {INSTALLED_BY_HAND, "kubectl -n"},
        {INSTALLED_BY_CHART, "`orlop"},
        {INSTALLED_BY_CHART, "member add"},
        {INSTALLED_BY_CHART, "`rm "},
        {INSTALLED_EMBEDDED, "kubeadm"},
        {INSTALLED_EMBEDDED, "kubectl -n"},
        {INSTALLED_EMBEDDED, "member add"},
    };
    static const char *const only_for_init[] = {"orlopctl join", "orlopctl leave",  "orlopctl token",
                                                "systemctl",     "--whole-cluster", "settings set --"};
    struct arena arena = {0};

    for (enum condition_id id = CONDITION_NONE + 1; id < CONDITION_HOST_LOST_SETTINGS; id++) {
        EACH_KIND(kind) {
            const char *step =
                condition_step(&arena, &(struct condition){.id = id}, &(struct installation){.kind = kind});
            /* A removed member returns only by `member add`, except after `init`. */
            const bool lets_in =
                (id == CONDITION_JOIN_BARRED || id == CONDITION_JOIN_REMOVED) && kind != INSTALLED_BY_INIT;

            for (size_t i = 0; i < ARRAY_LEN(foreign); i++)
                cr_expect(foreign[i].kind != kind || lets_in || strstr(step, foreign[i].command) == NULL, "%s, %s: %s",
                          catalogue_entry(id)->name, installation_name(kind), step);
            for (size_t i = 0; i < ARRAY_LEN(only_for_init); i++)
                cr_expect(kind == INSTALLED_BY_INIT || strstr(step, only_for_init[i]) == NULL, "%s, %s: %s",
                          catalogue_entry(id)->name, installation_name(kind), step);
        }
    }
    arena_deinit(&arena);
}

Test(catalogue, commands_are_complete_and_quoted)
{
    static const struct {
        struct condition c;
        struct installation where;
        const char *part;
    } rows[] = {
        {{CONDITION_MEMBER_DOWN, .facts = {.name = "m3", .id = "1f", .url = "http://h:2380"}},
         {.kind = INSTALLED_BY_HAND},
         "`orlopctl member remove 1f` and `orlopctl member add m3 --learner --peer-urls http://h:2380`"},
        {{CONDITION_MEMBER_DOWN, .facts.name = "a b; c"}, {.kind = INSTALLED_BY_INIT}, "`orlopctl leave 'a b; c'`"},
        {{.id = CONDITION_MEMBER_DOWN}, {.kind = INSTALLED_BY_INIT}, "`orlopctl leave NAME`"},
        {{CONDITION_MEMBER_DOWN, .facts.name = "-m"}, {.kind = INSTALLED_BY_INIT}, "--replace -m`"},
        {{CONDITION_LARGEST_PREFIX, .facts.path = "-logs/"},
         {INSTALLED_EMBEDDED, "/d", NULL},
         "`orlopctl du --depth 1 --endpoints /d -- -logs/`"},
        {{CONDITION_MEMBER_DOWN, .facts.name = "o-2"},
         {INSTALLED_BY_CHART, "ns", "o-0"},
         "`kubectl -n ns describe pod o-2`"},
        {{.id = CONDITION_QUORUM_LOST},
         {INSTALLED_BY_CHART, "ns", "o-0"},
         "`kubectl -n ns exec o-0 -- orlopctl recover`"},
        {{.id = CONDITION_QUOTA_HIGH},
         {INSTALLED_EMBEDDED, "/my data", NULL},
         "`orlopctl du --depth 2 --endpoints '/my data'`"},
        {{CONDITION_QUOTA_HIGH, .facts.count = "7"},
         {.kind = INSTALLED_BY_HAND},
         "set --quota-backend-bytes=7 in its flags"},
        {{CONDITION_QUOTA_HIGH, .facts.count = "7"},
         {.kind = INSTALLED_BY_INIT},
         "set ETCD_QUOTA_BACKEND_BYTES=7 in /etc/orlop/managed/member.env"},
        {{CONDITION_MEMBER_ERROR, .facts.name = "o-2"},
         {INSTALLED_BY_CHART, "ns", NULL},
         "Read `kubectl -n ns logs o-2`."},
        {{CONDITION_KEPT_DAMAGED, .facts.path = "/d/{log}[`]"}, {.kind = INSTALLED_BY_HAND}, "`rm -r '/d/{log}[`]'`"},
        {{CONDITION_ENDPOINT_DOWN, .step_from = CONDITION_NEEDS_LOGIN}, {.kind = INSTALLED_BY_HAND}, "--user root"},
    };
    struct arena arena = {0};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *step = condition_step(&arena, &rows[i].c, &rows[i].where);

        cr_expect(strstr(step, rows[i].part) != NULL, "row %zu: %s", i, step);
    }
    cr_expect_str_eq(condition_text(&arena, &(struct condition){.id = CONDITION_MEMBER_DOWN}), "unreachable");
    cr_expect_str_eq(condition_message(&arena, &(struct condition){CONDITION_MEMBER_ERROR, .facts.reason = "x"},
                                       &(struct installation){.kind = INSTALLED_ETCD}),
                     "reports an error: x. Read its log (`journalctl -u etcd` for a service)");
    arena_deinit(&arena);
}

/* --- the three rules of catalogue.h --- */

/* Every command that gives data up, by a part of it. tests/server/ctl/advised_commands.py lists all commands. */
static const char *const losing_commands[] = {
    "orlopctl del ",        /* keys */
    "orlopctl compaction ", /* their history */
    " delete ",             /* kubectl's: objects, or a member's volume */
    "rm -r ",               /* kept data */
    "orlopctl leave ",      /* a member's copy */
    "orlopctl member remove ",
    " --replace ",
    " restore ", /* the writes after the restored point */
    "orlopctl init --recover",
    "orlopctl init --without",
    " --yes", /* of a recovery, which otherwise only shows its plan */
    " --ignore-backup",
};

/* No other step exists for these. */
static const enum condition_id must_lose[] = {
    CONDITION_ALARM_CORRUPT, /* its data is wrong, and a quorum has the right data */
    CONDITION_HOST_IS_COPY,  /* the original has the data */
    CONDITION_HOST_IS_SOLE_COPY,
    CONDITION_MEMBER_COPIED,
};

static const char *step_of(struct arena *arena, enum condition_id id, enum installation_kind kind)
{
    return condition_step(arena, &(struct condition){id, .facts = all_facts}, &(struct installation){kind, "x", "x"});
}

/* Takes the first sentence of *text. NULL: none is left. */
static char *next_sentence(struct arena *arena, const char **text)
{
    const char *start = *text, *at = start;

    for (bool in_command = false; *at != '\0' && (in_command || strncmp(at, ". ", 2) != 0); at++)
        in_command ^= *at == '`';
    *text = *at == '\0' ? at : at + 2;
    return at == start ? NULL : text_printf(arena, "%.*s", (int)(at - start), start);
}

/* Its commands, or else its other words. */
static const char *part_of(struct arena *arena, const char *text, bool commands)
{
    char *part = text_printf(arena, "%s", text);
    bool in_command = false;

    for (char *at = part; *at != '\0'; at++) {
        in_command ^= *at == '`';
        if (in_command != commands)
            *at = ' ';
    }
    return part;
}

static bool has_any(const char *text, const char *const *parts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strstr(text, parts[i]) != NULL)
            return true;
    return false;
}

static bool loses_data(struct arena *arena, const char *sentence)
{
    return has_any(part_of(arena, sentence, true), losing_commands, ARRAY_LEN(losing_commands));
}

Test(catalogue, a_command_that_loses_data_is_never_the_first_step_and_has_a_condition)
{
    static const char *const conditions[] = {"If ", " if ", "When ", "Unless ", "Otherwise", "Or ", "To ", "Without "};
    struct arena arena = {0};

    cr_assert(loses_data(&arena, "Run `orlopctl del --prefix x`") && !loses_data(&arena, "Then delete it"));
    EACH_ID(id) {
        bool is_exempt = false;

        for (size_t i = 0; i < ARRAY_LEN(must_lose); i++)
            is_exempt |= id == must_lose[i];
        EACH_KIND(kind) {
            const char *rest = step_of(&arena, id, kind), *sentence;

            for (size_t n = 0; !is_exempt && (sentence = next_sentence(&arena, &rest)) != NULL; n++)
                cr_expect(!loses_data(&arena, sentence) ||
                              (n > 0 && has_any(sentence, conditions, ARRAY_LEN(conditions))),
                          "%s, %s: %s", catalogue_entry(id)->name, installation_name(kind), sentence);
        }
    }
    arena_deinit(&arena);
}

Test(catalogue, keys_are_deleted_only_after_kubectl_has_failed_and_du_shows_resources)
{
    struct arena arena = {0};

    EACH_ID(id) {
        EACH_KIND(kind) {
            const char *step = step_of(&arena, id, kind), *del = strstr(step, "orlopctl del "),
                       *du = strstr(step, "orlopctl du ");

            cr_expect(del == NULL || (text_after(del, "orlopctl del --prefix /registry/events/ ") != NULL &&
                                      strstr(del, "which loses") != NULL && strstr(step, "kubectl") < del &&
                                      id == CONDITION_LARGEST_EVENTS_AT_ALARM),
                      "%s: %s", catalogue_entry(id)->name, step);
            cr_expect(strstr(step, "orlopctl du`") == NULL && (du == NULL || strstr(du, " --depth ") != NULL), "%s: %s",
                      catalogue_entry(id)->name, step);
        }
    }
    arena_deinit(&arena);
}

/* tests/docs/structure.py checks that the pages exist. */
Test(catalogue, every_problem_has_a_command_or_a_page_for_users)
{
    struct arena arena = {0};

    EACH_ID(id) {
        EACH_KIND(kind) {
            const char *step = step_of(&arena, id, kind);
            const bool leads_on = strchr(step, '`') != NULL || strstr(step, "docs/") != NULL;

            cr_expect((leads_on || catalogue_entry(id)->level == LEVEL_NOTE) && strstr(step, "manual") == NULL &&
                          strstr(step, "docs/internals/") == NULL,
                      "%s, %s: %s", catalogue_entry(id)->name, installation_name(kind), step);
        }
    }
    arena_deinit(&arena);
}

/* Outside its commands, a step may name only a flag of the command that has printed it. */
Test(catalogue, a_step_for_init_names_no_flag_of_the_member)
{
    static const char *const own[] = {"--endpoints", "this again", "this command"};
    struct arena arena = {0};

    EACH_ID(id) {
        const char *rest = step_of(&arena, id, INSTALLED_BY_INIT), *sentence;

        while ((sentence = next_sentence(&arena, &rest)) != NULL)
            cr_expect(strstr(part_of(&arena, sentence, false), "--") == NULL || has_any(sentence, own, ARRAY_LEN(own)),
                      "%s: %s", catalogue_entry(id)->name, sentence);
    }
    arena_deinit(&arena);
}

static size_t count_codes(const char *list)
{
    return list == NULL ? 0 : words(list);
}

Test(catalogue, causes_name_codes_that_exist_and_never_hide_each_other)
{
    EACH_ID(a) {
        const struct catalogue_entry *e = catalogue_entry(a);
        const struct condition cause = {a, .facts = all_facts};
        size_t named = 0;

        EACH_ID(b) {
            const struct condition effect = {b, .facts = all_facts};
            bool is_first_of_code = true;

            for (enum condition_id earlier = CONDITION_NONE + 1; earlier < b; earlier++)
                is_first_of_code &= strcmp(catalogue_entry(earlier)->code, condition_code(&effect)) != 0;
            named += is_first_of_code && !e->hides_cluster && !catalogue_entry(b)->follows_outage &&
                     condition_hides(&cause, &effect);
            cr_expect(!condition_hides(&cause, &effect) || !condition_hides(&effect, &cause), "%s and %s", e->name,
                      catalogue_entry(b)->name);
        }
        cr_expect(e->hides_cluster || named == count_codes(e->hides) + count_codes(e->hides_own), "%s", e->name);
    }
}
