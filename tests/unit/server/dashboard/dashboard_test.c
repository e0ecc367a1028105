/* The dashboard's list of slow calls. */
#include <criterion/criterion.h>

#include "base/err.h"
#include "server/dashboard/slow_calls.h"
#include "tests/unit/support/leak_check.h"

TestSuite(dashboard, .fini = leak_check);

static const struct slow_calls_viewer everything = {.sees_all = true};

static void expect_text(struct buf *out, const char *wanted)
{
    cr_expect(bytes_eq(buf_bytes(out), bytes_str(wanted)), "%.*s", (int)out->len, out->data);
    buf_deinit(out);
}

Test(dashboard, the_newest_slow_calls_come_first)
{
    static const struct grpc_method put = {.service = "etcdserverpb.KV", .name = "Put"};
    struct slow_calls *s = slow_calls_new();
    struct buf out = {0};
    size_t count = 0;

    slow_calls_json(s, &everything, &out);
    expect_text(&out, "[]");
    for (uint64_t i = 0; i < 120; i++)
        slow_calls_note(
            s, &(struct grpc_slow_call){.method = &put, .took_ns = i * 1000000, .request_bytes = 7, .remote = ""},
            (struct bytes){0}, false);
    slow_calls_json(s, &everything, &out);
    buf_append_byte(&out, 0);
    for (const char *at = (const char *)out.data; (at = strstr(at, "\"method\":\"Put\",\"ms\":")) != NULL; at++)
        count++;
    cr_expect(count == 50 &&
              strstr((const char *)out.data, "\"ms\":119,\"bytes\":7}") < strstr((const char *)out.data, "\"ms\":70"));
    buf_deinit(&out);
    slow_calls_free(s);
}

Test(dashboard, a_slow_client_on_a_unix_socket_is_shown_as_such)
{
    static const struct grpc_method put = {.service = "etcdserverpb.KV", .name = "Put"};
    struct slow_calls *s = slow_calls_new();
    struct buf out = {0};

    slow_calls_note(s, &(struct grpc_slow_call){.method = &put, .remote = "@"}, (struct bytes){0}, false);
    slow_calls_json(s, &(struct slow_calls_viewer){.sees_all = true}, &out);
    buf_append_byte(&out, 0);
    cr_expect(strstr((const char *)out.data, "\"client\":\"Unix socket\"") != NULL);
    buf_deinit(&out);
    slow_calls_free(s);
}
