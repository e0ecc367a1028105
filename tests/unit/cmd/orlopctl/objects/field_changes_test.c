/* A difference means one thing: two different results of one object never have the same changes. */
#include "cmd/orlopctl/objects/field_changes.h"

#include <criterion/criterion.h>

#include "base/encoding/text.h"
#include "base/err.h"
#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

enum { OBJECTS = 1500, RESULTS = 40, DEPTH = 3, PARTS_MAX = 3 };

TestSuite(field_changes, .fini = leak_check);

/* Few values, so that results meet often. Many look like another value, or like a word of the output. Two of the long one
 * are more than an object or array may show, but it is never cut itself. */
#define LONG                                                                                                           \
    "a long text, of which two make their parent too long to be shown whole, so that its parts are listed one by one"
static const char *const strings[] = {"a",    "b",      "",        "1",   "true",  "{}",         "[]", "{…}", "a\nb",
                                      "b\na", "a\n\nb", "a\nb\na", "a\n", "\"a\"", FIELD_ABSENT, LONG, LONG};
static const char *const literals[] = {"1", "true", "null"};
static const char *const members[] = {"0", "a", "a.b", "name", "type"};
static const char *const element_names[] = {"0", "1", "x", "y", "z"};

struct maker {
    struct prng prng;
    struct arena arena;
};

#define PICK(m, texts) bytes_str(texts[prng_below(&(m)->prng, ARRAY_LEN(texts))])

static bool one_in(struct maker *m, uint64_t count)
{
    return prng_below(&m->prng, count) == 0;
}

static struct tree *random_value(struct maker *m, int depth);

static struct tree *random_element(struct maker *m, const struct tree *array, int depth)
{
    struct tree *t;

    if (array->merge_key == NULL)
        return random_value(m, depth);
    t = tree_new(&m->arena, TREE_OBJECT, (struct bytes){0});
    if (one_in(m, 2))
        tree_add(t, BYTES_LIT("a"), random_value(m, depth - 1));
    tree_add(t, bytes_str(array->merge_key), tree_new(&m->arena, TREE_STRING, PICK(m, element_names)));
    return t;
}

/* Members are always in the order of their names, so equal values have equal JSON. */
static struct tree *random_value(struct maker *m, int depth)
{
    const enum tree_kind kinds[] = {TREE_STRING, TREE_LITERAL, TREE_OBJECT, TREE_ARRAY, TREE_OBJECT, TREE_ARRAY};
    struct tree *t =
        tree_new(&m->arena, kinds[prng_below(&m->prng, depth > 0 ? ARRAY_LEN(kinds) : 2)], (struct bytes){0});

    if (t->kind == TREE_STRING || t->kind == TREE_LITERAL)
        t->text = t->kind == TREE_STRING ? PICK(m, strings) : PICK(m, literals);
    for (size_t i = 0; t->kind == TREE_OBJECT && i < ARRAY_LEN(members); i++)
        if (one_in(m, 3))
            tree_add(t, bytes_str(members[i]), random_value(m, depth - 1));
    if (t->kind == TREE_ARRAY && one_in(m, 2))
        t->merge_key = "name";
    for (size_t left = t->kind == TREE_ARRAY ? prng_below(&m->prng, PARTS_MAX + 1) : 0; left > 0; left--)
        tree_add(t, (struct bytes){0}, random_element(m, t, depth - 1));
    return t;
}

static struct tree *edited(struct maker *m, const struct tree *t, uint64_t rarity);

static void edit_members(struct maker *m, const struct tree *object, uint64_t rarity, struct tree *copy)
{
    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        const struct tree *member = tree_get(object, members[i]);

        if (member != NULL && !one_in(m, rarity))
            tree_add(copy, member->name, edited(m, member, rarity));
        else if (member == NULL && one_in(m, 4 * rarity))
            tree_add(copy, bytes_str(members[i]), random_value(m, 1));
    }
}

static void edit_elements(struct maker *m, const struct tree *array, uint64_t rarity, struct tree *copy)
{
    const struct tree *moved = NULL;

    for (const struct tree *element = array->first;; element = element->next) {
        while (one_in(m, rarity))
            tree_add(copy, (struct bytes){0}, random_element(m, array, 1));
        if (element == NULL)
            break;
        if (one_in(m, rarity))
            moved = one_in(m, 2) ? element : moved;
        else
            tree_add(copy, (struct bytes){0}, edited(m, element, rarity));
    }
    if (moved != NULL)
        tree_add(copy, (struct bytes){0}, edited(m, moved, rarity));
}

/* A copy, in which about one node in `rarity` is replaced, removed, moved or new. */
static struct tree *edited(struct maker *m, const struct tree *t, uint64_t rarity)
{
    struct tree *copy = tree_new(&m->arena, t->kind, t->text);

    copy->merge_key = t->merge_key;
    if (one_in(m, 2 * rarity))
        return random_value(m, one_in(m, 2));
    if (t->kind == TREE_OBJECT)
        edit_members(m, t, rarity, copy);
    if (t->kind == TREE_ARRAY)
        edit_elements(m, t, rarity, copy);
    return copy;
}

static void append_line(void *out, const struct field_change *c)
{
    buf_printf(out, "%.*s: %.*s -> %.*s\n", (int)c->path.len, (const char *)c->path.data, (int)c->before.len,
               (const char *)c->before.data, (int)c->after.len, (const char *)c->after.data);
}

struct result {
    const char *json, *changes;
};

static struct result result_of(struct arena *arena, const struct tree *before, const struct tree *after)
{
    struct buf json = {0}, changes = {0};

    tree_write(&json, after);
    field_changes_list(before, after, SIZE_MAX, append_line, &changes);
    return (struct result){arena_take_text(arena, &json), arena_take_text(arena, &changes)};
}

/* The first result is the object itself, so no other may be without a change. */
Test(field_changes, different_results_have_different_changes)
{
    struct maker m = {0};

    prng_init(&m.prng, 1);
    for (size_t round = 0; round < OBJECTS; round++) {
        const struct tree *before = random_value(&m, DEPTH);
        struct result results[RESULTS] = {result_of(&m.arena, before, before)};

        cr_assert_str_eq(results[0].changes, "");
        for (size_t i = 1; i < RESULTS; i++) {
            results[i] = result_of(&m.arena, before, edited(&m, before, 3 + round % 12));
            for (size_t k = 0; k < i; k++)
                if ((strcmp(results[i].changes, results[k].changes) == 0) !=
                    (strcmp(results[i].json, results[k].json) == 0))
                    cr_assert_fail("%s becomes %s by\n%sand %s by\n%s", results[0].json, results[i].json,
                                   results[i].changes, results[k].json, results[k].changes);
        }
        arena_reset(&m.arena);
    }
    arena_deinit(&m.arena);
}

Test(field_changes, the_limit_counts_fields_and_not_their_lines)
{
    struct arena arena = {0};
    struct buf changes = {0};
    const struct tree *before = tree_parse(&arena, BYTES_LIT("{\"a\":\"1\\n2\\n3\",\"b\":1,\"c\":1}"), 1);
    const struct tree *after = tree_parse(&arena, BYTES_LIT("{\"a\":\"4\\n5\\n6\",\"b\":2,\"c\":2}"), 1);

    cr_assert_eq(field_changes_list(before, after, 2, append_line, &changes), 3);
    cr_assert_str_eq(arena_take_text(&arena, &changes),
                     "a line 1: 1 -> 4\na line 2: 2 -> 5\na line 3: 3 -> 6\nb: 1 -> 2\n");
    arena_deinit(&arena);
}
