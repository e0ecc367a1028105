#include "cmd/orlopctl/http.h"

#include <errno.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/json/read.h"
#include "base/known_texts.h"
#include "base/os/libcurl.h"
#include "base/os/proxy.h"
#include "base/os/unreadable.h"
#include "base/tls/tls_shown.h"
#include "base/tls/trust.h"
#include "pages.pb-c.h"

static struct libcurl libcurl; /* after the first new_handle() */

static CURL *new_handle(void)
{
    if (libcurl.init == NULL && (!libcurl_load(&libcurl) || libcurl.url == NULL))
        ctl_fail(CTL_ERROR,
                 "this command needs " LIBCURL_FILE ", of version 7.62 or later: install the package libcurl4");
    return libcurl.init();
}

static size_t collect(char *data, size_t size, size_t count, void *ctx)
{
    buf_append(ctx, data, size * count);
    return size * count;
}

/* A request must not be sent with weaker TLS settings than were asked for. */
static void set_tls_option(CURL *curl, CURLoption option, const void *value)
{
    const CURLcode code = libcurl.setopt(curl, option, value);

    if (code != CURLE_OK)
        ctl_fail(CTL_ERROR, "cannot set up TLS in libcurl: %s", libcurl.strerror(code));
}

/* The hook gets libcurl's SSL_CTX, which another major version of OpenSSL would corrupt. */
static void set_tls_hook(CURL *curl, curl_ssl_ctx_callback hook, const void *ctx)
{
    const char *library = libcurl.version_info(CURLVERSION_NOW)->ssl_version ?: "no TLS library";
    char wanted[32];

    snprintf(wanted, sizeof wanted, "OpenSSL/%d.", OPENSSL_VERSION_MAJOR);
    if (strstr(library, wanted) == NULL)
        ctl_fail(
            CTL_ERROR,
            "cannot verify the server: libcurl uses %s, and orlopctl uses OpenSSL %d. Build orlopctl with the same "
            "OpenSSL as libcurl, or use the static programs",
            library, OPENSSL_VERSION_MAJOR);
    set_tls_option(curl, CURLOPT_SSL_CTX_FUNCTION, hook);
    set_tls_option(curl, CURLOPT_SSL_CTX_DATA, ctx);
}

static int verify_host(X509_STORE_CTX *ctx, void *curl)
{
    CURLU *parts = libcurl.url();
    char *url, *host = NULL;
    const bool has_host = libcurl.getinfo(curl, CURLINFO_EFFECTIVE_URL, &url) == CURLE_OK &&
                          libcurl.url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK &&
                          libcurl.url_get(parts, CURLUPART_HOST, &host, 0) == CURLUE_OK;
    const int good = trust_verify_server(ctx, has_host ? host : NULL);

    libcurl.url_cleanup(parts);
    libcurl.free_text(host);
    return good;
}

/* Files are read, and servers are verified, by the same rules as everywhere, and not by curl's. `line`: the command
 * line. */
static CURLcode trust_as_others(CURL *curl, void *ssl_ctx, void *line)
{
    const char *ca_file = line_text(line, "cacert"), *cert = line_text(line, "cert"), *key = line_text(line, "key");
    X509_STORE *store;
    char why[300];

    if (!line_has(line, "insecure-skip-tls-verify")) {
        if (trust_open_whole(*ca_file == '\0' ? NULL : ca_file, why, sizeof why, &store) != OK)
            ctl_fail(CTL_BAD_ARGUMENTS, "%s", why);
        SSL_CTX_set_cert_store(ssl_ctx, store);
        SSL_CTX_set_cert_verify_callback(ssl_ctx, verify_host, curl);
    }
    if (*cert != '\0' && tls_show(ssl_ctx, cert, *key != '\0' ? key : cert, why, sizeof why) != OK)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s", why);
    return CURLE_OK;
}

/* Dates are not checked, so that the caller can say whose clock is wrong. */
static int verify_by_digest(X509_STORE_CTX *ctx, void *digest)
{
    const STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(ctx);
    struct arena a = {0};
    bool trusted = false;
    uint8_t sum[32];

    for (int i = 0; i < sk_X509_num(sent) && !trusted; i++)
        trusted = X509_digest(sk_X509_value(sent, i), EVP_sha256(), sum, NULL) == 1 &&
                  strcmp(text_hex(&a, bytes_of(sum, sizeof sum)), digest) == 0 &&
                  X509_verify(X509_STORE_CTX_get0_cert(ctx), X509_get0_pubkey(sk_X509_value(sent, i))) == 1;
    arena_deinit(&a);
    X509_STORE_CTX_set_error(ctx, trusted ? X509_V_OK : X509_V_ERR_CERT_UNTRUSTED);
    return trusted;
}

