#include "admin/quota/quota_rule.h"

#include <inttypes.h>

#include "base/utf8.h"

#define ROLE_PREFIX "orlop-quota:"

const char *quota_pattern_problem(struct bytes p)
{
    if (p.len == 0 || p.len > QUOTA_PATTERN_BYTES_MAX)
        return "a prefix must have 1 to 256 bytes";
    if (!utf8_is_valid(p) || memchr(p.data, '\0', p.len) != NULL)
        return "a prefix must be UTF-8 text";
    for (size_t i = 0; i < p.len; i++)
        if (p.data[i] == '*' && ((i > 0 && p.data[i - 1] != '/') || i + 1 == p.len || p.data[i + 1] != '/'))
            return "a * stands for a whole segment and needs a slash after it, as in '/registry/*/'";
    return NULL;
}

void quota_rule_encode(const struct quota_rule *r, struct buf *role)
{
    buf_append_str(role, ROLE_PREFIX);
    if (r->bytes != QUOTA_NO_LIMIT)
        buf_printf(role, "bytes=%" PRIu64 "%s,", r->bytes, r->is_percent ? "%" : "");
    if (r->keys != QUOTA_NO_LIMIT)
        buf_printf(role, "keys=%" PRIu64 ",", r->keys);
    buf_append_str(role, "prefix=");
    buf_append_bytes(role, r->pattern);
}

static bool take(struct bytes *in, const char *text)
{
    const size_t len = strlen(text);

    if (!bytes_start_with(*in, bytes_of(text, len)))
        return false;
    *in = bytes_of(in->data + len, in->len - len);
    return true;
}

static bool take_number(struct bytes *in, uint64_t *out)
{
    enum { DIGITS_MAX = 19 };
    size_t i = 0;

    for (*out = 0; i < in->len && i < DIGITS_MAX && in->data[i] >= '0' && in->data[i] <= '9'; i++)
        *out = 10 * *out + (uint64_t)(in->data[i] - '0');
    *in = bytes_of(in->data + i, in->len - i);
    return i > 0;
}

bool quota_rule_decode(struct bytes role, struct quota_rule *out)
{
    *out = (struct quota_rule){.bytes = QUOTA_NO_LIMIT, .keys = QUOTA_NO_LIMIT};
    if (!take(&role, ROLE_PREFIX))
        return false;
    if (take(&role, "bytes=")) {
        if (!take_number(&role, &out->bytes))
            return false;
        out->is_percent = take(&role, "%");
        if (!take(&role, ",") || (out->is_percent && out->bytes > 100))
            return false;
    }
    if (take(&role, "keys=") && !(take_number(&role, &out->keys) && take(&role, ",")))
        return false;
    if (!take(&role, "prefix="))
        return false;
    out->pattern = role;
    return quota_pattern_problem(role) == NULL;
}

size_t quota_pattern_match(struct bytes pattern, struct bytes key)
{
    size_t at = 0;

    for (size_t i = 0; i < pattern.len; i++) {
        if (pattern.data[i] == '*')
            while (at < key.len && key.data[at] != '/')
                at++;
        else if (at == key.len || key.data[at++] != pattern.data[i])
            return 0;
    }
    return at;
}
