#include "admin/managed/join_token.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/json/read.h"

#define HEX        "0123456789abcdef"
#define NAME_BYTES "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_"

enum {
    DIGEST_LEN = 64,
    NAME_LEN_MAX = 64, /* of a certificate's common name */
    ADDRESS_LEN_MAX = 253,
    CLOCK_SKEW_S = 3600, /* a member whose clock is further behind cannot tell whether a token has expired */
};

static bool consists_of(const char *text, const char *allowed, size_t len_min, size_t len_max)
{
    const size_t len = text == NULL ? 0 : strlen(text);

    return text != NULL && len >= len_min && len <= len_max && strspn(text, allowed) == len;
}

bool managed_is_name(const char *text)
{
    return consists_of(text, NAME_BYTES, 1, NAME_LEN_MAX) && *text != '-' && *text != '.';
}

bool managed_is_address(const char *text)
{
    return consists_of(text, NAME_BYTES, 1, ADDRESS_LEN_MAX) ||
           (consists_of(text, HEX ":", 3, ADDRESS_LEN_MAX) && strchr(text, ':') != strrchr(text, ':'));
}

static bool is_secret(const char *text)
{
    return consists_of(text, HEX, (size_t)2 * JOIN_SECRET_BYTES, (size_t)2 * JOIN_SECRET_BYTES);
}

const char *join_token_encode(struct arena *a, const struct join_token *t)
{
    return text_printf(a, JOIN_TOKEN_PREFIX "%s:%s:%s", t->ca_digest, t->secret, t->addresses);
}

bool join_token_decode(struct arena *a, const char *text, struct join_token *out)
{
    char *rest = text_printf(a, "%s", text_after(text, JOIN_TOKEN_PREFIX) ?: "");
    const char *digest = strsep(&rest, ":"), *secret = strsep(&rest, ":");
    char **addresses = text_split(a, rest ?: "", ",");

    if (!consists_of(digest, HEX, DIGEST_LEN, DIGEST_LEN) || !is_secret(secret) || *addresses == NULL)
        return false;
    for (; *addresses != NULL; addresses++)
        if (!managed_is_address(*addresses))
            return false;
    *out = (struct join_token){digest, secret, rest};
    return true;
}

static const char *key_of(struct arena *a, const char *secret)
{
    return text_printf(a, SHARED_TOKEN "%s", text_sha256(a, bytes_str(secret)));
}

void join_token_add(struct shared_state *s, const char *secret, int64_t now_s, int64_t ttl_s)
{
    shared_set(s, key_of(s->arena, secret),
               text_printf(s->arena, "%" PRId64 " %" PRId64, now_s - CLOCK_SKEW_S, now_s + ttl_s));
}

int64_t join_token_expiry_s(const char *value)
{
    return strtoll(value + strcspn(value, " "), NULL, 10);
}

static const char *refusal_of(const char *value, int64_t now_s)
{
    if (*value == '\0')
        return "the token is unknown, or was revoked";
    if (now_s < strtoll(value, NULL, 10))
        return "this member's clock is behind the time when the token was created";
    return now_s >= join_token_expiry_s(value) ? "the token has expired" : NULL;
}

struct enrollment join_token_judge(struct arena *a, const struct shared_state *s, struct bytes request, int64_t now_s)
{
    struct json_object *json = json_read(request);
    const char *secret = json_as_text(json_get(json, "secret")), *name = json_as_text(json_get(json, "name"));
    struct enrollment e = {"", "", "the request is malformed"};

    if (is_secret(secret) && managed_is_name(name)) {
        const char *key = key_of(a, secret);

        e = (struct enrollment){text_printf(a, "%s", name),
                                text_printf(a, "%.*s", JOIN_TOKEN_ID_LEN, key + strlen(SHARED_TOKEN)),
                                refusal_of(shared_get(s, key), now_s)};
    }
    json_read_free(json);
    return e;
}
