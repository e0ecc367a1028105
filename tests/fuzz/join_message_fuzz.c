/* The messages of --auto-join: an accepted request reads the same when it is written again, and a joiner survives any
 * response. */
#include <stdlib.h>

#include "server/join/joiner.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_request(struct bytes input)
{
    struct arena arena = {0};
    struct buf once = {0}, twice = {0};
    struct join_request q;

    if (join_request_decode(&arena, input, &q)) {
        join_request_encode(&q, &once);
        if (once.len <= JOIN_MESSAGE_BYTES_MAX && !join_request_decode(&arena, buf_bytes(&once), &q))
            abort();
        join_request_encode(&q, &twice);
        if (!bytes_eq(buf_bytes(&once), buf_bytes(&twice)))
            abort();
    }
    buf_deinit(&once);
    buf_deinit(&twice);
    arena_deinit(&arena);
}

static void ask(void *ctx, const char *url, uint64_t ask_id, struct bytes body, uint64_t timeout_ms)
{
    (void)body, (void)timeout_ms;
    if (strcmp(url, "http://b:2380") == 0)
        *(uint64_t *)ctx = ask_id;
}

static void check_response(struct bytes input)
{
    static const char *const urls[] = {"http://a:2380", "http://b:2380"};
    static const struct initial_member members[] = {{"a", &urls[0], 1}, {"b", &urls[1], 1}};
    uint64_t ask_id = 0;
    struct joiner *j = joiner_new(&(struct joiner_options){.request = {.from = {.name = "a", .incarnation = 1},
                                                                       .urls = (char **)(uintptr_t)urls,
                                                                       .url_count = 1,
                                                                       .token = ""},
                                                           .initial = {members, ARRAY_LEN(members), "token", NULL},
                                                           .election_ms = 1000,
                                                           .transport = {ask, &ask_id}});

    for (uint64_t now_ms = 0; now_ms < 3000; now_ms += 1000) {
        joiner_timeout(j, now_ms);
        joiner_answered(j, now_ms, ask_id, 200, input);
    }
    joiner_dialled(j, 3000, input);
    joiner_free(j);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_request(bytes_of(data, size));
    check_response(bytes_of(data, size));
    return 0;
}
