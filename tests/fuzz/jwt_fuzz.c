/* JSON web tokens. The input is tried as a token, which must be refused. Then its first line and the rest are signed as
 * header and claims, which reaches the parsers. A token that is accepted gives the same claims when it is signed again. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/base64.h"
#include "server/auth/jwt.h"

enum { NOW_S = 1000000 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct jwt *open_jwt(void)
{
    static const char secret[] = "the secret";
    const int fd = memfd_create("secret", MFD_CLOEXEC);
    char options[128], report[256];
    struct jwt *j;

    snprintf(options, sizeof options, ",sign-method=HS256,priv-key=/proc/self/fd/%d", fd);
    if (write(fd, secret, sizeof secret) != sizeof secret || jwt_open(options, NULL, report, sizeof report, &j) != OK)
        abort();
    return j;
}

static void append_part(struct buf *token, struct bytes part)
{
    uint8_t *text = malloc(base64_text_bytes(part.len) + 1);
    const uint8_t *end = base64_encode(part, text);

    for (const uint8_t *at = text; at < end && *at != '='; at++)
        buf_append_byte(token, *at == '+' ? '-' : *at == '/' ? '_' : *at);
    free(text);
}

static void sign(const struct jwt_key *key, struct bytes input, struct buf *token)
{
    const uint8_t *line_end = input.len == 0 ? NULL : memchr(input.data, '\n', input.len);
    const size_t skipped = line_end == NULL ? 0 : (size_t)(line_end + 1 - input.data);
    struct buf signature = {0};

    append_part(token, line_end == NULL ? BYTES_LIT("{\"alg\":\"HS256\"}") : bytes_of(input.data, skipped - 1));
    buf_append_byte(token, '.');
    append_part(token, bytes_of(input.data + skipped, input.len - skipped));
    if (jwt_key_sign(key, buf_bytes(token), &signature) != OK)
        abort();
    buf_append_byte(token, '.');
    append_part(token, buf_bytes(&signature));
    buf_deinit(&signature);
}

static void check_round_trip(struct jwt *j, const struct jwt_signer *signer, struct jwt_claims claims)
{
    struct buf user = {0}, token = {0};
    struct jwt_claims again;

    buf_append_bytes(&user, claims.user);
    buf_append_byte(&user, '\0');
    if (jwt_sign(signer, (const char *)user.data, claims.revision, NOW_S, &token) != OK ||
        !jwt_verify(j, buf_bytes(&token), NOW_S, &again) || again.revision != claims.revision ||
        !bytes_eq(again.user, bytes_of(user.data, user.len - 1)))
        abort();
    buf_deinit(&user);
    buf_deinit(&token);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct jwt *j;
    struct jwt_signer signer;
    struct jwt_claims claims;
    struct buf token = {0};

    if (j == NULL)
        j = open_jwt();
    if (jwt_verify(j, bytes_of(data, size), NOW_S, &claims))
        abort();
    signer = jwt_signer(j);
    sign(signer.key, bytes_of(data, size), &token);
    if (jwt_verify(j, buf_bytes(&token), NOW_S, &claims))
        check_round_trip(j, &signer, claims);
    jwt_key_unref(signer.key);
    buf_deinit(&token);
    return 0;
}
