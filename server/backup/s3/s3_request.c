/* A request to S3: signed, judged by what S3 says about it, and repeated where S3 wants that.
 *
 *   a full answer              done
 *   busy, broken, cut short    again after a pause that doubles, up to `attempts` times; an object goes on behind what has come
 *   another region or host     again there, at once
 *   keys refused               again at once if there are others by now
 *   anything else              an error that says what to do */
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "base/mem.h"
#include "base/min.h"
#include "server/backup/s3/s3_private.h"

enum {
    PAUSE_MS = 50, /* at most, before the first repetition */
    PAUSE_MS_MAX = 20000,
    PAUSE_STEP_MS = 50, /* then somebody looks whether to stop */
    MOVES_MAX = 3,      /* to another region, host or key */
};

/* --- what S3 says to it ---------------------------------------------------------------------------------------- */

struct work { /* one request, over all its repetitions */
    struct target_s3 *s;
    const struct s3_request *q;
    const struct s3_exchange *x; /* the one at hand */
    struct s3_report report;
    uint64_t taken;             /* GET: bytes that were given away */
    uint64_t skip;              /* of the answer at hand: they were given away before */
    char etag[S3_HEADER_BYTES]; /* of the object that they are of; "": not known */
    char url[2048];             /* where S3 wants this one request to go; "": to the bucket */
    uint32_t tries, moves;      /* moves: to another region, place or key */
    bool asked_for_keys;        /* once: some give others each time */
    uint32_t wait_s;            /* as the last answer wants it */
};

enum verdict { DONE, FAILED, AGAIN, AT_ONCE };

struct answer_error {
    char root[32], code[64], message[200], region[64];
};

static void take_error(void *ctx, const char *path, const char *text)
{
    struct answer_error *e = ctx;

    if (e->root[0] == '\0')
        snprintf(e->root, sizeof e->root, "%.*s", (int)strcspn(path, "/"), path);
    if (strcmp(path, "Error/Code") == 0)
        snprintf(e->code, sizeof e->code, "%s", text);
    else if (strcmp(path, "Error/Message") == 0)
        snprintf(e->message, sizeof e->message, "%s", text);
    else if (strcmp(path, "Error/Region") == 0)
        snprintf(e->region, sizeof e->region, "%s", text);
}

static const struct {
    const char *code, *advice;
    bool keys; /* they are what is wrong */
} errors[] = {
    {"SignatureDoesNotMatch", "the secret key does not match the access key", true},
    {"InvalidAccessKeyId", "the S3 server does not know the access key", true},
    {"ExpiredToken", "the credentials have expired: renew them", true},
    {"TokenRefreshRequired", "the credentials have expired: renew them", true},
    {"InvalidToken", "the session token does not match the credentials", true},
    {"AccessDenied",
     "the credentials must allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject on this bucket", false},
    {"NoSuchBucket", "create the bucket, or correct its name", false},
    {"AuthorizationHeaderMalformed", "set AWS_REGION to the region of the bucket", false},
    {"PermanentRedirect", "set AWS_REGION to the region of the bucket", false},
    {"RequestTimeTooSkewed", "this machine's clock differs from the S3 server's: synchronize it", false},
};

static size_t find_error(const char *code)
{
    size_t i = 0;

    while (i < ARRAY_LEN(errors) && strcmp(code, errors[i].code) != 0)
        i++;
    return i;
}

/* What S3 wants to be repeated; also under the status 200, where it had begun to answer before it
 * failed. */
static bool passes(long status, const char *code)
{
    static const char *const codes[] = {"InternalError",
                                        "SlowDown",
                                        "ServiceUnavailable",
                                        "RequestTimeout",
                                        "Throttling",
                                        "TooManyRequests",
                                        "OperationAborted",
                                        "BadDigest", /* damaged on its way */
                                        "IncompleteBody",
                                        "XAmzContentSHA256Mismatch",
                                        "ConditionalRequestConflict"};

    for (size_t i = 0; i < ARRAY_LEN(codes); i++)
        if (strcmp(code, codes[i]) == 0)
            return true;
    return status == 408 || status == 429 || status == 500 || (status >= 502 && status <= 504);
}

/* Members show their reports without authentication, so these name an access key by its last characters only. */
static const char *end_of(const char *id)
{
    const size_t len = strlen(id);

    return id + len - min_size(len / 2, 4);
}

