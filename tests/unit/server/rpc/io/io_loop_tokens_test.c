/* Tokens cached on an I/O loop, together with the main loop's own. */
#include "server/rpc/io/io_loop_tokens.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

TestSuite(io_loop_tokens, .fini = leak_check);

enum { TTL_MS = 60000 };

static const struct bytes token = BYTES_LIT("abcdefghijklmnop.7");

struct sides {
    struct auth_state *users;
    struct auth_tokens member;
    struct io_loop_tokens io_loop;
    uint64_t now_ms;
};

static struct auth_state *users_with(const char *row)
{
    struct auth_state *s = auth_state_new();

    cr_assert_eq(auth_state_load(s, bytes_str(row), BYTES_LIT("\x0a\x01u")), OK);
    return s;
}

static void setup(struct sides *s, uint64_t ttl_ms)
{
    *s = (struct sides){.users = users_with("authUsers/u"), .now_ms = 1};
    auth_tokens_init(&s->member, ttl_ms);
    io_loop_tokens_init(&s->io_loop, ttl_ms);
    auth_tokens_add(&s->member, "abcdefghijklmnop", 7, "u", s->users->revision, s->now_ms);
}

static void teardown(struct sides *s)
{
    auth_tokens_deinit(&s->member);
    io_loop_tokens_deinit(&s->io_loop);
    auth_state_unref(s->users);
}

static bool member_knows(struct sides *s)
{
    return auth_tokens_find(&s->member, token, s->users, s->now_ms).len > 0;
}

/* As in a call: an unknown token is looked up on the main loop. */
static bool io_loop_knows(struct sides *s)
{
    struct bytes user = io_loop_tokens_find(&s->io_loop, token, s->users, s->now_ms);

    if (user.len > 0) {
        cr_expect(bytes_eq(user, BYTES_LIT("u")));
        return true;
    }
    user = auth_tokens_find(&s->member, token, s->users, s->now_ms);
    if (user.len > 0)
        io_loop_tokens_learn(&s->io_loop, token, user, s->users->revision, s->users, s->now_ms);
    return user.len > 0;
}

static void pass(struct sides *s, uint64_t ms)
{
    struct buf used;

    for (; ms > 0; ms--) {
        struct bytes rest, one;

        s->now_ms++;
        used = io_loop_tokens_take_used(&s->io_loop, s->now_ms);
        rest = buf_bytes(&used);
        while (io_loop_tokens_next(&rest, &one))
            (void)auth_tokens_find(&s->member, one, s->users, s->now_ms);
        buf_deinit(&used);
    }
}

Test(io_loop_tokens, live_for_their_time_after_the_last_use_wherever_that_was)
{
    struct sides s;
    struct prng random;

    prng_init(&random, 1);
    for (int round = 0; round < 30; round++) {
        uint64_t last_ms;

        setup(&s, TTL_MS);
        last_ms = s.now_ms;
        for (bool good = true; good;) {
            pass(&s, prng_below(&random, TTL_MS * 5 / 4));
            good = prng_below(&random, 3) > 0 ? io_loop_knows(&s) : member_knows(&s);
            if (s.now_ms < last_ms + TTL_MS)
                cr_assert(good, "round %d: over after %lu ms", round, (unsigned long)(s.now_ms - last_ms));
            if (s.now_ms >= last_ms + TTL_MS + IO_LOOP_TOKEN_REPORT_MS)
                cr_assert_not(good, "round %d: good after %lu ms", round, (unsigned long)(s.now_ms - last_ms));
            last_ms = s.now_ms;
        }
        teardown(&s);
    }
}

Test(io_loop_tokens, end_with_their_user_without_a_word_of_the_member)
{
    struct sides s;

    setup(&s, TTL_MS);
    cr_expect(io_loop_knows(&s));
    cr_expect_gt(io_loop_tokens_find(&s.io_loop, token, s.users, s.now_ms).len, 0);
    auth_state_unref(s.users);
    s.users = auth_state_new();
    s.users->revision = 2;
    cr_expect_eq(io_loop_tokens_find(&s.io_loop, token, s.users, s.now_ms).len, 0);
    teardown(&s);
}

/* A cached caller relies on the tokens' generation, and uses its token without reporting that. */
Test(io_loop_tokens, are_asked_for_again_when_their_use_was_told)
{
    struct sides s;
    uint64_t generation;

    setup(&s, TTL_MS);
    cr_expect(io_loop_knows(&s));
    cr_expect(io_loop_knows(&s));
    generation = s.io_loop.known.generation;
    pass(&s, IO_LOOP_TOKEN_REPORT_MS);
    cr_expect_neq(s.io_loop.known.generation, generation);
    teardown(&s);
}

Test(io_loop_tokens, that_live_shortly_are_the_members_alone)
{
    struct sides s;

    setup(&s, IO_LOOP_TOKEN_TTL_MIN_MS - 1);
    for (int i = 0; i < 3; i++) {
        cr_expect(io_loop_knows(&s));
        cr_expect_eq(io_loop_tokens_find(&s.io_loop, token, s.users, s.now_ms).len, 0);
    }
    teardown(&s);
}
