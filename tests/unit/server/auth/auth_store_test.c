/* Users, roles and permissions: what a set of permissions covers, the result of each change, and the rows that it
 * stores. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/mem.h"
#include "base/prng.h"
#include "server/auth/auth_change.h"
#include "server/auth/auth_tokens.h"
#include "tests/unit/support/leak_check.h"

TestSuite(key_spans, .fini = leak_check);
TestSuite(auth_store, .fini = leak_check);
TestSuite(auth_tokens, .fini = leak_check);

#define B      BYTES_LIT
#define KEY(k) {B(k), {0}}

/* --- spans ------------------------------------------------------------------------------------------------------- */

struct range {
    struct bytes key, end;
};

static const struct {
    const char *name;
    struct range granted[4];
    struct range asked;
    bool want;
} covers[] = {
    {"the key itself", {KEY("a")}, KEY("a"), true},
    {"a longer key", {KEY("a")}, KEY("aa"), false},
    {"a key with a zero byte behind", {KEY("a")}, KEY("a\0"), false},
    {"a key as a range", {KEY("a")}, {B("a"), B("a\0")}, true},
    {"more than a key", {KEY("a")}, {B("a"), B("b")}, false},
    {"everything from a key", {KEY("a")}, {B("a"), B("\0")}, false},
    {"the first of a range", {{B("b"), B("d")}}, KEY("b"), true},
    {"the end of a range", {{B("b"), B("d")}}, KEY("d"), false},
    {"a whole range", {{B("b"), B("d")}}, {B("b"), B("d")}, true},
    {"a range and more", {{B("b"), B("d")}}, {B("b"), B("d\0")}, false},
    {"a range from before", {{B("b"), B("d")}}, {B("a"), B("c")}, false},
    {"two that touch", {{B("b"), B("c")}, {B("c"), B("d")}}, {B("b"), B("d")}, true},
    {"two with a key between them", {{B("b"), B("c")}, {B("c\0"), B("d")}}, {B("b"), B("d")}, false},
    {"and the key", {{B("b"), B("c")}, {B("c\0"), B("d")}, KEY("c")}, {B("b"), B("d")}, true},
    {"one inside another", {{B("b"), B("z")}, {B("c"), B("d")}}, {B("b"), B("y")}, true},
    {"from a key on", {{B("b"), B("\0")}}, {B("zz"), B("\0")}, true},
    {"from a key on, before it", {{B("b"), B("\0")}}, {B("a"), B("\0")}, false},
    {"from a key on, behind others", {{B("a"), B("b")}, {B("b"), B("\0")}}, {B("a"), B("\0")}, true},
    {"all keys", {{B("\0"), B("\0")}}, {B("\0"), B("\0")}, true},
    {"a wide range is not all keys", {{B("\0"), B("\xff\xff")}}, {B("\0"), B("\0")}, false},
    {"a range without keys, its key not granted", {KEY("b")}, {B("c"), B("a")}, false},
    {"a range without keys, its key granted", {KEY("b")}, {B("b"), B("a")}, true},
    {"one that was granted without keys", {{B("c"), B("a")}}, KEY("c"), false},
};

Test(key_spans, cover_what_is_granted_together)
{
    for (size_t i = 0; i < ARRAY_LEN(covers); i++) {
        struct key_span items[4];
        struct key_spans s = {.items = items};
        struct arena arena = {0};
        for (size_t k = 0; k < 4 && covers[i].granted[k].key.len > 0; k++)
            key_spans_add(&s, covers[i].granted[k].key, covers[i].granted[k].end, &arena);
        key_spans_join(&s);
        cr_expect_eq(key_spans_cover(&s, covers[i].asked.key, covers[i].asked.end), covers[i].want, "%s",
                     covers[i].name);
        arena_deinit(&arena);
    }
}

/* All range bounds are among these points, so a range is covered if every point inside it is. */
static const struct bytes points[] = {B("\0"), B("\0\0"), B("a"), B("a\0"), B("ab"), B("ab\0"),
                                      B("b"),  B("b\0"),  B("c"), B("c\0"), B("cc"), B("cc\0")};

