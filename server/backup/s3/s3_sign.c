/* Signature version 4 as Amazon documents it for S3: a request is written down in one exact form,
 * and its hash is signed with a key that is good for one day, region and service. Only headers that
 * are sent are in it. */
#include <stdio.h>
#include <time.h>

#include "base/base64.h"
#include "base/digest.h"
#include "server/backup/s3/s3_private.h"

enum { SHA256_BYTES = 32, DAY_CHARS = 8 };

static void hex(const uint8_t sum[SHA256_BYTES], char out[2 * SHA256_BYTES + 1])
{
    for (size_t i = 0; i < SHA256_BYTES; i++)
        snprintf(out + 2 * i, 3, "%02x", sum[i]);
}

void s3_time(uint64_t unix_s, char out[S3_TIME_BYTES])
{
    time_t t = (time_t)unix_s;
    struct tm tm;

    strftime(out, S3_TIME_BYTES, "%Y%m%dT%H%M%SZ", gmtime_r(&t, &tm));
}

void s3_encode(struct buf *out, const char *text, bool is_path)
{
    const char *plain = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~";

    for (; *text != '\0'; text++)
        buf_printf(out, strchr(plain, *text) != NULL || (is_path && *text == '/') ? "%c" : "%%%02X",
                   (unsigned char)*text);
}

void s3_base64(struct bytes in, char *out)
{
    *base64_encode(in, (uint8_t *)out) = '\0';
}

static void append_names(const struct s3_to_sign *q, struct buf *out)
{
    for (size_t i = 0; i < q->header_count; i++)
        buf_printf(out, "%s%s", i == 0 ? "" : ";", q->headers[i].name);
}

static void hash_request(const struct s3_to_sign *q, char out[2 * SHA256_BYTES + 1])
{
    struct buf text = {0};
    uint8_t sum[SHA256_BYTES];

    buf_printf(&text, "%s\n%s\n%s\n", q->method, q->path, q->query);
    for (size_t i = 0; i < q->header_count; i++)
        buf_printf(&text, "%s:%s\n", q->headers[i].name, q->headers[i].value);
    buf_append_byte(&text, '\n');
    append_names(q, &text);
    buf_printf(&text, "\n%s", q->hash);
    digest_sha256(buf_bytes(&text), sum);
    hex(sum, out);
    buf_deinit(&text);
}

void s3_sign(const struct s3_to_sign *q, const char *id, const char *secret, struct buf *out)
{
    char hashed[2 * SHA256_BYTES + 1], scope[128];
    struct buf text = {0};
    uint8_t key[SHA256_BYTES];

    snprintf(scope, sizeof scope, "%.*s/%.64s/s3/aws4_request", DAY_CHARS, q->time, q->region);
    buf_printf(&text, "AWS4%s", secret);
    digest_hmac_sha256(buf_bytes(&text), bytes_of(q->time, DAY_CHARS), key);
    digest_hmac_sha256(bytes_of(key, sizeof key), bytes_str(q->region), key);
    digest_hmac_sha256(bytes_of(key, sizeof key), BYTES_LIT("s3"), key);
    digest_hmac_sha256(bytes_of(key, sizeof key), BYTES_LIT("aws4_request"), key);
    hash_request(q, hashed);
    buf_clear(&text);
    buf_printf(&text, "AWS4-HMAC-SHA256\n%s\n%s\n%s", q->time, scope, hashed);
    digest_hmac_sha256(bytes_of(key, sizeof key), buf_bytes(&text), key);
    hex(key, hashed);
    buf_printf(out, "AWS4-HMAC-SHA256 Credential=%s/%s,SignedHeaders=", id, scope);
    append_names(q, out);
    buf_printf(out, ",Signature=%s", hashed);
    buf_deinit(&text);
}
