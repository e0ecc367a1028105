/* connect -- from the flags to clients, and from requests to answers. */
#include "cmd/orlopctl/ctl.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "admin/activity/activity.h"
#include "base/encoding/text.h"
#include "base/os/shared_socket.h"
#include "base/os/shell.h"
#include "base/url.h"
#include "cmd/orlopctl/discovery.h"
#include "cmd/orlopctl/fail.h"
#include "proto/reason.h"

enum { START_WAIT_MS = 1000 };

/* --- who -------------------------------------------------------------------------------------- */

/* False: a signal asks to stop, and waits until it is let through. */
static bool await_line(const sigset_t *signals)
{
    struct pollfd fds[] = {{STDIN_FILENO, POLLIN, 0}, {signalfd(-1, signals, SFD_CLOEXEC), POLLIN, 0}};

    while (poll(fds, 2, -1) < 0)
        ;
    close(fds[1].fd);
    return fds[1].revents == 0;
}

/* The terminal shows again what is typed, whatever ends the question. */
static char *read_unseen(struct ctl *c, const struct termios *before)
{
    struct termios quiet = *before;
    sigset_t signals, mask;
    char *line = NULL;

    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGQUIT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGHUP);
    sigprocmask(SIG_BLOCK, &signals, &mask);
    quiet.c_lflag &= ~(tcflag_t)ECHO;
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &quiet);
    if (await_line(&signals))
        line = ctl_read_line(c);
    tcsetattr(STDIN_FILENO, TCSAFLUSH, before);
    puts("");
    fflush(stdout);
    /* here it ends the program, unless the command catches signals */
    sigprocmask(SIG_SETMASK, &mask, NULL);
    if (line == NULL)
        ctl_fail(CTL_INTERRUPTED, "interrupted");
    return line;
}

char *ctl_ask_password(struct ctl *c, const char *what)
{
    struct termios before;
    char *line;

    printf("%s", what);
    fflush(stdout);
    if (tcgetattr(STDIN_FILENO, &before) == 0)
        return read_unseen(c, &before);
    line = ctl_read_line(c);
    puts("");
    return line;
}

void ctl_credentials(struct ctl *c, const char *user, const char *password, struct orlop_options *o)
{
    const char *colon = strchr(user, ':');

    if (*user == '\0')
        return;
    if (*password == '\0' && colon != NULL) {
        struct bytes name = arena_copy(&c->arena, bytes_of(user, (size_t)(colon - user) + 1));

        ((char *)(uintptr_t)name.data)[name.len - 1] = '\0';
        user = (const char *)name.data;
        password = colon + 1;
    } else if (*password == '\0') {
        password = ctl_ask_password(c, "Password: ");
    }
    if (*user == '\0' || *password == '\0') /* nobody in particular, as etcdctl takes it */
        return;
    o->user = user;
    o->password = password;
}

/* --- where ------------------------------------------------------------------------------------ */

static const char *or_null(const char *text)
{
    return *text == '\0' ? NULL : text;
}

static void check_file(const char *file)
{
    if (*file != '\0' && access(file, R_OK) != 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "open %s: no such file or directory", file);
}

struct ctl_store {
    struct ctl_store *next;
    char dir[PATH_MAX], url[SHARED_SOCKET_URL_BYTES]; /* the URL may need a descriptor, which stays open */
};

static bool explains_silence(struct ctl *c, const char *data_dir)
{
    const struct activity found = activity_read_data_dir(&c->arena, data_dir);

    return activity_explains_silence(&found);
}