static bool holds(const struct range *r, struct bytes key)
{
    if (r->end.len == 0)
        return bytes_eq(r->key, key);
    return bytes_cmp(r->key, key) <= 0 && (bytes_eq(r->end, B("\0")) || bytes_cmp(key, r->end) < 0);
}

static bool covered_by_points(const struct range *granted, size_t count, const struct range *asked)
{
    for (size_t p = 0; p < ARRAY_LEN(points); p++) {
        bool found = !holds(asked, points[p]);
        for (size_t i = 0; i < count && !found; i++)
            found = holds(&granted[i], points[p]);
        if (!found)
            return false;
    }
    return true;
}

static struct range random_range(struct prng *r)
{
    struct bytes key = points[2 * prng_below(r, ARRAY_LEN(points) / 2)];
    struct bytes end = prng_below(r, 3) == 0 ? (struct bytes){0} : points[prng_below(r, ARRAY_LEN(points))];

    if (end.len > 0 && !bytes_eq(end, B("\0")) && bytes_cmp(end, key) <= 0)
        end = B("\0");
    return (struct range){key, end};
}

Test(key_spans, agree_with_a_search_of_all_permissions)
{
    struct prng r;

    prng_init(&r, 7);
    for (int round = 0; round < 20000; round++) {
        struct range granted[6], asked = random_range(&r);
        struct key_span items[6];
        struct key_spans s = {.items = items};
        struct arena arena = {0};
        size_t count = prng_below(&r, 7);
        for (size_t i = 0; i < count; i++) {
            granted[i] = random_range(&r);
            key_spans_add(&s, granted[i].key, granted[i].end, &arena);
        }
        key_spans_join(&s);
        cr_assert_eq(key_spans_cover(&s, asked.key, asked.end), covered_by_points(granted, count, &asked), "round %d",
                     round);
        arena_deinit(&arena);
    }
}

/* --- changes ------------------------------------------------------------------------------------------------------- */

/* `call` leaves the next state in `next`. */
#define CHANGE(s, call)                                                                                                \
    ({                                                                                                                 \
        struct auth_state *next = NULL;                                                                                \
        enum status status_ = (call);                                                                                  \
        cr_assert_eq(next != NULL, status_ == STATUS_OK);                                                              \
        if (next != NULL) {                                                                                            \
            auth_state_unref(s);                                                                                       \
            s = next;                                                                                                  \
        }                                                                                                              \
        status_;                                                                                                       \
    })

static enum status add_user(struct auth_state **s, const char *name)
{
    Internalpb__AuthUserAdd q = INTERNALPB__AUTH_USER_ADD__INIT;

    q.name = pb_binary(bytes_str(name));
    q.hashed_password = pb_binary(bytes_str("aGFzaA=="));
    return CHANGE(*s, auth_change_user_add(*s, &q, &next));
}

static enum status delete_user(struct auth_state **s, const char *name)
{
    Internalpb__AuthNames q = INTERNALPB__AUTH_NAMES__INIT;

    q.name = pb_binary(bytes_str(name));
    return CHANGE(*s, auth_change_user_delete(*s, &q, &next));
}

static enum status change_password(struct auth_state **s, const char *name)
{
    Internalpb__AuthPasswordChange q = INTERNALPB__AUTH_PASSWORD_CHANGE__INIT;

    q.name = pb_binary(bytes_str(name));
    return CHANGE(*s, auth_change_password(*s, &q, &next));
}

static enum status grant_role(struct auth_state **s, const char *user, const char *role)
{
    Internalpb__AuthNames q = INTERNALPB__AUTH_NAMES__INIT;

    q.name = pb_binary(bytes_str(user));
    q.role = pb_binary(bytes_str(role));
    return CHANGE(*s, auth_change_user_grant_role(*s, &q, &next));
}

static enum status revoke_role(struct auth_state **s, const char *user, const char *role)
{
    Internalpb__AuthNames q = INTERNALPB__AUTH_NAMES__INIT;

    q.name = pb_binary(bytes_str(user));
    q.role = pb_binary(bytes_str(role));
    return CHANGE(*s, auth_change_user_revoke_role(*s, &q, &next));
}