/* "s3://bucket/key: 403 AccessDenied: what to do (what S3 says)" */
static err_t tell(const struct work *w, const struct answer_error *e)
{
    size_t known = find_error(e->code);
    const char *advice = known < ARRAY_LEN(errors) ? errors[known].advice : "";
    struct buf text = {0};
    err_t err;

    if (e->code[0] == '\0' && w->x->status / 100 == 4)
        advice = "not an S3 response: check the endpoint and any proxy";
    if (w->s->base.versions_unix_ms != 0 && strcmp(e->code, "AccessDenied") == 0)
        advice = "the credentials must allow s3:ListBucketVersions and s3:GetObjectVersion on this bucket";
    if (w->x->location[0] != '\0')
        advice = "the bucket is at another endpoint: set AWS_ENDPOINT_URL";
    buf_printf(&text, "s3://%s/%s: %ld%s%s%s%s", w->s->bucket, w->q->key, w->x->status, e->code[0] != '\0' ? " " : "",
               e->code, advice[0] != '\0' ? ": " : "", advice);
    if (w->x->location[0] != '\0')
        buf_printf(&text, " (%s)", w->x->location);
    else if (e->message[0] != '\0')
        buf_printf(&text, " (%s)", e->message);
    if (known < ARRAY_LEN(errors) && errors[known].keys)
        buf_printf(&text, ", access key ...%s", end_of(w->s->credentials.id));
    if (strcmp(e->code, "RequestTimeTooSkewed") == 0)
        buf_printf(&text, ", there it is %s", w->x->date);
    err = s3_fail(w->report, ERR_IO, "%.*s", (int)text.len, (const char *)text.data);
    buf_deinit(&text);
    return err;
}

/* --- the way to the right place ----------------------------------------------------------------------------------- */

/* The bucket's region, when it is not the one that was asked. */
static bool move_to_region(struct work *w, const struct answer_error *e)
{
    const char *region = w->x->region[0] != '\0' ? w->x->region : e->region;

    if ((w->x->status != 301 && w->x->status != 400) || !s3_is_region(region) ||
        strcmp(region, w->s->settings.region) == 0)
        return false;
    mem_free(w->s->settings.region);
    w->s->settings.region = mem_strdup(region);
    return true;
}

/* S3 sends single requests elsewhere while a new bucket is not known everywhere. Not from https to
 * http. */
static bool move_to_host(struct work *w)
{
    const char *to = w->x->location;

    if (w->x->status != 307 || strlen(to) + 1 == sizeof w->x->location || /* it was longer */
        (strncmp(to, "https://", 8) != 0 && strncmp(to, "http://", 7) != 0) ||
        (strncmp(w->x->url, "https://", 8) == 0 && strncmp(to, "https://", 8) != 0))
        return false;
    snprintf(w->url, sizeof w->url, "%.*s", (int)strcspn(to, "?#"), to);
    return strchr(strstr(w->url, "://") + 3, '/') != NULL;
}

/* Whether there are others by now. Not every store says what it has against the old ones. */
static bool change_keys(struct work *w, const struct answer_error *e)
{
    struct s3_credentials *c = &w->s->credentials;
    size_t known = find_error(e->code);
    uint32_t before = c->changes;
    char ignored[512];

    if (w->asked_for_keys ||
        (w->x->status != 401 && w->x->status != 403 && (known == ARRAY_LEN(errors) || !errors[known].keys)))
        return false;
    w->asked_for_keys = true;
    return s3_credentials_refresh(c, &w->s->http, w->s->now_ms() / 1000, true,
                                  (struct s3_report){ignored, sizeof ignored}) == OK &&
           c->changes != before;
}

/* --- the verdict ---------------------------------------------------------------------------------------------------- */

/* By a policy, or by a store that keeps objects immutable. */
static bool is_forbidden_change(const struct work *w, const struct answer_error *e)
{
    const long status = w->x->status;

    if (strcmp(w->q->method, "GET") == 0 || e->code[0] == '\0')
        return false;
    return strcmp(e->code, "AccessDenied") == 0 || (find_error(e->code) == ARRAY_LEN(errors) &&
                                                    (status == 403 || status == 405 || status == 409 || status == 412));
}

static enum verdict judge_error(struct work *w, const struct answer_error *e, err_t *err)
{
    *err = tell(w, e);
    if (w->x->status == 404 && strcmp(e->code, "NoSuchKey") == 0)
        *err = ERR_NOT_FOUND;
    else if (w->x->status == 412 && w->q->source != NULL && w->q->source->only_new)
        *err = ERR_EXISTS;
    else if (w->moves < MOVES_MAX && (move_to_region(w, e) || move_to_host(w) || change_keys(w, e)))
        return AT_ONCE;
    else if (passes(w->x->status, e->code))
        return AGAIN;
    else if (is_forbidden_change(w, e))
        *err = ERR_DENIED;
    return FAILED;
}

static enum verdict judge_object(struct work *w, err_t *err)
{
    if (!w->x->has_end)
        *err = s3_fail(w->report, ERR_IO, "s3://%s/%s: the response has no Content-Length", w->s->bucket, w->q->key);
    return *err == OK ? DONE : FAILED;
}