static CURLcode trust_digest(CURL *curl, void *ssl_ctx, void *digest)
{
    (void)curl;
    SSL_CTX_set_cert_verify_callback(ssl_ctx, verify_by_digest, digest);
    return CURLE_OK;
}

/* The caller frees the list after the request. */
static struct curl_slist *set_pinned_tls(CURL *curl, struct ctl *c, const char *endpoint, const struct http_request *r)
{
    struct curl_slist *address =
        libcurl.slist_append(NULL, ctl_text(c, "::%s", text_after(endpoint, "https://") ?: endpoint));

    libcurl.setopt(curl, CURLOPT_URL, ctl_text(c, "https://%s%s", r->server_name, r->path));
    set_tls_option(curl, CURLOPT_CONNECT_TO, address);
    set_tls_option(curl, CURLOPT_CAINFO, NULL);
    (void)libcurl.setopt(curl, CURLOPT_CAPATH, NULL); /* verify_by_digest() ignores the CAs in any case */
    set_tls_hook(curl, trust_digest, r->ca_digest);
    return address;
}

static void check_file(const struct line *l, const char *flag, const char *what)
{
    const char *path = line_text(l, flag), *why = *path == '\0' ? NULL : unreadable_why(path);

    if (why != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "cannot load %s %s: %s", what, path, why);
}

static void set_tls(CURL *curl, const struct line *l)
{
    bool careless = line_has(l, "insecure-skip-tls-verify");

    check_file(l, "cacert", "CA");
    check_file(l, "cert", "certificate");
    check_file(l, "key", "key");
    if (careless)
        (void)libcurl.setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L); /* if that fails, curl verifies */
    if (!careless || *line_text(l, "cert") != '\0')
        set_tls_hook(curl, trust_as_others, l);
    if (*line_text(l, "cacert") != '\0')
        set_tls_option(curl, CURLOPT_CAINFO, NULL);
}

/* 0: `text` has another format. The release's libcurl is built without its own parser. */
static int64_t parse_time(const char *text, const char *format)
{
    struct tm time = {0};

    return strptime(text, format, &time) == NULL ? 0 : timegm(&time);
}

static size_t take_header(char *line, size_t size, size_t count, void *ctx)
{
    struct http_facts *facts = ctx;
    char text[64];

    if (size * count > 5 && size * count < sizeof text && strncasecmp(line, "Date:", 5) == 0) {
        memcpy(text, line + 5, size * count - 5);
        text[size * count - 5] = '\0';
        facts->now_s = parse_time(text, " %a, %d %b %Y %T GMT");
    }
    return size * count;
}

/* The dates of the server's own certificate, which comes first. */
static void take_certificate(CURL *curl, struct http_facts *facts)
{
    struct curl_certinfo *info = NULL;

    if (libcurl.getinfo(curl, CURLINFO_CERTINFO, &info) != CURLE_OK || info == NULL || info->num_of_certs < 1)
        return;
    for (const struct curl_slist *line = info->certinfo[0]; line != NULL; line = line->next) {
        if (strncmp(line->data, "Start date:", 11) == 0)
            facts->certificate_begins_s = parse_time(line->data + 11, "%b %d %T %Y GMT");
        if (strncmp(line->data, "Expire date:", 12) == 0)
            facts->certificate_ends_s = parse_time(line->data + 12, "%b %d %T %Y GMT");
    }
}

/* curl reports the same timeout for a host that is gone and for a TLS handshake that gets no response. */
static int close_socket(void *ctx, curl_socket_t fd)
{
    struct http_facts *facts = ctx;
    struct sockaddr_storage address;
    socklen_t len = sizeof address;

    facts->connected |= getpeername(fd, (struct sockaddr *)&address, &len) == 0;
    return close(fd);
}

