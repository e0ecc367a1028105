/* A bucket as backup target: S3's PUT, GET, DELETE and ListObjectsV2. s3_private.h says what is
 * where.
 *
 * The settings are those of Amazon's own tools, from the environment and their files. libcurl is
 * loaded and not linked: with everything it brings along it would cost each start time and memory,
 * also where there is no backup. */
#include <ctype.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/proxy.h"
#include "server/backup/s3/s3_private.h"

enum {
    KEY_BYTES_MAX = 1024,      /* as S3 has it */
    RECEIVE_BYTES = 256 << 10, /* at once */
    UNSENT_BYTES_MAX = 64 << 10,
    CONNECT_SECONDS = 10,
    SILENT_SECONDS = 30, /* without a byte: then it counts as gone */
    TRUST_SECONDS = 60,  /* then the authorities are read again: their file may have changed */
};

/* --- one exchange -------------------------------------------------------------------------------------------- */

err_t s3_http_open(struct s3_http *h, const atomic_bool *stop, struct s3_report report)
{
    h->stop = stop;
    if (libcurl_load(&h->curl))
        h->handle = h->curl.init();
    return h->handle != NULL
               ? OK
               : s3_fail(report, ERR_CONFIG, "a backup to s3:// needs libcurl.so.4: install the package libcurl4");
}

void s3_http_close(struct s3_http *h)
{
    if (h->handle != NULL)
        h->curl.cleanup(h->handle);
}

struct transfer {
    struct s3_http *http;
    struct s3_exchange *x;
    uint64_t at;     /* PUT: read so far */
    struct buf part; /* and not sent yet, from part_at */
    size_t part_at;
};

static size_t send_some(char *out, size_t size, size_t count, void *ctx)
{
    struct transfer *t = ctx;
    const struct backup_source *source = t->x->source;
    size_t n = size * count;

    if (t->part_at == t->part.len && t->at < source->bytes) {
        uint64_t left = source->bytes - t->at;
        buf_clear(&t->part);
        t->part_at = 0;
        t->x->err = source->read(source->ctx, t->at, min_size(left, BACKUP_PART_BYTES), &t->part);
        if (t->x->err != OK)
            return CURL_READFUNC_ABORT;
        t->at += t->part.len;
    }
    n = n < t->part.len - t->part_at ? n : t->part.len - t->part_at;
    memcpy(out, t->part.data + t->part_at, n);
    t->part_at += n;
    return n;
}

/* libcurl must not repeat an upload by itself. But after it has wanted to, libcurl 8.14 asks to rewind the handle's next
 * upload too, before that has begun, and a refusal would fail every later one. */
static int rewind_unsent(void *ctx, curl_off_t offset, int origin)
{
    const struct transfer *t = ctx;

    return t->at == 0 && offset == 0 && origin == SEEK_SET ? CURL_SEEKFUNC_OK : CURL_SEEKFUNC_CANTSEEK;
}

static size_t receive_some(char *data, size_t size, size_t count, void *ctx)
{
    struct s3_exchange *x = ((struct transfer *)ctx)->x;
    size_t n = size * count;

    if (x->take != NULL && x->status / 100 == 2) {
        x->err = x->take(x->ctx, bytes_of(data, n));
        return x->err == OK ? n : 0;
    }
    if (n > S3_ANSWER_BYTES_MAX - x->answer.len)
        return 0;
    buf_append(&x->answer, data, n);
    return n;
}

static bool take_value(struct bytes line, const char *name, char *out, size_t size)
{
    size_t len = strlen(name);

    if (line.len <= len || strncasecmp((const char *)line.data, name, len) != 0 || line.data[len] != ':')
        return false;
    line = bytes_of(line.data + len + 1, line.len - len - 1);
    while (line.len > 0 && isspace(line.data[0]))
        line = bytes_of(line.data + 1, line.len - 1);
    while (line.len > 0 && isspace(line.data[line.len - 1]))
        line.len--;
    snprintf(out, size, "%.*s", (int)line.len, (const char *)line.data);
    return true;
}

/* A line of the header. An answer may follow another one that was only on the way: "100 Continue",
 * or a proxy's. */