/* The socket of the embedded store in this directory. NULL: the endpoint is an address. */
static const char *store_url(struct ctl *c, struct bytes endpoint)
{
    struct ctl_store found = {.next = c->stores};
    int fd;

    if (!bytes_to_str(endpoint, found.dir, sizeof found.dir) || found.dir[strcspn(found.dir, ":/")] == ':')
        return NULL;
    for (const struct ctl_store *s = c->stores; s != NULL; s = s->next)
        if (strcmp(s->dir, found.dir) == 0)
            return s->url;
    fd = open(found.dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 && strchr(found.dir, '/') != NULL)
        ctl_fail(CTL_BAD_CONNECTION, "cannot open data directory %s: %s", found.dir, strerror(errno));
    if (fd < 0)
        return NULL;
    if (faccessat(fd, SHARED_FILE_NAME, F_OK, 0) != 0 && faccessat(fd, SHARED_SOCKET_NAME, F_OK, 0) != 0 &&
        errno == ENOENT && !(c->seeks_the_dead && explains_silence(c, found.dir)))
        ctl_fail(CTL_BAD_CONNECTION,
                 "%s has no socket of a running store: start its program. If that runs, read its log before "
                 "you restart it: the directory may have been moved or mounted over. For orlop itself, or a store with "
                 "--listen-client-urls, pass a client URL. For the disk of a lost server, run `orlopctl recover %s`",
                 found.dir, shell_operand(&c->arena, found.dir));
    shared_socket_url(found.dir, fd, found.url);
    c->stores = memcpy(arena_alloc(&c->arena, sizeof found), &found, sizeof found);
    return c->stores->url;
}

/* With certificates, or without --insecure-transport, an endpoint that says nothing about it is
 * meant with TLS. */
const char *ctl_with_scheme(struct ctl *c, const char *endpoints, bool tls)
{
    struct buf out = {0};
    struct bytes copy;

    for (const char *p = endpoints; *p != '\0';) {
        const char *store;
        size_t len;

        p += strspn(p, " \t");
        len = strcspn(p, ",");
        store = store_url(c, bytes_of(p, len));
        if (store == NULL && tls && len > 0 && memmem(p, len, "://", 3) == NULL)
            buf_append_str(&out, "https://");
        buf_append_bytes(&out, store != NULL ? bytes_str(store) : bytes_of(p, len));
        p += len;
        if (*p != '\0')
            buf_append_byte(&out, (uint8_t)*p++);
    }
    buf_append_byte(&out, 0);
    copy = arena_copy(&c->arena, buf_bytes(&out));
    buf_deinit(&out);
    return (const char *)copy.data;
}

static const char *variable(const char *name, const char *other_name)
{
    return or_null(getenv(name) ?: "") ?: getenv(other_name);
}

void ctl_set_proxy(struct orlop_options *o)
{
    o->proxy = variable("HTTPS_PROXY", "https_proxy");
    o->no_proxy = variable("NO_PROXY", "no_proxy");
}

static void log_line(void *ctx, enum orlop_level level, const char *line)
{
    (void)ctx;
    (void)level;
    fprintf(stderr, "%s\n", line);
}

bool ctl_uses_tls(const struct line *l)
{
    return line_has(l, "cacert") || line_has(l, "cert") || !line_has(l, "insecure-transport") ||
           line_has(l, "insecure-skip-tls-verify");
}

/* However many clients there are, a password is asked for once. */
static void set_user(struct ctl *c, struct orlop_options *o)
{
    if (!c->knows_user) {
        ctl_credentials(c, line_text(&c->line, "user"), line_text(&c->line, "password"), o);
        c->user = o->user;
        c->password = o->password;
        c->knows_user = true;
    }
    o->user = c->user;
    o->password = c->password;
}

/* Somebody at a terminal has mistyped a port more often than he is early; a script that has just
 * started its server waits as long as the command may take. */
uint64_t ctl_start_wait_ms(const struct ctl *c)
{
    if (!c->seeks_the_dead && !isatty(STDERR_FILENO))
        return 0;
    return line_given(&c->line, "dial-timeout") ? (uint64_t)line_ms(&c->line, "dial-timeout") : START_WAIT_MS;
}

/* The endpoints that have TLS, or those that lack it. */
static const char *endpoints_with(struct ctl *c, char **urls, bool tls)
{
    struct buf list = {0};

    for (; *urls != NULL; urls++)
        if (url_is_secure(text_trim(*urls)) == tls)
            buf_printf(&list, "%s%s", list.len > 0 ? "," : "", text_trim(*urls));
    return arena_take_text(&c->arena, &list);
}

