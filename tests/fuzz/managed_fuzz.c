/* What `orlopctl join` and a managed member receive: no request without the secret is accepted, and an accepted state
 * reads the same when it is written again. */
#include <stdlib.h>

#include "admin/managed/managed_dir.h"
#include "admin/managed/managed_message.h"

#define SECRET "00112233445566778899aabbccddeeff"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_enrollment(struct arena *a, struct bytes request)
{
    struct shared_state s = shared_new(a);
    struct enrollment e;

    join_token_add(&s, SECRET, 0, 10);
    e = join_token_judge(a, &s, request, 5);
    if (e.refusal == NULL &&
        (!managed_is_name(e.name) || text_after(text_sha256(a, BYTES_LIT(SECRET)), e.token_id) == NULL))
        abort();
    if (join_token_judge(a, &s, request, 10).refusal == NULL)
        abort();
}

static void check_state(struct arena *a, const char *text)
{
    struct shared_state once, twice, merged = shared_new(a);

    if (shared_decode(a, text, &once) != NULL)
        return;
    if (shared_decode(a, shared_encode(&once), &twice) != NULL || shared_merge(&twice, &once))
        abort();
    (void)settings_effective(a, &once, "a");
    shared_merge(&merged, &twice);
    shared_check(&merged);
    if (strcmp(shared_encode(&merged), shared_encode(&once)) != 0)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a = {0};
    const char *text = text_printf(&a, "%.*s", (int)size, size == 0 ? "" : (const char *)data);
    struct variables variables = {&a, NULL};
    struct join_token token;

    check_enrollment(&a, bytes_of(data, size));
    check_state(&a, text_printf(&a, "%ssha256 %s\n", text, text_sha256(&a, bytes_str(text))));
    if (join_token_decode(&a, text, &token) && strcmp(join_token_encode(&a, &token), text) != 0)
        abort();
    (void)managed_message_decode(&a, bytes_of(data, size), &(struct managed_message){0});
    (void)managed_members(&a, text);
    (void)variables_parse(text, &variables);
    arena_deinit(&a);
    return 0;
}