static size_t receive_header(char *data, size_t size, size_t count, void *ctx)
{
    struct s3_exchange *x = ((struct transfer *)ctx)->x;
    struct bytes line = {(const uint8_t *)data, size * count};
    char text[32];

    if (line.len > 9 && strncmp(data, "HTTP/", 5) == 0) {
        bytes_to_str(bytes_of(data + 9, 3), text, sizeof text);
        x->status = strtol(text, NULL, 10);
        x->has_end = false;
    }
    take_value(line, "x-amz-bucket-region", x->region, sizeof x->region);
    take_value(line, "location", x->location, sizeof x->location);
    take_value(line, "content-type", x->type, sizeof x->type);
    take_value(line, "etag", x->etag, sizeof x->etag);
    take_value(line, "date", x->date, sizeof x->date);
    take_value(line, "content-range", x->range, sizeof x->range);
    if (take_value(line, "x-amz-version-id", text, sizeof text))
        x->has_version = text[0] != '\0' && strcmp(text, "null") != 0;
    if (take_value(line, "retry-after", text, sizeof text))
        x->wait_s = (uint32_t)strtoul(text, NULL, 10); /* 0 for one that is a date */
    x->has_end = x->has_end || take_value(line, "content-length", text, sizeof text) ||
                 (take_value(line, "transfer-encoding", text, sizeof text) && strcasecmp(text, "chunked") == 0);
    return line.len;
}

static int look_at_stop(void *ctx, curl_off_t a, curl_off_t b, curl_off_t c, curl_off_t d)
{
    const struct transfer *t = ctx;
    (void)a, (void)b, (void)c, (void)d;
    return atomic_load(t->http->stop) ? 1 : 0;
}

static int prepare_socket(void *ctx, curl_socket_t fd, curlsocktype purpose)
{
    const struct transfer *t = ctx;
    const int bytes = UNSENT_BYTES_MAX;

    (void)purpose;
    t->http->has_connected = true;
    if (t->x->source != NULL && t->x->source->keeps_connection) {
        t->x->err = ERR_BUSY;
        return CURL_SOCKOPT_ERROR;
    }
    /* libcurl counts a byte as sent once the kernel has it. With megabytes waiting there, a slow upload would look
     * silent. */
    setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
    return CURL_SOCKOPT_OK;
}

static struct curl_slist *headers_of(struct s3_http *h, const struct s3_exchange *x)
{
    /* nobody waits for "100 Continue" */
    struct curl_slist *all = h->curl.slist_append(NULL, "Expect:");
    struct buf line = {0};

    for (size_t i = 0; i < x->header_count; i++) {
        buf_clear(&line);
        buf_printf(&line, "%s: %s", x->headers[i].name, x->headers[i].value);
        buf_append_byte(&line, 0);
        all = h->curl.slist_append(all, (const char *)line.data);
    }
    buf_deinit(&line);
    return all;
}

/* As in OpenSSL, a path that cannot be read is ignored. */
static const char *trust_variable(const char *name)
{
    const char *path = secure_getenv(name);

    return path != NULL && access(path, R_OK) == 0 ? path : NULL;
}

/* A distribution's libcurl ignores OpenSSL's variables. With an option refused, it would trust other CAs. */
static CURLcode set_trust(struct s3_http *h)
{
    const char *file = h->ca_file ?: trust_variable("SSL_CERT_FILE"), *dir = trust_variable("SSL_CERT_DIR");
    const CURLcode code = file == NULL ? CURLE_OK : h->curl.setopt(h->handle, CURLOPT_CAINFO, file);

    return code != CURLE_OK || dir == NULL || h->ca_file != NULL ? code
                                                                 : h->curl.setopt(h->handle, CURLOPT_CAPATH, dir);
}

/* The variables may come from k3s. Go also knows *.NAME and NAME:PORT, and prefers the name in capitals. libcurl then
 * applies its own rules to the remaining requests. */
static bool is_exempt_as_in_go(const char *url)
{
    const char *list = secure_getenv("NO_PROXY");

    return proxy_is_exempt(list != NULL && *list != '\0' ? list : secure_getenv("no_proxy"), url);
}