/* By liborlop's rules instead of curl's. False: the endpoint is reached directly. */
static bool set_proxy(CURL *curl, struct ctl *c, const char *endpoint)
{
    struct orlop_options o = {0};
    struct buf url = {0};
    struct bytes login;

    ctl_set_proxy(&o);
    if (!proxy_applies(o.proxy, o.no_proxy, ctl_with_scheme(c, endpoint, true)))
        return false;
    proxy_url(o.proxy, &url);
    libcurl.setopt(curl, CURLOPT_PROXY, url.data);
    buf_deinit(&url);
    login = proxy_login(o.proxy);
    if (login.len > 0)
        libcurl.setopt(curl, CURLOPT_PROXYUSERPWD, ctl_text(c, "%.*s", (int)login.len, (const char *)login.data));
    libcurl.setopt(curl, CURLOPT_NOPROXY, "");
    libcurl.setopt(curl, CURLOPT_HTTPPROXYTUNNEL, 1L);
    libcurl.setopt(curl, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
    return true;
}

static bool has_tunnel(CURL *curl)
{
    long status = 0;

    libcurl.getinfo(curl, CURLINFO_HTTP_CONNECTCODE, &status);
    return status == 200;
}

const char *http_send(struct ctl *c, const char *endpoint, const struct http_request *r, struct buf *page,
                      struct http_facts *facts)
{
    const struct line *l = &c->line;
    CURL *curl = new_handle();
    const bool has_proxy = !r->to_peer_url && !c->bypasses_proxy && set_proxy(curl, c, endpoint);
    struct curl_slist *headers = NULL, *address = NULL;
    struct buf url = {0};
    CURLcode code;
    long os_error = 0;
    bool blocked;

    buf_append_str(&url, ctl_with_scheme(c, endpoint, ctl_uses_tls(l)));
    while (url.len > 0 && url.data[url.len - 1] == '/')
        url.len--;
    buf_append_str(&url, r->path);
    buf_append_byte(&url, 0);
    libcurl.setopt(curl, CURLOPT_URL, url.data);
    /* orlop serves HTTP/1 on every TLS port, also on one that keeps HTTP/2 for gRPC. */
    libcurl.setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    if (!has_proxy)
        libcurl.setopt(curl, CURLOPT_NOPROXY, "*");
    libcurl.setopt(curl, CURLOPT_WRITEFUNCTION, collect);
    libcurl.setopt(curl, CURLOPT_WRITEDATA, page);
    libcurl.setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, (long)line_ms(l, "dial-timeout"));
    libcurl.setopt(curl, CURLOPT_TIMEOUT_MS, (long)(ctl_timeout_ms(c) + r->extra_ms));
    if (r->body != NULL)
        libcurl.setopt(curl, CURLOPT_POSTFIELDS, r->body);
    if (r->ca_digest != NULL)
        address = set_pinned_tls(curl, c, endpoint, r);
    else if (strncasecmp((const char *)url.data, "http://", 7) != 0)
        set_tls(curl, l);
    if (c->token != NULL) {
        struct buf header = {0};

        buf_printf(&header, "Authorization: Bearer %s", c->token);
        buf_append_byte(&header, 0);
        headers = libcurl.slist_append(NULL, (const char *)header.data);
        buf_deinit(&header);
        libcurl.setopt(curl, CURLOPT_HTTPHEADER, headers);
    }
    *facts = (struct http_facts){0};
    libcurl.setopt(curl, CURLOPT_HEADERFUNCTION, r->head != NULL ? collect : take_header);
    libcurl.setopt(curl, CURLOPT_HEADERDATA, r->head != NULL ? (void *)r->head : facts);
    libcurl.setopt(curl, CURLOPT_CLOSESOCKETFUNCTION, close_socket);
    libcurl.setopt(curl, CURLOPT_CLOSESOCKETDATA, facts);
    libcurl.setopt(curl, CURLOPT_CERTINFO, 1L);
    code = libcurl.perform(curl);
    take_certificate(curl, facts);
    libcurl.getinfo(curl, CURLINFO_RESPONSE_CODE, &facts->status);
    if (code == CURLE_COULDNT_CONNECT && !has_proxy)
        libcurl.getinfo(curl, CURLINFO_OS_ERRNO, &os_error);
    facts->unreachable =
        code == CURLE_COULDNT_RESOLVE_HOST || code == CURLE_COULDNT_CONNECT || code == CURLE_OPERATION_TIMEDOUT;
    facts->is_untrusted = code == CURLE_PEER_FAILED_VERIFICATION;
    blocked = has_proxy && !has_tunnel(curl);
    libcurl.cleanup(curl); /* may set facts->connected */
    facts->connected &= !blocked;
    libcurl.slist_free_all(headers);
    libcurl.slist_free_all(address);
    buf_append_byte(page, 0);
    buf_deinit(&url);
    return code == CURLE_OK ? NULL : os_error == ECONNREFUSED ? TEXT_CONNECTION_REFUSED : libcurl.strerror(code);
}

