#include "server/auth/jwt.h"

#include <stdio.h>

#include "base/arena.h"
#include "base/base64.h"
#include "base/fnv.h"
#include "base/json/read.h"
#include "base/json/write.h"
#include "base/mem.h"
#include "base/os/file_stamp.h"
#include "base/value.h"

enum {
    KNOWN_BYTES_MAX = 8192, /* longer tokens share one cache slot, which bounds the memory */
    KNOWN_TOKENS = 1024,    /* a power of two */
    REFRESH_MS = 1000,
    KEY_FILES = 2,
};

struct known { /* a verified token */
    struct buf token, user;
    uint64_t revision;
    struct jwt_life life;
};

struct jwt {
    struct logger *logger;
    char *method, *public_file, *private_file;
    int64_t ttl_s;
    struct jwt_key *key;
    uint64_t generation; /* jwt_generation() */
    struct file_stamp stamps[KEY_FILES];
    uint64_t refresh_ms;
    char problem[256];   /* jwt_problem() */
    struct known *known; /* KNOWN_TOKENS slots, by hash; then the slot for long tokens */
};

/* --- options -------------------------------------------------------------------------------------------------- */

static err_t refuse(char *report, size_t size, const char *why, const char *option)
{
    snprintf(report, size, "--auth-token=jwt: %s \"%s\"", why, option);
    return ERR_CONFIG;
}

static err_t set_text(char **field, const char *value, const char *name, char *report, size_t size)
{
    if (*field != NULL)
        return refuse(report, size, "duplicate option:", name);
    *field = mem_strdup(value);
    return OK;
}

static err_t set_ttl(struct jwt *j, const char *value, char *report, size_t size)
{
    int64_t ns;

    if (j->ttl_s != 0)
        return refuse(report, size, "duplicate option:", "ttl");
    if (value_parse_duration(value, &ns) != NULL || ns < 1000000000)
        return refuse(report, size, "the token lifetime must be at least 1s: ttl", value);
    j->ttl_s = ns / 1000000000;
    return OK;
}

static err_t set_option(struct jwt *j, const char *name, const char *value, char *report, size_t size)
{
    if (strcmp(name, "sign-method") == 0)
        return set_text(&j->method, value, name, report, size);
    if (strcmp(name, "pub-key") == 0)
        return set_text(&j->public_file, value, name, report, size);
    if (strcmp(name, "priv-key") == 0)
        return set_text(&j->private_file, value, name, report, size);
    if (strcmp(name, "ttl") == 0)
        return set_ttl(j, value, report, size);
    log_warn(j->logger, "unknown JWT options", F_STR("key", name));
    return OK;
}

/* ",name=value,name=value" */
static err_t set_options(struct jwt *j, const char *options, char *report, size_t size)
{
    char *copy = mem_strdup(options), *rest = NULL;
    err_t err = OK;

    for (char *o = strtok_r(copy, ",", &rest); o != NULL && err == OK; o = strtok_r(NULL, ",", &rest)) {
        char *value = strchr(o, '=');
        if (value == NULL) {
            err = refuse(report, size, "missing value for option:", o);
        } else {
            *value = '\0';
            err = set_option(j, o, value + 1, report, size);
        }
    }
    mem_free(copy);
    return err;
}

/* --- the keys ---------------------------------------------------------------------------------------------------- */

static void take_stamps(const struct jwt *j, struct file_stamp out[KEY_FILES])
{
    out[0] = file_stamp(j->public_file);
    out[1] = file_stamp(j->private_file);
}

static err_t read_keys(struct jwt *j, char *report, size_t size, struct jwt_key **out)
{
    struct jwt_key_options o = {j->method, j->public_file, j->private_file};

    take_stamps(j, j->stamps); /* first, so that a change during the read is seen next time */
    return jwt_key_open(&o, report, size, out);
}

static void forget_known(struct jwt *j)
{
    j->generation++;
    for (size_t i = 0; i <= KNOWN_TOKENS; i++) {
        buf_deinit(&j->known[i].token);
        buf_deinit(&j->known[i].user);
    }
}