static void set_up(struct s3_http *h, struct transfer *t, struct curl_slist *headers)
{
    struct s3_exchange *x = t->x;

    h->curl.reset(h->handle);
    h->curl.setopt(h->handle, CURLOPT_URL, x->url);
    h->curl.setopt(h->handle, CURLOPT_PATH_AS_IS, 1L);
    h->curl.setopt(h->handle, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    h->curl.setopt(h->handle, CURLOPT_NOSIGNAL, 1L);
    h->curl.setopt(h->handle, CURLOPT_BUFFERSIZE, (long)RECEIVE_BYTES);
    h->curl.setopt(h->handle, CURLOPT_CONNECTTIMEOUT, (long)CONNECT_SECONDS);
    h->curl.setopt(h->handle, CURLOPT_LOW_SPEED_LIMIT, 1L);
    h->curl.setopt(h->handle, CURLOPT_LOW_SPEED_TIME, (long)SILENT_SECONDS);
    h->curl.setopt(h->handle, CURLOPT_SOCKOPTFUNCTION, prepare_socket);
    h->curl.setopt(h->handle, CURLOPT_SOCKOPTDATA, t);
    h->curl.setopt(h->handle, CURLOPT_NOPROGRESS, 0L);
    h->curl.setopt(h->handle, CURLOPT_XFERINFOFUNCTION, look_at_stop);
    h->curl.setopt(h->handle, CURLOPT_XFERINFODATA, t);
    h->curl.setopt(h->handle, CURLOPT_HTTPHEADER, headers);
    h->curl.setopt(h->handle, CURLOPT_HEADERFUNCTION, receive_header);
    h->curl.setopt(h->handle, CURLOPT_HEADERDATA, t);
    h->curl.setopt(h->handle, CURLOPT_WRITEFUNCTION, receive_some);
    h->curl.setopt(h->handle, CURLOPT_WRITEDATA, t);
    h->curl.setopt(h->handle, CURLOPT_ERRORBUFFER, x->trouble);
    h->curl.setopt(h->handle, CURLOPT_CA_CACHE_TIMEOUT, (long)TRUST_SECONDS);
    if (x->direct || is_exempt_as_in_go(x->url))
        h->curl.setopt(h->handle, CURLOPT_NOPROXY, "*");
    if (x->source != NULL) {
        h->curl.setopt(h->handle, CURLOPT_UPLOAD, 1L);
        h->curl.setopt(h->handle, CURLOPT_INFILESIZE_LARGE, (curl_off_t)x->source->bytes);
        h->curl.setopt(h->handle, CURLOPT_READFUNCTION, send_some);
        h->curl.setopt(h->handle, CURLOPT_READDATA, t);
        h->curl.setopt(h->handle, CURLOPT_SEEKFUNCTION, rewind_unsent);
        h->curl.setopt(h->handle, CURLOPT_SEEKDATA, t);
    }
    h->curl.setopt(h->handle, CURLOPT_CUSTOMREQUEST, x->method);
}

/* Trouble that no repetition mends. */
static bool stays(CURLcode code)
{
    return code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE || code == CURLE_URL_MALFORMAT ||
           code == CURLE_UNSUPPORTED_PROTOCOL;
}

void s3_exchange_header(struct s3_exchange *x, const char *name, const char *value)
{
    if (value != NULL && x->header_count < S3_HEADERS_MAX)
        x->headers[x->header_count++] = (struct s3_header){name, value};
}

void s3_exchange_run(struct s3_http *h, struct s3_exchange *x)
{
    struct transfer t = {.http = h, .x = x};
    struct curl_slist *headers = headers_of(h, x);
    CURLcode code;

    set_up(h, &t, headers);
    code = set_trust(h) ?: h->curl.perform(h->handle);
    if (code != CURLE_OK && x->trouble[0] == '\0')
        snprintf(x->trouble, sizeof x->trouble, "%s", h->curl.strerror(code));
    if (code == CURLE_OK)
        x->trouble[0] = '\0';
    x->final = stays(code);
    buf_append_byte(&x->answer, 0);
    x->answer.len--;
    buf_deinit(&t.part);
    h->curl.slist_free_all(headers);
}

void s3_exchange_deinit(struct s3_exchange *x)
{
    buf_deinit(&x->answer);
}

/* --- the operations ------------------------------------------------------------------------------------------ */

static err_t request_object(struct backup_target *t, const char *name, struct s3_request *q)
{
    struct target_s3 *s = (struct target_s3 *)t;
    char key[KEY_BYTES_MAX + 1];

    snprintf(key, sizeof key, "%s%s", s->prefix, name);
    q->key = key;
    q->query = q->query != NULL ? q->query : "";
    return s3_request_run(s, q);
}

static err_t hash_source(struct backup_source *s)
{
    struct digest *d = digest_sha256_new();
    struct buf part = {0};
    err_t err = OK;

    for (uint64_t at = 0; err == OK && at < s->bytes; at += part.len) {
        buf_clear(&part);
        err = s->read(s->ctx, at, min_size(s->bytes - at, BACKUP_PART_BYTES), &part);
        digest_add(d, buf_bytes(&part));
    }
    digest_finish(d, s->sha256);
    buf_deinit(&part);
    return err;
}

/* The signature covers the hash of the body. */
static err_t s3_put(struct backup_target *t, const char *name, const struct backup_source *source)
{
    struct backup_source hashed = *source;
    const err_t err = source->is_in_memory ? hash_source(&hashed) : OK;

    return err != OK ? err : request_object(t, name, &(struct s3_request){.method = "PUT", .source = &hashed});
}

static err_t s3_get(struct backup_target *t, const char *name, err_t (*take)(void *ctx, struct bytes part), void *ctx)
{
    struct buf query = {0};
    err_t err = t->versions_unix_ms == 0 ? OK : s3_version_query((struct target_s3 *)t, name, &query);

    if (err == OK)
        err = request_object(
            t, name,
            &(struct s3_request){.method = "GET", .query = (const char *)query.data, .take = take, .ctx = ctx});
    buf_deinit(&query);
    return err;
}

static err_t s3_remove(struct backup_target *t, const char *name)
{
    err_t err = request_object(t, name, &(struct s3_request){.method = "DELETE"});
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t s3_names(struct backup_target *t, const char *prefix, void (*each)(void *ctx, const char *name), void *ctx)
{
    struct target_s3 *s = (struct target_s3 *)t;
    const err_t err = s3_list(s, prefix, each, ctx);

    if (err == OK && t->lists_after[0] != '\0') {
        s->http.has_connected = false;
        t->is_connected = true;
    }
    return err;
}

static void s3_close(struct backup_target *t)
{
    struct target_s3 *s = (struct target_s3 *)t;

    s3_http_close(&s->http);
    s3_settings_deinit(&s->settings);
    s3_credentials_deinit(&s->credentials);
    mem_free(s->bucket);
    mem_free(s->prefix);
    arena_deinit(&s->arena);
    mem_free(s);
}

/* --- opening ------------------------------------------------------------------------------------------------- */

static void pause_ms(uint32_t ms)
{
    nanosleep(&(struct timespec){.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000L}, NULL);
}

/* BUCKET/PREFIX, taken as it is written: S3's names may hold anything. */
static err_t find_place(struct target_s3 *s, const char *place, struct s3_report report)
{
    const char *plain = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
    size_t bucket = strcspn(place, "/"), len;
    struct buf text = {0};

    if (strspn(place, plain) != bucket)
        return s3_fail(report, ERR_CONFIG, "s3://%.100s: a bucket name may contain only letters, digits and ._-",
                       place);
    buf_append(&text, place, bucket);
    buf_append_byte(&text, 0);
    s->bucket = (char *)buf_take(&text).data;
    place += bucket + (place[bucket] == '/');
    for (len = strlen(place); len > 0 && place[len - 1] == '/';)
        len--;
    if (len + 1 + BACKUP_NAME_MAX > KEY_BYTES_MAX)
        return s3_fail(report, ERR_CONFIG, "s3://%s/%.100s...: the prefix is longer than %d bytes", s->bucket, place,
                       KEY_BYTES_MAX - BACKUP_NAME_MAX - 1);
    buf_printf(&text, "%.*s%s", (int)len, place, len == 0 ? "" : "/");
    buf_append_byte(&text, 0);
    s->prefix = (char *)buf_take(&text).data;
    return OK;
}

err_t target_s3_open(const char *place, const struct backup_access *a, const atomic_bool *stop, char *report,
                     size_t report_size, struct backup_target **out)
{
    static const struct backup_target_ops ops = {s3_put, s3_get, s3_names, s3_remove, s3_close};
    struct target_s3 *s = mem_zalloc(sizeof *s);
    struct s3_report why = {report, report_size};
    err_t err;

    s->base = (struct backup_target){.ops = &ops, .stop = stop};
    s->now_ms = clock_unix_ms;
    s->pause = pause_ms;
    s->credentials.of_instance = a->instance_role;
    s->credentials.variables = text_split(&s->arena, a->variables ?: "", "\n");
    prng_init(&s->jitter, clock_unix_ms() ^ (uintptr_t)s);
    err = find_place(s, place, why);
    if (err == OK)
        err = s3_http_open(&s->http, stop, why);
    if (err == OK)
        err = s3_settings_read(s->credentials.variables, &s->settings, why);
    s->http.ca_file = s->settings.ca_file;
    if (err == OK)
        err = s3_credentials_refresh(&s->credentials, NULL, clock_unix_ms() / 1000, false, why);
    if (err == OK)
        *out = &s->base;
    else
        s3_close(&s->base);
    return err;
}