/* As http_read(), but only over gRPC. On an error, `page` and its status stay as they are. */
static const char *call(struct ctl *c, const char *endpoint, const char *path, struct buf *page,
                        struct http_facts *facts)
{
    Orloppb__PageRequest q = ORLOPPB__PAGE_REQUEST__INIT;
    struct orlop_client *client = ctl_client_of(c, endpoint);
    struct orlop_reply *reply;
    struct arena arena = {0};
    const char *why = NULL;

    if (c->token != NULL)
        (void)orlop_client_set_token(client, c->token); /* saves a login for every page */
    q.target = (char *)(uintptr_t)path;
    reply = orlop_call(orlop_with(ctl_raw(client, "/orloppb.Pages/Get", &q.base), ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    facts->lacks_call = orlop_code(reply) == ORLOP_UNIMPLEMENTED;
    if (orlop_code(reply) == ORLOP_OK) {
        const Orloppb__PageResponse *response = ctl_decode(&arena, reply, &orloppb__page_response__descriptor);

        facts->status = response->status;
        facts->now_s = response->now_s;
        buf_clear(page);
        buf_append(page, response->body.data, response->body.len);
        buf_append_byte(page, 0);
    } else if (facts->lacks_call) {
        why = "etcd serves it only at an http:// or https:// client URL; with "
              "--listen-client-http-urls, only at those URLs";
    } else {
        why = ctl_text(c, "%s", orlop_text(reply));
    }
    arena_deinit(&arena);
    orlop_reply_free(reply);
    orlop_client_free(client);
    return why;
}

const char *http_read(struct ctl *c, const char *endpoint, const char *path, struct buf *page, struct http_facts *facts)
{
    const char *why = http_send(c, endpoint, &(struct http_request){.path = path}, page, facts), *call_why;

    if (facts->unreachable || (why == NULL && (facts->status == 200 || facts->status == 404)))
        return why;
    call_why = call(c, endpoint, path, page, facts);
    return why == NULL ? NULL : call_why;
}

const char *http_get(struct ctl *c, const char *endpoint, const char *path, struct buf *page)
{
    struct http_facts facts;
    const char *why = http_read(c, endpoint, path, page, &facts);

    if (facts.status != 200)
        page->data[0] = '\0';
    return why;
}

void http_log_in(struct ctl *c)
{
    Etcdserverpb__AuthenticateRequest q = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    struct orlop_client *client = ctl_client(c);
    const Etcdserverpb__AuthenticateResponse *reply;
    const char *why;

    if (line_has(&c->line, "auth-jwt-token")) {
        c->token = line_text(&c->line, "auth-jwt-token");
        if (!orlop_client_set_token(client, c->token)) /* libcurl would send a line break as it is */
            ctl_fail(CTL_BAD_ARGUMENTS, "--auth-jwt-token has a line break or another control character; remove it");
        return;
    }
    if (c->token != NULL || c->user == NULL || *c->user == '\0')
        return;
    q.name = (char *)(uintptr_t)c->user;
    q.password = (char *)(uintptr_t)(c->password == NULL ? "" : c->password);
    reply = ctl_try(c, ctl_raw(client, "/etcdserverpb.Auth/Authenticate", &q.base),
                    (const ProtobufCMessageDescriptor *)&etcdserverpb__authenticate_response__descriptor, &why);
    if (reply != NULL)
        c->token = reply->token;
}

struct json_object *http_json(struct ctl *c, const char *path, const char *what, struct buf *page)
{
    const char *why = NULL;

    http_log_in(c);
    for (const char **endpoint = ctl_endpoints(c); *endpoint != NULL; endpoint++) {
        struct http_facts facts;
        struct json_object *json;

        buf_clear(page);
        why = http_read(c, *endpoint, path, page, &facts);
        json = why == NULL && facts.status == 200 ? json_read_large(bytes_str((const char *)page->data)) : NULL;
        if (why == NULL && facts.status == 404)
            why = "only orlop has that page";
        else if (facts.status == 401 || facts.status == 403)
            why = ctl_text(c, "%.200s; use a user who may read every key", page->data);
        else if (why == NULL)
            why = ctl_text(c, "HTTP status %ld", facts.status);
        if (json != NULL)
            return json;
        why = ctl_text(c, "%s: %s", *endpoint, why);
    }
    ctl_fail(CTL_ERROR, "cannot read %s from %s", what, why);
}
