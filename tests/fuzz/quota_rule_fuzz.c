/* The name of a role, and after a line feed a key: an accepted rule survives encoding, and matches within the key. */
#include <assert.h>

#include "admin/quota/quota_rule.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = memchr(data, '\n', size);
    const size_t len = end == NULL ? size : (size_t)(end - data), key_at = len + (end != NULL);
    struct quota_rule rule, again;
    struct buf role = {0};

    if (!quota_rule_decode(bytes_of(data, len), &rule))
        return 0;
    assert(quota_pattern_problem(rule.pattern) == NULL);
    assert(quota_pattern_match(rule.pattern, bytes_of(data + key_at, size - key_at)) <= size - key_at);
    quota_rule_encode(&rule, &role);
    assert(quota_rule_decode(buf_bytes(&role), &again));
    assert(again.bytes == rule.bytes && again.keys == rule.keys && bytes_eq(again.pattern, rule.pattern));
    buf_deinit(&role);
    return 0;
}