/* Whether one of them crosses the network without TLS. */
static bool has_plain_tcp(char **urls)
{
    for (; *urls != NULL; urls++)
        if (text_after(text_trim(*urls), "http://") != NULL)
            return true;
    return false;
}

/* The library refuses TLS options beside an endpoint without TLS. In etcdctl the first endpoint decides, and scripts
 * leave ETCDCTL_CACERT set for every cluster. So only a command that would send a password or a token is refused. */
struct orlop_client *ctl_connect(struct ctl *c, struct orlop_options o)
{
    char **urls = text_split(&c->arena, o.endpoints, ",");
    const bool has_tls = o.ca_file != NULL || o.cert_file != NULL || o.key_file != NULL || o.insecure_skip_verify;
    const bool has_secret = c->sets_password || o.token != NULL || (o.user != NULL && *o.user != '\0');

    if (has_tls && *urls != NULL && !(has_secret && has_plain_tcp(urls))) {
        const bool uses_tls = url_is_secure(text_trim(*urls));

        o.endpoints = endpoints_with(c, urls, uses_tls);
        if (!uses_tls) {
            o.ca_file = o.cert_file = o.key_file = NULL;
            o.insecure_skip_verify = false;
        }
    }
    return orlop_connect(&o);
}

struct orlop_client *ctl_client_of(struct ctl *c, const char *endpoints)
{
    const struct line *l = &c->line;
    const char *ca = line_text(l, "cacert"), *cert = line_text(l, "cert"), *key = line_text(l, "key");
    struct orlop_options o = {
        ORLOP_OPTIONS,
        .endpoints = ctl_with_scheme(c, endpoints, ctl_uses_tls(l)),
        .ca_file = or_null(ca),
        .cert_file = or_null(cert),
        .key_file = or_null(key),
        .insecure_skip_verify = line_has(l, "insecure-skip-tls-verify"),
        .connect_timeout_ms = (uint64_t)line_ms(l, "dial-timeout"),
        .keepalive_ms = (uint64_t)line_ms(l, "keepalive-time"),
        .keepalive_timeout_ms = (uint64_t)line_ms(l, "keepalive-timeout"),
        .call_timeout_ms = c->limits_calls ? (uint64_t)ctl_timeout_ms(c) : 0,
        .own_loop = true,
        .start_wait_ms = ctl_start_wait_ms(c),
        .log = line_has(l, "debug") ? log_line : NULL,
    };

    if ((*cert == '\0') != (*key == '\0'))
        ctl_fail(CTL_BAD_ARGUMENTS, "KeyFile and CertFile must both be present[key: %s, cert: %s]", key, cert);
    check_file(cert);
    check_file(key);
    check_file(ca);
    if (line_has(l, "auth-jwt-token"))
        o.token = line_text(l, "auth-jwt-token");
    else
        set_user(c, &o);
    if (!c->bypasses_proxy)
        ctl_set_proxy(&o);
    return ctl_connect(c, o);
}

static const char *endpoints_text(struct ctl *c)
{
    const char *domain = line_text(&c->line, "discovery-srv"), *endpoints;

    endpoints = *domain == '\0' ? line_text(&c->line, "endpoints")
                                : discovery_endpoints(c, domain, line_text(&c->line, "discovery-srv-name"));
    if (*endpoints == '\0')
        ctl_fail(CTL_BAD_CONNECTION, "etcdclient: no available endpoints");
    return endpoints;
}

struct orlop_client *ctl_client(struct ctl *c)
{
    if (c->client == NULL)
        c->client = ctl_client_of(c, endpoints_text(c));
    return c->client;
}

const char **ctl_endpoints(struct ctl *c)
{
    const char *text = endpoints_text(c);
    char *copy = (char *)(uintptr_t)arena_copy(&c->arena, bytes_of(text, strlen(text) + 1)).data, *p;
    const char **out = arena_zalloc(&c->arena, (strlen(text) + 2) * sizeof *out);

    for (size_t count = 0; (p = strsep(&copy, ",")) != NULL;)
        out[count++] = p;
    return out;
}