static enum status add_role(struct auth_state **s, const char *name)
{
    Internalpb__AuthNames q = INTERNALPB__AUTH_NAMES__INIT;

    q.name = pb_binary(bytes_str(name));
    return CHANGE(*s, auth_change_role_add(*s, &q, &next));
}

static enum status delete_role(struct auth_state **s, const char *name)
{
    Internalpb__AuthNames q = INTERNALPB__AUTH_NAMES__INIT;

    q.name = pb_binary(bytes_str(name));
    return CHANGE(*s, auth_change_role_delete(*s, &q, &next));
}

static enum status permit(struct auth_state **s, const char *role, Authpb__Permission__Type type, struct bytes key,
                          struct bytes end)
{
    Internalpb__AuthPermissionGrant q = INTERNALPB__AUTH_PERMISSION_GRANT__INIT;
    Authpb__Permission p = AUTHPB__PERMISSION__INIT;

    p.permtype = type;
    p.key = pb_binary(key);
    p.range_end = pb_binary(end);
    q.role = pb_binary(bytes_str(role));
    q.perm = &p;
    return CHANGE(*s, auth_change_role_grant_permission(*s, &q, &next));
}

static enum status withdraw(struct auth_state **s, const char *role, struct bytes key, struct bytes end)
{
    Internalpb__AuthPermissionRevoke q = INTERNALPB__AUTH_PERMISSION_REVOKE__INIT;

    q.role = pb_binary(bytes_str(role));
    q.key = pb_binary(key);
    q.range_end = pb_binary(end);
    return CHANGE(*s, auth_change_role_revoke_permission(*s, &q, &next));
}

static bool may(const struct auth_state *s, const char *user, enum auth_right right, struct bytes key)
{
    return auth_user_may(auth_state_user(s, bytes_str(user)), right, key, (struct bytes){0});
}

Test(auth_store, rights_follow_roles_and_their_permissions)
{
    struct auth_state *s = auth_state_new();

    add_user(&s, "u");
    add_role(&s, "r");
    cr_expect_eq(permit(&s, "r", AUTHPB__PERMISSION__TYPE__READ, B("a"), B("c")), STATUS_OK);
    cr_expect_not(may(s, "u", AUTH_READ, B("b")));
    grant_role(&s, "u", "r");
    cr_expect(may(s, "u", AUTH_READ, B("b")));
    cr_expect_not(may(s, "u", AUTH_WRITE, B("b")));
    permit(&s, "r", AUTHPB__PERMISSION__TYPE__WRITE, B("a"), B("c")); /* replaces the other one */
    cr_expect_not(may(s, "u", AUTH_READ, B("b")));
    cr_expect(may(s, "u", AUTH_WRITE, B("b")));
    permit(&s, "r", AUTHPB__PERMISSION__TYPE__READWRITE, B("x"), (struct bytes){0});
    cr_expect(may(s, "u", AUTH_READ, B("x")) && may(s, "u", AUTH_WRITE, B("x")));
    cr_expect_eq(withdraw(&s, "r", B("a"), B("c")), STATUS_OK);
    cr_expect_not(may(s, "u", AUTH_WRITE, B("b")));
    delete_role(&s, "r");
    cr_expect_not(may(s, "u", AUTH_READ, B("x")));
    grant_role(&s, "u", "root"); /* the role need not exist */
    cr_expect(may(s, "u", AUTH_WRITE, B("anything")));
    auth_state_unref(s);
}