void jwt_refresh(struct jwt *j, uint64_t now_ms)
{
    struct file_stamp now[KEY_FILES];
    struct jwt_key *key;

    if (now_ms < j->refresh_ms)
        return;
    j->refresh_ms = now_ms + REFRESH_MS;
    take_stamps(j, now);
    if (file_stamps_eq(now, j->stamps, KEY_FILES))
        return;
    if (read_keys(j, j->problem, sizeof j->problem, &key) != OK) {
        log_warn(j->logger, "cannot load the changed JWT keys; keeping the previous keys", F_STR("error", j->problem));
        return;
    }
    j->problem[0] = '\0';
    jwt_key_unref(j->key);
    j->key = key;
    forget_known(j);
    log_info(j->logger, "reloaded the JWT keys", F_STR("sign-method", j->method));
}

const char *jwt_problem(const struct jwt *j)
{
    return j->problem[0] == '\0' ? NULL : j->problem;
}

uint64_t jwt_generation(const struct jwt *j)
{
    return j->generation;
}

/* --- open and close ----------------------------------------------------------------------------------------------- */

static void set_defaults(struct jwt *j)
{
    j->method = j->method == NULL ? mem_strdup("") : j->method;
    j->public_file = j->public_file == NULL ? mem_strdup("") : j->public_file;
    j->private_file = j->private_file == NULL ? mem_strdup("") : j->private_file;
    j->ttl_s = j->ttl_s == 0 ? 5 * 60 : j->ttl_s;
}

err_t jwt_open(const char *options, struct logger *logger, char *report, size_t size, struct jwt **out)
{
    struct jwt *j = mem_zalloc(sizeof *j);
    char why[256];
    err_t err;

    j->logger = logger;
    j->known = mem_zalloc((KNOWN_TOKENS + 1) * sizeof *j->known);
    err = set_options(j, options, report, size);
    set_defaults(j);
    if (err == OK) {
        err = read_keys(j, why, sizeof why, &j->key);
        if (err != OK)
            snprintf(report, size, "--auth-token=jwt: %s", why);
    }
    if (err != OK) {
        jwt_free(j);
        return err;
    }
    *out = j;
    return OK;
}

void jwt_free(struct jwt *j)
{
    if (j == NULL)
        return;
    forget_known(j);
    mem_free(j->known);
    jwt_key_unref(j->key);
    mem_free(j->method);
    mem_free(j->public_file);
    mem_free(j->private_file);
    mem_free(j);
}

/* --- verifying -------------------------------------------------------------------------------------------------------- */

/* Strict base64url: letters, digits, - and _, without padding or line breaks. */
static bool decode_part(struct bytes text, struct arena *arena, struct bytes *out)
{
    uint8_t *to = arena_alloc(arena, text.len + 1);
    size_t len;

    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] == '=' || text.data[i] == '+' || text.data[i] == '/' || text.data[i] <= ' ')
            return false;
    if (!base64_decode(text, to, &len))
        return false;
    *out = bytes_of(to, len);
    return true;
}

/* The configuration decides the algorithm, never the token. */
static bool has_method(struct bytes header, const struct jwt_key *key)
{
    struct json_object *json = json_read(header);
    const char *said = json_as_text(json_get(json, "alg"));
    bool same = said != NULL && strcmp(said, jwt_key_method(key)) == 0;

    json_read_free(json);
    return same;
}

/* A fraction is truncated. */
static bool read_count(const struct json_object *json, const char *name, int64_t *out)
{
    const struct json_object *value = json_get(json, name);
    double number;

    if (!json_as_double(value, &number) || number < 0 || number >= 0x1p63)
        return false;
    if (!json_as_int(value, out))
        *out = (int64_t)number;
    return true;
}

/* An optional timestamp. */
static bool read_time(const struct json_object *json, const char *name, int64_t *out)
{
    return !json_has(json, name) || read_count(json, name, out);
}

/* Of duplicate names the last one counts (RFC 7519, section 4). */
static bool read_claims(struct bytes payload, struct known *out)
{
    struct json_object *json = json_read(payload);
    const char *user = json_as_text(json_get(json, "username"));
    int64_t revision;
    bool good = user != NULL && read_count(json, "revision", &revision) &&
                read_time(json, "exp", &out->life.expires_s) && read_time(json, "nbf", &out->life.begins_s);

    if (good) {
        buf_append_str(&out->user, user);
        out->revision = (uint64_t)revision;
    }
    json_read_free(json);
    return good;
}