static enum verdict judge_answer(struct work *w, err_t *err)
{
    struct bytes answer = buf_bytes(&w->x->answer);

    if (w->q->read != NULL) {
        *err = w->q->read(w->q->ctx, answer, w->report);
        if (*err == ERR_MALFORMED) {
            *err = ERR_IO;
            return AGAIN;
        }
    } else if (strspn((const char *)answer.data, " \t\r\n") != answer.len) {
        *err = s3_fail(w->report, ERR_IO, "s3://%s/%s: not an S3 response: check the endpoint and any proxy",
                       w->s->bucket, w->q->key);
    }
    return *err == OK ? DONE : FAILED;
}

static enum verdict judge(struct work *w, err_t *err)
{
    const struct s3_exchange *x = w->x;
    struct answer_error e = {0};
    err_t whole;

    *err = atomic_load(w->s->base.stop) ? ERR_STOPPED : x->err;
    if (*err != OK)
        return FAILED;
    if (x->trouble[0] != '\0') {
        *err = s3_fail(w->report, ERR_IO, "s3://%s/%s: %s (%.*s)", w->s->bucket, w->q->key, x->trouble,
                       (int)strcspn(x->url, "?"), x->url);
        return x->final ? FAILED : AGAIN;
    }
    whole = s3_xml_read(buf_bytes(&x->answer), take_error, &e);
    (void)whole; /* a part of an error tells enough */
    if (x->status / 100 != 2 || strcmp(e.root, "Error") == 0)
        return judge_error(w, &e, err);
    return w->q->take != NULL ? judge_object(w, err) : judge_answer(w, err);
}

/* --- a request -------------------------------------------------------------------------------------------------------- */

/* The bytes of an object that come now begin at its beginning, or where a Range was obeyed: with
 * the last one that came before, for there may be none behind it. */
static err_t begin_taking(struct work *w)
{
    const struct s3_exchange *x = w->x;
    char range[64];

    snprintf(range, sizeof range, "bytes %" PRIu64 "-", w->taken - (w->taken > 0));
    if (strncasecmp(x->type, "text/html", 9) == 0)
        return s3_fail(w->report, ERR_IO,
                       "s3://%s/%s: received a web page instead of the object: check the endpoint and any proxy",
                       w->s->bucket, w->q->key);
    if (x->status == 206 && strncmp(x->range, range, strlen(range)) != 0)
        return s3_fail(w->report, ERR_IO, "s3://%s/%s: the response has a different byte range than requested",
                       w->s->bucket, w->q->key);
    w->skip = x->status == 206 && w->taken > 0 ? 1 : w->taken;
    if (w->taken == 0 && x->etag[0] == '"')
        memcpy(w->etag, x->etag, sizeof w->etag);
    return OK;
}

static err_t take_part(void *ctx, struct bytes part)
{
    struct work *w = ctx;
    size_t known;
    err_t err = OK;

    if (w->skip == UINT64_MAX)
        err = begin_taking(w);
    if (err != OK)
        return err;
    known = w->skip < part.len ? (size_t)w->skip : part.len;
    w->skip -= known;
    w->taken += part.len - known;
    return part.len == known ? OK : w->q->take(w->q->ctx, bytes_of(part.data + known, part.len - known));
}

static void find_url(const struct work *w, struct buf *url)
{
    if (w->url[0] != '\0') {
        buf_append_str(url, w->url);
    } else {
        s3_settings_url(&w->s->settings, w->s->bucket, url);
        buf_append_byte(url, '/');
        s3_encode(url, w->q->key, true);
    }
}

/* As it is sent: without the port that the scheme means anyway. */
static void find_host(const char *url, struct buf *host)
{
    bool secure = strncmp(url, "https://", 8) == 0;
    const char *start = strstr(url, "://") + 3, *usual = secure ? ":443" : ":80";
    size_t len = strcspn(start, "/");

    if (len > strlen(usual) && strncmp(start + len - strlen(usual), usual, strlen(usual)) == 0)
        len -= strlen(usual);
    buf_append(host, start, len);
    buf_append_byte(host, 0);
}

struct sums { /* of the body */
    char hex[65], base64[45];
};

static void write_sums(const struct backup_source *source, struct sums *out)
{
    snprintf(out->hex, sizeof out->hex, "%s", S3_EMPTY_SHA256);
    if (source == NULL)
        return;
    for (size_t i = 0; i < sizeof source->sha256; i++)
        snprintf(out->hex + 2 * i, 3, "%02x", source->sha256[i]);
    s3_base64(bytes_of(source->sha256, sizeof source->sha256), out->base64);
}