Test(auth_store, changes_are_refused_as_etcd_does)
{
    struct auth_state *s = auth_state_new();

    cr_expect_eq(CHANGE(s, auth_change_enable(s, &next)), STATUS_AUTH_ROOT_USER_MISSING);
    cr_expect_eq(add_user(&s, "root"), STATUS_OK);
    cr_expect_eq(CHANGE(s, auth_change_enable(s, &next)), STATUS_AUTH_ROOT_ROLE_MISSING);
    cr_expect_eq(grant_role(&s, "root", "root"), STATUS_OK);
    cr_expect_eq(s->revision, 3);
    cr_expect_eq(CHANGE(s, auth_change_enable(s, &next)), STATUS_OK);
    cr_expect_eq(s->revision, 3, "turning it on is not counted");
    cr_expect_eq(delete_user(&s, "root"), STATUS_AUTH_BAD_MANAGEMENT);
    cr_expect_eq(delete_role(&s, "root"), STATUS_AUTH_BAD_MANAGEMENT);
    cr_expect_eq(revoke_role(&s, "root", "root"), STATUS_AUTH_BAD_MANAGEMENT);
    cr_expect_eq(add_user(&s, ""), STATUS_AUTH_USER_EMPTY);
    cr_expect_eq(add_user(&s, "root"), STATUS_AUTH_USER_EXISTS);
    cr_expect_eq(add_role(&s, ""), STATUS_AUTH_ROLE_EMPTY);
    cr_expect_eq(delete_user(&s, "x"), STATUS_AUTH_USER_NOT_FOUND);
    cr_expect_eq(change_password(&s, "x"), STATUS_AUTH_USER_NOT_FOUND);
    cr_expect_eq(grant_role(&s, "x", "y"), STATUS_AUTH_USER_NOT_FOUND);
    cr_expect_eq(grant_role(&s, "root", "y"), STATUS_AUTH_ROLE_NOT_FOUND);
    cr_expect_eq(revoke_role(&s, "root", "y"), STATUS_AUTH_ROLE_NOT_GRANTED);
    cr_expect_eq(delete_role(&s, "y"), STATUS_AUTH_ROLE_NOT_FOUND);
    cr_expect_eq(permit(&s, "y", 0, B("a"), B("a")), STATUS_AUTH_BAD_MANAGEMENT);
    cr_expect_eq(permit(&s, "y", 0, B("a"), B("b")), STATUS_AUTH_ROLE_NOT_FOUND);
    add_role(&s, "y");
    cr_expect_eq(add_role(&s, "y"), STATUS_AUTH_ROLE_EXISTS);
    cr_expect_eq(withdraw(&s, "y", B("a"), B("b")), STATUS_AUTH_PERMISSION_NOT_GRANTED);
    cr_expect_eq(s->revision, 4, "refusals are not counted");
    cr_expect_eq(CHANGE(s, auth_change_disable(s, &next)), STATUS_OK);
    cr_expect_eq(s->revision, 5);
    cr_expect_eq(CHANGE(s, auth_change_disable(s, &next)), STATUS_OK);
    cr_expect_eq(s->revision, 5);
    auth_state_unref(s);
}

/* --- rows ---------------------------------------------------------------------------------------------------------- */

struct table { /* the rows after all changes, in key order */
    struct {
        struct buf key, value;
    } rows[64];
    size_t count;
};

static size_t row_place(const struct table *t, struct bytes key)
{
    size_t i = 0;

    while (i < t->count && bytes_cmp(buf_bytes(&t->rows[i].key), key) < 0)
        i++;
    return i;
}

static void remove_row(void *ctx, struct bytes key)
{
    struct table *t = ctx;
    size_t at = row_place(t, key);

    cr_assert(at < t->count && bytes_eq(buf_bytes(&t->rows[at].key), key));
    buf_deinit(&t->rows[at].key);
    buf_deinit(&t->rows[at].value);
    memmove(t->rows + at, t->rows + at + 1, (--t->count - at) * sizeof t->rows[0]);
}

static void put_row(void *ctx, struct bytes key, struct bytes value)
{
    struct table *t = ctx;
    size_t at = row_place(t, key);

    if (at < t->count && bytes_eq(buf_bytes(&t->rows[at].key), key))
        remove_row(t, key);
    memmove(t->rows + at + 1, t->rows + at, (t->count++ - at) * sizeof t->rows[0]);
    memset(&t->rows[at], 0, sizeof t->rows[at]);
    buf_append_bytes(&t->rows[at].key, key);
    buf_append_bytes(&t->rows[at].value, value);
}