/* Embedded members may have no client URL. */
const char **ctl_client_urls(struct ctl *c, const Etcdserverpb__MemberListResponse *m)
{
    const char **out;
    size_t count = 0;

    for (size_t i = 0; i < m->n_members; i++)
        count += m->members[i]->n_clienturls;
    if (count == 0 && m->n_members == 1)
        return ctl_endpoints(c);
    if (count == 0)
        ctl_fail(CTL_ERROR, "no member has a client URL: remove --cluster, and name each member in --endpoints");
    out = arena_zalloc(&c->arena, (count + 1) * sizeof *out);
    count = 0;
    for (size_t i = 0; i < m->n_members; i++) {
        for (size_t n = 0; n < m->members[i]->n_clienturls; n++)
            out[count++] = m->members[i]->clienturls[n];
    }
    return out;
}

const char **ctl_members(struct ctl *c)
{
    if (!line_has(&c->line, "cluster"))
        return ctl_endpoints(c);
    return ctl_client_urls(c,
                           ctl_call(c, orlop_members(ctl_client(c)), &etcdserverpb__member_list_response__descriptor));
}

/* --- calls ------------------------------------------------------------------------------------ */

int64_t ctl_timeout_ms(const struct ctl *c)
{
    return line_ms(&c->line, "command-timeout");
}

struct orlop_request *ctl_raw(struct orlop_client *client, const char *path, const ProtobufCMessage *message)
{
    struct buf out = {0};
    struct orlop_request *r;

    pb_encode(message, &out);
    r = orlop_raw(client, path, ctl_bytes(buf_bytes(&out)));
    buf_deinit(&out);
    return r;
}

static struct bytes message_of(const struct orlop_reply *r)
{
    if (orlop_code(r) != ORLOP_OK)
        ctl_fail(CTL_ERROR, "%s", orlop_text(r));
    return ctl_from(orlop_message(r));
}

static void *expect_decoded(void *m)
{
    if (m == NULL)
        ctl_fail(CTL_ERROR,
                 "cannot decode the server's response; check that --endpoints names an orlop or etcd member");
    return m;
}

void *ctl_decode(struct arena *arena, const struct orlop_reply *r, const ProtobufCMessageDescriptor *kind)
{
    return expect_decoded(pb_decode(kind, arena, message_of(r)));
}

void *ctl_decode_in_place(struct arena *arena, const struct orlop_reply *r, const ProtobufCMessageDescriptor *kind)
{
    return expect_decoded(pb_decode_in_place(kind, arena, message_of(r)));
}

void *ctl_try(struct ctl *c, struct orlop_request *r, const ProtobufCMessageDescriptor *kind, const char **why)
{
    struct orlop_reply *reply = orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    void *m = orlop_code(reply) == ORLOP_OK ? ctl_decode(&c->arena, reply, kind) : NULL;

    if (m == NULL)
        *why = ctl_note_error(ctl_text(c, "%s", orlop_text(reply)));
    orlop_reply_free(reply);
    return m;
}

void ctl_fail_call(const char *why)
{
    /* without a login there is no connection */
    ctl_fail(reason_of(why) == REASON_LOGIN_FAILED ? CTL_BAD_CONNECTION : CTL_ERROR, "%s", why);
}

void *ctl_call(struct ctl *c, struct orlop_request *r, const ProtobufCMessageDescriptor *kind)
{
    const char *why;
    void *m = ctl_try(c, r, kind, &why);

    if (m == NULL)
        ctl_fail_call(why);
    return m;
}

void *ctl_call_last(struct ctl *c, struct orlop_request *r, const ProtobufCMessageDescriptor *kind)
{
    assert(c->last_reply == NULL);
    c->last_reply = orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    if (orlop_code(c->last_reply) != ORLOP_OK)
        ctl_fail_call(orlop_text(c->last_reply));
    return ctl_decode_in_place(&c->arena, c->last_reply, kind);
}

struct bytes ctl_prefix_end(struct arena *arena, struct bytes prefix)
{
    struct bytes end = arena_copy(arena, prefix);

    while (end.len > 0 && end.data[end.len - 1] == 0xff)
        end.len--;
    if (end.len > 0)
        ((uint8_t *)(uintptr_t)end.data)[end.len - 1]++;
    return end;
}