/* In order, as a signature wants them. */
static void add_headers(const struct work *w, struct s3_exchange *x, const char *host, const char *range,
                        const struct sums *sums, const char *now)
{
    const char *token = w->s->credentials.token;

    s3_exchange_header(x, "host", host);
    if (w->taken > 0) {
        if (w->etag[0] != '\0')
            s3_exchange_header(x, "if-match", w->etag);
        s3_exchange_header(x, "range", range);
    }
    if (x->source != NULL && x->source->only_new)
        s3_exchange_header(x, "if-none-match", "*");
    if (x->source != NULL && w->s->settings.checksums) /* a bucket with Object Lock takes nothing without one */
        s3_exchange_header(x, "x-amz-checksum-sha256", sums->base64);
    s3_exchange_header(x, "x-amz-content-sha256", sums->hex);
    s3_exchange_header(x, "x-amz-date", now);
    if (token[0] != '\0')
        s3_exchange_header(x, "x-amz-security-token", token);
}

static enum verdict try_once(struct work *w, err_t *err)
{
    struct s3_exchange x = {.method = w->q->method, .source = w->q->source, .ctx = w};
    struct buf url = {0}, host = {0}, signature = {0};
    char now[S3_TIME_BYTES], range[32];
    struct sums sums = {0};
    enum verdict verdict;
    size_t path;

    find_url(w, &url);
    buf_append_byte(&url, 0);
    find_host((const char *)url.data, &host);
    path = (size_t)(strchr(strstr((const char *)url.data, "://") + 3, '/') - (const char *)url.data);
    snprintf(range, sizeof range, "bytes=%" PRIu64 "-", w->taken - (w->taken > 0));
    write_sums(x.source, &sums);
    s3_time(w->s->now_ms() / 1000, now);
    add_headers(w, &x, (const char *)host.data, range, &sums, now);
    s3_sign(&(struct s3_to_sign){x.method, (const char *)url.data + path, w->q->query, x.headers, x.header_count,
                                 sums.hex, now, w->s->settings.region},
            w->s->credentials.id, w->s->credentials.secret, &signature);
    buf_append_byte(&signature, 0);
    s3_exchange_header(&x, "authorization", (const char *)signature.data);
    url.len--;
    buf_printf(&url, "%s%s", w->q->query[0] != '\0' ? "?" : "", w->q->query);
    buf_append_byte(&url, 0);
    x.url = (const char *)url.data;
    x.take = w->q->take != NULL ? take_part : NULL;
    w->skip = UINT64_MAX;
    w->x = &x;
    s3_exchange_run(&w->s->http, &x);
    verdict = judge(w, err);
    w->s->base.versioned |= x.has_version;
    w->wait_s = x.wait_s;
    s3_exchange_deinit(&x);
    buf_deinit(&url);
    buf_deinit(&host);
    buf_deinit(&signature);
    return verdict;
}

/* Between half and all of a time that doubles, so that those who were refused together do not come
 * back together. */
static void rest(struct work *w)
{
    uint64_t most = (uint64_t)PAUSE_MS << (w->tries < 10 ? w->tries : 10), wanted = (uint64_t)w->wait_s * 1000, left;

    left = most / 2 + prng_below(&w->s->jitter, most / 2 + 1);
    left = left > wanted ? left : wanted;
    left = left < PAUSE_MS_MAX ? left : PAUSE_MS_MAX;
    while (left > 0 && !atomic_load(w->s->base.stop)) {
        uint32_t step = left < PAUSE_STEP_MS ? (uint32_t)left : PAUSE_STEP_MS;
        w->s->pause(step);
        left -= step;
    }
}

err_t s3_request_run(struct target_s3 *s, const struct s3_request *q)
{
    struct work w = {.s = s, .q = q, .report = {s->base.report, sizeof s->base.report}};
    enum verdict verdict;
    uint64_t taken;
    err_t err;

    do {
        s->base.report[0] = '\0';
        taken = w.taken;
        err = s3_credentials_refresh(&s->credentials, &s->http, s->now_ms() / 1000, false, w.report);
        /* The credentials may have come from the same server, on a new connection. */
        if (err == OK && q->source != NULL && q->source->keeps_connection && s->http.has_connected)
            err = ERR_BUSY;
        verdict = err == OK ? try_once(&w, &err) : err == ERR_IO ? AGAIN : FAILED;
        s->base.is_connected &= !s->http.has_connected;
        w.moves += verdict == AT_ONCE;
        if (w.taken - taken >= BACKUP_PART_BYTES)
            w.tries = 0; /* it goes on */
        if (verdict == AGAIN && w.tries + 1 < s->settings.attempts)
            rest(&w);
        else if (verdict == AGAIN)
            verdict = FAILED;
        w.tries++;
    } while (verdict == AGAIN || verdict == AT_ONCE);
    if (err != OK && atomic_load(s->base.stop))
        return ERR_STOPPED;
    /* keys that are missing say nothing about what is in the bucket */
    return err == ERR_CONFIG ? ERR_IO : err;
}