static void expect_no_row(void *ctx, struct bytes key, struct bytes value)
{
    (void)ctx, (void)value;
    cr_expect_fail("%.*s differs", (int)key.len, (const char *)key.data);
}

static void expect_no_key(void *ctx, struct bytes key)
{
    expect_no_row(ctx, key, (struct bytes){0});
}

static void change_at_random(struct auth_state **s, struct prng *r)
{
    static const char *const names[] = {"a", "b", "c", "root"};
    const char *user = names[prng_below(r, 4)], *role = names[prng_below(r, 4)];
    struct range range = random_range(r);

    switch (prng_below(r, 10)) {
    case 0:
        add_user(s, user);
        break;
    case 1:
        delete_user(s, user);
        break;
    case 2:
        change_password(s, user);
        break;
    case 3:
        grant_role(s, user, role);
        break;
    case 4:
        revoke_role(s, user, role);
        break;
    case 5:
        add_role(s, role);
        break;
    case 6:
        delete_role(s, role);
        break;
    case 7:
        permit(s, role, prng_below(r, 3), range.key, range.end);
        break;
    case 8:
        withdraw(s, role, range.key, range.end);
        break;
    default:
        (void)(prng_below(r, 2) == 0 ? CHANGE(*s, auth_change_enable(*s, &next))
                                     : CHANGE(*s, auth_change_disable(*s, &next)));
    }
}

Test(auth_store, rows_give_back_the_state)
{
    struct auth_state *s = auth_state_new();
    struct table t = {.count = 0};
    struct prng r;

    prng_init(&r, 11);
    for (int round = 0; round < 3000; round++) {
        struct auth_state *before = auth_state_ref(s), *loaded = auth_state_new();
        auth_state_diff(before, (change_at_random(&s, &r), s), &(struct auth_rows){put_row, remove_row, &t});
        auth_state_unref(before);
        for (size_t i = 0; i < t.count; i++)
            cr_assert_eq(auth_state_load(loaded, buf_bytes(&t.rows[i].key), buf_bytes(&t.rows[i].value)), OK);
        auth_state_diff(s, loaded, &(struct auth_rows){expect_no_row, expect_no_key, NULL});
        for (size_t i = 0; i < s->users.count; i++)
            for (size_t p = 0; p < ARRAY_LEN(points); p++) {
                struct bytes name = s->users.items[i]->name;
                cr_assert_eq(auth_user_may(auth_state_user(s, name), AUTH_READ, points[p], (struct bytes){0}),
                             auth_user_may(auth_state_user(loaded, name), AUTH_READ, points[p], (struct bytes){0}));
            }
        auth_state_unref(loaded);
    }
    while (t.count > 0)
        remove_row(&t, buf_bytes(&t.rows[0].key));
    auth_state_unref(s);
}

Test(auth_store, damaged_rows_are_noticed)
{
    static const struct {
        const char *name;
        struct bytes key, value;
    } rows[] = {
        {"a revision of three bytes", B("auth/authRevision"), B("abc")},
        {"a user under another name", B("authUsers/a"), B("\x0a\1b")},
        {"a role that is none", B("authRoles/a"), B("\xff")},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct auth_state *s = auth_state_new();
        cr_expect_eq(auth_state_load(s, rows[i].key, rows[i].value), ERR_CORRUPT, "%s", rows[i].name);
        auth_state_unref(s);
    }
}

/* --- tokens ---------------------------------------------------------------------------------------------------------- */

static bool knows(struct auth_tokens *t, const char *token, const struct auth_state *s, uint64_t now_ms)
{
    return auth_tokens_find(t, bytes_str(token), s, now_ms).len > 0;
}

Test(auth_tokens, live_as_long_as_they_are_used)
{
    struct auth_state *s = auth_state_new();
    struct auth_tokens t;

    add_user(&s, "u");
    auth_tokens_init(&t, 1000);
    auth_tokens_add(&t, "abc", 7, "u", s->revision, 0);
    cr_expect(knows(&t, "abc.7", s, 900));
    cr_expect(knows(&t, "abc.7", s, 1800));
    cr_expect_not(knows(&t, "abc.7", s, 2800));
    auth_tokens_deinit(&t);
    auth_state_unref(s);
}