static bool check(const struct jwt *j, struct bytes token, struct arena *arena, struct known *out)
{
    const uint8_t *first = memchr(token.data, '.', token.len), *end = token.data + token.len;
    const uint8_t *second = first == NULL ? NULL : memchr(first + 1, '.', (size_t)(end - first - 1));
    struct bytes header, payload, signature;

    return second != NULL && decode_part(bytes_of(token.data, (size_t)(first - token.data)), arena, &header) &&
           decode_part(bytes_of(first + 1, (size_t)(second - first - 1)), arena, &payload) &&
           decode_part(bytes_of(second + 1, (size_t)(end - second - 1)), arena, &signature) &&
           jwt_key_verify(j->key, bytes_of(token.data, (size_t)(second - token.data)), signature) &&
           has_method(header, j->key) && read_claims(payload, out);
}

/* A token ends with its signature, which is random enough to hash alone. */
static struct known *place_of(struct jwt *j, struct bytes token)
{
    const size_t tail = token.len < 16 ? token.len : 16;
    const uint64_t hash = fnv_hash(bytes_of(token.data + token.len - tail, tail));

    if (token.len > KNOWN_BYTES_MAX)
        return &j->known[KNOWN_TOKENS];
    return &j->known[(hash ^ hash >> 32) % KNOWN_TOKENS];
}

/* Verifies the token and caches it. False: it is invalid, and is not cached. */
static bool learn(struct jwt *j, struct bytes token, struct known *place)
{
    struct known fresh = {.life.expires_s = INT64_MAX};
    struct arena arena = {0};
    bool good = token.len > 0 && check(j, token, &arena, &fresh);

    arena_deinit(&arena);
    if (!good) {
        buf_deinit(&fresh.user);
        return false;
    }
    buf_append_bytes(&fresh.token, token);
    buf_deinit(&place->token);
    buf_deinit(&place->user);
    *place = fresh;
    return true;
}

bool jwt_verify(struct jwt *j, struct bytes token, int64_t unix_s, struct jwt_claims *out)
{
    struct known *place = place_of(j, token);

    if ((place->token.len == 0 || !bytes_eq(buf_bytes(&place->token), token)) && !learn(j, token, place))
        return false;
    *out = (struct jwt_claims){buf_bytes(&place->user), place->revision, place->life};
    return jwt_lives(out->life, unix_s);
}

/* --- signing ---------------------------------------------------------------------------------------------------------- */

bool jwt_signs(const struct jwt *j)
{
    return jwt_key_signs(j->key);
}

struct jwt_signer jwt_signer(const struct jwt *j)
{
    return (struct jwt_signer){jwt_key_ref(j->key), j->ttl_s};
}

static void append_part(struct buf *out, struct bytes in)
{
    uint8_t *at = buf_reserve(out, base64_text_bytes(in.len)), *end = base64_encode(in, at);

    while (end > at && end[-1] == '=')
        end--;
    buf_advance(out, (size_t)(end - at));
    for (; at < end; at++)
        *at = *at == '+' ? '-' : *at == '/' ? '_' : *at;
}

static void append_claims(struct buf *out, const char *user, uint64_t revision, int64_t expires_s)
{
    struct buf json = {0};

    json_begin_object(&json, NULL);
    json_write_int(&json, "exp", expires_s);
    json_write_uint(&json, "revision", revision);
    json_write_text(&json, "username", user);
    json_end_object(&json);
    append_part(out, buf_bytes(&json));
    buf_deinit(&json);
}

err_t jwt_sign(const struct jwt_signer *by, const char *user, uint64_t revision, int64_t unix_s, struct buf *token)
{
    struct buf header = {0}, signature = {0};
    err_t err;

    json_begin_object(&header, NULL);
    json_write_text(&header, "alg", jwt_key_method(by->key));
    json_write_text(&header, "typ", "JWT");
    json_end_object(&header);
    append_part(token, buf_bytes(&header));
    buf_append_byte(token, '.');
    append_claims(token, user, revision, unix_s + by->ttl_s);
    err = jwt_key_sign(by->key, buf_bytes(token), &signature);
    buf_append_byte(token, '.');
    if (err == OK)
        append_part(token, buf_bytes(&signature));
    buf_deinit(&header);
    buf_deinit(&signature);
    return err;
}
