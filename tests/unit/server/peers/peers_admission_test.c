/* The headers in which a process describes itself. */
#include <criterion/criterion.h>

#include "server/peers/peers_private.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/raft_story.h"

TestSuite(peers_admission, .fini = leak_check);

static const struct raft *own(void *ctx, struct admission_process *out)
{
    (void)out;
    return ctx;
}

static bool accept_head(struct http_reader *r)
{
    (void)r;
    return true;
}

static struct admission_voters voters_of(const char *header)
{
    static const struct http_reader_ops ops = {.head = accept_head};
    struct story *s = begin((struct raft_options){.conf = alone});
    struct peers p = {.o = {.on.own = own, .ctx = s->raft}};
    struct admission_process process;
    struct http_reader reader;
    struct buf request = {0};
    struct bytes rest;

    buf_printf(&request, "GET / HTTP/1.1\r\nX-Orlop-Run: 7\r\nX-Orlop-Log: 2 9 2 8 1\r\n%s\r\n\r\n", header);
    rest = bytes_of(request.data, request.len);
    http_reader_init(&reader, false, &ops, NULL);
    cr_assert_eq(http_reader_feed(&reader, &rest), HTTP_READ_COMPLETE);
    process = peers_process_of(&(struct peer){.p = &p}, &reader);
    cr_assert(process.run == 7 && process.last.index == 9, "%s", header);
    http_reader_deinit(&reader);
    buf_deinit(&request);
    end(s);
    return process.voters;
}

Test(peers_admission, the_longest_list_of_voters_is_read)
{
    const struct admission_voters voters = voters_of("X-Orlop-Voters: 1 2 3 4 5 6 7 8 9 a b c d e f 10");

    cr_assert_eq(voters.count, RAFT_VOTERS_MAX);
    for (uint32_t i = 0; i < voters.count; i++)
        cr_assert_eq(voters.ids[i], i + 1);
}

Test(peers_admission, a_missing_or_malformed_list_gives_no_voters)
{
    static const char *const headers[] = {
        "Host: peer",
        "X-Orlop-Voters:",
        "X-Orlop-Voters: 1 2 x",
        "X-Orlop-Voters: 1 2,3",
        "X-Orlop-Voters: 1 2  3",
        "X-Orlop-Voters: 1 2 10000000000000000",
        "X-Orlop-Voters: 1 2 3 4 5 6 7 8 9 a b c d e f 10 11",
    };

    for (size_t i = 0; i < ARRAY_LEN(headers); i++)
        cr_assert_eq(voters_of(headers[i]).count, 0u, "%s", headers[i]);
}