Test(auth_tokens, that_are_remembered_end_in_time_and_go_with_a_new_generation)
{
    struct auth_state *s = auth_state_new();
    struct auth_token *token;
    struct auth_tokens t;
    uint64_t generation;

    add_user(&s, "u");
    auth_tokens_init(&t, 1000);
    auth_tokens_add(&t, "abc", 7, "u", s->revision, 0);
    token = auth_tokens_get(&t, BYTES_LIT("abc.7"), s, 0);
    cr_assert_not_null(token);
    generation = t.generation;
    cr_expect(auth_tokens_use(&t, token, 900));
    cr_expect(auth_tokens_use(&t, token, 1800));
    cr_expect_not(auth_tokens_use(&t, token, 2800));
    cr_expect_eq(t.generation, generation);
    cr_expect_not(knows(&t, "abc.7", s, 2800));
    cr_expect_neq(t.generation, generation);
    auth_tokens_deinit(&t);
    auth_state_unref(s);
}

Test(auth_tokens, are_compared_to_the_letter)
{
    static const char *const wrong[] = {
        "",       ".",      ".7",     "abc.",   "abc",   "abd.7", "ab.7",
        "abcd.7", "abc.07", "abc.+7", "abc.7 ", "abc.8", "abc.0", "abc.77777777777777777777"};
    struct auth_state *s = auth_state_new();
    struct auth_tokens t;

    add_user(&s, "u");
    auth_tokens_init(&t, 1000);
    auth_tokens_add(&t, "abc", 7, "u", s->revision, 0);
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        cr_expect_not(knows(&t, wrong[i], s, 1), "%s", wrong[i]);
    cr_expect(knows(&t, "abc.7", s, 1));
    auth_tokens_deinit(&t);
    auth_state_unref(s);
}

Test(auth_tokens, outlive_what_does_not_concern_them)
{
    struct auth_state *s = auth_state_new();
    struct auth_tokens t;

    add_user(&s, "u");
    add_user(&s, "root");
    grant_role(&s, "root", "root");
    auth_tokens_init(&t, 1000);
    auth_tokens_add(&t, "abc", 7, "u", s->revision, 0);
    cr_expect(knows(&t, "abc.7", s, 1));
    change_password(&s, "root");
    cr_expect(knows(&t, "abc.7", s, 1), "another's password");
    grant_role(&s, "u", "root");
    cr_expect(knows(&t, "abc.7", s, 1), "more rights");
    (void)CHANGE(s, auth_change_enable(s, &next));
    cr_expect(knows(&t, "abc.7", s, 1));
    change_password(&s, "u");
    cr_expect_not(knows(&t, "abc.7", s, 1));
    auth_tokens_deinit(&t);
    auth_state_unref(s);
}

Test(auth_tokens, end_with_the_password_the_user_and_authentication)
{
    for (int way = 0; way < 4; way++) {
        struct auth_state *s = auth_state_new();
        struct auth_tokens t;

        add_user(&s, "root");
        add_user(&s, "u");
        grant_role(&s, "root", "root");
        (void)CHANGE(s, auth_change_enable(s, &next));
        auth_tokens_init(&t, 1000);
        auth_tokens_add(&t, "abc", 7, "u", s->revision, 0);
        cr_expect(knows(&t, "abc.7", s, 1), "way %d", way);
        if (way == 0)
            change_password(&s, "u");
        if (way == 1)
            delete_user(&s, "u");
        if (way == 2) {
            delete_user(&s, "u");
            add_user(&s, "u");
        }
        if (way == 3) {
            (void)CHANGE(s, auth_change_disable(s, &next));
            (void)CHANGE(s, auth_change_enable(s, &next));
        }
        cr_expect_not(knows(&t, "abc.7", s, 1), "way %d", way);
        auth_tokens_add(&t, "abc", 8, "u", s->revision, 0);
        cr_expect_eq(knows(&t, "abc.8", s, 1), way != 1, "way %d", way);
        auth_tokens_deinit(&t);
        auth_state_unref(s);
    }
}
